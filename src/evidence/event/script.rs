//! The records of a unit that runs a script. A call starts after its `Invoked` record and ends
//! before its `Returned` record, so comparing the times of two records can prove an order.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::names::action::Action;
use crate::names::{CallOutcome, Position, Properties};

/// One observation of a unit that runs a script.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum ScriptRecord {
    Invoked(Invocation),
    /// The call or fault with this id has ended. Opening a client gives its `effective` options.
    Returned {
        id: u32,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        error: Option<String>,
        #[serde(default, skip_serializing_if = "Properties::is_empty")]
        effective: Properties,
    },
    /// The client reported the result of an asynchronous publish.
    Sent {
        event: String,
        outcome: CallOutcome,
        position: Option<Position>,
        error: Option<String>,
    },
    Delivered(Delivery),
    /// The partitions of a Kafka consumer changed.
    Rebalanced {
        client: String,
        /// Absent if the worker does not report it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        change: Option<AssignmentChange>,
    },
    /// The proxy saw a frame, and has yet to forward it.
    Frame {
        kind: FrameKind,
        events: Vec<String>,
    },
    /// The `disrupt` with this id has affected a request. The first one starts the fault, and its
    /// `Returned` record ends it.
    Disrupted {
        id: u32,
        method: String,
        events: Vec<String>,
        /// Whether the protocol lets the client recover without reporting an error.
        is_retriable: bool,
    },
    /// What the proxy saw in the whole script. An exchange is a request's name, with its error or
    /// fault if it had one.
    Traffic {
        /// How many requests had each name.
        requests: BTreeMap<String, u32>,
        /// The pairs of exchanges that followed each other.
        sequences: BTreeSet<(String, String)>,
        /// The names of the requests that had an error response, each with the error's code.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        errors: BTreeSet<(String, i16)>,
    },
    /// The runner stopped waiting for a call, or for the result of a publish. The worker and the
    /// broker had answered other requests throughout that time.
    GaveUp {
        id: u32,
        waited_ms: u64,
    },
    /// The script's steps have ended, and the runner receives the remaining messages.
    DrainStarted,
    /// A pass of the drain has ended with this backlog. `is_stalled` means that nothing was
    /// delivered for a long time, although the worker and the broker answered.
    DrainEnded {
        backlog: u64,
        is_stalled: bool,
    },
}

/// A call that the runner sent to the worker, or a fault that it began to inject.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invocation {
    pub(crate) id: u32,
    pub(crate) action: Action,
    /// Such as `consumer-1`. Empty for a fault.
    pub(crate) client: String,
    pub(crate) thread: String,
    /// The events that it sends.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) events: Vec<String>,
    /// The numbers of the deliveries that it acts on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) deliveries: Vec<u32>,
    /// The number of messages after which a receive returns.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) count: Option<u32>,
    /// The names of the topics that it subscribes to or changes, in a script with several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) topics: Vec<String>,
    /// The index of its step in the script. The drain has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) step: Option<usize>,
}

/// The partitions, as topic and index, in a call of a Kafka consumer's rebalance listener.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AssignmentChange {
    Assigned(Vec<(String, u32)>),
    Revoked(Vec<(String, u32)>),
    Lost(Vec<(String, u32)>),
}

/// A message that a consumer received.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Delivery {
    pub(crate) client: String,
    /// Unique in the worker process.
    pub(crate) delivery: u32,
    pub(crate) event: String,
    pub(crate) position: Position,
    pub(crate) partition: u32,
    pub(crate) redelivery_count: Option<u32>,
    /// The SHA-256 of the payload.
    pub(crate) fingerprint: String,
}

impl Delivery {
    pub(crate) fn is_in_partition_of(&self, other: &Self) -> bool {
        self.partition == other.partition && self.position.topic == other.position.topic
    }
}

/// What a frame of either broker's protocol does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FrameKind {
    Publish,
    PublishResponse,
    /// Pulsar: a consumer subscribes, perhaps after it lost its connection.
    Subscribe,
    /// Pulsar: the broker sends one entry, which is a message, a batch or a chunk.
    Dispatch,
    /// An ACK or an offset commit.
    Ack,
    /// Pulsar: the broker confirms an ACK.
    AckResponse,
}
