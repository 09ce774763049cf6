//! The `handover` fault: a consumer's work moves to another instance while both keep running.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::names::ID_PATTERN;

/// Disconnects an unmodified consumer from the broker, and gives its partitions or subscription to
/// a second instance. A later `handover` of the same worker gives them back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HandoverSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) id: String,
    /// The consumer whose work moves.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) worker: String,
    /// The phase after which the work moves. A later phase must publish more events.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) after: String,
}
