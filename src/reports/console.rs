//! The end of a run on the console: one line a cell, what went wrong, and what it rests on.
//! Verdicts, the output directory and a style come in; plain or coloured text comes out.
//! It must never let a control character from outside reach a terminal, nor colour a pipe.

use std::fmt::Write;
use std::io::IsTerminal;
use std::path::Path;

use super::{JSON, JUNIT, PAGE, SUMMARY, control_kinds, crash_map, story, text};
use crate::names::Outcome;
use crate::verdict::crash_map::CrashMap;
use crate::verdict::{CellReport, RunReport};

/// Characters of a reason in the table; the whole of it is in the reports.
const REASON: usize = 160;

/// How text is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Style {
    Plain,
    Coloured,
}

impl Style {
    /// Colours only for a terminal, and only where `NO_COLOR` is unset or empty and `TERM` is not
    /// `dumb` (the convention of no-color.org).
    pub fn of(stream: &impl IsTerminal) -> Self {
        let set = |name| std::env::var_os(name).filter(|value| !value.is_empty());
        let dumb = set("TERM").is_some_and(|term| term == "dumb");
        match stream.is_terminal() && set("NO_COLOR").is_none() && !dumb {
            true => Self::Coloured,
            false => Self::Plain,
        }
    }

    pub(super) fn paint(self, outcome: Outcome, text: &str) -> String {
        let code = match outcome {
            Outcome::Fail => 31,
            Outcome::Inconclusive => 33,
            Outcome::Known => 36,
            Outcome::Unsupported => 90,
            Outcome::Pass => 32,
        };
        match self {
            Self::Plain => text.to_owned(),
            Self::Coloured => format!("\u{1b}[{code}m{text}\u{1b}[0m"),
        }
    }
}

/// Renders the table and what follows it; `out` is the directory that the reports are in.
pub fn render(report: &RunReport, out: &Path, style: Style) -> String {
    let groups = story::alike(report);
    let mut lines = table(&report.cells, &groups, style);
    let needs_words = |o: Outcome| o == Outcome::Inconclusive || report.counts_as_broken(o);
    for group in &groups {
        let (first, warning) = (group[0], unchecked(group));
        let id = text::line(&first.id, text::LINE);
        let (title, words) = match group.len() {
            1 if needs_words(first.outcome) => (id, story::explanation(first)),
            // The reason names the skipped events, and the table may truncate it.
            1 if warning.is_some() => (id, text::line(&first.reason, text::LINE)),
            1 => continue,
            n => (format!("{n} cells"), story::common_explanation(first, group)),
        };
        lines.push(String::new());
        lines.push(style.paint(first.outcome, &title));
        lines.extend(warning);
        lines.extend(words.lines().map(|line| format!("  {line}")));
    }
    if !report.counts_as_broken(Outcome::Known) {
        lines.extend(known(&report.cells, style));
    }
    lines.extend(expectation_only(&report.cells));
    if let Some(map) = &report.crash_map {
        lines.push(String::new());
        lines.extend(crashes(map));
    }
    lines.push(String::new());
    lines.extend(closing(report, out));
    lines.join("\n") + "\n"
}

/// What is known of the cells whose outcome it is; the table has no room for it.
fn known(cells: &[CellReport], style: Style) -> Vec<String> {
    let mut lines = Vec::new();
    for cell in cells.iter().filter(|cell| cell.outcome == Outcome::Known) {
        lines.push(String::new());
        lines.push(style.paint(cell.outcome, &text::line(&cell.id, text::LINE)));
        lines.extend(cell.known.iter().map(|issue| format!("  known: {}", story::known(issue))));
    }
    lines
}

/// A warning if the checks of these cells skipped any events.
fn unchecked(cells: &[&CellReport]) -> Option<String> {
    let counts = cells.iter().filter_map(|cell| cell.counts.unknown).map(|count| count.value);
    let events = match counts.fold(0, u64::saturating_add) {
        0 => return None,
        1 => String::from("1 event was"),
        count => format!("{count} events were"),
    };
    Some(format!("  warning: {events} left out of the checks (publish outcome unknown)"))
}

/// Lists the conclusive cells that have no system-breaking control.
fn expectation_only(cells: &[CellReport]) -> Vec<String> {
    let ids: Vec<String> = cells
        .iter()
        .filter(|cell| story::is_decided(cell) && control_kinds::expectation_only(cell))
        .map(|cell| format!("  {}", text::line(&cell.id, text::LINE)))
        .collect();
    if ids.is_empty() {
        return ids;
    }
    let heading = format!("note: in these cells the {}:", control_kinds::CAVEAT);
    [String::new(), heading].into_iter().chain(ids).collect()
}

fn table(cells: &[CellReport], groups: &[Vec<&CellReport>], style: Style) -> Vec<String> {
    let ids: Vec<_> = cells.iter().map(|cell| text::line(&cell.id, text::LINE)).collect();
    let width = ids.iter().map(|id| id.chars().count()).max().unwrap_or(0).max("cell".len());
    let mut lines = vec![format!(
        "{:<12}  {:<width$}  {:>20}  reason",
        "outcome", "cell", "effects/deliveries"
    )];
    for (cell, id) in cells.iter().zip(ids) {
        let mark = style.paint(cell.outcome, &format!("{:<12}", mark(cell.outcome)));
        let numbers =
            format!("{}/{}", story::bare(cell.counts.effects), story::bare(cell.counts.deliveries));
        let shared = groups.iter().find(|g| g.len() > 1 && g.iter().any(|one| one.id == cell.id));
        let reason = match shared {
            Some(group) => format!("{}, {} cells: see below", story::outcome(cell), group.len()),
            None => text::line(story::reason(cell), REASON),
        };
        lines.push(format!("{mark}  {id:<width$}  {numbers:>20}  {reason}"));
    }
    lines
}

/// The map of a sweep, in columns, and what it says in words.
fn crashes(map: &CrashMap) -> Vec<String> {
    let rows = crash_map::rows(map);
    let heads = crash_map::HEADS.map(str::to_owned);
    let width = |column: usize| {
        rows.iter().chain([&heads]).map(|row| row[column].chars().count()).max().unwrap_or(0)
    };
    let line = |row: &[String; 8]| {
        let cells = row.iter().enumerate().map(|(at, cell)| format!("{cell:<0$}", width(at)));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    let table = [&heads].into_iter().chain(&rows).map(line);
    table.chain([String::new()]).chain(crash_map::sentences(map)).collect()
}

fn mark(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Fail => "FAIL",
        Outcome::Inconclusive => "INCONCLUSIVE",
        Outcome::Known => "KNOWN",
        Outcome::Unsupported => "UNSUPPORTED",
        Outcome::Pass => "PASS",
    }
}

fn closing(report: &RunReport, out: &Path) -> Vec<String> {
    let out = text::line(&out.display().to_string(), text::LINE);
    let profile = text::line(&report.run.profile, 120);
    let partial =
        story::left_out(report).map(|what| format!("profile {profile} is partial: {what}"));
    let rest = [
        format!(
            "negative controls caught: {}{}",
            story::controls_of_run(report),
            control_kinds::breakdown(report)
        ),
        format!("root hash: {}", text::line(&report.run.root_hash, 120)),
        format!("reports: {out}/{{{PAGE},{SUMMARY},{JSON},{JUNIT}}}"),
    ];
    std::iter::once(summary_line(report)).chain(partial).chain(rest).collect()
}

/// `nothing broken; cells: 4, 3 pass, 1 known`: outcomes that did not occur are left out.
fn summary_line(report: &RunReport) -> String {
    let sum = &report.summary;
    let mut line = format!("{}; cells: {}", story::headline(report), sum.cells);
    for (number, word) in [
        (sum.pass, "pass"),
        (sum.fail, "fail"),
        (sum.inconclusive, "inconclusive"),
        (sum.known, "known"),
        (sum.unsupported, "unsupported"),
    ] {
        if number > 0 {
            // Writing into a String cannot fail.
            let _ = write!(line, ", {number} {word}");
        }
    }
    if let Some(why) = story::early_end(report) {
        let _ = write!(line, " ({why})");
    }
    line
}
