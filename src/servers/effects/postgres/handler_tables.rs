//! Reads the tables that the reference workers write besides their effects, such as the inbox.

use sqlx::Row;
use sqlx::postgres::PgRow;

use super::UnitDatabase;
use crate::evidence::event::Event;
use crate::host::env::EnvError;

/// A table's name, the columns to select, and the conversion of a row to a history record.
type HandlerTable = (&'static str, &'static str, fn(&PgRow) -> Event);

const REDRIVE_COLUMNS: &str =
    "redrive_id, event_id, (extract(epoch FROM republished_at) * 1000000)::bigint";

/// In the order in which they are read.
const HANDLER_TABLES: [HandlerTable; 7] = [
    ("inbox", "event_id, destination, fingerprint, nullif(result, '')", |row| Event::InboxRow {
        event: row.get(0),
        destination: row.get(1),
        fingerprint: row.get(2),
        result: row.get(3),
    }),
    ("quarantine", "event_id, destination, fingerprint", |row| Event::QuarantineRow {
        event: row.get(0),
        destination: row.get(1),
        fingerprint: row.get(2),
    }),
    ("rejections", "event_id, destination, reason", |row| Event::RejectionRow {
        event: row.get(0),
        destination: row.get(1),
        reason: row.get(2),
    }),
    ("redrive_progress", REDRIVE_COLUMNS, |row| Event::RedriveRow {
        redrive: row.get(0),
        event: row.get(1),
        at_us: Some(row.get(2)),
    }),
    ("totals", "destination, entity, amount", |row| Event::TotalRow {
        destination: row.get(0),
        entity: row.get(1),
        amount: row.get(2),
    }),
    ("snapshots", "destination, entity, version, amount", |row| Event::SnapshotRow {
        destination: row.get(0),
        entity: row.get(1),
        version: row.get(2),
        amount: row.get(3),
    }),
    ("drift", "destination, entity, found, corrected", |row| Event::DriftRow {
        destination: row.get(0),
        entity: row.get(1),
        found: row.get(2),
        corrected: row.get(3),
    }),
];

#[derive(Debug, Clone, Copy)]
pub(crate) enum InboxFilter {
    All,
    /// The rows that explain why an event has no effect.
    Superseded,
}

impl UnitDatabase {
    pub(crate) async fn stream_handler_rows(
        &self,
        inbox: InboxFilter,
        mut sink: impl FnMut(Event) + Send,
    ) -> Result<(), EnvError> {
        let schema = &self.schema;
        for (table, columns, to_record) in HANDLER_TABLES {
            let filter = match (table, inbox) {
                ("inbox", InboxFilter::Superseded) => "WHERE result = 'superseded'",
                _ => "",
            };
            let sql = format!("SELECT {columns} FROM {schema}.{table} {filter} ORDER BY {columns}");
            self.stream(sql, &format!("read {table}"), |row| sink(to_record(&row))).await?;
        }
        Ok(())
    }
}
