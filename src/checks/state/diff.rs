//! Compares one table with its fault-free versions, as multisets of rows.

use std::collections::{BTreeMap, BTreeSet};

use super::changes::{FieldChange, RowChange};
use super::incomparable::Incomparable;
use super::metadata::is_delivery_metadata;
use super::{EventAttribution, seeded};
use crate::checks::format_count;
use crate::evidence::History;
use crate::evidence::event::table::{EVENT_COLUMN, Row, Table, TableKind, events_in, is_within};

/// Stands for an ignored value that must still be present.
pub(super) const ANY: &str = "(any value)";
/// Bounds the search for the expected row that is most like an unexpected one.
const MAX_COUNTERPARTS: usize = 20;

/// A row's values by column, after masking.
pub(super) type MaskedRow<'a> = BTreeMap<&'a str, &'a str>;
/// A table's rows, grouped by their masked values.
type RowGroups<'a> = BTreeMap<MaskedRow<'a>, Vec<&'a Row>>;
/// The values that match a row with its counterpart in the other fault-free run.
type RowId<'a> = Vec<&'a String>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Difference {
    pub text: String,
    pub events: EventAttribution,
    pub change: RowChange,
}

/// The columns of a table whose values are not compared.
pub(super) struct ColumnMask {
    kind: TableKind,
    /// Whether each must still be set in the same rows.
    columns: BTreeMap<String, bool>,
}

pub(super) fn rows(table: &Table) -> &[Row] {
    table.rows.as_deref().unwrap_or_default()
}

/// Whether both fault-free runs have two identical messages in this output for each of its events.
/// If only some events have those, they may stand for two equal items, and both are needed.
pub(super) fn always_has_copies(references: [&Table; 2]) -> bool {
    references.into_iter().all(|table| {
        if table.kind != TableKind::Output {
            return false;
        }
        let mut seen = BTreeSet::new();
        let copies = rows(table).iter().filter(|row| !seen.insert((&row.events, &row.values)));
        let copied = BTreeSet::from_iter(copies.flat_map(|row| &row.events));
        !copied.is_empty() && copied == events_in([table].into_iter())
    })
}

/// The columns that have one value in all rows of both references, which follow the run's table.
/// `None` is NULL.
pub(super) fn constant_columns(versions: &[Table; 3]) -> BTreeMap<String, Option<String>> {
    let columns = versions.iter().flat_map(rows).flat_map(|row| row.values.keys());
    let mut constants = BTreeMap::new();
    for column in BTreeSet::from_iter(columns) {
        let mut values = versions[1..].iter().flat_map(rows).map(|row| row.values.get(column));
        let usual = values.next().flatten();
        if values.all(|value| value == usual) {
            constants.insert(column.clone(), usual.cloned());
        }
    }
    constants
}

/// Identifies each row of both tables by its primary key and events, as far as those are stable.
fn row_ids<'a>(tables: [&'a Table; 2]) -> [Vec<RowId<'a>>; 2] {
    let ids_using = |(use_key, use_events): (bool, bool)| {
        tables.map(|table| {
            let id_of = |row: &'a Row| {
                let key = table.primary_key.iter().filter(|_| use_key);
                let events = row.events.iter().filter(|_| use_events);
                key.filter_map(|column| row.values.get(column)).chain(events).collect()
            };
            rows(table).iter().map(id_of).collect::<Vec<RowId<'a>>>()
        })
    };
    let mut candidates = [(true, true), (false, true), (true, false)].into_iter().map(ids_using);
    candidates
        .find(|[first, second]| BTreeSet::from_iter(first) == BTreeSet::from_iter(second))
        .unwrap_or_else(|| ids_using((false, false)))
}

/// The values of each column, with the ids of their rows. Copies of a message count once.
fn values_by_column<'a>(
    table: &'a Table,
    ids: &'a [RowId<'a>],
) -> BTreeMap<&'a String, Vec<(&'a RowId<'a>, &'a String)>> {
    let mut columns: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (row, id) in rows(table).iter().zip(ids) {
        for (column, value) in &row.values {
            columns.entry(column).or_default().push((id, value));
        }
    }
    for values in columns.values_mut() {
        values.sort_unstable();
        if table.kind.is_topic() {
            values.dedup();
        }
    }
    columns
}

/// The ids of the rows in which a column is set. Copies of a message count once.
fn ids_with_value<'a>(
    kind: TableKind,
    values: &[(&'a RowId<'a>, &'a String)],
) -> Vec<&'a RowId<'a>> {
    let mut ids: Vec<_> = values.iter().map(|(id, _)| *id).collect();
    if kind.is_topic() {
        ids.dedup();
    }
    ids
}

impl ColumnMask {
    /// Masks the ignored columns and those that differ between the two fault-free runs. Sequences
    /// start at different values in those runs, so that includes generated keys and their uses.
    pub fn of(first: &Table, second: &Table, ignore: &[String]) -> Self {
        let mut mask = BTreeMap::new();
        let kind = first.kind;
        let ids = row_ids([first, second]);
        let in_first = values_by_column(first, &ids[0]);
        let in_second = values_by_column(second, &ids[1]);
        for column in in_first.keys().chain(in_second.keys()).copied().chain(&first.clocks) {
            match (in_first.get(column), in_second.get(column)) {
                _ if kind.is_topic() && column == EVENT_COLUMN => {}
                _ if is_delivery_metadata(kind, column) => {
                    mask.insert(column.clone(), false);
                }
                (Some(left), Some(right)) if left == right && !first.clocks.contains(column) => {}
                (Some(left), Some(right)) => {
                    let same_rows = ids_with_value(kind, left) == ids_with_value(kind, right);
                    mask.insert(column.clone(), same_rows);
                }
                // A JSON document whose field names vary is ignored as a whole.
                _ => {
                    let document = first.columns.iter().find(|parent| is_within(column, parent));
                    mask.insert(document.unwrap_or(column).clone(), false);
                }
            }
        }
        mask.extend(ignore.iter().filter_map(|name| Some((first.resolve_selector(name)?, false))));
        Self { kind, columns: mask }
    }

    pub fn columns(&self) -> impl Iterator<Item = &String> {
        self.columns.keys()
    }

    pub(super) fn covers(&self, column: &str) -> bool {
        self.must_be_set(column).is_some()
    }

    /// The masked columns that are set in the same rows in every run.
    pub(super) fn varying_columns(&self) -> impl Iterator<Item = &str> {
        self.columns().map(String::as_str).filter(|column| self.must_be_set(column) == Some(true))
    }

    /// `None` if the column is not masked, either itself or as part of a JSON document.
    fn must_be_set(&self, column: &str) -> Option<bool> {
        // The fault-free runs do not show a header that only a retry adds.
        if is_delivery_metadata(self.kind, column) {
            return Some(false);
        }
        let masks = self.columns.iter().filter(|(masked, _)| is_within(column, masked));
        masks.map(|(_, must_be_set)| *must_be_set).min()
    }

    pub(super) fn group<'a>(&self, table: &'a Table) -> RowGroups<'a> {
        let mut groups = RowGroups::new();
        for row in rows(table) {
            let values =
                row.values.iter().filter_map(|(column, value)| match self.must_be_set(column) {
                    None => Some((column.as_str(), value.as_str())),
                    Some(must_be_set) => must_be_set.then_some((column.as_str(), ANY)),
                });
            groups.entry(values.collect()).or_default().push(row);
        }
        groups
    }

    /// The rows on which both fault-free runs agree, or `None` if they differ.
    fn expected_groups<'a>(&self, [first, second]: [&'a Table; 2]) -> Option<RowGroups<'a>> {
        let mut groups = self.group(first);
        let second_groups = self.group(second);
        if !groups.keys().eq(second_groups.keys()) {
            return None;
        }
        let has_copies = always_has_copies([first, second]);
        for (group, second_group) in groups.values_mut().zip(second_groups.values()) {
            if !first.kind.is_topic() && group.len() != second_group.len() {
                return None;
            }
            if has_copies {
                let mut seen = BTreeSet::new();
                group.retain(|&row| {
                    row.events.is_empty() || seen.insert((&row.events, &row.values))
                });
            }
            group.truncate(second_group.len());
        }
        Some(groups)
    }

    /// The differences from the fault-free state, or why there is no such state.
    pub fn differences(
        &self,
        table: &Table,
        [first, second]: [&Table; 2],
        history: &History,
    ) -> Result<Vec<Difference>, Incomparable> {
        if seeded::has_seed([table, first, second]) {
            return seeded::compare_sizes([table, first, second]);
        }
        let label = first.label();
        if [table, first, second].iter().any(|version| version.rows.is_none()) {
            return Err(Incomparable::TooLarge { label });
        }
        let Some(expected) = self.expected_groups([first, second]) else {
            return Err(Incomparable::Unstable { label });
        };
        let actual = self.group(table);
        let mut extra: BTreeMap<_, _> =
            actual.iter().filter(|&(values, _)| !expected.contains_key(values)).collect();
        // Topics are at-least-once: further copies of a message are no difference.
        let is_topic = first.kind.is_topic();
        let copies = |group: &[&Row]| if is_topic { 1 } else { group.len() };
        let mut extra_by_identity: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (&values, &group) in extra.iter().rev() {
            if let Some(key) = identity(first, values, group[0]) {
                extra_by_identity.entry((key, copies(group))).or_default().push((values, group));
            }
        }
        let has_unidentified_extra =
            extra.iter().any(|(values, group)| identity(first, values, group[0]).is_none());
        let mut differences = Vec::new();
        for (values, expected_rows) in &expected {
            let actual_rows = actual.get(values).map_or(&[][..], Vec::as_slice);
            let count = expected_rows.len();
            if actual_rows.len() == count || is_topic && actual_rows.len() > count {
                continue;
            }
            // A missing row and an extra one with the same identity are one changed row.
            if actual_rows.is_empty()
                && let Some(key) = identity(first, values, expected_rows[0])
                && let Some(candidates) =
                    extra_by_identity.get_mut(&(key.clone(), copies(expected_rows)))
                && let Some((changed, group)) = candidates.pop()
            {
                extra.remove(changed);
                differences.extend(changed_columns(
                    &label,
                    &key,
                    [changed, values],
                    [group, expected_rows],
                    history,
                ));
            } else {
                let mut difference = wrong_count(first, values, actual_rows, expected_rows);
                difference.events.may_be_changed =
                    has_unidentified_extra && identity(first, values, expected_rows[0]).is_none();
                differences.push(difference);
            }
        }
        // A fault may send any event to the DLQ, but a copy of an expected dead letter must match.
        if first.kind == TableKind::Dlq {
            let expected_events: BTreeSet<&String> =
                rows(first).iter().flat_map(|row| &row.events).collect();
            extra.retain(|_, group| group[0].events.iter().any(|id| expected_events.contains(id)));
        }
        differences.extend(unexpected_rows(first, extra, [&actual, &expected]));
        Ok(differences)
    }
}

/// Compares each row with the expected ones of its events, or else with the missing ones.
fn unexpected_rows<'a>(
    table: &Table,
    extra: BTreeMap<&MaskedRow<'a>, &Vec<&'a Row>>,
    [actual, expected]: [&RowGroups<'a>; 2],
) -> Vec<Difference> {
    if extra.is_empty() {
        return Vec::new();
    }
    let mut counterparts: BTreeMap<&BTreeSet<String>, Vec<&MaskedRow<'a>>> = BTreeMap::new();
    for (values, group) in expected {
        if !group[0].events.is_empty() || !actual.contains_key(values) {
            counterparts.entry(&group[0].events).or_default().push(values);
        }
    }
    let mut differences = Vec::new();
    for (values, group) in extra {
        let mut difference = wrong_count(table, values, group, &[]);
        if let RowChange::Count { differing, .. } = &mut difference.change {
            let candidates = counterparts.get(&group[0].events).into_iter().flatten();
            let changes = candidates.take(MAX_COUNTERPARTS).map(|row| changed_fields(values, row));
            *differing = changes.min_by_key(Vec::len).unwrap_or_default();
        }
        differences.push(difference);
    }
    differences
}

pub(super) fn changed_fields(actual: &MaskedRow<'_>, expected: &MaskedRow<'_>) -> Vec<FieldChange> {
    let columns: BTreeSet<&str> = actual.keys().chain(expected.keys()).copied().collect();
    let changed = columns.into_iter().filter(|column| actual.get(column) != expected.get(column));
    let change = |column: &str| FieldChange {
        column: column.to_owned(),
        expected: expected.get(column).copied().unwrap_or("NULL").to_owned(),
        actual: actual.get(column).copied().unwrap_or("NULL").to_owned(),
    };
    changed.map(change).collect()
}

/// The text that identifies a row in every run: its primary key, or else its events.
pub(super) fn identity(table: &Table, values: &MaskedRow<'_>, row: &Row) -> Option<String> {
    let unmasked =
        |column: &String| values.get(column.as_str()).copied().filter(|value| *value != ANY);
    let primary_key: Option<Vec<&str>> = table.primary_key.iter().map(unmasked).collect();
    let key = match primary_key {
        Some(key) if !key.is_empty() => key,
        _ => row.events.iter().map(String::as_str).collect(),
    };
    (!key.is_empty()).then(|| key.join(", "))
}

pub(super) fn writers_suffix(group: &[&Row]) -> String {
    let writers: BTreeSet<&str> = group.iter().filter_map(|row| row.writer.as_deref()).collect();
    match writers.into_iter().take(3).collect::<Vec<_>>().as_slice() {
        [] => String::new(),
        writers => format!(" (last written by {})", writers.join(" and ")),
    }
}

pub(super) fn owners_of(group: &[&Row]) -> BTreeSet<String> {
    group.iter().flat_map(|row| &row.owners).cloned().collect()
}

fn wrong_count(
    table: &Table,
    row: &MaskedRow<'_>,
    actual: &[&Row],
    expected: &[&Row],
) -> Difference {
    let unmasked = row.iter().filter(|(_, value)| **value != ANY);
    let fields: Vec<String> = unmasked.map(|(column, value)| format!("{column}={value}")).collect();
    let text = format!(
        "{} has {} with {{{}}}, expected {}{}",
        table.label(),
        format_count(actual.len() as u64, table.kind.row_noun()),
        fields.join(", "),
        expected.len(),
        writers_suffix(actual)
    );
    let mut events = EventAttribution::default();
    let ids = if actual.len() < expected.len() { &mut events.lost } else { &mut events.duplicated };
    ids.extend(expected.iter().flat_map(|row| row.events.iter().cloned()));
    // Rows that differ only in a generated id belong to several events.
    let count =
        |group: &[&Row], id: &String| group.iter().filter(|row| row.events.contains(id)).count();
    ids.retain(|id| count(actual, id) != count(expected, id));
    let all_rows = actual.iter().chain(expected);
    let mut row_events: BTreeSet<String> = all_rows.flat_map(|row| &row.events).cloned().collect();
    // Of equal rows that several events wrote, any one may be the missing or repeated one.
    let owners = owners_of(expected);
    if row_events.is_empty() && owners.len() == 1 {
        ids.clone_from(&owners);
        row_events = owners;
    }
    let change = RowChange::Count {
        fields,
        events: row_events,
        expected: expected.len(),
        actual: actual.len(),
        differing: Vec::new(),
    };
    Difference { text, events, change }
}

/// One difference per changed column. Amounts are distinct, so one identifies its event.
fn changed_columns(
    label: &str,
    key: &str,
    [actual, expected]: [&MaskedRow<'_>; 2],
    [group, expected_rows]: [&[&Row]; 2],
    history: &History,
) -> Vec<Difference> {
    let mut differences = Vec::new();
    for field in changed_fields(actual, expected) {
        let FieldChange { column, expected: expected_value, actual: actual_value } = field;
        let mut text =
            format!("{label}.{column} for {key} is {actual_value}, expected {expected_value}");
        let mut events = EventAttribution::default();
        if let Ok(actual_sum) = actual_value.parse::<i64>()
            && let Ok(expected_sum) = expected_value.parse::<i64>()
            && let Some(event) =
                history.cached(events_by_amount).get(&actual_sum.abs_diff(expected_sum))
        {
            events.off_by_amount.insert(event.clone());
            text += &format!(", off by the amount of {event}");
        }
        text += &writers_suffix(group);
        let change = RowChange::Value {
            key: key.to_owned(),
            column,
            expected: expected_value,
            actual: actual_value,
            off_by_event: events.off_by_amount.first().cloned(),
            owners: owners_of(expected_rows),
        };
        differences.push(Difference { text, events, change });
    }
    differences
}

/// The first event with each absolute amount.
fn events_by_amount(history: &History) -> BTreeMap<u64, String> {
    let mut events = BTreeMap::new();
    for planned in history.planned_events() {
        if let Some(amount) = planned.amount {
            events.entry(amount.unsigned_abs()).or_insert_with(|| planned.event.clone());
        }
    }
    events
}

/// Whether another order alone explains the differences: the same number of rows, changed the same
/// number of times.
pub(super) fn is_reordering(table: &Table, reference: &Table, differences: &[Difference]) -> bool {
    if differences.is_empty() {
        return false;
    }
    if table.kind.is_topic() {
        return are_only_replaced(differences);
    }
    table.writes == reference.writes
        && rows(table).len() == rows(reference).len()
        && differences.iter().all(|difference| difference.events.duplicated.is_empty())
}

/// Whether each differing message stands in place of an expected one. Messages without an event id
/// cannot be paired, so they are only counted.
fn are_only_replaced(differences: &[Difference]) -> bool {
    let mut missing = 0;
    let mut unexpected = 0;
    for difference in differences {
        match &difference.change {
            RowChange::Value { .. } => {}
            RowChange::Count { events, .. } if !events.is_empty() => return false,
            RowChange::Count { expected: 0, .. } => unexpected += 1,
            RowChange::Count { .. } => missing += 1,
        }
    }
    missing == unexpected
}
