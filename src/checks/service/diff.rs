//! Finds the rows in which one table differs from its fault-free versions. Both are multisets of
//! rows. Every difference is kept: `rules` decides which of them matter.

use std::collections::{BTreeMap, BTreeSet};

use super::changes::{FieldChange, RowChange};
use super::incomparable::Incomparable;
use super::mask::{ANY, ColumnMask, MaskedRow, RowGroups};
use super::{rows, seeded};
use crate::checks::format_count;
use crate::evidence::History;
use crate::evidence::event::table::{Row, Table, TableKind, events_in};

/// Bounds the search for the expected row that is most like an unexpected one.
const MAX_COUNTERPARTS: usize = 20;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Difference {
    pub text: String,
    pub events: SuspectedEvents,
    pub change: RowChange,
    /// Whether a time is outside its tolerance, in a row that is otherwise as expected.
    pub is_time: bool,
}

/// The events that a difference points to.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct SuspectedEvents {
    pub lost: BTreeSet<String>,
    pub duplicated: BTreeSet<String>,
    /// Events whose amount equals the error in a sum. They may be either lost or duplicated.
    pub off_by_amount: BTreeSet<String>,
    /// Whether the rows contain the ids. Otherwise, those are of the serial run's writers.
    pub are_named: bool,
    /// The missing row may only have another value, which a duplicate causes too.
    pub may_be_changed: bool,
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

/// The rows on which both fault-free runs agree, or `None` if they differ.
fn expected_groups<'a>(
    mask: &ColumnMask,
    [first, second]: [&'a Table; 2],
) -> Option<RowGroups<'a>> {
    let mut groups = mask.group(first);
    let second_groups = mask.group(second);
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
            group.retain(|&row| row.events.is_empty() || seen.insert((&row.events, &row.values)));
        }
        group.truncate(second_group.len());
    }
    Some(groups)
}

/// The differences from the fault-free state, or why there is no such state. `workload` supplies
/// the amounts of the events.
pub(super) fn differences(
    mask: &ColumnMask,
    [table, first, second]: &[Table; 3],
    workload: &History,
) -> Result<Vec<Difference>, Incomparable> {
    if seeded::has_seed([table, first, second]) {
        return seeded::compare_sizes([table, first, second]);
    }
    let label = first.label();
    if [table, first, second].iter().any(|version| version.rows.is_none()) {
        return Err(Incomparable::TooLarge { label });
    }
    let Some(expected) = expected_groups(mask, [first, second]) else {
        return Err(Incomparable::Unstable { label });
    };
    let actual = mask.group(table);
    let mut extra: BTreeMap<_, _> =
        actual.iter().filter(|&(values, _)| !expected.contains_key(values)).collect();
    // A changed message is still one message, however many copies it has.
    let copies = |group: &[&Row]| if first.kind.is_topic() { 1 } else { group.len() };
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
        if actual_rows.len() == expected_rows.len() {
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
            let rows = [group.as_slice(), expected_rows];
            differences.extend(changed_columns(&label, &key, [changed, values], rows, workload));
        } else {
            let mut difference = wrong_count(first, values, actual_rows, expected_rows);
            difference.events.may_be_changed =
                has_unidentified_extra && identity(first, values, expected_rows[0]).is_none();
            differences.push(difference);
        }
    }
    differences.extend(unexpected_rows(first, extra, [&actual, &expected]));
    Ok(differences)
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
    let mut events = SuspectedEvents::default();
    let ids = if actual.len() < expected.len() { &mut events.lost } else { &mut events.duplicated };
    ids.extend(expected.iter().flat_map(|row| row.events.iter().cloned()));
    // Rows that differ only in a generated id belong to several events.
    let count =
        |group: &[&Row], id: &String| group.iter().filter(|row| row.events.contains(id)).count();
    ids.retain(|id| count(actual, id) != count(expected, id));
    let all_rows = actual.iter().chain(expected);
    let mut row_events: BTreeSet<String> = all_rows.flat_map(|row| &row.events).cloned().collect();
    let are_named = !row_events.is_empty();
    // Of equal rows that several events wrote, any one may be the missing or repeated one.
    let owners = owners_of(expected);
    if !are_named && owners.len() == 1 {
        ids.clone_from(&owners);
        row_events = owners;
    }
    events.are_named = are_named;
    let change = RowChange::Count {
        fields,
        events: row_events,
        expected: expected.len(),
        actual: actual.len(),
        differing: Vec::new(),
    };
    Difference { text, events, change, is_time: false }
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
        let mut events = SuspectedEvents::default();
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
        differences.push(Difference { text, events, change, is_time: false });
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
