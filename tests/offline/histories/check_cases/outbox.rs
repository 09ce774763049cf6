//! Cases for the checks of a transactional outbox (`announced`, `outbox_status`, `envelope`), and
//! for how `conserved` and `drained` treat an unpublished outbox row.

use ackproof::internals::RowStatus::{Dead, Failed, Pending, Published};
use ackproof::internals::{
    CallOutcome, Event, EvidenceSource, LogEntry, Operation, RowStatus, Scope, TopicRole,
};

use super::{CONSUMER, CaseGroup};
use crate::history_builder::*;

pub fn groups() -> Vec<CaseGroup> {
    vec![announced(), outbox_status(), envelope(), conserved(), drained()]
}

/// Two planned events, and the rows that the application and the relay committed for them.
fn with_rows(rows: &[Event]) -> HistoryBuilder {
    HistoryBuilder::new().extend([planned(1), planned(2)]).extend(rows.to_vec())
}

fn with_rows_and_log(rows: &[Event], messages: &[(u32, &str)]) -> HistoryBuilder {
    with_rows(rows).extend(final_read(TopicRole::Source, messages)).and(reads_done())
}

/// An order and its outbox row, committed in one transaction.
fn order(ordinal: u32, transaction: i64, status: RowStatus) -> [Event; 2] {
    [order_row(ordinal, transaction), outbox_row(ordinal, status, transaction)]
}

fn announced() -> CaseGroup {
    let first_order = order(1, 1, Pending);
    let both_orders = [order(1, 1, Pending), order(2, 2, Pending)].concat();
    let both_messages = [(1, "0@0"), (2, "0@1")];
    let second_not_in_log = || with_rows_and_log(&both_orders, &[(1, "0@0")]);
    CaseGroup::check("announced", r#"{"announced": {"of": "all"}}"#, default_scope())
        .holds("both-out", with_rows_and_log(&both_orders, &both_messages))
        .evidence(EvidenceSource::Database)
        .holds("rolled-back-and-not-heard-of", with_rows_and_log(&first_order, &[(1, "0@0")]))
        .holds("trimmed-with-its-effect", second_not_in_log().and(effect(1, CONSUMER, 2)))
        .holds("saved-and-published-without-an-outbox", {
            with_rows_and_log(&[order_row(1, 1), order_row(2, 2)], &both_messages)
        })
        .holds("trimmed-and-confirmed", {
            second_not_in_log().and(call_result(
                "relay/1",
                Operation::Publish,
                2,
                CallOutcome::Ok,
                None,
            ))
        })
        .evidence(EvidenceSource::Claimed)
        .violated("nobody-hears-of-it", &[2], second_not_in_log())
        .violated("nobody-ordered-it", &[2], with_rows_and_log(&first_order, &both_messages))
        .violated("by-another-transaction", &[2], {
            let not_atomic = [order_row(2, 2), outbox_row(2, Pending, 3)];
            with_rows_and_log(&[order(1, 1, Pending), not_atomic].concat(), &both_messages)
        })
        .indeterminate("nothing-ordered", with_rows_and_log(&[], &[]))
        .indeterminate("log-not-read", with_rows(&both_orders).and(reads_done()))
}

fn outbox_status() -> CaseGroup {
    let spec = r#"{"outbox_status": {"of": "all", "passes": ["pending", "failed", "published"],
                                     "failures": {"exactly": 2}}}"#;
    let transitions = |ordinal: u32, statuses: &[RowStatus]| -> Vec<Event> {
        statuses.iter().map(|status| outbox_row(ordinal, *status, 1)).collect()
    };
    let expected = [Pending, Failed, Failed, Published];
    let second_row = |statuses: &[RowStatus]| {
        with_rows(&[transitions(1, &expected), transitions(2, statuses)].concat())
    };
    CaseGroup::check("outbox_status", spec, default_scope())
        .holds("tried-again", second_row(&expected).and(reads_done()))
        .violated("dead", &[2], second_row(&[Pending, Failed, Failed, Dead]).and(reads_done()))
        .violated("at-once", &[2], second_row(&[Pending, Published]).and(reads_done()))
        .violated("one-failure", &[2], second_row(&[Pending, Failed, Published]).and(reads_done()))
        .indeterminate("no-row", second_row(&[]).and(reads_done()))
        .indeterminate("not-read-to-its-end", second_row(&expected))
}

/// The source topic has event 1 with these additional headers, and optionally another payload.
fn message(payload_hash: Option<&str>, headers: &[(&str, &str)]) -> HistoryBuilder {
    let mut events = final_read(TopicRole::Source, &[(1, "0@0")]);
    let Event::LogEntry(LogEntry { payload_sha256, properties, .. }) = &mut events[0] else {
        unreachable!()
    };
    let headers = headers.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    properties.extend(headers);
    if let Some(hash) = payload_hash {
        *payload_sha256 = hash.to_owned();
    }
    HistoryBuilder::new().and(planned(1)).extend(events)
}

fn envelope() -> CaseGroup {
    let spec = r#"{"envelope": {"of": "all",
                                "carries": {"ce_id": "original_id", "ce_time": "any"}}}"#;
    let headers = [("ce_id", "e-0001"), ("ce_time", "2026-01-01T00:00:00Z")];
    CaseGroup::check("envelope", spec, default_scope())
        .holds("whole", message(None, &headers))
        .evidence(EvidenceSource::Broker)
        .violated("json-in-a-string", &[1], message(Some("another"), &headers))
        .violated("no-time", &[1], message(None, &headers[..1]))
        .violated("another-id", &[1], message(None, &[("ce_id", "e-0002"), headers[1]]))
        .indeterminate("never-read", HistoryBuilder::new().and(planned(1)))
}

/// Event 1 was published and processed. Event 2 has these rows, and no message.
fn second_unpublished(second_rows: &[Event]) -> HistoryBuilder {
    let rows = [order(1, 1, Published).to_vec(), second_rows.to_vec()].concat();
    with_rows_and_log(&rows, &[(1, "0@0")])
        .and(effect(1, CONSUMER, 1))
        .and(final_cursor(committed(1)))
}

fn conserved() -> CaseGroup {
    CaseGroup::check(
        "conserved.outbox",
        r#"{"conserved": {}}"#,
        Scope { drained: false, ..default_scope() },
    )
    .holds("waits-in-the-outbox", second_unpublished(&order(2, 2, Pending)))
    .holds("left-to-an-operator", second_unpublished(&order(2, 2, Dead)))
    .holds("rolled-back", second_unpublished(&[]))
    .violated("ordered-without-a-row", &[2], second_unpublished(&[order_row(2, 2)]))
    .violated("marked-and-never-published", &[2], second_unpublished(&order(2, 2, Published)))
    .indeterminate("not-read", with_rows(&order(1, 1, Pending)))
}

fn drained() -> CaseGroup {
    CaseGroup::check("drained.outbox", r#"{"drained": {}}"#, default_scope())
        .holds("all-out", second_unpublished(&[]))
        .holds("left-to-an-operator", second_unpublished(&order(2, 2, Dead)))
        .violated("waits-in-the-outbox", &[2], second_unpublished(&order(2, 2, Pending)))
        .violated("to-be-tried-again", &[2], second_unpublished(&order(2, 2, Failed)))
        .indeterminate("not-read", with_rows(&order(1, 1, Pending)))
}
