//! Makes the versions of a large table comparable. Each has only its own changes to the seed, so it
//! gets the initial version of every row that only other runs changed. The rows that remain unknown
//! are then the same in all runs.

use std::collections::{BTreeMap, BTreeSet};

use super::changes::RowChange;
use super::diff::Difference;
use super::incomparable::{Incomparable, SeedObstacle};
use crate::checks::format_count;
use crate::evidence::event::table::{REFERENCED_EVENT_SUFFIX, Row, Seed, Table, is_within};

/// The values by which a seeded row is recognised in another run.
type StableValues<'a> = Vec<(&'a String, &'a String)>;

/// Takes a run and its two references. They keep their seeds only if they cannot be compared.
pub(super) fn align(mut versions: [Table; 3]) -> [Table; 3] {
    if let Ok(untouched) = untouched_rows(versions.each_ref()) {
        for (table, rows) in versions.iter_mut().zip(untouched) {
            table.rows.get_or_insert_default().extend(rows);
            table.seed = None;
        }
    }
    versions
}

pub(super) fn has_seed(versions: [&Table; 3]) -> bool {
    versions.iter().any(|table| table.seed.is_some())
}

/// Versions that cannot be aligned can still differ in their number of rows.
pub(super) fn compare_sizes(versions: [&Table; 3]) -> Result<Vec<Difference>, Incomparable> {
    let label = versions[1].label();
    let seeds = versions.iter().filter_map(|table| table.seed.as_ref());
    let initial_sizes: BTreeSet<u64> = seeds.map(|seed| seed.initial_rows).collect();
    if let [Some(actual), Some(expected), Some(second)] = versions.map(final_size)
        && initial_sizes.len() == 1
        && expected == second
        && actual != expected
    {
        let text = format!("{label} has {}, expected {expected}", format_count(actual, "row"));
        let change = RowChange::Count {
            fields: Vec::new(),
            events: BTreeSet::new(),
            expected: expected as usize,
            actual: actual as usize,
            differing: Vec::new(),
        };
        return Ok(vec![Difference { text, events: Default::default(), change, is_time: false }]);
    }
    let obstacle = untouched_rows(versions).err().unwrap_or(SeedObstacle::UnknownChanges);
    Err(Incomparable::Seeded { label, obstacle })
}

fn final_size(table: &Table) -> Option<u64> {
    match &table.seed {
        Some(seed) => Some(seed.final_rows),
        None => table.rows.as_ref().map(|rows| rows.len() as u64),
    }
}

/// For each run, the seeded rows that it still has, and that another run has changed.
fn untouched_rows(versions: [&Table; 3]) -> Result<[Vec<Row>; 3], SeedObstacle> {
    let seeds = versions.map(|table| table.rows.as_ref().and(table.seed.as_deref()));
    let [Some(run), Some(first), Some(second)] = seeds else {
        return Err(SeedObstacle::UnknownChanges);
    };
    // A default such as `now()` gives each seed other values.
    let volatile_columns = differing_columns(first, second);
    let clocks = BTreeSet::from_iter(&versions[1].clocks);
    let own_columns = differing_columns(run, first);
    let are_alike = run.initial_rows == first.initial_rows
        && first.initial_rows == second.initial_rows
        && own_columns.is_subset(&(&volatile_columns | &clocks))
        && (volatile_columns.is_empty() || first.removed.len() == second.removed.len());
    if !are_alike {
        return Err(SeedObstacle::DifferentSeeds);
    }
    let mut volatile_fields = differing_fields([first, second], &volatile_columns);
    volatile_fields.extend(&own_columns & &clocks);
    let untouched = removed_only_by_others([run, first, second], &volatile_fields);
    if may_be_same_row(&untouched[0], &untouched[1], &own_columns) {
        return Err(SeedObstacle::DifferentSeeds);
    }
    Ok(untouched)
}

fn differing_columns<'a>(left: &'a Seed, right: &'a Seed) -> BTreeSet<&'a String> {
    let columns = left.digests.keys().chain(right.digests.keys());
    columns.filter(|column| left.digests.get(*column) != right.digests.get(*column)).collect()
}

fn is_in_any(field: &str, columns: &BTreeSet<&String>) -> bool {
    columns.iter().any(|column| is_within(field, column))
}

/// Narrows columns down to their fields that vary, because the rest of a document identifies it.
fn differing_fields<'a>(seeds: [&'a Seed; 2], columns: &BTreeSet<&String>) -> BTreeSet<&'a String> {
    let mut surplus: BTreeMap<(&String, &String), i64> = BTreeMap::new();
    for (seed, sign) in seeds.into_iter().zip([1, -1]) {
        let values = seed.removed.iter().flat_map(|row| &row.values);
        for value in values.filter(|(field, _)| is_in_any(field, columns)) {
            *surplus.entry(value).or_default() += sign;
        }
    }
    surplus.into_iter().filter(|(_, count)| *count != 0).map(|((field, _), _)| field).collect()
}

/// The event behind a foreign key belongs to another row, which a run may have changed.
fn stable_values<'a>(row: &'a Row, volatile: &BTreeSet<&String>) -> StableValues<'a> {
    let is_stable =
        |field: &str| !field.ends_with(REFERENCED_EVENT_SUFFIX) && !is_in_any(field, volatile);
    row.values.iter().filter(|(field, _)| is_stable(field)).collect()
}

fn removed_only_by_others(seeds: [&Seed; 3], volatile: &BTreeSet<&String>) -> [Vec<Row>; 3] {
    let mut copies_by_values: BTreeMap<StableValues<'_>, [Vec<&Row>; 3]> = BTreeMap::new();
    for (index, seed) in seeds.into_iter().enumerate() {
        for row in &seed.removed {
            copies_by_values.entry(stable_values(row, volatile)).or_default()[index].push(row);
        }
    }
    let mut untouched: [Vec<Row>; 3] = Default::default();
    for copies in copies_by_values.values() {
        // The first reference comes first, because the run's times are compared with its times.
        let mut all_copies = copies[1].clone();
        for others in [&copies[2], &copies[0]] {
            let known = all_copies.len();
            all_copies.extend(others.iter().skip(known));
        }
        for (rows, own) in untouched.iter_mut().zip(copies) {
            rows.extend(all_copies.iter().skip(own.len()).copied().cloned());
        }
    }
    untouched
}

/// The references can agree on a random value by chance. A row with another value in the run would
/// then count as two rows.
fn may_be_same_row(left: &[Row], right: &[Row], volatile: &BTreeSet<&String>) -> bool {
    let left: BTreeMap<_, _> = left.iter().map(|row| (stable_values(row, volatile), row)).collect();
    right.iter().any(|row| {
        let similar = left.get(&stable_values(row, volatile));
        !volatile.is_empty() && similar.is_some_and(|similar| similar.values != row.values)
    })
}
