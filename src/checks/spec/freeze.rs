//! The `freeze` fault: SIGSTOP at a failpoint.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::FailpointTrigger;
use super::stall::StallEnd;
use crate::names::ID_PATTERN;

/// Suspends a worker process (SIGSTOP). Unlike `stall`, this also stops the client's heartbeats,
/// timers and acknowledgments.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FreezeSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// The trigger of the fault.
    pub when: FailpointTrigger,
    /// The condition for resuming the process.
    pub until: StallEnd,
}
