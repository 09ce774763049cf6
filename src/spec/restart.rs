//! The `restart` fault: a server outage.

pub(crate) mod general;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::cut::ServerRole;
use super::descriptor::{Descriptor, Trigger};
use super::duration::DurationSpec;
use super::frame::FrameTrigger;
use crate::names::ID_PATTERN;

/// Restarts a server with its data intact. No other unit uses the server meanwhile.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RestartSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// The server to restart.
    pub target: ServerRole,
    /// How the server is taken down.
    pub how: ShutdownMode,
    /// The fault is injected midway through this phase. Several faults in one phase run in
    /// sequence.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub in_phase: String,
    /// Trigger on this frame instead, in `in_phase` or later. The proxy holds the frame until the
    /// server is down, then discards it and closes the connection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<FrameTrigger>,
    /// Time until the server is started again.
    pub down_for: DurationSpec,
    /// Clusters only: how long the leader of all topics runs alone before it goes down. Its
    /// followers are paused from the start of the phase until then, and replicate nothing. The
    /// leader goes down earlier if it has acknowledged every event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alone_for: Option<DurationSpec>,
}

impl RestartSpec {
    pub(super) fn describe(&self) -> Descriptor<'_> {
        describe(&self.id, self.target, &self.in_phase, self.at.as_ref())
    }
}

fn describe<'a>(
    id: &'a str,
    server: ServerRole,
    phase: &'a str,
    frame: Option<&'a FrameTrigger>,
) -> Descriptor<'a> {
    Descriptor {
        stops_server: Some(server),
        affects_any_event: true,
        receipt_needs_all_events: true,
        ..Descriptor::new("restart", id, Trigger::InPhase { phase, frame }, "ACK-1")
    }
}

/// How a server goes down.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "HowDown")]
pub enum ShutdownMode {
    /// Shut down gracefully.
    Stopped,
    /// Kill with SIGKILL.
    Killed,
    /// Pause with all connections left open.
    Paused,
}
