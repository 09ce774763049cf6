//! Spoils one field of a JSON value, for a bad message.

use serde_json::Value;

use crate::checks::spec::chaos::schedule::SplitMix64;
use crate::suite::definition::workload::PublishAttribute;

/// Beyond the usual `varchar` columns, and the size of an index entry in PostgreSQL.
const LONG_TEXT_CHARS: usize = 10_000;
/// Beyond a 32-bit column. A 64-bit sum that it joins does not overflow.
const LARGE_NUMBER: u64 = 1_000_000_000_000_000;

/// The number of fields that are neither an object nor an array. It is 0 unless the value is JSON.
pub(crate) fn count(payload: &[u8]) -> u32 {
    let document = serde_json::from_slice(payload).unwrap_or_default();
    pointers(&document, "").len() as u32
}

/// Returns the payload unchanged if it lacks the attribute's field.
pub(super) fn spoil(payload: Vec<u8>, attribute: PublishAttribute) -> Vec<u8> {
    let Some(field) = attribute.field() else { return payload };
    let mut document = serde_json::from_slice(&payload).unwrap_or_default();
    let pointer = pointers(&document, "").into_iter().nth((field as usize).saturating_sub(1));
    match pointer.and_then(|pointer| change(&mut document, &pointer, attribute)) {
        Some(()) => document.to_string().into_bytes(),
        None => payload,
    }
}

fn pointers(value: &Value, path: &str) -> Vec<String> {
    let escape = |name: &str| name.replace('~', "~0").replace('/', "~1");
    let children: Vec<(String, &Value)> = match value {
        Value::Object(fields) => fields.iter().map(|(name, field)| (escape(name), field)).collect(),
        Value::Array(items) => (0..).map(|index: usize| index.to_string()).zip(items).collect(),
        _ if path.is_empty() => return Vec::new(),
        _ => return vec![path.to_owned()],
    };
    children
        .into_iter()
        .flat_map(|(name, child)| pointers(child, &format!("{path}/{name}")))
        .collect()
}

fn change(document: &mut Value, pointer: &str, attribute: PublishAttribute) -> Option<()> {
    if let PublishAttribute::MissingField(_) = attribute {
        let (parent, name) = pointer.rsplit_once('/')?;
        match document.pointer_mut(parent)? {
            Value::Array(items) => items.remove(name.parse().ok()?),
            parent => {
                parent.as_object_mut()?.remove(&name.replace("~1", "/").replace("~0", "~"))?
            }
        };
        return Some(());
    }
    let field = document.pointer_mut(pointer)?;
    *field = match (attribute, &*field) {
        (PublishAttribute::RetypedField(_), Value::String(_)) => Value::from(-1),
        (PublishAttribute::RetypedField(_), _) => Value::from("text"),
        (PublishAttribute::LongField(_), Value::Number(_)) => Value::from(LARGE_NUMBER),
        (PublishAttribute::LongField(_), _) => Value::from(long_text()),
        _ => Value::Null,
    };
    Some(())
}

/// Random letters, because a store would compress a repeated one.
fn long_text() -> String {
    let mut random = SplitMix64(1);
    (0..LONG_TEXT_CHARS).map(|_| char::from(b'a' + random.below(26) as u8)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const ORDER: &str = r#"{"a/b":"x","items":[{"cents":5}],"tags":[true]}"#;

    fn spoiled(attribute: PublishAttribute) -> Value {
        serde_json::from_slice(&spoil(ORDER.into(), attribute)).expect("JSON")
    }

    #[test]
    fn only_the_chosen_field_changes() {
        assert_eq!(count(ORDER.as_bytes()), 3);
        let with_cents = |cents| json!({"a/b": "x", "items": [{"cents": cents}], "tags": [true]});
        assert_eq!(spoiled(PublishAttribute::NullField(2)), with_cents(Value::Null));
        assert_eq!(spoiled(PublishAttribute::RetypedField(2)), with_cents(json!("text")));
        assert_eq!(spoiled(PublishAttribute::LongField(2)), with_cents(json!(LARGE_NUMBER)));
        assert_eq!(spoiled(PublishAttribute::MissingField(1)).get("a/b"), None);
        assert_eq!(spoiled(PublishAttribute::MissingField(3))["tags"], json!([]));
        let long = spoiled(PublishAttribute::LongField(1));
        assert_eq!(long["a/b"].as_str().map(str::len), Some(LONG_TEXT_CHARS));
    }

    #[test]
    fn a_value_without_the_field_stays_as_it_is() {
        for payload in [ORDER, "plain text", "7", ""] {
            assert_eq!(spoil(payload.into(), PublishAttribute::NullField(4)), payload.as_bytes());
        }
        assert_eq!(count(b"7"), 0);
    }
}
