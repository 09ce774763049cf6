//! A service's output topics and DLQ as an effect source. Each message is a row.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use tokio::sync::Mutex;

use super::{EffectSource, messages, rows};
use crate::checks::service::StateSpec;
use crate::evidence::event::TopicCounts;
use crate::evidence::event::table::{Row, Table, TableKind, topic_label};
use crate::host::env::EnvError;
use crate::names::{BrokerKind, Role, TopicRole};
use crate::plan::Unit;
use crate::servers::brokers::{Broker, BrokerError, StoredMessage, UnitNames, schemas};
use crate::suite::definition::model::Topology;

pub(crate) struct Topics<'a> {
    pub unit: &'a Unit,
    pub broker: &'a dyn Broker,
    pub names: &'a UnitNames,
    pub observed_dlqs: Box<dyn Fn() -> Vec<ObservedDlq> + Send + Sync + 'a>,
    /// The messages that the runner has appended to an output, which are no effect of a service.
    pub copies_in: Box<CopiesIn<'a>>,
    pub polled_logs: &'a PolledLogs,
}

/// By topic, what a unit's latest poll found. Reading a Kafka log takes a new client, so a poll
/// does that only if the watermarks have moved.
#[derive(Debug, Default)]
pub(crate) struct PolledLogs(Mutex<BTreeMap<String, PolledLog>>);

#[derive(Debug)]
struct PolledLog {
    /// Read before the messages, so that a publish in between causes another read.
    counts: TopicCounts,
    messages: Vec<StoredMessage>,
}

impl PolledLogs {
    async fn read(
        &self,
        broker: &dyn Broker,
        names: &UnitNames,
        role: TopicRole,
    ) -> Result<Vec<StoredMessage>, BrokerError> {
        let topic = names.topic(role);
        let counts = broker.counts(names, role).await?;
        let previous = self.0.lock().await.remove(topic);
        let messages = match previous {
            Some(log) if log.counts == counts => log.messages,
            _ => broker.read_messages(names, role).await?,
        };
        let log = PolledLog { counts, messages: messages.clone() };
        self.0.lock().await.insert(topic.to_owned(), log);
        Ok(messages)
    }
}

type CopiesIn<'a> = dyn Fn(&str) -> Vec<StoredMessage> + Send + Sync + 'a;

/// A topic that is not declared as the DLQ, but that the service has used as one.
pub(crate) struct ObservedDlq {
    pub topic: String,
    /// Its name in every unit.
    pub label: String,
    /// The events that this unit sent there. Parallel units may use the same topic.
    pub events: BTreeSet<String>,
}

#[async_trait]
impl EffectSource for Topics<'_> {
    async fn provision(&self) -> Result<(), EnvError> {
        let topology = Topology { dead_letter: None, ..self.unit.topology.clone() };
        for topic in self.service_topics() {
            let created = self.broker.provision(&self.as_source(topic), &topology).await;
            created.map_err(|error| EnvError::new("provision", error))?;
        }
        Ok(())
    }

    async fn activity(&self) -> Result<Vec<Table>, EnvError> {
        // Pulsar's counts cost more than its new entries.
        let cache = (self.unit.broker == BrokerKind::Kafka).then_some(self.polled_logs);
        let topics = self.read(cache).await.map_err(|error| EnvError::new("read", error))?;
        Ok(topics.into_iter().map(|(table, _)| table).collect())
    }

    async fn snapshot(&self, check: &StateSpec) -> Result<Vec<Table>, EnvError> {
        let topics = self.read(None).await.map_err(|error| EnvError::new("read", error))?;
        let mut tables = Vec::new();
        for (mut table, mut log) in topics {
            let is_table = check.is_table_topic(&table);
            if is_table {
                log = messages::last_values(log);
            }
            // An output's alias is its name in the program's `outputs`.
            let output = table.aliases.first().filter(|_| table.kind == TableKind::Output);
            for value in log.iter_mut().filter_map(|message| message.value.as_mut()) {
                schemas::decode_published(self.unit, output.map(String::as_str), value)
                    .map_err(|problem| EnvError::new("read", problem))?;
            }
            let rows: Vec<Row> =
                log.iter().map(|message| messages::to_row(check, message)).collect();
            if is_table {
                table.primary_key = messages::primary_key(&rows);
            }
            tables.push(Table { clocks: rows::clock_columns(&rows), rows: Some(rows), ..table });
        }
        Ok(tables)
    }

    async fn release(&self) {
        // A Pulsar DLQ can be in another namespace than the source, which is removed with the unit.
        let dlq = self.unit.source_dlq();
        let pulsar_dlq = dlq.filter(|_| self.unit.broker == BrokerKind::Pulsar);
        for topic in self.service_topics().into_iter().chain(pulsar_dlq) {
            if let Err(error) = self.broker.remove(&self.as_source(topic)).await {
                tracing::warn!(%error, "cannot remove a topic of the service");
            }
        }
    }
}

impl Topics<'_> {
    /// The topics that services use besides the unit's source and DLQ, with placeholders unfilled.
    fn service_topics(&self) -> BTreeSet<&String> {
        let mut topics = BTreeSet::new();
        for service in self.unit.services() {
            topics.extend(service.topics.iter().skip(1));
            topics.extend(&service.outputs);
            topics.extend(&service.retry_topic);
            topics.extend(service.subscriptions.iter().map(|subscription| &subscription.topic));
        }
        topics.extend(self.unit.further_dlqs());
        topics
    }

    /// Addresses a topic as the source. The unit's subscriptions make Pulsar retain its messages.
    fn as_source(&self, topic: &str) -> UnitNames {
        UnitNames { source: resolve(self.unit, self.names, topic), ..self.names.clone() }
    }

    async fn read_log(
        &self,
        cache: Option<&PolledLogs>,
        names: &UnitNames,
        role: TopicRole,
    ) -> Result<Vec<StoredMessage>, BrokerError> {
        match cache {
            Some(cache) => cache.read(self.broker, names, role).await,
            None => self.broker.read_messages(names, role).await,
        }
    }

    /// Reads the output topics, and what the DLQ retains unless it is being redriven. The tables
    /// have no rows yet.
    async fn read(
        &self,
        cache: Option<&PolledLogs>,
    ) -> Result<Vec<(Table, Vec<StoredMessage>)>, BrokerError> {
        let mut topics = Vec::new();
        let outputs: BTreeSet<_> =
            self.unit.services().flat_map(|service| &service.outputs).collect();
        for topic in outputs {
            let mut log = self.read_log(cache, &self.as_source(topic), TopicRole::Source).await?;
            for copy in (self.copies_in)(topic) {
                let is_copy = |message: &StoredMessage| {
                    *message == StoredMessage { partition: message.partition, ..copy.clone() }
                };
                if let Some(index) = log.iter().rposition(is_copy) {
                    log.remove(index);
                }
            }
            let name = topic_label(topic);
            topics.push((describe(TableKind::Output, name, vec![topic.clone()], &log), log));
        }
        let is_redriven = self.unit.workers.values().any(|spec| spec.role == Role::Redriver);
        if self.unit.topology.dead_letter.is_some() && !is_redriven {
            let mut log = self.read_log(cache, self.names, TopicRole::DeadLetter).await?;
            if self.unit.broker.semantics().needs_subscription && !log.is_empty() {
                let counts = self.broker.counts(self.names, TopicRole::DeadLetter).await?;
                if counts.subscriptions.is_empty() {
                    log.clear();
                }
            }
            let mut aliases = vec![String::from("dlq")];
            aliases.extend(self.unit.source_dlq().cloned());
            let name = String::from("the DLQ backlog");
            topics.push((describe(TableKind::Dlq, name, aliases, &log), log));
        }
        for dlq in self.unit.further_dlqs() {
            let log = self.read_log(cache, &self.as_source(dlq), TopicRole::Source).await?;
            let name = topic_label(dlq);
            topics.push((describe(TableKind::Dlq, name, vec![dlq.clone()], &log), log));
        }
        for ObservedDlq { topic, label, events } in (self.observed_dlqs)() {
            let names = self.as_source(&topic);
            let mut log = self.read_log(cache, &names, TopicRole::Source).await?;
            log.retain(|message| message.event.as_ref().is_some_and(|id| events.contains(id)));
            if !log.is_empty() {
                let name = topic_label(&label);
                topics.push((describe(TableKind::Dlq, name, vec![label], &log), log));
            }
        }
        Ok(topics)
    }
}

/// The broker's name of a topic. Pulsar clients resolve short names in `public/default`.
pub(crate) fn resolve(unit: &Unit, names: &UnitNames, template: &str) -> String {
    let name = names.fill(unit, template.trim_start_matches("persistent://"));
    let is_short = unit.broker == BrokerKind::Pulsar && !name.contains('/');
    if is_short { format!("public/default/{name}") } else { name }
}

fn describe(kind: TableKind, name: String, aliases: Vec<String>, log: &[StoredMessage]) -> Table {
    let columns = messages::COLUMNS.map(String::from).into();
    Table { kind, name, aliases, columns, writes: log.len() as u64, ..Table::default() }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rdkafka::ClientConfig;
    use rdkafka::mocking::MockCluster;
    use rdkafka::producer::{FutureProducer, FutureRecord};

    use super::*;
    use crate::servers::brokers::kafka::KafkaObserver;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_poll_reads_the_log_again_only_after_a_publish() {
        let cluster = MockCluster::new(1).expect("a mock cluster");
        let bootstrap = cluster.bootstrap_servers();
        let observer = KafkaObserver::new(&bootstrap, 1);
        let topology = r#"{"partitions": 1, "destinations": {}}"#;
        let topology: Topology = serde_json::from_str(topology).expect("a topology");
        let names = observer.names("u1", &topology, None);
        cluster.create_topic(&names.source, 1, 1).expect("a topic");
        let producer: FutureProducer =
            ClientConfig::new().set("bootstrap.servers", &bootstrap).create().expect("a producer");
        let logs = PolledLogs::default();
        for published in 1..=2 {
            let record = FutureRecord::<(), str>::to(&names.source).payload("reply");
            producer.send(record, Duration::from_secs(8)).await.expect("published");
            let fetched = logs.read(&observer, &names, TopicRole::Source).await.expect("read");
            assert_eq!(fetched.len(), published);

            // This makes a cached result differ from the broker's.
            logs.0.lock().await.values_mut().for_each(|log| log.messages.clear());
            let cached = logs.read(&observer, &names, TopicRole::Source).await.expect("read");
            assert!(cached.is_empty());
        }
    }
}
