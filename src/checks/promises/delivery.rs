//! The promises that no message is lost or left behind.

use std::collections::BTreeMap;

use super::trace::{DrainPass, Message, Trace};
use crate::checks::finding::{Tally, format_count};
use crate::evidence::event::script::FrameKind;
use crate::names::CallOutcome;
use crate::spec::script::Action;

pub(super) fn delivered(trace: &Trace<'_>, tally: &mut Tally) {
    let planned = trace.history.planned_events();
    let fingerprints: BTreeMap<&str, &str> =
        planned.map(|planned| (&*planned.event, &*planned.payload_sha256)).collect();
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
    if !trace.messages.values().any(Message::is_confirmed) {
        tally.mark_check_undecided("no publish was confirmed");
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
        let Some(first) = message.received.first() else { continue };
        let first_ack = trace.acks(message).next().filter(|ack| ack.invoked < drain_end);
        let came_again = message.received.iter().any(|received| {
            received.at > first.at && first_ack.is_some_and(|ack| received.at <= ack.invoked)
        });
        if came_again {
            tally.count_item();
        } else if first_ack.is_none() && first.at < drain_end {
            tally.count_item();
            // The drain acknowledges everything that it receives, so this one was given back.
            let mut delivery_times = message.received.iter().map(|received| received.at);
            let last_delivery = delivery_times.rfind(|at| *at < drain_end).unwrap_or(first.at);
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
    let (Some(pass), Some(dead_letters)) = (pass, &trace.dead_letters) else {
        return tally.mark_undecided(event, "the drain did not end");
    };
    let came_later = message.received.last().is_some_and(|received| received.at > drain_end);
    let was_dispatched = trace.entry_of(message).is_some() || !message.received.is_empty();
    match pass {
        _ if dead_letters.contains(event) && !came_later => {}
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
    let mut calls = trace.calls.iter().filter(|call| call.client() == client);
    let Some(receive) = calls.find(|call| call.was_running_at(first.at)) else { return false };
    if commit.at < receive.invoked {
        return true;
    }
    // A receive that has reached its count does not poll again.
    let of_receive: Vec<_> = (trace.deliveries.values())
        .filter(|other| other.delivery.client == client && receive.was_running_at(other.at))
        .collect();
    let is_from_last_poll = of_receive.last().is_some_and(|last| last.at == first.at)
        && receive.invocation.count.is_some_and(|count| of_receive.len() >= count as usize);
    let is_before_next_call = calls.next().is_some_and(|next| commit.at < next.invoked);
    let covers_earlier_polls = trace.consumer_option("auto_commit_covers") == Some("earlier_polls");
    covers_earlier_polls && is_from_last_poll && is_before_next_call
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
    let is_outage = |action| matches!(action, Action::Disconnect | Action::Unload);
    let is_interrupted = trace.calls.iter().any(|call| is_outage(call.action))
        || !trace.messages.values().all(Message::is_confirmed);
    trace.producer_has("chunking") && is_interrupted
}
