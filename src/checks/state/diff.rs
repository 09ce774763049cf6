//! Compares one table with its fault-free versions, as multisets of rows.

use std::collections::{BTreeMap, BTreeSet};

use super::Attribution;
use crate::checks::counted;
use crate::evidence::History;
use crate::evidence::event::table::{Row, Table, TableKind, is_within};

/// Stands for an ignored value that must still be present.
const ANY: &str = "(any value)";

pub(super) type Values<'a> = BTreeMap<&'a str, &'a str>;

#[derive(Debug)]
pub(super) struct Difference {
    pub text: String,
    pub events: Attribution,
}

/// The columns whose values are not compared, and whether each must still be set in the same rows.
pub(super) struct Mask(BTreeMap<String, bool>);

fn rows(table: &Table) -> &[Row] {
    table.rows.as_deref().unwrap_or_default()
}

type RowName<'a> = Vec<&'a String>;

/// Names each row of both tables by its primary key and events, as far as those are stable.
fn row_names<'a>(tables: [&'a Table; 2]) -> [Vec<RowName<'a>>; 2] {
    let named = |(by_key, by_events): (bool, bool)| {
        tables.map(|table| {
            let name = |row: &'a Row| {
                let key = table.primary_key.iter().filter(|_| by_key);
                let events = row.events.iter().filter(|_| by_events);
                key.filter_map(|column| row.values.get(column)).chain(events).collect()
            };
            rows(table).iter().map(name).collect::<Vec<RowName<'a>>>()
        })
    };
    let mut ways = [(true, true), (false, true), (true, false)].into_iter().map(named);
    let stable = ways.find(|[a, b]| BTreeSet::from_iter(a) == BTreeSet::from_iter(b));
    stable.unwrap_or_else(|| named((false, false)))
}

/// The values of each column, with the names of their rows.
fn by_column<'a>(
    table: &'a Table,
    names: &'a [RowName<'a>],
) -> BTreeMap<&'a String, Vec<(&'a RowName<'a>, &'a String)>> {
    let mut columns: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (row, name) in rows(table).iter().zip(names) {
        for (column, value) in &row.values {
            columns.entry(column).or_default().push((name, value));
        }
    }
    columns.values_mut().for_each(|values| values.sort_unstable());
    columns
}

impl Mask {
    /// Sequences start at different values in the two fault-free runs, so generated keys and all
    /// references to them are among the columns that differ.
    pub fn of(first: &Table, second: &Table, ignore: &[String]) -> Self {
        let mut mask = BTreeMap::new();
        if first.kind != TableKind::Database {
            return Self(mask);
        }
        let names = row_names([first, second]);
        let (a, b) = (by_column(first, &names[0]), by_column(second, &names[1]));
        for column in a.keys().chain(b.keys()).copied().chain(&first.clocks) {
            match (a.get(column), b.get(column)) {
                (Some(a), Some(b)) if a == b && !first.clocks.contains(column) => {}
                (Some(a), Some(b)) => {
                    let is_set = a.iter().map(|own| own.0).eq(b.iter().map(|own| own.0));
                    mask.insert(column.clone(), is_set);
                }
                // A JSON document whose field names vary is ignored as a whole.
                _ => {
                    let whole = first.columns.iter().find(|own| is_within(column, own));
                    mask.insert(whole.unwrap_or(column).clone(), false);
                }
            }
        }
        mask.extend(ignore.iter().filter_map(|name| Some((first.select(name)?, false))));
        Self(mask)
    }

    pub fn columns(&self) -> impl Iterator<Item = &String> {
        self.0.keys()
    }

    /// The masked columns that are set in the same rows in every run.
    pub(super) fn varying_columns(&self) -> impl Iterator<Item = &str> {
        let is_ignored = |column: &str| {
            self.0.iter().any(|(masked, is_set)| !is_set && is_within(column, masked))
        };
        self.0.keys().map(String::as_str).filter(move |column| !is_ignored(column))
    }

    pub(super) fn group<'a>(&self, table: &'a Table) -> BTreeMap<Values<'a>, Vec<&'a Row>> {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for row in rows(table) {
            let values = row.values.iter().filter_map(|(column, value)| {
                let masks = self.0.iter().filter(|(own, _)| is_within(column, own));
                match masks.map(|(_, is_set)| *is_set).min() {
                    None => Some((column.as_str(), value.as_str())),
                    Some(is_set) => is_set.then_some((column.as_str(), ANY)),
                }
            });
            groups.entry(values.collect()).or_default().push(row);
        }
        groups
    }

    /// The differences from the fault-free state, or why there is no such state.
    pub fn differences(
        &self,
        own: &Table,
        [first, second]: [&Table; 2],
        history: &History,
    ) -> Result<Vec<Difference>, String> {
        let label = first.label();
        if [own, first, second].iter().any(|table| table.rows.is_none()) {
            return Err(format!("{label} is too large to compare"));
        }
        let (found, mut expected, again) = (self.group(own), self.group(first), self.group(second));
        // Topics are at-least-once: further copies of a message are no difference.
        let is_topic = first.kind != TableKind::Database;
        let pairs = || expected.values().zip(again.values());
        if !expected.keys().eq(again.keys())
            || !is_topic && pairs().any(|(a, b)| a.len() != b.len())
        {
            return Err(format!("{label} differs between two fault-free runs"));
        }
        expected.values_mut().zip(again.values()).for_each(|(a, b)| a.truncate(b.len()));
        let mut extra: BTreeMap<_, _> =
            found.iter().filter(|(v, _)| !expected.contains_key(v)).collect();
        let mut by_identity: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (&values, &rows) in extra.iter().rev() {
            if let Some(key) = identity(first, values, rows[0]) {
                by_identity.entry((key, rows.len())).or_default().push((values, rows));
            }
        }
        let mut differences = Vec::new();
        for (values, wanted) in &expected {
            let there = found.get(values).map_or(&[][..], Vec::as_slice);
            if there.len() == wanted.len() || is_topic && there.len() > wanted.len() {
                continue;
            }
            let key = identity(first, values, wanted[0]).filter(|_| there.is_empty() && !is_topic);
            let same = key.clone().and_then(|key| by_identity.get_mut(&(key, wanted.len()))?.pop());
            match (same, &key) {
                (Some((now, rows)), Some(key)) => {
                    extra.remove(now);
                    differences.extend(changed(&label, key, [now, values], rows, history));
                }
                _ => differences.push(miscounted(first, values, there, wanted)),
            }
        }
        let extra = extra.into_iter().filter(|_| first.kind != TableKind::Dlq);
        differences.extend(extra.map(|(values, rows)| miscounted(first, values, rows, &[])));
        Ok(differences)
    }
}

/// What identifies a row in every run: its primary key, or else its events.
pub(super) fn identity(table: &Table, values: &Values<'_>, row: &Row) -> Option<String> {
    let key = table.primary_key.iter().map(|column| values.get(column.as_str()).copied());
    let key: Option<Vec<&str>> = key.map(|value| value.filter(|value| *value != ANY)).collect();
    let key = key.filter(|key| !key.is_empty());
    let key = key.unwrap_or_else(|| row.events.iter().map(String::as_str).collect());
    (!key.is_empty()).then(|| key.join(", "))
}

pub(super) fn writers(rows: &[&Row]) -> String {
    let writers: BTreeSet<&str> = rows.iter().filter_map(|row| row.writer.as_deref()).collect();
    match writers.into_iter().take(3).collect::<Vec<_>>().as_slice() {
        [] => String::new(),
        writers => format!(" (last written by {})", writers.join(" and ")),
    }
}

fn miscounted(table: &Table, values: &Values<'_>, there: &[&Row], wanted: &[&Row]) -> Difference {
    let shown = values.iter().filter(|(_, value)| **value != ANY);
    let shown: Vec<String> = shown.map(|(column, value)| format!("{column}={value}")).collect();
    let noun = if table.kind == TableKind::Database { "row" } else { "message" };
    let text = format!(
        "{} has {} with {{{}}}, expected {}{}",
        table.label(),
        counted(there.len() as u64, noun),
        shown.join(", "),
        wanted.len(),
        writers(there)
    );
    let mut events = Attribution::default();
    let side = if there.len() < wanted.len() { &mut events.lost } else { &mut events.doubled };
    side.extend(wanted.iter().flat_map(|row| row.events.iter().cloned()));
    Difference { text, events }
}

/// One difference per changed column. Amounts are distinct, so one identifies its event.
fn changed(
    label: &str,
    key: &str,
    [now, expected]: [&Values<'_>; 2],
    rows: &[&Row],
    history: &History,
) -> Vec<Difference> {
    let columns: BTreeSet<&str> = now.keys().chain(expected.keys()).copied().collect();
    let columns = columns.into_iter().filter(|column| now.get(column) != expected.get(column));
    let difference = |column| {
        let [now, expected] = [now, expected].map(|row| row.get(column).copied().unwrap_or("NULL"));
        let text = format!("{label}.{column} for {key} is {now}, expected {expected}");
        let mut events = Attribution::default();
        let amount = now.parse().ok().zip(expected.parse().ok()).map(|(a, b)| i64::abs_diff(a, b));
        let by_amount = history.cached(events_by_amount);
        let event = amount.and_then(|amount| by_amount.get(&amount));
        events.changed.extend(event.cloned());
        let cause = event.map(|event| format!(", off by the amount of {event}"));
        Difference { text: text + &cause.unwrap_or_default() + &writers(rows), events }
    };
    columns.map(difference).collect()
}

/// The first event with each absolute amount.
fn events_by_amount(history: &History) -> BTreeMap<u64, String> {
    let mut events = BTreeMap::new();
    for planned in history.planned() {
        if let Some(amount) = planned.amount {
            events.entry(amount.unsigned_abs()).or_insert_with(|| planned.event.clone());
        }
    }
    events
}

/// Whether another order alone explains the differences: the same number of rows, changed the same
/// number of times.
pub(super) fn is_reordering(own: &Table, reference: &Table, found: &[Difference]) -> bool {
    !found.is_empty()
        && own.kind == TableKind::Database
        && (own.writes, rows(own).len()) == (reference.writes, rows(reference).len())
        && found.iter().all(|difference| difference.events.doubled.is_empty())
}
