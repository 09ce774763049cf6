//! The `barrier` fault: handlers that wait for each other at a failpoint.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::PointTrigger;
use crate::names::ID_PATTERN;

/// Whom a barrier brings together, where, and with which event. Every process of its workers has to
/// come: it is held at the point, or the database shows that it waits for one that is held there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BarrierSpec {
    /// Name of the fault inside its scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// Where they meet: a worker with all of its processes, the point, and the event.
    pub when: PointTrigger,
    /// Other workers that have to come as well, with all of their processes.
    #[serde(default)]
    #[schemars(inner(regex(pattern = ID_PATTERN)))]
    pub with: Vec<String>,
}

impl BarrierSpec {
    /// Whether processes of this worker have to come.
    pub fn wants(&self, worker: &str) -> bool {
        self.when.worker == worker || self.with.iter().any(|name| name == worker)
    }

    /// Names of the workers that have to come, each once.
    pub fn workers(&self) -> BTreeSet<&str> {
        self.with.iter().chain([&self.when.worker]).map(String::as_str).collect()
    }
}
