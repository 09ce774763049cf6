//! The `freeze` fault: SIGSTOP at a failpoint.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::PointTrigger;
use super::stall::StallEnd;
use crate::names::ID_PATTERN;

/// Whom a freeze stops, when, and how long. Unlike a stall it stops heartbeats, timers and
/// acknowledgments of the client as well.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FreezeSpec {
    /// Name of the fault inside its scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// What fires it.
    pub when: PointTrigger,
    /// What thaws it.
    pub until: StallEnd,
}
