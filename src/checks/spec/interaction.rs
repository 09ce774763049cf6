//! The `interaction` fault: an interaction, an action and a position in the workload.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::cut::ServerRole;
use super::duration::DurationSpec;
use super::outage::Interruption;
use crate::names::interaction::{Dependency, Interaction, Operation};
use crate::names::{BrokerKind, ID_PATTERN, serialized_name};
use crate::wire::operation::Side;
use crate::wire::{SqlError, catalog};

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
    /// for `event`. They may belong to a later event, so the receipt names none.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) without_id: bool,
    /// With `without_id`: publishes `event` alone once the program is idle, and counts the requests
    /// from its delivery on. Later events follow singly until the fault starts, and the receipt
    /// names the one in progress. It needs the `state` check, and a reference producer with
    /// `streamed_workload`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) alone: bool,
    /// Counts only the requests that a restarted process sends before it has work. For `evict`,
    /// counts those that it sends after it has joined its group.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) at_restart: bool,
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
    /// error lasts this long, or up to twice as long until `min_attempts` have failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) lasts: Option<DurationSpec>,
    /// The number of failed attempts for which a `lasting_error` or `outage` waits. Default: 4.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) min_attempts: Option<u32>,
    /// Ends a `lasting_error` early if the process exits.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) until_exit: bool,
    /// Interrupts the program during a `lasting_error`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) then: Option<Interruption>,
    /// Holds back this many events at the end of the workload. The last one is published after the
    /// fault, and the others during it. It needs a reference producer with `streamed_workload`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) later_events: Option<u32>,
    /// For `kill_before`: publishes the `later_events` while the request is held, instead of after
    /// the kill. For `take_over`: only the second instance gets them. The request is held until
    /// that instance has handled them, and the first one is killed when it has come to rest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) overtaken: bool,
    /// Publishes the events topic by topic, and lets the program handle each topic before the next.
    /// It needs the `state` check, and a reference producer with `streamed_workload`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) topic_order: Option<TopicOrder>,
}

/// The order in which a program gets its input topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum TopicOrder {
    /// The first topic, and then the others by name, as in the first serial run.
    Forward,
    /// The opposite order, as in the second serial run.
    Reverse,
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

/// Why a script cannot have a fault.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RequestFaultError {
    #[error("a script cannot use the action `{name}`: use one of {}", .known.join(", "))]
    UnsupportedAction { name: String, known: Vec<String> },
    #[error("unknown request `{name}`: use one of {}", .known.join(", "))]
    UnknownMethod { name: String, known: Vec<&'static str> },
    #[error("`error` requires the action `error` or `lasting_error`")]
    NoFailure,
    #[error("`{method}` has no error response: remove `error`, so that its connection closes")]
    NoErrorResponse { method: String },
    #[error("this request cannot get the error `{name}`: use one of {}", .known.join(", "))]
    Impossible { name: String, known: Vec<&'static str> },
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
    /// Hold this request, and all others to its server, for `lasts`. They are then applied.
    Pause,
    /// Hold the request for `lasts`, and likewise its next attempt for the same event.
    Outlast,
    /// Kill the process. The server then refuses the connections of its successor for `lasts`.
    ColdStart,
    /// Kafka: remove the consumer from its group, then apply the request. It can rejoin after
    /// `lasts`.
    Evict,
    /// Clusters only: hold the request until the program's topics have another leader or owner,
    /// then forward it to the old one, which keeps running.
    MoveLeader,
}

/// What an action does with the request itself. The proxy, the endpoints and the receipts follow
/// from this, so that they need not list the actions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Handling {
    Fail,
    HoldThenApply,
    HoldThenDiscard,
    /// The client loses its connection, and the server gets the request after the hold.
    DeliverLate,
    DropResponse,
    HoldResponse,
    /// The request is applied, and the process then loses all of its servers.
    Disconnect,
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
    /// This PostgreSQL error, or the nearest one of another database.
    Sql(SqlError),
    /// Status 401.
    Unauthorized,
    /// Status 403, or SQLSTATE 42501 in PostgreSQL. At a Kafka delivery, the connection closes and
    /// later fetches get `TOPIC_AUTHORIZATION_FAILED`.
    Forbidden,
    /// Status 404.
    NotFound,
}

impl RequestError {
    /// The status with which an HTTP endpoint responds.
    pub(crate) fn http_status(self) -> Option<u16> {
        match self {
            Self::Unauthorized => Some(401),
            Self::Forbidden => Some(403),
            Self::NotFound => Some(404),
            Self::RateLimit => Some(429),
            Self::Refuse => Some(503),
            Self::Disconnect | Self::Sql(_) => None,
        }
    }
}

impl InteractionFault {
    /// At the first such request, without any further setting.
    pub(crate) fn new(id: &str, at: Interaction, action: Action) -> Self {
        Self {
            id: id.to_owned(),
            at,
            event: None,
            without_id: false,
            alone: false,
            at_restart: false,
            nth: None,
            action,
            error: None,
            lasts: None,
            min_attempts: None,
            until_exit: false,
            then: None,
            later_events: None,
            overtaken: false,
            topic_order: None,
        }
    }

    pub(crate) fn holds_back_events(&self) -> bool {
        self.later_events.is_some() || self.topic_order.is_some() || self.alone
    }

    pub(crate) fn refuses_fetches(&self) -> bool {
        self.at.operation == Operation::Deliver && self.error == Some(RequestError::Forbidden)
    }

    pub(crate) fn starts_second_instance(&self) -> bool {
        matches!(self.action, Action::Join | Action::TakeOver)
            || self.then == Some(Interruption::Rebalance)
    }

    /// The server whose connections are refused while the fault lasts, if any. A store has the
    /// role of the database.
    pub(crate) fn unreachable_server(&self) -> Option<ServerRole> {
        let server = match self.at.dependency {
            Dependency::Broker => ServerRole::Broker,
            Dependency::Database | Dependency::Tcp => ServerRole::Database,
            Dependency::Http => return None,
        };
        let disconnects = self.request_error() == Some(RequestError::Disconnect);
        (self.action == Action::Outage && disconnects).then_some(server)
    }

    /// What happens to the request, as the predicate of a sentence.
    pub(crate) fn describe_handling(&self) -> String {
        let status = self.request_error().and_then(RequestError::http_status);
        if let Some(status) = status.filter(|_| self.at.dependency == Dependency::Http) {
            return format!("gets status {status}");
        }
        let text = match self.request_error() {
            Some(RequestError::Sql(error)) if self.at.is_with_store() => match error {
                SqlError::Deadlock | SqlError::SerializationFailure => "gets a transient error",
                SqlError::StatementTimeout => "gets a timeout error",
                SqlError::ReadOnly => "gets a read-only error",
            },
            Some(RequestError::Sql(error)) => return format!("gets {error}"),
            Some(RequestError::Forbidden) if self.refuses_fetches() => {
                "is lost, and the next fetches are not authorized"
            }
            Some(RequestError::Forbidden) => "gets SQLSTATE 42501 (permission denied)",
            Some(RequestError::Disconnect) => "is lost with its connection",
            Some(_) => "is refused",
            None if self.action.acts_on_response() => "is applied but gets no response",
            None if self.action.completes_request() => "is held back",
            None if self.action.applies_after_hold() => "is held back and loses its connection",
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
            (RequestError::Refuse, _, Operation::Deliver) | (_, Dependency::Tcp, _) => {
                RequestError::Disconnect
            }
            _ => chosen,
        };
        self.action.fails_request().then_some(error)
    }
}

impl RequestFault {
    pub(crate) fn check(&self, broker: BrokerKind) -> Result<(), RequestFaultError> {
        if !Action::IN_SCRIPTS.contains(&self.action) {
            let name = serialized_name(&self.action);
            let known = Action::IN_SCRIPTS.iter().map(serialized_name).collect();
            return Err(RequestFaultError::UnsupportedAction { name, known });
        }
        let requests = match catalog::request(broker, &self.method) {
            Some(request) => std::slice::from_ref(request),
            None if self.method.is_empty() => catalog::requests(broker),
            None => {
                let known =
                    catalog::requests(broker).iter().map(|request| request.method).collect();
                return Err(RequestFaultError::UnknownMethod { name: self.method.clone(), known });
            }
        };
        let Some(name) = self.error.clone() else { return Ok(()) };
        let errors = requests.iter().flat_map(catalog::RequestKind::accepted_errors);
        let known: BTreeSet<_> = errors.map(|error| error.name).collect();
        if !matches!(self.action, Action::Error | Action::LastingError) {
            Err(RequestFaultError::NoFailure)
        } else if known.is_empty() {
            Err(RequestFaultError::NoErrorResponse { method: self.method.clone() })
        } else if known.contains(name.as_str()) {
            Ok(())
        } else {
            Err(RequestFaultError::Impossible { name, known: Vec::from_iter(known) })
        }
    }
}

impl Action {
    /// The actions that leave the process alone.
    pub(crate) const IN_SCRIPTS: [Self; 8] = [
        Self::Error,
        Self::LastingError,
        Self::Outage,
        Self::LoseResponse,
        Self::Delay,
        Self::NoResponse,
        Self::Timeout,
        Self::DeliverLate,
    ];

    pub(crate) fn handling(self) -> Handling {
        match self {
            Self::Error | Self::LastingError | Self::Outage => Handling::Fail,
            Self::Delay | Self::Pause | Self::Outlast | Self::MoveLeader => Handling::HoldThenApply,
            Self::Terminate | Self::Join | Self::TakeOver | Self::Evict => Handling::HoldThenApply,
            Self::KillBefore | Self::ColdStart | Self::NoResponse => Handling::HoldThenDiscard,
            Self::DeliverLate => Handling::DeliverLate,
            Self::LoseResponse => Handling::DropResponse,
            Self::Timeout => Handling::HoldResponse,
            Self::KillAfter => Handling::Disconnect,
        }
    }

    pub(crate) fn needs_duration(self) -> bool {
        self.keeps_failing()
            || matches!(self, Self::Delay | Self::NoResponse | Self::Timeout | Self::DeliverLate)
            || matches!(self, Self::Pause | Self::Outlast | Self::ColdStart | Self::Evict)
    }

    /// Whether it begins at this half of an exchange.
    pub(crate) fn applies_at(self, side: Side) -> bool {
        match side {
            Side::Request => !self.acts_on_response(),
            Side::Response => self.acts_on_response(),
            Side::OneWay => true,
        }
    }

    pub(crate) fn ends_process(self) -> bool {
        matches!(self, Self::KillBefore | Self::KillAfter | Self::Terminate | Self::ColdStart)
    }

    pub(crate) fn fails_request(self) -> bool {
        self.handling() == Handling::Fail
    }

    pub(crate) fn keeps_failing(self) -> bool {
        matches!(self, Self::LastingError | Self::Outage)
    }

    /// Whether it begins only when the server has applied the request.
    pub(crate) fn acts_on_response(self) -> bool {
        let handling = self.handling();
        matches!(handling, Handling::Disconnect | Handling::DropResponse | Handling::HoldResponse)
    }

    /// Whether the request is only late, and then gets its usual response.
    pub(crate) fn completes_request(self) -> bool {
        self.handling() == Handling::HoldThenApply
    }

    /// Whether the server gets the request when the fault releases it.
    pub(crate) fn applies_after_hold(self) -> bool {
        matches!(self.handling(), Handling::HoldThenApply | Handling::DeliverLate)
    }

    /// Whether the request or its response waits until the fault releases it.
    pub(crate) fn holds_request(self) -> bool {
        !matches!(self.handling(), Handling::Fail | Handling::DropResponse | Handling::Disconnect)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_fault_must_fit_its_broker_and_its_request() {
        for (method, action, error, is_valid) in [
            ("EndTxn", Action::DeliverLate, None, true),
            ("EndTxn", Action::Error, Some("NOT_COORDINATOR"), true),
            ("", Action::LastingError, Some("NOT_COORDINATOR"), true),
            ("EndTxn", Action::KillBefore, None, false),
            ("EndTxn", Action::Outage, Some("NOT_COORDINATOR"), false),
            ("Fetch", Action::Error, Some("NOT_COORDINATOR"), false),
            ("ApiVersions", Action::Error, Some("NOT_COORDINATOR"), false),
            ("Send", Action::Delay, None, false),
        ] {
            let fault =
                RequestFault { method: method.to_owned(), action, error: error.map(String::from) };
            assert_eq!(fault.check(BrokerKind::Kafka).is_ok(), is_valid, "{fault:?}");
        }
    }
}
