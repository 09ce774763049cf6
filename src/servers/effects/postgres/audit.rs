//! Reads the audit table row by row, and counts its effects incrementally.

use rustc_hash::FxHashMap;
use sqlx::postgres::PgRow;
use sqlx::{AssertSqlSafe, Row};

use super::{ROW_DELTA, UnitDatabase, unsigned};
use crate::evidence::event::{AuditRow, ReadKind};
use crate::host::env::EnvError;

/// Orders the rows, and is the same in every read. No workload has this many events for a batch.
const AUDIT_SEQ: &str = "seq * 10000000 + nth";
/// Keeps those numbers of a unit's databases apart.
const SEQ_PER_DATABASE: i64 = 1 << 50;

/// A running count of effects. It shows progress; checks use the final read.
#[derive(Debug)]
pub(crate) struct EffectCounter {
    total: i64,
    /// The rows that services have inserted minus those deleted, by destination and event.
    service_rows: FxHashMap<(String, String), i64>,
    /// Inclusive ranges of sequence numbers. A lower number can commit after a higher one.
    unseen: Vec<(i64, i64)>,
    /// A restart of the database can lose rows and reuse their numbers.
    server_start_time: String,
    /// The counters of the unit's further databases.
    further: Vec<Self>,
}

impl Default for EffectCounter {
    fn default() -> Self {
        Self {
            total: 0,
            service_rows: FxHashMap::default(),
            unseen: vec![(1, i64::MAX)],
            server_start_time: String::new(),
            further: Vec::new(),
        }
    }
}

impl EffectCounter {
    fn has_seen_up_to(&self, seq: i64) -> bool {
        self.unseen.first().is_none_or(|(start, _)| *start > seq)
    }

    /// Adds a run of consecutive rows, which lies within one unseen range.
    fn add(&mut self, first: i64, last: i64, effects: i64) {
        let index = self.unseen.partition_point(|(_, end)| *end < first);
        let Some(&(start, end)) = self.unseen.get(index) else { return };
        let rest = [(start, first - 1), (last + 1, end)];
        self.unseen.splice(index..=index, rest.into_iter().filter(|(start, end)| start <= end));
        self.total += effects;
    }

    /// Adds a service's change: 1 for an insert, 0 for an update, -1 for a delete. Any change gives
    /// its event one effect. Only inserts add more, because a heartbeat or a retry counter that is
    /// updated for ever must not look like progress.
    fn add_service_change(&mut self, destination: String, event: String, added_rows: i64) {
        let minimum = i64::from(!event.is_empty());
        let key = (destination, event);
        let counted = self.service_rows.get(&key).map_or(0, |rows| minimum.max(*rows));
        let rows = self.service_rows.entry(key).or_default();
        *rows += added_rows;
        self.total += minimum.max(*rows) - counted;
    }
}

impl UnitDatabase {
    /// Like [`Self::count_all_effects`], but reads only the rows that `counter` has not seen.
    pub(crate) async fn update_effect_count(
        &self,
        counter: &mut EffectCounter,
    ) -> Result<u64, EnvError> {
        let mut total = self.update_own_count(counter).await?;
        let databases = self.further_databases();
        counter.further.resize_with(databases.len(), EffectCounter::default);
        for (database, counter) in databases.iter().zip(&mut counter.further) {
            total += database.update_own_count(counter).await?;
        }
        Ok(total)
    }

    async fn update_own_count(&self, counter: &mut EffectCounter) -> Result<u64, EnvError> {
        let sql = "SELECT pg_postmaster_start_time()::text, \
                   coalesce(pg_sequence_last_value($1::regclass), 0)";
        let query = sqlx::query(sql).bind(format!("{}.audit_seq_seq", self.schema));
        let rows = self.fetch(query, "read the start time").await?;
        let last_seq: i64 = rows.first().map_or(i64::MAX, |row| row.get(1));
        let server_start_time: String = rows.first().map(|row| row.get(0)).unwrap_or_default();
        if server_start_time != counter.server_start_time {
            *counter = EffectCounter { server_start_time, ..EffectCounter::default() };
        }
        // Most polls find nothing new, and the next query is planned each time.
        if counter.has_seen_up_to(last_seq) {
            return Ok(unsigned(counter.total));
        }
        let sql = format!(
            "SELECT min(seq), max(seq), \
                 coalesce(sum(change) FILTER (WHERE destination <> '' AND NOT by_program), 0), \
                 coalesce(array_agg(destination) FILTER (WHERE by_program), ARRAY[]::text[]), \
                 coalesce(array_agg(event_id) FILTER (WHERE by_program), ARRAY[]::text[]), \
                 coalesce(array_agg(change) FILTER (WHERE by_program), ARRAY[]::integer[]) \
             FROM unnest($1::bigint[], $2::bigint[]) AS unseen (low, high), LATERAL ( \
                 SELECT seq, seq - row_number() OVER (ORDER BY seq) AS run, destination, \
                     event_id, changes * {ROW_DELTA} AS change, \
                     destination <> '' AND target IS NOT NULL AS by_program \
                 FROM {}.audit WHERE seq BETWEEN low AND high) AS added \
             GROUP BY low, run",
            self.schema
        );
        let (low, high): (Vec<i64>, Vec<i64>) = counter.unseen.iter().copied().unzip();
        // A plan that was cached while the table was small would scan all of it.
        let query = sqlx::query(AssertSqlSafe(sql)).bind(low).bind(high).persistent(false);
        for row in self.fetch(query, "count new effects").await? {
            counter.add(row.get(0), row.get(1), row.get(2));
            let destinations: Vec<String> = row.get(3);
            let events: Vec<String> = row.get(4);
            let changes: Vec<i32> = row.get(5);
            for ((destination, event), change) in destinations.into_iter().zip(events).zip(changes)
            {
                counter.add_service_change(destination, event, change.into());
            }
        }
        Ok(unsigned(counter.total))
    }

    /// Speeds up [`Self::count_event_effects`], and slows down each write. It indexes a prefix,
    /// because a service may store a value that is too long for an index entry.
    pub(crate) async fn index_audit_by_event(&self) -> Result<(), EnvError> {
        let sql = format!("CREATE INDEX ON {}.audit (left(event_id, 64))", self.schema);
        self.fetch_sql(sql, "index the audit table").await.map(drop)
    }

    /// Passes the audit rows of all effects to `sink`, in commit order.
    pub async fn stream_audit_rows(
        &self,
        read_kind: ReadKind,
        mut sink: impl FnMut(AuditRow) + Send,
    ) -> Result<(), EnvError> {
        if read_kind == ReadKind::Final {
            for database in self.all_databases() {
                database.verify_effect_tables().await?;
            }
        }
        let columns =
            ["op", "txid", "pid", "application_name", "event_id", "destination", "\"row\"::text"];
        let on_row = |row: PgRow| {
            sink(AuditRow {
                audit_seq: row.get(0),
                operation: row.get(1),
                transaction: row.get(2),
                backend_pid: row.get(3),
                application: self.without_unit_prefix(row.get(4)),
                event: row.get(5),
                destination: row.get(6),
                values: row.get(7),
                why: read_kind,
            });
        };
        self.stream_audit(&columns, on_row).await
    }

    /// The `audit_seq` of each row of [`Self::audit_rows`].
    pub(crate) async fn audit_sequence_numbers(&self) -> Result<Vec<i64>, EnvError> {
        let mut numbers = Vec::<i64>::new();
        self.stream_audit(&[], |row| numbers.push(row.get(0))).await?;
        Ok(numbers)
    }

    /// Each row has its `audit_seq`, and then these columns.
    async fn stream_audit(
        &self,
        columns: &[&str],
        mut sink: impl FnMut(PgRow) + Send,
    ) -> Result<(), EnvError> {
        for (index, database) in (0_i64..).zip(self.all_databases()) {
            let audit_seq = format!("{} + {AUDIT_SEQ}", index * SEQ_PER_DATABASE);
            let sql = format!(
                "SELECT {} FROM {}.audit_rows WHERE destination <> '' ORDER BY seq, nth",
                [[audit_seq.as_str()].as_slice(), columns].concat().join(", "),
                self.schema
            );
            database.stream(sql, "read the audit table", &mut sink).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::EffectCounter;

    #[test]
    fn a_number_that_has_not_committed_keeps_the_counter_reading() {
        let mut counter = EffectCounter::default();
        assert!(counter.has_seen_up_to(0));
        counter.add(2, 3, 2);
        assert!(!counter.has_seen_up_to(3));
        counter.add(1, 1, 1);
        assert!(counter.has_seen_up_to(3) && !counter.has_seen_up_to(4));
    }

    #[test]
    fn a_row_that_commits_late_is_still_counted() {
        let mut count = EffectCounter::default();
        count.add(6, 9, 4);
        count.add(1, 3, 3);
        assert_eq!(count.unseen, [(4, 5), (10, i64::MAX)]);
        count.add(4, 5, 2);
        assert_eq!((count.total, count.unseen), (9, vec![(10, i64::MAX)]));
    }

    #[test]
    fn a_service_makes_progress_once_per_event_unless_it_inserts() {
        let mut count = EffectCounter::default();
        for (event, added_rows, expected) in [
            ("e-0001", 0, 1),
            ("e-0001", 0, 1),
            ("e-0002", -1, 2),
            ("e-0003", 1, 3),
            ("e-0003", 1, 4),
            ("e-0003", -1, 3),
            ("", 0, 3),
            ("", 1, 4),
            ("", -1, 3),
            ("", -1, 3),
        ] {
            count.add_service_change(String::from("billing"), event.to_owned(), added_rows);
            assert_eq!(count.total, expected, "after {added_rows} for `{event}`");
        }
    }
}
