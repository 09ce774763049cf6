//! The `swap` fault: a server upgrade or rollback.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::cut::Server;
use super::frame::FrameTrigger;
use super::restart::HowDown;
use super::time::Time;
use super::version::Version;
use crate::names::{ID_PATTERN, ServerKind};

/// Another version of a server on the same data; of a cluster, one broker after the other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SwapSpec {
    /// Name of the fault inside its scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// Which server is exchanged.
    pub target: Server,
    /// The end of the path that it comes back as.
    pub to: End,
    /// How it goes down.
    pub how: HowDown,
    /// Phase in whose middle it happens; several in one phase follow each other.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub in_phase: String,
    /// The frame over which it happens instead, from that phase on: it waits on its link until the
    /// server is down, and never arrives. Its connection ends in its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<FrameTrigger>,
    /// Time until the other version is started.
    pub down_for: Time,
    /// What that version does with the data here, where the story makes it do something else than
    /// the path says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expects: Option<Ending>,
}

/// One of the two versions of a path.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum End {
    /// The version from which the path leads, and with which the scenario begins.
    Old,
    /// The version that comes after it.
    #[default]
    New,
}

impl End {
    /// What is mostly so, and left out of documents.
    pub fn is_new(&self) -> bool {
        *self == Self::New
    }
}

/// A way from one version of a server to another one, on the same data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PathSpec {
    /// The server that is exchanged.
    pub server: ServerKind,
    /// The version before.
    #[schemars(with = "Version")]
    pub from: String,
    /// The version after.
    #[schemars(with = "Version")]
    pub to: String,
    /// What the new version does with the data of the old one; it takes them over if left out.
    #[serde(default, skip_serializing_if = "Ending::is_usual")]
    pub forth: Ending,
    /// What the old version does with the data that the new one leaves, if anybody tries.
    #[serde(default, skip_serializing_if = "Ending::is_usual")]
    pub back: Ending,
}

/// What a version does with the data of another one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// It goes on with them.
    #[default]
    TakesOver,
    /// It ends by itself and says why.
    Refuses,
}

impl Ending {
    fn is_usual(&self) -> bool {
        *self == Self::TakesOver
    }
}

impl PathSpec {
    /// The version at an end of the path.
    pub fn version(&self, end: End) -> &str {
        match end {
            End::Old => &self.from,
            End::New => &self.to,
        }
    }

    /// What is known to happen on the way that a swap takes.
    pub fn ending(&self, swap: &SwapSpec) -> Ending {
        swap.expects.unwrap_or(match swap.to {
            End::Old => self.back,
            End::New => self.forth,
        })
    }
}
