//! Outboxes in the ledger: the tables of a unit's applications, and what became of their rows.
//! Names of applications come in; tables, counts and the committed trail of the rows come out.
//! It must never write a row, nor read what is not committed.

use sqlx::{AssertSqlSafe, PgConnection, Row};

use super::UnitLedger;
use crate::env::EnvError;
use crate::evidence::event::Event;
use crate::names::RowStatus;

const TABLES: &str = include_str!("../../../fixtures/schema/outbox.sql");
/// The table of an application is called so, with its name behind.
const PREFIX: &str = "outbox_";

/// Name of the table that is the outbox of an application.
pub fn table(application: &str) -> String {
    format!("{PREFIX}{application}")
}

/// Creates an outbox for each application, and their orders.
pub(super) async fn create(
    connection: &mut PgConnection,
    applications: &[&str],
) -> Result<(), sqlx::Error> {
    for application in applications {
        sqlx::raw_sql(TABLES).execute(&mut *connection).await?;
        let own = format!("ALTER TABLE outbox RENAME TO \"{}\"", table(application));
        sqlx::raw_sql(AssertSqlSafe(own)).execute(&mut *connection).await?;
    }
    Ok(())
}

impl UnitLedger {
    /// Orders that applications have committed for an event.
    ///
    /// # Errors
    /// When the database does not answer.
    pub async fn orders(&self, event: &str) -> Result<u64, EnvError> {
        self.rows_of(event, "orders", "true").await
    }

    /// Outbox rows of an event that are marked as published.
    ///
    /// # Errors
    /// When the database does not answer.
    pub async fn published(&self, application: &str, event: &str) -> Result<u64, EnvError> {
        self.rows_of(event, &table(application), "status = 'PUBLISHED'").await
    }

    /// Rows of an outbox that a relay still has to publish: those behind a dead one of their own
    /// aggregate wait for an operator.
    ///
    /// # Errors
    /// When the database does not answer.
    pub async fn waiting(&self, application: &str) -> Result<u64, EnvError> {
        let table = table(application);
        let which = format!(
            "status IN ('PENDING', 'FAILED') AND NOT EXISTS (
                SELECT FROM {}.\"{table}\" AS dead WHERE dead.status = 'DEAD'
                AND dead.aggregate_id = own.aggregate_id AND dead.id < own.id)",
            self.schema
        );
        self.rows_of("", &table, &which).await
    }

    /// Committed rows that a condition takes; of any event where none is given.
    async fn rows_of(&self, event: &str, table: &str, which: &str) -> Result<u64, EnvError> {
        let sql = format!(
            "SELECT count(*) FROM {}.\"{table}\" AS own WHERE $1 IN ('', event_id) AND {which}",
            self.schema
        );
        let question = sqlx::query(AssertSqlSafe(sql)).bind(event);
        self.count(question, &format!("count rows of {table}")).await
    }

    /// What applications and relays have committed, in the order of the audit trail.
    ///
    /// # Errors
    /// When the database does not answer, or has a status that there is not.
    pub async fn outbox_trail(&self) -> Result<Vec<Event>, EnvError> {
        let sql = format!(
            "SELECT relation, event_id, txid, lower(\"row\" ->> 'status') FROM {}.audit \
             WHERE destination = '' AND target IS NULL ORDER BY seq",
            self.schema
        );
        let rows = self.rows(sql, "read the outbox audit rows").await?;
        let change = |row: &sqlx::postgres::PgRow| {
            let (relation, event, transaction) = (row.get::<String, _>(0), row.get(1), row.get(2));
            let Some(outbox) = relation.strip_prefix(PREFIX) else {
                return Ok(Event::Ordered { event, transaction });
            };
            let status: String = row.get(3);
            let status: RowStatus = serde_json::from_value(status.into())
                .map_err(|e| EnvError::new(format!("invalid row in {relation}"), e))?;
            Ok(Event::OutboxRow { outbox: outbox.to_owned(), event, status, transaction })
        };
        rows.iter().map(change).collect()
    }
}
