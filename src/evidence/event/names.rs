//! The topics and groups in a service's traffic. The record is written at the end of a unit.
//!
//! Names are spelled as in a setting: generated ones as `{topic}`, `{group}` or `{dlq}`, and Pulsar
//! topics without their scheme, partition and default namespace.

use serde::{Deserialize, Serialize};

/// What one worker read and wrote, in the order of first use.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UsedNames {
    pub(crate) worker: String,
    pub(crate) read: Vec<ReadTopic>,
    pub(crate) written: Vec<WrittenTopic>,
    /// The groups in `read` that are Kafka share groups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) share_groups: Vec<String>,
}

/// A topic that was subscribed to or fetched, even if it did not exist.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReadTopic {
    pub(crate) topic: String,
    /// `None` for a reader that keeps no position on the broker.
    pub(crate) group: Option<String>,
}

/// A topic that was sent a message.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WrittenTopic {
    pub(crate) topic: String,
    /// Whether a message had an event id.
    pub(crate) has_events: bool,
    /// Whether it has events, and all of them are poison messages.
    pub(crate) only_poison: bool,
    /// Relative to the first delivery to that process or, unless it is a consumer, in the unit.
    pub(crate) before_delivery: bool,
    pub(crate) after_delivery: bool,
    /// Whether the worker created it and reads it back, and no setting gives it another role.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_internal: bool,
    /// Whether the worker or its Compose project asked for compaction.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_compacted: bool,
}

/// The final position of a group or subscription in a topic between two services.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Consumed {
    pub(crate) worker: String,
    pub(crate) topic: String,
    pub(crate) group: String,
    pub(crate) messages: u64,
    /// The event of each unacknowledged message, or its position if it has no event id.
    pub(crate) backlog: Vec<String>,
    /// Whether the service keeps its position elsewhere. It then has no known backlog.
    pub(crate) is_self_managed: bool,
}
