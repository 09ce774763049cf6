//! Keeps the messages that were read from a partition. Output topics are polled, and each entry
//! costs an admin request, although it never changes.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::evidence::cursor::EntryId;
use crate::servers::brokers::StoredMessage;

/// The messages of each entry, in log order.
type Entries = Vec<Vec<StoredMessage>>;

struct CachedLog {
    ids: Vec<EntryId>,
    entries: Entries,
}

/// By the name of the partition.
#[derive(Default)]
pub(super) struct MessageCache(Mutex<BTreeMap<String, CachedLog>>);

impl MessageCache {
    /// The first entries of a partition that now lists `ids`. Empty if it has lost any.
    pub(super) fn take(&self, partition: &str, ids: &[EntryId]) -> Entries {
        let cached = self.0.lock().remove(partition);
        cached.filter(|log| ids.starts_with(&log.ids)).map(|log| log.entries).unwrap_or_default()
    }

    /// An entry without a message belongs to a chunked message or a transaction. Its meaning
    /// depends on other entries, so such a log is always read whole.
    pub(super) fn insert(&self, partition: String, ids: Vec<EntryId>, entries: Entries) {
        if entries.len() == ids.len() && !entries.iter().any(Vec::is_empty) {
            self.0.lock().insert(partition, CachedLog { ids, entries });
        }
    }

    pub(super) fn forget_namespace(&self, namespace: &str) {
        let prefix = format!("{namespace}/");
        self.0.lock().retain(|partition, _| !partition.starts_with(&prefix));
    }

    pub(super) fn clear(&self) {
        self.0.lock().clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOPIC: &str = "public/u-1/replies";
    const IDS: [EntryId; 2] = [(4, 0), (4, 1)];

    fn cache_with(batch_sizes: &[usize]) -> MessageCache {
        let headers = BTreeMap::new();
        let message =
            StoredMessage { event: None, key: None, headers, value: None, partition: None };
        let entries = batch_sizes.iter().map(|size| vec![message.clone(); *size]).collect();
        let cache = MessageCache::default();
        cache.insert(TOPIC.to_owned(), IDS.to_vec(), entries);
        cache
    }

    #[test]
    fn entries_are_reused_only_while_the_log_starts_with_them() {
        let count_reused = |ids: &[EntryId]| cache_with(&[1, 3]).take(TOPIC, ids).len();
        assert_eq!(count_reused(&IDS), 2);
        assert_eq!(count_reused(&[(4, 0), (4, 1), (5, 0)]), 2);
        assert_eq!(count_reused(&[(4, 0), (5, 0)]), 0, "truncated");
        assert_eq!(count_reused(&[(5, 0), (5, 1)]), 0, "trimmed or created again");
    }

    #[test]
    fn a_log_with_an_empty_or_a_skipped_entry_is_not_kept() {
        assert!(cache_with(&[1, 0]).take(TOPIC, &IDS).is_empty());
        assert!(cache_with(&[1]).take(TOPIC, &IDS).is_empty());
    }

    #[test]
    fn only_the_removed_namespace_is_forgotten() {
        for (namespace, kept_entries) in [("public/u-1", 0), ("public/u", 2)] {
            let cache = cache_with(&[1, 1]);
            cache.forget_namespace(namespace);
            assert_eq!(cache.take(TOPIC, &IDS).len(), kept_entries);
        }
    }
}
