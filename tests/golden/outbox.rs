//! Golden histories about outboxes: `announced`, `outbox_status`, `envelope`, and what the others
//! make of a row that waits.
//! Nothing comes in; groups of cases come out.
//! It must never hold a story longer than a screen.

use ackproof::checks::Scope;
use ackproof::evidence::event::{Event, LogEntry};
use ackproof::names::RowStatus::{Dead, Failed, Pending, Published};
use ackproof::names::{CallOutcome, EvidenceSource, Operation, RowStatus, TopicRole};

use super::{Group, scope};
use crate::story::*;

pub fn groups() -> Vec<Group> {
    vec![announced(), outbox_status(), envelope(), conserved(), drained()]
}

const A: &str = "consumer/1";

/// Two events; what an application and a relay have committed of them.
fn two(committed: &[Event]) -> Story {
    Story::new().all([planned(1), planned(2)]).all(committed.to_vec())
}

/// The same with the source topic as it is in the end.
fn read(committed: &[Event], messages: &[(u32, &str)]) -> Story {
    two(committed).all(log(TopicRole::Source, messages)).and(reads_done())
}

/// An order with its row, by one transaction.
fn order(n: u32, transaction: i64, status: RowStatus) -> [Event; 2] {
    [ordered(n, transaction), row(n, status, transaction)]
}

fn announced() -> Group {
    let both = [order(1, 1, Pending), order(2, 2, Pending)].concat();
    let first = order(1, 1, Pending);
    Group::check("announced", r#"{"announced": {"of": "all"}}"#, scope())
        .holds("both-out", read(&both, &[(1, "0@0"), (2, "0@1")]))
        .graded(EvidenceSource::Ledger)
        .holds("rolled-back-and-not-heard-of", read(&first, &[(1, "0@0")]))
        .holds("trimmed-with-its-effect", read(&both, &[(1, "0@0")]).and(effect(1, A, 2)))
        .holds("saved-and-published-without-an-outbox", {
            read(&[ordered(1, 1), ordered(2, 2)], &[(1, "0@0"), (2, "0@1")])
        })
        .holds("trimmed-and-confirmed", {
            let relayed = call("relay/1", Operation::Publish, 2, CallOutcome::Ok, None);
            read(&both, &[(1, "0@0")]).and(relayed)
        })
        .graded(EvidenceSource::Claimed)
        .violated("nobody-hears-of-it", &[2], read(&both, &[(1, "0@0")]))
        .violated("nobody-ordered-it", &[2], read(&first, &[(1, "0@0"), (2, "0@1")]))
        .violated("by-another-transaction", &[2], {
            let apart = [order(1, 1, Pending).to_vec(), vec![ordered(2, 2), row(2, Pending, 3)]];
            read(&apart.concat(), &[(1, "0@0"), (2, "0@1")])
        })
        .indeterminate("nothing-ordered", read(&[], &[]))
        .indeterminate("log-not-read", two(&both).and(reads_done()))
}

fn outbox_status() -> Group {
    let spec = r#"{"outbox_status": {"of": "all", "passes": ["pending", "failed", "published"],
                                     "failures": {"exactly": 2}}}"#;
    let way = |n: u32, statuses: &[RowStatus]| -> Vec<Event> {
        statuses.iter().map(|status| row(n, *status, 1)).collect()
    };
    let right = [Pending, Failed, Failed, Published];
    let with = |second: &[RowStatus]| two(&[way(1, &right), way(2, second)].concat());
    Group::check("outbox_status", spec, scope())
        .holds("tried-again", with(&right).and(reads_done()))
        .violated("dead", &[2], with(&[Pending, Failed, Failed, Dead]).and(reads_done()))
        .violated("at-once", &[2], with(&[Pending, Published]).and(reads_done()))
        .violated("one-failure", &[2], with(&[Pending, Failed, Published]).and(reads_done()))
        .indeterminate("no-row", with(&[]).and(reads_done()))
        .indeterminate("not-read-to-its-end", with(&right))
}

/// The message of event 1, with an envelope.
fn message(payload: Option<&str>, properties: &[(&str, &str)]) -> Story {
    let mut read = log(TopicRole::Source, &[(1, "0@0")]);
    let Event::LogEntry(LogEntry { payload_sha256, properties: own, .. }) = &mut read[0] else {
        unreachable!()
    };
    own.extend(properties.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
    if let Some(payload) = payload {
        *payload_sha256 = payload.to_owned();
    }
    Story::new().and(planned(1)).all(read)
}

fn envelope() -> Group {
    let spec = r#"{"envelope": {"of": "all",
                                "carries": {"ce_id": "original_id", "ce_time": "any"}}}"#;
    let whole = [("ce_id", "e-0001"), ("ce_time", "2026-01-01T00:00:00Z")];
    Group::check("envelope", spec, scope())
        .holds("whole", message(None, &whole))
        .graded(EvidenceSource::Broker)
        .violated("json-in-a-string", &[1], message(Some("another"), &whole))
        .violated("no-time", &[1], message(None, &whole[..1]))
        .violated("another-id", &[1], message(None, &[("ce_id", "e-0002"), whole[1]]))
        .indeterminate("never-read", Story::new().and(planned(1)))
}

fn open() -> Scope {
    Scope { drained: false, ..scope() }
}

/// Event 1 had its effect; of event 2 there is this row, and no message.
fn behind(row: &[Event]) -> Story {
    let rows = [order(1, 1, Published).to_vec(), row.to_vec()].concat();
    read(&rows, &[(1, "0@0")]).and(effect(1, A, 1)).and(stands(committed(1)))
}

fn conserved() -> Group {
    Group::check("conserved.outbox", r#"{"conserved": {}}"#, open())
        .holds("waits-in-the-outbox", behind(&order(2, 2, Pending)))
        .holds("left-to-an-operator", behind(&order(2, 2, Dead)))
        .holds("rolled-back", behind(&[]))
        .violated("ordered-without-a-row", &[2], behind(&[ordered(2, 2)]))
        .violated("marked-and-never-published", &[2], behind(&order(2, 2, Published)))
        .indeterminate("not-read", two(&order(1, 1, Pending)))
}

fn drained() -> Group {
    Group::check("drained.outbox", r#"{"drained": {}}"#, scope())
        .holds("all-out", behind(&[]))
        .holds("left-to-an-operator", behind(&order(2, 2, Dead)))
        .violated("waits-in-the-outbox", &[2], behind(&order(2, 2, Pending)))
        .violated("to-be-tried-again", &[2], behind(&order(2, 2, Failed)))
        .indeterminate("not-read", two(&order(1, 1, Pending)))
}
