//! The promise of a DLQ policy: a message goes to the DLQ unchanged, after its last attempt.

use super::excuses::Effect;
use super::symptom::{Results, SymptomKind as Kind};
use super::trace::{Call, Message, Received, Trace};
use super::triggers::TriggerKind;
use crate::checks::finding::format_count;
use crate::evidence::event::script::FrameKind;

pub(super) fn dead_lettered(trace: &Trace<'_>, results: &mut Results) {
    let Some(max_deliveries) = trace.setup.max_deliveries else { return };
    check_dead_letters(trace, results, max_deliveries as usize);
    check_attempts(trace, results, max_deliveries as usize);
}

fn check_dead_letters(trace: &Trace<'_>, results: &mut Results, max_deliveries: usize) {
    let fingerprints = trace.published_fingerprints();
    for entry in trace.dead_letters.iter().flatten() {
        let Some(event) = entry.event.as_deref() else { continue };
        let Some(message) = trace.messages.get(event) else { continue };
        results.count_item();
        let dispatches = trace.frames_of(message, FrameKind::Dispatch).count();
        // The broker also counts a delivery that was lost with its connection.
        let last_dispatch = trace.frames_of(message, FrameKind::Dispatch).next_back();
        let has_outage = last_dispatch.is_some_and(|last| {
            trace.excuses.allow(Effect::LostAck, trace.sent_at(message), last.at)
        });
        if !has_outage && (1..max_deliveries).contains(&dispatches) {
            let attempts = format_count(dispatches as u64, "attempt");
            results.fail(
                Kind::TooFewAttempts,
                event,
                format!("dead-lettered after only {attempts}"),
            );
        }
        // The runner reads each chunk as a message of its own.
        let is_whole = !trace.producer_has("chunking");
        if is_whole && fingerprints.get(event) != Some(&entry.payload_sha256.as_str()) {
            results.fail(
                Kind::PayloadChanged,
                event,
                "dead-lettered with a payload that was not published",
            );
        }
    }
}

/// Only nacks count, because the clients differ in how many retries they allow.
fn check_attempts(trace: &Trace<'_>, results: &mut Results, max_deliveries: usize) {
    for (event, message) in trace.messages.iter().filter(|(_, one)| !trace.has_copies(one)) {
        let redeliveries = message.received.windows(2).take(max_deliveries);
        let after_nacks =
            redeliveries.filter(|pair| follows_nack(trace, message, pair[0], pair[1]));
        if after_nacks.count() < max_deliveries {
            continue;
        }
        // A disruption can reset the broker's count, or keep the client from the DLQ.
        let extra_delivery = message.received[max_deliveries].at;
        let is_disrupted = trace.triggers_of(event, message).iter().any(|trigger| {
            trigger.kind == TriggerKind::Disruption && trigger.started < extra_delivery
        });
        // The DLQ producer can need longer to reconnect than the consumer.
        let is_recovering =
            trace.excuses.allow(Effect::LostAck, message.received[0].at, extra_delivery);
        if !is_disrupted && !is_recovering {
            results.count_item();
            let nacks = format_count(max_deliveries as u64, "nack");
            results.fail(
                Kind::TooManyAttempts,
                event,
                format!("redelivered after {nacks}, not dead-lettered"),
            );
        }
    }
}

/// Whether the broker dispatched the message again after the earlier delivery was nacked.
fn follows_nack(
    trace: &Trace<'_>,
    message: &Message<'_>,
    earlier: Received<'_>,
    later: Received<'_>,
) -> bool {
    let is_nack_of_earlier = |call: &&Call<'_>| {
        call.action.nacks() && call.invocation.deliveries.contains(&earlier.delivery.delivery)
    };
    let Some(nack) = trace.settlements(message).find(is_nack_of_earlier) else { return false };
    let mut dispatches = trace.frames_of(message, FrameKind::Dispatch);
    dispatches.any(|dispatch| (nack.invoked..later.at).contains(&dispatch.at))
}
