//! Redacts text that comes from the user's service: its logs, and the rows that a finding shows.
//!
//! No check reads a name in such text, so this removes more than [`redact`] can: credentials that
//! are known only by their shape, and the values of the service's variables and sample messages.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{LazyLock, OnceLock, PoisonError, RwLock};

use aho_corasick::AhoCorasick;
use regex::Regex;

use super::references::literal_parts;
use super::{MASK, detect, keep_distinct, mask_ranges, redact, register, shapes};

/// Text of this length does not occur by chance, even if it has only plain words.
const LONG_BYTES: usize = 16;
/// The search needs about 50 times the size of its values in memory.
const MAX_SEARCHED_BYTES: usize = 4 << 20;
/// A column or JSON field with one of these in its name holds a credential, or else a counter.
const CREDENTIAL_WORDS: &str = "passw secret token credential cookie webhook dsn signature";
/// The last words of names whose values are credentials even if they are short numbers.
const CODE_WORDS: &str = "pin cvv cvc otp ssn iban salt";

static VARIABLE_VALUES: RwLock<PrivateValues> = RwLock::new(PrivateValues::new());
static SAMPLE_VALUES: RwLock<PrivateValues> = RwLock::new(PrivateValues::new());
/// The values of both kinds that are too ordinary to search for, in lower case.
static PLAIN_VALUES: RwLock<BTreeSet<String>> = RwLock::new(BTreeSet::new());

/// There can be thousands of them, so they are searched for in one pass.
struct PrivateValues {
    values: BTreeSet<String>,
    bytes: usize,
    search: OnceLock<Option<AhoCorasick>>,
}

impl PrivateValues {
    const fn new() -> Self {
        Self { values: BTreeSet::new(), bytes: 0, search: OnceLock::new() }
    }
}

fn add(list: &RwLock<PrivateValues>, value: &str) {
    let value = value.trim();
    if detect::is_distinctive(value) || value.len() >= LONG_BYTES {
        let mut list = list.write().unwrap_or_else(PoisonError::into_inner);
        let has_room = list.bytes + value.len() <= MAX_SEARCHED_BYTES;
        if has_room && list.values.insert(value.to_owned()) {
            list.bytes += value.len();
            list.search = OnceLock::new();
        }
    } else {
        PLAIN_VALUES.write().unwrap_or_else(PoisonError::into_inner).insert(value.to_lowercase());
    }
}

/// Whether a word in lower case is a value from a variable or a sample, however ordinary.
pub(crate) fn is_user_word(word: &str) -> bool {
    let is_plain = PLAIN_VALUES.read().unwrap_or_else(PoisonError::into_inner).contains(word);
    is_plain || redact_log(word) != word
}

fn find(list: &RwLock<PrivateValues>, text: &str) -> Vec<Range<usize>> {
    let list = list.read().unwrap_or_else(PoisonError::into_inner);
    if list.values.is_empty() {
        return Vec::new();
    }
    let search = list.search.get_or_init(|| AhoCorasick::new(&list.values).ok());
    let Some(search) = search else { return Vec::new() };
    search.find_overlapping_iter(text).map(|hit| hit.range()).collect()
}

/// Redacts the value of one of a service's variables from now on, unless it is a path.
pub(crate) fn register_variable(value: &str) {
    if value.starts_with('/') || value.starts_with("./") {
        return;
    }
    for part in literal_parts(value) {
        add(&VARIABLE_VALUES, part);
        // An HTTP client may log only the path of a URL.
        for piece in part.split(['/', '?', '&', '=', '@', ' ']) {
            add(&VARIABLE_VALUES, piece);
        }
    }
}

/// Redacts the strings of a message template in logs from now on, and its secrets everywhere.
/// `name` is that of a header, or else empty.
pub(crate) fn register_sample(name: &str, template: &str) {
    let mut secrets: Vec<&str> = Vec::new();
    secrets.extend(detect::find(template).into_iter().map(|(_, range)| &template[range]));
    secrets.extend(detect::is_secret_name(name).then_some(template));
    for part in secrets.into_iter().flat_map(literal_parts) {
        if detect::is_distinctive(part) {
            register(part);
        }
    }
    for text in strings_of(template) {
        for part in literal_parts(&text) {
            add(&SAMPLE_VALUES, part);
        }
    }
}

/// The string values in a template, as written and unescaped, or else the whole template. It need
/// not be valid JSON, because a placeholder can stand for a number.
fn strings_of(template: &str) -> Vec<String> {
    static STRING: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"("(?:[^"\\]|\\.)*")\s*(?<colon>:)?"#).expect("a constant pattern")
    });
    if !template.contains('"') {
        return vec![template.to_owned()];
    }
    let mut strings = Vec::new();
    for found in STRING.captures_iter(template).filter(|found| found.name("colon").is_none()) {
        let quoted = &found[1];
        strings.push(quoted[1..quoted.len() - 1].to_owned());
        strings.extend(serde_json::from_str::<String>(quoted).ok());
    }
    strings
}

/// Redacts a line of a service's or a server's log.
pub(crate) fn redact_log(text: &str) -> Cow<'_, str> {
    redact_with(text, &[&VARIABLE_VALUES, &SAMPLE_VALUES])
}

/// Redacts the credentials in a stored value. The rest of a sample stays, to explain a failure.
pub(crate) fn redact_stored(value: &str) -> Cow<'_, str> {
    redact_with(value, &[&VARIABLE_VALUES])
}

fn redact_with<'a>(text: &'a str, lists: &[&RwLock<PrivateValues>]) -> Cow<'a, str> {
    // This comes first, because it needs the names and whole values that the rest could mask.
    let redacted = redact(text);
    let mut ranges = shapes::find(&redacted);
    for list in lists {
        ranges.extend(find(list, &redacted));
    }
    if ranges.is_empty() {
        return redacted;
    }
    Cow::Owned(mask_ranges(&redacted, ranges).into_owned())
}

/// A column's value as a finding shows it. Different values stay different.
pub(crate) fn show_column(column: &str, value: &str) -> String {
    let name = column.to_ascii_lowercase();
    let last_word = name.rsplit(['_', '-', '.']).next().unwrap_or_default();
    let is_number = value.parse::<f64>().is_ok();
    let is_credential = detect::is_secret_setting(column, value)
        || CODE_WORDS.split(' ').any(|word| word == last_word)
        || !is_number && CREDENTIAL_WORDS.split(' ').any(|word| name.contains(word));
    let shown = if is_credential { Cow::Borrowed(MASK) } else { redact_stored(value) };
    keep_distinct(value, &shown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_redacted_by_their_shape() {
        for (text, redacted) in [
            ("card=4111111111111111, 3782 822463 10005.", "card=***, ***."),
            ("'5555-5555-5555-4444'", "'***'"),
            ("sent Basic em9lOmh1bnRlcjI= twice", "sent *** twice"),
            ("hash $2b$12$Zq8hash9f8e7d6c5b4a", "hash ***"),
            ("POST https://hooks.slack.com/services/T0/B0/Zq8hook7Ui1", "POST https://***"),
            ("https://Zq8dsn5a6b7c8d@sentry.example/1", "https://***@sentry.example/1"),
            ("-----BEGIN PRIVATE KEY-----\nMIIE\n", "-----BEGIN ***\n"),
        ] {
            assert_eq!(redact_log(text), redacted);
        }
        for text in [
            "4111111111111112 1798286403123456 0.4111111111111111",
            "run 261226084529-7549-0 größe",
            "Basic authentication in task-1a2b3c4d5e",
        ] {
            assert!(matches!(redact_log(text), Cow::Borrowed(_)), "{text}");
        }
    }

    #[test]
    fn variables_are_redacted_in_logs_and_rows_but_samples_only_in_logs() {
        register_variable("http://{broker}/hooks/Zq9hook7Ui1");
        register_variable("earliest");
        register_sample("", r#"{"zq9Email":"zq9@example.test","n":{amount},"token":"Zq9tok5Tn6"}"#);
        let text = "earliest Zq9hook7Ui1 zq9Email zq9@example.test Zq9tok5Tn6";
        assert_eq!(redact_log(text), "earliest *** zq9Email *** ***");
        assert_eq!(redact_stored(text), "earliest *** zq9Email zq9@example.test ***");
    }

    #[test]
    fn a_shown_column_loses_only_its_credentials() {
        for (column, value) in [
            ("password_hash", "plain"),
            ("body.credentials.1", "zoe"),
            ("card.cvv", "123"),
            ("card", "4111111111111111"),
        ] {
            let shown = show_column(column, value);
            assert!(shown.starts_with('#') && shown.ends_with(" ***"), "{column}: {shown}");
        }
        assert_ne!(show_column("token", "a"), show_column("token", "b"));
        for (column, value) in [("tokens_used", "331"), ("customer", "Zoë"), ("shipping", "air")] {
            assert_eq!(show_column(column, value), value);
        }
    }
}
