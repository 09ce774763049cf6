//! Connects a schedule to the proxy: frames start steps, and wait until their step releases them.

use std::sync::Arc;
use std::time::Duration;

use super::scheduler::ProgressFrame;
use super::step;
use crate::evidence::event::{FaultStage, Process};
use crate::names::event_id::{event_id, ordinal_of};
use crate::names::{ServerKind, kind_matches};
use crate::proxy::{FrameInjection, ProxyAction};
use crate::run::context::UnitContext;
use crate::spec::chaos::{ChaosSpec, Step, StepFrame, StepKind};
use crate::spec::frame::FrameAction;
use crate::wire::{self, Frame};

/// A batch can have thousands of events; a receipt names this many.
const EVENTS_PER_RECEIPT: usize = 5;

fn classify(server: ServerKind, kind: &str) -> Option<ProgressFrame> {
    match server {
        ServerKind::Postgres if kind_matches(kind, "Commit") => Some(ProgressFrame::Commit),
        ServerKind::Postgres if kind_matches(kind, "CommitComplete") => {
            Some(ProgressFrame::CommitComplete)
        }
        _ => wire::is_acknowledgment(server, kind).then_some(ProgressFrame::Ack),
    }
}

/// Whether the schedule must see frames of this kind before they are forwarded.
pub(in crate::run) fn wants(spec: &ChaosSpec, server: ServerKind, kind: &str) -> bool {
    let mut actions = spec.steps.iter().filter_map(Step::frame_action);
    classify(server, kind).is_some() || actions.any(|action| action.fails_requests(server, kind))
}

fn event_ordinals(context: &UnitContext, frame: &Frame) -> Vec<u32> {
    let ordinals = frame.events.iter().filter_map(|event| ordinal_of(event));
    ordinals.filter(|ordinal| *ordinal <= context.unit.workload.events).collect()
}

fn receipt(context: &UnitContext, process: &Process, frame: &Frame, copies: u32) -> FaultStage {
    let ordinals = event_ordinals(context, frame);
    FaultStage::FrameStruck {
        process: process.clone(),
        frame: frame.kind.clone(),
        id: frame.id,
        bytes: frame.bytes.len() as u64,
        events: ordinals.into_iter().take(EVENTS_PER_RECEIPT).map(event_id).collect(),
        passed: copies,
    }
}

/// Returns the proxy's action if an active step makes this request fail, or a step starts at it.
pub(in crate::run) fn on_frame(
    context: &Arc<UnitContext>,
    server: ServerKind,
    process: &Process,
    frame: &Frame,
) -> Option<FrameInjection> {
    let spec = context.unit.chaos()?;
    let progress = context.progress();
    let fails_request = |(_, action): &mut (String, FrameAction)| {
        action.fails_requests(server, &frame.kind) && action.applies_to(frame)
    };
    if let Some((fault, action)) = progress.chaos.lock().awaiting_request.take_if(fails_request) {
        return Some(FrameInjection { fault, does: ProxyAction::from_frame_action(action, None) });
    }
    let kind = classify(server, &frame.kind)?;
    let is_target =
        context.worker_name(process) == spec.worker && progress.exit_status(process).is_none();
    if !is_target || !progress.has_phase_begun(&spec.in_phase) {
        return None;
    }
    let ordinals = event_ordinals(context, frame);
    let received = progress.events_received();
    let entry =
        progress.chaos.lock().scheduler.start_at_frame(kind, &ordinals, received, process)?;
    let (action, copies) = match (entry.step.at, entry.step.fault) {
        (Some(StepFrame::AfterAck), _) => (ProxyAction::Delay(Duration::ZERO), 1),
        (_, StepKind::Kill | StepKind::DropFrame) => (ProxyAction::HoldAndSever, 0),
        _ => (ProxyAction::Pause, 0),
    };
    let injection = FrameInjection { fault: entry.id.clone(), does: action };
    let receipt = receipt(context, process, frame, copies);
    step::start(context, entry, Some(process.clone()), Some(receipt));
    Some(injection)
}

/// Holds a frame until its step releases it.
pub(in crate::run) async fn on_held(context: &UnitContext, injection: &FrameInjection) {
    let mut released = context.progress().chaos.released.subscribe();
    // The sender lives as long as the context.
    let _ = released.wait_for(|step_ids| step_ids.contains(&injection.fault)).await;
}

/// Stores the receipt of the proxy's action, for the step that waits for it.
pub(in crate::run) fn on_applied(
    context: &UnitContext,
    injection: FrameInjection,
    process: &Process,
    frame: &Frame,
    copies: u32,
) {
    let receipt = receipt(context, process, frame, copies);
    let mut state = context.progress().chaos.lock();
    let receipts = match injection.does {
        ProxyAction::Delay(_) | ProxyAction::HoldAndSever | ProxyAction::Pause => {
            &mut state.trigger_receipts
        }
        _ => &mut state.request_receipts,
    };
    receipts.insert(injection.fault, receipt);
}
