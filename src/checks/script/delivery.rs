//! The promises that no message is lost or left behind.

use super::clients::Client;
use super::excuses::Effect;
use super::share_groups;
use super::symptom::{Results, SymptomKind as Kind};
use super::trace::{DrainPass, Message, SECOND, Trace};
use super::transactions::Outcome;
use crate::checks::finding::format_count;
use crate::checks::spec::script::Action;
use crate::evidence::event::script::FrameKind;
use crate::names::CallOutcome;

/// A follower can be this far behind its leader.
const REPLICATION_LAG: u64 = 3 * SECOND;

pub(super) fn delivered(trace: &Trace<'_>, results: &mut Results) {
    let fingerprints = trace.published_fingerprints();
    for (event, message) in &trace.messages {
        let is_changed = |fingerprint: &str| fingerprints.get(event) != Some(&fingerprint);
        if message.received.iter().any(|received| is_changed(&received.delivery.fingerprint)) {
            results.fail(
                Kind::PayloadChanged,
                event,
                "delivered with a payload that was not published",
            );
        }
        let Some((_, outcome)) = message.result else { continue };
        results.count_item();
        match outcome {
            // The broker may have stored an earlier attempt.
            CallOutcome::Error
                if trace.was_resent(message)
                    && trace.publish_met(message, Effect::ProducerFault) => {}
            CallOutcome::Error if !message.received.is_empty() => {
                results.fail(
                    Kind::RejectedButDelivered,
                    event,
                    "delivered, although its publish was rejected",
                );
            }
            CallOutcome::Ok if is_committed_early(trace, message) => {
                results.fail(
                    Kind::CommittedEarly,
                    event,
                    "committed before the application had handled it",
                );
            }
            _ if must_be_delivered(trace, message) => {
                expect_delivery(trace, results, event, message, 0)
            }
            _ => {}
        }
    }
    for send in trace.calls_of(Action::Send) {
        // A send that loses the race with its producer's close publishes nothing.
        let is_closed = trace.client(send.client()).is_closing_by(send.period().1);
        if is_closed && send.error.is_some() {
            continue;
        }
        for (event, _) in trace.messages_of(send).filter(|(_, one)| one.result.is_none()) {
            results.mark_undecided(event, "its publish has no result");
        }
    }
    // A publish may fail, but then it tests nothing.
    let confirmed = trace.messages.values().filter(|message| message.is_confirmed()).count();
    let total = trace.messages.len();
    if confirmed == 0 || confirmed * 4 < total {
        let error = trace.messages.values().find_map(|message| message.error);
        let cause = error.map(|error| format!(": {error}")).unwrap_or_default();
        let reason = format!("only {confirmed} of {total} publishes were confirmed{cause}");
        results.mark_check_undecided(reason);
    } else if trace.deliveries.is_empty() && trace.producer_option("acks") == Some("0") {
        results.mark_check_undecided("no publish with `acks=0` was delivered");
    }
}

fn must_be_delivered(trace: &Trace<'_>, message: &Message<'_>) -> bool {
    if !trace.transactions.is_empty() {
        // `atomic` compares the log with the results. A commit of unknown outcome can take effect
        // after the drain.
        let outcome = trace.transaction_of(message).map(|transaction| transaction.outcome);
        return outcome == Some(Outcome::Committed) && message.committed_copies > 0;
    }
    let Some((confirmed, CallOutcome::Ok)) = message.result else { return false };
    let Some(send) = trace.send_of(message) else { return true };
    let stored = confirmed + REPLICATION_LAG;
    match trace.producer_option("acks") {
        // Without responses, a producer does not learn that its connection or its leader has gone,
        // or that the broker refused a batch. It can also close its socket too early.
        Some("0") => !message.received.is_empty(),
        Some("1") => !trace.excuses.allow(Effect::LeaderChange, send.invoked, stored),
        _ => true,
    }
}

/// In a Kafka consumer group, a record that is not committed comes again only to a new consumer,
/// which `backlog_cleared` covers.
pub(super) fn redelivered(trace: &Trace<'_>, results: &mut Results) {
    if trace.has_offsets() {
        return;
    }
    let drain_end = trace.drain_passes.first().map_or(u64::MAX, |pass| pass.ended);
    for (event, message) in &trace.messages {
        let Some(last) = message.received.iter().rfind(|received| received.at < drain_end) else {
            continue;
        };
        let is_acknowledged = match trace.setup.share_group {
            Some(_) => !share_groups::is_released(trace, message, *last),
            None => trace.acks(message).any(|ack| ack.invoked < drain_end),
        };
        if !is_acknowledged || message.received.len() > 1 {
            results.count_item();
        }
        // The drain acknowledges everything that it receives, so this one was nacked or left.
        if !is_acknowledged {
            expect_delivery(trace, results, event, message, last.at);
        }
    }
}

/// Requires a delivery after `since`, or a dead letter, before the script's consumers are closed.
fn expect_delivery(
    trace: &Trace<'_>,
    results: &mut Results,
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
        return results.mark_undecided(event, "the drain did not end");
    };
    let came_later = message.received.last().is_some_and(|received| received.at > drain_end);
    let was_dispatched = trace.entry_of(message).is_some() || !message.received.is_empty();
    let mut releases = trace.settlements(message).filter(|call| call.invoked < drain_end);
    let release = releases.find(|call| call.invoked >= since).map(|call| call.action);
    // The first arm that applies decides.
    match pass {
        _ if trace.is_in_dlq(event) && !came_later => {}
        _ if !came_later && share_groups::may_be_archived(trace, message, drain_end) => {}
        DrainPass { backlog: 0, .. } => {
            results.fail_after(Kind::Lost, release, event, "lost: no backlog remains")
        }
        // A message that is due for the DLQ has nowhere to go, and can hold up later ones.
        _ if trace.has_terminated_topics() => {
            if !was_dispatched {
                results.mark_undecided(event, "never dispatched, and the DLQ was terminated");
            }
        }
        _ if came_later && has_stalled_without_excuse(trace, message, pass) => {
            let reason = "the consumer stalled, and only a new one received it";
            results.fail_after(Kind::ConsumerStalled, release, event, reason);
        }
        _ if !came_later
            && trace
                .drain_passes
                .iter()
                .any(|pass| has_stalled_without_excuse(trace, message, pass)) =>
        {
            let reason = "the consumer stalled without receiving it";
            results.fail_after(Kind::AllConsumersStalled, release, event, reason);
        }
        _ if pass.is_stalled && is_delayed(trace, pass) => {
            results.mark_undecided(event, "the consumer may still have been recovering");
        }
        _ if came_later => {}
        _ if trace.drain_passes.iter().any(|pass| pass.backlog == 0) => {
            results.fail_after(Kind::Lost, release, event, "lost: no backlog remains");
        }
        _ => results.mark_undecided(event, "the drain ended before it was delivered"),
    }
}

/// Whether the consumers of a pass had stalled, although they could have received the message.
pub(super) fn has_stalled_without_excuse(
    trace: &Trace<'_>,
    message: &Message<'_>,
    pass: &DrainPass,
) -> bool {
    let is_open = |one: &&Client<'_>| one.opened < pass.ended && !one.is_closing_by(pass.ended);
    let consumers: Vec<_> = trace.consumers().filter(is_open).collect();
    let opened = consumers.iter().map(|consumer| consumer.opened).min().unwrap_or(0);
    let is_out_of_reach = message.received.first().is_some_and(|first| {
        !consumers.iter().any(|consumer| consumer.has_topic(&first.delivery.position.topic))
    });
    pass.is_stalled
        && !is_out_of_reach
        && !is_delayed(trace, pass)
        && !trace.excuses.allow(Effect::ConsumerFatal, opened, pass.ended)
}

/// Whether the pass ended before a consumer had time to recover.
fn is_delayed(trace: &Trace<'_>, pass: &DrainPass) -> bool {
    trace.excuses.allow(Effect::ConsumerDelay, pass.ended.saturating_sub(SECOND), pass.ended)
}

/// Whether a crash could have lost a Kafka record, because its offset was committed too early.
fn is_committed_early(trace: &Trace<'_>, message: &Message<'_>) -> bool {
    let commit = trace.frames_of(message, FrameKind::Ack).next().filter(|_| trace.has_offsets());
    let Some((commit, first)) = commit.zip(message.received.first()) else { return false };
    let Some(receive) = trace.receive_of(*first) else { return false };
    if commit.at < receive.invoked {
        return true;
    }
    let covers_earlier_polls = trace.consumer_option("auto_commit_covers") == Some("earlier_polls");
    let is_before_next_call = trace.next_call(receive).is_some_and(|call| commit.at < call.invoked);
    let is_requested = trace.settlements(message).any(|call| call.invoked <= commit.at);
    // A receive that has reached its count does not poll again after its last record.
    let is_from_last_poll =
        receive.has_reached_count() && receive.delivered.last() == Some(&first.delivery.delivery);
    covers_earlier_polls && is_before_next_call && is_from_last_poll && !is_requested
}

pub(super) fn backlog_cleared(trace: &Trace<'_>, results: &mut Results) {
    let last_pass = trace.drain_passes.last();
    match last_pass {
        Some(DrainPass { backlog: 0, .. }) => results.count_item(),
        _ if trace.has_terminated_topics() || may_have_orphan_chunks(trace) => {}
        Some(pass) if is_delayed(trace, pass) => {
            results.mark_check_undecided("the consumer may still have been recovering");
        }
        Some(&DrainPass { backlog, is_stalled: true, .. }) if trace.drain_passes.len() > 1 => {
            results.count_item();
            let entries = format_count(backlog, "backlog item");
            let reason = format!("{entries} remained, and a new consumer received nothing");
            results.fail_check(Kind::BacklogRemains, None, reason);
        }
        _ => results.mark_check_undecided("the drain did not end"),
    }
}

/// An interrupted publish leaves chunks that form no message, until they expire.
fn may_have_orphan_chunks(trace: &Trace<'_>) -> bool {
    let is_interrupted = |message: &Message<'_>| {
        let Some(started) = trace.frames_of(message, FrameKind::Publish).next() else {
            return false;
        };
        let Some((confirmed, CallOutcome::Ok)) = message.result else { return true };
        trace.excuses.allow(Effect::ProducerFault, started.at, confirmed)
    };
    trace.producer_has("chunking") && trace.messages.values().any(is_interrupted)
}
