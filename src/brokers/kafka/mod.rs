//! Kafka as the observer knows it: rdkafka that assigns without a group and never commits.
//! Logical topics of a unit come in; offsets, watermarks and records as evidence come out.
//! It must never join a group, commit, create a topic by asking for it, or publish to a unit's.

mod attest;
mod client;
mod clients;
mod compaction;
pub(super) mod external;
mod failure;
mod features;
pub(crate) mod leader;
mod log;
pub(crate) mod members;
pub(crate) mod offsets;
mod probe;
mod resize;
mod server;
mod share;
mod topics;
mod wire;

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use rdkafka::admin::{AdminOptions, ResourceSpecifier};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};

use self::client::{CALL_LIMIT, Observing, REQUEST_LIMIT, Shape};
use self::clients::Clients;
use self::failure::{Failure, retry};
pub use self::server::server_spec;
use super::{Answer, Attestation, Broker, BrokerError, LogSink, UnitNames};
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{LogEntry, ReadWhy, TopicCounts};
use crate::names::{BrokerKind, TopicRole};
use crate::spec::admin::AdminAction;
use crate::spec::withhold::Piece;
use crate::suite::model::{SubscriptionType, Topology};

/// Group id of clients that look at topics; nothing ever joins it or commits for it.
const OBSERVER_GROUP: &str = "ackproof-observer";

/// The observer of a Kafka cluster, by one of its brokers.
pub struct KafkaObserver {
    bootstrap: String,
    /// Numbers of all of them. Each has a copy of every partition, and the first one leads it.
    brokers: Vec<i32>,
    /// Set for an existing cluster, which places the replicas itself.
    remote: Option<external::Remote>,
    /// The group id of readers. They never join the group.
    reader_group: String,
    clients: Clients,
    /// By group: the stretch of a log that it was last found before, and the messages in it.
    tails: Mutex<HashMap<String, (Marks, u64)>>,
}

/// Of each partition the first offset that counts, and the one behind the last.
type Marks = BTreeMap<i32, (i64, i64)>;

impl KafkaObserver {
    /// An observer of the broker at `bootstrap` (`host:port` of the observer's listener), which is
    /// one of so many.
    pub fn new(bootstrap: &str, brokers: usize) -> Result<Self, BrokerError> {
        Ok(Self::with_group(bootstrap, brokers, OBSERVER_GROUP.to_owned()))
    }

    fn with_group(bootstrap: &str, brokers: usize, group: String) -> Self {
        Self {
            bootstrap: bootstrap.to_owned(),
            brokers: (1..).take(brokers).collect(),
            clients: Clients::new(bootstrap),
            remote: None,
            reader_group: group,
            tails: Mutex::default(),
        }
    }

    /// Makes a blocking call about a topic.
    async fn look<T: Send + 'static>(
        &self,
        what: &str,
        topic: &str,
        call: impl FnOnce(&Observing, &str) -> Result<T, KafkaError> + Clone + Send + 'static,
    ) -> Result<T, BrokerError> {
        let topic = topic.to_owned();
        self.clients.call(&self.reader_group, what, move |client| call(client, &topic)).await
    }

    fn forget(&self, groups: &[&str]) {
        self.clients.forget(groups);
        let mut tails = self.tails.lock().unwrap_or_else(PoisonError::into_inner);
        tails.retain(|group, _| !groups.contains(&group.as_str()));
    }

    /// Messages in a stretch of a log: the end of a transaction takes an offset and is none.
    async fn messages(&self, topic: &str, group: &str, tail: Marks) -> Result<u64, BrokerError> {
        let known = self.tails.lock().unwrap_or_else(PoisonError::into_inner).get(group).cloned();
        if let Some((_, messages)) = known.filter(|(known, _)| *known == tail) {
            return Ok(messages);
        }
        let mut messages = 0;
        let mut count = |part: Vec<LogEntry>| {
            messages += part.iter().filter(|entry| !entry.aborted).count() as u64;
        };
        self.read(TopicRole::Source, topic, tail.clone(), &mut count).await?;
        let mut tails = self.tails.lock().unwrap_or_else(PoisonError::into_inner);
        tails.insert(group.to_owned(), (tail, messages));
        Ok(messages)
    }

    /// Watermarks of every partition, or nothing if the topic is absent.
    async fn watermarks(
        &self,
        topic: &str,
    ) -> Result<Option<BTreeMap<i32, (i64, i64)>>, BrokerError> {
        let Some(partitions) = self.partitions(topic).await? else { return Ok(None) };
        self.look("read watermarks", topic, move |own, topic| {
            client::watermarks(own, topic, partitions)
        })
        .await
        .map(Some)
    }

    async fn partitions(&self, topic: &str) -> Result<Option<i32>, BrokerError> {
        match self.until(topic, "leaders", |shape| *shape != Shape::Electing).await? {
            Shape::Partitions(count) => Ok(Some(count)),
            Shape::Absent | Shape::Electing => Ok(None),
        }
    }

    async fn committed(
        &self,
        topic: &str,
        group: &str,
        partitions: i32,
    ) -> Result<BTreeMap<i32, i64>, BrokerError> {
        let (what, topic) = ("read committed offsets", topic.to_owned());
        self.clients.call(group, what, move |own| client::committed(own, &topic, partitions)).await
    }

    async fn request_group_deletion(&self, groups: &[&str]) -> Result<(), Failure> {
        let admin = self.clients.admin().map_err(Failure::other)?;
        let results = admin.delete_groups(groups, &options()).await?;
        for result in results {
            match result {
                Ok(_)
                | Err((_, RDKafkaErrorCode::GroupIdNotFound))
                // A killed member's session still runs; offsets went with the topics, and the
                // group ends with that session.
                | Err((_, RDKafkaErrorCode::NonEmptyGroup)) => {}
                Err((name, code)) => return Err(Failure::of_resource(&name, code)),
            }
        }
        Ok(())
    }

    /// All settings of a topic.
    async fn described(&self, topic: &str) -> Result<BTreeMap<String, String>, BrokerError> {
        let what = "read the topic configuration";
        let topic = ResourceSpecifier::Topic(topic);
        let described = self.clients.admin()?.describe_configs([&topic], &options()).await;
        match described.map_err(|e| trouble(what, &e))?.pop() {
            Some(Ok(own)) => {
                let entries = own.entries.into_iter();
                Ok(entries.map(|entry| (entry.name, entry.value.unwrap_or_default())).collect())
            }
            Some(Err(code)) => Err(trouble(what, &code)),
            None => Err(trouble(what, &"empty response")),
        }
    }
}

#[async_trait]
impl Broker for KafkaObserver {
    fn kind(&self) -> BrokerKind {
        BrokerKind::Kafka
    }

    fn names(&self, prefix: &str, topology: &Topology, _puts_off: Option<&str>) -> UnitNames {
        let source = format!("{prefix}-orders");
        UnitNames {
            dead_letter: format!("{source}.DLT"),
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
                .filter(|(_, own)| own.subscription == SubscriptionType::ShareGroup)
                .map(|(name, _)| format!("{prefix}-{name}"))
                .collect(),
            redriver: format!("{prefix}-redriver"),
        }
    }

    async fn probe_ready(&self) -> Result<(), BrokerError> {
        // The broker may have restarted.
        self.clients.reset();
        let topic = probe::unique_topic();
        self.create_topic(&topic, 1, std::iter::empty()).await?;
        let outcome = self.probe(&topic).await;
        // Whatever was found, the probe's own topic does not stay.
        let deleted = self.delete_topics(&[&topic]).await;
        outcome.and(deleted)
    }

    async fn ask(&self) -> Result<String, BrokerError> {
        let answer = attest::api_versions(&self.bootstrap, REQUEST_LIMIT).await;
        answer.map_err(|e| trouble("read the API versions", &e))
    }

    async fn attest(&self, artifact: Option<&str>) -> Result<Attestation, BrokerError> {
        let what = "read the version";
        let Some(output) = artifact else {
            return Err(trouble(what, &"the list of server jars is missing"));
        };
        let mut attestation = attest::from_jars(output).map_err(|e| trouble(what, &e))?;
        attestation.plausibility = Some(self.ask().await?);
        Ok(attestation)
    }

    async fn provision(&self, names: &UnitNames, topology: &Topology) -> Result<(), BrokerError> {
        let own = || topology.settings_of(BrokerKind::Kafka);
        self.create_topic(&names.source, topology.partitions, own()).await?;
        if topology.creates_dead_letters() {
            let partitions = topology.dead_letter_partitions();
            self.create_topic(&names.dead_letter, partitions, own()).await?;
        }
        // Groups begin with their first member, and their settings are there before.
        for (name, group) in &names.destinations {
            if let Some(destination) = topology.destinations.get(name) {
                self.set_up_group(group, destination).await?;
            }
            if names.share_groups.contains(group) {
                self.coordinated(&names.source, group).await?;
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
        // A topic that clients make themselves has settings of its own.
        let letters = topology.creates_dead_letters().then_some(TopicRole::DeadLetter);
        for role in [TopicRole::Source].into_iter().chain(letters) {
            let topic = names.topic(role);
            let described = self.described(topic).await?;
            for (name, _) in topology.settings_of(BrokerKind::Kafka) {
                let value = described.get(name).cloned().ok_or_else(|| {
                    trouble(
                        "read the topic configuration",
                        &format!("{topic} has no setting {name}"),
                    )
                })?;
                values.insert(crate::evidence::setting_key(name, role), value);
            }
        }
        if topology.is_compacted() {
            let left = self.read_log(names, TopicRole::Source).await?.len();
            values.insert(String::from("messages of the compacted topic"), left.to_string());
        }
        Ok(values)
    }

    async fn create(
        &self,
        names: &UnitNames,
        topology: &Topology,
        piece: Piece,
    ) -> Result<Answer, BrokerError> {
        match piece {
            Piece::DeadLetterTopic => {
                let partitions = topology.dead_letter_partitions();
                let own = || topology.settings_of(BrokerKind::Kafka);
                let text = self.create_topic(&names.dead_letter, partitions, own()).await?;
                Ok(Answer { text, holds: true })
            }
            Piece::DeadLetterSubscription | Piece::Subscription => {
                Ok(Answer { text: NO_PIECE.to_owned(), holds: false })
            }
        }
    }

    async fn absent(&self, names: &UnitNames, piece: Piece) -> Result<Answer, BrokerError> {
        match piece {
            Piece::DeadLetterTopic => {
                let shape = self.shape(&names.dead_letter).await?;
                let text = match shape {
                    Shape::Absent => format!("{}: unknown topic or partition", names.dead_letter),
                    Shape::Electing => format!("{}: exists, no leader", names.dead_letter),
                    Shape::Partitions(n) => format!("{}: {n} partition(s)", names.dead_letter),
                };
                Ok(Answer { text, holds: shape == Shape::Absent })
            }
            Piece::DeadLetterSubscription => Ok(Answer { text: NO_PIECE.to_owned(), holds: false }),
            Piece::Subscription => {
                for group in names.destinations.values() {
                    if !self.cursor(names, TopicRole::Source, group).await?.is_blank() {
                        let text = format!("{group} has committed offsets");
                        return Ok(Answer { text, holds: false });
                    }
                }
                Ok(Answer { text: String::from("no group has a committed offset"), holds: true })
            }
        }
    }

    /// `Absent` where the topic is; a group that never committed there has an empty `Committed`.
    async fn cursor(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<Cursor, BrokerError> {
        let topic = names.topic(topic);
        let Some(partitions) = self.partitions(topic).await? else { return Ok(Cursor::Absent) };
        if names.share_groups.contains(group) {
            return self.done(topic, group, partitions).await.map(Cursor::Shared);
        }
        let committed = self.committed(topic, group, partitions).await?;
        Ok(Cursor::Committed(committed.into_iter().collect()))
    }

    /// High watermark minus committed offset. The end of a transaction takes an offset as well, and
    /// a group that is done with everything stays before it: where no more than one a partition is
    /// left, it is looked at.
    async fn backlog(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<u64, BrokerError> {
        let topic = names.topic(topic);
        let Some(partitions) = self.partitions(topic).await? else { return Ok(0) };
        // Offsets first: what is committed or written between the reads makes the number larger,
        // never smaller than it was at the end.
        if names.share_groups.contains(group) {
            let done = self.done(topic, group, partitions).await?;
            let marks = self.watermarks(topic).await?;
            return Ok(marks.map_or(0, |marks| share::backlog(&marks, &done)));
        }
        let committed = self.committed(topic, group, partitions).await?;
        let Some(marks) = self.watermarks(topic).await? else { return Ok(0) };
        let left = client::backlog(&marks, &committed);
        if left == 0 || left > marks.len() as u64 {
            return Ok(left);
        }
        let from =
            |partition: &i32, low: i64| committed.get(partition).map_or(low, |n| low.max(*n));
        let tail = marks.into_iter().map(|(p, (low, high))| (p, (from(&p, low).min(high), high)));
        self.messages(topic, group, tail.collect()).await
    }

    /// Groups are not a property of a Kafka topic, so `subscriptions` stays empty.
    async fn counts(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<TopicCounts, BrokerError> {
        let marks = self.watermarks(names.topic(topic)).await?;
        let sum = |pick: fn(&(i64, i64)) -> i64| {
            marks.as_ref().map(|m| m.values().map(pick).sum::<i64>().unsigned_abs())
        };
        Ok(TopicCounts {
            topic,
            why: ReadWhy::During,
            exists: marks.is_some(),
            messages_in: sum(|(_, high)| *high),
            retained: sum(|(low, high)| high - low),
            subscriptions: Vec::new(),
            messages_out: None,
        })
    }

    async fn read_log(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<Vec<LogEntry>, BrokerError> {
        super::collect_log(self, names, topic).await
    }

    async fn stream_log(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        sink: &mut LogSink<'_>,
    ) -> Result<(), BrokerError> {
        let name = names.topic(topic);
        let Some(marks) = self.watermarks(name).await? else { return Ok(()) };
        self.read(topic, name, marks, sink).await
    }

    async fn administer(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        action: AdminAction,
    ) -> Result<Answer, BrokerError> {
        match action {
            AdminAction::UnloadAndTrim => {
                let text = "Kafka cannot unload or trim by subscription".to_owned();
                Ok(Answer { text, holds: false })
            }
            AdminAction::RaiseFeatures => self.raise().await,
            AdminAction::AddPartition => self.add_partition(names.topic(topic)).await,
            AdminAction::DeleteRecords => self.delete_records(names.topic(topic)).await,
            AdminAction::TerminateTopic => Err(trouble("terminate a topic", "not supported")),
            AdminAction::Compact => self.until_compacted(names, topic).await,
        }
    }

    async fn remove(&self, names: &UnitNames) -> Result<(), BrokerError> {
        self.delete_topics(&[&names.source, &names.dead_letter]).await?;
        let groups: Vec<&str> =
            names.destinations.values().chain([&names.redriver]).map(String::as_str).collect();
        self.forget(&groups);
        let attempt = || self.request_group_deletion(&groups);
        retry("delete groups", REQUEST_LIMIT, Failure::is_transient, attempt).await
    }
}

/// How often something that is about to change is looked at again.
const LOOK_EVERY: Duration = Duration::from_millis(20);
/// Why nothing happens for a dead letter subscription.
const NO_PIECE: &str = "Kafka cannot create a consumer group before its first member joins";

/// rdkafka's calls block: they go to threads that may.
async fn blocking<T: Send + 'static>(
    what: &str,
    call: impl FnOnce() -> Result<T, KafkaError> + Send + 'static,
) -> Result<T, BrokerError> {
    match tokio::task::spawn_blocking(call).await {
        Ok(answer) => answer.map_err(|error| Failure::from(error).into_error(what)),
        Err(error) => Err(trouble(what, &error)),
    }
}

fn options() -> AdminOptions {
    AdminOptions::new().request_timeout(Some(CALL_LIMIT)).operation_timeout(Some(REQUEST_LIMIT))
}

fn trouble(what: &str, detail: &(impl std::fmt::Display + ?Sized)) -> BrokerError {
    BrokerError { broker: BrokerKind::Kafka, what: what.to_owned(), detail: detail.to_string() }
}
