//! A program that changes its version during a unit, for `try --against`.

use serde::{Deserialize, Serialize};

use super::program::ServiceSpec;

/// Each instance starts as one version, and comes back as the other after a fault has ended it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Deployment {
    pub(crate) direction: Direction,
    /// It is never saved, because its command and variables may have secrets.
    #[serde(skip)]
    pub(crate) old: Option<Box<ServiceSpec>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Direction {
    Upgrade,
    Rollback,
}

impl Deployment {
    pub(crate) fn runs_old(&self, is_replacement: bool) -> bool {
        is_replacement == (self.direction == Direction::Rollback)
    }
}
