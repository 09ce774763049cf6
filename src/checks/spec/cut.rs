//! The `cut` fault: a network fault in the TCP proxy.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::FailpointTrigger;
use super::duration::DurationSpec;
use crate::names::{ID_PATTERN, ServerKind};

/// A temporary network fault, for one process at a failpoint or for all workers midway through a
/// phase.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CutSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// The server whose connections are affected.
    pub link: ServerRole,
    /// The type of network fault.
    pub how: NetworkFault,
    /// When the fault starts, and which workers it affects.
    pub begins: CutTrigger,
    /// Time until the fault is healed.
    pub lasts: DurationSpec,
}

/// The trigger of a network fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Begin")]
pub enum CutTrigger {
    /// When a process reaches a failpoint. It continues immediately, with the fault active on its
    /// connections.
    At(FailpointTrigger),
    /// When half of the events have been received in this phase. Affects all workers.
    InPhase(#[schemars(regex(pattern = ID_PATTERN))] String),
}

/// The server that a fault targets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Server")]
pub enum ServerRole {
    /// The broker of the scenario.
    Broker,
    /// The database that the workers write to.
    Database,
}

impl ServerRole {
    /// Whether a server of this kind has this role.
    pub fn matches(self, kind: ServerKind) -> bool {
        (self == Self::Database) == (kind == ServerKind::Postgres)
    }
}

/// The effect of a network fault on proxied connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "HowCut")]
pub enum NetworkFault {
    /// Reset existing and new connections.
    Refused,
    /// Keep connections open but block all traffic. Buffered data arrives when the fault heals.
    Silent,
    /// Like `silent`, but block only traffic to the server.
    SilentToServer,
    /// Like `silent`, but block only traffic to the worker.
    SilentToWorker,
    /// Close the server side of each connection. The worker notices only when the fault heals.
    HalfOpen,
    /// Throttle traffic and forward it in small chunks.
    Slow(Bandwidth),
}

/// Bandwidth limit for each connection and direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Pace")]
pub struct Bandwidth {
    /// Maximum bytes per second.
    #[schemars(range(min = 1))]
    pub bytes_per_s: u32,
    /// Maximum bytes per chunk.
    #[schemars(range(min = 1))]
    pub piece_bytes: u32,
}
