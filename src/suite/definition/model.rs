//! The YAML types of a suite file: scenarios, with their topology, workers and phases.
//! They hold values as written; validation and planning resolve references and versions.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_saphyr::Spanned;

use crate::checks::CheckSpec;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::swap::UpgradeSide;
use crate::names::{BrokerKind, Level, Role, TopicRole};
use crate::suite::definition::control_spec::ControlSpec;
use crate::suite::definition::deviations::{ScenarioDeviationSpec, VersionSpecificChecks};
use crate::suite::definition::handler::{EventSelector, HandlerAction, HandlerRule};
use crate::suite::definition::program::ServiceSpec;
use crate::suite::definition::repeat::RepeatSpec;
use crate::suite::definition::vocabulary::{RECORD_LOCK_SETTING, STANDALONE_ZOOKEEPER};
pub use crate::suite::definition::workload::{RepeatPayload, RepeatPublish, Workload};
pub(crate) use crate::suite::definition::workload_subset::WorkloadSubset;
use crate::suite::loading::expand::{Combination, FragmentsFile};
use crate::suite::reference::schema::{
    CapabilityName, ClauseId, Id, Keyed, OptionOverride, PatternName, SafeName, Scalar, ScenarioId,
};

/// A suite file: scenarios that test one property.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SuiteFile {
    /// Identifies a suite file.
    pub kind: SuiteKind,
    /// Your name for the property that these scenarios test. It prefixes each scenario id.
    #[schemars(with = "Id")]
    pub property: Spanned<String>,
    /// Fragments files, relative to this file. Their anchors become available here.
    #[serde(default)]
    #[schemars(with = "Vec<String>")]
    #[expect(dead_code, reason = "expansion reads this key before the file is parsed")]
    include: Vec<FragmentsFile>,
    /// Variables shared by all scenarios in this file.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    #[expect(dead_code, reason = "expansion reads this key before the file is parsed")]
    vars: BTreeMap<String, String>,
    /// The scenarios in this suite.
    #[schemars(with = "Vec<Scenario>")]
    pub scenarios: Vec<Spanned<Scenario>>,
}

/// Marker: `kind: suite`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SuiteKind {
    /// Scenarios that test one property.
    Suite,
}

/// A test scenario, which runs on each of its brokers.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// Name of the scenario, unique within the property. The full id is `property/id`.
    #[schemars(with = "ScenarioId")]
    pub id: Spanned<String>,
    /// A one-line title, shown in tables.
    #[schemars(length(min = 1))]
    pub(crate) title: String,
    /// A description of the scenario, shown in reports.
    #[schemars(length(min = 1))]
    pub about: String,
    /// The delivery contract clauses that the scenario tests, for example `ACK-3`.
    #[schemars(with = "Vec<ClauseId>")]
    pub clauses: Vec<Spanned<String>>,
    /// The level, used by profiles, filters and conformance reports. It does not affect verdicts.
    pub(crate) level: Level,
    /// The brokers to run on. Each gets its own cell.
    pub brokers: Vec<BrokerKind>,
    /// Required client capabilities. If the client lacks one, the cell is unsupported.
    #[serde(default)]
    #[schemars(with = "Vec<CapabilityName>")]
    pub needs: Vec<Spanned<String>>,
    /// Topics, consumer groups and subscriptions.
    pub topology: Topology,
    /// The events to publish.
    pub workload: Workload,
    /// The scenario's worker processes, by name.
    #[schemars(with = "BTreeMap<Id, WorkerSpec>")]
    pub workers: BTreeMap<String, Spanned<WorkerSpec>>,
    /// The phases of the scenario, in execution order.
    #[schemars(with = "Vec<Phase>")]
    pub phases: Vec<Spanned<Phase>>,
    /// Faults to inject. Each injection is confirmed by a receipt.
    #[serde(default)]
    #[schemars(with = "Vec<FaultSpec>")]
    pub faults: Vec<Spanned<FaultSpec>>,
    /// Checks that must pass at the end, in addition to the always-on checks.
    #[schemars(with = "Vec<CheckSpec>")]
    pub checks: Vec<Spanned<CheckSpec>>,
    /// The time and delivery limits at which a unit is aborted.
    pub limits: Limits,
    /// How many times to run the scenario, and how many runs must pass. Defaults to one run.
    pub repeat: Option<RepeatSpec>,
    /// Marks a scenario that demonstrates data loss. It passes if the expected loss is observed.
    #[serde(default)]
    pub hazard: bool,
    /// Negative controls: deliberate defects that a named check must catch for a pass to count.
    #[schemars(with = "Vec<ControlSpec>")]
    pub controls: Vec<Spanned<ControlSpec>>,
    /// Known deviations, reported as `known`. Any other violation still fails.
    #[serde(default)]
    pub known: Vec<ScenarioDeviationSpec>,
    /// Alternative checks for specific client or server versions.
    #[serde(default)]
    pub(crate) expect_for: Vec<VersionSpecificChecks>,
    /// Variables substituted for `${name}` in this scenario. They override file-level variables.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub(crate) vars: BTreeMap<String, String>,
    /// Matrix axes. Each combination of values generates a separate scenario.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, Vec<Scalar>>")]
    pub(crate) matrix: BTreeMap<String, Vec<String>>,
    /// The matrix combination that generated this scenario. The loader sets it.
    #[serde(skip)]
    pub(crate) combination: Option<Combination>,
}

/// Topics, consumer groups and subscriptions.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Topology {
    /// Partitions per topic. On Pulsar, 1 creates a non-partitioned topic.
    #[schemars(range(min = 1, max = 64))]
    pub partitions: u32,
    /// Brokers in the cluster. On Kafka, each has a replica of every topic. On Pulsar, 1 is a
    /// standalone server, and more also start three bookies and ZooKeeper.
    #[serde(default = "one", skip_serializing_if = "is_one")]
    #[schemars(range(min = 1, max = 5))]
    pub nodes: u32,
    /// Kafka consumer groups or Pulsar subscriptions, by name. Each must write its own effects.
    #[schemars(with = "BTreeMap<Id, Destination>")]
    pub destinations: BTreeMap<String, Destination>,
    /// The dead letter queue (DLQ) topic. If omitted, there is no DLQ.
    pub dead_letter: Option<DeadLetterTopology>,
    /// An external payment service that charges for events. If omitted, none is started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<PaymentProviderSpec>,
    /// Broker settings applied on top of the fast test defaults, by broker and native setting name.
    /// Units with identical settings share a server.
    #[serde(default)]
    #[schemars(with = "Keyed<BrokerKind, BTreeMap<String, Scalar>>")]
    pub server: BTreeMap<BrokerKind, BTreeMap<String, String>>,
    /// PostgreSQL settings applied on top of the fast test defaults, such as `synchronous_commit`.
    /// Units with identical settings share a server.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub database: BTreeMap<String, String>,
    /// Per-unit settings: Kafka topic configs (such as `retention.ms`), or Pulsar namespace
    /// policies by admin API name with a JSON value (such as `deduplication`: `true`). On Pulsar,
    /// `topic/NAME` is a policy of the source topic, and `topic/schema` is its schema.
    #[serde(default)]
    #[schemars(with = "Keyed<BrokerKind, BTreeMap<String, Scalar>>")]
    pub settings: BTreeMap<BrokerKind, BTreeMap<String, String>>,
}

impl Topology {
    /// Whether the runner creates the DLQ topic during provisioning.
    pub(crate) fn creates_dlq_topic(&self) -> bool {
        self.dead_letter.as_ref().is_some_and(|dlq| dlq.topic == ResourcePresence::Created)
    }

    pub(crate) fn dead_letter_partitions(&self) -> u32 {
        self.dead_letter.as_ref().and_then(|dlq| dlq.partitions).unwrap_or(self.partitions)
    }

    /// Whether the worker consumes from a Kafka share group.
    pub(crate) fn uses_share_group(&self, worker: &WorkerSpec) -> bool {
        let subscription = self.destination_of(worker).map(|destination| destination.subscription);
        worker.role == Role::Consumer && subscription == Some(SubscriptionType::ShareGroup)
    }

    /// The record lock duration of the worker's share group. `None` if the worker is not in a share
    /// group, or the setting is not a number.
    pub(crate) fn record_lock_ms(&self, worker: &WorkerSpec) -> Option<u64> {
        if !self.uses_share_group(worker) {
            return None;
        }
        let (name, default_ms) = RECORD_LOCK_SETTING;
        let configured = self.destination_of(worker)?.group.get(name);
        configured.map_or(Some(default_ms), |ms| ms.trim().parse().ok())
    }

    pub(super) fn destination_of(&self, worker: &WorkerSpec) -> Option<&Destination> {
        self.destinations.get(worker.destination.as_ref()?)
    }

    /// Whether Pulsar's transaction coordinator is enabled.
    pub(crate) fn has_transaction_coordinator(&self) -> bool {
        self.server.get(&BrokerKind::Pulsar).is_some_and(enables_transaction_coordinator)
    }

    /// Whether Pulsar keeps its metadata in ZooKeeper, and not in a standalone's RocksDB.
    pub(crate) fn has_zookeeper(&self) -> bool {
        let (name, zookeeper) = STANDALONE_ZOOKEEPER;
        let store = self.server.get(&BrokerKind::Pulsar).and_then(|settings| settings.get(name));
        self.nodes > 1 || store.is_some_and(|store| store == zookeeper)
    }

    /// The unit's Kafka topic configs or Pulsar namespace policies.
    pub(crate) fn settings_of(&self, broker: BrokerKind) -> impl Iterator<Item = (&str, &str)> {
        let settings = self.settings.get(&broker).into_iter().flatten();
        settings.map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Whether the Kafka topics use log compaction, which may remove older messages at any time.
    pub(crate) fn is_compacted(&self) -> bool {
        self.settings_of(BrokerKind::Kafka).any(|(name, value)| {
            name == "cleanup.policy" && value.split(',').any(|policy| policy.trim() == "compact")
        })
    }
}

/// Whether these Pulsar settings enable the transaction coordinator, which is off by default.
pub(crate) fn enables_transaction_coordinator(settings: &BTreeMap<String, String>) -> bool {
    settings.get("transactionCoordinatorEnabled").is_some_and(|value| value == "true")
}

/// An HTTP payment service that charges for events. It supports idempotency keys and charge status
/// lookups.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ProviderSpec")]
pub struct PaymentProviderSpec {
    /// Events whose first charge succeeds without a response. All other requests get a response.
    pub(crate) silent: Option<EventSelector>,
    /// Events whose first charge is applied late: after the caller has timed out and one status
    /// lookup has found no charge.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) late: Option<EventSelector>,
}

/// A subscription or consumer group.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Destination {
    /// How messages are distributed among the consumers.
    pub subscription: SubscriptionType,
    /// Kafka group configs by native name, such as `share.record.lock.duration.ms`. They are
    /// applied before the first consumer starts. With `errors.deadletterqueue.topic.name: "{dlq}"`,
    /// the broker writes a share group's rejected and exhausted records to the scenario's DLQ.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub group: BTreeMap<String, String>,
}

/// A Pulsar subscription type or a Kafka share group. Use `shared` for a Kafka consumer group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum SubscriptionType {
    /// One consumer at a time. The broker rejects a second one.
    Exclusive,
    /// One active consumer, with a standby that takes over.
    Failover,
    /// Messages are distributed across all consumers.
    Shared,
    /// Messages are distributed across all consumers, with each key on one consumer at a time.
    KeyShared,
    /// Kafka only: consumers share the records of a partition and acknowledge them individually.
    ShareGroup,
}

impl SubscriptionType {
    /// Whether a Pulsar subscription of this type has several active consumers.
    pub(crate) fn is_shared(self) -> bool {
        matches!(self, Self::Shared | Self::KeyShared)
    }
}

/// The DLQ resources that exist before the first message is published.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeadLetterTopology {
    /// Whether the runner creates the DLQ topic.
    pub topic: ResourcePresence,
    /// Whether the runner creates the redriver's subscription or consumer group on the DLQ.
    pub subscription: ResourcePresence,
    /// Number of DLQ partitions. Defaults to that of the source topic.
    #[schemars(range(min = 1, max = 64))]
    pub partitions: Option<u32>,
}

/// Whether the runner creates a resource when it provisions the cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Presence")]
pub enum ResourcePresence {
    /// Created before the first message is published.
    Created,
    /// Not created during provisioning.
    Absent,
}

/// A worker: one process, or several identical processes.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WorkerSpec {
    /// The worker's role in the scenario.
    pub role: Role,
    /// The processing pattern, for example `inbox`. Producers do not need one.
    #[schemars(with = "Option<PatternName>")]
    pub(crate) pattern: Option<String>,
    /// An unmodified (black-box) consumer to run instead of a worker with a `pattern`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<ServiceSpec>,
    /// The client version to use on an upgrade path from `client_paths` in a pins file: `new` (the
    /// default) or `old`.
    #[serde(default, skip_serializing_if = "UpgradeSide::is_new")]
    pub client: UpgradeSide,
    /// The consumer group or subscription to join, from `topology.destinations`.
    #[schemars(with = "Option<Id>")]
    pub destination: Option<String>,
    /// Number of processes to run in parallel, named `name-1`, `name-2`, …
    #[serde(default = "one")]
    #[schemars(range(min = 1, max = 64))]
    pub count: u32,
    /// Client options by broker, using the client's native option names.
    #[serde(default)]
    #[schemars(with = "Keyed<BrokerKind, BTreeMap<String, Scalar>>")]
    pub options: BTreeMap<BrokerKind, BTreeMap<String, String>>,
    /// Options for a specific client library, by library name. They extend or override `options`;
    /// `null` removes an option that the library does not support.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<SafeName, BTreeMap<String, OptionOverride>>")]
    pub(crate) client_options: BTreeMap<String, BTreeMap<String, Option<String>>>,
    /// Rules that override the pattern for selected events. To model a bug fix, start another
    /// worker without the rule.
    #[serde(default)]
    pub(crate) handler: Vec<HandlerRule>,
    /// The subset of the workload that a producer publishes or an application handles. Defaults to
    /// the whole workload.
    pub(crate) publishes: Option<WorkloadSubset>,
    /// The application whose outbox this worker writes to or relays. Defaults to the application
    /// itself or, for a relay, the only application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Id>")]
    pub outbox: Option<String>,
    /// The consumer's DLQ policy. If omitted, the consumer never publishes to the DLQ.
    pub dead_letter: Option<DeadLetterSpec>,
    /// DLQ redrive settings. Required for redrivers and not allowed for other roles.
    pub(crate) redrive: Option<RedriveSpec>,
}

pub(crate) fn one() -> u32 {
    1
}

/// Lets serde omit a count that has its default value.
#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
pub(crate) fn is_one(number: &u32) -> bool {
    *number == 1
}

impl WorkerSpec {
    /// Whether a handler rule makes the worker exit.
    pub(crate) fn may_crash(&self) -> bool {
        self.handler.iter().any(|rule| rule.does == HandlerAction::Crash)
    }

    /// Whether a handler rule sends events to the client's retry topic.
    pub(crate) fn uses_retry_topic(&self) -> bool {
        self.handler.iter().any(|rule| matches!(rule.does, HandlerAction::ReconsumeLater(_)))
    }
}

/// A consumer's DLQ policy for messages that it cannot process.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeadLetterSpec {
    /// How DLQ messages are published.
    pub mode: DeadLetterMode,
    /// Number of deliveries to the handler before a message goes to the DLQ.
    #[schemars(range(min = 1, max = 1000))]
    pub(crate) max_deliveries: u32,
    /// The action to take when a DLQ publish fails.
    pub(crate) on_failure: OnDeadLetterFailure,
}

/// How DLQ messages are published.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DeadLetterMode {
    /// The client library's built-in DLQ policy publishes the message.
    Client,
    /// The worker publishes the DLQ message, with the full envelope.
    Application,
    /// The worker publishes the DLQ message and acknowledges the source in one broker transaction.
    Transaction,
}

/// The action that a consumer takes when a DLQ publish fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum OnDeadLetterFailure {
    /// Leaves the source message unacknowledged, so it is redelivered.
    Retry,
    /// Deliberately faulty: logs the failure and acknowledges the source message.
    LogAndAck,
}

/// DLQ redrive settings.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RedriveSpec {
    /// Size of the canary batch, whose effects are verified before the rest is redriven.
    #[schemars(range(min = 1, max = 100_000))]
    pub(crate) pilot: u32,
    /// Messages to redrive per second after the canary batch.
    #[schemars(range(min = 1, max = 100_000))]
    pub(crate) rate_per_s: u32,
}

/// A scenario phase: starts workers, waits for a condition, then stops workers.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Phase {
    /// Name of the phase, used in reports and references.
    #[schemars(with = "Id")]
    pub name: String,
    /// Workers to start when the phase begins.
    #[serde(default)]
    #[schemars(with = "Vec<Id>")]
    pub start: Vec<String>,
    /// The condition that ends the phase.
    pub until: PhaseEndCondition,
    /// Workers to shut down gracefully (SIGTERM) when the phase ends.
    #[serde(default)]
    #[schemars(with = "Vec<Id>")]
    pub stop: Vec<String>,
}

/// The condition that ends a phase. The unit's deadline applies to every condition.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Until")]
pub enum PhaseEndCondition {
    /// Every event has a producer acknowledgment and is acknowledged by every consumer group or
    /// subscription. If applications handle the workload, only their committed events count.
    Drained,
    /// The DLQ has at least as many messages as there are poison events, and the source is drained.
    DeadLettered,
    /// A worker has reported that a DLQ publish was rejected.
    DeadLetterRefused,
    /// The redriver has no DLQ backlog, and the source topic is drained.
    Redriven,
    /// This topic's consumers (for the DLQ, the redriver) have acknowledged all of its messages,
    /// even if a publish was never acknowledged or redriven messages are still pending.
    Acknowledged(TopicRole),
    /// Every process of this consumer is ready and, on Kafka, has partitions assigned, so later
    /// messages do not arrive during the rebalance. Processes that have exited are ignored.
    Assigned(#[schemars(with = "Id")] String),
    /// Kafka has expired this consumer group's offsets, because the group was empty for longer than
    /// `offsets.retention.minutes`.
    Forgotten(#[schemars(with = "Id")] String),
    /// All processes of this worker have exited on their own.
    Exited(#[schemars(with = "Id")] String),
    /// This application has finished, its outbox has no pending rows, and all published messages
    /// are acknowledged.
    Relayed(#[schemars(with = "Id")] String),
    /// Every fault with a failpoint trigger has been injected.
    FaultsDone,
    /// This fault has been triggered: its worker has reached the failpoint with the event.
    Triggered(#[schemars(with = "Id")] String),
    /// This many milliseconds have passed. Use it to observe that nothing more happens.
    AfterMs(#[schemars(range(min = 1))] u32),
}

impl PhaseEndCondition {
    /// Whether the phase also waits until every fault that a worker triggers has finished.
    pub(crate) fn awaits_faults(&self) -> bool {
        matches!(self, Self::Drained | Self::Redriven | Self::Acknowledged(_) | Self::FaultsDone)
    }
}

/// Limits of a unit.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Limits {
    /// Timeout for the whole unit, in seconds. Extends up to threefold while it makes progress.
    #[schemars(range(min = 1, max = 86_400))]
    pub deadline_s: u32,
    /// Total deliveries across all workers after which the unit counts as a hot loop.
    #[schemars(range(min = 1, max = 1_000_000_000))]
    pub deliveries: u64,
}
