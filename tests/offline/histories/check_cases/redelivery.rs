//! Cases for the checks of redelivery: `redelivery_counts`, `gaps` and `not_redelivered`.

use ackproof::internals::{
    CallOutcome, CallResult, Event, EvidenceSource, Failpoint, FailpointHit, FaultProbe, Operation,
    ProbeTiming, ReadKind, Role, TopicRole,
};

use super::{CONSUMER, CaseGroup, REDRIVER, RESTARTED, two_on_pulsar};
use crate::history_builder::*;

pub fn groups() -> Vec<CaseGroup> {
    vec![
        count_sequence(),
        count_without_resets(),
        count_with_resets(),
        all_gaps(),
        first_gap(),
        not_redelivered_after_reported_ack(),
        not_redelivered_after_visible_ack(),
    ]
}

/// A delivery with the client's redelivery count.
fn counted(worker: &str, ordinal: u32, count: u32) -> Event {
    let Event::ClaimAt(hit) = received(worker, ordinal) else { unreachable!() };
    Event::ClaimAt(FailpointHit { redelivery_count: Some(count), ..hit })
}

/// Poison event 2 is delivered once with each of these redelivery counts.
fn with_counts(counts: &[u32]) -> HistoryBuilder {
    let deliveries = counts.iter().map(|count| counted(CONSUMER, 2, *count));
    HistoryBuilder::new().extend([planned(1), poison(2), confirmed(2, "7:1")]).extend(deliveries)
}

fn count_sequence() -> CaseGroup {
    let spec = r#"{"redelivery_counts": {"of": "poison", "sequence": [0, 1, 2]}}"#;
    let as_expected = || with_counts(&[0, 1, 2]);
    CaseGroup::check("redelivery_counts", spec, default_scope())
        .holds("as-expected", as_expected())
        .evidence(EvidenceSource::Claimed)
        .holds("by-two-processes", with_counts(&[0, 1]).and(counted(RESTARTED, 2, 2)))
        .holds("started-as-a-consumer", as_expected().and(started(CONSUMER, Role::Consumer)))
        .holds("a-letter-is-no-handing-over", {
            as_expected().extend([started(REDRIVER, Role::Redriver), counted(REDRIVER, 2, 0)])
        })
        .violated("lost-after-a-restart", &[2], with_counts(&[0, 1, 0, 1, 2]))
        .violated("one-fewer", &[2], with_counts(&[0, 1]))
        .violated("one-more", &[2], with_counts(&[0, 1, 2, 3]))
        .violated("in-another-order", &[2], with_counts(&[0, 2, 1]))
        .indeterminate("the-client-gives-none", {
            let uncounted = || received(CONSUMER, 2);
            HistoryBuilder::new().and(poison(2)).extend([uncounted(), uncounted(), uncounted()])
        })
        .indeterminate("the-client-gives-none-once", as_expected().and(received(RESTARTED, 2)))
        .indeterminate("never-handed-over", with_counts(&[]))
        .indeterminate("may-not-exist", {
            HistoryBuilder::new().extend([poison(2), publish_result(2, CallOutcome::Unknown, None)])
        })
        .indeterminate(
            "no-poison",
            HistoryBuilder::new().extend([planned(1), counted(CONSUMER, 1, 0)]),
        )
}

fn count_without_resets() -> CaseGroup {
    let spec = r#"{"redelivery_counts": {"of": "all", "resets": {"exactly": 0}}}"#;
    let both_delivered = |counts: &[u32]| with_counts(counts).and(counted(CONSUMER, 1, 0));
    CaseGroup::check("redelivery_counts.goes-on", spec, default_scope())
        .holds("one-higher-each-time", both_delivered(&[0, 1, 2]))
        .holds("another-event-may-not-exist", with_counts(&[0, 1]))
        .holds("some-are-left-out", both_delivered(&[0, 3, 7]))
        .violated("starts-anew", &[2], both_delivered(&[0, 1, 2, 0]))
        .violated("stays", &[2], both_delivered(&[0, 0]))
        .indeterminate("nothing-came-again", both_delivered(&[0]))
        .indeterminate("one-event-was-never-handed-over", {
            with_counts(&[0, 1]).and(confirmed(1, "7:0"))
        })
}

fn count_with_resets() -> CaseGroup {
    let spec = r#"{"redelivery_counts": {"of": "poison", "resets": {"at_least": 2}}}"#;
    CaseGroup::check("redelivery_counts.starts-anew", spec, default_scope())
        .holds("at-two-restarts", with_counts(&[0, 1, 0, 1, 0]))
        .holds("always-zero", with_counts(&[0, 0, 0]))
        .violated("at-one", &[2], with_counts(&[0, 1, 2, 0, 1]))
        .indeterminate("handed-over-once", with_counts(&[0]))
}

/// Poison event 2 is delivered, and then redelivered after each of these intervals.
fn with_gaps(gaps_ms: &[u64]) -> HistoryBuilder {
    let start = HistoryBuilder::new().extend([poison(2), received(CONSUMER, 2)]);
    // The record itself takes the last millisecond.
    gaps_ms.iter().fold(start, |history, ms| history.wait_ms(ms - 1).and(received(CONSUMER, 2)))
}

/// The runner was not scheduled for `ms`, so the times that it took are uncertain by as much.
fn runner_stall(ms: u64) -> Event {
    Event::Gap { gap_us: ms * 1000, ended_us: 0 }
}

fn all_gaps() -> CaseGroup {
    let spec = r#"{"gaps": {"of": "poison", "between": "all", "at_least_ms": 1000,
                   "at_most_ms": 2000}}"#;
    let gap_and_stall = |gap_ms: u64, stall_ms: u64| {
        with_gaps(&[gap_ms]).and(runner_stall(stall_ms)).and(health(stall_ms))
    };
    CaseGroup::check("gaps", spec, default_scope())
        .holds("between-the-two", with_gaps(&[1500, 1200]).and(health(5)))
        .evidence(EvidenceSource::Claimed)
        .holds("just-long-enough", with_gaps(&[1000]).and(health(0)))
        .holds("just-short-enough", with_gaps(&[2000]).and(health(0)))
        .holds("the-margin-is-as-large-as-the-absence", gap_and_stall(1500, 500))
        .holds("away-long-after", {
            with_gaps(&[1500]).wait_ms(5000).and(runner_stall(900)).and(health(900))
        })
        .holds("a-letter-is-no-handing-over", {
            let from_dlq = [started(REDRIVER, Role::Redriver), received(REDRIVER, 2)];
            with_gaps(&[1500]).extend(from_dlq).and(health(5))
        })
        .violated("too-early", &[2], with_gaps(&[999]).and(health(0)))
        .violated("too-late", &[2], with_gaps(&[2001]).and(health(0)))
        .violated("the-second-too-early", &[2], with_gaps(&[1500, 300]).and(health(5)))
        .violated("too-early-by-more-than-the-absence", &[2], gap_and_stall(500, 500))
        .indeterminate("early-by-less-than-the-absence", gap_and_stall(501, 500))
        .indeterminate("late-by-less-than-the-absence", gap_and_stall(2199, 200))
        .indeterminate("in-time-by-less-than-the-absence", gap_and_stall(1900, 101))
        .indeterminate("an-absence-that-was-not-recorded", with_gaps(&[1500]).and(health(501)))
        .indeterminate("the-runners-health-is-unknown", with_gaps(&[1500]))
        .indeterminate("handed-over-once", with_gaps(&[]).and(health(5)))
        .indeterminate("one-again-and-the-other-not", {
            with_gaps(&[1500]).extend([poison(3), received(CONSUMER, 3), health(5)])
        })
}

fn first_gap() -> CaseGroup {
    let spec = r#"{"gaps": {"of": "poison", "between": "first_two", "at_most_ms": 100}}"#;
    CaseGroup::check("gaps.first-two", spec, default_scope())
        .holds("what-follows-is-not-looked-at", with_gaps(&[100, 900]).and(health(0)))
        .violated("late", &[2], with_gaps(&[101, 50]).and(health(0)))
        .indeterminate("handed-over-once", with_gaps(&[]).and(health(0)))
}

fn first_delivery() -> Event {
    received_at(CONSUMER, 1, "7:0")
}

fn redelivery() -> Event {
    received_at(RESTARTED, 1, "7:0")
}

/// Attributes a worker's report to the `delivery`-th delivery in its process.
fn of_delivery(report: Event, delivery: u32) -> Event {
    match report {
        Event::ClaimAt(hit) => Event::ClaimAt(FailpointHit { delivery, ..hit }),
        Event::ClaimResult(result) => {
            Event::ClaimResult(CallResult { delivery: Some(delivery), ..result })
        }
        unchanged => unchanged,
    }
}

/// The consumer received event 1 and reports that it acknowledged it.
fn ack_reported() -> HistoryBuilder {
    two_on_pulsar().extend([first_delivery(), acked(CONSUMER, 1)])
}

fn not_redelivered_after_reported_ack() -> CaseGroup {
    let spec = r#"{"not_redelivered": {"of": "all", "since": "reported"}}"#;
    let group = CaseGroup::check("not_redelivered", spec, default_scope())
        .holds("never-again", ack_reported())
        .evidence(EvidenceSource::Claimed)
        .holds("never-again-and-counted", ack_reported().and(source_counts(1)))
        .evidence(EvidenceSource::Claimed)
        .holds("came-again-before", {
            two_on_pulsar().extend([first_delivery(), redelivery(), acked(CONSUMER, 1)])
        })
        .holds("a-redriven-copy-is-another-message", {
            ack_reported().and(received_at(CONSUMER, 1, "7:9"))
        })
        .holds("a-letter-is-no-handing-over", {
            let history = ack_reported().and(started(REDRIVER, Role::Redriver));
            history.and(received_at(REDRIVER, 1, "7:0"))
        })
        .holds("the-redriver-acknowledges-letters", {
            let dlq_ack = [started(REDRIVER, Role::Redriver), acked(REDRIVER, 2)];
            ack_reported().extend(dlq_ack).and(received_at(CONSUMER, 2, "7:1"))
        })
        .holds("the-ack-of-a-copy-is-no-ack-of-the-first", {
            let copy = received_at(RESTARTED, 1, "7:9");
            two_on_pulsar().extend([first_delivery(), copy, acked(RESTARTED, 1), first_delivery()])
        })
        .holds("the-ack-of-the-first-is-no-ack-of-a-copy", {
            let copy = received_at(RESTARTED, 1, "7:9");
            two_on_pulsar().extend([first_delivery(), copy.clone(), acked(CONSUMER, 1), copy])
        })
        .holds("the-ack-of-an-earlier-handing-over-in-the-same-process", {
            let copy = of_delivery(received_at(CONSUMER, 1, "7:9"), 2);
            let ack_of_first = of_delivery(acked(CONSUMER, 1), 1);
            two_on_pulsar().extend([first_delivery(), copy.clone(), ack_of_first, copy])
        });
    add_redelivery_cases(group)
}

fn add_redelivery_cases(group: CaseGroup) -> CaseGroup {
    group
        .violated("again-after-the-ack", &[1], ack_reported().and(redelivery()))
        .evidence(EvidenceSource::Claimed)
        .violated("another-message-of-the-same-batch-entry", &[1], {
            let first = [received_at(CONSUMER, 1, "7:0:0"), acked(CONSUMER, 1)];
            two_on_pulsar().extend(first).and(received_at(RESTARTED, 1, "7:0:1"))
        })
        .violated("again-without-a-position", &[1], ack_reported().and(received(RESTARTED, 1)))
        .violated("acknowledged-twice", &[1], {
            ack_reported().and(redelivery()).and(acked(RESTARTED, 1))
        })
        .violated("acknowledged-twice-before", &[1], {
            ack_reported().and(acked(CONSUMER, 1)).and(redelivery())
        })
        .violated("the-copy-again", &[1], {
            let copy = received_at(RESTARTED, 1, "7:9");
            ack_reported().extend([copy.clone(), acked(RESTARTED, 1), copy])
        })
        .indeterminate("perhaps-another-message", {
            ack_reported().and(confirmed(1, "7:9")).and(received(RESTARTED, 1))
        })
        .indeterminate("acknowledged-without-a-position", {
            let published_twice = two_on_pulsar().and(confirmed(1, "7:9"));
            published_twice.extend([received(CONSUMER, 1), acked(CONSUMER, 1)]).and(redelivery())
        })
        .indeterminate("the-ack-failed", {
            let failed_ack = call_result(CONSUMER, Operation::Ack, 1, CallOutcome::Error, None);
            two_on_pulsar().extend([first_delivery(), failed_ack, redelivery()])
        })
        .indeterminate("given-back", {
            let nack = call_result(CONSUMER, Operation::Nack, 1, CallOutcome::Ok, None);
            two_on_pulsar().extend([first_delivery(), nack, redelivery()])
        })
}

/// Just before a kill, the runner reads whether the broker has the ACK of event 1.
fn ack_probe(is_acked: bool, position: &str) -> Event {
    let Event::Probe(state) = probe("kill", ProbeTiming::Before, 1, 1, is_acked) else {
        unreachable!()
    };
    let position = Some(format!("orders/{position}").parse().expect("a position"));
    Event::Probe(FaultProbe { position, ..state })
}

fn not_redelivered_after_visible_ack() -> CaseGroup {
    let spec = r#"{"not_redelivered": {"of": "struck", "since": "visible"}}"#;
    let paused = || {
        let history = two_on_pulsar().and(first_delivery());
        history.and(triggered("kill", CONSUMER, Failpoint::AckVisible, 1))
    };
    let ack_visible = || paused().and(ack_probe(true, "7:0"));
    let acked_up_to = |last_entry| {
        cursor_read(
            TopicRole::Source,
            DESTINATION,
            ReadKind::During,
            mark_delete_at((7, last_entry)),
        )
    };
    CaseGroup::check("not_redelivered.visible", spec, default_scope())
        .holds("never-again", ack_visible())
        .evidence(EvidenceSource::Claimed)
        .holds("never-again-and-counted", ack_visible().and(source_counts(1)))
        .evidence(EvidenceSource::Broker)
        .holds("counted-more-than-handed-over", ack_visible().and(source_counts(2)))
        .evidence(EvidenceSource::Claimed)
        .holds("in-a-batch", paused().and(ack_probe(true, "7:0:3")))
        .holds("by-its-position", paused().and(acked_up_to(0)))
        .holds("came-again-before", paused().and(redelivery()).and(ack_probe(true, "7:0")))
        .violated("again", &[1], ack_visible().and(redelivery()))
        .violated("again-and-counted", &[1], ack_visible().and(redelivery()).and(source_counts(2)))
        .evidence(EvidenceSource::Broker)
        .violated("again-behind-the-position", &[1], paused().and(acked_up_to(0)).and(redelivery()))
        .indeterminate("the-position-is-before-it", paused().and(acked_up_to(-1)).and(redelivery()))
        .indeterminate("not-acknowledged-when-the-runner-looked", {
            paused().and(ack_probe(false, "7:0")).and(redelivery())
        })
        .indeterminate("only-the-final-read-shows-it", {
            paused().and(redelivery()).and(final_cursor(mark_delete_at((7, 0))))
        })
        .indeterminate("the-position-of-another-destination", {
            let cursor =
                cursor_read(TopicRole::Source, "other", ReadKind::During, mark_delete_at((7, 0)));
            paused().and(cursor).and(redelivery())
        })
        .indeterminate("only-the-worker-says-so", {
            paused().and(acked(CONSUMER, 1)).and(redelivery())
        })
        .indeterminate("for-another-destination", {
            ack_visible().and(redelivery()).edit(|event| {
                if let Event::Probe(state) = event {
                    state.destination = String::from("other");
                }
            })
        })
        .indeterminate("nothing-struck", two_on_pulsar().and(ack_probe(true, "7:0")))
}
