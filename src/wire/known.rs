//! What the frames of a unit have told so far: which event lies at which place of a log.
//! Places with events come in from messages; the events that an ACK covers come out.
//! It must never grow without bound: of very many places the oldest are forgotten.

use std::collections::{BTreeMap, VecDeque};

/// Events that are remembered: more than clients prefetch by default.
const EVENTS_MAX: usize = 1 << 18;
/// Kafka records that are forgotten at once.
const EVICTED: usize = 1 << 10;
/// Topics and groups that are remembered.
const NAMES_MAX: usize = 1 << 12;

/// An entry of a Pulsar ledger.
pub(super) type Entry = (u64, u64);

/// A partition of a Kafka topic, which goes by its name.
pub(super) type Partition = (String, i32);

/// A position that a group commits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Commit {
    pub group: String,
    pub partition: Partition,
    pub position: i64,
}

/// Shared by all connections of a unit to a server: a Kafka client fetches on one and commits on
/// another.
#[derive(Debug, Default)]
pub struct Known {
    entries: BTreeMap<Entry, Vec<String>>,
    /// The keys of `entries`, oldest first. Ledger ids do not order the entries of two partitions.
    arrivals: VecDeque<Entry>,
    /// The number of events in `entries` and `records`.
    events: usize,
    records: BTreeMap<Partition, BTreeMap<i64, String>>,
    /// Names of Kafka topics by their ids.
    topics: BTreeMap<[u8; 16], String>,
    /// The position that a group has committed last, as far as the broker has answered.
    committed: BTreeMap<(String, Partition), i64>,
    transactions: BTreeMap<String, Vec<Commit>>,
}

impl Known {
    pub(super) fn note_entry(&mut self, entry: Entry, events: Vec<String>) {
        self.events += events.len().max(1);
        match self.entries.insert(entry, events) {
            Some(earlier) => self.events -= earlier.len().max(1),
            None => self.arrivals.push_back(entry),
        }
        while self.events > EVENTS_MAX
            && let Some(oldest) = self.arrivals.pop_front()
        {
            self.events -= self.entries.remove(&oldest).map_or(0, |events| events.len().max(1));
        }
    }

    /// Events of an entry in the order of its batch.
    pub(super) fn entry(&self, entry: Entry) -> &[String] {
        self.entries.get(&entry).map_or(&[], Vec::as_slice)
    }

    pub(super) fn note_topic(&mut self, id: [u8; 16], name: &str) {
        self.topics.insert(id, name.to_owned());
        if self.topics.len() > NAMES_MAX {
            self.topics.pop_first();
        }
    }

    /// The name of a topic; one that was never named goes by its id.
    pub(super) fn topic(&self, id: [u8; 16]) -> String {
        let unnamed = || format!("{:032x}", u128::from_be_bytes(id));
        self.topics.get(&id).cloned().unwrap_or_else(unnamed)
    }

    pub(super) fn note_record(&mut self, partition: &Partition, offset: i64, event: String) {
        if !self.records.contains_key(partition) {
            if self.records.len() >= NAMES_MAX {
                self.events -= self.records.pop_first().map_or(0, |(_, records)| records.len());
            }
            self.records.insert(partition.clone(), BTreeMap::new());
        }
        let Some(records) = self.records.get_mut(partition) else { return };
        self.events += usize::from(records.insert(offset, event).is_none());
        if self.events > EVENTS_MAX
            && let Some(longest) = self.records.values_mut().max_by_key(|own| own.len())
        {
            self.events -= std::iter::from_fn(|| longest.pop_first()).take(EVICTED).count();
        }
    }

    /// Events below a position that the group has not had answered yet.
    pub(super) fn below(&self, group: &str, partition: &Partition, position: i64) -> Vec<String> {
        let from = self.committed.get(&(group.to_owned(), partition.clone())).copied();
        let from = from.unwrap_or(0).min(position);
        let Some(records) = self.records.get(partition) else { return Vec::new() };
        records.range(from..position).map(|(_, event)| event.clone()).collect()
    }

    /// The records from one offset to another, both included.
    pub(super) fn between(
        &self,
        partition: &Partition,
        first: i64,
        last: i64,
    ) -> impl Iterator<Item = (&i64, &String)> {
        let records = self.records.get(partition).filter(|_| first <= last);
        records.into_iter().flat_map(move |records| records.range(first..=last))
    }

    /// The offsets that a transaction will commit when it ends.
    pub(super) fn transaction(&mut self, id: &str) -> &mut Vec<Commit> {
        if self.transactions.len() > NAMES_MAX {
            self.transactions.pop_first();
        }
        self.transactions.entry(id.to_owned()).or_default()
    }

    pub(super) fn note_committed(&mut self, group: String, partition: Partition, position: i64) {
        self.committed.insert((group, partition), position);
        if self.committed.len() > NAMES_MAX {
            self.committed.pop_first();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_entries_of_each_ledger_are_kept() {
        let mut known = Known::default();
        for n in 0..600 {
            known.note_entry((n % 2, n), vec![String::new(); 1000]);
        }
        let kept = [(0, 0), (1, 1), (0, 598), (1, 599)].map(|entry| known.entry(entry).len());
        assert_eq!(kept, [0, 0, 1000, 1000]);
    }

    #[test]
    fn partitions_share_one_limit() {
        let mut known = Known::default();
        for n in 0..300_000_i32 {
            known.note_record(&(String::new(), n % 4), n.into(), String::new());
        }
        assert!(known.records.values().map(BTreeMap::len).sum::<usize>() <= EVENTS_MAX);
        assert_eq!(known.between(&(String::new(), 0), 100_000, 300_000).count(), 50_000);
    }
}
