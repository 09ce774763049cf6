//! The host and the run: settings, ports, the run lock, the Docker connection, machine health and
//! the files that ship with ackproof.

#[cfg(feature = "servers")]
pub(crate) mod checkout;
#[cfg(feature = "servers")]
pub(crate) mod docker;
#[cfg(feature = "servers")]
pub(crate) mod dotenv;
#[cfg(feature = "servers")]
pub(crate) mod health;
#[cfg(feature = "servers")]
pub(crate) mod ports;
pub(crate) mod private_files;
#[cfg(feature = "servers")]
pub(crate) mod round;
#[cfg(feature = "servers")]
pub(crate) mod run_lock;
#[cfg(feature = "servers")]
pub(crate) mod search_path;
#[cfg(feature = "servers")]
pub(crate) mod settings;
#[cfg(feature = "servers")]
pub(crate) mod tls;

use crate::evidence::event::Process;
use crate::names::setup_failure::SetupFailure;

/// A failure of the test environment, such as Docker, a server or a process.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{what}: {detail}")]
pub struct EnvError {
    /// The operation or resource that failed.
    pub(crate) what: String,
    /// The cause and, where known, the fix.
    pub(crate) detail: String,
    pub(crate) setup_failure: Option<SetupFailure>,
}

impl EnvError {
    pub fn new(context: impl Into<String>, detail: impl std::fmt::Display) -> Self {
        Self { what: context.into(), detail: detail.to_string(), setup_failure: None }
    }

    pub(crate) fn with_setup_failure(self, failure: SetupFailure) -> Self {
        Self { setup_failure: Some(failure), ..self }
    }
}

/// Two workers, of which one waits for a PostgreSQL lock that the other holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LockWait {
    pub(crate) waiter: Process,
    pub(crate) blocker: Process,
}

/// The proxy's counters for a unit's connections to one server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct TrafficCounters {
    /// Connections that a network fault has reset, refused, stalled or throttled.
    pub(crate) met: u64,
    /// Bytes from the server that reached the workers targeted by the last network fault.
    pub(crate) to_workers: u64,
    /// Bytes forwarded at a throttled rate, in both directions.
    pub(crate) slowed: u64,
}
