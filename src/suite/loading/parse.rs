//! The strict YAML parser for all of ackproof's files. It sets the parser's limits, and converts
//! its errors to problems with a position and a suggested fix.

use std::ops::Range;

use serde::de::DeserializeOwned;
pub(crate) use serde_saphyr::SerializeError;
use serde_saphyr::budget::BudgetBreach;
use serde_saphyr::{Error, Location, Options};

use super::lookalikes;
use super::recovery::Recovery;
use crate::checks::spec::duration::DurationSpec;
use crate::evidence::secrets::SourceLine;
use crate::names::erased::Erased;
use crate::suite::loading::expand::MappedText;
use crate::suite::loading::problem::{Problem, ProblemDetails, closest_match, suggest};
use crate::suite::loading::source::{Enclosing, IncompleteMapping, SourceFile, YamlPath, span};
use crate::suite::reference::keywords::{self, Presence};
use crate::suite::validation::rule::Rule;

/// The nodes that the aliases of one file may expand to, over all combinations of its matrices.
const MAX_ALIASED_NODES: usize = 45_000;
pub(super) const MAX_NODES: usize = 50_000;
pub(super) const MAX_DEPTH: usize = 32;
const MAX_ALIASES: usize = 10_000;

/// Serde's name for a keyword without its value, such as `kill` for `kill: {…}`.
const BARE_KEYWORD: &str = "unit variant";

/// The limits are needed because a few lines of aliases can expand to billions of nodes.
pub(super) fn options() -> Options {
    serde_saphyr::options! {
        budget: serde_saphyr::budget! {
            max_documents: 1,
            max_depth: MAX_DEPTH,
            max_nodes: MAX_NODES,
            max_events: MAX_NODES * 4,
            max_aliases: MAX_ALIASES,
            max_recorded_anchor_events: MAX_NODES,
            // Many scenarios may share one anchor. The limit on aliased nodes bounds their cost.
            enforce_alias_anchor_ratio: false,
        },
        alias_limits: serde_saphyr::alias_limits! {
            max_total_replayed_events: MAX_ALIASED_NODES,
            max_replay_stack_depth: 8,
        },
        strict_booleans: true,
        // Templates and exported files quote their numbers, as in `events: "20"`.
        coerce_quoted_scalars: true,
        // `Problem` renders the source line itself.
        with_snippet: false,
    }
}

/// Every typed file is parsed here, so that the parser is not compiled again for each of its types.
pub(in crate::suite) fn from_yaml<T: DeserializeOwned>(text: &str) -> Result<T, Error> {
    serde_saphyr::from_str_with_options(text, options()).map(|Erased(value)| value)
}

/// Why a YAML or JSON document cannot be read. Beside a line, the parser's message is redacted.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DocumentError {
    #[error("{}", plain_message(.0))]
    WithoutLine(Box<Error>),
    #[error("line {number}: {message}")]
    InLine { number: u64, message: String },
    #[error("line {number}, `{key}`: {message}")]
    AtKey { number: u64, key: String, message: String },
}

/// Parses YAML or JSON. Unlike `serde_json`, it rejects duplicate keys.
pub(crate) fn parse_document<T: DeserializeOwned>(text: &str) -> Result<T, DocumentError> {
    from_yaml(text).map_err(|error| DocumentError::WithoutLine(Box::new(error)))
}

/// Like `parse_document`, but an error names its line and that line's key. The rest of the line is
/// not shown, because it could hold a credential.
pub(crate) fn parse_document_with_line<T: DeserializeOwned>(
    text: &str,
) -> Result<T, DocumentError> {
    from_yaml(text).map_err(|error| locate_error(error, text))
}

fn locate_error(error: Error, text: &str) -> DocumentError {
    let cause = root_cause(&error);
    let is_missing = matches!(cause, Error::SerdeMissingField { .. });
    let Some(location) = cause.location().filter(|_| !is_missing) else {
        return DocumentError::WithoutLine(Box::new(error));
    };
    let number = location.line();
    let index = usize::try_from(number.saturating_sub(1)).unwrap_or(usize::MAX);
    let preceding: String = text.split_inclusive('\n').take(index).collect();
    let line = SourceLine::new(&preceding, text.lines().nth(index).unwrap_or_default());
    let message = line.redact_message(&plain_message(&error));
    match line.visible.trim_start().split_once(':') {
        Some((key, _)) => DocumentError::AtKey { number, key: key.to_owned(), message },
        None => DocumentError::InLine { number, message },
    }
}

pub(crate) fn to_yaml<T: serde::Serialize>(value: &T) -> Result<String, SerializeError> {
    serde_saphyr::to_string(value)
}

/// Deserialises a source with its canonical spellings and its defaults.
pub(crate) fn deserialize_source<T: DeserializeOwned>(
    source: &SourceFile,
) -> Result<T, Vec<Problem>> {
    let Some(rendered) = source.rendered().map_err(|problem| vec![problem])? else {
        return deserialize_with_recovery(source);
    };
    // Only the diagnosis of an error needs the tree of the rendered text, which takes another pass.
    from_yaml(rendered.text()).or_else(|_| {
        let display = source.display.clone();
        let rendered = SourceFile::from_mapped(rendered, display, String::new(), String::new());
        deserialize_with_recovery(&rendered.map_err(|problem| vec![problem])?)
    })
}

/// After an error, removes the invalid entry and parses again, so that one call reports several
/// problems.
fn deserialize_with_recovery<T: DeserializeOwned>(source: &SourceFile) -> Result<T, Vec<Problem>> {
    let mut problems = Vec::new();
    let mut recovery = Recovery::new(source);
    loop {
        let error = match from_yaml(recovery.text()) {
            Ok(file) if problems.is_empty() => return Ok(file),
            Ok(_) => return Err(problems),
            Err(error) => error,
        };
        let Diagnosis { problem, enclosing, is_consequence } = diagnose(source, &recovery, &error);
        let is_first = problems.is_empty();
        if is_first || !is_consequence {
            // After a removal, an error that is not local to an entry may not be in the original.
            if !is_first && !problem.rule.concerns_single_entry() {
                return Err(problems);
            }
            problems.push(problem);
        }
        let removable = enclosing.entry.filter(|_| !enclosing.is_aliased);
        if !removable.is_some_and(|entry| recovery.remove(entry)) {
            return Err(problems);
        }
    }
}

struct Diagnosis<'a> {
    problem: Problem,
    enclosing: Enclosing<'a>,
    /// Whether an earlier error already explains this one.
    is_consequence: bool,
}

fn diagnose<'a>(source: &'a SourceFile, recovery: &Recovery, error: &Error) -> Diagnosis<'a> {
    let diagnosis = |problem: Problem, enclosing: Enclosing<'a>| {
        let is_consequence = recovery.has_removal_in(enclosing.entry);
        Diagnosis { problem, enclosing, is_consequence }
    };
    let cause = root_cause(error);
    let Some(location) = cause.location() else {
        return diagnosis(to_problem(source.mapped(), error), Enclosing::default());
    };
    let range = error_range(source.expanded_text(), location);
    let offset = range.start;
    let is_aliased = alias_location(error).is_some();

    let is_removed = |start: usize| recovery.is_removed(start);
    if let Error::SerdeMissingField { field, .. } = cause
        && let Some(mapping) = source.mapping_without_key(offset, field, is_removed)
    {
        let enclosing = mapping.enclosing;
        if is_aliased {
            return diagnosis(to_problem(source.mapped(), error), enclosing);
        }
        let missing = missing_keys(source, &mapping, field);
        let problem = missing_keys_problem(source, range, enclosing, &missing);
        return Diagnosis { problem, enclosing, is_consequence: missing.is_empty() };
    }
    if matches!(cause, Error::SerdeInvalidType { unexpected, .. } if unexpected == BARE_KEYWORD) {
        let keyword = source.expanded_text().get(range.clone()).unwrap_or_default();
        let help = format!("write `{keyword}: …`; see `ackproof explain {keyword}`");
        let details = ProblemDetails::new(format!("`{keyword}` requires a value")).help(help);
        let problem = source.mapped().problem(Rule::WrongType, range, None, details);
        return diagnosis(problem, source.enclosing(offset));
    }
    let mut enclosing = match (recovery.removal_at(offset), cause) {
        (Some(removed), _) => source.enclosing_of_entry(removed.start),
        (None, Error::SerdeUnknownVariant { .. }) => source.enclosing_of_keyword(offset),
        (None, _) => source.enclosing(offset),
    };
    enclosing.is_aliased |= is_aliased;
    diagnosis(to_problem(source.mapped(), error), enclosing)
}

/// The required keys that the author omitted. A misspelt key is reported as unknown instead.
fn missing_keys<'a>(
    source: &SourceFile,
    mapping: &IncompleteMapping,
    field: &'a str,
) -> Vec<&'a str> {
    let kind = source.scalar(&YamlPath::default().key("kind")).unwrap_or_default();
    let known = keywords::file_keywords().keys_at(kind, &mapping.path);
    let is_known = |key: &&str| known.iter().any(|(name, _)| name == key);
    let unknown: Vec<&str> = mapping.keys.iter().copied().filter(|key| !is_known(key)).collect();
    let is_written = |name: &str| {
        mapping.keys.contains(&name)
            || unknown.iter().any(|key| closest_match(key, [name]).is_some())
    };
    let required = known.iter().filter(|(_, presence)| *presence == Presence::Required);
    let mut missing: Vec<&str> = required.map(|(name, _)| *name).collect();
    // The file may be of a kind that has no schema.
    if !missing.contains(&field) {
        missing.push(field);
    }
    missing.retain(|name| !is_written(name));
    missing
}

fn missing_keys_problem(
    source: &SourceFile,
    parser_range: Range<usize>,
    enclosing: Enclosing,
    missing: &[&str],
) -> Problem {
    let text = source.expanded_text();
    let (keys, help) = match missing {
        [key] => (format!("key `{key}`"), format!("add it; see `ackproof explain {key}`")),
        _ => {
            let names: Vec<String> = missing.iter().map(|name| format!("`{name}`")).collect();
            let help = "add them; see `ackproof explain KEY`".to_owned();
            (format!("keys {}", names.join(", ")), help)
        }
    };
    let (message, range) = match enclosing.key {
        Some(parent) => {
            let token = enclosing.entry.map(|entry| entry.first_token(text));
            (format!("missing {keys} in `{}`", parent.value), token.unwrap_or(span(parent.defined)))
        }
        None => (format!("missing {keys}"), extend_over_word(text, parser_range)),
    };
    source.mapped().problem(Rule::MissingKey, range, None, ProblemDetails::new(message).help(help))
}

pub(in crate::suite) fn to_problem(mapped: &MappedText, error: &Error) -> Problem {
    let text = mapped.text();
    let alias_offset = alias_location(error).map(|location| error_range(text, location).start);
    let cause = root_cause(error);
    let range = cause.location().map(|location| error_range(text, location));
    let range = range.map_or(0..0, |range| extend_over_word(text, range));
    let (rule, mut details) = explain(cause);
    let rest = text.get(range.start..).unwrap_or_default();
    let token = rest.split([' ', ',', '}', ']', '\n']).next().unwrap_or_default();
    let lookalike = match rule {
        Rule::BadSyntax => lookalikes::find_before_value(text, range.start),
        _ if rule.concerns_single_entry() => {
            lookalikes::find_in(text, range.start..range.start + token.len())
        }
        _ => None,
    };
    if let Some((offset, name, fix)) = lookalike {
        let mut details = ProblemDetails::new(format!("unexpected {name}")).help(fix.to_owned());
        if rule == Rule::BadSyntax {
            details = details.note(plain_message(cause));
        }
        return mapped.problem(rule, offset..offset, alias_offset, details);
    }
    let value = token.trim_matches('"');
    if matches!(cause, Error::InvalidScalar { .. }) && value.parse::<DurationSpec>().is_ok() {
        let help = "durations fit only keys that end in `_ms`, or in `_s` for whole seconds";
        details = details.help(help.to_owned());
    }
    if rule == Rule::BadSyntax && lookalikes::follows_placeholder(text, range.start) {
        let help = "put a value that starts with a placeholder in single quotes";
        details = details.help(help.to_owned());
    }
    mapped.problem(rule, range, alias_offset, details)
}

/// Scanner errors have only a line and a column. All others have a byte range.
fn error_range(text: &str, location: Location) -> Range<usize> {
    if location.span().byte_offset().is_some() {
        return span(location);
    }
    let to_index = |number: u64| usize::try_from(number.saturating_sub(1)).unwrap_or(usize::MAX);
    let mut lines = text.split_inclusive('\n');
    let line_start: usize = lines.by_ref().take(to_index(location.line())).map(str::len).sum();
    let line = lines.next().unwrap_or_default();
    let character = line.char_indices().nth(to_index(location.column()));
    let offset = line_start + character.map_or(line.len(), |(offset, _)| offset);
    offset..offset
}

/// The location of the alias or merge key through which the invalid value was reached.
fn alias_location(error: &Error) -> Option<Location> {
    match error.without_snippet() {
        Error::AliasError { locations, .. } => Some(locations.reference_location),
        _ => None,
    }
}

fn root_cause(error: &Error) -> &Error {
    match error.without_snippet() {
        Error::AliasError { error, .. } => root_cause(error),
        cause => cause,
    }
}

fn explain(error: &Error) -> (Rule, ProblemDetails) {
    match error {
        Error::SerdeUnknownField { field, expected, .. } => {
            let help = suggest(field, expected.iter().copied());
            (Rule::UnknownKey, ProblemDetails::new(format!("unknown key `{field}`")).help(help))
        }
        Error::SerdeUnknownVariant { variant, expected, .. } => {
            let help = suggest_implemented(variant, expected);
            let message = match variant.as_str() {
                // The parser reports an empty value as `~`.
                "~" => "expected a keyword, found an empty value".to_owned(),
                _ => format!("unknown keyword `{variant}`"),
            };
            (Rule::UnknownWord, ProblemDetails::new(message).help(help))
        }
        Error::SerdeMissingField { field, .. } => {
            let help = format!("add it; see `ackproof explain {field}`");
            (Rule::MissingKey, ProblemDetails::new(format!("missing key `{field}`")).help(help))
        }
        Error::DuplicateMappingKey { key: Some(key), .. } => {
            (Rule::DuplicateKey, ProblemDetails::new(format!("duplicate key `{key}`")))
        }
        Error::DuplicateMappingKey { .. } => {
            (Rule::DuplicateKey, ProblemDetails::new("duplicate key"))
        }
        Error::SerdeInvalidType { unexpected, expected, .. }
        | Error::SerdeInvalidValue { unexpected, expected, .. } => {
            let expected = describe_type(expected);
            (
                Rule::WrongType,
                ProblemDetails::new(format!("expected {expected}, found {unexpected}")),
            )
        }
        // The parser asks for a scalar before it checks the target type.
        Error::Unexpected { expected: "string scalar", .. } => {
            let help = "use a string or a number, not a list or a mapping".to_owned();
            (Rule::WrongType, ProblemDetails::new("expected a single value").help(help))
        }
        Error::Unexpected { expected: "mapping start" | "empty mapping start", .. } => {
            let help = "write `{key: value}`, or `{}` for an empty mapping";
            (Rule::WrongType, ProblemDetails::new("expected a mapping").help(help.to_owned()))
        }
        Error::Unexpected { expected: "sequence start", .. } => {
            let help = "write `[a, b]`, one `- item` per line, or `[]` for an empty list";
            (Rule::WrongType, ProblemDetails::new("expected a list").help(help.to_owned()))
        }
        Error::ExpectedMappingEndAfterEnumVariantValue { .. } => {
            let help = "remove one key, or start a new list item with `- `".to_owned();
            (Rule::WrongType, ProblemDetails::new("expected one key, found a second").help(help))
        }
        Error::NullIntoString { .. } => {
            let help = "use a string or a number".to_owned();
            (Rule::WrongType, ProblemDetails::new("missing value").help(help))
        }
        Error::InvalidScalar { ty, .. } => {
            (Rule::WrongType, ProblemDetails::new(format!("expected {}", describe_type(ty))))
        }
        _ => explain_limit(error),
    }
}

fn explain_limit(error: &Error) -> (Rule, ProblemDetails) {
    match error {
        Error::Budget { breach: BudgetBreach::Documents { .. }, .. } => {
            (Rule::SecondDocument, ProblemDetails::new("the file has more than one YAML document"))
        }
        Error::Budget { .. } => (
            Rule::TooLarge,
            ProblemDetails::new("the YAML document is too large or nested too deeply"),
        ),
        Error::AliasReplayLimitExceeded { .. }
        | Error::AliasExpansionLimitExceeded { .. }
        | Error::AliasReplayStackDepthExceeded { .. } => {
            let message = "the aliases in this file expand beyond the limit";
            let help =
                format!("use fewer aliases: they may expand to at most {MAX_ALIASED_NODES} nodes");
            (Rule::TooLarge, ProblemDetails::new(message).help(help))
        }
        _ => explain_other(error),
    }
}

fn explain_other(error: &Error) -> (Rule, ProblemDetails) {
    // A type's own parser rejected the value, so the YAML itself is well formed.
    let is_value = matches!(error, Error::Message { .. } | Error::InvalidBooleanStrict { .. });
    let rule = if is_value { Rule::WrongType } else { Rule::BadSyntax };
    (rule, ProblemDetails::new(plain_message(error)))
}

fn suggest_implemented(word: &str, known: &[&str]) -> Option<String> {
    suggest(word, known.iter().copied().filter(|name| !keywords::UNIMPLEMENTED.contains(name)))
}

fn describe_type(rust_type: &str) -> &str {
    match rust_type {
        "u8" => "an integer from 0 to 255",
        "u16" => "an integer from 0 to 65535",
        "u32" => "an integer from 0 to 4294967295",
        "u64" => "a non-negative integer",
        "i8" | "i16" | "i32" | "i64" => "an integer",
        "f32" | "f64" => "a number",
        "bool" | "boolean" => "`true` or `false`",
        _ => rust_type,
    }
}

/// The parser's message without its line and column.
fn plain_message(error: &Error) -> String {
    let text = error.render_with_formatter(&serde_saphyr::UserMessageFormatter);
    let Some(location) = error.location() else { return text };
    let suffix = format!(" at line {}, column {}", location.line(), location.column());
    text.strip_suffix(&suffix).unwrap_or(&text).to_owned()
}

/// Extends a range, which may be empty, over the word that starts at it.
fn extend_over_word(text: &str, range: Range<usize>) -> Range<usize> {
    let rest = text.get(range.start..).unwrap_or_default();
    let ends_word = |c: char| !(c.is_alphanumeric() || matches!(c, '_' | '-' | '.'));
    let length = rest.find(ends_word).unwrap_or(rest.len());
    range.start..range.end.max(range.start + length)
}
