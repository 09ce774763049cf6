//! Tables of the names that suites may use and that are not Rust enums: worker patterns, client
//! capabilities and contract clauses. Workers, checks and the contract define their meaning.

use crate::checks::CheckSpec;
use crate::checks::spec::script;
use crate::names::syntax::MAX_NAME_LENGTH;
pub(crate) use crate::names::syntax::{is_image_reference, is_safe_name};
use crate::names::{BrokerKind, EventSet, Role};
use crate::suite::definition::model::SubscriptionType;

/// The consumer pattern that uses no database, and so is not given one.
pub(crate) const PATTERN_WITHOUT_DATABASE: &str = "announce-without-effect";

/// Patterns that every reference worker has, by role (`docs/worker-protocol.md`).
pub(crate) const PATTERNS: &[(&str, Role)] = &[
    ("inbox", Role::Consumer),
    ("inbox-before", Role::Consumer),
    ("inbox-after", Role::Consumer),
    ("find-then-insert", Role::Consumer),
    ("ignore-fingerprint", Role::Consumer),
    ("no-inbox", Role::Consumer),
    ("unguarded", Role::Consumer),
    ("ack-then-effect", Role::Consumer),
    (PATTERN_WITHOUT_DATABASE, Role::Consumer),
    ("sent-is-published", Role::Producer),
    ("keep-id", Role::Redriver),
    ("ack-before-republish", Role::Redriver),
    ("no-pilot", Role::Redriver),
    ("fresh-id", Role::Redriver),
];

/// Patterns that a worker has only if its manifest lists them in `patterns`.
pub(crate) const OPTIONAL_PATTERNS: &[(&str, Role)] = &[
    ("limited-issue", Role::Consumer),
    ("read-then-issue", Role::Consumer),
    ("issue-without-inbox", Role::Consumer),
    ("lease", Role::Consumer),
    ("lease-without-generation", Role::Consumer),
    ("processing-is-done", Role::Consumer),
    ("processing-is-conflict", Role::Consumer),
    ("batch", Role::Consumer),
    ("batch-ack-first", Role::Consumer),
    ("log-apart", Role::Consumer),
    ("log-merged", Role::Consumer),
    ("charge", Role::Consumer),
    ("charge-without-key", Role::Consumer),
    ("charge-and-refund", Role::Consumer),
    ("charge-without-refund", Role::Consumer),
    ("snapshot", Role::Consumer),
    ("last-arrival", Role::Consumer),
    ("tell-when-full", Role::Producer),
    ("drop-when-full", Role::Producer),
    ("compare-each", Role::Reconciler),
    ("compare-counts", Role::Reconciler),
    ("outbox", Role::Application),
    ("outbox-apart", Role::Application),
    ("publish-then-save", Role::Application),
    ("save-then-publish", Role::Application),
    ("status-column", Role::Relay),
    ("last-seen-id", Role::Relay),
    ("unlocked-scan", Role::Relay),
    ("endless-retry", Role::Relay),
    ("json-in-json", Role::Relay),
    ("requeue", Role::Relay),
];

/// Every pattern with its role.
pub fn patterns() -> impl Iterator<Item = (&'static str, Role)> {
    PATTERNS.iter().chain(OPTIONAL_PATTERNS).copied()
}

const KAFKA: &[BrokerKind] = &[BrokerKind::Kafka];
const PULSAR: &[BrokerKind] = &[BrokerKind::Pulsar];
const BOTH: &[BrokerKind] = &BrokerKind::ALL;

/// Client capabilities, each with the brokers that it applies to.
pub const CAPABILITIES: &[(&str, &[BrokerKind])] = &[
    ("ack_receipt", PULSAR),
    ("ack_timeout", PULSAR),
    ("auto_commit", KAFKA),
    ("batch_index_ack", PULSAR),
    ("chunking", PULSAR),
    ("consumer_protocol", KAFKA),
    ("cooperative_rebalance", KAFKA),
    ("cumulative_ack", PULSAR),
    ("dead_letter_policy", BOTH),
    ("dead_letter_properties", PULSAR),
    ("dead_letter_subscription", PULSAR),
    ("exclusive", PULSAR),
    ("failover", PULSAR),
    ("idempotent_producer", KAFKA),
    ("key_shared", PULSAR),
    ("manual_commit", KAFKA),
    ("max_poll_interval", KAFKA),
    ("nack_delay", PULSAR),
    ("negative_ack", BOTH),
    ("poll_batch", KAFKA),
    ("redelivery_count", BOTH),
    ("retry_topic", PULSAR),
    ("share_groups", KAFKA),
    ("shared", PULSAR),
    ("static_membership", KAFKA),
    ("transactions", BOTH),
    ("aborted_copy", BOTH),
    ("delayed_delivery", PULSAR),
    ("finish_call", BOTH),
    ("handler_threads", BOTH),
    ("null_value", BOTH),
    ("batched_handling", BOTH),
    ("streamed_workload", BOTH),
    ("raw_fields", BOTH),
    ("topics_and_schemas", BOTH),
    ("chosen_partition", BOTH),
    ("broker_dead_letters", KAFKA),
    ("pending_limit", PULSAR),
    (script::CAPABILITY, BOTH),
    (script::TOPICS_CAPABILITY, BOTH),
];

/// Capabilities that a manifest may leave out, in which case its worker lacks them.
pub(crate) const OPTIONAL_CAPABILITIES: &[&str] = &[
    "aborted_copy",
    "delayed_delivery",
    "finish_call",
    "handler_threads",
    "null_value",
    "batched_handling",
    "streamed_workload",
    "raw_fields",
    "topics_and_schemas",
    "chosen_partition",
    "broker_dead_letters",
    "pending_limit",
    script::CAPABILITY,
    script::TOPICS_CAPABILITY,
];

impl SubscriptionType {
    /// The capability of a client that supports this type.
    pub(crate) fn capability(self) -> &'static str {
        match self {
            Self::Exclusive => "exclusive",
            Self::Failover => "failover",
            Self::Shared => "shared",
            Self::KeyShared => "key_shared",
            Self::ShareGroup => "share_groups",
        }
    }
}

/// Whether the capability applies to this broker. Its clients never need any other.
pub(crate) fn capability_applies_to(capability: &str, broker: BrokerKind) -> bool {
    CAPABILITIES.iter().any(|(name, brokers)| *name == capability && brokers.contains(&broker))
}

/// The entry of `topology.server` that gives a standalone Pulsar an embedded ZooKeeper. Pulsar has
/// no setting for that, and none with a dot.
pub(crate) const STANDALONE_ZOOKEEPER: (&str, &str) = ("standalone.metadataStore", "zookeeper");

/// The entry of `topology.server` that sets the level of this Kafka feature, to 0 or 1.
pub(crate) const ELIGIBLE_LEADERS: &str = "eligible.leader.replicas.version";

/// Version of the delivery contract. Increase it when a clause is added, removed or changed.
#[cfg(test)]
pub(crate) const CONTRACT_VERSION: u32 = 2;

/// Clauses of the delivery contract.
pub const CLAUSES: &[&str] = &[
    "PRD-1", "PRD-2", "PRD-3", "PRD-4", "SUB-1", "SUB-2", "SUB-3", "SUB-4", "ACK-1", "ACK-2",
    "ACK-3", "ACK-4", "ACK-5", "ACK-6", "LIFE-1", "LIFE-2", "LIFE-3", "RTY-1", "RTY-2", "RTY-3",
    "RTY-4", "DLQ-1", "DLQ-2", "DLQ-3", "DLQ-4", "RDR-1", "RDR-2", "RDR-3", "INB-1", "INB-2",
    "INB-3", "EXT-1", "OBS-1", "VER-1", "OUT-1", "OUT-2", "OUT-3", "OUT-4", "OUT-5", "OUT-6",
    "OUT-7", "PRO-1", "PRO-2", "CON-1", "CON-2", "CON-3", "CON-4", "CON-5", "CON-6", "CON-7",
    "CON-8", "DLT-1", "DLT-2", "DLT-3", "SNP-1", "SNP-2", "SNP-3", "PWR-1", "PWR-2", "PWR-3",
    "PWR-4",
];

/// The events that a check examines, if it has an `of` key.
pub(crate) fn event_set_of_check(spec: &CheckSpec) -> Option<EventSet> {
    match spec {
        CheckSpec::Effects(spec) => Some(spec.of),
        CheckSpec::Deliveries(spec) => Some(spec.of),
        CheckSpec::DeadLetters(spec) => Some(spec.of),
        CheckSpec::Unretained(spec) => Some(spec.of),
        CheckSpec::Lost(spec) => Some(spec.of),
        CheckSpec::Overlap(spec) => Some(spec.of),
        CheckSpec::NotAdvanced(spec) => Some(spec.of),
        CheckSpec::RedriveKnown(spec) => Some(spec.of),
        CheckSpec::WithinLimit(spec) => Some(spec.of),
        CheckSpec::Messages(spec) => Some(spec.of),
        CheckSpec::Confirmed(spec) => Some(spec.of),
        CheckSpec::Acknowledged(spec) => Some(spec.of),
        CheckSpec::Reconciled(spec) => Some(spec.of),
        CheckSpec::Answers(spec) => Some(spec.of),
        CheckSpec::RedeliveryCounts(spec) => Some(spec.of),
        CheckSpec::Gaps(spec) => Some(spec.of),
        CheckSpec::NotRedelivered(spec) => Some(spec.of),
        CheckSpec::Announced(spec) => Some(spec.of),
        CheckSpec::OutboxStatus(spec) => Some(spec.of),
        CheckSpec::Envelope(spec) => Some(spec.of),
        CheckSpec::Charges(spec) => Some(spec.of),
        CheckSpec::Progress(spec) => Some(spec.of),
        CheckSpec::GivesUp(spec) => Some(spec.of),
        CheckSpec::Exercised(spec) => Some(spec.of),
        CheckSpec::State(_)
        | CheckSpec::Drained(_)
        | CheckSpec::Conserved(_)
        | CheckSpec::Order(_)
        | CheckSpec::Reads(_)
        | CheckSpec::Offsets(_)
        | CheckSpec::Recovery(_)
        | CheckSpec::Issued(_)
        | CheckSpec::Sums(_)
        | CheckSpec::Statements(_)
        | CheckSpec::Balance(_)
        | CheckSpec::Agrees(_)
        | CheckSpec::Numbers(_)
        | CheckSpec::Lookups(_)
        | CheckSpec::TakesOver(_)
        | CheckSpec::Load(_)
        | CheckSpec::Survives(_) => None,
    }
}

/// The name of the client option that sets the ack timeout.
pub(crate) fn ack_timeout_option(broker: BrokerKind) -> &'static str {
    match broker {
        BrokerKind::Pulsar => "ack_timeout_ms",
        BrokerKind::Kafka => "max.poll.interval.ms",
    }
}

/// The share group config that limits processing time, and its default in Kafka 4.3.1.
pub(crate) const RECORD_LOCK_SETTING: (&str, u64) = ("share.record.lock.duration.ms", 30_000);

/// Help text for a name that `is_id` rejects.
pub(crate) const ID_HELP: &str = "use up to 60 characters from a-z, 0-9, `-` and `_`, starting \
    with a-z: names are used in paths";

/// Whether the string is a valid id. Ids become part of paths, topic names and group names.
pub fn is_id(text: &str) -> bool {
    let is_id_char =
        |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '-' | '_');
    text.len() <= MAX_NAME_LENGTH
        && text.starts_with(|c: char| c.is_ascii_lowercase())
        && text.chars().all(is_id_char)
}

/// Help text for an id that `is_scenario_id` rejects.
pub(crate) const SCENARIO_ID_HELP: &str =
    "use up to 60 characters from A-Z, a-z, 0-9, `-` and `_`, starting with a letter";

/// Like [`is_id`], with capital letters, as in `ORD-1234`. A scenario's id becomes part of file
/// names only: topics, groups and schemas are named after the run and the unit's number.
pub(crate) fn is_scenario_id(text: &str) -> bool {
    is_id(&text.to_ascii_lowercase())
}

/// Whether the string looks like an HTTP or HTTPS URL.
pub(crate) fn is_url(text: &str) -> bool {
    let after_scheme = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    after_scheme.is_some_and(|rest| !rest.is_empty() && !text.contains(char::is_whitespace))
}
