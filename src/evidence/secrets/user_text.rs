//! Redacts text that comes from the user's service: its logs, and the rows that a finding shows.
//!
//! No check reads a name in such text, so this removes more than [`redact`] can: credentials that
//! are known only by their shape, and the service's arguments, variables and messages.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::sync::{LazyLock, OnceLock};

use aho_corasick::AhoCorasick;
use parking_lot::RwLock;
use percent_encoding::percent_decode_str;
use regex::Regex;

use super::colours::redact_coloured;
use super::known::{self, Scope};
use super::origins::{self, Dictionary};
use super::references::literal_parts;
use super::{
    MASK, detect, encoded, keep_distinct, mask_ranges, merge_ranges, redact, register, shapes,
};

/// Text of this length does not occur by chance, even if it has only plain words.
const LONG_BYTES: usize = 16;
/// The search needs about 50 times the size of its values in memory.
const MAX_SEARCHED_BYTES: usize = 4 << 20;
/// One large response must not use up that limit.
const MAX_RESPONSE_STRINGS: usize = 1000;
/// A column or JSON field with one of these in its name holds a credential, or else a counter.
const CREDENTIAL_WORDS: &str = "passw secret token credential cookie webhook dsn signature";
/// The last words of names whose values are credentials even if they are short numbers.
const CODE_WORDS: &str = "pin cvv cvc otp ssn iban salt";
/// An HTTP client may log only the path of a URL.
const URL_SEPARATORS: [char; 6] = ['/', '?', '&', '=', '@', ' '];
/// A list or a document is logged in parts too.
const LIST_SEPARATORS: [char; 3] = [',', ';', '\n'];

/// A JSON string, and the colon that makes it a key.
pub(super) static QUOTED_STRING: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"("(?:[^"\\]|\\.)*")\s*(?<colon>:)?"#).expect("a constant pattern")
});

#[derive(Default)]
struct Registered {
    variables: RwLock<PrivateValues>,
    samples: RwLock<PrivateValues>,
    /// The values of both kinds that are too ordinary to search for, in lower case.
    plain: RwLock<BTreeSet<String>>,
    /// The variables that a service gets from the shell or from its `.env` file.
    inherited: RwLock<PrivateValues>,
    dictionary: RwLock<Dictionary>,
}

pub(super) fn dictionary() -> &'static RwLock<Dictionary> {
    &registered().dictionary
}

#[cfg(not(test))]
fn registered() -> &'static Registered {
    static VALUES: LazyLock<Registered> = LazyLock::new(Registered::default);
    &VALUES
}

/// Unit tests share a process, and the large samples of one would fill the lists for all.
#[cfg(test)]
fn registered() -> &'static Registered {
    thread_local!(static VALUES: &'static Registered = Box::leak(Box::default()));
    VALUES.with(|values| *values)
}

/// There can be thousands of them, so they are searched for in one pass.
#[derive(Default)]
struct PrivateValues {
    values: BTreeSet<String>,
    bytes: usize,
    search: OnceLock<Option<AhoCorasick>>,
}

fn is_searchable(value: &str) -> bool {
    detect::is_distinctive(value) || value.len() >= LONG_BYTES
}

fn add(list: &RwLock<PrivateValues>, value: &str) {
    let value = value.trim();
    if is_searchable(value) {
        let mut list = list.write();
        let has_room = list.bytes + value.len() <= MAX_SEARCHED_BYTES;
        if has_room && list.values.insert(value.to_owned()) {
            list.bytes += value.len();
            list.search = OnceLock::new();
        }
    } else {
        registered().plain.write().insert(value.to_lowercase());
    }
}

/// Adds the parts of a larger value that cannot be words of a program or a log.
fn add_distinctive<'a>(list: &RwLock<PrivateValues>, parts: impl IntoIterator<Item = &'a str>) {
    for part in parts.into_iter().filter(|part| detect::is_distinctive(part.trim())) {
        add(list, part);
    }
}

/// Whether a word in lower case is a value from a variable or a sample, however ordinary.
pub(crate) fn is_user_word(word: &str) -> bool {
    let is_plain = registered().plain.read().contains(word);
    is_plain || redact_statement(word) != word
}

fn find(list: &RwLock<PrivateValues>, text: &str) -> Vec<Range<usize>> {
    let list = list.read();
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
        add(&registered().variables, part);
        for piece in part.split(URL_SEPARATORS) {
            add(&registered().variables, piece);
        }
        add_distinctive(&registered().samples, part.split(LIST_SEPARATORS));
        add_distinctive(&registered().samples, strings_of(part).iter().map(String::as_str));
    }
}

/// Like [`register_variable`], for a value that the user did not choose for the test. It can be
/// the name of a branch or a repository, so its parts stay readable if a protected name has them.
pub(crate) fn register_inherited(value: &str) {
    let top_folder = value.strip_prefix('/').and_then(|rest| rest.split(['/', ':']).next());
    // A secret in Base64 can start with a slash too.
    let is_path = top_folder.is_some_and(|folder| Path::new("/").join(folder).exists());
    if is_path || Path::new(value).exists() {
        return;
    }
    let strings = strings_of(value);
    let items = value.split(LIST_SEPARATORS).chain(strings.iter().map(String::as_str));
    let distinctive = items.filter(|item| detect::is_distinctive(item.trim()));
    for part in value.split(URL_SEPARATORS).chain([value]).chain(distinctive).map(str::trim) {
        if is_searchable(part) && !origins::is_part_of_name(part) {
            add(&registered().inherited, part);
        }
    }
}

/// Redacts the values in a command from now on, except for the names of files and classes.
pub(crate) fn register_arguments(command: &[String]) {
    for argument in command.iter().filter(|argument| !names_code(argument)) {
        let is_script = argument.contains(char::is_whitespace);
        let mut follows_option = false;
        for word in literal_parts(argument).into_iter().flat_map(str::split_whitespace) {
            let value = without_option(word).trim_matches(['"', '\'', ';']);
            // The other words of a script are code, which tracebacks and statements repeat.
            let is_value = !is_script || follows_option || word.starts_with('-');
            follows_option = word.starts_with('-');
            if names_code(value) {
                continue;
            }
            add_distinctive(&registered().variables, is_value.then_some(value));
            let pieces = value.split(|c: char| "/?&=@:,;()'\"".contains(c));
            add_distinctive(
                &registered().samples,
                pieces.filter(|piece| piece.contains(char::is_numeric)),
            );
        }
        let value = without_option(argument);
        if value.len() >= LONG_BYTES && !names_code(value) {
            add(&registered().samples, value);
        }
    }
}

/// The value in `--name=VALUE`, `-Dname=VALUE` or `-pVALUE`, or a word that is no option.
fn without_option(word: &str) -> &str {
    match word.trim_end_matches('=').find('=') {
        Some(offset) if word.starts_with('-') => &word[offset + 1..],
        _ if word.starts_with("--") => "",
        _ if word.starts_with('-') => word.get(2..).unwrap_or_default(),
        _ => word,
    }
}

/// Stack traces need paths, and names such as `com.example.OrderConsumer`.
fn names_code(text: &str) -> bool {
    let is_path = text.starts_with('/') || text.starts_with("./");
    let is_qualified =
        text.contains('.') && text.chars().all(|c| c.is_ascii_alphabetic() || "._/-".contains(c));
    is_qualified || is_path && !text.contains(' ') || Path::new(text).exists()
}

/// Redacts the ids and tokens in the path and query of a request in logs from now on.
pub(crate) fn register_path(target: &str) {
    let parts = literal_parts(target).into_iter();
    for piece in parts.flat_map(|part| part.split(['/', '?', '&', '='])) {
        add_distinctive(
            &registered().samples,
            [piece, &*percent_decode_str(piece).decode_utf8_lossy()],
        );
    }
}

/// Redacts the distinctive strings of an HTTP response in logs from now on. Its plain words often
/// name routes, so they do not count as the user's.
pub(crate) fn register_response(body: &str) {
    for text in strings_of(body).iter().take(MAX_RESPONSE_STRINGS) {
        add_distinctive(&registered().samples, literal_parts(text));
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
            add(&registered().samples, part);
            // Logs are redacted line by line.
            part.lines().for_each(|line| add(&registered().samples, line));
        }
    }
    let is_json = template.contains("\":") || template.trim_start().starts_with(['[', '"']);
    if !is_json {
        // The fields of XML, CSV or a form.
        for part in literal_parts(template) {
            add_distinctive(
                &registered().samples,
                part.split(|c: char| "<>&=,;|\"\t\n".contains(c)),
            );
        }
    }
}

/// The string values in a template, as written and unescaped, or else the whole template. It need
/// not be valid JSON, because a placeholder can stand for a number.
fn strings_of(template: &str) -> Vec<String> {
    if !template.contains('"') {
        return vec![template.to_owned()];
    }
    let mut strings = Vec::new();
    for found in QUOTED_STRING.captures_iter(template) {
        let quoted = &found[1];
        let is_address = quoted.trim_start_matches(['"', '@']).contains('@');
        if found.name("colon").is_some() && !is_address {
            continue;
        }
        strings.push(quoted[1..quoted.len() - 1].to_owned());
        let Ok(text) = serde_json::from_str::<String>(quoted) else { continue };
        if text.starts_with(['{', '[']) {
            strings.extend(strings_of(&text));
        }
        strings.push(text);
    }
    strings
}

/// Redacts a line of a service's or a store's log. Imported text is shown by its origin.
pub(crate) fn redact_log(text: &str) -> Cow<'_, str> {
    redact_coloured(text, label_and_redact)
}

fn label_and_redact(text: &str) -> Cow<'_, str> {
    let Registered { variables, samples, inherited, .. } = registered();
    let search = |plain: &str| {
        [find_all(plain, &[variables, samples, inherited]), origins::find(plain)].concat()
    };
    let redacted = redact(text);
    let ranges = find_with_encoded(&redacted, &search);
    if ranges.is_empty() { redacted } else { Cow::Owned(label_ranges(&redacted, ranges)) }
}

/// Shows the text of samples and dumps by its origin, and leaves the values of variables readable.
pub(crate) fn label_imported_text(text: &str) -> String {
    label_ranges(text, origins::find(text))
}

fn label_ranges(text: &str, ranges: Vec<Range<usize>>) -> String {
    let mut labelled = String::new();
    let mut copied_up_to = 0;
    for range in merge_ranges(ranges) {
        let label = origins::label(&text[range.clone()]);
        labelled.extend([&text[copied_up_to..range.start], label.as_deref().unwrap_or(MASK)]);
        copied_up_to = range.end;
    }
    labelled + &text[copied_up_to..]
}

/// Redacts a statement that has no values. Checks compare its words, so neither a word of a sample
/// nor the runner's environment may change them.
pub(crate) fn redact_statement(text: &str) -> Cow<'_, str> {
    redact_with_encoded(text, &[&registered().variables, &registered().samples])
}

/// A broker logs many lines but no messages, so nothing is decoded.
pub(crate) fn redact_broker_log(text: &str) -> Cow<'_, str> {
    redact_coloured(text, |text| {
        redact_with(text, &[&registered().variables, &registered().samples])
    })
}

/// Redacts the credentials in a stored value. The rest of a sample stays until the value is shown.
pub(crate) fn redact_stored(value: &str) -> Cow<'_, str> {
    redact_with(value, &[&registered().variables, &registered().inherited])
}

fn redact_with_encoded<'a>(text: &'a str, lists: &[&RwLock<PrivateValues>]) -> Cow<'a, str> {
    // As in `redact_with`, names must be read before anything masks them.
    let redacted = redact(text);
    let ranges = find_with_encoded(&redacted, &|plain| find_all(plain, lists));
    mask_further(redacted, ranges)
}

fn find_with_encoded(text: &str, search: encoded::Search<'_>) -> Vec<Range<usize>> {
    let search_decoded =
        |decoded: &str| [known::find(decoded, Scope::All), search(decoded)].concat();
    [encoded::find(text, &search_decoded), shapes::find(text), search(text)].concat()
}

fn redact_with<'a>(text: &'a str, lists: &[&RwLock<PrivateValues>]) -> Cow<'a, str> {
    // This comes first, because it needs the names and whole values that the rest could mask.
    let redacted = redact(text);
    let ranges = [shapes::find(&redacted), find_all(&redacted, lists)].concat();
    mask_further(redacted, ranges)
}

fn find_all(text: &str, lists: &[&RwLock<PrivateValues>]) -> Vec<Range<usize>> {
    lists.iter().flat_map(|list| find(list, text)).collect()
}

fn mask_further(redacted: Cow<'_, str>, ranges: Vec<Range<usize>>) -> Cow<'_, str> {
    if ranges.is_empty() {
        return redacted;
    }
    Cow::Owned(mask_ranges(&redacted, ranges).into_owned())
}

/// Different values stay different.
pub(super) fn show_without_credentials(column: &str, value: &str) -> String {
    let name = column.to_ascii_lowercase();
    let last_word = name.rsplit(['_', '-', '.']).next().unwrap_or_default();
    let is_number = value.parse::<f64>().is_ok();
    let is_credential = detect::is_secret_setting(column, value)
        || CODE_WORDS.split(' ').any(|word| word == last_word)
        || !is_number && CREDENTIAL_WORDS.split(' ').any(|word| name.contains(word));
    let shown = if is_credential {
        Cow::Borrowed(MASK)
    } else {
        redact_with_encoded(value, &[&registered().variables, &registered().inherited])
    };
    keep_distinct(value, &shown)
}

#[cfg(test)]
mod tests {
    use super::super::show_column;
    use super::*;

    #[test]
    fn colour_codes_do_not_hide_a_secret() {
        for (text, redacted) in [
            ("\x1b[36mpassword\x1b[0m=\x1b[35mZq4colour1\x1b[0m a=1", "password=*** a=1"),
            ("{ token: \x1b[32m'Zq4 colour2'\x1b[39m }", "{ token: '***' }"),
            ("card \x1b[1;33m4111111111111111\x1b[m", "card ***"),
            ("\x1b[32mINFO\x1b[0m started", "\x1b[32mINFO\x1b[0m started"),
        ] {
            assert_eq!(redact_log(text), redacted);
            assert_eq!(redact_broker_log(text), redacted);
        }
    }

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
    fn arguments_are_redacted_except_for_code() {
        let script = "cli -a ZqSixScript dump zq_processed_events";
        let command = ["java", "zq.OrderConsumer", "-pZq6joined1", "--as=Zq6named22", script];
        register_arguments(&command.map(String::from));
        assert_eq!(redact_log("-pZq6joined1 Zq6named22 ZqSixScript"), "-p*** *** ***");
        let code = "at zq.OrderConsumer: dump zq_processed_events";
        assert_eq!(redact_log(code), code);
    }

    #[test]
    fn nested_fields_of_samples_are_redacted_when_escaped() {
        register_sample("", r#"{"body":"{\"name\":\"Zq5 Müller\"}","zq5@example.test":1}"#);
        register_sample("", r#"<order id="{event}"><to>Zq5street7</to></order>"#);
        assert_eq!(redact_log(r"Zq5 M\u00fcller zq5%40example.test Zq5street7"), "*** *** ***");
    }

    #[test]
    fn a_password_that_is_the_name_of_its_database_is_redacted_only_as_a_password() {
        let variables = [
            ("A_PASSWORD", "zqparcels"),
            ("DB_NAME", "zqparcels"),
            ("URL", "mysql://app:zqstocks@db/zqstocks"),
        ];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        super::super::register_process(&[], &variables.into());
        let redacted = redact_log("zqparcels and zqstocks differ, password=zqparcels");
        assert_eq!(redacted, "zqparcels and zqstocks differ, password=***");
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
