//! Renders the comparison of two runs as console text, Markdown or JUnit XML.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io;

use super::{Aspect, CellChange, CellResult, Diff, Pin, Run, RunDifference, Transition, Verdict};
use crate::names::identity::CellId;
use crate::names::{Outcome, serialized_name};
use crate::reports::console::Style;
use crate::reports::json::FindingPart;
use crate::reports::junit::{self, CaseResult, SimpleCase};
use crate::reports::text::{escape_line, escape_short};
use crate::reports::{markdown, wording};

impl Diff {
    /// Console text: the notable changes and a summary.
    pub fn text(&self, style: Style) -> String {
        let mut lines = self.run_lines();
        lines.push(String::new());
        for change in self.cells.iter().filter(|change| change.is_notable()) {
            let heading = format!("{:<18}  {}", change.label(), change.title());
            let heading = style.paint(change.colour(), &heading);
            lines.push(format!("{heading}  {}", change.outcomes()));
            let details = change.details();
            if !details.is_empty() {
                lines.extend(details.iter().map(|line| format!("  {line}")));
                lines.push(String::new());
            }
        }
        if lines.last().is_some_and(|line| !line.is_empty()) {
            lines.push(String::new());
        }
        lines.push(self.summary_line());
        lines.extend(self.caveats());
        lines.join("\n") + "\n"
    }

    /// One table with all cells, worst first, for the summary page of a CI job.
    pub fn markdown(&self) -> String {
        let mut lines = vec![format!("# ackproof diff: {}\n", self.summary_line())];
        let notes = self.run_lines().into_iter().chain(self.caveats());
        lines.extend(notes.map(|note| format!("- {}", markdown::escape(&note))));
        if !self.cells.is_empty() {
            lines.push(String::from("\n| change | cell | outcome | metrics | reason |"));
            lines.push(markdown::table_rule(5));
        }
        for change in &self.cells {
            let label = match change.verdict {
                Verdict::NoRegression => change.label(),
                _ => format!("**{}**", change.label()),
            };
            let title = markdown::escape(&change.title());
            let outcomes = change.outcomes();
            let metrics = markdown::escape(&change.metrics());
            let reason = markdown::escape(&change.reason());
            lines.push(format!("| {label} | {title} | {outcomes} | {metrics} | {reason} |"));
        }
        lines.join("\n") + "\n"
    }

    /// One test suite per property and one test case per cell. The report is green only if the
    /// verdict is "no regression". No string in a report can cause an error.
    pub fn junit(&self) -> io::Result<String> {
        let mut suites: BTreeMap<String, Vec<SimpleCase>> = BTreeMap::new();
        for change in &self.cells {
            let side = change.new.as_ref().or(change.old.as_ref());
            let name = side.map(|side| side.cell.clone()).unwrap_or_default();
            let case = SimpleCase { name, result: change.junit_result() };
            suites.entry(change.property.clone()).or_default().push(case);
        }
        let all_green = self.cells.iter().all(|change| change.verdict == Verdict::NoRegression);
        if self.verdict == Verdict::NotComparable && all_green {
            let ending = CaseResult::Error(self.caveats().join("\n"));
            let case =
                SimpleCase { name: String::from("the runs can be compared"), result: ending };
            suites.entry(String::from("ackproof diff")).or_default().push(case);
        }
        let clients = Vec::from_iter(self.clients.iter().map(|line| ("client", line.as_str())));
        junit::render_cases("ackproof diff", suites, &clients)
    }

    fn run_lines(&self) -> Vec<String> {
        let mut lines = vec![run_line("old", &self.old), run_line("new", &self.new)];
        lines.extend(self.clients.iter().map(|line| format!("client: {}", escape_line(line))));
        lines
    }

    /// `regression; cells: 11, 1 regressed, 10 stable pass`
    fn summary_line(&self) -> String {
        let mut line = format!("{}; cells: {}", enum_label(&self.verdict), self.cells.len());
        for (transition, count) in &self.summary {
            line.push_str(&format!(", {count} {}", enum_label(transition)));
        }
        line
    }

    /// The differences between the runs, and the numbers of cells that were not compared.
    fn caveats(&self) -> Vec<String> {
        let mut caveats: Vec<String> =
            self.differs_in.iter().map(RunDifference::describe).collect();
        let count_uncompared = |transition: Transition| {
            let changes = self.cells.iter().filter(|change| change.transition == transition);
            changes.filter(|change| change.verdict == Verdict::NotComparable).count()
        };
        let inconclusive = count_uncompared(Transition::NewlyInconclusive);
        if inconclusive > 0 {
            caveats.push(format!("cells not compared (now inconclusive): {inconclusive}"));
        }
        let missing = count_uncompared(Transition::Vanished);
        if missing > 0 {
            caveats.push(format!(
                "cells not compared (missing from the new run): {missing} (--accept missing)"
            ));
        }
        let has_blocking_difference = self
            .differs_in
            .iter()
            .any(|difference| !difference.is_accepted && difference.what != Aspect::Missing);
        if !self.cells.iter().any(CellChange::is_conclusive) && !has_blocking_difference {
            caveats.push(String::from("no cell has a conclusive result in both runs"));
        }
        caveats
    }
}

impl RunDifference {
    /// Describes the difference, and how to accept it.
    pub(crate) fn describe(&self) -> String {
        let Self { what: aspect, old, new, is_accepted } = self;
        if *aspect == Aspect::Missing {
            return format!("incomplete comparison: the old run {old}, and the new run {new}");
        }
        let aspect = serialized_name(aspect);
        let values = format!("was {}, now {}", abbreviate(old), abbreviate(new));
        if *is_accepted {
            format!("accepted different {aspect}: {values}; cells may not be equivalent")
        } else {
            format!("not compared due to different {aspect}: {values} (--accept {aspect})")
        }
    }
}

impl CellChange {
    /// The console omits cells that still pass, are still undecided, or are allowed to be missing.
    fn is_notable(&self) -> bool {
        let is_routine = matches!(
            self.transition,
            Transition::StablePass | Transition::Undecided | Transition::Vanished
        );
        self.verdict != Verdict::NoRegression || !is_routine
    }

    fn label(&self) -> String {
        let is_uncompared =
            matches!(self.transition, Transition::NewlyInconclusive | Transition::Vanished);
        match (self.transition, self.verdict) {
            (Transition::StablePass, Verdict::Regression) => String::from("over budget"),
            (_, Verdict::NotComparable) if !is_uncompared => String::from("scenario changed"),
            _ => enum_label(&self.transition),
        }
    }

    /// The outcome whose colour the console uses.
    fn colour(&self) -> Outcome {
        match (self.verdict, self.transition) {
            (Verdict::Regression, _) => Outcome::Fail,
            (Verdict::NotComparable, _) => Outcome::Inconclusive,
            (_, Transition::Fixed) => Outcome::Pass,
            _ => Outcome::Unsupported,
        }
    }

    /// `redrive/interrupted, rdkafka 0.39.0 on kafka 4.1.2 → 4.3.1, postgres 17`
    fn title(&self) -> String {
        let Some(old) = self.old.as_ref().or(self.new.as_ref()) else { return String::new() };
        let new = self.new.as_ref().unwrap_or(old);
        let CellId { scenario, variant, .. } = CellId::parse(&new.cell);
        let versions = |old: &Pin, new: &Pin| {
            format!("{} {}", new.name, old_to_new(Some(&old.version), Some(&new.version)))
        };
        let client = versions(&old.client, &new.client);
        let server = versions(&old.server, &new.server);
        let mut title = format!("{scenario}{variant}, {client} on {server}");
        // A script has no database.
        if !new.database.version.is_empty() {
            title = format!("{title}, {}", versions(&old.database, &new.database));
        }
        escape_line(&title)
    }

    fn outcomes(&self) -> String {
        let outcome = |side: &Option<CellResult>| side.as_ref().map(|side| side.outcome);
        old_to_new(outcome(&self.old), outcome(&self.new))
    }

    /// Both values of each count that differs, and of each duration that is over its budget.
    fn metrics(&self) -> String {
        let mut parts = Vec::new();
        for metric in &self.numbers {
            let budget = match &metric.beyond {
                Some(limit) => format!(" (budget {limit})"),
                // Durations are never the same in two runs.
                None if metric.name.ends_with("_ms") => continue,
                None => String::new(),
            };
            let values = old_to_new(metric.old, metric.new);
            parts.push(format!("{} {values}{budget}", escape_short(&metric.name)));
        }
        parts.join(", ")
    }

    /// The failed checks with their events, or why the new cell is not conclusive.
    fn reason(&self) -> String {
        let Some(new) = &self.new else { return String::new() };
        // The events come first, because long text is truncated.
        let failures =
            self.violated.iter().map(|FindingPart { check, events, observed, .. }| {
                format!("{check} ({}): {observed}", wording::event_list(events))
            });
        match new.outcome {
            Outcome::Fail => failures.collect::<Vec<_>>().join("; "),
            Outcome::Inconclusive | Outcome::Unsupported => new.reason.clone(),
            Outcome::Pass | Outcome::Known => String::new(),
        }
    }

    /// Empty unless the cell regressed or is not comparable.
    fn details(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let Some(new) = self.new.as_ref().filter(|_| self.verdict != Verdict::NoRegression) else {
            return lines;
        };
        lines.extend(self.violated.iter().flat_map(wording::finding_lines));
        if let Some(cause) = new.cause {
            lines.push(format!("{cause}: {}", escape_line(&new.reason)));
            lines.push(format!("next: {}", wording::next_step_for_cause(cause)));
        }
        let metrics = self.metrics();
        if !metrics.is_empty() {
            lines.push(format!("metrics: {metrics}"));
        }
        lines.push(format!("reproduce: {}", escape_line(&new.reproduce)));
        lines
    }

    fn junit_result(&self) -> CaseResult {
        let description = || {
            let heading = format!("{}: {}, {}", self.label(), self.title(), self.outcomes());
            std::iter::once(heading).chain(self.details()).collect::<Vec<_>>().join("\n")
        };
        match (self.verdict, self.transition) {
            (Verdict::Regression, _) => CaseResult::Failure(description()),
            (Verdict::NotComparable, _) => CaseResult::Error(description()),
            (_, Transition::StablePass | Transition::Fixed | Transition::Appeared) => {
                CaseResult::Success
            }
            _ => CaseResult::Skipped(description()),
        }
    }
}

fn run_line(label: &str, run: &Run) -> String {
    let Run { id, started, ackproof, root_hash, .. } = run;
    let text = format!("{label}: run {id}, started {started}, ackproof {ackproof}");
    format!("{}, root hash {}", escape_line(&text), abbreviate(root_hash))
}

/// Shortens a SHA-256 hash to 12 digits. Other text is only escaped.
fn abbreviate(text: &str) -> String {
    let is_hash = text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    if is_hash { text[..12].to_owned() } else { escape_short(text) }
}

/// `newly inconclusive` for `NewlyInconclusive`.
fn enum_label(value: &impl serde::Serialize) -> String {
    serialized_name(value).replace('_', " ")
}

/// `17`, or `15 → 17`. A dash stands for a missing value.
fn old_to_new<T: Display + PartialEq>(old: Option<T>, new: Option<T>) -> String {
    let or_dash = |value: &Option<T>| value.as_ref().map_or("–".to_owned(), ToString::to_string);
    if old == new { or_dash(&new) } else { format!("{} → {}", or_dash(&old), or_dash(&new)) }
}
