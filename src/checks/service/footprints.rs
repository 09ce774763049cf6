//! Reads what a serial run shows about the work for one event.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::footprint::{Footprint, TableFootprint};
use crate::evidence::event::table::TableKind;

/// Empty unless the history is that of a serial run.
pub(crate) fn of(history: &History) -> impl Iterator<Item = &Footprint> {
    history.global_events().filter_map(|event| match event {
        Event::Footprint(footprint) => Some(footprint),
        _ => None,
    })
}

/// The longest time for which the service rested in the middle of an event's work.
pub(crate) fn longest_pause(history: &History) -> Duration {
    let pauses_us = of(history).map(|footprint| footprint.longest_pause_us);
    Duration::from_micros(pauses_us.max().unwrap_or(0))
}

/// The labels of the tables whose rows pass through several states for one event, as those of an
/// outbox or a job queue do.
pub(crate) fn queue_tables(history: &History) -> BTreeSet<&str> {
    let has_passing_states = |table: &&TableFootprint| {
        let lasting = table.rows.map(|rows| rows.added + rows.changed + rows.removed);
        table.kind == TableKind::Database && lasting.is_some_and(|rows| table.writes > rows)
    };
    let tables = of(history).flat_map(|footprint| &footprint.tables);
    tables.filter(has_passing_states).map(|table| table.label.as_str()).collect()
}

/// The event that a serial run was handling at this time.
pub(crate) fn event_at(history: &History, at_us: u64) -> Option<&str> {
    let footprint = of(history).find(|one| (one.began_us..=one.ended_us).contains(&at_us))?;
    Some(&footprint.event)
}
