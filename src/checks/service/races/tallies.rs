//! Counts the values of a column in which the order of the events decides only who gets which.
//! With ten items in stock, every order has ten reservations. Such a column shows that events share
//! data which no statement names, such as a stock in memory.

use std::collections::{BTreeMap, BTreeSet};

use super::final_state;
use crate::checks::service::mask::ColumnMask;
use crate::checks::service::{rows, version_in};
use crate::evidence::History;
use crate::evidence::event::table::Table;

/// How many events have each value. Copies of a message count once.
pub(super) fn tally<'a>(table: &'a Table, column: &str) -> BTreeMap<&'a String, usize> {
    let cells = rows(table).iter().filter_map(|row| Some((&row.events, row.values.get(column)?)));
    let mut counts = BTreeMap::new();
    for (_, value) in BTreeSet::from_iter(cells) {
        *counts.entry(value).or_default() += 1;
    }
    counts
}

/// The columns that differ between the serial runs but keep their tally, each with the label of
/// its table. A column without a repeated value, such as an offset, is a position and not a result.
pub(super) fn redistributed(references: [&History; 2]) -> BTreeSet<(String, String)> {
    let mut columns = BTreeSet::new();
    for first in final_state(references[0]) {
        let second = version_in(references[1], first);
        for column in ColumnMask::of(first, &second, &[]).varying_columns() {
            let counts = tally(first, column);
            let is_category = counts.len() > 1 && counts.values().any(|count| *count > 1);
            if is_category && counts == tally(&second, column) {
                columns.insert((first.label(), column.to_owned()));
            }
        }
    }
    columns
}
