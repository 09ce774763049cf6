//! Translates the names and units of Spring Boot and of Pulsar's clients into a worker's.

use super::fold;
use crate::suite::loading::problem::closest_match;

const SPRING_NAMES: &[(&str, &str)] = &[
    ("auto-commit-interval", "auto.commit.interval.ms"),
    ("fetch-max-wait", "fetch.max.wait.ms"),
    ("fetch-max-wait", "fetch.wait.max.ms"),
    ("fetch-min-size", "fetch.min.bytes"),
    ("heartbeat-interval", "heartbeat.interval.ms"),
    ("max-poll-interval", "max.poll.interval.ms"),
];

/// These are only suggested, because units and values can differ.
const PULSAR_NAMES: &[(&str, &str)] = &[
    ("ackReceiptEnabled", "ack_receipt"),
    ("ackTimeoutMillis", "ack_timeout_ms"),
    ("acknowledgementsGroupTimeMicros", "ack_group_ms"),
    ("autoScaledReceiverQueueSizeEnabled", "auto_scale_queue"),
    ("batchIndexAckEnabled", "batch_index_ack"),
    ("batchingMaxBytes", "batch_bytes"),
    ("batchingMaxMessages", "batch_size"),
    ("batchingMaxPublishDelayMicros", "batch_timeout_ms"),
    ("chunkMaxMessageSize", "chunk_bytes"),
    ("chunkingEnabled", "chunking"),
    ("compressionType", "compression"),
    ("hashingScheme", "hashing"),
    ("keepAliveIntervalSeconds", "keep_alive_ms"),
    ("lazyStartPartitionedProducers", "lazy_partitions"),
    ("maxAcknowledgmentGroupSize", "ack_group_size"),
    ("maxPendingMessages", "outbound_queue"),
    ("maxPendingMessagesAcrossPartitions", "total_outbound_queue"),
    ("maxTotalReceiverQueueSizeAcrossPartitions", "total_receiver_queue"),
    ("messageRoutingMode", "routing"),
    ("negativeAckRedeliveryDelayMicros", "nack_delay_ms"),
    ("receiverQueueSize", "receiver_queue"),
    ("tickDurationMillis", "ack_timeout_tick_ms"),
];

const DURATION_UNITS: &[(&str, u64)] =
    &[("ms", 1), ("s", 1000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)];
const SIZE_UNITS: &[(&str, u64)] = &[("B", 1), ("KB", 1 << 10), ("MB", 1 << 20), ("GB", 1 << 30)];

pub(super) fn is_name_of(written: &str, option: &str) -> bool {
    fold(written) == fold(option) || is_listed(SPRING_NAMES, written, option)
}

pub(super) fn nearest<'a>(written: &str, options: &[&'a str]) -> Option<&'a str> {
    let equivalent =
        options.iter().copied().find(|option| is_listed(PULSAR_NAMES, written, option));
    equivalent.or_else(|| closest_match(written, options.iter().copied()))
}

fn is_listed(names: &[(&str, &str)], written: &str, option: &str) -> bool {
    names.iter().any(|&(foreign, own)| own == option && fold(foreign) == fold(written))
}

/// Converts a value such as `1s` or `16KB`, if the option is in milliseconds or bytes.
pub(super) fn without_unit(option: &str, value: &str) -> Option<u64> {
    // Pulsar's `batch_size` counts messages.
    let units = match (option, option.rsplit(['.', '_']).next()?) {
        (_, "ms") => DURATION_UNITS,
        (_, "bytes") | ("batch.size" | "buffer.memory", _) => SIZE_UNITS,
        _ => return None,
    };
    let (number, unit) = value.split_at(value.find(char::is_alphabetic)?);
    let (_, factor) = units.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit))?;
    number.trim_end().parse::<u64>().ok()?.checked_mul(*factor)
}
