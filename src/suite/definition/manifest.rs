//! The types and validation of a worker manifest: how to build and run the worker, and what its
//! clients support. Planning reads the manifest and starts no worker; `hello` only has to match it.

use std::collections::BTreeMap;
use std::path::Path;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::releases;
pub(crate) use super::releases::ClientReleases;
use super::variant::version_placeholder;
use super::vary::{self, VarySpec};
use crate::checks::spec::version::Version;
use crate::names::{BrokerKind, Role};
use crate::suite::definition::options::ClientOptions;
use crate::suite::definition::pins::version_problem;
use crate::suite::definition::vocabulary::{
    CAPABILITIES, OPTIONAL_PATTERNS, capability_applies_to, is_image_reference, is_safe_name,
    is_url,
};
use crate::suite::loading::parse;
use crate::suite::loading::problem::{Problem, ProblemDetails, suggest};
use crate::suite::reference::schema::{
    CapabilityName, Keyed, PatternName, SafeName, Scalar, URL_PATTERN,
};
use crate::suite::validation::location::Location;
use crate::suite::validation::rule::Rule;
use crate::suite::{ParsedFile, load_source};

const MAX_OTHER_VERSIONS: usize = 50;

/// A missing capability that makes a cell unsupported, with a reason and a reference.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Lack")]
pub struct MissingCapability {
    /// The missing capability.
    #[schemars(with = "CapabilityName")]
    pub capability: String,
    /// A one-sentence explanation of why it is missing.
    pub reason: String,
    /// URL that documents the limitation.
    #[schemars(regex(pattern = URL_PATTERN))]
    pub url: String,
}

/// A worker manifest: how to build and run a worker, such as those in `fixtures/workers`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Manifest")]
pub struct WorkerManifest {
    /// Identifies a worker manifest.
    pub kind: WorkerKind,
    /// The worker's name in cells and reports.
    #[schemars(with = "SafeName")]
    pub name: String,
    /// The programming language, as reported in the worker's `hello` message.
    pub language: String,
    /// The toolchain required to build the worker.
    pub toolchain: Option<Toolchain>,
    /// Files and directories that the artifact depends on, relative to the manifest.
    #[serde(default)]
    pub inputs: Vec<String>,
    /// Files that pin library versions and hashes, relative to the manifest. `--locked` compares
    /// these files, or all `inputs` if the list is empty.
    #[serde(default)]
    pub lock_files: Vec<String>,
    /// How to build the worker. The build runs in the manifest's directory.
    pub build: Option<BuildSpec>,
    /// A container image with the worker, used instead of `toolchain` and `build`. It runs on the
    /// host network.
    pub image: Option<String>,
    /// Command that starts the worker; `{artifact}`, `{target}` and `{temporary}` are substituted.
    /// Optional with `image`.
    #[serde(default)]
    pub run: Vec<String>,
    /// The client library for each supported broker.
    #[schemars(with = "Keyed<BrokerKind, ClientManifest>")]
    pub clients: BTreeMap<BrokerKind, ClientManifest>,
    /// Patterns supported in addition to those of every reference worker. If the worker has no
    /// application or relay pattern, another available worker takes that role and publishes for it.
    #[serde(default)]
    #[schemars(with = "Vec<PatternName>")]
    pub patterns: Vec<String>,
    /// Whether this is the variant with the default client versions. See `variants`.
    #[serde(skip, default = "default_true")]
    pub is_usual: bool,
}

impl WorkerManifest {
    /// The names of the worker's client libraries.
    pub(crate) fn libraries(&self) -> impl Iterator<Item = &str> {
        self.clients.values().map(|client| client.library.as_str())
    }

    /// Only the application and relay roles are optional. They need a pattern in `patterns`.
    pub(crate) fn supports_role(&self, role: Role) -> bool {
        let is_for_role = |name: &String| OPTIONAL_PATTERNS.contains(&(name.as_str(), role));
        !matches!(role, Role::Application | Role::Relay) || self.patterns.iter().any(is_for_role)
    }

    /// The first of these patterns that the worker does not implement, though it supports the role.
    pub(crate) fn missing_pattern<'a>(
        &self,
        mut patterns: impl Iterator<Item = &'a String>,
    ) -> Option<MissingCapability> {
        let must_be_listed = |name: &str| {
            OPTIONAL_PATTERNS
                .iter()
                .any(|(pattern, role)| *pattern == name && self.supports_role(*role))
        };
        let missing =
            patterns.find(|name| must_be_listed(name) && !self.patterns.contains(name))?;
        Some(MissingCapability {
            capability: format!("pattern {missing}"),
            reason: format!("worker `{}` does not implement this pattern", self.name),
            url: "docs/conformance/workers.md".to_owned(),
        })
    }
}

fn default_true() -> bool {
    true
}

/// Marker: `kind: worker`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WorkerKind {
    /// A worker manifest.
    Worker,
}

/// The toolchain required to build the worker.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Toolchain {
    /// The tool's name in error messages.
    pub name: String,
    /// Command that succeeds if the toolchain is installed.
    #[schemars(length(min = 1))]
    pub(crate) probe: Vec<String>,
}

/// How to build the worker.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Build")]
pub struct BuildSpec {
    /// The build command.
    #[schemars(length(min = 1))]
    pub command: Vec<String>,
    /// Environment variables for the build command.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub env: BTreeMap<String, String>,
    /// Path of the build artifact. `{target}` is the build output directory.
    pub(crate) artifact: String,
    /// Command that runs once after the artifact is installed at `{artifact}`. Files that it
    /// creates in that directory become part of the artifact.
    #[serde(default)]
    pub(crate) warm_up: Vec<String>,
}

/// A client library used by the worker.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClientManifest {
    /// The library's name in cell ids.
    #[schemars(with = "SafeName")]
    pub(crate) library: String,
    /// The version that the worker must report in its `hello` message.
    #[schemars(with = "Version")]
    pub version: String,
    /// Capabilities that the client supports.
    #[schemars(with = "Vec<CapabilityName>")]
    pub capabilities: Vec<String>,
    /// Capabilities that the client lacks, each with a reason and a URL.
    #[serde(default)]
    pub lacks: Vec<MissingCapability>,
    /// The client options that suites can set under `options`. If omitted, options are passed
    /// through without validation.
    pub options: Option<ClientOptions>,
    /// Other library versions that the worker can be built with. Select one with
    /// `--pin LIBRARY=VERSION` or a client version set; it replaces `{LIBRARY.version}` in the
    /// build.
    #[serde(default)]
    pub others: Vec<OtherVersion>,
    /// Lets `--pin` select any published version in a range, or a local build.
    pub(crate) releases: Option<ClientReleases>,
    /// The calls and option values that `chaos --vary` draws from.
    pub(crate) vary: Option<VarySpec>,
    /// Whether a dependency file decides this version, and so locks it.
    #[serde(skip)]
    pub(crate) follows_file: bool,
}

/// An alternative version of a client library.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OtherVersion {
    /// The value of `{LIBRARY.version}`, which the worker must report in its `hello` message.
    #[schemars(with = "Version")]
    pub version: String,
    /// Capabilities that this version supports, if they differ from the default version's.
    #[schemars(with = "Option<Vec<CapabilityName>>")]
    pub capabilities: Option<Vec<String>>,
    /// Capabilities that this version lacks, if they differ from the default version's.
    pub lacks: Option<Vec<MissingCapability>>,
}

/// Reads and validates a manifest. The error lists every problem in the file.
pub fn load(path: &Path) -> Result<WorkerManifest, Vec<Problem>> {
    let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
    let source = load_source(path, &name.unwrap_or_default())?;
    let file: WorkerManifest = parse::deserialize_source(&source)?;
    let read = ParsedFile { source, file };
    let mut problems = Vec::new();
    validate(&read, &mut problems);
    problems.extend(read.source.unprintable_problems());
    if problems.is_empty() { Ok(read.file) } else { Err(problems) }
}

pub(crate) fn validate(read: &ParsedFile<WorkerManifest>, all_problems: &mut Vec<Problem>) {
    let ParsedFile { source, file } = read;
    // Each file has its own limit.
    let problems = &mut Vec::new();
    let root = Location::root(source);
    if !is_safe_name(&file.name) {
        let message = format!("invalid name `{}`", file.name);
        problems.push(root.key("name").problem(Rule::BadName, message));
    }
    validate_build_or_image(&root, file, problems);
    for (index, pattern) in file.patterns.iter().enumerate().take(OPTIONAL_PATTERNS.len() + 1) {
        let known = OPTIONAL_PATTERNS.iter().map(|(name, _)| *name);
        if !known.clone().any(|name| name == pattern) {
            let message = format!("`{pattern}` is not an optional pattern");
            let help = suggest(pattern, known);
            let location = root.key("patterns").item(index);
            problems.push(location.problem_with_suggestion(Rule::UnknownPattern, message, help));
        }
    }
    if file.clients.is_empty() {
        let message = "the worker has no client library";
        problems.push(root.key("clients").problem(Rule::NoClient, message));
    }
    for (broker, client) in &file.clients {
        let location = root.key("clients").key(&broker.to_string());
        validate_client(&location, *broker, client, problems);
        releases::validate(&location, client, problems);
        vary::validate(source, *broker, client, problems);
        let placeholder = version_placeholder(client);
        let is_used = file.templates().any(|template| template.contains(&placeholder));
        if !client.others.is_empty() && !is_used {
            let message =
                format!("{placeholder} is never used, so all versions would build the same");
            let location = location.key("others");
            let help = Some("use it in `build`, `inputs` or `lock_files`".to_owned());
            problems.push(location.problem_with_suggestion(Rule::Contradiction, message, help));
        }
    }
    all_problems.append(problems);
}

/// A worker is either built with its toolchain or run from a container image.
fn validate_build_or_image(root: &Location, file: &WorkerManifest, problems: &mut Vec<Problem>) {
    let mut commands = Vec::new();
    let mut required_strings = vec![(root.key("language"), &file.language)];
    match (&file.toolchain, &file.build, &file.image) {
        (Some(toolchain), Some(build), None) => {
            commands.push((root.key("toolchain").key("probe"), &toolchain.probe));
            commands.push((root.key("build").key("command"), &build.command));
            if !build.warm_up.is_empty() {
                commands.push((root.key("build").key("warm_up"), &build.warm_up));
            }
            commands.push((root.key("run"), &file.run));
            required_strings.push((root.key("toolchain").key("name"), &toolchain.name));
            required_strings.push((root.key("build").key("artifact"), &build.artifact));
        }
        (None, None, Some(image)) if file.inputs.is_empty() => {
            // The image reference may contain a version placeholder.
            if !file.with_versions_filled().image.is_some_and(|image| is_image_reference(&image)) {
                let message = format!("invalid image reference `{image}`");
                problems.push(root.key("image").problem(Rule::BadImage, message));
            }
            if !file.run.is_empty() {
                commands.push((root.key("run"), &file.run));
            }
        }
        _ => {
            let message =
                "a worker needs either `toolchain`, `inputs` and `build`, or only `image`";
            problems.push(root.problem(Rule::Contradiction, message));
        }
    }
    for (placeholder, suggestion) in file.misspelt_placeholders() {
        let message = format!("unknown placeholder `{placeholder}`");
        let help = Some(format!("did you mean `{suggestion}`?"));
        let details = ProblemDetails::new(message).help(help);
        root.source.report(Rule::UnknownVariable, &root.route, details, problems);
    }
    for (location, command) in commands {
        if command.first().is_none_or(|program| program.trim().is_empty()) {
            problems.push(location.problem(Rule::EmptyCommand, "the command is empty"));
        }
    }
    for (location, value) in required_strings {
        if value.trim().is_empty() {
            let help = "set a value: builds, the `hello` message and reports depend on it";
            problems.push(location.problem_with_help(Rule::EmptyText, "empty value", help));
        }
    }
}

fn validate_client(
    location: &Location,
    broker: BrokerKind,
    client: &ClientManifest,
    problems: &mut Vec<Problem>,
) {
    if !is_safe_name(&client.library) {
        let message = format!("invalid name `{}`", client.library);
        problems.push(location.key("library").problem(Rule::BadName, message));
    }
    problems.extend(version_problem(&location.key("version"), &client.version));
    validate_capabilities(location, broker, &client.capabilities, &client.lacks, problems);
    for (index, listed) in client.others.iter().enumerate() {
        let location = location.key("others").item(index);
        if index == MAX_OTHER_VERSIONS {
            let count = client.others.len();
            let message = format!("too many versions: {count} (limit {MAX_OTHER_VERSIONS})");
            problems.push(location.problem(Rule::OutOfBounds, message));
            break;
        }
        problems.extend(version_problem(&location.key("version"), &listed.version));
        let is_duplicate = listed.version == client.version
            || client.others[..index].iter().any(|earlier| earlier.version == listed.version);
        if is_duplicate {
            let message = format!("duplicate version {}", listed.version);
            problems.push(location.key("version").problem(Rule::DuplicateItem, message));
        }
        if listed.capabilities.is_some() || listed.lacks.is_some() {
            let capabilities = listed.capabilities.as_ref().unwrap_or(&client.capabilities);
            let lacks = listed.lacks.as_ref().unwrap_or(&client.lacks);
            validate_capabilities(&location, broker, capabilities, lacks, problems);
        }
    }
}

fn validate_capabilities(
    location: &Location,
    broker: BrokerKind,
    capabilities: &[String],
    lacks: &[MissingCapability],
    problems: &mut Vec<Problem>,
) {
    let max_entries = CAPABILITIES.len();
    for (key, count) in [("capabilities", capabilities.len()), ("lacks", lacks.len())] {
        if count > max_entries {
            let message = format!("too many entries in `{key}`: {count} (limit {max_entries})");
            problems.push(location.key(key).problem(Rule::OutOfBounds, message));
        }
    }
    let names = CAPABILITIES.iter().map(|(name, _)| *name);
    let known: Vec<&str> = names.filter(|name| capability_applies_to(name, broker)).collect();
    let mut report_if_unknown = |name: &String, location: &Location| {
        if !known.contains(&name.as_str()) {
            let message = format!("unknown {broker} client capability `{name}`");
            let help = suggest(name, known.iter().copied());
            problems.push(location.problem_with_suggestion(Rule::UnknownCapability, message, help));
        }
    };
    for (index, capability) in capabilities.iter().take(max_entries).enumerate() {
        report_if_unknown(capability, &location.key("capabilities").item(index));
    }
    for (index, lack) in lacks.iter().take(max_entries).enumerate() {
        report_if_unknown(&lack.capability, &location.key("lacks").item(index).key("capability"));
    }
    for (index, lack) in lacks.iter().take(max_entries).enumerate() {
        let location = location.key("lacks").item(index);
        if capabilities.contains(&lack.capability) {
            let message = format!("`{}` is in both `capabilities` and `lacks`", lack.capability);
            problems.push(location.key("capability").problem(Rule::Contradiction, message));
        }
        if !is_url(&lack.url) {
            problems.push(location.key("url").problem(Rule::BadUrl, "invalid URL"));
        }
    }
}
