//! The record of steady traffic. It is one record with two times for each event, because a trace of
//! every event would multiply the size of a history.

use serde::{Deserialize, Serialize};

/// The events that the runner released at a steady rate. They are the first of the workload, in
/// its order. All times are on the clock of `Record::at_us`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PacedTraffic {
    /// Events per second.
    pub(crate) rate: u32,
    pub(crate) milestone: Milestone,
    /// When the producer could publish each event.
    pub(crate) released_us: Vec<u64>,
    /// When each event reached the milestone, in the last service that it reached it in.
    pub(crate) handled_us: Vec<Option<u64>>,
    /// The ordinal up to which the service has skipped each event without a time.
    pub(crate) last_passed: u32,
}

/// What counts as the handling of an event: the first of these that the proxy saw for any event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Milestone {
    /// A commit or a confirmed publish with the event's id.
    Effect,
    /// Its ACK or offset commit.
    Ack,
    Delivery,
}

impl Milestone {
    /// Completes "from its publish to its".
    pub(crate) fn noun(self) -> &'static str {
        match self {
            Self::Effect => "effect",
            Self::Ack => "acknowledgment",
            Self::Delivery => "delivery",
        }
    }
}
