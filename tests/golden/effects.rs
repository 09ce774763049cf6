//! Cases for the checks that count per event: `effects`, `deliveries` and `drained`.

use ackproof::checks::FindingResult;
use ackproof::evidence::cursor::{Cursor, SharePartitionState};
use ackproof::evidence::event::{Event, FaultStage, LogEntry, ProbeTiming, ReadKind, SettleStep};
use ackproof::names::{CallOutcome, EvidenceSource, Failpoint, Role, TopicRole};

use super::{CONSUMER, Group, REDRIVER, RESTARTED, scope, two_on_kafka};
use crate::story::*;

pub fn groups() -> Vec<Group> {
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

fn effects() -> Group {
    let one_each = || two_on_kafka().all([effect(1, CONSUMER, 1), effect(2, CONSUMER, 2)]);
    let with_extra_row = |extra_row: Event| one_each().and(extra_row).and(reads_done());
    let second_unknown = || {
        Story::new()
            .all([planned(1), planned(2), confirmed(1, "0@0")])
            .and(publish(2, CallOutcome::Unknown, None))
            .all([effect(1, CONSUMER, 1), reads_done()])
    };
    let unconfirmed =
        |outcome| Story::new().and(planned(1)).and(publish(1, outcome, None)).and(reads_done());
    Group::check("effects", r#"{"effects": {"of": "all", "count": {"exactly": 1}}}"#, scope())
        .holds("one-each", one_each().and(reads_done()))
        .graded(EvidenceSource::Ledger)
        .holds("corrected-in-its-own-transaction", {
            with_extra_row(change(3, "UPDATE", 2, CONSUMER, 2))
        })
        .holds("unknown-publication-without-effect", second_unknown())
        .violated("second-by-another-process", &[1], with_extra_row(effect(3, RESTARTED, 1)))
        .violated("overwritten-by-another-transaction", &[2], {
            with_extra_row(change(3, "UPDATE", 9, RESTARTED, 2))
        })
        .violated("taken-back", &[2], with_extra_row(change(3, "DELETE", 9, RESTARTED, 2)))
        .violated("none", &[2], two_on_kafka().and(effect(1, CONSUMER, 1)).and(reads_done()))
        .violated("found-in-the-log-without-effect", &[2], {
            second_unknown().and(entry(TopicRole::Source, ReadKind::Final, 2, "0@1"))
        })
        .violated("unknown-publication-doubled", &[2], {
            second_unknown().all([effect(2, CONSUMER, 2), effect(3, RESTARTED, 2)])
        })
        .violated("nobody-planned-it", &[7], with_extra_row(effect(3, CONSUMER, 7)))
        .violated("worker-says-so-and-the-trail-does-not", &[1, 2], {
            let reported = |n| at(CONSUMER, Failpoint::EffectCommitted, n);
            two_on_kafka().all([reported(1), reported(2)]).and(reads_done())
        })
        .indeterminate("trail-not-read", one_each())
        .indeterminate("trail-read-in-vain", {
            one_each().and(settle_as(SettleStep::FinalReads, false))
        })
        .indeterminate("only-another-read", {
            one_each().with(|event| {
                if let Event::AuditRow(row) = event {
                    row.why = ReadKind::During;
                }
            })
        })
        .indeterminate("nothing-published", unconfirmed(CallOutcome::Unknown))
        .violated("publish-refused", &[1], unconfirmed(CallOutcome::Error))
}

fn effects_at_most() -> Group {
    let spec = r#"{"effects": {"of": "struck", "count": {"at_most": 0}}}"#;
    let crashed = || two_on_kafka().and(triggered("kill", CONSUMER, Failpoint::BeforeEffect, 2));
    let with_effect_of = |n| crashed().and(effect(1, CONSUMER, n)).and(reads_done());
    Group::check("effects.struck-at-most", spec, scope())
        .holds("none-of-the-struck", with_effect_of(1))
        .violated("one-of-the-struck", &[2], with_effect_of(2))
        .violated("made-and-taken-back", &[2], {
            let rows = [effect(1, CONSUMER, 2), change(2, "DELETE", 2, CONSUMER, 2)];
            crashed().all(rows).and(reads_done())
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
fn paused() -> Story {
    two_on_kafka().all([received(CONSUMER, 1), kill_before_ack(CONSUMER, 1)])
}

fn paused_unacked() -> Story {
    paused().and(kill_probe(ProbeTiming::Before, false))
}

fn killed_unacked() -> Story {
    paused_unacked().and(killed("kill", CONSUMER)).and(kill_probe(ProbeTiming::After, false))
}

fn redelivery() -> Event {
    received(RESTARTED, 1)
}

fn deliveries() -> Group {
    let spec = r#"{"deliveries": {"of": "struck", "count": {"at_least": 2}}}"#;
    let group = Group::check("deliveries", spec, scope())
        .holds("dead-unacked-and-acknowledged-after-all", {
            killed_unacked().and(redelivery()).and(stands(committed(1)))
        })
        .graded(EvidenceSource::Broker)
        .holds("dead-unacked-and-received-by-the-next", killed_unacked().and(redelivery()))
        .graded(EvidenceSource::Claimed)
        .holds("held-unacked-and-received-by-another", {
            paused_unacked().and(redelivery()).and(stands(committed(1)))
        })
        .graded(EvidenceSource::Claimed)
        .holds("the-same-fault-struck-another-event-before", {
            two_on_kafka()
                .all([received(CONSUMER, 2), kill_before_ack(CONSUMER, 2)])
                .all([received(RESTARTED, 1), kill_before_ack(RESTARTED, 1)])
                .and(kill_probe(ProbeTiming::Before, false))
                .and(received(CONSUMER, 1))
                .all([effect(1, CONSUMER, 2), effect(2, RESTARTED, 2)])
        })
        .graded(EvidenceSource::Claimed)
        .holds("a-wait-in-the-database", {
            let waiter = process(RESTARTED);
            let blocker = process(CONSUMER);
            paused().and(redelivery()).and(Event::Blocked { event: id(1), waiter, blocker })
        })
        .graded(EvidenceSource::Ledger)
        .holds("effects-by-two-processes", {
            paused().all([effect(1, CONSUMER, 1), effect(2, RESTARTED, 1)])
        })
        .graded(EvidenceSource::Ledger)
        .holds("the-broker-counted-them", paused().and(redelivery()).and(source_counts(2)))
        .graded(EvidenceSource::Broker)
        .holds("seen-on-the-links-of-a-program", {
            let proxied = |worker| Event::Delivered { process: process(worker), event: id(1) };
            let history = two_on_kafka().and(proxied(CONSUMER));
            history.and(kill_before_ack(CONSUMER, 1)).and(proxied(RESTARTED))
        })
        .graded(EvidenceSource::Wire);
    add_missing_or_unproven_redeliveries(group)
}

fn add_missing_or_unproven_redeliveries(group: Group) -> Group {
    group
        .violated("once", &[1], paused_unacked())
        .graded(EvidenceSource::Claimed)
        .violated("acknowledged-before-it-died", &[1], {
            let history = paused_unacked().and(killed("kill", CONSUMER));
            history.and(kill_probe(ProbeTiming::After, true)).and(stands(committed(1)))
        })
        .graded(EvidenceSource::Claimed)
        .violated("the-redriver-received-a-letter", &[1], {
            paused_unacked().all([started(RESTARTED, Role::Redriver), received(RESTARTED, 1)])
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
fn unreported_deliveries() -> Group {
    let spec = r#"{"deliveries": {"of": "struck", "count": {"at_least": 2}}}"#;
    Group::check("deliveries.unclaimed", spec, scope())
        .holds("acknowledged-by-itself", killed_unacked().and(stands(share_group_at(1))))
        .graded(EvidenceSource::Broker)
        .violated("passed-over", &[1], killed_unacked().and(stands(committed(2))))
}

/// Both kinds of bound accept the same evidence.
fn retries(name: &'static str, spec: &str) -> Group {
    let delivered = |times| {
        two_on_kafka().all((0..times).flat_map(|_| [received(CONSUMER, 1), received(CONSUMER, 2)]))
    };
    Group::check(name, spec, scope())
        .holds("self-reported", delivered(3))
        .graded(EvidenceSource::Claimed)
        .violated("too-few", &[1, 2], delivered(2))
        .indeterminate("after-a-fault", delivered(3).and(kill_before_ack(CONSUMER, 1)))
}

fn once_each() -> Story {
    two_on_kafka().all([received(CONSUMER, 1), received(CONSUMER, 2)])
}

fn deliveries_exactly() -> Group {
    let spec = r#"{"deliveries": {"of": "all", "count": {"exactly": 1}}}"#;
    let only_first = || two_on_kafka().and(received(CONSUMER, 1));
    let group = Group::check("deliveries.exactly", spec, scope())
        .holds("once-each", once_each())
        .graded(EvidenceSource::Claimed)
        .holds("once-each-and-counted", once_each().and(source_counts(2)))
        .graded(EvidenceSource::Broker)
        .holds("letters-are-no-handings-over", {
            once_each().and(started(REDRIVER, Role::Redriver)).and(received(REDRIVER, 2))
        })
        .holds("one-in-chunks", {
            let chunks = log(TopicRole::Source, &[(1, "7:0"), (1, "7:1"), (1, "7:2"), (2, "7:3")]);
            once_each().all(chunks).and(stands(mark((7, 3))))
        })
        .holds("one-in-chunks-beside-two-others", {
            let third = [planned(3), confirmed(3, "7:4"), received(CONSUMER, 3)];
            let chunks = log(TopicRole::Source, &[(1, "7:0"), (1, "7:1"), (2, "7:3"), (3, "7:4")]);
            once_each().all(third).all(chunks).and(stands(mark((7, 4))))
        })
        .violated("twice", &[2], once_each().and(received(RESTARTED, 2)))
        .violated("a-second-publication-that-nobody-claimed", &[1], {
            let copies = log(TopicRole::Source, &[(1, "0@0"), (2, "0@1"), (1, "0@2")]);
            once_each().and(confirmed(1, "0@2")).all(copies).and(stands(committed(3)))
        });
    add_single_deliveries_with_faults(group)
        .violated("never", &[2], only_first())
        .violated("passed-over-by-the-offset", &[2], only_first().and(stands(committed(2))))
        .indeterminate("given-up-by-a-share-group", only_first().and(stands(share_group_at(2))))
        .indeterminate("nothing-published", Story::new().and(planned(1)))
}

/// Event 1 is unacknowledged at a fault and acknowledged at the end. That implies a redelivery
/// only if its first delivery cannot have produced the ACK.
fn add_single_deliveries_with_faults(group: Group) -> Group {
    group
        .violated("a-redelivery-that-nobody-claimed", &[1], {
            once_each()
                .and(kill_before_ack(CONSUMER, 1))
                .and(kill_probe(ProbeTiming::Before, false))
                .and(killed("kill", CONSUMER))
                .and(kill_probe(ProbeTiming::After, false))
                .and(stands(committed(2)))
        })
        .holds("an-ack-that-came-after-the-death-of-its-sender", {
            let late_ack = FaultStage::FrameStruck {
                process: process(CONSUMER),
                frame: String::from("Ack"),
                id: None,
                bytes: 9,
                events: vec![id(1)],
                passed: 1,
            };
            once_each()
                .and(probe("ack", ProbeTiming::Before, 1, 1, false))
                .all([killed("ack", CONSUMER), probe("ack", ProbeTiming::After, 1, 1, false)])
                .all([
                    triggered("ack", CONSUMER, Failpoint::AckReturned, 1),
                    fault("ack", late_ack),
                ])
                .and(stands(committed(2)))
        })
        .holds("held-twice-in-one-handing-over", {
            let pause = |fault_id, point| {
                let trigger = triggered(fault_id, CONSUMER, point, 1);
                [trigger, probe(fault_id, ProbeTiming::Before, 1, 0, false)]
            };
            once_each()
                .all(pause("work", Failpoint::BeforeEffect))
                .all(pause("ack", Failpoint::BeforeAck))
                .and(stands(committed(2)))
        })
}

fn deliveries_at_most() -> Group {
    let spec = r#"{"deliveries": {"of": "all", "count": {"at_most": 9}}}"#;
    Group::check("deliveries.at-most", spec, scope())
        .holds("below", once_each())
        .violated("above", &[2], once_each().all((0..9).map(|_| received(CONSUMER, 2))))
        .indeterminate("nothing-planned", Story::new().and(received(CONSUMER, 1)))
}

fn drained() -> Group {
    let source_log = |messages: &[(u32, &str)]| log(TopicRole::Source, messages);
    let both_in_log = || two_on_kafka().all(source_log(&[(1, "0@0"), (2, "0@1")]));
    let end_at = |history: Story, offset| history.and(stands(committed(offset))).and(reads_done());
    Group::check("drained", r#"{"drained": {}}"#, scope())
        .holds("all-acknowledged", end_at(both_in_log(), 2))
        .graded(EvidenceSource::Broker)
        .holds("acknowledged-and-trimmed", {
            let history = Story::new().all([planned(1), confirmed(1, "7:0:3")]);
            history.all(source_log(&[])).and(stands(mark((7, 0)))).and(reads_done())
        })
        .violated("one-left", &[2], end_at(both_in_log(), 1))
        .violated("confirmed-and-left-though-the-log-is-empty", &[1, 2], {
            end_at(two_on_kafka().all(source_log(&[])), 0)
        })
        .violated("redriven-copy-left", &[1], {
            end_at(two_on_kafka().all(source_log(&[(1, "0@0"), (2, "0@1"), (1, "0@2")])), 2)
        })
        // The finding names this message by its position, so no ordinal can be expected.
        .add_case(
            FindingResult::Violated,
            "nameless-message-left",
            end_at(second_lacks_id(), 1),
            None,
        )
        .indeterminate("log-not-read-to-its-end", {
            end_at(two_on_kafka().and(entry(TopicRole::Source, ReadKind::Final, 1, "0@0")), 2)
        })
        .indeterminate("log-read-at-another-time", {
            let earlier_read = read(TopicRole::Source, ReadKind::During, &[(1, "0@0"), (2, "0@1")]);
            end_at(two_on_kafka().all(earlier_read), 2)
        })
        .indeterminate("position-not-read", both_in_log().and(reads_done()))
        .indeterminate("final-reads-not-done", both_in_log().and(stands(committed(2))))
        .indeterminate("confirmed-nowhere", {
            let history = Story::new().and(planned(1)).and(publish(1, CallOutcome::Ok, None));
            end_at(history.all(source_log(&[])), 2)
        })
}

/// The message at offset 1 has no event id, and no producer reported that position.
fn second_lacks_id() -> Story {
    Story::new()
        .all([planned(1), planned(2), confirmed(1, "0@0")])
        .all(log(TopicRole::Source, &[(1, "0@0"), (2, "0@1")]))
        .with(|record| {
            if let Event::LogEntry(LogEntry { event, position, .. }) = record
                && position.to_string() == "orders/0@1"
            {
                *event = None;
            }
        })
}
