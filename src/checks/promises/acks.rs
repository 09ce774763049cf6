//! The promise that a confirmed ACK or offset commit is final.

use super::trace::{Call, MS, Message, Trace};
use super::triggers::{TriggerKind, Triggers, resubscriptions, timeout_due};
use crate::checks::finding::Tally;
use crate::evidence::event::script::FrameKind;
use crate::spec::script::Action;

/// The broker may already have been sending a message when its ACK arrived.
const IN_FLIGHT: u64 = 100 * MS;
/// A redelivery that was requested before the ACK may still have to be read from storage.
const REQUEST_IN_PROGRESS: u64 = 1_000 * MS;

pub(super) fn stays_acknowledged(trace: &Trace<'_>, triggers: &Triggers<'_>, tally: &mut Tally) {
    if trace.is_kafka() {
        return check_commits(trace, tally);
    }
    let rewound = trace.calls_of(Action::Rewind).next().map_or(u64::MAX, |call| call.invoked);
    let first_outage = first_outage(trace);
    for (event, message) in &trace.messages {
        if trace.has_copies(message) || !trace.is_acknowledged_singly(message) {
            continue;
        }
        if is_dead_lettered_after_ack(trace, triggers, event, message) {
            tally.count_item();
            tally.fail_with_reason(event, "acknowledged, and then sent to the DLQ");
            continue;
        }
        let confirmations = trace.acks(message).filter_map(|ack| {
            confirmed_by_receipt(trace, message, ack)
                .or_else(|| confirmed_by_close(trace, ack).filter(|closed| *closed < first_outage))
        });
        let Some(confirmed) = confirmations.min() else { continue };
        tally.count_item();
        let is_requested = is_redelivery_pending(trace, triggers, event, message, confirmed);
        let allowance = if is_requested { REQUEST_IN_PROGRESS } else { IN_FLIGHT };
        let mut dispatches = trace.frames_of(message, FrameKind::Dispatch);
        let Some(dispatch) = dispatches.find(|frame| frame.at > confirmed + allowance) else {
            continue;
        };
        let mut delivery_times = message.received.iter().map(|received| received.at);
        if dispatch.at < rewound && delivery_times.any(|at| at > dispatch.at) {
            let after_ms = (dispatch.at - confirmed) / MS;
            tally.fail_with_reason(event, format!("redelivered {after_ms} ms after its ACK"));
        }
    }
}

/// Whether a nack or a timeout had asked for the message by `time`, and was not yet served.
fn is_redelivery_pending(
    trace: &Trace<'_>,
    triggers: &Triggers<'_>,
    event: &str,
    message: &Message<'_>,
    time: u64,
) -> bool {
    let last_dispatch = last_dispatch_by(trace, message, time);
    triggers.affecting(trace, event, message).iter().any(|trigger| {
        trigger.kind != TriggerKind::Disruption && (last_dispatch..=time).contains(&trigger.due)
    })
}

/// 0 if the message was not dispatched by `time`.
fn last_dispatch_by(trace: &Trace<'_>, message: &Message<'_>, time: u64) -> u64 {
    let dispatch_times = trace.frames_of(message, FrameKind::Dispatch).map(|frame| frame.at);
    dispatch_times.filter(|at| *at <= time).max().unwrap_or(0)
}

/// From then on, an ACK without a receipt may have been lost with its connection.
fn first_outage(trace: &Trace<'_>) -> u64 {
    let faults = trace.calls.iter().filter(|call| call.action.is_fault());
    faults.map(|call| call.invoked).chain(resubscriptions(trace)).min().unwrap_or(u64::MAX)
}

/// The response can also be an error, so the call that waits for it must have succeeded too.
fn confirmed_by_receipt(trace: &Trace<'_>, message: &Message<'_>, ack: &Call<'_>) -> Option<u64> {
    let returned = ack.succeeded().filter(|_| ack.action != Action::AckAsync)?;
    let mut responses = trace.frames_of(message, FrameKind::AckResponse);
    responses.any(|response| ack.was_running_at(response.at)).then_some(returned)
}

/// A consumer sends its buffered ACKs before it closes.
fn confirmed_by_close(trace: &Trace<'_>, ack: &Call<'_>) -> Option<u64> {
    ack.succeeded()?;
    trace.calls_of(Action::CloseConsumer).find(|close| close.client() == ack.client())?.succeeded()
}

/// Whether the client published a message to the DLQ after the application had acknowledged its
/// last delivery, with nothing left that could ask for it again.
fn is_dead_lettered_after_ack(
    trace: &Trace<'_>,
    triggers: &Triggers<'_>,
    event: &str,
    message: &Message<'_>,
) -> bool {
    let Some(last) = message.received.last().filter(|_| trace.is_in_dlq(event)) else {
        return false;
    };
    let last_ack = trace.acks(message).find(|ack| ack.invoked >= last.at);
    let Some(acknowledged) = last_ack.and_then(Call::succeeded) else { return false };
    let mut publishes = trace.frames_of(message, FrameKind::Publish);
    let Some(published) = publishes.find(|frame| frame.at > message.received[0].at) else {
        return false;
    };
    let affecting = triggers.affecting(trace, event, message);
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

/// After a seek or a rebalance, or beside another consumer, a later commit can rightly have a lower
/// offset.
fn check_commits(trace: &Trace<'_>, tally: &mut Tally) {
    let first_seek = trace.calls_of(Action::Seek).next().map(|call| call.invoked);
    let resets = [first_seek, trace.first_unplanned_rebalance(), trace.first_concurrent_consumer()];
    let monotonic_until = resets.into_iter().flatten().min();
    for (event, message) in trace.messages.iter().filter(|(_, one)| !trace.has_copies(one)) {
        let commits = trace.acks(message).filter(|call| call.action != Action::CommitAsync);
        let Some(committed) = commits.filter_map(Call::succeeded).min() else { continue };
        tally.count_item();
        let mut later_consumers = trace.calls_of(Action::OpenConsumer).filter(|open| {
            open.invoked > committed && monotonic_until.is_none_or(|until| open.invoked < until)
        });
        let is_received_by = |open: &Call<'_>| {
            let mut received = message.received.iter();
            received.any(|one| {
                one.delivery.client == open.client()
                    && monotonic_until.is_none_or(|until| one.at < until)
            })
        };
        if later_consumers.any(is_received_by) {
            tally.fail_with_reason(event, "committed, and then delivered to a new consumer");
        }
    }
}
