//! The one way to read YAML: strict options, and the reader's errors as problems of ours.
//! A text comes in; typed values or one located problem come out, in the look of all the others.
//! It must never read more than the budget allows: a few lines can stand for billions of nodes.

use std::ops::Range;

use serde::de::DeserializeOwned;
use serde_saphyr::budget::BudgetBreach;
use serde_saphyr::{Error, Location, Options};

use super::lookalikes;
use crate::spec::time::Time;
use crate::suite::compose::Composed;
use crate::suite::mend::{Mending, Mistake};
use crate::suite::problem::{Problem, Words, near, suggest};
use crate::suite::rule::Rule;
use crate::suite::source::{Around, Lacking, Route, Source, span};
use crate::suite::words::{self, Presence};

/// Nodes that aliases may stand for in one file: pieces of fragments, in every combination.
const MAX_REPLAYED: usize = 30_000;
pub(super) const MAX_NODES: usize = 50_000;
const MAX_DEPTH: usize = 32;
const MAX_ALIASES: usize = 10_000;

/// What the reader calls the beginning of a mapping.
const MAPPING: &str = "mapping start";

/// Options for every file: no key twice, no truth in words, no bombs.
pub(in crate::suite) fn options() -> Options {
    serde_saphyr::options! {
        budget: serde_saphyr::budget! {
            max_documents: 1,
            max_depth: MAX_DEPTH,
            max_nodes: MAX_NODES,
            max_events: MAX_NODES * 4,
            max_aliases: MAX_ALIASES,
            max_recorded_anchor_events: MAX_NODES,
        },
        alias_limits: serde_saphyr::alias_limits! {
            max_total_replayed_events: MAX_REPLAYED,
            max_replay_stack_depth: 8,
        },
        strict_booleans: true,
        // Problems show the lines of the file themselves.
        with_snippet: false,
    }
}

/// Reads a document in YAML or JSON, more strictly than JSON's own reader, which takes the last of
/// two equal keys.
///
/// # Errors
/// What is wrong with it, and where.
#[cfg(feature = "servers")]
pub(crate) fn document<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    serde_saphyr::from_str_with_options(text, options()).map_err(|e| plain_message(&e))
}

/// Like [`document`], but an error names its line and that line's key. The rest of the line is not
/// shown, because it could hold a credential.
#[cfg(feature = "servers")]
pub(crate) fn located_document<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    serde_saphyr::from_str_with_options(text, options()).map_err(|error| {
        let (message, error) = (plain_message(&error), innermost(&error));
        let is_missing = matches!(error, Error::SerdeMissingField { .. });
        let Some(location) = error.location().filter(|_| !is_missing) else { return message };
        let number = location.line();
        let line = usize::try_from(number.saturating_sub(1)).ok().and_then(|n| text.lines().nth(n));
        match line.and_then(|line| line.trim_start().split_once(':')) {
            Some((key, _)) => format!("line {number}, `{key}`: {message}"),
            None => format!("line {number}: {message}"),
        }
    })
}

/// Writes a document as YAML.
///
/// # Errors
/// What cannot be written.
#[cfg(feature = "servers")]
pub(crate) fn yaml<T: serde::Serialize>(value: &T) -> Result<String, String> {
    serde_saphyr::to_string(value).map_err(|e| e.to_string())
}

/// The typed form of a source.
///
/// # Errors
/// Every located problem: behind each the rest of the file is read as if it was not there.
pub(crate) fn typed<T: DeserializeOwned>(source: &Source) -> Result<T, Vec<Problem>> {
    let rendered = source.rendered().map_err(|problem| vec![problem])?;
    let source = rendered.as_ref().unwrap_or(source);
    let mut problems = Vec::new();
    let mut mending = Mending::of(source);
    loop {
        let error = match serde_saphyr::from_str_with_options(mending.text(), options()) {
            Ok(file) if problems.is_empty() => return Ok(file),
            Ok(_) => return Err(problems),
            Err(error) => error,
        };
        let (problem, around, kind) = located(source, &mending, &error);
        let is_first = problems.is_empty();
        if is_first || kind == Mistake::OfItsOwn {
            // What else is wrong with a text that has been changed says nothing of the original.
            if !is_first && !problem.rule.is_of_one_entry() {
                return Err(problems);
            }
            problems.push(problem);
        }
        let goes_on = around.entry.filter(|_| !around.is_aliased);
        if !goes_on.is_some_and(|entry| mending.take(&entry)) {
            return Err(problems);
        }
    }
}

/// An error of the reader with what is around it in the file, and what it is to earlier ones.
fn located<'a>(
    source: &'a Source,
    mending: &Mending,
    error: &Error,
) -> (Problem, Around<'a>, Mistake) {
    let at = innermost(error).location().map(|location| place(source.filled(), location).start);
    let lacking = match (innermost(error), at) {
        (Error::SerdeMissingField { field, .. }, Some(at)) => {
            source.lacking(at, field, |start| mending.is_taken(start)).map(|own| (own, field))
        }
        _ => None,
    };
    let (problem, around) = match (lacking, user(error), at) {
        (Some((lacking, field)), None, _) => {
            let missing = missing(source, &lacking, field);
            let kind = match missing.is_empty() {
                true => Mistake::FollowsFromAnother,
                false => Mistake::OfItsOwn,
            };
            return (keys_missing(source, error, &lacking, &missing), lacking.around, kind);
        }
        (Some((lacking, _)), Some(_), _) => (problem(source.composed(), error), lacking.around),
        (None, _, Some(at)) => wrong(source, mending, error, at),
        (None, _, None) => (problem(source.composed(), error), Around::default()),
    };
    let kind = mending.kind(around.entry.as_ref());
    (problem, around, kind)
}

/// Keys that a mapping has to have and never had: one that is misspelt is told as that.
fn missing<'a>(source: &Source, lacking: &Lacking, first: &'a str) -> Vec<&'a str> {
    let kind = source.scalar(&Route::default().key("kind")).unwrap_or_default();
    let known = words::of_files().keys(kind, &lacking.way);
    let is_known = |key: &&str| known.iter().any(|(name, _)| name == key);
    let unknown: Vec<&str> = lacking.keys.iter().copied().filter(|key| !is_known(key)).collect();
    let is_there = |name: &str| {
        lacking.keys.contains(&name) || unknown.iter().any(|key| near(key, [name]).is_some())
    };
    let required = known.iter().filter(|(_, presence)| *presence == Presence::Required);
    let mut missing: Vec<&str> = required.map(|(name, _)| *name).collect();
    // A file of a kind that the schemas do not know.
    if !missing.contains(&first) {
        missing.push(first);
    }
    missing.retain(|name| !is_there(name));
    missing
}

fn keys_missing(source: &Source, error: &Error, lacking: &Lacking, missing: &[&str]) -> Problem {
    let text = source.filled();
    let names: Vec<String> = missing.iter().map(|name| format!("`{name}`")).collect();
    let (keys, help) = match missing {
        [only] => (format!("key `{only}`"), format!("add it; see `ackproof explain {only}`")),
        _ => {
            let help = "add them; see `ackproof explain KEY`".to_owned();
            (format!("keys {}", names.join(", ")), help)
        }
    };
    let (message, range) = match lacking.around.holder {
        Some(holder) => {
            let first = lacking.around.entry.map(|entry| entry.token(text));
            (format!("missing {keys} in `{}`", holder.value), first.unwrap_or(span(holder.defined)))
        }
        None => {
            let range = innermost(error).location().map(|location| place(text, location));
            (format!("missing {keys}"), word(text, range.unwrap_or_default()))
        }
    };
    source.composed().problem(Rule::MissingKey, range, None, Words::new(message).help(help))
}

/// An error about something that stands at a byte.
fn wrong<'a>(
    source: &'a Source,
    mending: &Mending,
    error: &Error,
    at: usize,
) -> (Problem, Around<'a>) {
    let problem_of = |error| problem(source.composed(), error);
    let text = source.filled();
    if let Error::Unexpected { expected: MAPPING, .. } = innermost(error)
        && let Some(word) = source.bare_word(at)
    {
        let own = text.get(word.clone()).unwrap_or_default();
        let help = format!("write `{own}: {{…}}`; see `ackproof explain {own}`");
        let words = Words::new(format!("`{own}` requires a mapping")).help(help);
        let around = source.around(word.start);
        return (source.composed().problem(Rule::WrongType, word, None, words), around);
    }
    let mut around = match (mending.taken_at(at), innermost(error)) {
        (Some(taken), _) => source.around_entry(taken.start),
        (None, Error::SerdeUnknownVariant { .. }) => source.around_word(at),
        (None, _) => source.around(at),
    };
    around.is_aliased |= user(error).is_some();
    (problem_of(error), around)
}

/// An error of the reader, in our words where they say more.
pub(in crate::suite) fn problem(composed: &Composed, error: &Error) -> Problem {
    let text = composed.text();
    let used = user(error).map(|location| place(text, location).start);
    let error = innermost(error);
    let range = error.location().map_or(0..0, |location| word(text, place(text, location)));
    let (rule, mut words) = explain(error);
    let rest = text.get(range.start..).unwrap_or_default();
    let token = rest.split([' ', ',', '}', ']', '\n']).next().unwrap_or_default();
    let lookalike = match rule {
        Rule::BadSyntax => lookalikes::before_value(text, range.start),
        _ if rule.is_of_one_entry() => {
            lookalikes::within(text, range.start..range.start + token.len())
        }
        _ => None,
    };
    if let Some((at, name, fix)) = lookalike {
        let words = Words::new(format!("unexpected {name}")).help(fix.to_owned());
        let words = if rule == Rule::BadSyntax { words.note(plain_message(error)) } else { words };
        return composed.problem(rule, at..at, used, words);
    }
    let value = token.trim_matches('"');
    if matches!(error, Error::InvalidScalar { .. }) && value.parse::<Time>().is_ok() {
        let help = "durations fit only keys that end in `_ms`, or in `_s` for whole seconds";
        words = words.help(help.to_owned());
    }
    composed.problem(rule, range, used, words)
}

/// Errors of the scanner know line and column only, all others bytes.
fn place(text: &str, location: Location) -> Range<usize> {
    if location.span().byte_offset().is_some() {
        return span(location);
    }
    let number = |n: u64| usize::try_from(n.saturating_sub(1)).unwrap_or(usize::MAX);
    let mut lines = text.split_inclusive('\n');
    let before: usize = lines.by_ref().take(number(location.line())).map(str::len).sum();
    let line = lines.next().unwrap_or_default();
    let inside =
        line.char_indices().nth(number(location.column())).map_or(line.len(), |(at, _)| at);
    before + inside..before + inside
}

/// Where the alias or merge key stands that brings in what is wrong.
fn user(error: &Error) -> Option<Location> {
    match error.without_snippet() {
        Error::AliasError { locations, .. } => Some(locations.reference_location),
        _ => None,
    }
}

fn innermost(error: &Error) -> &Error {
    match error.without_snippet() {
        Error::AliasError { error, .. } => innermost(error),
        other => other,
    }
}

fn explain(error: &Error) -> (Rule, Words) {
    match error {
        Error::SerdeUnknownField { field, expected, .. } => {
            let help = suggest(field, expected.iter().copied());
            (Rule::UnknownKey, Words::new(format!("unknown key `{field}`")).help(help))
        }
        Error::SerdeUnknownVariant { variant, expected, .. } => {
            let help = suggest_implemented(variant, expected);
            let message = match variant.as_str() {
                // What an empty value is read as.
                "~" => "expected a keyword, found an empty value".to_owned(),
                _ => format!("unknown keyword `{variant}`"),
            };
            (Rule::UnknownWord, Words::new(message).help(help))
        }
        Error::SerdeMissingField { field, .. } => {
            let help = format!("add it; see `ackproof explain {field}`");
            (Rule::MissingKey, Words::new(format!("missing key `{field}`")).help(help))
        }
        Error::DuplicateMappingKey { key: Some(key), .. } => {
            (Rule::DuplicateKey, Words::new(format!("duplicate key `{key}`")))
        }
        Error::DuplicateMappingKey { .. } => (Rule::DuplicateKey, Words::new("duplicate key")),
        Error::SerdeInvalidType { unexpected, expected, .. }
        | Error::SerdeInvalidValue { unexpected, expected, .. } => {
            let expected = in_words(expected);
            (Rule::WrongType, Words::new(format!("expected {expected}, found {unexpected}")))
        }
        // The reader asks for a scalar before it looks at the type that is wanted.
        Error::Unexpected { expected: "string scalar", .. } => {
            let help = "use a string or a number, not a list or a mapping".to_owned();
            (Rule::WrongType, Words::new("expected a single value").help(help))
        }
        Error::Unexpected { expected: MAPPING | "empty mapping start", .. } => {
            let help = "write `{key: value}`, or `{}` for an empty mapping";
            (Rule::WrongType, Words::new("expected a mapping").help(help.to_owned()))
        }
        Error::Unexpected { expected: "sequence start", .. } => {
            let help = "write `[a, b]`, one `- item` per line, or `[]` for an empty list";
            (Rule::WrongType, Words::new("expected a list").help(help.to_owned()))
        }
        Error::ExpectedMappingEndAfterEnumVariantValue { .. } => {
            let help = "remove one key, or start a new list item with `- `".to_owned();
            (Rule::WrongType, Words::new("expected one key, found a second").help(help))
        }
        Error::NullIntoString { .. } => {
            let help = "use a string or a number".to_owned();
            (Rule::WrongType, Words::new("missing value").help(help))
        }
        Error::InvalidScalar { ty, .. } => {
            (Rule::WrongType, Words::new(format!("expected {}", in_words(ty))))
        }
        Error::Budget { breach: BudgetBreach::Documents { .. }, .. } => {
            (Rule::SecondDocument, Words::new("the file has more than one YAML document"))
        }
        Error::Budget { .. } => {
            (Rule::TooLarge, Words::new("the YAML document is too large or nested too deeply"))
        }
        Error::AliasReplayLimitExceeded { .. }
        | Error::AliasExpansionLimitExceeded { .. }
        | Error::AliasReplayStackDepthExceeded { .. } => {
            let message = "the aliases in this file expand beyond the limit";
            let help =
                format!("use fewer aliases: they may expand to at most {MAX_REPLAYED} nodes");
            (Rule::TooLarge, Words::new(message).help(help))
        }
        other => unclassified(other),
    }
}

fn unclassified(error: &Error) -> (Rule, Words) {
    // A type's own parser rejected the value, so the YAML itself is well formed.
    let is_value = matches!(error, Error::Message { .. } | Error::InvalidBooleanStrict { .. });
    (if is_value { Rule::WrongType } else { Rule::BadSyntax }, Words::new(plain_message(error)))
}

fn suggest_implemented(word: &str, known: &[&str]) -> Option<String> {
    suggest(word, known.iter().copied().filter(|name| !words::UNIMPLEMENTED.contains(name)))
}

fn in_words(rust_type: &str) -> &str {
    match rust_type {
        "u8" => "an integer from 0 to 255",
        "u16" => "an integer from 0 to 65535",
        "u32" => "an integer from 0 to 4294967295",
        "u64" => "a non-negative integer",
        "i8" | "i16" | "i32" | "i64" => "an integer",
        "f32" | "f64" => "a number",
        "bool" | "boolean" => "`true` or `false`",
        other => other,
    }
}

/// The reader's own words without the place, which is shown anyway.
fn plain_message(error: &Error) -> String {
    let text = error.render_with_formatter(&serde_saphyr::UserMessageFormatter);
    let Some(location) = error.location() else { return text };
    let suffix = format!(" at line {}, column {}", location.line(), location.column());
    text.strip_suffix(&suffix).unwrap_or(&text).to_owned()
}

/// The range, or where it is a mere point the word that begins there.
fn word(text: &str, range: Range<usize>) -> Range<usize> {
    let rest = text.get(range.start..).unwrap_or_default();
    let length = rest
        .find(|c: char| !(c.is_alphanumeric() || matches!(c, '_' | '-' | '.')))
        .unwrap_or(rest.len());
    range.start..range.end.max(range.start + length)
}
