//! `--event-id`: replaces the id in each sample with the placeholder of the same shape, so that the
//! runner recognises the event in SQL and in rows. The bytes around the id do not change.

use std::collections::BTreeMap;
use std::ops::Range;

use super::{Content, Message};
pub(crate) use crate::suite::definition::id_location::{IdLocation, is_uuid};
use crate::suite::definition::id_location::{id_range, is_integer};
use crate::suite::definition::template::has_event_id;

const UUID_LENGTH: usize = 36;

impl IdLocation {
    /// The location that was probably meant, if this one is written for jq or JSONPath.
    fn corrected(&self) -> Self {
        match self {
            Self::Value { path } => Self::Value { path: from_jq_path(path) },
            Self::Key { path } => Self::Key { path: path.as_deref().map(from_jq_path) },
            Self::Header { .. } => self.clone(),
        }
    }

    /// The value, key or header that has the id.
    fn text<'a>(&self, message: &'a mut Message) -> Option<&'a mut String> {
        match self {
            Self::Value { .. } => message.value.text_mut(),
            Self::Key { .. } => message.key.text_mut(),
            Self::Header { name } => message.header_mut(name),
        }
    }

    /// The id, and its range in that text.
    pub(crate) fn find(&self, message: &mut Message) -> Option<(String, Range<usize>)> {
        let text = self.text(message)?.as_str();
        let range = match self {
            Self::Value { path } | Self::Key { path: Some(path) } => id_range(text, path)?,
            Self::Key { path: None } | Self::Header { .. } => 0..text.len(),
        };
        (!range.is_empty()).then(|| (text[range.clone()].to_owned(), range))
    }
}

/// Turns `.items[0].id` or `$.items[0].id` into `items.1.id`.
fn from_jq_path(path: &str) -> String {
    let path = path.strip_prefix("$.").unwrap_or(path);
    let mut names = Vec::new();
    for part in path.split(['.', '[']).filter(|part| !part.is_empty()) {
        let name = part.trim_matches([']', '"', '\'']);
        match name.parse::<u32>() {
            Ok(index) if part.ends_with(']') || index == 0 => {
                names.push(index.saturating_add(1).to_string());
            }
            _ => names.push(name.to_owned()),
        }
    }
    names.join(".")
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("message {number} has no string or integer at --event-id {}", with_advice(.locations))]
pub(crate) struct MissingId {
    number: usize,
    locations: Vec<IdLocation>,
}

fn with_advice(locations: &[IdLocation]) -> String {
    let given: Vec<String> = locations.iter().map(IdLocation::to_argument).collect();
    let corrected: Vec<String> =
        locations.iter().map(|location| location.corrected().to_argument()).collect();
    let advice = if corrected == given {
        String::from(
            "name a JSON field of the value such as `order.id`, `header:NAME` or `key`, or several \
             with commas if the messages differ",
        )
    } else {
        format!("write `{}` (dots separate names, and items count from 1)", corrected.join(","))
    };
    format!("`{}`: {advice}", given.join(","))
}

/// A UUID keeps a prefix such as `urn:uuid:`.
fn template_for(id: &str) -> String {
    let (prefix, suffix) =
        id.split_at_checked(id.len().saturating_sub(UUID_LENGTH)).unwrap_or(("", id));
    let is_plain_prefix = prefix.chars().all(|c| c.is_ascii_alphanumeric() || "-_:./".contains(c));
    if is_integer(id) {
        String::from("{integer}")
    } else if is_plain_prefix && is_uuid(suffix) {
        format!("{prefix}{{uuid}}")
    } else {
        String::from("{event}")
    }
}

/// What [`replace_ids`] found besides one new id in each message.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct IdSummary {
    /// Messages that were left out, because they repeat the previous message with their id.
    pub copies: usize,
    /// Messages that have the id of an earlier message, but other content.
    pub shared: usize,
    /// Whether a key equals an id that was replaced, and was not replaced itself.
    pub has_stale_keys: bool,
}

/// The messages that have one id.
struct IdGroup {
    first_number: u32,
    latest_key_and_value: (Content, Content),
}

/// A message's id is at the first of the `locations` that it has. The other locations are replaced
/// if they have the same id. Only a tombstone may have none.
pub(crate) fn replace_ids(
    messages: &mut Vec<Message>,
    locations: &[IdLocation],
) -> Result<IdSummary, MissingId> {
    let mut summary = IdSummary::default();
    let mut groups: BTreeMap<String, IdGroup> = BTreeMap::new();
    for (index, mut message) in std::mem::take(messages).into_iter().enumerate() {
        let id = locations.iter().find_map(|location| Some(location.find(&mut message)?.0));
        if id.is_none() && message.value != Content::Null {
            return Err(MissingId { number: index + 1, locations: locations.to_vec() });
        }
        if let Some(id) = id.filter(|id| !has_event_id(id)) {
            let key_and_value = (message.key.clone(), message.value.clone());
            let earlier = groups.get(&id);
            if earlier.is_some_and(|group| group.latest_key_and_value == key_and_value) {
                summary.copies += 1;
                continue;
            }
            message.id_of = earlier.map(|group| group.first_number);
            summary.shared += usize::from(earlier.is_some());
            replace_id(&mut message, locations, &id);
            let first_number = message.id_of.unwrap_or(messages.len() as u32 + 1);
            groups.insert(id, IdGroup { first_number, latest_key_and_value: key_and_value });
        }
        messages.push(message);
    }
    let is_stale = |key: &Content| matches!(key, Content::Text(key) if groups.contains_key(key));
    summary.has_stale_keys = messages.iter().any(|message| is_stale(&message.key));
    Ok(summary)
}

fn replace_id(message: &mut Message, locations: &[IdLocation], id: &str) {
    // A value with `{integer}` is no longer JSON, so all ranges are found before any is replaced.
    let mut matches: Vec<(&IdLocation, Range<usize>)> = Vec::new();
    for location in locations {
        if let Some((found, range)) = location.find(message)
            && found == id
        {
            matches.push((location, range));
        }
    }
    matches.sort_by_key(|(_, range)| range.start);
    for (location, range) in matches.into_iter().rev() {
        // The same location may be listed twice.
        if let Some(text) = location.text(message)
            && text.get(range.clone()) == Some(id)
        {
            text.replace_range(range, &template_for(id));
        }
    }
}
