//! Joins a plan with new names to the units that have already run with the earlier ones.

use std::collections::{BTreeMap, BTreeSet};

use super::Discovery;
use super::names::{Names, is_fixed};
use super::usage::Usage;
use crate::commands::runner::stages::FinishedStages;
use crate::names::identity::{Suffix, UnitId};
use crate::plan::attempts::family_of;
use crate::plan::{Cell, Plan, Unit};

/// Which finished cells run again when a topic is learned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repeat {
    /// Those that may have met the messages of another unit in it.
    Disturbed,
    /// Also those that the setting concerns, because further scenarios are derived from them.
    Concerned,
}

/// Lets the first unit of each fault-free pair end as soon as it shows other names.
pub(crate) fn mark_first_runs(plan: &mut Plan) {
    for unit in plan.units.iter_mut().filter(|unit| unit.role.is_first_of_pair()) {
        unit.update_state_check(|spec| spec.is_discovery = true);
    }
}

impl Discovery {
    /// Gives a new id to each unit whose namesake has run with other names.
    pub(crate) fn with_free_ids(&self, mut plan: Plan, finished: &FinishedStages) -> Plan {
        let mut new_ids = BTreeMap::new();
        for unit in &mut plan.units {
            let earlier = finished.unit(&unit.id);
            let has_changed = |earlier: &Unit| {
                Names::of_unit(earlier) != Names::of_unit(unit)
                    || earlier.topology.has_share_group() != unit.topology.has_share_group()
            };
            if earlier.is_some_and(has_changed) {
                let new_id = Suffix::DiscoveryRound(self.revision).after(&unit.id);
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
    pub(crate) fn keep_finished_cells(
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
        plan.without_unused_units()
    }

    /// Chooses the fault-free runs of finished cells that can replace those of `plan`, because they
    /// used no topic that was learned since.
    pub(crate) fn find_reusable_references(&mut self, plan: &Plan, finished: &FinishedStages) {
        let ids =
            BTreeSet::from_iter(finished.plan.cells.iter().map(|cell| cell.baseline.as_str()));
        let mut reusable = Vec::from_iter(ids.into_iter().filter_map(|id| finished.unit(id)));
        reusable.retain(|unit| self.is_family_current(&unit.id, finished));
        for planned in plan.units.iter().filter(|unit| unit.is_reference()) {
            let is_known = finished.has_unit(&planned.id)
                || UnitId::parse(&planned.id).is_second_attempt()
                || self.replaced_references.iter().any(|(unit, _)| unit.id == planned.id);
            if !is_known
                && let Some(earlier) = reusable.iter().find(|unit| unit.can_replace(planned))
            {
                self.replaced_references.push((planned.clone(), earlier.id.clone()));
            }
        }
    }

    /// Every later plan needs this, because a suite is always planned with runs of its own.
    pub(crate) fn reuse_references(&self, plan: &mut Plan) {
        for (planned, earlier_id) in &self.replaced_references {
            plan.replace_family(planned, earlier_id);
        }
    }

    fn is_family_current(&self, id: &str, finished: &FinishedStages) -> bool {
        let names = &self.rules.names;
        let mut family =
            finished.plan.units.iter().filter(|unit| family_of(&unit.id) == family_of(id));
        family.all(|unit| {
            let usage = self.usage_by_unit.get(&unit.id);
            usage.is_some_and(|usage| !is_outdated(unit, usage, names, Repeat::Concerned))
        })
    }

    fn must_repeat(&self, cell: &Cell, finished: &FinishedStages, repeat: Repeat) -> bool {
        self.has_outdated_unit(cell, finished, repeat)
            && (self.has_outdated_unit(cell, finished, Repeat::Disturbed)
                || !self.has_judged_dlq(cell, finished))
    }

    /// A unit finds a DLQ in its own traffic, and no scenario is derived from the requests for a
    /// bad message. Such a cell would only pass again.
    fn has_judged_dlq(&self, cell: &Cell, finished: &FinishedStages) -> bool {
        let names = &self.rules.names;
        let run_of = |id: &str| finished.unit(id).zip(self.usage_by_unit.get(id));
        let lacked_only_dlq = run_of(&cell.subject).is_some_and(|(unit, usage)| {
            unit.has_bad_message() && shows_only_new_dlq(usage, &Names::of_unit(unit), names)
        });
        let has_current_baseline = run_of(&cell.baseline)
            .is_some_and(|(unit, usage)| !is_outdated(unit, usage, names, Repeat::Concerned));
        lacked_only_dlq && has_current_baseline && finished.has_passed(cell)
    }

    fn has_outdated_unit(&self, cell: &Cell, finished: &FinishedStages, repeat: Repeat) -> bool {
        [&cell.subject, &cell.baseline].into_iter().any(|id| {
            let ran = finished.unit(id).zip(self.usage_by_unit.get(id));
            ran.is_some_and(|(unit, usage)| is_outdated(unit, usage, &self.rules.names, repeat))
        })
    }
}

/// Whether events went to the DLQ, and no other topic that was learned since `earlier` was written.
pub(super) fn shows_only_new_dlq(usage: &Usage, earlier: &Names, names: &Names) -> bool {
    let mut learned = Vec::from_iter(&usage.written);
    learned.retain(|one| earlier.declaration_of(&one.topic) != names.declaration_of(&one.topic));
    !learned.is_empty()
        && learned.iter().all(|one| one.has_events && names.dlq.as_ref() == Some(&one.topic))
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
