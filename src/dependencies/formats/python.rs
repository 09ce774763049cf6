//! Parses pip's requirements files, and spells Python's versions.

use pep440_rs::{Operator, Version, VersionSpecifiers};

use super::packages::Ecosystem::Python;
use super::{Content, Entry, Include, ParseError, Reason};

pub(super) fn parse_requirements(text: &str) -> Result<Content, ParseError> {
    let mut content = Content::default();
    for (number, line) in logical_lines(text) {
        let line = line.trim();
        let invalid = ParseError::Syntax { line: number, syntax: "in a requirements file" };
        let include = |path: &str, is_constraint| Include { path: path.to_owned(), is_constraint };
        if let Some(path) = option_value(line, "-r", "--requirement") {
            content.includes.push(include(path, false));
        } else if let Some(path) = option_value(line, "-c", "--constraint") {
            content.includes.push(include(path, true));
        } else if line.starts_with("<<<<<<<") {
            return Err(invalid);
        } else {
            let requirement = option_value(line, "-e", "--editable").unwrap_or(line);
            content.entries.extend(entries_of(requirement).ok_or(invalid)?);
        }
    }
    Ok(content)
}

/// Joins continued lines and removes comments. Each line has the number of its start.
fn logical_lines(text: &str) -> Vec<(usize, String)> {
    let mut lines: Vec<(usize, String)> = Vec::new();
    let mut is_continued = false;
    for (index, line) in text.lines().enumerate() {
        // Inside a word, `#` starts the fragment of a URL.
        let mut hashes = line.match_indices('#').map(|(offset, _)| offset);
        let comment =
            hashes.find(|&offset| offset == 0 || line[..offset].ends_with(char::is_whitespace));
        let code = &line[..comment.unwrap_or(line.len())];
        let before_backslash = code.trim_end().strip_suffix('\\');
        let code = before_backslash.unwrap_or(code);
        match lines.last_mut() {
            Some((_, start)) if is_continued => start.push_str(code),
            _ => lines.push((index + 1, code.to_owned())),
        }
        is_continued = before_backslash.is_some();
    }
    lines
}

fn option_value<'a>(line: &'a str, short: &str, long: &str) -> Option<&'a str> {
    let value = line.strip_prefix(long).or_else(|| line.strip_prefix(short))?;
    Some(value.trim_start_matches('=').trim().trim_matches(['"', '\'']))
}

/// The start of a requirement: `name[extras]`. The library's parser of whole requirements panics
/// on some misspelled extras.
pub(super) struct Named<'a> {
    name: &'a str,
    extras: &'a str,
    rest: &'a str,
}

impl<'a> Named<'a> {
    pub(super) fn split(requirement: &'a str) -> Self {
        let is_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        let name_end = requirement.find(|c| !is_name(c)).unwrap_or(requirement.len());
        let (name, rest) = requirement.split_at(name_end);
        let brackets = rest.trim_start().strip_prefix('[').and_then(|rest| rest.split_once(']'));
        let (extras, rest) = brackets.unwrap_or(("", rest));
        Self { name, extras, rest: rest.trim() }
    }

    /// The clients that the package or one of its extras is or brings.
    pub(super) fn declared(&self, reason: &Reason) -> Vec<Entry> {
        let extras = self.extras.split(',').map(|extra| format!("{}[{}]", self.name, extra.trim()));
        let packages = std::iter::once(self.name.to_owned()).chain(extras);
        packages.filter_map(|package| Entry::declared(Python, &package, reason.clone())).collect()
    }
}

/// `None` if the requirement of a client is invalid. Those of other packages are not checked.
fn entries_of(line: &str) -> Option<Vec<Entry>> {
    if line.starts_with('-') {
        return Some(Vec::new());
    }
    let is_option = |word: &&str| word.starts_with("--");
    let words: Vec<&str> = line.split_whitespace().take_while(|word| !is_option(word)).collect();
    let line = words.join(" ");
    let (requirement, marker) = line.split_once(';').unwrap_or((&line, ""));
    let named = Named::split(requirement);
    let is_location = requirement.contains('/') || requirement.trim_end().ends_with(".whl");
    let mut entries = if is_location && !named.rest.starts_with('@') {
        Vec::from_iter(entry_at(requirement.trim_end()))
    } else if Python.client(named.name).is_none() {
        named.declared(&Reason::Indirect)
    } else if let Some(location) = named.rest.strip_prefix('@') {
        Vec::from_iter(Entry::resolved(Python, named.name, wheel_at(location).map(|(_, v)| v)))
    } else {
        let specifiers = named.rest.trim_start_matches('(').trim_end_matches(')');
        let specifiers: VersionSpecifiers = specifiers.parse().ok()?;
        let exact = specifiers.iter().find(|specifier| {
            matches!(specifier.operator(), Operator::Equal | Operator::ExactEqual)
        });
        match exact.map(|specifier| specifier.version().to_string()) {
            Some(version) => Vec::from_iter(Entry::resolved(Python, named.name, Some(&version))),
            None => named.declared(&Reason::Range),
        }
    };
    for entry in &mut entries {
        entry.marker = (!marker.is_empty()).then(|| marker.trim().to_owned());
    }
    Some(entries)
}

/// The client at a path or URL, by the name of its wheel, its `#egg=`, or its repository.
fn entry_at(location: &str) -> Option<Entry> {
    if let Some((name, version)) = wheel_at(location) {
        return Entry::resolved(Python, name, Some(version));
    }
    if let Some((_, egg)) = location.split_once("egg=") {
        return Entry::resolved(Python, Named::split(egg).name, None);
    }
    location.rsplit('/').find_map(|segment| {
        let name = Named::split(segment).name.trim_end_matches(".git");
        let version_start = name.find(|c: char| c.is_ascii_digit()).unwrap_or(name.len());
        let name = name[..version_start].trim_end_matches('-');
        let package = [name, name.trim_end_matches("-python")];
        package.into_iter().find_map(|package| Entry::resolved(Python, package, None))
    })
}

/// The package and the version in a wheel's file name.
fn wheel_at(location: &str) -> Option<(&str, &str)> {
    let path = location.trim().split(['#', '?']).next()?;
    let mut parts = path.rsplit('/').next()?.strip_suffix(".whl")?.split('-');
    Some((parts.next()?, parts.next()?))
}

/// As in pins: `2.3` is `2.3.0`, and `3.14.0a1` is `3.14.0-a1`.
pub(super) fn spell(version: &str) -> Option<String> {
    let version = version.parse::<Version>().ok()?.without_local();
    let normalized = version.to_string();
    let suffix = normalized.trim_start_matches(|c: char| !c.is_ascii_alphabetic());
    let mut numbers: Vec<String> = version.release().iter().map(u64::to_string).collect();
    numbers.resize(numbers.len().max(3), "0".to_owned());
    let release = numbers.join(".");
    Some(if suffix.is_empty() { release } else { format!("{release}-{suffix}") })
}
