//! Golden histories of read models: `agrees`, `reconciled`, and what came too late to be conserved.
//! Nothing comes in; groups of cases come out.
//! It must never tell of a drift without the effects that show it.

use ackproof::evidence::event::Event;
use ackproof::names::{EvidenceSource, TopicRole};

use super::{Group, scope};
use crate::story::*;

pub fn groups() -> Vec<Group> {
    vec![agrees(), reconciled(), superseded()]
}

const A: &str = "consumer/1";

/// An effect of the n-th event, whose key has this amount from it.
fn says(seq: i64, n: u32, amount: i64) -> Event {
    let Event::AuditRow(mut row) = effect(seq, A, n) else { unreachable!() };
    row.values = format!(r#"{{"id": {seq}, "entity": "k{}", "amount": {amount}}}"#, n % 2);
    Event::AuditRow(row)
}

fn snapshot(key: u32, amount: i64) -> Event {
    let (destination, entity) = (SHOP.to_owned(), format!("k{key}"));
    Event::SnapshotRow { destination, entity, version: 1, amount }
}

/// The first and the third event have one key, the second has another.
fn three() -> Story {
    Story::new().all([planned(1), planned(2), planned(3)])
}

fn agrees() -> Group {
    let effects = || three().all([says(1, 3, 30), says(2, 1, 10), says(3, 2, 20)]);
    Group::check("agrees", r#"{"agrees": {}}"#, scope())
        .holds("the-newest-though-it-came-first", {
            effects().all([snapshot(1, 30), snapshot(0, 20)]).and(reads_done())
        })
        .graded(EvidenceSource::Ledger)
        .violated("the-last-that-came", &[1, 3], {
            effects().all([snapshot(1, 10), snapshot(0, 20)]).and(reads_done())
        })
        .violated("right-by-chance-in-an-older-version", &[1, 3], {
            let versioned = |n: u32| {
                let Event::Planned(mut event) = planned(n) else { unreachable!() };
                event.properties.insert("ce_sequence".to_owned(), n.to_string());
                Event::Planned(event)
            };
            // Both events of the key have the same amount, and the row is of the first one.
            let story = Story::new().all([1, 3].map(versioned)).all([says(1, 3, 9), says(2, 1, 9)]);
            story.and(snapshot(1, 9)).and(reads_done())
        })
        .violated("a-missing-row", &[2], effects().and(snapshot(1, 30)).and(reads_done()))
        .indeterminate("an-effect-without-an-amount", {
            let summed_up = effect(4, A, 2);
            effects().all([summed_up, snapshot(1, 30), snapshot(0, 20)]).and(reads_done())
        })
        .indeterminate("not-read-to-the-end", effects().all([snapshot(1, 30), snapshot(0, 20)]))
}

fn reconciled() -> Group {
    let dead = || Story::new().all([poison(1), planned(2), poison(3)]);
    let listed = |key: u32| {
        let (destination, entity) = (SHOP.to_owned(), format!("k{key}"));
        Event::DriftRow { destination, entity, found: 10, corrected: 30 }
    };
    Group::check("reconciled", r#"{"reconciled": {"of": "poison"}}"#, scope())
        .holds("listed-and-no-other", dead().and(listed(1)).and(reads_done()))
        .graded(EvidenceSource::Ledger)
        .violated("nothing-is-listed", &[1, 3], dead().and(reads_done()))
        .violated("a-clean-one-is-listed", &[2], {
            dead().all([listed(1), listed(0)]).and(reads_done())
        })
        .indeterminate("not-read-to-the-end", dead().and(listed(1)))
}

/// Events 1 and 3 have one key; one of them has its effect, and the other one came too late.
fn superseded() -> Group {
    let late = |late: u32, done: u32, result: &str| {
        let (destination, fingerprint) = (SHOP.to_owned(), format!("payload-{late}"));
        let result = Some(result.to_owned());
        let row = Event::InboxRow { event: id(late), destination, fingerprint, result };
        Story::new()
            .all([planned(1), planned(2), planned(3)])
            .all([confirmed(1, "0@0"), confirmed(2, "0@1"), confirmed(3, "0@2")])
            .all(log(TopicRole::Source, &[(1, "0@0"), (2, "0@1"), (3, "0@2")]))
            .all([stands(committed(3)), effect(1, "consumer/1", 2)])
            .all([effect(2, "consumer/1", done), row, reads_done()])
    };
    Group::check("conserved.superseded", r#"{"conserved": {}}"#, scope())
        .holds("a-newer-one-was-there", late(1, 3, "superseded"))
        .violated("an-older-one-was-there", &[3], late(3, 1, "superseded"))
        .violated("a-newer-one-that-was-taken-back", &[1, 3], {
            let story = late(1, 3, "superseded");
            story.and(change(3, "DELETE", 3, "consumer/1", 3))
        })
        .violated("done-without-an-effect", &[1], late(1, 3, "done"))
        .indeterminate("not-read-to-the-end", {
            let story = late(1, 3, "superseded");
            story.without(|event| matches!(event, Event::Settle { .. }))
        })
}
