//! The `cut` fault: a network fault in the TCP proxy.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::PointTrigger;
use super::time::Time;
use crate::names::{ID_PATTERN, ServerKind};

/// A link that does not pass everything for a while: for one process that is held at a point, or
/// for all workers in the middle of a phase.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CutSpec {
    /// Name of the fault inside its scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// The server at the end of the link.
    pub link: Server,
    /// What its connections see.
    pub how: HowCut,
    /// Who loses them, and when.
    pub begins: Begin,
    /// Time until the link is whole again.
    pub lasts: Time,
}

/// What a cut begins with.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Begin {
    /// One process comes to a point, and goes on at once with its links cut.
    At(PointTrigger),
    /// Half of the events were received in this phase; all workers are cut off.
    InPhase(#[schemars(regex(pattern = ID_PATTERN))] String),
}

/// The server behind a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Server {
    /// The broker of the scenario.
    Broker,
    /// The database behind the workers.
    Database,
}

impl Server {
    /// Whether this is the one of that kind.
    pub fn is(self, kind: ServerKind) -> bool {
        (self == Self::Database) == (kind == ServerKind::Postgres)
    }
}

/// What happens to connections of a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum HowCut {
    /// Connections are reset, and so is every new one.
    Refused,
    /// Connections stay open and nothing passes; what was sent meanwhile arrives when it is over.
    Silent,
    /// The same, but the server is still heard.
    SilentToServer,
    /// The same, but the worker is still heard.
    SilentToWorker,
    /// The server sees its connections end; the worker sees it only when the link is whole again.
    HalfOpen,
    /// Everything passes, slowly and in small pieces.
    Slow(Pace),
}

/// How fast a slow link is, for each connection and direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Pace {
    /// Bytes that pass in a second, at most.
    #[schemars(range(min = 1))]
    pub bytes_per_s: u32,
    /// Bytes that arrive together, at most.
    #[schemars(range(min = 1))]
    pub piece_bytes: u32,
}
