//! The promises that a message is not delivered again without a reason, or too early.

use super::excuses::Effect;
use super::offsets::{Jump, Offsets};
use super::symptom::{Results, SymptomKind as Kind};
use super::trace::{MS, Message, Received, Trace};
use super::triggers::{Trigger, TriggerKind};
use crate::evidence::event::script::FrameKind;

/// An ACK and a dispatch that pass the proxy within this time may have crossed.
const CROSSING_WINDOW: u64 = 300 * MS;

pub(super) fn no_needless_redelivery(trace: &Trace<'_>, results: &mut Results) {
    for _ in trace.messages.values().filter(|message| !message.received.is_empty()) {
        results.count_item();
    }
    if trace.is_kafka() {
        return check_kafka(trace, results);
    }
    let has_seen_every_dispatch = trace.has_seen_every_dispatch();
    for (event, message) in redelivered_messages(trace) {
        if !has_seen_every_dispatch {
            return results.mark_undecided(event, "the proxy could not read every dispatch");
        }
        let affecting = trace.triggers_of(event, message);
        // Third and later deliveries are not checked.
        let again = message.received[1];
        let redelivered = redelivery_time(trace, message);
        if !affecting.iter().any(|trigger| trigger.started <= redelivered) {
            results.fail(Kind::NoCause, event, "redelivered without a nack, a timeout or a fault");
        } else if is_acknowledged_before_batch_is_due(trace, message, again, &affecting) {
            results.fail(
                Kind::RedeliveredWithBatch,
                event,
                "acknowledged, but redelivered with its batch",
            );
        }
    }
}

pub(super) fn nack_delay(trace: &Trace<'_>, results: &mut Results) {
    if trace.is_kafka() || !trace.has_seen_every_dispatch() {
        return;
    }
    for (event, message) in redelivered_messages(trace) {
        let redelivered = redelivery_time(trace, message);
        let mut nacks = trace.settlements(message).filter(|call| call.action.nacks());
        let Some(nack) = nacks.find(|call| call.invoked <= redelivered) else { continue };
        results.count_item();
        let affecting = trace.triggers_of(event, message);
        if affecting.iter().all(|trigger| redelivered < trigger.due) {
            let after_ms = (redelivered - nack.invoked) / MS;
            let delay_ms = trace.consumer_timer("nack_delay_ms") / MS;
            let reason = format!("redelivered {after_ms} ms after `{}`", nack.action);
            let reason = format!("{reason}, with a delay of {delay_ms} ms");
            results.fail_after(Kind::RedeliveredEarly, Some(nack.action), event, reason);
        }
    }
}

/// The messages that are stored once, and were received more than once.
fn redelivered_messages<'t, 'a>(
    trace: &'t Trace<'a>,
) -> impl Iterator<Item = (&'a str, &'t Message<'a>)> {
    let messages = trace.messages.iter().map(|(event, message)| (*event, message));
    messages.filter(|(_, message)| message.received.len() > 1 && !trace.has_copies(message))
}

/// The second dispatch counts, because a slow application receives the message much later.
fn redelivery_time(trace: &Trace<'_>, message: &Message<'_>) -> u64 {
    let mut times = trace.frames_of(message, FrameKind::Dispatch).map(|frame| frame.at);
    let dispatched = if trace.producer_has("chunking") {
        // Each chunk is a dispatch, so only a delivery shows that the first copy was complete.
        times.find(|at| *at > message.received[0].at)
    } else {
        times.nth(1)
    };
    dispatched.unwrap_or(u64::MAX).min(message.received[1].at)
}

/// Whether the message was acknowledged before anything in its batch became due. The broker must
/// then leave it out, or the client must if it has yet to send the ACK.
fn is_acknowledged_before_batch_is_due(
    trace: &Trace<'_>,
    message: &Message<'_>,
    again: Received<'_>,
    affecting: &[Trigger<'_>],
) -> bool {
    if !trace.setup.is_shared || !trace.is_acknowledged_singly(message) {
        return false;
    }
    let Some(acknowledged) = trace.acks(message).find_map(|call| call.succeeded()) else {
        return false;
    };
    let is_after_ack = |trigger: &Trigger<'_>| match trigger.kind {
        TriggerKind::Disruption => trigger.due > again.at,
        TriggerKind::Nack | TriggerKind::Timeout => trigger.due > acknowledged,
    };
    let has_crossed = trace.frames_of(message, FrameKind::Dispatch).skip(1).any(|dispatch| {
        let mut acks = trace.frames_of(message, FrameKind::Ack);
        acks.any(|ack| ack.at.abs_diff(dispatch.at) <= CROSSING_WINDOW && ack.at <= again.at)
    });
    acknowledged < again.at && affecting.iter().all(is_after_ack) && !has_crossed
}

fn check_kafka(trace: &Trace<'_>, results: &mut Results) {
    for Jump { delivery, offset, expected } in Offsets::of(trace).jumps {
        if offset < expected {
            let reason =
                format!("the consumer went back to offset {offset}, instead of {expected}");
            results.fail(Kind::WentBack, &delivery.event, reason);
        }
    }
    if trace.producer_has("enable.idempotence") {
        for (event, message) in &trace.messages {
            if trace.has_copies(message) && !trace.publish_met(message, Effect::ProducerFatal) {
                results.fail(Kind::StoredTwice, event, "an idempotent producer stored it twice");
            }
        }
    }
}
