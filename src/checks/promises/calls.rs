//! The promises about calls themselves: they return, they succeed, and a flush leaves nothing.

use super::trace::{Call, MS, Message, Trace};
use super::triggers::resubscriptions;
use crate::checks::finding::Tally;
use crate::evidence::event::script::FrameKind;
use crate::spec::script::Action;

/// A call can fail this long before the client has reconnected or rejoined its group.
const RECONNECT_TIME: u64 = 10_000 * MS;
/// After this many failures, a client's exponential backoff can look like a hang.
const BACKOFF_FAILURES: usize = 5;

pub(super) fn calls_return(trace: &Trace<'_>, tally: &mut Tally) {
    for call in client_calls(trace) {
        tally.count_item();
        let Some((_, waited_ms)) = trace.hang.filter(|(id, _)| *id == call.invocation.id) else {
            continue;
        };
        let failures = trace.calls_of(call.action).filter(|other| other.error.is_some()).count();
        if failures >= BACKOFF_FAILURES {
            let reason =
                format!("`{}` failed {failures} times, and may be backing off", call.action);
            tally.mark_check_undecided(reason);
            continue;
        }
        let problem = if call.returned.is_some() { "gave no result" } else { "did not return" };
        tally.fail_check(format!("`{}` {problem} in {} s", call.action, waited_ms / 1000));
        trace.deliveries_of(call).for_each(|delivery| tally.fail_event(&delivery.event));
    }
    if let Some(exit) = trace.crash {
        let running = client_calls(trace).find(|call| call.returned.is_none());
        let place = running.map(|call| format!(" in `{}`", call.action)).unwrap_or_default();
        tally.fail_check(format!("the process crashed with {exit}{place}"));
    }
}

pub(super) fn calls_succeed(trace: &Trace<'_>, tally: &mut Tally) {
    let first_trouble = first_trouble(trace);
    for call in client_calls(trace) {
        let is_before_trouble = call.returned.is_some_and(|returned| returned < first_trouble);
        if !is_before_trouble || repeats_cumulative_ack(trace, call) {
            continue;
        }
        tally.count_item();
        let Some(error) = call.error else { continue };
        tally.fail_check(format!("`{}` failed: {error}", call.action));
        trace.deliveries_of(call).for_each(|delivery| tally.fail_event(&delivery.event));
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

/// When something happened after which a call may fail.
fn first_trouble(trace: &Trace<'_>) -> u64 {
    // A rewind makes the broker close the consumer's connection.
    let disrupts = |call: &&Call<'_>| call.action.is_fault() || call.action == Action::Rewind;
    let mut times: Vec<u64> = trace.calls.iter().filter(disrupts).map(|one| one.invoked).collect();
    times.extend(resubscriptions(trace).iter().map(|at| at.saturating_sub(RECONNECT_TIME)));
    for send in trace.calls_of(Action::Send) {
        let mut messages = send.invocation.events.iter().map(|id| trace.messages.get(id.as_str()));
        if messages.any(|message| !message.is_some_and(Message::is_confirmed)) {
            times.push(send.invoked);
        }
    }
    if trace.is_kafka() {
        times.extend(trace.first_concurrent_consumer());
        let rebalance = trace.first_unplanned_rebalance();
        times.extend(rebalance.map(|at| at.saturating_sub(RECONNECT_TIME)));
    }
    times.into_iter().min().unwrap_or(u64::MAX)
}

pub(super) fn flushed(trace: &Trace<'_>, tally: &mut Tally) {
    let is_flush = |call: &&Call<'_>| matches!(call.action, Action::Flush | Action::CloseProducer);
    for send in trace.calls_of(Action::Send) {
        let mut flushes = trace.calls.iter().filter(is_flush);
        let next_flush =
            flushes.find(|flush| flush.client() == send.client() && flush.invoked > send.invoked);
        let Some(flush) = next_flush else { continue };
        let Some(flushed) = flush.succeeded() else { continue };
        for event in &send.invocation.events {
            let message = trace.messages.get(event.as_str());
            let Some(message) = message.filter(|message| message.is_confirmed()) else { continue };
            if trace.frames_of(message, FrameKind::Publish).next().is_none() {
                continue;
            }
            tally.count_item();
            // A library may run its callbacks a little later, so the broker's response counts too.
            let responses = trace.frames_of(message, FrameKind::PublishResponse);
            let mut times = responses.map(|frame| frame.at).chain(message.result.map(|(at, _)| at));
            if times.all(|at| at > flushed) {
                tally.fail_with_reason(event, format!("still pending after `{}`", flush.action));
            }
        }
    }
}

fn client_calls<'t, 'a>(trace: &'t Trace<'a>) -> impl Iterator<Item = &'t Call<'a>> {
    trace.calls.iter().filter(|call| !call.action.is_fault())
}
