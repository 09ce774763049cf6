//! Faults that suites can name but the runner cannot inject.
//! Their cells are planned as unsupported.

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
    pub(crate) by_s: i32,
}

/// Why the runner cannot inject a fault, or `None` if it can.
pub(crate) fn unsupported_reason(fault: &FaultSpec) -> Option<&'static str> {
    matches!(fault, FaultSpec::Skew(_)).then_some("clock skew is not implemented")
}
