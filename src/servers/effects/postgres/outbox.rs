//! Creates the outbox tables of a unit's applications, and reads their committed rows.

use sqlx::{AssertSqlSafe, PgConnection, Row};

use super::UnitDatabase;
use crate::evidence::event::Event;
use crate::host::env::EnvError;
use crate::names::RowStatus;

const OUTBOX_SQL: &str = include_str!("../../../../fixtures/embedded/sql/outbox.sql");
const TABLE_PREFIX: &str = "outbox_";

pub(crate) fn outbox_table_name(application: &str) -> String {
    format!("{TABLE_PREFIX}{application}")
}

/// Creates the `orders` table, and an outbox for each application.
pub(super) async fn create_tables(
    connection: &mut PgConnection,
    applications: &[&str],
) -> Result<(), sqlx::Error> {
    for application in applications {
        sqlx::raw_sql(OUTBOX_SQL).execute(&mut *connection).await?;
        let rename = format!("ALTER TABLE outbox RENAME TO \"{}\"", outbox_table_name(application));
        sqlx::raw_sql(AssertSqlSafe(rename)).execute(&mut *connection).await?;
    }
    Ok(())
}

impl UnitDatabase {
    /// Counts the orders that applications have committed for an event.
    pub(crate) async fn count_orders(&self, event: &str) -> Result<u64, EnvError> {
        self.count_rows(event, "orders", "true").await
    }

    pub(crate) async fn count_published_rows(
        &self,
        application: &str,
        event: &str,
    ) -> Result<u64, EnvError> {
        self.count_rows(event, &outbox_table_name(application), "status = 'PUBLISHED'").await
    }

    /// Counts the rows that a relay still has to publish. Rows behind a dead row of the same
    /// aggregate are excluded, because they wait for an operator.
    pub(crate) async fn count_pending_rows(&self, application: &str) -> Result<u64, EnvError> {
        let table = outbox_table_name(application);
        let condition = format!(
            "status IN ('PENDING', 'FAILED') AND NOT EXISTS (
                SELECT FROM {}.\"{table}\" AS dead WHERE dead.status = 'DEAD'
                AND dead.aggregate_id = own.aggregate_id AND dead.id < own.id)",
            self.schema
        );
        self.count_rows("", &table, &condition).await
    }

    /// An empty `event` matches every event. `condition` can refer to the table as `own`.
    async fn count_rows(&self, event: &str, table: &str, condition: &str) -> Result<u64, EnvError> {
        let sql = format!(
            "SELECT count(*) FROM {}.\"{table}\" AS own WHERE $1 IN ('', event_id) AND {condition}",
            self.schema
        );
        let query = sqlx::query(AssertSqlSafe(sql)).bind(event);
        self.fetch_count(query, &format!("count rows of {table}")).await
    }

    /// The changes to orders and outbox rows, in commit order. Fails on an unknown row status.
    pub(crate) async fn outbox_changes(&self) -> Result<Vec<Event>, EnvError> {
        let sql = format!(
            "SELECT relation, event_id, txid, lower(\"row\" ->> 'status') FROM {}.audit \
             WHERE destination = '' AND target IS NULL ORDER BY seq",
            self.schema
        );
        let rows = self.fetch_sql(sql, "read the outbox audit rows").await?;
        rows.iter().map(to_history_record).collect()
    }
}

fn to_history_record(audit_row: &sqlx::postgres::PgRow) -> Result<Event, EnvError> {
    let relation: String = audit_row.get(0);
    let event = audit_row.get(1);
    let transaction = audit_row.get(2);
    let Some(outbox) = relation.strip_prefix(TABLE_PREFIX) else {
        return Ok(Event::Ordered { event, transaction });
    };
    let status: String = audit_row.get(3);
    let status: RowStatus = serde_json::from_value(status.into())
        .map_err(|e| EnvError::new(format!("invalid row in {relation}"), e))?;
    Ok(Event::OutboxRow { outbox: outbox.to_owned(), event, status, transaction })
}
