//! Leaves out the columns of a table whose values cannot be compared, and groups its rows by the
//! rest.

use std::collections::{BTreeMap, BTreeSet};

use super::metadata::is_delivery_metadata;
use super::rows;
use crate::evidence::event::table::{EVENT_COLUMN, Row, Table, TableKind, is_within};

/// Stands for an ignored value that must still be present.
pub(super) const ANY: &str = "(any value)";

/// A row's values by column, after masking.
pub(super) type MaskedRow<'a> = BTreeMap<&'a str, &'a str>;
/// A table's rows, grouped by their masked values.
pub(super) type RowGroups<'a> = BTreeMap<MaskedRow<'a>, Vec<&'a Row>>;
/// The values that match a row with its counterpart in the other fault-free run.
type RowId<'a> = Vec<&'a String>;

/// The columns of a table whose values are not compared.
pub(super) struct ColumnMask {
    kind: TableKind,
    /// Whether each must still be set in the same rows.
    columns: BTreeMap<String, bool>,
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
    pub(super) fn of(first: &Table, second: &Table, ignore: &[String]) -> Self {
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

    pub(super) fn add(&mut self, column: &str, must_be_set: bool) {
        *self.columns.entry(column.to_owned()).or_insert(true) &= must_be_set;
    }

    pub(super) fn columns(&self) -> impl Iterator<Item = &String> {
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
}
