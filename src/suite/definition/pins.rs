//! Pins and profiles: which versions a plan is for, and which scenarios it takes.
//! YAML of `kind: pins` and `kind: profile` comes in; spanned, typed files come out.
//! It must never know which versions exist: a pin is what somebody wants to have proven.

use std::collections::{BTreeMap, BTreeSet};

use globset::{Glob, GlobMatcher};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_saphyr::Spanned;

pub use super::server_image::ServerImage;
use super::server_pin::{self, ServerPin};
use crate::names::{Level, ServerKind};
use crate::spec::swap::PathSpec;
use crate::spec::version::Version;
use crate::suite::problem::Problem;
use crate::suite::rule::Rule;
use crate::suite::schema::{Id, Keyed, Word};
use crate::suite::source::{Route, Source};
use crate::suite::vocabulary::is_word;

/// A pins file: named sets of versions that are tested together.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PinsFile {
    /// Identifies a pins file.
    pub kind: PinsKind,
    /// Named pin sets, each with a version for PostgreSQL and for the brokers in use.
    #[serde(default)]
    #[schemars(with = "BTreeMap<Id, Keyed<ServerKind, ServerPin>>")]
    pub sets: BTreeMap<String, BTreeMap<ServerKind, Spanned<String>>>,
    /// Named sets of client library versions, selected with `--clients`. A library that a set omits
    /// uses the version in its worker's manifest.
    #[serde(default)]
    #[schemars(with = "BTreeMap<Id, BTreeMap<Word, Version>>")]
    pub clients: BTreeMap<String, BTreeMap<String, Spanned<String>>>,
    /// Server upgrade paths. A scenario with a `swap` fault runs on each path, regardless of the
    /// selected pin set.
    #[serde(default)]
    #[schemars(with = "Vec<PathSpec>")]
    pub paths: Vec<Spanned<PathSpec>>,
    /// Client library upgrade paths. A scenario with a `client: old` worker runs on each path,
    /// regardless of the selected pin set.
    #[serde(default)]
    #[schemars(with = "Vec<ClientPath>")]
    pub client_paths: Vec<Spanned<ClientPath>>,
    /// Server images to use instead of the upstream ones, such as a vendor's distribution.
    #[serde(default)]
    pub images: Vec<ServerImage>,
}

/// An upgrade path between two versions of a client library that run in parallel.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClientPath {
    /// Name of the library, as listed in worker manifests.
    #[schemars(with = "Word")]
    pub library: String,
    /// The version to upgrade from.
    #[schemars(with = "Version")]
    pub from: String,
    /// The version to upgrade to.
    #[schemars(with = "Version")]
    pub to: String,
}

/// Marker: `kind: pins`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum PinsKind {
    /// Sets of versions that are tested together.
    Pins,
}

/// A profile file: a named selection of scenarios.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProfileFile {
    /// Identifies a profile file.
    pub kind: ProfileKind,
    /// The name to pass to `--profile`.
    #[schemars(with = "Id")]
    pub name: Spanned<String>,
    /// A one-sentence description of the profile.
    pub about: String,
    /// Globs over `property/scenario` ids.
    #[schemars(with = "Vec<String>")]
    pub scenarios: Vec<Spanned<String>>,
    /// Selects only scenarios at these levels. Defaults to all levels.
    #[schemars(with = "Option<Vec<Level>>")]
    pub levels: Option<Vec<Spanned<Level>>>,
}

/// Marker: `kind: profile`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ProfileKind {
    /// A named selection of scenarios.
    Profile,
}

/// Bytes of a glob at most: ids have less than half as many.
const MAX_GLOB: usize = 300;
/// Patterns of a profile at most.
const MAX_PATTERNS: usize = 500;
/// Characters of a pin at most: it stands in ids and image names.
const MAX_PIN: usize = 60;

/// Whether a text can be a pin: digits in one to three parts (`17`, `4.2`, `4.3.1`), with an
/// optional suffix such as `-rc1`.
pub fn is_pin(text: &str) -> bool {
    let (numbers, suffix) = text.split_once('-').map_or((text, None), |(n, s)| (n, Some(s)));
    let parts: Vec<&str> = numbers.split('.').collect();
    let word = |s: &str| !s.is_empty() && s.chars().all(|c| c.is_ascii_alphanumeric() || c == '.');
    text.len() <= MAX_PIN
        && parts.len() <= 4
        && parts.iter().all(|part| !part.is_empty() && part.chars().all(|c| c.is_ascii_digit()))
        && suffix.is_none_or(word)
}

fn server_version(source: &Source, route: &Route, pin: &str) -> Option<Problem> {
    let help = server_pin::names_image(pin).then(|| server_pin::IMAGE_HELP.to_owned());
    let message = format!("invalid version `{pin}`");
    (!is_pin(server_pin::version(pin)))
        .then(|| source.problem_with_help(Rule::BadVersion, route, message, help))
}

/// Globs of which one at least has to match.
#[derive(Debug, Clone)]
pub struct Globs(Vec<GlobMatcher>);

impl Globs {
    /// Those of the patterns that are globs; the others are problems of their file.
    pub fn of<'a>(patterns: impl IntoIterator<Item = &'a str>) -> Self {
        Self(patterns.into_iter().filter_map(|pattern| glob(pattern).ok()).collect())
    }

    /// Whether one of them matches.
    pub fn take(&self, id: &str) -> bool {
        self.0.iter().any(|glob| glob.is_match(id))
    }
}

/// A glob over scenario or cell ids; `*` crosses `/`, so that `*` means all.
///
/// # Errors
/// The reason why it is no glob.
pub fn glob(pattern: &str) -> Result<GlobMatcher, String> {
    if pattern.len() > MAX_GLOB {
        return Err(format!("longer than {MAX_GLOB} characters"));
    }
    match Glob::new(pattern) {
        Ok(glob) => Ok(glob.compile_matcher()),
        Err(error) => Err(error.kind().to_string()),
    }
}

pub(in crate::suite) fn validate_pins(
    source: &Source,
    file: &PinsFile,
    brokers: &BTreeSet<ServerKind>,
    problems: &mut Vec<Problem>,
) {
    let sets = Route::default().key("sets");
    let is_empty = file.sets.is_empty() && file.paths.is_empty() && file.client_paths.is_empty();
    // A user's pins may have replaced every set of the built-in file.
    if is_empty && file.clients.is_empty() && file.images.is_empty() && !source.is_built_in {
        problems.push(source.problem(Rule::IncompletePins, &sets, "the file has no pin sets"));
    }
    for (name, pins) in &file.sets {
        for (server, pin) in pins {
            let route = sets.key(name).key(&server.to_string());
            problems.extend(server_version(source, &route, &pin.value));
        }
        let needed = brokers.iter().copied().chain([ServerKind::Postgres]);
        let missing = needed.filter(|server| !pins.contains_key(server));
        let mut missing: Vec<String> = missing.map(|server| server.to_string()).collect();
        if brokers.is_empty() && pins.keys().all(|server| *server == ServerKind::Postgres) {
            missing.push("any broker".to_owned());
        }
        for server in missing {
            let message = format!("pin set `{name}` has no version for {server}");
            problems.push(source.problem(Rule::IncompletePins, &sets.name(name), message));
        }
    }
    for (index, image) in file.images.iter().enumerate() {
        image.validate(source, &Route::default().key("images").item(index), problems);
    }
    let paths = file.paths.iter().map(|path| {
        let PathSpec { server, from, to, .. } = &path.value;
        (server.to_string(), from, to)
    });
    validate_paths(source, "paths", paths, problems);
    let paths = file.client_paths.iter().map(|path| {
        let ClientPath { library, from, to } = &path.value;
        (library.clone(), from, to)
    });
    validate_paths(source, "client_paths", paths, problems);
    let clients = Route::default().key("clients");
    for (name, versions) in &file.clients {
        for (library, version) in versions {
            let route = clients.key(name).key(library);
            if !is_word(library) {
                let message = format!("invalid library name `{library}`");
                problems.push(source.problem(
                    Rule::BadName,
                    &clients.key(name).name(library),
                    message,
                ));
            }
            if !is_pin(&version.value) {
                let message = format!("invalid version `{}`", version.value);
                problems.push(source.problem(Rule::BadVersion, &route, message));
            }
        }
    }
}

/// Ways between two versions of something, each with its name.
fn validate_paths<'a>(
    source: &Source,
    key: &str,
    paths: impl Iterator<Item = (String, &'a String, &'a String)>,
    problems: &mut Vec<Problem>,
) {
    let list = Route::default().key(key);
    let mut known = BTreeSet::new();
    for (index, (what, from, to)) in paths.enumerate() {
        let route = list.item(index);
        for (key, pin) in [("from", from), ("to", to)] {
            if !is_pin(pin) {
                let message = format!("invalid version `{pin}`");
                problems.push(source.problem(Rule::BadVersion, &route.key(key), message));
            }
        }
        if from == to {
            let message = format!("the upgrade path starts and ends at {what} {from}");
            problems.push(source.problem(Rule::DuplicateItem, &route.key("to"), message));
        }
        if !known.insert((what.clone(), from, to)) {
            let message = format!("duplicate upgrade path from {what} {from} to {to}");
            problems.push(source.problem(Rule::DuplicateItem, &route, message));
        }
    }
}

pub(in crate::suite) fn validate_profile(
    source: &Source,
    file: &ProfileFile,
    problems: &mut Vec<Problem>,
) {
    let list = Route::default().key("scenarios");
    if file.scenarios.is_empty() {
        problems.push(source.problem(Rule::NoScenario, &list, "the profile has no scenarios"));
    }
    if file.scenarios.len() > MAX_PATTERNS {
        let message = format!("too many patterns: {} (limit {MAX_PATTERNS})", file.scenarios.len());
        problems.push(source.problem(Rule::OutOfBounds, &list, message));
    }
    for (index, pattern) in file.scenarios.iter().take(MAX_PATTERNS).enumerate() {
        if let Err(why) = glob(&pattern.value) {
            problems.push(source.problem(
                Rule::BadGlob,
                &list.item(index),
                format!("invalid glob: {why}"),
            ));
        }
    }
    let Some(levels) = &file.levels else { return };
    let list = Route::default().key("levels");
    if levels.is_empty() {
        let help = "add a level, or omit `levels` to select all levels".to_owned();
        let message = "`levels` is empty, so the profile selects nothing";
        problems.push(source.problem_with_help(Rule::NoScenario, &list, message, Some(help)));
    }
    for (index, level) in levels.iter().enumerate() {
        if levels[..index].iter().any(|earlier| earlier.value == level.value) {
            let message = format!("duplicate level `{}`", level.value);
            problems.push(source.problem(Rule::DuplicateItem, &list.item(index), message));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pins_are_versions_or_majors() {
        for pin in ["17", "4.3.1", "4.2", "4.4.0-rc1", "5.0.0-M2"] {
            assert!(is_pin(pin), "{pin}");
        }
        for pin in ["", "latest", "4.", ".4", "4..1", "4.3.1-", "v4", "4.3.1 "] {
            assert!(!is_pin(pin), "{pin}");
        }
    }

    #[test]
    fn a_star_crosses_folders() {
        let all = glob("*").expect("a glob");
        assert!(all.is_match("at-least-once/sigkill-before-ack"));
        assert!(glob("[").is_err());
    }
}
