//! Cases for checks of the state after a unit or a phase: `acknowledged`, `answers`, `effects`
//! with `after`, `balance` and `numbers`.

use ackproof::internals::{CallOutcome, Event, EvidenceSource, Operation, ReadKind, TopicRole};

use super::{CONSUMER, CaseGroup, DLQ, REDRIVER, two_on_kafka};
use crate::history_builder::*;

pub fn groups() -> Vec<CaseGroup> {
    vec![acknowledged(), not_acknowledged(), answers(), effects_after(), balance(), numbers()]
}

/// Both events are in the log, and the group has committed this offset.
fn at_offset(next_offset: i64) -> HistoryBuilder {
    two_on_kafka()
        .extend(final_read(TopicRole::Source, &[(1, "0@0"), (2, "0@1")]))
        .and(final_cursor(committed(next_offset)))
}

fn acknowledged() -> CaseGroup {
    let spec = r#"{"acknowledged": {"of": "all", "count": {"exactly": 1}}}"#;
    CaseGroup::check("acknowledged", spec, default_scope())
        .holds("both", at_offset(2).and(reads_done()))
        .evidence(EvidenceSource::Broker)
        .holds("both-and-trimmed", {
            let history = HistoryBuilder::new().extend([planned(1), confirmed(1, "7:0")]);
            history
                .extend(final_read(TopicRole::Source, &[]))
                .and(final_cursor(mark_delete_at((7, 0))))
                .and(reads_done())
        })
        .violated("the-second-is-left", &[2], at_offset(1).and(reads_done()))
        .indeterminate("not-read-to-the-end", at_offset(2))
        .indeterminate("one-of-which-nobody-knows", at_offset(2).and(planned(3)).and(reads_done()))
}

fn not_acknowledged() -> CaseGroup {
    let spec = r#"{"acknowledged": {"of": "all", "count": {"exactly": 0}}}"#;
    CaseGroup::check("acknowledged.none", spec, default_scope())
        .holds("neither", at_offset(0).and(reads_done()))
        .violated("the-first", &[1], at_offset(1).and(reads_done()))
        .indeterminate("no-position", {
            let is_cursor = |event: &Event| matches!(event, Event::Stands { .. });
            at_offset(0).without(is_cursor).and(reads_done())
        })
}

fn inbox_row(ordinal: u32, result: Option<&str>) -> Event {
    Event::InboxRow {
        event: event_id(ordinal),
        destination: DESTINATION.to_owned(),
        fingerprint: format!("payload-{ordinal}"),
        result: result.map(str::to_owned),
    }
}

fn answers() -> CaseGroup {
    let second_unconfirmed =
        || HistoryBuilder::new().extend([planned(1), planned(2), confirmed(1, "0@0")]);
    let answered = |n| inbox_row(n, Some("effect 1"));
    CaseGroup::check("answers", r#"{"answers": {"of": "all"}}"#, default_scope())
        .holds("both", two_on_kafka().extend([answered(1), answered(2)]).and(reads_done()))
        .evidence(EvidenceSource::Database)
        .holds("one-that-may-not-exist", second_unconfirmed().and(answered(1)).and(reads_done()))
        .violated("one-never-handled", &[2], two_on_kafka().and(answered(1)).and(reads_done()))
        .violated("a-row-that-nobody-finished", &[2], {
            two_on_kafka().extend([answered(1), inbox_row(2, None)]).and(reads_done())
        })
        .indeterminate("none-that-is-known-to-exist", {
            HistoryBuilder::new().and(planned(1)).and(reads_done())
        })
        .indeterminate("not-read-to-the-end", two_on_kafka().extend([answered(1), answered(2)]))
}

/// A read of the audit table after a phase, with one effect for each of these events.
fn audit_after(phase: &str, ordinals: &[u32]) -> Vec<Event> {
    let rows = ordinals.iter().map(|n| {
        let Event::AuditRow(mut row) = effect(i64::from(*n), CONSUMER, *n) else { unreachable!() };
        row.why = ReadKind::During;
        Event::AuditRow(row)
    });
    let end = Event::AuditRead { after: phase.to_owned(), rows: ordinals.len() as u64 };
    rows.chain([end]).collect()
}

fn effects_after() -> CaseGroup {
    let spec = r#"{"effects": {"of": "all", "count": {"exactly": 0}, "after": "publish"}}"#;
    let published = || HistoryBuilder::new().extend([planned(1), confirmed(1, "0@0")]);
    let handle = |history: HistoryBuilder| {
        history.extend(audit_after("handle", &[1])).and(effect(1, CONSUMER, 1)).and(reads_done())
    };
    CaseGroup::check("effects.after", spec, default_scope())
        .holds("none-then-and-one-later", handle(published().extend(audit_after("publish", &[]))))
        .violated("one-already", &[1], handle(published().extend(audit_after("publish", &[1]))))
        .indeterminate("not-read-then", handle(published()))
}

/// An effect that adds `amount` to the balance of the key `k`.
fn adds(seq: i64, ordinal: u32, amount: i64) -> Event {
    with_amount(effect(seq, CONSUMER, ordinal), seq, amount)
}

fn with_amount(event: Event, row_id: i64, amount: i64) -> Event {
    let Event::AuditRow(mut row) = event else { unreachable!() };
    row.values =
        format!(r#"{{"id": {row_id}, "entity": "k", "amount": {amount}, "event_id": "e"}}"#);
    Event::AuditRow(row)
}

fn balance() -> CaseGroup {
    let audit = |rows: Vec<Event>| HistoryBuilder::new().extend(rows).and(reads_done());
    CaseGroup::check("balance", r#"{"balance": {"never_below": 0}}"#, default_scope())
        .holds("like-then-unlike", audit(vec![adds(1, 1, 1), adds(2, 2, -1)]))
        .evidence(EvidenceSource::Database)
        .holds("an-amount-that-is-corrected", {
            let update = with_amount(audit_row(2, "UPDATE", 2, CONSUMER, 1), 1, 2);
            audit(vec![adds(1, 1, 1), update, adds(3, 2, -2)])
        })
        .violated("unlike-first", &[2], audit(vec![adds(1, 2, -1), adds(2, 1, 1)]))
        .violated("a-like-that-is-taken-back", &[1], {
            let delete = with_amount(audit_row(3, "DELETE", 3, CONSUMER, 1), 1, 1);
            audit(vec![adds(1, 1, 1), adds(2, 2, -1), delete])
        })
        .indeterminate("a-row-without-values", audit(vec![effect(1, CONSUMER, 1)]))
        .indeterminate("not-read-to-the-end", HistoryBuilder::new().and(adds(1, 1, 1)))
}

/// Event 1 has its effect. Event 2 was dead-lettered and redriven, and is now in the backlog.
fn redriven_and_pending() -> HistoryBuilder {
    HistoryBuilder::new()
        .extend([planned(1), poison(2), confirmed(1, "0@0"), confirmed(2, "0@1")])
        .extend([received(CONSUMER, 1), received(CONSUMER, 2), received(CONSUMER, 2)])
        .and(call_result(CONSUMER, Operation::DeadLetter, 2, CallOutcome::Ok, None))
        .wait_ms(9)
        .and(call_result(REDRIVER, Operation::Redrive, 2, CallOutcome::Ok, None))
        .extend(final_read(TopicRole::Source, &[(1, "0@0"), (2, "0@1"), (2, "0@2")]))
        .extend([final_cursor(committed(2)), effect(1, CONSUMER, 1)])
}

fn numbers() -> CaseGroup {
    let spec = r#"{"numbers": {"deliveries": {"exactly": 3}, "effects": {"exactly": 1},
        "dead_letters_unresolved": {"exactly": 0}, "unresolved": {"exactly": 1},
        "retry_ms": {"exactly": 1}, "dlq_ms": {"exactly": 10}}}"#;
    let empty_dlq = || final_read(DLQ, &[]);
    CaseGroup::check("numbers", spec, default_scope())
        .holds("each-another-one", redriven_and_pending().extend(empty_dlq()).and(reads_done()))
        .evidence(EvidenceSource::Claimed)
        .violated("both-are-missing", &[1, 2], {
            let is_effect = |event: &Event| matches!(event, Event::AuditRow(_));
            redriven_and_pending().without(is_effect).and(reads_done()).extend(empty_dlq())
        })
        .indeterminate("not-read-to-the-end", redriven_and_pending().extend(empty_dlq()))
}
