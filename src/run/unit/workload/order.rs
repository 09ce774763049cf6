//! The order in which a unit's events are published, and the partitions of an overlap.

use std::cmp::Reverse;

use super::{event_id, event_topics, generate, is_large, topic_of};
use crate::checks::spec::interaction::TopicOrder;
use crate::plan::Unit;
use crate::run::worker::protocol::WorkItem;
use crate::suite::definition::workload::PublishAttribute;

/// A broker keeps no order across topics. The two serial runs therefore handle one topic after
/// another, in opposite orders, which shows the state that depends on that order.
pub(crate) fn goes_topic_by_topic(unit: &Unit) -> bool {
    (unit.is_serial() && !unit.is_witness() || topic_order(unit).is_some())
        && event_topics(unit).len() > 1
}

fn topic_order(unit: &Unit) -> Option<TopicOrder> {
    unit.faults.iter().find_map(|fault| fault.as_interaction()?.topic_order)
}

/// If the n-th event is a bad message, the good event that follows it.
pub(super) fn successor_of_bad_message(unit: &Unit, ordinal: u32) -> Option<u32> {
    unit.state_check()?.bad_message_before.filter(|_| ordinal > unit.good_events())
}

pub(crate) fn publish_order(unit: &Unit) -> Box<dyn Iterator<Item = u32> + Send> {
    let last = unit.workload.events;
    if let Some(schedule) = unit.schedule() {
        let scheduled = schedule.steps.concat();
        let others = Vec::from_iter((1..=last).filter(|ordinal| !scheduled.contains(ordinal)));
        return Box::new(scheduled.into_iter().chain(others));
    }
    if let Some(successor) = successor_of_bad_message(unit, last) {
        let last_good = unit.good_events();
        return Box::new((1..successor).chain(last_good + 1..=last).chain(successor..=last_good));
    }
    if !goes_topic_by_topic(unit) {
        return order_of_keys(unit);
    }
    let mut ordinals: Vec<u32> = order_of_keys(unit).collect();
    if unit.role.is_repetition() || topic_order(unit) == Some(TopicOrder::Reverse) {
        ordinals.sort_by_cached_key(|ordinal| Reverse(topic_of(unit, *ordinal)));
    } else {
        ordinals.sort_by_cached_key(|ordinal| topic_of(unit, *ordinal));
    }
    Box::new(ordinals.into_iter())
}

/// Partitions and concurrent requests keep only the order within each key. Their second fault-free
/// run therefore reverses the keys, which shows the columns that depend on their order.
fn order_of_keys(unit: &Unit) -> Box<dyn Iterator<Item = u32> + Send> {
    let ordinals = 1..=unit.workload.events;
    let is_ordered =
        unit.topology.partitions == 1 && !unit.workload.uses(PublishAttribute::Concurrent);
    if !unit.role.is_repetition() || is_ordered || is_large(unit) {
        return Box::new(ordinals);
    }
    let mut ordinals: Vec<u32> = ordinals.collect();
    ordinals.sort_by_cached_key(|ordinal| {
        let key = generate(unit, *ordinal).0.key;
        // Messages without a key have no order among themselves.
        let keyless_ordinal = key.is_empty().then_some(*ordinal);
        Reverse((key, keyless_ordinal))
    });
    Box::new(ordinals.into_iter())
}

/// Sends each key of an overlap, and of its witness runs, to the partition that its schedule names.
/// The item's topic must not be resolved yet.
pub(crate) fn choose_partition(unit: &Unit, item: &mut WorkItem) {
    let Some(schedule) = unit.schedule().filter(|schedule| schedule.has_pairs()) else { return };
    let has_key = item.key.is_some() || item.key_base64.is_some();
    let is_second = schedule.second_partition.iter().any(|ordinal| {
        let (_, listed) = generate(unit, *ordinal);
        let has_same_key = listed.key == item.key && listed.key_base64 == item.key_base64;
        item.event == event_id(*ordinal) || has_key && has_same_key && listed.topic == item.topic
    });
    item.attributes.get_or_insert_default().partition = Some(u32::from(is_second));
}
