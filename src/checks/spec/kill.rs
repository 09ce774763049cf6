//! The `kill` fault: SIGKILL at a failpoint.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::FailpointTrigger;
use crate::names::ID_PATTERN;

/// The signal number on every Linux architecture.
pub(crate) const SIGKILL: i32 = 9;

/// Kills a worker process (SIGKILL) at a failpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KillSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// The trigger of the fault.
    pub when: FailpointTrigger,
    /// Whether the killed worker restarts.
    pub then: AfterKill,
    /// A condition on earlier ACKs that must also be met before the kill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier_acks: Option<EarlierAcks>,
}

/// The required state of the ACKs that the process sent earlier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum EarlierAcks {
    /// Wait until the broker shows all earlier ACKs. Clients batch ACKs, so the kill could
    /// otherwise lose unsent ones and affect more than the selected event.
    Visible,
}

/// Whether the killed worker restarts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AfterKill {
    /// Restart the worker as a new process.
    Restart,
    /// Do not restart the worker. Other workers continue.
    StayDead,
}
