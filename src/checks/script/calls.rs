//! The promises about calls themselves: they return, they succeed, and a flush leaves nothing.

use super::clients::Client;
use super::excuses::Effect;
use super::symptom::{Results, SymptomKind as Kind};
use super::trace::{Call, Hang, MS, SECOND, Trace};
use crate::checks::spec::script::Action;
use crate::evidence::event::script::FrameKind;

/// After this many failures, a client's exponential backoff can look like a hang.
const BACKOFF_FAILURES: usize = 5;
/// How much of a hang must be left when faults have explained their part.
const UNEXPLAINED_HANG: u64 = 10 * SECOND;
/// How long after its timeout a publish can get its result.
const TIMEOUT_SLACK: u64 = 15 * SECOND;
/// The `group.consumer.heartbeat.interval.ms` of generated scripts.
const HEARTBEAT_INTERVAL: u64 = 200 * MS;

pub(super) fn calls_return(trace: &Trace<'_>, results: &mut Results) {
    for call in trace.client_calls() {
        results.count_item();
        if let Some(hang) = trace.hang.filter(|hang| hang.id == call.invocation.id) {
            check_hang(trace, results, call, hang);
        }
        check_late_results(trace, results, call);
    }
    if let Some(exit) = trace.crash {
        let running = trace.client_calls().find(|call| call.returned.is_none());
        let place = running.map(|call| format!(" in `{}`", call.action)).unwrap_or_default();
        // Any thread of the library can crash, so the running call is no part of the symptom.
        results.fail_check(Kind::Crash, None, format!("the process crashed with {exit}{place}"));
    }
}

fn check_hang(trace: &Trace<'_>, results: &mut Results, call: &Call<'_>, hang: Hang) {
    let action = call.action;
    let waited_s = hang.waited_ms / 1000;
    if call.returned.is_some() && trace.client(call.client()).closed.is_some() {
        let problem = format!("gave no result in {waited_s} s, although its producer had closed");
        return results.fail_call(Kind::NoResultAfterClose, trace, call, problem);
    }
    let failures = trace.calls_of(action).filter(|other| other.error.is_some()).count();
    if failures >= BACKOFF_FAILURES {
        let reason = format!("`{action}` failed {failures} times, and may be backing off");
        return results.mark_check_undecided(reason);
    }
    let delay =
        if action.is_producer_call() { Effect::ProducerTrouble } else { Effect::ConsumerDelay };
    if trace.excuses.allow(delay, hang.at.saturating_sub(UNEXPLAINED_HANG), hang.at) {
        return results.mark_check_undecided(format!("`{action}` may have waited for a fault"));
    }
    let (kind, problem) = match call.returned {
        Some(_) if is_overdue(trace, call, hang.at) => (Kind::LateResult, "gave no result"),
        Some(_) => (Kind::NoResult, "gave no result"),
        None => (Kind::NoReturn, "did not return"),
    };
    results.fail_call(kind, trace, call, format!("{problem} in {waited_s} s"));
}

fn check_late_results(trace: &Trace<'_>, results: &mut Results, send: &Call<'_>) {
    for (event, message) in trace.messages_of(send) {
        if let Some((at, _)) = message.result.filter(|(at, _)| is_overdue(trace, send, *at)) {
            let waited_s = at.saturating_sub(send.invoked) / SECOND;
            let timeout_ms = trace.publish_timeout().unwrap_or(0) / MS;
            let reason = format!("no result for {waited_s} s, with a timeout of {timeout_ms} ms");
            results.fail_after(Kind::LateResult, Some(send.action), event, reason);
        }
    }
}

/// A fault extends the timeout, because some clients do not expire a request that is in flight.
fn is_overdue(trace: &Trace<'_>, send: &Call<'_>, time: u64) -> bool {
    trace.publish_timeout().zip(send.returned).is_some_and(|(timeout, queued)| {
        let due = queued.saturating_add(timeout);
        trace.excuses.unexplained_time(Effect::ProducerTrouble, due, time) >= TIMEOUT_SLACK
    })
}

pub(super) fn calls_succeed(trace: &Trace<'_>, results: &mut Results) {
    for client in trace.clients.values() {
        let mut health = Health { client, last_success: client.opened, has_failed: false };
        for call in trace.calls_by(client).filter(|call| !call.action.is_by_runner()) {
            let Some(returned) = call.returned else { continue };
            health.has_failed |= trace.messages_of(call).any(|(_, one)| !one.is_confirmed());
            if !health.may_fail(trace, call, returned) && !repeats_cumulative_ack(trace, call) {
                results.count_item();
                if let Some(error) = call.error {
                    judge_error(trace, results, call, error);
                }
            }
            health.update(trace, call);
        }
    }
}

fn judge_error(trace: &Trace<'_>, results: &mut Results, call: &Call<'_>, error: &str) {
    let (invoked, returned) = call.period();
    if trace.excuses.may_time_out_under_load(invoked, returned) || may_miss_heartbeat(trace, call) {
        let action = call.action;
        results.mark_check_undecided(format!("`{action}` failed on a busy machine: {error}"));
    } else {
        results.fail_call(Kind::CallFailed, trace, call, format!("failed: {error}"));
    }
}

/// In the consumer group protocol, librdkafka times out a heartbeat after one interval. It then
/// closes the connection to the coordinator, which fails the other requests in flight.
fn may_miss_heartbeat(trace: &Trace<'_>, call: &Call<'_>) -> bool {
    let (invoked, returned) = call.period();
    trace.consumer_option("group.protocol") == Some("consumer")
        && !call.action.is_producer_call()
        && trace.excuses.may_outlast_under_load(HEARTBEAT_INTERVAL, invoked, returned)
}

/// What a client's earlier calls allow its next one.
struct Health<'t, 'a> {
    client: &'t Client<'a>,
    /// A client can report an error long after its cause, but not after it has caught up with the
    /// broker. This is the start of the last call that showed that.
    last_success: u64,
    /// A publish or a transaction has failed, which the producer's later calls may report.
    has_failed: bool,
}

impl Health<'_, '_> {
    fn update(&mut self, trace: &Trace<'_>, call: &Call<'_>) {
        if call.error.is_some() {
            self.has_failed |= call.action.is_transactional();
        } else if call.action.ends_transaction() {
            self.has_failed &= call.action == Action::AbortTransaction;
            self.last_success = call.invoked;
        } else if call.action.receives() && !call.has_reached_count()
            || call.action == Action::Send && trace.transactions.is_empty()
        {
            self.last_success = call.invoked;
        }
    }

    fn may_fail(&self, trace: &Trace<'_>, call: &Call<'_>, returned: u64) -> bool {
        let action = call.action;
        let is_close = matches!(action, Action::CloseProducer | Action::CloseConsumer);
        let is_open = action == Action::OpenProducer || action.opens_consumer();
        let races_with_close = !is_close && self.client.closing.is_some_and(|at| at < returned)
            || is_open && trace.overlaps_other_close(call);
        // A message can be from a connection or an assignment that has ended since.
        let named = call.invocation.deliveries.iter().filter_map(|one| trace.deliveries.get(one));
        let since = named.map(|received| received.at).fold(self.last_success, u64::min);
        let recently = |effect| trace.excuses.allow(effect, since, returned);
        let ever = |effect| trace.excuses.allow(effect, self.client.opened, returned);
        let producer_may_fail =
            self.has_failed || recently(Effect::ProducerTrouble) || ever(Effect::ProducerFatal);
        let consumer_may_fail = recently(Effect::ConsumerError)
            || ever(Effect::ConsumerFatal)
            || recently(Effect::OwnershipError) && !is_open && !action.receives();
        match action {
            _ if races_with_close => true,
            Action::SendOffsets => producer_may_fail || consumer_may_fail,
            _ if action.is_producer_call() => producer_may_fail,
            _ => consumer_may_fail,
        }
    }
}

/// Pulsar may reject a cumulative ACK that does not advance the cursor.
fn repeats_cumulative_ack(trace: &Trace<'_>, call: &Call<'_>) -> bool {
    let is_earlier = |ack: &Call<'_>| {
        ack.action == Action::AckCumulative && ack.invocation.id < call.invocation.id
    };
    let deliveries = trace.deliveries_of(call);
    let mut messages = deliveries.filter_map(|one| trace.messages.get(one.event.as_str()));
    call.action == Action::AckCumulative && messages.any(|one| trace.acks(one).any(is_earlier))
}

pub(super) fn flushed(trace: &Trace<'_>, results: &mut Results) {
    // The broker does not respond to such a publish.
    if trace.producer_option("acks") == Some("0") {
        return;
    }
    for send in trace.calls_of(Action::Send) {
        let next_of = |action| {
            let mut later = trace.later_calls(action, send);
            later.find(|flush| flush.client() == send.client() && send.precedes(flush))
        };
        let flushes = [Action::Flush, Action::CloseProducer].into_iter().filter_map(next_of);
        let Some(flush) = flushes.min_by_key(|flush| flush.invoked) else { continue };
        let Some(flushed) = flush.succeeded() else { continue };
        for (event, message) in trace.messages_of(send) {
            if !message.is_confirmed() || !trace.was_published(message) {
                continue;
            }
            results.count_item();
            // A library may run its callbacks a little later, so the broker's response counts too.
            let responses = trace.frames_of(message, FrameKind::PublishResponse);
            let mut times = responses.map(|frame| frame.at).chain(message.result.map(|(at, _)| at));
            if times.all(|at| at > flushed) {
                let reason = format!("still pending after `{}`", flush.action);
                results.fail_after(Kind::StillPending, Some(flush.action), event, reason);
            }
        }
    }
}
