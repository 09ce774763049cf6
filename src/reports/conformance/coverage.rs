//! Measures a run against the official scenario set.

use std::collections::{BTreeMap, BTreeSet};

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema};
use serde::{Deserialize, Serialize};

use super::profile_result::{ProfileResults, scenario_key};
use super::standings::{Standings, gap_of};
use super::{Conformance, LevelResult};
use crate::names::{Level, Outcome};
use crate::plan::fingerprint::{Fingerprints, ScenarioKey};
use crate::plan::gap::Gap;
use crate::plan::official::OfficialSet;
use crate::reports::control_kinds::breaks_system;
use crate::verdict::{CellReport, RunReport};

/// How much of the official scenario set was run, and with which negative controls.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Coverage {
    /// Official scenarios that were not run unchanged, by level, as `scenario@broker+library`.
    /// Empty for a client's or broker's profile, whose result lists its own.
    pub(crate) missing: BTreeMap<String, BTreeSet<String>>,
    /// Cells that do not count: their scenario is not official, or differs from the official one.
    pub(crate) unofficial: BTreeSet<String>,
    /// The negative controls that were caught, by cell.
    controls: BTreeMap<String, Controls>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Controls {
    /// Controls with a faulty worker, setting or server.
    break_system: BTreeSet<String>,
    /// Controls that leave the system intact and only change what a check expects.
    change_expectation: BTreeSet<String>,
}

impl Coverage {
    /// Every client library in the run must cover its broker's scenarios at each level in the run.
    pub(crate) fn measure(
        report: &RunReport,
        tested: Option<&Fingerprints>,
        revision: u32,
    ) -> Self {
        let official = OfficialSet::for_run(&report.run.suite_hash, revision);
        let mut coverage = Self::default();
        let mut covered = BTreeSet::new();
        for cell in &report.cells {
            let key = scenario_key(cell);
            if tested.is_some_and(|tested| is_official(cell, &key, tested, &official)) {
                covered.insert(format!("{}+{}", key.name, cell.client.library));
            } else {
                coverage.unofficial.insert(cell.id.clone());
            }
            for control in cell.controls.iter().filter(|control| control.caught) {
                let controls = coverage.controls.entry(cell.id.clone()).or_default();
                if breaks_system(control) {
                    controls.break_system.insert(control.id.clone());
                } else {
                    controls.change_expectation.insert(control.id.clone());
                }
            }
        }
        let levels: BTreeSet<Level> = report.cells.iter().map(|cell| cell.level).collect();
        let clients: BTreeSet<_> =
            report.cells.iter().map(|cell| (cell.broker, &cell.client.library)).collect();
        for level in levels {
            let missing = coverage.missing.entry(level.to_string()).or_default();
            for (broker, library) in &clients {
                let scenarios = official.scenarios(level, *broker).into_iter();
                let required = scenarios.map(|name| format!("{name}+{library}"));
                missing.extend(required.filter(|name| !covered.contains(name)));
            }
        }
        coverage
    }

    /// Downgrades each successful level that is not fully covered to `partial`, and keeps only the
    /// clauses that an official cell passed and no cell violated.
    pub(crate) fn apply(&self, report: &RunReport, document: &mut Conformance) {
        document.clauses.retain(|clause| {
            let cells = || report.cells.iter().filter(|cell| cell.clauses.contains(clause));
            let mut official = cells().filter(|cell| !self.unofficial.contains(&cell.id));
            official.any(|cell| cell.outcome == Outcome::Pass)
                && !cells().any(|cell| matches!(cell.outcome, Outcome::Fail | Outcome::Known))
        });
        for (level, level_report) in &mut document.levels {
            let is_untested = |cell: &CellReport| {
                let counts = cell.level == *level && !self.unofficial.contains(&cell.id);
                counts && gap_of(cell) == Some(Gap::Untested)
            };
            let is_covered = self.missing.get(&level.to_string()).is_some_and(BTreeSet::is_empty)
                && !level_report.passed.is_subset(&self.unofficial)
                && !report.cells.iter().any(is_untested);
            if level_report.result == Some(LevelResult::Success) && !is_covered {
                level_report.result = Some(LevelResult::Partial);
            }
        }
    }
}

fn is_official(
    cell: &CellReport,
    key: &ScenarioKey,
    tested: &Fingerprints,
    official: &OfficialSet,
) -> bool {
    let is_unchanged = |key: &ScenarioKey| tested.get(key) == official.fingerprint(key);
    // An unsupported cell runs nothing; the document lists it with the missing capability.
    let is_unsupported = cell.outcome == Outcome::Unsupported;
    let scenarios: Vec<&str> = official.scenarios(cell.level, cell.broker);
    scenarios.contains(&key.name.as_str())
        && (is_unsupported
            || (is_unchanged(key) && official.controls(key).iter().all(is_unchanged)))
}

/// Adds the optional sections to the schema of the document. They can be absent, but not null.
pub(super) fn add_to_schema(schema: &mut Schema) {
    let settings = SchemaSettings::default().with(|settings| settings.inline_subschemas = true);
    let mut generator = settings.into_generator();
    if let Some(properties) = schema.get_mut("properties") {
        properties["coverage"] = generator.subschema_for::<Coverage>().to_value();
        properties["profile_results"] = generator.subschema_for::<ProfileResults>().to_value();
        properties["standings"] = generator.subschema_for::<Standings>().to_value();
    }
}
