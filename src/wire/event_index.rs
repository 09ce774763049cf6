//! Remembers which event was delivered at each Kafka offset or Pulsar entry, so that an ACK, which
//! names only positions, can be mapped to its events. Old positions are evicted to bound memory.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::find_events;
use super::generated_ids::GeneratedIds;

/// More than clients prefetch by default.
const EVENTS_MAX: usize = 1 << 18;
const RECORDS_PER_EVICTION: usize = 1 << 10;
/// Bounds the numbers of topics, partitions, committed offsets and transactions.
const KEYS_MAX: usize = 1 << 12;

/// A Pulsar ledger id and entry id.
pub(super) type EntryId = (u64, u64);

/// A Kafka topic name and partition index.
pub(super) type TopicPartition = (String, i32);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct OffsetCommit {
    pub group: String,
    pub partition: TopicPartition,
    pub position: i64,
}

/// Shared by all of a unit's connections to a server, because a Kafka client fetches on one
/// connection and commits on another.
#[derive(Debug, Default)]
pub struct EventIndex {
    entries: BTreeMap<EntryId, Vec<String>>,
    /// The keys of `entries`, oldest first. Ledger ids do not order the entries of two partitions.
    entry_order: VecDeque<EntryId>,
    /// The number of events in `entries` and `records`.
    event_count: usize,
    records: BTreeMap<TopicPartition, BTreeMap<i64, String>>,
    topic_names: BTreeMap<[u8; 16], String>,
    /// The last offset that the broker accepted, by group and partition.
    committed: BTreeMap<(String, TopicPartition), i64>,
    transactions: BTreeMap<String, Vec<OffsetCommit>>,
    generated_ids: Option<Arc<GeneratedIds>>,
}

impl EventIndex {
    /// Makes the index also recognise messages by the ids that an API has generated.
    pub(crate) fn follow(&mut self, ids: Arc<GeneratedIds>) {
        self.generated_ids = Some(ids);
    }

    pub(super) fn generated_ids(&self) -> Option<&GeneratedIds> {
        self.generated_ids.as_deref()
    }

    /// The events that a request to a store names, by the runner's ids or else by generated ones.
    pub(crate) fn events_in(&self, bytes: &[u8]) -> impl Iterator<Item = String> {
        let mut named = find_events(bytes).peekable();
        let generated = named.peek().is_none().then(|| self.events_by_generated_id(bytes));
        named.chain(generated.into_iter().flatten())
    }

    pub(crate) fn events_by_generated_id(&self, bytes: &[u8]) -> Vec<String> {
        self.generated_ids().map(|ids| ids.events_in(bytes)).unwrap_or_default()
    }

    pub(super) fn insert_entry(&mut self, entry: EntryId, events: Vec<String>) {
        self.event_count += events.len().max(1);
        match self.entries.insert(entry, events) {
            Some(replaced) => self.event_count -= replaced.len().max(1),
            None => self.entry_order.push_back(entry),
        }
        while self.event_count > EVENTS_MAX
            && let Some(oldest) = self.entry_order.pop_front()
        {
            let evicted = self.entries.remove(&oldest);
            self.event_count -= evicted.map_or(0, |events| events.len().max(1));
        }
    }

    /// The events of an entry, in batch order.
    pub(super) fn entry_events(&self, entry: EntryId) -> &[String] {
        self.entries.get(&entry).map_or(&[], Vec::as_slice)
    }

    pub(super) fn insert_topic(&mut self, id: [u8; 16], name: String) {
        self.topic_names.insert(id, name);
        if self.topic_names.len() > KEYS_MAX {
            self.topic_names.pop_first();
        }
    }

    /// Falls back to the topic id, in hexadecimal.
    pub(super) fn topic_name(&self, id: [u8; 16]) -> String {
        let name = self.topic_names.get(&id).cloned();
        name.unwrap_or_else(|| hex::encode(id))
    }

    pub(super) fn insert_record(&mut self, partition: &TopicPartition, offset: i64, event: String) {
        if !self.records.contains_key(partition) {
            if self.records.len() >= KEYS_MAX {
                let evicted = self.records.pop_first();
                self.event_count -= evicted.map_or(0, |(_, records)| records.len());
            }
            self.records.insert(partition.clone(), BTreeMap::new());
        }
        let Some(records) = self.records.get_mut(partition) else { return };
        self.event_count += usize::from(records.insert(offset, event).is_none());
        if self.event_count > EVENTS_MAX
            && let Some(longest) = self.records.values_mut().max_by_key(|records| records.len())
        {
            let evicted = std::iter::from_fn(|| longest.pop_first()).take(RECORDS_PER_EVICTION);
            self.event_count -= evicted.count();
        }
    }

    /// The events from the group's last accepted offset up to this commit's, which is excluded.
    pub(super) fn events_covered_by(&self, commit: &OffsetCommit) -> Vec<String> {
        let committed = self.committed.get(&(commit.group.clone(), commit.partition.clone()));
        let start = committed.copied().unwrap_or(0).min(commit.position);
        let Some(records) = self.records.get(&commit.partition) else { return Vec::new() };
        records.range(start..commit.position).map(|(_, event)| event.clone()).collect()
    }

    /// The offsets and events in `first..=last`.
    pub(super) fn records_between(
        &self,
        partition: &TopicPartition,
        first: i64,
        last: i64,
    ) -> impl Iterator<Item = (&i64, &String)> {
        let records = self.records.get(partition).filter(|_| first <= last);
        records.into_iter().flat_map(move |records| records.range(first..=last))
    }

    /// The offsets that a transaction will commit when it ends.
    pub(super) fn pending_commits(&mut self, transactional_id: &str) -> &mut Vec<OffsetCommit> {
        if self.transactions.len() > KEYS_MAX {
            self.transactions.pop_first();
        }
        self.transactions.entry(transactional_id.to_owned()).or_default()
    }

    pub(super) fn mark_committed(&mut self, commit: OffsetCommit) {
        self.committed.insert((commit.group, commit.partition), commit.position);
        if self.committed.len() > KEYS_MAX {
            self.committed.pop_first();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_entries_of_each_ledger_are_kept() {
        let mut index = EventIndex::default();
        for entry in 0..600 {
            index.insert_entry((entry % 2, entry), vec![String::new(); 1000]);
        }
        let kept = [(0, 0), (1, 1), (0, 598), (1, 599)].map(|id| index.entry_events(id).len());
        assert_eq!(kept, [0, 0, 1000, 1000]);
    }

    #[test]
    fn partitions_share_one_limit() {
        let mut index = EventIndex::default();
        for offset in 0..300_000_i32 {
            index.insert_record(&(String::new(), offset % 4), offset.into(), String::new());
        }
        assert!(index.records.values().map(BTreeMap::len).sum::<usize>() <= EVENTS_MAX);
        assert_eq!(index.records_between(&(String::new(), 0), 100_000, 300_000).count(), 50_000);
    }
}
