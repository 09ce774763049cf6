//! Shares of producers: which part of the workload each of them publishes.
//! A share and the workload come in; the events that it takes, or that nobody takes, come out.
//! It must never say when a producer publishes: phases start it, and the workload has the order.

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
    /// The events that it publishes for the first time; none where it has copies alone.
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

/// Whether a producer publishes the second publications; one without a share has everything.
pub fn has_copies(share: Option<&Share>) -> bool {
    matches!(share, None | Some(Share::Again))
}

/// Whether a producer publishes the n-th event, from 1, for the first time.
pub fn has_first(share: Option<&Share>, ordinal: u32, workload: &Workload) -> bool {
    let own = share.map_or(Some(Selection::All), Share::firsts);
    own.is_some_and(|own| own.takes(ordinal, workload))
}

/// The first event, by ordinal, that none of the producers publishes for the first time.
pub(in crate::suite) fn left_out<'a>(
    shares: impl Iterator<Item = Option<&'a Share>>,
    workload: &Workload,
) -> Option<usize> {
    let mut published = vec![false; taken(&Selection::All, workload).len()];
    for share in shares {
        if let Some(own) = share.map_or(Some(Selection::All), Share::firsts) {
            let own = taken(&own, workload);
            published.iter_mut().zip(own).for_each(|(published, own)| *published |= own);
        }
    }
    published.iter().position(|published| !published).map(|n| n + 1)
}
