//! The `republish` fault: messages that a program has published arrive in their topic again.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::names::ID_PATTERN;

/// Once the programs have finished their work, appends copies of their messages to a topic, with
/// the same key, headers and value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RepublishSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) id: String,
    /// One of the `outputs` of a program.
    pub(crate) topic: String,
    /// Copies only the messages of this event (1-based). Messages without an event id are chosen
    /// by their place in the topic. Default: all messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) event: Option<u32>,
}
