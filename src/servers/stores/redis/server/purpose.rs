//! Tells caches, locks and rate limits from effects, by how their keys are used. Names play no
//! part, and keys that fit no rule are effects.

use serde_json::Value;

use super::entry::{DataType, Entry};
use super::keyspace::ChangedKey;
use crate::checks::completion::limits::RATE_WINDOW;
use crate::evidence::event::table::Purpose;
use crate::servers::stores::redis::keys::Key;
use crate::servers::stores::redis::usage::TableUsage;
use crate::wire::find_events;

/// The notifications show the writes of scripts, and `traffic` stands in if there are none.
pub(super) fn of_changed(keys: &[(&Key, &ChangedKey)], traffic: TableUsage) -> Option<Purpose> {
    let changes = || keys.iter().map(|(_, changed)| *changed);
    let entries = || changes().filter_map(|changed| changed.entry.as_ref());
    if changes().all(ChangedKey::is_short_lived) {
        return Some(Purpose::ShortLived);
    }
    let expires = entries().next().is_some() && entries().all(|one| one.time_to_live.is_some());
    let stores: u64 = changes().map(|changed| changed.writes - changed.deletions).sum();
    let is_only_filled = traffic.fills >= stores.max(1) && !traffic.has_other_stores;
    let is_per_event = entries().next().is_some() && keys.iter().all(names_events);
    let increments = traffic.increments.max(changes().map(|changed| changed.increments).sum());
    if increments > 0 || traffic.is_sliding {
        let has_sum = increments > 0 && entries().any(|entry| is_sum(entry, increments));
        let is_window = entries().all(|entry| entry.expires_within(RATE_WINDOW));
        return (expires && is_window && !has_sum).then_some(Purpose::RateLimit);
    }
    if is_per_event && has_one_value(entries()) {
        return Some(if expires || is_only_filled { Purpose::Cache } else { Purpose::Marker });
    }
    // A lasting record of each event is an effect, even if the service first checks for it.
    if is_only_filled && !is_per_event {
        return Some(Purpose::Cache);
    }
    (expires && entries().all(is_replaceable)).then_some(Purpose::ExpiringCopy)
}

/// A service that wrote these keys at its start writes them again after a restart.
pub(super) fn of_unchanged<'a>(
    mut entries: impl Iterator<Item = &'a Entry> + Clone,
) -> Option<Purpose> {
    if entries.clone().all(Entry::is_short_lived) {
        return Some(Purpose::ShortLived);
    }
    entries.all(|entry| entry.time_to_live.is_some()).then_some(Purpose::ExpiringCopy)
}

/// The other types accumulate their content.
fn is_replaceable(entry: &Entry) -> bool {
    matches!(entry.data_type, DataType::String | DataType::Hash | DataType::Json)
}

fn names_events((key, changed): &(&Key, &ChangedKey)) -> bool {
    let has_event = |text: &[u8]| find_events(text).next().is_some();
    let mut items = changed.entry.iter().flat_map(|entry| &entry.items);
    has_event(&key.name)
        || items.all(|item| item.member.as_ref().is_some_and(|name| has_event(name.as_bytes())))
}

fn has_one_value<'a>(entries: impl Iterator<Item = &'a Entry>) -> bool {
    let mut values = entries.flat_map(|entry| &entry.items).map(|item| &item.value);
    values.next().is_some_and(|first| values.all(|value| value == first))
}

/// Whether a number is too large to be a count of its increments.
fn is_sum(entry: &Entry, increments: u64) -> bool {
    let exceeds_count = |value: &Value| {
        let number = value.as_str().and_then(|text| text.parse::<f64>().ok());
        number.is_some_and(|number| number.abs() > increments as f64)
    };
    entry.items.iter().any(|item| match &item.value {
        Value::Object(fields) => fields.values().any(exceeds_count),
        value => exceeds_count(value),
    })
}
