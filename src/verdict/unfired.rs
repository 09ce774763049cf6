//! Judges the failed checks of a service when no fault fired. They cannot be blamed on a fault, and
//! may only show that the scenario did not unfold as planned.

use std::collections::BTreeSet;

use super::unit::UnitStatus;
use super::validity::EvidenceProblem;
use crate::checks::queries::role_of;
use crate::checks::service::EventAttribution;
use crate::checks::spec::FaultSpec;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{Cause, Role};
use crate::plan::Unit;

/// A unit with a `state` check in which no fault fired.
#[derive(Debug, Clone, Copy)]
pub(super) struct UnfiredFault {
    /// Whether a difference is evidence against the service all the same.
    is_difference_binding: bool,
}

impl UnfiredFault {
    pub(super) fn find(unit: &Unit, history: &History, events: &EventAttribution) -> Option<Self> {
        if !has_unfired_fault(unit, history) {
            return None;
        }
        // Any other difference may be a value on which the fault-free runs agreed by chance.
        let has_wrong_count = !events.lost.is_empty() || !events.duplicated.is_empty();
        let is_concurrent =
            unit.topology.partitions > 1 || unit.workers.values().any(|worker| worker.count > 1);
        let is_difference_binding = (has_wrong_count || is_concurrent) && has_received_all(history);
        Some(Self { is_difference_binding })
    }

    /// The status of the unit, given the description of its failures.
    pub(super) fn status(self, failures: &str, is_crash_loop: bool) -> UnitStatus {
        if self.is_difference_binding || is_crash_loop {
            let reason =
                format!("the fault did not fire, and the service failed anyway: {failures}");
            return UnitStatus::Failed(reason);
        }
        let reason = format!("the fault did not fire, so it did not cause this: {failures}");
        UnitStatus::Inconclusive(EvidenceProblem::new(Cause::FaultNotLanded, reason))
    }
}

/// Whether a fault waited for a request in vain, and no other fault acted. An intercepted request
/// was disturbed even if its trigger was never recorded.
fn has_unfired_fault(unit: &Unit, history: &History) -> bool {
    let awaits_request =
        |fault: &FaultSpec| fault.triggering_worker().is_some() && fault.failpoint().is_none();
    let is_injection = |event: &Event| matches!(event, Event::Fault(_) | Event::Intercepted { .. });
    unit.state_check().is_some()
        && unit.faults.iter().any(awaits_request)
        && !history.events().any(is_injection)
}

/// Whether the consumers got the input of the fault-free runs. A poison message may have no id.
fn has_received_all(history: &History) -> bool {
    let mut received = BTreeSet::new();
    for record in history.events() {
        if let Event::Delivered { process, event } = record
            && role_of(history, process) == Some(Role::Consumer)
        {
            received.insert(event);
        }
    }
    history.planned_events().all(|planned| planned.poison || received.contains(&planned.event))
}
