//! Renders the page of a service: its findings, the fault matrix, what was not tested, and then a
//! section for each scenario.

mod findings;
mod matrix;
mod rehearsal;
mod scenarios;
mod timeline;

use std::collections::BTreeMap;

use maud::{Html, html};

use super::{
    badge, broker_errors, crash_points, document, format_duration, run_details, start_time,
    tested_service,
};
use crate::checks::format_count;
use crate::names::Outcome;
use crate::reports::service::result::{Scenario, ServiceResult};
use crate::reports::text::{MAX_BLOCK_CHARS, escape_block, escape_short};
use crate::reports::{Diagnostics, wording};
use crate::verdict::RunReport;

const STYLE: &str = concat!(include_str!("../style.css"), include_str!("style.css"));
const REHEARSAL_STYLE: &str = include_str!("rehearsal.css");
const SCRIPT: &str = include_str!("../links.js");
/// The most scenarios that one list links to.
const MAX_LINKS: usize = 40;

struct Page<'a> {
    report: &'a RunReport,
    result: &'a ServiceResult,
    diagnostics: &'a Diagnostics,
    /// By cell id: its index in the report.
    indexes: BTreeMap<&'a str, usize>,
}

pub(super) fn render(
    report: &RunReport,
    result: &ServiceResult,
    diagnostics: &Diagnostics,
) -> String {
    let indexes = report.cells.iter().map(|cell| cell.id.as_str()).zip(0..).collect();
    let page = Page { report, result, diagnostics, indexes };
    let name = tested_service(report, diagnostics).unwrap_or_else(|| String::from("services"));
    let headline = page.headline();
    let overview = html! {
        @if let Some(comparison) = page.comparison() { (comparison) }
        (page.findings())
        (page.matrix())
        (crash_points(report))
        (page.coverage())
    };
    let overview = overview.into_string();
    let scenarios = page.scenarios(overview.len());
    let details = html! {
        (Html::from_already_escaped(overview))
        (scenarios)
        (broker_errors(diagnostics))
        (run_details(report, &[]))
    };
    let Some(decision) = &result.rehearsal else {
        let body = html! { (page.header(&name, &headline)) main { (details) } };
        return document(&format!("{name}: {headline}"), STYLE, SCRIPT, &body);
    };
    let body = html! {
        (rehearsal::header(decision))
        main { (rehearsal::body(decision, &report.run.root_hash)) div.details { (details) } }
    };
    document(&escape_short(&decision.headline), &[STYLE, REHEARSAL_STYLE].concat(), SCRIPT, &body)
}

impl Page<'_> {
    fn headline(&self) -> String {
        let ServiceResult { findings, risks, .. } = self.result;
        let summary = &self.report.summary;
        let denied = risks.iter().filter(|risk| risk.is_denied).count();
        let problems = (findings.len() + denied) as u64;
        let inconclusive = summary.inconclusive.saturating_sub(wording::count_not_run(self.report));
        let outcome = if problems > 0 && !wording::ran_only_controls(self.report) {
            format!("{} found", format_count(problems, "problem"))
        } else if summary.fail + summary.known == 0 && inconclusive > 0 && summary.pass > 0 {
            format!("no failures, {}", format_count(inconclusive, "inconclusive scenario"))
        } else {
            wording::service_headline(self.report).to_owned()
        };
        match risks.len() - denied {
            0 => outcome,
            count => format!("{outcome}, {}", format_count(count as u64, "risk")),
        }
    }

    fn header(&self, name: &str, headline: &str) -> Html {
        let RunReport { run, summary, .. } = self.report;
        let not_run = wording::count_not_run(self.report);
        html! {
            header {
                p.brand { "ackproof · " code { (name) } }
                h1 { (headline) }
                ul.sum aria-label="Scenarios by outcome" {
                    @for (outcome, count) in wording::outcome_counts(self.report, not_run) {
                        li { (badge(outcome, &count.to_string())) }
                    }
                    @if not_run > 0 { li { (not_run_badge(&format!("{not_run} "))) } }
                    li.soft {
                        (format_count(summary.cells, "scenario")) " in "
                        (format_duration(run.duration_ms)) ", started " (start_time(self.report))
                        " UTC"
                    }
                }
                @if let Some(reason) = wording::early_end_reason(self.report) {
                    p.note { "Ended early: " (reason) }
                }
            }
        }
    }

    /// The address of a scenario's section.
    fn address(&self, scenario: &Scenario) -> Option<String> {
        self.indexes.get(scenario.cell.as_str()).map(|index| format!("#c{index}"))
    }

    fn link(&self, scenario: &Scenario) -> Html {
        html! { a href=[self.address(scenario)] { (escape_short(&scenario.full_name)) } }
    }

    fn links(&self, scenarios: &[Scenario]) -> Html {
        html! {
            @for (position, scenario) in scenarios.iter().take(MAX_LINKS).enumerate() {
                @if position > 0 { ", " }
                (self.link(scenario))
            }
            @if scenarios.len() > MAX_LINKS { " and " (scenarios.len() - MAX_LINKS) " more" }
        }
    }

    /// A scenario that passed is marked if it showed a risk.
    fn badge(&self, scenario: &Scenario) -> Html {
        let has_risk = !self.result.risks_of(&scenario.cell).is_empty();
        if has_risk && scenario.outcome == Outcome::Pass {
            risk_badge()
        } else if scenario.is_not_run {
            not_run_badge("")
        } else {
            badge(scenario.outcome, "")
        }
    }
}

fn risk_badge() -> Html {
    html! { span.badge.known { span aria-hidden="true" { "!" } " risk" } }
}

fn not_run_badge(prefix: &str) -> Html {
    html! { span.badge.unsupported { span aria-hidden="true" { "–" } " " (prefix) "not run" } }
}

/// An entry of a description list, unless it would be empty.
fn field(label: &str, content: Html) -> Html {
    let content = content.into_string();
    html! {
        @if !content.is_empty() { dt { (label) } dd { (Html::from_already_escaped(content)) } }
    }
}

/// Text with its line breaks, and with code between pairs of backticks.
fn prose(text: &str) -> Html {
    let text = escape_block(&text.trim().replace('\t', "    "), MAX_BLOCK_CHARS);
    let has_pairs = text.matches('`').count().is_multiple_of(2);
    let parts = text.split(|character: char| has_pairs && character == '`');
    html! {
        @if !text.is_empty() {
            span.prose {
                @for (index, part) in parts.enumerate() {
                    @if index % 2 == 1 { code { (part) } } @else { (part) }
                }
            }
        }
    }
}

fn list(items: &[String]) -> Html {
    match items {
        [] => html! {},
        [only] => prose(only),
        _ => html! { ul { @for item in items { li { (prose(item)) } } } },
    }
}

#[cfg(test)]
mod tests {
    use super::prose;

    #[test]
    fn only_paired_backticks_become_markup() {
        let html = |text| prose(text).into_string();
        assert!(html("<b> `<i>`\u{1b}").contains("&lt;b&gt; <code>&lt;i&gt;</code>\\u{1b}"));
        assert!(html("in `handle'").contains("in `handle'"));
    }
}
