//! Says in a line or two what one event does, so that a user can see that it is too little.

use crate::checks::format_count;
use crate::checks::service::footprints;
use crate::evidence::History;
use crate::evidence::event::footprint::{Footprint, TableFootprint};
use crate::evidence::event::table::TableKind;

/// Such as `1 row in payments, 0 to 2 messages to topic mails`. `None` without a footprint.
pub(crate) fn describe(serial_run: &History) -> Option<String> {
    let footprints = Vec::from_iter(footprints::of(serial_run));
    let mut text = describe_tables(&footprints)?;
    let events = serial_run.planned_events().count();
    if footprints.len() < events {
        text.push_str(&format!(" ({} of {events} events ran alone)", footprints.len()));
    }
    Some(text)
}

fn describe_tables(footprints: &[&Footprint]) -> Option<String> {
    let mut tables: Vec<&TableFootprint> = Vec::new();
    for table in footprints.iter().flat_map(|footprint| &footprint.tables) {
        if tables.iter().all(|listed| listed.label != table.label) {
            tables.push(table);
        }
    }
    let parts = Vec::from_iter(tables.iter().map(|table| describe_table(table, footprints)));
    (!parts.is_empty()).then(|| parts.join(", "))
}

fn describe_table(table: &TableFootprint, footprints: &[&Footprint]) -> String {
    let label = &table.label;
    let range_of = |count: fn(&TableFootprint) -> u64| {
        let counts = footprints.iter().map(|footprint| {
            footprint.tables.iter().find(|other| other.label == *label).map_or(0, count)
        });
        (counts.clone().min().unwrap_or(0), counts.max().unwrap_or(0))
    };
    let writes = range_of(|table| table.writes);
    let rows = range_of(|table| table.rows.map_or(0, |rows| rows.added + rows.changed));
    let ((least, most), noun, preposition) = match table.kind {
        TableKind::Output | TableKind::Dlq => (writes, "message", "to"),
        TableKind::Http => (writes, "call", "to"),
        // No row remains in an outbox.
        TableKind::Database | TableKind::Probe if rows.1 == 0 => (writes, "write", "to"),
        TableKind::Database | TableKind::Probe => (rows, "row", "in"),
    };
    let start = if least == most { String::new() } else { format!("{least} to ") };
    format!("{start}{} {preposition} {label}", format_count(most, noun))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::event::footprint::RowCounts;

    fn table(label: &str, kind: TableKind, writes: u64, added: u64) -> TableFootprint {
        let rows = Some(RowCounts { added, ..RowCounts::default() });
        TableFootprint { label: label.to_owned(), kind, writes, rows }
    }

    #[test]
    fn each_table_has_the_range_of_its_rows_messages_or_writes() {
        let usual = vec![
            table("items", TableKind::Database, 3, 3),
            table("outbox", TableKind::Database, 2, 0),
        ];
        let with_mail =
            [usual.clone(), vec![table("topic mails", TableKind::Output, 1, 1)]].concat();
        let [first, second] =
            [usual, with_mail].map(|tables| Footprint { tables, ..Footprint::default() });
        let expected = "3 rows in items, 2 writes to outbox, 0 to 1 message to topic mails";
        assert_eq!(describe_tables(&[&first, &second]).as_deref(), Some(expected));
    }
}
