//! Tells work from heartbeats in the writes of a running service. A heartbeat, such as the renewal
//! of a lock or the flush of an empty buffer, changes nothing that a comparison could notice.

use std::collections::{BTreeMap, BTreeSet};

use super::times::{RunPeriod, SLACK_MS, TimedValue};
use super::{StateSpec, rows};
use crate::evidence::event::table::{REFERENCED_EVENT_SUFFIX, Row, Table, TableKind, is_within};

/// The writes to a unit's tables. Each counts as work, unless two snapshots show otherwise.
#[derive(Debug, Default)]
pub(crate) struct WriteCounter {
    by_label: BTreeMap<String, TableWrites>,
    /// Since 1970.
    first_snapshot_ms: Option<i64>,
    latest_changes: BTreeSet<String>,
}

#[derive(Debug, Default)]
struct TableWrites {
    total: u64,
    heartbeats: u64,
    snapshot: Option<Table>,
}

/// The judged tables with their rows. A service can write while they are read.
pub(crate) struct Reading<'a> {
    pub(crate) counts_before: &'a [Table],
    pub(crate) snapshot: Vec<Table>,
    pub(crate) counts_after: &'a [Table],
    /// Since 1970.
    pub(crate) now_ms: i64,
}

/// A probe has no count of writes. Its fingerprint already leaves out what a heartbeat changes.
fn is_counted(table: &Table) -> bool {
    table.kind != TableKind::Probe
}

fn writes_of(label: &str, counts: &[Table]) -> u64 {
    counts.iter().find(|table| table.label() == label).map_or(0, |table| table.writes)
}

impl WriteCounter {
    /// Whether the new writes in `counts` may be heartbeats. A serial run also checks the first
    /// write to each table, so that a heartbeat is not taken for the effect of a skipped event.
    pub(crate) fn needs_snapshot(&self, counts: &[Table], is_idle: bool, is_serial: bool) -> bool {
        counts.iter().filter(|table| is_counted(table)).any(|table| {
            let Some(TableWrites { total, heartbeats, snapshot: Some(snapshot) }) =
                self.by_label.get(&table.label())
            else {
                return is_idle || is_serial;
            };
            let is_first_write = is_serial && *total == 0;
            table.writes != snapshot.writes && (is_idle || is_first_write || *heartbeats > 0)
        })
    }

    pub(crate) fn note_counts(&mut self, counts: &[Table]) {
        for table in counts.iter().filter(|table| is_counted(table)) {
            self.by_label.entry(table.label()).or_default().total = table.writes;
        }
    }

    /// Returns the labels of the tables that have had their first heartbeat.
    pub(crate) fn note_reading(&mut self, spec: &StateSpec, reading: Reading<'_>) -> Vec<String> {
        let Reading { counts_before, snapshot, counts_after, now_ms } = reading;
        let elapsed_ms = now_ms - *self.first_snapshot_ms.get_or_insert(now_ms);
        let comparer = Comparer { spec, now_ms, tolerance_ms: elapsed_ms + SLACK_MS };
        // A table that the snapshot lacks must not lose its writes.
        let mut unread = counts_before.to_vec();
        unread.retain(|table| snapshot.iter().all(|read| read.label() != table.label()));
        self.note_counts(&unread);
        let mut work = BTreeSet::new();
        let mut unchanged = Vec::new();
        for mut table in snapshot.into_iter().filter(is_counted) {
            let label = table.label();
            // The rows are known to have these writes, and may have any of the later ones.
            table.writes = writes_of(&label, counts_before);
            let known = self.by_label.entry(label.clone()).or_default();
            let changes = known.snapshot.as_ref().map(|earlier| comparer.changes(earlier, &table));
            let earlier_total = known.total;
            if changes.as_ref().is_some_and(BTreeSet::is_empty) {
                known.total = table.writes;
                unchanged.push((label, known.total.saturating_sub(earlier_total)));
            } else {
                known.total = writes_of(&label, counts_after);
                if known.total != earlier_total {
                    work.extend(changes.unwrap_or_else(|| BTreeSet::from([label])));
                }
            }
            known.snapshot = Some(table);
        }
        let first_heartbeats = self.add_heartbeats(unchanged, !work.is_empty());
        if !work.is_empty() {
            self.latest_changes = work;
        }
        first_heartbeats
    }

    /// Takes the new writes to each table whose rows are unchanged.
    fn add_heartbeats(&mut self, unchanged: Vec<(String, u64)>, has_work: bool) -> Vec<String> {
        let mut first_heartbeats = Vec::new();
        for (label, writes) in unchanged {
            let known = self.by_label.entry(label.clone()).or_default();
            let is_first = known.heartbeats == 0;
            // Beside other work, a row may have passed through an outbox.
            if writes == 0 || is_first && has_work {
                continue;
            }
            known.heartbeats += writes;
            first_heartbeats.extend(is_first.then_some(label));
        }
        first_heartbeats
    }

    /// Replaces each count with that of the writes that were noted as work.
    pub(crate) fn keep_work(&self, counts: &mut [Table]) {
        for table in counts {
            if let Some(known) = self.by_label.get(&table.label()) {
                table.writes = known.total.saturating_sub(known.heartbeats);
            }
        }
    }

    /// The tables and columns of the latest work that a snapshot showed, as `ignore` takes them.
    pub(crate) fn latest_changes(&self) -> &BTreeSet<String> {
        &self.latest_changes
    }
}

/// Compares two snapshots of a table in one run.
struct Comparer<'a> {
    spec: &'a StateSpec,
    now_ms: i64,
    /// How far a time can move by following the clock.
    tolerance_ms: i64,
}

/// A row, with the times that may follow the clock split off.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct SplitRow<'a> {
    texts: Vec<(&'a str, Vec<&'a str>)>,
    times_ms: Vec<i64>,
}

impl Comparer<'_> {
    /// The changed columns, or else the table if it has changed in another way.
    fn changes(&self, earlier: &Table, later: &Table) -> BTreeSet<String> {
        let label = later.label();
        let [earlier_size, later_size] = [earlier, later].map(|table| {
            Some((table.rows.as_ref()?.len(), table.seed.as_ref().map(|seed| seed.final_rows)))
        });
        if later_size.is_none() || later_size != earlier_size {
            return BTreeSet::from([label]);
        }
        let mut changes = BTreeSet::new();
        if self.differ([earlier, later], None) {
            let changed =
                later.columns.iter().filter(|column| self.differ([earlier, later], Some(column)));
            changes.extend(changed.map(|column| format!("{label}.{column}")));
            if changes.is_empty() {
                changes.insert(label);
            }
        }
        changes
    }

    /// Compares one column, or else whole rows.
    fn differ(&self, tables: [&Table; 2], column: Option<&str>) -> bool {
        let [earlier_rows, later_rows] = tables.map(|table| {
            let mut split =
                Vec::from_iter(rows(table).iter().map(|row| self.split(table, row, column)));
            split.sort_unstable();
            split
        });
        earlier_rows.iter().zip(&later_rows).any(|(earlier, later)| {
            let mut times_ms = earlier.times_ms.iter().zip(&later.times_ms);
            earlier.texts != later.texts
                || times_ms.any(|(from_ms, to_ms)| (to_ms - from_ms).abs() > self.tolerance_ms)
        })
    }

    fn split<'r>(&self, table: &Table, row: &'r Row, column: Option<&str>) -> SplitRow<'r> {
        // A job that counts an attempt or renews its lease is still being worked on.
        let may_be_job = !row.events.is_empty()
            || row.values.keys().any(|path| path.ends_with(REFERENCED_EVENT_SUFFIX));
        let mut split = SplitRow::default();
        for (path, value) in &row.values {
            if column.is_some_and(|column| !is_within(path, column)) {
                continue;
            }
            let timed = TimedValue::parse(value, RunPeriod::between(self.now_ms, self.now_ms));
            if self.spec.ignores_column(table, path) && (!may_be_job || timed.has_time()) {
                continue;
            }
            if may_be_job {
                split.texts.push((path, vec![value]));
            } else {
                split.texts.push((path, timed.text));
                split.times_ms.extend(timed.times_ms);
            }
        }
        split
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::table;
    use super::*;

    const NOW_MS: i64 = 1_800_000_000_000;

    #[test]
    fn a_heartbeat_moves_only_clocks_and_ignored_columns() {
        let spec =
            StateSpec { ignore: vec!["t.ticks".into(), "t.seen".into()], ..Default::default() };
        let comparer = Comparer { spec: &spec, now_ms: NOW_MS, tolerance_ms: 60_000 };
        for (earlier, later, expected) in [
            ("n=5 at=2027-01-15T08:00:00Z", "n=5 at=2027-01-15T08:00:10Z", ""),
            ("n=5 at=1800000000", "n=5 at=1800000010", ""),
            ("n=5 at=1800000000", "n=9 at=1800000010", "t.n"),
            ("n=5 at=2027-01-15", "n=5 at=2027-02-15", "t.at"),
            ("n=5", "n=5 at=1800000010", "t.at"),
            ("n=5 ticks=1", "n=5 ticks=2", ""),
            ("at=1800000000", "at=1800000000,at=1800000010", "t"),
            ("k=a n=1,k=b n=2", "k=b n=2,k=a n=1", ""),
            ("k=a n=1,k=b n=2", "k=a n=2,k=b n=1", "t"),
            ("o=e-1 at=1800000000", "o=e-1 at=1800000010", "t.at"),
            ("o=e-1 ticks=1", "o=e-1 ticks=2", "t.ticks"),
            ("o=e-1 seen=1800000000", "o=e-1 seen=1800000010", ""),
        ] {
            let changes = comparer.changes(&table("t", earlier), &table("t", later));
            assert_eq!(Vec::from_iter(changes).join(","), expected, "{earlier} to {later}");
        }
        let unread = Table { rows: None, ..table("t", "") };
        assert!(!comparer.changes(&unread, &unread).is_empty());
    }

    /// Takes the rows of each table, with its writes before and after they were read. Returns the
    /// writes that count as work.
    fn read(counter: &mut WriteCounter, tables: &[(&str, [u64; 2])]) -> Vec<u64> {
        let [mut before, after] = [0, 1].map(|side| {
            Vec::from_iter(tables.iter().enumerate().map(|(index, (rows, writes))| Table {
                writes: writes[side],
                ..table(&format!("t{index}"), rows)
            }))
        });
        let snapshot = before.clone();
        let reading =
            Reading { counts_before: &before, snapshot, counts_after: &after, now_ms: NOW_MS };
        counter.note_reading(&StateSpec::default(), reading);
        counter.keep_work(&mut before);
        before.iter().map(|table| table.writes).collect()
    }

    #[test]
    fn a_flush_is_work_only_when_it_changes_its_total() {
        let counter = &mut WriteCounter::default();
        assert_eq!(read(counter, &[("n=0 at=1800000000", [0, 0])]), [0]);
        assert_eq!(read(counter, &[("n=0 at=1800000010", [1, 1])]), [0]);
        assert_eq!(read(counter, &[("n=5 at=1800000020", [2, 2])]), [1]);
        assert_eq!(read(counter, &[("n=5 at=1800000030", [3, 3])]), [1]);
        assert_eq!(Vec::from_iter(counter.latest_changes()), ["t0.n"]);
    }

    #[test]
    fn work_during_a_snapshot_counts_whether_or_not_the_rows_have_it() {
        for rows in ["n=0", "n=5"] {
            let counter = &mut WriteCounter::default();
            read(counter, &[("n=0", [0, 0])]);
            read(counter, &[(rows, [0, 1])]);
            assert_eq!(read(counter, &[("n=5", [1, 1])]), [1], "{rows}");
        }
    }

    #[test]
    fn beside_other_work_only_a_known_heartbeat_is_left_out() {
        let counter = &mut WriteCounter::default();
        read(counter, &[("n=0", [0, 0]), ("", [0, 0])]);
        assert_eq!(read(counter, &[("n=1", [1, 1]), ("", [2, 2])]), [1, 2]);
        assert_eq!(read(counter, &[("n=1", [1, 1]), ("", [4, 4])]), [1, 2]);
        assert_eq!(read(counter, &[("n=2", [2, 2]), ("", [6, 6])]), [2, 2]);
    }

    #[test]
    fn a_working_service_is_read_only_for_a_first_write_or_a_known_heartbeat() {
        let counter = &mut WriteCounter::default();
        let counts = |writes| [Table { writes, ..table("t0", "") }];
        assert!(!counter.needs_snapshot(&counts(0), false, false));
        read(counter, &[("n=0", [0, 0])]);
        assert!(!counter.needs_snapshot(&counts(0), true, true));
        assert!(!counter.needs_snapshot(&counts(1), false, false));
        assert!(counter.needs_snapshot(&counts(1), true, false));
        assert!(counter.needs_snapshot(&counts(1), false, true));
        read(counter, &[("n=0", [1, 1])]);
        assert!(counter.needs_snapshot(&counts(2), false, false));
    }
}
