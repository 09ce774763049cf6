//! The promises that no message is lost or left behind.

use super::trace::{Call, DrainPass, Message, Received, Trace};
use crate::checks::finding::{Tally, format_count};
use crate::evidence::event::script::FrameKind;
use crate::names::CallOutcome;
use crate::spec::script::Action;

pub(super) fn delivered(trace: &Trace<'_>, tally: &mut Tally) {
    let fingerprints = trace.published_fingerprints();
    for (event, message) in &trace.messages {
        let is_changed = |fingerprint: &str| fingerprints.get(event) != Some(&fingerprint);
        if message.received.iter().any(|received| is_changed(&received.delivery.fingerprint)) {
            tally.fail_with_reason(event, "delivered with a payload that was not published");
        }
        let Some((_, outcome)) = message.result else { continue };
        tally.count_item();
        match outcome {
            CallOutcome::Error if !message.received.is_empty() => {
                tally.fail_with_reason(event, "delivered, although its publish was rejected");
            }
            CallOutcome::Ok if is_committed_early(trace, message) => {
                tally.fail_with_reason(event, "committed before the application had handled it");
            }
            CallOutcome::Ok => expect_delivery(trace, tally, event, message, 0),
            _ => {}
        }
    }
    for event in trace.calls_of(Action::Send).flat_map(|send| &send.invocation.events) {
        if trace.messages.get(event.as_str()).is_none_or(|message| message.result.is_none()) {
            tally.mark_undecided(event, "its publish has no result");
        }
    }
    // A publish may fail, but then it tests nothing.
    let confirmed = trace.messages.values().filter(|message| message.is_confirmed()).count();
    let total = trace.messages.len();
    if confirmed == 0 || confirmed * 4 < total {
        tally.mark_check_undecided(format!("only {confirmed} of {total} publishes were confirmed"));
    }
}

/// Kafka has no counterpart: a record that is not committed comes again only to a new consumer,
/// which `backlog_cleared` covers.
pub(super) fn redelivered(trace: &Trace<'_>, tally: &mut Tally) {
    if trace.is_kafka() {
        return;
    }
    let drain_end = trace.drain_passes.first().map_or(u64::MAX, |pass| pass.ended);
    for (event, message) in &trace.messages {
        let delivery_times = message.received.iter().map(|received| received.at);
        let Some(last_delivery) = delivery_times.filter(|at| *at < drain_end).max() else {
            continue;
        };
        let is_acknowledged = trace.acks(message).any(|ack| ack.invoked < drain_end);
        if !is_acknowledged || message.received.len() > 1 {
            tally.count_item();
        }
        // The drain acknowledges everything that it receives, so this one was nacked or left.
        if !is_acknowledged {
            expect_delivery(trace, tally, event, message, last_delivery);
        }
    }
}

/// Requires a delivery after `since`, or a dead letter, before the script's consumers are closed.
fn expect_delivery(
    trace: &Trace<'_>,
    tally: &mut Tally,
    event: &str,
    message: &Message<'_>,
    since: u64,
) {
    let pass = trace.drain_passes.first();
    let drain_end = pass.map_or(u64::MAX, |pass| pass.ended);
    let mut delivery_times = message.received.iter().map(|received| received.at);
    if delivery_times.any(|at| since < at && at < drain_end) {
        return;
    }
    let Some(pass) = pass.filter(|_| trace.dead_letters.is_some()) else {
        return tally.mark_undecided(event, "the drain did not end");
    };
    let came_later = message.received.last().is_some_and(|received| received.at > drain_end);
    let was_dispatched = trace.entry_of(message).is_some() || !message.received.is_empty();
    // The first arm that applies decides.
    match pass {
        _ if trace.is_in_dlq(event) && !came_later => {}
        DrainPass { backlog: 0, .. } => tally.fail_with_reason(event, "lost: no backlog remains"),
        // A message that is due for the DLQ has nowhere to go, and can hold up later ones.
        _ if trace.has_terminated_topics() => {
            if !was_dispatched {
                tally.mark_undecided(event, "never dispatched, and the DLQ was terminated");
            }
        }
        DrainPass { is_stalled: true, .. } if came_later => {
            tally.fail_with_reason(event, "the consumer stalled, and only a new one received it");
        }
        DrainPass { is_stalled: true, .. } => {
            tally.fail_with_reason(event, "the consumer stalled without receiving it");
        }
        _ if came_later => {}
        _ => tally.mark_undecided(event, "the drain ended before it was delivered"),
    }
}

/// Whether a crash could have lost a Kafka record, because its offset was committed too early.
fn is_committed_early(trace: &Trace<'_>, message: &Message<'_>) -> bool {
    let commit = trace.frames_of(message, FrameKind::Ack).next();
    let Some((commit, first)) = commit.zip(message.received.first()).filter(|_| trace.is_kafka())
    else {
        return false;
    };
    let client = first.delivery.client.as_str();
    let calls_of_client = || trace.calls.iter().filter(|call| call.client() == client);
    let Some(receive) = calls_of_client().find(|call| call.was_running_at(first.at)) else {
        return false;
    };
    if commit.at < receive.invoked {
        return true;
    }
    let covers_earlier_polls = trace.consumer_option("auto_commit_covers") == Some("earlier_polls");
    let next_call = calls_of_client().find(|call| call.invoked > receive.invoked);
    let is_before_next_call = next_call.is_some_and(|call| commit.at < call.invoked);
    covers_earlier_polls && is_before_next_call && is_from_last_poll(trace, receive, first)
}

/// A receive that has reached its count does not poll again after its last record.
fn is_from_last_poll(trace: &Trace<'_>, receive: &Call<'_>, record: &Received<'_>) -> bool {
    let is_from_receive = |other: &&Received<'_>| {
        other.delivery.client == receive.client() && receive.was_running_at(other.at)
    };
    let records: Vec<_> = trace.deliveries.values().filter(is_from_receive).collect();
    let has_reached_count =
        receive.invocation.count.is_some_and(|count| records.len() >= count as usize);
    has_reached_count && records.last().is_some_and(|last| last.at == record.at)
}

pub(super) fn backlog_cleared(trace: &Trace<'_>, tally: &mut Tally) {
    let last_pass = trace.drain_passes.last();
    match last_pass {
        Some(DrainPass { backlog: 0, .. }) => tally.count_item(),
        _ if trace.has_terminated_topics() || may_have_orphan_chunks(trace) => {}
        Some(&DrainPass { backlog, is_stalled: true, .. }) if trace.drain_passes.len() > 1 => {
            tally.count_item();
            let entries = format_count(backlog, "backlog item");
            tally.fail_check(format!("{entries} remained, and a new consumer received nothing"));
        }
        _ => tally.mark_check_undecided("the drain did not end"),
    }
}

/// An interrupted publish leaves chunks that form no message, until they expire.
fn may_have_orphan_chunks(trace: &Trace<'_>) -> bool {
    let is_interrupted = |message: &Message<'_>| {
        let Some(started) = trace.frames_of(message, FrameKind::Publish).next() else {
            return false;
        };
        let Some((confirmed, CallOutcome::Ok)) = message.result else { return true };
        let mut faults = trace.calls.iter().filter(|call| call.action.is_fault());
        faults.any(|fault| fault.invoked <= confirmed && fault.returned >= Some(started.at))
    };
    trace.producer_has("chunking") && trace.messages.values().any(is_interrupted)
}
