//! The course of a story: which events are told, in which words, and where all of them are.
//! A run in order, or with one thing changed, comes in; moments and sums are compared.
//! It must never look at a report's format.

use ackproof::evidence::event::Event;
use ackproof::names::{EvidenceSource, Failpoint, Role};
use ackproof::verdict::timeline::{FinalStateCounts, Timeline, TimelineEntryKind};
use ackproof::verdict::{CellReport, SourcedCount};

use crate::story::*;
use crate::world::SUBJECT;
use crate::world::outcome::{cell, doubled};

/// Each of these is said, one after the other.
#[track_caller]
fn tells(course: &Timeline, expected: &[&str]) {
    let mut words = course.moments.iter().map(|moment| moment.words.as_str());
    for sentence in expected {
        let told: Vec<_> = course.moments.iter().map(|moment| &moment.words).collect();
        assert!(words.any(|own| own == *sentence), "'{sentence}' is not told in {told:#?}");
    }
}

#[test]
fn a_struck_event_is_told_from_its_publication_to_its_end() {
    let CellReport { course, .. } = cell(|_| {});
    assert_eq!(course.lanes, ["producer", "broker", "consumer", "database"]);
    assert_eq!((course.told.as_slice(), course.untold), ([id(2)].as_slice(), 0));
    let expected = [
        "producer/1 publishes",
        "consumer/1 receives it, attempt 1",
        "fault `kill`: triggered at before_ack",
        "state before the fault: 1 effect, not acknowledged",
        "fault `kill`: consumer/1 is killed by signal 9",
        "consumer/2 receives it, attempt 2",
        "final state for `shop`: effect",
    ];
    tells(&course, &expected);
    assert_eq!(Vec::from_iter(course.attempts), [(1, 1), (2, 1)]);
    let parts =
        vec![("effect".to_owned(), SourcedCount { value: 2, grade: EvidenceSource::Ledger })];
    assert_eq!(
        course.balances,
        [FinalStateCounts { destination: SHOP.to_owned(), published: 2, parts }]
    );
}

#[test]
fn what_is_wrong_is_told_first() {
    let course = cell(|world| world.tell(SUBJECT, doubled)).course;
    assert_eq!(course.told, [id(1), id(2)]);
    tells(&course, &["final state for `shop`: effect, 2 effects"]);
}

#[test]
fn a_claim_is_no_observation() {
    let course = cell(|_| {}).course;
    let kind = |words: &str| course.moments.iter().find(|own| own.words.contains(words)).unwrap();
    assert_eq!(kind("publishes").kind, TimelineEntryKind::Claim);
    assert_eq!(kind("state before the fault").kind, TimelineEntryKind::Seen);
}

#[test]
fn an_event_that_comes_for_ever_is_told_briefly() {
    let again = |story: Story| {
        let story = story.and(started("consumer/9", Role::Consumer));
        story.all((0..300).map(|_| at("consumer/9", Failpoint::Received, 1)))
    };
    let course = cell(|world| world.tell(SUBJECT, again)).course;
    assert!(course.moments.len() <= 56, "{}", course.moments.len());
    assert!(course.moments.iter().any(|own| own.words.ends_with("similar steps omitted")));
    assert_eq!(course.attempts.keys().max(), Some(&301));
}

#[test]
fn deliveries_seen_at_the_proxy_are_counted() {
    let delivered = |story: Story| {
        let story = story.and(started("consumer/9", Role::Consumer));
        story.and(Event::Delivered { process: process("consumer/9"), event: id(1) })
    };
    let course = cell(|world| world.tell(SUBJECT, delivered)).course;
    tells(&course, &["consumer/9 receives it, attempt 2"]);
    assert_eq!(Vec::from_iter(course.attempts), [(2, 2)]);
}
