//! Reads from the serial runs where a service changes something. A fault anywhere else has nothing
//! to lose or to repeat.

use std::collections::BTreeSet;

use crate::checks::service::{footprints, recorded_tables};
use crate::evidence::History;
use crate::evidence::event::footprint::{Footprint, RowCounts, TableFootprint};
use crate::evidence::event::table::{TableKind, events_in};
use crate::names::event_id::ordinal_of;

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
    let skipped = footprints.iter().filter_map(|footprint| ordinal_of(&footprint.event));
    skipped.chain(unstored_events(&histories[0], &stored)).collect()
}

/// The events whose id is in no table, even if they did not run alone. Empty unless the service
/// skips some events, and has kept the id of each other one that ran alone.
fn unstored_events(serial: &History, stored: &BTreeSet<&String>) -> Vec<u32> {
    let (effective, skipped): (Vec<_>, Vec<_>) =
        footprints::of(serial).partition(|footprint| footprint.tables.iter().any(has_changed));
    let is_stored = |footprint: &&Footprint| stored.contains(&footprint.event);
    if skipped.iter().all(is_stored) || !effective.iter().all(is_stored) {
        return Vec::new();
    }
    let unstored = serial.planned_events().filter(|planned| !stored.contains(&planned.event));
    unstored.filter_map(|planned| ordinal_of(&planned.event)).collect()
}

/// The events that wrote a table in this run which they did not write in the other.
pub(super) fn events_with_more_effects(run: &History, other_run: &History) -> BTreeSet<u32> {
    let mut events = BTreeSet::new();
    for (own, other) in pairs(run, other_run) {
        let is_new =
            |table: &TableFootprint| other.tables.iter().all(|one| one.label != table.label);
        if own.tables.iter().any(is_new) {
            events.extend(ordinal_of(&own.event));
        }
    }
    events
}

/// The footprints of the first serial run that the second confirms, so that timing does not change
/// a plan.
fn repeatable_footprints(histories: &[History]) -> Vec<&Footprint> {
    let [first, second, ..] = histories else { return Vec::new() };
    let alike =
        pairs(first, second).into_iter().filter(|(one, other)| writes(one) == writes(other));
    alike.map(|(footprint, _)| footprint).collect()
}

/// Both footprints of each event. With several topics, the runs have them in different orders.
fn pairs<'a>(first: &'a History, second: &'a History) -> Vec<(&'a Footprint, &'a Footprint)> {
    let others = Vec::from_iter(footprints::of(second));
    let with_other = |one: &'a Footprint| {
        let other = others.iter().copied().find(|other| other.event == one.event)?;
        Some((one, other))
    };
    footprints::of(first).filter_map(with_other).collect()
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
pub(super) mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::evidence::event::table::{Row, Table};
    use crate::names::event_id::event_id;

    /// A run that handles these events in this order. Each writes its tables once.
    pub(in crate::commands::try_command) fn serial_run(
        tables_by_event: &[(u32, &str)],
        other_records: &[Value],
    ) -> History {
        let table = |label: &str| json!({"label": label, "kind": "database", "writes": 1});
        let footprints = tables_by_event.iter().map(|&(ordinal, labels)| {
            let tables = Vec::from_iter(labels.split_whitespace().map(table));
            json!({"footprint": {
                "event": event_id(ordinal), "tables": tables, "longest_pause_us": 0,
                "began_us": 0, "ended_us": 0,
            }})
        });
        let events = footprints.chain(other_records.iter().cloned()).enumerate();
        let lines = events.map(|(seq, event)| json!({"seq": seq, "at_us": 0, "event": event}));
        let text: String = lines.map(|line| line.to_string() + "\n").collect();
        History::parse(&text).expect("a history")
    }

    #[test]
    fn an_event_that_did_not_run_alone_is_skipped_if_only_such_events_lack_a_row() {
        let skipped = |stored: &[u32]| {
            let events = stored.iter().copied().map(event_id).collect();
            let rows = Some(vec![Row { events, ..Row::default() }]);
            let mut records = vec![json!({"table": Table { rows, ..Table::default() }})];
            records.extend((1..=4).map(|ordinal| {
                json!({"planned": {
                    "event": event_id(ordinal), "key": "", "payload_sha256": "", "properties": {},
                    "poison": false, "marked": false,
                }})
            }));
            let runs = [(); 2].map(|()| serial_run(&[(1, "t"), (2, "")], &records));
            Vec::from_iter(skipped_events(&runs))
        };
        assert_eq!(skipped(&[1, 4]), [2, 3]);
        assert_eq!(skipped(&[4]), [2]);
        assert!(skipped(&[1, 2]).is_empty());
    }

    #[test]
    fn an_event_is_skipped_if_both_runs_write_only_for_others() {
        let skipped =
            |runs: [[(u32, &str); 3]; 2]| skipped_events(&runs.map(|run| serial_run(&run, &[])));
        let in_other_orders = [[(1, "t"), (2, ""), (3, "")], [(3, "t"), (1, "t"), (2, "")]];
        assert_eq!(skipped(in_other_orders), BTreeSet::from([2]));
        assert!(skipped([[(1, ""), (2, ""), (3, "")]; 2]).is_empty());
    }
}
