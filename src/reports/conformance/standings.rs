//! Says of each feature and clause whether it passed, failed, is absent or was not tested.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::profile_result::{ProfileRun, scenario_key};
use crate::checks::format_count;
use crate::names::Outcome;
use crate::plan::conformance::ConformanceProfile;
use crate::plan::external::BROKER_CONTROL;
use crate::verdict::{CellReport, RunReport};

/// The feature of the scenarios that restart the broker. No other scenario can tell a durable
/// server from one that keeps its messages in memory.
pub(crate) const DURABILITY: &str = "durability";

/// The result of one feature or clause.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Standing {
    /// An official scenario passed, and none failed or was inconclusive.
    Passed,
    /// A scenario failed, or showed a known deviation.
    Failed,
    /// The implementation lacks what all of its scenarios need.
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
        if profile.is_none_or(ConformanceProfile::tests_broker) {
            by_feature.insert(DURABILITY.to_owned(), Vec::new());
        }
        for (index, cell) in report.cells.iter().enumerate() {
            let mut features: BTreeSet<&str> = features_of(&scenario_key(cell).name);
            features.extend(missing_feature(cell));
            features.extend(restarts_broker(cell).then_some(DURABILITY));
            for feature in features {
                by_feature.entry(feature.to_owned()).or_default().push(index);
            }
            for clause in &cell.clauses {
                by_clause.entry(clause.clone()).or_default().push(index);
            }
        }
        let all_cells = Vec::from_iter(&report.cells);
        let missing = run.iter().flat_map(|run| run.missing_scenarios(&all_cells));
        let judge = |(name, cells): (String, Vec<usize>)| {
            let reports = Vec::from_iter(cells.iter().map(|index| &report.cells[*index]));
            (name, Grounds { standing: standing_of(&reports, unofficial), cells })
        };
        let mut features = BTreeMap::from_iter(by_feature.into_iter().map(judge));
        for feature in missing.flat_map(|scenario| features_of(&scenario)) {
            let untested = Grounds { standing: Standing::Untested, cells: Vec::new() };
            let grounds = features.entry(feature.to_owned()).or_insert(untested);
            if grounds.standing == Standing::Passed {
                grounds.standing = Standing::Untested;
            }
        }
        Self { features, clauses: by_clause.into_iter().map(judge).collect() }
    }

    /// What the restarts show about the server's data. `None` for a client.
    pub(crate) fn describe_durability(&self, report: &RunReport) -> Option<String> {
        let Grounds { standing, cells } = self.features.get(DURABILITY)?;
        let passed = cells.iter().filter(|index| report.cells[**index].outcome == Outcome::Pass);
        Some(match (standing, passed.count() as u64) {
            // The number shows how little a filtered run has tested.
            (Standing::Passed, passes) => format!(
                "Durability was tested: the server kept its data through restarts in {}.",
                format_count(passes, "cell")
            ),
            (Standing::Failed, _) => {
                "Durability was tested, and a scenario with a restart failed.".to_owned()
            }
            (_, 0) => {
                "Durability was not tested. A server that stores nothing can have this result."
                    .to_owned()
            }
            _ => "Durability was tested in part: not every restart could be judged.".to_owned(),
        })
    }

    pub(crate) fn standings(&self) -> Standings {
        let without_cells = |all: &BTreeMap<String, Grounds>| {
            all.iter().map(|(name, grounds)| (name.clone(), grounds.standing)).collect()
        };
        Standings { features: without_cells(&self.features), clauses: without_cells(&self.clauses) }
    }
}

/// `None` if the cell ran, or only ackproof's access to the server was lacking.
fn missing_feature(cell: &CellReport) -> Option<&str> {
    let capability = cell.unsupported.as_ref()?.capability.as_str();
    (capability != BROKER_CONTROL).then_some(capability)
}

fn restarts_broker(cell: &CellReport) -> bool {
    cell.faults.iter().any(|fault| fault.kind == "restart" && fault.target == "broker")
}

fn standing_of(cells: &[&CellReport], unofficial: &BTreeSet<String>) -> Standing {
    let has = |outcome: Outcome| cells.iter().any(|cell| cell.outcome == outcome);
    let counts =
        |cell: &&CellReport| cell.outcome == Outcome::Pass && !unofficial.contains(&cell.id);
    if has(Outcome::Fail) || has(Outcome::Known) {
        Standing::Failed
    } else if cells.iter().any(counts) && !has(Outcome::Inconclusive) {
        Standing::Passed
    } else if !cells.is_empty() && cells.iter().all(|cell| missing_feature(cell).is_some()) {
        Standing::Absent
    } else {
        Standing::Untested
    }
}
