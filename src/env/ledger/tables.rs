//! Reads the tables that handlers write beside their effects.

use sqlx::Row;
use sqlx::postgres::PgRow;

use super::UnitLedger;
use crate::env::EnvError;
use crate::evidence::event::Event;

/// A table, its columns, and what a row of these is in a history.
type Table = (&'static str, &'static str, fn(&PgRow) -> Event);

const REDRIVEN: &str =
    "redrive_id, event_id, (extract(epoch FROM republished_at) * 1000000)::bigint";

/// In the order in which they are read.
const TABLES: [Table; 7] = [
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
    ("redrive_progress", REDRIVEN, |row| Event::RedriveRow {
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

/// The inbox rows to read.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Inbox {
    All,
    /// Those that explain why an event has no effect.
    Superseded,
}

impl UnitLedger {
    /// All rows of these tables.
    ///
    /// # Errors
    /// When the database does not answer.
    pub async fn tables(&self) -> Result<Vec<Event>, EnvError> {
        let mut events = Vec::new();
        self.stream_tables(Inbox::All, |row| events.push(row)).await?;
        Ok(events)
    }

    /// Passes the rows of these tables to `sink`.
    pub(crate) async fn stream_tables(
        &self,
        inbox: Inbox,
        mut sink: impl FnMut(Event) + Send,
    ) -> Result<(), EnvError> {
        for (table, columns, recorded) in TABLES {
            let only = match (table, inbox) {
                ("inbox", Inbox::Superseded) => "WHERE result = 'superseded'",
                _ => "",
            };
            let sql =
                format!("SELECT {columns} FROM {}.{table} {only} ORDER BY {columns}", self.schema);
            self.stream(sql, &format!("read {table}"), |row| sink(recorded(&row))).await?;
        }
        Ok(())
    }
}
