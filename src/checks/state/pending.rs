//! Distinguishes work that a service may still do from work that it has lost. A job that a crashed
//! process had leased stays in its table until the lease expires.

use std::collections::BTreeSet;

use super::diff::{ColumnMask, Difference, rows};
use super::times::{RunPeriod, TimedValue};
use super::{StateSpec, recorded_tables, seeded};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::{Row, Table, TableKind};
use crate::names::setting_names::SettingNames;

/// The evidence in a run's tables about the work that is missing from them.
#[derive(Debug, Default)]
pub(crate) struct MissingWork {
    /// Every event is still in some table.
    #[cfg_attr(not(feature = "servers"), allow(dead_code))]
    pub(crate) has_all_events: bool,
    /// The database is as without faults, so it holds no job that is still to be done.
    #[cfg_attr(not(feature = "servers"), allow(dead_code))]
    pub(crate) is_database_final: bool,
    /// A table with a row that names an event, is not in its final state, and has a time that
    /// could be a lease.
    pub(crate) leasing_table: Option<String>,
}

fn events_in<'a>(state: impl Iterator<Item = &'a Table>) -> BTreeSet<&'a String> {
    state.flat_map(rows).flat_map(|row| &row.events).collect()
}

impl StateSpec {
    /// Whether a judged table has had fewer writes than in every fault-free run.
    pub(crate) fn lacks_writes(&self, actual: &[Table], references: &[&History]) -> bool {
        let wrote_more = |reference: &&History| {
            recorded_tables(reference).filter(|table| self.judges(table)).any(|expected| {
                let table = actual.iter().find(|table| table.label() == expected.label());
                table.map_or(0, |table| table.writes) < expected.writes
            })
        };
        !references.is_empty() && references.iter().all(wrote_more)
    }

    /// `None` unless a judged table differs from the fault-free runs and writes are missing.
    pub(crate) fn missing_work(
        &self,
        actual: &[Table],
        references: [&History; 2],
    ) -> Option<MissingWork> {
        if !self.lacks_writes(actual, &references) {
            return None;
        }
        let period = RunPeriod::of(references[0]);
        let has_time = |row: &Row| {
            let is_time = |value: &String| {
                period.is_some_and(|period| TimedValue::parse(value, period).has_time())
            };
            row.values.values().any(is_time)
        };
        let mut differs = false;
        let mut leasing_table = None;

        // An ignored table or column may hold the state of a job.
        let mut is_database_final = self.ignore.is_empty();
        for table in actual.iter().filter(|table| !self.ignores(table)) {
            let version_in =
                |history| recorded_tables(history).find(|version| version.label() == table.label());
            let [Some(first), Some(second)] = references.map(version_in) else {
                is_database_final = false;
                continue;
            };
            let [table, first, second] = &seeded::align([table, first, second].map(Table::clone));
            let mask = ColumnMask::of(first, second, &self.ignore);
            let differences = mask.differences(table, [first, second], references[0]);
            let is_same =
                differences.as_ref().is_ok_and(Vec::is_empty) && table.writes >= first.writes;
            is_database_final &= is_same || table.kind.is_topic() || table.kind == TableKind::Http;
            differs |= self.judges(table) && differences.is_ok_and(|diffs| !diffs.is_empty());
            let mut unexpected = mask.group(table);
            let expected = mask.group(first);
            unexpected.retain(|values, _| !expected.contains_key(values));
            let may_be_lease = |row: &&Row| !row.events.is_empty() && has_time(row);
            if !table.kind.is_topic() && unexpected.values().flatten().any(may_be_lease) {
                leasing_table = Some(table.label());
            }
        }
        let stored = events_in(actual.iter());
        let holds_events =
            !stored.is_empty() && stored.is_superset(&events_in(recorded_tables(references[0])));
        // An event that is in no table is lost, whatever becomes of the others.
        let leasing_table = leasing_table.filter(|_| holds_events);
        differs.then_some(MissingWork {
            has_all_events: holds_events,
            is_database_final,
            leasing_table,
        })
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
        let Some(quiet_s) = quiet_s else { return Ok(None) };
        let Some(first) = differences.first() else { return Ok(None) };
        let advice = format!(
            "the service still polled its database after {quiet_s} s without a write; if its \
             leases last longer, raise {}",
            names.settle
        );
        let actual: Vec<Table> = recorded_tables(history).cloned().collect();
        let has_duplicate = differences.iter().any(|diff| !diff.events.duplicated.is_empty());
        match self.missing_work(&actual, references).and_then(|missing| missing.leasing_table) {
            Some(table) if !has_duplicate => {
                Err(format!("{}, but a job may be pending in {table}: {advice}", first.text))
            }
            _ => Ok(Some(format!("; {advice}"))),
        }
    }
}
