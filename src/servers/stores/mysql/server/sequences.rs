//! Skips generated ids, as a rollback or a restart does.

use super::catalog::{self, Column, TableStatus, quote_identifier, quote_table};
use super::client::{Client, ReadError};

const GAP: u32 = 100;
/// MySQL has no sequences, so Hibernate reserves blocks of ids in tables with these columns.
const SEQUENCE_TABLES: [&[&str]; 3] =
    [&["next_val"], &["sequence_name", "next_val"], &["next_val", "sequence_name"]];

pub(super) async fn advance(mut client: Client) -> Result<(), ReadError> {
    client.rows("SET foreign_key_checks = 0, innodb_lock_wait_timeout = 5").await?;
    let all_columns = catalog::columns(&mut client).await?;
    for status in catalog::tables(&mut client).await? {
        let Some(columns) = all_columns.get(&status.name) else { continue };
        let table = quote_table(&status.name);
        let has_columns = |names: &&[&str]| columns.iter().map(|one| &one.name).eq(names.iter());
        if SEQUENCE_TABLES.iter().any(has_columns) {
            client.rows(&format!("UPDATE {table} SET next_val = next_val + {GAP}")).await?;
        } else if let Some(column) = columns.iter().find(|column| column.can_skip_ids()) {
            let advanced = advance_auto_increment(&mut client, &status, column).await;
            advanced.map_err(|cause| ReadError::AutoIncrement { table, cause: Box::new(cause) })?;
        }
    }
    for sequence in catalog::sequences(&mut client).await? {
        client.rows(&format!("SELECT NEXTVAL({})", quote_table(&sequence))).await?;
    }
    Ok(())
}

/// An insert that is rolled back comes first, because `ALTER TABLE` waits for every transaction
/// that has read the table. A constraint or a trigger can reject that row.
async fn advance_auto_increment(
    client: &mut Client,
    status: &TableStatus,
    column: &Column,
) -> Result<(), ReadError> {
    let table = quote_table(&status.name);
    let column = quote_identifier(&column.name);
    let sql = format!(
        "SELECT GREATEST(IFNULL(MAX({column}), 0), {}) + {GAP} FROM {table}",
        status.next_id
    );
    let [id] = client.texts::<1>(&sql).await?.pop().ok_or(ReadError::UnexpectedResult)?;
    if status.has_snapshots {
        client.rows("START TRANSACTION").await?;
        let inserted = client.rows(&format!("INSERT INTO {table} ({column}) VALUES ({id})")).await;
        client.rows("ROLLBACK").await?;
        if inserted.is_ok() {
            return Ok(());
        }
    }
    client.rows(&format!("ALTER TABLE {table} AUTO_INCREMENT = {id}")).await.map(drop)
}
