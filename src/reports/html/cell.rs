//! Renders the collapsible section of one cell in the HTML report: its findings, faults, timeline,
//! controls, metrics and evidence. Counts are shown with their evidence source.

use std::collections::BTreeSet;

use maud::{Html, html};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{badge, diagram, plots, table_head};
use crate::checks::{Finding, FindingResult, format_count, source_label};
use crate::names::Outcome;
use crate::reports::logs::LogTail;
use crate::reports::notices::deciding_findings;
use crate::reports::service_details::Service;
use crate::reports::text::{self, escape_line};
use crate::reports::wording::{self, format_seconds};
use crate::reports::{Diagnostics, acceptance, control_kinds, long_runs};
use crate::verdict::notes::NearestFault;
use crate::verdict::{CellReport, SourcedCount};

/// Further findings are collapsed, because one failure often causes others.
const MAX_VISIBLE_FINDINGS: usize = 3;
pub(super) const MAX_RECEIPTS: usize = 200;

/// The section of a failed or inconclusive cell starts expanded.
pub(super) fn full_section(index: usize, cell: &CellReport, diagnostics: &Diagnostics) -> Html {
    let findings = wording::problem_findings(cell);
    let nearest = cell.notes.nearest_fault.as_ref();
    let service = diagnostics.services.get(&cell.id);
    html! {
        details.cell open[wording::is_problem(cell)] {
            summary { (badge(cell.outcome, "")) h3 { (escape_line(&cell.id)) } }
            div id={ "c" (index) } {
                p.title { (escape_line(&cell.title)) }
                @if !cell.about.trim().is_empty() { p { (escape_line(cell.about.trim())) } }
                // The findings of a failed cell repeat its reason, in more detail.
                @if findings.is_empty() || cell.outcome != Outcome::Fail {
                    p { (escape_line(wording::reason(cell))) }
                }
                (inconclusive_notes(cell))
                (nearest_fault(nearest))
                (finding_cards(index, cell, &findings))
                @if let Some(series) = diagnostics.series.get(&cell.id) {
                    (plots::render(cell, series))
                }
                (receipts(cell, nearest))
                (diagram::timeline(index, &cell.timeline))
                @if let Some(service) = service { (service_output(service)) }
                (diagram::broker_traffic(&cell.timeline))
                (final_states(cell))
                (delivery_histogram(cell))
                (passed_checks(cell))
                (controls(cell))
                (metrics(cell))
                (values_and_deviations(cell))
                (accepting_entries(cell))
                (versions(cell, service))
                (log_tails(diagnostics.logs.get(&cell.id), |path| path))
                (evidence(cell))
            }
        }
    }
}

/// The section of a cell for which the page has no room.
pub(super) fn short_section(index: usize, cell: &CellReport) -> Html {
    html! {
        details.cell {
            summary { (badge(cell.outcome, "")) h3 { (escape_line(&cell.id)) } }
            div id={ "c" (index) } {
                p { (text::escape_line_max(wording::reason(cell), 200)) }
                p.soft { "Shortened to limit the page size. See report.json." }
            }
        }
    }
}

/// The next step for an inconclusive cell, or the capability that an unsupported one lacks.
fn inconclusive_notes(cell: &CellReport) -> Html {
    html! {
        @if let Some(step) = wording::next_step_for_cell(cell) { p { b { "Next: " } (step) } }
        @if let Some(missing) = &cell.unsupported {
            p { b { "Missing capability: " } (escape_line(&missing.capability)) ", "
                (escape_line(&missing.reason)) " (" (escape_line(&missing.url)) ")" }
        }
        @if wording::was_interrupted(cell) {
            p { "The scenario was interrupted; ignore its findings." }
        }
    }
}

fn nearest_fault(nearest: Option<&NearestFault>) -> Html {
    html! {
        @if let Some(nearest) = nearest {
            div.card {
                h4 { (escape_line(&nearest.to_string())) }
                p { (wording::receipt(&nearest.fault)) }
            }
        }
    }
}

fn finding_cards(index: usize, cell: &CellReport, findings: &[&Finding]) -> Html {
    let (visible, collapsed) = findings.split_at(findings.len().min(MAX_VISIBLE_FINDINGS));
    html! {
        @for finding in visible { (finding_card(index, cell, finding)) }
        @if !collapsed.is_empty() {
            details {
                summary { "Other failed or inconclusive checks: " (collapsed.len()) }
                @for finding in collapsed { (finding_card(index, cell, finding)) }
            }
        }
    }
}

fn finding_card(index: usize, cell: &CellReport, finding: &Finding) -> Html {
    html! {
        div.card.open[finding.result != FindingResult::Violated] {
            h4 { (escape_line(&finding.check)) " " (wording::result_label(finding.result)) }
            dl {
                dt { "expected" } dd { (escape_line(&finding.expected)) }
                dt { "observed" } dd { (escape_line(&finding.observed)) }
                dt { "events" }
                dd {
                    (event_links(index, cell, &finding.events)) " "
                    span.soft { "of " (finding.examined) " checked, evidence source: "
                        code { (source_label(finding.grade)) } }
                }
            }
        }
    }
}

/// Event ids, each with a link to its first row in the timeline.
fn event_links(index: usize, cell: &CellReport, events: &BTreeSet<String>) -> Html {
    let more = events.len().saturating_sub(wording::MAX_NAMED_EVENTS);
    html! {
        @if events.is_empty() { "none" }
        @for event in events.iter().take(wording::MAX_NAMED_EVENTS) {
            @match diagram::first_row_of(&cell.timeline, event) {
                Some(row) => a href={ "#c" (index) "m" (row) } { (escape_line(event)) },
                None => (escape_line(event)),
            }
            " "
        }
        @if more > 0 {
            "and " @if events.len() == long_runs::EVENT_LIST_CAP { "at least " } (more) " more"
        }
    }
}

fn receipts(cell: &CellReport, nearest: Option<&NearestFault>) -> Html {
    let faults = long_runs::select_faults(&cell.faults, MAX_RECEIPTS);
    // After the nearest fault, the others are collapsed however few they are.
    let totals = match nearest {
        Some(_) => Some(long_runs::count_faults(&cell.faults)),
        None => long_runs::fault_totals(&cell.faults),
    };
    html! {
        @if !cell.faults.is_empty() {
            h4 { "Injected faults and receipts" }
            @if let Some(totals) = &totals {
                p { (totals) }
                details {
                    summary { "Receipts: " (faults.len()) " of " (cell.faults.len()) }
                    ul {
                        @for fault in &faults {
                            li { b { (escape_line(&fault.id)) } " " (wording::receipt(fault)) }
                        }
                    }
                }
            } @else {
                ul { @for fault in &faults { li { (wording::receipt(fault)) } } }
            }
        }
    }
}

pub(super) fn service_output(service: &Service) -> Html {
    html! {
        @if !service.output.is_empty() {
            h4 { "Last log lines of the service" }
            @for output in &service.output {
                p.soft { (escape_line(&output.process)) ", " (output.stream) }
                pre tabindex="0" { (output.lines.join("\n")) }
            }
        }
    }
}

/// `20 published = 19 effect + 1 lost`, for each consumer group or subscription.
fn final_states(cell: &CellReport) -> Html {
    let term = |state: &str, count: SourcedCount| {
        html! {
            span class=(if state == "lost" { "part lost" } else { "part" }) {
                b { (count.value) } " " (escape_line(state)) " "
                small { code { (source_label(count.grade)) } }
            }
        }
    };
    html! {
        @if !cell.timeline.balances.is_empty() {
            h4 { "Final state of all events" }
            @for balance in &cell.timeline.balances {
                p.balance {
                    span.part { b { (balance.published) } " published for "
                        (escape_line(&balance.destination)) }
                    @for (index, (state, count)) in balance.parts.iter().enumerate() {
                        " " (if index == 0 { "=" } else { "+" }) " " (term(state, *count))
                    }
                }
            }
        }
    }
}

/// The number of events that were delivered once, twice and so on.
fn delivery_histogram(cell: &CellReport) -> Html {
    const WIDTH: u64 = 160;
    let peak = cell.timeline.attempts.values().copied().max().unwrap_or(1).max(1);
    html! {
        @if !cell.timeline.attempts.is_empty() {
            h4 { "Deliveries per event" }
            table.bars {
                thead.unseen { tr { th scope="col" { "deliveries" } th scope="col" { "events" } } }
                @for (deliveries, events) in &cell.timeline.attempts {
                    tr {
                        th scope="row" { (deliveries) " ×" }
                        td {
                            svg width=(WIDTH) height="10" aria-hidden="true" {
                                rect width=((events * WIDTH / peak).max(2)) height="10" rx="2" {}
                            }
                            " " (events) @if *events == 1 { " event" } @else { " events" }
                        }
                    }
                }
            }
        }
    }
}

fn passed_checks(cell: &CellReport) -> Html {
    let passed: Vec<_> =
        deciding_findings(cell).filter(|finding| finding.result == FindingResult::Holds).collect();
    let headings = ["check", "expected", "observed", "items checked", "evidence source"];
    html! {
        @if !passed.is_empty() && !wording::was_interrupted(cell) {
            details {
                summary { "Passed checks: " (passed.len()) }
                div.scroll tabindex="0" role="group" aria-label="Passed checks" {
                    table {
                        (table_head(&headings))
                        @for finding in passed {
                            tr {
                                th scope="row" { (escape_line(&finding.check)) }
                                td { (escape_line(&finding.expected)) }
                                td { (text::escape_line_max(&finding.observed, 300)) }
                                td { (finding.examined) }
                                td { code { (source_label(finding.grade)) } }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn controls(cell: &CellReport) -> Html {
    html! {
        @if !cell.controls.is_empty() {
            h4 { "Negative controls: " (wording::controls_caught(cell)) " caught" }
            @if control_kinds::expectation_only(cell) {
                p.note { "In this cell the " (control_kinds::CAVEAT) "." }
            }
            ul {
                @for control in &cell.controls {
                    li {
                        b { (escape_line(&control.id)) } " (" (control_kinds::label(control)) ")"
                        @if control.caught { " was caught by " } @else { " was NOT caught by " }
                        (escape_line(&control.caught_by)) ": "
                        (text::escape_line_max(&control.reason, 300))
                    }
                }
            }
        }
    }
}

fn metrics(cell: &CellReport) -> Html {
    let counts = wording::named_counts(&cell.counts);
    let label = |json_name: &str| json_name.replace("_ms", "").replace('_', " ");
    html! {
        @if counts.iter().any(|(_, count)| count.is_some()) {
            details {
                summary { "Metrics" }
                dl.facts {
                    @for (name, count) in counts {
                        @if let Some(count) = count {
                            dt { (label(name)) }
                            dd { (count.value) " " code { (source_label(count.grade)) } }
                        }
                    }
                    @for (name, ms) in wording::named_durations(&cell.ages) {
                        @if let Some(ms) = ms { dt { (label(name)) " (max)" } dd { (ms) " ms" } }
                    }
                    dt { "duration" } dd { (format_seconds(cell.duration_ms)) }
                }
            }
        }
    }
}

pub(super) fn values_and_deviations(cell: &CellReport) -> Html {
    html! {
        @if let Some(values) = wording::variable_values(cell) { p { b { "Values: " } (values) } }
        @for issue in &cell.known {
            p { b { "Known deviation: " } (wording::known_deviation(issue)) }
        }
        @for expected in &cell.expectations {
            p { b { "Expected: " } (wording::expectation(expected)) }
        }
    }
}

fn accepting_entries(cell: &CellReport) -> Html {
    let lines = acceptance::document([&cell.notes]);
    html! {
        @if !lines.is_empty() {
            p { (acceptance::INSTRUCTION) }
            pre { (lines.join("\n")) }
        }
    }
}

fn versions(cell: &CellReport, service: Option<&Service>) -> Html {
    html! {
        p.soft {
            (wording::broker_version(cell)) " · "
            @if let Some(service) = service {
                "service " code { (escape_line(&service.name)) } " · reference client "
            }
            (wording::client_version(cell)) " · "
            (wording::database_version(cell)) " · worker " (escape_line(&cell.worker))
            @if !cell.pattern.is_empty() { " (" (escape_line(&cell.pattern)) ")" }
            @if !cell.clauses.is_empty() { " · clauses " (escape_line(&cell.clauses.join(" "))) }
        }
    }
}

/// `name_of` gives the part of a log's path to show.
pub(super) fn log_tails(tails: Option<&Vec<LogTail>>, name_of: fn(&str) -> &str) -> Html {
    html! {
        @for tail in tails.into_iter().flatten() {
            details {
                summary { "Log tail: " (escape_line(name_of(&tail.path))) }
                pre tabindex="0" { (text::escape_block(&tail.text, text::MAX_BLOCK_CHARS)) }
            }
        }
    }
}

fn evidence(cell: &CellReport) -> Html {
    html! {
        h4 { "Reproduce" }
        pre.command tabindex="0" { (escape_line(&cell.reproduce)) }
        @if !cell.histories.is_empty() {
            details {
                summary { "Evidence: " (format_count(cell.histories.len() as u64, "history")) }
                ul.evidence {
                    @for history in &cell.histories {
                        li {
                            a href=(relative_url(&history.path)) { (escape_line(&history.path)) }
                            " " code { (escape_line(&history.sha256)) }
                        }
                    }
                }
            }
        }
    }
}

/// Percent-encodes a path, so that it cannot introduce another scheme or host.
fn relative_url(path: &str) -> String {
    const ENCODED: &AsciiSet =
        &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'/');
    format!("./{}", utf8_percent_encode(path.trim_start_matches('/'), ENCODED))
}
