//! Triggers faults when a worker pauses at a failpoint. A handler that no fault needs is resumed.

use std::sync::Arc;

use super::{check_injection, finish};
use crate::checks::spec::{EventRef, FailpointTrigger, FaultSpec};
use crate::evidence::event::FailpointHit;
use crate::names::Failpoint;
use crate::names::event_id::event_id;
use crate::run::faults::target::Processes;
use crate::run::unit::context::UnitContext;
use crate::run::unit::progress::{BarrierArrival, UnitProgress};

/// What happens to a paused handler.
enum Decision {
    Resume,
    /// A barrier will release it, or a frame fault will kill it.
    StayPaused,
    Inject(Box<FaultSpec>),
}

pub(crate) fn on_pause(context: &Arc<UnitContext>, paused: FailpointHit) {
    match decide(context, &paused) {
        Decision::StayPaused => {}
        Decision::Resume => context.resume(&paused),
        Decision::Inject(fault) => context.spawn(|context| async move {
            let outcome = fault.injector().on_failpoint(&paused, context.as_ref()).await;
            check_injection(&context, fault.id(), outcome);
            finish(&context, fault.id());
        }),
    }
}

fn decide(context: &UnitContext, paused: &FailpointHit) -> Decision {
    for fault in &context.unit.faults {
        let FaultSpec::Barrier(spec) = fault else { continue };
        if !is_at(&spec.when, paused) || !spec.includes(context.worker_name(&paused.process)) {
            continue;
        }
        match context.progress().arrive_at_barrier(fault.id(), paused) {
            BarrierArrival::First => {
                context.progress().mark_triggered(fault.id());
                return Decision::Inject(Box::new(fault.clone()));
            }
            BarrierArrival::Later => return Decision::StayPaused,
            BarrierArrival::Closed => {}
        }
    }
    if awaits_kill(context, paused) {
        return Decision::StayPaused;
    }
    trigger_fault(context, paused).map(Box::new).map_or(Decision::Resume, Decision::Inject)
}

/// Whether a handler is paused at the trigger's failpoint, with the event that it names by ordinal.
fn is_at(trigger: &FailpointTrigger, paused: &FailpointHit) -> bool {
    trigger.point == paused.point
        && matches!(trigger.event, EventRef::Ordinal(ordinal) if event_id(ordinal) == paused.event)
}

/// Whether a frame fault is going to kill the process while it is paused here.
fn awaits_kill(context: &UnitContext, paused: &FailpointHit) -> bool {
    let progress = context.progress();
    let worker = context.worker_name(&paused.process);
    context.unit.faults.iter().any(|fault| {
        let FaultSpec::Frame(spec) = fault else { return false };
        // Another process may receive the same event after the affected one was killed.
        let may_kill_it = !progress.is_fault_finished(&spec.id)
            && progress.affected_process(&spec.id).is_none_or(|process| process == paused.process);
        let pause = spec.pause_before_kill();
        may_kill_it && pause.is_some_and(|pause| pause.worker == worker && is_at(&pause, paused))
    })
}

/// Marks the first fault that is due as triggered, and returns it. Every fault counts the arrival,
/// even if another one is triggered by it.
fn trigger_fault(context: &UnitContext, paused: &FailpointHit) -> Option<FaultSpec> {
    let mut triggered = None;
    for fault in &context.unit.faults {
        let Some(trigger) = fault.failpoint() else { continue };
        if matches!(fault, FaultSpec::Barrier(_)) {
            continue;
        }
        let is_its_failpoint = trigger.worker == context.worker_name(&paused.process)
            && trigger.point.worker_failpoint() == paused.point;
        if !is_its_failpoint || context.progress().is_triggered(fault.id()) {
            continue;
        }
        let is_due = is_due(context.progress(), fault.id(), trigger, &paused.event);
        if is_due && triggered.is_none() && context.progress().mark_triggered(fault.id()) {
            triggered = Some(fault.clone());
        }
    }
    triggered
}

/// Counts an event's arrival at a fault's failpoint, and returns whether it triggers the fault.
fn is_due(progress: &UnitProgress, fault: &str, trigger: &FailpointTrigger, event: &str) -> bool {
    match trigger.event {
        EventRef::Ordinal(ordinal) => event_id(ordinal) == event,
        EventRef::Arrival(nth) => {
            // A crash after the ACK is meant to lose the event, and another copy would replace it.
            let would_hide_loss =
                trigger.point == Failpoint::AckVisible && progress.has_duplicate_dead_letter(event);
            progress.count_arrival(fault) >= nth && !would_hide_loss
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crash_after_the_ack_waits_for_an_event_with_one_dead_letter() {
        let first_due = |point| {
            let progress = UnitProgress::default();
            progress.note_duplicate_dead_letter("e-0007");
            let worker = String::from("redriver");
            let trigger =
                FailpointTrigger { worker, point, event: EventRef::Arrival(4), times: None };
            let dlq = ["e-0002", "e-0004", "e-0005", "e-0007", "e-0007", "e-0008"];
            dlq.into_iter().find(|event| is_due(&progress, "sigkill", &trigger, event))
        };
        assert_eq!(first_due(Failpoint::AckVisible), Some("e-0008"));
        assert_eq!(first_due(Failpoint::Redriven), Some("e-0007"));
    }
}
