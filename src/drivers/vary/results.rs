//! The results of a scenario's runs, reduced to the promises that each run violated or kept.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::num::NonZeroU32;

use crate::checks::{FindingResult, format_count};
use crate::names::Outcome;
use crate::verdict::CellReport;

/// Stands for the promise in a failed cell that has no failed check.
const OTHER_FAILURE: &str = "other";
/// A hang or a crash ends the script, so the other promises were not fully tested.
const ENDS_THE_SCRIPT: &str = "calls_return";

#[derive(Debug, Clone)]
pub(super) enum RunResult {
    Passed,
    /// `violated` has the observation for each promise.
    Failed {
        violated: BTreeMap<String, String>,
        undecided: BTreeSet<String>,
    },
    /// With the reason.
    Inconclusive(String),
}

impl RunResult {
    pub(super) fn of(cell: &CellReport) -> Self {
        match cell.outcome {
            Outcome::Pass => return Self::Passed,
            Outcome::Inconclusive | Outcome::Unsupported => {
                return Self::Inconclusive(cell.reason.clone());
            }
            Outcome::Fail | Outcome::Known => {}
        }
        let mut violated = BTreeMap::new();
        let mut undecided = BTreeSet::new();
        for finding in &cell.findings {
            if finding.result == FindingResult::Violated {
                violated.insert(finding.check.clone(), finding.observed.clone());
            } else if finding.result == FindingResult::Indeterminate {
                undecided.insert(finding.check.clone());
            }
        }
        if violated.is_empty() {
            violated.insert(OTHER_FAILURE.to_owned(), cell.reason.clone());
        }
        Self::Failed { violated, undecided }
    }

    pub(super) fn violated_promises(&self) -> Vec<&str> {
        match self {
            Self::Failed { violated, .. } => violated.keys().map(String::as_str).collect(),
            _ => Vec::new(),
        }
    }

    /// What was observed, if the run violated this promise.
    pub(super) fn violation(&self, promise: &str) -> Option<&str> {
        match self {
            Self::Failed { violated, .. } => violated.get(promise).map(String::as_str),
            _ => None,
        }
    }

    pub(super) fn inconclusive_reason(&self) -> Option<&str> {
        match self {
            Self::Inconclusive(reason) => Some(reason.as_str()),
            _ => None,
        }
    }

    fn keeps(&self, promise: &str) -> bool {
        match self {
            Self::Passed => true,
            Self::Failed { violated, undecided } => {
                let has_finished = !violated.contains_key(ENDS_THE_SCRIPT);
                has_finished && !violated.contains_key(promise) && !undecided.contains(promise)
            }
            Self::Inconclusive(_) => false,
        }
    }
}

/// Such as `3 failed, 1 inconclusive`.
pub(super) fn describe_outcomes<'a>(runs: impl Iterator<Item = &'a RunResult>) -> String {
    let (mut failed, mut inconclusive) = (0_u32, 0_u32);
    for run in runs {
        match run {
            RunResult::Passed => {}
            RunResult::Failed { .. } => failed += 1,
            RunResult::Inconclusive(_) => inconclusive += 1,
        }
    }
    format!("{failed} failed, {inconclusive} inconclusive")
}

/// The runs of one scenario. Without `--against`, `reference` is empty.
#[derive(Debug, Clone, Default)]
pub(super) struct Results {
    pub(super) subject: Vec<RunResult>,
    pub(super) reference: Vec<RunResult>,
}

impl Results {
    /// The reason of the first inconclusive run on either side.
    pub(super) fn inconclusive_reason(&self) -> Option<&str> {
        self.subject.iter().chain(&self.reference).find_map(RunResult::inconclusive_reason)
    }

    pub(super) fn describe_rates(&self, promise: &str) -> String {
        let subject = Tally::of(&self.subject, promise);
        if self.reference.is_empty() {
            return format!("violated in {subject}");
        }
        let reference = Tally::of(&self.reference, promise);
        format!("violated in {subject} of the subject, and in {reference} of the reference")
    }
}

/// How often one promise was violated or kept. The remaining runs did not decide it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Tally {
    pub(super) violated: u32,
    pub(super) kept: u32,
    pub(super) runs: u32,
}

impl Tally {
    pub(super) fn of(runs: &[RunResult], promise: &str) -> Self {
        Self {
            violated: runs.iter().filter(|run| run.violation(promise).is_some()).count() as u32,
            kept: runs.iter().filter(|run| run.keeps(promise)).count() as u32,
            runs: runs.len() as u32,
        }
    }

    pub(super) fn decided(self) -> u32 {
        self.violated + self.kept
    }

    pub(super) fn is_mostly_violated(self) -> bool {
        self.violated * 2 > self.runs
    }

    /// How many runs show the violation with a probability of 95%, by the rule of three.
    pub(super) fn runs_to_reproduce(self) -> NonZeroU32 {
        if self.violated == self.runs {
            return NonZeroU32::MIN;
        }
        let runs = (3 * self.runs).div_ceil(self.violated.max(1));
        NonZeroU32::new(runs).unwrap_or(NonZeroU32::MIN)
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.violated, format_count(self.runs.into(), "run"))?;
        match self.runs.saturating_sub(self.decided()) {
            0 => Ok(()),
            inconclusive => write!(f, " ({inconclusive} inconclusive)"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_five_runs(violated: u32) -> Tally {
        Tally { violated, kept: 5 - violated, runs: 5 }
    }

    #[test]
    fn a_rare_violation_needs_more_runs() {
        let runs = [5, 3, 1, 0].map(|violated| of_five_runs(violated).runs_to_reproduce().get());
        assert_eq!(runs, [1, 5, 15, 15]);
    }
}
