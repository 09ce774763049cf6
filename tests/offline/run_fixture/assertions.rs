//! Modifies a `RunFixture`, judges it, and asserts the outcome, cause and reason of its cell.

use ackproof::internals::{Event, FaultProbe, ProbeTiming, ReadKind};
use ackproof::{Cause, CellReport, Outcome};

use super::{RunFixture, SUBJECT};
use crate::history_builder::{HistoryBuilder, effect};

/// Judges the passing run after `modify` has changed it.
pub fn judge_cell(modify: impl FnOnce(&mut RunFixture)) -> CellReport {
    let mut fixture = RunFixture::new();
    modify(&mut fixture);
    fixture.cell_report()
}

/// `reason` has to be a part of the cell's reason.
#[track_caller]
pub fn assert_outcome(report: &CellReport, outcome: Outcome, cause: Option<Cause>, reason: &str) {
    assert_eq!((report.outcome, report.cause), (outcome, cause), "{}", report.reason);
    assert!(report.reason.contains(reason), "'{}' does not contain '{reason}'", report.reason);
}

#[track_caller]
pub(crate) fn assert_passes(report: &CellReport) {
    assert_outcome(report, Outcome::Pass, None, "");
}

/// Asserts that the cell is inconclusive because a fault's injection was not confirmed.
#[track_caller]
pub(crate) fn assert_unconfirmed(report: &CellReport, reason: &str) {
    assert_outcome(report, Outcome::Inconclusive, Some(Cause::FaultNotLanded), reason);
}

#[track_caller]
pub fn assert_inconclusive(cause: Cause, reason: &str, modify: impl FnOnce(&mut RunFixture)) {
    assert_outcome(&judge_cell(modify), Outcome::Inconclusive, Some(cause), reason);
}

/// Removes the matching records from the subject's history.
#[track_caller]
pub fn assert_inconclusive_without(
    cause: Cause,
    reason: &str,
    is_removed: impl Fn(&Event) -> bool,
) {
    assert_inconclusive(cause, reason, |fixture| {
        fixture.edit_history(SUBJECT, |history| history.without(is_removed));
    });
}

/// Appends a record to the subject's history.
#[track_caller]
pub fn assert_inconclusive_with(cause: Cause, reason: &str, event: Event) {
    assert_inconclusive(cause, reason, |fixture| {
        fixture.edit_history(SUBJECT, |history| history.and(event))
    });
}

/// Edits the subject's probe before or after the kill, which must leave the kill unconfirmed.
#[track_caller]
pub fn assert_probe_refutes_kill(
    reason: &str,
    timing: ProbeTiming,
    edit_probe: impl Fn(&mut FaultProbe),
) {
    let edit = |event: &mut Event| {
        if let Event::Probe(probe) = event
            && probe.when == timing
        {
            edit_probe(probe);
        }
    };
    let report = judge_cell(|fixture| fixture.edit_history(SUBJECT, |history| history.edit(edit)));
    assert_unconfirmed(&report, reason);
}

/// Gives event 1 a second effect, which violates the `effects` check.
pub fn add_duplicate_effect(history: HistoryBuilder) -> HistoryBuilder {
    let duplicate = |read_kind| {
        let Event::AuditRow(mut row) = effect(9, "consumer/1", 1) else { unreachable!() };
        row.why = read_kind;
        Event::AuditRow(row)
    };
    history.and(duplicate(ReadKind::Final)).and(duplicate(ReadKind::Teardown))
}

/// The record of a problem that the runner had.
pub fn trouble(cause: Cause) -> Event {
    Event::Trouble {
        cause,
        place: String::from("somewhere"),
        detail: String::from("broke"),
        setup_failure: None,
    }
}
