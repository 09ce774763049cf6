//! Decides which settings of a configuration file a test server can take.
//!
//! Only booleans, numbers and the servers' own keywords and classes are applied. No such value is
//! an address or a password, even under an unknown key. The words of a key give the other reasons.

use serde::{Deserialize, Serialize};

use crate::names::BrokerKind;

/// Why a setting is left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Reason {
    Security,
    /// Every scenario needs the runner's value.
    Precondition,
    Plugin,
    Address,
    Path,
    Size,
    /// Its value is no boolean, number or keyword.
    FreeText,
    Empty,
    /// It is listed by its line, because it can be part of a wrapped secret.
    Unrecognized,
    /// Only a Pulsar cluster takes it.
    Standalone,
    /// It has upstream's default, so no report lists it.
    Default,
    /// It is empty, as by default.
    Unset,
}

const WORDS: [(Reason, &str); 5] = [
    (
        Reason::Security,
        "acl acls anonymous athenz auth authenticate authentication authorization authorizer \
         credential credentials encryption jaas jwt kerberos keystore kinit licence license oauth \
         oauthbearer pass passphrase password pin principal pwd sasl secret security ssl super \
         tls token truststore",
    ),
    (
        Reason::Plugin,
        "class classes classname confluent driver extension extensions factory function functions \
         gcs handlers interceptor interceptors jmx kafka log4j offload offloader offloaders opts \
         packages plugin plugins provider providers remote reporters s3 servlets together",
    ),
    (
        Reason::Address,
        "address addresses advertised affinity bind cluster controller dns host hostname http \
         inter interface isolation listener listeners loopback port ports proxy rack rackaware \
         racks region regionaware roles servers transport uri url urls zk zoo zookeeper",
    ),
    (Reason::Path, "dir directories directory dirs location path"),
    (
        Reason::Size,
        "buffer busy cache connection connections db disk factor fetchers heap journal memory \
         pool preallocate preallocation queued tenant tenants thread threads usable",
    ),
];

/// The starts of keys that their words do not place correctly. `None` applies them.
const PREFIXES: [(Option<Reason>, &str); 3] = [
    (
        Some(Reason::Precondition),
        "auto.create.topics.enable broker.heartbeat.interval.ms broker.session.timeout.ms \
         delete.topic.enable group.consumer.min. group.initial.rebalance.delay.ms group.min. \
         group.share.max.delivery. group.share.min. offsets.topic.num.partitions \
         share.coordinator.state.topic.num.partitions transaction.abort.timed.out. \
         transaction.state.log.num.partitions autoRecoveryDaemonEnabled \
         brokerDeleteInactiveTopicsEnabled defaultNumberOfNamespaceBundles \
         delayedDeliveryTickTimeMillis enablePersistentTopics forceDeleteNamespaceAllowed \
         forceReadOnlyBookie keepAliveIntervalSeconds loadBalancer \
         metadataStoreSessionTimeoutMillis webSocket",
    ),
    (Some(Reason::Size), "log.index.size. logSizeLimit managedLedgerMaxReadsInFlight skipList"),
    (
        None,
        "connections.max.idle.ms journalSyncData journalWriteData managedLedgerMaxUnackedRanges \
         topicCompactionRetainNullKey transactionBufferSegmentedSnapshotEnabled \
         transactionBufferSnapshot",
    ),
];

/// The values of Kafka's and Pulsar's enumerations, in lower case.
const KEYWORDS: &str = "always_compatible always_incompatible backward backward_transitive \
    classic compact consumer consumer_backlog_eviction crc32 crc32c createtime delete \
    delete_when_no_subscriptions delete_when_subscriptions_caught_up earliest exclusive failover \
    forward forward_transitive full full_transitive gzip key_shared latest logappendtime lz4 \
    non-partitioned none partitioned producer producer_exception producer_request_hold range \
    reconnect share shared shutdown snappy streams uncompressed undefined uniform zlib zstd";

/// The words of keys that decide whether, when or how often a message is stored and delivered.
const DELIVERY_WORDS: &str = "ack acknowledgment acks backlog cleanup commit compaction consumer \
    cursor deduplication delayed deleted delivery dispatch dispatcher election expiration fetch \
    flush group insync isr leader message offset offsets producer quorum rebalance replica \
    retention session share subscription timestamp transaction transactional ttl unacked";

/// Kafka's keys are like `log.retention.ms`, and Pulsar's like `maxMessageSize`.
pub(super) fn is_key_of(broker: BrokerKind, key: &str) -> bool {
    let is_lower = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_spelled_so = match broker {
        BrokerKind::Kafka => {
            let mut parts = key.split(['.', '_', '-']);
            (key.contains('.') || key == "listeners")
                && parts.all(|part| !part.is_empty() && part.chars().all(is_lower))
        }
        BrokerKind::Pulsar => {
            key.contains(|c: char| c.is_ascii_uppercase())
                && key.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        }
    };
    is_spelled_so && key.starts_with(|c: char| c.is_ascii_lowercase())
}

pub(super) fn of_key(broker: BrokerKind, key: &str) -> Option<Reason> {
    let starts_with_any = |list: &str| list.split(' ').any(|prefix| key.starts_with(prefix));
    if let Some((reason, _)) = PREFIXES.into_iter().find(|(_, list)| starts_with_any(list)) {
        return reason;
    }
    let words = words_of(key);
    let has_any =
        |list: &str| list.split(' ').any(|listed| words.iter().any(|word| word == listed));
    let by_word = WORDS.into_iter().find(|(_, list)| has_any(list)).map(|(reason, _)| reason);
    // `node.id` names a node, but `producer.id.expiration.ms` does not.
    let by_last_word = match words.last().map(String::as_str) {
        Some("id") => Some(Reason::Address),
        Some("key") => Some(Reason::Security),
        _ => None,
    };
    by_word.or(by_last_word).or_else(|| (!is_key_of(broker, key)).then_some(Reason::FreeText))
}

pub(crate) fn affects_delivery(broker: BrokerKind, key: &str) -> bool {
    let is_unrelated =
        matches!(of_key(broker, key), Some(Reason::Security | Reason::Address | Reason::Path));
    let words = words_of(key);
    !is_unrelated && DELIVERY_WORDS.split(' ').any(|listed| words.iter().any(|word| word == listed))
}

/// Whether a value that a server reports may be recorded. A custom image can have secrets.
#[cfg(feature = "servers")]
pub(crate) fn is_public(broker: BrokerKind, key: &str, value: &str) -> bool {
    let is_switch = value.is_empty() || value.parse::<bool>().is_ok();
    let is_private = matches!(of_key(broker, key), Some(Reason::Security | Reason::Address));
    is_switch || (!is_private && plain_value(value).is_some())
}

/// `webServicePortTLS` has `web`, `service`, `port` and `tls`.
fn words_of(key: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lower = false;
    for character in key.chars() {
        if follows_lower && character.is_ascii_uppercase() {
            spaced.push('.');
        }
        follows_lower = character.is_ascii_lowercase() || character.is_ascii_digit();
        spaced.push(character.to_ascii_lowercase());
    }
    spaced.split(['.', '_', '-']).map(str::to_owned).collect()
}

/// The value without its optional spaces and capitals, if a server can safely take it.
pub(super) fn plain_value(value: &str) -> Option<String> {
    let lower_case = value.to_ascii_lowercase();
    if lower_case.parse::<bool>().is_ok() {
        return Some(lower_case);
    }
    let items = Vec::from_iter(value.split(',').map(str::trim));
    let is_keyword = |item: &&str| KEYWORDS.split(' ').any(|word| word.eq_ignore_ascii_case(item));
    let is_number = value.parse::<f64>().is_ok_and(f64::is_finite);
    (is_number || items.iter().all(is_keyword)).then(|| items.join(","))
}

pub(super) fn counts_replicas(key: &str) -> bool {
    let endings = ["min.insync.replicas", ".min.isr", "EnsembleSize", "WriteQuorum", "AckQuorum"];
    endings.iter().any(|ending| key.ends_with(ending))
}
