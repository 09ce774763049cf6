//! Renews the ids of orders, accounts and other entities in each round of the samples. Otherwise
//! the second round would only find the orders that the first has closed.

use crate::names::Properties;
use crate::suite::definition::id_location::{IdLocation, id_range, is_uuid};
use crate::suite::definition::program::SampleMessage;

/// A prime, so that ids such as 100001 and 200001 do not meet in a later round.
const STEP: u128 = 100_003;
/// More digits could overflow.
const MAX_DIGITS: usize = 30;
/// An annotated value has the message in this field.
const ANNOTATED_VALUE: &str = "$value";

pub(super) struct Renewal {
    places: Vec<IdLocation>,
    /// Counted from 0, which keeps the ids as they are written.
    round: u32,
}

impl Renewal {
    pub(super) fn of(sample: Option<&SampleMessage>, round: u32) -> Self {
        let written = sample.filter(|_| round > 0).into_iter().flat_map(|one| &one.entity_ids);
        Self { places: written.filter_map(|place| place.parse().ok()).collect(), round }
    }

    pub(super) fn value(&self, mut json: String) -> String {
        for place in &self.places {
            if let IdLocation::Value { path } = place {
                self.renew_field(&mut json, path);
                self.renew_field(&mut json, &format!("{ANNOTATED_VALUE}.{path}"));
            }
        }
        json
    }

    pub(super) fn key(&self, mut key: String) -> String {
        for place in &self.places {
            match place {
                IdLocation::Key { path: Some(path) } => self.renew_field(&mut key, path),
                IdLocation::Key { path: None } => key = renewed(&key, self.round),
                IdLocation::Value { .. } | IdLocation::Header { .. } => {}
            }
        }
        key
    }

    pub(super) fn headers(&self, mut headers: Properties) -> Properties {
        for place in &self.places {
            if let IdLocation::Header { name } = place
                && let Some(id) = headers.get(name)
            {
                headers.insert(name.clone(), renewed(id, self.round));
            }
        }
        headers
    }

    fn renew_field(&self, json: &mut String, path: &str) {
        if let Some(range) = id_range(json, path) {
            let id = renewed(&json[range.clone()], self.round);
            json.replace_range(range, &id);
        }
    }
}

/// An id of the same type. A UUID changes in its first digits, and any other in its last number.
fn renewed(id: &str, round: u32) -> String {
    let offset = STEP * u128::from(round);
    let uuid_start = id.len().saturating_sub(36);
    if let Some((prefix, uuid)) = id.split_at_checked(uuid_start).filter(|(_, end)| is_uuid(end)) {
        let (first, rest) = uuid.split_at(8);
        let number = (u128::from_str_radix(first, 16).unwrap_or_default() + offset) % (1 << 32);
        return format!("{prefix}{number:08x}{rest}");
    }
    let digit_count = id.bytes().rev().take_while(u8::is_ascii_digit).take(MAX_DIGITS).count();
    let (prefix, digits) = id.split_at(id.len() - digit_count);
    let number = digits.parse::<u128>().unwrap_or_default() + offset;
    format!("{prefix}{number:0digit_count$}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn renewal(places: &str, round: u32) -> Renewal {
        let entity_ids = places.split(' ').map(String::from).collect();
        Renewal::of(Some(&SampleMessage { entity_ids, ..SampleMessage::default() }), round)
    }

    #[test]
    fn an_id_keeps_its_type() {
        for (id, expected) in [
            ("7", "200013"),
            ("-7", "-200013"),
            ("ORD-00000001", "ORD-00200007"),
            ("zoë", "zoë200006"),
            (
                "urn:ffffffff-0000-4000-8000-000000000001",
                "urn:00030d45-0000-4000-8000-000000000001",
            ),
        ] {
            assert_eq!(renewed(id, 2), expected);
        }
    }

    #[test]
    fn only_the_named_places_change_and_equal_ids_stay_equal() {
        let order = r#"{"order": {"id": 1}, "quantity": 1}"#;
        let second_round = renewal("order.id key", 1);
        assert_eq!(second_round.value(order.into()), order.replacen('1', "100004", 1));
        assert_eq!(second_round.key("1".into()), "100004");
        assert_eq!(renewal("order.id key", 0).value(order.into()), order);
        let annotated = r#"{"$decimals":"bytes","$value":{"order":{"id":1}}}"#;
        assert_eq!(second_round.value(annotated.into()), annotated.replace('1', "100004"));
    }
}
