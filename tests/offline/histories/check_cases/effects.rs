//! Cases for the checks that count per event: `effects`, `deliveries` and `drained`.

use ackproof::internals::{
    CallOutcome, Cursor, Event, EvidenceSource, Failpoint, FaultStage, FindingResult, LogEntry,
    ProbeTiming, ReadKind, Role, SettleStep, SharePartitionState, TopicRole,
};

use super::{CONSUMER, CaseGroup, REDRIVER, RESTARTED, two_on_kafka};
use crate::history_builder::*;

pub fn groups() -> Vec<CaseGroup> {
    vec![
        effects(),
        effects_at_most(),
        deliveries(),
        unreported_deliveries(),
        deliveries_exactly(),
        retries(
            "deliveries.retries-at-least",
            r#"{"deliveries": {"of": "all", "count": {"at_least": 3}}}"#,
        ),
        retries(
            "deliveries.retries-exactly",
            r#"{"deliveries": {"of": "all", "count": {"exactly": 3}}}"#,
        ),
        deliveries_at_most(),
        drained(),
    ]
}

fn effects() -> CaseGroup {
    let one_each = || two_on_kafka().extend([effect(1, CONSUMER, 1), effect(2, CONSUMER, 2)]);
    let with_extra_row = |extra_row: Event| one_each().and(extra_row).and(reads_done());
    let second_unknown = || {
        HistoryBuilder::new()
            .extend([planned(1), planned(2), confirmed(1, "0@0")])
            .and(publish_result(2, CallOutcome::Unknown, None))
            .extend([effect(1, CONSUMER, 1), reads_done()])
    };
    let unconfirmed = |outcome| {
        HistoryBuilder::new()
            .and(planned(1))
            .and(publish_result(1, outcome, None))
            .and(reads_done())
    };
    CaseGroup::check(
        "effects",
        r#"{"effects": {"of": "all", "count": {"exactly": 1}}}"#,
        default_scope(),
    )
    .holds("one-each", one_each().and(reads_done()))
    .evidence(EvidenceSource::Database)
    .holds("corrected-in-its-own-transaction", {
        with_extra_row(audit_row(3, "UPDATE", 2, CONSUMER, 2))
    })
    .holds("unknown-publication-without-effect", second_unknown())
    .violated("second-by-another-process", &[1], with_extra_row(effect(3, RESTARTED, 1)))
    .violated("overwritten-by-another-transaction", &[2], {
        with_extra_row(audit_row(3, "UPDATE", 9, RESTARTED, 2))
    })
    .violated("taken-back", &[2], with_extra_row(audit_row(3, "DELETE", 9, RESTARTED, 2)))
    .violated("none", &[2], two_on_kafka().and(effect(1, CONSUMER, 1)).and(reads_done()))
    .violated("found-in-the-log-without-effect", &[2], {
        second_unknown().and(log_entry(TopicRole::Source, ReadKind::Final, 2, "0@1"))
    })
    .violated("unknown-publication-doubled", &[2], {
        second_unknown().extend([effect(2, CONSUMER, 2), effect(3, RESTARTED, 2)])
    })
    .violated("nobody-planned-it", &[7], with_extra_row(effect(3, CONSUMER, 7)))
    .violated("worker-says-so-and-the-trail-does-not", &[1, 2], {
        let reported = |n| failpoint_hit(CONSUMER, Failpoint::EffectCommitted, n);
        two_on_kafka().extend([reported(1), reported(2)]).and(reads_done())
    })
    .indeterminate("trail-not-read", one_each())
    .indeterminate("trail-read-in-vain", {
        one_each().and(settle_result(SettleStep::FinalReads, false))
    })
    .indeterminate("only-another-read", {
        one_each().edit(|event| {
            if let Event::AuditRow(row) = event {
                row.why = ReadKind::During;
            }
        })
    })
    .indeterminate("nothing-published", unconfirmed(CallOutcome::Unknown))
    .violated("publish-refused", &[1], unconfirmed(CallOutcome::Error))
}

fn effects_at_most() -> CaseGroup {
    let spec = r#"{"effects": {"of": "struck", "count": {"at_most": 0}}}"#;
    let crashed = || two_on_kafka().and(triggered("kill", CONSUMER, Failpoint::BeforeEffect, 2));
    let with_effect_of = |n| crashed().and(effect(1, CONSUMER, n)).and(reads_done());
    CaseGroup::check("effects.struck-at-most", spec, default_scope())
        .holds("none-of-the-struck", with_effect_of(1))
        .violated("one-of-the-struck", &[2], with_effect_of(2))
        .violated("made-and-taken-back", &[2], {
            let rows = [effect(1, CONSUMER, 2), audit_row(2, "DELETE", 2, CONSUMER, 2)];
            crashed().extend(rows).and(reads_done())
        })
        .indeterminate("nothing-struck", two_on_kafka().and(reads_done()))
}

fn kill_before_ack(worker: &str, ordinal: u32) -> Event {
    triggered("kill", worker, Failpoint::BeforeAck, ordinal)
}

/// Event 1 has one effect, and the broker does or does not have its ACK.
fn kill_probe(when: ProbeTiming, is_acked: bool) -> Event {
    probe("kill", when, 1, 1, is_acked)
}

/// The consumer is paused before it acknowledges event 1.
fn paused() -> HistoryBuilder {
    two_on_kafka().extend([received(CONSUMER, 1), kill_before_ack(CONSUMER, 1)])
}

fn paused_unacked() -> HistoryBuilder {
    paused().and(kill_probe(ProbeTiming::Before, false))
}

fn killed_unacked() -> HistoryBuilder {
    paused_unacked().and(killed("kill", CONSUMER)).and(kill_probe(ProbeTiming::After, false))
}

fn redelivery() -> Event {
    received(RESTARTED, 1)
}

fn deliveries() -> CaseGroup {
    let spec = r#"{"deliveries": {"of": "struck", "count": {"at_least": 2}}}"#;
    let group = CaseGroup::check("deliveries", spec, default_scope())
        .holds("dead-unacked-and-acknowledged-after-all", {
            killed_unacked().and(redelivery()).and(final_cursor(committed(1)))
        })
        .evidence(EvidenceSource::Broker)
        .holds("dead-unacked-and-received-by-the-next", killed_unacked().and(redelivery()))
        .evidence(EvidenceSource::Claimed)
        .holds("held-unacked-and-received-by-another", {
            paused_unacked().and(redelivery()).and(final_cursor(committed(1)))
        })
        .evidence(EvidenceSource::Claimed)
        .holds("the-same-fault-struck-another-event-before", {
            two_on_kafka()
                .extend([received(CONSUMER, 2), kill_before_ack(CONSUMER, 2)])
                .extend([received(RESTARTED, 1), kill_before_ack(RESTARTED, 1)])
                .and(kill_probe(ProbeTiming::Before, false))
                .and(received(CONSUMER, 1))
                .extend([effect(1, CONSUMER, 2), effect(2, RESTARTED, 2)])
        })
        .evidence(EvidenceSource::Claimed)
        .holds("a-wait-in-the-database", {
            let waiter = process(RESTARTED);
            let blocker = process(CONSUMER);
            paused().and(redelivery()).and(Event::Blocked { event: event_id(1), waiter, blocker })
        })
        .evidence(EvidenceSource::Database)
        .holds("effects-by-two-processes", {
            paused().extend([effect(1, CONSUMER, 1), effect(2, RESTARTED, 1)])
        })
        .evidence(EvidenceSource::Database)
        .holds("the-broker-counted-them", paused().and(redelivery()).and(source_counts(2)))
        .evidence(EvidenceSource::Broker)
        .holds("seen-on-the-links-of-a-program", {
            let proxied =
                |worker| Event::Delivered { process: process(worker), event: event_id(1) };
            let history = two_on_kafka().and(proxied(CONSUMER));
            history.and(kill_before_ack(CONSUMER, 1)).and(proxied(RESTARTED))
        })
        .evidence(EvidenceSource::Wire);
    add_missing_or_unproven_redeliveries(group)
}

fn add_missing_or_unproven_redeliveries(group: CaseGroup) -> CaseGroup {
    group
        .violated("once", &[1], paused_unacked())
        .evidence(EvidenceSource::Claimed)
        .violated("acknowledged-before-it-died", &[1], {
            let history = paused_unacked().and(killed("kill", CONSUMER));
            history.and(kill_probe(ProbeTiming::After, true)).and(final_cursor(committed(1)))
        })
        .evidence(EvidenceSource::Claimed)
        .violated("the-redriver-received-a-letter", &[1], {
            paused_unacked().extend([started(RESTARTED, Role::Redriver), received(RESTARTED, 1)])
        })
        .indeterminate("claims-alone", paused().and(redelivery()))
        .indeterminate("twice-in-one-process", paused_unacked().and(received(CONSUMER, 1)))
        .indeterminate("received-before-anybody-looked", {
            paused().and(redelivery()).and(kill_probe(ProbeTiming::Before, false))
        })
        .indeterminate("acknowledged-when-the-runner-looked", {
            paused().and(kill_probe(ProbeTiming::Before, true)).and(redelivery())
        })
        .indeterminate("nobody-looked-before-the-death", {
            let history = paused().and(killed("kill", CONSUMER));
            history.and(kill_probe(ProbeTiming::After, false)).and(redelivery())
        })
        .indeterminate("the-broker-counted-another-number", {
            paused().and(redelivery()).and(source_counts(3))
        })
        .indeterminate("nothing-struck", two_on_kafka().and(received(CONSUMER, 1)))
}

/// A share group that has finished all records before this offset.
fn share_group_at(below: i64) -> Cursor {
    Cursor::Shared(vec![SharePartitionState { partition: 0, below, ranges: Vec::new() }])
}

/// A share group acknowledges single records, so its progress proves a redelivery. A committed
/// offset does not, because it also covers skipped records.
fn unreported_deliveries() -> CaseGroup {
    let spec = r#"{"deliveries": {"of": "struck", "count": {"at_least": 2}}}"#;
    CaseGroup::check("deliveries.unclaimed", spec, default_scope())
        .holds("acknowledged-by-itself", killed_unacked().and(final_cursor(share_group_at(1))))
        .evidence(EvidenceSource::Broker)
        .violated("passed-over", &[1], killed_unacked().and(final_cursor(committed(2))))
}

/// Both kinds of bound accept the same evidence.
fn retries(name: &'static str, spec: &str) -> CaseGroup {
    let delivered = |times| {
        two_on_kafka()
            .extend((0..times).flat_map(|_| [received(CONSUMER, 1), received(CONSUMER, 2)]))
    };
    CaseGroup::check(name, spec, default_scope())
        .holds("self-reported", delivered(3))
        .evidence(EvidenceSource::Claimed)
        .violated("too-few", &[1, 2], delivered(2))
        .indeterminate("after-a-fault", delivered(3).and(kill_before_ack(CONSUMER, 1)))
}

fn once_each() -> HistoryBuilder {
    two_on_kafka().extend([received(CONSUMER, 1), received(CONSUMER, 2)])
}

fn deliveries_exactly() -> CaseGroup {
    let spec = r#"{"deliveries": {"of": "all", "count": {"exactly": 1}}}"#;
    let only_first = || two_on_kafka().and(received(CONSUMER, 1));
    let group = CaseGroup::check("deliveries.exactly", spec, default_scope())
        .holds("once-each", once_each())
        .evidence(EvidenceSource::Claimed)
        .holds("once-each-and-counted", once_each().and(source_counts(2)))
        .evidence(EvidenceSource::Broker)
        .holds("letters-are-no-handings-over", {
            once_each().and(started(REDRIVER, Role::Redriver)).and(received(REDRIVER, 2))
        })
        .holds("one-in-chunks", {
            let chunks =
                final_read(TopicRole::Source, &[(1, "7:0"), (1, "7:1"), (1, "7:2"), (2, "7:3")]);
            once_each().extend(chunks).and(final_cursor(mark_delete_at((7, 3))))
        })
        .holds("one-in-chunks-beside-two-others", {
            let third = [planned(3), confirmed(3, "7:4"), received(CONSUMER, 3)];
            let chunks =
                final_read(TopicRole::Source, &[(1, "7:0"), (1, "7:1"), (2, "7:3"), (3, "7:4")]);
            once_each().extend(third).extend(chunks).and(final_cursor(mark_delete_at((7, 4))))
        })
        .violated("twice", &[2], once_each().and(received(RESTARTED, 2)))
        .violated("a-second-publication-that-nobody-claimed", &[1], {
            let copies = final_read(TopicRole::Source, &[(1, "0@0"), (2, "0@1"), (1, "0@2")]);
            once_each().and(confirmed(1, "0@2")).extend(copies).and(final_cursor(committed(3)))
        });
    add_single_deliveries_with_faults(group)
        .violated("never", &[2], only_first())
        .violated("passed-over-by-the-offset", &[2], only_first().and(final_cursor(committed(2))))
        .indeterminate(
            "given-up-by-a-share-group",
            only_first().and(final_cursor(share_group_at(2))),
        )
        .indeterminate("nothing-published", HistoryBuilder::new().and(planned(1)))
}

/// Event 1 is unacknowledged at a fault and acknowledged at the end. That implies a redelivery
/// only if its first delivery cannot have produced the ACK.
fn add_single_deliveries_with_faults(group: CaseGroup) -> CaseGroup {
    group
        .violated("a-redelivery-that-nobody-claimed", &[1], {
            once_each()
                .and(kill_before_ack(CONSUMER, 1))
                .and(kill_probe(ProbeTiming::Before, false))
                .and(killed("kill", CONSUMER))
                .and(kill_probe(ProbeTiming::After, false))
                .and(final_cursor(committed(2)))
        })
        .holds("an-ack-that-came-after-the-death-of-its-sender", {
            let late_ack = FaultStage::FrameInjected {
                process: process(CONSUMER),
                frame: String::from("Ack"),
                id: None,
                bytes: 9,
                events: vec![event_id(1)],
                passed: 1,
            };
            once_each()
                .and(probe("ack", ProbeTiming::Before, 1, 1, false))
                .extend([killed("ack", CONSUMER), probe("ack", ProbeTiming::After, 1, 1, false)])
                .extend([
                    triggered("ack", CONSUMER, Failpoint::AckReturned, 1),
                    fault_step("ack", late_ack),
                ])
                .and(final_cursor(committed(2)))
        })
        .holds("held-twice-in-one-handing-over", {
            let pause = |fault_id, point| {
                let trigger = triggered(fault_id, CONSUMER, point, 1);
                [trigger, probe(fault_id, ProbeTiming::Before, 1, 0, false)]
            };
            once_each()
                .extend(pause("work", Failpoint::BeforeEffect))
                .extend(pause("ack", Failpoint::BeforeAck))
                .and(final_cursor(committed(2)))
        })
}

fn deliveries_at_most() -> CaseGroup {
    let spec = r#"{"deliveries": {"of": "all", "count": {"at_most": 9}}}"#;
    CaseGroup::check("deliveries.at-most", spec, default_scope())
        .holds("below", once_each())
        .violated("above", &[2], once_each().extend((0..9).map(|_| received(CONSUMER, 2))))
        .indeterminate("nothing-planned", HistoryBuilder::new().and(received(CONSUMER, 1)))
}

fn drained() -> CaseGroup {
    let source_log = |messages: &[(u32, &str)]| final_read(TopicRole::Source, messages);
    let both_in_log = || two_on_kafka().extend(source_log(&[(1, "0@0"), (2, "0@1")]));
    let end_at = |history: HistoryBuilder, offset| {
        history.and(final_cursor(committed(offset))).and(reads_done())
    };
    CaseGroup::check("drained", r#"{"drained": {}}"#, default_scope())
        .holds("all-acknowledged", end_at(both_in_log(), 2))
        .evidence(EvidenceSource::Broker)
        .holds("acknowledged-and-trimmed", {
            let history = HistoryBuilder::new().extend([planned(1), confirmed(1, "7:0:3")]);
            history
                .extend(source_log(&[]))
                .and(final_cursor(mark_delete_at((7, 0))))
                .and(reads_done())
        })
        .violated("one-left", &[2], end_at(both_in_log(), 1))
        .violated("confirmed-and-left-though-the-log-is-empty", &[1, 2], {
            end_at(two_on_kafka().extend(source_log(&[])), 0)
        })
        .violated("redriven-copy-left", &[1], {
            end_at(two_on_kafka().extend(source_log(&[(1, "0@0"), (2, "0@1"), (1, "0@2")])), 2)
        })
        // The finding names this message by its position, so no ordinal can be expected.
        .add_case(
            FindingResult::Violated,
            "nameless-message-left",
            end_at(second_lacks_id(), 1),
            None,
        )
        .indeterminate("log-not-read-to-its-end", {
            end_at(two_on_kafka().and(log_entry(TopicRole::Source, ReadKind::Final, 1, "0@0")), 2)
        })
        .indeterminate("log-read-at-another-time", {
            let earlier_read =
                topic_read(TopicRole::Source, ReadKind::During, &[(1, "0@0"), (2, "0@1")]);
            end_at(two_on_kafka().extend(earlier_read), 2)
        })
        .indeterminate("position-not-read", both_in_log().and(reads_done()))
        .indeterminate("final-reads-not-done", both_in_log().and(final_cursor(committed(2))))
        .indeterminate("confirmed-nowhere", {
            let history =
                HistoryBuilder::new().and(planned(1)).and(publish_result(1, CallOutcome::Ok, None));
            end_at(history.extend(source_log(&[])), 2)
        })
}

/// The message at offset 1 has no event id, and no producer reported that position.
fn second_lacks_id() -> HistoryBuilder {
    HistoryBuilder::new()
        .extend([planned(1), planned(2), confirmed(1, "0@0")])
        .extend(final_read(TopicRole::Source, &[(1, "0@0"), (2, "0@1")]))
        .edit(|record| {
            if let Event::LogEntry(LogEntry { event, position, .. }) = record
                && position.to_string() == "orders/0@1"
            {
                *event = None;
            }
        })
}
