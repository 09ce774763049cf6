//! Reads from the fault-free runs how fast a service is, and which further traffic it can be given.

use std::time::Duration;

use super::steps;
use crate::checks::state::{footprints, recorded_tables};
use crate::completion::limits::GROUP_EVENTS;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::TableKind;
use crate::names::event_id::ordinal_of;
use crate::names::interaction::Operation;

/// The timeouts with which a worker joined its group, the shortest first.
pub(super) fn timeouts_ms(history: &History, wanted: &str) -> Vec<u32> {
    let timeouts = history.global_events().find_map(|event| match event {
        Event::GroupTimeouts { worker, timeouts_ms } if worker == wanted => Some(timeouts_ms),
        _ => None,
    });
    let mut timeouts_ms = timeouts.cloned().unwrap_or_default();
    timeouts_ms.sort_unstable();
    timeouts_ms.dedup();
    timeouts_ms
}

/// The time from a worker's first start until it asked for messages.
pub(super) fn start_up_time(history: &History, worker: &str) -> Option<Duration> {
    let mut started_us = None;
    for record in history.records() {
        match &record.event {
            Event::WorkerStarted { process, .. } if process.belongs_to(worker) => {
                started_us = started_us.or(Some(record.at_us));
            }
            Event::Subscribed { process } if process.belongs_to(worker) => {
                return Some(Duration::from_micros(record.at_us.saturating_sub(started_us?)));
            }
            _ => {}
        }
    }
    None
}

/// False if the rows of the keys may exist in advance: the first event changes a row, or the
/// service has a table that it does not write.
pub(super) fn may_add_keys(serial: &History) -> bool {
    let mut first_writes = footprints::of(serial).take(1).flat_map(|footprint| &footprint.tables);
    let is_seeded = first_writes.any(|table| table.rows.is_some_and(|rows| rows.changed > 0));
    let mut tables = recorded_tables(serial).filter(|table| table.kind == TableKind::Database);
    let has_other_table = tables.any(|table| table.writes == 0);
    let is_set_up = serial.global_events().any(|event| matches!(event, Event::SetUp { .. }));
    !is_seeded && !has_other_table && !is_set_up
}

/// Whether rows have the runner's id of their event, and not only one that an API generates.
pub(super) fn stores_ids(history: &History) -> bool {
    let tables = recorded_tables(history).filter(|table| table.kind == TableKind::Database);
    let mut values =
        tables.flat_map(|table| table.rows.iter().flatten()).flat_map(|row| row.values.values());
    values.any(|value| ordinal_of(value).is_some())
}

/// How long each event of a volume would take: the time between two events of the burst, and its
/// share of the time for which a batch waits.
pub(super) fn time_per_event(serial: &History, burst: &History, events: u32) -> Duration {
    let is_work = |operation| !matches!(operation, Operation::Deliver | Operation::Acknowledge);
    let requests = steps::during_work(burst).into_iter();
    let of_events = requests.filter(|one| one.has_ids && is_work(one.interaction.operation));
    let spans_us =
        of_events.filter_map(|one| one.last_us.checked_sub(*one.first_times_us.first()?));
    let handling = Duration::from_micros(spans_us.max().unwrap_or(0)) / events.max(1);
    handling + footprints::longest_pause(serial) / GROUP_EVENTS as u32
}
