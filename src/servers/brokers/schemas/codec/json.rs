//! Prepares JSON texts for `serde_json`, which rounds long numbers, keeps only the last value of a
//! repeated name, and refuses comments and Python's `NaN`.

use std::collections::BTreeSet;

use serde::de::IgnoredAny;
use serde_json::{Map, Number, Value};

use super::mismatch::Mismatch;
use super::number::{Decimal, is_non_finite};

/// In a parsed message, an object with this name holds a number that [`Number`] cannot.
const LONG_NUMBER: &str = "$ackproof::number";
/// A double keeps this many digits of any number.
const SAFE_DIGITS: usize = 15;

/// Splits any text into strings, comments, words and single characters.
fn tokens(mut rest: &str) -> impl Iterator<Item = &str> {
    let is_in_word = |c: char| c.is_ascii_alphanumeric() || matches!(c, '+' | '-' | '.');
    std::iter::from_fn(move || {
        let length = match rest.chars().next()? {
            '"' => string_length(rest),
            '/' if rest.starts_with("//") => rest.find(['\n', '\r']),
            '/' if rest.starts_with("/*") => rest[2..].find("*/").map(|offset| offset + 4),
            first if is_in_word(first) => rest.find(|c: char| !is_in_word(c)),
            first => Some(first.len_utf8()),
        };
        let (token, tail) = rest.split_at(length.unwrap_or(rest.len()));
        rest = tail;
        Some(token)
    })
}

fn string_length(text: &str) -> Option<usize> {
    let mut offset = 1;
    loop {
        offset += memchr::memchr2(b'"', b'\\', text.as_bytes().get(offset..)?)?;
        if text.as_bytes()[offset] == b'"' {
            return Some(offset + 1);
        }
        offset += 2;
    }
}

pub(super) fn is_number(text: &str) -> bool {
    text.starts_with(|c: char| c == '-' || c.is_ascii_digit())
        && serde_json::from_str::<IgnoredAny>(text).is_ok()
}

/// The exact value of a number that `serde_json` would round or refuse.
fn long_number(token: &str) -> Option<String> {
    if is_non_finite(token) {
        return Some(token.to_owned());
    }
    if (token.len() <= SAFE_DIGITS && !token.contains(['e', 'E'])) || !is_number(token) {
        return None;
    }
    let Some(written) = Decimal::parse(token) else { return Some(token.to_owned()) };
    let parsed = token.parse::<Number>();
    let is_kept = parsed.is_ok_and(|number| written.is_written_as(&number.to_string()));
    (!is_kept).then(|| written.to_string())
}

fn replace_tokens(text: &str, replacement: impl Fn(&str) -> Option<String>) -> String {
    let mut replaced = String::with_capacity(text.len());
    for token in tokens(text) {
        replaced.push_str(replacement(token).as_deref().unwrap_or(token));
    }
    replaced
}

/// Turns each number that parsing would change into a string. Equal numbers get equal strings.
pub(crate) fn quote_long_numbers(text: &str) -> String {
    replace_tokens(text, |token| Some(format!("\"{}\"", long_number(token)?)))
}

/// Comments become spaces, so that errors keep their line and column.
pub(super) fn without_comments(text: &str) -> String {
    replace_tokens(text, |token| {
        let is_block = token.starts_with("/*") && token.ends_with("*/");
        (is_block || token.starts_with("//")).then(|| token.replace(|c: char| c != '\n', " "))
    })
}

/// Read the result's numbers with [`number_text`], and its objects with [`as_object`].
pub(super) fn parse_message(bytes: &[u8]) -> Result<Value, Mismatch> {
    let text = str::from_utf8(bytes).map_err(|_| Mismatch::new("must be JSON in UTF-8"))?;
    let marked = replace_tokens(text, |token| {
        Some(format!(r#"{{"{LONG_NUMBER}":"{}"}}"#, long_number(token)?))
    });
    let value = serde_json::from_str(&marked)
        .map_err(|error| Mismatch::new(format!("must be JSON: {error}")))?;
    match repeated_name(text) {
        // The name may be the key of a map, which is data.
        Some(offset) => Err(Mismatch::new(format!("repeats a name, before byte {}", offset + 1))),
        None => Ok(value),
    }
}

/// The offset of the colon after a name that its object has already.
fn repeated_name(json: &str) -> Option<usize> {
    let mut open_objects: Vec<BTreeSet<String>> = Vec::new();
    let mut last_string = "";
    let mut offset = 0;
    for token in tokens(json) {
        match token {
            "{" => open_objects.push(BTreeSet::new()),
            "}" => drop(open_objects.pop()),
            ":" => {
                let name = serde_json::from_str(last_string).ok()?;
                if !open_objects.last_mut()?.insert(name) {
                    return Some(offset);
                }
            }
            _ if token.starts_with('"') => last_string = token,
            _ => {}
        }
        offset += token.len();
    }
    None
}

pub(super) fn number_text(value: &Value) -> Option<String> {
    match value {
        Value::Number(number) => Some(number.to_string()),
        _ => value.get(LONG_NUMBER)?.as_str().map(str::to_owned),
    }
}

pub(super) fn number_or_string(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned).or_else(|| number_text(value))
}

pub(super) fn as_object(value: &Value) -> Option<&Map<String, Value>> {
    value.as_object().filter(|object| !object.contains_key(LONG_NUMBER))
}

/// JSON has no number for NaN and the infinities, so they are strings.
pub(super) fn from_float(float: f64) -> Value {
    match Number::from_f64(float) {
        Some(number) => Value::Number(number),
        None if float.is_nan() => Value::from("NaN"),
        None if float > 0.0 => Value::from("Infinity"),
        None => Value::from("-Infinity"),
    }
}
