//! Describes a fault's trigger, and confirms that it fired where the scenario asks.

use std::collections::BTreeSet;

use super::Unconfirmed::NotTriggered;
use super::{Receipt, Stages, Unconfirmed, frame, http};
use crate::checks::queries::reports_at;
use crate::checks::spec::descriptor::{Descriptor, Trigger};
use crate::checks::spec::{EventRef, FailpointTrigger};
use crate::evidence::History;
use crate::evidence::event::{CallResult, Event, FailpointHit, FaultStage, Process};
use crate::names::{Failpoint, Operation};

/// The record of a trigger that fired at a failpoint.
#[derive(Debug, Clone, Copy)]
pub(super) struct FiredTrigger<'a> {
    pub seq: u64,
    pub process: &'a Process,
    pub event: &'a str,
}

pub(super) fn describe(fault: &Descriptor<'_>) -> String {
    match fault.trigger {
        Trigger::Failpoint(failpoint) => match failpoint.event {
            EventRef::Ordinal(ordinal) => format!("{} of event {ordinal}", failpoint.point),
            EventRef::Arrival(arrival) => format!("{}, arrival {arrival}", failpoint.point),
        },
        Trigger::Frame(spec) => frame::describe_trigger(spec),
        Trigger::Interaction(spec) => super::interaction::describe_trigger(spec),
        Trigger::HttpCall(spec) => http::describe_trigger(spec),
        Trigger::Request(trigger) | Trigger::InPhase { frame: Some(trigger), .. } => {
            frame::describe_trigger(&trigger.as_sever_fault(fault.id))
        }
        Trigger::InPhase { phase, frame: None } => format!("in phase {phase}"),
        Trigger::AfterPhase(phase) => format!("after phase {phase}"),
        Trigger::EndOfWork => String::from("when the services have finished"),
        Trigger::Start | Trigger::Schedule => String::from("start"),
    }
}

/// Confirms that the fault began in the middle of its phase.
pub(super) fn in_phase(phase: &str, stages: &Stages<'_>) -> Receipt {
    if stages.iter().any(|(_, stage)| matches!(stage, FaultStage::Triggered { .. })) {
        Ok(format!("phase {phase} was in progress"))
    } else {
        Err(NotTriggered(format!("phase {phase} did not reach its midpoint")))
    }
}

/// Confirms that the trigger fired at the worker, failpoint and event that the scenario names.
pub(super) fn at_failpoint<'a>(
    when: &FailpointTrigger,
    stages: &Stages<'a>,
    history: &History,
) -> Result<FiredTrigger<'a>, Unconfirmed> {
    at_failpoint_of_any(&[when.worker.as_str()], when, stages, history)
}

/// Like [`at_failpoint`], if any of several workers may have been the first.
pub(super) fn at_failpoint_of_any<'a>(
    workers: &[&str],
    when: &FailpointTrigger,
    stages: &Stages<'a>,
    history: &History,
) -> Result<FiredTrigger<'a>, Unconfirmed> {
    let triggered = stages.iter().find_map(|&(seq, stage)| match stage {
        FaultStage::Triggered { process, point, event } => Some((seq, process, point, event)),
        _ => None,
    });
    let Some((seq, process, point, event)) = triggered else {
        return Err(NotTriggered(format!("{} did not reach {}", when.worker, when.point)));
    };
    let (Some(process), Some(point), Some(event)) = (process, point, event) else {
        return Err(missing!("the trigger record lacks a worker, failpoint or event"));
    };
    if !workers.iter().any(|worker| process.belongs_to(worker)) {
        return Err(mismatch!("triggered by {process}, not by {}", workers.join(" or ")));
    }
    // For a failpoint that workers do not know, the runner pauses them at a nearby one.
    if *point != when.point && *point != when.point.worker_failpoint() {
        return Err(mismatch!("triggered at {point}, not at {}", when.point));
    }
    if let EventRef::Ordinal(ordinal) = when.event
        && history.event_id_at(ordinal) != Some(event.as_str())
    {
        return Err(mismatch!("triggered by {event}, not by event {ordinal}"));
    }
    Ok(FiredTrigger { seq, process, event })
}

/// The other processes that received the trigger's event, with the sequence numbers of the records.
pub(super) fn deliveries_to_others<'a>(
    fired: FiredTrigger<'a>,
    history: &'a History,
) -> impl Iterator<Item = (u64, &'a Process)> {
    let deliveries = reports_at(history, fired.event, Failpoint::Received);
    let receivers = deliveries.map(|(record, hit)| (record.seq, &hit.process));
    receivers.filter(move |(_, receiver)| *receiver != fired.process)
}

/// Whether a worker that ran when the fault began still had work at record `since_seq`: a publish,
/// or an event that was reported earlier. Also true if no worker ran. A service does not report its
/// work, so any delivery to it counts.
pub(super) fn had_work_left(since_seq: u64, stages: &Stages<'_>, history: &History) -> bool {
    let fault_seq = stages.first().map_or(since_seq, |(seq, _)| *seq);
    let mut running = BTreeSet::new();
    let mut earlier_events = BTreeSet::new();
    for record in history.records() {
        match &record.event {
            Event::ClaimAt(FailpointHit { event, .. })
            | Event::ClaimResult(CallResult { event, .. })
                if record.seq < since_seq =>
            {
                earlier_events.insert(event);
            }
            Event::WorkerStarted { process, .. } if record.seq < fault_seq => {
                running.insert(process);
            }
            Event::WorkerExited { process, .. } if record.seq < fault_seq => {
                running.remove(process);
            }
            Event::ClaimResult(CallResult { process, operation: Operation::Publish, .. })
            | Event::Delivered { process, .. }
                if running.contains(process) =>
            {
                return true;
            }
            Event::ClaimAt(FailpointHit { process, event, .. })
            | Event::ClaimResult(CallResult { process, event, .. })
                if running.contains(process) && earlier_events.contains(event) =>
            {
                return true;
            }
            _ => {}
        }
    }
    running.is_empty()
}
