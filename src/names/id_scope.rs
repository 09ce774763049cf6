//! Event ids that are unique to one unit, so that a cache outside the database cannot confuse the
//! events of two units.

use std::sync::LazyLock;

use regex::bytes::{Captures, Regex};

use super::event_id::{event_id, event_integer};

/// Scoped integers fit PostgreSQL's `integer`, and their first byte is not printable text.
const FIRST_INTEGER: u32 = 2_131_000_000;
const INTEGER_SCOPES: u32 = 16_000;
const INTEGERS_PER_SCOPE: u32 = 1_000;

/// Keep in step with `audit_mentions` in `fixtures/embedded/sql/service_audit.sql`.
static SCOPED: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?xi-u)
          e-(?<text>\d{4,7})-u[0-9a-f]{7}
        | e7e17000-?[0-9a-f]{4}-?4[0-9a-f]{3}-?9000-?(?<uuid>\d{12})
        | \b(?<integer>21[34]\d{7})\b";
    Regex::new(pattern).expect("a constant pattern")
});

/// Distinguishes the ids of one unit. The low 28 bits are used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct IdScope(pub(crate) u32);

impl IdScope {
    /// The id of an event as text, as an integer and as a UUID.
    pub(crate) fn ids(self, ordinal: u32) -> [String; 3] {
        let scope = self.0 & 0xfff_ffff;
        let integer = FIRST_INTEGER + scope % INTEGER_SCOPES * INTEGERS_PER_SCOPE + ordinal;
        [
            format!("{}-u{scope:07x}", event_id(ordinal)),
            if ordinal < INTEGERS_PER_SCOPE { integer.to_string() } else { event_integer(ordinal) },
            format!("e7e17000-{:04x}-4{:03x}-9000-{ordinal:012}", scope >> 12, scope & 0xfff),
        ]
    }

    /// Replaces this scope's ids with plain event ids, and returns the events that were found.
    pub(crate) fn normalize(self, text: &str) -> (String, Vec<String>) {
        let mut events = Vec::new();
        let normalized = SCOPED.replace_all(text.as_bytes(), |captures: &Captures<'_>| {
            let matched = String::from_utf8_lossy(&captures[0]).to_lowercase().replace('-', "");
            let is_in_scope =
                |ordinal: &u32| self.ids(*ordinal).iter().any(|id| id.replace('-', "") == matched);
            let event = matched_ordinal(captures).filter(is_in_scope).map(event_id);
            events.extend(event.clone());
            event.map_or_else(|| captures[0].to_vec(), String::into_bytes)
        });
        (String::from_utf8_lossy(&normalized).into_owned(), events)
    }
}

fn matched_ordinal(captures: &Captures<'_>) -> Option<u32> {
    let number = |name| str::from_utf8(captures.name(name)?.as_bytes()).ok()?.parse().ok();
    let ordinal = number("text").or_else(|| number("uuid")).filter(|n| *n < 10_000_000);
    ordinal.or_else(|| scoped_integer_ordinal(number("integer")?))
}

pub(super) fn scoped_integer_ordinal(value: u32) -> Option<u32> {
    let offset = value.checked_sub(FIRST_INTEGER)?;
    (offset < INTEGER_SCOPES * INTEGERS_PER_SCOPE).then_some(offset % INTEGERS_PER_SCOPE)
}

/// The event of a message: by its id header, or else by a scoped id in its value or key. A service
/// need not copy the header to the messages that it publishes.
pub(crate) fn message_event_id(
    header: Option<&String>,
    key: &[u8],
    value: &[u8],
) -> Option<String> {
    let find =
        |bytes| SCOPED.captures_iter(bytes).find_map(|id| matched_ordinal(&id)).map(event_id);
    match header {
        Some(header) if header.starts_with("e-") && !header.contains("-u") => Some(header.clone()),
        Some(header) => find(header.as_bytes()).or_else(|| find(value)).or(Some(header.clone())),
        None => find(value).or_else(|| find(key)).or_else(|| find_varint(value)),
    }
}

/// Finds a scoped integer as Protobuf or Avro writes it: in five groups of seven bits, and doubled
/// in Avro. The last group is a control character, so text has none.
fn find_varint(bytes: &[u8]) -> Option<String> {
    memchr::memchr2_iter(0x07, 0x0f, bytes).find_map(|last| {
        let first = last.checked_sub(4)?;
        let continues = |byte: &u8| *byte >= 0x80;
        if !bytes[first..last].iter().all(continues) || bytes[..first].last().is_some_and(continues)
        {
            return None;
        }
        let groups = bytes[first..=last].iter().rev();
        let number = groups.fold(0_u32, |number, byte| (number << 7) | u32::from(byte & 0x7f));
        let is_doubled = bytes[last] == 0x0f && number.is_multiple_of(2);
        scoped_integer_ordinal(if is_doubled { number / 2 } else { number }).map(event_id)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_differ_between_units_and_normalize_alike() {
        let scope = IdScope(0xabc_def1);
        let next = IdScope(0xabc_def2);
        for (id, foreign_id) in scope.ids(7).into_iter().zip(next.ids(7)) {
            let (text, events) = scope.normalize(&format!("order:{id} {foreign_id}"));
            assert_eq!((text, events), (format!("order:e-0007 {foreign_id}"), vec![event_id(7)]));
            assert_eq!(message_event_id(None, b"", id.as_bytes()), Some(event_id(7)));
            assert_eq!(message_event_id(Some(&id), b"", b""), Some(event_id(7)));
        }
        for encoded in [b"\x08\xc7\xf5\x91\xf8\x07", b"7\x8e\xeb\xa3\xf0\x0f"] {
            assert_eq!(message_event_id(None, b"", encoded), Some(event_id(7)));
        }
        assert!(IdScope(15_999).ids(999)[1].parse::<i32>().is_ok());
        assert_eq!(message_event_id(None, b"", br#"{"event_id":"e-0007"}"#), None);
    }
}
