//! Replaces the text in a shown value with labels, such as `<sample 7: email>`.
//!
//! A service can cut, join or translate the user's data, so no search decides what is replaced.
//! Only numbers, times and the runner's own ids stay. The search only chooses the label.

use std::sync::LazyLock;

use regex::Regex;

use super::origins::{self, MIN_DIGITS, count_digits};
use super::user_text::{redact_log, show_without_credentials};

const KEYWORDS: &str = "true false t f NULL GET HEAD POST PUT PATCH DELETE";
/// As in `0-15` or `3/200`. A date or a telephone number has more.
const MAX_READABLE_DIGITS: usize = 5;
/// A date of birth can be stored with this time.
const MIDNIGHT: &str = "00:00:00";

/// Event ids, generated keys, placeholders, digests, and dates with a time.
static READABLE: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?x)
          [ek]-[0-9]{1,7}
        | \{now\}\+[0-9]+ms
        | \{(?:topic|group|dlq|output|worker|id(?::e-[0-9]+)*)\}
        | \#[0-9a-f]{16}
        | ^\#[0-9a-f]{8}\x20
        | [0-9]{4}-[0-9]{2}-[0-9]{2}[T\x20][0-9]{2}:[0-9]{2}:[0-9]{2}
          (?:\.[0-9]+)?(?:Z|[+-][0-9]{2}(?::?[0-9]{2})?)?";
    Regex::new(pattern).expect("a constant pattern")
});

/// A column's value as a finding shows it. Different values stay different.
pub(crate) fn show_column(column: &str, value: &str) -> String {
    let shown = show_without_credentials(column, value);
    if origins::conceals_imported_text() { conceal(&shown) } else { shown }
}

/// The name of a column, followed by the keys of a JSON document, which can be data.
pub(crate) fn show_path(path: &str) -> String {
    let shown = show_without_credentials("", path);
    let Some((column, keys)) = shown.split_once('.') else { return shown };
    if !origins::conceals_imported_text() {
        return shown;
    }
    if keys.split('.').all(|key| origins::as_name(key).is_some()) {
        return format!("{column}.{}", redact_log(keys));
    }
    format!("{column}.{}", conceal(keys))
}

fn conceal(value: &str) -> String {
    if is_number(value) || KEYWORDS.split(' ').any(|keyword| keyword == value) {
        return value.to_owned();
    }
    let mut readable = Vec::from_iter(READABLE.find_iter(value));
    readable.retain(|part| {
        let is_joined = |neighbour: Option<char>, edge: Option<char>| {
            [neighbour, edge].iter().all(|side| side.is_some_and(char::is_alphanumeric))
        };
        !is_joined(value[..part.start()].chars().next_back(), part.as_str().chars().next())
            && !is_joined(value[part.end()..].chars().next(), part.as_str().chars().next_back())
            && !part.as_str().contains(MIDNIGHT)
    });
    // Rules look for the runner's ids in a value. A known time gets its label.
    let has_id = readable.iter().any(|part| part.as_str().starts_with(['e', 'k', '{']));
    if !has_id && let Some(label) = origins::label(value) {
        return label;
    }
    let mut shown = String::new();
    let mut copied_up_to = 0;
    for part in readable {
        shown.push_str(&conceal_between(&value[copied_up_to..part.start()]));
        shown.push_str(part.as_str());
        copied_up_to = part.end();
    }
    shown + &conceal_between(&value[copied_up_to..])
}

/// A telephone number can be parsed as a number too.
fn is_number(value: &str) -> bool {
    let is_padded = matches!(value.as_bytes(), [b'0', b'0'..=b'9', ..]);
    let is_dialled = value.starts_with('+') || is_padded && origins::label(value).is_some();
    value.parse::<f64>().is_ok() && !(is_dialled && count_digits(value) >= MIN_DIGITS)
}

/// The punctuation at both ends stays, because it separates the text from an id beside it.
fn conceal_between(text: &str) -> String {
    let is_punctuation = |c: char| c.is_ascii() && !c.is_ascii_alphanumeric();
    let words = text.trim_matches(is_punctuation);
    let is_numeric = words.chars().all(|c| c.is_ascii_digit() || is_punctuation(c));
    if is_numeric && count_digits(words) <= MAX_READABLE_DIGITS {
        return text.to_owned();
    }
    let start = text.len() - text.trim_start_matches(is_punctuation).len();
    format!("{}{}{}", &text[..start], origins::label_of_any(words), &text[start + words.len()..])
}
