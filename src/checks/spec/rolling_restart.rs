//! The `rolling_restart` fault: the instances of a consumer are replaced while events arrive.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::names::ID_PATTERN;

/// Restarts the instances of an unmodified consumer one after another, as a deployment does. The
/// workload is spread over the restarts, which needs a producer with `streamed_workload`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RollingRestartSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) id: String,
    /// A consumer with a `count` of at least 2, unless `surge` is set.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) worker: String,
    /// Sends SIGKILL instead of SIGTERM.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) kill: bool,
    /// Starts a new instance before each one stops, and does not start the old one again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) surge: bool,
}
