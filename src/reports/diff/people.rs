//! A comparison of two runs for people and for CI systems: text, Markdown, JUnit.
//! A finished comparison comes in; each form of it comes out, with the same sentences.
//! It must never read greener than its verdict, nor let text from outside become markup.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io;

use super::{Aspect, Change, Diff, Difference, Number, Run, Side, Transition, Verdict};
use crate::checks::Finding;
use crate::names::{Outcome, wire_name};
use crate::reports::console::Style;
use crate::reports::json::FindingPart;
use crate::reports::junit::{self, Case, Ending};
use crate::reports::markdown::words;
use crate::reports::story::{self, variant};
use crate::reports::text::{LINE, line};

/// Ends the names of numbers that are measured, and so never the same twice.
const TIME: &str = "_ms";

impl Diff {
    /// For a terminal: what changed, and the sum.
    pub fn text(&self, style: Style) -> String {
        let mut lines = vec![run("old", &self.old), run("new", &self.new), String::new()];
        for change in self.cells.iter().filter(|change| change.is_news()) {
            let head = format!("{:<18}  {}", change.label(), change.title());
            lines.push(format!("{}  {}", style.paint(change.colour(), &head), change.outcomes()));
            let details = change.details();
            let end = (!details.is_empty()).then(String::new);
            lines.extend(details.into_iter().map(|line| format!("  {line}")).chain(end));
        }
        if lines.last().is_some_and(|line| !line.is_empty()) {
            lines.push(String::new());
        }
        lines.push(self.sum());
        lines.extend(self.gaps());
        lines.join("\n") + "\n"
    }

    /// One table with all cells, worst first, for the summary page of a CI job.
    pub fn markdown(&self) -> String {
        let runs = [run("old", &self.old), run("new", &self.new)];
        let notes = runs.into_iter().chain(self.gaps()).map(|note| format!("- {}", words(&note)));
        let mut lines = vec![format!("# ackproof diff: {}\n", self.sum())];
        lines.extend(notes);
        if !self.cells.is_empty() {
            lines.push(String::from("\n| change | cell | outcome | metrics | reason |"));
            lines.push(String::from("|---|---|---|---|---|"));
        }
        for change in &self.cells {
            let label = match change.verdict {
                Verdict::NoRegression => change.label(),
                _ => format!("**{}**", change.label()),
            };
            let (title, why) = (words(&change.title()), words(&change.why()));
            let (outcomes, numbers) = (change.outcomes(), words(&change.numbers()));
            lines.push(format!("| {label} | {title} | {outcomes} | {numbers} | {why} |"));
        }
        lines.join("\n") + "\n"
    }

    /// A test suite per property, a test case per cell: red exactly where the verdict is.
    ///
    /// # Errors
    /// When the XML writer refuses; no string of a report can make it do so.
    pub fn junit(&self) -> io::Result<String> {
        let mut suites: BTreeMap<String, Vec<Case>> = BTreeMap::new();
        for change in &self.cells {
            let side = change.new.as_ref().or(change.old.as_ref());
            let name = side.map(|side| side.cell.clone()).unwrap_or_default();
            suites
                .entry(change.property.clone())
                .or_default()
                .push(Case { name, ending: change.ending() });
        }
        if self.verdict == Verdict::NotComparable
            && self.cells.iter().all(|change| change.verdict == Verdict::NoRegression)
        {
            let ending = Ending::Error(self.gaps().join("\n"));
            let case = Case { name: String::from("the runs can be compared"), ending };
            suites.entry(String::from("ackproof diff")).or_default().push(case);
        }
        junit::cases("ackproof diff", suites)
    }

    /// `regression; cells: 11, 1 regressed, 10 stable pass`
    fn sum(&self) -> String {
        let verdict = label(&self.verdict);
        let parts = self.summary.iter().map(|(way, count)| format!(", {count} {}", label(way)));
        format!("{verdict}; cells: {}{}", self.cells.len(), parts.collect::<String>())
    }

    /// What could not be compared, and what is accepted.
    fn gaps(&self) -> Vec<String> {
        let mut gaps: Vec<String> = self.differs_in.iter().map(Difference::sentence).collect();
        let count = |way: Transition| {
            let open = |c: &&Change| c.transition == way && c.verdict == Verdict::NotComparable;
            self.cells.iter().filter(open).count()
        };
        match count(Transition::NewlyInconclusive) {
            0 => {}
            n => gaps.push(format!("cells not compared (now inconclusive): {n}")),
        }
        match count(Transition::Vanished) {
            0 => {}
            n => gaps.push(format!(
                "cells not compared (missing from the new run): {n} (--accept missing)"
            )),
        }
        if !self.cells.iter().any(Change::is_compared) && !self.is_barred() {
            gaps.push(String::from("no cell has a conclusive result in both runs"));
        }
        gaps
    }

    fn is_barred(&self) -> bool {
        let bars = |found: &Difference| !found.is_accepted && found.what != Aspect::Missing;
        self.differs_in.iter().any(bars)
    }
}

impl Difference {
    /// In what the runs differ, and what can be done about it.
    pub fn sentence(&self) -> String {
        if self.what == Aspect::Missing {
            let (old, new) = (&self.old, &self.new);
            return format!("incomplete comparison: the old run {old}, and the new run {new}");
        }
        let what = wire_name(&self.what);
        let values = format!("was {}, now {}", short(&self.old), short(&self.new));
        match self.is_accepted {
            true => format!("accepted different {what}: {values}; cells may not be equivalent"),
            false => format!("not compared due to different {what}: {values} (--accept {what})"),
        }
    }
}

impl Change {
    /// What a terminal shows: everything but what is as it was, or was not asked for.
    fn is_news(&self) -> bool {
        let silent = matches!(
            self.transition,
            Transition::StablePass | Transition::Undecided | Transition::Vanished
        );
        self.verdict != Verdict::NoRegression || !silent
    }

    fn label(&self) -> String {
        match (self.transition, self.verdict) {
            (Transition::StablePass, Verdict::Regression) => String::from("over budget"),
            (way @ (Transition::NewlyInconclusive | Transition::Vanished), _) => label(&way),
            (_, Verdict::NotComparable) => String::from("scenario changed"),
            (way, _) => label(&way),
        }
    }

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
        let (old, new) = (self.old.as_ref(), self.new.as_ref());
        let (Some(old), Some(new)) = (old.or(new), new.or(old)) else { return String::new() };
        let scenario = new.cell.split('@').next().unwrap_or_default();
        let [client, server, database] = [
            (&old.client, &new.client),
            (&old.server, &new.server),
            (&old.database, &new.database),
        ]
        .map(|(old, new)| {
            format!("{} {}", new.name, between(Some(&old.version), Some(&new.version)))
        });
        let variant = variant(&new.cell);
        line(&format!("{scenario}{variant}, {client} on {server}, {database}"), LINE)
    }

    fn outcomes(&self) -> String {
        let outcome = |side: &Option<Side>| side.as_ref().map(|side| side.outcome);
        between(outcome(&self.old), outcome(&self.new))
    }

    /// Both values of each count that differs, and of each time that is beyond its budget.
    fn numbers(&self) -> String {
        let shown = |n: &&Number| n.beyond.is_some() || !n.name.ends_with(TIME);
        let numbers = self.numbers.iter().filter(shown).map(|number| {
            let values = between(number.old, number.new);
            let budget = number.beyond.as_ref().map(|most| format!(" (budget {most})"));
            format!("{} {values}{}", line(&number.name, 120), budget.unwrap_or_default())
        });
        numbers.collect::<Vec<_>>().join(", ")
    }

    /// In one line: the checks that are violated with their events, or why nothing was decided.
    fn why(&self) -> String {
        let Some(new) = &self.new else { return String::new() };
        let violated = self.violated.iter().map(|f| {
            // Events first: what is long is cut at its end.
            format!("{} ({}): {}", f.check, story::events(&f.events), f.observed)
        });
        match new.outcome {
            Outcome::Fail => violated.collect::<Vec<_>>().join("; "),
            Outcome::Inconclusive | Outcome::Unsupported => new.reason.clone(),
            Outcome::Pass | Outcome::Known => String::new(),
        }
    }

    /// Everything about a change that somebody has to look at; nothing about the others.
    fn details(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let Some(new) = self.new.as_ref().filter(|_| self.verdict != Verdict::NoRegression) else {
            return lines;
        };
        lines.extend(self.violated.iter().map(finding).flat_map(|f| story::finding_lines(&f)));
        if let Some(cause) = new.cause {
            lines.push(format!("{cause}: {}", line(&new.reason, LINE)));
            lines.push(format!("next: {}", story::next_step(cause)));
        }
        lines.extend(
            Some(self.numbers()).filter(|n| !n.is_empty()).map(|n| format!("metrics: {n}")),
        );
        lines.push(format!("reproduce: {}", line(&new.reproduce, LINE)));
        lines
    }

    fn ending(&self) -> Ending {
        let told = || {
            let head = format!("{}: {}, {}", self.label(), self.title(), self.outcomes());
            std::iter::once(head).chain(self.details()).collect::<Vec<_>>().join("\n")
        };
        match (self.verdict, self.transition) {
            (Verdict::Regression, _) => Ending::Failure(told()),
            (Verdict::NotComparable, _) => Ending::Error(told()),
            (_, Transition::StablePass | Transition::Fixed | Transition::Appeared) => {
                Ending::Success
            }
            _ => Ending::Skipped(told()),
        }
    }
}

/// A finding of the document, as the other reports have it.
fn finding(part: &FindingPart) -> Finding {
    Finding {
        check: part.check.clone(),
        result: part.outcome,
        examined: part.examined,
        expected: part.expected.clone(),
        observed: part.observed.clone(),
        events: part.events.clone(),
        grade: part.grade,
    }
}

fn run(which: &str, run: &Run) -> String {
    let Run { id, started, ackproof, root_hash, .. } = run;
    let text = format!("{which}: run {id}, started {started}, ackproof {ackproof}");
    format!("{}, root hash {}", line(&text, LINE), short(root_hash))
}

/// Enough of a hash to tell it from another; any other text as it is.
fn short(text: &str) -> String {
    let is_hash = text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    if is_hash { text[..12].to_owned() } else { line(text, 120) }
}

/// `newly inconclusive`
fn label(word: &impl serde::Serialize) -> String {
    wire_name(word).replace('_', " ")
}

/// `17`, or `15 → 17`; a dash where there is none.
fn between<T: Display + PartialEq>(old: Option<T>, new: Option<T>) -> String {
    let shown = |value: &Option<T>| value.as_ref().map_or("–".to_owned(), ToString::to_string);
    match old == new {
        true => shown(&new),
        false => format!("{} → {}", shown(&old), shown(&new)),
    }
}
