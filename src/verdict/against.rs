//! Combines the trials of each scenario under `try --against`. A regression is a finding or risk
//! that the new version has twice, and the old one does not have.

use std::collections::BTreeMap;

use super::CellReport;
use super::defects::{self, Defects, risk_of};
use super::run_report::RunEvidence;
use crate::checks::FindingResult;
use crate::names::{Cause, Outcome};
use crate::plan::Cell;
use crate::plan::trial::Trial;

/// By cell id.
type Summaries = BTreeMap<String, Summary>;

/// How the old version fared in a scenario.
#[derive(Debug, Clone, Default)]
pub(crate) struct Summary {
    pub(crate) text: Option<&'static str>,
    /// What only the new version has, if the outcomes alone do not show the regression.
    pub(crate) only_new: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct TrialResult {
    outcome: Outcome,
    /// Set if it is inconclusive.
    cause: Option<Cause>,
    defects: Defects,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Conclusion {
    /// The old version passes, and the new one does not.
    Regression,
    /// Both fail or both pass, but only the new version has these.
    NewDefects(Defects),
    AlreadyThere,
    OldHasNoVerdict,
    NotRepeated,
}

/// Compares the trials of one run.
pub(crate) struct Comparer<'a> {
    evidence: RunEvidence<'a>,
    /// A risk is not new if the old version shows it in any scenario.
    old_risks: Defects,
    /// Otherwise the plan compares only outcomes.
    compares_findings: bool,
}

fn is_problem_of_service(outcome: Outcome, cause: Option<Cause>) -> bool {
    outcome == Outcome::Fail
        || matches!(cause, Some(Cause::Deadline | Cause::BaselineFailed | Cause::NothingExamined))
}

/// Whether the service failed, did not start, missed its deadline, or passed with a risk.
pub(crate) fn may_be_regression(cell: &CellReport) -> bool {
    let has_risk = cell.findings.iter().any(|finding| risk_of(finding).is_some());
    is_problem_of_service(cell.outcome, cell.cause) || (cell.outcome == Outcome::Pass && has_risk)
}

/// A fault can be aimed at a step that only the new version has. The old one is then right, if no
/// check fails and its state is as expected.
fn outcome_of_old(cell: &CellReport) -> Outcome {
    let has_failed_check = cell.findings.iter().any(|one| one.result == FindingResult::Violated);
    let is_right = !has_failed_check && super::state::is_as_expected(&cell.findings);
    if is_right && cell.cause == Some(Cause::FaultNotLanded) { Outcome::Pass } else { cell.outcome }
}

/// For a scenario that [may be a regression](may_be_regression).
fn conclude(new: &TrialResult, old: &[TrialResult], repeated: Option<&TrialResult>) -> Conclusion {
    let has_old_failed = old.iter().any(|trial| trial.outcome == Outcome::Fail);
    let has_verdict = |trial: &TrialResult| matches!(trial.outcome, Outcome::Pass | Outcome::Fail);
    let has_old_verdict = !old.is_empty() && old.iter().all(has_verdict);
    if new.outcome != Outcome::Pass && !has_old_failed {
        let recurs = repeated.is_some_and(|one| is_problem_of_service(one.outcome, one.cause));
        return match (has_old_verdict, recurs) {
            (false, _) => Conclusion::OldHasNoVerdict,
            (true, false) => Conclusion::NotRepeated,
            (true, true) => Conclusion::Regression,
        };
    }
    let old_defects = Defects::from_iter(old.iter().flat_map(|trial| &trial.defects).cloned());
    let first = &new.defects - &old_defects;
    let second = repeated.map(|trial| &trial.defects - &old_defects).unwrap_or_default();
    let confirmed = &first & &second;
    if new.outcome == Outcome::Inconclusive || (first.is_empty() && second.is_empty()) {
        Conclusion::AlreadyThere
    } else if !has_old_verdict {
        Conclusion::OldHasNoVerdict
    } else if confirmed.is_empty() {
        Conclusion::NotRepeated
    } else {
        Conclusion::NewDefects(confirmed)
    }
}

/// A cell with its own report.
type Judged<'a> = (&'a Cell, &'a CellReport);

impl<'a> Comparer<'a> {
    /// `trials` must include those of the old version.
    pub(crate) fn new<'b>(
        evidence: RunEvidence<'a>,
        trials: impl Iterator<Item = Judged<'b>>,
    ) -> Self {
        let old = trials.filter(|(cell, _)| matches!(cell.trial, Trial::Old | Trial::OldAgain));
        let findings = old.flat_map(|(_, report)| &report.findings);
        let compares_findings = evidence.plan.cells.iter().any(|cell| cell.compares_findings);
        Self { evidence, old_risks: findings.filter_map(risk_of).collect(), compares_findings }
    }

    /// Whether a scenario's first trials differ, so that both versions must repeat it.
    pub(crate) fn needs_repeat(&self, new: Judged<'_>, old: Judged<'_>) -> bool {
        conclude(&self.result_of(new), &[self.result_of_old(old)], None) == Conclusion::NotRepeated
    }

    fn result_of(&self, (cell, report): Judged<'_>) -> TrialResult {
        let defects = if self.compares_findings {
            &defects::of_trial(self.evidence, &cell.subject, report) - &self.old_risks
        } else {
            Defects::new()
        };
        TrialResult { outcome: report.outcome, cause: report.cause, defects }
    }

    fn result_of_old(&self, (cell, report): Judged<'_>) -> TrialResult {
        TrialResult { outcome: outcome_of_old(report), ..self.result_of((cell, report)) }
    }

    /// Gives the report of the new version's first trial the outcome of the comparison.
    fn compare(&self, cell: &Cell, new: &mut CellReport, others: &[Judged<'_>]) -> Summary {
        let trial = |wanted: Trial| {
            let mut trials = others.iter().copied();
            trials.find(|(other, _)| other.name() == cell.name() && other.trial == wanted)
        };
        let old = Vec::from_iter([Trial::Old, Trial::OldAgain].into_iter().filter_map(trial));
        let repeated = trial(Trial::NewAgain);
        let old_results = Vec::from_iter(old.iter().map(|trial| self.result_of_old(*trial)));
        let second_result = repeated.map(|trial| self.result_of(trial));
        let conclusion =
            conclude(&self.result_of((cell, &*new)), &old_results, second_result.as_ref());
        if conclusion == Conclusion::AlreadyThere && new.outcome == Outcome::Pass {
            return Summary::default();
        }
        let old_reports = Vec::from_iter(old.iter().map(|(_, report)| *report));
        let (outcome, text) = describe(&conclusion, new.outcome, &old_reports);
        let mut summary = Summary { text: Some(text), only_new: None };
        new.reason = format!("{}; {text}", new.reason);
        if let Conclusion::NewDefects(defects) = &conclusion {
            let listed = Vec::from_iter(defects.iter().map(ToString::to_string)).join(", ");
            new.reason = match new.outcome {
                Outcome::Pass => format!("only the new version has {listed}"),
                _ => format!("{}: {listed}", new.reason),
            };
            fail_risks(new, defects);
            summary.only_new = Some(listed);
        }
        new.outcome = outcome;
        new.cause =
            (outcome == Outcome::Inconclusive).then(|| new.cause.unwrap_or(Cause::NothingExamined));
        for history in old.iter().chain(&repeated).flat_map(|(_, report)| &report.histories) {
            if new.histories.iter().all(|known| known.unit != history.unit) {
                new.histories.push(history.clone());
            }
        }
        summary
    }
}

/// The outcome of a scenario, and how the old version fared in it.
fn describe(conclusion: &Conclusion, new: Outcome, old: &[&CellReport]) -> (Outcome, &'static str) {
    let has_old_failed = old.iter().any(|trial| trial.outcome == Outcome::Fail);
    match conclusion {
        Conclusion::Regression if old.iter().any(|trial| trial.outcome != Outcome::Pass) => {
            (Outcome::Fail, "the old version does not reach this fault")
        }
        Conclusion::Regression => (Outcome::Fail, "the old version passes"),
        Conclusion::NewDefects(_) => (Outcome::Fail, "the old version lacks a finding"),
        Conclusion::AlreadyThere if new == Outcome::Fail => {
            (Outcome::Known, "the old version fails too")
        }
        Conclusion::AlreadyThere => (Outcome::Inconclusive, "the old version fails"),
        Conclusion::OldHasNoVerdict => (Outcome::Inconclusive, "the old version has no verdict"),
        Conclusion::NotRepeated if has_old_failed || new == Outcome::Pass => {
            (Outcome::Inconclusive, "the new version had a further finding or risk, but not twice")
        }
        Conclusion::NotRepeated => {
            (Outcome::Inconclusive, "the old version passes, but this did not happen twice")
        }
    }
}

/// A new risk is reported as a failure, like a denied one.
fn fail_risks(report: &mut CellReport, new_defects: &Defects) {
    for finding in &mut report.findings {
        if risk_of(finding).is_some_and(|risk| new_defects.contains(&risk)) {
            finding.result = FindingResult::Violated;
        }
    }
}

/// Returns one cell and one report for each scenario. `reports` is in the order of `cells`.
pub(crate) fn combine(
    evidence: RunEvidence<'_>,
    cells: &[Cell],
    reports: Vec<CellReport>,
) -> (Vec<Cell>, Vec<CellReport>, Summaries) {
    let mut summaries = Summaries::new();
    let (mut shown, others): (Vec<_>, Vec<_>) =
        cells.iter().zip(reports).partition(|(cell, _)| cell.trial == Trial::New);
    if shown.is_empty() {
        let (cells, reports) = others
            .into_iter()
            .map(|(cell, old)| (cell.clone(), unusable(old, &mut summaries)))
            .unzip();
        return (cells, reports, summaries);
    }
    let others: Vec<Judged<'_>> = others.iter().map(|(cell, report)| (*cell, report)).collect();
    let comparer = Comparer::new(evidence, others.iter().copied());
    for (cell, report) in &mut shown {
        if !others.is_empty() && may_be_regression(report) {
            summaries.insert(cell.id.clone(), comparer.compare(cell, report, &others));
        }
    }
    let (cells, reports) = shown.into_iter().map(|(cell, report)| (cell.clone(), report)).unzip();
    (cells, reports, summaries)
}

/// The run has ended before the new version started.
fn unusable(mut old: CellReport, summaries: &mut Summaries) -> CellReport {
    if is_problem_of_service(old.outcome, old.cause) {
        let text = "the old version does not work";
        old.reason = format!("{text}: {}", old.reason);
        summaries.insert(old.id.clone(), Summary { text: Some(text), only_new: None });
    }
    old.outcome = Outcome::Inconclusive;
    old.cause = old.cause.or(Some(Cause::BaselineFailed));
    old
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::service::risks::Risk;
    use crate::names::Outcome::{Fail, Inconclusive, Pass};
    use crate::verdict::defects::Defect;

    fn trial(outcome: Outcome, defects: &[&Defect]) -> TrialResult {
        TrialResult { outcome, cause: None, defects: defects.iter().copied().cloned().collect() }
    }

    #[test]
    fn a_regression_passes_before_and_is_repeated() {
        let plain = |outcome: Outcome| trial(outcome, &[]);
        let undecided = |cause| TrialResult { cause: Some(cause), ..plain(Inconclusive) };
        for (old, repeated, expected) in [
            (&[Pass, Pass][..], Some(plain(Fail)), Conclusion::Regression),
            (&[Pass], Some(undecided(Cause::Deadline)), Conclusion::Regression),
            (&[Pass, Pass], Some(plain(Pass)), Conclusion::NotRepeated),
            (&[Pass, Pass], Some(undecided(Cause::FaultNotLanded)), Conclusion::NotRepeated),
            (&[Pass], None, Conclusion::NotRepeated),
            (&[], None, Conclusion::OldHasNoVerdict),
            (&[Fail], None, Conclusion::AlreadyThere),
            (&[Pass, Fail], Some(plain(Fail)), Conclusion::AlreadyThere),
            (&[Pass, Inconclusive], Some(plain(Fail)), Conclusion::OldHasNoVerdict),
        ] {
            let old = Vec::from_iter(old.iter().copied().map(plain));
            let conclusion = conclude(&plain(Fail), &old, repeated.as_ref());
            assert_eq!(conclusion, expected, "{old:?}, then {repeated:?}");
        }
    }

    #[test]
    fn a_defect_is_new_if_both_new_trials_and_no_old_one_have_it() {
        let extra = Defect::Extra(String::from("audit"));
        let lost = Defect::Lost(String::from("payments"));
        let risk = Defect::Risk(Risk::Reordering);
        let (repeats, both) = (trial(Fail, &[&extra]), trial(Fail, &[&extra, &lost]));
        let (clean, risky) = (trial(Pass, &[]), trial(Pass, &[&risk]));
        let undecided = trial(Inconclusive, &[]);
        let only = |defect: &Defect| Conclusion::NewDefects(Defects::from([defect.clone()]));
        for (new, old, repeated, expected) in [
            (&both, [&repeats, &repeats], &both, only(&lost)),
            (&both, [&clean, &repeats], &both, only(&lost)),
            (&both, [&repeats, &repeats], &repeats, Conclusion::NotRepeated),
            (&both, [&repeats, &both], &both, Conclusion::AlreadyThere),
            (&both, [&repeats, &undecided], &both, Conclusion::OldHasNoVerdict),
            (&repeats, [&both, &both], &repeats, Conclusion::AlreadyThere),
            (&risky, [&clean, &clean], &risky, only(&risk)),
            (&risky, [&clean, &clean], &clean, Conclusion::NotRepeated),
            (&risky, [&clean, &risky], &risky, Conclusion::AlreadyThere),
        ] {
            let conclusion = conclude(new, &old.map(TrialResult::clone), Some(repeated));
            assert_eq!(conclusion, expected, "{new:?}, {old:?}, then {repeated:?}");
        }
    }
}
