//! The promise that clients work again once a fault has healed: new publishes succeed, no publish
//! starves, and consumers advance.

use std::collections::BTreeMap;

use super::delivery::has_stalled_without_excuse;
use super::excuses::Effect;
use super::periods::FOREVER;
use super::symptom::{Results, SymptomKind as Kind};
use super::trace::{Call, Message, SECOND, Trace};
use crate::checks::spec::script::{Action, Shape};
use crate::evidence::event::script::{FrameKind, ScriptRecord};
use crate::names::{BrokerKind, CallOutcome};

/// A producer may refuse publishes for this long after a fault, until it has new metadata.
const REFUSAL_TIME: u64 = 2 * SECOND;
/// A publish that fails within this time has not waited for the broker.
const AT_ONCE: u64 = SECOND / 2;
/// A publish has starved if it could have been sent for this long.
const STARVATION_TIME: u64 = 3 * SECOND;

pub(super) fn recovers(trace: &Trace<'_>, results: &mut Results) {
    let sizes = accepted_sizes(trace);
    let sees_publishes = sees_every_publish(trace);
    for producer in trace.clients.values() {
        let sends = trace.calls_by(producer).filter(|call| call.action == Action::Send);
        let sends: Vec<_> = sends.collect();
        check_lasting_failure(trace, results, &sends, &sizes);
        if sees_publishes {
            check_starvation(trace, results, &sends);
        }
    }
    let Some(healed) = trace.excuses.healed else { return };
    let is_new = |message: &Message<'_>| message.is_confirmed() && trace.sent_at(message) > healed;
    for (event, message) in trace.messages.iter().filter(|(_, message)| is_new(message)) {
        results.count_item();
        let Some((pass, first)) = trace.drain_passes.first().zip(message.received.first()) else {
            continue;
        };
        if first.at > pass.ended && has_stalled_without_excuse(trace, message, pass) {
            let reason = "published after the last fault, but only a new consumer received it";
            results.fail(Kind::ConsumerStalled, event, reason);
        }
    }
}

/// Whether an event without a frame was not sent, rather than sent in a form that the proxy cannot
/// read.
fn sees_every_publish(trace: &Trace<'_>) -> bool {
    let is_published = |message: &Message<'_>| trace.was_published(message);
    let mut confirmed = trace.messages.values().filter(|message| message.is_confirmed());
    let has_read_one = trace.messages.values().any(is_published);
    confirmed.all(is_published) && (has_read_one || has_only_other_requests(trace))
}

fn has_only_other_requests(trace: &Trace<'_>) -> bool {
    let publish = match trace.setup.broker {
        BrokerKind::Kafka => "Produce",
        BrokerKind::Pulsar => "Send",
    };
    trace.history.script_records().any(|record| match record {
        ScriptRecord::Traffic { requests, .. } => {
            !requests.is_empty() && !requests.contains_key(publish)
        }
        _ => false,
    })
}

/// For each shape, the largest confirmed payload. `None` is the workload's size.
type Sizes = BTreeMap<Option<Shape>, Option<u32>>;

fn accepted_sizes(trace: &Trace<'_>) -> Sizes {
    let mut sizes = Sizes::new();
    for send in trace.calls_of(Action::Send) {
        if trace.messages_of(send).any(|(_, message)| message.is_confirmed()) {
            let (shape, bytes) = form_of(trace, send);
            let largest = sizes.entry(shape).or_default();
            *largest = bytes.max(*largest);
        }
    }
    sizes
}

fn form_of(trace: &Trace<'_>, send: &Call<'_>) -> (Option<Shape>, Option<u32>) {
    trace.step_of(send).map_or((None, None), |step| (step.shape, step.bytes))
}

/// Fails a producer whose last sends all failed, although they began after the faults had healed.
fn check_lasting_failure(
    trace: &Trace<'_>,
    results: &mut Results,
    sends: &[&Call<'_>],
    sizes: &Sizes,
) {
    let mut failed_sends = Vec::new();
    let mut last_result = 0;
    let mut last_refusal = None;
    for send in sends {
        // A publish can fail with an earlier one, or because that one fills the queue.
        let is_alone = last_result < send.invoked;
        let (shape, bytes) = form_of(trace, send);
        let is_ordinary = (shape, bytes) == (None, None) && !sizes.is_empty();
        let fits = is_ordinary || sizes.get(&shape).is_some_and(|largest| bytes <= *largest);
        if trace.messages_of(send).any(|(_, message)| message.is_confirmed()) {
            failed_sends.clear();
            last_refusal = None;
        } else if is_alone && fits {
            let first = trace.messages_of(send).next();
            failed_sends.extend(first.filter(|(_, one)| fails_after_recovery(trace, send, one)));
            last_refusal = first.filter(|(_, one)| is_refused_after_fault(trace, send, one));
        }
        let result_times = trace.messages_of(send).map(|(_, message)| result_time(send, message));
        last_result = result_times.fold(last_result, u64::max);
    }
    // A producer that does not retry can learn of a lost connection only by failing once.
    let allowed_failures = usize::from(!trace.producer_has("enable.idempotence"));
    if let Some((event, message)) = failed_sends.get(allowed_failures) {
        let error = message.error.unwrap_or_default();
        let reason = format!("the producer still failed after the last fault had healed: {error}");
        results.count_item();
        results.fail(Kind::ProducerKeepsFailing, event, reason);
    } else if let Some((event, message)) = last_refusal {
        let error = message.error.unwrap_or_default();
        let reason =
            format!("refused, and no later send shows that the producer recovers: {error}");
        results.count_item();
        results.mark_undecided(event, reason);
    }
}

fn is_refused_by_client(trace: &Trace<'_>, message: &Message<'_>) -> bool {
    matches!(message.result, Some((_, CallOutcome::Error))) && !trace.was_published(message)
}

/// Whether the producer may have failed for good, after faults that it should survive.
fn is_refused_after_fault(trace: &Trace<'_>, send: &Call<'_>, message: &Message<'_>) -> bool {
    let excuses = &trace.excuses;
    let producer = trace.client(send.client());
    let failed = result_time(send, message);
    let healed = excuses.last_end(Effect::ProducerFault, failed);
    is_refused_by_client(trace, message)
        && healed.is_some_and(|at| at <= send.invoked)
        && trace.transaction_of(message).is_none()
        && !producer.is_closing_by(failed)
        && !excuses.allow(Effect::ProducerFatal, producer.opened, failed)
}

/// The rest of a failed `send` never reached the library.
fn result_time(send: &Call<'_>, message: &Message<'_>) -> u64 {
    let send_failed = send.returned.filter(|_| send.error.is_some());
    message.result.map(|(at, _)| at).or(send_failed).unwrap_or(FOREVER)
}

fn fails_after_recovery(trace: &Trace<'_>, send: &Call<'_>, message: &Message<'_>) -> bool {
    let Some((failed, outcome)) = message.result else { return false };
    // A broker's rejection is about the message, and not about the producer.
    if outcome != CallOutcome::Unknown && !is_refused_by_client(trace, message) {
        return false;
    }
    let excuses = &trace.excuses;
    let producer = trace.client(send.client());
    let Some(healed) = excuses.last_end(Effect::ProducerFault, failed) else { return false };
    // After a failure, the rest of its transaction fails too.
    let began = trace.transaction_of(message).map_or(send.invoked, |one| one.began);
    let is_first = trace.transaction_of(message).is_none_or(|transaction| {
        transaction.calls(trace).next().is_some_and(|first| first.invocation == send.invocation)
    });
    if began < healed || !is_first || excuses.allow(Effect::ProducerFatal, producer.opened, failed)
    {
        return false;
    }
    if has_expired(trace, send, failed) {
        return unexplained_wait(trace, send.invoked, failed) >= STARVATION_TIME
            && !may_wait_behind_metadata(trace, message);
    }
    // A Pulsar client can refuse publishes during its whole backoff. A close fails pending ones.
    let is_refused = trace.is_kafka() && failed.saturating_sub(send.invoked) < AT_ONCE;
    let is_ready = is_refused && send.invoked >= healed.saturating_add(REFUSAL_TIME)
        || !excuses.allow(Effect::ProducerTrouble, send.invoked, failed);
    is_ready && !producer.is_closing_by(failed) && !is_purged(trace, send, failed)
}

/// An abort fails the publishes that are still queued.
fn is_purged(trace: &Trace<'_>, send: &Call<'_>, failed: u64) -> bool {
    let mut aborts = trace.later_calls(Action::AbortTransaction, send);
    aborts.any(|abort| abort.client() == send.client() && abort.invoked < failed)
}

/// Whether a publish failed at about its timeout. A batch has the timer of its first message.
fn has_expired(trace: &Trace<'_>, send: &Call<'_>, failed: u64) -> bool {
    let waited = failed.saturating_sub(send.invoked);
    trace.publish_timeout().is_some_and(|timeout| waited >= timeout - timeout / 5)
}

fn unexplained_wait(trace: &Trace<'_>, from: u64, to: u64) -> u64 {
    let linger = trace.producer_timer("linger.ms").max(trace.producer_timer("batch_timeout_ms"));
    trace.excuses.unexplained_time(Effect::ProducerTrouble, from.saturating_add(linger), to)
}

/// Fails a publish that expired without being sent, although no earlier one held it up.
fn check_starvation(trace: &Trace<'_>, results: &mut Results, sends: &[&Call<'_>]) {
    let mut busy_until = 0;
    let is_concurrent = |one: &&Call<'_>, next: &&Call<'_>| !one.precedes(next);
    for concurrent in sends.chunk_by(is_concurrent) {
        // Publishes from several threads have no order, so each may wait for all others.
        let unordered = concurrent.iter().filter(|_| concurrent.len() > 1);
        let others = unordered.flat_map(|send| trace.messages_of(send));
        busy_until = others.map(|(_, one)| in_flight_until(trace, one)).fold(busy_until, u64::max);
        for (event, message) in concurrent.iter().flat_map(|send| trace.messages_of(send)) {
            if has_starved(trace, message, busy_until) {
                results.count_item();
                judge_starvation(trace, results, event, message);
            }
            busy_until = busy_until.max(in_flight_until(trace, message));
        }
    }
}

fn judge_starvation(trace: &Trace<'_>, results: &mut Results, event: &str, message: &Message<'_>) {
    if may_wait_behind_metadata(trace, message) {
        let reason = "it expired on a machine too busy for `topic.metadata.refresh.interval.ms`";
        results.mark_undecided(event, reason);
    } else {
        let reason = "it expired without being sent, although the broker was available";
        results.fail(Kind::PublishStarved, event, reason);
    }
}

/// librdkafka queues a Metadata request at each refresh, even if the last one has no response yet,
/// and creates no Produce request while a request is queued.
fn may_wait_behind_metadata(trace: &Trace<'_>, message: &Message<'_>) -> bool {
    let Some(failed) = message.failed_at() else { return false };
    let refresh = trace.producer_timer("topic.metadata.refresh.interval.ms");
    !trace.was_published(message)
        && trace.excuses.may_outlast_under_load(refresh, trace.sent_at(message), failed)
}

/// Until when a publish may have waited for the broker. 0 if only a fault kept it waiting.
fn in_flight_until(trace: &Trace<'_>, message: &Message<'_>) -> u64 {
    let Some(last) = trace.frames_of(message, FrameKind::Publish).next_back() else { return 0 };
    let met_fault = trace.excuses.allow(Effect::ProducerFault, last.at, last.at + AT_ONCE);
    if met_fault && !message.is_confirmed() {
        return 0;
    }
    message.result.map_or(FOREVER, |(at, _)| at)
}

fn has_starved(trace: &Trace<'_>, message: &Message<'_>, busy_until: u64) -> bool {
    let Some((send, failed)) = trace.send_of(message).zip(message.failed_at()) else {
        return false;
    };
    let (_, queued) = send.period();
    let opened = trace.client(send.client()).opened;
    !trace.was_published(message)
        && has_expired(trace, send, failed)
        && !trace.excuses.allow(Effect::ProducerFatal, opened, failed)
        && unexplained_wait(trace, queued.max(busy_until), failed) >= STARVATION_TIME
}
