//! Compares the columns that differ between fault-free runs only because they hold times.

use super::diff::{Difference, Mask, identity, writers};
use super::times::{Period, SLACK_MS, TimedValue, Tolerance};
use crate::evidence::event::table::{Row, Table};

/// A table, and when the unit that wrote it ran.
#[derive(Clone, Copy)]
pub(super) struct Snapshot<'a> {
    pub(super) table: &'a Table,
    pub(super) period: Period,
}

/// The varying columns whose times agree between the two references.
pub(super) fn comparable<'a>(mask: &'a Mask, [first, second]: [Snapshot<'_>; 2]) -> Vec<&'a str> {
    let is_comparable = |column: &&str| {
        let rows = first.table.rows.iter().flatten();
        let mut values = rows.filter_map(|row| row.values.get(*column));
        values.any(|value| TimedValue::parse(value, first.period).has_time())
            && moved(mask, column, [second, first], 0).is_empty()
    };
    mask.varying_columns().filter(is_comparable).collect()
}

pub(super) fn differences(
    mask: &Mask,
    column: &str,
    snapshots: [Snapshot<'_>; 2],
) -> Vec<Difference> {
    moved(mask, column, snapshots, SLACK_MS)
}

fn moved(
    mask: &Mask,
    column: &str,
    [run, reference]: [Snapshot<'_>; 2],
    slack_ms: i64,
) -> Vec<Difference> {
    let tolerance = Tolerance { run: run.period, reference: reference.period, slack_ms };
    let expected_groups = mask.group(reference.table);
    let mut differences = Vec::new();
    for (values, rows) in mask.group(run.table) {
        // A missing or extra row is a difference already.
        let expected_rows = expected_groups.get(&values).filter(|other| other.len() == rows.len());
        let Some(expected_rows) = expected_rows else { continue };
        // Rows that are otherwise equal are paired in order of time.
        let found = sorted(&rows, column, run.period);
        let expected = sorted(expected_rows, column, reference.period);
        let mut pairs = found.iter().zip(&expected);
        let Some((found, expected)) = pairs.find(|(a, b)| !tolerance.allows(a, b)) else {
            continue;
        };
        let key = identity(run.table, &values, rows[0]).unwrap_or_else(|| String::from("a row"));
        let text = format!(
            "{}.{column} for {key} is {}, expected about {}{}",
            run.table.label(),
            found.value,
            expected.value,
            writers(&rows)
        );
        differences.push(Difference { text, events: Default::default() });
    }
    differences
}

fn sorted<'a>(rows: &[&'a Row], column: &str, period: Period) -> Vec<TimedValue<'a>> {
    let values = rows.iter().filter_map(|row| row.values.get(column));
    let mut values: Vec<_> = values.map(|value| TimedValue::parse(value, period)).collect();
    values.sort();
    values
}
