//! The table of a run: scenarios down, clients on servers across, an outcome where they meet.
//! Verdicts come in; a table of links to the sections of the cells comes out.
//! It must never leave out a cell: those that share a place stand below each other.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};

use super::{badge, words};
use crate::reports::{long_runs, story};
use crate::verdict::{CellReport, RunReport};

/// `kafka 4.3.1`, then `rdkafka 0.39.0`.
type Column = (String, String);

/// Cells with their places in the report, by scenario.
type Scenarios<'a> = BTreeMap<&'a str, Vec<(usize, &'a CellReport)>>;

fn column(cell: &CellReport) -> Column {
    let server = format!("{} {}", cell.broker, cell.server_pin);
    (server, format!("{} {}", cell.client.library, cell.client.version))
}

/// The whole table.
pub(super) fn grid(report: &RunReport) -> Markup {
    let columns: BTreeSet<Column> = report.cells.iter().map(column).collect();
    let mut servers: BTreeMap<&str, usize> = BTreeMap::new();
    for (server, _) in &columns {
        *servers.entry(server).or_default() += 1;
    }
    let mut properties: BTreeMap<&str, Scenarios<'_>> = BTreeMap::new();
    for (index, cell) in report.cells.iter().enumerate() {
        let scenarios = properties.entry(&cell.property).or_default();
        scenarios.entry(&cell.scenario).or_default().push((index, cell));
    }
    html! {
        section aria-labelledby="grid" {
            h2 id="grid" { "Scenarios and versions" }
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
                            @for (server, clients) in &servers {
                                th scope="colgroup" colspan=(clients) { (words(server)) }
                            }
                        }
                        tr { @for (_, client) in &columns { th scope="col" { (words(client)) } } }
                    }
                    @for (property, scenarios) in &properties {
                        tbody {
                            @for (scenario, cells) in scenarios {
                                (row(property, scenario, cells, &columns))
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
        }
    }
}

fn row(
    property: &str,
    scenario: &str,
    cells: &[(usize, &CellReport)],
    columns: &BTreeSet<Column>,
) -> Markup {
    let name = scenario.strip_prefix(property).and_then(|name| name.strip_prefix('/'));
    html! {
        tr {
            th scope="row" {
                @if name.is_some() { span.soft { (words(property)) "/" } }
                (words(name.unwrap_or(scenario)))
            }
            @for own in columns {
                td {
                    @for (index, cell) in cells.iter().filter(|(_, cell)| column(cell) == *own) {
                        (place(*index, cell))
                    }
                }
            }
        }
    }
}

fn place(index: usize, cell: &CellReport) -> Markup {
    let special = story::variant(&cell.id);
    let numbers = [cell.counts.effects, cell.counts.deliveries].map(story::bare);
    let marks = [
        ("L", "lost", cell.marks.lost.len()),
        ("D", "duplicated", cell.marks.doubled.len()),
        ("R", "reordered", cell.marks.reordered.len()),
    ];
    let marks = marks.into_iter().filter(|(_, _, events)| *events > 0 && !story::cut_off(cell));
    html! {
        div class={ "place in-" (cell.outcome) } {
            a href={ "#c" (index) } { (badge(cell.outcome, "")) }
            @if !special.is_empty() { span.special { (words(special)) } }
            span.numbers {
                @if cell.counts.deliveries.is_some() { (numbers[0]) "/" (numbers[1]) }
                @for (sign, word, events) in marks {
                    @let events = long_runs::listed_count(events);
                    " " b.mark {
                        span aria-hidden="true" { (sign) (events) }
                        span.unseen { (events) " " (word) }
                    }
                }
            }
        }
    }
}
