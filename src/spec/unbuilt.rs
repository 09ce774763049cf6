//! Faults that suites can already name and that the runner cannot inject yet.
//! What YAML says comes in and is planned as unsupported with its reason; nothing is ever injected.
//! A fault must never stay here once it is built: it gets a file of its own, and loses its reason.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::FaultSpec;
use crate::names::ID_PATTERN;

/// Clock skew for a worker. Not implemented.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SkewSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// Name of the worker in the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub worker: String,
    /// Clock offset in seconds. A negative value sets the clock back.
    pub by_s: i32,
}

/// Why a fault cannot be injected yet; `None` for those that can.
pub fn reason(fault: &FaultSpec) -> Option<&'static str> {
    match fault {
        FaultSpec::Skew(_) => Some("clock skew is not implemented"),
        FaultSpec::Kill(_)
        | FaultSpec::Terminate(_)
        | FaultSpec::Stall(_)
        | FaultSpec::Freeze(_)
        | FaultSpec::Barrier(_)
        | FaultSpec::Cut(_)
        | FaultSpec::Frame(_)
        | FaultSpec::Withhold(_)
        | FaultSpec::Restart(_)
        | FaultSpec::Chaos(_)
        | FaultSpec::Swap(_)
        | FaultSpec::Admin(_) => None,
    }
}
