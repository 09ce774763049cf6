//! The `admin` fault: an administrative action on a topic.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::names::{ID_PATTERN, TopicRole};

/// An administrative action that runs after a phase.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AdminSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// The action to perform.
    pub action: AdminAction,
    /// The topic to act on.
    pub topic: TopicRole,
    /// The phase after which the action runs.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub after: String,
}

/// An administrative action.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AdminAction {
    /// Pulsar: unload and reload the topic, then trim messages that no subscription needs.
    UnloadAndTrim,
    /// Kafka: permanently raise the feature levels to those of the running version. Applies to the
    /// whole cluster, regardless of `topic`.
    RaiseFeatures,
    /// Compact the topic to the latest message per key. On Pulsar this triggers compaction. Kafka
    /// compacts automatically if the topic's `cleanup.policy` is `compact`.
    Compact,
    /// Add one partition to the topic. On Pulsar, the topic must already be partitioned.
    AddPartition,
    /// Delete all records of the topic, whether or not they were consumed.
    DeleteRecords,
    /// Pulsar: make the topic reject all further writes.
    TerminateTopic,
    /// Reset every consumer group or subscription to the start of the topic, to replay it.
    /// Stop the consumers first.
    Rewind,
    /// Pulsar clusters only: give the topic, with the others of its bundle, to the next broker.
    MoveTopic,
    /// Pulsar clusters only: give the topic to the previous broker, which undoes `move_topic`.
    MoveTopicBack,
}
