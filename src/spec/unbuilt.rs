//! Faults that suites can already name and that the runner cannot inject yet.
//! What YAML says comes in and is planned as unsupported with its reason; nothing is ever injected.
//! A fault must never stay here once it is built: it gets a file of its own, and loses its reason.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::FaultSpec;
use crate::names::ID_PATTERN;

/// The clock of a worker runs ahead or behind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SkewSpec {
    /// Name of the fault inside its scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// Name of the worker in the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub worker: String,
    /// Seconds; less than zero is behind.
    pub by_s: i32,
}

/// Why a fault cannot be injected yet; `None` for those that can.
pub fn reason(fault: &FaultSpec) -> Option<&'static str> {
    match fault {
        FaultSpec::Skew(_) => Some("workers cannot be started with another clock yet"),
        FaultSpec::Kill(_)
        | FaultSpec::Stall(_)
        | FaultSpec::Freeze(_)
        | FaultSpec::Barrier(_)
        | FaultSpec::Cut(_)
        | FaultSpec::Frame(_)
        | FaultSpec::Withhold(_)
        | FaultSpec::Restart(_)
        | FaultSpec::Swap(_)
        | FaultSpec::Admin(_) => None,
    }
}
