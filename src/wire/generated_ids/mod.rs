//! Follows the events whose ids an API generates. Requests are sent one at a time, so an id belongs
//! to the request in whose response, database write or message it first appears.
//!
//! This aims faults and labels rows. It changes no value that is compared.

mod fields;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;

pub(crate) use self::fields::json_fields;
use self::fields::{Fields, id_field, unique_ids};
use crate::names::event_id::{event_id, ordinal_of};
use crate::names::id_scope::message_event_id;

/// Bounds each of the maps.
const MAX_IDS: usize = 1 << 16;

#[derive(Debug, Default)]
pub(crate) struct GeneratedIds(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// What the API creates, such as `order`.
    resource: String,
    in_flight: Option<u32>,
    /// Ids that are recognised in any bytes. `None` for one that several requests have.
    unique: BTreeMap<String, Option<u32>>,
    /// Likewise for those of recognised messages, such as the id of an envelope. They recognise no
    /// further message, because an id that all messages have looks unique in the first.
    published: BTreeMap<String, Option<u32>>,
    /// Ids such as serial numbers, which are recognised only by the name of their field.
    named: BTreeMap<String, Option<u32>>,
    /// Such ids from the messages that were recognised only by their order.
    guessed: BTreeMap<String, Option<u32>>,
    /// The unique ids that a response has confirmed.
    returned: BTreeSet<String>,
    /// The requests that have not failed, and whose message has not been recognised.
    unpublished: BTreeSet<u32>,
    failed_unpublished: BTreeSet<u32>,
    /// The field names of the first message, which a request has caused directly.
    first_shape: Option<Vec<String>>,
    /// The messages that were recognised only by their order.
    messages: BTreeMap<Vec<u8>, u32>,
}

/// The event of a message, by the runner's id or else by a generated one.
pub(super) fn identify_message(
    generated: Option<&GeneratedIds>,
    header: Option<&String>,
    key: &[u8],
    value: &[u8],
) -> Option<String> {
    let named = message_event_id(header, key, value);
    let Some(generated) = generated else { return named };
    let ordinal = named.as_deref().and_then(ordinal_of);
    generated.0.lock().event_of_message(ordinal, key, value).map(event_id).or(named)
}

fn claim(owners: &mut BTreeMap<String, Option<u32>>, id: String, ordinal: u32) {
    if owners.len() < MAX_IDS {
        owners.entry(id).or_insert(Some(ordinal)).take_if(|owner| *owner != ordinal);
    }
}

impl GeneratedIds {
    /// Marks the ids in these bytes as no event's, because a request or the set-up supplies them.
    pub(crate) fn exclude(&self, bytes: &[u8]) {
        self.0.lock().unique.extend(unique_ids(bytes).into_iter().map(|id| (id, None)));
    }

    /// `path` still has its placeholders.
    pub(crate) fn begin_request(&self, ordinal: u32, path: &str) {
        let mut state = self.0.lock();
        state.resource = fields::resource_of(path);
        state.in_flight = Some(ordinal);
        state.unpublished.insert(ordinal);
    }

    /// Ends a request with a 2xx response.
    pub(crate) fn note_response(&self, location: &str, body: &[u8]) {
        let state = &mut *self.0.lock();
        let Some(ordinal) = state.in_flight.take() else { return };
        for id in [location.as_bytes(), body].into_iter().flat_map(unique_ids) {
            state.returned.insert(id.clone());
            claim(&mut state.unique, id, ordinal);
        }
        let fields = json_fields(body);
        let in_location = location.rsplit('/').find(|segment| !segment.is_empty());
        if let Some(id) = id_field(&fields, &state.resource, true).or(in_location) {
            claim(&mut state.named, id.to_owned(), ordinal);
        }
    }

    /// Ends a request with an error, or without a response.
    pub(crate) fn note_failure(&self) {
        let state = &mut *self.0.lock();
        let ordinal = state.in_flight.take().filter(|ordinal| state.unpublished.remove(ordinal));
        state.failed_unpublished.extend(ordinal);
    }

    pub(crate) fn in_flight(&self) -> Option<u32> {
        self.0.lock().in_flight
    }

    /// Assigns a write of the API, and its ids, to the request in flight. Returns false if it is
    /// background work for an earlier request.
    pub(crate) fn note_write(&self, bytes: &[u8]) -> bool {
        let state = &mut *self.0.lock();
        let Some(ordinal) = state.in_flight else { return false };
        let ids = unique_ids(bytes);
        let is_earlier = |id: &String| {
            state.returned.contains(id) && state.owner(id).is_some_and(|owner| owner != ordinal)
        };
        if ids.iter().any(is_earlier) {
            return false;
        }
        ids.into_iter().for_each(|id| claim(&mut state.unique, id, ordinal));
        true
    }

    /// The events whose unique ids these bytes contain.
    pub(crate) fn events_in(&self, bytes: &[u8]) -> Vec<String> {
        let state = self.0.lock();
        let owner = |id: &String| *state.unique.get(id).or(state.published.get(id))?;
        let owners = BTreeSet::from_iter(unique_ids(bytes).iter().filter_map(owner));
        owners.into_iter().map(event_id).collect()
    }

    /// `table` is `None` for a message.
    pub(crate) fn event_of_row(&self, table: Option<&str>, values: &Fields) -> Option<String> {
        let state = self.0.lock();
        let owners = values.values().flat_map(|value| state.owners_in(value.as_bytes()));
        let is_resource = table.is_none_or(|name| fields::resource_of(name) == state.resource);
        let by_name = || {
            let id = id_field(values, &state.resource, is_resource)?;
            // The message of a failed request is evidence against a service, so no guess names it.
            *state.named.get(id).or(table.and(state.guessed.get(id)))?
        };
        owners.max().or_else(by_name).map(event_id)
    }
}

impl State {
    fn owner(&self, id: &str) -> Option<u32> {
        *self.unique.get(id)?
    }

    fn owners_in(&self, bytes: &[u8]) -> BTreeSet<u32> {
        unique_ids(bytes).iter().filter_map(|id| self.owner(id)).collect()
    }

    fn event_of_message(&mut self, named: Option<u32>, key: &[u8], value: &[u8]) -> Option<u32> {
        let fields = json_fields(value);
        let content = [key, value].join(&b' ');
        let id = id_field(&fields, &self.resource, true);
        // A message can mention an earlier request, but not a later one.
        let known = named
            .or_else(|| self.messages.get(&content).copied())
            .or_else(|| self.owners_in(&content).pop_last())
            .or_else(|| *self.named.get(id?).or(self.guessed.get(id?))?);
        let awaited = self.unpublished.first().or(self.failed_unpublished.last()).copied();
        let ordinal = known.or(awaited)?;
        let shape = Vec::from_iter(fields.keys().cloned());
        let has_first_shape = *self.first_shape.get_or_insert_with(|| shape.clone()) == shape;
        // A message can precede its response, which may also be lost or have no id.
        if known.is_none() {
            if !has_first_shape || self.messages.len() >= MAX_IDS {
                return None;
            }
            id.into_iter().for_each(|id| claim(&mut self.guessed, id.to_owned(), ordinal));
            self.messages.insert(content.clone(), ordinal);
        }
        unique_ids(&content).into_iter().for_each(|id| claim(&mut self.published, id, ordinal));
        self.unpublished.remove(&ordinal);
        self.failed_unpublished.remove(&ordinal);
        Some(ordinal)
    }
}
