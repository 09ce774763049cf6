//! What a frame means in the interaction model. Each dissector translates its frames into these
//! operations, so that triggers need not know a protocol.

use super::name_use::NameUse;
use super::postgres::access::Access;
use super::postgres::text::SqlText;
use super::{Frame, SqlError, is_acknowledgment, is_delivery};
use crate::names::ServerKind;
use crate::names::interaction::Operation;

/// Which half of an exchange a frame is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    Request,
    Response,
    /// A delivery, or a request that gets no response.
    OneWay,
}

/// One operation that a frame requests or completes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FrameOperation {
    pub operation: Operation,
    pub side: Side,
    /// The table or topic, if it has one.
    pub object: String,
    /// The SQL command or HTTP method, if it has one.
    pub method: String,
    /// The SQL without its values, if it has any. A commit has that of its write to `object`.
    pub statement: String,
    pub events: Vec<String>,
}

/// The request that a frame is, or that it answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Exchange {
    /// The protocol's name for the request.
    pub method: &'static str,
    pub side: Side,
    pub status: Status,
}

/// What a response reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Status {
    /// The frame is a request, or its layout is not known.
    Unknown,
    Succeeded,
    /// Its first error code. Other parts of the request may have succeeded.
    Failed(i16),
}

/// A frame can have several operations: a write and its implicit commit, or publishes to two
/// topics.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Meaning {
    pub operations: Vec<FrameOperation>,
    /// Set for the requests of a broker's client, and for their responses.
    pub exchange: Option<Exchange>,
    /// Whether it only sets, releases or rolls back to a savepoint.
    pub is_savepoint: bool,
    pub names: Vec<NameUse>,
    pub partition_changes: Vec<PartitionChange>,
    pub share_steps: Vec<ShareStep>,
    /// The query that it runs.
    pub sql: Option<SqlText>,
    /// A store's request as one line without values, such as `INCRBY units:* ?`.
    pub statement: Option<String>,
    /// Set in a store's response, for the events of its frame.
    pub setback: Option<Setback>,
    /// The writes that have changed data, in the response with which a store confirms their commit.
    pub changes: Vec<Access>,
    /// Whether it confirms a SQL commit that has changed a row.
    pub commits_rows: bool,
    /// Whether it is a store's DDL, which may wait for the transactions of other connections.
    pub changes_schema: bool,
}

/// What a frame shows of a Kafka consumer's position in one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PartitionChange {
    pub topic: String,
    pub partition: i32,
    pub step: PartitionStep,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PartitionStep {
    /// The coordinator has given it the partition, which it did not own just before.
    Assigned,
    /// An incremental fetch has only the partitions whose offset has changed.
    Fetched { offset: i64 },
    /// The coordinator has accepted its commit.
    Committed { group: String },
}

/// What a frame shows of one record in a share group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ShareStep {
    /// The broker counts from 1.
    Acquired {
        event: String,
        deliveries: u16,
    },
    Accepted {
        event: String,
    },
    Rejected {
        event: String,
    },
}

impl ShareStep {
    pub(crate) fn event(&self) -> &String {
        let (Self::Acquired { event, .. } | Self::Accepted { event } | Self::Rejected { event }) =
            self;
        event
    }
}

/// How a store reports that work has not taken effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Setback {
    RolledBack,
    /// Its code, such as `40001` or `READONLY`. The message could quote values.
    Error(String),
}

/// A frame that waits for the proxy's decision.
#[derive(Debug)]
pub(crate) struct InterceptedFrame {
    pub frame: Frame,
    pub meaning: Meaning,
}

impl FrameOperation {
    pub(crate) fn new(operation: Operation, side: Side, events: &[String]) -> Self {
        let events = events.to_vec();
        let [object, method, statement] = Default::default();
        Self { operation, side, object, method, statement, events }
    }

    pub(crate) fn into_response(self) -> Self {
        Self { side: Side::Response, ..self }
    }
}

impl FromIterator<FrameOperation> for Meaning {
    fn from_iter<I: IntoIterator<Item = FrameOperation>>(operations: I) -> Self {
        Self { operations: operations.into_iter().collect(), ..Self::default() }
    }
}

impl Meaning {
    pub(crate) fn requests(&self, operation: Operation) -> bool {
        self.operations.iter().any(|one| one.operation == operation && one.side != Side::Response)
    }

    pub(crate) fn completes(&self, operation: Operation) -> bool {
        self.operations.iter().any(|one| one.operation == operation && one.side == Side::Response)
    }

    /// Whether a real server could give this error. A read-only one still answers queries.
    pub(crate) fn can_get(&self, error: SqlError) -> bool {
        let changes_data = self.requests(Operation::Write) || self.requests(Operation::Commit);
        !self.is_savepoint && (error != SqlError::ReadOnly || changes_data)
    }
}

/// Whether frames of this kind can have an operation.
pub(crate) fn can_have_operations(server: ServerKind, kind: &str) -> bool {
    let request_kind = kind.replace("Response", "Request");
    match server {
        ServerKind::Kafka => {
            matches!(request_kind.as_str(), "ProduceRequest" | "EndTxnRequest")
                || is_acknowledgment(server, &request_kind)
                || is_delivery(kind)
        }
        ServerKind::Pulsar => {
            matches!(kind, "Message" | "Send" | "SendReceipt" | "Ack" | "AckResponse")
        }
        ServerKind::Postgres => true,
    }
}
