//! Connects a schedule to the proxy: frames start steps, and wait until their step releases them.

use std::sync::Arc;
use std::time::Duration;

use super::agenda::Sign;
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
const NAMED_EVENTS: usize = 5;

fn sign(server: ServerKind, kind: &str) -> Option<Sign> {
    match server {
        ServerKind::Postgres if kind_matches(kind, "Commit") => Some(Sign::Commit),
        ServerKind::Postgres if kind_matches(kind, "CommitComplete") => Some(Sign::Committed),
        _ => wire::is_acknowledgment(server, kind).then_some(Sign::Ack),
    }
}

pub(in crate::run) fn wants(spec: &ChaosSpec, server: ServerKind, kind: &str) -> bool {
    let mut actions = spec.steps.iter().filter_map(Step::frame_action);
    sign(server, kind).is_some() || actions.any(|action| action.fails_requests(server, kind))
}

fn ordinals(context: &UnitContext, frame: &Frame) -> Vec<u32> {
    let ordinals = frame.events.iter().filter_map(|event| ordinal_of(event));
    ordinals.filter(|ordinal| *ordinal <= context.unit.workload.events).collect()
}

fn receipt(context: &UnitContext, process: &Process, frame: &Frame, passed: u32) -> FaultStage {
    FaultStage::FrameStruck {
        process: process.clone(),
        frame: frame.kind.clone(),
        id: frame.id,
        bytes: frame.bytes.len() as u64,
        events: ordinals(context, frame).into_iter().take(NAMED_EVENTS).map(event_id).collect(),
        passed,
    }
}

pub(in crate::run) fn strike(
    context: &Arc<UnitContext>,
    server: ServerKind,
    from: &Process,
    frame: &Frame,
) -> Option<FrameInjection> {
    let (spec, chaos) = (context.unit.chaos()?, &context.progress().chaos);
    let fails_request = |(_, action): &mut (String, FrameAction)| {
        action.fails_requests(server, &frame.kind) && action.applies_to(frame)
    };
    if let Some((fault, action)) = chaos.lock().awaiting_request.take_if(fails_request) {
        return Some(FrameInjection { fault, does: ProxyAction::from_frame_action(action, None) });
    }
    let sign = sign(server, &frame.kind)?;
    let is_target =
        context.worker_name(from) == spec.worker && context.progress().exit_status(from).is_none();
    if !is_target || !context.progress().has_phase_begun(&spec.in_phase) {
        return None;
    }
    let (ordinals, received) = (ordinals(context, frame), context.progress().events_received());
    let entry = chaos.lock().agenda.at_frame(sign, &ordinals, received, from)?;
    let (does, passed) = match (entry.step.at, entry.step.fault) {
        (Some(StepFrame::AfterAck), _) => (ProxyAction::Delay(Duration::ZERO), 1),
        (_, StepKind::Kill | StepKind::DropFrame) => (ProxyAction::HoldAndSever, 0),
        _ => (ProxyAction::Pause, 0),
    };
    let strike = FrameInjection { fault: entry.id.clone(), does };
    step::start(context, entry, Some(from.clone()), Some(receipt(context, from, frame, passed)));
    Some(strike)
}

pub(in crate::run) async fn hold(context: &UnitContext, strike: &FrameInjection) {
    let mut released = context.progress().chaos.released.subscribe();
    // The sender lives as long as the context.
    let _ = released.wait_for(|all| all.contains(&strike.fault)).await;
}

pub(in crate::run) fn struck(
    context: &UnitContext,
    strike: FrameInjection,
    process: &Process,
    frame: &Frame,
    passed: u32,
) {
    let receipt = receipt(context, process, frame, passed);
    let mut state = context.progress().chaos.lock();
    let receipts = match strike.does {
        ProxyAction::Delay(_) | ProxyAction::HoldAndSever | ProxyAction::Pause => {
            &mut state.trigger_receipts
        }
        _ => &mut state.request_receipts,
    };
    receipts.insert(strike.fault, receipt);
}
