//! The `barrier` fault: handlers that wait for each other at a failpoint.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::FailpointTrigger;
use crate::names::ID_PATTERN;

/// Synchronizes workers on one event. Every process of these workers must either pause at the
/// failpoint or be blocked in the database by a process that is paused there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BarrierSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// The worker (all of its processes), failpoint and event to synchronize on.
    pub when: FailpointTrigger,
    /// Additional workers whose processes must all reach the barrier.
    #[serde(default)]
    #[schemars(inner(regex(pattern = ID_PATTERN)))]
    pub with: Vec<String>,
}

impl BarrierSpec {
    /// Whether the processes of this worker must reach the barrier.
    pub(crate) fn includes(&self, worker: &str) -> bool {
        self.when.worker == worker || self.with.iter().any(|name| name == worker)
    }

    /// The names of the workers that must reach the barrier.
    pub fn workers(&self) -> BTreeSet<&str> {
        self.with.iter().chain([&self.when.worker]).map(String::as_str).collect()
    }
}
