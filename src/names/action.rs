//! The calls and faults that a script can use.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BrokerKind, serialized_name};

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
    /// Kafka: begins a transaction. In a script with transactions, a `send` does so if none is open.
    BeginTransaction,
    /// Kafka: adds the offsets that follow the messages to the transaction.
    SendOffsets,
    /// Kafka: commits the transaction.
    CommitTransaction,
    /// Kafka: aborts the transaction.
    AbortTransaction,
    /// Opens another consumer. Receiving does so if none is open.
    OpenConsumer,
    /// Kafka: changes the topics of the newest consumer.
    Subscribe,
    /// Kafka: opens a consumer that assigns itself every partition of its topics.
    Assign,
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
    /// Kafka share groups: rejects each message, so that it is not delivered again.
    Reject,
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
    /// Injects `fault` at a later request of the client. The next steps do not wait for it.
    Disrupt,
    /// Waits until every fault and every background call has ended, and disarms unused faults.
    Heal,
    /// Kafka cluster: moves each partition's leadership to another broker.
    MoveLeader,
    /// Kafka cluster: moves the group and transaction coordinators to another broker.
    MoveCoordinator,
    /// Takes a broker down. In a cluster, it stays down until a `start_broker`.
    StopBroker,
    /// Brings the broker back.
    StartBroker,
    /// Restarts the brokers one at a time, on the new version if the unit has an upgrade path.
    RollBrokers,
    /// Adds a partition to a topic.
    AddPartition,
    /// Pulsar: unloads the topic, so that the broker loads it from storage again.
    Unload,
    /// Pulsar: makes the retry topic and the DLQ reject writes. Requires `max_deliveries`.
    TerminateDeadLetterTopics,
    /// The negative control: sends an event, which the proxy acknowledges and discards.
    SendAndLose,
}

impl Action {
    /// The calls that every worker that runs scripts implements. Its manifest lists the others.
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
