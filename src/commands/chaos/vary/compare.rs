//! Keeps the results of all tests, finds the symptoms in which the subject and the reference
//! differ, and chooses the runs that decide most about them.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::results::{Results, RunResult, Tally, Version};
use super::significance::{self, CONFIRMING_EVIDENCE, SUSPICIOUS_EVIDENCE, Status, Suspicion};
use super::symptom::Symptom;

/// One confirmation is enough, so only this many tests are repeated for a symptom at a time.
const TESTS_PER_SYMPTOM: usize = 2;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Test {
    Seed(u64),
    /// A shipped scenario, by its id.
    Scenario(String),
}

impl Test {
    pub(super) fn is_seed(&self) -> bool {
        matches!(self, Self::Seed(_))
    }

    pub(super) fn file_stem(&self) -> String {
        self.to_string().replace(|c: char| !c.is_ascii_alphanumeric(), "-")
    }
}

impl fmt::Display for Test {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Seed(seed) => write!(f, "seed {seed}"),
            Self::Scenario(id) => write!(f, "scenario {id}"),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Change {
    /// The subject has the symptom.
    New,
    /// The reference has it.
    Fixed,
}

impl Change {
    /// The version that has the symptom, and the other.
    fn versions(self) -> [Version; 2] {
        match self {
            Self::New => [Version::Subject, Version::Reference],
            Self::Fixed => [Version::Reference, Version::Subject],
        }
    }

    fn tallies(self, results: &Results, symptom: &Symptom) -> [Tally; 2] {
        self.versions().map(|version| results.tally(version, symptom))
    }
}

/// Runs of one test whose results are recorded together, so that quick ones do not count first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Batch {
    First(Version),
    /// This many on each version.
    Repetitions(u32),
}

impl Batch {
    /// The versions alternate, so that they meet the same load.
    pub(super) fn versions(self) -> Vec<Version> {
        match self {
            Self::First(version) => vec![version],
            Self::Repetitions(count) => Change::New.versions().repeat(count as usize),
        }
    }
}

/// In the order in which differences get their runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    /// It may well be new.
    High,
    Normal,
    /// An anomaly after faults, in a seed that the reference has not run. Most are ordinary, so
    /// these get a share of the time until the last seed has started.
    Deferred,
    /// A fix, or an anomaly that both versions have elsewhere. These get a share of the time.
    Low,
}

/// A symptom that only one version had in its first run of a test.
#[derive(Debug, Clone)]
pub(super) struct Difference<'a> {
    pub(super) change: Change,
    pub(super) symptom: &'a Symptom,
    pub(super) test: &'a Test,
    pub(super) status: Status,
    pub(super) suspicion: Suspicion,
    /// The repetitions of the version with the symptom, and of the other.
    tallies: [Tally; 2],
}

impl Difference<'_> {
    fn lead(&self) -> u32 {
        self.tallies[0].violated.saturating_sub(self.tallies[1].violated)
    }

    fn key(&self) -> (Change, Symptom) {
        (self.change, self.symptom.clone())
    }
}

#[derive(Debug, Default)]
pub(super) struct TestRecord {
    pub(super) first: Results,
    pub(super) repetitions: Results,
}

impl TestRecord {
    pub(super) fn was_stuck(&self) -> bool {
        self.first.all().any(|run| run.activity.was_stuck)
    }
}

#[derive(Debug, Default)]
pub(super) struct Records {
    pub(super) tests: BTreeMap<Test, TestRecord>,
    /// With the test that shows it best.
    pub(super) confirmed: BTreeMap<(Change, Symptom), Test>,
    subject_symptoms: BTreeSet<Symptom>,
    reference_symptoms: BTreeSet<Symptom>,
}

impl Records {
    /// Returns the symptoms that this confirms as new.
    pub(super) fn add(&mut self, test: Test, batch: Batch, results: Results) -> Vec<Symptom> {
        let symptoms = |run: &RunResult| run.symptoms.clone().into_keys();
        self.subject_symptoms.extend(results.subject.iter().flat_map(symptoms));
        self.reference_symptoms.extend(results.reference.iter().flat_map(symptoms));
        let record = self.tests.entry(test).or_default();
        if let Batch::First(_) = batch {
            record.first.append(results);
            return Vec::new();
        }
        record.repetitions.append(results);
        let confirmed = self.newly_confirmed();
        self.confirmed.extend(confirmed.clone());
        let new = confirmed.into_keys().filter(|(change, _)| *change == Change::New);
        new.map(|(_, symptom)| symptom).collect()
    }

    fn newly_confirmed(&self) -> BTreeMap<(Change, Symptom), Test> {
        let mut differences = strongest(self.differences());
        differences.retain(|difference| {
            difference.status == Status::Confirmed
                || difference.lead() > 0 && self.pooled_evidence(difference) >= CONFIRMING_EVIDENCE
        });
        differences.iter().map(|difference| (difference.key(), difference.test.clone())).collect()
    }

    /// How often each version had the symptom in the repetitions of all tests. A race can be rare
    /// in each test, but frequent overall.
    pub(super) fn pooled_counts(&self, change: Change, symptom: &Symptom) -> (u32, u32) {
        let (mut failing_count, mut other_count) = (0, 0);
        for record in self.tests.values() {
            let [failing, other] = change.tallies(&record.repetitions, symptom);
            // Only the share of the runs that the other version has decided is comparable.
            let weighted = failing.violated * other.decided();
            failing_count += weighted.checked_div(other.runs).unwrap_or(0);
            other_count += other.violated;
        }
        (failing_count, other_count)
    }

    fn pooled_evidence(&self, difference: &Difference<'_>) -> f64 {
        let (failing, other) = self.pooled_counts(difference.change, difference.symptom);
        significance::pooled_evidence(failing, other)
    }

    pub(super) fn symptoms_of(&self, version: Version) -> &BTreeSet<Symptom> {
        match version {
            Version::Subject => &self.subject_symptoms,
            Version::Reference => &self.reference_symptoms,
        }
    }

    pub(super) fn is_common(&self, symptom: &Symptom) -> bool {
        self.subject_symptoms.contains(symptom) && self.reference_symptoms.contains(symptom)
    }

    /// The confirmed symptoms that fail the subject. The lack of a verdict is no evidence.
    pub(super) fn regressions(&self) -> impl Iterator<Item = (&Symptom, &Test)> {
        self.confirmed.iter().filter_map(|((change, symptom), test)| {
            (*change == Change::New && *symptom != Symptom::NoVerdict).then_some((symptom, test))
        })
    }

    pub(super) fn first_runs(&self, version: Version) -> impl Iterator<Item = (&Test, &RunResult)> {
        let tests = self.tests.iter();
        tests.filter_map(move |(test, record)| Some((test, record.first.of(version).first()?)))
    }

    pub(super) fn seed_runs(&self, version: Version) -> impl Iterator<Item = &RunResult> {
        self.first_runs(version).filter(|(test, _)| test.is_seed()).map(|(_, run)| run)
    }

    /// By violation, the tests whose first run had it on the subject.
    pub(super) fn failed_tests(&self) -> BTreeMap<&Symptom, Vec<&Test>> {
        let mut failed: BTreeMap<&Symptom, Vec<&Test>> = BTreeMap::new();
        for (test, run) in self.first_runs(Version::Subject) {
            for symptom in run.violations() {
                failed.entry(symptom).or_default().push(test);
            }
        }
        failed
    }

    /// Without those of the symptoms that are already confirmed.
    pub(super) fn differences(&self) -> Vec<Difference<'_>> {
        let mut differences = Vec::new();
        for change in [Change::New, Change::Fixed] {
            for (test, run) in self.first_runs(change.versions()[0]) {
                let symptoms = run.symptoms.keys();
                differences.extend(symptoms.filter_map(|found| self.differ(change, test, found)));
            }
        }
        differences.retain(|difference| !self.confirmed.contains_key(&difference.key()));
        differences
    }

    fn differ<'a>(
        &self,
        change: Change,
        test: &'a Test,
        symptom: &'a Symptom,
    ) -> Option<Difference<'a>> {
        let record = &self.tests[test];
        let is_strong = symptom.is_violation() && !self.is_common(symptom);
        let [_, other] = change.tallies(&record.first, symptom);
        // A fix does not decide the exit code, so only a clear one is worth repetitions.
        let is_worthwhile = match change {
            Change::New => is_strong || other.kept == other.runs,
            Change::Fixed => is_strong && other.kept > 0,
        };
        let suspicion = if is_strong { Suspicion::Strong } else { Suspicion::Weak };
        let tallies = change.tallies(&record.repetitions, symptom);
        let status = significance::judge(tallies[0], tallies[1], suspicion);
        is_worthwhile.then_some(Difference { change, symptom, test, status, suspicion, tallies })
    }

    fn urgency(&self, difference: &Difference<'_>) -> Urgency {
        let symptom = difference.symptom;
        let follows_faults = matches!(symptom, Symptom::Anomaly { has_faults: true, .. });
        let is_compared = !self.tests[difference.test].first.reference.is_empty();
        if difference.change == Change::Fixed {
            Urgency::Low
        } else if difference.suspicion == Suspicion::Strong || difference.lead() > 0 {
            Urgency::High
        } else if !symptom.is_violation() && self.is_common(symptom) {
            Urgency::Low
        } else if follows_faults && !is_compared {
            Urgency::Deferred
        } else {
            Urgency::Normal
        }
    }

    /// Whether a violation that only the subject has had still needs runs.
    pub(super) fn has_strong_suspicion(&self) -> bool {
        self.differences().iter().any(|difference| {
            difference.change == Change::New
                && difference.suspicion == Suspicion::Strong
                && difference.status == Status::Open
        })
    }

    /// The most urgent batch among the tests that have none running.
    pub(super) fn next_batch(
        &self,
        is_running: impl Fn(&Test) -> bool,
    ) -> Option<(Test, Batch, Urgency)> {
        let is_compared = |test: &Test| !self.tests[test].first.reference.is_empty();
        let open = self.differences().into_iter().filter(|found| found.status == Status::Open);
        let (running, mut waiting): (Vec<_>, Vec<_>) = open.partition(|open| is_running(open.test));
        waiting.retain(|difference| {
            let alike = running.iter().filter(|other| other.symptom == difference.symptom);
            let repeated = alike.filter(|other| is_compared(other.test));
            !is_compared(difference.test) || repeated.count() < TESTS_PER_SYMPTOM
        });
        let next = waiting.into_iter().min_by_key(|difference| {
            let first = self.tests[difference.test].first.subject.first();
            // The fewer faults a run has met, the less its symptom is to be expected.
            let cost = first.map(|run| (run.activity.fired_steps.len(), run.duration));
            let progress = (difference.lead(), is_compared(difference.test));
            (self.urgency(difference), Reverse(progress), cost)
        })?;
        let runs = next.tallies[0].runs;
        let batch = if !is_compared(next.test) {
            Batch::First(Version::Reference)
        } else if next.symptom.is_violation() && self.tests[next.test].was_stuck() {
            Batch::Repetitions(next.suspicion.next_stuck_runs(runs))
        } else {
            Batch::Repetitions(next.suspicion.next_runs(runs))
        };
        Some((next.test.clone(), batch, self.urgency(&next)))
    }

    /// For each symptom that may still be new, its strongest difference.
    pub(super) fn undecided(&self) -> Vec<Difference<'_>> {
        let mut differences = self.differences();
        differences.retain(|difference| difference.change == Change::New);
        let mut undecided = strongest(differences.clone());
        undecided.retain(|difference| self.pooled_evidence(difference) >= SUSPICIOUS_EVIDENCE);
        undecided.extend(differences.into_iter().filter(|difference| {
            let Difference { status, suspicion, tallies: [failing, other], .. } = *difference;
            status == Status::Undecided
                || status == Status::Open && significance::is_unresolved(failing, other, suspicion)
        }));
        strongest(undecided)
    }
}

/// Keeps one difference for each change and symptom.
pub(super) fn strongest(mut differences: Vec<Difference<'_>>) -> Vec<Difference<'_>> {
    differences.sort_by_key(|difference| {
        (difference.status != Status::Confirmed, Reverse(difference.lead()))
    });
    let mut seen = BTreeSet::new();
    differences.retain(|difference| seen.insert(difference.key()));
    differences
}
