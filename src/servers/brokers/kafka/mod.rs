//! Implements [`Broker`] for Kafka. It reads offsets, watermarks and records with librdkafka
//! consumers that assign partitions directly, so they never join a group or commit.

mod alter;
mod client;
mod client_cache;
mod compaction;
mod container;
pub(crate) mod copies;
pub(crate) mod creation;
pub(super) mod external;
mod failure;
pub(crate) mod features;
mod group_configs;
pub(crate) mod known_settings;
pub(crate) mod leader;
pub(crate) mod leadership;
mod log;
pub(crate) mod members;
pub(crate) mod offered;
pub(crate) mod offsets;
mod probe;
mod request;
mod share_dlq;
mod share_groups;
mod topics;
pub(crate) mod version;

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use rdkafka::admin::{AdminOptions, ResourceSpecifier};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};

use self::client::{ADMIN_TIMEOUT, ObserverConsumer, OffsetRanges, REQUEST_TIMEOUT, TopicState};
use self::client_cache::ClientCache;
pub(crate) use self::container::server_spec;
pub(super) use self::failure::is_known_code;
use self::failure::{RequestFailure, retry};
use super::{AdminOutcome, Attestation, Broker, BrokerError, LogSink, StoredMessage, UnitNames};
use crate::checks::spec::admin::AdminAction;
use crate::checks::spec::withhold::WithheldResource;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{LogEntry, ReadKind, TopicCounts};
use crate::names::{BrokerKind, TopicRole};
use crate::suite::definition::model::Topology;
use crate::suite::definition::share_group::DLQ_PREFIX;

/// The default `reader_group`.
const OBSERVER_GROUP: &str = "ackproof-observer";
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const CANNOT_CREATE_GROUP: &str =
    "Kafka cannot create a consumer group before its first member joins";

/// Provisions, reads and administers a Kafka cluster through one bootstrap broker.
pub(crate) struct KafkaObserver {
    bootstrap: String,
    /// Every broker has a replica of every partition, and the first is the preferred leader.
    broker_ids: Vec<i32>,
    /// Set for an existing cluster, which places the replicas itself.
    external_cluster: Option<external::ExternalCluster>,
    /// The group id of readers. They never join the group.
    reader_group: String,
    clients: ClientCache,
    /// Caches `count_tail`.
    tail_counts: Mutex<TailCounts>,
    origins: Mutex<share_dlq::Origins>,
}

/// By group and topic: the last uncommitted offset ranges, and the messages in them.
type TailCounts = HashMap<(String, String), (OffsetRanges, u64)>;

impl KafkaObserver {
    /// `bootstrap` is the `host:port` of the observer listener of one of the cluster's brokers.
    pub(crate) fn new(bootstrap: &str, broker_count: usize) -> Self {
        Self::with_group(bootstrap, broker_count, OBSERVER_GROUP.to_owned())
    }

    fn with_group(bootstrap: &str, broker_count: usize, reader_group: String) -> Self {
        Self {
            bootstrap: bootstrap.to_owned(),
            broker_ids: (1..).take(broker_count).collect(),
            clients: ClientCache::new(bootstrap),
            external_cluster: None,
            reader_group,
            tail_counts: Mutex::default(),
            origins: Mutex::default(),
        }
    }

    fn forget_groups(&self, groups: &[&str]) {
        self.clients.forget(groups);
        self.tail_counts.lock().retain(|(group, _), _| !groups.contains(&group.as_str()));
    }

    /// Counts the messages in these offset ranges, without transaction markers and aborted records.
    async fn count_tail(
        &self,
        topic: &str,
        group: &str,
        tail: OffsetRanges,
    ) -> Result<u64, BrokerError> {
        let key = (group.to_owned(), topic.to_owned());
        let cached = self.tail_counts.lock().get(&key).cloned();
        if let Some((cached_tail, count)) = cached
            && cached_tail == tail
        {
            return Ok(count);
        }
        let mut count = 0;
        let mut counter = |part: Vec<LogEntry>| {
            count += part.iter().filter(|entry| !entry.aborted).count() as u64;
        };
        self.read_records(TopicRole::Source, topic, tail.clone(), &mut counter).await?;
        self.tail_counts.lock().insert(key, (tail, count));
        Ok(count)
    }

    /// `None` if the topic does not exist.
    async fn watermarks(&self, topic: &str) -> Result<Option<OffsetRanges>, BrokerError> {
        let Some(partitions) = self.partition_count(topic).await? else { return Ok(None) };
        let topic = topic.to_owned();
        let query = move |reader: &ObserverConsumer| client::watermarks(reader, &topic, partitions);
        self.clients.call(&self.reader_group, "read watermarks", query).await.map(Some)
    }

    /// Waits for any leader election to end. `None` if the topic does not exist.
    async fn partition_count(&self, topic: &str) -> Result<Option<i32>, BrokerError> {
        match self.wait_for_topic(topic, "leaders", |state| *state != TopicState::Electing).await? {
            TopicState::Partitions(count) => Ok(Some(count)),
            TopicState::Absent | TopicState::Electing => Ok(None),
        }
    }

    async fn committed_offsets(
        &self,
        topic: &str,
        group: &str,
        partitions: i32,
    ) -> Result<BTreeMap<i32, i64>, BrokerError> {
        let topic = topic.to_owned();
        let query = move |consumer: &ObserverConsumer| {
            client::committed_offsets(consumer, &topic, partitions)
        };
        self.clients.call(group, "read committed offsets", query).await
    }

    async fn request_group_deletion(&self, groups: &[&str]) -> Result<(), RequestFailure> {
        let admin = self.clients.admin().map_err(RequestFailure::other)?;
        let results = admin.delete_groups(groups, &admin_options()).await?;
        for result in results {
            match result {
                Ok(_)
                | Err((_, RDKafkaErrorCode::GroupIdNotFound))
                // A killed member's session has not expired yet. The offsets are deleted with
                // the topics, so the group disappears when it does.
                | Err((_, RDKafkaErrorCode::NonEmptyGroup)) => {}
                Err((name, code)) => return Err(RequestFailure::for_resource(&name, code)),
            }
        }
        Ok(())
    }

    async fn topic_config(&self, topic: &str) -> Result<BTreeMap<String, String>, BrokerError> {
        let operation = "read the topic configuration";
        let resource = ResourceSpecifier::Topic(topic);
        let results = self.clients.admin()?.describe_configs([&resource], &admin_options()).await;
        match results.map_err(|error| broker_error(operation, &error))?.pop() {
            Some(Ok(config)) => {
                let entries = config.entries.into_iter();
                Ok(entries.map(|entry| (entry.name, entry.value.unwrap_or_default())).collect())
            }
            Some(Err(code)) => Err(broker_error(operation, &code)),
            None => Err(broker_error(operation, "empty response")),
        }
    }
}

#[async_trait]
impl Broker for KafkaObserver {
    fn disconnect(&self) {
        self.clients.reset();
    }

    fn names(&self, prefix: &str, topology: &Topology, _retrying: Option<&str>) -> UnitNames {
        let source = format!("{prefix}-orders");
        let dlq_prefix = if topology.has_broker_dlq() { DLQ_PREFIX } else { "" };
        UnitNames {
            dead_letter: format!("{dlq_prefix}{source}.DLT"),
            retry: format!("{source}.RETRY"),
            source,
            destinations: topology
                .destinations
                .keys()
                .map(|name| (name.clone(), format!("{prefix}-{name}")))
                .collect(),
            share_groups: topology
                .destinations
                .iter()
                .filter(|(_, destination)| destination.is_share_group())
                .map(|(name, _)| format!("{prefix}-{name}"))
                .collect(),
            redriver: format!("{prefix}-redriver"),
        }
    }

    async fn probe_ready(&self) -> Result<(), BrokerError> {
        self.wait_for_first_response().await?;
        // The broker may have restarted.
        self.clients.reset();
        let topic = probe::unique_topic();
        self.create_topic(&topic, 1, std::iter::empty()).await?;
        let outcome = self.probe(&topic).await;
        // The topic is deleted even if the probe failed.
        let deleted = self.delete_topics(&[&topic]).await;
        outcome.and(deleted)
    }

    async fn ask(&self) -> Result<String, BrokerError> {
        let response = version::api_versions(&self.bootstrap).await;
        let summary = response.and_then(|response| version::summarize(&response));
        summary.map_err(|error| broker_error("read the API versions", &error))
    }

    async fn attest(&self, artifact: Option<&str>) -> Result<Attestation, BrokerError> {
        let Some(output) = artifact else {
            return Err(broker_error("read the version", "the list of server jars is missing"));
        };
        let mut attestation = version::from_jars(output)?;
        attestation.plausibility = Some(self.ask().await?);
        Ok(attestation)
    }

    async fn provision(&self, names: &UnitNames, topology: &Topology) -> Result<(), BrokerError> {
        let settings = topology.settings_of(BrokerKind::Kafka);
        self.create_topic(&names.source, topology.partitions, settings).await?;
        if topology.creates_dlq_topic() {
            self.create_dlq(names, topology).await?;
        }
        // Kafka creates a group when its first member joins, so only the settings are made here.
        for (name, group) in &names.destinations {
            if let Some(destination) = topology.destinations.get(name) {
                self.configure_group(group, destination, &names.dead_letter).await?;
            }
            if names.share_groups.contains(group) {
                self.wait_for_share_coordinator(&names.source, group).await?;
            }
        }
        Ok(())
    }

    async fn settings(
        &self,
        names: &UnitNames,
        topology: &Topology,
    ) -> Result<BTreeMap<String, String>, BrokerError> {
        let mut values = BTreeMap::new();
        // The topology's settings do not apply to a dead letter topic that a client creates.
        let dead_letter = topology.creates_dlq_topic().then_some(TopicRole::DeadLetter);
        for role in [TopicRole::Source].into_iter().chain(dead_letter) {
            let topic = names.topic(role);
            let config = self.topic_config(topic).await?;
            for (name, _) in topology.settings_of(BrokerKind::Kafka) {
                let Some(value) = config.get(name) else {
                    let detail = format!("{topic} has no setting {name}");
                    return Err(broker_error("read the topic configuration", &detail));
                };
                values.insert(crate::evidence::setting_key(name, role), value.clone());
            }
        }
        if topology.is_compacted() {
            let retained = self.read_log(names, TopicRole::Source).await?.len();
            values.insert(String::from("messages of the compacted topic"), retained.to_string());
        }
        Ok(values)
    }

    async fn create(
        &self,
        names: &UnitNames,
        topology: &Topology,
        piece: WithheldResource,
    ) -> Result<AdminOutcome, BrokerError> {
        match piece {
            WithheldResource::DeadLetterTopic => {
                Ok(AdminOutcome { text: self.create_dlq(names, topology).await?, holds: true })
            }
            WithheldResource::DeadLetterSubscription | WithheldResource::Subscription => {
                Ok(AdminOutcome { text: CANNOT_CREATE_GROUP.to_owned(), holds: false })
            }
        }
    }

    async fn absent(
        &self,
        names: &UnitNames,
        piece: WithheldResource,
    ) -> Result<AdminOutcome, BrokerError> {
        match piece {
            WithheldResource::DeadLetterTopic => {
                let topic = &names.dead_letter;
                let state = self.topic_state(topic).await?;
                let text = match state {
                    TopicState::Absent => format!("{topic}: unknown topic or partition"),
                    TopicState::Electing => format!("{topic}: exists, no leader"),
                    TopicState::Partitions(count) => format!("{topic}: {count} partition(s)"),
                };
                Ok(AdminOutcome { text, holds: state == TopicState::Absent })
            }
            WithheldResource::DeadLetterSubscription => {
                Ok(AdminOutcome { text: CANNOT_CREATE_GROUP.to_owned(), holds: false })
            }
            WithheldResource::Subscription => {
                for group in names.destinations.values() {
                    if !self.cursor(names, TopicRole::Source, group).await?.has_no_state() {
                        let text = format!("{group} has committed offsets");
                        return Ok(AdminOutcome { text, holds: false });
                    }
                }
                Ok(AdminOutcome {
                    text: String::from("no group has a committed offset"),
                    holds: true,
                })
            }
        }
    }

    /// `Absent` if the topic does not exist. A group without commits has an empty `Committed`.
    async fn cursor(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<Cursor, BrokerError> {
        let topic = names.topic(topic);
        let Some(partitions) = self.partition_count(topic).await? else {
            return Ok(Cursor::Absent);
        };
        if names.share_groups.contains(group) {
            return self.share_group_state(topic, group, partitions).await.map(Cursor::Shared);
        }
        let offsets = self.committed_offsets(topic, group, partitions).await?;
        Ok(Cursor::Committed(offsets.into_iter().collect()))
    }

    /// High watermark minus committed offset. A transaction marker also takes an offset, and a
    /// group that has consumed everything stops before it. So a lag of at most one offset per
    /// partition is checked by reading those records.
    async fn backlog(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<u64, BrokerError> {
        let topic = names.topic(topic);
        let Some(partitions) = self.partition_count(topic).await? else { return Ok(0) };
        // Offsets are read before watermarks, so that a concurrent commit or publish can only make
        // the result too large.
        if names.share_groups.contains(group) {
            let completed = self.share_group_state(topic, group, partitions).await?;
            let Some(watermarks) = self.watermarks(topic).await? else { return Ok(0) };
            return Ok(share_groups::backlog(&watermarks, &completed));
        }
        let offsets = self.committed_offsets(topic, group, partitions).await?;
        let Some(watermarks) = self.watermarks(topic).await? else { return Ok(0) };
        let lag = client::backlog(&watermarks, &offsets);
        if lag == 0 || lag > watermarks.len() as u64 {
            return Ok(lag);
        }
        let mut tail = OffsetRanges::new();
        for (partition, (low, high)) in watermarks {
            let start = offsets.get(&partition).map_or(low, |offset| low.max(*offset));
            tail.insert(partition, (start.min(high), high));
        }
        self.count_tail(topic, group, tail).await
    }

    /// Groups are not a property of a Kafka topic, so `subscriptions` stays empty.
    async fn counts(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<TopicCounts, BrokerError> {
        let watermarks = self.watermarks(names.topic(topic)).await?;
        let sum = |count: fn(&(i64, i64)) -> i64| {
            watermarks.as_ref().map(|ranges| ranges.values().map(count).sum::<i64>().unsigned_abs())
        };
        Ok(TopicCounts {
            topic,
            why: ReadKind::During,
            exists: watermarks.is_some(),
            messages_in: sum(|(_, high)| *high),
            retained: sum(|(low, high)| high - low),
            subscriptions: Vec::new(),
            messages_out: None,
        })
    }

    async fn stream_log(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        sink: &mut LogSink<'_>,
    ) -> Result<(), BrokerError> {
        let name = names.topic(topic);
        let Some(watermarks) = self.watermarks(name).await? else { return Ok(()) };
        if topic != TopicRole::DeadLetter || names.share_groups.is_empty() {
            return self.read_records(topic, name, watermarks, sink).await;
        }
        let mut dead_letters = Vec::new();
        self.read_records(topic, name, watermarks, &mut |chunk| dead_letters.extend(chunk)).await?;
        self.match_dead_letters(names, dead_letters, sink).await
    }

    async fn read_messages(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<Vec<StoredMessage>, BrokerError> {
        self.read_committed(topic, names.topic(topic)).await
    }

    async fn administer(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        action: AdminAction,
    ) -> Result<AdminOutcome, BrokerError> {
        match action {
            AdminAction::UnloadAndTrim => {
                let text = "Kafka cannot unload or trim by subscription".to_owned();
                Ok(AdminOutcome { text, holds: false })
            }
            AdminAction::RaiseFeatures => self.raise_features().await,
            AdminAction::AddPartition => self.add_partition(names.topic(topic)).await,
            AdminAction::DeleteRecords => self.delete_records(names.topic(topic)).await,
            AdminAction::TerminateTopic => Err(broker_error("terminate a topic", "not supported")),
            AdminAction::MoveTopic => self.move_topic(names.topic(topic)).await,
            AdminAction::MoveTopicBack => Err(broker_error("move a topic back", "not supported")),
            AdminAction::Rewind => self.rewind(names, topic).await,
            AdminAction::Compact => self.wait_for_compaction(names, topic).await,
        }
    }

    async fn remove(&self, names: &UnitNames) -> Result<(), BrokerError> {
        let groups: Vec<&str> =
            names.destinations.values().chain([&names.redriver]).map(String::as_str).collect();
        self.forget_groups(&groups);
        self.origins.lock().remove(&names.source);
        let attempt = || self.request_group_deletion(&groups);
        // Kafka may never answer the deletion of a share group whose topic is gone. That would
        // hold up the requests of other units, which use the same connection.
        let groups_deleted =
            retry("delete groups", REQUEST_TIMEOUT, RequestFailure::is_transient, attempt).await;
        let topics = [names.source.as_str(), &names.dead_letter];
        self.delete_topics(&topics).await?;
        for topic in topics {
            self.wait_for_topic(topic, "deletion", |state| matches!(state, TopicState::Absent))
                .await?;
        }
        groups_deleted
    }
}

/// Runs librdkafka calls, which block, outside the async runtime's threads.
async fn run_blocking<T: Send + 'static>(
    operation: &str,
    call: impl FnOnce() -> Result<T, KafkaError> + Send + 'static,
) -> Result<T, BrokerError> {
    match tokio::task::spawn_blocking(call).await {
        Ok(result) => result.map_err(|error| RequestFailure::from(error).into_error(operation)),
        Err(error) => Err(broker_error(operation, &error)),
    }
}

fn admin_options() -> AdminOptions {
    AdminOptions::new()
        .request_timeout(Some(ADMIN_TIMEOUT))
        .operation_timeout(Some(REQUEST_TIMEOUT))
}

fn broker_error(operation: &str, detail: &(impl std::fmt::Display + ?Sized)) -> BrokerError {
    let what = operation.to_owned();
    BrokerError { broker: BrokerKind::Kafka, what, detail: detail.to_string() }
}
