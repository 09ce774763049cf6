//! Golden histories of `offsets`, `recovery`, `reads` and the order of first effects.

use ackproof::evidence::cursor::Cursor;
use ackproof::evidence::event::{Event, ReadKind};
use ackproof::names::TopicRole::Source;
use ackproof::names::{Failpoint, Role};

use super::{Group, scope};
use crate::story::*;

const A: &str = "consumer/1";

pub fn groups() -> Vec<Group> {
    vec![offsets(), strict_offsets(), recovery(), reads(), first_effects()]
}

fn sample(cursor: Cursor, backlog: u64) -> Event {
    Event::Sampled { destination: SHOP.to_owned(), cursor, backlog, published: 9, received: 9 }
}

fn offset(next: i64) -> Event {
    sample(committed(next), 9 - next as u64)
}

fn of(events: impl IntoIterator<Item = Event>) -> Story {
    Story::new().all(events)
}

fn begins(name: &str) -> Event {
    triggered(name, A, Failpoint::Received, 1)
}

/// The offset advances from 3 to 8 during a fault.
fn delayed() -> Story {
    of([offset(3), begins("cut"), offset(8), healed("cut")])
}

fn offsets() -> Group {
    let cursor = |entry| sample(mark((7, entry)), 1);
    let partitioned = |entry| {
        let acked_ranges = vec![((7, -1), (7, 5)), ((8, -1), (8, entry))];
        sample(Cursor::MarkDelete { mark_delete: (7, -1), acked_ranges }, 1)
    };
    Group::check("offsets", r#"{"offsets": {}}"#, scope())
        .holds("forwards", of([offset(3), offset(3), stands(committed(9))]))
        .holds("delayed-commit", delayed().and(offset(3)))
        .holds("reloaded-cursor", of([cursor(5), administered("unload"), cursor(1)]))
        .holds("absent-while-loading", of([cursor(5), sample(Cursor::Absent, 1), cursor(5)]))
        .holds("partitions-forwards", of([partitioned(2), partitioned(4)]))
        .violated("without-a-fault", &[], of([offset(5), offset(4), offset(9)]))
        .violated("older-than-the-fault", &[], delayed().and(offset(2)))
        .violated("long-after-the-fault", &[], delayed().wait_ms(31_000).all([8, 5].map(offset)))
        .violated("cursor-after-a-kill", &[], of([cursor(5), killed("kill", A), cursor(1)]))
        .violated("one-partition", &[], of([partitioned(4), partitioned(2)]))
        .indeterminate("only-the-final-read", of([stands(committed(9))]))
}

fn strict_offsets() -> Group {
    Group::check("offsets.strict", r#"{"offsets": {"strict": true}}"#, scope())
        .holds("forwards", delayed().and(offset(9)))
        .violated("delayed-commit", &[], delayed().and(offset(3)))
}

fn recovery() -> Group {
    let outage = || of([started(A, Role::Consumer), offset(1), begins("cut")]).wait_ms(9000);
    let after = |ms| outage().all([healed("cut"), offset(3)]).wait_ms(ms);
    let pause = Event::Gap { gap_us: 2_500_000, ended_us: 12_000_000 };
    Group::check("recovery", r#"{"recovery": {"within": "2 s"}}"#, scope())
        .holds("in-time", after(1500).and(offset(4)))
        .holds("no-backlog", outage().all([healed("cut"), offset(9)]).wait_ms(3000).and(offset(9)))
        .holds("overlapping-faults", {
            let both = outage().all([killed("kill", A), offset(3)]).wait_ms(3000);
            both.all([offset(3), healed("cut"), offset(3), offset(4)])
        })
        .holds("consumer-starts-later", {
            let alone = of([begins("cut"), healed("cut"), offset(1)]).wait_ms(3000);
            alone.all([started(A, Role::Consumer), offset(1), offset(4)])
        })
        .violated("late", &[], after(3000).all([offset(3), offset(4)]))
        .violated("never", &[], after(3000).and(offset(3)))
        .indeterminate("between-two-samples", after(3000).and(offset(4)))
        .indeterminate("runner-paused", after(3000).all([offset(3), offset(4), pause]))
}

fn reads() -> Group {
    let stored = || of([planned(1), planned(2)]).all(log(Source, &[(1, "0@0")]));
    let from = |n, place: &str| {
        let Event::ClaimAt(mut at) = received(A, n) else { unreachable!() };
        at.position = format!("orders/{place}").parse().ok();
        Event::ClaimAt(at)
    };
    let rolled_back = || stored().and(aborted(entry(Source, ReadKind::Final, 2, "0@1")));
    Group::check("reads", r#"{"reads": {}}"#, scope())
        .holds("redelivered", rolled_back().all([from(1, "0@0"), from(1, "0@0"), effect(1, A, 1)]))
        .holds("trimmed-copy", {
            of([planned(1), confirmed(1, "7:1"), from(1, "7:0")]).all(log(Source, &[]))
        })
        .violated("aborted", &[2], rolled_back().and(from(2, "0@1")))
        .violated("not-in-the-workload", &[7], stored().and(effect(1, A, 7)))
        .violated("not-in-the-log", &[2], stored().and(from(2, "0@1")))
        .violated("at-another-offset", &[1], stored().and(from(1, "0@5")))
        .indeterminate("log-not-read", of([planned(1), from(1, "0@0")]))
}

/// Events 1 and 3 have the same key.
fn first_effects() -> Group {
    let story = |one: &str, three: &str, effects: &[u32]| {
        let rows = (1..).zip(effects).map(|(seq, n)| effect(seq, A, *n));
        let published = [planned(1), planned(3), confirmed(1, one), confirmed(3, three)];
        of(published).all(rows).and(reads_done())
    };
    Group::check("order.first-effect", r#"{"order": {"by": "first_effect"}}"#, scope())
        .holds("redelivered", story("0@0", "0@1", &[1, 3, 1]))
        .holds("reordered-by-the-producer", story("0@1", "0@0", &[3, 1]))
        .holds("first-copy-may-be-trimmed", story("7:2", "7:1", &[1, 3]))
        .violated("overtaken", &[1], story("0@0", "0@1", &[3, 1]))
        .violated("against-the-log", &[3], story("0@1", "0@0", &[1, 3]))
        .violated("inside-a-batch", &[1], story("7:0", "7:0", &[3, 1]))
        .indeterminate("different-partitions", story("0@0", "1@0", &[3, 1]))
}
