//! The types and validation of pins files, which choose the versions to test, and of profile files,
//! which choose the scenarios. Pins are checked only for syntax, not against a list of releases.

use std::collections::{BTreeMap, BTreeSet};

use globset::{Glob, GlobMatcher};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_saphyr::Spanned;

use super::followed_pins::FollowedPins;
pub(crate) use super::server_image::ServerImage;
use super::server_pin;
use crate::checks::spec::swap::ServerUpgradePath;
use crate::checks::spec::version::Version;
use crate::names::{Level, ServerKind};
use crate::suite::definition::vocabulary::is_safe_name;
use crate::suite::loading::problem::Problem;
use crate::suite::loading::source::SourceFile;
use crate::suite::reference::schema::{ClientVersionPin, Id, Keyed, SafeName, ServerPin};
use crate::suite::validation::location::Location;
use crate::suite::validation::rule::Rule;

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
    /// Named sets of client library versions, selected with `--clients`. The default is `current`.
    /// A library that a set omits uses the version in its worker's manifest.
    #[serde(default)]
    #[schemars(with = "BTreeMap<Id, BTreeMap<SafeName, ClientVersionPin>>")]
    pub clients: BTreeMap<String, BTreeMap<String, Spanned<String>>>,
    /// Server upgrade paths. A scenario with a `swap` fault runs on each path, regardless of the
    /// selected pin set.
    #[serde(default)]
    #[schemars(with = "Vec<ServerUpgradePath>")]
    pub paths: Vec<Spanned<ServerUpgradePath>>,
    /// Client library upgrade paths. A scenario with a `client: old` worker runs on each path,
    /// regardless of the selected pin set.
    #[serde(default)]
    #[schemars(with = "Vec<ClientUpgradePath>")]
    pub(crate) client_paths: Vec<Spanned<ClientUpgradePath>>,
    /// Server images to use instead of the upstream ones, such as a vendor's distribution.
    #[serde(default)]
    pub(crate) images: Vec<ServerImage>,
    /// The brokers' own configuration files, relative to this file. A second file for the same
    /// broker is for the new version of an upgrade. `--server-config` replaces them.
    #[serde(default)]
    pub(crate) server_config: Vec<String>,
    /// The entries of `sets` and `clients` that name a file. The loader moves them here.
    #[serde(skip)]
    pub(crate) followed: FollowedPins,
}

/// An upgrade path between two versions of a client library that run in parallel.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ClientPath")]
pub(crate) struct ClientUpgradePath {
    /// Name of the library, as listed in worker manifests.
    #[schemars(with = "SafeName")]
    pub(crate) library: String,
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

/// More than twice the length of the longest id.
const MAX_GLOB_BYTES: usize = 300;
const MAX_PROFILE_PATTERNS: usize = 500;
/// A pin becomes part of ids and image names.
const MAX_PIN_BYTES: usize = 60;

/// Whether the string is a valid pin: one to four dotted numbers (`17`, `4.2`, `4.3.1`), with an
/// optional suffix such as `-rc1`.
pub(crate) fn is_pin(text: &str) -> bool {
    let (numbers, suffix) = match text.split_once('-') {
        Some((numbers, suffix)) => (numbers, Some(suffix)),
        None => (text, None),
    };
    let is_number = |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_digit());
    let is_suffix = |suffix: &str| {
        !suffix.is_empty() && suffix.chars().all(|c| c.is_ascii_alphanumeric() || c == '.')
    };
    text.len() <= MAX_PIN_BYTES
        && numbers.split('.').count() <= 4
        && numbers.split('.').all(is_number)
        && suffix.is_none_or(is_suffix)
}

/// A glob over ids. Most are literal or end in their only `*`. Those are compared directly, because
/// compiling a regular expression for each would take much of the time of a short command.
#[derive(Debug, Clone)]
pub(crate) enum IdGlob {
    Literal(String),
    Prefix(String),
    General(GlobMatcher),
}

impl IdGlob {
    pub(crate) fn is_match(&self, id: &str) -> bool {
        match self {
            Self::Literal(literal) => id == literal,
            Self::Prefix(prefix) => id.starts_with(prefix.as_str()),
            Self::General(matcher) => matcher.is_match(id),
        }
    }
}

/// A set of globs, which matches an id if any of them does.
#[derive(Debug, Clone)]
pub(crate) struct Globs(Vec<IdGlob>);

impl Globs {
    /// Skips invalid patterns, because validation reports them.
    pub(crate) fn new<'a>(patterns: impl IntoIterator<Item = &'a str>) -> Self {
        Self(patterns.into_iter().filter_map(|pattern| compile_glob(pattern).ok()).collect())
    }

    pub(crate) fn is_match(&self, id: &str) -> bool {
        self.0.iter().any(|matcher| matcher.is_match(id))
    }
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum GlobError {
    #[error("longer than {MAX_GLOB_BYTES} characters")]
    TooLong,
    #[error("{}", .0.kind())]
    Syntax(#[from] globset::Error),
}

/// Compiles a glob over scenario or cell ids. `*` also matches `/`, so `*` alone selects all ids.
pub(crate) fn compile_glob(pattern: &str) -> Result<IdGlob, GlobError> {
    if pattern.len() > MAX_GLOB_BYTES {
        return Err(GlobError::TooLong);
    }
    let is_literal = |text: &str| !text.contains(['*', '?', '[', ']', '{', '}', '\\']);
    Ok(match pattern.strip_suffix('*') {
        Some(prefix) if is_literal(prefix) => IdGlob::Prefix(prefix.to_owned()),
        None if is_literal(pattern) => IdGlob::Literal(pattern.to_owned()),
        _ => IdGlob::General(Glob::new(pattern)?.compile_matcher()),
    })
}

pub(in crate::suite) fn validate_pins(
    source: &SourceFile,
    file: &PinsFile,
    brokers: &BTreeSet<ServerKind>,
    problems: &mut Vec<Problem>,
) {
    let sets = Location::root(source).key("sets");
    let is_empty = file.sets.is_empty()
        && file.paths.is_empty()
        && file.client_paths.is_empty()
        && file.clients.is_empty()
        && file.images.is_empty()
        && file.server_config.is_empty();
    // A user's pins may have replaced every set of the built-in file.
    if is_empty && !source.is_built_in {
        problems.push(sets.problem(Rule::IncompletePins, "the file has no pin sets"));
    }
    for (name, pins) in &file.sets {
        for (server, pin) in pins {
            let location = sets.key(name).key(&server.to_string());
            problems.extend(server_pin_problem(&location, &pin.value));
        }
        let needed = brokers.iter().copied().chain([ServerKind::Postgres]);
        let mut pinned: BTreeSet<ServerKind> = pins.keys().copied().collect();
        pinned.extend(file.followed.servers_of(name));
        let missing = needed.filter(|server| !pinned.contains(server));
        let mut missing: Vec<String> = missing.map(|server| server.to_string()).collect();
        if brokers.is_empty() && pinned.iter().all(|server| *server == ServerKind::Postgres) {
            missing.push("any broker".to_owned());
        }
        for server in missing {
            let message = format!("pin set `{name}` has no version for {server}");
            problems.push(sets.name(name).problem(Rule::IncompletePins, message));
        }
    }
    for (index, image) in file.images.iter().enumerate() {
        image.validate(&Location::root(source).key("images").item(index), problems);
    }
    let server_paths = file.paths.iter().map(|path| {
        let ServerUpgradePath { server, from, to, .. } = &path.value;
        (server.to_string(), from, to)
    });
    validate_upgrade_paths(&Location::root(source).key("paths"), server_paths, problems);
    let client_paths = file.client_paths.iter().map(|path| {
        let ClientUpgradePath { library, from, to } = &path.value;
        (library.clone(), from, to)
    });
    validate_upgrade_paths(&Location::root(source).key("client_paths"), client_paths, problems);
    for (name, versions) in &file.clients {
        let location = Location::root(source).key("clients").key(name);
        for (library, version) in versions {
            if !is_safe_name(library) {
                let message = format!("invalid library name `{library}`");
                problems.push(location.name(library).problem(Rule::BadName, message));
            }
            problems.extend(version_problem(&location.key(library), &version.value));
        }
    }
}

pub(super) fn version_problem(location: &Location, version: &str) -> Option<Problem> {
    (!is_pin(version))
        .then(|| location.problem(Rule::BadVersion, format!("invalid version `{version}`")))
}

fn server_pin_problem(location: &Location, pin: &str) -> Option<Problem> {
    if is_pin(server_pin::version(pin)) {
        return None;
    }
    let message = format!("invalid version `{pin}`");
    let help = server_pin::looks_like_image(pin).then(|| server_pin::IMAGE_HELP.to_owned());
    Some(location.problem_with_suggestion(Rule::BadVersion, message, help))
}

/// Each path is the name of a server or library, its old version and its new version.
fn validate_upgrade_paths<'a>(
    list: &Location,
    paths: impl Iterator<Item = (String, &'a String, &'a String)>,
    problems: &mut Vec<Problem>,
) {
    let mut seen = BTreeSet::new();
    for (index, (component, from, to)) in paths.enumerate() {
        let location = list.item(index);
        problems.extend(version_problem(&location.key("from"), from));
        problems.extend(version_problem(&location.key("to"), to));
        if from == to {
            let message = format!("the upgrade path starts and ends at {component} {from}");
            problems.push(location.key("to").problem(Rule::DuplicateItem, message));
        }
        if !seen.insert((component.clone(), from, to)) {
            let message = format!("duplicate upgrade path from {component} {from} to {to}");
            problems.push(location.problem(Rule::DuplicateItem, message));
        }
    }
}

pub(in crate::suite) fn validate_profile(
    source: &SourceFile,
    file: &ProfileFile,
    problems: &mut Vec<Problem>,
) {
    let location = Location::root(source).key("scenarios");
    let count = file.scenarios.len();
    if count == 0 {
        problems.push(location.problem(Rule::NoScenario, "the profile has no scenarios"));
    }
    if count > MAX_PROFILE_PATTERNS {
        let message = format!("too many patterns: {count} (limit {MAX_PROFILE_PATTERNS})");
        problems.push(location.problem(Rule::OutOfBounds, message));
    }
    for (index, pattern) in file.scenarios.iter().take(MAX_PROFILE_PATTERNS).enumerate() {
        if let Err(reason) = compile_glob(&pattern.value) {
            let message = format!("invalid glob: {reason}");
            problems.push(location.item(index).problem(Rule::BadGlob, message));
        }
    }
    let Some(levels) = &file.levels else { return };
    let location = Location::root(source).key("levels");
    if levels.is_empty() {
        let help = "add a level, or omit `levels` to select all levels".to_owned();
        let message = "`levels` is empty, so the profile selects nothing";
        problems.push(location.problem_with_suggestion(Rule::NoScenario, message, Some(help)));
    }
    for (index, level) in levels.iter().enumerate() {
        if levels[..index].iter().any(|earlier| earlier.value == level.value) {
            let message = format!("duplicate level `{}`", level.value);
            problems.push(location.item(index).problem(Rule::DuplicateItem, message));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pin_is_a_full_or_partial_version() {
        for pin in ["17", "4.3.1", "4.2", "4.4.0-rc1", "5.0.0-M2"] {
            assert!(is_pin(pin), "{pin}");
        }
        for pin in ["", "latest", "4.", ".4", "4..1", "4.3.1-", "v4", "4.3.1 "] {
            assert!(!is_pin(pin), "{pin}");
        }
    }

    #[test]
    fn a_star_also_matches_a_slash() {
        let all = compile_glob("*").expect("a glob");
        assert!(all.is_match("at-least-once/sigkill-before-ack"));
        assert!(compile_glob("[").is_err());
    }

    #[test]
    fn a_direct_comparison_agrees_with_the_regular_expression() {
        let ids = ["", "a", "a/", "a/b", "a/b/c", "a/bc", "A/b", "a.b", "a,b", "a/b@k-4.3+r#2"];
        for pattern in ids.into_iter().chain(["*", "a*", "a/*", "a/b*", "a/**", "*b", "a?b*"]) {
            let glob = compile_glob(pattern).expect("a glob");
            let regex = Glob::new(pattern).expect("a glob").compile_matcher();
            for id in ids {
                assert_eq!(glob.is_match(id), regex.is_match(id), "{pattern} and {id}");
            }
        }
    }
}
