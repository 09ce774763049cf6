//! The broker options that seeds vary. None may delete unacknowledged messages or block dispatch,
//! because the promises would then not apply.

use crate::names::BrokerKind;
use crate::suite::definition::vary::LimitUnit;

/// The name, the values, and the unit if it is a limit.
pub(super) type BrokerOption = (&'static str, &'static [&'static str], Option<LimitUnit>);

/// The value that leaves an option at the broker's default.
pub(super) const UNSET: &str = "";
/// Its default differs between Pulsar versions, so a suite always sets it.
pub(super) const BATCH_INDEX_ACK: &str = "acknowledgmentAtBatchIndexLevelEnabled";
pub(super) const MAX_MESSAGE_SIZE: &str = "maxMessageSize";

const BYTES: Option<LimitUnit> = Some(LimitUnit::Bytes);
const MESSAGES: Option<LimitUnit> = Some(LimitUnit::Messages);

/// Blocks of seeds take each option's values in turn. The lengths of the lists are coprime, so
/// every combination occurs.
const PULSAR_SERVER: &[BrokerOption] = &[
    (MAX_MESSAGE_SIZE, &["65536", "32768", "131072"], BYTES),
    (BATCH_INDEX_ACK, &["true", "true", "true", "true", "false"], None),
    ("managedLedgerMaxEntriesPerLedger", &[UNSET, "20", UNSET, "5"], MESSAGES),
    // Otherwise a full ledger stays open for ten minutes.
    ("managedLedgerMinLedgerRolloverTimeMinutes", &["0"], None),
    ("dispatcherMaxReadBatchSize", &[UNSET, UNSET, "5", UNSET, "20", UNSET, "1"], MESSAGES),
];

const KEEP_FOREVER: &str = r#"{"retentionTimeInMinutes": -1, "retentionSizeInMB": -1}"#;

const PULSAR_NAMESPACE: &[BrokerOption] = &[
    ("deduplication", &[UNSET, UNSET, "true"], None),
    ("retention", &[UNSET, KEEP_FOREVER], None),
];

/// With the default heartbeat, a rebalance of the consumer group protocol would outlast a seed.
const KAFKA_SERVER: &[BrokerOption] = &[
    ("group.consumer.heartbeat.interval.ms", &["200"], None),
    // A member that fails to leave keeps its partitions this long. 45 s would look like a stall.
    ("group.consumer.session.timeout.ms", &["6000"], None),
];

/// With the defaults, an assignment would take 5 s, and the records of a lost member 30 s or more.
pub(super) const SHARE_GROUP: [(&str, &str); 3] = [
    ("share.heartbeat.interval.ms", "200"),
    ("share.session.timeout.ms", "6000"),
    ("share.record.lock.duration.ms", "6000"),
];

const KAFKA_TOPIC: &[BrokerOption] = &[
    ("compression.type", &[UNSET, UNSET, UNSET, "uncompressed", "gzip", "lz4", "zstd"], None),
    // The smallest is below a client's batch size, so that batches are rejected or split.
    ("max.message.bytes", &[UNSET, UNSET, UNSET, UNSET, UNSET, "8192", "32768", "65536"], BYTES),
    ("message.timestamp.type", &[UNSET, UNSET, "LogAppendTime"], None),
    // A seed does not fill the smallest segment that Kafka allows, so segments roll by time.
    ("segment.ms", &[UNSET, UNSET, "100"], None),
];

/// The options of a whole server.
pub(super) fn per_server(broker: BrokerKind) -> &'static [BrokerOption] {
    match broker {
        BrokerKind::Kafka => KAFKA_SERVER,
        BrokerKind::Pulsar => PULSAR_SERVER,
    }
}

/// The options of a unit's topics or namespace.
pub(super) fn per_unit(broker: BrokerKind) -> &'static [BrokerOption] {
    match broker {
        BrokerKind::Kafka => KAFKA_TOPIC,
        BrokerKind::Pulsar => PULSAR_NAMESPACE,
    }
}
