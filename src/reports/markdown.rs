//! `summary.md`: the run for people, made for the summary page of a CI job.
//! Verdicts come in; GitHub-flavoured Markdown comes out that also reads well as plain text.
//! It must never let text from outside become markup, nor name a version that was not attested.

use std::collections::BTreeSet;

use super::story::{self, seconds};
use super::{Diagnostics, control_kinds, crash_map, long_runs, text};
use crate::names::Outcome;
use crate::verdict::command::shell_line;
use crate::verdict::{CellReport, ControlReport, RunReport, WorkerRun};

/// Characters of one value in a table.
const VALUE: usize = 300;

/// Renders the whole report.
pub fn render(report: &RunReport) -> String {
    render_with(report, &Diagnostics::default())
}

pub(super) fn render_with(report: &RunReport, more: &Diagnostics) -> String {
    let mut parts = vec![head(report)];
    parts.extend(section("Crash points", crashes(report)));
    parts.push(table(report));
    parts.extend(section("Failures", details(report, Outcome::Fail)));
    parts.extend(section("Inconclusive", details(report, Outcome::Inconclusive)));
    parts.extend(section("Expected losses observed", hazards(report)));
    parts.extend(section("Known deviations", known(report)));
    parts.extend(section("Version-specific expectations", expectations(report)));
    parts.extend(section("Unsupported", unsupported(report)));
    parts.extend(section("Negative controls", controls(report)));
    parts.extend(section("Metrics", numbers(report)));
    parts.extend(section("Recovery after faults", recovery(more)));
    parts.extend(section("Errors in broker logs", broker_errors(more)));
    parts.extend(section("Versions", versions(report)));
    parts.extend(section("Workers", workers(report)));
    parts.push(evidence(report));
    parts.join("\n\n") + "\n"
}

fn head(report: &RunReport) -> String {
    let sum = &report.summary;
    let cells = if sum.cells == 1 { "cell" } else { "cells" };
    let end = story::early_end(report).map(|why| format!(" Ended early: {}.", words(&why)));
    let partial = story::left_out(report).map(|what| {
        format!(" The profile {} is partial: {}.", code(&report.run.profile), words(&what))
    });
    format!(
        "# ackproof: {}\n\n{} {cells}: {} pass, {} fail, {} inconclusive, {} known, {} \
         unsupported. Negative controls caught: **{}**{}.{}{}",
        story::headline(report),
        sum.cells,
        sum.pass,
        sum.fail,
        sum.inconclusive,
        sum.known,
        sum.unsupported,
        story::controls_of_run(report),
        control_kinds::breakdown(report),
        end.unwrap_or_default(),
        partial.unwrap_or_default(),
    )
}

fn table(report: &RunReport) -> String {
    let mut lines = vec![
        String::from(
            "| outcome | cell | effects / deliveries | lost | duplicated | reordered | negative \
             controls | reason |",
        ),
        String::from("|---|---|---|---|---|---|---|---|"),
    ];
    for cell in &report.cells {
        lines.push(format!(
            "| {} | {} | {} / {} | {} | {} | {} | {} | {} |",
            cell.outcome,
            code(&cell.id).replace('|', "\\|"),
            story::bare(cell.counts.effects),
            story::bare(cell.counts.deliveries),
            mark(cell, &cell.marks.lost),
            mark(cell, &cell.marks.doubled),
            mark(cell, &cell.marks.reordered),
            story::controls(cell),
            words(story::reason(cell)),
        ));
    }
    lines.join("\n")
}

/// The map of a sweep.
fn crashes(report: &RunReport) -> Vec<String> {
    let Some(map) = &report.crash_map else { return Vec::new() };
    let row =
        |cells: &[String; 8]| format!("| {} |", cells.each_ref().map(|c| words(c)).join(" | "));
    let said = crash_map::sentences(map).into_iter().map(|said| format!("- {}", words(&said)));
    let heads = [crash_map::HEADS.map(str::to_owned)];
    let ruled = [row(&heads[0]), format!("|{}", "---|".repeat(heads[0].len()))];
    let rows = crash_map::rows(map);
    said.chain([String::new()]).chain(ruled).chain(rows.iter().map(row)).collect()
}

/// What is easily taken for one another, side by side; `-` where nothing of the kind happened.
fn numbers(report: &RunReport) -> Vec<String> {
    // Most runs take no server down.
    let is_down = |cell: &CellReport| cell.ages.unconfirmed_ms.or(cell.ages.undelivered_ms);
    let shown = if report.cells.iter().any(|cell| is_down(cell).is_some()) { 6 } else { 3 };
    let rows = report.cells.iter().filter(|cell| cell.counts.deliveries.is_some()).map(|cell| {
        let counts = &cell.counts;
        let counts =
            [counts.deliveries, counts.effects, counts.dead_letters_unresolved, counts.unresolved];
        let ages = story::ages(&cell.ages).into_iter().take(shown).map(|(_, ms)| ms);
        let numbers = counts.map(story::bare).into_iter();
        let ages = ages.map(|ms| ms.map_or_else(|| String::from("-"), |ms| ms.to_string()));
        let numbers: Vec<String> = numbers.chain(ages).collect();
        format!("| {} | {} |", code(&cell.id).replace('|', "\\|"), numbers.join(" | "))
    });
    let rows: Vec<String> = rows.collect();
    if rows.is_empty() {
        return rows;
    }
    let mut head = String::from(
        "| cell | deliveries | effects | unresolved DLQ messages | unresolved events | max retry \
         time (ms) | max time in DLQ (ms) | max ACK latency (ms) |",
    );
    if shown > 3 {
        head.push_str(" max publish gap (ms) | max delivery gap (ms) | recovery (ms) |");
    }
    let line = format!("|{}", "---|".repeat(5 + shown));
    [head, line].into_iter().chain(rows).collect()
}

/// `no`, how many events, or `-` where nothing was decided.
fn mark(cell: &CellReport, events: &BTreeSet<String>) -> String {
    match events.len() {
        _ if story::cut_off(cell) => String::from("-"),
        0 if !story::is_decided(cell) => String::from("-"),
        0 => String::from("no"),
        n => format!("**{}**", long_runs::listed_count(n)),
    }
}

fn section(title: &str, items: Vec<String>) -> Option<String> {
    (!items.is_empty()).then(|| format!("## {title}\n\n{}", items.join("\n")))
}

fn of(report: &RunReport, outcome: Outcome) -> impl Iterator<Item = &CellReport> {
    report.cells.iter().filter(move |cell| cell.outcome == outcome)
}

/// The whole explanation of each cell with this outcome, as a code block.
fn details(report: &RunReport, outcome: Outcome) -> Vec<String> {
    let block = |group: Vec<&CellReport>| {
        let (title, words) = match group.as_slice() {
            [cell] => (code(&cell.id), story::explanation(cell)),
            cells => (format!("{} cells", cells.len()), story::common_explanation(cells[0], cells)),
        };
        let text = text::block(&words, text::BLOCK);
        let indented: Vec<_> = text.lines().map(|line| format!("    {line}")).collect();
        format!("### {title}\n\n{}\n", indented.join("\n"))
    };
    let groups = story::alike(report).into_iter();
    groups.filter(|group| group[0].outcome == outcome).map(block).collect()
}

fn hazards(report: &RunReport) -> Vec<String> {
    let shown = |cell: &CellReport| {
        let hazard = cell.hazard_shown.as_ref()?;
        Some(format!(
            "- {}: {}; lost: {}",
            code(&cell.id),
            words(hazard),
            words(&story::events(&cell.marks.lost))
        ))
    };
    report.cells.iter().filter_map(shown).collect()
}

/// Every known issue that a cell was in the range of, whether it showed or not.
fn known(report: &RunReport) -> Vec<String> {
    let mut lines = Vec::new();
    for cell in &report.cells {
        let issues = cell.known.iter().map(story::known);
        lines.extend(issues.map(|issue| format!("- {}: {}", code(&cell.id), words(&issue))));
    }
    lines
}

fn expectations(report: &RunReport) -> Vec<String> {
    let mut lines = Vec::new();
    for cell in &report.cells {
        let expected = cell.expectations.iter().map(story::expectation);
        lines.extend(expected.map(|line| format!("- {}: {}", code(&cell.id), words(&line))));
    }
    lines
}

fn unsupported(report: &RunReport) -> Vec<String> {
    let line = |cell: &CellReport| match &cell.unsupported {
        Some(lack) => format!(
            "- {}: missing capability {}: {} ({})",
            code(&cell.id),
            code(&lack.capability),
            words(&lack.reason),
            words(&lack.url)
        ),
        None => format!("- {}: {}", code(&cell.id), words(&cell.reason)),
    };
    of(report, Outcome::Unsupported).map(line).collect()
}

/// Several cells may refer to one control; each is listed once, with the first of its cells.
fn controls(report: &RunReport) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let of_cell = |cell: &'_ CellReport| {
        let first = cell.controls.iter().filter(|control| seen.insert(control.history.clone()));
        let line = |control: &ControlReport| {
            let caught = if control.caught { "caught" } else { "**not caught**" };
            format!(
                "- {caught}: {} ({}) of {} by {}: {}",
                code(&control.id),
                control_kinds::label(control),
                code(&cell.id),
                code(&control.caught_by),
                words(&control.reason)
            )
        };
        let caveat = control_kinds::expectation_only(cell)
            .then(|| format!("- note on {}: its {}", code(&cell.id), control_kinds::CAVEAT));
        first.map(line).chain(caveat).collect::<Vec<_>>()
    };
    report.cells.iter().flat_map(of_cell).collect()
}

fn recovery(more: &Diagnostics) -> Vec<String> {
    let times = more.series.iter().filter_map(|(id, own)| Some((id, long_runs::recovery(own)?)));
    times.map(|(id, times)| format!("- {}: {}", code(id), words(&times))).collect()
}

fn broker_errors(more: &Diagnostics) -> Vec<String> {
    let groups = more.errors.shown().into_iter().map(|group| {
        format!("- {} × {}, first at {}", group.count, code(&group.example), code(&group.place))
    });
    more.errors.summary().map(|text| text + "\n").into_iter().chain(groups).collect()
}

fn versions(report: &RunReport) -> Vec<String> {
    let mut lines = BTreeSet::new();
    for cell in &report.cells {
        lines.insert(format!("- broker: {}", words(&story::broker(cell))));
        lines.insert(format!("- client: {}", words(&story::client(cell))));
        lines.insert(format!("- database: {}", words(&story::database(cell))));
    }
    for server in &report.run.servers {
        lines.insert(format!(
            "- image: {} ({}, {})",
            code(&server.image),
            words(&server.source),
            code(&server.digest)
        ));
    }
    lines.into_iter().collect()
}

fn workers(report: &RunReport) -> Vec<String> {
    let line = |worker: &WorkerRun| {
        let memory = worker.peak_kib.map_or_else(
            || String::from("memory not measured"),
            |kib| format!("peak memory {} MiB", kib / 1024),
        );
        format!(
            "- {}: ready after {}, total unit time {}, {memory}",
            code(&worker.name),
            seconds(worker.build_ms),
            seconds(worker.units_ms)
        )
    };
    report.run.workers.iter().map(line).collect()
}

fn evidence(report: &RunReport) -> String {
    let run = &report.run;
    format!(
        "## Evidence\n\n- root hash: {}\n- suite hash: {}\n- run: {}, started {}, seed {}, \
         profile {}, ackproof {}\n- command: {}",
        code(&run.root_hash),
        code(&run.suite_hash),
        code(&run.id),
        words(&run.started),
        run.seed,
        words(&run.profile),
        words(&run.ackproof),
        code(&shell_line(&run.command)),
    )
}

/// Text in which nothing is markup.
pub(super) fn words(text: &str) -> String {
    let mut out = String::new();
    for c in text::line(text, VALUE).chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '\\' | '`' | '*' | '_' | '[' | ']' | '|' | '~' | '#' | '!' | '$' | '@' => {
                out.push('\\');
                out.push(c);
            }
            other => out.push(other),
        }
    }
    out
}

/// A code span; a backtick in it cannot end it.
fn code(text: &str) -> String {
    let inside = text::line(text, VALUE).replace('`', "'");
    match inside.trim().is_empty() {
        true => String::from("(empty)"),
        false => format!("`{inside}`"),
    }
}
