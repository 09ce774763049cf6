//! The results of a scenario's runs, reduced to the symptoms that each run had or did not have.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use super::activity::Activity;
use super::symptom::Symptom;
use crate::checks::script::Diagnosis;
use crate::checks::{FindingResult, format_count};
use crate::evidence::History;
use crate::names::{Cause, Outcome};
use crate::plan::Unit;
use crate::verdict::script::diagnose;
use crate::verdict::{CellReport, KnownReport, KnownStatus};

/// Stands for the check in a failed cell that has no failed check.
const OTHER_FAILURE: &str = "other";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Version {
    Subject,
    Reference,
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Subject => "subject",
            Self::Reference => "reference",
        })
    }
}

/// The default is a run that passed.
#[derive(Debug, Clone, Default)]
pub(super) struct RunResult {
    /// With the observation for each.
    pub(super) symptoms: BTreeMap<Symptom, String>,
    /// The declared deviations that occurred. They explain a symptom, which is still compared.
    pub(super) known: Vec<KnownReport>,
    /// The checks without a result in a run that failed another.
    pub(super) undecided: BTreeSet<String>,
    pub(super) inconclusive_reason: Option<String>,
    pub(super) activity: Activity,
    pub(super) duration: Duration,
    /// Its output directory, if it was saved.
    pub(super) dir: Option<PathBuf>,
}

impl RunResult {
    pub(super) fn inconclusive(reason: String) -> Self {
        Self { inconclusive_reason: Some(reason), ..Self::default() }
    }

    pub(super) fn of(cell: &CellReport, subject: &Unit, history: Option<&History>) -> Self {
        let mut run = Self { duration: Duration::from_millis(cell.duration_ms), ..Self::default() };
        let is_script = subject.script().is_some();
        let read_activity = if is_script { Activity::of_script } else { Activity::of_scenario };
        run.activity = history.map(read_activity).unwrap_or_default();
        let history = history.filter(|_| is_script);
        let diagnosis = history.map(|history| diagnose(subject, history)).unwrap_or_default();
        match cell.outcome {
            Outcome::Pass => {}
            Outcome::Fail | Outcome::Known => run.add_failures(cell, &diagnosis),
            Outcome::Inconclusive | Outcome::Unsupported => {
                run.inconclusive_reason = Some(cell.reason.clone());
                // After any other cause, the history is no evidence against the version.
                if !matches!(cell.cause, Some(Cause::Deadline | Cause::NothingExamined)) {
                    return run;
                }
                run.symptoms.insert(Symptom::NoVerdict, cell.reason.clone());
            }
        }
        let mut steps = subject.script().into_iter().flat_map(|script| &script.steps);
        let has_faults = steps.any(|step| step.action.is_fault());
        for (anomaly, observed) in diagnosis.anomalies {
            run.symptoms.insert(Symptom::Anomaly { has_faults, anomaly }, observed);
        }
        run
    }

    fn add_failures(&mut self, cell: &CellReport, diagnosis: &Diagnosis) {
        self.known.clone_from(&cell.known);
        self.known
            .retain(|issue| matches!(issue.status, KnownStatus::Shown | KnownStatus::Unaccepted));
        for finding in &cell.findings {
            let check = &finding.check;
            if finding.result == FindingResult::Indeterminate {
                self.undecided.insert(check.clone());
            } else if finding.result == FindingResult::Violated {
                let mut symptoms = diagnosis.symptoms.clone();
                symptoms.retain(|symptom, _| symptom.promise == check);
                if symptoms.is_empty() {
                    self.symptoms.insert(Symptom::Check(check.clone()), finding.observed.clone());
                }
                for (symptom, observed) in symptoms {
                    self.symptoms.insert(Symptom::Promise(symptom), observed);
                }
            }
        }
        if self.symptoms.is_empty() && cell.outcome == Outcome::Fail {
            self.symptoms.insert(Symptom::Check(OTHER_FAILURE.to_owned()), cell.reason.clone());
        }
    }

    pub(super) fn has(&self, symptom: &Symptom) -> bool {
        self.observation(symptom).is_some()
    }

    /// A stuck client hangs in whichever call comes next, so one script's hangs are all alike.
    pub(super) fn observation(&self, symptom: &Symptom) -> Option<&String> {
        let is_alike = |own: &Symptom| own == symptom || own.is_hang() && symptom.is_hang();
        self.symptoms.iter().find(|(own, _)| is_alike(own)).map(|(_, observed)| observed)
    }

    pub(super) fn violations(&self) -> impl Iterator<Item = &Symptom> {
        self.symptoms.keys().filter(|symptom| symptom.is_violation())
    }

    pub(super) fn has_failed(&self) -> bool {
        self.violations().next().is_some()
    }

    pub(super) fn is_conclusive(&self) -> bool {
        self.inconclusive_reason.is_none()
    }

    /// A script that has halted did not get far enough to rule a symptom out.
    fn rules_out(&self, symptom: &Symptom) -> bool {
        let is_complete = self.is_conclusive() && !self.activity.has_halted;
        is_complete && !self.has(symptom) && !self.undecided.contains(symptom.family())
    }
}

/// The runs of one scenario. Without `--against`, `reference` is empty.
#[derive(Debug, Clone, Default)]
pub(super) struct Results {
    pub(super) subject: Vec<RunResult>,
    pub(super) reference: Vec<RunResult>,
}

impl Results {
    pub(super) fn of(&self, version: Version) -> &[RunResult] {
        match version {
            Version::Subject => &self.subject,
            Version::Reference => &self.reference,
        }
    }

    pub(super) fn add(&mut self, version: Version, run: RunResult) {
        match version {
            Version::Subject => self.subject.push(run),
            Version::Reference => self.reference.push(run),
        }
    }

    pub(super) fn append(&mut self, other: Self) {
        self.subject.extend(other.subject);
        self.reference.extend(other.reference);
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &RunResult> {
        self.subject.iter().chain(&self.reference)
    }

    pub(super) fn observation(&self, symptom: &Symptom) -> Option<&String> {
        self.all().find_map(|run| run.observation(symptom))
    }

    pub(super) fn tally(&self, version: Version, symptom: &Symptom) -> Tally {
        let runs = self.of(version);
        let is_comparable = |run: &RunResult| {
            let is_oracle = version == Version::Reference && !symptom.is_violation();
            !is_oracle || self.has_met_same_faults(run, symptom)
        };
        let kept = runs.iter().filter(|run| run.rules_out(symptom) && is_comparable(run));
        Tally {
            violated: runs.iter().filter(|run| run.has(symptom)).count() as u32,
            kept: kept.count() as u32,
            runs: runs.len() as u32,
        }
    }

    /// Versions send different requests. A reference that was spared a fault does not show that
    /// the subject has handled it badly.
    fn has_met_same_faults(&self, reference: &RunResult, symptom: &Symptom) -> bool {
        let mut affected = self.subject.iter().filter(|run| run.has(symptom)).peekable();
        let fired_steps = &reference.activity.fired_steps;
        affected.peek().is_none()
            || affected.any(|run| run.activity.fired_steps.is_subset(fired_steps))
    }

    pub(super) fn describe_rates(&self, symptom: &Symptom) -> String {
        let verb = if symptom.is_violation() { "violated" } else { "seen" };
        let subject = self.tally(Version::Subject, symptom);
        if self.reference.is_empty() {
            return format!("{verb} in {subject}");
        }
        let reference = self.tally(Version::Reference, symptom);
        format!("{verb} in {subject} of the subject, and in {reference} of the reference")
    }
}

/// How many runs had a symptom, and how many ruled it out. The others did not decide it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Tally {
    pub(super) violated: u32,
    pub(super) kept: u32,
    pub(super) runs: u32,
}

impl Tally {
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
    use crate::checks::script::{self, SymptomKind};
    use crate::checks::spec::script::Action;

    fn of_five_runs(violated: u32) -> Tally {
        Tally { violated, kept: 5 - violated, runs: 5 }
    }

    #[test]
    fn a_reference_that_was_spared_a_fault_rules_out_no_anomaly() {
        let anomaly = crate::checks::script::Anomaly::PublishError;
        let symptom = Symptom::Anomaly { has_faults: true, anomaly };
        let mut unaffected = RunResult::default();
        unaffected.activity.fired_steps.insert(2);
        let mut affected = unaffected.clone();
        affected.symptoms.insert(symptom.clone(), String::new());
        let reference = vec![unaffected, RunResult::default()];
        let results = Results { subject: vec![affected], reference };
        let tally = results.tally(Version::Reference, &symptom);
        assert_eq!(tally, Tally { violated: 0, kept: 1, runs: 2 });
    }

    #[test]
    fn a_hang_recurs_in_any_call_but_an_error_only_in_its_own() {
        for (kind, recurs) in [(SymptomKind::NoReturn, true), (SymptomKind::CallFailed, false)] {
            let in_call = |call| Symptom::Promise(script::Symptom { promise: "calls", kind, call });
            let mut run = RunResult::default();
            run.symptoms.insert(in_call(Some(Action::Commit)), String::new());
            assert_eq!(run.has(&in_call(Some(Action::CloseConsumer))), recurs);
        }
    }

    #[test]
    fn a_rare_violation_needs_more_runs() {
        let runs = [5, 3, 1, 0].map(|violated| of_five_runs(violated).runs_to_reproduce().get());
        assert_eq!(runs, [1, 5, 15, 15]);
    }
}
