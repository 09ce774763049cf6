//! Retriable broker errors that the proxy can return for a request.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Frame, kafka, pulsar};
use crate::names::ServerKind;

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

    /// The protocol that defines the error, and its code and name there.
    fn definition(self) -> (ServerKind, u8, &'static str) {
        use ServerKind::{Kafka, Pulsar};
        match self {
            Self::NotLeader => (Kafka, 6, "NOT_LEADER_OR_FOLLOWER"),
            Self::NotEnoughReplicas => (Kafka, 19, "NOT_ENOUGH_REPLICAS"),
            Self::RequestTimedOut => (Kafka, 7, "REQUEST_TIMED_OUT"),
            Self::RebalanceInProgress => (Kafka, 27, "REBALANCE_IN_PROGRESS"),
            Self::NotCoordinator => (Kafka, 16, "NOT_COORDINATOR"),
            Self::CoordinatorLoading => (Kafka, 14, "COORDINATOR_LOAD_IN_PROGRESS"),
            Self::PersistenceError => (Pulsar, 2, "PersistenceError"),
            Self::ServiceNotReady => (Pulsar, 6, "ServiceNotReady"),
            Self::TooManyRequests => (Pulsar, 14, "TooManyRequests"),
        }
    }

    pub fn server(self) -> ServerKind {
        self.definition().0
    }

    pub(super) fn code(self) -> u8 {
        self.definition().1
    }

    /// The request kinds that can fail with this error.
    pub fn request_kinds(self) -> &'static [&'static str] {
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
    pub fn is_applied(self) -> bool {
        self == Self::RequestTimedOut
    }

    /// Whether a real broker could return this error for the request.
    pub fn is_possible_for(self, request: &Frame) -> bool {
        self.response(request).is_some()
    }

    pub(super) fn response(self, request: &Frame) -> Option<Vec<u8>> {
        if !self.request_kinds().contains(&request.kind.as_str()) {
            return None;
        }
        match self.server() {
            ServerKind::Kafka => kafka::error_response(&request.bytes, self),
            ServerKind::Pulsar => pulsar::error_response(&request.bytes, self),
            ServerKind::Postgres => None,
        }
    }
}

impl fmt::Display for BrokerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.definition().2)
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
