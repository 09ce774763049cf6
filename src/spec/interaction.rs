//! The `interaction` fault: an interaction, an action and a position in the workload.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::cut::ServerRole;
use super::descriptor::{Descriptor, Trigger};
use super::duration::DurationSpec;
use super::outage::Interruption;
use crate::names::ID_PATTERN;
use crate::names::interaction::{Dependency, Interaction, Operation};
use crate::wire::SqlError;

/// A fault at one request of a `program`, in any protocol.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct InteractionFault {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub(crate) id: String,
    /// The kind of request.
    pub(crate) at: Interaction,
    /// Counts only the requests with the id of this workload event (1-based). Default: all
    /// requests after the start-up of the process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) event: Option<u32>,
    /// For requests that contain no event id: counts those that follow the worker's first request
    /// for `event`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) without_id: bool,
    /// Selects the n-th of those requests. Default: 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) nth: Option<u32>,
    /// What happens at the request.
    pub(crate) action: Action,
    /// How the request fails, for `error`, `lasting_error` and `outage`. Default: `refuse`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<RequestError>,
    /// How long the request is held, not counting time in which the program waits for a CPU. An
    /// error lasts this long, or up to twice as long until four attempts have failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) lasts: Option<DurationSpec>,
    /// Interrupts the program during a `lasting_error`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) then: Option<Interruption>,
    /// Holds back this many events at the end of the workload. The last one is published after the
    /// fault, and the others during it. It needs a reference producer with `streamed_workload`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) later_events: Option<u32>,
}

/// The interaction and action of a script's fault. Its step gives the position and the duration.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RequestFault {
    /// The protocol's name for the request, such as `Produce`, `EndTxn` or `CloseProducer`.
    /// Default: any.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub method: String,
    /// What happens at the request.
    pub action: Action,
    /// The protocol's name for the error, such as `NOT_COORDINATOR` or `ServiceNotReady`. Default:
    /// the connection closes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// What happens at a request.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "InteractionAction")]
pub(crate) enum Action {
    /// Hold the request for `lasts`, then kill and restart the process. The request has no effect.
    KillBefore,
    /// Apply the request, then kill and restart the process before it gets the response.
    KillAfter,
    /// Fail the request once.
    Error,
    /// Fail the request, and its retries for the same event, for `lasts`.
    LastingError,
    /// Fail this operation for every event, for `lasts`. With `disconnect`, the server is
    /// unreachable.
    Outage,
    /// Apply the request and close its connection without a response.
    LoseResponse,
    /// Hold the request for `lasts` while other work goes on, then apply it.
    Delay,
    /// Neither apply nor answer the request. Its connection closes after `lasts`.
    NoResponse,
    /// Like `no_response`, but apply the request.
    Timeout,
    /// Send SIGTERM, and apply the request after `lasts`. The process is then restarted.
    Terminate,
    /// Start a second instance, and keep the first one busy until they have divided the work.
    Join,
    /// Hold the request until the broker has redelivered its event to a second instance.
    TakeOver,
    /// Close the client's connection, and apply the request only after `lasts`.
    DeliverLate,
}

/// How a request fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RequestError {
    /// The server's usual error: a deadlock, a serialization failure at a commit, status 503, or a
    /// broker error that clients do not retry. If there is none, the connection closes.
    Refuse,
    /// The connection closes before the request arrives.
    Disconnect,
    /// Status 429 with `Retry-After: 1`.
    RateLimit,
    /// This PostgreSQL error.
    Sql(SqlError),
}

impl InteractionFault {
    pub(super) fn describe(&self) -> Descriptor<'_> {
        let is_ended = matches!(self.then, Some(Interruption::Terminate | Interruption::Kill));
        Descriptor {
            restarts_worker: is_ended || self.action.ends_process(),
            affects_any_event: true,
            ..Descriptor::new("interaction", &self.id, Trigger::Interaction(self), "LIFE-1")
        }
    }

    pub(crate) fn starts_second_instance(&self) -> bool {
        matches!(self.action, Action::Join | Action::TakeOver)
            || self.then == Some(Interruption::Rebalance)
    }

    /// The server whose connections are refused while the fault lasts, if any.
    pub(crate) fn unreachable_server(&self) -> Option<ServerRole> {
        let server = match self.at.dependency {
            Dependency::Broker => ServerRole::Broker,
            Dependency::Database => ServerRole::Database,
            Dependency::Http => return None,
        };
        let disconnects = self.request_error() == Some(RequestError::Disconnect);
        (self.action == Action::Outage && disconnects).then_some(server)
    }

    /// What happens to the request, as the predicate of a sentence.
    pub(crate) fn describe_handling(&self) -> String {
        let text = match self.request_error() {
            Some(RequestError::Sql(error)) => return format!("gets {error}"),
            Some(RequestError::Refuse) if self.at.dependency == Dependency::Http => {
                "gets status 503"
            }
            Some(RequestError::Refuse) => "is refused",
            Some(RequestError::RateLimit) => "gets status 429",
            Some(RequestError::Disconnect) => "is lost with its connection",
            None if self.action.acts_on_response() => "is applied but gets no response",
            None if self.action.completes_request() => "is held back",
            None => "is not forwarded",
        };
        text.to_owned()
    }

    /// The error that the request gets, if the action makes it fail.
    pub(crate) fn request_error(&self) -> Option<RequestError> {
        let chosen = self.error.unwrap_or(RequestError::Refuse);
        let error = match (chosen, self.at.dependency, self.at.operation) {
            (RequestError::Refuse, Dependency::Database, Operation::Commit) => {
                RequestError::Sql(SqlError::SerializationFailure)
            }
            (RequestError::Refuse, Dependency::Database, _) => {
                RequestError::Sql(SqlError::Deadlock)
            }
            (RequestError::Refuse, _, Operation::Deliver) => RequestError::Disconnect,
            _ => chosen,
        };
        self.action.fails_request().then_some(error)
    }
}

impl Action {
    pub(crate) fn ends_process(self) -> bool {
        matches!(self, Self::KillBefore | Self::KillAfter | Self::Terminate)
    }

    pub(crate) fn fails_request(self) -> bool {
        self == Self::Error || self.keeps_failing()
    }

    pub(crate) fn keeps_failing(self) -> bool {
        matches!(self, Self::LastingError | Self::Outage)
    }

    /// Whether it begins only when the server has applied the request.
    pub(crate) fn acts_on_response(self) -> bool {
        matches!(self, Self::KillAfter | Self::LoseResponse | Self::Timeout)
    }

    /// Whether the request is only late, and then gets its usual response.
    pub(crate) fn completes_request(self) -> bool {
        matches!(self, Self::Delay | Self::Terminate | Self::Join | Self::TakeOver)
    }

    /// Whether the request or its response waits until the fault releases it.
    pub(crate) fn holds_request(self) -> bool {
        self.completes_request()
            || matches!(self, Self::KillBefore | Self::NoResponse | Self::Timeout)
    }
}
