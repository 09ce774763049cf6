//! The records that count a service's requests. They are written at the end of a unit.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Process;
use crate::names::interaction::Interaction;

/// All requests of one interaction, from the first delivery on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ObservedInteraction {
    pub(crate) interaction: Interaction,
    pub(crate) requests: u32,
    /// Whether any request had an event id.
    pub(crate) has_ids: bool,
    /// The number of requests for each event. A request without an id counts for the events that
    /// its worker has worked on since the previous one.
    pub(crate) requests_by_event: BTreeMap<String, u32>,
    /// The times of the first requests for its first event, on the clock of `Record::at_us`.
    pub(crate) first_times_us: Vec<u64>,
    pub(crate) last_us: u64,
    /// How many processes sent it during their start-up.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) start_ups: u32,
    /// The requests of restarted processes that had joined their Kafka group.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) after_rejoin: u32,
    /// Whether it went on after the service had finished its work, as a poll or a heartbeat does.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_sent_at_rest: bool,
    /// The same counts for each of its SQL statements, if it has several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) statements: Vec<Self>,
}

/// The requests of one kind that brokers of a cluster refused, because another serves the topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MisdirectedRequests {
    pub(crate) process: Process,
    /// The protocol's name for the request, such as `Produce`.
    pub(crate) method: String,
    /// The protocol's name for the latest error, such as `NOT_LEADER_OR_FOLLOWER`.
    pub(crate) error: String,
    pub(crate) count: u64,
    /// The times of the first and the latest refusal, on the clock of `Record::at_us`.
    pub(crate) first_us: u64,
    pub(crate) last_us: u64,
}

fn is_zero(count: &u32) -> bool {
    *count == 0
}
