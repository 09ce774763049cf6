//! Triggers faults when the proxy sees their frame, and records what it did with the frame.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{announce, check_injection, outage};
use crate::evidence::event::{FaultStage, Process};
use crate::faults::injection::Injection;
use crate::faults::target::Probes;
use crate::names::event_id::event_id;
use crate::names::{ACK, ServerKind, kind_matches};
use crate::proxy::{FrameInjection, ProxyAction};
use crate::run::context::UnitContext;
use crate::run::subjects;
use crate::spec::FaultSpec;
use crate::spec::frame::{FrameAction, FramePosition, FrameSelector};
use crate::spec::interaction::Action;
use crate::wire::operation::Meaning;
use crate::wire::{self, Frame};

/// The kinds of frame that the unit's faults must see before they are forwarded.
pub(in crate::run) fn wanted_kinds(context: &UnitContext, server: ServerKind) -> BTreeSet<String> {
    let faults = &context.unit.faults;
    let is_awaited = |kind: &String| {
        let mut names = faults.iter().filter_map(|fault| fault.triggering_frame()?.0.get(&server));
        names.any(|name| kind_matches(kind, name))
    };
    let sees_all = faults.iter().any(needs_every_frame);
    wire::frame_kinds(server).into_iter().filter(|kind| sees_all || is_awaited(kind)).collect()
}

/// Counting must see where an event's traffic starts, and no frame may pass a disconnection.
fn needs_every_frame(fault: &FaultSpec) -> bool {
    let selector = fault.triggering_frame().map(|(_, selector)| selector);
    matches!(selector, Some(FrameSelector::Since(_) | FrameSelector::During(_)))
        || fault.frame_action().is_some_and(FrameAction::disconnects)
        || fault.scaled_worker().is_some()
        || fault.as_interaction().is_some_and(|spec| spec.action == Action::KillAfter)
}

/// Returns the proxy's action if this frame triggers a fault.
pub(in crate::run) fn on_frame(
    context: &UnitContext,
    server: ServerKind,
    process: &Process,
    frame: &Frame,
    meaning: &Meaning,
) -> Option<FrameInjection> {
    let worker = context.worker_name(process);
    let faults =
        context.unit.faults.iter().filter(|fault| fault.triggering_worker() == Some(worker));
    // Every fault counts the frame, even if another one is triggered by it.
    let due: Vec<_> =
        faults.filter(|fault| is_due(context, fault, server, frame, meaning)).collect();
    let Some(fault) = due.into_iter().find(|fault| try_trigger(context, fault)) else {
        return outage::on_frame(context, server, process, frame, meaning);
    };
    // The process may exit in reaction to the frame, so its sockets are sampled now.
    if !context.progress().is_fault_finished(fault.id()) {
        context.record_sockets(fault.id());
    }
    context.progress().note_affected_process(fault.id(), process);
    let action = match fault.frame_action() {
        Some(action) => ProxyAction::from_frame_action(action, context.unit.scope.ack_timeout_ms),
        // Other faults take the server down while the frame is held.
        None => ProxyAction::HoldAndSever,
    };
    Some(FrameInjection { fault: fault.id().to_owned(), does: action })
}

/// Runs a fault's injector while the proxy holds its frame.
pub(in crate::run) async fn on_held(
    context: &UnitContext,
    fault: &FaultSpec,
    process: &Process,
    frame: &Frame,
) {
    context.wait_until_registered(process).await;
    let outcome = fault.injector().on_frame_held(process, &frame.events, context).await;
    check_injection(context, fault.id(), outcome);
}

/// Records that the proxy has acted on a fault's frame, and runs the rest of the fault.
pub(in crate::run) fn on_applied(
    context: &Arc<UnitContext>,
    fault: FaultSpec,
    process: Process,
    frame: &Frame,
    copies: u32,
) {
    let disconnects = matches!(&fault, FaultSpec::Frame(spec) if spec.action.disconnects());
    if let Some(proxies) = context.proxies().filter(|_| disconnects) {
        proxies.disconnect(&process);
    }
    let mut events = context.planned_events(frame);
    let injection = Injection::new(fault.id(), context.as_ref());
    if let FaultSpec::Outage(spec) = &fault {
        let failures = outage::on_failure(context, spec);
        if failures > 1 {
            if failures <= outage::RECORDED_FAILURES {
                injection.record(receipt(&process, frame, &events, copies));
            }
            return;
        }
    }
    record_triggers(injection, &process, &events);
    injection.record(receipt(&process, frame, &events, copies));
    for _ in 0..copies {
        subjects::of_process(context, &process).observe_frame(&process, frame);
    }
    // The process may never have seen the events of a delivery, so they are not probed.
    if wire::is_delivery(&frame.kind) {
        events.clear();
    }
    context.spawn(|context| async move {
        context.wait_until_registered(&process).await;
        let outcome = fault.injector().after_frame(&process, &events, context.as_ref()).await;
        check_injection(&context, fault.id(), outcome);
        if let Some(proxies) = context.proxies().filter(|_| disconnects) {
            proxies.close_connections(&process);
        }
        if !context.progress().is_fault_finished(fault.id()) {
            announce(&context, fault.id());
            context.progress().note_fault_finished(fault.id());
        }
    });
}

/// Marks the fault as triggered, and returns whether to inject it. Only `every` repeats.
fn try_trigger(context: &UnitContext, fault: &FaultSpec) -> bool {
    let is_first = context.progress().mark_triggered(fault.id());
    is_first || matches!(fault.triggering_frame(), Some((_, FrameSelector::Every)))
}

/// Counts the frame for the fault's selector, and returns whether it is selected.
fn is_due(
    context: &UnitContext,
    fault: &FaultSpec,
    server: ServerKind,
    frame: &Frame,
    meaning: &Meaning,
) -> bool {
    let Some((names_by_server, selector)) = fault.triggering_frame() else { return false };
    let progress = context.progress();
    let id = fault.id();
    let refers_to = |ordinal| frame.events.contains(&event_id(ordinal));
    match selector {
        FrameSelector::Since(position) if refers_to(position.event) => {
            progress.start_counting_frames(id);
        }
        FrameSelector::During(position) => {
            let event = event_id(position.event);
            let events = context.planned_events(frame);
            let belongs_to_event = progress
                .filter_frame(id, |filter| filter.includes(&event, server, &frame.kind, &events));
            if !belongs_to_event {
                return false;
            }
        }
        _ => {}
    }
    let Some(name) = names_by_server.get(&server) else { return false };
    // A share fetch or a repeated offset commit may acknowledge nothing.
    let is_empty_ack = name == ACK && frame.kind != ACK && frame.events.is_empty();
    let is_early =
        fault.outage_trigger().is_some_and(|(phase, _)| !progress.has_phase_begun(phase));
    if !kind_matches(&frame.kind, name) || is_empty_ack || is_early {
        return false;
    }
    if fault.frame_action().is_some_and(|action| !action.applies_to(frame, meaning)) {
        return false;
    }
    match selector {
        FrameSelector::Event(ordinal) => refers_to(ordinal),
        FrameSelector::Since(FramePosition { nth, .. }) => {
            progress.is_counting_frames(id) && progress.count_arrival(id) >= nth
        }
        FrameSelector::Nth(nth) | FrameSelector::During(FramePosition { nth, .. }) => {
            progress.count_arrival(id) >= nth
        }
        FrameSelector::Every => true,
    }
}

/// Records one trigger for each workload event in a frame.
fn record_triggers(injection: Injection<'_>, process: &Process, events: &[String]) {
    let trigger =
        |event| FaultStage::Triggered { process: Some(process.clone()), point: None, event };
    if events.is_empty() {
        injection.record(trigger(None));
    }
    for event in events {
        injection.record(trigger(Some(event.clone())));
    }
}

fn receipt(process: &Process, frame: &Frame, events: &[String], copies: u32) -> FaultStage {
    FaultStage::FrameStruck {
        process: process.clone(),
        frame: frame.kind.clone(),
        id: frame.id,
        bytes: frame.bytes.len() as u64,
        events: events.to_vec(),
        passed: copies,
    }
}
