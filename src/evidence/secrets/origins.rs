//! Knows where the text of samples and seed data comes from, and finds that text in other text.
//!
//! A value is known by its words in upper case, so it is also found with other punctuation or in
//! another case. Only hashes are kept, because a dump can be large.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::hash::{BuildHasher, Hasher};
use std::ops::Range;
use std::sync::{Arc, LazyLock};

use regex::Regex;
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet, FxHasher};

use super::digests::{is_generated, short_digest};
use super::references::literal_parts;
use super::user_text::{QUOTED_STRING, dictionary};

/// About 40 MiB. Each word of a value needs one entry.
const MAX_ENTRIES: usize = 500_000;
/// This many words at the start of a value identify it, even if the rest was cut off.
const MIN_START_WORDS: usize = 4;
/// A value with more words is a sentence, whose capitalised words need not be names.
const MAX_NAME_WORDS: usize = 6;
/// Shorter text is found only in its own case.
const MIN_WORD_BYTES: usize = 3;
/// Text without letters needs as many digits as a telephone number or a date has.
pub(super) const MIN_DIGITS: usize = 7;
/// Chinese and Japanese have no spaces, so each character from here on is a word.
const FIRST_IDEOGRAPH: char = '\u{2e80}';
const MAX_FIELD_BYTES: usize = 40;
/// As in `sha256`. A key with more digits is an id.
const MAX_FIELD_DIGITS: usize = 3;

#[derive(Default)]
pub(super) struct Dictionary {
    /// Whether the run has imported data that must not be shown.
    is_enabled: bool,
    /// By the key of their words.
    entries: FxHashMap<u64, Entry>,
    /// The origins whose label without a digest already stands for a value.
    labelled: BTreeSet<Arc<str>>,
    /// The names of topics, tables and so on, which a log needs even if a value equals them.
    names: BTreeSet<String>,
    name_keys: FxHashSet<u64>,
}

struct Entry {
    origin: Arc<str>,
    kind: EntryKind,
    /// A hash of the text as it was written.
    spelling: u64,
}

/// Of two entries with the same words, the greater is kept.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum EntryKind {
    /// Too few words of a value to identify it.
    Start,
    /// A part of a value, or one of many values with the same origin.
    Text,
    /// The only value that its origin alone stands for.
    Field,
}

/// Shows text by its origin from now on.
pub(crate) fn conceal_imported_text() {
    dictionary().write().is_enabled = true;
}

pub(crate) fn conceals_imported_text() -> bool {
    dictionary().read().is_enabled
}

pub(super) fn is_full() -> bool {
    dictionary().read().entries.len() >= MAX_ENTRIES
}

/// Keeps a name readable in logs, even if a sample or an inherited variable has it.
pub(crate) fn protect_name(name: &str) {
    let mut dictionary = dictionary().write();
    if dictionary.names.insert(name.to_owned()) {
        dictionary.name_keys.extend(key_of(name));
    }
}

pub(super) fn is_part_of_name(text: &str) -> bool {
    dictionary().read().names.iter().any(|name| name.contains(text))
}

/// Registers the key, the value or a header of a sample, whose number is counted from 1.
pub(crate) fn register_origin(number: usize, place: &str, template: &str) {
    for (field, text) in fields_of(as_name(place).unwrap_or("header"), template) {
        let origin: Arc<str> = Arc::from(format!("sample {number}: {field}"));
        let mut dictionary = dictionary().write();
        for part in literal_parts(&text) {
            dictionary.add_value(&origin, part.trim(), EntryKind::Field);
        }
    }
}

/// Registers a value of a dump. `origin` starts with `table ` or `seed `.
pub(super) fn register_seed(origin: &str, value: &str) {
    let origin: Arc<str> = Arc::from(origin);
    for (_, text) in fields_of("", value) {
        dictionary().write().add_value(&origin, text.trim(), EntryKind::Text);
    }
}

/// `None` if the name of a field or table may itself be data, as an address can be a JSON key.
pub(super) fn as_name(name: &str) -> Option<&str> {
    let is_name = (1..=MAX_FIELD_BYTES).contains(&name.len())
        && name.chars().all(|c| c.is_alphanumeric() || "_-$".contains(c))
        && count_digits(name) <= MAX_FIELD_DIGITS;
    is_name.then_some(name)
}

pub(super) fn count_digits(text: &str) -> usize {
    text.chars().filter(|c| c.is_numeric()).count()
}

/// The strings of a document, each with the name of its field. It need not be valid JSON, because
/// a placeholder can stand for a number.
fn fields_of(name: &str, document: &str) -> Vec<(String, String)> {
    let is_json = document.trim_start().starts_with(['{', '[', '"']) && document.contains('"');
    if !is_json {
        // The fields of XML, CSV or a form, and the lines of a text.
        let pieces = document.split(|c: char| "<>&=,;|\"\t\n".contains(c));
        let texts = std::iter::once(document).chain(pieces.filter(|piece| *piece != document));
        return texts.map(|text| (name.to_owned(), text.to_owned())).collect();
    }
    let mut fields = Vec::new();
    let mut field = name.to_owned();
    for found in QUOTED_STRING.captures_iter(document) {
        let quoted = &found[1];
        let text = serde_json::from_str::<String>(quoted)
            .unwrap_or_else(|_| quoted[1..quoted.len() - 1].to_owned());
        if found.name("colon").is_some() && as_name(text.trim_start_matches('@')).is_some() {
            field = text;
        } else {
            fields.extend(fields_of(&field, &text));
        }
    }
    fields
}

impl Dictionary {
    fn add_value(&mut self, origin: &Arc<str>, value: &str, kind: EntryKind) {
        if is_generated(value) {
            return;
        }
        self.add(origin, value, kind);
        // A service may log only a first name, or only the user of an address.
        if let Some((user, _)) = value.split_once('@') {
            self.add(origin, user, EntryKind::Text);
        }
        let words = words_of(value);
        if words.len() <= MAX_NAME_WORDS {
            let words = words.into_iter().map(|word| &value[word]);
            for word in words.filter(|word| word.len() >= MIN_WORD_BYTES) {
                if word.starts_with(char::is_uppercase) {
                    self.add(origin, word, EntryKind::Text);
                }
            }
        }
    }

    fn add(&mut self, origin: &Arc<str>, text: &str, kind: EntryKind) {
        let words = words_of(text);
        let spelling = FxBuildHasher.hash_one(text);
        let whole_kind = if self.labelled.contains(origin) { EntryKind::Text } else { kind };
        for (count, (key, _)) in (1..).zip(keys(text, &words)) {
            let kind = match count {
                _ if count == words.len() => whole_kind,
                MIN_START_WORDS.. => EntryKind::Text,
                _ => EntryKind::Start,
            };
            let has_room = self.entries.len() < MAX_ENTRIES;
            if self.entries.get(&key).map_or(has_room, |known| known.kind < kind) {
                self.entries.insert(key, Entry { origin: Arc::clone(origin), kind, spelling });
                if kind == EntryKind::Field {
                    self.labelled.insert(Arc::clone(origin));
                }
            }
        }
    }

    /// The longest value that starts with the first of these words, as its range and its entry.
    fn longest_match(&self, text: &str, words: &[Range<usize>]) -> Option<(Range<usize>, &Entry)> {
        let start = words.first()?.start;
        let mut longest = None;
        for (key, end) in keys(text, words) {
            let Some(entry) = self.entries.get(&key) else { break };
            if entry.is_identified_by(&text[start..end]) && !self.name_keys.contains(&key) {
                longest = Some((start..end, entry));
            }
        }
        longest
    }

    fn matches(&self, text: &str) -> Vec<(Range<usize>, &Entry)> {
        let mut matches: Vec<(Range<usize>, &Entry)> = Vec::new();
        if !self.is_enabled {
            return matches;
        }
        let words = words_of(text);
        for (index, word) in words.iter().enumerate() {
            if matches.last().is_none_or(|(last, _)| last.end <= word.start) {
                matches.extend(self.longest_match(text, &words[index..]));
            }
        }
        matches
    }
}

impl Entry {
    /// Whether text with its words is unlikely to be there by chance.
    fn is_identified_by(&self, text: &str) -> bool {
        if self.kind == EntryKind::Start {
            return false;
        }
        if !text.contains(char::is_alphabetic) {
            return count_digits(text) >= MIN_DIGITS;
        }
        text.len() >= MIN_WORD_BYTES
            || text.len() > 1 && self.spelling == FxBuildHasher.hash_one(text)
    }

    /// Different texts get different labels.
    fn label(&self, text: &str) -> String {
        if self.kind == EntryKind::Field && self.spelling == FxBuildHasher.hash_one(text) {
            return format!("<{}>", self.origin);
        }
        format!("<{} {}>", self.origin, short_digest(text))
    }
}

fn words_of(text: &str) -> Vec<Range<usize>> {
    let mut words: Vec<Range<usize>> = Vec::new();
    let mut is_in_word = false;
    for (start, character) in text.char_indices() {
        let end = start + character.len_utf8();
        let joins = character.is_alphanumeric() && character < FIRST_IDEOGRAPH;
        if let Some(word) = words.last_mut().filter(|_| is_in_word && joins) {
            word.end = end;
        } else if character.is_alphanumeric() {
            words.push(start..end);
        }
        is_in_word = joins;
    }
    words
}

/// The key of the first word, of the first two and so on, each with the offset of their end.
fn keys(text: &str, words: &[Range<usize>]) -> impl Iterator<Item = (u64, usize)> {
    let mut hasher = FxHasher::default();
    words.iter().map(move |word| {
        for character in text[word.clone()].chars().flat_map(char::to_uppercase).chain([' ']) {
            hasher.write_u32(u32::from(character));
        }
        (hasher.finish(), word.end)
    })
}

fn key_of(text: &str) -> Option<u64> {
    let words = words_of(text);
    keys(text, &words).last().map(|(key, _)| key)
}

/// The ranges of the known values in a text.
pub(super) fn find(text: &str) -> Vec<Range<usize>> {
    let dictionary = dictionary().read();
    dictionary.matches(text).into_iter().map(|(range, _)| range).collect()
}

/// The label of a text that has the words of a known value, and no others.
pub(super) fn label(text: &str) -> Option<String> {
    let dictionary = dictionary().read();
    let entry = dictionary.entries.get(&key_of(text)?)?;
    (dictionary.is_enabled && entry.kind != EntryKind::Start).then(|| entry.label(text))
}

/// The label of any text. It names the first known value in it, if there is one.
pub(super) fn label_of_any(text: &str) -> String {
    label(text).unwrap_or_else(|| {
        let dictionary = dictionary().read();
        let matches = dictionary.matches(text);
        let origin = matches.first().map_or("text", |(_, entry)| &*entry.origin);
        format!("<{origin} {}>", short_digest(text))
    })
}

/// The service's own words in a line of its log. A label can name a field such as `error`.
pub(crate) fn without_labels(line: &str) -> Cow<'_, str> {
    static LABEL: LazyLock<Regex> =
        LazyLock::new(|| Regex::new("<(?:sample|table|seed) [^<>]*>").expect("a constant pattern"));
    LABEL.replace_all(line, "")
}
