//! The promise of order: in the log for each key, and at the consumer for each partition.

use std::collections::BTreeMap;

use super::trace::Trace;
use super::triggers::Triggers;
use crate::checks::finding::Tally;
use crate::evidence::event::Event;
use crate::evidence::event::script::{Delivery, ScriptRecord};
use crate::names::LogCoordinates;
use crate::spec::script::Action;

pub(super) fn ordered(trace: &Trace<'_>, triggers: &Triggers<'_>, tally: &mut Tally) {
    if !trace.is_kafka() || trace.producer_has("enable.idempotence") {
        check_log_order(trace, tally);
    }
    if trace.is_kafka() {
        for Jump { delivery, offset, expected } in kafka_jumps(trace) {
            if offset > expected {
                let reason = format!("the consumer skipped from offset {expected} to {offset}");
                tally.fail_with_reason(&delivery.event, reason);
            }
        }
    } else if !trace.setup.is_shared && trace.has_seen_every_dispatch() {
        check_pulsar_delivery_order(trace, triggers, tally);
    }
}

/// Only the publishes of the producer's main thread have an order.
fn check_log_order(trace: &Trace<'_>, tally: &mut Tally) {
    let planned = trace.history.planned_events();
    let keys: BTreeMap<&str, &str> = planned.map(|one| (&*one.event, &*one.key)).collect();
    let sends = trace.calls_of(Action::Send).map(|call| call.invocation);
    let ordered_events = sends.filter(|send| send.thread == send.client).flat_map(|s| &s.events);
    let mut previous_by_key = BTreeMap::<_, &Delivery>::new();
    for event in ordered_events {
        let Some(message) = trace.messages.get(event.as_str()) else { continue };
        let Some(first) = message.received.first() else { continue };
        if !message.is_confirmed() || trace.has_copies(message) {
            continue;
        }
        tally.count_item();
        let delivery = first.delivery;
        let stream = (keys.get(event.as_str()), &delivery.position.topic, delivery.partition);
        if let Some(previous) = previous_by_key.insert(stream, delivery)
            && delivery.position < previous.position
        {
            tally.fail_with_reason(event, format!("stored before {}", previous.event));
        }
    }
}

/// Once a redelivery may have begun, messages from before and after it can be mixed.
fn check_pulsar_delivery_order(trace: &Trace<'_>, triggers: &Triggers<'_>, tally: &mut Tally) {
    let first_due = triggers.all().iter().map(|trigger| trigger.due).min().unwrap_or(u64::MAX);
    let mut previous_by_partition = BTreeMap::<u32, &Delivery>::new();
    for received in trace.deliveries.values().filter(|received| received.at < first_due) {
        let delivery = received.delivery;
        if let Some(previous) = previous_by_partition.insert(delivery.partition, delivery)
            && delivery.position < previous.position
        {
            tally.fail_with_reason(&delivery.event, format!("delivered after {}", previous.event));
        }
    }
}

/// A Kafka record that does not follow the consumer's previous record or its seek.
pub(super) struct Jump<'a> {
    pub(super) delivery: &'a Delivery,
    pub(super) offset: i64,
    pub(super) expected: i64,
}

/// Scripts use neither transactions nor compaction, so offsets are consecutive.
pub(super) fn kafka_jumps<'a>(trace: &Trace<'a>) -> Vec<Jump<'a>> {
    let mut next_offsets = BTreeMap::<(&str, u32), i64>::new();
    let mut jumps = Vec::new();
    for record in trace.history.records() {
        match &record.event {
            Event::Script(ScriptRecord::Rebalanced { client }) => {
                next_offsets.retain(|(consumer, _), _| consumer != client);
            }
            Event::Script(ScriptRecord::Invoked(seek)) if seek.action == Action::Seek => {
                let call = trace.calls.iter().find(|call| call.invocation.id == seek.id);
                for target in call.into_iter().flat_map(|call| trace.deliveries_of(call)) {
                    let stream = (target.client.as_str(), target.partition);
                    next_offsets.remove(&stream);
                    if call.is_some_and(|call| call.error.is_none()) {
                        next_offsets.insert(stream, offset_of(target));
                    }
                }
            }
            Event::Script(ScriptRecord::Delivered(delivery)) => {
                let offset = offset_of(delivery);
                let stream = (delivery.client.as_str(), delivery.partition);
                let expected = next_offsets.insert(stream, offset + 1).unwrap_or(offset);
                if offset != expected && !is_during_rebalance(trace, delivery, record.at_us) {
                    jumps.push(Jump { delivery, offset, expected });
                }
            }
            _ => {}
        }
    }
    jumps
}

/// A client that rebalances in the background can report that before the records of an earlier
/// poll. So the first jump after a rebalance may still be due to it.
fn is_during_rebalance(trace: &Trace<'_>, delivery: &Delivery, at: u64) -> bool {
    let earlier = trace
        .deliveries
        .values()
        .filter(|received| received.at < at && received.delivery.client == delivery.client);
    let previous = earlier.rev().find(|received| received.delivery.is_in_partition_of(delivery));
    let Some(previous) = previous else { return false };
    let mut receives =
        trace.calls_of(Action::Receive).filter(|call| call.client() == delivery.client);
    let previous_poll = receives.find(|call| call.was_running_at(previous.at));
    let since = previous_poll.map_or(previous.at, |call| call.invoked);
    // The first assignment takes nothing away.
    let second_consumer = trace.first_concurrent_consumer().unwrap_or(u64::MAX);
    let mut rebalances = trace.rebalances.iter().filter(|(time, _)| *time >= second_consumer);
    rebalances.any(|(time, client)| *client == delivery.client && (since..=at).contains(time))
}

fn offset_of(delivery: &Delivery) -> i64 {
    match delivery.position.place {
        LogCoordinates::Offset { offset, .. } => offset,
        LogCoordinates::Entry { entry, .. } => entry,
    }
}
