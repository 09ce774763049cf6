//! The promise that a confirmed ACK or offset commit is final.

use super::excuses::Effect;
use super::symptom::{Results, SymptomKind as Kind};
use super::trace::{Call, MS, Message, Trace};
use super::triggers::{TriggerKind, timeout_due};
use super::{commits, share_groups};
use crate::checks::spec::script::Action;
use crate::evidence::event::script::FrameKind;

/// The broker may already have been sending a message when its ACK arrived.
const IN_FLIGHT: u64 = 100 * MS;
/// A redelivery that was requested before the ACK may still have to be read from storage.
const REQUEST_IN_PROGRESS: u64 = 1_000 * MS;

pub(super) fn stays_acknowledged(trace: &Trace<'_>, results: &mut Results) {
    if let Some(group) = trace.setup.share_group {
        return share_groups::stays_acknowledged(trace, group, results);
    }
    if trace.is_kafka() {
        return commits::stay_committed(trace, results);
    }
    for (event, message) in &trace.messages {
        if trace.has_copies(message) || !trace.is_acknowledged_singly(message) {
            continue;
        }
        if is_dead_lettered_after_ack(trace, event, message) {
            results.count_item();
            results.fail(
                Kind::DeadLetteredAfterAck,
                event,
                "acknowledged, and then sent to the DLQ",
            );
            continue;
        }
        let confirmations = trace.acks(message).filter_map(|ack| {
            let confirmed = confirmed_by_receipt(trace, message, ack)
                .or_else(|| confirmed_by_close(trace, message, ack))?;
            Some((confirmed, ack.invoked, ack.action))
        });
        let Some((confirmed, invoked, action)) = confirmations.min() else { continue };
        results.count_item();
        let last_dispatch = last_dispatch_by(trace, message, confirmed);
        let is_requested = trace.triggers.is_due_in(event, last_dispatch, confirmed);
        let allowance = if is_requested { REQUEST_IN_PROGRESS } else { IN_FLIGHT };
        let mut dispatches = trace.frames_of(message, FrameKind::Dispatch);
        let Some(dispatch) = dispatches.find(|frame| frame.at > confirmed + allowance) else {
            continue;
        };
        let mut delivery_times = message.received.iter().map(|received| received.at);
        let is_excused = trace.excuses.allow(Effect::AckRollback, invoked, dispatch.at);
        if !is_excused && delivery_times.any(|at| at > dispatch.at) {
            let after_ms = (dispatch.at - confirmed) / MS;
            let reason = format!("redelivered {after_ms} ms after its ACK");
            results.fail_after(Kind::RedeliveredAfterAck, Some(action), event, reason);
        }
    }
}

/// 0 if the message was not dispatched by `time`.
fn last_dispatch_by(trace: &Trace<'_>, message: &Message<'_>, time: u64) -> u64 {
    let dispatch_times = trace.frames_of(message, FrameKind::Dispatch).map(|frame| frame.at);
    dispatch_times.filter(|at| *at <= time).max().unwrap_or(0)
}

/// The response can also be an error, so the call that waits for it must have succeeded too.
fn confirmed_by_receipt(trace: &Trace<'_>, message: &Message<'_>, ack: &Call<'_>) -> Option<u64> {
    let returned = ack.succeeded().filter(|_| ack.action != Action::AckAsync)?;
    let mut responses = trace.frames_of(message, FrameKind::AckResponse);
    responses.any(|response| ack.was_running_at(response.at)).then_some(returned)
}

/// A consumer sends its buffered ACKs before it closes, unless it loses them with its connection.
fn confirmed_by_close(trace: &Trace<'_>, message: &Message<'_>, ack: &Call<'_>) -> Option<u64> {
    let acknowledged = ack.succeeded()?;
    let consumer = trace.client(ack.client());
    let closed = consumer.closed.filter(|_| consumer.has_closed_cleanly)?;
    let dispatched = trace.frames_of(message, FrameKind::Dispatch).next().map_or(0, |one| one.at);
    let may_be_lost = consumer.is_closing_by(acknowledged)
        || trace.excuses.allow(Effect::LostAck, dispatched.max(consumer.opened), closed);
    (!may_be_lost).then_some(closed)
}

/// Whether the client published a message to the DLQ after the application had acknowledged its
/// last delivery, with nothing left that could ask for it again.
fn is_dead_lettered_after_ack(trace: &Trace<'_>, event: &str, message: &Message<'_>) -> bool {
    let Some(last) = message.received.last().filter(|_| trace.is_in_dlq(event)) else {
        return false;
    };
    let last_ack = trace.acks(message).find(|ack| ack.invoked >= last.at);
    let Some(acknowledged) = last_ack.and_then(Call::succeeded) else { return false };
    let mut publishes = trace.frames_of(message, FrameKind::Publish);
    let Some(published) = publishes.find(|frame| frame.at > message.received[0].at) else {
        return false;
    };
    let affecting = trace.triggers_of(event, message);
    let is_disrupted = affecting
        .iter()
        .any(|trigger| trigger.kind == TriggerKind::Disruption && trigger.due < published.at);
    let dispatches = trace.frames_of(message, FrameKind::Dispatch).count();
    let has_unreceived_copy = dispatches > message.received.len();
    let was_nacked = trace.settlements(message).any(|call| call.action.nacks());
    let last_dispatch = last_dispatch_by(trace, message, acknowledged);
    let may_have_timed_out =
        timeout_due(trace, last_dispatch).is_some_and(|due| due <= acknowledged);
    published.at > acknowledged + 3 * IN_FLIGHT
        && !may_have_timed_out
        && !is_disrupted
        && !has_unreceived_copy
        && !was_nacked
}
