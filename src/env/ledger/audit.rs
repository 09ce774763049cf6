//! Reads the audit table row by row, and counts its effects incrementally.

use sqlx::{AssertSqlSafe, Row};

use super::{STANDING, UnitLedger, unsigned};
use crate::env::EnvError;
use crate::evidence::event::{AuditRow, ReadWhy};

/// Orders the rows, and is the same in every read. No workload has this many events for a batch.
const NUMBER: &str = "seq * 10000000 + nth";

/// A running count of effects. It shows progress; checks use the final read.
#[derive(Debug)]
pub(crate) struct EffectCount {
    standing: i64,
    /// Inclusive ranges of sequence numbers. A lower number can commit after a higher one.
    unseen: Vec<(i64, i64)>,
    /// When the database started. A restart can lose rows and reuse their numbers.
    started: String,
}

impl Default for EffectCount {
    fn default() -> Self {
        Self { standing: 0, unseen: vec![(1, i64::MAX)], started: String::new() }
    }
}

impl EffectCount {
    /// Adds a run of consecutive rows, which lies within one unseen range.
    fn add(&mut self, first: i64, last: i64, effects: i64) {
        let index = self.unseen.partition_point(|(_, end)| *end < first);
        let Some(&(start, end)) = self.unseen.get(index) else { return };
        let rest = [(start, first - 1), (last + 1, end)];
        self.unseen.splice(index..=index, rest.into_iter().filter(|(start, end)| start <= end));
        self.standing += effects;
    }
}

impl UnitLedger {
    /// Like [`Self::effects_in_all`], but reads only the rows that `count` has not seen.
    pub(crate) async fn count_effects(&self, count: &mut EffectCount) -> Result<u64, EnvError> {
        let sql = String::from("SELECT pg_postmaster_start_time()::text");
        let rows = self.rows(sql, "read the start time").await?;
        let started: String = rows.first().map(|row| row.get(0)).unwrap_or_default();
        if started != count.started {
            *count = EffectCount { started, ..EffectCount::default() };
        }
        let sql = format!(
            "SELECT min(seq), max(seq), sum(change) \
             FROM unnest($1::bigint[], $2::bigint[]) AS unseen (low, high), LATERAL ( \
                 SELECT seq, seq - row_number() OVER (ORDER BY seq) AS run, \
                     (destination <> '')::int * changes * {STANDING} AS change \
                 FROM {}.audit WHERE seq BETWEEN low AND high) AS added \
             GROUP BY low, run",
            self.schema
        );
        let (low, high): (Vec<i64>, Vec<i64>) = count.unseen.iter().copied().unzip();
        // A plan that was cached while the table was small would scan all of it.
        let query = sqlx::query(AssertSqlSafe(sql)).bind(low).bind(high).persistent(false);
        for row in self.ask(query, "count new effects").await? {
            count.add(row.get(0), row.get(1), row.get(2));
        }
        Ok(unsigned(count.standing))
    }

    /// Speeds up [`Self::effects`], and slows down each write. It indexes a prefix, because a
    /// program may store a value that is too long for an index entry.
    pub(crate) async fn index_events(&self) -> Result<(), EnvError> {
        let sql = format!("CREATE INDEX ON {}.audit (left(event_id, 64))", self.schema);
        self.rows(sql, "index the audit table").await.map(drop)
    }

    /// Passes each row of [`Self::audit`] to `sink`.
    pub(crate) async fn stream_audit(
        &self,
        why: ReadWhy,
        mut sink: impl FnMut(AuditRow) + Send,
    ) -> Result<(), EnvError> {
        if why == ReadWhy::Final {
            self.verify_effect_tables().await?;
        }
        let columns = "op, txid, pid, application_name, event_id, destination, \"row\"::text";
        self.stream(
            self.select_audit(&format!("{NUMBER}, {columns}")),
            "read the audit table",
            |row| {
                sink(AuditRow {
                    audit_seq: row.get(0),
                    operation: row.get(1),
                    transaction: row.get(2),
                    backend_pid: row.get(3),
                    application: self.own_name(row.get(4)),
                    event: row.get(5),
                    destination: row.get(6),
                    values: row.get(7),
                    why,
                });
            },
        )
        .await
    }

    /// The sequence numbers of those rows.
    pub(crate) async fn audit_numbers(&self) -> Result<Vec<i64>, EnvError> {
        let (sql, mut numbers) = (self.select_audit(NUMBER), Vec::<i64>::new());
        self.stream(sql, "read the audit table", |row| numbers.push(row.get(0))).await?;
        Ok(numbers)
    }

    fn select_audit(&self, columns: &str) -> String {
        format!(
            "SELECT {columns} FROM {}.audit_rows WHERE destination <> '' ORDER BY seq, nth",
            self.schema
        )
    }
}

#[cfg(test)]
mod tests {
    use super::EffectCount;

    #[test]
    fn a_row_that_commits_late_is_still_counted() {
        let mut count = EffectCount::default();
        count.add(6, 9, 4);
        count.add(1, 3, 3);
        assert_eq!(count.unseen, [(4, 5), (10, i64::MAX)]);
        count.add(4, 5, 2);
        assert_eq!((count.standing, count.unseen), (9, vec![(10, i64::MAX)]));
    }
}
