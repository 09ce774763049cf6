//! Turns the messages that a service published into rows with their key, headers and value.

use std::collections::BTreeSet;

use serde_json::Value;

use super::formats::{parse_exactly, to_document};
use super::rows;
use crate::checks::service::StateSpec;
use crate::checks::service::sources::PARTITION_COLUMN;
use crate::evidence::event::table::{EVENT_COLUMN, Row};
use crate::names::event_id::ordinal_of;
use crate::servers::brokers::StoredMessage;

/// The columns of a topic's table. Headers and JSON fields are paths inside them.
pub(super) const COLUMNS: [&str; 3] = ["key", "headers", "value"];
/// Confluent's header is a zero byte and a schema id of this size.
const SCHEMA_ID_BYTES: usize = 4;

pub(super) fn to_row(spec: &StateSpec, message: &StoredMessage) -> Row {
    let mut fields = Vec::new();
    for (column, bytes) in [("key", &message.key), ("value", &message.value)] {
        let Some(bytes) = bytes.as_deref() else { continue };
        if let Some(document) = json_after_schema_id(bytes) {
            // A reader that expects the header cannot read a copy without it.
            fields.push((format!("{column}.$format"), Value::from("Confluent")));
            fields.push((column.to_owned(), document));
        } else {
            fields.push((column.to_owned(), to_document(bytes)));
        }
    }
    // A client may put a message without a key into any partition.
    if let Some(partition) = message.partition
        && spec.compare_partitions
        && message.key.is_some()
    {
        fields.push((String::from(PARTITION_COLUMN), Value::from(partition)));
    }
    for (name, bytes) in &message.headers {
        fields.push((format!("headers.{name}"), to_document(bytes)));
    }
    let mut row = rows::from_fields(spec, fields);
    // The id header can be the service's own, and the content can mention related events.
    let named_event = message.event.as_ref().filter(|event| ordinal_of(event).is_some());
    if let Some(event) = named_event.or(row.events.first()).cloned() {
        row.values.insert(EVENT_COLUMN.to_owned(), event.clone());
        row.events = [event].into();
    }
    row
}

/// The last message of each key, and all those without a key. The headers are removed, because they
/// describe the event that came last, and the order across partitions is open.
pub(super) fn last_values(mut log: Vec<StoredMessage>) -> Vec<StoredMessage> {
    let mut keys = BTreeSet::new();
    log.reverse();
    log.retain(|message| message.key.as_ref().is_none_or(|key| keys.insert(key.clone())));
    log.reverse();
    for message in &mut log {
        message.event = None;
        message.headers.clear();
    }
    log
}

/// Of the rows of [`last_values`]. A JSON key has no column of its own.
pub(super) fn primary_key(rows: &[Row]) -> Vec<String> {
    let has_plain_keys = rows.iter().all(|row| row.values.contains_key("key"));
    Vec::from_iter(has_plain_keys.then(|| String::from("key")))
}

/// Reads the Confluent wire format of JSON Schema. The schema id differs between registries.
fn json_after_schema_id(bytes: &[u8]) -> Option<Value> {
    let json = bytes.strip_prefix(b"\0")?.get(SCHEMA_ID_BYTES..)?;
    // The last bytes of a binary integer can be digits.
    parse_exactly(json).filter(|document| !document.is_number())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::names::id_scope::IdScope;

    fn row(event: &str, value: Option<&[u8]>) -> Row {
        let mut spec = StateSpec::default();
        spec.generated.ids = Some(IdScope::numbered(1));
        let message = StoredMessage {
            event: Some(event.to_owned()),
            key: Some(b"k-2".to_vec()),
            headers: [(String::from("type"), b"reply".to_vec())].into(),
            value: value.map(<[u8]>::to_vec),
            partition: None,
        };
        to_row(&spec, &message)
    }

    #[test]
    fn a_message_has_its_own_event_and_a_column_for_each_field() {
        let row = row("e-0007", Some(br#"{"after": "e-0002-u0000001", "status": "booked"}"#));
        let expected = json!({
            "event": "e-0007", "key": "k-2", "headers.type": "reply", "value.after": "e-0002",
            "value.status": "booked",
        });
        assert_eq!(json!(row.values), expected);
        assert_eq!(json!(row.events), json!(["e-0007"]));
    }

    #[test]
    fn a_binary_value_keeps_its_bytes_and_names_its_event() {
        let row = row("an id of the service", Some(b"\xffe-0007-u0000001\xfe"));
        assert_eq!(row.values["value"], r"\xffe-0007\xfe");
        assert_eq!(row.values["event"], "e-0007");
    }

    #[test]
    fn json_after_a_schema_id_is_split_into_fields() {
        let message = StoredMessage {
            event: None,
            key: Some(b"\0\0\0\0\x01{\"id\": 7}".to_vec()),
            headers: Default::default(),
            value: Some(b"\0\0\0\0\xff{\"status\": \"paid\"}".to_vec()),
            partition: None,
        };
        let expected = json!({
            "key.$format": "Confluent", "key.id": "7",
            "value.$format": "Confluent", "value.status": "paid",
        });
        assert_eq!(json!(to_row(&StateSpec::default(), &message).values), expected);
    }

    #[test]
    fn other_data_that_starts_with_a_zero_keeps_its_bytes() {
        for value in ["\0", "\0\0\0\0\x01123", "\0\0\0\0\x01{avro"] {
            assert_eq!(row("e-0007", Some(value.as_bytes())).values["value"], value);
        }
    }

    #[test]
    fn a_table_keeps_the_last_value_of_each_key_even_if_that_is_a_tombstone() {
        let message = |(key, value): (Option<&str>, Option<&str>)| StoredMessage {
            event: None,
            key: key.map(|text| text.as_bytes().to_vec()),
            headers: Default::default(),
            value: value.map(|text| text.as_bytes().to_vec()),
            partition: None,
        };
        let replaced = [(Some("a"), Some("1")), (Some("b"), Some("2"))].map(message);
        let kept =
            [(None, Some("3")), (None, Some("3")), (Some("a"), Some("4")), (Some("b"), None)]
                .map(message);
        let mut log = [&replaced[..], &kept[..]].concat();
        log[4].headers.insert(String::from("ce_id"), b"e-0007".to_vec());
        assert_eq!(last_values(log), kept);
    }

    #[test]
    fn a_tombstone_differs_from_an_empty_value() {
        assert!(!row("e-0007", None).values.contains_key("value"));
        assert_eq!(row("e-0007", Some(b"")).values["value"], "");
    }
}
