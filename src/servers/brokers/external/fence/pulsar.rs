//! Reads which topics a Pulsar command would use. A subscription belongs to its topic, so it can
//! have any name.

use super::Access;
use crate::wire::primitives::lossy_string;
use crate::wire::protobuf::bytes_fields;
use crate::wire::pulsar::{parse_base_command, parse_unframed};

/// The command types that name a topic, each with the number of that field.
const TOPIC_FIELDS: [(u64, u64); 6] = [
    (4, 1),  // Subscribe
    (5, 1),  // Producer
    (21, 1), // PartitionedTopicMetadata, which can create the topic
    (23, 1), // LookupTopic
    (34, 2), // GetSchema
    (39, 2), // GetOrCreateSchema
];
/// These act on the connection or on one of its producers and consumers, or only list topics.
const HARMLESS: [u64; 16] = [
    6,  // Send
    10, // Ack
    11, // Flow
    12, // Unsubscribe
    15, // CloseProducer
    16, // CloseConsumer
    18, // Ping
    19, // Pong
    20, // RedeliverUnacknowledgedMessages
    25, // ConsumerStats
    28, // Seek
    29, // GetLastMessageId
    32, // GetTopicsOfNamespace
    37, // AuthResponse
    64, // WatchTopicList
    67, // WatchTopicListClose
];

pub(super) fn accesses(frame: &[u8]) -> Vec<Access> {
    let Some((kind, ..)) = parse_base_command(frame) else {
        return vec![Access::Unknown(String::from("a malformed command"))];
    };
    if HARMLESS.contains(&kind) {
        return Vec::new();
    }
    topics_of(frame).unwrap_or_else(|| vec![Access::Unknown(format!("Pulsar command {kind}"))])
}

fn topics_of(frame: &[u8]) -> Option<Vec<Access>> {
    let (kind, fields, _) = parse_unframed(frame)?;
    let (_, number) = TOPIC_FIELDS.into_iter().find(|(command, _)| *command == kind)?;
    let topics: Vec<Access> = bytes_fields(&fields, number).map(topic_at).collect();
    (!topics.is_empty()).then_some(topics)
}

fn topic_at(url: &[u8]) -> Access {
    let name = url.strip_prefix(b"persistent://").or(url.strip_prefix(b"non-persistent://"));
    Access::Topic(lossy_string(name.unwrap_or(url)))
}
