//! Golden histories of `issued`, `charges`, `sums` and of measured costs: what effects come to.
//! Nothing comes in; groups of cases come out.
//! It must never hold a story longer than a screen.

use ackproof::evidence::event::{Event, PlannedEvent};
use ackproof::names::{CallOutcome, EvidenceSource, Role};

use super::{Group, scope};
use crate::story::*;

pub fn groups() -> Vec<Group> {
    vec![issued(), charges(), sums(), statements(), lookups()]
}

const A: &str = "consumer/1";
const B: &str = "consumer/2";

/// Three events of one key, all confirmed, and what the trail has of them.
fn three(rows: impl IntoIterator<Item = Event>) -> Story {
    let asked = [1, 3, 5].map(planned).into_iter();
    let confirmed = [(1, "0@0"), (3, "0@1"), (5, "0@2")].map(|(n, place)| confirmed(n, place));
    Story::new().all(asked.chain(confirmed)).all(rows).and(reads_done())
}

fn issued() -> Group {
    Group::check("issued", r#"{"issued": {"stock": 2}}"#, scope())
        .holds("two-of-three", three([effect(1, A, 1), effect(2, B, 5), rejected(3)]))
        .graded(EvidenceSource::Ledger)
        .holds("nobody-else-asked", {
            let two = Story::new().all([planned(1), planned(3), confirmed(1, "0@0")]);
            two.and(confirmed(3, "0@1")).all([effect(1, A, 1), effect(2, A, 3), reads_done()])
        })
        .holds("an-unknown-publication-asks-for-nothing", {
            let one = Story::new().all([planned(1), planned(3), confirmed(1, "0@0")]);
            let unknown = publish(3, CallOutcome::Unknown, None);
            one.and(unknown).and(effect(1, A, 1)).and(reads_done())
        })
        .violated("one-too-many", &[1, 3, 5], {
            three([effect(1, A, 1), effect(2, A, 3), effect(3, B, 5)])
        })
        .violated("rejected-though-one-was-left", &[3, 5], {
            three([effect(1, A, 1), rejected(3), rejected(5)])
        })
        .violated("two-for-the-same", &[1], {
            three([effect(1, A, 1), effect(2, B, 1), rejected(3), rejected(5)])
        })
        .violated("no-answer", &[5], three([effect(1, A, 1), effect(2, A, 3)]))
        .violated("issued-and-rejected", &[3], {
            three([effect(1, A, 1), effect(2, A, 3), rejected(3), rejected(5)])
        })
        .indeterminate("trail-not-read", {
            let read = |event: &Event| matches!(event, Event::Settle { .. });
            three([effect(1, A, 1), effect(2, B, 5), rejected(3)]).without(read)
        })
        .indeterminate("nothing-published", {
            let story = Story::new().and(planned(1)).and(publish(1, CallOutcome::Error, None));
            story.and(reads_done())
        })
}

/// Asked to charge under the event's id, and whether it did.
fn asked(n: u32, charged: bool) -> Event {
    Event::ChargeAsked { event: id(n), key: Some(id(n)), charged, answered: true }
}

fn charges() -> Group {
    let spec = r#"{"charges": {"of": "all", "count": {"exactly": 1}}}"#;
    let once = || [1, 3, 5].map(|n| asked(n, true));
    Group::check("charges", spec, scope())
        .holds("once-each", three(once()))
        .graded(EvidenceSource::Wire)
        .holds("asked-again-under-the-same-key", three(once()).and(asked(3, false)))
        .holds("an-unknown-publication-without-a-charge", {
            let unknown = [planned(2), publish(2, CallOutcome::Unknown, None)];
            three(once()).all(unknown)
        })
        .violated("charged-twice", &[3], three(once()).and(asked(3, true)))
        .violated("never-charged", &[5], three([asked(1, true), asked(3, true)]))
        .indeterminate("somebody-may-be-at-work", {
            three(once()).without(|event| matches!(event, Event::Settle { .. }))
        })
        .indeterminate("nothing-published", {
            Story::new()
                .and(planned(1))
                .and(publish(1, CallOutcome::Unknown, None))
                .and(reads_done())
        })
        .violated("publish-refused", &[1], {
            Story::new().and(planned(1)).and(publish(1, CallOutcome::Error, None)).and(reads_done())
        })
}

/// A like or an unlike of `k1`.
fn adds(n: u32, amount: i64) -> Event {
    let Event::Planned(planned) = planned(n) else { unreachable!() };
    Event::Planned(PlannedEvent { amount: Some(amount), ..planned })
}

fn total(entity: &str, amount: i64) -> Event {
    Event::TotalRow { destination: SHOP.to_owned(), entity: entity.to_owned(), amount }
}

fn sums() -> Group {
    let likes = || {
        let events = [(1, 1), (3, 1), (5, 1), (7, -1)].map(|(n, amount)| adds(n, amount));
        let places = [(1, "0@0"), (3, "0@1"), (5, "0@2"), (7, "0@3")];
        Story::new().all(events).all(places.map(|(n, at)| confirmed(n, at))).and(reads_done())
    };
    Group::check("sums", r#"{"sums": {}}"#, scope())
        .holds("three-likes-and-an-unlike", likes().and(total("k1", 2)))
        .graded(EvidenceSource::Ledger)
        .holds("an-unknown-publication-adds-nothing", {
            let unknown = [adds(2, 1), publish(2, CallOutcome::Unknown, None)];
            likes().and(total("k1", 2)).all(unknown)
        })
        .holds("nothing-was-written-and-nothing-comes-to-it", {
            let both = [adds(1, 1), adds(3, -1), confirmed(1, "0@0"), confirmed(3, "0@1")];
            Story::new().all(both).and(reads_done())
        })
        .violated("one-counted-twice", &[1, 3, 5, 7], likes().and(total("k1", 3)))
        .violated("nothing-was-written", &[1, 3, 5, 7], likes())
        .indeterminate("one-does-not-say-what-it-adds", {
            likes().and(total("k1", 2)).all([planned(9), confirmed(9, "0@4")])
        })
        .indeterminate("totals-not-read", {
            let read = |event: &Event| matches!(event, Event::Settle { .. });
            likes().and(total("k1", 2)).without(read)
        })
}

fn statements() -> Group {
    let sent = |who: &str, sent| Event::Statements { process: process(who), sent };
    let spec = r#"{"statements": {"count": {"at_most": 8}}}"#;
    Group::check("statements", spec, scope())
        .holds("of-two-processes", three([sent(A, 5), sent(B, 3)]))
        .graded(EvidenceSource::Wire)
        .holds("a-redriver-does-not-count", {
            let redriver = [started("redriver/1", Role::Redriver), sent("redriver/1", 90)];
            three([sent(A, 5)]).all(redriver)
        })
        .violated("too-many", &[1, 3, 5], three([sent(A, 5), sent(B, 4)]))
        .indeterminate("nobody-counted", three([]))
        .indeterminate("one-was-not-counted", three([sent(A, 5), started(B, Role::Consumer)]))
}

fn lookups() -> Group {
    let asked = |n: u32, pages: u64, log_rows: u64| {
        let (event, destination) = (id(n), SHOP.to_owned());
        Event::LookedUp { event, destination, pages, log_rows }
    };
    let short = || Story::new().all([asked(1, 2, 4), asked(3, 2, 4)]);
    Group::check("lookups", r#"{"lookups": {}}"#, scope())
        .holds("as-many-as-before", short().all([asked(1, 2, 90), asked(3, 2, 90)]))
        .graded(EvidenceSource::Ledger)
        .holds("fewer-than-before", short().all([asked(1, 1, 90), asked(3, 2, 90)]))
        .violated("one-has-become-dearer", &[1], short().all([asked(1, 9, 90), asked(3, 2, 90)]))
        .indeterminate("asked-once", short())
        .indeterminate("no-page-was-counted", {
            Story::new().all([asked(1, 0, 4), asked(1, 0, 90)])
        })
        .indeterminate("the-log-did-not-grow", short().all([asked(1, 2, 4), asked(3, 2, 4)]))
}
