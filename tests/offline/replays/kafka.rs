//! Collects the histories of the Kafka bug reports, B48 to B95, and has their shared helpers.

mod groups;
mod outbox;

use ackproof::internals::{CallOutcome, Event, FailpointHit, Operation, TopicRole};

use super::BugReplay;
use crate::history_builder::*;

const CONSUMER: &str = "consumer/1";
/// The next process of the same worker.
const RESTARTED: &str = "consumer/2";
// Two consumers that run concurrently.
const FIRST: &str = "consumer-1/1";
const SECOND: &str = "consumer-2/1";

pub fn replays() -> Vec<BugReplay> {
    groups::replays().into_iter().chain(outbox::replays()).collect()
}

/// By default, the events are consecutive records of partition 0.
fn default_position(ordinal: u32) -> String {
    format!("0@{}", ordinal - 1)
}

/// Plans events 1 to `count`. Those in `poisoned` are poison messages.
fn workload(count: u32, poisoned: &[u32]) -> HistoryBuilder {
    let plan = |n| if poisoned.contains(&n) { poison(n) } else { planned(n) };
    HistoryBuilder::new().extend((1..=count).map(plan))
}

fn published_at(count: u32, poisoned: &[u32], position_of: fn(u32) -> String) -> HistoryBuilder {
    workload(count, poisoned).extend((1..=count).map(|n| confirmed(n, &position_of(n))))
}

fn published(count: u32, poisoned: &[u32]) -> HistoryBuilder {
    published_at(count, poisoned, default_position)
}

fn delivered_at(worker: &str, ordinal: u32, position: &str) -> Event {
    let Event::ClaimAt(hit) = received(worker, ordinal) else { unreachable!() };
    let position = Some(format!("orders/{position}").parse().expect("a position"));
    Event::ClaimAt(FailpointHit { position, ..hit })
}

fn delivered(worker: &str, ordinal: u32) -> Event {
    delivered_at(worker, ordinal, &default_position(ordinal))
}

fn acked(worker: &str, ordinal: u32) -> Event {
    call_result(worker, Operation::Ack, ordinal, CallOutcome::Ok, None)
}

/// A delivery and its ACK.
fn handled_at(worker: &str, ordinal: u32, position: &str) -> [Event; 2] {
    [delivered_at(worker, ordinal, position), acked(worker, ordinal)]
}

fn handled(worker: &str, ordinal: u32) -> [Event; 2] {
    handled_at(worker, ordinal, &default_position(ordinal))
}

fn handled_each(worker: &str, ordinals: impl IntoIterator<Item = u32>) -> Vec<Event> {
    ordinals.into_iter().flat_map(|n| handled(worker, n)).collect()
}

/// The final audit table: the worker and the event of each effect, in commit order.
fn effects(rows: &[(&str, u32)]) -> Vec<Event> {
    (1..).zip(rows).map(|(seq, (worker, n))| effect(seq, worker, *n)).collect()
}

/// The final read of the source topic, and of the group's committed offset.
fn source_with(messages: &[(u32, &str)], next_offset: i64) -> Vec<Event> {
    let mut events = final_read(TopicRole::Source, messages);
    events.push(final_cursor(committed(next_offset)));
    events
}

/// Like `source_with`, for events 1 to `count` at their default positions.
fn source(count: u32, next_offset: i64) -> Vec<Event> {
    let messages: Vec<(u32, String)> = (1..=count).map(|n| (n, default_position(n))).collect();
    source_with(&borrowed(&messages), next_offset)
}

fn borrowed(messages: &[(u32, String)]) -> Vec<(u32, &str)> {
    messages.iter().map(|(n, position)| (*n, position.as_str())).collect()
}
