//! A producer's `publishes` key: the subset of the workload that it publishes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::suite::definition::handler::{EventSelector, MAX_WORKLOAD_EVENTS};
use crate::suite::definition::workload::Workload;

/// A subset of the workload.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Share")]
pub(crate) enum WorkloadSubset {
    /// Every event once.
    Once,
    /// Each event in `workload.poison`, once.
    Poison,
    /// Each event not in `workload.poison`, once.
    Healthy,
    /// Each event in `workload.marked`, once.
    Marked,
    /// Each event not in `workload.marked`, once.
    Unmarked,
    /// The listed events (1-based ordinals), once each and in workload order.
    Events(Vec<u32>),
    /// Only the repeat publishes in `workload.again`.
    Again,
}

impl WorkloadSubset {
    /// The events that are published for the first time. `None` if the subset has only repeats.
    pub(crate) fn first_publishes(&self) -> Option<EventSelector> {
        match self {
            Self::Once => Some(EventSelector::All),
            Self::Poison => Some(EventSelector::Poison),
            Self::Healthy => Some(EventSelector::Healthy),
            Self::Marked => Some(EventSelector::Marked),
            Self::Unmarked => Some(EventSelector::Unmarked),
            Self::Events(ordinals) => Some(EventSelector::Events(ordinals.clone())),
            Self::Again => None,
        }
    }
}

/// Whether a producer publishes the repeats in `workload.again`. Without a subset, a producer
/// publishes the whole workload.
pub(crate) fn includes_repeat_publishes(subset: Option<&WorkloadSubset>) -> bool {
    matches!(subset, None | Some(WorkloadSubset::Again))
}

/// Whether a producer makes the first publish of the event with this 1-based ordinal.
pub(crate) fn includes_first_publish(
    subset: Option<&WorkloadSubset>,
    ordinal: u32,
    workload: &Workload,
) -> bool {
    first_publish_selector(subset).is_some_and(|selector| selector.matches(ordinal, workload))
}

/// The lowest ordinal of an event whose first publish is in no producer's subset.
pub(in crate::suite) fn first_unpublished_event<'a>(
    subsets: impl Iterator<Item = Option<&'a WorkloadSubset>>,
    workload: &Workload,
) -> Option<usize> {
    let mut published = vec![false; workload.events.min(MAX_WORKLOAD_EVENTS) as usize];
    for selector in subsets.filter_map(first_publish_selector) {
        for ordinal in selector.ordinals(workload, MAX_WORKLOAD_EVENTS) {
            published[ordinal as usize - 1] = true;
        }
    }
    published.iter().position(|is_published| !is_published).map(|index| index + 1)
}

fn first_publish_selector(subset: Option<&WorkloadSubset>) -> Option<EventSelector> {
    subset.map_or(Some(EventSelector::All), WorkloadSubset::first_publishes)
}
