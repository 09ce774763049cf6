//! A producer's `publishes` key: the subset of the workload that it publishes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::suite::handler::Selection;
use crate::suite::lint::taken;
use crate::suite::workload::Workload;

/// A subset of the workload.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Share {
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

impl Share {
    /// The events that are published for the first time. `None` if the subset has only repeats.
    pub fn firsts(&self) -> Option<Selection> {
        match self {
            Self::Once => Some(Selection::All),
            Self::Poison => Some(Selection::Poison),
            Self::Healthy => Some(Selection::Healthy),
            Self::Marked => Some(Selection::Marked),
            Self::Unmarked => Some(Selection::Unmarked),
            Self::Events(ordinals) => Some(Selection::Events(ordinals.clone())),
            Self::Again => None,
        }
    }
}

/// Whether a producer publishes the repeats in `workload.again`. Without a subset, a producer
/// publishes the whole workload.
pub fn has_copies(subset: Option<&Share>) -> bool {
    matches!(subset, None | Some(Share::Again))
}

/// Whether a producer makes the first publish of the event with this 1-based ordinal.
pub fn has_first(subset: Option<&Share>, ordinal: u32, workload: &Workload) -> bool {
    first_publish_selector(subset).is_some_and(|selector| selector.takes(ordinal, workload))
}

/// The lowest ordinal of an event whose first publish is in no producer's subset.
pub(in crate::suite) fn left_out<'a>(
    subsets: impl Iterator<Item = Option<&'a Share>>,
    workload: &Workload,
) -> Option<usize> {
    let mut published = vec![false; taken(&Selection::All, workload).len()];
    for selector in subsets.filter_map(first_publish_selector) {
        for (is_published, is_selected) in published.iter_mut().zip(taken(&selector, workload)) {
            *is_published |= is_selected;
        }
    }
    published.iter().position(|is_published| !is_published).map(|index| index + 1)
}

fn first_publish_selector(subset: Option<&Share>) -> Option<Selection> {
    subset.map_or(Some(Selection::All), Share::firsts)
}
