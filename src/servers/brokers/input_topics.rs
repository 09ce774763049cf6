//! Presents a service's input topics as the partitions of one source topic. Draining, fault
//! receipts and checks then cover all of them, although they know only [`TopicRole::Source`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use async_trait::async_trait;

use super::{AdminOutcome, Attestation, Broker, BrokerError, LogSink, StoredMessage, UnitNames};
use crate::checks::spec::admin::AdminAction;
use crate::checks::spec::withhold::WithheldResource;
use crate::evidence::cursor::{Cursor, SharePartitionState};
use crate::evidence::event::{LogEntry, TopicCounts};
use crate::names::{LogCoordinates, Position, TopicRole};
use crate::suite::definition::model::Topology;

/// A cursor names no topic, so the Kafka partitions of the second topic are numbered from here, and
/// those of the third from twice this. Pulsar's ledger ids are unique across topics.
const PARTITIONS_PER_TOPIC: i32 = 1000;

pub(crate) struct InputTopics {
    pub broker: Arc<dyn Broker>,
    /// The broker's names of the topics. The first is the unit's source.
    pub topics: Vec<String>,
    /// The id headers of set-up messages. They are not events, so reads leave them out.
    pub setup_ids: BTreeSet<String>,
}

/// Gives a Kafka position the partition number that it has among all `topics`.
pub(crate) fn renumber(position: &mut Position, topics: &[String]) {
    if let LogCoordinates::Offset { partition, .. } = &mut position.place
        && let Some(index) = topics.iter().position(|topic| *topic == position.topic)
    {
        *partition = joint_partition(index, *partition);
    }
}

/// The number of a topic's partition among those of all input topics.
pub(crate) fn joint_partition(topic_index: usize, partition: i32) -> i32 {
    topic_index as i32 * PARTITIONS_PER_TOPIC + partition
}

/// Joins the cursors of one Kafka group, which are in the order of their topics.
pub(super) fn join_kafka_cursors(cursors: Vec<Cursor>) -> Cursor {
    let mut all_offsets = Vec::new();
    let mut all_states = Vec::new();
    let is_share_group = matches!(cursors.first(), Some(Cursor::Shared(_)));
    for (index, cursor) in cursors.into_iter().enumerate() {
        match cursor {
            Cursor::Committed(offsets) => {
                let renumbered =
                    |(partition, next): (i32, i64)| (joint_partition(index, partition), next);
                all_offsets.extend(offsets.into_iter().map(renumbered));
            }
            Cursor::Shared(states) => {
                let renumbered = |state: SharePartitionState| SharePartitionState {
                    partition: joint_partition(index, state.partition),
                    ..state
                };
                all_states.extend(states.into_iter().map(renumbered));
            }
            Cursor::MarkDelete { .. } | Cursor::Absent => return Cursor::Absent,
        }
    }
    if is_share_group { Cursor::Shared(all_states) } else { Cursor::Committed(all_offsets) }
}

fn add(first: Option<u64>, second: Option<u64>) -> Option<u64> {
    first.zip(second).map(|(first, second)| first + second)
}

impl InputTopics {
    /// Other topics, such as outputs, are also addressed as a source, but under their own name.
    fn is_source(&self, names: &UnitNames, role: TopicRole) -> bool {
        role == TopicRole::Source && self.topics.first() == Some(&names.source)
    }

    /// For the source, `names` with each input topic in its place. Otherwise just `names`.
    fn split(&self, names: &UnitNames, role: TopicRole) -> Vec<UnitNames> {
        if !self.is_source(names, role) {
            return vec![names.clone()];
        }
        let as_source = |topic: &String| UnitNames { source: topic.clone(), ..names.clone() };
        self.topics.iter().map(as_source).collect()
    }

    /// Rewinds each input topic. The rewind has taken effect if every topic that has messages is
    /// replayed.
    async fn rewind(&self, names: &UnitNames) -> Result<AdminOutcome, BrokerError> {
        let mut outcomes = Vec::new();
        for input in self.split(names, TopicRole::Source) {
            if self.broker.counts(&input, TopicRole::Source).await?.retained == Some(0) {
                continue;
            }
            let rewound = self.broker.administer(&input, TopicRole::Source, AdminAction::Rewind);
            let AdminOutcome { text, holds } = rewound.await?;
            outcomes.push(AdminOutcome { text: format!("{}: {text}", input.source), holds });
        }
        if outcomes.is_empty() {
            return Ok(AdminOutcome { text: String::from("no topic has messages"), holds: false });
        }
        let holds = outcomes.iter().all(|outcome| outcome.holds);
        let texts: Vec<String> = outcomes.into_iter().map(|outcome| outcome.text).collect();
        Ok(AdminOutcome { text: texts.join("; "), holds })
    }
}

#[async_trait]
impl Broker for InputTopics {
    async fn cursor(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<Cursor, BrokerError> {
        if self.is_source(names, topic) && self.topics.len() > 1 {
            return self.broker.joint_cursor(&self.split(names, topic), group).await;
        }
        self.broker.cursor(names, topic, group).await
    }

    async fn backlog(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<u64, BrokerError> {
        let mut sum = 0;
        for input in self.split(names, topic) {
            sum += self.broker.backlog(&input, topic, group).await?;
        }
        Ok(sum)
    }

    async fn counts(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<TopicCounts, BrokerError> {
        let mut total = self.broker.counts(names, topic).await?;
        for input in self.split(names, topic).into_iter().skip(1) {
            let counts = self.broker.counts(&input, topic).await?;
            total.exists &= counts.exists;
            total.messages_in = add(total.messages_in, counts.messages_in);
            total.retained = add(total.retained, counts.retained);
            total.messages_out = add(total.messages_out, counts.messages_out);
        }
        Ok(total)
    }

    async fn stream_log(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        sink: &mut LogSink<'_>,
    ) -> Result<(), BrokerError> {
        if !self.is_source(names, topic) {
            return self.broker.stream_log(names, topic, sink).await;
        }
        let mut events_only = |mut part: Vec<LogEntry>| {
            part.retain(|entry| entry.event.as_ref().is_none_or(|id| !self.setup_ids.contains(id)));
            part.iter_mut().for_each(|entry| renumber(&mut entry.position, &self.topics));
            sink(part);
        };
        for input in self.split(names, topic) {
            self.broker.stream_log(&input, topic, &mut events_only).await?;
        }
        Ok(())
    }

    async fn administer(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        action: AdminAction,
    ) -> Result<AdminOutcome, BrokerError> {
        if action == AdminAction::Rewind && self.is_source(names, topic) {
            return self.rewind(names).await;
        }
        self.broker.administer(names, topic, action).await
    }

    // The other calls concern only the first topic. `servers::effects::topics` creates and removes
    // the rest.

    fn names(&self, prefix: &str, topology: &Topology, retrying: Option<&str>) -> UnitNames {
        self.broker.names(prefix, topology, retrying)
    }

    async fn probe_ready(&self) -> Result<(), BrokerError> {
        self.broker.probe_ready().await
    }

    async fn ask(&self) -> Result<String, BrokerError> {
        self.broker.ask().await
    }

    async fn attest(&self, artifact: Option<&str>) -> Result<Attestation, BrokerError> {
        self.broker.attest(artifact).await
    }

    async fn provision(&self, names: &UnitNames, topology: &Topology) -> Result<(), BrokerError> {
        self.broker.provision(names, topology).await
    }

    async fn settings(
        &self,
        names: &UnitNames,
        topology: &Topology,
    ) -> Result<BTreeMap<String, String>, BrokerError> {
        self.broker.settings(names, topology).await
    }

    async fn create(
        &self,
        names: &UnitNames,
        topology: &Topology,
        piece: WithheldResource,
    ) -> Result<AdminOutcome, BrokerError> {
        self.broker.create(names, topology, piece).await
    }

    async fn absent(
        &self,
        names: &UnitNames,
        piece: WithheldResource,
    ) -> Result<AdminOutcome, BrokerError> {
        self.broker.absent(names, piece).await
    }

    async fn read_messages(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<Vec<StoredMessage>, BrokerError> {
        self.broker.read_messages(names, topic).await
    }

    async fn remove(&self, names: &UnitNames) -> Result<(), BrokerError> {
        self.broker.remove(names).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_acknowledged(cursor: &Cursor, position: &str) -> bool {
        let mut position: Position = position.parse().expect("a position");
        renumber(&mut position, &[String::from("orders"), String::from("refunds")]);
        cursor.acknowledges(&position)
    }

    #[test]
    fn a_commit_in_one_topic_acknowledges_nothing_in_another() {
        let orders = Cursor::Committed(vec![(0, 5)]);
        let refunds = Cursor::Committed(vec![(0, 1), (1, 9)]);
        let cursor = join_kafka_cursors(vec![orders, refunds]);
        assert_eq!(cursor, Cursor::Committed(vec![(0, 5), (1000, 1), (1001, 9)]));
        assert!(is_acknowledged(&cursor, "orders/0@4"));
        assert!(is_acknowledged(&cursor, "refunds/0@0"));
        assert!(!is_acknowledged(&cursor, "refunds/0@4"));
        assert!(!is_acknowledged(&cursor, "orders/1@4"));
    }

    #[test]
    fn share_groups_are_joined_and_a_missing_topic_leaves_no_cursor() {
        let state = |below: i64| {
            Cursor::Shared(vec![SharePartitionState { partition: 0, below, ranges: Vec::new() }])
        };
        let cursor = join_kafka_cursors(vec![state(1), state(3)]);
        assert!(is_acknowledged(&cursor, "refunds/0@2"));
        assert!(!is_acknowledged(&cursor, "orders/0@2"));
        assert_eq!(join_kafka_cursors(vec![state(1), Cursor::Absent]), Cursor::Absent);
    }
}
