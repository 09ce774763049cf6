//! Test cases for the checks `conserved` and `lost`, which judge each event's final state (its
//! disposition): an effect, a dead letter, backlog and so on. An event that can still be
//! redelivered is not lost.
//!
//! A message's position is `partition@offset` on Kafka and `ledger:entry` on Pulsar.

use ackproof::internals::{
    CallOutcome, Cursor, Event, Operation, ReadKind, Scope, SharePartitionState, TopicRole,
};

use super::{CONSUMER, CaseGroup, DLQ, RESTARTED, is_end_of_read, is_settle_step};
use crate::history_builder::*;

const CONSERVED: &str = r#"{"conserved": {}}"#;

pub fn groups() -> Vec<CaseGroup> {
    vec![
        drained(),
        not_drained(),
        with_redriver(),
        with_trim(),
        two_destinations(),
        compacted(),
        lost(),
    ]
}

/// Event 1 was published to Kafka and is in the log. The group's offset has not been read yet.
fn in_log() -> HistoryBuilder {
    HistoryBuilder::new()
        .extend([planned(1), confirmed(1, "0@0")])
        .extend(final_read(TopicRole::Source, &[(1, "0@0")]))
        .and(reads_done())
}

fn acked() -> HistoryBuilder {
    in_log().and(final_cursor(committed(1)))
}

fn unacked() -> HistoryBuilder {
    in_log().and(final_cursor(committed(0)))
}

/// Event 1 was published to Pulsar, acknowledged, and then deleted (trimmed) by the broker.
fn trimmed() -> HistoryBuilder {
    HistoryBuilder::new()
        .extend([planned(1), confirmed(1, "7:0")])
        .extend(final_read(TopicRole::Source, &[]))
        .and(final_cursor(mark_delete_at((7, 0))))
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
    final_read(DLQ, &[(1, position)])
}

fn quarantine_row(fingerprint: &str) -> Event {
    let fingerprint = fingerprint.to_owned();
    Event::QuarantineRow { event: event_id(1), destination: DESTINATION.to_owned(), fingerprint }
}

/// The consumer quarantined a message with the id of event 1 and a different payload.
fn quarantined_conflict() -> Event {
    quarantine_row("f")
}

fn is_call_result(event: &Event) -> bool {
    matches!(event, Event::ClaimResult(_))
}

fn drained() -> CaseGroup {
    let processed = || acked().and(first_effect());
    let group = CaseGroup::check("conserved", CONSERVED, default_scope())
        .holds("effect", processed())
        .holds("dead-letter-that-nobody-has-read", acked().extend(dead_letter("0@0")))
        .holds("dead-letter-with-a-subscription", {
            trimmed().extend(dead_letter("8:0")).and(dlq_counts(ReadKind::Final, 1, &["somebody"]))
        })
        .holds("rejected", acked().and(rejected(1)))
        .violated("effect-and-rejected", &[1], processed().and(rejected(1)))
        .holds("quarantined", acked().and(quarantine_row("payload-1")))
        .violated("a-conflicting-copy-alone", &[1], acked().and(quarantined_conflict()))
        .holds("first-effect-and-a-conflicting-copy", processed().and(quarantined_conflict()))
        .holds("first-effect-and-the-letter-of-a-conflicting-copy", {
            processed().and(quarantine_row("payload-1")).extend(dead_letter("0@0"))
        })
        .violated("first-effect-and-a-letter-beside-a-conflicting-copy", &[1], {
            processed().and(quarantined_conflict()).extend(dead_letter("0@0"))
        })
        .holds("unknown-publication-may-exist", {
            processed().and(planned(2)).and(publish_result(2, CallOutcome::Unknown, None))
        })
        .holds("unknown-publication-seen-once", acked().without(is_call_result).and(first_effect()))
        .violated("acknowledged-without-effect", &[1], acked())
        .violated("acknowledged-and-trimmed-without-effect", &[1], trimmed())
        .violated("neither-on-the-dead-letter-topic", &[1], acked().extend(final_read(DLQ, &[])))
        .violated("letter-that-nobody-subscribes-to", &[1], {
            trimmed().extend(dead_letter("8:0")).and(dlq_counts(ReadKind::Final, 1, &[]))
        })
        .violated("doubled", &[1], acked().extend(duplicate_effects()))
        .violated(
            "effect-taken-back",
            &[1],
            processed().and(audit_row(2, "DELETE", 2, CONSUMER, 1)),
        )
        .violated("updated-and-never-inserted", &[1], {
            acked().and(audit_row(1, "UPDATE", 1, CONSUMER, 1))
        })
        .violated("effect-and-backlog", &[1], unacked().and(first_effect()))
        .violated("effect-and-dead-letter", &[1], processed().extend(dead_letter("0@0")))
        .violated("found-and-lost", &[1], acked().without(is_call_result))
        .violated("unacknowledged-and-gone-from-the-log", &[1], {
            let history = HistoryBuilder::new().extend([planned(1), confirmed(1, "7:0")]);
            history
                .extend(final_read(TopicRole::Source, &[]))
                .and(reads_done())
                .and(final_cursor(mark_delete_at((6, 0))))
        })
        .violated("subscription-is-gone", &[1], {
            let history =
                HistoryBuilder::new().extend([planned(1), confirmed(1, "7:0")]).and(reads_done());
            history
                .extend(final_read(TopicRole::Source, &[(1, "7:0")]))
                .and(final_cursor(Cursor::Absent))
        });
    add_incomplete_evidence(group)
}

fn add_incomplete_evidence(group: CaseGroup) -> CaseGroup {
    group
        .indeterminate("dead-letter-topic-not-read", {
            acked().and(call_result(CONSUMER, Operation::DeadLetter, 1, CallOutcome::Ok, None))
        })
        .indeterminate("dead-letter-topic-read-in-part", {
            acked().and(dlq_counts(ReadKind::Final, 1, &[]))
        })
        .indeterminate("dead-letter-seen-and-the-topic-not-read-to-its-end", {
            acked().and(log_entry(DLQ, ReadKind::Final, 1, "0@0"))
        })
        .indeterminate("dead-letter-topic-read-at-another-time", {
            acked().extend(topic_read(DLQ, ReadKind::During, &[]))
        })
        .indeterminate("somebody-stands-on-the-dead-letter-topic", {
            acked().and(cursor_read(DLQ, "it", ReadKind::Final, committed(0)))
        })
        .indeterminate("final-reads-not-done", acked().without(is_settle_step))
        .indeterminate("source-not-read-to-its-end", acked().without(is_end_of_read))
        .indeterminate("position-not-read", in_log().and(first_effect()))
        .indeterminate("nothing-but-unknown", {
            let history = HistoryBuilder::new().and(planned(1)).and(publish_result(
                1,
                CallOutcome::Unknown,
                None,
            ));
            history
                .extend(final_read(TopicRole::Source, &[]))
                .and(reads_done())
                .and(final_cursor(committed(1)))
        })
}

/// The scenario may end with a backlog.
fn not_drained() -> CaseGroup {
    CaseGroup::check(
        "conserved.not-drained",
        CONSERVED,
        Scope { drained: false, ..default_scope() },
    )
    .holds("backlog", unacked())
    .holds("kafka-group-without-an-offset", in_log().and(final_cursor(Cursor::Absent)))
    .holds("effect-with-its-ack-outstanding", unacked().and(first_effect()))
    .holds("rejection-with-its-ack-outstanding", unacked().and(rejected(1)))
    .holds("letter-with-the-ack-of-its-source-outstanding", unacked().extend(dead_letter("0@0")))
    .holds("redriven-copy-is-backlog", {
        let copies = final_read(TopicRole::Source, &[(1, "0@0"), (1, "0@1")]);
        let history =
            HistoryBuilder::new().extend([planned(1), confirmed(1, "0@0")]).extend(copies);
        history.and(reads_done()).and(final_cursor(committed(1)))
    })
    .holds("effect-with-the-ack-of-its-letter-outstanding", {
        acked().and(first_effect()).extend(dead_letter("0@0"))
    })
    .violated("lost", &[1], acked())
    .violated("doubled", &[1], unacked().extend(duplicate_effects()))
    .violated("quarantined-and-dead", &[1], {
        acked().and(quarantined_conflict()).extend(dead_letter("0@0"))
    })
    .indeterminate(
        "nothing-planned",
        HistoryBuilder::new().and(reads_done()).and(final_cursor(committed(1))),
    )
}

/// A dead letter accounts for its event only until the redriver has acknowledged it.
fn with_redriver() -> CaseGroup {
    let scope = Scope { redriver: Some(String::from("redriver")), ..default_scope() };
    let redriver_at = |cursor| cursor_read(DLQ, "redriver", ReadKind::Final, cursor);
    let on_kafka = || acked().extend(dead_letter("0@0"));
    let on_pulsar = || trimmed().extend(dead_letter("8:0"));
    CaseGroup::check("conserved.redriven", CONSERVED, scope)
        .holds("letter-waits-for-the-redriver", on_kafka().and(redriver_at(committed(0))))
        .holds(
            "letter-waits-on-its-subscription",
            on_pulsar().and(redriver_at(mark_delete_at((8, -1)))),
        )
        .holds("redriven-and-done", on_kafka().and(redriver_at(committed(1))).and(first_effect()))
        .holds("one-copy-of-two-waits", {
            acked()
                .extend(final_read(DLQ, &[(1, "0@0"), (1, "0@1")]))
                .and(redriver_at(committed(1)))
        })
        .violated("letter-is-behind-the-redriver", &[1], on_kafka().and(redriver_at(committed(1))))
        .violated("letter-was-trimmed", &[1], {
            trimmed().extend(final_read(DLQ, &[])).and(redriver_at(mark_delete_at((8, 0))))
        })
        .violated("redrivers-subscription-is-gone", &[1], {
            on_pulsar().and(redriver_at(Cursor::Absent))
        })
        .indeterminate("redriver-not-read", on_kafka())
        .indeterminate("letters-not-read", acked().and(redriver_at(committed(1))))
}

/// A DLQ without a subscription retains a dead letter only if that has survived a trim.
fn with_trim() -> CaseGroup {
    let trim = r#"{"admin": {"id": "trim", "action": "unload_and_trim", "topic": "dead_letter",
        "after": "rest"}}"#;
    let scope = Scope { faults: vec![serde_json::from_str(trim).unwrap()], ..default_scope() };
    let counted = || trimmed().and(dlq_counts(ReadKind::During, 1, &[]));
    CaseGroup::check("conserved.trimmed", CONSERVED, scope)
        .holds("letter-survived", counted().and(admin_action("trim")).extend(dead_letter("8:0")))
        .violated("letter-is-gone", &[1], {
            counted().and(admin_action("trim")).extend(final_read(DLQ, &[]))
        })
        .violated("trim-never-ran", &[1], counted().extend(dead_letter("8:0")))
        .indeterminate("letters-not-read", counted().and(admin_action("trim")))
}

/// A second consumer group, `warehouse`, must also account for the event.
fn two_destinations() -> CaseGroup {
    let mut scope = default_scope();
    scope.destinations.insert(String::from("warehouse"));
    let warehouse_at = |offset| {
        acked().and(cursor_read(TopicRole::Source, "warehouse", ReadKind::Final, committed(offset)))
    };
    let processed_by_shop = |warehouse_offset| warehouse_at(warehouse_offset).and(first_effect());
    let dead_lettered_by = |writers: [&str; 2]| {
        let dlq_publish = |worker, position| {
            let full_position = format!("letters/{position}");
            call_result(worker, Operation::DeadLetter, 1, CallOutcome::Ok, Some(&full_position))
        };
        warehouse_at(1)
            .extend([dlq_publish(writers[0], "0@0"), dlq_publish(writers[1], "0@1")])
            .extend(final_read(DLQ, &[(1, "0@0"), (1, "0@1")]))
    };
    CaseGroup::check("conserved.two-destinations", CONSERVED, scope)
        .holds("an-effect-each", {
            let Event::AuditRow(mut row) = effect(2, "other/1", 1) else { unreachable!() };
            row.destination = String::from("warehouse");
            processed_by_shop(1).and(Event::AuditRow(row))
        })
        .holds("dead-for-the-other", processed_by_shop(1).extend(dead_letter("0@0")))
        .holds("backlog-of-the-other", processed_by_shop(0))
        .violated("lost-for-the-other", &[1], processed_by_shop(1))
        .indeterminate("one-letter-for-both", warehouse_at(1).extend(dead_letter("0@0")))
        .holds("a-letter-of-each", dead_lettered_by([CONSUMER, "other/1"]))
        .indeterminate("two-letters-of-one-worker", dead_lettered_by([CONSUMER, RESTARTED]))
        .indeterminate("the-other-not-read", acked().and(first_effect()))
}

/// Events 1 and 3 have the same key, and only the newer has an effect.
fn compacted() -> CaseGroup {
    let remaining = |messages: &[(u32, &str)]| {
        HistoryBuilder::new()
            .extend([planned(1), planned(3)])
            .extend([confirmed(1, "0@0"), confirmed(3, "0@1")])
            .extend(with_keys(final_read(TopicRole::Source, messages)))
            .extend([final_cursor(committed(2)), effect(1, CONSUMER, 3), reads_done()])
    };
    let compaction = || {
        let name = "cleanup.policy of the source topic".to_owned();
        Event::Settings { values: [(name, "compact".to_owned())].into() }
    };
    let older_removed = || remaining(&[(3, "0@1")]);
    CaseGroup::check("conserved.compacted", CONSERVED, default_scope())
        .holds("gone-before-anybody-had-it", older_removed().and(compaction()))
        .violated("somebody-had-it", &[1], {
            older_removed().extend([compaction(), received(CONSUMER, 1)])
        })
        .violated("it-is-still-there", &[1], remaining(&[(1, "0@0"), (3, "0@1")]).and(compaction()))
        .violated("the-topic-keeps-all", &[1], older_removed())
        .indeterminate("not-read-to-the-end", older_removed().without(is_settle_step))
}

/// `lost` passes if the expected loss occurred. A share group can finish single records.
fn lost() -> CaseGroup {
    let share_group = |below, ranges| {
        let partition = SharePartitionState { partition: 0, below, ranges };
        in_log().and(final_cursor(Cursor::Shared(vec![partition])))
    };
    CaseGroup::check("lost", r#"{"lost": {"of": "all"}}"#, default_scope())
        .holds("behind-the-beginning-of-a-share-group", share_group(1, vec![]))
        .holds("given-up-by-a-share-group", share_group(0, vec![(0, 0)]))
        .holds("acknowledged-without-effect", acked())
        .violated("had-its-effect", &[1], share_group(0, vec![(0, 0)]).and(first_effect()))
        .violated("would-come-again", &[1], share_group(0, vec![(1, 1)]))
        .violated("has-a-letter", &[1], acked().extend(dead_letter("0@0")))
        .indeterminate("perhaps-never-published", {
            let history =
                HistoryBuilder::new().and(planned(1)).extend(final_read(TopicRole::Source, &[]));
            history.and(reads_done()).and(final_cursor(committed(1)))
        })
        .indeterminate("position-not-read", in_log())
}
