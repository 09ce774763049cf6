//! One cell on the page: its story, what was expected and observed, and all that this rests on.
//! A cell's report and the ends of its logs come in; a section that can be folded comes out.
//! It must never show a number without what supports it.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use maud::{Markup, html};

use super::diagram::{self, row_of};
use super::{badge, plots, words};
use crate::checks::{Finding, FindingResult, counted};
use crate::names::Outcome;
use crate::reports::logs::LogTail;
use crate::reports::story::{self, seconds};
use crate::reports::{Diagnostics, control_kinds, long_runs, text};
use crate::verdict::{CellReport, Graded};

/// Findings that are told before the others are folded.
const CARDS: usize = 3;
/// Receipts in the folded list of a cell with many faults.
const RECEIPTS: usize = 200;

/// The section of the cell with this index; open where something is wrong.
pub(super) fn section(index: usize, cell: &CellReport, more: &Diagnostics) -> Markup {
    let open = matches!(cell.outcome, Outcome::Fail | Outcome::Inconclusive);
    let broken = story::broken(cell);
    html! {
        details.cell open[open] {
            summary { (badge(cell.outcome, "")) h3 { (words(&cell.id)) } }
            div id={ "c" (index) } {
                p.title { (words(&cell.title)) }
                @if !cell.about.trim().is_empty() { p { (words(cell.about.trim())) } }
                // The findings of a cell that fails say the same, and where.
                @if broken.is_empty() || cell.outcome != Outcome::Fail {
                    p { (words(story::reason(cell))) }
                }
                (why_not(cell))
                (cards(index, cell, &broken))
                @if let Some(series) = more.series.get(&cell.id) { (plots::plots(cell, series)) }
                (receipts(cell))
                (diagram::timeline(index, &cell.course))
                (diagram::frames(&cell.course))
                (balances(cell))
                (attempts(cell))
                (holding(cell))
                (controls(cell))
                (numbers(cell))
                (known(cell))
                (versions(cell))
                (tails(more.logs.get(&cell.id)))
                (evidence(cell))
            }
        }
    }
}

/// The section of a cell for which the page has no room.
pub(super) fn short(index: usize, cell: &CellReport) -> Markup {
    html! {
        details.cell {
            summary { (badge(cell.outcome, "")) h3 { (words(&cell.id)) } }
            div id={ "c" (index) } {
                p { (text::line(story::reason(cell), 200)) }
                p.soft { "Shortened to limit the page size. See report.json." }
            }
        }
    }
}

/// What a reader does about a cell that was not decided, and what a client lacks.
fn why_not(cell: &CellReport) -> Markup {
    html! {
        @if let Some(advice) = story::advice(cell) {
            p { b { "Next: " } (advice) }
        }
        @if let Some(lack) = &cell.unsupported {
            p { b { "Missing capability: " } (words(&lack.capability)) ", "
                (words(&lack.reason)) " (" (words(&lack.url)) ")" }
        }
        @if story::cut_off(cell) { p { "The scenario was interrupted; ignore its findings." } }
    }
}

/// The worst findings at once, the others folded: what follows from a failure fails as well.
fn cards(index: usize, cell: &CellReport, broken: &[&Finding]) -> Markup {
    let (first, others) = broken.split_at(broken.len().min(CARDS));
    html! {
        @for finding in first { (card(index, cell, finding)) }
        @if !others.is_empty() {
            details {
                summary { "Other failed or inconclusive checks: " (others.len()) }
                @for finding in others { (card(index, cell, finding)) }
            }
        }
    }
}

/// A finding that does not hold: what was expected against what was observed.
fn card(index: usize, cell: &CellReport, finding: &Finding) -> Markup {
    html! {
        div.card.open[finding.result != FindingResult::Violated] {
            h4 { (words(&finding.check)) " " (result(finding.result)) }
            dl {
                dt { "expected" } dd { (words(&finding.expected)) }
                dt { "observed" } dd { (words(&finding.observed)) }
                dt { "events" }
                dd {
                    (events(index, cell, &finding.events)) " "
                    span.soft { "of " (finding.examined) " checked, evidence source: "
                        code { (finding.grade) } }
                }
            }
        }
    }
}

fn result(result: FindingResult) -> &'static str {
    match result {
        FindingResult::Violated => "failed",
        FindingResult::Indeterminate => "inconclusive",
        FindingResult::Holds => "passed",
    }
}

/// Events by name, each with a link to where the timeline begins to tell of it.
fn events(index: usize, cell: &CellReport, events: &BTreeSet<String>) -> Markup {
    let more = events.len().saturating_sub(story::NAMED_EVENTS);
    html! {
        @if events.is_empty() { "none" }
        @for event in events.iter().take(story::NAMED_EVENTS) {
            @match row_of(&cell.course, event) {
                Some(row) => a href={ "#c" (index) "m" (row) } { (words(event)) },
                None => (words(event)),
            }
            " "
        }
        @if more > 0 {
            "and " @if events.len() == long_runs::LISTED_EVENTS { "at least " } (more) " more"
        }
    }
}

fn receipts(cell: &CellReport) -> Markup {
    let listed = long_runs::listed(&cell.faults, RECEIPTS);
    html! {
        @if !cell.faults.is_empty() {
            h4 { "Injected faults and receipts" }
            @if let Some(totals) = long_runs::fault_totals(&cell.faults) {
                p { (totals) }
                details {
                    summary { "Receipts: " (listed.len()) " of " (cell.faults.len()) }
                    ul {
                        @for fault in &listed {
                            li { b { (words(&fault.id)) } " " (story::receipt(fault)) }
                        }
                    }
                }
            } @else {
                ul { @for fault in &listed { li { (story::receipt(fault)) } } }
            }
        }
    }
}

/// `20 published = 19 effect + 1 lost`, for each destination.
fn balances(cell: &CellReport) -> Markup {
    let part = |what: &str, Graded { value, grade }: Graded| {
        let class = if what == "lost" { "part lost" } else { "part" };
        html! {
            span class=(class) { b { (value) } " " (words(what)) " " small { code { (grade) } } }
        }
    };
    html! {
        @if !cell.course.balances.is_empty() {
            h4 { "Final state of all events" }
            @for balance in &cell.course.balances {
                p.balance {
                    span.part { b { (balance.published) } " published for "
                        (words(&balance.destination)) }
                    @for (at, (what, events)) in balance.parts.iter().enumerate() {
                        " " (if at == 0 { "=" } else { "+" }) " " (part(what, *events))
                    }
                }
            }
        }
    }
}

/// Bars as long as the number of events that were handed over so many times.
fn attempts(cell: &CellReport) -> Markup {
    const WIDTH: u64 = 160;
    let most = cell.course.attempts.values().copied().max().unwrap_or(1).max(1);
    html! {
        @if !cell.course.attempts.is_empty() {
            h4 { "Deliveries per event" }
            table.bars {
                thead.unseen { tr { th scope="col" { "deliveries" } th scope="col" { "events" } } }
                @for (times, events) in &cell.course.attempts {
                    tr {
                        th scope="row" { (times) " ×" }
                        td {
                            svg width=(WIDTH) height="10" aria-hidden="true" {
                                rect width=((events * WIDTH / most).max(2)) height="10" rx="2" {}
                            }
                            " " (events) @if *events == 1 { " event" } @else { " events" }
                        }
                    }
                }
            }
        }
    }
}

fn holding(cell: &CellReport) -> Markup {
    let holds = |finding: &&Finding| finding.result == FindingResult::Holds;
    let holding: Vec<_> = cell.findings.iter().filter(holds).collect();
    html! {
        @if !holding.is_empty() && !story::cut_off(cell) {
            details {
                summary { "Passed checks: " (holding.len()) }
                div.scroll tabindex="0" role="group" aria-label="Passed checks" {
                    table {
                        thead { tr {
                            th scope="col" { "check" } th scope="col" { "expected" }
                            th scope="col" { "observed" } th scope="col" { "items checked" }
                            th scope="col" { "evidence source" }
                        } }
                        @for finding in holding {
                            tr {
                                th scope="row" { (words(&finding.check)) }
                                td { (words(&finding.expected)) }
                                td { (text::line(&finding.observed, 300)) }
                                td { (finding.examined) }
                                td { code { (finding.grade) } }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn controls(cell: &CellReport) -> Markup {
    html! {
        @if !cell.controls.is_empty() {
            h4 { "Negative controls: " (story::controls(cell)) " caught" }
            @if control_kinds::expectation_only(cell) {
                p.note { "In this cell the " (control_kinds::CAVEAT) "." }
            }
            ul {
                @for control in &cell.controls {
                    li {
                        b { (words(&control.id)) } " (" (control_kinds::label(control)) ")"
                        @if control.caught { " was caught by " } @else { " was NOT caught by " }
                        (words(&control.caught_by)) ": " (text::line(&control.reason, 300))
                    }
                }
            }
        }
    }
}

fn numbers(cell: &CellReport) -> Markup {
    let counts = story::counts(&cell.counts);
    let ages = story::ages(&cell.ages);
    let name = |wire: &str| wire.replace("_ms", "").replace('_', " ");
    html! {
        @if counts.iter().any(|(_, number)| number.is_some()) {
            details {
                summary { "Metrics" }
                dl.facts {
                    @for (own, number) in counts {
                        @if let Some(number) = number {
                            dt { (name(own)) } dd { (number.value) " " code { (number.grade) } }
                        }
                    }
                    @for (own, age) in ages {
                        @if let Some(ms) = age { dt { (name(own)) " (max)" } dd { (ms) " ms" } }
                    }
                    dt { "duration" } dd { (seconds(cell.duration_ms)) }
                }
            }
        }
    }
}

fn known(cell: &CellReport) -> Markup {
    let values: Vec<String> =
        cell.values.iter().map(|(n, value)| format!("{n}: {value}")).collect();
    html! {
        @if !values.is_empty() { p { b { "Values: " } (words(&values.join(", "))) } }
        @for issue in &cell.known { p { b { "Known deviation: " } (story::known(issue)) } }
        @for own in &cell.expectations { p { b { "Expected: " } (story::expectation(own)) } }
    }
}

fn versions(cell: &CellReport) -> Markup {
    html! {
        p.soft {
            (story::broker(cell)) " · " (story::client(cell)) " · " (story::database(cell))
            " · worker " (words(&cell.worker))
            @if !cell.pattern.is_empty() { " (" (words(&cell.pattern)) ")" }
            @if !cell.clauses.is_empty() { " · clauses " (words(&cell.clauses.join(" "))) }
        }
    }
}

fn tails(logs: Option<&Vec<LogTail>>) -> Markup {
    html! {
        @for LogTail { path, text } in logs.into_iter().flatten() {
            details {
                summary { "Log tail: " (words(path)) }
                pre tabindex="0" { (text::block(text, text::BLOCK)) }
            }
        }
    }
}

fn evidence(cell: &CellReport) -> Markup {
    html! {
        h4 { "Reproduce" }
        pre.command tabindex="0" { (words(&cell.reproduce)) }
        @if !cell.histories.is_empty() {
            details {
                summary { "Evidence: " (counted(cell.histories.len() as u64, "history")) }
                ul.evidence {
                    @for history in &cell.histories {
                        li {
                            a href=(relative(&history.path)) { (words(&history.path)) } " "
                            code { (words(&history.sha256)) }
                        }
                    }
                }
            }
        }
    }
}

/// A path below this page as an address: nothing in it can begin another scheme or host.
fn relative(path: &str) -> String {
    let mut address = String::from("./");
    for byte in path.trim_start_matches('/').bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'/' => {
                address.push(char::from(byte));
            }
            // Writing into a String cannot fail.
            other => drop(write!(address, "%{other:02X}")),
        }
    }
    address
}
