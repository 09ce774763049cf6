//! What the newest message of a key has made way for, on a topic that keeps no more than that.
//! The topic's settings and its final log come in; messages that may be gone come out.
//! It must never excuse a gap in a topic that has to keep every message.

use std::collections::BTreeMap;

use super::observed::{entries, message};
use crate::evidence::History;
use crate::evidence::event::{Event, ReadWhy};
use crate::names::{Place, Position, Properties, TopicRole};

/// Of each key the last place in each partition of a compacted topic, which is the one that has to
/// stay: what another partition has makes no way.
pub(super) struct Newest<'a> {
    keys: BTreeMap<&'a str, &'a str>,
    last: BTreeMap<(&'a str, Option<i32>), Position>,
}

impl<'a> Newest<'a> {
    /// `None` where the broker has to keep every message: that it need not is a setting of the
    /// topic, as the broker has said it.
    pub(super) fn of_keys(history: &'a History) -> Option<Self> {
        let key = crate::evidence::setting_key("cleanup.policy", TopicRole::Source);
        let compacts =
            |values: &Properties| values.get(&key).is_some_and(|v| v.contains("compact"));
        let told = |event: &Event| matches!(event, Event::Settings { values } if compacts(values));
        if !history.events().any(told) {
            return None;
        }
        let mut last = BTreeMap::new();
        let read = entries(history, TopicRole::Source);
        for entry in read.filter(|entry| entry.why == ReadWhy::Final) {
            let Some(key) = entry.key.as_deref() else { continue };
            let position = message(&entry.position);
            let place = last.entry((key, partition(&position))).or_insert_with(|| position.clone());
            if *place < position {
                *place = position;
            }
        }
        let keys = history.planned().map(|planned| (planned.event.as_str(), planned.key.as_str()));
        Some(Self { keys: keys.collect(), last })
    }

    /// Whether the event at this place has made way for another one of its key.
    pub(super) fn is_behind(&self, event: &str, position: &Position) -> bool {
        let last = self.keys.get(event).and_then(|key| self.last.get(&(*key, partition(position))));
        last.is_some_and(|last| position < last)
    }
}

fn partition(position: &Position) -> Option<i32> {
    match position.place {
        Place::Offset { partition, .. } => Some(partition),
        Place::Entry { .. } => None,
    }
}
