//! Describes how a publish request packs its messages: in batches, compressed or in chunks.

use super::{Frame, kafka, pulsar};

const KAFKA_PUBLISH: &str = "ProduceRequest";
const PULSAR_PUBLISH: &str = "Send";

/// A Kafka record batch or a Pulsar entry. It can have a single message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Batch {
    /// A message without an event id is left out, or is an empty string.
    pub(crate) events: Vec<String>,
    pub(crate) is_compressed: bool,
    /// Whether it is one of several chunks of a message.
    pub(crate) is_chunk: bool,
}

pub(crate) fn is_publish(kind: &str) -> bool {
    matches!(kind, KAFKA_PUBLISH | PULSAR_PUBLISH)
}

/// The batches of a complete frame. Empty unless it is a publish request that can be parsed.
pub(crate) fn batches(frame: &Frame) -> Vec<Batch> {
    match frame.kind.as_str() {
        KAFKA_PUBLISH => kafka::publish::batches(&frame.bytes).unwrap_or_default(),
        PULSAR_PUBLISH => pulsar::publish::batch(&frame.bytes).into_iter().collect(),
        _ => Vec::new(),
    }
}
