//! Reads a large table as its changes since the first event. See `fixtures/embedded/sql/seeds.sql`.

use sqlx::{AssertSqlSafe, Row as _};

use super::snapshot::keep_clocks;
use super::{UnitDatabase, unsigned};
use crate::checks::service::StateSpec;
use crate::evidence::event::table::{Seed, Table};
use crate::evidence::secrets::digest;
use crate::host::env::EnvError;
use crate::servers::effects::rows::MAX_ROWS;

impl UnitDatabase {
    pub(super) async fn track_seeds(&self) -> Result<(), EnvError> {
        // An upgrade restores the shared database from a dump, which rewrites every row.
        if self.dedicated.is_none() {
            return Ok(());
        }
        let sql = format!("SELECT {}.track_seeds({})", self.schema, Seed::THRESHOLD);
        self.execute(sql, "read the seeded tables").await
    }

    /// Sets the table's seed and rows, unless it must be read whole.
    pub(super) async fn load_changes(
        &self,
        spec: &StateSpec,
        table: &mut Table,
        relation: &str,
    ) -> Result<(), EnvError> {
        let purpose = format!("read the changes of table {}", table.label());
        // Only the first row has the whole summary. Without changes, its ordinality is NULL.
        let sql = format!(
            "SELECT change.*, initial_rows, final_rows, is_complete, \
                 CASE WHEN coalesce(ordinality, 1) = 1 THEN columns END AS columns, \
                 CASE WHEN coalesce(ordinality, 1) = 1 THEN digests END AS digests \
             FROM {0}.seed_summary($1::regclass) \
             LEFT JOIN {0}.seed_changes($1::regclass, $2, CASE WHEN is_complete AND has_changes \
                 AND abs(final_rows - initial_rows) <= $2 THEN written END) \
                 WITH ORDINALITY AS change ON true \
             ORDER BY ordinality",
            self.schema
        );
        let query = sqlx::query(AssertSqlSafe(sql)).bind(relation).bind(MAX_ROWS as i64);
        let changes = self.fetch(query, &purpose).await?;
        let Some(summary) = changes.first() else { return Ok(()) };
        let columns: Vec<String> = summary.get("columns");
        let hashes: Vec<String> = summary.get("digests");
        let digests = columns.iter().zip(&hashes);
        let mut seed = Box::new(Seed {
            initial_rows: unsigned(summary.get("initial_rows")),
            final_rows: unsigned(summary.get("final_rows")),
            digests: digests.map(|(column, hash)| (column.clone(), digest(column, hash))).collect(),
            removed: Vec::new(),
        });
        if !summary.get::<bool, _>("is_complete") {
            // If every run alters the table, they can still be compared whole.
            table.seed = (seed.final_rows > MAX_ROWS as u64).then_some(seed);
            return Ok(());
        }
        let mut added = Vec::new();
        let mut are_too_many = seed.initial_rows.abs_diff(seed.final_rows) > MAX_ROWS as u64;
        if summary.get::<Option<i64>, _>("ordinality").is_some() {
            for change in changes {
                match change.get::<Option<bool>, _>("is_removed") {
                    Some(true) => seed.removed.push(self.to_row(spec, &change)),
                    Some(false) => added.push(self.to_row(spec, &change)),
                    None => are_too_many = true,
                }
            }
        }
        table.seed = Some(seed);
        keep_clocks(table, &added);
        table.rows = (!are_too_many).then_some(added);
        Ok(())
    }
}
