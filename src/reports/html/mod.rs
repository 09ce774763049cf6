//! Renders `index.html`: one self-contained page with a summary, a grid of outcomes and a section
//! for each cell. It needs neither a network nor JavaScript.
//!
//! maud escapes markup. External text also needs `escape_line`, which escapes control characters.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Html, html};
use sha2::{Digest, Sha256};

use super::logs::LogTail;
use super::text::{self, escape_line, escape_short};
use super::wording::{self, format_seconds};
use super::{Diagnostics, JSON_FILE, control_kinds, crash_map, notices};
use crate::checks::FindingResult;
use crate::names::Outcome;
use crate::verdict::command::shell_line;
use crate::verdict::{CellReport, RunReport, WorkerRun};

mod cell;
pub(crate) mod conformance;
mod diagram;
mod grid;
mod plots;
mod service;

const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = concat!(include_str!("links.js"), include_str!("page.js"));
/// The most failed and inconclusive cells that are listed at the top. The grid has all of them.
const MAX_PROBLEMS: usize = 20;
/// The size limit for all cells together, which keeps the page under 5 MB.
const MAX_CELLS_BYTES: usize = 4_700_000;
/// The part of that limit which is reserved for each cell's grid entry and short section.
const RESERVED_BYTES_PER_CELL: usize = 1_000;

/// Log tails by cell id.
pub type Logs = BTreeMap<String, Vec<LogTail>>;

/// A cell with its index in the report. The HTML id of its section is `c` and that index.
type IndexedCell<'a> = (usize, &'a CellReport);

pub fn render(report: &RunReport, diagnostics: &Diagnostics) -> String {
    if let Some(result) = &diagnostics.service {
        return service::render(report, result, diagnostics);
    }
    let mut cells: Vec<IndexedCell<'_>> = report.cells.iter().enumerate().collect();
    cells.sort_by_key(|(_, cell)| cell.outcome);
    let headline = wording::headline(report);
    let service = tested_service(report, diagnostics);
    let body = html! {
        (page_header(report, service.as_deref(), headline))
        main {
            (problem_list(&cells))
            (risks_and_warnings(report))
            (crash_points(report))
            (grid::render(report, diagnostics))
            (section("cells", "Cells by severity", &cell_sections(&cells, diagnostics)))
            (broker_errors(diagnostics))
            (run_details(report, &report.run.workers))
        }
    };
    let subject = service.map(|name| format!("{name}: ")).unwrap_or_default();
    document(&format!("{subject}{headline}"), STYLE, SCRIPT, &body)
}

/// A page with one block of text, whose control characters are already escaped.
pub(super) fn render_text(headline: &str, text: &str) -> String {
    let body = html! { main { h1 { "ackproof: " (headline) } pre.command { (text) } } };
    document(headline, STYLE, "", &body)
}

fn document(title: &str, style: &str, script: &str, body: &Html) -> String {
    let policy = content_security_policy(style, script);
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(policy);
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { "ackproof: " (title) }
                style { (Html::from_already_escaped(style.to_owned())) }
            }
            body { (body) script { (Html::from_already_escaped(script.to_owned())) } }
        }
    };
    page.into_string() + "\n"
}

fn section(id: &str, title: &str, body: &Html) -> Html {
    html! { section aria-labelledby=(id) { h2 id=(id) { (title) } (body) } }
}

/// A table that scrolls sideways. `id` is that of its section.
fn scrolling_table(id: &str, headings: &[&str], rows: &Html) -> Html {
    html! {
        div.scroll role="group" aria-labelledby=(id) tabindex="0" {
            table.grid { (table_head(headings)) tbody { (rows) } }
        }
    }
}

fn table_head(headings: &[&str]) -> Html {
    html! { thead { tr { @for heading in headings { th scope="col" { (heading) } } } } }
}

/// The name of the service, if every cell tested the same one.
fn tested_service(report: &RunReport, diagnostics: &Diagnostics) -> Option<String> {
    let service = diagnostics.services.values().next()?;
    let tests_it = |cell: &CellReport| {
        diagnostics.services.get(&cell.id).is_some_and(|other| other.name == service.name)
    };
    report.cells.iter().all(tests_it).then(|| service.title())
}

/// Full sections for the worst cells, and short ones once the page is full.
fn cell_sections(cells: &[IndexedCell<'_>], diagnostics: &Diagnostics) -> Html {
    let mut bytes_left = MAX_CELLS_BYTES.checked_sub(cells.len() * RESERVED_BYTES_PER_CELL);
    let sections = cells.iter().map(|&(index, cell)| {
        let full = cell::full_section(index, cell, diagnostics).into_string();
        bytes_left = bytes_left.and_then(|bytes| bytes.checked_sub(full.len()));
        if bytes_left.is_some() { full } else { cell::short_section(index, cell).into_string() }
    });
    Html::from_already_escaped(sections.collect())
}

fn risks_and_warnings(report: &RunReport) -> Html {
    let lines = notices::lines(report);
    if lines.is_empty() {
        return html! {};
    }
    let body = html! { ul { @for line in &lines { li { (escape_line(line)) } } } };
    section("risks", "Risks and warnings", &body)
}

fn broker_errors(diagnostics: &Diagnostics) -> Html {
    let Some(summary) = diagnostics.broker_errors.summary() else { return html! {} };
    let body = html! {
        p { (summary) }
        dl.facts {
            @for group in diagnostics.broker_errors.top_groups() {
                dt { (group.count) " ×" }
                dd {
                    code { (text::escape_line_max(&group.example, 300)) } " "
                    small { "first at " (escape_line(&group.location)) }
                }
            }
        }
    };
    section("errors", "Errors in broker logs", &body)
}

/// Forbids loading anything, and allows only the page's own script and style, in case a payload
/// injects markup.
fn content_security_policy(style: &str, script: &str) -> String {
    let hash = |text: &str| format!("'sha256-{}'", STANDARD.encode(Sha256::digest(text)));
    format!("default-src 'none'; style-src {}; script-src {}", hash(style), hash(script))
}

fn start_time(report: &RunReport) -> String {
    let to_the_second = report.run.started.split(['.', 'Z']).next().unwrap_or_default();
    escape_line(&to_the_second.replace('T', " "))
}

fn page_header(report: &RunReport, service: Option<&str>, headline: &str) -> Html {
    let run = &report.run;
    let profile = escape_line(&run.profile);
    html! {
        header {
            p.brand { "ackproof" }
            @if let Some(service) = service {
                h1.service { code { (service) } ": " (headline) }
            } @else {
                h1 { (headline) }
            }
            ul.sum aria-label="Cells by outcome" {
                @for (outcome, count) in wording::outcome_counts(report, 0) {
                    li { (badge(outcome, &count.to_string())) }
                }
                li {
                    "negative controls caught: " b { (wording::controls_caught_in_run(report)) }
                    (control_kinds::breakdown(report))
                }
            }
            @if let Some(reason) = wording::early_end_reason(report) {
                p.note { "Ended early: " (reason) }
            }
            @if let Some(skipped) = wording::skipped_cells(report) {
                p.note { "The profile " (profile) " is partial: " (skipped) }
            }
            p.soft {
                "Profile " (profile) ", started " (start_time(report))
                " UTC, took " (format_duration(run.duration_ms)) ", seed " (run.seed)
            }
        }
    }
}

/// `4 min 12 s`, or only seconds below two minutes.
fn format_duration(ms: u64) -> String {
    match ms / 1000 {
        0..120 => format_seconds(ms),
        total_s => format!("{} min {} s", total_s / 60, total_s % 60),
    }
}

/// An outcome as a colour, a symbol and a word. A non-empty `count` precedes the word.
fn badge(outcome: Outcome, count: &str) -> Html {
    let symbol = match outcome {
        Outcome::Fail => "✗",
        Outcome::Inconclusive => "?",
        Outcome::Known => "≈",
        Outcome::Unsupported => "–",
        Outcome::Pass => "✓",
    };
    html! {
        span class={ "badge " (outcome) } {
            span aria-hidden="true" { (symbol) } " "
            @if !count.is_empty() { (count) " " }
            (outcome)
        }
    }
}

/// The failed and inconclusive cells, with one sentence each.
fn problem_list(cells: &[IndexedCell<'_>]) -> Html {
    let problems: Vec<_> = cells.iter().filter(|(_, cell)| wording::is_problem(cell)).collect();
    if problems.is_empty() {
        return html! {};
    }
    let body = html! {
        ul.wrong {
            @for (index, cell) in problems.iter().take(MAX_PROBLEMS) {
                li {
                    (badge(cell.outcome, "")) " "
                    a href={ "#c" (index) } { (escape_line(&cell.id)) }
                    p { (escape_line(&cell.title)) ": " b { (problem_summary(cell)) } }
                    @if let Some(fault) = &cell.notes.nearest_fault {
                        p { (escape_line(&fault.to_string())) }
                    }
                }
            }
            @if problems.len() > MAX_PROBLEMS {
                li { "and " (problems.len() - MAX_PROBLEMS) " more, in the table below" }
            }
        }
    };
    section("wrong", "Failed and inconclusive cells", &body)
}

/// The lost, duplicated and reordered events, or else the first failed check, or else the reason.
fn problem_summary(cell: &CellReport) -> String {
    let anomalies = &cell.anomalies;
    let descriptions: Vec<String> = [
        ("lost", &anomalies.lost),
        ("duplicated", &anomalies.duplicated),
        ("reordered", &anomalies.reordered),
    ]
    .into_iter()
    .filter(|(_, events)| !events.is_empty())
    .map(|(kind, events)| format!("{kind}: {}", wording::event_list(events)))
    .collect();
    let failed: Vec<_> =
        cell.findings.iter().filter(|finding| finding.result == FindingResult::Violated).collect();
    let summary = match (cell.outcome, failed.as_slice()) {
        (Outcome::Fail, _) if !descriptions.is_empty() => descriptions.join("; "),
        (Outcome::Fail, [only]) => format!("{}: {}", only.check, only.observed),
        (Outcome::Fail, [first, rest @ ..]) => {
            let observed = escape_short(&first.observed);
            let checks = if rest.len() == 1 { "check" } else { "checks" };
            format!("{}: {observed}, and {} more {checks}", first.check, rest.len())
        }
        _ => cell.reason.clone(),
    };
    text::escape_line_max(&summary, 240)
}

/// The table of a sweep, in which each crash point links to its cell.
fn crash_points(report: &RunReport) -> Html {
    let Some(map) = &report.crash_map else { return html! {} };
    let cell_index = |id: &String| report.cells.iter().position(|cell| cell.id == *id);
    let rows = html! {
        @for (row, values) in map.rows.iter().zip(crash_map::rows(map)) {
            tr {
                th scope="row" {
                    @match cell_index(&row.cell) {
                        Some(index) => a href={ "#c" (index) } { (values[0]) },
                        None => (values[0]),
                    }
                }
                @for value in &values[1..] { td { (value) } }
            }
        }
    };
    let body = html! {
        @for sentence in crash_map::sentences(map) { p { (sentence) } }
        (scrolling_table("crashes", &crash_map::HEADINGS, &rows))
    };
    section("crashes", "Crash points", &body)
}

fn run_details(report: &RunReport, workers: &[WorkerRun]) -> Html {
    let run = &report.run;
    let body = html! {
        dl.facts {
            dt { "root hash" } dd { code { (escape_line(&run.root_hash)) } }
            dt { "suite hash" } dd { code { (escape_line(&run.suite_hash)) } }
            dt { "run" }
            dd { (escape_line(&run.id)) " by ackproof " (escape_line(&run.ackproof)) }
            dt { "command" } dd { code { (escape_line(&shell_line(&run.command))) } }
            dt { "host" }
            dd {
                (escape_line(&run.host.os)) ", kernel " (escape_line(&run.host.kernel)) ", "
                (run.host.cpus) " CPUs, " (run.host.memory_mb) " MB, "
                (escape_line(&run.host.engine))
            }
            @for server in &run.servers {
                dt { (server.kind) " " (escape_line(&server.pin)) }
                dd {
                    (escape_line(&server.image)) " (" (escape_line(&server.source))
                    ")"
                    @if server.boot_ms > 0 { ", ready after " (format_seconds(server.boot_ms)) }
                    " "
                    code { (escape_line(&server.digest)) }
                }
            }
            @for worker in workers {
                dt { "worker " (escape_line(&worker.name)) }
                dd { "ready after " (format_seconds(worker.build_ms)) }
            }
        }
        p {
            "To check these verdicts against the evidence in this directory, run "
            code { "ackproof verify " (JSON_FILE) " --expect " (escape_line(&run.root_hash)) }
            "."
        }
    };
    section("run", "Run details", &body)
}
