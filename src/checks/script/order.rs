//! The promise of order: in the log for each key, and at the consumer for each partition.

use std::collections::BTreeMap;

use super::clients::partition_of;
use super::excuses::Effect;
use super::offsets::{Jump, Offsets};
use super::symptom::{Results, SymptomKind as Kind};
use super::trace::{Call, Message, Trace};
use super::transactions::committed_positions;
use crate::checks::spec::script::{Action, Shape};
use crate::names::{LogCoordinates, Position};

pub(super) fn ordered(trace: &Trace<'_>, results: &mut Results) {
    if !trace.is_kafka() || trace.producer_has("enable.idempotence") {
        check_log_order(trace, results);
    }
    if trace.is_kafka() {
        check_skipped_offsets(trace, results);
    } else if !trace.setup.is_shared && trace.has_seen_every_dispatch() {
        check_pulsar_delivery_order(trace, results);
    }
}

/// Only the publishes of the producer's main thread have an order.
fn check_log_order(trace: &Trace<'_>, results: &mut Results) {
    let planned = trace.history.planned_events();
    let keys: BTreeMap<&str, &str> = planned.map(|one| (&*one.event, &*one.key)).collect();
    let mut previous_by_key = BTreeMap::new();
    for send in trace.calls_of(Action::Send).filter(|one| one.invocation.thread == one.client()) {
        let has_key = trace.step_of(send).is_none_or(|step| step.shape != Some(Shape::Keyless));
        for (event, message) in trace.messages_of(send) {
            let Some(delivery) = message.received.first().map(|first| first.delivery) else {
                continue;
            };
            if !message.is_confirmed() || trace.has_copies(message) {
                continue;
            }
            results.count_item();
            let stream = (keys.get(event).filter(|_| has_key), partition_of(delivery));
            if let Some((previous, earlier)) = previous_by_key.insert(stream, (delivery, message))
                && delivery.position < previous.position
                && !may_be_overtaken(trace, earlier, send)
            {
                let reason = format!("stored before {}", previous.event);
                results.fail(Kind::StoredOutOfOrder, event, reason);
            }
        }
    }
}

fn may_be_overtaken(trace: &Trace<'_>, message: &Message<'_>, later: &Call<'_>) -> bool {
    let is_pending = message.result.is_none_or(|(at, _)| at > later.invoked);
    let is_by_other = trace.send_of(message).is_some_and(|send| send.client() != later.client());
    // Kafka refuses a gap in the sequence numbers, but not at the start of a new sequence.
    let is_refused =
        trace.was_resent(message) && trace.publish_met(message, Effect::PublishRefused);
    let is_unguarded = !trace.is_kafka() || trace.publish_met(message, Effect::ProducerFatal);
    is_pending && (is_by_other || is_refused && is_unguarded)
}

/// Scripts do not use compaction, so offsets are consecutive unless there are transactions.
fn check_skipped_offsets(trace: &Trace<'_>, results: &mut Results) {
    let committed = committed_positions(trace);
    for Jump { delivery, offset, expected } in Offsets::of(trace).jumps {
        let mut expected_position = delivery.position.clone();
        if let LogCoordinates::Offset { offset, .. } = &mut expected_position.place {
            *offset = expected;
        }
        let previous = committed.range::<&Position, _>(..&delivery.position).next_back();
        let skips_committed = previous.is_some_and(|previous| **previous >= expected_position);
        if offset > expected && (trace.transactions.is_empty() || skips_committed) {
            let reason = format!("the consumer skipped from offset {expected} to {offset}");
            results.fail(Kind::Skipped, &delivery.event, reason);
        }
    }
}

/// A message that a redelivery can affect may come before or after any other.
fn check_pulsar_delivery_order(trace: &Trace<'_>, results: &mut Results) {
    let mut previous_by_partition = BTreeMap::new();
    for received in trace.deliveries.values() {
        let delivery = received.delivery;
        let Some(message) = trace.messages.get(delivery.event.as_str()) else { continue };
        let affecting = trace.triggers_of(&delivery.event, message);
        if affecting.iter().any(|trigger| trigger.due <= received.at) {
            continue;
        }
        if let Some(previous) = previous_by_partition.insert(partition_of(delivery), delivery)
            && delivery.position < previous.position
        {
            let reason = format!("delivered after {}", previous.event);
            results.fail(Kind::DeliveredOutOfOrder, &delivery.event, reason);
        }
    }
}
