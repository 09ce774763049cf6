//! The `restart` fault: a server outage.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::FaultSpec;
use super::cut::ServerRole;
use super::duration::DurationSpec;
use super::frame::FrameTrigger;
use crate::names::pulsar_node::NodeRole;
use crate::names::{ID_PATTERN, ServerKind};

/// Restarts a server on the same disk. No other unit uses the server meanwhile.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RestartSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// The server to restart.
    pub target: RestartTarget,
    /// Clusters only: how many brokers or bookies go down together. Default: 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 5))]
    pub count: Option<u32>,
    /// How the server is taken down.
    pub how: Takedown,
    /// The fault is injected midway through this phase. Several faults in one phase run in
    /// sequence.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub in_phase: String,
    /// Trigger on this frame instead, in `in_phase` or later. The proxy holds the frame until the
    /// server is down, then discards it and closes the connection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<FrameTrigger>,
    /// Time until the server is started again. A broker or bookie of a Pulsar cluster also stays
    /// down until the cluster has dropped it.
    pub down_for: DurationSpec,
    /// Kafka clusters only: how long the leader of all topics runs alone before it goes down. Its
    /// followers are paused from the start of the phase until then, and replicate nothing. The
    /// leader goes down earlier if it has acknowledged every event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alone_for: Option<DurationSpec>,
    /// Kafka clusters only: the leader goes down as the last in-sync replica. The source topic
    /// keeps only one other replica, which is paused until then, so most controllers run on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub last_in_sync: bool,
}

impl RestartSpec {
    pub(crate) fn freezes_followers(&self) -> bool {
        self.alone_for.is_some() || self.last_in_sync
    }
}

impl FaultSpec {
    /// Whether the fault drops the unsynced data of a server of this kind.
    pub(crate) fn cuts_power(&self, kind: ServerKind) -> bool {
        matches!(self, Self::Restart(spec) if spec.how == Takedown::PowerLoss)
            && self.takes_down(kind)
    }
}

/// The server that a `restart` takes down.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RestartTarget {
    /// The broker of the scenario. In a cluster, the one that leads or owns the source topic.
    Broker,
    /// The database that the workers write to.
    Database,
    /// Pulsar clusters only: a bookie of the newest ledger that has messages of the source topic.
    Bookie,
    /// Pulsar clusters only: the ZooKeeper server.
    Zookeeper,
    /// Kafka clusters only: the broker that coordinates the group of the first destination.
    Coordinator,
    /// Every node of the broker at once: a single server, or a cluster with all its roles.
    AllNodes,
}

impl RestartTarget {
    /// The server that it is, or is a part of.
    pub(crate) fn server(self) -> ServerRole {
        if self == Self::Database { ServerRole::Database } else { ServerRole::Broker }
    }

    /// Its role if the broker is a Pulsar cluster.
    pub(crate) fn node_role(self) -> Option<NodeRole> {
        match self {
            Self::Broker => Some(NodeRole::Broker),
            Self::Bookie => Some(NodeRole::Bookie),
            Self::Zookeeper => Some(NodeRole::ZooKeeper),
            Self::Database | Self::Coordinator | Self::AllNodes => None,
        }
    }
}

/// How a server becomes unavailable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Takedown {
    /// Shut down gracefully.
    Stopped,
    /// Kill with SIGKILL.
    Killed,
    /// Pause with all connections left open.
    Paused,
    /// Pulsar clusters only: cut off from the other nodes. Clients can still reach a broker.
    Isolated,
    /// `restart` only: kill with SIGKILL, and drop all data that was not synced to the disk.
    PowerLoss,
}

impl Takedown {
    /// What happens to the server's container. `None` if it keeps running.
    pub(crate) fn shutdown(self) -> Option<ShutdownMode> {
        match self {
            Self::Stopped => Some(ShutdownMode::Stopped),
            Self::Killed | Self::PowerLoss => Some(ShutdownMode::Killed),
            Self::Paused => Some(ShutdownMode::Paused),
            Self::Isolated => None,
        }
    }
}

impl From<ShutdownMode> for Takedown {
    fn from(mode: ShutdownMode) -> Self {
        match mode {
            ShutdownMode::Stopped => Self::Stopped,
            ShutdownMode::Killed => Self::Killed,
            ShutdownMode::Paused => Self::Paused,
        }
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
