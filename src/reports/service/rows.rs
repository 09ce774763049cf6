//! Formats changed rows as a short diff. `-` is the fault-free state, and `+` is the scenario's.

use super::page::TEXT_COLUMNS;
use crate::checks::format_count;
use crate::checks::service::changes::{FieldChange, RowChange, TableChanges};
use crate::evidence::secrets::digests_in;
use crate::reports::text::escape_line;

const MAX_DIFF_LINES: usize = 6;
/// What remains of the common start of two long values, or of each end of a long name.
const CONTEXT_CHARS: usize = 16;

/// Escaped lines that fit in a field. Each table gets a change before any gets a second one.
pub(super) fn diff_lines(tables: &[&TableChanges]) -> Vec<String> {
    // Each change has its rank within its table, the table's index, and its lines.
    let mut changes: Vec<(usize, usize, Vec<String>)> = Vec::new();
    for (table_index, table) in tables.iter().enumerate() {
        let mut rows: Vec<&RowChange> = table.rows.iter().collect();
        rows.sort_by_cached_key(|row| precedence(row));
        let numbered = rows.into_iter().enumerate().take(MAX_DIFF_LINES);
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

/// Rows whose values a history stores in readable form are first, and among them changed fields.
fn precedence(change: &RowChange) -> (bool, bool) {
    let is_concealed = |text: &String| digests_in(text).next().is_some();
    match change {
        RowChange::Count { fields, differing, .. } => {
            (fields.iter().any(is_concealed), differing.is_empty())
        }
        RowChange::Value { actual, .. } => (is_concealed(actual), false),
    }
}

fn change_lines(table: &TableChanges, change: &RowChange) -> Vec<String> {
    let name = &table.name;
    match change {
        RowChange::Count { events, actual, differing, .. } if !differing.is_empty() => {
            let row = events.first().map_or_else(|| name.clone(), |id| format!("{name}[{id}]"));
            let noun = format!("unexpected {}", table.kind.row_noun());
            field_lines(&row, differing, &format!(" ({})", format_count(*actual as u64, &noun)))
        }
        RowChange::Count { fields, events, expected, actual, .. } => {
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
        RowChange::Value { key, column, expected, actual, off_by_event, .. } => {
            let note = match off_by_event {
                Some(event) => format!(" (off by the amount of {})", escape_line(event)),
                None => String::new(),
            };
            let field = FieldChange {
                column: column.clone(),
                expected: expected.clone(),
                actual: actual.clone(),
            };
            field_lines(&format!("{name}[{key}]"), &[field], &note)
        }
    }
}

/// The two versions of some fields. If those are too long, they start near their first difference.
fn field_lines(row: &str, fields: &[FieldChange], note: &str) -> Vec<String> {
    let render = |row: &str, fields: &[FieldChange]| {
        let old = fields.iter().map(|field| format!("{}={}", field.column, field.expected));
        let new = fields.iter().map(|field| format!("{}={}", field.column, field.actual));
        [
            format!("- {row}: {}", Vec::from_iter(old).join(", ")),
            format!("+ {row}: {}", Vec::from_iter(new).join(", ")),
        ]
    };
    let width = |line: &String| escape_line(line).chars().count();
    let mut lines = render(row, fields);
    if lines.iter().any(|line| width(line) > TEXT_COLUMNS) {
        lines = render(&shorten_name(row), &Vec::from_iter(fields.iter().map(shorten_field)));
    }
    let [old, new] = lines;
    if note.is_empty() || width(&new) + note.chars().count() <= TEXT_COLUMNS {
        return vec![fit(&old, ""), fit(&new, note)];
    }
    vec![fit(&old, ""), fit(&new, ""), format!(" {note}")]
}

fn shorten_name(name: &str) -> String {
    let characters: Vec<char> = name.chars().collect();
    if characters.len() <= 2 * CONTEXT_CHARS + 1 {
        return name.to_owned();
    }
    let start = String::from_iter(&characters[..CONTEXT_CHARS]);
    let end = String::from_iter(&characters[characters.len() - CONTEXT_CHARS..]);
    format!("{start}…{end}")
}

fn shorten_field(field: &FieldChange) -> FieldChange {
    let pairs = field.expected.chars().zip(field.actual.chars());
    let skipped = pairs.take_while(|(old, new)| old == new).count().saturating_sub(CONTEXT_CHARS);
    let shorten = |value: &str| match skipped {
        0 => value.to_owned(),
        _ => format!("…{}", String::from_iter(value.chars().skip(skipped))),
    };
    FieldChange {
        column: shorten_name(&field.column),
        expected: shorten(&field.expected),
        actual: shorten(&field.actual),
    }
}

/// Escapes a row, and shortens it until its note fits behind it.
pub(super) fn fit(row: &str, note: &str) -> String {
    let row = escape_line(row);
    let room = TEXT_COLUMNS.saturating_sub(note.chars().count());
    if row.chars().count() <= room {
        return row + note;
    }
    let start: String = row.chars().take(room.saturating_sub(1)).collect();
    format!("{start}…{note}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::event::table::TableKind;

    /// The diff of a wide message in which one field is unexpected.
    fn diff(column: &str, expected: &str, actual: &str) -> Vec<String> {
        let [column, expected, actual] = [column, expected, actual].map(str::to_owned);
        let row = RowChange::Count {
            fields: vec![format!("value.address={}", "x".repeat(120))],
            events: [String::from("e-0007")].into(),
            expected: 0,
            actual: 1,
            differing: vec![FieldChange { column, expected, actual }],
        };
        diff_lines(&[&TableChanges {
            name: String::from("receipts"),
            kind: TableKind::Output,
            is_judged: true,
            is_written_without_faults: true,
            writes: std::cmp::Ordering::Greater,
            rows: vec![row],
        }])
    }

    #[test]
    fn an_unexpected_message_shows_only_the_fields_that_differ() {
        let expected = [
            "- receipts[e-0007]: value.status=PAID",
            "+ receipts[e-0007]: value.status=REFUSED (1 unexpected message)",
        ];
        assert_eq!(diff("value.status", "PAID", "REFUSED"), expected);
    }

    #[test]
    fn a_difference_at_the_end_of_a_long_nested_value_is_visible() {
        let column = format!("value.{}note", "nested.".repeat(20));
        let start = "é".repeat(110);
        let lines = diff(&column, &format!("{start} paid"), &format!("{start} refused"));
        assert!(lines[0].contains(".note=…é") && lines[0].ends_with("é paid"), "{lines:?}");
        assert!(lines[1].contains("é refused"), "{lines:?}");
        assert!(lines.iter().all(|line| line.chars().count() <= TEXT_COLUMNS), "{lines:?}");
    }
}
