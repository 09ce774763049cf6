//! Says of each feature and clause whether it passed, failed, is absent or was not tested.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::profile_result::{ProfileRun, scenario_key};
use crate::names::Outcome;
use crate::plan::conformance::ConformanceProfile;
use crate::plan::gap::Gap;
use crate::suite::definition::manifest::MissingCapability;
use crate::suite::reference::clause_sources::is_advice;
use crate::verdict::{CellReport, RunReport};

/// The result of one feature or clause.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Standing {
    /// An official scenario passed, and none failed or was inconclusive.
    Passed,
    /// A scenario failed, or showed a known deviation.
    Failed,
    /// The implementation lacks the feature, or what all scenarios of the clause need.
    Absent,
    /// ackproof did not run all of its scenarios, or could not judge one.
    Untested,
}

/// The result of each feature, and of each clause that a scenario of the run names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Standings {
    pub(crate) features: BTreeMap<String, Standing>,
    pub(crate) clauses: BTreeMap<String, Standing>,
}

/// A standing, and the indexes in the report of the cells that decide it.
pub(crate) struct Grounds {
    pub(crate) standing: Standing,
    pub(crate) cells: Vec<usize>,
}

pub(crate) struct Assessment {
    pub(crate) features: BTreeMap<String, Grounds>,
    pub(crate) clauses: BTreeMap<String, Grounds>,
}

impl Assessment {
    /// `unofficial` has the ids of the cells whose pass does not count.
    pub(crate) fn of(report: &RunReport, unofficial: &BTreeSet<String>, revision: u32) -> Self {
        let profile = ConformanceProfile::named(&report.run.profile);
        let run = ProfileRun::of(report, unofficial, revision);
        let features_of =
            |scenario: &str| run.as_ref().map(|run| run.features_of(scenario)).unwrap_or_default();
        let mut by_feature: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        let mut by_clause: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for (index, cell) in report.cells.iter().enumerate() {
            let mut features: BTreeSet<&str> = features_of(&scenario_key(cell).name);
            features.extend(absent_feature(cell, profile));
            for feature in features {
                by_feature.entry(feature.to_owned()).or_default().push(index);
            }
            for clause in cell.clauses.iter().filter(|id| run.is_none() || !is_advice(id)) {
                by_clause.entry(clause.clone()).or_default().push(index);
            }
        }
        let all_cells = Vec::from_iter(&report.cells);
        let missing = run.iter().flat_map(|run| run.missing_scenarios(&all_cells));
        let judge = |name: String, cells: Vec<usize>, is_feature: bool| {
            let reports = Vec::from_iter(cells.iter().map(|index| &report.cells[*index]));
            let mut lacks = reports.iter().map(|cell| absent_feature(cell, profile));
            // A feature's scenarios can also need another one, which says nothing about it.
            let is_absent = if is_feature {
                lacks.any(|feature| feature == Some(name.as_str()))
            } else {
                lacks.all(|feature| feature.is_some())
            };
            (name, Grounds { standing: standing_of(&reports, unofficial, is_absent), cells })
        };
        let features = by_feature.into_iter().map(|(name, cells)| judge(name, cells, true));
        let mut features = BTreeMap::from_iter(features);
        for feature in missing.flat_map(|scenario| features_of(&scenario)) {
            let untested = Grounds { standing: Standing::Untested, cells: Vec::new() };
            let grounds = features.entry(feature.to_owned()).or_insert(untested);
            if grounds.standing == Standing::Passed {
                grounds.standing = Standing::Untested;
            }
        }
        let clauses = by_clause.into_iter().map(|(name, cells)| judge(name, cells, false));
        Self { features, clauses: clauses.collect() }
    }

    pub(crate) fn standings(&self) -> Standings {
        let without_cells = |all: &BTreeMap<String, Grounds>| {
            all.iter().map(|(name, grounds)| (name.clone(), grounds.standing)).collect()
        };
        Standings { features: without_cells(&self.features), clauses: without_cells(&self.clauses) }
    }
}

/// `None` if the cell ran.
pub(super) fn gap_of(cell: &CellReport) -> Option<Gap> {
    cell.unsupported.as_ref().map(MissingCapability::gap)
}

/// The feature that the cell needs and the report's subject lacks. An old broker leaves a client's
/// feature untested. Without a profile, the subject is the client together with the broker.
pub(super) fn absent_feature(
    cell: &CellReport,
    profile: Option<ConformanceProfile>,
) -> Option<&str> {
    let missing = cell.unsupported.as_ref()?;
    let is_of_subject = match missing.gap() {
        Gap::Client => profile.is_none_or(|profile| !profile.tests_broker()),
        Gap::Server => profile.is_none_or(ConformanceProfile::tests_broker),
        Gap::Untested => false,
    };
    is_of_subject.then_some(missing.capability.as_str())
}

fn standing_of(cells: &[&CellReport], unofficial: &BTreeSet<String>, is_absent: bool) -> Standing {
    let has = |outcome: Outcome| cells.iter().any(|cell| cell.outcome == outcome);
    let counts =
        |cell: &&CellReport| cell.outcome == Outcome::Pass && !unofficial.contains(&cell.id);
    if has(Outcome::Fail) || has(Outcome::Known) {
        Standing::Failed
    } else if cells.iter().any(counts) && !has(Outcome::Inconclusive) {
        Standing::Passed
    } else if is_absent {
        Standing::Absent
    } else {
        Standing::Untested
    }
}
