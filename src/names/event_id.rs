//! Converts between an event's ordinal and the three forms of its id: text, integer and UUID.
//! Integers and UUIDs have unusual prefixes, so that an ordinary value is not mistaken for an id.

/// Keeps ids within PostgreSQL's `integer`. The audit trigger in
/// `fixtures/embedded/sql/service_audit.sql` also depends on this value and on `UUID_PREFIX`.
const INTEGER_BASE: u32 = 1_770_000_000;
/// Followed by the ordinal, as twelve digits.
const UUID_PREFIX: &str = "e7e17000-0000-4000-8000-";

/// Ordinals start at 1.
pub(crate) fn event_id(ordinal: u32) -> String {
    format!("e-{ordinal:04}")
}

/// The inverse of [`event_id`], for the ordinals that a workload can have.
pub(crate) fn ordinal_of(id: &str) -> Option<u32> {
    let digits = id.strip_prefix("e-").filter(|rest| rest.bytes().all(|b| b.is_ascii_digit()))?;
    match (digits.len(), digits.starts_with('0')) {
        (4, _) | (5..=7, false) => digits.parse().ok().filter(|ordinal| *ordinal > 0),
        _ => None,
    }
}

pub(crate) fn event_integer(ordinal: u32) -> String {
    (INTEGER_BASE + ordinal).to_string()
}

pub(crate) fn event_uuid(ordinal: u32) -> String {
    format!("{UUID_PREFIX}{ordinal:012}")
}

/// Converts an event's integer or UUID, in PostgreSQL's text or binary format, to its text id.
pub(crate) fn decode_event_id(value: &[u8]) -> Option<String> {
    let ordinal = match *value {
        [a, b, c, d] | [0, 0, 0, 0, a, b, c, d] => {
            integer_ordinal(u32::from_be_bytes([a, b, c, d]))
        }
        _ if value.len() == 16 => {
            let digits = hex::encode(value);
            digits.strip_prefix(&UUID_PREFIX[..8])?[12..].parse().ok()
        }
        _ => {
            let text = std::str::from_utf8(value).ok()?;
            match text.strip_prefix(UUID_PREFIX) {
                Some(digits) if digits.len() == 12 => digits.parse().ok(),
                _ => integer_ordinal(text.parse().ok()?),
            }
        }
    };
    ordinal.filter(|ordinal| *ordinal > 0).map(event_id)
}

fn integer_ordinal(value: u32) -> Option<u32> {
    let unscoped = value.checked_sub(INTEGER_BASE).filter(|ordinal| *ordinal < 10_000_000);
    unscoped.or_else(|| super::id_scope::scoped_integer_ordinal(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_decodes_to_its_event_id() {
        for ordinal in [1, 7, 12_345, 9_999_999] {
            let integer = event_integer(ordinal);
            let uuid = event_uuid(ordinal);
            let id = Some(event_id(ordinal));
            assert_eq!(decode_event_id(integer.as_bytes()), id);
            assert_eq!(decode_event_id(uuid.as_bytes()), id);
            let number: i32 = integer.parse().expect("it fits an integer");
            assert_eq!(decode_event_id(&number.to_be_bytes()), id);
            assert_eq!(decode_event_id(&i64::from(number).to_be_bytes()), id);
            let bytes = hex::decode(uuid.replace('-', "")).expect("hexadecimal");
            assert_eq!(decode_event_id(&bytes), id);
        }
    }

    #[test]
    fn only_an_exact_id_has_an_ordinal() {
        for ordinal in [1, 9_999, 10_000, 9_999_999] {
            assert_eq!(ordinal_of(&event_id(ordinal)), Some(ordinal));
        }
        for id in ["e-7", "e-0000", "e-00007", "e-+007", "e-0007-r1-1", "e-10000000"] {
            assert_eq!(ordinal_of(id), None, "{id}");
        }
    }

    #[test]
    fn ordinary_values_are_not_ids() {
        let integers = ["7", "1770000000", "1780000000", "4294967295"];
        for value in integers.into_iter().chain(["", "e-0007", "16 bytes of text"]) {
            assert_eq!(decode_event_id(value.as_bytes()), None, "{value}");
        }
        assert_eq!(decode_event_id(&7_i64.to_be_bytes()), None);
        assert_eq!(decode_event_id(&[0xff; 16]), None);
    }
}
