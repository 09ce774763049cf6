//! The `restart` fault: a server outage.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::cut::Server;
use super::frame::FrameTrigger;
use super::time::Time;
use crate::names::ID_PATTERN;

/// Restart of a server on its own data. Nobody else works there meanwhile.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RestartSpec {
    /// Name of the fault inside its scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// Which server goes down.
    pub target: Server,
    /// How it goes down.
    pub how: HowDown,
    /// Phase in whose middle it happens; several in one phase follow each other.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub in_phase: String,
    /// The frame over which it happens instead, from that phase on: it waits on its link until the
    /// server is down, and never arrives. Its connection ends in its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<FrameTrigger>,
    /// Time until it is started again.
    pub down_for: Time,
    /// Of a cluster: for how long the broker that leads every topic goes on alone before it goes
    /// down. The others are frozen from the beginning of the phase until then, and have nothing of
    /// what it takes meanwhile. It goes down earlier if it has confirmed every event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alone_for: Option<Time>,
}

/// How a server goes down.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum HowDown {
    /// Asked to stop, and left to finish.
    Stopped,
    /// Ended by SIGKILL, with nothing finished.
    Killed,
    /// Frozen with all of its connections open.
    Paused,
}
