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

/// The digits of a scoped integer that vary between units: two for its millions, and three below.
const VARYING_DIGITS: u32 = 5;
const PARITY_PATTERNS: u32 = 1 << VARYING_DIGITS;
/// The integer scopes whose digits have one pattern of parities.
const SCOPES_PER_PATTERN: u32 = 3 * 5 * 5 * 5;
const HEX_DIGITS: u32 = 7;

/// Distinguishes the ids of one unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct IdScope {
    /// For text and UUIDs. It has seven hexadecimal digits.
    text: u32,
    /// Below [`INTEGER_SCOPES`].
    integer: u32,
}

/// What a unit shows about the values that vary.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ScopeRole {
    /// A first serial run, a burst or a witness run.
    FaultFree,
    /// The unit repeats such a run, so that their differences show which values are generated.
    Repetition,
    Other,
}

impl IdScope {
    /// For examples and tests.
    pub(crate) fn numbered(number: u32) -> Self {
        Self { text: number & 0xfff_ffff, integer: number % INTEGER_SCOPES }
    }

    /// Every digit that can vary between units has one parity in a fault-free run, and the other in
    /// a repetition. A service may store a part of an id, such as each of its bytes. If the two
    /// agreed on that part by chance, it would be expected of all other units.
    pub(crate) fn of_unit(run_seed: u32, index: u32, role: ScopeRole) -> Self {
        let number = run_seed.wrapping_add(index);
        let all_odd = PARITY_PATTERNS - 1;
        let flipped = match role {
            ScopeRole::FaultFree => 0,
            ScopeRole::Repetition => all_odd,
            ScopeRole::Other => 1 + number / SCOPES_PER_PATTERN % (all_odd - 1),
        };
        let parities = (run_seed % PARITY_PATTERNS) ^ flipped;
        let parity = |place: u32| (parities >> place) & 1;

        // The scopes run from 2,131,000 to 2,146,999 thousands, so only 1 to 6 suit both decades.
        let position = number % SCOPES_PER_PATTERN;
        let mut thousands = 2_130_000 + 10_000 * parity(4);
        thousands += 1_000 * (1 + 2 * (position / 125) + parity(3));
        for place in 0..3 {
            let half = position / 5_u32.pow(place) % 5;
            thousands += 10_u32.pow(place) * (2 * half + parity(place));
        }
        let mut text = 0;
        for place in 0..HEX_DIGITS {
            let half = (number >> (3 * place)) & 7;
            text |= (2 * half + u32::from(role == ScopeRole::Repetition)) << (4 * place);
        }
        Self { text, integer: thousands - FIRST_INTEGER / INTEGERS_PER_SCOPE }
    }

    /// The id of an event as text, as an integer and as a UUID.
    pub(crate) fn ids(self, ordinal: u32) -> [String; 3] {
        let scope = self.text;
        let integer = FIRST_INTEGER + self.integer * INTEGERS_PER_SCOPE + ordinal;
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
        let is_zigzag = bytes[last] == 0x0f && number.is_multiple_of(2);
        scoped_integer_ordinal(if is_zigzag { number / 2 } else { number }).map(event_id)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repetition_differs_from_a_fault_free_run_in_every_digit_that_varies() {
        for run_seed in (0..2_000).map(|step| step * 130_363) {
            let characters =
                |index, role| IdScope::of_unit(run_seed, index, role).ids(7).concat().into_bytes();
            let first = characters(0, ScopeRole::FaultFree);
            let second = characters(1 + run_seed % 400, ScopeRole::Repetition);
            let other = characters(2 + run_seed % 900, ScopeRole::Other);
            for place in (0..first.len()).filter(|place| first[*place] == second[*place]) {
                assert_eq!(other[place], first[place], "character {place} with seed {run_seed}");
            }
        }
    }

    #[test]
    fn the_units_of_a_run_have_different_integers_that_are_recognised() {
        let mut seen = std::collections::BTreeSet::new();
        for (role, count) in
            [(ScopeRole::FaultFree, 375), (ScopeRole::Repetition, 375), (ScopeRole::Other, 11_000)]
        {
            for index in 0..count {
                let [_, integer, _] = IdScope::of_unit(0xabc_def1, index, role).ids(999);
                assert_eq!(message_event_id(None, b"", integer.as_bytes()), Some(event_id(999)));
                assert!(seen.insert(integer), "{role:?} {index}");
            }
        }
    }

    #[test]
    fn ids_differ_between_units_and_normalize_alike() {
        let scope = IdScope::numbered(0xabc_def1);
        let next = IdScope::numbered(0xabc_def2);
        for (id, foreign_id) in scope.ids(7).into_iter().zip(next.ids(7)) {
            let (text, events) = scope.normalize(&format!("order:{id} {foreign_id}"));
            assert_eq!((text, events), (format!("order:e-0007 {foreign_id}"), vec![event_id(7)]));
            assert_eq!(message_event_id(None, b"", id.as_bytes()), Some(event_id(7)));
            assert_eq!(message_event_id(Some(&id), b"", b""), Some(event_id(7)));
        }
        for encoded in [b"\x08\xc7\xf5\x91\xf8\x07", b"7\x8e\xeb\xa3\xf0\x0f"] {
            assert_eq!(message_event_id(None, b"", encoded), Some(event_id(7)));
        }
        assert!(IdScope::numbered(15_999).ids(999)[1].parse::<i32>().is_ok());
        assert_eq!(message_event_id(None, b"", br#"{"event_id":"e-0007"}"#), None);
    }
}
