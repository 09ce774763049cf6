//! Modifies a `RunFixture`, judges it, and asserts the outcome, cause and reason of its cell.

use ackproof::evidence::event::{Event, FaultProbe, ProbeTiming, ReadKind};
use ackproof::names::{Cause, Outcome};
use ackproof::verdict::CellReport;

use super::{SUBJECT, World};
use crate::story::{Story, effect};

/// Judges the passing run after `modify` has changed it.
pub fn cell(modify: impl FnOnce(&mut World)) -> CellReport {
    let mut fixture = World::new();
    modify(&mut fixture);
    fixture.outcome()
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
pub fn inconclusive(cause: Cause, reason: &str, modify: impl FnOnce(&mut World)) {
    assert_outcome(&cell(modify), Outcome::Inconclusive, Some(cause), reason);
}

/// Removes the matching records from the subject's history.
#[track_caller]
pub fn without(cause: Cause, reason: &str, is_removed: impl Fn(&Event) -> bool) {
    inconclusive(cause, reason, |fixture| {
        fixture.tell(SUBJECT, |history| history.without(is_removed));
    });
}

/// Appends a record to the subject's history.
#[track_caller]
pub fn with(cause: Cause, reason: &str, event: Event) {
    inconclusive(cause, reason, |fixture| fixture.tell(SUBJECT, |history| history.and(event)));
}

/// Edits the subject's probe before or after the kill, which must leave the kill unconfirmed.
#[track_caller]
pub fn lying(reason: &str, timing: ProbeTiming, edit_probe: impl Fn(&mut FaultProbe)) {
    let edit = |event: &mut Event| {
        if let Event::Probe(probe) = event
            && probe.when == timing
        {
            edit_probe(probe);
        }
    };
    let report = cell(|fixture| fixture.tell(SUBJECT, |history| history.with(edit)));
    assert_unconfirmed(&report, reason);
}

/// Gives event 1 a second effect, which violates the `effects` check.
pub fn doubled(history: Story) -> Story {
    let duplicate = |read_kind| {
        let Event::AuditRow(mut row) = effect(9, "consumer/1", 1) else { unreachable!() };
        row.why = read_kind;
        Event::AuditRow(row)
    };
    history.and(duplicate(ReadKind::Final)).and(duplicate(ReadKind::Teardown))
}

/// The record of a problem that the runner had.
pub fn trouble(cause: Cause) -> Event {
    Event::Trouble { cause, place: String::from("somewhere"), detail: String::from("broke") }
}
