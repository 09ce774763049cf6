//! Makes a plan use the second attempt of a unit in place of the first.
//!
//! The fault-free runs of one workload and their controls form a family. Each learns from the
//! earlier ones, so the fault-free runs are only repeated together.

use std::collections::BTreeSet;

use super::{Plan, Unit};
use crate::names::identity::UnitId;

/// The id of the unit's last attempt among these, or else its own.
pub(crate) fn last_attempt_id(id: &str, planned_ids: &[&str]) -> String {
    let first_id = UnitId::parse(id);
    let second_id = first_id.second_attempt();
    let attempts = planned_ids.iter().copied().filter_map(|planned| {
        let mut attempt = UnitId::parse(planned);
        let round = attempt.take_discovery_round();
        let rank = (round, attempt.is_second_attempt());
        (attempt == first_id || attempt == UnitId::parse(&second_id)).then_some((rank, planned))
    });
    attempts.max().map_or(id, |(_, planned)| planned).to_owned()
}

pub(crate) fn family_of(id: &str) -> &str {
    UnitId::parse(id).family
}

impl Unit {
    pub(crate) fn is_compared_with_any(&self, families: &BTreeSet<&str>) -> bool {
        self.predecessor_ids().iter().any(|id| families.contains(family_of(id)))
    }
}

impl Plan {
    /// Points the cells and the waiting units at the second attempts. Every stage needs this,
    /// because a suite is always planned with first attempts. The first `finished` units have run.
    pub(crate) fn use_second_attempts(&mut self, finished: usize) {
        let references = self.units.iter().filter(|unit| unit.is_reference());
        let replaced_ids =
            Vec::from_iter(references.filter_map(|unit| UnitId::parse(&unit.id).first_attempt()));
        let replaced = BTreeSet::from_iter(replaced_ids.iter().map(|id| family_of(id)));
        move_to_second_families(&mut self.units[finished..], &replaced);
        let mut planned_ids = BTreeSet::new();
        self.units.retain(|unit| planned_ids.insert(unit.id.clone()));

        let latest_attempt = |id: &str| -> String {
            planned_ids
                .get(&UnitId::parse(id).second_attempt())
                .cloned()
                .unwrap_or_else(|| id.to_owned())
        };
        for cell in &mut self.cells {
            let subject_id = latest_attempt(&cell.subject);
            let subject = self.units.iter().find(|unit| unit.id == subject_id);
            // A subject that is not repeated keeps the runs that it was compared with.
            if subject.is_some_and(|unit| unit.is_compared_with_any(&replaced)) {
                continue;
            }
            cell.rename_units(&|id: &mut String| *id = latest_attempt(id));
        }
    }
}

fn move_to_second_families(waiting: &mut [Unit], replaced: &BTreeSet<&str>) {
    let rename = |id: &mut String| {
        if replaced.contains(family_of(id)) {
            *id = UnitId::parse(id).second_attempt();
        }
    };
    let compared = waiting.iter().filter(|unit| !unit.is_reference());
    let awaited_ids = BTreeSet::from_iter(compared.flat_map(Unit::predecessor_ids));
    for unit in waiting {
        let serves_finished_subject = unit.is_reference()
            && !UnitId::parse(&unit.id).is_second_attempt()
            && !awaited_ids.contains(&unit.id);
        if serves_finished_subject {
            continue;
        }
        unit.rename(&rename);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_attempt_has_the_newest_names() {
        let ids = ["a@k", "a.repeat@k", "a@k+names-1", "a.repeat@k+names-1", "a@k+names-2"];
        for (index, id) in ids.into_iter().enumerate() {
            assert_eq!(last_attempt_id("a@k", &ids[..=index]), id);
        }
        assert_eq!(last_attempt_id("a.old@k", &ids), "a.old@k");
    }
}
