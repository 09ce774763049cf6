//! What `try` or `chaos` knew of a service beyond the plan and the histories. It is saved as
//! `service` in `run.json`, where the root hash covers it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::discovered::Discovered;
use crate::names::ServerKind;

pub(crate) const FACTS_VERSION: u32 = 1;
/// The ids of the scenarios of `try --upgrade`.
pub(crate) const UPGRADE_SCENARIO: &str = "upgrade-server";
pub(crate) const CRASH_SCENARIO: &str = "upgrade-server-killed";
pub(crate) const ROLLBACK_SCENARIO: &str = "upgrade-server-rollback";

/// The default is that of a suite which ran by itself.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ServiceFacts {
    pub version: u32,
    /// The suite file that the driver saved.
    pub suite: Option<String>,
    /// The environment variables that the saved suite needs.
    pub suite_variables: Vec<String>,
    pub discovered: Discovered,
    /// Set if `try` got beyond its fault-free runs.
    pub exploration: Option<Explored>,
    /// The same in all shards of `try`, whose suites can differ.
    pub options_sha256: Option<String>,
    /// The values of `try --against`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub against: Vec<String>,
    /// The values of `try --accept`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<UpgradeFacts>,
}

/// What `try --upgrade` was asked to rehearse.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct UpgradeFacts {
    pub server: ServerKind,
    pub from: String,
    pub to: String,
    /// The user's command line, without the values that could be secret.
    pub command: String,
}

impl UpgradeFacts {
    pub(super) fn product(&self) -> &'static str {
        match self.server {
            ServerKind::Kafka => "Kafka",
            ServerKind::Pulsar => "Pulsar",
            ServerKind::Postgres => "PostgreSQL",
        }
    }
}

impl Default for ServiceFacts {
    fn default() -> Self {
        Self {
            version: FACTS_VERSION,
            suite: None,
            suite_variables: Vec::new(),
            discovered: Discovered::default(),
            exploration: None,
            options_sha256: None,
            against: Vec::new(),
            accepted: Vec::new(),
            upgrade: None,
        }
    }
}

impl ServiceFacts {
    pub(super) fn full_name<'a>(&'a self, id: &'a str) -> &'a str {
        self.exploration.as_ref().map_or(id, |explored| explored.full_names.of(id))
    }

    /// Shards can see different traffic after their faults, so each adds what the others lack.
    pub(crate) fn merge<'a>(parts: impl IntoIterator<Item = &'a Self>) -> Self {
        let mut merged = Self::default();
        for part in parts {
            merged.suite = merged.suite.or_else(|| part.suite.clone());
            merged.options_sha256 = merged.options_sha256.or_else(|| part.options_sha256.clone());
            merged.upgrade = merged.upgrade.or_else(|| part.upgrade.clone());
            if merged.against.is_empty() {
                merged.against.clone_from(&part.against);
                merged.accepted.clone_from(&part.accepted);
            }
            add_missing(&mut merged.suite_variables, &part.suite_variables);
            merged.discovered.add(&part.discovered);
            let Some(explored) = &part.exploration else { continue };
            let all = merged.exploration.get_or_insert_default();
            for (omission, ids) in &explored.scenarios {
                all.scenarios.entry(*omission).or_default().extend(ids.iter().cloned());
            }
            add_missing(&mut all.combinations, &explored.combinations);
            add_missing(&mut all.gaps, &explored.gaps);
            all.stores.extend(explored.stores.iter().cloned());
            all.full_names.0.extend(explored.full_names.0.clone());
        }
        merged
    }
}

fn add_missing<T: Clone + PartialEq>(list: &mut Vec<T>, items: &[T]) {
    let missing = Vec::from_iter(items.iter().filter(|item| !list.contains(item)).cloned());
    list.extend(missing);
}

/// Everything that `try` could have run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Explored {
    /// The ids of all scenarios, by the reason that applies if the report lacks them.
    pub scenarios: BTreeMap<Omission, BTreeSet<String>>,
    pub combinations: Vec<Combination>,
    /// The lines of "Not tested" that depend on no verdict.
    pub gaps: Vec<String>,
    /// The Compose servers besides PostgreSQL whose state was read without a probe.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub stores: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "FullNames::is_empty")]
    pub full_names: FullNames,
}

/// The name of each scenario whose id is a released short one, by that id.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct FullNames(pub BTreeMap<String, String>);

impl FullNames {
    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn of<'a>(&'a self, id: &'a str) -> &'a str {
        self.0.get(id).map_or(id, String::as_str)
    }
}

/// Why a scenario did not run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Omission {
    /// The scenario was selected, so only an early end of the run leaves it out.
    EarlyEnd,
    OtherShard,
    Skipped,
    NotSelected,
    NotQuick,
    BeyondLimit,
    Equivalent,
}

/// One action at one interaction.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Combination {
    /// Such as `killed-before-write-payments-insert`.
    pub name: String,
    /// The id of its scenario, which is the name unless that is too long or has a released alias.
    pub id: String,
    /// The row of the matrix, such as `consumer: INSERT payments`.
    pub interaction: String,
    /// The column of the matrix, such as `killed before`.
    pub action: String,
    pub coverage: Coverage,
    /// The id of the equivalent scenario, or the reason why it cannot run. Otherwise empty.
    pub detail: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Coverage {
    /// It runs in a full run.
    Runs,
    /// Another scenario stands for it, except with `--thorough`.
    Equivalent,
    CannotOccur,
    NotTested,
}
