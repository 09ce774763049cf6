//! The result of testing a service: each bug once, each reason for an inconclusive result once, and
//! what the run did and did not cover.
//!
//! `evidence` reads each scenario, and `ServiceResult::new` combines them. `sections` words the
//! result for the terminal and JUnit (`page`), Markdown and HTML.

mod allowed;
pub(crate) mod changes;
pub(super) mod clients;
pub(crate) mod comparison;
mod coverage;
mod diagnoses;
mod discovered;
pub(crate) mod evidence;
pub(crate) mod explanation;
pub(crate) mod facts;
mod failures;
mod folding;
mod footprint;
mod groups;
pub(crate) mod known_defects;
pub(crate) mod matrix;
pub(crate) mod page;
mod queries;
mod questions;
mod race;
mod refusals;
pub(crate) mod rehearsal;
pub(crate) mod result;
pub(crate) mod risks;
mod rows;
pub(crate) mod rulings;
pub(super) mod sections;
mod stall;
#[cfg(test)]
mod tests;

use self::changes::Changes;
pub(crate) use self::discovered::Discovered;
use self::evidence::ScenarioEvidence;
use self::facts::ServiceFacts;
use self::rehearsal::Rehearsal;
use self::result::{Rerun, Scenario, ServiceResult};
use super::{server_config, upgrade_steps, wording};
use crate::names::Outcome;
use crate::names::identity::ScenarioId;
use crate::verdict::command::{shell_line, shell_quote, without_selection_options};
use crate::verdict::notes::CellNotes;
use crate::verdict::{CellReport, RunReport};

/// A judged run in which every cell tests a service.
pub(crate) struct ServiceRun<'a> {
    pub report: &'a RunReport,
    pub facts: &'a ServiceFacts,
    /// In the order of the report's cells.
    pub scenarios: &'a [ScenarioEvidence<'a>],
    pub footprint: Option<String>,
    pub changes: Changes,
}

impl ServiceRun<'_> {
    fn notes(&self) -> impl Iterator<Item = &CellNotes> {
        self.report.cells_by_id().into_iter().map(|cell| &cell.notes)
    }
}

impl ServiceResult {
    pub(crate) fn new(run: &ServiceRun<'_>) -> Self {
        let mut result = Self {
            findings: run.findings(),
            risks: run.risks(),
            allowed: run.allowed(),
            skipped: run.skipped_groups(),
            scenarios: run.report.cells.iter().map(|cell| run.scenario(cell)).collect(),
            matrix: run.matrix(),
            discovered: run.facts.discovered.clone(),
            footprint: run.footprint.clone(),
            comparison: run.comparison(),
            clients: run.report.clients.new.clone(),
            rulings: run.rulings(),
            upgrade_steps: upgrade_steps::of_service(run.report),
            server_config: server_config::lines(run.report, sections::Detail::Brief),
            warnings: run.warnings(),
            not_tested: run.not_tested(),
            suite: run.facts.suite.clone(),
            suite_variables: run.facts.suite_variables.clone(),
            ..Self::default()
        };
        result.inconclusive = run.inconclusive_groups(|cell| result.finding_of(&cell.id).is_some());
        for ScenarioEvidence { cell, changes, timeline, .. } in run.scenarios {
            if wording::is_conclusive(cell) {
                result.add_ignored(&changes.ignored);
                result.timed_columns.extend(changes.timed.iter().cloned());
            }
            if let Some(timeline) = timeline {
                result.timelines.insert(cell.id.clone(), timeline.clone());
            }
        }
        result.rehearsal = Rehearsal::new(run, &result);
        result
    }
}

/// The id of a cell's scenario, without its property.
fn scenario_id(cell: &CellReport) -> &str {
    ScenarioId::parse(&cell.scenario).name
}

impl ServiceRun<'_> {
    fn with_outcome(&self, outcome: Outcome) -> Vec<&ScenarioEvidence<'_>> {
        self.scenarios.iter().filter(|scenario| scenario.cell.outcome == outcome).collect()
    }

    fn cells_of(&self, id: &str) -> Vec<&CellReport> {
        self.report.cells.iter().filter(|cell| scenario_id(cell) == id).collect()
    }

    /// A scenario that ran with several versions or repetitions is named after its cell.
    fn scenario(&self, cell: &CellReport) -> Scenario {
        let id = scenario_id(cell);
        let name = if self.cells_of(id).len() == 1 { id } else { &cell.id };
        Scenario {
            name: name.to_owned(),
            full_name: self.facts.full_name(name).to_owned(),
            cell: cell.id.clone(),
            title: cell.title.clone(),
            outcome: cell.outcome,
            is_not_run: wording::was_not_run(self.report, cell),
        }
    }

    fn scenarios_of(&self, cells: &[&CellReport]) -> Vec<Scenario> {
        cells.iter().map(|cell| self.scenario(cell)).collect()
    }

    fn rerun(&self, cell: &CellReport) -> Rerun {
        let id = scenario_id(cell);
        if self.cells_of(id).len() > 1 {
            return Rerun { try_command: None, run_command: cell.reproduce.clone() };
        }
        let arguments = shell_line(&without_selection_options(&self.report.run.command));
        let filter = shell_quote(&format!("id({})", cell.scenario));
        let mut words = vec![String::from("ackproof try")];
        let against = self.facts.against.iter();
        words.extend(against.map(|value| format!("--against {}", shell_quote(value))));
        // Unlike a short id, a full name also selects the scenarios that start with it.
        words.push(format!("--only {}", shell_quote(id)));
        if comparison::needs_both_versions(id) {
            // The saved suite has only the new version.
            return Rerun { try_command: None, run_command: words.join(" ") };
        }
        let try_command = if self.facts.exploration.is_some() {
            Some(words.join(" "))
        } else {
            // Every run of `try` begins with its fault-free runs.
            self.facts.options_sha256.as_ref().map(|_| String::from("ackproof try"))
        };
        Rerun { try_command, run_command: format!("ackproof {arguments} --filter {filter}") }
    }

    fn injected_no_fault(&self) -> bool {
        self.scenarios.iter().all(|scenario| scenario.is_fault_free_run)
    }
}
