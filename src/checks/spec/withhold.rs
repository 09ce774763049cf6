//! The `withhold` fault: a missing topic or subscription.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::names::ID_PATTERN;

/// Leaves a topic or subscription uncreated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WithholdSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// The missing topic or subscription.
    pub piece: WithheldResource,
    /// Create it at the start of this phase. Default: never.
    #[serde(default)]
    #[schemars(regex(pattern = ID_PATTERN))]
    pub heal_in: Option<String>,
}

/// A topic or subscription that can be left uncreated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Piece")]
pub enum WithheldResource {
    /// The subscription (or group) of the redriver on the dead letter topic.
    DeadLetterSubscription,
    /// The dead letter topic itself.
    DeadLetterTopic,
    /// The subscriptions or committed offsets on the source topic. Each consumer then starts at its
    /// client's initial position or `auto.offset.reset`.
    Subscription,
}
