//! Combines the repetitions of a scenario into one status, and computes the pass rate that they
//! establish. No repetition is left out: one with bad evidence prevents a pass.

use std::collections::BTreeSet;

use super::RateReport;
use super::unit::{JudgedUnit, JudgedUnits, UnitStatus};
use super::validity::EvidenceProblem;
use crate::names::Cause;
use crate::plan::Cell;

/// The chance that a scenario with a lower pass rate than the reported bound does this well.
const SIGNIFICANCE_LEVEL: f64 = 0.05;

/// The subject units of a cell. Most cells have one.
pub(super) struct Repetitions<'a> {
    runs: Vec<&'a JudgedUnit<'a>>,
    planned_count: usize,
    /// A unit that the plan does not have, or that is not judged yet.
    missing_id: Option<&'a String>,
    /// `None` if the scenario is not repeated.
    required_passes: Option<usize>,
}

impl<'a> Repetitions<'a> {
    pub(super) fn new(cell: &'a Cell, units: &'a JudgedUnits<'_>) -> Self {
        let missing_id = cell.subject_ids().find(|id| !units.contains_key(id.as_str()));
        let runs = cell.subject_ids().filter_map(|id| units.get(id.as_str())).collect();
        let required_passes = cell.rate.as_ref().map(|rate| rate.at_least as usize);
        Self { runs, planned_count: cell.subject_ids().count(), missing_id, required_passes }
    }

    /// The status of each run, in the order of `runs`.
    fn statuses(&self, excused: &BTreeSet<&str>) -> Vec<UnitStatus> {
        self.runs.iter().map(|run| run.status(excused)).collect()
    }

    fn has_too_many_failures(&self, statuses: &[UnitStatus]) -> bool {
        let allowed =
            self.required_passes.map_or(0, |required| self.planned_count.saturating_sub(required));
        count_failed(statuses) > allowed
    }

    /// The run that the report shows: the first failure if there are too many, else the first pass.
    pub(super) fn representative(&self) -> Option<&'a JudgedUnit<'a>> {
        let statuses = self.statuses(&BTreeSet::new());
        let index = if self.has_too_many_failures(&statuses) {
            statuses.iter().position(|status| matches!(status, UnitStatus::Failed(_)))
        } else {
            statuses.iter().position(|status| *status == UnitStatus::Passed)
        };
        self.runs.get(index.unwrap_or(0)).copied()
    }

    /// The status of all runs together, if the checks in `excused` are allowed to fail.
    pub(super) fn status(&self, excused: &BTreeSet<&str>) -> UnitStatus {
        let mut statuses = self.statuses(excused);
        let Some(required) = self.required_passes else {
            return statuses.pop().unwrap_or_else(|| UnitStatus::Invalid(self.missing_unit()));
        };
        if self.has_too_many_failures(&statuses) {
            return UnitStatus::Failed(self.describe_failure(&statuses, required));
        }
        if self.missing_id.is_some() {
            return UnitStatus::Invalid(self.missing_unit());
        }
        for (run, status) in self.runs.iter().zip(statuses) {
            let with_unit_id = |problem: EvidenceProblem| problem.in_unit(&run.unit.id);
            match status {
                UnitStatus::Invalid(problem) => return UnitStatus::Invalid(with_unit_id(problem)),
                UnitStatus::Inconclusive(problem) => {
                    return UnitStatus::Inconclusive(with_unit_id(problem));
                }
                UnitStatus::Failed(_) | UnitStatus::Passed => {}
            }
        }
        UnitStatus::Passed
    }

    pub(super) fn missing_unit(&self) -> EvidenceProblem {
        let id = self.missing_id.map(String::as_str).unwrap_or_default();
        EvidenceProblem::new(Cause::RunnerError, format!("the plan has no unit {id}"))
    }

    fn describe_failure(&self, statuses: &[UnitStatus], required: usize) -> String {
        let first_failure = self.runs.iter().zip(statuses).find_map(|(run, status)| match status {
            UnitStatus::Failed(reason) => Some(format!("{}: {reason}", run.unit.id)),
            _ => None,
        });
        format!(
            "passed {} of {} runs ({required} required); first failure: {}",
            count_passed(statuses),
            statuses.len(),
            first_failure.unwrap_or_default()
        )
    }

    /// `None` if the scenario is not repeated.
    pub(super) fn report(&self, excused: &BTreeSet<&str>) -> Option<RateReport> {
        let required = self.required_passes?;
        let statuses = self.statuses(excused);
        let runs = statuses.len() as u32;
        let passed = count_passed(&statuses) as u32;
        Some(RateReport {
            runs,
            held: passed,
            broken: count_failed(&statuses) as u32,
            at_least: required as u32,
            proven_per_mille: lower_bound_per_mille(runs, passed),
            shown: self.representative()?.unit.id.clone(),
        })
    }
}

fn count_passed(statuses: &[UnitStatus]) -> usize {
    statuses.iter().filter(|status| **status == UnitStatus::Passed).count()
}

fn count_failed(statuses: &[UnitStatus]) -> usize {
    statuses.iter().filter(|status| matches!(status, UnitStatus::Failed(_))).count()
}

/// The one-sided Clopper-Pearson lower bound of the pass rate, in thousandths, found by bisection.
fn lower_bound_per_mille(runs: u32, passed: u32) -> u32 {
    let mut low = 0.0_f64;
    let mut high = 1.0_f64;
    for _ in 0..60 {
        let middle = f64::midpoint(low, high);
        if binomial_tail(runs, passed, middle) < SIGNIFICANCE_LEVEL {
            low = middle;
        } else {
            high = middle;
        }
    }
    // Rounding down is safe. The epsilon keeps a whole number from being rounded to the one below.
    (low * 1000.0 + 1e-9) as u32
}

/// The probability of `passed` or more passes in `runs`, if each has probability `p`, 0 < p < 1.
fn binomial_tail(runs: u32, passed: u32, p: f64) -> f64 {
    let ln_choose = |k: u32| -> f64 {
        (1..=k).map(|i| f64::ln(f64::from(runs - k + i)) - f64::ln(f64::from(i))).sum()
    };
    let ln_probability =
        |k: u32| ln_choose(k) + f64::from(k) * p.ln() + f64::from(runs - k) * f64::ln(1.0 - p);
    (passed..=runs).map(|k| ln_probability(k).exp()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The bound is 0.05^(1/n) for n passes in n runs, and 1 - 0.95^(1/n) for one pass.
    #[test]
    fn the_bound_matches_closed_forms_and_published_tables() {
        for runs in [1_u32, 2, 3, 10, 20, 59, 200, 1000] {
            let all_passed = (0.05_f64.powf(1.0 / f64::from(runs)) * 1000.0).floor() as u32;
            assert_eq!(lower_bound_per_mille(runs, runs), all_passed, "{runs} of {runs}");
            let one_passed = ((1.0 - 0.95_f64.powf(1.0 / f64::from(runs))) * 1000.0).floor() as u32;
            assert_eq!(lower_bound_per_mille(runs, 1), one_passed, "1 of {runs}");
            assert_eq!(lower_bound_per_mille(runs, 0), 0);
        }
        // 18 of 20: 0.7174 (tables of Clopper-Pearson limits, 95 % one-sided).
        assert_eq!(lower_bound_per_mille(20, 18), 717);
    }

    #[test]
    fn more_passes_raise_the_bound() {
        for passed in 1..50 {
            assert!(lower_bound_per_mille(50, passed) > lower_bound_per_mille(50, passed - 1));
        }
    }
}
