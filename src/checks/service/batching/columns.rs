//! Tells the values that describe a batch from those that an event wrote. A burst discloses all
//! integers that differ and the first of the other values, so some remain digests.

use std::collections::{BTreeMap, BTreeSet};

use super::{Dependence, Versions};
use crate::checks::service::changes::RowChange;
use crate::checks::service::mask::ColumnMask;
use crate::checks::service::rows;
use crate::evidence::event::table::{REFERENCED_EVENT_SUFFIX, TableKind};
use crate::evidence::secrets::{digests_in, is_generated};
use crate::names::event_id::ordinal_of;

/// One value that a burst has changed.
struct Change<'a> {
    /// The primary key of its row, or else the events in that row.
    key: &'a str,
    expected: &'a str,
    actual: &'a str,
    /// The events that wrote its row in the serial run.
    owners: &'a BTreeSet<String>,
}

/// The columns of which every changed value is explained by batching or by the order across keys.
pub(super) fn find(versions: &Versions<'_>, has_batch_table: bool) -> Option<Dependence> {
    let [actual, first, _] = &versions.readable;
    // An extra write may be an event that was applied twice.
    let has_extra_writes = actual.writes > first.writes;
    if versions.is_same || has_extra_writes || first.kind == TableKind::Dlq {
        return None;
    }
    let differences = versions.differences(&versions.readable)?;
    let mut changes_by_column: BTreeMap<&String, Vec<Change<'_>>> = BTreeMap::new();
    for difference in &differences {
        if let RowChange::Value { key, column, expected, actual, owners, .. } = &difference.change {
            let change = Change { key, expected, actual, owners };
            changes_by_column.entry(column).or_default().push(change);
        }
    }
    changes_by_column.retain(|column, changes| {
        changes.retain(|change| is_readable(change.expected) && is_readable(change.actual));
        let is_label = |change: &Change<'_>| {
            let may_name_event = has_batch_table || !column.ends_with(REFERENCED_EVENT_SUFFIX);
            is_batch_label(versions, column, change) || may_name_event && names_earlier(change)
        };
        let is_explained = |change: &Change<'_>| match change.owners.len() {
            0 => ordinal_of(change.key).is_some() && is_label(change),
            1 => is_label(change),
            _ => follows_order(versions, change),
        };
        !changes.is_empty() && changes.iter().all(is_explained)
    });
    let columns = BTreeSet::from_iter(changes_by_column.into_keys().cloned());
    (!columns.is_empty()).then_some(Dependence::Columns(columns))
}

/// Whether the rows have no value that is an event's own.
pub(super) fn describe_only_batches(versions: &Versions<'_>) -> bool {
    let [_, first, second] = &versions.readable;
    let mask = ColumnMask::of(first, second, &versions.spec.ignore);
    let groups = mask.group(first);
    let columns: BTreeSet<&str> = groups.keys().flat_map(|row| row.keys().copied()).collect();
    let describes_batch = |column: &&str| {
        let values = BTreeSet::from_iter(groups.keys().map(|row| row.get(column).copied()));
        let mut readable = values.iter().flatten().filter(|value| is_readable(value)).peekable();
        values.len() == 1
            || readable.peek().is_some() && readable.all(|value| is_position(versions, value))
    };
    first.kind != TableKind::Http
        && rows(first).iter().all(|row| row.events.is_empty())
        && columns.iter().all(describes_batch)
}

fn is_readable(value: &str) -> bool {
    digests_in(value).next().is_none()
}

/// The value, or one with the same numbers if it is a label. The numbers of a label mean nothing.
fn with_own_numbers<'a>(versions: &'a Versions<'_>, value: &'a str) -> &'a str {
    match versions.table.shape_of(value) {
        Some(shape) => shape.numbered.as_deref().unwrap_or_default(),
        None => value,
    }
}

/// Whether each number in a value can count events: a size, an offset or the number of a batch.
fn is_position(versions: &Versions<'_>, value: &str) -> bool {
    let events = versions.burst.event_count;
    let value = with_own_numbers(versions, value);
    let is_fraction = value.contains('.') && value.parse::<f64>().is_ok();
    let mut numbers = value.split(|c: char| !c.is_ascii_digit()).filter(|part| !part.is_empty());
    value.contains(|c: char| c.is_ascii_digit())
        && !is_generated(value)
        && !is_fraction
        && numbers.all(|number| number.parse().is_ok_and(|number: usize| number <= events))
}

/// In a serial run, the size of a batch is always the same, and its number or offset never is.
fn is_batch_label(versions: &Versions<'_>, column: &String, change: &Change<'_>) -> bool {
    let values = [change.expected, change.actual];
    let [expected, actual] = values.map(|value| with_own_numbers(versions, value));
    let without_digits = |value: &str| value.replace(|c: char| c.is_ascii_digit(), "");
    if !values.iter().all(|value| is_position(versions, value))
        || without_digits(expected) != without_digits(actual)
    {
        return false;
    }
    let mut labels: BTreeMap<&String, &BTreeSet<String>> = BTreeMap::new();
    let mut are_distinct = true;
    for row in rows(&versions.readable[1]).iter().filter(|row| !row.owners.is_empty()) {
        if let Some(value) = row.values.get(column) {
            are_distinct &= *labels.entry(value).or_insert(&row.owners) == &row.owners;
        }
    }
    let has_grown = (actual.len(), actual) > (expected.len(), expected);
    are_distinct || labels.len() == 1 && has_grown
}

/// A batch can be named after its first event. A reused buffer has the id of a later one.
fn names_earlier(change: &Change<'_>) -> bool {
    let ordinals = ordinal_of(change.actual).zip(ordinal_of(change.expected));
    ordinals.is_some_and(|(actual, expected)| actual < expected)
}

/// Whether a row of several events can have this value if another of them comes last. A sum cannot.
fn follows_order(versions: &Versions<'_>, change: &Change<'_>) -> bool {
    let writers = || versions.burst.owners.iter().filter(|one| change.owners.contains(&one.event));
    let is_shared = BTreeSet::from_iter(writers().map(|writer| &writer.key)).len() > 1;
    if !is_shared && versions.burst.keeps_key_order {
        return false;
    }
    let is_amount =
        |value: &str| writers().any(|one| one.amount.is_some_and(|n| value.parse() == Ok(n)));
    change.actual.parse::<f64>().is_err() || is_amount(change.actual) && is_amount(change.expected)
}
