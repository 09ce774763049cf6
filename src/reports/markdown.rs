//! Renders `summary.md` for the summary page of a CI job. It is GitHub-flavoured Markdown that
//! also reads well as plain text. External text is escaped, so that it cannot become markup.

mod rehearsal;
mod service;

use std::collections::BTreeSet;

use super::ci_log::{Syntax, escape_commands};
use super::service::sections::Detail;
use super::wording::{self, format_seconds};
use super::{
    Diagnostics, acceptance, control_kinds, crash_map, long_runs, notices, server_config, text,
    upgrade_steps,
};
use crate::checks::format_count;
use crate::names::Outcome;
use crate::verdict::command::shell_line;
use crate::verdict::{CellReport, RunReport, WorkerRun};

const MAX_VALUE_CHARS: usize = 300;

pub fn render(report: &RunReport, diagnostics: &Diagnostics) -> String {
    let mut parts = match diagnostics.rehearsal() {
        Some(page) => rehearsal::sections(page, &report.run.root_hash),
        None => vec![header(report, diagnostics)],
    };
    if let Some(result) = &diagnostics.service {
        parts.extend(service::sections(result));
    } else {
        parts.extend(section("Crash points", crash_points(report)));
        parts.push(outcome_table(report));
        for (title, outcome) in
            [("Failures", Outcome::Fail), ("Inconclusive", Outcome::Inconclusive)]
        {
            parts.extend(section(title, explanations(report, outcome)));
        }
        parts.extend(section("Risks and warnings", risks_and_warnings(report)));
    }
    parts.extend(section("Expected losses observed", expected_losses(report)));
    let known = cell_items(report, |one| one.known.iter().map(wording::known_deviation).collect());
    parts.extend(section("Known deviations", known));
    parts.extend(section(acceptance::TITLE, accepting_entries(report)));
    let expectations =
        cell_items(report, |one| one.expectations.iter().map(wording::expectation).collect());
    parts.extend(section("Version-specific expectations", expectations));
    if diagnostics.service.is_none() {
        parts.extend(section("Unsupported", unsupported_cells(report)));
        parts.extend(section("Negative controls", controls(report)));
        parts.extend(section("Metrics", metrics_table(report)));
    }
    // The steps of a rehearsal have their own measure of a pause.
    if diagnostics.rehearsal().is_none() {
        parts.extend(section("Recovery after faults", recovery_times(diagnostics)));
    }
    parts.extend(section(upgrade_steps::TITLE, downtimes(report)));
    let settings = server_config::lines(report, Detail::Full);
    let whole = |line: &String| escape_markup(&text::escape_line_max(line, usize::MAX));
    let settings = settings.iter().map(|line| format!("- {}", whole(line)));
    parts.extend(section(server_config::TITLE, settings.collect()));
    parts.extend(section("Errors in broker logs", broker_errors(diagnostics)));
    parts.extend(section("Versions", versions(report, diagnostics)));
    if diagnostics.service.is_none() {
        parts.extend(section("Workers", report.run.workers.iter().map(worker_usage).collect()));
    }
    parts.push(evidence(report));
    // A job may print the file.
    escape_commands(&parts.join("\n\n"), Syntax::Text) + "\n"
}

/// `None` if the section would be empty.
fn section(title: &str, lines: Vec<String>) -> Option<String> {
    (!lines.is_empty()).then(|| format!("## {title}\n\n{}", lines.join("\n")))
}

fn header(report: &RunReport, diagnostics: &Diagnostics) -> String {
    let summary = &report.summary;
    let (noun, kinds_of_controls) = match diagnostics.service {
        Some(_) => ("scenario", String::new()),
        None => ("cell", control_kinds::breakdown(report)),
    };
    let (headline, not_run) = match diagnostics.service {
        Some(_) => (wording::service_headline(report), wording::count_not_run(report)),
        None => (wording::headline(report), 0),
    };
    let comparison = diagnostics.service.as_ref().and_then(|result| result.comparison.as_ref());
    let headline = comparison.map_or(headline.to_owned(), |found| escape(&found.headline().1));
    let not_run_part = if not_run > 0 { format!(", {not_run} not run") } else { String::new() };
    let early_end = wording::early_end_reason(report);
    let early_end = early_end.map(|reason| format!(" Ended early: {}.", escape(&reason)));
    let partial = wording::skipped_cells(report).map(|skipped| {
        format!(" The profile {} is partial: {}.", code_span(&report.run.profile), escape(&skipped))
    });
    format!(
        "# ackproof: {headline}\n\n{}: {} pass, {} fail, {} inconclusive, {} known, {} \
         unsupported{not_run_part}. Negative controls caught: **{}**{}.{}{}",
        format_count(summary.cells, noun),
        summary.pass,
        summary.fail,
        summary.inconclusive.saturating_sub(not_run),
        summary.known,
        summary.unsupported,
        wording::controls_caught_in_run(report),
        kinds_of_controls,
        early_end.unwrap_or_default(),
        partial.unwrap_or_default(),
    )
}

fn outcome_table(report: &RunReport) -> String {
    let headings = "| outcome | cell | effects / deliveries | lost | duplicated | reordered | \
                    negative controls | reason |";
    let mut lines = vec![headings.to_owned(), table_rule(8)];
    for cell in &report.cells {
        lines.push(format!(
            "| {} | {} | {} / {} | {} | {} | {} | {} | {} |",
            cell.outcome,
            id_in_table(cell),
            wording::count_or_dash(cell.counts.effects),
            wording::count_or_dash(cell.counts.deliveries),
            event_count(cell, &cell.anomalies.lost),
            event_count(cell, &cell.anomalies.duplicated),
            event_count(cell, &cell.anomalies.reordered),
            wording::controls_caught(cell),
            escape(wording::reason(cell)),
        ));
    }
    lines.join("\n")
}

/// The number of lost, duplicated or reordered events: `no` for none, and `-` if it is unknown.
fn event_count(cell: &CellReport, events: &BTreeSet<String>) -> String {
    match events.len() {
        _ if wording::was_interrupted(cell) => String::from("-"),
        0 if !wording::is_conclusive(cell) => String::from("-"),
        0 => String::from("no"),
        count => format!("**{}**", long_runs::format_event_count(count)),
    }
}

fn risks_and_warnings(report: &RunReport) -> Vec<String> {
    notices::lines(report).iter().map(|line| format!("- {}", escape(line))).collect()
}

fn crash_points(report: &RunReport) -> Vec<String> {
    let Some(map) = &report.crash_map else { return Vec::new() };
    let sentences = crash_map::sentences(map);
    let mut lines: Vec<_> = sentences.iter().map(|text| format!("- {}", escape(text))).collect();
    lines.push(String::new());
    lines.push(table_row(&crash_map::HEADINGS.map(escape)));
    lines.push(table_rule(crash_map::HEADINGS.len()));
    for row in crash_map::rows(map) {
        lines.push(table_row(&row.map(|value| escape(&value))));
    }
    lines
}

/// Puts counts that are easily confused next to each other. `-` means not observed.
fn metrics_table(report: &RunReport) -> Vec<String> {
    // The last three durations exist only if a server was down, and most runs stop none.
    let had_outage = |cell: &CellReport| {
        cell.ages.unconfirmed_ms.is_some() || cell.ages.undelivered_ms.is_some()
    };
    let duration_columns = if report.cells.iter().any(had_outage) { 6 } else { 3 };
    let mut rows = Vec::new();
    for cell in report.cells.iter().filter(|cell| cell.counts.deliveries.is_some()) {
        let counts = &cell.counts;
        let counts =
            [counts.deliveries, counts.effects, counts.dead_letters_unresolved, counts.unresolved];
        let mut values = vec![id_in_table(cell)];
        values.extend(counts.map(wording::count_or_dash));
        for (_, ms) in wording::named_durations(&cell.ages).into_iter().take(duration_columns) {
            values.push(ms.map_or_else(|| String::from("-"), |ms| ms.to_string()));
        }
        rows.push(table_row(&values));
    }
    if rows.is_empty() {
        return rows;
    }
    let mut headings = String::from(
        "| cell | deliveries | effects | unresolved DLQ messages | unresolved events | max retry \
         time (ms) | max time in DLQ (ms) | max ACK latency (ms) |",
    );
    if duration_columns > 3 {
        headings.push_str(" max publish gap (ms) | max delivery gap (ms) | recovery (ms) |");
    }
    [headings, table_rule(5 + duration_columns)].into_iter().chain(rows).collect()
}

/// The full explanation of each cell with this outcome, as a code block.
fn explanations(report: &RunReport, outcome: Outcome) -> Vec<String> {
    let mut blocks = Vec::new();
    let groups = wording::group_by_reason(report);
    for group in groups.iter().filter(|group| group[0].outcome == outcome) {
        let (title, explanation) = match group.as_slice() {
            [cell] => (code_span(&cell.id), wording::explanation(cell)),
            cells => {
                (format!("{} cells", cells.len()), wording::group_explanation(cells[0], cells))
            }
        };
        let explanation = text::escape_block(&explanation, text::MAX_BLOCK_CHARS);
        let indented: Vec<_> = explanation.lines().map(|line| format!("    {line}")).collect();
        blocks.push(format!("### {title}\n\n{}\n", indented.join("\n")));
    }
    blocks
}

fn accepting_entries(report: &RunReport) -> Vec<String> {
    let entries = acceptance::document(report.cells_by_id().into_iter().map(|cell| &cell.notes));
    if entries.is_empty() {
        return entries;
    }
    vec![format!("{}\n\n```yaml\n{}\n```", acceptance::INSTRUCTION, entries.join("\n"))]
}

fn expected_losses(report: &RunReport) -> Vec<String> {
    let describe = |cell: &CellReport| {
        let item = cell_item(&cell.id, cell.hazard_shown.as_deref()?);
        Some(format!("{item}; lost: {}", escape(&wording::event_list(&cell.anomalies.lost))))
    };
    report.cells.iter().filter_map(describe).collect()
}

fn cell_items(report: &RunReport, texts_of: fn(&CellReport) -> Vec<String>) -> Vec<String> {
    let mut lines = Vec::new();
    for cell in &report.cells {
        lines.extend(texts_of(cell).iter().map(|text| cell_item(&cell.id, text)));
    }
    lines
}

fn unsupported_cells(report: &RunReport) -> Vec<String> {
    let describe = |cell: &CellReport| match &cell.unsupported {
        Some(missing) => format!(
            "- {}: missing capability {}: {} ({})",
            code_span(&cell.id),
            code_span(&missing.capability),
            escape(&missing.reason),
            escape(&missing.url)
        ),
        None => cell_item(&cell.id, &cell.reason),
    };
    report.cells.iter().filter(|cell| cell.outcome == Outcome::Unsupported).map(describe).collect()
}

/// A control that several cells share is listed once, with the first of them.
fn controls(report: &RunReport) -> Vec<String> {
    let mut listed = BTreeSet::new();
    let mut lines = Vec::new();
    for cell in &report.cells {
        let cell_id = code_span(&cell.id);
        for control in cell.controls.iter().filter(|control| listed.insert(&control.history)) {
            let caught = if control.caught { "caught" } else { "**not caught**" };
            lines.push(format!(
                "- {caught}: {} ({}) of {cell_id} by {}: {}",
                code_span(&control.id),
                control_kinds::label(control),
                code_span(&control.caught_by),
                escape(&control.reason)
            ));
        }
        if control_kinds::expectation_only(cell) {
            lines.push(format!("- note on {cell_id}: its {}", control_kinds::CAVEAT));
        }
    }
    lines
}

fn recovery_times(diagnostics: &Diagnostics) -> Vec<String> {
    let mut lines = Vec::new();
    for (cell_id, series) in &diagnostics.series {
        lines.extend(long_runs::recovery_summary(series).map(|times| cell_item(cell_id, &times)));
    }
    lines
}

fn downtimes(report: &RunReport) -> Vec<String> {
    let mut lines = Vec::new();
    for (cell_id, steps) in upgrade_steps::by_cell(report) {
        lines.push(format!("- {}", code_span(cell_id)));
        lines.extend(steps.iter().map(|step| format!("  - {}", escape(step))));
    }
    lines
}

fn broker_errors(diagnostics: &Diagnostics) -> Vec<String> {
    let Some(summary) = diagnostics.broker_errors.summary() else { return Vec::new() };
    let mut lines = vec![summary + "\n"];
    for group in diagnostics.broker_errors.top_groups() {
        let example = code_span(&group.example);
        let location = code_span(&group.location);
        lines.push(format!("- {} × {example}, first at {location}", group.count));
    }
    lines
}

fn versions(report: &RunReport, diagnostics: &Diagnostics) -> Vec<String> {
    let mut lines = BTreeSet::new();
    for cell in &report.cells {
        lines.insert(format!("- broker: {}", escape(&wording::broker_version(cell))));
        // A service has its own client. This one only published the events.
        if diagnostics.service.is_none() {
            lines.insert(format!("- client: {}", escape(&wording::client_version(cell))));
        }
        if !cell.database_pin.is_empty() {
            lines.insert(format!("- database: {}", escape(&wording::database_version(cell))));
        }
    }
    let steps = report.cells_by_id().into_iter().flat_map(|cell| &cell.notes.upgrade_steps);
    for step in steps.filter(|step| step.before != step.after) {
        let change = format!("{}: from {} to {}", step.fault, step.before, step.after);
        lines.insert(format!("- {}", escape(&change)));
    }
    for server in &report.run.servers {
        let image = code_span(&server.image);
        let digest = code_span(&server.digest);
        lines.insert(format!("- image: {image} ({}, {digest})", escape(&server.source)));
    }
    lines.into_iter().collect()
}

fn worker_usage(worker: &WorkerRun) -> String {
    let memory = match worker.peak_kib {
        Some(kib) => format!("peak memory {} MiB", kib / 1024),
        None => String::from("memory not measured"),
    };
    format!(
        "- {}: ready after {}, total unit time {}, {memory}",
        code_span(&worker.name),
        format_seconds(worker.build_ms),
        format_seconds(worker.units_ms)
    )
}

fn evidence(report: &RunReport) -> String {
    let run = &report.run;
    format!(
        "## Evidence\n\n- root hash: {}\n- suite hash: {}\n- run: {}, started {}, seed {}, \
         profile {}, ackproof {}\n- command: {}",
        code_span(&run.root_hash),
        code_span(&run.suite_hash),
        code_span(&run.id),
        escape(&run.started),
        run.seed,
        escape(&run.profile),
        escape(&run.ackproof),
        code_span(&shell_line(&run.command)),
    )
}

/// A list item about one cell.
fn cell_item(cell_id: &str, text: &str) -> String {
    format!("- {}: {}", code_span(cell_id), escape(text))
}

/// In a table, a `|` ends the column even inside a code span.
fn id_in_table(cell: &CellReport) -> String {
    code_span(&cell.id).replace('|', "\\|")
}

fn table_row(values: &[String]) -> String {
    format!("| {} |", values.join(" | "))
}

/// The line below a table's headings.
pub(super) fn table_rule(columns: usize) -> String {
    format!("|{}", "---|".repeat(columns))
}

/// Truncates the text to one line, and escapes every character that could be markup.
pub(super) fn escape(text: &str) -> String {
    escape_markup(&text::escape_line_max(text, MAX_VALUE_CHARS))
}

fn escape_markup(line: &str) -> String {
    let mut escaped = String::new();
    for c in line.chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '\\' | '`' | '*' | '_' | '[' | ']' | '|' | '~' | '#' | '!' | '$' | '@' => {
                escaped.push('\\');
                escaped.push(c);
            }
            _ => escaped.push(c),
        }
    }
    escaped
}

/// Backticks in the text are replaced, because they would end the span.
fn code_span(text: &str) -> String {
    let content = text::escape_line_max(text, MAX_VALUE_CHARS).replace('`', "'");
    if content.trim().is_empty() { String::from("(empty)") } else { format!("`{content}`") }
}
