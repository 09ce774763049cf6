//! Reads from a unit's history which topics, groups and databases its service used.

use std::collections::{BTreeMap, BTreeSet};

use crate::commands::runner::stages::FinishedStages;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::names::{ReadTopic, UsedNames, WrittenTopic};
use crate::evidence::event::table::TableKind;
use crate::names::unique_names::split_around;
use crate::names::{BrokerKind, Role};
use crate::plan::Unit;
use crate::suite::definition::program::{fill_placeholders, is_topic_name};

#[derive(Debug, Clone, Default)]
pub(super) struct Usage {
    /// By the consumer.
    pub read: Vec<ReadTopic>,
    /// By the consumer and its relay.
    pub written: Vec<WrittenTopic>,
    /// By the other services of a pipeline.
    pub written_by_others: Vec<WrittenTopic>,
    pub read_by_others: BTreeMap<String, Vec<ReadTopic>>,
    /// The topics that the redriver read.
    pub redriven: Vec<String>,
    pub share_groups: Vec<String>,
    /// Generated names are left out of these two.
    pub databases: BTreeSet<String>,
    pub logins: BTreeSet<String>,
    pub is_rejected: bool,
    /// Whether any compared effect source was written.
    pub has_effect: bool,
    /// The compared topics with fewer messages than the workload has keys.
    pub sparse_outputs: BTreeSet<String>,
}

impl Usage {
    /// Empty if the unit left no history.
    pub(super) fn of(unit: &Unit, finished: &FinishedStages) -> Self {
        let mut usage = Self::default();
        let Some(history) = finished.global_history(unit) else { return usage };
        let keys = unit.workload.keys.min(unit.workload.events);
        for event in history.events() {
            match event {
                Event::UsedNames(used) => {
                    let mut used = used.clone();
                    unmark_shared_topics(&mut used, &history);
                    usage.add(used, unit);
                }
                Event::LoggedIn { database, user } => {
                    usage.databases.extend(database.clone());
                    usage.logins.extend(user.clone());
                }
                Event::MessageRejected { .. } => usage.is_rejected = true,
                Event::Table(table) if table.kind != TableKind::Dlq => {
                    usage.has_effect |= table.writes > 0;
                    if table.kind == TableKind::Output && table.writes < u64::from(keys) {
                        usage.sparse_outputs.extend(table.aliases.iter().cloned());
                    }
                }
                _ => {}
            }
        }
        usage
    }

    fn add(&mut self, mut used: UsedNames, unit: &Unit) {
        let Some(worker) = unit.workers.get(&used.worker) else { return };
        let broker = unit.broker;
        used.read.retain_mut(|read| respell(&mut read.topic, broker));
        used.written.retain_mut(|written| respell(&mut written.topic, broker));
        match worker.role {
            Role::Consumer | Role::Relay if unit.is_pipeline() && worker.destination.is_none() => {
                self.read_by_others.insert(used.worker, used.read);
                self.written_by_others.extend(used.written);
                self.share_groups.extend(used.share_groups);
            }
            Role::Consumer => {
                self.read.extend(used.read);
                self.written.extend(used.written);
                self.share_groups.extend(used.share_groups);
            }
            Role::Relay => self.written.extend(used.written),
            Role::Redriver => self.redriven.extend(used.read.into_iter().map(|read| read.topic)),
            _ => {}
        }
    }

    /// Without any use of these topics.
    pub(super) fn without(&self, topics: &BTreeSet<String>) -> Self {
        let mut usage = self.clone();
        for reads in usage.read_by_others.values_mut().chain([&mut usage.read]) {
            reads.retain(|read| !topics.contains(&read.topic));
        }
        for writes in [&mut usage.written, &mut usage.written_by_others] {
            writes.retain(|written| !topics.contains(&written.topic));
        }
        usage
    }

    pub(super) fn all_reads(&self) -> impl Iterator<Item = &ReadTopic> {
        self.read.iter().chain(self.read_by_others.values().flatten())
    }

    pub(super) fn all_writes(&self) -> impl Iterator<Item = &WrittenTopic> {
        self.written.iter().chain(&self.written_by_others)
    }

    pub(super) fn reads(&self, topic: &str) -> bool {
        self.read.iter().any(|read| read.topic == topic)
    }

    pub(super) fn writes(&self, topic: &str) -> bool {
        self.written.iter().any(|written| written.topic == topic)
    }

    pub(super) fn groups_of(&self, topic: &str) -> Vec<&str> {
        let reads = self.read.iter().filter(|read| read.topic == topic);
        reads.filter_map(|read| read.group.as_deref()).collect()
    }

    /// Before the first event, only this suggests that a topic is internal and no input.
    pub(super) fn is_named_after_group(&self, topic: &str) -> bool {
        let mut groups = self.groups_of(topic).into_iter();
        groups.any(|group| group != topic && split_around(topic, group).is_some())
    }
}

/// A topic that another worker reads is not internal.
fn unmark_shared_topics(used: &mut UsedNames, history: &History) {
    for other in history.used_names().filter(|other| other.worker != used.worker) {
        for written in &mut used.written {
            written.is_internal &= other.read.iter().all(|read| read.topic != written.topic);
        }
    }
}

/// Gives a topic the spelling of a setting. False if no setting can have it.
fn respell(topic: &mut String, broker: BrokerKind) -> bool {
    let generated_dlq = match broker {
        BrokerKind::Kafka => "{topic}.DLT",
        BrokerKind::Pulsar => "{topic}-{group}-DLQ",
    };
    *topic = fill_placeholders(topic, &[("dlq", generated_dlq)]);
    is_topic_name(topic)
}
