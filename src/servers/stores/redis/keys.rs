//! Groups keys by their pattern, such as `order:*:total`. A pattern names a table and the object of
//! an interaction, so it keeps only the parts of a key that look like a programmer's words.

use crate::evidence::secrets::redact;

const SEGMENT_SEPARATORS: [char; 4] = [':', '/', '|', '#'];
const WORD_SEPARATORS: [char; 3] = ['_', '-', '.'];
const MAX_SEGMENTS: usize = 6;
const MAX_WORD_BYTES: usize = 32;
/// A random token has more.
const MAX_CAPITALS: usize = 3;
/// Shorter words, such as `feed`, can consist of hexadecimal digits.
const MIN_HASH_DIGITS: usize = 6;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Key {
    pub database: usize,
    pub name: Vec<u8>,
}

impl Key {
    pub(crate) fn new(database: usize, name: &[u8]) -> Self {
        Self { database, name: name.to_vec() }
    }

    pub(crate) fn table(&self) -> String {
        let pattern = pattern(&String::from_utf8_lossy(&self.name));
        match self.database {
            0 => pattern,
            database => format!("db{database}.{pattern}"),
        }
    }
}

/// Whether this looks like a name from a program, and not like data.
pub(super) fn is_word(text: &str) -> bool {
    let is_version = matches!(text.as_bytes(), [b'v', b'0'..=b'9']);
    let is_hash =
        text.len() >= MIN_HASH_DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let capitals = text.bytes().filter(u8::is_ascii_uppercase).count();
    let is_name = (1..=MAX_WORD_BYTES).contains(&text.len())
        && text.chars().all(|one| one.is_ascii_alphabetic() || WORD_SEPARATORS.contains(&one))
        && (capitals <= MAX_CAPITALS || !text.bytes().any(|byte| byte.is_ascii_lowercase()));
    is_version || is_name && !is_hash && redact(text) == text
}

fn pattern(key: &str) -> String {
    let segments = key.split(SEGMENT_SEPARATORS).filter(|segment| !segment.is_empty());
    let segments = segments.map(|segment| segment.trim_matches(['{', '}']));
    let segments = Vec::from_iter(segments.take(MAX_SEGMENTS));
    let Some((first, others)) = segments.split_first() else { return String::from("*") };
    let prefix = prefix_pattern(first);
    let mut parts = vec![prefix.as_str()];
    for &segment in others {
        let is_fixed =
            is_word(segment) && segment.starts_with(|one: char| one.is_ascii_lowercase());
        parts.push(if is_fixed { segment } else { "*" });
    }
    // Some part of a key identifies its item, and that is usually the last.
    if !others.is_empty() && !parts.iter().any(|part| part.ends_with('*')) {
        parts[others.len()] = "*";
    }
    parts.dedup();
    parts.join(":")
}

/// Turns `seen_e-0007` into `seen_*`.
fn prefix_pattern(segment: &str) -> String {
    if is_word(segment) {
        return segment.to_owned();
    }
    if segment.contains('@') {
        return String::from("*");
    }
    // A single letter is the start of an id.
    let is_fixed = |part: &&str| {
        part.strip_suffix(WORD_SEPARATORS).is_some_and(|word| word.len() > 1 && is_word(word))
    };
    let words = segment.split_inclusive(WORD_SEPARATORS).take_while(is_fixed);
    words.take(MAX_SEGMENTS).chain(["*"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_keeps_the_fixed_words_of_a_key() {
        for (key, expected) in [
            ("seen:e-0007-u12abcde", "seen:*"),
            ("units:widget", "units:*"),
            ("shop:v2:order:{17}:lock", "shop:v2:order:*:lock"),
            ("rate:k-1:2026-01-02T10:15", "rate:*"),
            ("user:Alice:cart", "user:*:cart"),
            ("Products::17", "Products:*"),
            ("order_lock_k-1", "order_lock_*"),
            ("totals", "totals"),
            ("first.last@example.com", "*"),
            ("deadbeef-0000-4000-8000-000000000007", "*"),
            ("", "*"),
        ] {
            assert_eq!(pattern(key), expected, "{key}");
        }
        assert_eq!(Key::new(2, b"seen:\xff").table(), "db2.seen:*");
    }
}
