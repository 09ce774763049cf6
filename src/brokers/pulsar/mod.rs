//! Pulsar as the observer knows it: the admin API, and a reader for long logs.
//! Logical topics of a unit come in; cursors, backlogs and entries as evidence come out.
//! It must never store a cursor that the unit does not own, nor publish to a unit's topic.

mod admin;
#[cfg(test)]
mod admin_tests;
mod alter;
mod compaction;
mod entry;
mod external;
mod legacy_properties;
mod log;
mod namespace;
mod reader;
mod server;
mod stats;
mod topic;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use async_trait::async_trait;
use reqwest::Method;
use serde_json::Value;

use self::admin::{Admin, Reply, trouble};
pub use self::server::server_spec;
use self::topic::{Shape, Topic};
use super::{Answer, Attestation, Broker, BrokerError, LogSink, UnitNames};
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{LogEntry, ReadWhy, TopicCounts};
use crate::names::{BrokerKind, Grade, TopicRole};
use crate::spec::admin::AdminAction;
use crate::spec::withhold::Piece;
use crate::suite::model::{Presence, Topology};
use crate::wait::{self, Seen};

/// A new subscription begins with everything that the topic still holds.
const EARLIEST: &str = r#"{"ledgerId":-1,"entryId":-1}"#;

/// Where clients find the coordinator of transactions.
const COORDINATOR: &str = "pulsar/system/transaction_coordinator_assign";

/// How long a topic may take to answer after an unload, or a namespace to be gone.
const SETTLE_LIMIT: Duration = Duration::from_secs(8);
/// How often something that is about to change is looked at again.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The observer of one Pulsar.
pub struct PulsarObserver {
    admin: Admin,
}

impl PulsarObserver {
    /// `admin_base` is `http://127.0.0.1:PORT` of the admin interface.
    pub fn new(admin_base: &str) -> Result<Self, BrokerError> {
        Ok(Self { admin: Admin::new(admin_base)? })
    }

    /// Lets long logs be read in bulk from this port of a standalone broker.
    pub(super) fn with_service_port(mut self, port: u16) -> Self {
        self.admin.service_port = Some(port);
        self
    }

    fn topic<'a>(&'a self, name: &'a str) -> Topic<'a> {
        Topic::new(&self.admin, name)
    }

    /// A standalone makes the coordinator's topic last of all, when it is healthy already.
    async fn until_coordinated(&self) -> Result<(), BrokerError> {
        let coordinator = self.topic(COORDINATOR);
        let (what, deadline) = ("the transaction coordinator", Instant::now() + SETTLE_LIMIT);
        wait::until(what, deadline, LOOK_EVERY, || async {
            match coordinator.partitions().await {
                Ok(0) => Seen::NotYet(String::from("the coordinator topic does not exist")),
                answered => Seen::Done(answered.map(drop)),
            }
        })
        .await
        .map_err(|e| trouble("find the transaction coordinator", &e.to_string()))?
    }

    async fn create_topic(&self, topic: &str, partitions: u32) -> Result<Reply, BrokerError> {
        let topic = self.topic(topic);
        let reply = if partitions == 1 {
            self.admin.call(Method::PUT, &topic.path(&[]), None).await?
        } else {
            let count = partitions.to_string();
            self.admin.call(Method::PUT, &topic.path(&["partitions"]), Some(&count)).await?
        };
        made("create a topic", reply)
    }

    async fn create_subscription(&self, topic: &str, name: &str) -> Result<Reply, BrokerError> {
        let topic = self.topic(topic);
        let path = topic.path(&["subscription", name]);
        made("create a subscription", self.admin.call(Method::PUT, &path, Some(EARLIEST)).await?)
    }

    /// Asks until the topic answers: right after an unload it is just being loaded again.
    async fn until_answered(&self, method: Method, path: &[&str]) -> Result<Reply, BrokerError> {
        let what = format!("a response to {method} {}", path.join("/"));
        wait::until(&what, Instant::now() + SETTLE_LIMIT, LOOK_EVERY, || async {
            match self.admin.call(method.clone(), path, None).await {
                Ok(reply) if reply.status >= 500 => Seen::NotYet(reply.shown()),
                answered => Seen::Done(answered),
            }
        })
        .await
        .map_err(|e| trouble("reach the topic", &e.to_string()))?
    }

    async fn unload_and_trim(&self, name: &str) -> Result<Answer, BrokerError> {
        let topic = self.topic(name);
        let unloaded = self.until_answered(Method::PUT, &topic.path(&["unload"])).await?;
        if !unloaded.is_success() {
            return Ok(unloaded.answer("unload"));
        }
        let trimmed = self.until_answered(Method::POST, &topic.path(&["trim"])).await?;
        let mut left = Vec::new();
        for (part, internal) in topic.internal().await? {
            let ledgers: Vec<String> =
                internal.ledgers.iter().map(|ledger| ledger.ledger_id.to_string()).collect();
            let part = part.rsplit('/').next().unwrap_or_default();
            let entries = internal.number_of_entries;
            left.push(format!("{part} has ledgers [{}], {entries} entries", ledgers.join(" ")));
        }
        Ok(Answer {
            text: format!(
                "unload: {}; trim: {}; remaining: {}",
                unloaded.shown(),
                trimmed.shown(),
                left.join("; ")
            ),
            holds: trimmed.is_success(),
        })
    }
}

#[async_trait]
impl Broker for PulsarObserver {
    fn kind(&self) -> BrokerKind {
        BrokerKind::Pulsar
    }

    fn names(&self, prefix: &str, topology: &Topology, puts_off: Option<&str>) -> UnitNames {
        let source = format!("{}/{prefix}/orders", self.tenant());
        // The name that clients give it: after the subscription whose letters it takes.
        let first = topology.destinations.keys().next().map_or("", String::as_str);
        UnitNames {
            dead_letter: format!("{source}-{first}-DLQ"),
            retry: format!("{source}-{}-RETRY", puts_off.unwrap_or(first)),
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
        let what = "probe";
        // Health answers 200 while the tenant is still missing, so it is not enough.
        let health = self.admin.call(Method::GET, &["brokers", "health"], None).await?;
        if !health.is_success() {
            return Err(trouble(what, &format!("health: {}", health.shown())));
        }
        let namespaces: Option<Vec<String>> =
            self.admin.get(&["namespaces", "public"], &[]).await?;
        if !namespaces.unwrap_or_default().iter().any(|name| name == "public/default") {
            return Err(trouble(what, &"namespace public/default does not exist yet"));
        }
        let namespace = probe_namespace();
        let topic = format!("{namespace}/probe");
        let used = async {
            self.create_namespace(&namespace).await?;
            self.create_topic(&topic, 1).await?;
            self.create_subscription(&topic, "probe").await.map(drop)
        };
        let outcome = used.await;
        outcome.and(self.delete_namespace(&namespace).await)
    }

    async fn ask(&self) -> Result<String, BrokerError> {
        let reply = self.admin.call(Method::GET, &["brokers", "version"], None).await?;
        Ok(reply.shown())
    }

    async fn attest(&self, _artifact: Option<&str>) -> Result<Attestation, BrokerError> {
        let reply = self.admin.call(Method::GET, &["brokers", "version"], None).await?;
        let version = version_of(&reply)
            .ok_or_else(|| trouble("read the version", &reply.shown()))?
            .to_owned();
        Ok(Attestation { version, grade: Grade::Broker, artifact: None, plausibility: None })
    }

    async fn provision(&self, names: &UnitNames, topology: &Topology) -> Result<(), BrokerError> {
        if topology.coordinates_transactions() {
            self.until_coordinated().await?;
        }
        self.create_namespace(namespace_of(names)).await?;
        for (policy, json) in topology.settings_of(BrokerKind::Pulsar) {
            self.set_policy(namespace_of(names), policy, json).await?;
        }
        self.create_topic(&names.source, topology.partitions).await?;
        for subscription in names.destinations.values() {
            // Before the first message: what nobody subscribes to may be trimmed.
            self.create_subscription(&names.source, subscription).await?;
        }
        let Some(dead_letter) = &topology.dead_letter else { return Ok(()) };
        let other = names.dead_letter.rsplit_once('/').filter(|own| own.0 != namespace_of(names));
        if let Some((namespace, _)) = other {
            self.create_namespace(namespace).await?;
        }
        if dead_letter.topic == Presence::Created {
            self.create_topic(&names.dead_letter, topology.dead_letter_partitions()).await?;
            if dead_letter.subscription == Presence::Created {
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
        let mut values = BTreeMap::new();
        for (policy, set) in topology.settings_of(BrokerKind::Pulsar) {
            let what = format!("read the namespace policy {policy}");
            let (name, part) = read_as(policy);
            let mut path = namespace_path(namespace_of(names));
            path.push(name);
            let now: Option<Value> = self.admin.get(&path, &[]).await?;
            let now = now.as_ref().and_then(|now| now.pointer(part)).cloned();
            let now = now.ok_or_else(|| trouble(&what, "the broker returned no value"))?;
            let set = serde_json::from_str(set).unwrap_or_default();
            values.insert(policy.to_owned(), kept(now, &set).to_string());
        }
        for (part, entries) in self.compacted(&names.source).await? {
            values.insert(format!("compacted messages of {part}"), entries.to_string());
        }
        Ok(values)
    }

    async fn create(
        &self,
        names: &UnitNames,
        topology: &Topology,
        piece: Piece,
    ) -> Result<Answer, BrokerError> {
        let (what, reply) = match piece {
            Piece::DeadLetterTopic => {
                let partitions = topology.dead_letter_partitions();
                let reply = self.create_topic(&names.dead_letter, partitions).await?;
                (format!("create topic {}", names.dead_letter), reply)
            }
            Piece::Subscription => return Err(trouble("create a subscription", "its client does")),
            Piece::DeadLetterSubscription => {
                let reply = self.create_subscription(&names.dead_letter, &names.redriver).await?;
                (format!("create subscription {} at earliest", names.redriver), reply)
            }
        };
        Ok(Answer { text: format!("{what}: {}", reply.shown()), holds: reply.made_or_there() })
    }

    async fn absent(&self, names: &UnitNames, piece: Piece) -> Result<Answer, BrokerError> {
        let (topic, withheld) = match piece {
            Piece::Subscription => (&names.source, names.destinations.values().collect()),
            _ => (&names.dead_letter, vec![&names.redriver]),
        };
        if self.topic(topic).shape().await? == Shape::Absent {
            // What does not exist has no subscription either.
            return Ok(Answer { text: format!("topic {topic}: 404"), holds: true });
        }
        if piece == Piece::DeadLetterTopic {
            return Ok(Answer { text: format!("topic {topic} exists"), holds: false });
        }
        let all = subscriptions(&self.topic(topic).stats().await?);
        Ok(Answer {
            text: format!("subscriptions of {topic}: [{}]", all.join(" ")),
            holds: !withheld.iter().any(|name| all.contains(name)),
        })
    }

    /// `Absent` where the topic or the subscription is.
    async fn cursor(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<Cursor, BrokerError> {
        let mut parts = Vec::new();
        for (_, internal) in self.topic(names.topic(topic)).internal().await? {
            parts.push(internal);
        }
        let cursor = match parts.as_slice() {
            [] => Ok(Cursor::Absent),
            [one] => stats::cursor(one, group),
            several => stats::partitioned_cursor(several, group),
        };
        cursor.map_err(|e| trouble("read internalStats", &e))
    }

    /// Counted in entries: a batch counts once until all of its messages are acknowledged.
    async fn backlog(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<u64, BrokerError> {
        let mut sum = 0;
        for part in self.topic(names.topic(topic)).stats().await? {
            let Some(subscription) = part.subscriptions.get(group) else {
                // Never 0: that would say that somebody has read everything.
                return Err(trouble(
                    "count the backlog",
                    &format!("subscription {group} does not exist"),
                ));
            };
            sum += u64::try_from(subscription.msg_backlog).unwrap_or(0);
        }
        Ok(sum)
    }

    /// Counters begin at 0 whenever the topic is loaded; `retained` counts entries.
    async fn counts(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<TopicCounts, BrokerError> {
        let name = names.topic(topic);
        let stats = self.topic(name).stats().await?;
        let internal = self.topic(name).internal().await?;
        let exists = !stats.is_empty();
        Ok(TopicCounts {
            topic,
            why: ReadWhy::During,
            exists,
            messages_in: exists.then(|| stats.iter().map(|part| part.msg_in_counter).sum()),
            retained: exists.then(|| internal.iter().map(|(_, i)| i.number_of_entries).sum()),
            subscriptions: subscriptions(&stats),
            messages_out: exists.then(|| stats.iter().map(stats::Stats::messages_out).sum()),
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
        self::log::read(&self.topic(names.topic(topic)), topic, sink).await
    }

    async fn administer(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        action: AdminAction,
    ) -> Result<Answer, BrokerError> {
        match action {
            AdminAction::UnloadAndTrim => self.unload_and_trim(names.topic(topic)).await,
            AdminAction::AddPartition => self.add_partition(names.topic(topic)).await,
            AdminAction::TerminateTopic => self.terminate(names.topic(topic)).await,
            AdminAction::DeleteRecords => Err(trouble("delete records", "not supported")),
            AdminAction::Compact => self.compact(names.topic(topic)).await,
            AdminAction::RaiseFeatures => {
                let text = "Pulsar does not support feature levels".to_owned();
                Ok(Answer { text, holds: false })
            }
        }
    }

    async fn remove(&self, names: &UnitNames) -> Result<(), BrokerError> {
        self.delete_namespace(namespace_of(names)).await
    }
}

/// Under which name a policy is read, and where in the answer it stands. A quota is set by itself
/// and read among the quotas of all kinds (Pulsar 4.0.7 and 4.2.4).
fn read_as(policy: &str) -> (&str, &'static str) {
    match policy {
        "backlogQuota" => ("backlogQuotaMap", "/destination_storage"),
        _ => (policy, ""),
    }
}

/// Of a policy with several parts those that were set: a newer version can have more of them.
fn kept(mut now: Value, set: &Value) -> Value {
    if let (Value::Object(now), Value::Object(set)) = (&mut now, set) {
        now.retain(|part, _| set.contains_key(part));
    }
    now
}

/// Names of the subscriptions that any part has, sorted.
fn subscriptions(parts: &[stats::Stats]) -> Vec<String> {
    let mut names: Vec<String> =
        parts.iter().flat_map(|part| part.subscriptions.keys().cloned()).collect();
    names.sort();
    names.dedup();
    names
}

fn made(what: &str, reply: Reply) -> Result<Reply, BrokerError> {
    if reply.made_or_there() { Ok(reply) } else { Err(trouble(what, &reply.shown())) }
}

/// `public/u-1` of `public/u-1/orders`.
fn namespace_of(names: &UnitNames) -> &str {
    names.source.rsplit_once('/').map_or(names.source.as_str(), |(namespace, _)| namespace)
}

fn namespace_path(namespace: &str) -> Vec<&str> {
    ["namespaces"].into_iter().chain(namespace.splitn(2, '/')).collect()
}

/// A namespace that no other probe has, whichever process made it.
fn probe_namespace() -> String {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    format!("public/ackproof-probe-{}-{:x}", std::process::id(), since.as_nanos())
}

/// The whole answer if it is a version and nothing else.
fn version_of(reply: &Reply) -> Option<&str> {
    let text = reply.text.trim();
    let version = text.starts_with(|c: char| c.is_ascii_digit())
        && text.len() <= 40
        && text.bytes().all(|b| b.is_ascii_alphanumeric() || b".-".contains(&b));
    (reply.is_success() && version).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_version_is_one() {
        let version = |status, text: &str| {
            version_of(&Reply { status, text: text.to_owned() }).map(str::to_owned)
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
    fn what_a_newer_version_adds_to_a_policy_is_no_change() {
        let now = serde_json::json!({"sizeMB": 5, "added": true});
        assert_eq!(kept(now, &serde_json::json!({"sizeMB": 4})).to_string(), r#"{"sizeMB":5}"#);
        assert_eq!(kept(Value::from(3), &Value::from(3)).to_string(), "3");
    }

    #[test]
    fn probes_and_namespaces_have_their_own_names() {
        assert_ne!(probe_namespace(), probe_namespace());
        assert_eq!(namespace_path("public/u-1"), ["namespaces", "public", "u-1"]);
    }
}
