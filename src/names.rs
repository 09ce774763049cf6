//! Types that every module shares, such as brokers, failpoints, positions and outcomes, so that
//! suites, histories and reports spell them alike. Only `user_file` does I/O.

pub(crate) mod action;
pub(crate) mod address;
pub(crate) mod client_setting;
pub(crate) mod client_software;
pub(crate) mod erased;
pub(crate) mod event_id;
pub(crate) mod id_scope;
pub(crate) mod identity;
pub(crate) mod interaction;
pub(crate) mod kafka_versions;
pub(crate) mod key_filter;
#[cfg(test)]
pub(crate) mod manual;
pub(crate) mod message_time;
mod position;
pub(crate) mod properties;
pub(crate) mod pulsar_node;
pub(crate) mod release;
pub(crate) mod semantics;
pub(crate) mod setting_names;
pub(crate) mod setup_failure;
pub(crate) mod syntax;
pub(crate) mod unique_names;
pub(crate) mod user_file;

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(crate) use self::position::{LogCoordinates, Position};

/// A message's Kafka headers or Pulsar properties.
pub type Properties = BTreeMap<String, String>;

/// A message broker that `ackproof` can start and observe.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum BrokerKind {
    /// Apache Kafka: each entry of `destinations` is a consumer group, and an ACK is an offset
    /// commit.
    Kafka,
    /// Apache Pulsar: each entry of `destinations` is a subscription, with per-message ACKs.
    Pulsar,
}

/// A server with a pinned version: a broker or the effects database.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum ServerKind {
    /// The Apache Kafka broker.
    Kafka,
    /// The Apache Pulsar broker.
    Pulsar,
    /// PostgreSQL, the database that workers write their effects to.
    Postgres,
}

impl From<BrokerKind> for ServerKind {
    fn from(kind: BrokerKind) -> Self {
        match kind {
            BrokerKind::Kafka => Self::Kafka,
            BrokerKind::Pulsar => Self::Pulsar,
        }
    }
}

/// A failpoint in a worker's processing of one event. The handler pauses only at armed failpoints.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Point")]
pub enum Failpoint {
    /// The client has delivered the message to the handler, and processing has not started.
    Received,
    /// The handler is about to begin its database transaction.
    BeforeEffect,
    /// The effect is written, but its transaction is not yet committed.
    InTransaction,
    /// The database transaction is committed.
    EffectCommitted,
    /// The handler is about to acknowledge the message (on Kafka, commit its offset).
    BeforeAck,
    /// The client's acknowledge call has returned. Most clients only queue or batch the ACK.
    AckReturned,
    /// The runner pauses the worker at `ack_returned` until the broker reports the ACK.
    AckVisible,
    /// The handler has failed and is about to negatively acknowledge (nack) the message.
    BeforeNack,
    /// The broker has acknowledged the DLQ publish; the source message is still unacknowledged.
    DlqPublished,
    /// A redriver has republished a DLQ message and recorded it.
    Redriven,
    /// The broker has acknowledged a relay's publish; the outbox row is not yet marked published.
    OutboxPublished,
}

impl Failpoint {
    /// Whether the event's effect is still uncommitted at this failpoint.
    pub(crate) fn is_before_commit(self) -> bool {
        matches!(self, Self::Received | Self::BeforeEffect | Self::InTransaction)
    }

    /// The failpoint at which the worker itself pauses.
    pub fn worker_failpoint(self) -> Self {
        match self {
            Self::AckVisible => Self::AckReturned,
            _ => self,
        }
    }
}

/// The role of a worker in a scenario.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Publishes the workload and reports producer acknowledgments.
    Producer,
    /// Consumes for one consumer group or subscription, writes effects, and acknowledges.
    Consumer,
    /// Republishes DLQ messages to the source topic.
    Redriver,
    /// Compares a read model with its source once and corrects any drift.
    Reconciler,
    /// Handles one request per workload event: updates its domain tables and emits the event.
    Application,
    /// Publishes the rows of an application's outbox.
    Relay,
}

impl Role {
    /// Whether the worker is given the workload, and finishes when that is done.
    pub(crate) fn has_workload(self) -> bool {
        matches!(self, Self::Producer | Self::Application)
    }

    /// Whether the role is on the publishing side, which can use a different client from the rest.
    pub(crate) fn publishes(self) -> bool {
        matches!(self, Self::Producer | Self::Application | Self::Relay)
    }
}

/// The status of an outbox row.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum RowStatus {
    /// No publish has been attempted.
    Pending,
    /// The publish failed and will be retried.
    Failed,
    /// The broker acknowledged the publish.
    Published,
    /// Retries are exhausted, and an operator must intervene.
    Dead,
}

impl RowStatus {
    /// Whether a relay will still publish the row.
    pub(crate) fn awaits_publish(self) -> bool {
        matches!(self, Self::Pending | Self::Failed)
    }
}

/// A client or database operation reported by a worker.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Operation {
    /// A message was sent to a topic.
    Publish,
    /// A message was acknowledged.
    Ack,
    /// A message was negatively acknowledged (nacked).
    Nack,
    /// A message was published to the DLQ.
    DeadLetter,
    /// A DLQ message was republished to the source topic.
    Redrive,
    /// The handler wrote to the database.
    Effect,
}

/// The self-reported result of a worker's operation.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum CallOutcome {
    /// The call succeeded.
    Ok,
    /// The call failed and changed nothing.
    Error,
    /// The call may or may not have taken effect.
    Unknown,
    /// The event was already processed, so nothing changed.
    Duplicate,
    /// The event id was already processed with a different payload, so nothing changed.
    Conflict,
    /// A business rule rejected the event. The rejection is recorded, and there is no effect.
    Rejected,
    /// A newer version was already stored, so nothing changed.
    Superseded,
}

/// The events that a check or control applies to.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum EventSet {
    /// All events in the workload.
    All,
    /// Events affected by a fault in this unit.
    #[serde(rename = "struck")]
    Affected,
    /// Events not affected by any fault.
    #[serde(rename = "unstruck")]
    Unaffected,
    /// Events listed in `workload.poison`, whether or not a handler fails on them.
    Poison,
    /// Events not listed in `workload.poison`.
    Healthy,
    /// Events listed in `workload.marked`.
    Marked,
    /// Events not listed in `workload.marked`.
    Unmarked,
}

/// The evidence source: self-reported by a worker, or observed independently of it.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Grade")]
pub enum EvidenceSource {
    /// Self-reported by a worker, with no independent evidence.
    Claimed,
    /// Read from audit tables in the effects database, which workers cannot write to.
    /// Reports for people print it as `database`.
    #[serde(rename = "ledger")]
    Database,
    /// Read directly from the broker.
    Broker,
    /// Observed in the network traffic between a worker and a server.
    Wire,
    /// Read from an installed file: a version and its hash.
    Artifact,
}

/// The role of a topic in a scenario.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum TopicRole {
    /// The topic that the workload is published to.
    Source,
    /// The dead letter queue (DLQ): the topic for messages that could not be processed.
    DeadLetter,
    /// A Pulsar client's retry topic, where messages wait for delayed redelivery.
    Retry,
}

/// The outcome of a cell, listed from worst to best given valid evidence.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// A guarantee was violated.
    Fail,
    /// The evidence is insufficient for a verdict; `cause` gives the reason.
    Inconclusive,
    /// A known deviation occurred as declared.
    Known,
    /// The client or broker lacks a capability that the scenario needs.
    Unsupported,
    /// Every check passed on at least one item, every fault injection was confirmed, and every
    /// negative control was caught.
    Pass,
}

pub(crate) const OUTCOMES: [Outcome; 5] =
    [Outcome::Fail, Outcome::Inconclusive, Outcome::Known, Outcome::Unsupported, Outcome::Pass];

/// The reason that a cell is inconclusive.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// A server or client reported a version other than the pinned one.
    WrongVersion,
    /// A process or container ran out of memory and was killed.
    Oom,
    /// A server, an image or the container engine failed.
    Environment,
    /// A tool that builds or runs a worker failed or is missing.
    Toolchain,
    /// `ackproof` had an internal error, or a worker violated the worker protocol.
    RunnerError,
    /// A history is missing or unreadable, or was modified after the run.
    DamagedEvidence,
    /// The runner could not confirm that a fault was healed.
    HealNotVerified,
    /// The scenario fails even without faults.
    BaselineFailed,
    /// No receipt confirms that a fault was injected at its intended target.
    FaultNotLanded,
    /// The scenario did not finish before its deadline.
    Deadline,
    /// The checks missed the deliberate defect in a negative control.
    ControlNotCaught,
    /// A check had no events, messages or rows to examine.
    NothingExamined,
    /// The run was interrupted.
    Cancelled,
}

/// The level of a scenario, used for selection and to group conformance results. A failure at any
/// level fails the run.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Level {
    /// Required of every broker, client and version.
    Core,
    /// Also expected to pass everywhere, but omitted from the `core` profile.
    Extended,
    /// Documents client or broker behaviour; omitted from the `core` and `extended` profiles. If
    /// selected, it is judged like any other scenario, and a failure fails the run.
    Informational,
}

/// The pattern of an id in the JSON Schemas. `suite::definition::vocabulary::is_id` does the
/// validation.
pub const ID_PATTERN: &str = "^[a-z][a-z0-9_-]{0,59}$";

/// The serialised name of an enum variant, for messages and reports.
pub fn serialized_name<T: Serialize>(value: &T) -> String {
    match serde_json::to_value(value) {
        Ok(serde_json::Value::String(name)) => name,
        Ok(json) => json.to_string(),
        Err(_) => String::from("?"),
    }
}

macro_rules! display_as_serialized {
    ($($kind:ty),+) => {$(
        impl fmt::Display for $kind {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&serialized_name(self))
            }
        }
    )+};
}
display_as_serialized!(
    action::Action,
    BrokerKind,
    ServerKind,
    Failpoint,
    Role,
    Operation,
    CallOutcome,
    EventSet,
    EvidenceSource,
    TopicRole,
    Outcome,
    Cause,
    Level,
    RowStatus
);

/// An alias for the frames that send a statement or its data to PostgreSQL.
pub(crate) const STATEMENT: &str = "Statement";

/// An alias for the frames at which PostgreSQL runs a statement. `BEGIN`, `COMMIT` and `ROLLBACK`
/// have kinds of their own, and do not match it.
pub(crate) const SQL: &str = "Sql";

/// Whether a frame kind matches a name or an alias. A compound kind such as `Query+Commit` also
/// matches each of its parts.
pub(crate) fn kind_matches(kind: &str, name: &str) -> bool {
    let aliases: &[&str] = match name {
        STATEMENT => &["Query", "Bind", "CopyData"],
        SQL => &["Query", "Execute", "CopyData"],
        ACK => &[
            "OffsetCommitRequest",
            "TxnOffsetCommitRequest",
            "ShareAcknowledgeRequest",
            "ShareFetchRequest",
        ],
        _ => &[],
    };
    kind == name || kind.split('+').any(|part| part == name || aliases.contains(&part))
}

/// Pulsar's `Ack`, and on Kafka every request that acknowledges records.
pub(crate) const ACK: &str = "Ack";
