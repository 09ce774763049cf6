//! Joins a plan with new names to the units that have already run with the earlier ones.

use std::collections::{BTreeMap, BTreeSet};

use super::Discovery;
use super::names::{Names, is_fixed};
use super::usage::Usage;
use crate::drivers::pipeline::stages::FinishedStages;
use crate::plan::{Cell, Plan, Unit};

/// Which finished cells run again when a topic is learned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::drivers) enum Repeat {
    /// Those that may have met the messages of another unit in it.
    Disturbed,
    /// Also those that the setting concerns, because further scenarios are derived from them.
    Concerned,
}

/// Lets the first unit of each fault-free pair end as soon as it shows other names.
pub(in crate::drivers) fn mark_first_runs(plan: &mut Plan) {
    for unit in plan.units.iter_mut().filter(|unit| unit.is_reference()) {
        unit.update_state_check(|spec| spec.is_discovery = spec.references.is_empty());
    }
}

impl Discovery {
    /// Gives a new id to each unit whose namesake has run with other names.
    pub(in crate::drivers) fn with_free_ids(
        &self,
        mut plan: Plan,
        finished: &FinishedStages,
    ) -> Plan {
        let mut new_ids = BTreeMap::new();
        for unit in &mut plan.units {
            let earlier = finished.unit(&unit.id);
            if earlier.is_some_and(|earlier| Names::of_unit(earlier) != Names::of_unit(unit)) {
                let new_id = format!("{}+names-{}", unit.id, self.revision);
                new_ids.insert(std::mem::replace(&mut unit.id, new_id.clone()), new_id);
            }
        }
        // The id of a fault-free unit is a hash of its settings, so it is never taken.
        for cell in &mut plan.cells {
            let controls = cell.controls.iter_mut().map(|control| &mut control.unit);
            for id in controls.chain([&mut cell.subject]) {
                if let Some(new_id) = new_ids.get(id.as_str()) {
                    id.clone_from(new_id);
                }
            }
        }
        plan
    }

    /// `plan`, with each finished cell as it ran unless it must be repeated.
    pub(in crate::drivers) fn keep_finished_cells(
        &self,
        plan: Plan,
        finished: &FinishedStages,
        repeat: Repeat,
    ) -> Plan {
        let mut plan = self.with_free_ids(plan, finished);
        for earlier in &finished.plan.cells {
            match plan.cells.iter().position(|cell| cell.id == earlier.id) {
                Some(_) if self.must_repeat(earlier, finished, repeat) => {}
                Some(index) => plan.cells[index] = earlier.clone(),
                // A cell stays in the report, even if the suite has no more room for it.
                None => plan.cells.push(earlier.clone()),
            }
        }
        let ids: BTreeSet<String> = plan.cells.iter().map(|cell| cell.id.clone()).collect();
        plan.keep_cells(&ids)
    }

    fn must_repeat(&self, cell: &Cell, finished: &FinishedStages, repeat: Repeat) -> bool {
        [&cell.subject, &cell.baseline].into_iter().any(|id| {
            let ran = finished.unit(id).zip(self.usage_by_unit.get(id));
            ran.is_some_and(|(unit, usage)| is_outdated(unit, usage, &self.rules.names, repeat))
        })
    }
}

fn is_outdated(unit: &Unit, usage: &Usage, names: &Names, repeat: Repeat) -> bool {
    let earlier = Names::of_unit(unit);
    let is_learned = |topic: &&String| earlier.declaration_of(topic) != names.declaration_of(topic);
    let written = || usage.written.iter().map(|written| &written.topic).filter(is_learned);
    let read = usage.read.iter().map(|read| &read.topic).filter(is_learned);
    // Only a unit with fixed names has a broker to itself.
    let is_disturbed =
        !unit.has_fixed_names() && written().chain(read).any(|topic| is_fixed(topic));
    // That a bad message vanishes is a risk only for a service with a DLQ.
    let lacked_dlq = unit.has_bad_message() && earlier.dlq != names.dlq;
    is_disturbed || repeat == Repeat::Concerned && (written().next().is_some() || lacked_dlq)
}
