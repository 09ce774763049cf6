//! What a client's request says about the topics and groups that it uses. A publish is not listed,
//! because its operation names the topic.

/// Topics are spelled as in the request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum NameUse {
    /// Asks for the partitions or the broker of a topic.
    Lookup {
        topic: String,
        allows_creation: bool,
    },
    /// Asks for all topics, as a client does that matches a pattern itself. Kafka has no namespace.
    Listing {
        namespace: Option<String>,
    },
    /// Lets the broker match the topics.
    Pattern {
        namespace: Option<String>,
        regex: String,
    },
    /// Asks for the coordinator of a Kafka group.
    GroupLookup,
    /// Subscribes or fetches. A Kafka fetch and a Pulsar reader name no group.
    Read {
        topic: String,
        group: Option<String>,
    },
    /// Reads or stores a group's position on the broker.
    Position {
        topic: String,
        group: String,
    },
    /// Asks where a Kafka topic starts or ends, as a client does that may go on to read it.
    Offsets {
        topic: String,
    },
    ShareGroup(String),
    /// Opens a Pulsar producer.
    Producer {
        topic: String,
    },
}

pub(crate) const CREATE_TOPICS: &str = "CreateTopicsRequest";
pub(crate) const CREATE_PARTITIONS: &str = "CreatePartitionsRequest";

/// The requests of both brokers that use, write or create a topic.
pub(crate) const REQUEST_KINDS: [&str; 19] = [
    "MetadataRequest",
    CREATE_TOPICS,
    CREATE_PARTITIONS,
    "FindCoordinatorRequest",
    "JoinGroupRequest",
    "ConsumerGroupHeartbeatRequest",
    "ShareGroupHeartbeatRequest",
    "OffsetFetchRequest",
    "OffsetCommitRequest",
    "TxnOffsetCommitRequest",
    "ListOffsetsRequest",
    "FetchRequest",
    "ProduceRequest",
    "PartitionedTopicMetadata",
    "LookupTopic",
    "GetTopicsOfNamespace",
    "Subscribe",
    "Producer",
    "Send",
];
