//! Keeps the secret values that this process knows, and finds them in strings, even if escaped.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::OnceLock;

use parking_lot::RwLock;
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use regex::Regex;

use super::detect;

/// Shorter values occur by chance too often to search for them.
pub(super) const MIN_BYTES: usize = 6;

static VALUES: RwLock<BTreeMap<String, Matcher>> = RwLock::new(BTreeMap::new());
static IDENTIFIERS: RwLock<BTreeSet<String>> = RwLock::new(BTreeSet::new());

/// Which values to search for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Only values that cannot be mistaken for an identifier or a keyword.
    Distinctive,
    /// Every value, including plain words and numbers, where they are not part of a longer word.
    All,
}

struct Matcher {
    /// The value's longest alphanumeric part, which no escaping changes.
    anchor: String,
    is_distinctive: bool,
    pattern: OnceLock<Option<Regex>>,
}

/// Redacts this value from now on, unless it is short or ordinary.
pub(crate) fn register(value: &str) {
    let decoded = percent_decode_str(value).decode_utf8_lossy();
    // Logs are redacted line by line, so each line of a PEM key must be known.
    let lines = value.lines().filter(|line| detect::is_distinctive(line));
    let identifiers = IDENTIFIERS.read();
    let mut values = VALUES.write();
    for form in lines.chain([value, &*decoded]).map(str::trim) {
        if form.len() < MIN_BYTES
            || values.contains_key(form)
            || detect::is_ordinary(form)
            || identifiers.iter().any(|id| id.contains(form))
        {
            continue;
        }
        let parts = form.split(|c: char| !c.is_ascii_alphanumeric());
        let anchor = parts.max_by_key(|part| part.len()).unwrap_or_default().to_owned();
        let is_distinctive = detect::is_distinctive(form);
        let matcher = Matcher { anchor, is_distinctive, pattern: OnceLock::new() };
        values.insert(form.to_owned(), matcher);
    }
}

/// Registers the secrets in a variable or option.
pub(super) fn register_setting(name: &str, value: &str) {
    if detect::is_secret_setting(name, value) {
        register(value);
    }
    for (_, range) in detect::find(value) {
        register(&value[range]);
    }
}

/// Stops searching for values that are part of these names, which link a plan to its files.
pub(crate) fn protect_identifiers(names: impl Iterator<Item = String>) {
    let mut identifiers = IDENTIFIERS.write();
    identifiers.extend(names);
    let mut values = VALUES.write();
    values.retain(|value, _| !identifiers.iter().any(|id| id.contains(value.as_str())));
}

/// Stops searching for a password that is also a name, such as `orders`. Reports need the word, and
/// its absence from them would reveal the password.
pub(crate) fn protect_plain_name(name: &str) {
    let is_new = !IDENTIFIERS.read().contains(name);
    if is_new && !detect::is_distinctive(name) {
        protect_identifiers(std::iter::once(name.to_owned()));
    }
}

/// A quick test that is true for every string with a known value.
pub(super) fn has_hint(text: &str) -> bool {
    let values = VALUES.read();
    values.values().any(|matcher| text.contains(&matcher.anchor))
}

/// The occurrences of known values. They can overlap.
pub(super) fn find(text: &str, scope: Scope) -> Vec<Range<usize>> {
    let is_whole_word = |range: &Range<usize>| {
        !text[..range.start].ends_with(char::is_alphanumeric)
            && !text[range.end..].starts_with(char::is_alphanumeric)
    };
    let values = VALUES.read();
    let mut occurrences = Vec::new();
    for (value, matcher) in values.iter() {
        let is_in_scope = scope == Scope::All || matcher.is_distinctive;
        if !is_in_scope || !text.contains(&matcher.anchor) {
            continue;
        }
        let compile = || Regex::new(&value.chars().map(char_pattern).collect::<String>()).ok();
        let mut ranges: Vec<Range<usize>> = match matcher.pattern.get_or_init(compile) {
            Some(pattern) => pattern.find_iter(text).map(|hit| hit.range()).collect(),
            // The value exceeds the size limit of a pattern.
            None => text.match_indices(value.as_str()).map(|(i, _)| i..i + value.len()).collect(),
        };
        ranges.retain(|range| matcher.is_distinctive || is_whole_word(range));
        occurrences.extend(ranges);
    }
    occurrences
}

/// A pattern for a character in plain text, JSON, a URL or XML. Encoders differ in which
/// characters they escape, so each one is matched separately.
fn char_pattern(c: char) -> String {
    let plain = c.to_string();
    if c.is_ascii_alphanumeric() {
        return plain;
    }
    let url = utf8_percent_encode(&plain, NON_ALPHANUMERIC);
    let json: Vec<String> = plain.encode_utf16().map(|unit| format!(r"\\+u{unit:04x}")).collect();
    let named = match c {
        '&' => "|&amp;",
        '<' => "|&lt;",
        '>' => "|&gt;",
        '"' => "|&quot;",
        '\'' => "|&apos;",
        ' ' => r"|\+",
        '\n' => r"|\\+n",
        '\r' => r"|\\+r",
        '\t' => r"|\\+t",
        _ => "",
    };
    let json = json.concat();
    let code = u32::from(c);
    format!(r"(?:(?i:{url}|{json}|&#0*{code};|&#x0*{code:x};){named}|\\*\x{{{code:x}}})")
}
