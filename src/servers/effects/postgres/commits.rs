//! Reads from the audit table when a service's transactions committed, and which tables they wrote.

use std::collections::{BTreeMap, BTreeSet};

use sqlx::Row;
use sqlx::postgres::PgRow;

use super::UnitDatabase;
use crate::evidence::event::CommittedWrite;
use crate::host::env::EnvError;
use crate::names::event_id::ordinal_of;

/// The clocks are compared several times, because a busy machine delays some responses.
const CLOCK_READS: usize = 5;

impl UnitDatabase {
    /// Passes to `sink` one write for each transaction and event, in the commit order of each
    /// database, with its backend's pid. `now_us` is the clock to which their times are converted.
    pub(crate) async fn stream_committed_writes(
        &self,
        now_us: impl Fn() -> u64 + Send + Sync,
        mut sink: impl FnMut(CommittedWrite, i32) + Send,
    ) -> Result<(), EnvError> {
        let clock_lead_us = self.clock_lead_us(&now_us).await?;
        let default_schema = format!("{}.", self.service_schema());
        // Only the rows of a service's tables have a target.
        let sql = format!(
            "SELECT application_name, (extract(epoch FROM max(at)) * 1000000)::bigint, \
                 array_agg(event_id ORDER BY seq), array_agg(op ORDER BY seq), \
                 array_agg(relation ORDER BY seq), min(pid) \
             FROM {}.audit WHERE target IS NOT NULL \
             GROUP BY txid, application_name ORDER BY min(seq)",
            self.schema
        );
        let mut on_row = |row: PgRow| {
            let application: String = row.get(0);
            let process = self.parse_process(&application);
            let database_us: i64 = row.get(1);
            let committed_us = u64::try_from(database_us - clock_lead_us).unwrap_or(0);
            let events: Vec<String> = row.get(2);
            let operations: Vec<String> = row.get(3);
            let relations: Vec<String> = row.get(4);
            let backend_pid: i32 = row.get(5);
            let mut changes = Vec::new();
            for (operation, relation) in operations.iter().zip(&relations) {
                let table = relation.strip_prefix(default_schema.as_str()).unwrap_or(relation);
                changes.push(format!("{operation} {table}"));
            }
            for (event, changes) in changes_by_event(&events, &changes) {
                let process = process.clone();
                sink(CommittedWrite { event, process, committed_us, changes }, backend_pid);
            }
        };
        for database in self.all_databases() {
            database.stream(sql.clone(), "read the commit times", &mut on_row).await?;
        }
        Ok(())
    }

    /// How far the database's clock is ahead of `now_us`. The result is never too high, because
    /// the database reads its clock first.
    async fn clock_lead_us(
        &self,
        now_us: &(impl Fn() -> u64 + Send + Sync),
    ) -> Result<i64, EnvError> {
        let sql = "SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint";
        let mut lead_us = i64::MIN;
        for _ in 0..CLOCK_READS {
            let rows = self.fetch_sql(sql.to_owned(), "read the clock").await?;
            let runner_us = now_us() as i64;
            let database_us: i64 = rows.first().map_or(0, |row| row.get(0));
            lead_us = lead_us.max(database_us - runner_us);
        }
        Ok(lead_us)
    }
}

/// The distinct changes of one transaction for each of its events. `events` and `changes` have one
/// item per row. A row without an event id counts for every event.
fn changes_by_event(events: &[String], changes: &[String]) -> Vec<(String, Vec<String>)> {
    let has_id = |event: &str| ordinal_of(event).is_some();
    let mut shared_rows = Vec::new();
    let mut rows_by_event: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    let mut seen = BTreeSet::new();
    for (row, (event, change)) in events.iter().zip(changes).enumerate() {
        let event = if has_id(event) { event.as_str() } else { "" };
        if !seen.insert((event, change)) {
            continue;
        }
        match event {
            "" => shared_rows.push(row),
            _ => rows_by_event.entry(event).or_default().push(row),
        }
    }
    if rows_by_event.is_empty() {
        rows_by_event.insert("", Vec::new());
    }
    let mut result = Vec::new();
    for (event, mut rows) in rows_by_event {
        let is_new = |row: &&usize| event.is_empty() || !seen.contains(&(event, &changes[**row]));
        rows.extend(shared_rows.iter().filter(is_new));
        rows.sort_unstable();
        result.push((event.to_owned(), rows.iter().map(|row| changes[*row].clone()).collect()));
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes rows as `(event, change)`, and returns `event: changes` for each event.
    fn group(rows: &[(&str, &str)]) -> Vec<String> {
        let events: Vec<String> = rows.iter().map(|(event, _)| (*event).to_owned()).collect();
        let changes: Vec<String> = rows.iter().map(|(_, change)| (*change).to_owned()).collect();
        let groups = changes_by_event(&events, &changes).into_iter();
        groups.map(|(event, changes)| format!("{event}: {}", changes.join(", "))).collect()
    }

    #[test]
    fn a_row_without_an_event_id_counts_for_every_event_of_its_transaction() {
        let rows = [
            ("e-0001", "INSERT inbox"),
            ("", "UPDATE balances"),
            ("e-0002", "INSERT payments"),
            ("e-0002", "INSERT payments"),
            ("k-1", "UPDATE balances"),
        ];
        let expected =
            ["e-0001: INSERT inbox, UPDATE balances", "e-0002: UPDATE balances, INSERT payments"];
        assert_eq!(group(&rows), expected);
        assert_eq!(group(&[("", "UPDATE balances")]), [": UPDATE balances"]);
    }
}
