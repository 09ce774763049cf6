//! Tests a cell's timeline: which events it shows, its entries, and the counts of final states.

use ackproof::internals::{
    Event, EvidenceSource, Failpoint, FinalStateCounts, Role, SourcedCount, Timeline,
    TimelineEntryKind,
};

use crate::history_builder::*;
use crate::run_fixture::SUBJECT;
use crate::run_fixture::assertions::{add_duplicate_effect, judge_cell};

/// Other entries may come between the expected ones.
#[track_caller]
fn assert_entries_in_order(timeline: &Timeline, expected: &[&str]) {
    let texts: Vec<&str> = timeline.entries.iter().map(|entry| entry.words.as_str()).collect();
    let mut remaining = texts.iter();
    for sentence in expected {
        assert!(remaining.any(|text| text == sentence), "'{sentence}' is missing in {texts:#?}");
    }
}

#[test]
fn affected_event_is_shown_from_publish_to_final_state() {
    let timeline = judge_cell(|_| {}).timeline;
    assert_eq!(timeline.participants, ["producer", "broker", "consumer", "database"]);
    assert_eq!(
        (timeline.shown_events.as_slice(), timeline.omitted_events),
        ([event_id(2)].as_slice(), 0)
    );
    let expected = [
        "producer/1 publishes",
        "consumer/1 receives it, attempt 1",
        "fault `kill`: triggered at before_ack",
        "state before the fault: 1 effect, not acknowledged",
        "fault `kill`: consumer/1 is killed by signal 9",
        "consumer/2 receives it, attempt 2",
        "final state for `shop`: effect",
    ];
    assert_entries_in_order(&timeline, &expected);
    assert_eq!(Vec::from_iter(timeline.attempts), [(1, 1), (2, 1)]);
    let parts =
        vec![("effect".to_owned(), SourcedCount { value: 2, grade: EvidenceSource::Database })];
    assert_eq!(
        timeline.balances,
        [FinalStateCounts { destination: DESTINATION.to_owned(), published: 2, parts }]
    );
}

#[test]
fn events_with_a_problem_come_first() {
    let timeline =
        judge_cell(|fixture| fixture.edit_history(SUBJECT, add_duplicate_effect)).timeline;
    assert_eq!(timeline.shown_events, [event_id(1), event_id(2)]);
    assert_entries_in_order(&timeline, &["final state for `shop`: effect, 2 effects"]);
}

#[test]
fn self_reports_are_distinguished_from_observations() {
    let entries = judge_cell(|_| {}).timeline.entries;
    let entry_with = |text: &str| entries.iter().find(|entry| entry.words.contains(text)).unwrap();
    assert_eq!(entry_with("publishes").kind, TimelineEntryKind::Claim);
    assert_eq!(entry_with("state before the fault").kind, TimelineEntryKind::Seen);
}

#[test]
fn endless_redeliveries_are_abbreviated() {
    let add_redeliveries = |history: HistoryBuilder| {
        let history = history.and(started("consumer/9", Role::Consumer));
        history.extend((0..300).map(|_| failpoint_hit("consumer/9", Failpoint::Received, 1)))
    };
    let timeline = judge_cell(|fixture| fixture.edit_history(SUBJECT, add_redeliveries)).timeline;
    assert!(timeline.entries.len() <= 56, "{}", timeline.entries.len());
    assert!(timeline.entries.iter().any(|entry| entry.words.ends_with("similar steps omitted")));
    assert_eq!(timeline.attempts.keys().max(), Some(&301));
}

#[test]
fn deliveries_seen_at_the_proxy_are_counted() {
    let add_delivery = |history: HistoryBuilder| {
        let history = history.and(started("consumer/9", Role::Consumer));
        history.and(Event::Delivered { process: process("consumer/9"), event: event_id(1) })
    };
    let timeline = judge_cell(|fixture| fixture.edit_history(SUBJECT, add_delivery)).timeline;
    assert_entries_in_order(&timeline, &["consumer/9 receives it, attempt 2"]);
    assert_eq!(Vec::from_iter(timeline.attempts), [(2, 2)]);
}
