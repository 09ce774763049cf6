//! Resolves `{env:NAME}` references, and replaces literal secrets with such references.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use parking_lot::{Mutex, MutexGuard};

use super::known::{self, Scope};
use super::{detect, merge_ranges, register};
use crate::names::syntax::is_safe_name;

/// A reference to a variable that the environment lacks.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("environment variable `{name}` is not set: export it to resolve `{{env:{name}}}`")]
pub(crate) struct UnsetVariable {
    name: String,
}

struct Variables {
    /// The environment at startup.
    inherited: BTreeMap<String, String>,
    /// The literals that were replaced, by the name of their reference.
    literals: BTreeMap<String, String>,
    /// Names that the user refers to. A literal must not shadow them.
    reserved: BTreeSet<String>,
}

fn variables() -> MutexGuard<'static, Variables> {
    static VARIABLES: Mutex<Variables> = Mutex::new(Variables {
        inherited: BTreeMap::new(),
        literals: BTreeMap::new(),
        reserved: BTreeSet::new(),
    });
    VARIABLES.lock()
}

/// Keeps an inherited variable for `resolve_references`, and redacts its secrets.
pub(crate) fn inherit_variable(name: String, value: String) {
    known::register_setting(&name, &value);
    variables().inherited.insert(name, value);
}

/// The values of the environment at startup.
pub(crate) fn inherited_values() -> Vec<String> {
    variables().inherited.values().cloned().collect()
}

/// Each `{placeholder}`, `{http:NAME}`, `{setup:FIELD}` and `{env:NAME}`, without its braces.
fn placeholders(text: &str) -> impl Iterator<Item = (&str, Range<usize>)> {
    text.match_indices('{').filter_map(move |(open, _)| {
        let (inner, _) = text[open + 1..].split_once('}')?;
        let is_valid = match inner.strip_prefix("env:") {
            Some(name) => name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_'),
            None if inner.starts_with("http:") => is_safe_name(&inner["http:".len()..]),
            None if inner.starts_with("setup:") => {
                inner["setup:".len()..].chars().all(detect::is_name_char)
            }
            None => inner.chars().all(|c| c.is_ascii_lowercase() || c == '_'),
        };
        (is_valid && !matches!(inner, "" | "env:")).then_some((inner, open..open + inner.len() + 2))
    })
}

/// The text before, between and after the placeholders.
pub(crate) fn literal_parts(text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut from = 0;
    for (_, placeholder) in placeholders(text) {
        parts.push(&text[from..placeholder.start]);
        from = placeholder.end;
    }
    parts.push(&text[from..]);
    parts
}

pub(super) fn is_placeholder(text: &str) -> bool {
    placeholders(text).next().is_some_and(|(_, range)| range.len() == text.len())
}

/// `${env:NAME}` is not a reference: Log4j and Kafka's config providers use that syntax.
fn references(text: &str) -> impl Iterator<Item = (&str, Range<usize>)> {
    placeholders(text)
        .filter(move |(_, range)| !text[..range.start].ends_with('$'))
        .filter_map(|(inner, range)| Some((inner.strip_prefix("env:")?, range)))
}

fn lookup(name: &str) -> Result<String, UnsetVariable> {
    let variables = variables();
    let stored = variables.literals.get(name).or_else(|| variables.inherited.get(name)).cloned();
    stored
        .or_else(|| std::env::var(name).ok())
        .ok_or_else(|| UnsetVariable { name: name.to_owned() })
}

/// An error for each reference that cannot be resolved.
pub(crate) fn unresolved_references(text: &str) -> Vec<UnsetVariable> {
    references(text).filter_map(|(name, _)| lookup(name).err()).collect()
}

/// Substitutes each `{env:NAME}`. Substituted values are not scanned for further references.
pub(crate) fn resolve_references(text: &str) -> Result<String, UnsetVariable> {
    let mut resolved = String::new();
    let mut from = 0;
    for (name, range) in references(text) {
        let value = lookup(name)?;
        known::register_setting(name, &value);
        if detect::is_distinctive(&value) && !value.starts_with('/') {
            register(&value);
        }
        resolved.push_str(&text[from..range.start]);
        resolved.push_str(&value);
        from = range.end;
    }
    Ok(resolved + &text[from..])
}

/// Each variable, then each argument: the setting's name, the text, and the offset of the value.
fn settings(command: &[String], env: &BTreeMap<String, String>) -> Vec<(String, String, usize)> {
    let mut all: Vec<_> = env.iter().map(|(name, text)| (name.clone(), text.clone(), 0)).collect();
    let mut previous_option: Option<&str> = None;
    for word in command {
        // The value is in `--name=value`, or in the word after `--name`.
        let joined = word
            .split_once('=')
            .and_then(|(left, _)| Some((detect::option_name(left)?, left.len() + 1)));
        let separate = previous_option.filter(|_| !word.starts_with('-')).unwrap_or_default();
        let (name, start) = joined.unwrap_or((separate, 0));
        all.push((name.to_owned(), word.clone(), start));
        previous_option = detect::option_name(word);
    }
    all
}

/// Registers the secrets of a process and reserves the names that it refers to.
pub(crate) fn register_process(command: &[String], env: &BTreeMap<String, String>) {
    for (name, text, start) in settings(command, env) {
        variables().reserved.extend(references(&text).map(|(name, _)| name.to_owned()));
        // Planning does not need the variables. A run reports those that are missing.
        let value = resolve_references(&text[start..]).unwrap_or_else(|_| text[start..].to_owned());
        detect::login_names(&name, &value).into_iter().for_each(known::protect_plain_name);
        for (_, range) in literal_secrets(&name, &value) {
            register(&value[range]);
        }
    }
}

/// Replaces literal secrets with references that this process can resolve. Returns the names of
/// all variables that a later run needs.
pub(crate) fn externalize(
    command: &mut [String],
    env: &mut BTreeMap<String, String>,
) -> Vec<String> {
    register_process(command, env);
    let settings = settings(command, env);
    let mut needed = BTreeSet::new();
    for (target, (name, text, start)) in env.values_mut().chain(command).zip(settings) {
        target.replace_range(start.., &replace_literals(&name, &text[start..]));
        needed.extend(references(target).map(|(name, _)| name.to_owned()));
    }
    needed.into_iter().collect()
}

/// The literal secrets in the value of a setting, each with a name for its variable.
fn literal_secrets(name: &str, value: &str) -> Vec<(String, Range<usize>)> {
    let mut secrets = Vec::new();
    if detect::is_secret_setting(name, value) {
        secrets.push((name.to_owned(), 0..value.len()));
        // The fixed parts of a value like `a1b2c3d4-{worker}`.
        let mut from = 0;
        let end = std::iter::once(value.len()..value.len());
        for placeholder in placeholders(value).map(|(_, range)| range).chain(end) {
            let part = &value[from..placeholder.start];
            if detect::is_distinctive(part) && !part.contains([' ', '"']) {
                secrets.push((name.to_owned(), from..placeholder.start));
            }
            from = placeholder.end;
        }
    }
    for (inner_name, range) in detect::find(value) {
        // SQL such as `SET token = excluded.token` is not a secret.
        if !value[..range.start].ends_with(" = ") || detect::is_distinctive(&value[range.clone()]) {
            secrets.push((format!("{name}_{inner_name}"), range));
        }
    }
    secrets.retain(|(_, range)| {
        !detect::is_ordinary(&value[range.clone()]) && is_replaceable(value, range)
    });
    secrets
}

/// Whether a reference can replace this range without changing what the process receives.
fn is_replaceable(value: &str, range: &Range<usize>) -> bool {
    let overlaps = |span: Range<usize>| range.start < span.end && span.start < range.end;
    !value[..range.start].ends_with('$') && !placeholders(value).any(|(_, span)| overlaps(span))
}

/// The value of a setting, with a reference in place of each literal secret.
fn replace_literals(name: &str, value: &str) -> String {
    let literals = literal_secrets(name, value);
    let mut ranges = known::find(value, Scope::Distinctive);
    ranges.retain(|range| is_replaceable(value, range));
    ranges.extend(literals.iter().map(|(_, range)| range.clone()));
    let mut text = value.to_owned();
    for range in merge_ranges(ranges).into_iter().rev() {
        let preferred_name = match literals.iter().find(|(_, span)| *span == range) {
            Some((literal_name, _)) => literal_name.clone(),
            None => format!("{name}_secret"),
        };
        let variable = store_literal(&preferred_name, &value[range.clone()]);
        text.replace_range(range, &format!("{{env:{variable}}}"));
    }
    text
}

/// Stores a literal under a free variable name, and returns that name.
fn store_literal(preferred_name: &str, value: &str) -> String {
    let words = preferred_name.split(|c: char| !c.is_ascii_alphanumeric());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    let base = words.join("_").to_ascii_uppercase();
    let mut variables = variables();
    let is_taken = |name: &str| match variables.literals.get(name) {
        Some(stored) => stored != value,
        None => variables.reserved.contains(name),
    };
    let mut name = base.clone();
    let mut number = 1;
    while is_taken(&name) {
        number += 1;
        name = format!("{base}_{number}");
    }
    variables.literals.insert(name.clone(), value.to_owned());
    name
}
