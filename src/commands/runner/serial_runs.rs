//! Adds to a plan the serial runs that check whether a failure rests on a random value.

use std::collections::BTreeSet;

use super::stages::FinishedStages;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::decision::{Decision, Finish};
use crate::evidence::source::HistorySource;
use crate::plan::{Cell, Plan};
use crate::verdict::chance;

#[derive(Debug, Default)]
pub(crate) struct SerialRunPlanner {
    /// The ids of the units that were compared.
    examined: BTreeSet<String>,
}

impl SerialRunPlanner {
    /// Examines the finished units of the cells of `plan`. Returns whether the plan has grown.
    pub(crate) fn extend(&mut self, plan: &mut Plan, finished: &FinishedStages) -> bool {
        let mut copies = Vec::new();
        let is_open = |cell: &&Cell| finished.can_judge(cell) && !finished.is_known_to_pass(cell);
        for cell in plan.cells.iter().filter(is_open) {
            for unit in chance::compared_units(plan, cell) {
                let has_ended = finished.has_unit(&unit.id) && !finished.is_unfinished(&unit.id);
                if has_ended
                    && self.examined.insert(unit.id.clone())
                    && finished.global_history(unit).is_some_and(|history| may_differ(&history))
                    && !chance::missing_runs(unit, finished.source()).is_empty()
                {
                    copies.extend(plan.further_serial_runs(unit));
                }
            }
        }
        let earlier_count = plan.units.len();
        for copy in copies {
            if plan.unit(&copy.id).is_none() {
                plan.units.push(copy);
            }
        }
        plan.units.len() > earlier_count
    }

    /// For a unit that had no verdict when it was examined.
    pub(super) fn examine_again(&mut self, unit_id: &str) {
        self.examined.remove(unit_id);
    }
}

/// Most units end because they have the expected state, which saves comparing them again.
fn may_differ(history: &History) -> bool {
    let last_finish = history.global_events().rev().find_map(|event| match event {
        Event::Decided(Decision::Finished(reason)) => Some(reason),
        _ => None,
    });
    last_finish != Some(&Finish::ExpectedState)
}

/// The serial runs whose end can still withdraw the failure of a cell.
pub(super) fn awaited_ids(plan: &Plan, cell: &Cell, source: HistorySource<'_>) -> Vec<String> {
    let units = chance::compared_units(plan, cell).into_iter();
    units.flat_map(|unit| chance::missing_runs(unit, source)).collect()
}
