//! Triggers faults when a worker pauses at a failpoint. A handler that no fault needs is resumed.

use std::sync::Arc;

use super::{check_injection, finish};
use crate::checks::spec::{EventRef, FailpointTrigger, FaultSpec};
use crate::evidence::event::FailpointHit;
use crate::names::event_id::event_id;
use crate::run::faults::target::Processes;
use crate::run::unit::context::UnitContext;
use crate::run::unit::progress::BarrierArrival;

/// What happens to a paused handler.
enum Decision {
    Resume,
    /// A barrier will release it, or a frame fault will kill it.
    StayPaused,
    Inject(FaultSpec),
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
                return Decision::Inject(fault.clone());
            }
            BarrierArrival::Later => return Decision::StayPaused,
            BarrierArrival::Closed => {}
        }
    }
    if awaits_kill(context, paused) {
        return Decision::StayPaused;
    }
    trigger_fault(context, paused).map_or(Decision::Resume, Decision::Inject)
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
        let is_due = match trigger.event {
            EventRef::Ordinal(ordinal) => event_id(ordinal) == paused.event,
            EventRef::Arrival(nth) => context.progress().count_arrival(fault.id()) >= nth,
        };
        if is_due && triggered.is_none() && context.progress().mark_triggered(fault.id()) {
            triggered = Some(fault.clone());
        }
    }
    triggered
}
