//! Collects the histories of the Kafka bug reports, B48 to B95, and has their shared helpers.

mod groups;
mod outbox;

use ackproof::internals::{Event, TopicRole};

use super::{
    BugReplay, CONSUMER, FIRST, RESTARTED, SECOND, borrowed, effects, published_at, workload,
};
use crate::history_builder::*;

pub fn replays() -> Vec<BugReplay> {
    groups::replays().into_iter().chain(outbox::replays()).collect()
}

/// By default, the events are consecutive records of partition 0.
fn default_position(ordinal: u32) -> String {
    format!("0@{}", ordinal - 1)
}

fn published(count: u32, poisoned: &[u32]) -> HistoryBuilder {
    published_at(count, poisoned, default_position)
}

fn delivered(worker: &str, ordinal: u32) -> Event {
    received_at(worker, ordinal, &default_position(ordinal))
}

/// A delivery and its ACK.
fn handled_at(worker: &str, ordinal: u32, position: &str) -> [Event; 2] {
    [received_at(worker, ordinal, position), acked(worker, ordinal)]
}

fn handled(worker: &str, ordinal: u32) -> [Event; 2] {
    handled_at(worker, ordinal, &default_position(ordinal))
}

fn handled_each(worker: &str, ordinals: impl IntoIterator<Item = u32>) -> Vec<Event> {
    ordinals.into_iter().flat_map(|n| handled(worker, n)).collect()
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
