//! The runner's copy of a server's keys: their initial content, and what has changed since.

use std::collections::{BTreeMap, BTreeSet};

use super::entry::Entry;
use crate::servers::stores::redis::keys::Key;

#[derive(Default)]
pub(super) struct Keyspace {
    pub groups: BTreeMap<String, Group>,
    /// The keys that have changed since they were last read.
    pub stale: BTreeSet<Key>,
}

/// The keys with one pattern.
#[derive(Default)]
pub(super) struct Group {
    pub initial: BTreeMap<Key, Entry>,
    pub changed: BTreeMap<Key, ChangedKey>,
}

#[derive(Default)]
pub(super) struct ChangedKey {
    /// `None` if it no longer exists.
    pub entry: Option<Entry>,
    /// Includes the increments and deletions.
    pub writes: u64,
    pub increments: u64,
    pub deletions: u64,
    had_expiry: bool,
}

impl ChangedKey {
    pub(crate) fn is_short_lived(&self) -> bool {
        self.entry.as_ref().map_or(self.had_expiry, Entry::is_short_lived)
    }
}

impl Keyspace {
    fn group(&mut self, key: &Key) -> &mut Group {
        self.groups.entry(key.table()).or_default()
    }

    pub(crate) fn add_initial(&mut self, key: Key, entry: Entry) {
        self.group(&key).initial.insert(key, entry);
    }

    pub(crate) fn note_notification(&mut self, key: Key, change: &str) {
        if matches!(change, "new" | "keymiss") || change.starts_with("xgroup-") {
            return;
        }
        let changed = self.group(&key).changed.entry(key.clone()).or_default();
        if change.contains("expire") || change == "evicted" {
            changed.had_expiry = true;
        } else {
            changed.writes += 1;
            changed.increments += u64::from(change.contains("incr") || change.contains("decr"));
            changed.deletions += u64::from(matches!(change, "del" | "hdel" | "srem"));
        }
        self.stale.insert(key);
    }

    /// Stores what has been read. A change without a notification counts as one write.
    pub(crate) fn update(&mut self, key: Key, entry: Option<Entry>) {
        let is_notified = self.stale.remove(&key);
        let group = self.group(&key);
        let previous = match group.changed.get(&key) {
            Some(changed) => changed.entry.as_ref(),
            None => group.initial.get(&key),
        };
        let is_same = previous.map(|old| &old.items) == entry.as_ref().map(|new| &new.items);
        let had_expiry = previous.is_some_and(|old| old.time_to_live.is_some());
        if is_same && !group.changed.contains_key(&key) {
            return;
        }
        let changed = group.changed.entry(key).or_default();
        changed.writes += u64::from(!is_same && !is_notified);
        changed.had_expiry |= had_expiry;
        changed.entry = entry;
    }

    pub(crate) fn existing_keys(&self) -> impl Iterator<Item = &Key> {
        self.groups.values().flat_map(|group| {
            let unchanged = group.initial.keys().filter(|key| !group.changed.contains_key(*key));
            let changed = group.changed.iter().filter(|(_, changed)| changed.entry.is_some());
            unchanged.chain(changed.map(|(key, _)| key))
        })
    }
}
