//! Collects the histories of the Pulsar bug reports, B01 to B46, and has the helpers that they
//! share. The source topic is ledger 7, and the DLQ is ledger 8.

mod acks;
mod dlq;

use ackproof::internals::{CallOutcome, Event, FailpointHit, Operation, ReadKind, TopicRole};

use super::{BugReplay, CONSUMER, FIRST, RESTARTED, SECOND, borrowed, effects, published_at};
use crate::history_builder::*;

pub fn replays() -> Vec<BugReplay> {
    dlq::replays().into_iter().chain(acks::replays()).collect()
}

/// By default, each event is one entry.
fn default_position(ordinal: u32) -> String {
    format!("7:{}", ordinal - 1)
}

/// All events are messages of one batched entry.
fn batch_position(ordinal: u32) -> String {
    format!("7:0:{}", ordinal - 1)
}

fn published(count: u32, poisoned: &[u32]) -> HistoryBuilder {
    published_at(count, poisoned, default_position)
}

fn delivered_at(worker: &str, ordinal: u32, full_position: &str) -> Event {
    let Event::ClaimAt(hit) = received(worker, ordinal) else { unreachable!() };
    let position = Some(full_position.parse().expect("a position"));
    Event::ClaimAt(FailpointHit { position, ..hit })
}

fn delivered(worker: &str, ordinal: u32) -> Event {
    delivered_at(worker, ordinal, &format!("orders/{}", default_position(ordinal)))
}

fn delivered_in_batch(worker: &str, ordinal: u32) -> Event {
    delivered_at(worker, ordinal, &format!("orders/{}", batch_position(ordinal)))
}

fn nacked(worker: &str, ordinal: u32) -> Event {
    call_result(worker, Operation::Nack, ordinal, CallOutcome::Ok, None)
}

/// A delivery and its ACK.
fn handled(worker: &str, ordinal: u32) -> [Event; 2] {
    [delivered(worker, ordinal), acked(worker, ordinal)]
}

/// A delivery and its nack.
fn failed(worker: &str, ordinal: u32) -> [Event; 2] {
    [delivered(worker, ordinal), nacked(worker, ordinal)]
}

/// The final read of the source topic, which finds events 1 to `count`.
fn source_log(count: u32, position_of: fn(u32) -> String) -> Vec<Event> {
    let messages: Vec<(u32, String)> = (1..=count).map(|n| (n, position_of(n))).collect();
    final_read(TopicRole::Source, &borrowed(&messages))
}

/// The final messages and cursor of the source topic: the first `acknowledged` are acknowledged.
fn source(count: u32, acknowledged: u32) -> Vec<Event> {
    let mut events = source_log(count, default_position);
    events.push(final_cursor(mark_delete_at((7, i64::from(acknowledged) - 1))));
    events
}

/// The final messages and cursor of a source topic with one batch, which is fully acknowledged.
fn batched_source(count: u32) -> Vec<Event> {
    let mut events = source_log(count, batch_position);
    events.push(final_cursor(mark_delete_at((7, 0))));
    events
}

/// The final state of a DLQ with these events. Its subscription has acknowledged none of them.
fn dlq(ordinals: &[u32]) -> Vec<Event> {
    let messages: Vec<(u32, String)> =
        ordinals.iter().enumerate().map(|(index, n)| (*n, format!("8:{index}"))).collect();
    let mut events = final_read(TopicRole::DeadLetter, &borrowed(&messages));
    events.push(cursor_read(
        TopicRole::DeadLetter,
        "redriver",
        ReadKind::Final,
        mark_delete_at((8, -1)),
    ));
    events.push(dlq_counts(ReadKind::Final, ordinals.len() as u64, &["redriver"]));
    events
}
