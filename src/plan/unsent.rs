//! Plans the fault-free runs that leave requests out. They show the state that a service must have
//! if those requests failed without an effect, including its sums, counters and versions.

use std::collections::{BTreeMap, BTreeSet};

use super::{PairMember, Plan, Unit, UnitRole};
use crate::checks::service::StateSpec;

impl Unit {
    /// The worker that gets the events as HTTP requests.
    pub(crate) fn api_worker(&self) -> Option<&String> {
        self.workers
            .iter()
            .find_map(|(name, worker)| worker.program.as_ref()?.request.as_ref().map(|_| name))
    }

    pub(crate) fn takes_requests(&self) -> bool {
        self.api_worker().is_some()
    }

    /// The requests that its faults are aimed at.
    fn endangered_requests(&self) -> BTreeSet<u32> {
        let mut events = BTreeSet::new();
        let Some(api) = self.api_worker() else { return events };
        for fault in self.faults.iter().filter(|one| one.triggering_worker() == Some(api.as_str()))
        {
            let interaction = fault.as_interaction();
            let event = interaction.map_or(fault.target_event(), |spec| spec.event).unwrap_or(1);
            events.insert(event);
            // A step without an id may belong to the next request.
            if interaction.is_some_and(|spec| spec.without_id) && event < self.workload.events {
                events.insert(event + 1);
            }
        }
        events
    }

    /// The ids of all fault-free units that must end before it starts.
    pub(crate) fn predecessor_ids(&self) -> Vec<String> {
        let Some(spec) = self.state_check() else { return Vec::new() };
        let endangered = self.endangered_requests().into_iter();
        let pairs = endangered.filter_map(|event| spec.references_without(&[event].into()));
        spec.fault_free_ids().cloned().chain(pairs.flatten()).collect()
    }
}

impl Plan {
    /// Copies of the two references of a check, which do not send these requests.
    pub(crate) fn units_without(&self, spec: &StateSpec, unsent: &BTreeSet<u32>) -> Vec<Unit> {
        let Some(ids) = spec.references_without(unsent) else { return Vec::new() };
        let copy = |(index, member): (usize, PairMember)| {
            let reference = self.unit(&spec.references[index])?;
            let role = UnitRole::WithoutRequests(member);
            let mut unit =
                Unit { id: ids[index].clone(), role, records: None, ..reference.clone() };
            unit.update_state_check(|check| {
                check.references = ids[..index].to_vec();
                check.unsent.clone_from(unsent);
                check.is_discovery = false;
            });
            Some(unit)
        };
        [PairMember::First, PairMember::Second].into_iter().enumerate().filter_map(copy).collect()
    }

    pub(super) fn add_units_without_endangered_requests(&mut self) {
        let mut added = BTreeMap::new();
        for unit in &self.units {
            let Some(spec) = unit.state_check() else { continue };
            for event in unit.endangered_requests() {
                let pair = self.units_without(spec, &[event].into());
                added.extend(pair.into_iter().map(|unit| (unit.id.clone(), unit)));
            }
        }
        let start = self.units.iter().take_while(|unit| unit.role != UnitRole::Subject).count();
        self.units.splice(start..start, added.into_values());
    }
}
