//! Collects the topics and groups that one worker uses. Topics have the names of `spelling::plain`.

use std::collections::BTreeSet;

use super::spelling::is_stream_state;
use crate::evidence::event::names::ReadTopic;

/// Generated names and long workloads could otherwise grow it without limit.
pub(super) const MAX_TOPICS: usize = 500;
const MAX_EVENTS: usize = 10_000;

#[derive(Debug, Default)]
pub(in crate::run) struct Usage {
    /// As requested. Use `reads`.
    requested_reads: Vec<ReadTopic>,
    positions: Vec<ReadTopic>,
    writes: Vec<Write>,
    pub share_groups: BTreeSet<String>,
    /// Whether it has listed all topics, or sent a pattern.
    pub has_listed_topics: bool,
    pub has_looked_up_group: bool,
}

#[derive(Debug, Clone, Default)]
pub(in crate::run) struct Write {
    pub topic: String,
    /// The ids in its messages, which can be the service's own.
    pub events: BTreeSet<String>,
    pub before_delivery: bool,
    pub after_delivery: bool,
}

impl Write {
    fn has_room(&self) -> bool {
        self.events.len() < MAX_EVENTS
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
    pub(in crate::run) fn reads(&self) -> Vec<ReadTopic> {
        let subscriptions = self.requested_reads.iter().filter(|read| read.group.is_some());
        let mut reads = Vec::new();
        for read in self.requested_reads.iter().filter(|read| !self.is_state(&read.topic)) {
            let mut owners = subscriptions.clone().chain(&self.positions);
            let owner = owners.find(|owner| read.group.is_none() && owner.topic == read.topic);
            add_new(&mut reads, owner.unwrap_or(read).clone());
        }
        reads
    }

    pub(super) fn writes(&self) -> Vec<Write> {
        self.writes.iter().filter(|write| !self.is_state(&write.topic)).cloned().collect()
    }

    fn is_state(&self, topic: &str) -> bool {
        let mut groups = self.requested_reads.iter().flat_map(|read| &read.group);
        groups.any(|group| is_stream_state(topic, group))
    }

    /// False for a service that stores its own offsets, whose group can have any name.
    pub(in crate::run) fn relies_on_group(&self, read: &ReadTopic) -> bool {
        let is_shared = read.group.as_ref().is_some_and(|group| self.share_groups.contains(group));
        is_shared || self.positions.contains(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
