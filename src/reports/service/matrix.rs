//! Joins the fault matrix with the outcomes of its scenarios. Without the facts of `try`, the
//! matrix has only the faults in the plan.

use super::evidence::ScenarioEvidence;
use super::facts::{Combination, Coverage};
use super::result::{MatrixEntry, ServiceResult};
use super::{ServiceRun, scenario_id};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::interaction::{Action, InteractionFault, RequestError};
use crate::checks::spec::outage::Interruption;
use crate::names::interaction::Interaction;
use crate::names::serialized_name;
use crate::wire::SqlError;

impl ServiceRun<'_> {
    pub(super) fn matrix(&self) -> Vec<MatrixEntry> {
        let Some(explored) = &self.facts.exploration else {
            return self.scenarios.iter().filter_map(|one| self.planned_entry(one)).collect();
        };
        let mut entries = Vec::new();
        for combination in &explored.combinations {
            let entry = |scenario| MatrixEntry { combination: combination.clone(), scenario };
            let cells = match combination.coverage {
                Coverage::Runs | Coverage::Equivalent => self.cells_of(&combination.id),
                Coverage::CannotOccur | Coverage::NotTested => Vec::new(),
            };
            if cells.is_empty() {
                entries.push(entry(None));
            }
            entries.extend(cells.into_iter().map(|cell| entry(Some(self.scenario(cell)))));
        }
        entries
    }

    /// Any earlier fault of the scenario only leads up to its last one.
    fn planned_entry(&self, scenario: &ScenarioEvidence<'_>) -> Option<MatrixEntry> {
        let FaultSpec::Interaction(fault) = scenario.unit?.faults.last()? else { return None };
        let id = scenario_id(scenario.cell);
        let combination = Combination {
            name: id.to_owned(),
            id: id.to_owned(),
            interaction: interaction_label(&fault.at, fault.nth.unwrap_or(1)),
            action: action_label(fault),
            coverage: Coverage::Runs,
            detail: String::new(),
        };
        Some(MatrixEntry { combination, scenario: Some(self.scenario(scenario.cell)) })
    }
}

/// The row of the matrix for the `nth` such request of an event.
pub(crate) fn interaction_label(interaction: &Interaction, nth: u32) -> String {
    let number = if nth > 1 { format!(" (number {nth})") } else { String::new() };
    format!("{}: {interaction}{number}", interaction.worker)
}

/// The column of the matrix.
pub(crate) fn action_label(fault: &InteractionFault) -> String {
    let label = match (fault.action, fault.error) {
        (Action::KillBefore, _) => "killed before",
        (Action::KillAfter, _) => "killed after",
        (Action::Error, Some(RequestError::Disconnect)) => "disconnected",
        (Action::Error, Some(RequestError::Sql(SqlError::StatementTimeout))) => "cancelled",
        (Action::Error, Some(RequestError::RateLimit)) => "rate limited",
        (Action::LastingError, Some(RequestError::Unauthorized)) => "unauthorized",
        (Action::LastingError, Some(RequestError::Forbidden)) => "forbidden",
        (Action::LastingError, Some(RequestError::NotFound)) => "not found",
        (Action::LastingError, _) if fault.until_exit => "retries exhausted",
        (Action::LastingError, _) => match fault.then {
            None => "keeps failing",
            Some(Interruption::Terminate) => "failing, then SIGTERM",
            Some(Interruption::Kill) => "failing, then killed",
            Some(Interruption::Rebalance) => "failing, then rebalance",
        },
        (Action::Outage, Some(RequestError::Disconnect)) => "unreachable",
        (Action::LoseResponse, _) => "response lost",
        (Action::Delay, _) => "slow",
        (Action::Terminate, _) => "SIGTERM",
        (Action::Join | Action::Evict, _) => "rebalance",
        (Action::TakeOver, _) => "takeover",
        (Action::DeliverLate, _) => "applied late",
        (Action::Pause, _) => "server paused",
        (Action::Outlast, _) => "outlasts timeout",
        (action, _) => return serialized_name(&action).replace('_', " "),
    };
    label.to_owned()
}

impl ServiceResult {
    /// The content of `matrix.tsv`.
    pub(crate) fn matrix_table(&self) -> String {
        let mut table = String::from("combination\tresult\tscenario or reason\n");
        for MatrixEntry { combination, scenario } in &self.matrix {
            let Combination { name, id, detail, .. } = combination;
            let result = match (scenario, combination.coverage) {
                (Some(scenario), _) => format!("{}\t{id}", scenario.status()),
                (None, Coverage::Runs) => format!("not run\t{id}"),
                (None, Coverage::Equivalent) => format!("equivalent\t{detail}"),
                (None, Coverage::CannotOccur) => format!("cannot occur\t{detail}"),
                (None, Coverage::NotTested) => format!("not tested\t{detail}"),
            };
            table += &format!("{name}\t{result}\n");
        }
        table
    }
}
