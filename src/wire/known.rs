//! What the frames of a unit have told so far: which event lies at which place of a log.
//! Places with events come in from messages; the events that an ACK covers come out.
//! It must never grow without bound: of very many places the oldest are forgotten.

use std::collections::BTreeMap;

/// Places that are remembered, each with the events of one message or batch.
const PLACES_MAX: usize = 1 << 17;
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
    records: BTreeMap<Partition, BTreeMap<i64, String>>,
    /// Names of Kafka topics by their ids.
    topics: BTreeMap<[u8; 16], String>,
    /// The position that a group has committed last, as far as the broker has answered.
    committed: BTreeMap<(String, Partition), i64>,
    transactions: BTreeMap<String, Vec<Commit>>,
}

impl Known {
    pub(super) fn note_entry(&mut self, entry: Entry, events: Vec<String>) {
        self.entries.insert(entry, events);
        if self.entries.len() > PLACES_MAX {
            self.entries.pop_first();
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
                self.records.pop_first();
            }
            self.records.insert(partition.clone(), BTreeMap::new());
        }
        let Some(records) = self.records.get_mut(partition) else { return };
        records.insert(offset, event);
        if records.len() > PLACES_MAX {
            records.pop_first();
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
