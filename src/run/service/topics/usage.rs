//! Collects the topics and groups that one worker uses. Topics have the names of `spelling::plain`.

use std::collections::BTreeSet;

use crate::evidence::event::names::ReadTopic;

/// Generated names and long workloads could otherwise grow it without limit.
pub(super) const MAX_TOPICS: usize = 500;
const MAX_EVENTS: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct Usage {
    /// As requested. Use `reads`.
    requested_reads: Vec<ReadTopic>,
    positions: Vec<ReadTopic>,
    writes: Vec<Write>,
    created: BTreeSet<String>,
    compacted: BTreeSet<String>,
    /// The topics whose first or last offsets it has asked for.
    measured: BTreeSet<String>,
    /// The topics of each request that subscribed to several.
    joint_subscriptions: Vec<Vec<String>>,
    pub share_groups: BTreeSet<String>,
    /// Whether it has listed all topics, or sent a pattern.
    pub has_listed_topics: bool,
    pub has_looked_up_group: bool,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Write {
    pub topic: String,
    /// The ids in its messages, which can be the service's own.
    pub events: BTreeSet<String>,
    pub before_delivery: bool,
    pub after_delivery: bool,
    /// Whether the worker created the topic, and reads it back.
    pub is_internal: bool,
    /// Whether the worker created it with compaction.
    pub is_compacted: bool,
}

impl Write {
    fn has_room(&self) -> bool {
        self.events.len() < MAX_EVENTS
    }

    /// Whether the worker restores its state from the topic. It is then no DLQ and has no backlog.
    pub(super) fn is_changelog(&self) -> bool {
        self.is_internal && self.is_compacted
    }
}

fn add_new(list: &mut Vec<ReadTopic>, item: ReadTopic) -> bool {
    let is_new = list.len() < MAX_TOPICS && !list.contains(&item);
    if is_new {
        list.push(item);
    }
    is_new
}

impl Usage {
    /// Returns whether that is new.
    pub(super) fn note_read(&mut self, topic: String, group: Option<String>) -> bool {
        add_new(&mut self.requested_reads, ReadTopic { topic, group })
    }

    /// Returns whether that is new.
    pub(super) fn note_position(&mut self, topic: String, group: String) -> bool {
        add_new(&mut self.positions, ReadTopic { topic, group: Some(group) })
    }

    pub(super) fn note_creation(&mut self, topic: String, is_compacted: bool) {
        if self.created.len() < MAX_TOPICS {
            self.compacted.extend(is_compacted.then(|| topic.clone()));
            self.created.insert(topic);
        }
    }

    pub(super) fn note_offsets(&mut self, topic: String) {
        if self.created.contains(&topic) {
            self.measured.insert(topic);
        }
    }

    /// Takes the topics of one request.
    pub(super) fn note_subscription(&mut self, topics: Vec<String>) {
        let known = &mut self.joint_subscriptions;
        if topics.len() > 1 && known.len() < MAX_TOPICS && !known.contains(&topics) {
            known.push(topics);
        }
    }

    pub(super) fn note_write(&mut self, topic: &str, events: &[String], is_after_delivery: bool) {
        if self.writes.len() < MAX_TOPICS && self.writes.iter().all(|write| write.topic != topic) {
            self.writes.push(Write { topic: topic.to_owned(), ..Write::default() });
        }
        let Some(write) = self.writes.iter_mut().find(|write| write.topic == topic) else { return };
        write.before_delivery |= !is_after_delivery;
        write.after_delivery |= is_after_delivery;
        if write.has_room() {
            write.events.extend(events.iter().filter(|event| !event.is_empty()).cloned());
        }
    }

    /// A fetch names no group. It belongs to the subscription that lists its topic or else, as with
    /// a pattern or a manual assignment, to the group that keeps a position there.
    pub(crate) fn reads(&self) -> Vec<ReadTopic> {
        let subscriptions = self.requested_reads.iter().filter(|read| read.group.is_some());
        let mut reads = Vec::new();
        for read in &self.requested_reads {
            let mut owners = subscriptions.clone().chain(&self.positions);
            let owner = owners.find(|owner| read.group.is_none() && owner.topic == read.topic);
            add_new(&mut reads, owner.unwrap_or(read).clone());
        }
        reads
    }

    pub(super) fn writes(&self) -> Vec<Write> {
        let describe = |write: &Write| Write {
            is_internal: self.created.contains(&write.topic) && self.reads_back(&write.topic),
            is_compacted: self.compacted.contains(&write.topic),
            ..write.clone()
        };
        self.writes.iter().map(describe).collect()
    }

    /// A stream processor subscribes to its own topics together with its input, or reads them
    /// without a group. It need not fetch an empty one. A topic with a subscriber of its own can be
    /// the service's result.
    fn reads_back(&self, topic: &str) -> bool {
        let reads = || self.requested_reads.iter().filter(|read| read.topic == topic);
        if reads().all(|read| read.group.is_none()) {
            return self.measured.contains(topic) || reads().next().is_some();
        }
        let is_input = |other: &String| self.writes.iter().all(|write| write.topic != *other);
        let mut subscriptions = self.joint_subscriptions.iter();
        subscriptions
            .any(|topics| topics.iter().any(|one| one == topic) && topics.iter().any(is_input))
    }

    /// False for a service that stores its own offsets, whose group can have any name.
    pub(crate) fn relies_on_group(&self, read: &ReadTopic) -> bool {
        let is_shared = read.group.as_ref().is_some_and(|group| self.share_groups.contains(group));
        is_shared || self.positions.contains(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_internal_topic_is_created_and_read_back_by_the_same_worker() {
        let mut usage = Usage::default();
        for topic in ["restored", "regrouped", "published", "logged"] {
            usage.note_creation(topic.into(), topic == "restored");
        }
        usage.note_offsets("restored".into());
        for topics in [&["orders", "regrouped", "shared"][..], &["logged"][..]] {
            usage.note_subscription(topics.iter().map(|topic| String::from(*topic)).collect());
            for topic in topics {
                usage.note_read(String::from(*topic), Some("billing".into()));
            }
        }
        for topic in ["restored", "regrouped", "published", "logged", "shared"] {
            usage.note_write(topic, &[], true);
        }
        let writes = usage.writes();
        let internal = writes.iter().filter(|write| write.is_internal);
        let found = internal.map(|write| (write.topic.as_str(), write.is_changelog()));
        assert_eq!(Vec::from_iter(found), [("restored", true), ("regrouped", false)]);
    }

    #[test]
    fn a_fetch_belongs_to_a_subscription_a_position_or_no_group() {
        let mut usage = Usage::default();
        usage.note_read("orders".into(), Some("billing".into()));
        // A lag monitor asks for the positions of other groups and topics.
        usage.note_position("orders".into(), "shipping".into());
        usage.note_position("labels".into(), "shipping".into());
        usage.note_position("refunds".into(), "manual".into());
        for topic in ["orders", "refunds", "prices"] {
            assert!(usage.note_read(topic.into(), None));
            assert!(!usage.note_read(topic.into(), None));
        }
        let reads = usage.reads();
        let pairs = reads.iter().map(|read| (read.topic.as_str(), read.group.as_deref()));
        let expected = [("orders", Some("billing")), ("refunds", Some("manual")), ("prices", None)];
        assert_eq!(Vec::from_iter(pairs), expected);
        assert!(!usage.relies_on_group(&reads[0]) && usage.relies_on_group(&reads[1]));
    }
}
