//! The `outage` fault: requests keep failing for a time, and the worker may be interrupted while it
//! retries.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::cut::ServerRole;
use super::duration::DurationSpec;
use super::frame::{FrameAction, FrameSpec, FrameTrigger};
use crate::names::{ID_PATTERN, ServerKind};

/// Fails one request of a worker, and then every later one like it until the outage ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OutageSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) id: String,
    /// The first request that fails. If it is selected by `event`, later requests fail only if they
    /// refer to some event.
    pub(crate) at: FrameTrigger,
    /// How requests fail: `sql_error`, `error` or `refuse`. With `sever`, the server is unreachable
    /// instead: all connections of the unit to it are reset, including new ones.
    pub(crate) action: FrameAction,
    /// Fails only the requests that refer to the event in `at`, so that other events can overtake
    /// it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) only_event: bool,
    /// The duration of the outage.
    pub(crate) lasts: DurationSpec,
    /// Interrupts an unmodified consumer while its requests still fail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) then: Option<Interruption>,
}

/// A second fault during an outage. A process that exits on the error needs none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Interruption {
    /// Send SIGTERM after the first failure. The outage ends when the process has exited, or after
    /// `lasts`. The process is then restarted.
    Terminate,
    /// Send SIGKILL as soon as the broker shows the failing event as acknowledged, or after
    /// `lasts`. The process is then restarted.
    Kill,
    /// Start a second instance, whose requests succeed. The outage ends `lasts` after it has joined
    /// the Kafka group or taken over the Pulsar subscription.
    Rebalance,
}

impl OutageSpec {
    /// The `frame` fault that is equivalent to the first failure.
    pub(crate) fn first_failure(&self) -> FrameSpec {
        self.at.as_fault(&self.id, self.action)
    }

    /// The server whose connections are reset during the outage, if any.
    pub(crate) fn unreachable_server(&self) -> Option<ServerRole> {
        let is_database = self.at.frame.contains_key(&ServerKind::Postgres);
        let server = if is_database { ServerRole::Database } else { ServerRole::Broker };
        (self.action == FrameAction::Sever).then_some(server)
    }
}
