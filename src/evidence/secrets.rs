//! Secrets in what workers and servers say: passwords in addresses, tokens, values of such options,
//! and whatever fits a pattern of the user. Text or a line of JSON comes in; the same with `***` in
//! the place of each secret comes out.
//! It must never touch a line without one: evidence stays as it was said.

use std::borrow::Cow;
use std::sync::OnceLock;

use regex::{NoExpand, Regex};
use serde_json::Value;

/// What stands in the place of a secret.
const HIDDEN: &str = "***";

/// Parts of names whose value is a secret, in lower case.
const NAMES: [&str; 8] =
    ["password", "passwd", "secret", "token", "credential", "apikey", "api_key", "jaas.config"];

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
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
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

/// Text in which addresses have no password, `password=`, `token:` and the like no value, and
/// nothing fits a pattern of the user.
pub fn hide(text: &str) -> Cow<'_, str> {
    without(hide_known(text), own())
}

/// A value in whose texts nothing fits a pattern of the user; none where there are no patterns.
pub fn without_own(value: &Value) -> Option<Value> {
    (!own().is_empty()).then(|| {
        let mut value = value.clone();
        each_text(&mut value, &|text| without(Cow::Borrowed(text), own()));
        value
    })
}

fn without<'a>(text: Cow<'a, str>, patterns: &[Regex]) -> Cow<'a, str> {
    patterns.iter().fold(text, |text, pattern| match pattern.replace_all(&text, NoExpand(HIDDEN)) {
        Cow::Owned(hidden) => Cow::Owned(hidden),
        Cow::Borrowed(_) => text,
    })
}

fn hide_known(text: &str) -> Cow<'_, str> {
    let mut hidden = Cow::Borrowed(text);
    let mut from = 0;
    while let Some((start, end)) = next_secret(&hidden, from) {
        if &hidden[start..end] != HIDDEN {
            hidden.to_mut().replace_range(start..end, HIDDEN);
        }
        from = start + HIDDEN.len();
    }
    hidden
}

/// A line of JSON without secrets: neither in its texts, nor as values of names that say so.
pub(super) fn hide_in_json(line: String) -> String {
    let lower = line.to_ascii_lowercase();
    if own().is_empty() && !NAMES.iter().chain(&["://", "bearer "]).any(|word| lower.contains(word))
    {
        return line;
    }
    let Ok(said) = serde_json::from_str::<Value>(&line) else { return line };
    let mut value = said.clone();
    clean(&mut value);
    // Written anew only where something is hidden: the order of its fields may change.
    if value == said { line } else { value.to_string() }
}

fn clean(value: &mut Value) {
    hide_named(value);
    each_text(value, &|text| hide(text));
}

/// Hides the texts of fields whose names say that they are secret.
fn hide_named(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(hide_named),
        Value::Object(fields) => {
            for (name, value) in fields {
                match value {
                    Value::String(text) if is_secret(name) && !text.is_empty() => {
                        HIDDEN.clone_into(text);
                    }
                    _ => hide_named(value),
                }
            }
        }
        _ => {}
    }
}

fn each_text(value: &mut Value, hidden: &impl Fn(&str) -> Cow<'_, str>) {
    match value {
        Value::String(text) => {
            if let Cow::Owned(less) = hidden(text) {
                *text = less;
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| each_text(item, hidden)),
        Value::Object(fields) => fields.values_mut().for_each(|field| each_text(field, hidden)),
        _ => {}
    }
}

fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    NAMES.iter().any(|own| name.ends_with(own))
}

/// Where the next secret behind this place is.
fn next_secret(text: &str, from: usize) -> Option<(usize, usize)> {
    let rest = &text[from..];
    let found = [in_address(rest), after_name(rest), after_bearer(rest)];
    let first = found.into_iter().flatten().min()?;
    Some((from + first.0, from + first.1))
}

/// `scheme://user:HERE@host`
fn in_address(text: &str) -> Option<(usize, usize)> {
    for (at, mark) in text.match_indices("://") {
        let start = at + mark.len();
        let end = text[start..].find(ends_value).map_or(text.len(), |end| start + end);
        let authority = text[start..end].split('/').next().unwrap_or_default();
        let Some((user, _)) = authority.rsplit_once('@') else { continue };
        if let Some((name, password)) = user.split_once(':').filter(|(_, word)| !word.is_empty()) {
            let begin = start + name.len() + 1;
            return Some((begin, begin + password.len()));
        }
    }
    None
}

/// `password=HERE`, `token: HERE`, with or without quotes.
fn after_name(text: &str) -> Option<(usize, usize)> {
    let lower = text.to_ascii_lowercase();
    let found = NAMES.iter().flat_map(|name| {
        lower.match_indices(*name).filter_map(|(at, name)| value_at(text, at + name.len()))
    });
    found.min()
}

/// The value behind a name that ends here, if there is a `=` or `:` between them.
fn value_at(text: &str, name_end: usize) -> Option<(usize, usize)> {
    let rest = text[name_end..].trim_start_matches(['"', '\'']).trim_start();
    let rest = rest.strip_prefix(['=', ':'])?.trim_start().trim_start_matches(['"', '\'']);
    let start = text.len() - rest.len();
    let length = rest.find(ends_value).unwrap_or(rest.len());
    (length > 0).then_some((start, start + length))
}

/// `Bearer HERE`
fn after_bearer(text: &str) -> Option<(usize, usize)> {
    const WORD: &str = "bearer ";
    let start = text.to_ascii_lowercase().find(WORD)? + WORD.len();
    let length = text[start..].find(ends_value).unwrap_or(text.len() - start);
    (length > 0).then_some((start, start + length))
}

fn ends_value(c: char) -> bool {
    c.is_whitespace() || matches!(c, '"' | '\'' | ',' | ';' | '&' | ')' | '}' | ']' | '<' | '>')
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
            ("sasl.jaas.config=x password=\"p;\"", "sasl.jaas.config=*** password=\"***;\""),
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
    }
}
