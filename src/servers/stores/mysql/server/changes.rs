//! Finds the rows of a table that have changed since recording began.
//!
//! One connection keeps a snapshot from that time open. Triggers would wait for the service's
//! transactions, miss cascades and appear in its binary log. The server hashes a large table in
//! buckets, and sends only the buckets that differ.

use std::collections::{BTreeMap, BTreeSet};

use super::catalog::{Column, TableStatus, quote_table};
use super::client::{Client, RawRow, ReadError};
use crate::evidence::event::table::Seed;
use crate::evidence::secrets::digest;
use crate::servers::effects::rows::MAX_ROWS;
use crate::servers::stores::StoreServer;
use crate::wire::primitives::lossy_string;

const ROWS_PER_BUCKET: u64 = 32;
const MAX_BUCKETS: u64 = 1 << 17;
/// The table was created, truncated or altered after the snapshot.
const TABLE_DEFINITION_CHANGED: u16 = 1412;

/// Two views of one server.
pub(super) struct Snapshots {
    initial: Client,
    pub current: Client,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Changes {
    pub removed: Vec<RawRow>,
    pub added: Vec<RawRow>,
}

#[derive(Clone, Copy)]
pub(super) struct Relation<'a> {
    pub status: &'a TableStatus,
    pub columns: &'a [Column],
}

impl Snapshots {
    pub(crate) async fn connect(server: &StoreServer) -> Result<Self, ReadError> {
        let (initial, current) =
            tokio::try_join!(Client::connect(server), Client::connect(server))?;
        Ok(Self { initial, current })
    }

    pub(crate) async fn keep_initial_state(&mut self) -> Result<(), ReadError> {
        let sql = "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY; SAVEPOINT unlocked";
        self.initial.rows(sql).await.map(drop)
    }

    pub(crate) async fn begin_reading(&mut self) -> Result<(), ReadError> {
        self.current.rows("START TRANSACTION READ ONLY").await.map(drop)
    }

    /// Releases the metadata locks, which would block a service's DDL.
    pub(crate) async fn end_reading(&mut self) -> Result<(), ReadError> {
        self.current.rows("ROLLBACK").await?;
        self.initial.rows("ROLLBACK TO SAVEPOINT unlocked").await.map(drop)
    }

    /// 0 if the initial rows are not available, so that every row counts as new.
    pub(crate) async fn initial_count(&mut self, table: Relation<'_>) -> Result<u64, ReadError> {
        if !table.status.has_snapshots {
            return Ok(0);
        }
        match table.count(&mut self.initial).await {
            Err(error) if error.server_error_number() == Some(TABLE_DEFINITION_CHANGED) => Ok(0),
            count => count,
        }
    }

    /// See [`Seed::digests`].
    pub(crate) async fn initial_digests(
        &mut self,
        table: Relation<'_>,
    ) -> Result<BTreeMap<String, String>, ReadError> {
        let sums = table.list(|column| format!("SUM(CRC32({}))", column.bytes()));
        let sums = self.initial.rows(&table.select(&sums, "")).await?.concat();
        let to_digest = |(column, sum): (&Column, Option<Vec<u8>>)| {
            Some((column.name.clone(), digest(&column.name, &lossy_string(&sum?))))
        };
        Ok(table.columns.iter().zip(sums).filter_map(to_digest).collect())
    }

    /// `None` if there are too many new rows, or too many rows in changed buckets.
    pub(crate) async fn changes(
        &mut self,
        table: Relation<'_>,
        initial_count: u64,
    ) -> Result<Option<Changes>, ReadError> {
        let mut filter = String::new();
        if is_large(initial_count) {
            let bucket = table.bucket(initial_count);
            let changed = self.changed_buckets(table, &bucket).await?;
            if changed.is_empty() {
                return Ok(Some(Changes::default()));
            }
            filter = format!("WHERE {bucket} IN ({})", changed.join(", "));
        }
        let before = match initial_count {
            0 => Some(Vec::new()),
            _ => table.rows(&mut self.initial, &filter).await?,
        };
        let after = table.rows(&mut self.current, &filter).await?;
        Ok(before.zip(after).map(|(before, after)| Changes::between(before, after)))
    }

    async fn changed_buckets(
        &mut self,
        table: Relation<'_>,
        bucket: &str,
    ) -> Result<Vec<String>, ReadError> {
        let row = format!("CONCAT_WS(',', {})", table.list(Column::fingerprint));
        let hash = format!("CAST(CONV(LEFT(SHA2({row}, 256), 15), 16, 10) AS UNSIGNED)");
        // Equal rows would cancel out under XOR.
        let sql = table.select(&format!("{bucket}, SUM({hash})"), "GROUP BY 1");
        let (before, after) =
            tokio::try_join!(self.initial.texts::<2>(&sql), self.current.texts::<2>(&sql))?;
        let differing = &BTreeSet::from_iter(before) ^ &BTreeSet::from_iter(after);
        let mut buckets = Vec::from_iter(differing.into_iter().map(|[bucket, _]| bucket));
        buckets.dedup();
        Ok(buckets)
    }
}

pub(super) fn is_large(initial_count: u64) -> bool {
    initial_count > Seed::THRESHOLD as u64
}

impl Relation<'_> {
    pub(crate) async fn count(self, client: &mut Client) -> Result<u64, ReadError> {
        let rows = client.texts::<1>(&self.select("COUNT(*)", "")).await?;
        rows.first().and_then(|[count]| count.parse().ok()).ok_or(ReadError::UnexpectedResult)
    }

    /// `None` if there are too many.
    pub(crate) async fn rows(
        self,
        client: &mut Client,
        filter: &str,
    ) -> Result<Option<Vec<RawRow>>, ReadError> {
        let clauses = format!("{filter} LIMIT {}", MAX_ROWS + 1);
        let sql = self.select(&self.list(Column::value), &clauses);
        let rows = client.rows(&sql).await?;
        Ok((rows.len() <= MAX_ROWS).then_some(rows))
    }

    /// SQL for the bucket of a row. With a key, both versions of a row are in the same one.
    fn bucket(self, initial_count: u64) -> String {
        let has_key = self.columns.iter().any(|column| column.is_key);
        let key = self.columns.iter().filter(|column| column.is_key || !has_key);
        let key = Vec::from_iter(key.map(Column::fingerprint)).join(", ");
        let buckets = (initial_count / ROWS_PER_BUCKET).min(MAX_BUCKETS);
        format!("CRC32(CONCAT_WS(',', {key})) % {buckets}")
    }

    fn list(self, expression: fn(&Column) -> String) -> String {
        Vec::from_iter(self.columns.iter().map(expression)).join(", ")
    }

    fn select(self, values: &str, clauses: &str) -> String {
        format!("SELECT {values} FROM {} {clauses}", quote_table(&self.status.name))
    }
}

impl Changes {
    fn between(before: Vec<RawRow>, after: Vec<RawRow>) -> Self {
        let mut surplus = BTreeMap::<RawRow, isize>::new();
        for (rows, sign) in [(before, -1), (after, 1)] {
            for row in rows {
                *surplus.entry(row).or_default() += sign;
            }
        }
        let mut changes = Self::default();
        for (row, copies) in surplus {
            let rows = if copies < 0 { &mut changes.removed } else { &mut changes.added };
            rows.extend(std::iter::repeat_n(row, copies.unsigned_abs()));
        }
        changes
    }

    /// The fewest row changes that explain it.
    pub(crate) fn writes(&self) -> u64 {
        self.removed.len().max(self.added.len()) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_copy_of_a_row_counts() {
        let rows = |names: &str| Vec::from_iter(names.bytes().map(|name| vec![Some(vec![name])]));
        let changes = Changes::between(rows("aabc"), rows("cbabb"));
        assert_eq!(changes, Changes { removed: rows("a"), added: rows("bb") });
    }
}
