//! The `terminate` fault: SIGTERM at a failpoint.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::FailpointTrigger;
use super::kill::AfterKill;
use crate::names::ID_PATTERN;

/// The signal number on every Linux architecture.
pub(crate) const SIGTERM: i32 = 15;
/// The time between SIGTERM and SIGKILL. This is the Kubernetes default.
pub(crate) const GRACE: Duration = Duration::from_secs(30);

/// The signals from 1, without `SIG`, as on x86-64 and arm64.
pub(crate) const SIGNAL_NAMES: &str = "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE \
    ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS";

pub(crate) fn signal_name(signal: i32) -> String {
    match (1..).zip(SIGNAL_NAMES.split(' ')).find(|(number, _)| *number == signal) {
        Some((_, name)) => format!("SIG{name}"),
        None => format!("signal {signal}"),
    }
}

/// Sends SIGTERM to a worker process at a failpoint, then releases its handler.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TerminateSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// The trigger of the fault.
    pub when: FailpointTrigger,
    /// Whether the worker restarts after it exits.
    pub then: AfterKill,
}
