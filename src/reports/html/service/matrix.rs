//! Renders the fault matrix: a row for each fault, a column for each interaction of the service,
//! and a link to each scenario.

use std::collections::BTreeSet;

use maud::{Html, html};

use super::Page;
use crate::checks::format_count;
use crate::reports::html::section;
use crate::reports::service::facts::Coverage;
use crate::reports::service::result::{MatrixEntry, Scenario};
use crate::reports::text::escape_short;
use crate::reports::wording::distinct;

/// Further interactions continue in another table.
const COLUMNS_PER_TABLE: usize = 8;
const MAX_TABLES: usize = 12;

impl Page<'_> {
    pub(super) fn matrix(&self) -> Html {
        let entries = &self.result.matrix;
        let possible = Vec::from_iter(entries.iter().filter(|entry| can_occur(entry)));
        let mut interactions = distinct(entries.iter().map(|one| &one.combination.interaction));
        interactions
            .retain(|name| possible.iter().any(|one| one.combination.interaction == **name));
        if interactions.is_empty() {
            return html! {};
        }
        let width = interactions.len().div_ceil(interactions.len().div_ceil(COLUMNS_PER_TABLE));
        let omitted = interactions.len().saturating_sub(width * MAX_TABLES) as u64;
        let placed = entries.iter().filter_map(|entry| Some(&entry.scenario.as_ref()?.cell));
        let placed = BTreeSet::from_iter(placed);
        let mut others = Vec::from_iter(&self.result.scenarios);
        others.retain(|scenario| !placed.contains(&scenario.cell));
        let body = html! {
            p.soft {
                "Each row is a fault, and each column a request of the service. "
                b { "=" } " links to an equivalent scenario that ran instead. "
                "A place is empty if it has no scenario."
            }
            @for (index, columns) in interactions.chunks(width).take(MAX_TABLES).enumerate() {
                @let label = format!("Fault matrix, part {}", index + 1);
                div.scroll role="group" aria-label=(label) tabindex="0" {
                    (self.table(&possible, columns))
                }
            }
            @if omitted > 0 {
                p { "report.json has " (format_count(omitted, "more column")) "." }
            }
            @if !others.is_empty() {
                h3.part-title { "Other scenarios" }
                ul.others {
                    @for other in others { li { (self.badge(other)) " " (self.link(other)) } }
                }
            }
        };
        section("matrix", "Fault matrix", &body)
    }

    fn table(&self, entries: &[&MatrixEntry], columns: &[&String]) -> Html {
        let mut entries = entries.to_vec();
        entries.retain(|entry| columns.contains(&&entry.combination.interaction));
        let place = |action: &String, interaction: &String| {
            let mut own = entries.clone();
            own.retain(|one| one.combination.action == *action);
            own.retain(|one| one.combination.interaction == *interaction);
            self.place(&own)
        };
        let actions = distinct(entries.iter().map(|entry| &entry.combination.action));
        let (actions, unused): (Vec<&String>, Vec<&String>) =
            actions.into_iter().partition(|action| {
                let mut row = entries.iter().filter(|one| one.combination.action == **action);
                row.any(|one| one.scenario.is_some() || self.equivalent_of(one).is_some())
            });
        let unused = Vec::from_iter(unused.into_iter().map(|action| escape_short(action)));
        html! {
            table.matrix {
                thead {
                    tr {
                        th scope="col" { "Fault" }
                        @for name in columns { th scope="col" { (escape_short(name)) } }
                    }
                }
                tbody {
                    @for action in actions {
                        tr {
                            th scope="row" { (escape_short(action)) }
                            @for interaction in columns { td { (place(action, interaction)) } }
                        }
                    }
                    @if !unused.is_empty() {
                        tr.soft {
                            th scope="row" { "not run" }
                            td colspan=(columns.len()) { (unused.join(" · ")) }
                        }
                    }
                }
            }
        }
    }

    /// The scenarios that ran at one place, or else the reason why none did.
    fn place(&self, entries: &[&MatrixEntry]) -> Html {
        let scenarios = Vec::from_iter(entries.iter().filter_map(|one| one.scenario.as_ref()));
        let Some(first) = entries.first() else { return html! {} };
        html! {
            @if !scenarios.is_empty() {
                @for scenario in scenarios {
                    a href=[self.address(scenario)] title=(escape_short(&scenario.title)) {
                        (self.badge(scenario))
                    }
                    " "
                }
            } @else if let Some(other) = self.equivalent_of(first) {
                @let label = format!("equivalent to {}", escape_short(&other.full_name));
                a.soft href=[self.address(other)] title=(label) aria-label=(label) { "=" }
            } @else if first.combination.coverage == Coverage::NotTested {
                small title=(escape_short(&first.combination.detail)) { "not tested" }
            } @else {
                small { "not run" }
            }
        }
    }

    fn equivalent_of(&self, entry: &MatrixEntry) -> Option<&Scenario> {
        if entry.combination.coverage != Coverage::Equivalent {
            return None;
        }
        let mut entries = self.result.matrix.iter();
        entries.find(|other| other.combination.id == entry.combination.detail)?.scenario.as_ref()
    }
}

fn can_occur(entry: &MatrixEntry) -> bool {
    entry.scenario.is_some() || entry.combination.coverage != Coverage::CannotOccur
}
