//! Combines the trials of each scenario under `try --against`. Only what worked before, and twice
//! does not now, is a failure.

use std::collections::BTreeMap;

use super::CellReport;
use crate::checks::FindingResult;
use crate::names::{Cause, Outcome};
use crate::plan::Cell;
use crate::plan::trial::Trial;

/// The outcome of one trial, and the cause if it is inconclusive.
type TrialResult = (Outcome, Option<Cause>);
/// By cell id, how the old version fared.
type Summaries = BTreeMap<String, &'static str>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Conclusion {
    Regression,
    AlreadyThere,
    OldHasNoVerdict,
    NotRepeated,
}

fn result_of(cell: &CellReport) -> TrialResult {
    (cell.outcome, cell.cause)
}

fn is_problem_of_service((outcome, cause): TrialResult) -> bool {
    outcome == Outcome::Fail
        || matches!(cause, Some(Cause::Deadline | Cause::BaselineFailed | Cause::NothingExamined))
}

/// Whether the service failed, did not start, or missed its deadline.
pub(crate) fn may_be_regression(cell: &CellReport) -> bool {
    is_problem_of_service(result_of(cell))
}

/// A fault can be aimed at a step that only the new version has. The old one is then right, if no
/// check fails and its state is as expected.
pub(crate) fn outcome_of_old(cell: &CellReport) -> Outcome {
    let has_failed_check = cell.findings.iter().any(|one| one.result == FindingResult::Violated);
    let is_right = !has_failed_check && super::state::is_as_expected(&cell.findings);
    if is_right && cell.cause == Some(Cause::FaultNotLanded) { Outcome::Pass } else { cell.outcome }
}

/// For a scenario that the new version did not pass.
fn conclude(old: &[Outcome], repeated: Option<TrialResult>) -> Conclusion {
    if old.contains(&Outcome::Fail) {
        Conclusion::AlreadyThere
    } else if old.is_empty() || old.iter().any(|outcome| *outcome != Outcome::Pass) {
        Conclusion::OldHasNoVerdict
    } else if repeated.is_some_and(is_problem_of_service) {
        Conclusion::Regression
    } else {
        Conclusion::NotRepeated
    }
}

/// Returns one cell and one report for each scenario. `reports` is in the order of `cells`.
pub(crate) fn combine(
    cells: &[Cell],
    reports: Vec<CellReport>,
) -> (Vec<Cell>, Vec<CellReport>, Summaries) {
    let mut summaries = Summaries::new();
    let (mut shown, others): (Vec<_>, Vec<_>) =
        cells.iter().zip(reports).partition(|(cell, _)| cell.trial() == Trial::New);
    if shown.is_empty() {
        let (cells, reports) = others
            .into_iter()
            .map(|(cell, old)| (cell.clone(), unusable(old, &mut summaries)))
            .unzip();
        return (cells, reports, summaries);
    }
    for (cell, report) in &mut shown {
        let trial = |wanted: Trial| {
            let mut trials = others.iter().filter(|(other, _)| other.name() == cell.name());
            trials.find(|(other, _)| other.trial() == wanted).map(|(_, report)| report)
        };
        let old = Vec::from_iter([Trial::Old, Trial::OldAgain].into_iter().filter_map(trial));
        if !others.is_empty() && may_be_regression(report) {
            let summary = compare(report, &old, trial(Trial::NewAgain));
            summaries.insert(cell.id.clone(), summary);
        }
    }
    let (cells, reports) = shown.into_iter().map(|(cell, report)| (cell.clone(), report)).unzip();
    (cells, reports, summaries)
}

/// The run has ended before the new version started.
fn unusable(mut old: CellReport, summaries: &mut Summaries) -> CellReport {
    if may_be_regression(&old) {
        let summary = "the old version does not work";
        old.reason = format!("{summary}: {}", old.reason);
        summaries.insert(old.id.clone(), summary);
    }
    old.outcome = Outcome::Inconclusive;
    old.cause = old.cause.or(Some(Cause::BaselineFailed));
    old
}

fn compare(
    new: &mut CellReport,
    old: &[&CellReport],
    repeated: Option<&CellReport>,
) -> &'static str {
    let outcomes = Vec::from_iter(old.iter().map(|trial| outcome_of_old(trial)));
    let has_failed = new.outcome == Outcome::Fail;
    let (outcome, summary) = match conclude(&outcomes, repeated.map(result_of)) {
        Conclusion::Regression if old.iter().any(|trial| trial.outcome != Outcome::Pass) => {
            (Outcome::Fail, "the old version does not reach this fault")
        }
        Conclusion::Regression => (Outcome::Fail, "the old version passes"),
        Conclusion::AlreadyThere if has_failed => (Outcome::Known, "the old version fails too"),
        Conclusion::AlreadyThere => (Outcome::Inconclusive, "the old version fails"),
        Conclusion::OldHasNoVerdict => (Outcome::Inconclusive, "the old version has no verdict"),
        Conclusion::NotRepeated => {
            (Outcome::Inconclusive, "the old version passes, but this did not happen twice")
        }
    };
    new.outcome = outcome;
    new.cause =
        (outcome == Outcome::Inconclusive).then(|| new.cause.unwrap_or(Cause::NothingExamined));
    new.reason = format!("{}; {summary}", new.reason);
    for history in old.iter().chain(&repeated).flat_map(|trial| &trial.histories) {
        if new.histories.iter().all(|known| known.unit != history.unit) {
            new.histories.push(history.clone());
        }
    }
    summary
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::Outcome::{Fail, Inconclusive, Pass};

    #[test]
    fn a_regression_passes_before_and_is_repeated() {
        let late = (Inconclusive, Some(Cause::Deadline));
        let unconfirmed = (Inconclusive, Some(Cause::FaultNotLanded));
        for (old, repeated, expected) in [
            (&[Pass, Pass][..], Some((Fail, None)), Conclusion::Regression),
            (&[Pass], Some(late), Conclusion::Regression),
            (&[Pass, Pass], Some((Pass, None)), Conclusion::NotRepeated),
            (&[Pass, Pass], Some(unconfirmed), Conclusion::NotRepeated),
            (&[Pass], None, Conclusion::NotRepeated),
            (&[], None, Conclusion::OldHasNoVerdict),
            (&[Fail], None, Conclusion::AlreadyThere),
            (&[Pass, Fail], Some((Fail, None)), Conclusion::AlreadyThere),
            (&[Pass, Inconclusive], Some((Fail, None)), Conclusion::OldHasNoVerdict),
        ] {
            assert_eq!(conclude(old, repeated), expected, "{old:?}, then {repeated:?}");
        }
    }
}
