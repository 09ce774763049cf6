//! Cases for the checks of read models: `agrees`, `reconciled`, and `conserved` for an event that a
//! newer one superseded. Events 1 and 3 have the key `k1`, and event 2 has `k0`.

use ackproof::internals::{Event, EvidenceSource, TopicRole};

use super::{CONSUMER, CaseGroup, is_settle_step};
use crate::history_builder::*;

pub fn groups() -> Vec<CaseGroup> {
    vec![agrees(), reconciled(), superseded()]
}

/// An effect that sets the amount of the event's key.
fn sets(seq: i64, ordinal: u32, amount: i64) -> Event {
    let Event::AuditRow(mut row) = effect(seq, CONSUMER, ordinal) else { unreachable!() };
    row.values = format!(r#"{{"id": {seq}, "entity": "k{}", "amount": {amount}}}"#, ordinal % 2);
    Event::AuditRow(row)
}

/// The read model's row for a key.
fn snapshot(key: u32, amount: i64) -> Event {
    let entity = format!("k{key}");
    Event::SnapshotRow { destination: DESTINATION.to_owned(), entity, version: 1, amount }
}

fn three_planned() -> HistoryBuilder {
    HistoryBuilder::new().extend([planned(1), planned(2), planned(3)])
}

fn agrees() -> CaseGroup {
    let newest_first = || three_planned().extend([sets(1, 3, 30), sets(2, 1, 10), sets(3, 2, 20)]);
    let correct_rows = || [snapshot(1, 30), snapshot(0, 20)];
    CaseGroup::check("agrees", r#"{"agrees": {}}"#, default_scope())
        .holds("the-newest-though-it-came-first", {
            newest_first().extend(correct_rows()).and(reads_done())
        })
        .evidence(EvidenceSource::Database)
        .violated("the-last-that-came", &[1, 3], {
            newest_first().extend([snapshot(1, 10), snapshot(0, 20)]).and(reads_done())
        })
        .violated("right-by-chance-in-an-older-version", &[1, 3], {
            let versioned = |n: u32| {
                let Event::Planned(mut event) = planned(n) else { unreachable!() };
                event.properties.insert("ce_sequence".to_owned(), n.to_string());
                Event::Planned(event)
            };
            // Both events have the same amount, but the row has the version of the older one.
            let history = HistoryBuilder::new().extend([1, 3].map(versioned));
            history.extend([sets(1, 3, 9), sets(2, 1, 9)]).and(snapshot(1, 9)).and(reads_done())
        })
        .violated("a-missing-row", &[2], newest_first().and(snapshot(1, 30)).and(reads_done()))
        .indeterminate("an-effect-without-an-amount", {
            newest_first().and(effect(4, CONSUMER, 2)).extend(correct_rows()).and(reads_done())
        })
        .indeterminate("not-read-to-the-end", newest_first().extend(correct_rows()))
}

fn reconciled() -> CaseGroup {
    let workload = || HistoryBuilder::new().extend([poison(1), planned(2), poison(3)]);
    let drift = |key: u32| {
        let entity = format!("k{key}");
        Event::DriftRow { destination: DESTINATION.to_owned(), entity, found: 10, corrected: 30 }
    };
    CaseGroup::check("reconciled", r#"{"reconciled": {"of": "poison"}}"#, default_scope())
        .holds("listed-and-no-other", workload().and(drift(1)).and(reads_done()))
        .evidence(EvidenceSource::Database)
        .violated("nothing-is-listed", &[1, 3], workload().and(reads_done()))
        .violated("a-clean-one-is-listed", &[2], {
            workload().extend([drift(1), drift(0)]).and(reads_done())
        })
        .indeterminate("not-read-to-the-end", workload().and(drift(1)))
}

/// Of the two events of `k1`, `applied` has an effect and `skipped` has only an inbox row.
fn one_skipped(skipped: u32, applied: u32, inbox_result: &str) -> HistoryBuilder {
    let inbox_row = Event::InboxRow {
        event: event_id(skipped),
        destination: DESTINATION.to_owned(),
        fingerprint: format!("payload-{skipped}"),
        result: Some(inbox_result.to_owned()),
    };
    three_planned()
        .extend([confirmed(1, "0@0"), confirmed(2, "0@1"), confirmed(3, "0@2")])
        .extend(final_read(TopicRole::Source, &[(1, "0@0"), (2, "0@1"), (3, "0@2")]))
        .extend([final_cursor(committed(3)), effect(1, CONSUMER, 2)])
        .extend([effect(2, CONSUMER, applied), inbox_row, reads_done()])
}

fn superseded() -> CaseGroup {
    let older_skipped = || one_skipped(1, 3, "superseded");
    CaseGroup::check("conserved.superseded", r#"{"conserved": {}}"#, default_scope())
        .holds("a-newer-one-was-there", older_skipped())
        .violated("an-older-one-was-there", &[3], one_skipped(3, 1, "superseded"))
        .violated("a-newer-one-that-was-taken-back", &[1, 3], {
            older_skipped().and(audit_row(3, "DELETE", 3, CONSUMER, 3))
        })
        .violated("done-without-an-effect", &[1], one_skipped(1, 3, "done"))
        .indeterminate("not-read-to-the-end", older_skipped().without(is_settle_step))
}
