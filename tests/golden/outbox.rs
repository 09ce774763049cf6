//! Cases for the checks of a transactional outbox (`announced`, `outbox_status`, `envelope`), and
//! for how `conserved` and `drained` treat an unpublished outbox row.

use ackproof::checks::Scope;
use ackproof::evidence::event::{Event, LogEntry};
use ackproof::names::RowStatus::{Dead, Failed, Pending, Published};
use ackproof::names::{CallOutcome, EvidenceSource, Operation, RowStatus, TopicRole};

use super::{CONSUMER, Group, scope};
use crate::story::*;

pub fn groups() -> Vec<Group> {
    vec![announced(), outbox_status(), envelope(), conserved(), drained()]
}

/// Two planned events, and the rows that the application and the relay committed for them.
fn with_rows(rows: &[Event]) -> Story {
    Story::new().all([planned(1), planned(2)]).all(rows.to_vec())
}

fn with_rows_and_log(rows: &[Event], messages: &[(u32, &str)]) -> Story {
    with_rows(rows).all(log(TopicRole::Source, messages)).and(reads_done())
}

/// An order and its outbox row, committed in one transaction.
fn order(ordinal: u32, transaction: i64, status: RowStatus) -> [Event; 2] {
    [ordered(ordinal, transaction), row(ordinal, status, transaction)]
}

fn announced() -> Group {
    let first_order = order(1, 1, Pending);
    let both_orders = [order(1, 1, Pending), order(2, 2, Pending)].concat();
    let both_messages = [(1, "0@0"), (2, "0@1")];
    let second_not_in_log = || with_rows_and_log(&both_orders, &[(1, "0@0")]);
    Group::check("announced", r#"{"announced": {"of": "all"}}"#, scope())
        .holds("both-out", with_rows_and_log(&both_orders, &both_messages))
        .graded(EvidenceSource::Ledger)
        .holds("rolled-back-and-not-heard-of", with_rows_and_log(&first_order, &[(1, "0@0")]))
        .holds("trimmed-with-its-effect", second_not_in_log().and(effect(1, CONSUMER, 2)))
        .holds("saved-and-published-without-an-outbox", {
            with_rows_and_log(&[ordered(1, 1), ordered(2, 2)], &both_messages)
        })
        .holds("trimmed-and-confirmed", {
            second_not_in_log().and(call("relay/1", Operation::Publish, 2, CallOutcome::Ok, None))
        })
        .graded(EvidenceSource::Claimed)
        .violated("nobody-hears-of-it", &[2], second_not_in_log())
        .violated("nobody-ordered-it", &[2], with_rows_and_log(&first_order, &both_messages))
        .violated("by-another-transaction", &[2], {
            let not_atomic = [ordered(2, 2), row(2, Pending, 3)];
            with_rows_and_log(&[order(1, 1, Pending), not_atomic].concat(), &both_messages)
        })
        .indeterminate("nothing-ordered", with_rows_and_log(&[], &[]))
        .indeterminate("log-not-read", with_rows(&both_orders).and(reads_done()))
}

fn outbox_status() -> Group {
    let spec = r#"{"outbox_status": {"of": "all", "passes": ["pending", "failed", "published"],
                                     "failures": {"exactly": 2}}}"#;
    let transitions = |ordinal: u32, statuses: &[RowStatus]| -> Vec<Event> {
        statuses.iter().map(|status| row(ordinal, *status, 1)).collect()
    };
    let expected = [Pending, Failed, Failed, Published];
    let second_row = |statuses: &[RowStatus]| {
        with_rows(&[transitions(1, &expected), transitions(2, statuses)].concat())
    };
    Group::check("outbox_status", spec, scope())
        .holds("tried-again", second_row(&expected).and(reads_done()))
        .violated("dead", &[2], second_row(&[Pending, Failed, Failed, Dead]).and(reads_done()))
        .violated("at-once", &[2], second_row(&[Pending, Published]).and(reads_done()))
        .violated("one-failure", &[2], second_row(&[Pending, Failed, Published]).and(reads_done()))
        .indeterminate("no-row", second_row(&[]).and(reads_done()))
        .indeterminate("not-read-to-its-end", second_row(&expected))
}

/// The source topic has event 1 with these additional headers, and optionally another payload.
fn message(payload_hash: Option<&str>, headers: &[(&str, &str)]) -> Story {
    let mut events = log(TopicRole::Source, &[(1, "0@0")]);
    let Event::LogEntry(LogEntry { payload_sha256, properties, .. }) = &mut events[0] else {
        unreachable!()
    };
    let headers = headers.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    properties.extend(headers);
    if let Some(hash) = payload_hash {
        *payload_sha256 = hash.to_owned();
    }
    Story::new().and(planned(1)).all(events)
}

fn envelope() -> Group {
    let spec = r#"{"envelope": {"of": "all",
                                "carries": {"ce_id": "original_id", "ce_time": "any"}}}"#;
    let headers = [("ce_id", "e-0001"), ("ce_time", "2026-01-01T00:00:00Z")];
    Group::check("envelope", spec, scope())
        .holds("whole", message(None, &headers))
        .graded(EvidenceSource::Broker)
        .violated("json-in-a-string", &[1], message(Some("another"), &headers))
        .violated("no-time", &[1], message(None, &headers[..1]))
        .violated("another-id", &[1], message(None, &[("ce_id", "e-0002"), headers[1]]))
        .indeterminate("never-read", Story::new().and(planned(1)))
}

/// Event 1 was published and processed. Event 2 has these rows, and no message.
fn second_unpublished(second_rows: &[Event]) -> Story {
    let rows = [order(1, 1, Published).to_vec(), second_rows.to_vec()].concat();
    with_rows_and_log(&rows, &[(1, "0@0")]).and(effect(1, CONSUMER, 1)).and(stands(committed(1)))
}

fn conserved() -> Group {
    Group::check("conserved.outbox", r#"{"conserved": {}}"#, Scope { drained: false, ..scope() })
        .holds("waits-in-the-outbox", second_unpublished(&order(2, 2, Pending)))
        .holds("left-to-an-operator", second_unpublished(&order(2, 2, Dead)))
        .holds("rolled-back", second_unpublished(&[]))
        .violated("ordered-without-a-row", &[2], second_unpublished(&[ordered(2, 2)]))
        .violated("marked-and-never-published", &[2], second_unpublished(&order(2, 2, Published)))
        .indeterminate("not-read", with_rows(&order(1, 1, Pending)))
}

fn drained() -> Group {
    Group::check("drained.outbox", r#"{"drained": {}}"#, scope())
        .holds("all-out", second_unpublished(&[]))
        .holds("left-to-an-operator", second_unpublished(&order(2, 2, Dead)))
        .violated("waits-in-the-outbox", &[2], second_unpublished(&order(2, 2, Pending)))
        .violated("to-be-tried-again", &[2], second_unpublished(&order(2, 2, Failed)))
        .indeterminate("not-read", with_rows(&order(1, 1, Pending)))
}
