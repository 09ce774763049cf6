//! Formats changed rows as a short diff. `-` is the fault-free state, and `+` is the scenario's.

use super::page::TEXT_COLUMNS;
use crate::checks::format_count;
use crate::checks::state::changes::{RowChange, TableChanges};
use crate::reports::text::escape_line;

const MAX_DIFF_LINES: usize = 6;

/// Escaped lines that fit in a field. Each table gets a change before any gets a second one.
pub(super) fn diff_lines(tables: &[&TableChanges]) -> Vec<String> {
    // Each change has its rank within its table, the table's index, and its lines.
    let mut changes: Vec<(usize, usize, Vec<String>)> = Vec::new();
    for (table_index, table) in tables.iter().enumerate() {
        let numbered = table.rows.iter().enumerate().take(MAX_DIFF_LINES);
        changes.extend(numbered.map(|(rank, row)| (rank, table_index, change_lines(table, row))));
    }
    changes.sort_by_key(|(rank, ..)| *rank);
    let mut line_count = 0;
    changes.retain(|(.., lines)| {
        line_count += lines.len();
        line_count <= MAX_DIFF_LINES
    });
    changes.sort_by_key(|(_, table_index, _)| *table_index);

    let total: usize = tables.iter().map(|table| table.rows.len()).sum();
    let omitted = total - changes.len();
    let mut lines: Vec<String> = changes.into_iter().flat_map(|(.., lines)| lines).collect();
    if omitted > 0 {
        lines.push(format!("  and {}", format_count(omitted as u64, "more difference")));
    }
    lines
}

fn change_lines(table: &TableChanges, change: &RowChange) -> Vec<String> {
    let name = &table.name;
    match change {
        RowChange::Count { fields, events, expected, actual } => {
            // A wide row is cut off, so the columns that name an event come first.
            let mut fields = fields.clone();
            fields.sort_by_key(|field| !events.iter().any(|event| field.contains(event.as_str())));
            let sign = if actual < expected { '-' } else { '+' };
            let noun = table.kind.row_noun();
            let note = format!(" ({}, expected {expected})", format_count(*actual as u64, noun));
            let row = format!("{sign} {name}: {}", fields.join(", "));
            let width = escape_line(&row).chars().count();
            if width <= TEXT_COLUMNS && width + note.len() > TEXT_COLUMNS {
                // The row is complete if its note moves to the next line.
                return vec![fit(&row, ""), format!(" {note}")];
            }
            vec![fit(&row, &note)]
        }
        RowChange::Value { key, column, expected, actual, off_by_event } => {
            let note = match off_by_event {
                Some(event) => format!(" (off by the amount of {})", escape_line(event)),
                None => String::new(),
            };
            vec![
                fit(&format!("- {name}[{key}]: {column}={expected}"), ""),
                fit(&format!("+ {name}[{key}]: {column}={actual}"), &note),
            ]
        }
    }
}

/// Escapes a row, and shortens it until its note fits behind it.
fn fit(row: &str, note: &str) -> String {
    let row = escape_line(row);
    let room = TEXT_COLUMNS.saturating_sub(note.chars().count());
    if row.chars().count() <= room {
        return row + note;
    }
    let start: String = row.chars().take(room.saturating_sub(1)).collect();
    format!("{start}…{note}")
}
