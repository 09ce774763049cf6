//! Compares the columns that differ between fault-free runs only because they hold times.

use super::changes::RowChange;
use super::diff::{Difference, identity, owners_of, writers_suffix};
use super::mask::ColumnMask;
use super::rows;
use super::times::{RunPeriod, TimedValue, Tolerance};
use crate::evidence::event::table::{Row, Table};

/// A table, and when the unit that wrote it ran.
#[derive(Clone, Copy)]
pub(super) struct Snapshot<'a> {
    pub(super) table: &'a Table,
    pub(super) period: RunPeriod,
}

/// The varying columns whose times agree between the two references.
pub(super) fn comparable<'a>(
    mask: &'a ColumnMask,
    [first, second]: [Snapshot<'_>; 2],
) -> Vec<&'a str> {
    let is_comparable = |column: &&str| {
        let mut values = rows(first.table).iter().filter_map(|row| row.values.get(*column));
        values.any(|value| TimedValue::parse(value, first.period).has_time())
            && shifted_times(mask, column, [second, first], 0).is_empty()
    };
    mask.varying_columns().filter(is_comparable).collect()
}

/// The times in a column that are further from the reference than the tolerance allows.
pub(super) fn shifted_times(
    mask: &ColumnMask,
    column: &str,
    [run, reference]: [Snapshot<'_>; 2],
    slack_ms: i64,
) -> Vec<Difference> {
    let tolerance = Tolerance { run: run.period, reference: reference.period, slack_ms };
    let expected_groups = mask.group(reference.table);
    let is_topic = reference.table.kind.is_topic();
    let mut differences = Vec::new();
    for (values, actual_rows) in mask.group(run.table) {
        // A missing or extra row is a difference already.
        let expected_rows = expected_groups.get(&values);
        let expected_rows =
            expected_rows.filter(|group| is_topic || group.len() == actual_rows.len());
        let Some(expected_rows) = expected_rows else { continue };
        let actual_times = sorted_times(&actual_rows, column, run.period);
        let expected_times = sorted_times(expected_rows, column, reference.period);
        let mismatch = if is_topic {
            // Each message can be a copy of any expected one.
            let unmatched = actual_times.iter().find(|actual| {
                !expected_times.iter().any(|expected| tolerance.allows(actual, expected))
            });
            unmatched.zip(expected_times.first())
        } else {
            // Rows that are otherwise equal are paired in order of time.
            let mut pairs = actual_times.iter().zip(&expected_times);
            pairs.find(|(actual, expected)| !tolerance.allows(actual, expected))
        };
        let Some((actual, expected)) = mismatch else { continue };
        let key = identity(run.table, &values, actual_rows[0]);
        let key = key.unwrap_or_else(|| String::from("a row"));
        let text = format!(
            "{}.{column} for {key} is {}, expected about {}{}",
            run.table.label(),
            actual.value,
            expected.value,
            writers_suffix(&actual_rows)
        );
        let change = RowChange::Value {
            key,
            column: column.to_owned(),
            expected: format!("about {}", expected.value),
            actual: actual.value.to_owned(),
            off_by_event: None,
            owners: owners_of(expected_rows),
        };
        differences.push(Difference { text, events: Default::default(), change, is_time: true });
    }
    differences
}

fn sorted_times<'a>(group: &[&'a Row], column: &str, period: RunPeriod) -> Vec<TimedValue<'a>> {
    let values = group.iter().filter_map(|row| row.values.get(column));
    let mut times: Vec<_> = values.map(|value| TimedValue::parse(value, period)).collect();
    times.sort();
    times
}
