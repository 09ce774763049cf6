//! Records that the runner reads from the database and the broker.

use serde::{Deserialize, Serialize};

use crate::names::{Position, Properties, TopicRole};

/// A change of a domain table, written by the runner-owned trigger.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditRow {
    pub audit_seq: i64,
    pub operation: String,
    pub transaction: i64,
    pub backend_pid: i32,
    /// `worker/incarnation` as the connection named itself.
    pub application: String,
    pub event: String,
    pub destination: String,
    pub values: String,
    pub why: ReadWhy,
}

/// Which of the reads a record belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReadWhy {
    /// While a fault stands, in a phase.
    During,
    /// Step 5 of settle.
    Final,
    /// Once more at teardown; what changed after the final read is a finding.
    Teardown,
}

/// A message as the observer read it from the broker.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LogEntry {
    pub topic: TopicRole,
    pub why: ReadWhy,
    pub position: Position,
    /// Event id from its declared place, if it is there.
    pub event: Option<String>,
    pub key: Option<String>,
    /// When it happened, by its producer, in milliseconds since 1970: Pulsar's event time, a Kafka
    /// record's timestamp.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event_time_ms: Option<i64>,
    pub payload_sha256: String,
    pub payload_bytes: u64,
    pub properties: Properties,
    /// Written in a transaction that was aborted: who asks for committed messages is not given it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub aborted: bool,
}

/// Counters and subscriptions of a topic as the broker answers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TopicCounts {
    pub topic: TopicRole,
    pub why: ReadWhy,
    pub exists: bool,
    /// Messages that were ever published to it since it was loaded (Pulsar: msgInCounter).
    pub messages_in: Option<u64>,
    /// Messages that the broker still holds.
    pub retained: Option<u64>,
    pub subscriptions: Vec<String>,
    /// Deliveries by subscription since it was loaded (Pulsar: msgOutCounter).
    pub messages_out: Option<u64>,
}
