//! Cases for `messages` (the copies of an event in a topic), `confirmed` (its producer
//! acknowledgments) and `order`.
//!
//! Kafka keeps acknowledged messages, whereas Pulsar may trim them. The same missing message can
//! therefore be a failure on Kafka and inconclusive on Pulsar.

use ackproof::internals::{
    CallOutcome, Cursor, Event, EvidenceSource, Failpoint, FaultStage, LogEntry, Operation,
    ReadKind, Role, Scope, TopicCounts, TopicRole,
};

use super::{
    CONSUMER, CaseGroup, DLQ, REDRIVER, RESTARTED, is_end_of_read, two_on_kafka, two_on_pulsar,
};
use crate::history_builder::*;

pub fn groups() -> Vec<CaseGroup> {
    vec![
        source_messages(),
        dlq_messages(),
        confirmed_once(),
        confirmed_never(),
        unknown_once(),
        order_by_effect(),
        order_by_delivery(),
    ]
}

/// The final read of the source topic.
fn source_log(messages: &[(u32, &str)]) -> Vec<Event> {
    final_read(TopicRole::Source, messages)
}

fn earlier_source_log(messages: &[(u32, &str)]) -> Vec<Event> {
    topic_read(TopicRole::Source, ReadKind::During, messages)
}

/// The broker's count of messages published to the source topic.
fn messages_in(count: u64) -> Event {
    let Event::TopicCounts(counts) = source_counts(0) else { unreachable!() };
    Event::TopicCounts(TopicCounts { messages_in: Some(count), messages_out: None, ..counts })
}

fn retained(retained: u64, published: u64) -> Event {
    let Event::TopicCounts(counts) = messages_in(published) else { unreachable!() };
    Event::TopicCounts(TopicCounts { retained: Some(retained), ..counts })
}

fn message_without_id(position: &str) -> Event {
    let Event::LogEntry(message) = log_entry(TopicRole::Source, ReadKind::Final, 9, position)
    else {
        unreachable!()
    };
    Event::LogEntry(LogEntry { event: None, ..message })
}

fn read_on_kafka() -> HistoryBuilder {
    two_on_kafka().extend(source_log(&[(1, "0@0"), (2, "0@1")]))
}

/// Both messages were read, and the broker counted `published` messages.
fn read_on_pulsar(published: u64) -> HistoryBuilder {
    two_on_pulsar().extend(source_log(&[(1, "7:0"), (2, "7:1")])).and(messages_in(published))
}

/// Both messages were acknowledged and trimmed before the final read.
fn trimmed() -> HistoryBuilder {
    two_on_pulsar().extend(source_log(&[])).and(final_cursor(mark_delete_at((7, 1))))
}

fn source_messages() -> CaseGroup {
    let spec = r#"{"messages": {"of": "all", "topic": "source", "count": {"exactly": 1}}}"#;
    let deleted_on_kafka = || two_on_kafka().extend(source_log(&[])).and(retained(0, 2));
    let group = CaseGroup::check("messages", spec, default_scope())
        .holds("one-each-where-logs-keep", read_on_kafka())
        .evidence(EvidenceSource::Broker)
        .holds("all-are-retained", read_on_kafka().and(retained(2, 2)))
        .holds("all-are-retained-and-loaded-anew", {
            read_on_kafka().and(admin_action("unload")).and(retained(2, 2))
        })
        .holds("deleted-and-counted", deleted_on_kafka().and(final_cursor(committed(2))))
        .indeterminate("deleted-and-position-unread", deleted_on_kafka())
        .holds("the-same-in-two-reads", {
            read_on_kafka().extend(earlier_source_log(&[(1, "0@0"), (2, "0@1")]))
        })
        .holds("trimmed-and-counted", trimmed().and(messages_in(2)))
        .evidence(EvidenceSource::Broker)
        .holds("read-and-counted", read_on_pulsar(2))
        .holds("one-read-and-one-trimmed", {
            let history = two_on_pulsar().extend(source_log(&[(2, "7:1")]));
            history.and(final_cursor(mark_delete_at((7, 1)))).and(messages_in(2))
        })
        .holds("two-of-one-batch", {
            let history =
                HistoryBuilder::new().extend([planned(1), planned(2), confirmed(1, "7:0:0")]);
            history.extend(source_log(&[(1, "7:0:0"), (2, "7:0:1")])).and(messages_in(2))
        })
        .holds("faults-of-workers-load-no-topic-anew", {
            let proof = String::from("T (stopped)");
            let frozen = FaultStage::Frozen { process: process(CONSUMER), proof, stopped: true };
            let cut = FaultStage::Cut { connections: 1, lasted_ms: 5 };
            let slowed = FaultStage::Slowed { connections: 1, bytes: 9, lasted_ms: 5 };
            read_on_pulsar(2)
                .and(triggered("kill", CONSUMER, Failpoint::BeforeAck, 1))
                .and(killed("kill", CONSUMER))
                .and(held("stall", CONSUMER, 5))
                .extend([fault_step("freeze", frozen), healed("freeze")])
                .extend([
                    fault_step("cut", cut),
                    healed("cut"),
                    fault_step("slow", slowed),
                    healed("slow"),
                ])
        })
        .holds("nobody-subscribes-any-more", {
            two_on_pulsar()
                .extend(source_log(&[]))
                .and(final_cursor(Cursor::Absent))
                .and(messages_in(2))
        })
        .holds("unknown-and-not-there", {
            let history =
                HistoryBuilder::new().extend([planned(1), planned(2), confirmed(1, "0@0")]);
            history
                .and(publish_result(2, CallOutcome::Unknown, None))
                .extend(source_log(&[(1, "0@0")]))
        });
    add_uncertain_counts(add_wrong_counts(group))
}

fn add_wrong_counts(group: CaseGroup) -> CaseGroup {
    group
        .violated("twice-in-the-log", &[2], {
            two_on_kafka().extend(source_log(&[(1, "0@0"), (2, "0@1"), (2, "0@2")]))
        })
        .violated("twice-and-trimmed-between-two-reads", &[1], {
            let history = two_on_pulsar().extend(earlier_source_log(&[(1, "7:0")]));
            history.extend(source_log(&[(1, "7:3"), (2, "7:1")])).and(messages_in(3))
        })
        .violated("twice-is-twice-whatever-was-trimmed", &[1], {
            two_on_pulsar().extend(source_log(&[(1, "7:0"), (1, "7:2"), (2, "7:1")]))
        })
        .violated("confirmed-and-not-there-where-logs-keep", &[2], {
            two_on_kafka().extend(source_log(&[(1, "0@0")]))
        })
        .violated("no-copy-left-by-the-count", &[2], {
            let history =
                HistoryBuilder::new().extend([planned(1), planned(2), confirmed(1, "7:0")]);
            history
                .extend(source_log(&[(1, "7:0")]))
                .extend([messages_in(1), effect(1, CONSUMER, 2)])
        })
        .violated("nobody-planned-it", &[7], {
            two_on_kafka().extend(source_log(&[(1, "0@0"), (2, "0@1"), (7, "0@2")]))
        })
}

fn add_uncertain_counts(group: CaseGroup) -> CaseGroup {
    group
        .indeterminate("perhaps-trimmed", trimmed())
        .indeterminate("counted-more-than-is-known", read_on_pulsar(3))
        .indeterminate("counted-fewer-than-were-read", read_on_pulsar(1))
        .indeterminate("loaded-anew-by-a-fault", {
            trimmed().and(messages_in(2)).and(admin_action("unload"))
        })
        .indeterminate("something-was-created-meanwhile", {
            trimmed().and(messages_in(2)).and(healed("no-topic"))
        })
        .indeterminate("confirmed-though-the-subscription-would-have-kept-it", {
            let history = two_on_pulsar().extend(source_log(&[(1, "7:0")]));
            history.and(final_cursor(mark_delete_at((7, 0)))).and(messages_in(2))
        })
        .indeterminate("a-message-without-an-id", read_on_kafka().and(message_without_id("0@2")))
        .indeterminate("one-without-an-id-and-all-are-counted", {
            read_on_pulsar(3).and(message_without_id("7:2"))
        })
        .indeterminate("one-without-an-id-and-more-came-in", {
            read_on_pulsar(5).and(message_without_id("7:2"))
        })
        .indeterminate("an-unknown-result-is-no-trimmed-message", {
            HistoryBuilder::new()
                .extend([planned(1), planned(2), confirmed(1, "7:0")])
                .and(publish_result(2, CallOutcome::Unknown, Some("orders/7:1")))
                .extend(source_log(&[(1, "7:0")]))
                .extend([messages_in(2), effect(1, CONSUMER, 2)])
        })
        .indeterminate("deleted-where-logs-keep", {
            two_on_kafka().extend(source_log(&[])).and(retained(0, 3))
        })
        .indeterminate("not-read-to-its-end", read_on_kafka().without(is_end_of_read))
        .indeterminate("nothing-published", {
            let history = HistoryBuilder::new().and(planned(1)).and(publish_result(
                1,
                CallOutcome::Unknown,
                None,
            ));
            history.extend(source_log(&[]))
        })
}

fn dlq_messages() -> CaseGroup {
    let spec = r#"{"messages": {"of": "poison", "topic": "dead_letter", "count": {"exactly": 1}}}"#;
    let with_redriver = Scope { redriver: Some(String::from("redriver")), ..default_scope() };
    let published = || {
        HistoryBuilder::new().extend([
            planned(1),
            poison(2),
            confirmed(1, "7:0"),
            confirmed(2, "7:1"),
        ])
    };
    let dead_lettered = || {
        let position = Some("letters/8:0");
        published().and(call_result(CONSUMER, Operation::DeadLetter, 2, CallOutcome::Ok, position))
    };
    let empty_dlq = || dead_lettered().extend(final_read(DLQ, &[]));
    let counted = |count| dlq_counts(ReadKind::Final, count, &["redriver"]);
    let redriver_at =
        |last_entry| cursor_read(DLQ, "redriver", ReadKind::Final, mark_delete_at((8, last_entry)));
    CaseGroup::check("messages.letters", spec, with_redriver)
        .holds("one", dead_lettered().extend(final_read(DLQ, &[(2, "8:0")])).and(counted(1)))
        .holds("trimmed-behind-the-redriver", empty_dlq().and(redriver_at(0)).and(counted(1)))
        .evidence(EvidenceSource::Broker)
        .violated("two", &[2], {
            dead_lettered().extend(final_read(DLQ, &[(2, "8:0"), (2, "8:1")])).and(counted(2))
        })
        .violated("one-and-an-aborted-one", &[2], {
            let aborted_copy = aborted(log_entry(DLQ, ReadKind::Final, 2, "8:1"));
            dead_lettered().extend(final_read(DLQ, &[(2, "8:0")])).and(aborted_copy).and(counted(2))
        })
        .violated("counted-and-another-event-is-there", &[2], {
            published().extend(final_read(DLQ, &[(1, "8:0")])).and(counted(1))
        })
        .indeterminate("trimmed-and-not-counted", empty_dlq().and(redriver_at(0)))
        .indeterminate("claimed-and-not-passed-by-the-redriver", {
            empty_dlq().and(redriver_at(-1)).and(counted(1))
        })
        .indeterminate(
            "only-the-source-was-read",
            dead_lettered().extend(source_log(&[(2, "7:1")])),
        )
        .indeterminate("no-poison", {
            HistoryBuilder::new()
                .extend([planned(1), confirmed(1, "7:0")])
                .extend(final_read(DLQ, &[]))
        })
}

fn confirmed_once() -> CaseGroup {
    let spec = r#"{"confirmed": {"of": "all", "count": {"exactly": 1}}}"#;
    let first_confirmed =
        || HistoryBuilder::new().extend([planned(1), planned(2), confirmed(1, "0@0")]);
    let second_with = |outcome| first_confirmed().and(publish_result(2, outcome, None));
    let read_back = || source_log(&[(1, "0@0"), (2, "0@1")]);
    CaseGroup::check("confirmed", spec, default_scope())
        .holds("each-and-read-back", two_on_kafka().extend(read_back()))
        .evidence(EvidenceSource::Broker)
        .holds("each-by-the-producers-word", two_on_kafka())
        .evidence(EvidenceSource::Claimed)
        .holds("one-of-them-read-back", two_on_kafka().extend(source_log(&[(1, "0@0")])))
        .evidence(EvidenceSource::Claimed)
        .holds("another-event-is-at-that-place", {
            two_on_kafka().extend(source_log(&[(1, "0@0"), (1, "0@1")]))
        })
        .evidence(EvidenceSource::Claimed)
        .holds("the-same-place-reported-twice", {
            two_on_kafka().and(confirmed(2, "0@1")).extend(read_back())
        })
        .evidence(EvidenceSource::Broker)
        .holds("without-a-place", second_with(CallOutcome::Ok).extend(read_back()))
        .evidence(EvidenceSource::Claimed)
        .violated("one-refused", &[2], second_with(CallOutcome::Error).extend(read_back()))
        .evidence(EvidenceSource::Claimed)
        .violated("one-never-reported", &[2], first_confirmed())
        .violated("at-two-places", &[2], two_on_kafka().and(confirmed(2, "0@2")))
        .violated("twice-without-a-place", &[2], {
            second_with(CallOutcome::Ok).and(publish_result(2, CallOutcome::Ok, None))
        })
        .violated("refused-beside-an-unknown-one", &[2], {
            HistoryBuilder::new()
                .extend([planned(1), planned(2)])
                .and(publish_result(1, CallOutcome::Unknown, None))
                .and(publish_result(2, CallOutcome::Error, None))
        })
        .indeterminate("unknown", second_with(CallOutcome::Unknown))
        .indeterminate("confirmed-and-unknown", {
            two_on_kafka().and(publish_result(2, CallOutcome::Unknown, None))
        })
        .indeterminate("other-calls-only", {
            let ack = call_result(CONSUMER, Operation::Ack, 1, CallOutcome::Ok, None);
            HistoryBuilder::new().extend([planned(1), ack])
        })
}

fn confirmed_never() -> CaseGroup {
    let spec = r#"{"confirmed": {"of": "struck", "count": {"at_most": 0}}}"#;
    let crashed = || {
        let history = HistoryBuilder::new().extend([planned(1), planned(2), confirmed(1, "0@0")]);
        history.and(triggered("kill", "producer/1", Failpoint::Received, 2))
    };
    CaseGroup::check("confirmed.never", spec, default_scope())
        .holds("no-report-of-it", crashed())
        .evidence(EvidenceSource::Claimed)
        .holds("refused", crashed().and(publish_result(2, CallOutcome::Error, None)))
        .violated(
            "counted-as-published",
            &[2],
            crashed().and(publish_result(2, CallOutcome::Ok, None)),
        )
        .indeterminate("unknown", crashed().and(publish_result(2, CallOutcome::Unknown, None)))
        .indeterminate("nothing-struck", two_on_kafka())
}

fn unknown_once() -> CaseGroup {
    let spec = r#"{"confirmed": {"of": "all", "count": {"at_least": 1},
                   "unknown": {"exactly": 1}}}"#;
    let resent = || HistoryBuilder::new().extend([planned(1), confirmed(1, "0@1")]);
    let unknown = || publish_result(1, CallOutcome::Unknown, None);
    CaseGroup::check("confirmed.unknown", spec, default_scope())
        .holds("and-confirmed-when-sent-again", resent().and(unknown()))
        .violated(
            "said-to-have-failed",
            &[1],
            resent().and(publish_result(1, CallOutcome::Error, None)),
        )
        .violated("confirmed-twice", &[1], resent().and(confirmed(1, "0@0")))
        .violated("unknown-twice", &[1], resent().and(unknown()).and(unknown()))
        .indeterminate("never-confirmed", HistoryBuilder::new().and(planned(1)).and(unknown()))
}

/// Events 1 and 3 share a key, and so do 2 and 4.
fn four_planned() -> HistoryBuilder {
    HistoryBuilder::new().extend([planned(1), planned(2), planned(3), planned(4)])
}

fn order_by_effect() -> CaseGroup {
    let effects = |ordinals: &[u32]| {
        let rows = ordinals.iter().enumerate().map(|(seq, n)| effect(seq as i64, CONSUMER, *n));
        four_planned().extend(rows).and(reads_done())
    };
    let in_order_then = |last_row: Event| {
        let rows = [effect(1, CONSUMER, 1), effect(2, CONSUMER, 3), last_row];
        four_planned().extend(rows).and(reads_done())
    };
    CaseGroup::check("order", r#"{"order": {"by": "effect"}}"#, default_scope())
        .holds("as-published", effects(&[1, 2, 3, 4]))
        .evidence(EvidenceSource::Database)
        .holds("keys-do-not-wait-for-each-other", effects(&[2, 4, 1, 3]))
        .holds("one-left-out", effects(&[1, 4, 3]))
        .holds("recorded-in-another-order-than-made", {
            four_planned()
                .extend([effect(2, CONSUMER, 3), effect(1, CONSUMER, 1)])
                .and(reads_done())
        })
        .holds("doubled-before-the-next", effects(&[1, 1, 3]))
        .holds("corrected-in-its-own-transaction", {
            in_order_then(audit_row(3, "UPDATE", 1, CONSUMER, 1))
        })
        .holds("another-destination-is-another-story", {
            let Event::AuditRow(mut row) = effect(3, CONSUMER, 1) else { unreachable!() };
            row.destination = String::from("search");
            in_order_then(Event::AuditRow(row))
        })
        .violated("the-older-one-last", &[1], effects(&[3, 1, 2, 4]))
        .violated("all-older-ones", &[1, 3], {
            let rows = [effect(1, CONSUMER, 5), effect(2, CONSUMER, 1), effect(3, CONSUMER, 3)];
            four_planned().and(planned(5)).extend(rows).and(reads_done())
        })
        .violated("last-write-wins", &[1], in_order_then(audit_row(3, "UPDATE", 9, RESTARTED, 1)))
        .violated("doubled-after-the-next", &[2], effects(&[2, 4, 2]))
        .indeterminate("one-event-of-each-key", effects(&[1, 4]))
        .indeterminate("one-event-twice", effects(&[1, 1]))
        .indeterminate("nobody-planned-them", effects(&[9, 7]))
        .indeterminate("trail-not-read", {
            four_planned().extend([effect(1, CONSUMER, 3), effect(2, CONSUMER, 1)])
        })
        .indeterminate("claims-are-no-effects", {
            four_planned().extend([received(CONSUMER, 3), received(CONSUMER, 1)]).and(reads_done())
        })
}

fn order_by_delivery() -> CaseGroup {
    let deliveries =
        |ordinals: &[u32]| four_planned().extend(ordinals.iter().map(|n| received(CONSUMER, *n)));
    CaseGroup::check("order.delivery", r#"{"order": {"by": "delivery"}}"#, default_scope())
        .holds("as-published", deliveries(&[1, 2, 3, 4]))
        .evidence(EvidenceSource::Claimed)
        .holds("redelivered-later", deliveries(&[1, 3, 1]))
        .holds("letters-are-no-handings-over", {
            let from_dlq = [started(REDRIVER, Role::Redriver), received(REDRIVER, 3)];
            four_planned().extend(from_dlq).extend([received(CONSUMER, 1), received(CONSUMER, 3)])
        })
        .violated("the-older-one-last", &[2], deliveries(&[4, 2, 1]))
        .violated("by-two-processes", &[1], {
            four_planned().extend([received(RESTARTED, 3), received(CONSUMER, 1)])
        })
        .indeterminate("one-event-of-each-key", deliveries(&[2, 1]))
        .indeterminate("effects-are-no-handings-over", {
            four_planned()
                .extend([effect(1, CONSUMER, 3), effect(2, CONSUMER, 1)])
                .and(reads_done())
        })
}
