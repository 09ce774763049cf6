//! Decides which values of a service's tables a history stores in readable form.
//!
//! Rows are stored as digests, which is enough to find those that differ. A unit's table then lists
//! the originals of the digests that its comparison needs, including those in the fault-free runs:
//! times that vary, and the values that a finding shows. Judging puts them back before it compares.
//! If the run has imported data, labels stand for their text.

use std::collections::{BTreeMap, BTreeSet};

use super::changes::RowChange;
use super::mask::ColumnMask;
use super::times::{RunPeriod, TimedValue, keep_only_times};
use super::versions::version_among;
use super::{StateSpec, data_keys, is_finished, recorded_tables, rows, text_shapes};
use crate::checks::finding::MAX_LISTED;
use crate::evidence::History;
use crate::evidence::event::table::{Table, TableKind, TextShapes};
use crate::evidence::secrets::{
    MASK, TIME_MARK, conceals_imported_text, digest, digests_in, is_generated, is_secret_name,
    show_column,
};

/// The values behind digests. They exist only in the runner's memory.
pub(crate) type Originals = BTreeMap<String, Original>;

#[derive(Debug)]
pub(crate) struct Original {
    column: String,
    pub(super) value: String,
}

impl Original {
    pub(crate) fn show(&self) -> String {
        show_column(&self.column, &self.value)
    }
}

/// Replaces the values of rows, and the JSON keys that are data, with digests. `now_ms` decides
/// which numbers are times, so it must be the same for all units that are compared.
pub(crate) fn conceal(tables: &mut [Table], ignore: &[String], now_ms: i64) -> Originals {
    let period = RunPeriod::between(now_ms, now_ms);
    let mut originals = Originals::new();
    for row in tables.iter_mut().flat_map(Table::stored_rows_mut) {
        for (column, stored) in row.values.iter_mut().filter(|(_, value)| !is_generated(value)) {
            let has_time = !is_secret_name(column) && TimedValue::parse(stored, period).has_time();
            let mark = if has_time { TIME_MARK } else { "" };
            let concealed = digest(column, stored) + mark;
            let value = std::mem::replace(stored, concealed.clone());
            originals.insert(concealed, Original { column: column.clone(), value });
        }
    }
    for (concealed, key) in tables.iter_mut().flat_map(|table| data_keys::conceal(table, ignore)) {
        originals.insert(concealed, Original { column: String::new(), value: key });
    }
    originals
}

/// Leaves the values of rows readable, as a finding would show them: without credentials.
pub(crate) fn redact(tables: &mut [Table]) {
    for row in tables.iter_mut().flat_map(Table::stored_rows_mut) {
        for (column, value) in &mut row.values {
            *value = show_column(column, value);
        }
    }
}

/// Puts the values that a unit's table discloses into that table, which is the first, and into its
/// fault-free versions. All three change alike, so equal values stay equal.
pub(super) fn restore(versions: &mut [Table; 3]) {
    let disclosed = std::mem::take(&mut versions[0].disclosed);
    versions.iter_mut().for_each(|table| data_keys::restore(table, &disclosed));
    for row in versions.iter_mut().flat_map(|table| table.rows.iter_mut().flatten()) {
        for value in row.values.values_mut() {
            if let Some(readable) = disclosed.get(value.as_str()) {
                value.clone_from(readable);
            }
        }
    }
}

/// The comparison that judging will make for one unit.
pub(crate) struct Disclosure<'a> {
    pub(crate) spec: &'a StateSpec,
    pub(crate) references: [&'a History; 2],
    /// The original values of the unit, and those of the fault-free runs.
    pub(crate) originals: [&'a Originals; 2],
    /// When the unit ran, in milliseconds since 1970.
    pub(crate) start_ms: i64,
    pub(crate) end_ms: i64,
    /// A negative control differs in every run, so its rows are not shown.
    pub(crate) is_control: bool,
}

impl Disclosure<'_> {
    /// Adds an empty table for each that only the serial run has. Judging treats a missing table
    /// as empty anyway, but only a recorded one can disclose its missing rows.
    pub(crate) fn add_missing_tables(&self, tables: &mut Vec<Table>) {
        for expected in recorded_tables(self.references[0]) {
            let is_written = expected.kind == TableKind::Database && expected.writes > 0;
            let is_missing = tables.iter().all(|table| table.label() != expected.label());
            if is_written && is_missing && !self.is_control && self.spec.judges(expected) {
                tables.push(version_among(std::iter::empty(), expected));
            }
        }
    }

    /// The readable values that the comparison of a concealed table needs, by digest.
    pub(crate) fn needed_values(&self, table: &Table) -> BTreeMap<String, String> {
        let mut versions = self.spec.versions_of(table, self.references);
        let is_written = versions.iter().any(|version| version.writes > 0);
        if !is_written || self.spec.ignores(table) || !self.references.into_iter().all(is_finished)
        {
            return BTreeMap::new();
        }
        let mask = ColumnMask::of(&versions[1], &versions[2], &self.spec.ignore);
        let mut needed = self.varying_times(&mask, &versions);
        versions[0].disclosed.clone_from(&needed);
        restore(&mut versions);
        for concealed in self.shown_digests(&versions) {
            let Some(original) = self.original(&concealed) else { continue };
            // A label could not be compared with the other times of its column.
            let is_compared_time = concealed.ends_with(TIME_MARK)
                && conceals_imported_text()
                && mask.varying_columns().any(|column| column == original.column);
            let shown = if is_compared_time {
                keep_only_times(&original.value, self.period())
            } else {
                original.show()
            };
            needed.insert(concealed, shown);
        }
        needed
    }

    /// Describes the text that a table discloses. `None` if that text is readable.
    pub(crate) fn shapes(&self, table: &Table, event_count: usize) -> Option<Box<TextShapes>> {
        if !conceals_imported_text() {
            return None;
        }
        let mut originals = BTreeMap::new();
        for (concealed, shown) in &table.disclosed {
            let Some(original) = self.original(concealed) else { continue };
            let is_time = concealed.ends_with(TIME_MARK) && !shown.contains('<');
            let is_number = shown.parse::<f64>().is_ok();
            if !is_time && !is_number && !shown.contains(MASK) {
                originals.insert(shown.as_str(), original.value.as_str());
            }
        }
        (!originals.is_empty()).then(|| Box::new(text_shapes::describe(&originals, event_count)))
    }

    fn original(&self, concealed: &str) -> Option<&Original> {
        self.originals.iter().find_map(|originals| originals.get(concealed))
    }

    fn period(&self) -> RunPeriod {
        RunPeriod::between(self.start_ms, self.end_ms)
    }

    /// The times that are compared with a tolerance. One that is the same in all runs needs none.
    fn varying_times(&self, mask: &ColumnMask, versions: &[Table; 3]) -> BTreeMap<String, String> {
        let mut times = BTreeMap::new();
        for column in mask.varying_columns() {
            let by_version = versions.each_ref().map(|table| timed_digests(table, column));
            for &concealed in by_version.iter().flatten() {
                let is_constant = by_version.iter().all(|digests| digests.contains(concealed));
                if !is_constant && let Some(original) = self.original(concealed) {
                    let readable = keep_only_times(&original.value, self.period());
                    times.insert(concealed.to_owned(), readable);
                }
            }
        }
        times
    }

    /// The values that a finding can show, or that identify an event.
    fn shown_digests(&self, versions: &[Table; 3]) -> Vec<String> {
        let [first, second] = self.references;
        let periods = [Some(self.period()), RunPeriod::of(first), RunPeriod::of(second)];
        let comparison = self.spec.compare_snapshot(versions, periods, first);
        let mut changes =
            Vec::from_iter(comparison.unexplained().map(|one| &one.difference.change));
        let mut digests =
            Vec::from_iter(changes.iter().flat_map(|change| self.changed_sum(change)));
        if !self.is_control {
            // The order of digests is random, but a report should list the same rows in every run.
            changes.sort_by_cached_key(|change| self.sort_key(change));
            for listed in changes.into_iter().take(MAX_LISTED) {
                digests.extend(listed.shown_digests());
                if let RowChange::Count { differing, .. } = listed {
                    let texts = differing.iter().flat_map(|field| [&field.column, &field.expected]);
                    digests.extend(texts.flat_map(|text| digests_in(text)));
                }
            }
        }
        digests.into_iter().map(str::to_owned).collect()
    }

    /// The shown values of a change, as the service wrote them.
    fn sort_key(&self, change: &RowChange) -> Vec<String> {
        let readable = |value: &String| {
            let known = digests_in(value).filter_map(|one| Some((one, self.original(one)?)));
            known.fold(value.clone(), |text, (one, original)| text.replace(one, &original.value))
        };
        change.shown_values().into_iter().map(readable).collect()
    }

    /// The two values of a changed number. Their difference identifies the affected event.
    fn changed_sum<'c>(&self, change: &'c RowChange) -> Vec<&'c str> {
        let RowChange::Value { expected, actual, .. } = change else { return Vec::new() };
        let is_number = |concealed: &str| {
            self.original(concealed).is_some_and(|original| original.value.parse::<i64>().is_ok())
        };
        if is_number(expected) && is_number(actual) { vec![expected, actual] } else { Vec::new() }
    }
}

fn timed_digests<'a>(table: &'a Table, column: &str) -> BTreeSet<&'a str> {
    let values = rows(table).iter().filter_map(|row| row.values.get(column));
    values.map(String::as_str).filter(|value| value.ends_with(TIME_MARK)).collect()
}
