//! The calls and faults that a script can use.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::BrokerKind;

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
    /// Kafka: begins a transaction. In a script with transactions, a `send` does so if needed.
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
    /// Pulsar: acknowledges each message. Kafka share groups: accepts it.
    Ack,
    /// Pulsar: acknowledges each message by its id.
    AckId,
    /// Pulsar: acknowledges the messages in one call.
    AckList,
    /// Pulsar: acknowledges each message, without waiting for the result.
    AckAsync,
    /// Pulsar: acknowledges each message and all before it in its partition.
    AckCumulative,
    /// Pulsar: negatively acknowledges each message. Kafka share groups: releases it.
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
    /// Kafka: commits the consumer's current position or, in a share group, its acknowledgments.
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
        matches!(self, Self::Wait | Self::Heal) || self.is_fault()
    }

    pub(crate) fn is_fault(self) -> bool {
        matches!(self, Self::Disconnect | Self::Disrupt | Self::SendAndLose)
            || self.is_server_step()
    }

    /// Whether the runner injects it at the broker, and not at the proxy.
    pub(crate) fn is_server_step(self) -> bool {
        matches!(self, Self::AddPartition | Self::Unload | Self::TerminateDeadLetterTopics)
            || self.needs_cluster()
            || self.restarts_broker()
    }

    pub(crate) fn needs_cluster(self) -> bool {
        matches!(self, Self::MoveLeader | Self::MoveCoordinator)
    }

    /// Whether it stops or starts a broker's process.
    pub(crate) fn restarts_broker(self) -> bool {
        matches!(self, Self::StopBroker | Self::StartBroker | Self::RollBrokers)
    }

    pub(crate) fn is_transactional(self) -> bool {
        matches!(self, Self::BeginTransaction | Self::SendOffsets) || self.ends_transaction()
    }

    pub(crate) fn ends_transaction(self) -> bool {
        matches!(self, Self::CommitTransaction | Self::AbortTransaction)
    }

    pub(crate) fn is_producer_call(self) -> bool {
        matches!(self, Self::OpenProducer | Self::Send | Self::Flush | Self::CloseProducer)
            || self.is_transactional()
    }

    pub(crate) fn opens_consumer(self) -> bool {
        matches!(self, Self::OpenConsumer | Self::Assign)
    }

    /// Whether its step can have `topics`.
    pub(crate) fn takes_topics(self) -> bool {
        let changes_topics = matches!(self, Self::MoveLeader | Self::AddPartition | Self::Unload);
        changes_topics || self.opens_consumer() || matches!(self, Self::Send | Self::Subscribe)
    }

    /// Whether its step can have `background`. A `disrupt` never waits, and `send_offsets` needs
    /// both of its clients.
    pub(crate) fn can_run_in_background(self) -> bool {
        !matches!(
            self,
            Self::Wait | Self::Heal | Self::Disrupt | Self::SendAndLose | Self::SendOffsets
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
        self.acknowledges()
            || self.nacks()
            || matches!(self, Self::Retry | Self::Seek | Self::Reject | Self::SendOffsets)
    }

    pub(crate) fn needs_dead_letter_policy(self) -> bool {
        matches!(self, Self::Retry | Self::TerminateDeadLetterTopics)
    }

    /// Whether any kind of group or subscription of the broker has it.
    pub(crate) fn applies_to(self, broker: BrokerKind) -> bool {
        self.is_available(broker, false) || self.is_available(broker, true)
    }

    pub(crate) fn is_available(self, broker: BrokerKind, is_share_group: bool) -> bool {
        let (is_kafka, is_pulsar) = match broker {
            BrokerKind::Kafka => (true, false),
            BrokerKind::Pulsar => (false, true),
        };
        match self {
            Self::Commit | Self::Seek | Self::Assign | Self::SendOffsets => {
                is_kafka && !is_share_group
            }
            Self::Reject => is_kafka && is_share_group,
            Self::Ack | Self::Nack => is_pulsar || is_share_group,
            Self::Pause | Self::Resume => is_pulsar || !is_share_group,
            Self::CommitAsync | Self::CommitPosition | Self::Subscribe => is_kafka,
            _ if self.is_transactional() || self.needs_cluster() => is_kafka,
            Self::ReceiveAsync
            | Self::ReceiveBatch
            | Self::AckId
            | Self::AckList
            | Self::AckAsync
            | Self::AckCumulative
            | Self::NackId
            | Self::Retry
            | Self::RedeliverAll
            | Self::Rewind
            | Self::Unload
            | Self::TerminateDeadLetterTopics => is_pulsar,
            _ => true,
        }
    }
}
