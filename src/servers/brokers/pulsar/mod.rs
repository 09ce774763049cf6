//! Implements [`Broker`] for Pulsar with the admin REST API. Long logs are read with a non-durable
//! subscription, so the only cursors that are stored are those of the unit.

mod admin;
#[cfg(test)]
pub(super) mod admin_tests;
mod alter;
mod chunks;
pub(crate) mod cluster;
mod compaction;
mod connection;
mod container;
pub(crate) mod copies;
mod entry;
mod external;
mod legacy_properties;
mod log;
mod message_cache;
mod namespace;
mod policies;
mod reader;
mod stats;
mod topic;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use async_trait::async_trait;
use reqwest::Method;

use self::admin::{AdminClient, AdminResponse, broker_error};
pub(crate) use self::container::server_spec;
use self::topic::Topic;
use super::{AdminOutcome, Attestation, Broker, BrokerError, LogSink, StoredMessage, UnitNames};
use crate::checks::spec::admin::AdminAction;
use crate::checks::spec::withhold::WithheldResource;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{ReadKind, TopicCounts};
use crate::host::wait::{self, PollOutcome};
use crate::names::{EvidenceSource, TopicRole};
use crate::suite::definition::model::{ResourcePresence, Topology};

/// The message id that starts a subscription at the oldest retained message.
const EARLIEST: &str = r#"{"ledgerId":-1,"entryId":-1}"#;

/// The topic through which clients find the transaction coordinator.
const COORDINATOR_TOPIC: &str = "pulsar/system/transaction_coordinator_assign";

/// How long a topic may take to reload after an unload, or a namespace to be deleted.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(8);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Provisions, reads and administers a standalone Pulsar or a cluster.
pub(crate) struct PulsarObserver {
    admin: AdminClient,
}

impl PulsarObserver {
    /// `admin_base` is `http://127.0.0.1:PORT` of the admin API.
    pub(crate) fn new(admin_base: &str) -> Result<Self, BrokerError> {
        Ok(Self { admin: AdminClient::new(admin_base)? })
    }

    /// Lets long logs be read in bulk from this port of a standalone broker.
    pub(super) fn with_service_port(mut self, port: u16) -> Self {
        self.admin.service_port = Some(port);
        self
    }

    fn topic<'a>(&'a self, name: &'a str) -> Topic<'a> {
        Topic { admin: &self.admin, name }
    }

    /// A standalone broker creates the coordinator's topic last, after it reports itself healthy.
    async fn wait_for_transaction_coordinator(&self) -> Result<(), BrokerError> {
        let topic = self.topic(COORDINATOR_TOPIC);
        let deadline = Instant::now() + SETTLE_TIMEOUT;
        wait::until("the transaction coordinator", deadline, POLL_INTERVAL, || async {
            match topic.partition_count().await {
                Ok(0) => PollOutcome::NotYet(String::from("the coordinator topic does not exist")),
                result => PollOutcome::Done(result.map(drop)),
            }
        })
        .await
        .map_err(|error| broker_error("find the transaction coordinator", &error))?
    }

    async fn create_topic(
        &self,
        topic: &str,
        partitions: u32,
    ) -> Result<AdminResponse, BrokerError> {
        let topic = self.topic(topic);
        if partitions == 1 {
            return self.admin.create("create a topic", &topic.path(&[]), None).await;
        }
        let count = partitions.to_string();
        self.admin.create("create a topic", &topic.path(&["partitions"]), Some(&count)).await
    }

    async fn create_subscription(
        &self,
        topic: &str,
        name: &str,
    ) -> Result<AdminResponse, BrokerError> {
        let topic = self.topic(topic);
        let path = topic.path(&["subscription", name]);
        self.admin.create("create a subscription", &path, Some(EARLIEST)).await
    }

    /// Creates the namespace, and returns the name of a topic in it that has a subscription.
    async fn create_probe_topic(&self, namespace: &str) -> Result<String, BrokerError> {
        let topic = format!("{namespace}/probe");
        self.create_namespace(namespace).await?;
        self.create_topic(&topic, 1).await?;
        self.create_subscription(&topic, "probe").await?;
        Ok(topic)
    }

    /// Retries a request after a 5xx status, which a topic returns while it is being reloaded.
    async fn request_with_retry(
        &self,
        method: Method,
        path: &[&str],
    ) -> Result<AdminResponse, BrokerError> {
        let condition = format!("a response to {method} {}", path.join("/"));
        wait::until(&condition, Instant::now() + SETTLE_TIMEOUT, POLL_INTERVAL, || async {
            match self.admin.request(method.clone(), path, None).await {
                Ok(response) if response.status >= 500 => PollOutcome::NotYet(response.summary()),
                result => PollOutcome::Done(result),
            }
        })
        .await
        .map_err(|error| broker_error("reach the topic", &error))?
    }

    /// The broker writes and reads a message.
    async fn check_health(&self) -> Result<(), BrokerError> {
        let response = self.admin.request(Method::GET, &["brokers", "health"], None).await?;
        response.require_success("pass the health check")
    }

    /// The effective value of each of the broker's settings, which can be a secret.
    pub(crate) async fn runtime_settings(&self) -> Result<BTreeMap<String, String>, BrokerError> {
        let path = ["brokers", "configuration", "runtime"];
        let settings = self.admin.get(&path, &[]).await?;
        settings.ok_or_else(|| broker_error("read the settings", &"not found"))
    }

    async fn request_version(&self) -> Result<AdminResponse, BrokerError> {
        self.admin.request(Method::GET, &["brokers", "version"], None).await
    }
}

#[async_trait]
impl Broker for PulsarObserver {
    fn names(&self, prefix: &str, topology: &Topology, retrying: Option<&str>) -> UnitNames {
        let source = format!("{}/{prefix}/orders", self.tenant());
        // Clients name the dead letter and retry topics after the subscription.
        let first = topology.destinations.keys().next().map_or("", String::as_str);
        UnitNames {
            dead_letter: format!("{source}-{first}-DLQ"),
            retry: format!("{source}-{}-RETRY", retrying.unwrap_or(first)),
            source,
            destinations: topology
                .destinations
                .keys()
                .map(|name| (name.clone(), name.clone()))
                .collect(),
            share_groups: BTreeSet::new(),
            redriver: "redriver".to_owned(),
        }
    }

    async fn probe_ready(&self) -> Result<(), BrokerError> {
        // The broker may have restarted.
        self.admin.messages.clear();
        // The health check passes while the tenant is still missing, so it is not enough.
        self.check_health().await?;
        let namespaces: Option<Vec<String>> =
            self.admin.get(&["namespaces", "public"], &[]).await?;
        if !namespaces.unwrap_or_default().iter().any(|name| name == "public/default") {
            return Err(broker_error("probe", "namespace public/default does not exist yet"));
        }
        let namespace = probe_namespace();
        let outcome = self.create_probe_topic(&namespace).await;
        outcome.and(self.delete_namespace(&namespace).await)
    }

    async fn ask(&self) -> Result<String, BrokerError> {
        Ok(self.request_version().await?.summary())
    }

    async fn attest(&self, _artifact: Option<&str>) -> Result<Attestation, BrokerError> {
        let response = self.request_version().await?;
        let version = parse_version(&response)
            .ok_or_else(|| broker_error("read the version", &response.summary()))?;
        Ok(Attestation::new(version, EvidenceSource::Broker))
    }

    async fn provision(&self, names: &UnitNames, topology: &Topology) -> Result<(), BrokerError> {
        if topology.has_transaction_coordinator() {
            self.wait_for_transaction_coordinator().await?;
        }
        self.create_namespace(namespace_of(names)).await?;
        self.set_namespace_policies(names, topology).await?;
        self.create_topic(&names.source, topology.partitions).await?;
        self.set_topic_policies(names, topology).await?;
        for subscription in names.destinations.values() {
            // Subscribe first: Pulsar may trim messages that no subscription retains.
            self.create_subscription(&names.source, subscription).await?;
        }
        let Some(dead_letter) = &topology.dead_letter else { return Ok(()) };
        if let Some((namespace, _)) = names.dead_letter.rsplit_once('/')
            && namespace != namespace_of(names)
        {
            self.create_namespace(namespace).await?;
        }
        if dead_letter.topic == ResourcePresence::Created {
            self.create_topic(&names.dead_letter, topology.dead_letter_partitions()).await?;
            if dead_letter.subscription == ResourcePresence::Created {
                self.create_subscription(&names.dead_letter, &names.redriver).await?;
            }
        }
        Ok(())
    }

    async fn settings(
        &self,
        names: &UnitNames,
        topology: &Topology,
    ) -> Result<BTreeMap<String, String>, BrokerError> {
        let mut values = self.read_policies(names, topology).await?;
        for (partition, entries) in self.compacted_entry_counts(&names.source).await? {
            values.insert(format!("compacted messages of {partition}"), entries.to_string());
        }
        Ok(values)
    }

    async fn create(
        &self,
        names: &UnitNames,
        topology: &Topology,
        piece: WithheldResource,
    ) -> Result<AdminOutcome, BrokerError> {
        let (operation, response) = match piece {
            WithheldResource::DeadLetterTopic => {
                let partitions = topology.dead_letter_partitions();
                let response = self.create_topic(&names.dead_letter, partitions).await?;
                (format!("create topic {}", names.dead_letter), response)
            }
            WithheldResource::Subscription => {
                return Err(broker_error("create a subscription", "its client does"));
            }
            WithheldResource::DeadLetterSubscription => {
                let response =
                    self.create_subscription(&names.dead_letter, &names.redriver).await?;
                (format!("create subscription {} at earliest", names.redriver), response)
            }
        };
        let text = format!("{operation}: {}", response.summary());
        Ok(AdminOutcome { text, holds: response.is_created_or_exists() })
    }

    async fn absent(
        &self,
        names: &UnitNames,
        piece: WithheldResource,
    ) -> Result<AdminOutcome, BrokerError> {
        let (topic, withheld) = match piece {
            WithheldResource::Subscription => {
                (&names.source, names.destinations.values().collect())
            }
            _ => (&names.dead_letter, vec![&names.redriver]),
        };
        if !self.topic(topic).exists().await? {
            // An absent topic has no subscriptions either.
            return Ok(AdminOutcome { text: format!("topic {topic}: 404"), holds: true });
        }
        if piece == WithheldResource::DeadLetterTopic {
            return Ok(AdminOutcome { text: format!("topic {topic} exists"), holds: false });
        }
        let existing = subscription_names(&self.topic(topic).stats().await?);
        Ok(AdminOutcome {
            text: format!("subscriptions of {topic}: [{}]", existing.join(" ")),
            holds: !withheld.iter().any(|name| existing.contains(name)),
        })
    }

    /// `Absent` if the topic or the subscription does not exist.
    async fn cursor(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<Cursor, BrokerError> {
        let mut partitions = Vec::new();
        for (_, internal) in self.topic(names.topic(topic)).internal_stats().await? {
            partitions.push(internal);
        }
        let cursor = match partitions.as_slice() {
            [] => Ok(Cursor::Absent),
            [internal] => stats::cursor(internal, group),
            _ => stats::partitioned_cursor(&partitions, group),
        };
        cursor.map_err(|error| broker_error("read internalStats", &error))
    }

    async fn joint_cursor(&self, inputs: &[UnitNames], group: &str) -> Result<Cursor, BrokerError> {
        let mut partitions = Vec::new();
        for names in inputs {
            let of_topic = self.topic(&names.source).internal_stats().await?;
            if of_topic.is_empty() {
                return Ok(Cursor::Absent);
            }
            partitions.extend(of_topic.into_iter().map(|(_, internal)| internal));
        }
        let cursor = stats::partitioned_cursor(&partitions, group);
        cursor.map_err(|error| broker_error("read internalStats", &error))
    }

    /// Counted in entries: a batch counts once until all of its messages are acknowledged.
    async fn backlog(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<u64, BrokerError> {
        let mut sum = 0;
        for partition in self.topic(names.topic(topic)).stats().await? {
            let Some(subscription) = partition.subscriptions.get(group) else {
                // A backlog of 0 would claim that every message was acknowledged.
                let detail = format!("subscription {group} does not exist");
                return Err(broker_error("count the backlog", &detail));
            };
            sum += u64::try_from(subscription.msg_backlog).unwrap_or(0);
        }
        Ok(sum)
    }

    /// Counters restart at 0 whenever the topic is loaded; `retained` counts entries.
    async fn counts(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<TopicCounts, BrokerError> {
        let name = names.topic(topic);
        let partitions = self.topic(name).stats().await?;
        let internal = self.topic(name).internal_stats().await?;
        let exists = !partitions.is_empty();
        Ok(TopicCounts {
            topic,
            why: ReadKind::During,
            exists,
            messages_in: exists.then(|| partitions.iter().map(|stats| stats.msg_in_counter).sum()),
            retained: exists
                .then(|| internal.iter().map(|(_, stats)| stats.number_of_entries).sum()),
            subscriptions: subscription_names(&partitions),
            messages_out: exists
                .then(|| partitions.iter().map(stats::TopicStats::messages_out).sum()),
        })
    }

    async fn stream_log(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        sink: &mut LogSink<'_>,
    ) -> Result<(), BrokerError> {
        self::log::read(&self.topic(names.topic(topic)), topic, entry::messages, sink).await
    }

    async fn read_messages(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<Vec<StoredMessage>, BrokerError> {
        self::log::read_messages(&self.topic(names.topic(topic)), topic).await
    }

    async fn administer(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        action: AdminAction,
    ) -> Result<AdminOutcome, BrokerError> {
        match action {
            AdminAction::UnloadAndTrim => self.unload_and_trim(names.topic(topic)).await,
            AdminAction::AddPartition => self.add_partition(names.topic(topic)).await,
            AdminAction::TerminateTopic => self.terminate(names.topic(topic)).await,
            AdminAction::DeleteRecords => self.delete_records(names.topic(topic)).await,
            AdminAction::Rewind => self.rewind(names, topic).await,
            AdminAction::Compact => self.compact(names.topic(topic)).await,
            AdminAction::MoveTopic => self.topic(names.topic(topic)).move_by(1).await,
            AdminAction::MoveTopicBack => self.topic(names.topic(topic)).move_by(-1).await,
            AdminAction::RaiseFeatures => {
                let text = "Pulsar does not support feature levels".to_owned();
                Ok(AdminOutcome { text, holds: false })
            }
        }
    }

    async fn remove(&self, names: &UnitNames) -> Result<(), BrokerError> {
        self.admin.messages.forget_namespace(namespace_of(names));
        self.delete_namespace(namespace_of(names)).await
    }
}

/// The subscriptions that exist on any partition, sorted.
fn subscription_names(partitions: &[stats::TopicStats]) -> Vec<String> {
    let names: BTreeSet<&String> =
        partitions.iter().flat_map(|partition| partition.subscriptions.keys()).collect();
    names.into_iter().cloned().collect()
}

/// `public/u-1` of `public/u-1/orders`.
fn namespace_of(names: &UnitNames) -> &str {
    names.source.rsplit_once('/').map_or(names.source.as_str(), |(namespace, _)| namespace)
}

fn namespace_path(namespace: &str) -> Vec<&str> {
    ["namespaces"].into_iter().chain(namespace.splitn(2, '/')).collect()
}

/// A namespace name that is unique across probes and processes.
fn probe_namespace() -> String {
    let nanos = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
    format!("public/ackproof-probe-{}-{nanos:x}", std::process::id())
}

/// The body of a successful response, if it is a version and nothing else.
fn parse_version(response: &AdminResponse) -> Option<&str> {
    let text = response.text.trim();
    let is_version = text.starts_with(|c: char| c.is_ascii_digit())
        && text.len() <= 40
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte));
    (response.is_success() && is_version).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_bare_version_in_a_successful_response_is_accepted() {
        let version = |status, text: &str| {
            parse_version(&AdminResponse { status, text: text.to_owned() }).map(str::to_owned)
        };
        assert_eq!(version(200, "4.2.4").as_deref(), Some("4.2.4"));
        assert_eq!(version(200, "5.0.0-M1\n").as_deref(), Some("5.0.0-M1"));
        for (status, text) in
            [(500, "4.2.4"), (200, ""), (200, "<html>"), (200, "4.2.4 x"), (200, "v4")]
        {
            assert_eq!(version(status, text), None, "{status} {text:?}");
        }
    }

    #[test]
    fn probe_namespaces_are_unique() {
        assert_ne!(probe_namespace(), probe_namespace());
    }

    #[test]
    fn a_namespace_path_separates_the_tenant() {
        assert_eq!(namespace_path("public/u-1"), ["namespaces", "public", "u-1"]);
    }
}
