//! Determines which messages log compaction may have removed from the source topic, so that checks
//! do not report them as lost.

use std::collections::BTreeMap;

use crate::checks::queries::{committed_entries, without_batch_index};
use crate::evidence::History;
use crate::evidence::event::{Event, ReadKind};
use crate::names::{LogCoordinates, Position, Properties, TopicRole};

/// The newest message of each key in a compacted topic. Compaction works per partition, so a key
/// has one for each partition that it appears in.
pub(crate) struct Compaction<'a> {
    keys_by_event: BTreeMap<&'a str, &'a str>,
    newest_positions: BTreeMap<(&'a str, Option<i32>), Position>,
}

impl<'a> Compaction<'a> {
    /// `None` unless the broker reported that the source topic is compacted.
    pub(crate) fn from_history(history: &'a History) -> Option<Self> {
        let policy_key = crate::evidence::setting_key("cleanup.policy", TopicRole::Source);
        let compacts = |settings: &Properties| {
            settings.get(&policy_key).is_some_and(|policy| policy.contains("compact"))
        };
        let is_compacted = history
            .events()
            .any(|event| matches!(event, Event::Settings { values } if compacts(values)));
        if !is_compacted {
            return None;
        }
        let mut newest_positions = BTreeMap::new();
        let log = committed_entries(history, TopicRole::Source);
        for entry in log.filter(|entry| entry.why == ReadKind::Final) {
            let Some(key) = entry.key.as_deref() else { continue };
            let position = without_batch_index(&entry.position);
            let slot = newest_positions.entry((key, partition(&position)));
            let newest = slot.or_insert_with(|| position.clone());
            if *newest < position {
                *newest = position;
            }
        }
        let keys =
            history.planned_events().map(|planned| (planned.event.as_str(), planned.key.as_str()));
        Some(Self { keys_by_event: keys.collect(), newest_positions })
    }

    /// Whether the partition has a newer message with this event's key.
    pub(crate) fn may_have_removed(&self, event: &str, position: &Position) -> bool {
        let Some(&key) = self.keys_by_event.get(event) else { return false };
        let newest = self.newest_positions.get(&(key, partition(position)));
        newest.is_some_and(|newest| position < newest)
    }
}

pub(crate) fn partition(position: &Position) -> Option<i32> {
    match position.place {
        LogCoordinates::Offset { partition, .. } => Some(partition),
        LogCoordinates::Entry { .. } => None,
    }
}
