//! Cases for the checks of chaos runs: `offsets`, `recovery`, `reads` and `order` by first effect.

use ackproof::internals::TopicRole::Source;
use ackproof::internals::{Cursor, Event, Failpoint, ReadKind, Role};

use super::{CONSUMER, CaseGroup};
use crate::history_builder::*;

pub fn groups() -> Vec<CaseGroup> {
    vec![offsets(), strict_offsets(), recovery(), reads(), first_effects()]
}

fn sample(cursor: Cursor, backlog: u64) -> Event {
    Event::Sampled {
        destination: DESTINATION.to_owned(),
        cursor,
        backlog,
        published: 9,
        received: 9,
    }
}

/// A sample of the committed offset, in a partition of nine messages.
fn offset(next: i64) -> Event {
    sample(committed(next), 9 - next as u64)
}

fn history_of(events: impl IntoIterator<Item = Event>) -> HistoryBuilder {
    HistoryBuilder::new().extend(events)
}

fn cut_starts() -> Event {
    triggered("cut", CONSUMER, Failpoint::Received, 1)
}

/// The offset advances from 3 to 8 during a network fault, which may have delayed an older commit.
fn advanced_in_fault() -> HistoryBuilder {
    history_of([offset(3), cut_starts(), offset(8), healed("cut")])
}

fn offsets() -> CaseGroup {
    let cursor = |last_entry| sample(mark_delete_at((7, last_entry)), 1);
    let partitioned = |last_entry| {
        let acked_ranges = vec![((7, -1), (7, 5)), ((8, -1), (8, last_entry))];
        sample(Cursor::MarkDelete { mark_delete: (7, -1), acked_ranges }, 1)
    };
    CaseGroup::check("offsets", r#"{"offsets": {}}"#, default_scope())
        .holds("forwards", history_of([offset(3), offset(3), final_cursor(committed(9))]))
        .holds("delayed-commit", advanced_in_fault().and(offset(3)))
        .holds("reloaded-cursor", history_of([cursor(5), admin_action("unload"), cursor(1)]))
        .holds("absent-while-loading", {
            history_of([cursor(5), sample(Cursor::Absent, 1), cursor(5)])
        })
        .holds("partitions-forwards", history_of([partitioned(2), partitioned(4)]))
        .violated("without-a-fault", &[], history_of([offset(5), offset(4), offset(9)]))
        .violated("older-than-the-fault", &[], advanced_in_fault().and(offset(2)))
        .violated("long-after-the-fault", &[], {
            advanced_in_fault().wait_ms(31_000).extend([offset(8), offset(5)])
        })
        .violated("cursor-after-a-kill", &[], {
            history_of([cursor(5), killed("kill", CONSUMER), cursor(1)])
        })
        .violated("one-partition", &[], history_of([partitioned(4), partitioned(2)]))
        .indeterminate("only-the-final-read", history_of([final_cursor(committed(9))]))
}

fn strict_offsets() -> CaseGroup {
    CaseGroup::check("offsets.strict", r#"{"offsets": {"strict": true}}"#, default_scope())
        .holds("forwards", advanced_in_fault().and(offset(9)))
        .violated("delayed-commit", &[], advanced_in_fault().and(offset(3)))
}

fn recovery() -> CaseGroup {
    let outage =
        || history_of([started(CONSUMER, Role::Consumer), offset(1), cut_starts()]).wait_ms(9000);
    let healed_for = |ms| outage().extend([healed("cut"), offset(3)]).wait_ms(ms);
    let runner_stall = Event::Gap { gap_us: 2_500_000, ended_us: 12_000_000 };
    CaseGroup::check("recovery", r#"{"recovery": {"within": "2 s"}}"#, default_scope())
        .holds("in-time", healed_for(1500).and(offset(4)))
        .holds(
            "no-backlog",
            outage().extend([healed("cut"), offset(9)]).wait_ms(3000).and(offset(9)),
        )
        .holds("overlapping-faults", {
            let also_killed = outage().extend([killed("kill", CONSUMER), offset(3)]).wait_ms(3000);
            also_killed.extend([offset(3), healed("cut"), offset(3), offset(4)])
        })
        .holds("consumer-starts-later", {
            let no_consumer = history_of([cut_starts(), healed("cut"), offset(1)]).wait_ms(3000);
            no_consumer.extend([started(CONSUMER, Role::Consumer), offset(1), offset(4)])
        })
        .violated("late", &[], healed_for(3000).extend([offset(3), offset(4)]))
        .violated("never", &[], healed_for(3000).and(offset(3)))
        .indeterminate("between-two-samples", healed_for(3000).and(offset(4)))
        .indeterminate(
            "runner-paused",
            healed_for(3000).extend([offset(3), offset(4), runner_stall]),
        )
}

fn reads() -> CaseGroup {
    let stored = || history_of([planned(1), planned(2)]).extend(final_read(Source, &[(1, "0@0")]));
    let delivery = |ordinal, position: &str| {
        let Event::ClaimAt(mut hit) = received(CONSUMER, ordinal) else { unreachable!() };
        hit.position = format!("orders/{position}").parse().ok();
        Event::ClaimAt(hit)
    };
    let rolled_back = || stored().and(aborted(log_entry(Source, ReadKind::Final, 2, "0@1")));
    CaseGroup::check("reads", r#"{"reads": {}}"#, default_scope())
        .holds("redelivered", {
            rolled_back().extend([delivery(1, "0@0"), delivery(1, "0@0"), effect(1, CONSUMER, 1)])
        })
        .holds("trimmed-copy", {
            history_of([planned(1), confirmed(1, "7:1"), delivery(1, "7:0")])
                .extend(final_read(Source, &[]))
        })
        .violated("aborted", &[2], rolled_back().and(delivery(2, "0@1")))
        .violated("not-in-the-workload", &[7], stored().and(effect(1, CONSUMER, 7)))
        .violated("not-in-the-log", &[2], stored().and(delivery(2, "0@1")))
        .violated("at-another-offset", &[1], stored().and(delivery(1, "0@5")))
        .indeterminate("log-not-read", history_of([planned(1), delivery(1, "0@0")]))
}

/// Events 1 and 3, which share a key, are published at these positions and processed in this order.
fn processed(first_position: &str, third_position: &str, order: &[u32]) -> HistoryBuilder {
    let effects = (1..).zip(order).map(|(seq, n)| effect(seq, CONSUMER, *n));
    let confirmations = [confirmed(1, first_position), confirmed(3, third_position)];
    history_of([planned(1), planned(3)]).extend(confirmations).extend(effects).and(reads_done())
}

fn first_effects() -> CaseGroup {
    CaseGroup::check("order.first-effect", r#"{"order": {"by": "first_effect"}}"#, default_scope())
        .holds("redelivered", processed("0@0", "0@1", &[1, 3, 1]))
        .holds("reordered-by-the-producer", processed("0@1", "0@0", &[3, 1]))
        .holds("first-copy-may-be-trimmed", processed("7:2", "7:1", &[1, 3]))
        .violated("overtaken", &[1], processed("0@0", "0@1", &[3, 1]))
        .violated("against-the-log", &[3], processed("0@1", "0@0", &[1, 3]))
        .violated("inside-a-batch", &[1], processed("7:0", "7:0", &[3, 1]))
        .indeterminate("different-partitions", processed("0@0", "1@0", &[3, 1]))
}
