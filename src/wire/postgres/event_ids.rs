//! Finds event ids anywhere in SQL text, bind parameters and COPY data.

use std::sync::LazyLock;

use regex::bytes::{Captures, Regex};

use crate::names::event_id::{decode_event_id, event_id};

/// The encodings of the three id forms. Binary values are matched with their length prefix, which
/// is the same in parameters, arrays, composites and binary COPY.
static ENCODINGS: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?sx-u)
          (?i:e7e17000-?[0-9a-f]{4}-?4[0-9a-f]{3}-?[89]000-?)(?<uuid>\d{12})
        | [eE]-(?<text>\d{4,})
        | 652[dD](?<bytea>(?:3\d){4,})
        | (?<integer>(?:177|21[34])\d{7,})
        | \x00\x00\x00(?:\x04|\x08\x00{4})(?<binary_integer>[\x69\x6a\x7f].{3})
        | (?<binary_uuid>\xe7\xe1\x70\x00.{4}[\x80\x90]\x00.{6})
        | \x00\x03\x00\x02\x00\x00..\x00(?<numeric>[\x11\x15].{4})
        | \x00\x00\x00\x08(?<float>\x41[\xda\xdf].{6})";
    Regex::new(pattern).expect("a constant pattern")
});

/// The ids of the events that these bytes mention, in order of appearance.
pub(crate) fn find_events(bytes: &[u8]) -> impl Iterator<Item = String> {
    ENCODINGS.captures_iter(bytes).filter_map(|captures| decode(bytes, &captures))
}

fn decode(bytes: &[u8], captures: &Captures<'_>) -> Option<String> {
    let group = |name| captures.name(name).map(|group| group.as_bytes());
    let from_ordinal = |digits: &[u8]| str::from_utf8(digits).ok()?.parse().ok().map(event_id);
    let start = captures.get_match().start();
    // The tail of a longer number or of another UUID is not an id. A byte after a zero byte is the
    // end of a length prefix, whatever character it looks like.
    let follows = |is_in_class: fn(&u8) -> bool| match &bytes[..start] {
        [] | [.., 0, _] => false,
        [.., previous] => is_in_class(previous),
    };
    if let Some(digits) = group("uuid") {
        from_ordinal(digits)
    } else if let Some(digits) = group("text") {
        from_ordinal(digits).filter(|_| !follows(u8::is_ascii_alphanumeric))
    } else if let Some(hex) = group("bytea") {
        from_ordinal(&hex.iter().skip(1).step_by(2).copied().collect::<Vec<_>>())
    } else if let Some(digits) = group("integer") {
        let is_fragment = follows(u8::is_ascii_digit) || is_in_hash(bytes, start);
        decode_event_id(digits).filter(|_| !is_fragment)
    } else if let Some(&[first, a, b, c, d]) = group("numeric") {
        // Base-10000 digits.
        let high = u16::from_be_bytes([a, b]);
        let low = u16::from_be_bytes([c, d]);
        decode_event_id(format!("{first}{high:04}{low:04}").as_bytes())
    } else if let Some(float) = group("float") {
        decode_event_id(f64::from_be_bytes(float.try_into().ok()?).to_string().as_bytes())
    } else {
        decode_event_id(group("binary_integer").or(group("binary_uuid"))?)
    }
}

/// Among thousands of hexadecimal hashes, some contain the digits of an integer id by chance.
fn is_in_hash(bytes: &[u8], start: usize) -> bool {
    const HASH_DIGITS: usize = 32;
    let before = bytes[..start].iter().rev().take_while(|byte| byte.is_ascii_hexdigit());
    let after = bytes[start..].iter().take_while(|byte| byte.is_ascii_hexdigit());
    before.chain(after).nth(HASH_DIGITS - 1).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::event_id::{event_integer, event_uuid};

    fn value(bytes: &[u8]) -> Vec<u8> {
        [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
    }

    #[test]
    fn every_encoding_is_found() {
        let uuid = 0xe7e1_7000_0000_4000_8000_0000_0000_0007_u128;
        for bytes in [
            br#"{"id":"e-0007","cents":12}"#.to_vec(),
            b"{order:E-0007}".to_vec(),
            b"x\te-0007\t5\n".to_vec(),
            br"'\x652d30303037'".to_vec(),
            format!("VALUES ({})", event_integer(7)).into_bytes(),
            event_uuid(7).to_uppercase().into_bytes(),
            event_uuid(7).replace('-', "").into_bytes(),
            value(format!("{:97}", "e-0007").as_bytes()),
            value(&1_770_000_007_i32.to_be_bytes()),
            value(&1_770_000_007_i64.to_be_bytes()),
            value(&1_770_000_007_f64.to_be_bytes()),
            value(&uuid.to_be_bytes()),
            value(&0xe7e1_7000_12ab_4cde_9000_0000_0000_0007_u128.to_be_bytes()),
            value(&2_146_999_007_i32.to_be_bytes()),
            b"e7e17000-12ab-4cde-9000-000000000007".to_vec(),
            b"(2131000007)".to_vec(),
            b"e-0007-u12abcde".to_vec(),
            value(&[0, 3, 0, 2, 0, 0, 0, 0, 0, 17, 0x1b, 0x58, 0, 7]),
        ] {
            let events: Vec<_> = find_events(&bytes).collect();
            assert_eq!(events, ["e-0007"], "{}", bytes.escape_ascii());
        }
    }

    #[test]
    fn long_ids_are_found_and_hashes_are_skipped() {
        let values = ["e-9999", "e-10000", "9f86d081884c2131000007a2feaa0c55", "e-1000000"];
        let array = values.map(|text| value(text.as_bytes())).concat();
        assert_eq!(find_events(&array).collect::<Vec<_>>(), ["e-9999", "e-10000", "e-1000000"]);
    }

    #[test]
    fn parts_of_other_values_are_not_ids() {
        for text in ["1234abce-0007-4000", "invoice-0007", "91770000007", "1770000007123", "e-7"] {
            assert_eq!(find_events(text.as_bytes()).next(), None, "{text}");
        }
    }
}
