//! Redacts secrets in text and JSON: known values, values with secret names, passwords in URLs
//! and matches of the user's patterns.

#![cfg_attr(not(feature = "servers"), allow(dead_code, unused_imports))]

mod detect;
mod known;
mod references;
#[cfg(test)]
mod value_tests;

use std::borrow::Cow;
use std::ops::Range;
use std::sync::OnceLock;

use regex::{NoExpand, Regex};
use serde_json::Value;

use self::known::Scope;
pub(crate) use self::known::{keep_identifiers, register};
pub(crate) use self::references::{externalize, inherit, register_process, resolve, unresolved};
use super::seal::sha256_of;

/// What stands in the place of a secret.
const HIDDEN: &str = "***";

/// What evidence cannot do without: nothing is secret in an id of the workload.
const EVENT: &str = "e-0001";

/// Patterns of the user, for as long as the program runs.
static OWN: OnceLock<Vec<Regex>> = OnceLock::new();

/// Reads patterns, a regular expression a line; `#` begins a comment.
///
/// # Errors
/// A sentence for each line that is none, or that would hide what the evidence rests on.
pub fn patterns(text: &str) -> Result<Vec<Regex>, Vec<String>> {
    let (mut patterns, mut problems) = (Vec::new(), Vec::new());
    for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim)) {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        match Regex::new(line) {
            Err(error) => {
                let error = error.to_string();
                let why = error.lines().last().unwrap_or_default();
                problems.push(format!("line {number} is not a valid regular expression: {why}"));
            }
            Ok(pattern) if pattern.is_match("") || pattern.is_match(EVENT) => {
                let what = "an empty string or an event id, which would redact all evidence; use \
                     a narrower pattern";
                problems.push(format!("line {number} matches {what}"));
            }
            Ok(pattern) => patterns.push(pattern),
        }
    }
    if problems.is_empty() { Ok(patterns) } else { Err(problems) }
}

/// Hides what fits these patterns, too, from now on. Only the first call counts.
pub fn hide_also(patterns: Vec<Regex>) {
    let _ = OWN.set(patterns);
}

fn own() -> &'static [Regex] {
    OWN.get().map_or(&[], Vec::as_slice)
}

/// Replaces each secret in a text with `***`.
pub fn hide(text: &str) -> Cow<'_, str> {
    // A single word can be an identifier that a check depends on.
    let scope = if text.contains(char::is_whitespace) { Scope::All } else { Scope::Distinctive };
    hide_in_scope(text, scope)
}

fn hide_in_scope(text: &str, scope: Scope) -> Cow<'_, str> {
    let mut ranges = known::find(text, scope);
    let named = detect::find(text).into_iter().map(|(_, range)| range);
    ranges.extend(named.filter(|range| !references::is_placeholder(&text[range.clone()])));
    without(masked(text, ranges), own())
}

/// The value of a setting, for display.
pub(crate) fn hide_setting(name: &str, value: &str) -> String {
    let is_harmless = detect::is_ordinary(value) || references::is_placeholder(value);
    if detect::is_secret_name(name) && !is_harmless {
        return HIDDEN.to_owned();
    }
    hide_in_scope(value, Scope::All).into_owned()
}

/// Redacts the user's patterns and distinctive known values in a document, such as a plan.
/// Returns `None` if there are no patterns and the document has no such value.
pub fn without_own(value: &Value) -> Option<Value> {
    let mut redacted = value.clone();
    each_text(&mut redacted, "", &|_, text| {
        without(masked(text, known::find(text, Scope::Distinctive)), own()).into_owned()
    });
    (!own().is_empty() || redacted != *value).then_some(redacted)
}

fn without<'a>(text: Cow<'a, str>, patterns: &[Regex]) -> Cow<'a, str> {
    patterns.iter().fold(text, |text, pattern| match pattern.replace_all(&text, NoExpand(HIDDEN)) {
        Cow::Owned(hidden) => Cow::Owned(hidden),
        Cow::Borrowed(_) => text,
    })
}

/// Sorts ranges and joins those that overlap.
fn merged(mut ranges: Vec<Range<usize>>) -> Vec<Range<usize>> {
    ranges.sort_by_key(|range| range.start);
    ranges.dedup_by(|next, kept| {
        let overlaps = next.start < kept.end;
        if overlaps {
            kept.end = kept.end.max(next.end);
        }
        overlaps
    });
    ranges
}

fn masked(text: &str, ranges: Vec<Range<usize>>) -> Cow<'_, str> {
    let mut text = Cow::Borrowed(text);
    for range in merged(ranges).into_iter().rev() {
        text.to_mut().replace_range(range, HIDDEN);
    }
    text
}

/// Redacts one record of a history.
pub(super) fn hide_in_json(line: String) -> String {
    // Every message has a field `key`, which is not a secret name.
    let is_message_key = |at| line[..at].ends_with(",\"") && line[at..].starts_with("key\":");
    let has_name = detect::has_hint(&line, is_message_key);
    if own().is_empty() && !has_name && !known::has_hint(&line) {
        return line;
    }
    let Ok(original) = serde_json::from_str::<Value>(&line) else { return line };
    let mut value = original.clone();
    each_text(&mut value, "", &hide_field);
    let rows = original.pointer("/event/table/rows").and_then(Value::as_array);
    for (index, row) in rows.into_iter().flatten().enumerate() {
        if let Some(values) = value.pointer_mut(&format!("/event/table/rows/{index}/values")) {
            values.clone_from(&row["values"]);
            each_text(values, "", &hide_column);
        }
    }
    if let Some(row) = original["event"]["audit_row"]["values"].as_str().and_then(hide_audit_row) {
        value["event"]["audit_row"]["values"] = Value::String(row);
    }
    // Serialising again can change the order of the fields.
    if value == original { line } else { value.to_string() }
}

fn hide_field(name: &str, text: &str) -> String {
    if detect::is_secret_name(name) && !text.is_empty() {
        return HIDDEN.to_owned();
    }
    hide(text).into_owned()
}

/// Adds a hash to a redacted value, so that different rows stay different.
fn hide_column(name: &str, text: &str) -> String {
    let hidden = hide_field(name, text);
    if hidden == text { hidden } else { format!("{hidden}#{}", &sha256_of(text.as_bytes())[..16]) }
}

/// Checks parse the row, so it must remain valid JSON.
fn hide_audit_row(text: &str) -> Option<String> {
    let original: Value = serde_json::from_str(text).ok()?;
    let mut row = original.clone();
    each_text(&mut row, "", &hide_column);
    let text = if row == original { text.to_owned() } else { row.to_string() };
    Some(without(Cow::Owned(text), own()).into_owned())
}

/// Replaces each string, given the name of its field.
fn each_text(value: &mut Value, name: &str, hidden: &impl Fn(&str, &str) -> String) {
    match value {
        Value::String(text) => *text = hidden(name, text),
        Value::Array(items) => items.iter_mut().for_each(|item| each_text(item, "", hidden)),
        Value::Object(fields) => {
            fields.iter_mut().for_each(|(name, field)| each_text(field, name, hidden));
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_hidden_wherever_they_stand() {
        for (said, shown) in [
            ("postgres://app:pa55@db:5432/x failed", "postgres://app:***@db:5432/x failed"),
            ("a pulsar+ssl://u:p:q@h, amqp://u2:p2@h", "a pulsar+ssl://u:***@h, amqp://u2:***@h"),
            ("password=abc&x=1 token: 'xyz' z", "password=***&x=1 token: '***' z"),
            ("sasl.jaas.config=x password=\"p;\"", "sasl.jaas.config=*** password=\"***\""),
            ("SMTP_PASSWORD=a&b, next", "SMTP_PASSWORD=***, next"),
            ("{ AWS_SECRET_ACCESS_KEY: 'a b&c' }", "{ AWS_SECRET_ACCESS_KEY: '***' }"),
            ("app --password abc x://u:a&b@h", "app --password *** x://u:***@h"),
            ("Invalid token: eyJhbGciOi9", "Invalid token: ***"),
            ("Authorization: Bearer eyJhbGciOi.J9.x end", "Authorization: Bearer *** end"),
        ] {
            assert_eq!(hide(said), shown);
            assert_eq!(hide(shown), shown, "twice is as good as once");
        }
    }

    #[test]
    fn what_fits_a_pattern_of_the_user_is_hidden_too() {
        let own = patterns("# customers\n\nACME-[0-9]+\n(?i)blue whale\n").expect("patterns");
        let said = "ACME-17 asked for the Blue Whale, $1";
        assert_eq!(without(Cow::Borrowed(said), &own), "*** asked for the ***, $1");
        assert!(matches!(without(Cow::Borrowed("nothing"), &own), Cow::Borrowed(_)));
    }

    #[test]
    fn patterns_that_are_none_or_hide_everything_are_refused() {
        let problems = patterns("fine\n(\n.*\n[0-9]+\n").expect_err("three are wrong");
        let begin: Vec<&str> = problems.iter().filter_map(|own| own.get(..14)).collect();
        assert_eq!(begin, ["line 2 is not ", "line 3 matches", "line 4 matches"], "{problems:?}");
    }

    #[test]
    fn what_is_no_secret_stays_as_it_is() {
        for text in [
            "",
            "no password here",
            "http://host:80/a@b",
            "tokens: 3",
            "Unexpected token: END",
            "Token::new",
            "TOKEN_TTL=30",
            "API_TOKEN: '{env:API_TOKEN}'",
            "https://u@host/",
            "größe://",
        ] {
            assert!(matches!(hide(text), Cow::Borrowed(_)), "{text}");
        }
        let line = r#"{"b":"http://x","a":{"token_count":"3"}}"#;
        assert_eq!(hide_in_json(line.to_owned()), line);
    }

    #[test]
    fn options_with_such_names_have_no_value_in_the_evidence() {
        let line = r#"{"effective":{"client.id":"c","sasl.password":"a b"},"error":"x://u:p@h"}"#;
        let hidden =
            r#"{"effective":{"client.id":"c","sasl.password":"***"},"error":"x://u:***@h"}"#;
        assert_eq!(hide_in_json(line.to_owned()), hidden);
        let line = r#"{"a":1,"key":"k-1","x-api-key":"abc"}"#;
        assert_eq!(hide_in_json(line.to_owned()), line.replace("abc", "***"));
    }
}
