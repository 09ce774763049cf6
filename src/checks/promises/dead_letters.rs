//! The promise of a DLQ policy: a message goes to the DLQ unchanged, after its last attempt.

use super::trace::{Call, Message, Received, Trace};
use super::triggers::{TriggerKind, Triggers};
use crate::checks::finding::{Tally, format_count};
use crate::evidence::event::script::FrameKind;

pub(super) fn dead_lettered(trace: &Trace<'_>, triggers: &Triggers<'_>, tally: &mut Tally) {
    let Some(max_deliveries) = trace.setup.max_deliveries else { return };
    check_dead_letters(trace, tally, max_deliveries as usize);
    check_attempts(trace, triggers, tally, max_deliveries as usize);
}

fn check_dead_letters(trace: &Trace<'_>, tally: &mut Tally, max_deliveries: usize) {
    let fingerprints = trace.published_fingerprints();
    // The broker also counts a delivery that was lost with its connection.
    let has_outage = trace.calls.iter().any(|call| call.action.is_fault());
    for entry in trace.dead_letters.iter().flatten() {
        let Some(event) = entry.event.as_deref() else { continue };
        let Some(message) = trace.messages.get(event) else { continue };
        tally.count_item();
        let dispatches = trace.frames_of(message, FrameKind::Dispatch).count();
        if !has_outage && (1..max_deliveries).contains(&dispatches) {
            let attempts = format_count(dispatches as u64, "attempt");
            tally.fail_with_reason(event, format!("dead-lettered after only {attempts}"));
        }
        // The runner reads each chunk as a message of its own.
        let is_whole = !trace.producer_has("chunking");
        if is_whole && fingerprints.get(event) != Some(&entry.payload_sha256.as_str()) {
            tally.fail_with_reason(event, "dead-lettered with a payload that was not published");
        }
    }
}

/// Only nacks count, because the clients differ in how many retries they allow.
fn check_attempts(
    trace: &Trace<'_>,
    triggers: &Triggers<'_>,
    tally: &mut Tally,
    max_deliveries: usize,
) {
    for (event, message) in trace.messages.iter().filter(|(_, one)| !trace.has_copies(one)) {
        let redeliveries = message.received.windows(2).take(max_deliveries);
        let after_nacks =
            redeliveries.filter(|pair| follows_nack(trace, message, pair[0], pair[1]));
        if after_nacks.count() < max_deliveries {
            continue;
        }
        // A disruption can reset the broker's count, or keep the client from the DLQ.
        let extra_delivery = message.received[max_deliveries].at;
        let is_disrupted = triggers.affecting(trace, event, message).iter().any(|trigger| {
            trigger.kind == TriggerKind::Disruption && trigger.started < extra_delivery
        });
        if !is_disrupted {
            tally.count_item();
            let nacks = format_count(max_deliveries as u64, "nack");
            tally.fail_with_reason(event, format!("redelivered after {nacks}, not dead-lettered"));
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
