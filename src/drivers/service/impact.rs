//! Reads from the serial runs where a service changes something. A fault anywhere else has nothing
//! to lose or to repeat.

use std::collections::BTreeSet;

use super::steps::{self, Step};
use crate::checks::state::{footprints, recorded_tables};
use crate::evidence::History;
use crate::evidence::event::footprint::{Footprint, RowCounts, TableFootprint};
use crate::evidence::event::interaction::ObservedInteraction;
use crate::evidence::event::table::{TableKind, events_in};
use crate::names::event_id::{event_id, ordinal_of};
use crate::names::interaction::{Dependency, Operation};

/// What one write or commit did in the serial runs.
#[derive(Debug, Clone, Copy)]
pub(super) struct Impact {
    /// The event by whose id a fault selects the request.
    pub named: u32,
    /// The event that caused the request. It can be a later one that shares the id.
    pub handled: u32,
    pub changes_rows: bool,
}

/// Empty unless the step writes to a database. A publish or a call is an effect in itself.
pub(super) fn of_step(step: &Step, histories: &[History]) -> Vec<Impact> {
    let wanted = &step.interaction;
    let mut requests = Vec::from_iter(histories.iter().take(1).flat_map(steps::interactions));
    requests.retain(|observed| {
        let request = &observed.interaction;
        request.dependency == Dependency::Database
            && request.worker == wanted.worker
            && request.server == wanted.server
            && !request.is_claim()
    });
    let Some(own) = requests.iter().find(|observed| observed.interaction == *wanted) else {
        return Vec::new();
    };
    let footprints = repeatable_footprints(histories);
    let impact_for = |named: u32| {
        let id = event_id(named);
        let at_us = *own.times_by_event.get(&id)?.get(step.nth as usize - 1)?;
        let footprint =
            footprints.iter().find(|one| (one.began_us..=one.ended_us).contains(&at_us))?;
        let mut objects = vec![wanted.object.as_str()];
        if wanted.operation == Operation::Commit {
            objects.extend(committed_objects(&requests, &id, at_us));
        }
        let mut changed = footprint.tables.iter().filter(|table| has_changed(table));
        let changes_rows = changed.any(|table| objects.iter().any(|name| has_name(table, name)));
        Some(Impact { named, handled: ordinal_of(&footprint.event)?, changes_rows })
    };
    step.events.iter().copied().filter_map(impact_for).collect()
}

/// The tables that were written for an event since its previous commit. A commit names only one.
fn committed_objects<'a>(
    requests: &[&'a ObservedInteraction],
    id: &str,
    commit_us: u64,
) -> Vec<&'a str> {
    let mut began_us = 0;
    let mut written = Vec::new();
    for &observed in requests {
        for &at_us in observed.times_by_event.get(id).into_iter().flatten() {
            match observed.interaction.operation {
                Operation::Commit if at_us < commit_us => began_us = at_us.max(began_us),
                Operation::Write if at_us <= commit_us => {
                    written.push((at_us, observed.interaction.object.as_str()));
                }
                _ => {}
            }
        }
    }
    written.into_iter().filter(|(at_us, _)| *at_us > began_us).map(|(_, object)| object).collect()
}

/// A statement need not name the schema of its table.
fn has_name(table: &TableFootprint, name: &str) -> bool {
    let mut parts = table.label.rsplit('.').zip(name.rsplit('.'));
    table.kind == TableKind::Database
        && parts.next().is_some_and(|(own, other)| own.eq_ignore_ascii_case(other))
}

/// The events that changed nothing. Empty unless another event did change something.
pub(super) fn skipped_events(histories: &[History]) -> BTreeSet<u32> {
    // A buffered event has an empty footprint too, but gets its rows later.
    let stored = events_in(histories.iter().take(1).flat_map(recorded_tables));
    let mut footprints = repeatable_footprints(histories);
    let has_effect = |footprint: &Footprint| footprint.tables.iter().any(has_changed);
    if !footprints.iter().copied().any(has_effect) {
        return BTreeSet::new();
    }
    footprints.retain(|footprint| !has_effect(footprint) && !stored.contains(&footprint.event));
    footprints.iter().filter_map(|footprint| ordinal_of(&footprint.event)).collect()
}

/// Those of the first serial run that the second confirms, so that timing does not change a plan.
fn repeatable_footprints(histories: &[History]) -> Vec<&Footprint> {
    let [first, second, ..] = histories else { return Vec::new() };
    let pairs = footprints::of(first).zip(footprints::of(second));
    let alike =
        pairs.filter(|(one, other)| one.event == other.event && writes(one) == writes(other));
    alike.map(|(footprint, _)| footprint).collect()
}

fn writes(footprint: &Footprint) -> Vec<(&str, u64)> {
    footprint.tables.iter().map(|table| (table.label.as_str(), table.writes)).collect()
}

/// One write can store the values that its row had. Several can also pass a row through an outbox.
fn has_changed(table: &TableFootprint) -> bool {
    table.kind != TableKind::Database
        || table.writes > 1
        || table.rows != Some(RowCounts::default())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::names::interaction::Interaction;

    /// Event n writes its tables between 10 n and 10 n + 9 microseconds.
    fn serial_run(tables_by_event: &[&str], other_records: &[Value]) -> History {
        let table = |label: &str| json!({"label": label, "kind": "database", "writes": 1});
        let footprints = (1_u32..).zip(tables_by_event).map(|(ordinal, labels)| {
            let tables = Vec::from_iter(labels.split_whitespace().map(table));
            json!({"footprint": {
                "event": event_id(ordinal), "tables": tables, "longest_pause_us": 0,
                "began_us": 10 * ordinal, "ended_us": 10 * ordinal + 9,
            }})
        });
        let events = footprints.chain(other_records.iter().cloned()).enumerate();
        let lines = events.map(|(seq, event)| json!({"seq": seq, "at_us": 0, "event": event}));
        let text: String = lines.map(|line| line.to_string() + "\n").collect();
        History::parse(&text).expect("a history")
    }

    #[test]
    fn a_request_has_the_changes_of_its_own_tables_at_its_own_time() {
        let request = |operation: Operation, object: &str| Interaction {
            object: object.to_owned(),
            ..Interaction::any("consumer", Dependency::Database, operation)
        };
        let record = |interaction: &Interaction, times: [u64; 2]| {
            json!({"interacted": {
                "interaction": interaction, "requests": 2, "has_ids": true, "last_us": 0,
                "requests_by_event": {}, "first_times_us": [], "times_by_event": {"e-0001": times},
            }})
        };
        let write = request(Operation::Write, "shipments");
        let commit = request(Operation::Commit, "customers");
        let records = [record(&write, [11, 21]), record(&commit, [12, 22])];
        let runs = [(); 2].map(|()| serial_run(&["payments", "shop.shipments"], &records));
        for interaction in [write, commit] {
            let impacts = [1, 2].map(|nth| {
                let step = Step { nth, ..Step::typical(interaction.clone(), BTreeSet::from([1])) };
                let impact = of_step(&step, &runs)[0];
                (impact.handled, impact.changes_rows)
            });
            assert_eq!(impacts, [(1, false), (2, true)]);
        }
    }

    #[test]
    fn an_event_is_skipped_if_both_runs_write_only_for_others() {
        let skipped = |runs: [[&str; 3]; 2]| skipped_events(&runs.map(|run| serial_run(&run, &[])));
        assert_eq!(skipped([["t", "", ""], ["t", "", "t"]]), BTreeSet::from([2]));
        assert!(skipped([["", "", ""]; 2]).is_empty());
    }
}
