//! Redacts secrets in text and JSON: known values, values with secret names, passwords in URLs
//! and matches of the user's patterns. A service's other data is replaced with `digests`, and the
//! text that must stay readable passes through `user_text`. Text from samples and dumps is
//! shown by its `origins`.
//!
//! Rows are concealed by `checks::service::disclosure`, statements by `wire::postgres::text`,
//! routes by `servers::effects::http::route`, and plans by the suite's `program_inputs` and
//! `program_arguments`.

mod colours;
mod detect;
mod digests;
mod dumps;
mod encoded;
mod known;
#[cfg(test)]
mod origin_tests;
mod origins;
mod references;
mod shapes;
mod source_line;
mod stand_ins;
mod store_log;
mod user_text;
#[cfg(test)]
mod value_tests;

use std::borrow::Cow;
use std::ops::Range;
use std::sync::OnceLock;

use regex::{NoExpand, Regex};
use serde_json::Value;

pub(crate) use self::colours::without_colours;
pub(crate) use self::detect::is_secret_name;
pub(crate) use self::digests::{
    RecordFilter, TIME_MARK, digest, digests_in, is_generated, keep_distinct,
};
pub(crate) use self::dumps::register_dump;
use self::known::Scope;
pub(crate) use self::known::{protect_identifiers, protect_plain_name, register};
pub(crate) use self::origins::{
    conceal_imported_text, conceals_imported_text, protect_name, register_origin, without_labels,
};
pub(crate) use self::references::{
    UnsetVariable, externalize, inherit_variable, inherited_values, literal_parts,
    register_process, resolve_references, unresolved_references,
};
pub(crate) use self::source_line::SourceLine;
pub(crate) use self::stand_ins::{show_column, show_path};
pub(crate) use self::store_log::StoreLogFilter;
pub(crate) use self::user_text::{
    is_user_word, label_imported_text, redact_broker_log, redact_log, redact_statement,
    redact_stored, register_arguments, register_inherited, register_path, register_response,
    register_sample, register_variable,
};

pub(crate) const MASK: &str = "***";
/// A pattern must not match this: event ids are not secret, and the checks depend on them.
const SAMPLE_EVENT_ID: &str = "e-0001";

static USER_PATTERNS: OnceLock<Vec<Regex>> = OnceLock::new();

/// Parses one regular expression per line. A line that starts with `#` is a comment.
/// Returns an error for each line that is invalid or would redact all evidence.
pub(crate) fn parse_patterns(text: &str) -> Result<Vec<Regex>, Vec<String>> {
    let mut patterns = Vec::new();
    let mut problems = Vec::new();
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        match Regex::new(line) {
            Err(error) => {
                let error = error.to_string();
                let reason = error.lines().last().unwrap_or_default();
                problems.push(format!("line {number} is not a valid regular expression: {reason}"));
            }
            Ok(pattern) if pattern.is_match("") || pattern.is_match(SAMPLE_EVENT_ID) => {
                let detail = "an empty string or an event id, which would redact all evidence; use \
                     a narrower pattern";
                problems.push(format!("line {number} matches {detail}"));
            }
            Ok(pattern) => patterns.push(pattern),
        }
    }
    if problems.is_empty() { Ok(patterns) } else { Err(problems) }
}

/// Adds patterns whose matches are redacted from now on. Only the first call has an effect.
pub(crate) fn set_user_patterns(patterns: Vec<Regex>) {
    let _ = USER_PATTERNS.set(patterns);
}

fn user_patterns() -> &'static [Regex] {
    USER_PATTERNS.get().map_or(&[], Vec::as_slice)
}

/// Replaces each secret in a string with `***`.
pub(crate) fn redact(text: &str) -> Cow<'_, str> {
    // A single word can be an identifier that a check depends on.
    let scope = if text.contains(char::is_whitespace) { Scope::All } else { Scope::Distinctive };
    redact_in_scope(text, scope)
}

fn redact_in_scope(text: &str, scope: Scope) -> Cow<'_, str> {
    let mut ranges = known::find(text, scope);
    let detected = detect::find(text).into_iter().map(|(_, range)| range);
    ranges.extend(detected.filter(|range| !references::is_placeholder(&text[range.clone()])));
    mask_matches(mask_ranges(text, ranges), user_patterns())
}

/// The value of a setting, for display.
pub(crate) fn redact_setting(name: &str, value: &str) -> String {
    let is_harmless = detect::is_ordinary(value) || references::is_placeholder(value);
    if detect::is_secret_name(name) && !is_harmless {
        return MASK.to_owned();
    }
    redact_in_scope(value, Scope::All).into_owned()
}

/// Redacts the user's patterns and distinctive known values in a document, such as a plan.
/// Returns `None` if there are no patterns and the document has no such value.
pub(crate) fn redact_document(document: &Value) -> Option<Value> {
    let mut redacted = document.clone();
    replace_strings(&mut redacted, "", &|_, text| {
        let masked = mask_ranges(text, known::find(text, Scope::Distinctive));
        mask_matches(masked, user_patterns()).into_owned()
    });
    (!user_patterns().is_empty() || redacted != *document).then_some(redacted)
}

fn mask_matches<'a>(text: Cow<'a, str>, patterns: &[Regex]) -> Cow<'a, str> {
    patterns.iter().fold(text, |text, pattern| match pattern.replace_all(&text, NoExpand(MASK)) {
        Cow::Owned(masked) => Cow::Owned(masked),
        Cow::Borrowed(_) => text,
    })
}

/// Sorts ranges and joins those that overlap.
fn merge_ranges(mut ranges: Vec<Range<usize>>) -> Vec<Range<usize>> {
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

fn mask_ranges(text: &str, ranges: Vec<Range<usize>>) -> Cow<'_, str> {
    let mut text = Cow::Borrowed(text);
    for range in merge_ranges(ranges).into_iter().rev() {
        text.to_mut().replace_range(range, MASK);
    }
    text
}

/// Redacts one JSON line of a history.
pub(super) fn redact_record(line: String) -> String {
    // Every message has a field `key`, which is not a secret name.
    let is_message_key =
        |offset| line[..offset].ends_with(",\"") && line[offset..].starts_with("key\":");
    // Neither is the kind `frame_passed`, which is among the most frequent.
    let is_kind = |offset: usize| {
        line[..offset].ends_with("{\"frame_") && line[offset..].starts_with("passed\":")
    };
    let may_have_secret_name =
        detect::has_hint(&line, |offset| is_message_key(offset) || is_kind(offset));
    if user_patterns().is_empty() && !may_have_secret_name && !known::has_hint(&line) {
        return line;
    }
    let Ok(original) = serde_json::from_str::<Value>(&line) else { return line };
    let mut record = original.clone();
    replace_strings(&mut record, "", &redact_field);
    // Database rows are redacted again from their originals, this time with digests.
    for pointer in pointers_to_columns(&original) {
        if let Some((values, unredacted)) =
            record.pointer_mut(&pointer).zip(original.pointer(&pointer))
        {
            values.clone_from(unredacted);
            replace_strings(values, "", &redact_column);
        }
    }
    let audit_row = original["event"]["audit_row"]["values"].as_str();
    if let Some(row) = audit_row.and_then(redact_audit_row) {
        record["event"]["audit_row"]["values"] = Value::String(row);
    }
    // Serialising again can change the order of the fields.
    if record == original { line } else { record.to_string() }
}

/// The objects of a record whose keys are the columns of a user's table.
fn pointers_to_columns(record: &Value) -> Vec<String> {
    let mut pointers = vec![String::from("/event/table/seed/digests")];
    for rows in ["/event/table/rows", "/event/table/seed/removed"] {
        let count = record.pointer(rows).and_then(Value::as_array).map_or(0, Vec::len);
        pointers.extend((0..count).map(|index| format!("{rows}/{index}/values")));
    }
    pointers
}

fn redact_field(name: &str, text: &str) -> String {
    if detect::is_secret_name(name) && !text.is_empty() {
        return MASK.to_owned();
    }
    // A pattern can match some digests by chance, which would make different values equal.
    if digests::is_digest(text) {
        return text.to_owned();
    }
    redact(text).into_owned()
}

/// Keeps different rows different.
fn redact_column(name: &str, text: &str) -> String {
    if digests::is_digest(text) {
        return text.to_owned();
    }
    keep_distinct(text, &redact_field(name, text))
}

/// Checks parse the row, so it must remain valid JSON.
fn redact_audit_row(text: &str) -> Option<String> {
    let original: Value = serde_json::from_str(text).ok()?;
    let mut row = original.clone();
    replace_strings(&mut row, "", &redact_column);
    let text = if row == original { text.to_owned() } else { row.to_string() };
    Some(mask_matches(Cow::Owned(text), user_patterns()).into_owned())
}

/// Replaces each string in a JSON value with `replace(field name, string)`.
fn replace_strings(value: &mut Value, name: &str, replace: &impl Fn(&str, &str) -> String) {
    match value {
        Value::String(text) => *text = replace(name, text),
        Value::Array(items) => items.iter_mut().for_each(|item| replace_strings(item, "", replace)),
        Value::Object(fields) => {
            fields.iter_mut().for_each(|(name, field)| replace_strings(field, name, replace));
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_redacted_in_urls_assignments_options_and_headers() {
        for (text, redacted) in [
            ("postgres://app:pa55@db:5432/x failed", "postgres://app:***@db:5432/x failed"),
            ("a pulsar+ssl://u:p:q@h, amqp://u2:p2@h", "a pulsar+ssl://u:***@h, amqp://u2:***@h"),
            ("password=abc&x=1 token: 'xyz' z", "password=***&x=1 token: '***' z"),
            ("sasl.jaas.config=x password=\"p;\"", "sasl.jaas.config=*** password=\"***\""),
            ("SMTP_PASSWORD=a&b, next", "SMTP_PASSWORD=***, next"),
            ("{ AWS_SECRET_ACCESS_KEY: 'a b&c' }", "{ AWS_SECRET_ACCESS_KEY: '***' }"),
            ("app --password abc x://u:a&b@h", "app --password *** x://u:***@h"),
            ("dsn https://5a6b7c8d9e@host/1", "dsn https://***@host/1"),
            ("Invalid token: eyJhbGciOi9", "Invalid token: ***"),
            ("Authorization: Bearer eyJhbGciOi.J9.x end", "Authorization: Bearer *** end"),
        ] {
            assert_eq!(redact(text), redacted);
            assert_eq!(redact(redacted), redacted, "redaction is idempotent");
        }
    }

    #[test]
    fn a_secret_in_a_frame_record_is_redacted() {
        let line = r#"{"event":{"frame_passed":{"name":"password=abc"}}}"#;
        assert_eq!(redact_record(line.to_owned()), line.replace("abc", MASK));
    }

    #[test]
    fn matches_of_user_patterns_are_redacted() {
        let parsed =
            parse_patterns("# customers\n\nACME-[0-9]+\n(?i)blue whale\n").expect("patterns");
        let text = "ACME-17 asked for the Blue Whale, $1";
        assert_eq!(mask_matches(Cow::Borrowed(text), &parsed), "*** asked for the ***, $1");
        assert!(matches!(mask_matches(Cow::Borrowed("nothing"), &parsed), Cow::Borrowed(_)));
    }

    #[test]
    fn invalid_or_too_broad_patterns_are_rejected() {
        let problems = parse_patterns("fine\n(\n.*\n[0-9]+\n").expect_err("three are wrong");
        let starts: Vec<&str> = problems.iter().filter_map(|problem| problem.get(..14)).collect();
        assert_eq!(starts, ["line 2 is not ", "line 3 matches", "line 4 matches"], "{problems:?}");
    }

    #[test]
    fn text_without_secrets_is_unchanged() {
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
            assert!(matches!(redact(text), Cow::Borrowed(_)), "{text}");
        }
        let line = r#"{"b":"http://x","a":{"token_count":"3"}}"#;
        assert_eq!(redact_record(line.to_owned()), line);
    }

    #[test]
    fn record_fields_with_secret_names_are_redacted() {
        let line = r#"{"effective":{"client.id":"c","sasl.password":"a b"},"error":"x://u:p@h"}"#;
        let redacted =
            r#"{"effective":{"client.id":"c","sasl.password":"***"},"error":"x://u:***@h"}"#;
        assert_eq!(redact_record(line.to_owned()), redacted);
        let line = r#"{"a":1,"key":"k-1","x-api-key":"abc"}"#;
        assert_eq!(redact_record(line.to_owned()), line.replace("abc", "***"));
    }

    #[test]
    fn a_seed_keeps_the_digests_of_a_column_with_a_secret_name() {
        let columns = serde_json::json!({"token": digest("token", "a")});
        let seed = serde_json::json!({"digests": columns, "removed": [{"values": columns}]});
        let line = serde_json::json!({"event": {"table": {"seed": seed}}}).to_string();
        assert_eq!(redact_record(line.clone()), line);
    }
}
