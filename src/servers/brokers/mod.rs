//! The [`Broker`] trait, through which the runner provisions, reads and administers Kafka and
//! Pulsar. Its implementations are called observers: they do not publish to a unit's topics, join
//! a worker's group, commit or leave a durable cursor, because that would disturb the test.
//! Only their `copies` modules publish, as a fault.

mod adapters;
pub(crate) mod derived_names;
pub(crate) mod external;
pub(crate) mod input_topics;
pub(crate) mod kafka;
pub(crate) mod pulsar;
pub(crate) mod schemas;
mod timeouts;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use adapters::InvalidSetting;
pub use adapters::{connect, server_spec};
use async_trait::async_trait;

use crate::checks::spec::admin::AdminAction;
use crate::checks::spec::withhold::WithheldResource;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{LogEntry, TopicCounts};
use crate::names::{BrokerKind, EvidenceSource, TopicRole};
use crate::suite::definition::model::Topology;

/// The names of one unit's topics, groups and subscriptions on the broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnitNames {
    /// Kafka: `<prefix>-orders`; Pulsar: `public/<prefix>/orders`, no scheme, no partition suffix.
    pub source: String,
    /// Kafka: `<source>.DLT`; Pulsar: `<source>-<subscription>-DLQ`.
    pub dead_letter: String,
    /// Pulsar: `<source>-<subscription>-RETRY`, which the client creates. Never created on Kafka.
    pub(crate) retry: String,
    /// The consumer group or subscription of each destination.
    pub destinations: BTreeMap<String, String>,
    /// The groups in `destinations` that are Kafka share groups.
    pub(crate) share_groups: BTreeSet<String>,
    /// Group or subscription of the redriver on the dead letter topic.
    pub redriver: String,
}

impl UnitNames {
    pub fn topic(&self, role: TopicRole) -> &str {
        match role {
            TopicRole::Source => &self.source,
            TopicRole::DeadLetter => &self.dead_letter,
            TopicRole::Retry => &self.retry,
        }
    }
}

/// The version of a running server, and the evidence for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attestation {
    pub version: String,
    /// The source of the evidence.
    pub grade: EvidenceSource,
    /// The name and hash of the file that the version was read from.
    pub(crate) artifact: Option<String>,
    /// Supporting evidence from the running server, such as a summary of its API versions.
    pub(crate) plausibility: Option<String>,
}

impl Attestation {
    pub(crate) fn new(version: &str, grade: EvidenceSource) -> Self {
        Self { version: version.to_owned(), grade, artifact: None, plausibility: None }
    }
}

/// The outcome of an admin action, or of a check that a topic or subscription is absent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdminOutcome {
    /// The broker's response, shortened.
    pub text: String,
    /// Whether the action succeeded, or the absence was confirmed.
    pub holds: bool,
}

/// A failed request of the runner. It is not evidence against the subject.
#[derive(Debug, thiserror::Error)]
#[error("{broker}: cannot {what}: {detail}")]
pub struct BrokerError {
    pub broker: BrokerKind,
    /// The operation that failed, such as `create a topic`.
    pub(crate) what: String,
    pub(crate) detail: String,
}

/// The content of a committed message. Unlike a [`LogEntry`], it is never recorded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredMessage {
    /// As in [`LogEntry::event`].
    pub(crate) event: Option<String>,
    pub(crate) key: Option<Vec<u8>>,
    /// The last value of a repeated name wins.
    pub(crate) headers: BTreeMap<String, Vec<u8>>,
    /// `None` for a Kafka tombstone.
    pub(crate) value: Option<Vec<u8>>,
    /// `None` on Pulsar.
    pub(crate) partition: Option<i32>,
}

/// Receives consecutive parts of a log, which can be empty.
pub(crate) type LogSink<'a> = dyn FnMut(Vec<LogEntry>) + Send + 'a;

/// The runner's access to one running broker. Calls may be repeated and may run concurrently. Each
/// times out after at most 10 s (`provision`, `create` and `administer`: 60 s; reading a log: 60 s
/// without progress).
#[async_trait]
pub trait Broker: Send + Sync {
    /// Chooses a unit's names. `prefix` is unique in the run and valid in any name.
    /// `retrying` is the destination whose consumers use their client's retry topic, if any.
    fn names(&self, prefix: &str, topology: &Topology, retrying: Option<&str>) -> UnitNames;

    /// Runs the readiness probe once: creates a temporary topic, uses it and deletes it.
    async fn probe_ready(&self) -> Result<(), BrokerError>;

    /// Pings the broker with a small read-only request, and returns a summary of the response.
    async fn ask(&self) -> Result<String, BrokerError>;

    /// Reads the running version. `artifact` is the output of the server's attest command.
    async fn attest(&self, artifact: Option<&str>) -> Result<Attestation, BrokerError>;

    /// Creates the topology's topics and subscriptions, except those that it withholds.
    async fn provision(&self, names: &UnitNames, topology: &Topology) -> Result<(), BrokerError>;

    /// Reads back the current value of each setting that the topology made.
    async fn settings(
        &self,
        names: &UnitNames,
        topology: &Topology,
    ) -> Result<BTreeMap<String, String>, BrokerError>;

    /// Creates a topic or subscription that was withheld.
    async fn create(
        &self,
        names: &UnitNames,
        topology: &Topology,
        piece: WithheldResource,
    ) -> Result<AdminOutcome, BrokerError>;

    /// Checks that a withheld topic or subscription does not exist.
    async fn absent(
        &self,
        names: &UnitNames,
        piece: WithheldResource,
    ) -> Result<AdminOutcome, BrokerError>;

    /// The committed offsets or cursor of a group or subscription. `group` is its broker-side name.
    async fn cursor(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<Cursor, BrokerError>;

    /// One cursor for the source topics of all `inputs`, as if they were partitions of one topic.
    async fn joint_cursor(&self, inputs: &[UnitNames], group: &str) -> Result<Cursor, BrokerError> {
        let mut cursors = Vec::new();
        for names in inputs {
            cursors.push(self.cursor(names, TopicRole::Source, group).await?);
        }
        Ok(input_topics::join_kafka_cursors(cursors))
    }

    /// The exact number of messages in the topic that the group has not acknowledged.
    async fn backlog(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<u64, BrokerError>;

    /// Counters and subscriptions of a topic. `why` is `During`; the caller may replace it.
    async fn counts(&self, names: &UnitNames, topic: TopicRole)
    -> Result<TopicCounts, BrokerError>;

    /// Every message that the topic still holds, in log order; an absent topic is an empty log.
    async fn read_log(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<Vec<LogEntry>, BrokerError> {
        let mut log = Vec::new();
        self.stream_log(names, topic, &mut |part: Vec<LogEntry>| log.extend(part)).await?;
        Ok(log)
    }

    /// Passes the messages of `read_log` to `sink` in parts. After an error they are incomplete.
    async fn stream_log(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        sink: &mut LogSink<'_>,
    ) -> Result<(), BrokerError>;

    /// The messages of `read_log` with their content, except those of aborted transactions.
    async fn read_messages(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<Vec<StoredMessage>, BrokerError>;

    /// Performs an admin action, such as adding a partition.
    async fn administer(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        action: AdminAction,
    ) -> Result<AdminOutcome, BrokerError>;

    /// Removes everything that the unit owns.
    async fn remove(&self, names: &UnitNames) -> Result<(), BrokerError>;

    /// Closes the clients that would keep reconnecting to a stopped server.
    fn disconnect(&self) {}
}

/// A rewind took effect if every group has a backlog again.
async fn confirm_rewind(
    broker: &impl Broker,
    names: &UnitNames,
    topic: TopicRole,
) -> Result<AdminOutcome, BrokerError> {
    let mut backlogs = Vec::new();
    for group in names.destinations.values() {
        backlogs.push(broker.backlog(names, topic, group).await?);
    }
    let smallest = backlogs.into_iter().min().unwrap_or(0);
    Ok(AdminOutcome { text: format!("{smallest} messages are replayed"), holds: smallest > 0 })
}
