//! `--entity-id`: finds the places at which each sample names an entity, such as its order.

use std::collections::BTreeSet;

use super::error::MessageError;
use super::export::{Content, Message};
use crate::run::unit::feed::inputs::with_typical_values;
use crate::suite::definition::id_location::IdLocation;

/// A sample may lack a place, because the types of event differ. A key that equals one of the ids
/// is renewed with it, so that the events of an entity stay in one partition.
pub(super) fn mark(messages: &mut [Message], places: &[IdLocation]) -> Result<(), MessageError> {
    let mut ids = BTreeSet::new();
    for place in places {
        let mut is_found = false;
        for message in messages.iter_mut() {
            if let Some(id) = literal_id(message, place) {
                ids.insert(id);
                add(message, place);
                is_found = true;
            }
        }
        if !is_found {
            return Err(MessageError::MissingEntityId(place.to_argument()));
        }
    }
    for message in messages {
        if matches!(&message.key, Content::Text(key) if ids.contains(key)) {
            add(message, &IdLocation::Key { path: None });
        }
    }
    Ok(())
}

fn add(message: &mut Message, place: &IdLocation) {
    if !message.entity_ids.contains(&place.to_argument()) {
        message.entity_ids.push(place.to_argument());
    }
}

/// An id that comes from a placeholder is left to that placeholder.
fn literal_id(message: &mut Message, place: &IdLocation) -> Option<String> {
    // A value with a bare `{integer}` is JSON only once it is filled.
    let mut filled = message.clone();
    filled.texts_mut().for_each(|text| *text = with_typical_values(text));
    let (id, _) = place.find(&mut filled)?;
    message.texts_mut().any(|text| text.contains(&id)).then_some(id)
}
