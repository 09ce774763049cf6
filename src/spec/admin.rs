//! The `admin` fault: an administrative action on a topic.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::names::{ID_PATTERN, TopicRole};

/// An administrative action and its time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AdminSpec {
    /// Name of the fault inside its scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// What is done.
    pub action: AdminAction,
    /// The topic to which it is done.
    pub topic: TopicRole,
    /// It is done when this phase has ended.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub after: String,
}

/// What an administrator does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AdminAction {
    /// Pulsar: close the topic, load it again, and trim what no subscription needs.
    UnloadAndTrim,
    /// Kafka: switch on for good what the running version has and earlier ones do not know. It is
    /// done to the whole cluster, whatever the topic.
    RaiseFeatures,
    /// Have the topic keep the newest message of each key: Pulsar is told to, Kafka does it by
    /// itself where the topic's `cleanup.policy` is `compact`.
    Compact,
}
