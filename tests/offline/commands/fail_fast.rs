//! Tests when `--fail-fast` stops starting units, and the verdicts of the cells that it skips.

use ackproof::internals::{FirstFailure, NextAction};
use ackproof::{Cause, Outcome};

use super::output_dirs::{failing_fixture, write_evidence};
use crate::run_fixture::assertions::{add_duplicate_effect, assert_outcome};
use crate::run_fixture::{BASELINE, CONTROL, RunFixture, SUBJECT};

#[test]
fn no_unit_starts_after_the_first_failed_cell() {
    for order in [[SUBJECT, BASELINE], [BASELINE, SUBJECT]] {
        let dir = tempfile::tempdir().unwrap();
        let fixture = failing_fixture();
        let cell_id = fixture.plan.cells[0].id.clone();
        let watcher = FirstFailure::new(&fixture.plan, dir.path(), fixture.run.clone());
        write_evidence(fixture, dir.path());
        assert_eq!(watcher.unit_ended(order[0]), NextAction::Continue);
        assert_eq!(watcher.failed_cell(), None);
        assert_eq!(watcher.unit_ended(order[1]), NextAction::StartNoMore);
        assert_eq!(watcher.failed_cell(), Some(cell_id));
        assert_eq!(watcher.unit_ended(CONTROL), NextAction::StartNoMore);
    }
}

#[test]
fn passing_or_inconclusive_cell_does_not_stop_the_run() {
    let mut wrong_run_id = failing_fixture();
    wrong_run_id.run.id.push('x');
    let mut failed_baseline = failing_fixture();
    failed_baseline.edit_history(BASELINE, add_duplicate_effect);
    for fixture in [RunFixture::new(), wrong_run_id, failed_baseline] {
        let dir = tempfile::tempdir().unwrap();
        let watcher = FirstFailure::new(&fixture.plan, dir.path(), fixture.run.clone());
        write_evidence(fixture, dir.path());
        for unit in [SUBJECT, BASELINE, CONTROL] {
            assert_eq!(watcher.unit_ended(unit), NextAction::Continue);
        }
        assert_eq!(watcher.failed_cell(), None);
    }
}

#[test]
fn skipped_cell_is_cancelled_and_the_run_fails() {
    let mut fixture = failing_fixture();
    let mut skipped_cell = fixture.plan.cells[0].clone();
    skipped_cell.id = "second".to_owned();
    skipped_cell.subject = "second".to_owned();
    fixture.plan.cells.push(skipped_cell);
    let mut skipped_unit = fixture.plan.units[0].clone();
    skipped_unit.id = "second".to_owned();
    fixture.plan.units.push(skipped_unit);
    fixture.run.stopped_after = Some(fixture.plan.cells[0].id.clone());
    let report = fixture.report();
    assert_eq!(report.cells[0].outcome, Outcome::Fail);
    let reason = "was skipped because";
    assert_outcome(&report.cells[1], Outcome::Inconclusive, Some(Cause::Cancelled), reason);
    assert_eq!(report.exit_code(), 1);
}

#[test]
fn passing_cell_with_a_skipped_control_is_cancelled() {
    let mut fixture = RunFixture::new();
    fixture.run.stopped_after = Some("another".to_owned());
    fixture.unit_histories.remove(CONTROL);
    fixture.run.units.remove(CONTROL);
    let reason = "was skipped because";
    assert_outcome(&fixture.cell_report(), Outcome::Inconclusive, Some(Cause::Cancelled), reason);
}
