//! Golden histories of `acknowledged`, `answers` and of effects at the end of a phase.
//! Nothing comes in; groups of cases come out.
//! It must never take a read of one moment for a read of another.

use ackproof::evidence::event::{Event, ReadKind};
use ackproof::names::{CallOutcome, EvidenceSource, Operation, TopicRole};

use super::{Group, scope};
use crate::story::*;

pub fn groups() -> Vec<Group> {
    vec![acknowledged(), not_acknowledged(), answers(), effects_after(), balance(), numbers()]
}

const A: &str = "consumer/1";

/// Two events in the log, of which so many are behind the position.
fn behind(next: i64) -> Story {
    Story::new()
        .all([planned(1), planned(2), confirmed(1, "0@0"), confirmed(2, "0@1")])
        .all(log(TopicRole::Source, &[(1, "0@0"), (2, "0@1")]))
        .and(stands(committed(next)))
}

fn acknowledged() -> Group {
    let once = r#"{"acknowledged": {"of": "all", "count": {"exactly": 1}}}"#;
    Group::check("acknowledged", once, scope())
        .holds("both", behind(2).and(reads_done()))
        .graded(EvidenceSource::Broker)
        .holds("both-and-trimmed", {
            let story = Story::new().all([planned(1), confirmed(1, "7:0")]);
            story.all(log(TopicRole::Source, &[])).and(stands(mark((7, 0)))).and(reads_done())
        })
        .violated("the-second-is-left", &[2], behind(1).and(reads_done()))
        .indeterminate("not-read-to-the-end", behind(2))
        .indeterminate("one-of-which-nobody-knows", behind(2).and(planned(3)).and(reads_done()))
}

fn not_acknowledged() -> Group {
    let never = r#"{"acknowledged": {"of": "all", "count": {"exactly": 0}}}"#;
    Group::check("acknowledged.none", never, scope())
        .holds("neither", behind(0).and(reads_done()))
        .violated("the-first", &[1], behind(1).and(reads_done()))
        .indeterminate("no-position", {
            let is_position = |event: &Event| matches!(event, Event::Stands { .. });
            behind(0).without(is_position).and(reads_done())
        })
}

fn row(n: u32, result: Option<&str>) -> Event {
    let (destination, fingerprint) = (SHOP.to_owned(), format!("payload-{n}"));
    Event::InboxRow { event: id(n), destination, fingerprint, result: result.map(str::to_owned) }
}

fn answers() -> Group {
    let two =
        || Story::new().all([planned(1), planned(2), confirmed(1, "0@0"), confirmed(2, "0@1")]);
    let unknown = || Story::new().all([planned(1), planned(2), confirmed(1, "0@0")]);
    let done = |n| row(n, Some("effect 1"));
    Group::check("answers", r#"{"answers": {"of": "all"}}"#, scope())
        .holds("both", two().all([done(1), done(2)]).and(reads_done()))
        .graded(EvidenceSource::Ledger)
        .holds("one-that-may-not-exist", unknown().and(done(1)).and(reads_done()))
        .violated("one-never-handled", &[2], two().and(done(1)).and(reads_done()))
        .violated("a-row-that-nobody-finished", &[2], {
            two().all([done(1), row(2, None)]).and(reads_done())
        })
        .indeterminate("none-that-is-known-to-exist", {
            Story::new().and(planned(1)).and(reads_done())
        })
        .indeterminate("not-read-to-the-end", two().all([done(1), done(2)]))
}

/// The audit trail as it was when a phase had ended.
fn read_after(phase: &str, effects: &[u32]) -> Vec<Event> {
    let rows = effects.iter().map(|n| {
        let Event::AuditRow(mut row) = effect(i64::from(*n), A, *n) else { unreachable!() };
        row.why = ReadKind::During;
        Event::AuditRow(row)
    });
    let end = Event::AuditRead { after: phase.to_owned(), rows: effects.len() as u64 };
    rows.chain([end]).collect()
}

fn effects_after() -> Group {
    let none = r#"{"effects": {"of": "all", "count": {"exactly": 0}, "after": "publish"}}"#;
    let one = || Story::new().all([planned(1), confirmed(1, "0@0")]);
    let later =
        |story: Story| story.all(read_after("handle", &[1])).and(effect(1, A, 1)).and(reads_done());
    Group::check("effects.after", none, scope())
        .holds("none-then-and-one-later", later(one().all(read_after("publish", &[]))))
        .violated("one-already", &[1], later(one().all(read_after("publish", &[1]))))
        .indeterminate("not-read-then", later(one()))
}

/// An effect that adds this to the sum of its key.
fn adds(seq: i64, n: u32, amount: i64) -> Event {
    amounts(effect(seq, A, n), seq, amount)
}

fn amounts(change: Event, id: i64, amount: i64) -> Event {
    let Event::AuditRow(mut row) = change else { unreachable!() };
    row.values = format!(r#"{{"id": {id}, "entity": "k", "amount": {amount}, "event_id": "e"}}"#);
    Event::AuditRow(row)
}

fn balance() -> Group {
    let done = |rows: Vec<Event>| Story::new().all(rows).and(reads_done());
    Group::check("balance", r#"{"balance": {"never_below": 0}}"#, scope())
        .holds("like-then-unlike", done(vec![adds(1, 1, 1), adds(2, 2, -1)]))
        .graded(EvidenceSource::Ledger)
        .holds("an-amount-that-is-corrected", {
            let corrected = amounts(change(2, "UPDATE", 2, A, 1), 1, 2);
            done(vec![adds(1, 1, 1), corrected, adds(3, 2, -2)])
        })
        .violated("unlike-first", &[2], done(vec![adds(1, 2, -1), adds(2, 1, 1)]))
        .violated("a-like-that-is-taken-back", &[1], {
            let gone = amounts(change(3, "DELETE", 3, A, 1), 1, 1);
            done(vec![adds(1, 1, 1), adds(2, 2, -1), gone])
        })
        .indeterminate("a-row-without-values", done(vec![effect(1, A, 1)]))
        .indeterminate("not-read-to-the-end", Story::new().and(adds(1, 1, 1)))
}

/// Two events, of which the second died and was sent back: nobody has handled it yet.
fn in_flight() -> Story {
    Story::new()
        .all([planned(1), poison(2), confirmed(1, "0@0"), confirmed(2, "0@1")])
        .all([received(A, 1), received(A, 2), received(A, 2)])
        .and(call(A, Operation::DeadLetter, 2, CallOutcome::Ok, None))
        .wait_ms(9)
        .and(call("redriver/1", Operation::Redrive, 2, CallOutcome::Ok, None))
        .all(log(TopicRole::Source, &[(1, "0@0"), (2, "0@1"), (2, "0@2")]))
        .all([stands(committed(2)), effect(1, A, 1)])
}

fn numbers() -> Group {
    let all = r#"{"numbers": {"deliveries": {"exactly": 3}, "effects": {"exactly": 1},
        "dead_letters_unresolved": {"exactly": 0}, "unresolved": {"exactly": 1},
        "retry_ms": {"exactly": 1}, "dlq_ms": {"exactly": 10}}}"#;
    let letters = |story: Story| story.all(log(TopicRole::DeadLetter, &[]));
    Group::check("numbers", all, scope())
        .holds("each-another-one", letters(in_flight()).and(reads_done()))
        .graded(EvidenceSource::Claimed)
        .violated("both-are-missing", &[1, 2], {
            let none = |event: &Event| matches!(event, Event::AuditRow(_));
            letters(in_flight().without(none).and(reads_done()))
        })
        .indeterminate("not-read-to-the-end", letters(in_flight()))
}
