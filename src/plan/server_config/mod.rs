//! Gives the brokers of a plan the settings of the user's own configuration files.

mod classes;
pub(crate) mod defaults;
mod files;
mod hazards;
mod obstacles;
mod reasons;
mod syncing;
#[cfg(test)]
mod tests;
mod types;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use self::files::Stage;
pub(crate) use self::files::{ConfigError, ConfigFiles, FileError};
#[cfg(feature = "servers")]
pub(crate) use self::reasons::is_public;
pub(crate) use self::reasons::{Reason, affects_delivery};
pub(crate) use self::types::is_bookie_setting;
use super::{Plan, ServerKey, UnitRole};
use crate::checks::spec::swap::ServerUpgradePath;
use crate::names::{BrokerKind, pulsar_node};

/// What one version of a server takes from its files. It has no value that is left out, because
/// that can be a secret.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ServerConfig {
    pub(crate) file: String,
    /// The bookies' file, if `file` is that of their brokers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) bookie_file: Option<String>,
    pub(crate) broker: BrokerKind,
    pub(crate) applied: BTreeMap<String, String>,
    pub(crate) left_out: BTreeMap<Reason, BTreeSet<String>>,
}

impl ServerConfig {
    pub(crate) fn files(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self.file.as_str()).chain(self.bookie_file.as_deref())
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &String> {
        self.applied.keys().chain(self.left_out.values().flatten())
    }

    /// Whether the files give this key a value, even if a test server does not get it.
    pub(crate) fn sets(&self, key: &str) -> bool {
        let has_value = |reason: &Reason| !matches!(reason, Reason::Empty | Reason::Unset);
        self.applied.contains_key(key)
            || self.left_out.iter().any(|(reason, keys)| has_value(reason) && keys.contains(key))
    }
}

impl ServerKey {
    /// One for each version that it runs.
    pub(crate) fn configs(&self) -> impl Iterator<Item = (&String, &ServerConfig)> {
        let pins = std::iter::once(&self.pin).chain(&self.then);
        pins.filter_map(|pin| self.configs.get_key_value(pin))
    }

    /// The user's settings for its current version, overridden by those of the scenario.
    pub(crate) fn configured_settings(&self) -> BTreeMap<String, String> {
        let config = self.configs.get(&self.pin);
        let mut settings = config.map(|one| one.applied.clone()).unwrap_or_default();
        for (key, value) in &mut settings {
            if let Some(lowered) = self.lowered_replicas(key, value) {
                *value = lowered.to_string();
            }
        }
        settings.extend(self.settings.clone());
        settings
    }

    /// The value in place of a number of replicas that this server cannot keep without one node.
    pub(crate) fn lowered_replicas(&self, key: &str, value: &str) -> Option<u32> {
        let nodes = if self.is_pulsar_cluster() { pulsar_node::BOOKIES } else { self.nodes };
        let limit = nodes.saturating_sub(1).max(1);
        let is_too_high = value.parse::<u32>().is_ok_and(|wanted| wanted > limit);
        (is_too_high && reasons::counts_replicas(key)).then_some(limit)
    }
}

/// Fails if a planned version would refuse a value. `declared` has the paths of the pins files,
/// which say which version is old while `try` has planned only its fault-free runs.
pub(crate) fn apply(
    mut plan: Plan,
    files: &ConfigFiles,
    declared: Vec<ServerUpgradePath>,
) -> Result<Plan, FileError> {
    if files.is_empty() {
        return Ok(plan);
    }
    let planned = Vec::from_iter(plan.units.iter().filter_map(|unit| unit.scope.path.clone()));
    let upgrades = if planned.is_empty() { declared } else { planned };
    // Thousands of units can share a few versions.
    let mut config_by_version = BTreeMap::new();
    for unit in &mut plan.units {
        let server = &mut unit.server;
        let paths = upgrades.iter().filter(|path| path.server == server.kind);
        let starts_old = server.then.is_some()
            || paths.clone().any(|path| path.from == server.pin)
                && paths.clone().all(|path| path.to != server.pin);
        let first_stage = if starts_old { Stage::Old } else { Stage::Current };
        let is_cluster = server.is_pulsar_cluster();
        let upgraded = server.then.iter().map(|pin| (pin, Stage::Upgraded));
        for (pin, stage) in std::iter::once((&server.pin, first_stage)).chain(upgraded) {
            let config = match config_by_version.entry((unit.broker, pin.clone(), stage)) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => entry.insert(files.for_server(unit.broker, pin, stage)?),
            };
            let Some(config) = config.clone() else { continue };
            let config = if is_cluster { config } else { config.for_standalone() };
            server.configs.insert(pin.clone(), config);
        }
    }
    let selects_power_loss = has_only_power_losses(&plan);
    let units_by_id = BTreeMap::from_iter(plan.units.iter().map(|unit| (&unit.id, unit)));
    for cell in &mut plan.cells {
        let Some(&subject) = units_by_id.get(&cell.subject) else { continue };
        match obstacles::find(subject) {
            Some(lack) => cell.mark_unsupported(lack),
            // Most clusters rely on their replicas, and accept a loss of all nodes.
            None if cell.hazard && subject.server.loses_power && !selects_power_loss => {}
            None => hazards::forbid_preventable_loss(cell, subject),
        }
    }
    Ok(plan.without_unused_units())
}

/// Whether the user has asked for a loss of power, and not for a wider selection that includes one.
fn has_only_power_losses(plan: &Plan) -> bool {
    let mut subjects = plan.units.iter().filter(|unit| unit.role == UnitRole::Subject);
    subjects.all(|unit| unit.server.loses_power || unit.database.loses_power)
}
