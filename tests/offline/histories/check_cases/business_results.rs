//! Cases for the checks of business results (`issued`, `charges`, `sums`) and of database cost
//! (`statements`, `lookups`).

use ackproof::internals::{CallOutcome, Event, EvidenceSource, PlannedEvent, Role};

use super::{CONSUMER, CaseGroup, REDRIVER, RESTARTED, is_settle_step};
use crate::history_builder::*;

pub fn groups() -> Vec<CaseGroup> {
    vec![issued(), charges(), sums(), statements(), lookups()]
}

/// Events 1, 3 and 5, which share a key, are published and have these results.
fn three_requests(results: impl IntoIterator<Item = Event>) -> HistoryBuilder {
    HistoryBuilder::new()
        .extend([planned(1), planned(3), planned(5)])
        .extend([confirmed(1, "0@0"), confirmed(3, "0@1"), confirmed(5, "0@2")])
        .extend(results)
        .and(reads_done())
}

/// The publish of the only event ends with this outcome.
fn unconfirmed_request(outcome: CallOutcome) -> HistoryBuilder {
    HistoryBuilder::new().and(planned(1)).and(publish_result(1, outcome, None)).and(reads_done())
}

fn issued() -> CaseGroup {
    let first = || effect(1, CONSUMER, 1);
    let second = || effect(2, CONSUMER, 3);
    let two_of_three = || three_requests([first(), effect(2, RESTARTED, 5), rejected(3)]);
    let first_confirmed =
        || HistoryBuilder::new().extend([planned(1), planned(3), confirmed(1, "0@0")]);
    CaseGroup::check("issued", r#"{"issued": {"stock": 2}}"#, default_scope())
        .holds("two-of-three", two_of_three())
        .evidence(EvidenceSource::Database)
        .holds("nobody-else-asked", {
            first_confirmed().and(confirmed(3, "0@1")).extend([first(), second(), reads_done()])
        })
        .holds("an-unknown-publication-asks-for-nothing", {
            let unknown = publish_result(3, CallOutcome::Unknown, None);
            first_confirmed().and(unknown).and(first()).and(reads_done())
        })
        .violated("one-too-many", &[1, 3, 5], {
            three_requests([first(), second(), effect(3, RESTARTED, 5)])
        })
        .violated("rejected-though-one-was-left", &[3, 5], {
            three_requests([first(), rejected(3), rejected(5)])
        })
        .violated("two-for-the-same", &[1], {
            three_requests([first(), effect(2, RESTARTED, 1), rejected(3), rejected(5)])
        })
        .violated("no-answer", &[5], three_requests([first(), second()]))
        .violated("issued-and-rejected", &[3], {
            three_requests([first(), second(), rejected(3), rejected(5)])
        })
        .indeterminate("trail-not-read", two_of_three().without(is_settle_step))
        .indeterminate("nothing-published", unconfirmed_request(CallOutcome::Error))
}

/// A request to the payment provider, with the event id as its idempotency key.
fn charge_request(ordinal: u32, charged: bool) -> Event {
    Event::ChargeAsked {
        event: event_id(ordinal),
        key: Some(event_id(ordinal)),
        charged,
        answered: true,
    }
}

fn charges() -> CaseGroup {
    let spec = r#"{"charges": {"of": "all", "count": {"exactly": 1}}}"#;
    let once_each = || three_requests([1, 3, 5].map(|n| charge_request(n, true)));
    CaseGroup::check("charges", spec, default_scope())
        .holds("once-each", once_each())
        .evidence(EvidenceSource::Wire)
        .holds("asked-again-under-the-same-key", once_each().and(charge_request(3, false)))
        .holds("an-unknown-publication-without-a-charge", {
            once_each().extend([planned(2), publish_result(2, CallOutcome::Unknown, None)])
        })
        .violated("charged-twice", &[3], once_each().and(charge_request(3, true)))
        .holds("second-charge-refunded", {
            let refund = Event::ChargeRefunded { event: event_id(3) };
            once_each().and(charge_request(3, true)).and(refund)
        })
        .violated("only-charge-refunded", &[3], {
            once_each().and(Event::ChargeRefunded { event: event_id(3) })
        })
        .violated("never-charged", &[5], {
            three_requests([charge_request(1, true), charge_request(3, true)])
        })
        .indeterminate("somebody-may-be-at-work", once_each().without(is_settle_step))
        .indeterminate("nothing-published", unconfirmed_request(CallOutcome::Unknown))
        .violated("publish-refused", &[1], unconfirmed_request(CallOutcome::Error))
}

/// Plans an event that adds `amount` to its key's total: 1 is a like, and -1 an unlike.
fn adds(ordinal: u32, amount: i64) -> Event {
    let Event::Planned(event) = planned(ordinal) else { unreachable!() };
    Event::Planned(PlannedEvent { amount: Some(amount), ..event })
}

fn total(entity: &str, amount: i64) -> Event {
    Event::TotalRow { destination: DESTINATION.to_owned(), entity: entity.to_owned(), amount }
}

fn sums() -> CaseGroup {
    let likes = || {
        let events = [(1, 1), (3, 1), (5, 1), (7, -1)].map(|(n, amount)| adds(n, amount));
        let messages = [(1, "0@0"), (3, "0@1"), (5, "0@2"), (7, "0@3")];
        let confirmations = messages.map(|(n, position)| confirmed(n, position));
        HistoryBuilder::new().extend(events).extend(confirmations).and(reads_done())
    };
    let correct = || likes().and(total("k1", 2));
    CaseGroup::check("sums", r#"{"sums": {}}"#, default_scope())
        .holds("three-likes-and-an-unlike", correct())
        .evidence(EvidenceSource::Database)
        .holds("an-unknown-publication-adds-nothing", {
            correct().extend([adds(2, 1), publish_result(2, CallOutcome::Unknown, None)])
        })
        .holds("nothing-was-written-and-nothing-comes-to-it", {
            let zero_sum = [adds(1, 1), adds(3, -1), confirmed(1, "0@0"), confirmed(3, "0@1")];
            HistoryBuilder::new().extend(zero_sum).and(reads_done())
        })
        .violated("one-counted-twice", &[1, 3, 5, 7], likes().and(total("k1", 3)))
        .violated("nothing-was-written", &[1, 3, 5, 7], likes())
        .indeterminate("one-does-not-say-what-it-adds", {
            correct().extend([planned(9), confirmed(9, "0@4")])
        })
        .indeterminate("totals-not-read", correct().without(is_settle_step))
}

fn statements() -> CaseGroup {
    let spec = r#"{"statements": {"count": {"at_most": 8}}}"#;
    let sent = |worker: &str, sent| Event::Statements { process: process(worker), sent };
    CaseGroup::check("statements", spec, default_scope())
        .holds("of-two-processes", three_requests([sent(CONSUMER, 5), sent(RESTARTED, 3)]))
        .evidence(EvidenceSource::Wire)
        .holds("a-redriver-does-not-count", {
            let redriver = [started(REDRIVER, Role::Redriver), sent(REDRIVER, 90)];
            three_requests([sent(CONSUMER, 5)]).extend(redriver)
        })
        .violated("too-many", &[1, 3, 5], three_requests([sent(CONSUMER, 5), sent(RESTARTED, 4)]))
        .indeterminate("nobody-counted", three_requests([]))
        .indeterminate("one-was-not-counted", {
            three_requests([sent(CONSUMER, 5), started(RESTARTED, Role::Consumer)])
        })
}

/// A deduplication lookup read `pages` pages while the processing log had `log_rows` rows.
fn lookup(ordinal: u32, pages: u64, log_rows: u64) -> Event {
    Event::LookedUp {
        event: event_id(ordinal),
        destination: DESTINATION.to_owned(),
        pages,
        log_rows,
    }
}

fn lookups() -> CaseGroup {
    let short_log = || HistoryBuilder::new().extend([lookup(1, 2, 4), lookup(3, 2, 4)]);
    let long_log = |pages| short_log().extend([lookup(1, pages, 90), lookup(3, 2, 90)]);
    CaseGroup::check("lookups", r#"{"lookups": {}}"#, default_scope())
        .holds("as-many-as-before", long_log(2))
        .evidence(EvidenceSource::Database)
        .holds("fewer-than-before", long_log(1))
        .violated("one-has-become-dearer", &[1], long_log(9))
        .indeterminate("asked-once", short_log())
        .indeterminate(
            "no-page-was-counted",
            HistoryBuilder::new().extend([lookup(1, 0, 4), lookup(1, 0, 90)]),
        )
        .indeterminate(
            "the-log-did-not-grow",
            short_log().extend([lookup(1, 2, 4), lookup(3, 2, 4)]),
        )
}
