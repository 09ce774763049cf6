//! A script: the client calls that the runner makes through a worker, with faults between them.
//! Any subset of its steps is a valid script, so a failing one can be shrunk.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::scalar::Scalar;
use crate::names::{BrokerKind, serialized_name};

/// The capability of a worker that implements the call protocol.
pub(crate) const CAPABILITY: &str = "scripted_calls";

/// Client calls and faults. They replace a scenario's workers, phases, faults, checks and controls.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Script {
    /// The producer's client options.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub(crate) producer: BTreeMap<String, String>,
    /// The client options of each consumer.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub(crate) consumer: BTreeMap<String, String>,
    /// Pulsar: turns on the client's DLQ policy, with this many deliveries before a dead letter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 2, max = 100))]
    pub(crate) max_deliveries: Option<u32>,
    /// The steps, in order. The runner then receives and acknowledges the remaining messages.
    pub(crate) steps: Vec<Step>,
}

impl Script {
    pub(crate) fn uses(&self, action: Action) -> bool {
        self.steps.iter().any(|step| step.action == action)
    }

    pub(crate) fn sent_events(&self) -> u32 {
        let sends = self.steps.iter().filter(|step| step.action.sends());
        sends.map(|step| step.count.unwrap_or(1)).fold(0, u32::saturating_add)
    }

    /// The size that the step which sends the nth event gives it.
    pub(crate) fn payload_bytes(&self, ordinal: u32) -> Option<u32> {
        let mut sent = 0;
        for step in self.steps.iter().filter(|step| step.action.sends()) {
            sent += step.count.unwrap_or(1);
            if ordinal <= sent {
                return step.bytes;
            }
        }
        None
    }
}

/// One step of a script. A step that has nothing to act on does nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ScriptStep")]
pub(crate) struct Step {
    /// The call or fault.
    #[serde(rename = "do")]
    pub(crate) action: Action,
    /// The number of messages. Defaults to 1 for sending and receiving, and otherwise to all that
    /// are held: received, and neither acknowledged nor nacked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 10_000))]
    pub(crate) count: Option<u32>,
    /// Leaves out this many of the oldest held messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) skip: Option<u32>,
    /// Takes every nth held message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) every: Option<u32>,
    /// Spreads the calls over this many threads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 8))]
    pub(crate) threads: Option<u32>,
    /// The payload size of a `send`. Defaults to the workload's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(max = 900_000))]
    pub(crate) bytes: Option<u32>,
    /// The length of a `wait`, the delay of a `retry`, or the timeout for receiving.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(max = 30_000))]
    pub(crate) ms: Option<u32>,
}

impl From<Action> for Step {
    fn from(action: Action) -> Self {
        Self { action, count: None, skip: None, every: None, threads: None, bytes: None, ms: None }
    }
}

/// A client call, a fault or a wait.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "ScriptAction")]
pub(crate) enum Action {
    /// Opens the producer. A `send` does so if none is open.
    OpenProducer,
    /// Publishes the next events asynchronously.
    Send,
    /// Flushes the producer.
    Flush,
    /// Closes the producer.
    CloseProducer,
    /// Opens another consumer. Receiving does so if none is open.
    OpenConsumer,
    /// Receives messages with the blocking call. On Kafka, polls.
    Receive,
    /// Pulsar: receives messages with the asynchronous call.
    ReceiveAsync,
    /// Pulsar: receives messages in batches.
    ReceiveBatch,
    /// Pulsar: acknowledges each message.
    Ack,
    /// Pulsar: acknowledges each message by its id.
    AckId,
    /// Pulsar: acknowledges the messages in one call.
    AckList,
    /// Pulsar: acknowledges each message, without waiting for the result.
    AckAsync,
    /// Pulsar: acknowledges each message and all before it in its partition.
    AckCumulative,
    /// Pulsar: negatively acknowledges each message.
    Nack,
    /// Pulsar: negatively acknowledges each message by its id.
    NackId,
    /// Pulsar: sends each message to the retry topic. Requires `max_deliveries`.
    Retry,
    /// Pulsar: asks for all unacknowledged messages again.
    RedeliverAll,
    /// Pulsar: seeks to the start of the topic.
    Rewind,
    /// Kafka: commits the offsets that follow the messages.
    Commit,
    /// Kafka: as `commit`, without waiting for the result.
    CommitAsync,
    /// Kafka: commits the consumer's current position.
    CommitPosition,
    /// Kafka: seeks to the offset of a held message.
    Seek,
    /// Pauses each consumer.
    Pause,
    /// Resumes each consumer, whether or not it is paused.
    Resume,
    /// Closes the oldest consumer, which gives up its held messages.
    CloseConsumer,
    /// Makes no call for a time.
    Wait,
    /// Resets the client's connections to the broker.
    Disconnect,
    /// Pulsar: unloads the topic, so that the broker loads it from storage again.
    Unload,
    /// Pulsar: makes the retry topic and the DLQ reject writes. Requires `max_deliveries`.
    TerminateDeadLetterTopics,
    /// The negative control: sends an event, which the proxy acknowledges and discards.
    SendAndLose,
}

impl Action {
    /// The calls that every worker with [`CAPABILITY`] implements. Its manifest lists the others.
    pub(crate) fn is_required(self) -> bool {
        matches!(
            self,
            Self::OpenProducer
                | Self::Send
                | Self::CloseProducer
                | Self::OpenConsumer
                | Self::Receive
                | Self::Ack
                | Self::Commit
                | Self::CloseConsumer
        )
    }

    /// Whether the runner does this itself, so that any worker supports it.
    pub(crate) fn is_by_runner(self) -> bool {
        self == Self::Wait || self.is_fault()
    }

    pub(crate) fn is_fault(self) -> bool {
        matches!(
            self,
            Self::Disconnect | Self::Unload | Self::TerminateDeadLetterTopics | Self::SendAndLose
        )
    }

    pub(crate) fn sends(self) -> bool {
        matches!(self, Self::Send | Self::SendAndLose)
    }

    pub(crate) fn receives(self) -> bool {
        matches!(self, Self::Receive | Self::ReceiveAsync | Self::ReceiveBatch)
    }

    /// Whether it acknowledges the messages that it is given.
    pub(crate) fn acknowledges(self) -> bool {
        matches!(self, Self::Ack | Self::AckId | Self::AckList | Self::AckAsync)
            || self.is_cumulative()
    }

    /// Whether it also acknowledges the earlier messages of their partitions.
    pub(crate) fn is_cumulative(self) -> bool {
        matches!(self, Self::AckCumulative | Self::Commit | Self::CommitAsync)
    }

    pub(crate) fn nacks(self) -> bool {
        matches!(self, Self::Nack | Self::NackId)
    }

    /// Whether its step selects held messages.
    pub(crate) fn takes_messages(self) -> bool {
        self.acknowledges() || self.nacks() || matches!(self, Self::Retry | Self::Seek)
    }

    pub(crate) fn needs_dead_letter_policy(self) -> bool {
        matches!(self, Self::Retry | Self::TerminateDeadLetterTopics)
    }

    pub(crate) fn applies_to(self, broker: BrokerKind) -> bool {
        match self {
            Self::Commit | Self::CommitAsync | Self::CommitPosition | Self::Seek => {
                broker == BrokerKind::Kafka
            }
            Self::ReceiveAsync
            | Self::ReceiveBatch
            | Self::Ack
            | Self::AckId
            | Self::AckList
            | Self::AckAsync
            | Self::AckCumulative
            | Self::Nack
            | Self::NackId
            | Self::Retry
            | Self::RedeliverAll
            | Self::Rewind
            | Self::Unload
            | Self::TerminateDeadLetterTopics => broker == BrokerKind::Pulsar,
            _ => true,
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&serialized_name(self))
    }
}
