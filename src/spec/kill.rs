//! The `kill` fault: SIGKILL at a failpoint.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::PointTrigger;
use crate::names::ID_PATTERN;

/// Whom a kill strikes, when, and what follows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KillSpec {
    /// Name of the fault inside its scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// What fires it.
    pub when: PointTrigger,
    /// What follows the death.
    pub then: AfterKill,
    /// What has to be so before the signal, beside the point.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub earlier_acks: Option<EarlierAcks>,
}

/// What is to be of the events that the process has acknowledged before.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum EarlierAcks {
    /// The broker shows all of them: clients gather ACKs, and those that have not left the process
    /// would be lost with it, so that the kill strikes more than the event at the point.
    Visible,
}

/// What follows the death of a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum AfterKill {
    /// The same worker starts again, as its next incarnation.
    Restart,
    /// Nobody takes its place; the others go on.
    StayDead,
}
