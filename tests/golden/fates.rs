//! Cases for `conserved` and `lost`, which judge each event's final state (its disposition): an
//! effect, a dead letter, backlog and so on. An event that can still be redelivered is not lost.

use ackproof::checks::Scope;
use ackproof::evidence::cursor::{Cursor, SharePartitionState};
use ackproof::evidence::event::{Event, ReadKind};
use ackproof::names::{CallOutcome, Operation, TopicRole};

use super::{CONSUMER, DLQ, Group, RESTARTED, is_end_of_read, is_settle_step, scope};
use crate::story::*;

const CONSERVED: &str = r#"{"conserved": {}}"#;

pub fn groups() -> Vec<Group> {
    vec![drained(), not_drained(), with_redriver(), two_destinations(), compacted(), lost()]
}

/// Event 1 was published to Kafka and is in the log. The group's offset has not been read yet.
fn in_log() -> Story {
    Story::new()
        .all([planned(1), confirmed(1, "0@0")])
        .all(log(TopicRole::Source, &[(1, "0@0")]))
        .and(reads_done())
}

fn acked() -> Story {
    in_log().and(stands(committed(1)))
}

fn unacked() -> Story {
    in_log().and(stands(committed(0)))
}

/// Event 1 was published to Pulsar, acknowledged and trimmed.
fn trimmed() -> Story {
    Story::new()
        .all([planned(1), confirmed(1, "7:0")])
        .all(log(TopicRole::Source, &[]))
        .and(stands(mark((7, 0))))
        .and(reads_done())
}

fn first_effect() -> Event {
    effect(1, CONSUMER, 1)
}

fn duplicate_effects() -> [Event; 2] {
    [first_effect(), effect(2, CONSUMER, 1)]
}

/// A final read of the DLQ that finds event 1.
fn dead_letter(position: &str) -> Vec<Event> {
    log(DLQ, &[(1, position)])
}

fn quarantine_row(fingerprint: &str) -> Event {
    let fingerprint = fingerprint.to_owned();
    Event::QuarantineRow { event: id(1), destination: SHOP.to_owned(), fingerprint }
}

/// The consumer quarantined a message with the id of event 1 and a different payload.
fn quarantined_conflict() -> Event {
    quarantine_row("f")
}

fn is_call_result(event: &Event) -> bool {
    matches!(event, Event::ClaimResult(_))
}

fn drained() -> Group {
    let processed = || acked().and(first_effect());
    let group = Group::check("conserved", CONSERVED, scope())
        .holds("effect", processed())
        .holds("dead-letter-that-nobody-has-read", acked().all(dead_letter("0@0")))
        .holds("dead-letter-with-a-subscription", {
            trimmed().all(dead_letter("8:0")).and(letter_counts(ReadKind::Final, 1, &["somebody"]))
        })
        .holds("rejected", acked().and(rejected(1)))
        .violated("effect-and-rejected", &[1], processed().and(rejected(1)))
        .holds("quarantined", acked().and(quarantine_row("payload-1")))
        .violated("a-conflicting-copy-alone", &[1], acked().and(quarantined_conflict()))
        .holds("first-effect-and-a-conflicting-copy", processed().and(quarantined_conflict()))
        .holds("first-effect-and-the-letter-of-a-conflicting-copy", {
            processed().and(quarantine_row("payload-1")).all(dead_letter("0@0"))
        })
        .violated("first-effect-and-a-letter-beside-a-conflicting-copy", &[1], {
            processed().and(quarantined_conflict()).all(dead_letter("0@0"))
        })
        .holds("unknown-publication-may-exist", {
            processed().and(planned(2)).and(publish(2, CallOutcome::Unknown, None))
        })
        .holds("unknown-publication-seen-once", acked().without(is_call_result).and(first_effect()))
        .violated("acknowledged-without-effect", &[1], acked())
        .violated("acknowledged-and-trimmed-without-effect", &[1], trimmed())
        .violated("neither-on-the-dead-letter-topic", &[1], acked().all(log(DLQ, &[])))
        .violated("letter-that-nobody-subscribes-to", &[1], {
            trimmed().all(dead_letter("8:0")).and(letter_counts(ReadKind::Final, 1, &[]))
        })
        .violated("doubled", &[1], acked().all(duplicate_effects()))
        .violated("effect-taken-back", &[1], processed().and(change(2, "DELETE", 2, CONSUMER, 1)))
        .violated("updated-and-never-inserted", &[1], {
            acked().and(change(1, "UPDATE", 1, CONSUMER, 1))
        })
        .violated("effect-and-backlog", &[1], unacked().and(first_effect()))
        .violated("effect-and-dead-letter", &[1], processed().all(dead_letter("0@0")))
        .violated("found-and-lost", &[1], acked().without(is_call_result))
        .violated("unacknowledged-and-gone-from-the-log", &[1], {
            let history = Story::new().all([planned(1), confirmed(1, "7:0")]);
            history.all(log(TopicRole::Source, &[])).and(reads_done()).and(stands(mark((6, 0))))
        })
        .violated("subscription-is-gone", &[1], {
            let history = Story::new().all([planned(1), confirmed(1, "7:0")]).and(reads_done());
            history.all(log(TopicRole::Source, &[(1, "7:0")])).and(stands(Cursor::Absent))
        });
    add_incomplete_evidence(group)
}

fn add_incomplete_evidence(group: Group) -> Group {
    group
        .indeterminate("dead-letter-topic-not-read", {
            acked().and(call(CONSUMER, Operation::DeadLetter, 1, CallOutcome::Ok, None))
        })
        .indeterminate("dead-letter-topic-read-in-part", {
            acked().and(letter_counts(ReadKind::Final, 1, &[]))
        })
        .indeterminate("dead-letter-seen-and-the-topic-not-read-to-its-end", {
            acked().and(entry(DLQ, ReadKind::Final, 1, "0@0"))
        })
        .indeterminate("dead-letter-topic-read-at-another-time", {
            acked().all(read(DLQ, ReadKind::During, &[]))
        })
        .indeterminate("somebody-stands-on-the-dead-letter-topic", {
            acked().and(stands_at(DLQ, "it", ReadKind::Final, committed(0)))
        })
        .indeterminate("final-reads-not-done", acked().without(is_settle_step))
        .indeterminate("source-not-read-to-its-end", acked().without(is_end_of_read))
        .indeterminate("position-not-read", in_log().and(first_effect()))
        .indeterminate("nothing-but-unknown", {
            let history = Story::new().and(planned(1)).and(publish(1, CallOutcome::Unknown, None));
            history.all(log(TopicRole::Source, &[])).and(reads_done()).and(stands(committed(1)))
        })
}

/// The scenario may end with a backlog.
fn not_drained() -> Group {
    Group::check("conserved.not-drained", CONSERVED, Scope { drained: false, ..scope() })
        .holds("backlog", unacked())
        .holds("kafka-group-without-an-offset", in_log().and(stands(Cursor::Absent)))
        .holds("effect-with-its-ack-outstanding", unacked().and(first_effect()))
        .holds("rejection-with-its-ack-outstanding", unacked().and(rejected(1)))
        .holds("letter-with-the-ack-of-its-source-outstanding", unacked().all(dead_letter("0@0")))
        .holds("redriven-copy-is-backlog", {
            let copies = log(TopicRole::Source, &[(1, "0@0"), (1, "0@1")]);
            let history = Story::new().all([planned(1), confirmed(1, "0@0")]).all(copies);
            history.and(reads_done()).and(stands(committed(1)))
        })
        .holds("effect-with-the-ack-of-its-letter-outstanding", {
            acked().and(first_effect()).all(dead_letter("0@0"))
        })
        .violated("lost", &[1], acked())
        .violated("doubled", &[1], unacked().all(duplicate_effects()))
        .violated("quarantined-and-dead", &[1], {
            acked().and(quarantined_conflict()).all(dead_letter("0@0"))
        })
        .indeterminate("nothing-planned", Story::new().and(reads_done()).and(stands(committed(1))))
}

/// A dead letter accounts for its event only until the redriver has acknowledged it.
fn with_redriver() -> Group {
    let scope = Scope { redriver: Some(String::from("redriver")), ..scope() };
    let redriver_at = |cursor| stands_at(DLQ, "redriver", ReadKind::Final, cursor);
    let on_kafka = || acked().all(dead_letter("0@0"));
    let on_pulsar = || trimmed().all(dead_letter("8:0"));
    Group::check("conserved.redriven", CONSERVED, scope)
        .holds("letter-waits-for-the-redriver", on_kafka().and(redriver_at(committed(0))))
        .holds("letter-waits-on-its-subscription", on_pulsar().and(redriver_at(mark((8, -1)))))
        .holds("redriven-and-done", on_kafka().and(redriver_at(committed(1))).and(first_effect()))
        .holds("one-copy-of-two-waits", {
            acked().all(log(DLQ, &[(1, "0@0"), (1, "0@1")])).and(redriver_at(committed(1)))
        })
        .violated("letter-is-behind-the-redriver", &[1], on_kafka().and(redriver_at(committed(1))))
        .violated("letter-was-trimmed", &[1], {
            trimmed().all(log(DLQ, &[])).and(redriver_at(mark((8, 0))))
        })
        .violated("redrivers-subscription-is-gone", &[1], {
            on_pulsar().and(redriver_at(Cursor::Absent))
        })
        .indeterminate("redriver-not-read", on_kafka())
        .indeterminate("letters-not-read", acked().and(redriver_at(committed(1))))
}

/// A second consumer group, `warehouse`, must also account for the event.
fn two_destinations() -> Group {
    let mut scope = scope();
    scope.destinations.insert(String::from("warehouse"));
    let warehouse_at = |offset| {
        acked().and(stands_at(TopicRole::Source, "warehouse", ReadKind::Final, committed(offset)))
    };
    let processed_by_shop = |warehouse_offset| warehouse_at(warehouse_offset).and(first_effect());
    let dead_lettered_by = |writers: [&str; 2]| {
        let dlq_publish = |worker, position| {
            let full_position = format!("letters/{position}");
            call(worker, Operation::DeadLetter, 1, CallOutcome::Ok, Some(&full_position))
        };
        warehouse_at(1)
            .all([dlq_publish(writers[0], "0@0"), dlq_publish(writers[1], "0@1")])
            .all(log(DLQ, &[(1, "0@0"), (1, "0@1")]))
    };
    Group::check("conserved.two-destinations", CONSERVED, scope)
        .holds("an-effect-each", {
            let Event::AuditRow(mut row) = effect(2, "other/1", 1) else { unreachable!() };
            row.destination = String::from("warehouse");
            processed_by_shop(1).and(Event::AuditRow(row))
        })
        .holds("dead-for-the-other", processed_by_shop(1).all(dead_letter("0@0")))
        .holds("backlog-of-the-other", processed_by_shop(0))
        .violated("lost-for-the-other", &[1], processed_by_shop(1))
        .indeterminate("one-letter-for-both", warehouse_at(1).all(dead_letter("0@0")))
        .holds("a-letter-of-each", dead_lettered_by([CONSUMER, "other/1"]))
        .indeterminate("two-letters-of-one-worker", dead_lettered_by([CONSUMER, RESTARTED]))
        .indeterminate("the-other-not-read", acked().and(first_effect()))
}

/// Events 1 and 3 have the same key, and only the newer has an effect.
fn compacted() -> Group {
    let remaining = |messages: &[(u32, &str)]| {
        Story::new()
            .all([planned(1), planned(3)])
            .all([confirmed(1, "0@0"), confirmed(3, "0@1")])
            .all(keyed(log(TopicRole::Source, messages)))
            .all([stands(committed(2)), effect(1, CONSUMER, 3), reads_done()])
    };
    let compaction = || {
        let name = "cleanup.policy of the source topic".to_owned();
        Event::Settings { values: [(name, "compact".to_owned())].into() }
    };
    let older_removed = || remaining(&[(3, "0@1")]);
    Group::check("conserved.compacted", CONSERVED, scope())
        .holds("gone-before-anybody-had-it", older_removed().and(compaction()))
        .violated("somebody-had-it", &[1], {
            older_removed().all([compaction(), received(CONSUMER, 1)])
        })
        .violated("it-is-still-there", &[1], remaining(&[(1, "0@0"), (3, "0@1")]).and(compaction()))
        .violated("the-topic-keeps-all", &[1], older_removed())
        .indeterminate("not-read-to-the-end", older_removed().without(is_settle_step))
}

/// `lost` passes if the expected loss occurred. A share group can finish single records.
fn lost() -> Group {
    let share_group = |below, ranges| {
        let partition = SharePartitionState { partition: 0, below, ranges };
        in_log().and(stands(Cursor::Shared(vec![partition])))
    };
    Group::check("lost", r#"{"lost": {"of": "all"}}"#, scope())
        .holds("behind-the-beginning-of-a-share-group", share_group(1, vec![]))
        .holds("given-up-by-a-share-group", share_group(0, vec![(0, 0)]))
        .holds("acknowledged-without-effect", acked())
        .violated("had-its-effect", &[1], share_group(0, vec![(0, 0)]).and(first_effect()))
        .violated("would-come-again", &[1], share_group(0, vec![(1, 1)]))
        .violated("has-a-letter", &[1], acked().all(dead_letter("0@0")))
        .indeterminate("perhaps-never-published", {
            let history = Story::new().and(planned(1)).all(log(TopicRole::Source, &[]));
            history.and(reads_done()).and(stands(committed(1)))
        })
        .indeterminate("position-not-read", in_log())
}
