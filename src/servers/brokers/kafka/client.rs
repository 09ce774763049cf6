//! Configures the observer's librdkafka clients, and reads topic metadata, offsets and records with
//! them. The consumers never subscribe or commit.

use std::collections::BTreeMap;
use std::time::Duration;

use rdkafka::client::ClientContext;
use rdkafka::config::{ClientConfig, RDKafkaLogLevel};
use rdkafka::consumer::{BaseConsumer, Consumer, ConsumerContext};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{BorrowedMessage, Headers, Message};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};

use crate::evidence::event::{LogEntry, ReadKind};
use crate::evidence::hashing::sha256_of;
use crate::names::id_scope::message_event_id;
use crate::names::{LogCoordinates, Position, Properties, TopicRole};
use crate::wire::EVENT_ID_HEADER;
use crate::wire::primitives::lossy_string;

pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);
/// Longer, because the response to an admin request waits for the controller.
pub(super) const ADMIN_TIMEOUT: Duration = Duration::from_secs(9);
/// How long a broker may lag behind the controller. One that has just started on a busy machine
/// needs longer than for a request.
pub(super) const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) const READ_COMMITTED: &str = "read_committed";
/// The isolation level that also reads the offsets and records that an open transaction hides from
/// `read_committed`.
pub(super) const READ_UNCOMMITTED: &str = "read_uncommitted";

/// For each partition, the first offset and the offset after the last, as in its watermarks.
pub(super) type OffsetRanges = BTreeMap<i32, (i64, i64)>;

/// Sends librdkafka's log to `tracing`, so that it reaches the unit's log and not the terminal.
#[derive(Debug, Clone, Copy)]
pub(super) struct TracingContext;

impl ClientContext for TracingContext {
    fn log(&self, _level: RDKafkaLogLevel, facility: &str, text: &str) {
        tracing::debug!(target: "librdkafka", facility, "{text}");
    }

    fn error(&self, error: KafkaError, reason: &str) {
        tracing::debug!(target: "librdkafka", %error, "{reason}");
    }
}

impl ConsumerContext for TracingContext {}

pub(super) type ObserverConsumer = BaseConsumer<TracingContext>;

pub(super) fn base_config(bootstrap: &str) -> ClientConfig {
    let mut config = ClientConfig::new();
    config
        .set("bootstrap.servers", bootstrap)
        .set("client.id", "ackproof-observer")
        .set("broker.address.family", "v4")
        .set("allow.auto.create.topics", "false")
        // Reconnect quickly after the broker was frozen or restarted.
        .set("reconnect.backoff.ms", "50")
        .set("reconnect.backoff.max.ms", "500")
        .set("topic.metadata.propagation.max.ms", "1000")
        .set("socket.timeout.ms", REQUEST_TIMEOUT.as_millis().to_string())
        .set_log_level(RDKafkaLogLevel::Warning);
    config
}

pub(super) fn consumer_config(bootstrap: &str, group: &str, isolation: &str) -> ClientConfig {
    let mut config = base_config(bootstrap);
    config
        .set("group.id", group)
        .set("enable.auto.commit", "false")
        .set("enable.auto.offset.store", "false")
        .set("enable.partition.eof", "true")
        .set("auto.offset.reset", "error")
        .set("isolation.level", isolation)
        .set("fetch.wait.max.ms", "10")
        .set("queued.min.messages", "20000")
        // By default, fetching pauses for a second whenever the queue is full.
        .set("fetch.queue.backoff.ms", "10");
    config
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum TopicState {
    Absent,
    /// The topic exists, but a partition has no leader yet.
    Electing,
    Partitions(i32),
}

/// Fetches fresh metadata, bypassing the client's cache.
pub(super) fn topic_state(
    consumer: &ObserverConsumer,
    topic: &str,
) -> Result<TopicState, KafkaError> {
    let response = consumer.fetch_metadata(Some(topic), REQUEST_TIMEOUT)?;
    let Some(metadata) = response.topics().iter().find(|metadata| metadata.name() == topic) else {
        return Ok(TopicState::Absent);
    };
    match metadata.error().map(RDKafkaErrorCode::from) {
        None => {}
        Some(RDKafkaErrorCode::UnknownTopicOrPartition | RDKafkaErrorCode::UnknownTopic) => {
            return Ok(TopicState::Absent);
        }
        Some(RDKafkaErrorCode::LeaderNotAvailable) => return Ok(TopicState::Electing),
        Some(code) => return Err(KafkaError::MetadataFetch(code)),
    }
    let partitions = metadata.partitions();
    if partitions.is_empty() || partitions.iter().any(|partition| partition.leader() < 0) {
        return Ok(TopicState::Electing);
    }
    Ok(TopicState::Partitions(i32::try_from(partitions.len()).unwrap_or(i32::MAX)))
}

/// Whether every partition has its preferred leader and all replicas in sync.
pub(super) fn is_fully_replicated(
    consumer: &ObserverConsumer,
    topic: &str,
) -> Result<bool, KafkaError> {
    let metadata = consumer.fetch_metadata(Some(topic), REQUEST_TIMEOUT)?;
    let mut partitions = metadata.topics().iter().flat_map(|topic| topic.partitions());
    Ok(partitions.all(|partition| {
        let replicas = partition.replicas();
        replicas.first() == Some(&partition.leader()) && replicas.len() == partition.isr().len()
    }))
}

/// Takes two requests for each leader, not for each partition. `None` if an offset is missing.
fn batched_watermarks(
    consumer: &ObserverConsumer,
    topic: &str,
    partitions: i32,
) -> Result<Option<OffsetRanges>, KafkaError> {
    // As timestamps, `Beginning` and `End` ask for the earliest and the latest offset.
    let query = |timestamp: Offset| -> Result<TopicPartitionList, KafkaError> {
        let mut request = TopicPartitionList::new();
        for partition in 0..partitions {
            request.add_partition_offset(topic, partition, timestamp)?;
        }
        consumer.offsets_for_times(request, REQUEST_TIMEOUT)
    };
    let lows = query(Offset::Beginning)?;
    let highs = query(Offset::End)?;
    let offset_in = |response: &TopicPartitionList, partition: i32| -> Option<i64> {
        let entry = response.find_partition(topic, partition)?;
        entry.error().ok()?;
        entry.offset().to_raw().filter(|offset| *offset >= 0)
    };
    let ranges = (0..partitions).map(|partition| {
        let range = offset_in(&lows, partition).zip(offset_in(&highs, partition))?;
        Some((partition, range))
    });
    Ok(ranges.collect())
}

pub(super) fn watermarks(
    consumer: &ObserverConsumer,
    topic: &str,
    partitions: i32,
) -> Result<OffsetRanges, KafkaError> {
    if partitions > 1 {
        match batched_watermarks(consumer, topic, partitions) {
            Ok(Some(ranges)) => return Ok(ranges),
            Err(error) if is_connection_error(&error) => return Err(error),
            // Separate requests give the error of the partition that has failed.
            Ok(None) | Err(_) => {}
        }
    }
    let mut ranges = OffsetRanges::new();
    for partition in 0..partitions {
        ranges.insert(partition, consumer.fetch_watermarks(topic, partition, REQUEST_TIMEOUT)?);
    }
    Ok(ranges)
}

/// The committed offsets of the consumer's `group.id`. Partitions without one are omitted.
pub(super) fn committed_offsets(
    consumer: &ObserverConsumer,
    topic: &str,
    partitions: i32,
) -> Result<BTreeMap<i32, i64>, KafkaError> {
    let mut request = TopicPartitionList::new();
    for partition in 0..partitions {
        request.add_partition(topic, partition);
    }
    let response = match consumer.committed_offsets(request, REQUEST_TIMEOUT) {
        // Apache Kafka gives an unknown group no offsets, but other servers may report this error.
        Err(KafkaError::MetadataFetch(RDKafkaErrorCode::GroupIdNotFound)) => {
            return Ok(BTreeMap::new());
        }
        response => response?,
    };
    let mut offsets = BTreeMap::new();
    for element in response.elements() {
        element.error()?;
        if let Offset::Offset(offset) = element.offset() {
            offsets.insert(element.partition(), offset);
        }
    }
    Ok(offsets)
}

/// Counts the offsets from each committed offset, or the start of the log, to the high watermark.
pub(super) fn backlog(watermarks: &OffsetRanges, offsets: &BTreeMap<i32, i64>) -> u64 {
    watermarks
        .iter()
        .map(|(partition, (low, high))| {
            // Records below the low watermark can no longer be delivered.
            let start = offsets.get(partition).map_or(*low, |offset| *low.max(offset));
            u64::try_from(high - start).unwrap_or(0)
        })
        .sum()
}

/// librdkafka normally reconnects by itself after these errors.
pub(super) fn is_connection_error(error: &KafkaError) -> bool {
    matches!(
        error.rdkafka_error_code(),
        Some(
            RDKafkaErrorCode::BrokerTransportFailure
                | RDKafkaErrorCode::AllBrokersDown
                | RDKafkaErrorCode::OperationTimedOut
        )
    )
}

pub(super) fn log_entry(role: TopicRole, topic: &str, message: &BorrowedMessage<'_>) -> LogEntry {
    let payload = message.payload().unwrap_or_default();
    let headers = message.headers().into_iter().flat_map(|headers| headers.iter());
    let properties = to_properties(headers.map(|header| (header.key.to_owned(), header.value)));
    LogEntry {
        topic: role,
        // The caller may replace this.
        why: ReadKind::During,
        position: Position {
            topic: topic.to_owned(),
            place: LogCoordinates::Offset {
                partition: message.partition(),
                offset: message.offset(),
            },
        },
        event: message_event_id(
            properties.get(EVENT_ID_HEADER),
            message.key().unwrap_or_default(),
            payload,
        ),
        key: message.key().map(lossy_string),
        event_time_ms: message.timestamp().to_millis(),
        payload_sha256: sha256_of(payload),
        payload_bytes: payload.len() as u64,
        properties,
        aborted: false,
    }
}

/// Decodes headers as text. The last value of a repeated name wins, as in the clients' maps.
fn to_properties<'a>(headers: impl Iterator<Item = (String, Option<&'a [u8]>)>) -> Properties {
    headers.map(|(name, value)| (name, lossy_string(value.unwrap_or_default()))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_backlog_counts_from_the_offset_or_the_start() {
        let watermarks = BTreeMap::from([(0, (2, 10)), (1, (0, 5)), (2, (7, 7))]);
        assert_eq!(backlog(&watermarks, &BTreeMap::new()), 8 + 5);
        assert_eq!(backlog(&watermarks, &BTreeMap::from([(0, 9), (1, 5)])), 1);
    }

    #[test]
    fn a_committed_offset_outside_the_log_is_clamped() {
        let watermarks = BTreeMap::from([(0, (6, 10))]);
        assert_eq!(backlog(&watermarks, &BTreeMap::from([(0, 1)])), 4, "after retention");
        assert_eq!(backlog(&watermarks, &BTreeMap::from([(0, 99)])), 0, "after a truncation");
    }

    #[test]
    fn headers_are_decoded_as_text_and_the_last_value_wins() {
        let headers: [(&str, Option<&[u8]>); 4] = [
            ("ce_id", Some(b"e-0001")),
            ("ce_id", Some(b"e-0002")),
            ("null", None),
            ("odd", Some(&[0xff, b'x'])),
        ];
        let properties =
            to_properties(headers.map(|(name, value)| (name.to_owned(), value)).into_iter());
        assert_eq!(properties["ce_id"], "e-0002");
        assert_eq!(properties["null"], "");
        assert_eq!(properties["odd"], "\u{fffd}x");
    }
}
