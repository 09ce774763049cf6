//! The result of a search, as text and as JUnit.

use std::collections::BTreeMap;
use std::io;

use super::compare::{Change, Difference, Records, SeedRecord};
use super::findings::Finding;
use super::results::{Results, describe_outcomes};
use super::runner::Runner;
use super::significance::Status;
use crate::checks::format_count;
use crate::evidence::secrets::redact;
use crate::reports::junit::{self, CaseResult, SimpleCase};

const MAX_LISTED_SEEDS: usize = 5;

/// How an entry affects the exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Severity {
    Failure,
    Inconclusive,
    Note,
}

struct Entry {
    severity: Severity,
    /// Such as `NEW delivered`.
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
    /// `early_end` is the reason why the search did not finish.
    pub(super) fn new(
        runner: &Runner,
        records: &Records,
        findings: Vec<Finding>,
        early_end: Option<&str>,
    ) -> Self {
        let seeds = format_count(records.seeds.len() as u64, "seed");
        let first_runs = || records.seeds.values().map(|record| &record.first);
        let outcomes = describe_outcomes(first_runs().flat_map(|first| &first.subject));
        let mut summary = Self {
            totals: vec![format!("subject: {}: {seeds}, {outcomes}", runner.subject.label)],
            entries: Vec::new(),
            location: format!("results: {}", runner.workspace.dir.display()),
        };
        let label = if runner.reference.is_some() { "NEW" } else { "FAIL" };
        for finding in findings {
            summary.add(Severity::Failure, format!("{label} {}", finding.promise), finding.lines);
        }
        if let Some(reference) = &runner.reference {
            let outcomes = describe_outcomes(first_runs().flat_map(|first| &first.reference));
            let count = first_runs().filter(|first| !first.reference.is_empty()).count();
            let seeds = format_count(count as u64, "seed");
            summary.totals.push(format!("reference: {}: {seeds}, {outcomes}", reference.label));
            summary.add_comparison(records);
        } else {
            for (promise, seeds) in records.failed_seeds(Change::New) {
                summary.totals.push(format!("  `{promise}` failed in {}", list_seeds(&seeds)));
            }
        }
        let reasons: Vec<&str> = first_runs().filter_map(Results::inconclusive_reason).collect();
        let mut problems: Vec<String> = early_end.map(str::to_owned).into_iter().collect();
        if reasons.len() * 2 > records.seeds.len() {
            problems.push(format!("most seeds were inconclusive; the first: {}", reasons[0]));
        }
        if !problems.is_empty() {
            summary.add(Severity::Inconclusive, String::from("INCONCLUSIVE search"), problems);
        }
        summary
    }

    fn add(&mut self, severity: Severity, title: String, lines: Vec<String>) {
        self.entries.push(Entry { severity, title, lines });
    }

    /// Everything but the new violations, which are findings.
    fn add_comparison(&mut self, records: &Records) {
        let mut differences = records.conclusions(Change::New);
        differences.extend(records.conclusions(Change::Fixed));
        for difference in differences {
            let (severity, label) = match (difference.change, difference.status) {
                (Change::Fixed, Status::Confirmed) => (Severity::Note, "FIXED"),
                (Change::Fixed, _) | (Change::New, Status::Confirmed) => continue,
                (Change::New, _) => (Severity::Inconclusive, "UNDECIDED"),
            };
            let title = format!("{label} {}", difference.promise);
            self.add(severity, title, describe_difference(records, &difference));
        }
        for (promise, seeds) in records.common_failures() {
            let line = format!("violated on both versions in {}", list_seeds(&seeds));
            self.add(Severity::Note, format!("COMMON {promise}"), vec![line]);
        }
        let mut dismissed = records.differences(Change::New);
        dismissed.retain(|difference| difference.status == Status::Dismissed);
        if !dismissed.is_empty() {
            let count = format_count(dismissed.len() as u64, "difference");
            self.totals.push(format!("dismissed after repetitions: {count}"));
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
        junit::render_cases(
            "ackproof chaos --vary",
            BTreeMap::from([(String::from("vary"), cases)]),
        )
    }
}

/// The symptom, the rates of the strongest seed, and the other seeds that may differ.
fn describe_difference(records: &Records, difference: &Difference) -> Vec<String> {
    let Difference { change, promise, seed, .. } = difference;
    let SeedRecord { first, repetitions, .. } = &records.seeds[seed];
    let mut first_runs = first.subject.iter().chain(&first.reference);
    let symptom = first_runs.find_map(|run| run.violation(promise));
    let mut lines = Vec::from_iter(symptom.map(str::to_owned));
    lines.push(if repetitions.subject.is_empty() {
        format!("seed {seed}: violated on the subject, and no repetition has finished")
    } else {
        format!("seed {seed}: when repeated, {}", repetitions.describe_rates(promise))
    });
    let mut others = records.differences(*change);
    others.retain(|other| other.promise == *promise && other.seed != *seed);
    others.retain(|other| other.status != Status::Dismissed);
    if !others.is_empty() {
        let seeds: Vec<u64> = others.iter().map(|other| other.seed).collect();
        lines.push(format!("also differs in {}", list_seeds(&seeds)));
    }
    lines
}

/// Such as `7 seeds: 1, 2, 3, 5, 8, …`.
fn list_seeds(seeds: &[u64]) -> String {
    let mut listed: Vec<String> = seeds.iter().take(MAX_LISTED_SEEDS).map(u64::to_string).collect();
    if seeds.len() > MAX_LISTED_SEEDS {
        listed.push(String::from("…"));
    }
    format!("{}: {}", format_count(seeds.len() as u64, "seed"), listed.join(", "))
}
