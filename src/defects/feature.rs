//! The features that a defect needs, and the harm that it does.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Something that an application or its deployment uses. A feature is as coarse as a service's
/// traffic shows it, and a defect's description has the rest of its conditions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Feature {
    // Both brokers.
    Producer,
    Consumer,
    /// The client's policy on Pulsar, and a share group's DLQ on Kafka.
    DeadLetterPolicy,
    /// A send starts before an earlier one has its result.
    ConcurrentSends,

    // Kafka.
    ConsumerGroup,
    /// `group.protocol=consumer`.
    ConsumerProtocol,
    ShareGroup,
    IdempotentProducer,
    Transactions,

    // Pulsar.
    /// Several messages in one entry.
    Batching,
    Chunking,
    /// Any request for a redelivery, because a nack and an ACK timeout send the same one.
    Nack,
    BatchIndexAck,
    CumulativeAck,
    AckReceipt,
    RetryTopic,
    DelayedDelivery,
    Seek,
    Zlib,
    /// An Exclusive or Failover subscription.
    SingleActiveConsumer,
    /// One consumer of several topics or partitions, which includes one with a retry topic.
    MultiTopicConsumer,

    // Client options and calls that traffic does not show.
    AutoCommit,
    PartitionEof,
    AsyncSend,
    BlockIfQueueFull,
    LazyProducer,
    FullReceiverQueue,

    // The deployment.
    Deduplication,
    SingleBroker,
    UnreplicatedTopic,
    Standalone,
    ExtensibleLoadManager,
}

impl Feature {
    /// A noun phrase that can follow "uses" or "needs".
    pub(crate) fn phrase(self) -> &'static str {
        match self {
            Self::Producer => "a producer",
            Self::Consumer => "a consumer",
            Self::DeadLetterPolicy => "a DLQ policy",
            Self::ConcurrentSends => "concurrent sends",
            Self::ConsumerGroup => "a consumer group",
            Self::ConsumerProtocol => "group.protocol=consumer",
            Self::ShareGroup => "a share group",
            Self::IdempotentProducer => "an idempotent producer",
            Self::Transactions => "transactions",
            Self::Batching => "batching",
            Self::Chunking => "chunking",
            Self::Nack => "nacks or ACK timeouts",
            Self::BatchIndexAck => "batch index ACKs",
            Self::CumulativeAck => "cumulative ACKs",
            Self::AckReceipt => "ACK receipts",
            Self::RetryTopic => "a retry topic",
            Self::DelayedDelivery => "delayed delivery",
            Self::Seek => "seeks",
            Self::Zlib => "zlib compression",
            Self::SingleActiveConsumer => "an Exclusive or Failover subscription",
            Self::MultiTopicConsumer => "a consumer of several topics or partitions",
            Self::AutoCommit => "auto-commit",
            Self::PartitionEof => "partition EOF events",
            Self::AsyncSend => "asynchronous sends",
            Self::BlockIfQueueFull => "sends that block on a full queue",
            Self::LazyProducer => "lazily started partition producers",
            Self::FullReceiverQueue => "a full receiver queue",
            Self::Deduplication => "deduplication",
            Self::SingleBroker => "a single broker",
            Self::UnreplicatedTopic => "a topic without replicas",
            Self::Standalone => "a standalone server",
            Self::ExtensibleLoadManager => "the extensible load manager",
        }
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.phrase())
    }
}

/// What a defect does to an application, worst first.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Harm {
    /// A message is never processed, or its content is destroyed.
    Loss,
    Duplicate,
    Reorder,
    /// A call hangs, or messages wait until the client is restarted.
    Stall,
    Crash,
    /// Every message arrives, but a count, a delay, an offset or the backlog is wrong.
    WrongResult,
}

impl fmt::Display for Harm {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(match self {
            Self::Loss => "loss",
            Self::Duplicate => "duplicates",
            Self::Reorder => "reordering",
            Self::Stall => "stall",
            Self::Crash => "crash",
            Self::WrongResult => "wrong result",
        })
    }
}
