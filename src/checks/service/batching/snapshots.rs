//! Recognises an outbox or a topic with a versioned snapshot for each key of a batch, and reduces
//! it to the last snapshot of each key. Both need only equality, so they work on digests.

use std::collections::{BTreeMap, BTreeSet};

use super::{MESSAGE_KEY, Versions, remove_columns};
use crate::checks::service::diff::constant_columns;
use crate::checks::service::mask::ColumnMask;
use crate::checks::service::rows;
use crate::evidence::event::table::{Row, Table, TableKind};

pub(super) struct Snapshots {
    pub(super) key: String,
    pub(super) version_columns: BTreeSet<String>,
}

type RowsByKey<'a> = BTreeMap<&'a String, Vec<&'a Row>>;

/// Orders the rows of each database table by an integer primary key, or else by its first time
/// column. That is impossible once they are concealed.
pub(crate) fn sort_by_insertion(tables: &mut [Table]) {
    for table in tables.iter_mut().filter(|table| table.kind == TableKind::Database) {
        let Table { rows: Some(rows), primary_key, columns, clocks, .. } = table else { continue };
        let clock = columns.iter().find(|column| clocks.contains(column));
        rows.sort_by_cached_key(|row| {
            let key = primary_key.iter().filter_map(|column| row.values.get(column));
            let numbers = Vec::from_iter(key.filter_map(|value| value.parse::<i64>().ok()));
            (numbers, clock.and_then(|column| row.values.get(column)).cloned())
        });
    }
}

pub(super) fn find(versions: &Versions<'_>) -> Option<Snapshots> {
    let [actual, first, _] = &versions.readable;
    // The rows of a table that is not published, such as a ledger, are effects themselves.
    let is_published = versions.burst.tables.iter().any(|table| {
        table.kind == TableKind::Output && table.writes > 0 && versions.spec.judges(table)
    });
    if !is_published || rows(actual).len() >= rows(first).len() {
        return None;
    }
    let keys = rows(first).first()?.values.keys().filter(|column| match first.kind {
        TableKind::Database => true,
        TableKind::Output => column.as_str() == MESSAGE_KEY,
        TableKind::Http | TableKind::Dlq | TableKind::Probe => false,
    });
    let candidates = keys.filter_map(|key| with_key(versions, key));
    candidates.max_by_key(|snapshots| rows_by_key(first, &snapshots.key).len())
}

fn with_key(versions: &Versions<'_>, key: &str) -> Option<Snapshots> {
    let [actual, first, second] = versions.readable.each_ref().map(|table| rows_by_key(table, key));
    if !actual.keys().eq(first.keys()) || !second.keys().eq(first.keys()) {
        return None;
    }
    let columns = rows(&versions.readable[1]).first()?.values.keys();
    let changing =
        columns.filter(|column| first.values().any(|group| count_values(group, column) > 1));
    let (version_columns, state_columns): (BTreeSet<String>, BTreeSet<String>) =
        changing.cloned().partition(|column| {
            numbers_rows(column, &first, &actual) && numbers_rows(column, &first, &second)
        });
    let mut latest = versions.readable.clone();
    keep_latest(&mut latest, key);
    latest.iter_mut().for_each(|table| remove_columns(table, &version_columns));
    // Only a value that changes shows that the last snapshot includes the later events.
    let mask = ColumnMask::of(&latest[1], &latest[2], &versions.spec.ignore);
    let has_state = state_columns.iter().any(|column| !mask.covers(column));
    let is_match = !version_columns.is_empty() && has_state && versions.has_same_rows(&latest);
    is_match.then(|| Snapshots { key: key.to_owned(), version_columns })
}

fn rows_by_key<'a>(table: &'a Table, key: &str) -> RowsByKey<'a> {
    let mut groups = RowsByKey::new();
    for row in rows(table) {
        if let Some(value) = row.values.get(key) {
            groups.entry(value).or_default().push(row);
        }
    }
    groups
}

fn count_values(group: &[&Row], column: &str) -> usize {
    BTreeSet::from_iter(group.iter().filter_map(|row| row.values.get(column))).len()
}

/// Whether a column depends only on a row's position within its key. Both runs have the same keys.
fn numbers_rows(column: &str, serial: &RowsByKey<'_>, other: &RowsByKey<'_>) -> bool {
    serial.values().zip(other.values()).all(|(expected, actual)| {
        let mut pairs = expected.iter().zip(actual);
        count_values(expected, column) == expected.len()
            && pairs.all(|(left, right)| left.values.get(column) == right.values.get(column))
    })
}

/// Takes a table of a run, and then its versions in both references. The last row of a key inherits
/// an unusual status from the earlier ones, because a pending row can still be published after it.
pub(super) fn keep_latest(versions: &mut [Table; 3], key: &str) {
    let constants = constant_columns(versions);
    for table in versions.iter_mut().filter(|table| table.rows.is_some()) {
        let without_key = rows(table).iter().filter(|row| !row.values.contains_key(key));
        let mut kept = Vec::from_iter(without_key.cloned());
        for group in rows_by_key(table, key).into_values() {
            let Some(mut latest) = group.last().copied().cloned() else { continue };
            latest.owners = group.iter().flat_map(|row| &row.owners).cloned().collect();
            for (column, value) in group.iter().flat_map(|row| &row.values) {
                if constants.get(column).is_some_and(|usual| usual.as_ref() != Some(value)) {
                    latest.values.insert(column.clone(), value.clone());
                }
            }
            kept.push(latest);
        }
        table.rows = Some(kept);
        table.primary_key = vec![key.to_owned()];
    }
}
