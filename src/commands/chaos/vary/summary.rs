//! The result of a search, as text and as JUnit.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::io;

use super::Search;
use super::compare::{self, Change, Records, Test, TestRecord};
use super::coverage::COVERAGE_FILE;
use super::explore::Exploration;
use super::findings::Finding;
use super::results::{RunResult, Version};
use super::significance::{Status, Suspicion};
use super::symptom::Symptom;
use crate::checks::format_count;
use crate::commands::runner::interrupt::is_interrupted;
use crate::evidence::secrets::redact;
use crate::reports::junit::{self, CaseResult, SimpleCase};

const MAX_LISTED: usize = 5;

/// How an entry affects the exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Severity {
    Failure,
    Inconclusive,
    Note,
}

struct Entry {
    severity: Severity,
    /// Such as `NEW no_loss`.
    title: String,
    lines: Vec<String>,
}

pub(crate) struct Summary {
    /// The tested versions, with their counts.
    totals: Vec<String>,
    entries: Vec<Entry>,
    location: String,
}

impl Summary {
    pub(super) fn new(
        search: &Search<'_>,
        found: &Exploration,
        findings: Vec<Finding>,
        scenario_count: usize,
    ) -> Self {
        let Search { target, space, .. } = search;
        let records = &found.records;
        let location = format!("results: {}", target.workspace.dir.display());
        let mut summary = Self { totals: Vec::new(), entries: Vec::new(), location };
        for &version in target.versions() {
            let seeds = describe_seeds(records, version);
            summary.totals.push(format!("{version}: {}: {seeds}", target.side(version).label));
        }
        let label = if target.reference.is_some() { "NEW" } else { "FAIL" };
        for finding in findings {
            summary.add(Severity::Failure, format!("{label} {}", finding.symptom), finding.lines);
        }
        if target.reference.is_some() {
            summary.add_differences(records);
            summary.add_known_defects(records);
            summary.add_scenario_totals(records, scenario_count);
            summary.add_difference_totals(records);
        } else {
            for (symptom, tests) in records.failed_tests() {
                summary.totals.push(format!("  `{symptom}` failed in {}", abridge(&tests)));
            }
        }
        summary.add_count("seeds that a version does not support", found.unsupported);
        summary.add_count("seeds that did not finish", found.unfinished);
        summary.add_problems(search, found);
        let mut lines = found.coverage.describe(space);
        lines.push(format!("full list: {}", target.workspace.dir.join(COVERAGE_FILE).display()));
        summary.add(Severity::Note, String::from("COVERAGE"), lines);
        summary
    }

    fn add(&mut self, severity: Severity, title: String, lines: Vec<String>) {
        self.entries.push(Entry { severity, title, lines });
    }

    fn add_count(&mut self, label: &str, count: usize) {
        if count > 0 {
            self.totals.push(format!("{label}: {count}"));
        }
    }

    /// All but the regressions, which are findings.
    fn add_differences(&mut self, records: &Records) {
        let mut undecided = records.undecided();
        // The other symptoms of a test with a regression are usually its side effects.
        undecided.retain(|found| records.regressions().all(|(_, test)| test != found.test));
        for difference in undecided {
            let lines = describe_difference(records, difference.symptom, difference.test);
            self.add(Severity::Inconclusive, format!("UNDECIDED {}", difference.symptom), lines);
        }
        for ((change, symptom), test) in &records.confirmed {
            let (severity, label) = match (change, symptom) {
                (Change::Fixed, _) => (Severity::Note, "FIXED"),
                (Change::New, Symptom::NoVerdict) => (Severity::Inconclusive, "UNDECIDED"),
                (Change::New, _) => continue,
            };
            let lines = describe_difference(records, symptom, test);
            self.add(severity, format!("{label} {symptom}"), lines);
        }
    }

    fn add_known_defects(&mut self, records: &Records) {
        for (symptom, tests) in records.failed_tests() {
            if records.is_common(symptom) {
                let example = records.tests[tests[0]].first.observation(symptom);
                let mut lines = Vec::from_iter(example.cloned());
                lines.push(format!("both versions have it; the subject in {}", abridge(&tests)));
                self.add(Severity::Note, format!("COMMON {symptom}"), lines);
            }
        }
        let mut urls = BTreeSet::new();
        for (test, run) in records.first_runs(Version::Subject) {
            for issue in run.known.iter().filter(|issue| urls.insert(issue.url.clone())) {
                let lines = vec![issue.reason.clone(), issue.url.clone()];
                self.add(Severity::Note, format!("KNOWN {} in {test}", issue.check), lines);
            }
        }
    }

    fn add_scenario_totals(&mut self, records: &Records, scenario_count: usize) {
        if scenario_count == 0 {
            return;
        }
        let scenarios = records.first_runs(Version::Subject).filter(|(test, _)| !test.is_seed());
        let runs: Vec<&RunResult> = scenarios.map(|(_, run)| run).collect();
        let outcomes = describe_outcomes(&runs, "scenario");
        let left_out = scenario_count - runs.len();
        self.totals.push(format!("shipped: {outcomes}; {left_out} did not fit"));
    }

    fn add_difference_totals(&mut self, records: &Records) {
        let mut differences = records.differences();
        differences.retain(|difference| difference.change == Change::New);
        let count = |status| differences.iter().filter(|found| found.status == status).count();
        self.add_count("differences dismissed after repetitions", count(Status::Dismissed));
        self.add_count("symptoms whose comparison did not fit", count(Status::Open));
        let undecided = records.undecided();
        differences.retain(|difference| {
            let is_reported = undecided.iter().any(|other| other.symptom == difference.symptom);
            difference.suspicion == Suspicion::Strong && !is_reported
        });
        for rare in compare::strongest(differences) {
            self.totals.push(format!("too rare to compare: `{}` in {}", rare.symptom, rare.test));
        }
    }

    /// The reasons why the search cannot pass, although it may have found nothing.
    fn add_problems(&mut self, search: &Search<'_>, found: &Exploration) {
        let mut problems = Vec::new();
        if is_interrupted() {
            problems.push(String::from("the search was interrupted"));
        }
        let is_timed = search.request.first_timed_seed().is_some();
        for &version in search.target.versions() {
            let runs: Vec<&RunResult> = found.records.seed_runs(version).collect();
            let reasons: Vec<&String> =
                runs.iter().filter_map(|run| run.inconclusive_reason.as_ref()).collect();
            // In a timed search, the reference runs only seeds that went wrong on the subject.
            let is_sample = is_timed && version == Version::Reference;
            let tolerated = if is_sample { runs.len().saturating_sub(1) } else { runs.len() / 2 };
            if let Some(last) = reasons.last()
                && (reasons.len() > tolerated || found.broken == Some(version))
            {
                problems.push(format!("too many seeds were inconclusive on the {version}: {last}"));
            } else if runs.is_empty() && !self.has_failure() {
                problems.push(format!("no seed has a result on the {version}"));
            }
        }
        if !is_timed && found.unfinished > 0 && !self.has_failure() && !is_interrupted() {
            problems.push(String::from("the listed seeds did not fit: raise --budget"));
        }
        if !problems.is_empty() {
            self.add(Severity::Inconclusive, String::from("INCONCLUSIVE search"), problems);
        }
    }

    fn has(&self, severity: Severity) -> bool {
        self.entries.iter().any(|entry| entry.severity == severity)
    }

    pub(crate) fn has_failure(&self) -> bool {
        self.has(Severity::Failure)
    }

    pub(crate) fn is_inconclusive(&self) -> bool {
        self.has(Severity::Inconclusive)
    }

    pub(crate) fn to_text(&self) -> String {
        let mut paragraphs = Vec::new();
        for Entry { title, lines, .. } in &self.entries {
            paragraphs.push(format!("{title}\n  {}", lines.join("\n  ")));
        }
        paragraphs.push(format!("{}\n{}", self.totals.join("\n"), self.location));
        paragraphs.join("\n\n")
    }

    /// One test case for each entry. A search that passes has a passing one as well.
    pub(super) fn to_junit(&self) -> io::Result<String> {
        let mut cases = Vec::new();
        if !self.has_failure() && !self.is_inconclusive() {
            cases.push(SimpleCase { name: String::from("search"), result: CaseResult::Success });
        }
        for Entry { severity, title, lines } in &self.entries {
            let text = format!("{}\n{}", lines.join("\n"), self.totals.join("\n"));
            let text = redact(&text).into_owned();
            let result = match severity {
                Severity::Failure => CaseResult::Failure(text),
                Severity::Inconclusive => CaseResult::Error(text),
                Severity::Note => CaseResult::Skipped(text),
            };
            cases.push(SimpleCase { name: title.clone(), result });
        }
        let suites = BTreeMap::from([(String::from("vary"), cases)]);
        junit::render_cases("ackproof chaos --vary", suites, &[])
    }
}

fn describe_difference(records: &Records, symptom: &Symptom, test: &Test) -> Vec<String> {
    let TestRecord { first, repetitions } = &records.tests[test];
    let mut lines = Vec::from_iter(first.observation(symptom).cloned());
    lines.push(if repetitions.subject.is_empty() {
        format!("{test}: seen on the subject, and no repetition has finished")
    } else {
        format!("{test}: when repeated, {}", repetitions.describe_rates(symptom))
    });
    lines.extend(describe_pooled_counts(records, symptom, test));
    lines
}

/// `None` if the other tests add nothing to this one.
pub(super) fn describe_pooled_counts(
    records: &Records,
    symptom: &Symptom,
    test: &Test,
) -> Option<String> {
    let (subject, reference) = records.pooled_counts(Change::New, symptom);
    let own = records.tests[test].repetitions.tally(Version::Subject, symptom);
    (subject > own.violated).then(|| {
        format!("in all repetitions: {subject} on the subject, {reference} on the reference")
    })
}

/// Such as `20 seeds, 3 failed, 1 inconclusive`.
pub(super) fn describe_seeds(records: &Records, version: Version) -> String {
    describe_outcomes(&Vec::from_iter(records.seed_runs(version)), "seed")
}

fn describe_outcomes(runs: &[&RunResult], noun: &str) -> String {
    let total = format_count(runs.len() as u64, noun);
    let failed = runs.iter().filter(|run| run.has_failed()).count();
    let inconclusive = runs.iter().filter(|run| !run.is_conclusive()).count();
    format!("{total}, {failed} failed, {inconclusive} inconclusive")
}

/// Such as `a, b, c, d, e and 2 more`.
pub(super) fn abridge(items: &[impl Display]) -> String {
    let listed: Vec<String> = items.iter().take(MAX_LISTED).map(ToString::to_string).collect();
    match items.len() - listed.len() {
        0 => listed.join(", "),
        more => format!("{} and {more} more", listed.join(", ")),
    }
}
