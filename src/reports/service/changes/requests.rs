//! Compares how often the serial runs of two versions send each kind of request for an event.

use std::collections::BTreeSet;

use super::{Change, VersionRuns};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::interaction::ObservedInteraction;
use crate::names::interaction::{Interaction, Operation};

/// Half a request for each event.
const MIN_DIFFERENCE_TENTHS: u64 = 5;
/// With fewer events, a few polls would look like a request for each.
const MIN_EVENTS: u64 = 5;

pub(super) fn compare(old: &VersionRuns<'_>, new: &VersionRuns<'_>) -> Vec<Change> {
    let old_runs = old.serial_runs();
    let new_runs = new.serial_runs();
    let mut interactions: BTreeSet<&Interaction> = BTreeSet::new();
    for history in old_runs.iter().chain(&new_runs) {
        interactions.extend(observations(history).map(|observed| &observed.interaction));
    }
    let mut changes = Vec::new();
    for interaction in interactions {
        // Clients batch these by time.
        if matches!(interaction.operation, Operation::Deliver | Operation::Acknowledge) {
            continue;
        }
        if let Some(old_tenths) = steady_tenths(&old_runs, interaction)
            && let Some(new_tenths) = steady_tenths(&new_runs, interaction)
            && old_tenths.abs_diff(new_tenths) >= MIN_DIFFERENCE_TENTHS
        {
            let interaction = interaction.clone();
            changes.push(Change::Requests { interaction, old_tenths, new_tenths });
        }
    }
    changes
}

fn observations(history: &History) -> impl Iterator<Item = &ObservedInteraction> {
    history.global_events().filter_map(|event| match event {
        Event::Interacted(observed) => Some(observed),
        _ => None,
    })
}

/// `None` unless both serial runs have the same number.
fn steady_tenths(runs: &[&History], interaction: &Interaction) -> Option<u64> {
    let [first, second] = runs else { return None };
    let tenths = tenths_per_event(first, interaction)?;
    (tenths_per_event(second, interaction)? == tenths).then_some(tenths)
}

/// `None` for requests that seem to follow a timer.
fn tenths_per_event(history: &History, interaction: &Interaction) -> Option<u64> {
    let events = history.planned_events().count() as u64;
    if events < MIN_EVENTS {
        return None;
    }
    let observed = observations(history).find(|observed| observed.interaction == *interaction);
    let Some(observed) = observed else { return Some(0) };
    let requests: u64 = if observed.has_ids {
        observed.requests_by_event.values().copied().map(u64::from).sum()
    } else {
        u64::from(observed.requests)
    };
    (observed.has_ids || requests.is_multiple_of(events)).then_some(requests * 10 / events)
}
