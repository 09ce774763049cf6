//! Tells work that a service may still do from work that it has lost. A job that a crashed process
//! had leased stays in its table until the lease expires.

use std::collections::BTreeSet;

use super::diff::{Difference, Mask};
use super::times::{Period, TimedValue};
use super::{StateSpec, tables};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::{Row, Table};
use crate::names::settings::SettingNames;

/// What a run's tables show of the work that is missing from them.
#[derive(Debug, Default)]
pub(crate) struct Shortfall {
    /// Every event is still in some table.
    pub(crate) holds_events: bool,
    /// A table with a row that names an event, is not in its final state, and has a time that
    /// could be a lease.
    pub(crate) leasing_table: Option<String>,
}

fn rows(table: &Table) -> impl Iterator<Item = &Row> {
    table.rows.iter().flatten()
}

fn events<'a>(tables: impl Iterator<Item = &'a Table>) -> BTreeSet<&'a String> {
    tables.flat_map(rows).flat_map(|row| &row.events).collect()
}

impl StateSpec {
    /// Whether a judged table has had fewer writes than in every fault-free run.
    pub(crate) fn lacks_writes(&self, found: &[Table], references: &[&History]) -> bool {
        let lacks_writes = |reference: &&History| {
            tables(reference).filter(|table| self.decides(table)).any(|expected| {
                let table = found.iter().find(|table| table.label() == expected.label());
                table.map_or(0, |table| table.writes) < expected.writes
            })
        };
        !references.is_empty() && references.iter().all(lacks_writes)
    }

    /// None unless a judged table differs from the fault-free runs and writes are missing.
    pub(crate) fn shortfall(
        &self,
        found: &[Table],
        references: [&History; 2],
    ) -> Option<Shortfall> {
        if !self.lacks_writes(found, &references) {
            return None;
        }
        let period = Period::of(references[0]);
        let has_time = |row: &Row| {
            let is_time = |value: &String| {
                period.is_some_and(|period| TimedValue::parse(value, period).has_time())
            };
            row.values.values().any(is_time)
        };
        let mut differs = false;
        let mut shortfall = Shortfall::default();
        for table in found.iter().filter(|table| !self.ignores(table)) {
            let version = |history| tables(history).find(|other| other.label() == table.label());
            let [Some(first), Some(second)] = references.map(version) else { continue };
            let mask = Mask::of(first, second, &self.ignore);
            let differences = mask.differences(table, [first, second], references[0]);
            differs |= self.decides(table) && differences.is_ok_and(|found| !found.is_empty());
            let mut unexpected = mask.group(table);
            let expected = mask.group(first);
            unexpected.retain(|values, _| !expected.contains_key(values));
            if unexpected.values().flatten().any(|row| !row.events.is_empty() && has_time(row)) {
                shortfall.leasing_table = Some(table.label());
            }
        }
        let held = events(found.iter());
        shortfall.holds_events =
            !held.is_empty() && held.is_superset(&events(tables(references[0])));
        // An event that is in no table is lost, whatever becomes of the others.
        shortfall.leasing_table.take_if(|_| !shortfall.holds_events);
        differs.then_some(shortfall)
    }

    /// A note for a run that differs although its service was still polling. An error if a pending
    /// job could explain the differences.
    pub(super) fn lease_advice(
        &self,
        history: &History,
        references: [&History; 2],
        differences: &[Difference],
        names: SettingNames,
    ) -> Result<Option<String>, String> {
        let quiet_s = history.events().find_map(|event| match event {
            Event::StillPolling { quiet_s } => Some(*quiet_s),
            _ => None,
        });
        let (Some(quiet_s), Some(first)) = (quiet_s, differences.first()) else { return Ok(None) };
        let advice = format!(
            "the service still polled its database after {quiet_s} s without a write; if its \
             leases last longer, raise {}",
            names.settle
        );
        let found: Vec<Table> = tables(history).cloned().collect();
        let has_duplicate = differences.iter().any(|found| !found.events.doubled.is_empty());
        match self.shortfall(&found, references).and_then(|shortfall| shortfall.leasing_table) {
            Some(table) if !has_duplicate => {
                Err(format!("{}, but a job may be pending in {table}: {advice}", first.text))
            }
            _ => Ok(Some(format!("; {advice}"))),
        }
    }
}
