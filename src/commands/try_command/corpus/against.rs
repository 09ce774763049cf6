//! Judges comparisons in which one recorded scenario stands for the old version of another.

use std::path::Path;

use super::{RECORDINGS, Recording};
use crate::checks::FindingResult;
use crate::evidence::source::HistorySource;
use crate::names::Outcome;
use crate::plan::Cell;
use crate::plan::trial::Trial;
use crate::saved::Evidence;
use crate::verdict::{CellReport, RunEvidence, judge};

/// The report of the scenario `new`, if the old version has fared as in the scenario `old`.
fn compare(recording: &str, [old, new]: [&str; 2], compares_findings: bool) -> CellReport {
    let recording = Recording::load(&Path::new(RECORDINGS).join(recording));
    let Evidence { mut plan, run, histories, root_hash } = recording.evidence;
    let trials =
        [(Trial::New, new), (Trial::NewAgain, new), (Trial::Old, old), (Trial::OldAgain, old)];
    let cells = trials.map(|(trial, name)| {
        let recorded = plan.cell_of_trial(Trial::New, name).expect("a recorded scenario");
        let mut cell = Cell { compares_findings, ..recorded.clone() };
        cell.move_to_trial(trial, new);
        cell
    });
    plan.cells = Vec::from(cells);
    let source = HistorySource::Memory(&histories);
    judge(RunEvidence { plan: &plan, run: &run, source }, &root_hash).cells.remove(0)
}

#[test]
fn a_failure_of_another_kind_or_table_is_a_regression() {
    for (scenarios, defect) in [
        (["http-pay-timeout", "missing-dlq"], "lost effects in the DLQ backlog"),
        (["http-pay-timeout", "redrive-killed-after-publish"], "extra effects in payments"),
    ] {
        let report = compare("pulsar-fresh-id", scenarios, true);
        assert_eq!(report.outcome, Outcome::Fail, "{}", report.reason);
        assert!(report.reason.contains(defect), "{}", report.reason);
    }
}

#[test]
fn the_same_failure_is_already_there() {
    let report = compare("kafka-swallow", ["commit-fails", "statement-fails-2"], true);
    assert_eq!(report.outcome, Outcome::Known, "{}", report.reason);
}

#[test]
fn a_risk_is_a_regression_unless_the_old_version_has_it() {
    let report = compare("kafka-stored-offsets", ["killed-after-commit", "malformed"], true);
    let expected = "only the new version has the risk `malformed`";
    assert_eq!((report.outcome, report.reason.as_str()), (Outcome::Fail, expected));
    let risk = report.findings.iter().find(|finding| finding.check == "risk.malformed");
    assert_eq!(risk.map(|finding| finding.result), Some(FindingResult::Violated));

    let report = compare("kafka-stored-offsets", ["malformed"; 2], true);
    assert_eq!(report.outcome, Outcome::Pass, "{}", report.reason);
}

#[test]
fn a_run_that_was_planned_to_compare_outcomes_keeps_its_results() {
    let report = compare("pulsar-fresh-id", ["http-pay-timeout", "missing-dlq"], false);
    assert_eq!(report.outcome, Outcome::Known, "{}", report.reason);
    let report = compare("kafka-stored-offsets", ["killed-after-commit", "malformed"], false);
    assert_eq!(report.outcome, Outcome::Pass, "{}", report.reason);
}
