//! Lists the differences that a rule has decided, so that a pass shows what it has excused.

use serde::Serialize;

use super::ServiceRun;
use crate::checks::service::changes::{RowChange, RuledChange};
use crate::checks::{format_count, format_ids};

/// How many differences one entry describes.
const MAX_LISTED: usize = 10;

/// The differences of one table in one scenario that one rule has matched.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct RuledDifferences {
    /// The id of the scenario's cell.
    pub cell: String,
    pub rule: &'static str,
    pub ruling: &'static str,
    pub table: String,
    pub count: usize,
    /// The first of them. They have no values, because a history discloses only those of findings.
    pub differences: Vec<String>,
}

impl RuledDifferences {
    pub(crate) fn describe(&self) -> String {
        let Self { rule, ruling, table, count, differences, .. } = self;
        let mut text = format!("`{rule}` ({ruling}) in {table}: {}", differences.join("; "));
        if *count > differences.len() {
            text += &format!("; and {} more", count - differences.len());
        }
        text
    }
}

impl ServiceRun<'_> {
    pub(super) fn rulings(&self) -> Vec<RuledDifferences> {
        let mut entries = Vec::new();
        for scenario in self.scenarios {
            let mut ruled = Vec::from_iter(&scenario.changes.ruled);
            ruled.sort_by_key(|one| (&one.table, one.rule.name));
            let are_alike = |one: &&RuledChange, next: &&RuledChange| {
                one.table == next.table && one.rule.name == next.rule.name
            };
            for group in ruled.chunk_by(are_alike) {
                let RuledChange { table, rule, .. } = group[0];
                let mut differences = Vec::from_iter(group.iter().map(|one| describe(one)));
                // The order of concealed rows differs from run to run.
                differences.sort();
                differences.truncate(MAX_LISTED);
                entries.push(RuledDifferences {
                    cell: scenario.cell.id.clone(),
                    rule: rule.name,
                    ruling: rule.ruling_name(),
                    table: table.clone(),
                    count: group.len(),
                    differences,
                });
            }
        }
        entries
    }
}

fn describe(RuledChange { kind, change, .. }: &RuledChange) -> String {
    let of_events = |events| format!(" of {}", format_ids(events));
    match change {
        RowChange::Count { events, expected, actual, .. } => {
            let rows = format_count(*actual as u64, kind.row_noun());
            let events = if events.is_empty() { String::new() } else { of_events(events) };
            format!("{rows}{events}, expected {expected}")
        }
        RowChange::Value { column, owners, .. } if owners.is_empty() => format!("another {column}"),
        RowChange::Value { column, owners, .. } => {
            format!("another {column} in a row{}", of_events(owners))
        }
    }
}
