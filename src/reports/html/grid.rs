//! Renders the grid of the HTML report, with a row per scenario and a column per broker and client
//! version or service. Each entry links to its cell's section. Cells at one position are stacked.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Html, html};

use super::{IndexedCell, badge, section};
use crate::names::identity::{CellId, ScenarioId};
use crate::reports::text::escape_line;
use crate::reports::{Diagnostics, long_runs, wording};
use crate::verdict::{CellReport, RunReport};

/// The broker and the client or service, such as `kafka 4.3.1` and `rdkafka 0.39.0`. The
/// second part is already escaped.
type Column = (String, String);
type CellsByScenario<'a> = BTreeMap<&'a str, Vec<IndexedCell<'a>>>;

fn column_of(cell: &CellReport, diagnostics: &Diagnostics) -> Column {
    let server = format!("{} {}", cell.broker, cell.server_pin);
    // With a service, the cell's client is only that of the reference producer.
    let subject = match diagnostics.services.get(&cell.id) {
        Some(service) => service.title(),
        None => escape_line(&format!("{} {}", cell.client.library, cell.client.version)),
    };
    (server, subject)
}

pub(super) fn render(report: &RunReport, diagnostics: &Diagnostics) -> Html {
    let columns: BTreeSet<Column> =
        report.cells.iter().map(|cell| column_of(cell, diagnostics)).collect();
    let mut column_counts: BTreeMap<&str, usize> = BTreeMap::new();
    for (server, _) in &columns {
        *column_counts.entry(server).or_default() += 1;
    }
    let mut properties: BTreeMap<&str, CellsByScenario<'_>> = BTreeMap::new();
    for (index, cell) in report.cells.iter().enumerate() {
        let scenarios = properties.entry(&cell.property).or_default();
        scenarios.entry(&cell.scenario).or_default().push((index, cell));
    }
    let body = html! {
        form id="tools" hidden {
            label for="find" { "Filter cells" }
            input id="find" type="search" autocomplete="off";
            span id="found" role="status" {}
        }
        div.scroll role="group" aria-labelledby="grid" tabindex="0" {
            table.grid {
                thead {
                    tr {
                        td rowspan="2" {}
                        @for (server, count) in &column_counts {
                            th scope="colgroup" colspan=(count) { (escape_line(server)) }
                        }
                    }
                    tr {
                        @for (_, subject) in &columns { th scope="col" { (subject) } }
                    }
                }
                @for (property, scenarios) in &properties {
                    tbody {
                        @for (scenario, cells) in scenarios {
                            (scenario_row(property, scenario, cells, &columns, diagnostics))
                        }
                    }
                }
            }
        }
        p.soft {
            "Counts are effects / deliveries. " b.mark { "L" } " " b.mark { "D" } " "
            b.mark { "R" } ": lost, duplicated and reordered events. A scenario that expects "
            "a loss passes when the loss is observed."
        }
    };
    section("grid", "Scenarios and versions", &body)
}

fn scenario_row(
    property: &str,
    scenario: &str,
    cells: &[IndexedCell<'_>],
    columns: &BTreeSet<Column>,
    diagnostics: &Diagnostics,
) -> Html {
    let name = ScenarioId::parse(scenario).name_in(property);
    html! {
        tr {
            th scope="row" {
                @if name.is_some() { span.soft { (escape_line(property)) "/" } }
                (escape_line(name.unwrap_or(scenario)))
            }
            @for column in columns {
                td {
                    @for (index, cell) in cells {
                        @if column_of(cell, diagnostics) == *column { (grid_entry(*index, cell)) }
                    }
                }
            }
        }
    }
}

fn grid_entry(index: usize, cell: &CellReport) -> Html {
    let variant = CellId::parse(&cell.id).variant;
    let effects = wording::count_or_dash(cell.counts.effects);
    let deliveries = wording::count_or_dash(cell.counts.deliveries);
    let badges = [
        ("L", "lost", cell.anomalies.lost.len()),
        ("D", "duplicated", cell.anomalies.duplicated.len()),
        ("R", "reordered", cell.anomalies.reordered.len()),
    ];
    let badges =
        badges.into_iter().filter(|(_, _, count)| *count > 0 && !wording::was_interrupted(cell));
    html! {
        div class={ "place in-" (cell.outcome) } {
            a href={ "#c" (index) } { (badge(cell.outcome, "")) }
            @if !variant.is_empty() { span.special { (escape_line(variant)) } }
            span.numbers {
                @if cell.counts.deliveries.is_some() { (effects) "/" (deliveries) }
                @for (initial, kind, count) in badges {
                    @let count = long_runs::format_event_count(count);
                    " " b.mark {
                        span aria-hidden="true" { (initial) (count) }
                        span.unseen { (count) " " (kind) }
                    }
                }
            }
        }
    }
}
