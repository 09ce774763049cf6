//! Replaces the user's data with keyed digests, which checks can compare but nobody can read.
//!
//! The key is random and never stored, so a card number cannot be found by trying all of them.
//! Only histories of one process are compared: each shard has fault-free runs of its own.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

use serde_json::{Value, json};

use crate::evidence::event::{Event, LogEntry, PlannedEvent};
use crate::evidence::hashing::sha256_of;
use crate::names::Properties;

/// Follows the digest of a value that contains a time.
pub(crate) const TIME_MARK: &str = "+time";
const HEX_DIGITS: usize = 16;
/// The field name of a message key. An effect's `entity` must equal the key of its event.
const KEY: &str = "key";

/// `#` and 16 hex digits. Equal values have equal digests only within one field.
pub(crate) fn digest(field: &str, value: &str) -> String {
    static SECRET_KEY: LazyLock<String> = LazyLock::new(|| {
        // The standard library seeds this with 128 bits from the operating system.
        let random = RandomState::new();
        format!("{:016x}{:016x}", random.hash_one(0_u8), random.hash_one(1_u8))
    });
    let input = format!("{}{}:{field}{value}", *SECRET_KEY, field.len());
    format!("#{}", &sha256_of(input.as_bytes())[..HEX_DIGITS])
}

/// The digests in a text, each with its time mark.
pub(crate) fn digests_in(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices('#').filter_map(move |(start, _)| {
        let end = start + 1 + HEX_DIGITS;
        let is_hex = text.get(start + 1..end)?.bytes().all(|byte| byte.is_ascii_hexdigit());
        let mark = if text[end..].starts_with(TIME_MARK) { TIME_MARK } else { "" };
        is_hex.then(|| &text[start..end + mark.len()])
    })
}

pub(super) fn is_digest(text: &str) -> bool {
    digests_in(text).next() == Some(text)
}

/// Puts a short digest before a redacted or shortened value, so that different values stay
/// different.
pub(crate) fn keep_distinct(original: &str, shown: &str) -> String {
    if shown == original {
        return shown.to_owned();
    }
    format!("{} {shown}", short_digest(original))
}

/// `#` and 8 hex digits, which tell apart the few values that a report shows.
pub(super) fn short_digest(text: &str) -> String {
    digest("", text)[..=HEX_DIGITS / 2].to_owned()
}

/// Whether the runner made this value: an event id such as `e-0007`, or a key such as `k-2`.
pub(crate) fn is_generated(value: &str) -> bool {
    let number = value.strip_prefix("e-").or_else(|| value.strip_prefix("k-"));
    number.is_some_and(|number| number.len() <= 7 && number.parse::<u32>().is_ok())
}

fn conceal(field: &str, value: &mut String) {
    if !is_generated(value) {
        *value = digest(field, value);
    }
}

/// Conceals the messages and audit rows in the history of a service. Its final tables are
/// concealed by `checks::service::disclosure`, which knows what their comparison needs.
#[derive(Debug)]
pub(crate) struct RecordFilter {
    /// The message properties whose values stay readable.
    pub(crate) clear_properties: BTreeSet<String>,
}

impl RecordFilter {
    pub(crate) fn apply(&self, event: &mut Event) {
        match event {
            Event::Planned(PlannedEvent { key, properties, .. })
            | Event::PlannedAgain(PlannedEvent { key, properties, .. }) => {
                self.conceal_message(Some(key), properties);
            }
            Event::LogEntry(LogEntry { key, properties, .. }) => {
                self.conceal_message(key.as_mut(), properties);
            }
            Event::AuditRow(row) => {
                let amount = effect_amount(&row.values);
                let values = amount.unwrap_or_else(|| json!(digest("row", &row.values)));
                row.values = values.to_string();
            }
            _ => {}
        }
    }

    fn conceal_message(&self, key: Option<&mut String>, properties: &mut Properties) {
        // An empty key stands for none, which checks must be able to tell.
        if let Some(key) = key.filter(|key| !key.is_empty()) {
            conceal(KEY, key);
        }
        for (name, value) in properties {
            if !self.clear_properties.contains(name) {
                conceal(name, value);
            }
        }
    }
}

/// The only columns of an audit row that checks read, if the row has all three.
fn effect_amount(row: &str) -> Option<Value> {
    // Most rows need not be parsed.
    if !row.contains("\"entity\"") {
        return None;
    }
    let row: Value = serde_json::from_str(row).ok()?;
    let mut entity = row["entity"].as_str()?.to_owned();
    conceal(KEY, &mut entity);
    Some(json!({"id": row["id"].as_i64()?, "entity": entity, "amount": row["amount"].as_i64()?}))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The content of a record after the filter.
    fn filtered(kind: &str, content: Value) -> Value {
        let mut event: Event = serde_json::from_value(json!({kind: content})).expect("an event");
        RecordFilter { clear_properties: BTreeSet::from([String::from("ce_type")]) }
            .apply(&mut event);
        serde_json::to_value(event).expect("JSON")[kind].take()
    }

    #[test]
    fn a_digest_depends_on_the_field_the_value_and_a_key() {
        let card = digest("card", "4111");
        assert_eq!(card, digest("card", "4111"));
        for other in [digest("card", "4112"), digest("pin", "4111"), digest("card4", "111")] {
            assert_ne!(card, other);
        }
        assert!(!sha256_of(b"4111").contains(&card[1..]));
        let timed = format!("{card}{TIME_MARK}");
        let text = format!("#1 größe {card}, {timed} #größe-größe-größe #");
        assert_eq!(digests_in(&text).collect::<Vec<_>>(), [card.as_str(), timed.as_str()]);
        assert!(is_digest(&card) && is_digest(&timed) && !is_digest(&text));
    }

    #[test]
    fn a_message_keeps_only_generated_keys_and_listed_properties() {
        let planned = |key: &str| {
            let properties = json!({"ce_type": "order.placed", "x-user": "zoe"});
            let event = json!({
                "event": "e-0001", "key": key, "payload_sha256": "", "properties": properties,
                "poison": false,
            });
            filtered("planned", event)
        };
        assert_eq!(planned("k-2")["key"], "k-2");
        let event = planned("zoe@example.test");
        assert_eq!(event["key"], digest(KEY, "zoe@example.test"));
        let expected = json!({"ce_type": "order.placed", "x-user": digest("x-user", "zoe")});
        assert_eq!(event["properties"], expected);
    }

    #[test]
    fn an_audit_row_keeps_only_the_amount_of_an_effect() {
        let stored = |values: Value| -> Value {
            let row = json!({
                "audit_seq": 1, "operation": "INSERT", "transaction": 1, "backend_pid": 1,
                "application": "", "event": "", "destination": "", "why": "final",
                "values": values.to_string(),
            });
            let row = filtered("audit_row", row);
            serde_json::from_str(row["values"].as_str().expect("a string")).expect("JSON")
        };
        let effect = stored(json!({"id": 1, "entity": "k-1", "amount": 5, "email": "zoe"}));
        assert_eq!(effect, json!({"id": 1, "entity": "k-1", "amount": 5}));
        assert!(stored(json!({"email": "zoe"})).as_str().is_some_and(is_digest));
    }
}
