//! The `withhold` fault: a missing topic or subscription.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::names::ID_PATTERN;

/// Which piece is missing, and how long.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WithholdSpec {
    /// Name of the fault inside its scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// What is missing.
    pub piece: Piece,
    /// The phase at whose start it is created; never, if absent.
    #[serde(default)]
    #[schemars(regex(pattern = ID_PATTERN))]
    pub heal_in: Option<String>,
}

/// A piece of topology that can be missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Piece {
    /// The subscription (or group) of the redriver on the dead letter topic.
    DeadLetterSubscription,
    /// The dead letter topic itself.
    DeadLetterTopic,
    /// The Pulsar subscriptions on the source topic. Each is created by its first consumer, at the
    /// client's initial position.
    Subscription,
}
