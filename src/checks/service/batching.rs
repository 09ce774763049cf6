//! Learns from a fault-free burst which parts of the state depend on how events are grouped or on
//! their order across keys. A serial run has one event in each batch, so its rows cannot be
//! expected there. A version that grows with each batch is a question. Every other difference
//! stays a failure.

mod columns;
pub(crate) mod snapshots;
#[cfg(test)]
mod tests;
mod write_counts;

use std::collections::{BTreeMap, BTreeSet};

use super::diff::Difference;
use super::mask::ColumnMask;
use super::questions::Question;
use super::totals::KEY_COLUMN;
use super::{StateSpec, footprints, recorded_tables, rows};
use crate::evidence::History;
use crate::evidence::event::PlannedEvent;
use crate::evidence::event::table::{Row, Table, TableKind};
use crate::evidence::secrets::TIME_MARK;

/// Stands for the key of the rows that have none.
const ALL_ROWS: &str = "all rows";
const MESSAGE_KEY: &str = "key";

/// What a burst has shown. The default compares everything.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Batching {
    /// By the label of a table.
    pub(crate) dependences: Vec<(String, Dependence)>,
    /// The tables that get another number of writes in a burst.
    uncounted: Vec<String>,
    /// The tables that got fewer writes in the burst, whatever their rows were.
    with_saved_writes: Vec<String>,
    /// By the label of a table, the columns that grow with each batch. They are left out, but only
    /// the user can accept that.
    version_columns: BTreeMap<String, BTreeSet<String>>,
    /// By the label of a table, the columns that already vary between the serial runs.
    pub(super) noise: BTreeMap<String, BTreeSet<String>>,
}

/// How a table depends on batching.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Dependence {
    /// These columns label a batch, or show which key came last.
    Columns(BTreeSet<String>),
    /// Its rows are batches or windows, which keep the sums of these columns.
    Totals(BTreeSet<String>),
    /// Of the messages with one key, the service may publish only the latest.
    LatestPerKey,
    /// Its rows are versioned snapshots, of which the last for each value of this column counts.
    Snapshots(String),
    /// The table has a row for each batch, and nothing of any event.
    Rows,
}

/// The fault-free runs of one workload.
pub(crate) struct Burst<'a> {
    pub(crate) tables: Vec<&'a Table>,
    pub(crate) references: [&'a History; 2],
    pub(crate) event_count: usize,
    /// The events that ran alone.
    pub(crate) owners: Vec<PlannedEvent>,
    /// Whether the broker delivers the events of one key in order.
    pub(crate) keeps_key_order: bool,
}

impl<'a> Burst<'a> {
    /// The histories must be whole.
    pub(crate) fn of(history: &'a History, references: [&'a History; 2], is_ordered: bool) -> Self {
        let alone = Vec::from_iter(footprints::of(references[0]).map(|one| &one.event));
        let owners = history.planned_events().filter(|planned| alone.contains(&&planned.event));
        Self {
            tables: recorded_tables(history).collect(),
            references,
            event_count: history.planned_events().count(),
            owners: owners.cloned().collect(),
            keeps_key_order: is_ordered,
        }
    }
}

impl StateSpec {
    /// A copy that leaves out what depends on batching in this burst.
    pub(crate) fn learn_from(&self, burst: &Burst<'_>) -> Self {
        // A burst has no bad message, whichever scenario learns from it.
        let mut plain = self.without_allowances();
        plain.learned.batching = Batching::default();
        let compared = burst.tables.iter().filter(|table| table.writes > 0 && !self.ignores(table));
        let tables = Vec::from_iter(compared.map(|table| Versions::new(&plain, burst, table)));
        let has_event_rows = tables.iter().any(Versions::has_exact_event_rows);
        let regroupings = Vec::from_iter(tables.iter().map(|one| one.regrouping(has_event_rows)));
        let has_batch_table = regroupings.iter().any(Option::is_some);
        let mut batching = Batching::default();
        for (versions, regrouping) in tables.iter().zip(regroupings) {
            let label = versions.table.label();
            let [actual, first, second] = &versions.readable;
            if self.scaled_from.is_some() {
                let mask = ColumnMask::of(first, second, &self.ignore);
                batching.noise.insert(label.clone(), mask.columns().cloned().collect());
            }
            if versions.table.writes < first.writes {
                batching.with_saved_writes.push(label.clone());
            }
            if actual.writes != first.writes && versions.is_same {
                batching.uncounted.push(label.clone());
            }
            let (dependence, version_columns) =
                versions.dependence_and_version_columns(regrouping, has_batch_table);
            let is_merged =
                matches!(dependence, Some(Dependence::Totals(_) | Dependence::Snapshots(_)));
            if is_merged || !version_columns.is_empty() {
                batching.uncounted.push(label.clone());
            }
            if !version_columns.is_empty() {
                batching.version_columns.insert(label.clone(), version_columns);
            }
            batching.dependences.extend(dependence.map(|dependence| (label, dependence)));
        }
        let mut spec = self.clone();
        spec.learned.batching = batching;
        spec
    }
}

impl Batching {
    fn dependence_of(&self, table: &Table) -> Option<&Dependence> {
        let label = table.label();
        self.dependences.iter().find(|(name, _)| *name == label).map(|(_, dependence)| dependence)
    }

    pub(super) fn varies_writes(&self, table: &Table) -> bool {
        self.uncounted.contains(&table.label())
    }

    /// Whether a service that has finished may have written the table less often than in a serial
    /// run.
    pub(super) fn may_save_writes(&self, table: &Table) -> bool {
        self.varies_writes(table) || self.with_saved_writes.contains(&table.label())
    }

    pub(super) fn leaves_out(&self, table: &Table) -> bool {
        self.dependence_of(table) == Some(&Dependence::Rows)
    }

    /// Reduces the versions of a table to the part that is compared.
    pub(super) fn apply(&self, versions: &mut [Table; 3]) {
        if let Some(dependence) = self.dependence_of(&versions[0]) {
            dependence.apply(versions);
        }
        if let Some(names) = self.version_columns.get(&versions[0].label()) {
            versions.iter_mut().for_each(|table| remove_columns(table, names));
        }
    }

    pub(super) fn questions(&self) -> BTreeSet<Question> {
        let columns = self.version_columns.iter().flat_map(|(label, names)| qualify(label, names));
        columns.map(Question::BatchVersion).collect()
    }

    /// The table or its columns, as far as they are not compared at all.
    pub(super) fn left_out_of(&self, table: &Table) -> Vec<String> {
        let label = table.label();
        let mut left_out = match self.dependence_of(table) {
            Some(Dependence::Columns(names)) => qualify(&label, names),
            Some(Dependence::Rows) => vec![label.clone()],
            Some(Dependence::Totals(_) | Dependence::LatestPerKey | Dependence::Snapshots(_))
            | None => Vec::new(),
        };
        if let Some(names) = self.version_columns.get(&label) {
            left_out.extend(qualify(&label, names));
        }
        left_out
    }
}

fn qualify(label: &str, columns: &BTreeSet<String>) -> Vec<String> {
    columns.iter().map(|column| format!("{label}.{column}")).collect()
}

impl Dependence {
    fn apply(&self, versions: &mut [Table; 3]) {
        match self {
            Self::Columns(names) => versions.iter_mut().for_each(|one| remove_columns(one, names)),
            Self::Totals(names) => versions.iter_mut().for_each(|one| keep_totals(one, names)),
            Self::LatestPerKey => versions.iter_mut().for_each(keep_latest_messages),
            Self::Snapshots(key) => snapshots::keep_latest(versions, key),
            Self::Rows => {
                versions.iter_mut().filter_map(|one| one.rows.as_mut()).for_each(Vec::clear);
            }
        }
    }
}

fn remove_columns(table: &mut Table, names: &BTreeSet<String>) {
    for row in table.rows.iter_mut().flatten() {
        row.values.retain(|column, _| !names.contains(column));
    }
}

fn keep_totals(table: &mut Table, names: &BTreeSet<String>) {
    let Some(rows) = &mut table.rows else { return };
    *rows = std::mem::take(&mut table.totals);
    rows.retain(|row| row.values.keys().any(|column| names.contains(column)));
    for row in rows.iter_mut() {
        row.values.retain(|column, _| names.contains(column) || column == KEY_COLUMN);
        row.values.entry(KEY_COLUMN.to_owned()).or_insert_with(|| ALL_ROWS.to_owned());
    }
    table.primary_key = vec![KEY_COLUMN.to_owned()];
    table.clocks.clear();
}

fn keep_latest_messages(table: &mut Table) {
    let Some(rows) = &mut table.rows else { return };
    let mut keys = BTreeSet::new();
    rows.reverse();
    rows.retain(|row| keys.insert(row.values.get(MESSAGE_KEY).cloned()));
    rows.reverse();
}

/// One table of a burst.
struct Versions<'a> {
    spec: &'a StateSpec,
    burst: &'a Burst<'a>,
    table: &'a Table,
    /// In the burst and in the references, with the values that the burst discloses.
    readable: [Table; 3],
    /// Whether the burst has the rows of the references.
    is_same: bool,
}

impl<'a> Versions<'a> {
    fn new(spec: &'a StateSpec, burst: &'a Burst<'a>, table: &'a Table) -> Self {
        let readable = spec.readable_versions(table, burst.references);
        let mut versions = Self { spec, burst, table, readable, is_same: false };
        versions.is_same = versions.has_same_rows(&versions.readable);
        versions
    }

    /// `None` if the references disagree. Times are left out, because a burst may still be running.
    fn differences(&self, versions: &[Table; 3]) -> Option<Vec<Difference>> {
        let workload = self.burst.references[0];
        self.spec.compare_snapshot(versions, [None; 3], workload).into_result().ok()
    }

    fn has_same_rows(&self, versions: &[Table; 3]) -> bool {
        self.differences(versions).is_some_and(|differences| differences.is_empty())
    }

    /// Whether it has a row with the id of each event that has one in the serial run.
    fn has_exact_event_rows(&self) -> bool {
        let [actual, first, _] = self.readable.each_ref().map(|table| {
            let mut events = Vec::from_iter(rows(table).iter().flat_map(|row| &row.events));
            events.sort_unstable();
            events
        });
        !first.is_empty() && actual == first && self.spec.judges(self.table)
    }

    /// How the table's rows are formed from batches, if they are.
    fn regrouping(&self, has_event_rows: bool) -> Option<Dependence> {
        if self.readable.iter().any(|table| table.rows.is_none() || table.seed.is_some()) {
            return None;
        }
        let is_same = self.is_same;
        let [burst_rows, first_rows, second_rows] = self.readable.each_ref().map(rows);
        let has_other_count = [first_rows, second_rows].iter().any(|r| r.len() != burst_rows.len());
        let has_fewer_rows = !is_same && burst_rows.len() < first_rows.len();
        if has_fewer_rows && self.keeps_latest_messages() {
            return Some(Dependence::LatestPerKey);
        }
        let sums = self.conserved_sums();
        let is_merged = !is_same && has_other_count && sums.iter().any(|sum| self.is_merged(sum));
        if is_merged || !sums.is_empty() && self.has_windows() {
            return Some(Dependence::Totals(sums));
        }
        let is_batch_log = has_fewer_rows && has_event_rows && columns::describe_only_batches(self);
        is_batch_log.then_some(Dependence::Rows)
    }

    /// The columns are those that nothing else leaves out. Snapshots precede a `regrouping`,
    /// because their small numbers can look like positions, or keep a sum by chance.
    fn dependence_and_version_columns(
        &self,
        regrouping: Option<Dependence>,
        has_batch_table: bool,
    ) -> (Option<Dependence>, BTreeSet<String>) {
        let (dependence, mut names) = match snapshots::find(self) {
            Some(found) => (Some(Dependence::Snapshots(found.key)), found.version_columns),
            None if regrouping.is_some() => (regrouping, BTreeSet::new()),
            None => (columns::find(self, has_batch_table), write_counts::find(self)),
        };
        if let Some(Dependence::Columns(explained)) = &dependence {
            names.retain(|name| !explained.contains(name));
        }
        let is_judged = self.spec.judges(self.table);
        names.retain(|name| is_judged && !self.spec.ignores_column(self.table, name));
        (dependence, names)
    }

    fn keeps_latest_messages(&self) -> bool {
        let has_key = |row: &Row| row.values.contains_key(MESSAGE_KEY);
        let mut latest = self.readable.clone();
        Dependence::LatestPerKey.apply(&mut latest);
        self.table.kind == TableKind::Output
            && rows(&self.readable[1]).iter().all(has_key)
            && self.has_same_rows(&latest)
    }

    /// The columns whose sums for each key are the same in all three runs.
    fn conserved_sums(&self) -> BTreeSet<String> {
        let sums_of = |table: &Table, column: &String| -> BTreeMap<String, String> {
            let sum_of = |total: &Row| {
                let key = total.values.get(KEY_COLUMN).cloned().unwrap_or_default();
                Some((key, total.values.get(column)?.clone()))
            };
            table.totals.iter().filter_map(sum_of).collect()
        };
        let [actual, first, second] = &self.readable;
        let mut columns =
            BTreeSet::from_iter(first.totals.iter().flat_map(|row| row.values.keys()));
        columns.retain(|column| {
            let expected = sums_of(first, column);
            *column != KEY_COLUMN
                && [actual, second].iter().all(|table| sums_of(table, column) == expected)
        });
        columns.into_iter().cloned().collect()
    }

    /// A sum also stays the same if only rows with zeros are lost. Merged rows have new values.
    fn is_merged(&self, column: &String) -> bool {
        let [actual, first, second] = self.readable.each_ref().map(|table| {
            BTreeSet::from_iter(rows(table).iter().filter_map(|row| row.values.get(column)))
        });
        !actual.is_subset(&first) || !actual.is_subset(&second)
    }

    /// Whether the clock decides which events share a row. Three runs can agree on that by chance.
    fn has_windows(&self) -> bool {
        let [_, readable_first, second] = &self.readable;
        let is_aggregate = |row: &Row| row.owners.len() > 1 || row.events.is_empty();
        if !rows(readable_first).iter().any(is_aggregate) {
            return false;
        }
        let [_, first, _] = self.spec.versions_of(self.table, self.burst.references);
        let is_time = |column: &String| {
            let mut values = rows(&first).iter().filter_map(|row| row.values.get(column));
            first.clocks.contains(column) || values.any(|value| value.ends_with(TIME_MARK))
        };
        let mask = ColumnMask::of(readable_first, second, &[]);
        let varies = |column: &&String| mask.columns().any(|masked| masked == *column);
        first.primary_key.iter().filter(varies).any(is_time)
    }
}
