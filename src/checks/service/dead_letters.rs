//! Finds the events that a fault sent to a service's DLQ, which is a topic or one of its tables.

use std::collections::{BTreeMap, BTreeSet};

use super::diff::Difference;
use super::incomparable::Incomparable;
use super::rules::Case;
use super::{StateSpec, recorded_tables};
use crate::checks::format_ids;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::{Row, Table, TableKind, events_in};

pub(super) fn dlq_events<'a>(tables: impl Iterator<Item = &'a Table>) -> BTreeSet<String> {
    let dlqs = tables.filter(|table| table.kind == TableKind::Dlq);
    events_in(dlqs).into_iter().cloned().collect()
}

/// The dead letters in these tables that the fault-free run does not have.
pub(crate) fn diverted_events<'a>(
    tables: impl Iterator<Item = &'a Table>,
    reference: &History,
) -> BTreeSet<String> {
    &dlq_events(tables) - &dlq_events(recorded_tables(reference))
}

/// The dead letters that the runner published again.
pub(super) fn redriven_events(history: &History) -> BTreeSet<String> {
    let redrives = history.events().filter_map(|event| match event {
        Event::Redriven { events } => Some(events),
        _ => None,
    });
    redrives.flatten().cloned().collect()
}

/// An event that a fault has sent to the DLQ is not lost. Without a redrive, its effect cannot be
/// checked.
pub(super) fn awaited_redrive(difference: &Difference, case: &Case<'_>) -> Option<Incomparable> {
    let waiting = &case.facts.finished?.dead_lettered;
    let Difference { text, events, .. } = difference;
    let is_explained = !waiting.is_empty()
        && events.duplicated.is_empty()
        && events.lost.union(&events.off_by_amount).all(|event| waiting.contains(event));
    is_explained.then(|| Incomparable::AwaitsRedrive {
        difference: text.clone(),
        dead_letters: format_ids(waiting),
    })
}

impl StateSpec {
    /// The valid events that are in the DLQ only in this run.
    pub(super) fn diverted(&self, history: &History, reference: &History) -> BTreeSet<String> {
        &diverted_events(recorded_tables(history), reference) - &self.bad_events(history)
    }

    /// The valid events that needed a redrive. A bad message belongs in the DLQ.
    pub(super) fn redriven(&self, history: &History) -> BTreeSet<String> {
        &redriven_events(history) - &self.bad_events(history)
    }

    /// Presents each of the `dead_letter_tables` like a DLQ topic, with one message for each event.
    pub(crate) fn mark_dead_letter_tables(&self, mut tables: Vec<Table>) -> Vec<Table> {
        let as_message = |event: String| Row {
            values: BTreeMap::from([(String::from("event"), event.clone())]),
            events: BTreeSet::from([event]),
            ..Row::default()
        };
        for table in &mut tables {
            if self.dead_letter_tables.iter().any(|name| table.resolve_selector(name).is_some()) {
                table.kind = TableKind::Dlq;
                table.clocks.clear();
                table.seed = None;
                table.rows = table.rows.take().map(|rows| {
                    rows.into_iter().flat_map(|row| row.events).map(as_message).collect()
                });
            }
        }
        tables
    }
}
