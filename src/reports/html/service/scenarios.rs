//! Renders a section for each scenario: its result, its faults, its timeline and its logs.

use maud::{Html, html};

use super::{Page, field, list, prose, timeline};
use crate::names::Outcome;
use crate::reports::html::section;
use crate::reports::html::{MAX_CELLS_BYTES, RESERVED_BYTES_PER_CELL, cell, plots};
use crate::reports::service::result::Scenario;
use crate::reports::service::rulings::RuledDifferences;
use crate::reports::text::{escape_line, escape_short};
use crate::reports::{long_runs, wording};
use crate::verdict::{CellReport, FaultReport};

impl Page<'_> {
    /// The example of each finding comes first, and is expanded. The last sections are shortened
    /// once the page is full.
    pub(super) fn scenarios(&self, used_bytes: usize) -> Html {
        let is_example = |scenario: &Scenario| {
            self.result.findings.iter().any(|finding| finding.example.scenario == *scenario)
                || self.result.risks.iter().any(|risk| risk.is_denied && risk.scenario == *scenario)
        };
        let pairs = self.result.scenarios.iter().zip(&self.report.cells);
        let mut scenarios = Vec::from_iter(pairs.enumerate());
        scenarios.sort_by_key(|(_, (scenario, _))| (!is_example(scenario), scenario.outcome));
        let reserved = (scenarios.len() * RESERVED_BYTES_PER_CELL).min(MAX_CELLS_BYTES / 2);
        let mut bytes_left = MAX_CELLS_BYTES.checked_sub(used_bytes + reserved);
        let sections = scenarios.into_iter().map(|(index, (scenario, cell))| {
            let content = self.content(cell).into_string();
            bytes_left = bytes_left.and_then(|bytes| bytes.checked_sub(content.len()));
            let content = Html::from_already_escaped(content);
            let section = html! {
                details.cell open[is_example(scenario)] {
                    summary {
                        (self.badge(scenario)) " " h3 { (escape_short(&scenario.full_name)) } " "
                        @if scenario.title != scenario.name {
                            span.soft { (escape_short(&scenario.title)) }
                        }
                    }
                    div id={ "c" (index) } {
                        @if bytes_left.is_some() { (content) } @else {
                            p.soft { "Left out to limit the page size. See report.json." }
                        }
                    }
                }
            };
            section.into_string()
        });
        let body = Html::from_already_escaped(sections.collect());
        section("scenarios", "Scenarios", &body)
    }

    fn content(&self, cell: &CellReport) -> Html {
        let file_name: fn(&str) -> &str = |path| path.rsplit('/').next().unwrap_or_default();
        let timeline = self.result.timelines.get(&cell.id);
        html! {
            dl { (self.result_fields(cell)) }
            @if let Some(timeline) = timeline { (timeline::render(timeline)) }
            @if let Some(series) = self.diagnostics.series.get(&cell.id) {
                (plots::render(cell, series))
            }
            @if let Some(service) = self.diagnostics.services.get(&cell.id) {
                (cell::service_output(service))
            }
            // The reason can then lie with a server, a migration or a dependency.
            @if cell.outcome == Outcome::Inconclusive {
                (cell::log_tails(self.diagnostics.logs.get(&cell.id), file_name))
            }
            (cell::values_and_deviations(cell))
            p.soft { "Took " (wording::format_seconds(cell.duration_ms)) " on " (servers(cell)) }
        }
    }

    fn result_fields(&self, cell: &CellReport) -> Html {
        let finding = self.result.finding_of(&cell.id);
        let mut failures = finding.into_iter().flat_map(|finding| finding.failures());
        let failure = failures.find(|failure| failure.scenario.cell == cell.id);
        let rulings = self.result.rulings.iter().filter(|ruled| ruled.cell == cell.id);
        let rulings = Vec::from_iter(rulings.map(RuledDifferences::describe));
        html! {
            @if let Some(finding) = finding {
                dt { "Finding" }
                dd { a href="#findings" { (escape_line(&finding.headline)) } }
            }
            @for risk in self.result.risks_of(&cell.id) {
                dt { "Risk" }
                dd { a href="#findings" { (escape_line(&risk.headline)) } }
            }
            (field("Fault", faults(&cell.faults)))
            @if let Some(failure) = failure {
                (self.fields(&failure.section(), prose))
            } @else {
                (field("Result", prose(reason(cell))))
            }
            (field("Rules", list(&rulings)))
        }
    }
}

/// The reason of an ordinary pass only counts checks and negative controls.
fn reason(cell: &CellReport) -> &str {
    let is_ordinary = cell.rate.is_none() && cell.hazard_shown.is_none();
    if cell.outcome == Outcome::Pass && is_ordinary {
        "Every check passed."
    } else {
        wording::reason(cell)
    }
}

fn servers(cell: &CellReport) -> String {
    let broker = cell.server_attested.as_ref().unwrap_or(&cell.server_pin);
    let database = cell.database_attested.as_ref().unwrap_or(&cell.database_pin);
    escape_line(&format!("{} {broker} and postgres {database}", cell.broker))
}

fn faults(faults: &[FaultReport]) -> Html {
    let describe = |fault: &FaultReport| {
        let id = if faults.len() > 1 { format!("`{}`: ", fault.id) } else { String::new() };
        let status = if fault.landed { "" } else { "Not confirmed: " };
        let healing = if fault.healed == Some(false) { " (not healed)" } else { "" };
        format!("{id}{status}{}{healing}", fault.receipt)
    };
    let selected = long_runs::select_faults(faults, cell::MAX_RECEIPTS);
    let receipts = list(&Vec::from_iter(selected.into_iter().map(describe)));
    let confirmed = faults.iter().filter(|fault| fault.landed).count();
    html! {
        @if faults.len() > 2 {
            details { summary { (confirmed) " of " (faults.len()) " confirmed" } (receipts) }
        } @else {
            (receipts)
        }
    }
}
