//! Predicts units of the matrix before the fault-free runs have ended, so that they can have a head
//! start. A wrong prediction costs only idle time: a result counts only for an identical unit.

use std::collections::BTreeSet;

use super::ServiceTest;
use super::selection::{Choice, Entry};
use crate::names::identity::{TRY_PROPERTY, Trial, UnitId};
use crate::names::interaction::Operation;
use crate::plan::{Cell, Plan, Unit};
use crate::saved;
use crate::spec::FaultSpec;

impl ServiceTest {
    /// The control and the selected scenarios that have the workload of the first fault-free runs.
    pub(super) fn forecast(&self, draft: &Plan) -> Vec<Unit> {
        // The DLQ will change every unit, and these would only delay its discovery.
        if self.service.seeks_dlq() {
            return Vec::new();
        }
        let Some(first_cell) = draft.cells.first() else { return Vec::new() };
        let Some(reference) = draft.unit(&first_cell.baseline) else { return Vec::new() };
        let entries = self.draft_entries().unwrap_or_default();
        let selected = entries.iter().filter(|entry| entry.choice == Choice::Selected);
        let mut scenarios: BTreeSet<String> = selected.map(Entry::planned_id).collect();
        let named = self.selection.only.iter().filter(|name| !self.selection.skips(name));
        scenarios.extend(named.map(|name| Trial::New.scenario_id(name)));
        // The share of a shard is known only later.
        let is_expected = |cell: &&Cell| {
            self.selection.shard.is_none()
                && cell.baseline == reference.id
                && scenarios.contains(&cell.scenario)
        };
        let subjects_in = |plan: &Plan| -> Vec<Unit> {
            let cells = plan.cells.iter().filter(is_expected);
            cells.filter_map(|cell| plan.unit(&cell.subject)).cloned().collect()
        };

        let controls = first_cell.controls.iter().filter_map(|one| draft.unit(&one.unit));
        let mut units: Vec<Unit> = controls.cloned().collect();
        // The previous run saw the real traffic. Only the present command may run.
        if let Ok(previous) = saved::read_plan(&self.workspace.options.out) {
            let subjects = subjects_in(&previous).into_iter();
            units.extend(subjects.filter(|unit| has_same_setup(unit, reference)));
        }
        units.extend(subjects_in(draft).into_iter().filter(names_no_object));
        units
    }
}

fn has_same_setup(unit: &Unit, reference: &Unit) -> bool {
    // The id becomes a file name.
    !unit.id.contains(std::path::is_separator)
        && UnitId::parse(&unit.id).descends_from(TRY_PROPERTY)
        && unit.leases() == reference.leases()
        && unit.workers == reference.workers
}

/// The draft cannot know the tables, topics and routes of the other requests.
fn names_no_object(unit: &Unit) -> bool {
    let mut faults = unit.faults.iter().filter_map(FaultSpec::as_interaction);
    faults.all(|fault| matches!(fault.at.operation, Operation::Deliver | Operation::Acknowledge))
}
