//! Finds the columns that count the writes of their row, as a version does. A count of events that
//! wrongly grows by one for each batch looks the same.

use std::collections::BTreeSet;

use super::Versions;
use crate::checks::service::changes::RowChange;
use crate::checks::service::diff::Difference;
use crate::checks::service::mask::ColumnMask;
use crate::checks::service::rows;

/// The columns that are lower in the burst by exactly the number of writes that it saved.
pub(super) fn find(versions: &Versions<'_>) -> BTreeSet<String> {
    let [actual, first, second] = &versions.readable;
    let saved_writes = first.writes.saturating_sub(actual.writes);
    if versions.is_same || saved_writes == 0 {
        return BTreeSet::new();
    }
    let mask = ColumnMask::of(first, second, &versions.spec.ignore);
    let differences = versions.differences(&versions.readable).unwrap_or_default();
    let mut columns = BTreeSet::from_iter(rows(first).iter().flat_map(|row| row.values.keys()));
    columns.retain(|column| !mask.covers(column) && !first.primary_key.contains(column));
    let (counts, others): (BTreeSet<String>, BTreeSet<String>) = columns
        .into_iter()
        .cloned()
        .partition(|column| shortfall(&differences, column) == Some(saved_writes));
    // A version is the version of some other value. A lone count is the effect itself.
    if others.is_empty() { BTreeSet::new() } else { counts }
}

/// The sum over all rows. `None` unless each changed value is a lower integer.
fn shortfall(differences: &[Difference], name: &str) -> Option<u64> {
    let mut total: u64 = 0;
    for difference in differences {
        if let RowChange::Value { column, expected, actual, .. } = &difference.change
            && column == name
        {
            let missing = expected.parse::<u64>().ok()?.checked_sub(actual.parse().ok()?)?;
            total = total.checked_add(missing)?;
        }
    }
    Some(total)
}
