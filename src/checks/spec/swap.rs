//! The `swap` fault: a server upgrade or rollback.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::cut::ServerRole;
use super::duration::DurationSpec;
use super::frame::FrameTrigger;
use super::restart::ShutdownMode;
use super::version::Version;
use crate::evidence::event::FollowUp;
use crate::names::{ID_PATTERN, ServerKind};

/// Upgrades or rolls back a server on the same data. A cluster is changed one node at a time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SwapSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// The server to upgrade or roll back.
    pub target: ServerRole,
    /// The version of the upgrade path to switch to.
    pub to: UpgradeSide,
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
    /// Time until the other version is started.
    pub down_for: DurationSpec,
    /// Whether that version is expected to accept the data in this scenario. Overrides the upgrade
    /// path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expects: Option<UpgradeOutcome>,
    /// The steps that follow the last node, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub then: Vec<FollowUp>,
}

/// One of the two versions of an upgrade path.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "End")]
pub enum UpgradeSide {
    /// The version before the upgrade, on which the scenario starts.
    Old,
    /// The version after the upgrade.
    #[default]
    New,
}

impl UpgradeSide {
    /// Lets serde omit the default value.
    pub(crate) fn is_new(&self) -> bool {
        *self == Self::New
    }

    pub(crate) fn other(self) -> Self {
        if self.is_new() { Self::Old } else { Self::New }
    }
}

/// An upgrade path between two versions of a server, on the same data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "PathSpec")]
pub struct ServerUpgradePath {
    /// The server to upgrade.
    pub server: ServerKind,
    /// The version to upgrade from.
    #[schemars(with = "Version")]
    pub from: String,
    /// The version to upgrade to.
    #[schemars(with = "Version")]
    pub to: String,
    /// Whether the new version accepts the old version's data. Default: `takes_over`.
    #[serde(default, skip_serializing_if = "UpgradeOutcome::is_default")]
    pub forth: UpgradeOutcome,
    /// Whether the old version accepts the new version's data in a rollback.
    #[serde(default, skip_serializing_if = "UpgradeOutcome::is_default")]
    pub back: UpgradeOutcome,
}

/// How a server responds to data written by another version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Ending")]
pub enum UpgradeOutcome {
    /// The server starts and uses the data.
    #[default]
    TakesOver,
    /// The server exits with an error message.
    Refuses,
}

impl UpgradeOutcome {
    fn is_default(&self) -> bool {
        *self == Self::TakesOver
    }
}

impl ServerUpgradePath {
    pub fn version(&self, side: UpgradeSide) -> &str {
        match side {
            UpgradeSide::Old => &self.from,
            UpgradeSide::New => &self.to,
        }
    }

    /// Whether the version that the swap starts is expected to accept the data.
    pub(crate) fn expected_outcome(&self, swap: &SwapSpec) -> UpgradeOutcome {
        swap.expects.unwrap_or(match swap.to {
            UpgradeSide::Old => self.back,
            UpgradeSide::New => self.forth,
        })
    }
}
