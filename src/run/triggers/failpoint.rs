//! Triggers faults when a worker pauses at a failpoint. A handler that no fault wants is resumed.

use std::sync::Arc;

use super::{announce, check_injection};
use crate::evidence::event::FailpointHit;
use crate::faults::target::Processes;
use crate::run::context::UnitContext;
use crate::run::progress::BarrierArrival;
use crate::run::workload;
use crate::spec::{EventRef, FaultSpec};

pub(in crate::run) fn on_pause(context: &Arc<UnitContext>, paused: FailpointHit) {
    match answer(context, &paused) {
        Answer::Stay => {}
        Answer::GoOn => context.resume(&paused),
        Answer::Strike(fault) => context.spawn(|context| async move {
            let outcome = fault.injector().on_failpoint(&paused, context.as_ref()).await;
            check_injection(&context, fault.id(), outcome);
            announce(&context, fault.id());
            context.progress().note_fault_finished(fault.id());
        }),
    }
}

/// What a held handler is told.
enum Answer {
    GoOn,
    /// A barrier has it; it goes on with the others.
    Stay,
    Strike(FaultSpec),
}

fn answer(context: &UnitContext, at: &FailpointHit) -> Answer {
    let barriers = context.unit.faults.iter().filter_map(|fault| match fault {
        FaultSpec::Barrier(spec) => Some((fault, spec)),
        _ => None,
    });
    for (fault, spec) in barriers {
        let is_event = match spec.when.event {
            EventRef::Ordinal(ordinal) => workload::event_id(ordinal) == at.event,
            EventRef::Arrival(_) => false,
        };
        let comes = is_event && spec.when.point == at.point;
        if !comes || !spec.includes(context.worker_name(&at.process)) {
            continue;
        }
        match context.progress().arrive_at_barrier(fault.id(), at) {
            BarrierArrival::First => {
                context.progress().mark_triggered(fault.id());
                return Answer::Strike(fault.clone());
            }
            BarrierArrival::Later => return Answer::Stay,
            BarrierArrival::Closed => {}
        }
    }
    if waits_for_its_end(context, at) {
        return Answer::Stay;
    }
    fault_for(context, at).map_or(Answer::GoOn, Answer::Strike)
}

/// Whether the process is to be killed over a frame about the event that it holds here.
fn waits_for_its_end(context: &UnitContext, at: &FailpointHit) -> bool {
    let worker = context.worker_name(&at.process);
    let open = context
        .unit
        .faults
        .iter()
        .filter(|fault| !context.progress().is_fault_finished(fault.id()));
    // Another process may be handed the same event once the struck one is dead.
    let is_its = |fault: &&FaultSpec| {
        context.progress().affected_process(fault.id()).is_none_or(|p| p == at.process)
    };
    open.into_iter().filter(is_its).any(|fault| match fault {
        FaultSpec::Frame(spec) => spec.pause_before_kill().is_some_and(|when| {
            let is_event = matches!(when.event, EventRef::Ordinal(ordinal)
                if workload::event_id(ordinal) == at.event);
            is_event && when.worker == worker && when.point == at.point
        }),
        _ => false,
    })
}

/// The fault that this arrival fires, if any. Each of them counts every arrival, also those that
/// fire another one.
fn fault_for(context: &UnitContext, at: &FailpointHit) -> Option<FaultSpec> {
    let mut fired = None;
    for fault in &context.unit.faults {
        let Some(trigger) = fault.failpoint() else { continue };
        if matches!(fault, FaultSpec::Barrier(_)) {
            continue;
        }
        let here = trigger.worker == context.worker_name(&at.process)
            && trigger.point.worker_failpoint() == at.point;
        if !here || context.progress().is_triggered(fault.id()) {
            continue;
        }
        let due = match trigger.event {
            EventRef::Ordinal(ordinal) => workload::event_id(ordinal) == at.event,
            EventRef::Arrival(nth) => context.progress().count_arrival(fault.id()) >= nth,
        };
        if due && fired.is_none() && context.progress().mark_triggered(fault.id()) {
            fired = Some(fault.clone());
        }
    }
    fired
}
