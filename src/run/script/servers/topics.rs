//! Creates, reads and removes the topics of a script.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;

use super::ScriptServers;
use super::injector::cluster_error;
use crate::checks::spec::script::{Action, topic_name};
use crate::evidence::event::{Event, LogEntry, ReadKind};
use crate::host::env::EnvError;
use crate::host::wait;
use crate::names::{BrokerKind, TopicRole};
use crate::servers::brokers::kafka::leadership::Topics;
use crate::servers::brokers::{BrokerError, UnitNames};
use crate::suite::definition::model::Topology;

/// The runner's own clients also have to reconnect and find the leaders after a server step.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// Reads share a connection, so too many at once would use up each other's timeouts.
const PARALLEL_READS: usize = 3;

/// A topic's log at a time when it had no open transaction.
pub(super) struct StableLog {
    /// The sum of its end offsets. While that stays the same, so does the log.
    end: Option<u64>,
    entries: Vec<LogEntry>,
}

impl ScriptServers<'_> {
    /// The unit's names, with this topic as the source.
    pub(super) fn topic(&self, number: u32) -> UnitNames {
        UnitNames { source: topic_name(&self.names.source, number), ..self.names.clone() }
    }

    fn topics(&self) -> Vec<UnitNames> {
        (1..=self.script.topic_count()).map(|number| self.topic(number)).collect()
    }

    pub(super) fn topic_names(&self) -> Vec<String> {
        self.topics().into_iter().map(|topic| topic.source).collect()
    }

    pub(in crate::run::script) async fn provision(&self) -> Result<(), EnvError> {
        let provision_error = |error: BrokerError| EnvError::new("provision", error);
        let without_dlq = Topology { dead_letter: None, ..self.unit.topology.clone() };
        for topic in self.topics() {
            let topology = if topic == self.names { &self.unit.topology } else { &without_dlq };
            let created = self.retry(|| self.broker.provision(&topic, topology));
            created.await.map_err(provision_error)?;
        }
        if self.script.has_transactions()
            && let Some(leadership) = self.server.first_node().leadership()
        {
            leadership.wait_for_transaction_coordinator().await.map_err(provision_error)?;
        }
        let Some(cluster) = self.cluster() else { return Ok(()) };
        // Brokers apply metadata in order, so all of them also have the group's configs afterwards.
        let names = self.topic_names();
        cluster.spread(&names).await.map_err(cluster_error)?;
        for topic in self.topics() {
            // Metadata names a leader before it serves requests.
            let served = self.retry(|| self.broker.counts(&topic, TopicRole::Source));
            served.await.map_err(provision_error)?;
        }
        let epochs = cluster.epochs(Topics::Named(&names)).await.map_err(cluster_error)?;
        let _ = self.initial_epochs.set(epochs);
        Ok(())
    }

    /// The unacknowledged messages of all topics and the retry topic.
    pub(in crate::run::script) async fn backlog(&self) -> Result<u64, EnvError> {
        self.retry(|| self.read_backlog()).await.map_err(|error| EnvError::new("drain", error))
    }

    async fn read_backlog(&self) -> Result<u64, BrokerError> {
        let group = self.names.destinations.values().next().map_or("", String::as_str);
        let mut backlog = 0;
        let topics = self.topics();
        for chunk in topics.chunks(PARALLEL_READS) {
            let mut reads = Vec::new();
            for topic in chunk {
                reads.push(self.topic_backlog(topic, group));
            }
            let counts = try_join_all(reads).await?;
            backlog += counts.iter().sum::<u64>();
        }
        // A message moves from its topic to the retry topic, so this order misses none.
        if self.script.uses(Action::Retry) {
            backlog += self.broker.backlog(&self.names, TopicRole::Retry, group).await?;
        }
        Ok(backlog)
    }

    async fn topic_backlog(&self, topic: &UnitNames, group: &str) -> Result<u64, BrokerError> {
        if !self.script.has_transactions() {
            return self.broker.backlog(topic, TopicRole::Source, group).await;
        }
        // Markers and aborted records also have offsets, so the group's lag would be too large.
        let log = self.stable_log(topic).await?;
        let cursor = self.broker.cursor(topic, TopicRole::Source, group).await?;
        let committed = log.iter().filter(|entry| !entry.aborted);
        Ok(committed.filter(|entry| !cursor.acknowledges(&entry.position)).count() as u64)
    }

    /// Reads a topic once its transactions have ended. Until then, their records and all later
    /// ones look aborted.
    async fn stable_log(&self, topic: &UnitNames) -> Result<Vec<LogEntry>, BrokerError> {
        loop {
            // A log that grew during the read may have a new open transaction.
            let end = self.broker.counts(topic, TopicRole::Source).await?.messages_in;
            let logs = self.stable_logs.lock().await;
            if let Some(log) = logs.get(&topic.source).filter(|log| log.end == end) {
                return Ok(log.entries.clone());
            }
            drop(logs);
            // Only this read waits until the broker has aborted an abandoned transaction.
            self.broker.read_messages(topic, TopicRole::Source).await?;
            let entries = self.broker.read_log(topic, TopicRole::Source).await?;
            self.stable_logs.lock().await.insert(topic.source.clone(), StableLog { end, entries });
        }
    }

    /// Records the DLQ and, after transactions, all topics as one log.
    pub(in crate::run::script) async fn record_logs(&self) -> Result<(), EnvError> {
        let read_error = |error: BrokerError| EnvError::new("read", error);
        if self.script.max_deliveries.is_some() {
            let read = self.retry(|| self.broker.read_log(&self.names, TopicRole::DeadLetter));
            self.record_log(TopicRole::DeadLetter, read.await.map_err(read_error)?);
        }
        if self.script.has_transactions() {
            let mut log = Vec::new();
            for topic in self.topics() {
                log.extend(self.retry(|| self.stable_log(&topic)).await.map_err(read_error)?);
            }
            self.record_log(TopicRole::Source, log);
        }
        Ok(())
    }

    fn record_log(&self, topic: TopicRole, log: Vec<LogEntry>) {
        let why = ReadKind::Final;
        let entries = log.len() as u64;
        for entry in log {
            self.recorder.record(Event::LogEntry(LogEntry { why, ..entry }));
        }
        self.recorder.record(Event::LogRead { topic, why, entries });
    }

    pub(super) async fn remove_topics(&self) -> Result<(), BrokerError> {
        let topics = match self.unit.broker {
            BrokerKind::Kafka => self.topics(),
            // That removes the namespace of all topics.
            BrokerKind::Pulsar => vec![self.topic(1)],
        };
        for topic in topics {
            self.broker.remove(&topic).await?;
        }
        Ok(())
    }

    /// Repeats a request on a server whose brokers or leaders can change. Unlike
    /// `host::wait::until`, it lets an attempt finish, because that can wait for a transaction's
    /// timeout.
    async fn retry<T, Attempt: Future<Output = Result<T, BrokerError>>>(
        &self,
        attempt: impl Fn() -> Attempt,
    ) -> Result<T, BrokerError> {
        let can_change = self.member.is_some() || self.cluster().is_some();
        let deadline = Instant::now() + RETRY_TIMEOUT;
        loop {
            match attempt().await {
                Err(error) if can_change && Instant::now() < deadline => {
                    tracing::debug!(%error, unit = self.unit.id, "repeating a request");
                }
                outcome => return outcome,
            }
            wait::sleep_until(Instant::now() + RETRY_INTERVAL).await;
        }
    }
}
