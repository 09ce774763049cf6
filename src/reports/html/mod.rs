//! `index.html`: the run for people, one file that needs no network and no JavaScript.
//! Verdicts and the ends of logs come in; a page comes out, with each cell's story in a section.
//! It must never show foreign text but through `words`, nor load anything from anywhere.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest, Sha256};

use super::logs::LogTail;
use super::story::{self, seconds};
use super::{Diagnostics, JSON, control_kinds, crash_map, text};
use crate::checks::FindingResult;
use crate::names::Outcome;
use crate::verdict::command::shell_line;
use crate::verdict::{CellReport, RunReport};

mod cell;
mod diagram;
mod grid;
mod plots;

const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = include_str!("page.js");
/// Cells that are named at the top; the grid has all of them.
const NAMED: usize = 20;
/// Bytes for all cells, which keeps the page under 5 MB.
const CELLS_BYTES: usize = 4_700_000;
/// Of these, reserved for each cell's place in the grid and its short section.
const SHORT_BYTES: usize = 1_000;

/// Ends of logs by the id of the cell that they help to understand.
pub type Logs = BTreeMap<String, Vec<LogTail>>;

/// Renders the whole page.
pub fn render(report: &RunReport, logs: &Logs) -> String {
    render_with(report, &Diagnostics { logs: logs.clone(), ..Diagnostics::default() })
}

pub(super) fn render_with(report: &RunReport, more: &Diagnostics) -> String {
    let mut cells: Vec<(usize, &CellReport)> = report.cells.iter().enumerate().collect();
    cells.sort_by_key(|(_, cell)| cell.outcome);
    let headline = story::headline(report);
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta http-equiv="Content-Security-Policy" content=(policy());
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { "ackproof: " (headline) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                (head(report, headline))
                main {
                    (wrong(&cells))
                    (crashes(report))
                    (grid::grid(report))
                    section aria-labelledby="cells" {
                        h2 id="cells" { "Cells by severity" }
                        (sections(&cells, more))
                    }
                    (broker_errors(more))
                    (run(report))
                }
                script { (PreEscaped(SCRIPT)) }
            }
        }
    };
    page.into_string() + "\n"
}

/// Full sections for the worst cells, and short ones once the page is full.
fn sections(cells: &[(usize, &CellReport)], more: &Diagnostics) -> Markup {
    let mut left = CELLS_BYTES.checked_sub(cells.len() * SHORT_BYTES);
    let sections = cells.iter().map(|&(index, cell)| {
        let full = cell::section(index, cell, more).into_string();
        left = left.and_then(|left| left.checked_sub(full.len()));
        if left.is_some() { full } else { cell::short(index, cell).into_string() }
    });
    PreEscaped(sections.collect())
}

fn broker_errors(more: &Diagnostics) -> Markup {
    html! {
        @if let Some(summary) = more.errors.summary() {
            section aria-labelledby="errors" {
                h2 id="errors" { "Errors in broker logs" }
                p { (summary) }
                dl.facts {
                    @for group in more.errors.shown() {
                        dt { (group.count) " ×" }
                        dd {
                            code { (text::line(&group.example, 300)) } " "
                            small { "first at " (words(&group.place)) }
                        }
                    }
                }
            }
        }
    }
}

/// Foreign text on one line, of which nothing acts.
fn words(foreign: &str) -> String {
    text::line(foreign, text::LINE)
}

/// Nothing is loaded, and no script or style runs but the page's own: whatever a payload says.
fn policy() -> String {
    let hash = |text: &str| format!("'sha256-{}'", STANDARD.encode(Sha256::digest(text)));
    format!("default-src 'none'; style-src {}; script-src {}", hash(STYLE), hash(SCRIPT))
}

fn head(report: &RunReport, headline: &str) -> Markup {
    let (run, sum) = (&report.run, &report.summary);
    let started = run.started.split(['.', 'Z']).next().unwrap_or_default();
    let counts = [
        (Outcome::Fail, sum.fail),
        (Outcome::Inconclusive, sum.inconclusive),
        (Outcome::Known, sum.known),
        (Outcome::Unsupported, sum.unsupported),
        (Outcome::Pass, sum.pass),
    ];
    html! {
        header {
            p.brand { "ackproof" }
            h1 { (headline) }
            ul.sum aria-label="Cells by outcome" {
                @for (outcome, number) in counts.into_iter().filter(|(_, number)| *number > 0) {
                    li { (badge(outcome, &number.to_string())) }
                }
                li {
                    "negative controls caught: " b { (story::controls_of_run(report)) }
                    (control_kinds::breakdown(report))
                }
            }
            @if let Some(why) = story::early_end(report) { p.note { "Ended early: " (why) } }
            @if let Some(what) = story::left_out(report) {
                p.note { "The profile " (words(&run.profile)) " is partial: " (what) }
            }
            p.soft {
                "Profile " (words(&run.profile)) ", started " (words(&started.replace('T', " ")))
                " UTC, took " (minutes(run.duration_ms)) ", seed " (run.seed)
            }
        }
    }
}

/// `4 min 12 s`; seconds alone where they say enough.
fn minutes(ms: u64) -> String {
    match ms / 1000 {
        0..120 => seconds(ms),
        s => format!("{} min {} s", s / 60, s % 60),
    }
}

/// An outcome by colour, sign and word; `before` stands in front of the word.
fn badge(outcome: Outcome, before: &str) -> Markup {
    let sign = match outcome {
        Outcome::Fail => "✗",
        Outcome::Inconclusive => "?",
        Outcome::Known => "≈",
        Outcome::Unsupported => "–",
        Outcome::Pass => "✓",
    };
    html! {
        span class={ "badge " (outcome) } {
            span aria-hidden="true" { (sign) } " "
            @if !before.is_empty() { (before) " " }
            (outcome)
        }
    }
}

/// What somebody wants to know who was woken up: the cells that did not pass, each in a sentence.
fn wrong(cells: &[(usize, &CellReport)]) -> Markup {
    let bad = |outcome| matches!(outcome, Outcome::Fail | Outcome::Inconclusive);
    let wrong: Vec<_> = cells.iter().filter(|(_, cell)| bad(cell.outcome)).collect();
    html! {
        @if !wrong.is_empty() {
            section aria-labelledby="wrong" {
                h2 id="wrong" { "Failed and inconclusive cells" }
                ul.wrong {
                    @for (index, cell) in wrong.iter().take(NAMED) {
                        li {
                            (badge(cell.outcome, "")) " "
                            a href={ "#c" (index) } { (words(&cell.id)) }
                            p { (words(&cell.title)) ": " b { (trouble(cell)) } }
                        }
                    }
                    @if wrong.len() > NAMED {
                        li { "and " (wrong.len() - NAMED) " more, in the table below" }
                    }
                }
            }
        }
    }
}

/// The map of a sweep, each moment with a way to its cell.
fn crashes(report: &RunReport) -> Markup {
    let Some(map) = &report.crash_map else { return html! {} };
    let place = |id: &String| report.cells.iter().position(|cell| cell.id == *id);
    html! {
        section aria-labelledby="crashes" {
            h2 id="crashes" { "Crash points" }
            @for said in crash_map::sentences(map) { p { (said) } }
            div.scroll role="group" aria-labelledby="crashes" tabindex="0" {
                table.grid {
                    thead { tr { @for head in crash_map::HEADS { th scope="col" { (head) } } } }
                    tbody {
                        @for (row, cells) in map.rows.iter().zip(crash_map::rows(map)) {
                            tr {
                                th scope="row" {
                                    @match place(&row.cell) {
                                        Some(index) => a href={ "#c" (index) } { (cells[0]) },
                                        None => (cells[0]),
                                    }
                                }
                                @for cell in &cells[1..] { td { (cell) } }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// What is wrong in a few words: the events of the marks, else what the first check saw, else the
/// reason.
fn trouble(cell: &CellReport) -> String {
    let marks = &cell.marks;
    let marks =
        [("lost", &marks.lost), ("duplicated", &marks.doubled), ("reordered", &marks.reordered)];
    let marks = marks.into_iter().filter(|(_, events)| !events.is_empty());
    let marks = marks.map(|(word, events)| format!("{word}: {}", story::events(events)));
    let marks: Vec<String> = marks.collect();
    let broken = story::broken(cell);
    let violated: Vec<_> =
        broken.into_iter().filter(|own| own.result == FindingResult::Violated).collect();
    let said = match (cell.outcome, violated.as_slice()) {
        (Outcome::Fail, _) if !marks.is_empty() => marks.join("; "),
        (Outcome::Fail, [only]) => format!("{}: {}", only.check, only.observed),
        (Outcome::Fail, [first, others @ ..]) => {
            let observed = text::line(&first.observed, 120);
            let checks = if others.len() == 1 { "check" } else { "checks" };
            format!("{}: {observed}, and {} more {checks}", first.check, others.len())
        }
        _ => cell.reason.clone(),
    };
    text::line(&said, 240)
}

fn run(report: &RunReport) -> Markup {
    let run = &report.run;
    html! {
        section aria-labelledby="run" {
            h2 id="run" { "Run details" }
            dl.facts {
                dt { "root hash" } dd { code { (words(&run.root_hash)) } }
                dt { "suite hash" } dd { code { (words(&run.suite_hash)) } }
                dt { "run" } dd { (words(&run.id)) " by ackproof " (words(&run.ackproof)) }
                dt { "command" } dd { code { (words(&shell_line(&run.command))) } }
                dt { "host" }
                dd {
                    (words(&run.host.os)) ", kernel " (words(&run.host.kernel)) ", "
                    (run.host.cpus) " CPUs, " (run.host.memory_mb) " MB, "
                    (words(&run.host.engine))
                }
                @for server in &run.servers {
                    dt { (server.kind) " " (words(&server.pin)) }
                    dd {
                        (words(&server.image)) " (" (words(&server.source)) "), ready after "
                        (seconds(server.boot_ms)) " " code { (words(&server.digest)) }
                    }
                }
                @for worker in &run.workers {
                    dt { "worker " (words(&worker.name)) }
                    dd { "ready after " (seconds(worker.build_ms)) }
                }
            }
            p {
                "To check these verdicts against the evidence in this directory, run "
                code { "ackproof verify " (JSON) " --expect " (words(&run.root_hash)) }
                "."
            }
        }
    }
}
