//! Decides whether a request can get an error of the catalog. `BrokerError` names those that a
//! `frame` fault can use.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::catalog::{self, Effect, ErrorKind};
use super::{Frame, kafka, pulsar};
use crate::names::{BrokerKind, ServerKind};

/// A retriable broker error.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum BrokerError {
    /// Kafka's `NOT_LEADER_OR_FOLLOWER`, for `ProduceRequest` and `FetchRequest`.
    NotLeader,
    /// Kafka's `NOT_ENOUGH_REPLICAS`, for a `ProduceRequest` with `acks=all`.
    NotEnoughReplicas,
    /// Kafka's `REQUEST_TIMED_OUT`, for a `ProduceRequest` with `acks=all`. The broker still writes
    /// the records.
    RequestTimedOut,
    /// Kafka's `REBALANCE_IN_PROGRESS`, for `OffsetCommitRequest` and `HeartbeatRequest` in a
    /// classic group.
    RebalanceInProgress,
    /// Kafka's `NOT_COORDINATOR`, for `OffsetCommitRequest` and `HeartbeatRequest`.
    NotCoordinator,
    /// Kafka's `COORDINATOR_LOAD_IN_PROGRESS`, for `OffsetCommitRequest`.
    CoordinatorLoading,
    /// Pulsar's `PersistenceError`, for `Send`. The connection then closes.
    PersistenceError,
    /// Pulsar's `ServiceNotReady`, for `LookupTopic`, `Subscribe` and `Producer`.
    ServiceNotReady,
    /// Pulsar's `TooManyRequests`, for `LookupTopic` and `PartitionedTopicMetadata`.
    TooManyRequests,
}

impl BrokerError {
    pub const ALL: [Self; 9] = [
        Self::NotLeader,
        Self::NotEnoughReplicas,
        Self::RequestTimedOut,
        Self::RebalanceInProgress,
        Self::NotCoordinator,
        Self::CoordinatorLoading,
        Self::PersistenceError,
        Self::ServiceNotReady,
        Self::TooManyRequests,
    ];

    /// The protocol that defines the error, and its entry in the catalog.
    fn definition(self) -> (ServerKind, ErrorKind) {
        use ServerKind::{Kafka, Pulsar};
        match self {
            Self::NotLeader => (Kafka, catalog::kafka::NOT_LEADER_OR_FOLLOWER),
            Self::NotEnoughReplicas => (Kafka, catalog::kafka::NOT_ENOUGH_REPLICAS),
            Self::RequestTimedOut => (Kafka, catalog::kafka::REQUEST_TIMED_OUT),
            Self::RebalanceInProgress => (Kafka, catalog::kafka::REBALANCE_IN_PROGRESS),
            Self::NotCoordinator => (Kafka, catalog::kafka::NOT_COORDINATOR),
            Self::CoordinatorLoading => (Kafka, catalog::kafka::COORDINATOR_LOAD_IN_PROGRESS),
            Self::PersistenceError => (Pulsar, catalog::pulsar::PERSISTENCE_ERROR),
            Self::ServiceNotReady => (Pulsar, catalog::pulsar::SERVICE_NOT_READY),
            Self::TooManyRequests => (Pulsar, catalog::pulsar::TOO_MANY_REQUESTS),
        }
    }

    pub fn server(self) -> ServerKind {
        self.definition().0
    }

    pub(crate) fn name(self) -> &'static str {
        self.definition().1.name
    }

    /// The request kinds that can fail with this error.
    pub(crate) fn request_kinds(self) -> &'static [&'static str] {
        match self {
            Self::NotLeader => &["ProduceRequest", "FetchRequest"],
            Self::NotEnoughReplicas | Self::RequestTimedOut => &["ProduceRequest"],
            Self::RebalanceInProgress | Self::NotCoordinator => {
                &["OffsetCommitRequest", "HeartbeatRequest"]
            }
            Self::CoordinatorLoading => &["OffsetCommitRequest"],
            Self::PersistenceError => &["Send"],
            Self::ServiceNotReady => &["LookupTopic", "Subscribe", "Producer"],
            Self::TooManyRequests => &["LookupTopic", "PartitionedTopicMetadata"],
        }
    }

    /// Whether the request reaches the broker despite the error.
    pub(crate) fn is_applied(self) -> bool {
        self.definition().1.effect == Effect::Applied
    }

    /// Whether a real broker could return this error for the request.
    pub fn is_possible_for(self, request: &Frame) -> bool {
        self.request_kinds().contains(&request.kind.as_str())
            && possible_error(request, self.name()).is_some()
    }
}

impl fmt::Display for BrokerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The bytes that the proxy sends to make a request fail.
#[derive(Debug)]
pub(crate) enum ErrorInjection {
    /// A request for the server, whose response will be replaced with the error.
    Request(Vec<u8>),
    /// The error, for the client.
    Response(Vec<u8>),
}

/// How each protocol fails a request.
pub(super) enum Failure {
    Kafka(kafka::Failure),
    /// The response.
    Pulsar(Vec<u8>),
}

impl Failure {
    pub(super) fn of(request: &Frame, error_name: &str) -> Option<(ErrorKind, Self)> {
        let (broker, method) = match request.kind.strip_suffix("Request") {
            Some(method) => (BrokerKind::Kafka, method),
            None => (BrokerKind::Pulsar, request.kind.as_str()),
        };
        let error = catalog::request(broker, method)?.error(error_name)?;
        let failure = match broker {
            BrokerKind::Kafka => Self::Kafka(kafka::Failure::of(&request.bytes, error)?),
            BrokerKind::Pulsar => Self::Pulsar(pulsar::error_response(&request.bytes, error)?),
        };
        Some((error, failure))
    }
}

/// The error with this name, if a real broker could return it for the request.
pub(crate) fn possible_error(request: &Frame, error_name: &str) -> Option<ErrorKind> {
    Failure::of(request, error_name).map(|(error, _)| error)
}
