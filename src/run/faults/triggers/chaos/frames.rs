//! Lets a chaos schedule act on the protocol messages (frames) in the proxy. A consumer's commit or
//! ACK can start a step, and then waits until the step releases it. An active step can also make
//! requests fail.

use std::sync::Arc;
use std::time::Duration;

use super::scheduler::ProgressFrame;
use super::step;
use crate::checks::spec::chaos::{ChaosSpec, SqlRequest, Step, StepFrame, StepKind};
use crate::evidence::event::{FaultStage, Process};
use crate::names::event_id::{event_id, ordinal_of};
use crate::names::interaction::{Dependency, Operation};
use crate::names::{SQL, ServerKind, kind_matches};
use crate::plan::Unit;
use crate::run::faults::triggers::frame_receipt;
use crate::run::unit::context::UnitContext;
use crate::run::unit::progress::UnitProgress;
use crate::servers::proxy::{FrameInjection, ProxyAction};
use crate::wire::operation::Meaning;
use crate::wire::{self, Frame};

/// A batch can have thousands of events; a receipt names this many.
const EVENTS_PER_RECEIPT: usize = 5;

fn classify(server: ServerKind, meaning: &Meaning) -> Option<ProgressFrame> {
    match Dependency::from(server) {
        Dependency::Database if meaning.requests(Operation::Commit) => Some(ProgressFrame::Commit),
        Dependency::Database => {
            meaning.completes(Operation::Commit).then_some(ProgressFrame::CommitComplete)
        }
        Dependency::Broker | Dependency::Http | Dependency::Tcp => {
            meaning.requests(Operation::Acknowledge).then_some(ProgressFrame::Ack)
        }
    }
}

/// Whether the schedule must see frames of this kind before they are forwarded.
pub(crate) fn wants(spec: &ChaosSpec, server: ServerKind, kind: &str) -> bool {
    server == ServerKind::Postgres
        || wire::is_acknowledgment(server, kind)
        || spec.steps.iter().any(|step| fails_requests(step, server, kind))
}

/// Whether the step makes requests of this kind fail.
fn fails_requests(step: &Step, server: ServerKind, kind: &str) -> bool {
    let is_chosen = match (step.fault, step.request) {
        (StepKind::SqlError, Some(SqlRequest::Commit)) => kind_matches(kind, "Commit"),
        (StepKind::SqlError, _) => kind_matches(kind, SQL),
        _ => true,
    };
    is_chosen && step.frame_action().is_some_and(|action| action.fails_requests(server, kind))
}

/// Returns the proxy's action if an active step makes this request fail.
fn fail_request(
    progress: &UnitProgress,
    server: ServerKind,
    frame: &Frame,
    meaning: &Meaning,
    is_from_consumer: bool,
) -> Option<FrameInjection> {
    let mut state = progress.chaos.lock();
    // Health checks and start-up queries keep working, if event ids tell them apart.
    let handles_event = !frame.events.is_empty() || !state.scheduler.commits_have_ids;
    let (id, step) = state.awaiting_request.iter().find(|(_, step)| {
        let is_target = match step.fault {
            StepKind::SqlError => is_from_consumer && handles_event,
            StepKind::Refuse => is_from_consumer,
            _ => true,
        };
        is_target && fails_requests(step, server, &frame.kind)
    })?;
    let action = step.frame_action().filter(|action| action.applies_to(frame, meaning))?;
    let fault = id.clone();
    if step.lasts.is_none() {
        state.awaiting_request.remove(&fault);
    }
    Some(FrameInjection { fault, does: ProxyAction::from_frame_action(action, None) })
}

fn event_ordinals(unit: &Unit, frame: &Frame) -> Vec<u32> {
    let ordinals = frame.events.iter().filter_map(|event| ordinal_of(event));
    ordinals.filter(|ordinal| *ordinal <= unit.workload.events).collect()
}

fn receipt(unit: &Unit, process: &Process, frame: &Frame, copies: u32) -> FaultStage {
    let ordinals = event_ordinals(unit, frame).into_iter().take(EVENTS_PER_RECEIPT);
    frame_receipt(process, frame, ordinals.map(event_id).collect(), copies)
}

/// Returns the proxy's action if an active step makes this request fail, or a step starts at it.
pub(crate) fn on_frame(
    context: &Arc<UnitContext>,
    server: ServerKind,
    process: &Process,
    frame: &Frame,
    meaning: &Meaning,
) -> Option<FrameInjection> {
    let spec = context.unit.chaos()?;
    let progress = context.progress();
    let is_from_consumer = context.worker_name(process) == spec.worker;
    let failure = fail_request(context.progress(), server, frame, meaning, is_from_consumer);
    let Some(kind) = classify(server, meaning) else { return failure };
    let is_target = is_from_consumer && progress.exit_status(process).is_none();
    if !is_target || !progress.has_phase_begun(&spec.in_phase) {
        return failure;
    }
    let ordinals = event_ordinals(&context.unit, frame);
    let received = progress.events_received();
    if failure.is_some() {
        // A refused offset commit may be the only frame that refers to its events.
        progress.chaos.lock().scheduler.count_frame(kind, &ordinals, received);
        return failure;
    }
    let entry =
        progress.chaos.lock().scheduler.start_at_frame(kind, &ordinals, received, process)?;
    let (action, copies) = match (entry.step.at, entry.step.fault) {
        (Some(StepFrame::AfterAck), _) => (ProxyAction::Delay(Duration::ZERO), 1),
        (_, StepKind::Kill | StepKind::DropFrame) => (ProxyAction::HoldAndSever, 0),
        _ => (ProxyAction::Pause, 0),
    };
    let injection = FrameInjection { fault: entry.id.clone(), does: action };
    let receipt = receipt(&context.unit, process, frame, copies);
    step::start(context, entry, Some(process.clone()), Some(receipt));
    Some(injection)
}

/// Holds a frame until its step releases it.
pub(crate) async fn on_held(context: &UnitContext, injection: &FrameInjection) {
    let mut released = context.progress().chaos.released.subscribe();
    // The sender lives as long as the context.
    let _ = released.wait_for(|step_ids| step_ids.contains(&injection.fault)).await;
}

/// Stores the receipt of the proxy's action, for the step that waits for it. A lasting error can
/// fail thousands of requests, so only the first receipt is kept.
pub(crate) fn on_applied(
    context: &UnitContext,
    injection: FrameInjection,
    process: &Process,
    frame: &Frame,
    copies: u32,
) {
    let receipt = receipt(&context.unit, process, frame, copies);
    let mut state = context.progress().chaos.lock();
    let receipts = match injection.does {
        ProxyAction::Delay(_) | ProxyAction::HoldAndSever | ProxyAction::Pause => {
            &mut state.trigger_receipts
        }
        _ => &mut state.request_receipts,
    };
    receipts.entry(injection.fault).or_insert(receipt);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sql_error_fails_either_statements_or_commits() {
        for (request, expected) in [
            (None, [true, false, true, false]),
            (Some(SqlRequest::Commit), [false, true, true, false]),
        ] {
            let step = Step { request, ..Step::new(StepKind::SqlError, 1) };
            let kinds = ["Execute", "Commit", "Query+Commit", "Rollback"];
            let fails = kinds.map(|kind| fails_requests(&step, ServerKind::Postgres, kind));
            assert_eq!(fails, expected, "{request:?}");
        }
    }
}
