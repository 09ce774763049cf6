//! The `releases` section of a worker manifest: the client versions that are resolved on demand.

use std::path::PathBuf;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::suite::definition::manifest::{ClientManifest, MissingCapability};
use crate::suite::definition::pins::is_pin;
use crate::suite::definition::version_range::VersionRange;
use crate::suite::definition::vocabulary::{is_safe_name, is_url};
use crate::suite::loading::problem::{Problem, ProblemDetails, suggest};
use crate::suite::reference::schema::{CapabilityName, SafeName, URL_PATTERN};
use crate::suite::validation::location::Location;
use crate::suite::validation::rule::Rule;

/// The releases of a client library that can be pinned without being listed in `others`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Releases")]
pub(crate) struct ClientReleases {
    /// The range of client versions that the worker supports, such as `>=3.0`.
    #[schemars(with = "String")]
    pub(crate) versions: VersionRange,
    /// Another name for the library in `--pin`, for a library that is named like a server.
    #[schemars(with = "Option<SafeName>")]
    pub(crate) alias: Option<String>,
    /// Command that prints the published versions. Other words in its output are ignored.
    #[serde(default)]
    pub(crate) list: Vec<String>,
    /// Command that downloads the pinned version and writes `lock_files`. It runs in a copy of the
    /// default version's `inputs`, where the worker is then built.
    #[schemars(length(min = 1))]
    pub(crate) resolve: Vec<String>,
    /// Features of the default version that a range of other versions lacks.
    #[serde(default)]
    lacks: Vec<MissingFeatures>,
    /// The files that `resolve` starts from. Set only in a variant that must be resolved.
    #[serde(skip)]
    pub(crate) sources: Option<Vec<String>>,
    /// The local build that a variant uses instead of a published release.
    #[serde(skip)]
    pub(crate) local: Option<PathBuf>,
}

/// Features that a range of client versions lacks. Cells that need one are unsupported.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "RangeLack")]
struct MissingFeatures {
    /// The client versions that lack the features, such as `<4.1`.
    #[schemars(with = "String")]
    versions: VersionRange,
    /// The capabilities that these versions lack.
    #[serde(default)]
    #[schemars(with = "Vec<CapabilityName>")]
    capabilities: Vec<String>,
    /// The client options that these versions lack.
    #[serde(default)]
    options: Vec<String>,
    /// A one-sentence explanation of why these versions lack the features.
    reason: String,
    /// URL that documents the limitation of these versions.
    #[schemars(regex(pattern = URL_PATTERN))]
    url: String,
}

impl MissingFeatures {
    fn explain(&self, capability: String) -> MissingCapability {
        MissingCapability { capability, reason: self.reason.clone(), url: self.url.clone() }
    }
}

impl ClientManifest {
    /// Whether this is the library's name or alias.
    pub(crate) fn is_named(&self, name: &str) -> bool {
        let alias = self.releases.as_ref().and_then(|releases| releases.alias.as_deref());
        self.library == name || alias == Some(name)
    }

    /// Whether the version is in the supported range. A short one (`3.7`) names no single release.
    pub(crate) fn can_resolve(&self, version: &str) -> bool {
        let Some(releases) = &self.releases else { return false };
        let dots = |text: &str| text.split('-').next().unwrap_or_default().matches('.').count();
        is_pin(version)
            && dots(version) >= dots(&self.version).min(2)
            && releases.versions.contains(version) == Some(true)
    }

    /// Why this version does not have an option of the default version.
    pub(crate) fn missing_option(&self, option: &str) -> Option<MissingCapability> {
        let unprefixed = option.strip_prefix("producer.").unwrap_or(option);
        let missing = self
            .missing_features()
            .find(|missing| missing.options.iter().any(|name| name == unprefixed))?;
        Some(missing.explain(format!("option {unprefixed}")))
    }

    /// Moves the capabilities that this version lacks to `lacks`.
    pub(super) fn remove_missing_capabilities(&mut self) {
        let mut lacks = Vec::new();
        for missing in self.missing_features() {
            lacks.extend(missing.capabilities.iter().map(|name| missing.explain(name.clone())));
        }
        self.capabilities.retain(|name| lacks.iter().all(|lack| lack.capability != *name));
        self.lacks.extend(lacks);
    }

    /// The entries of `releases.lacks` whose range includes this version.
    fn missing_features(&self) -> impl Iterator<Item = &MissingFeatures> {
        let entries = self.releases.iter().flat_map(|releases| &releases.lacks);
        entries.filter(|missing| missing.versions.contains(&self.version) == Some(true))
    }
}

pub(super) fn validate(parent: &Location, client: &ClientManifest, problems: &mut Vec<Problem>) {
    let Some(releases) = &client.releases else { return };
    let location = parent.key("releases");
    if let Some(alias) = releases.alias.as_ref().filter(|alias| !is_safe_name(alias)) {
        let message = format!("invalid name `{alias}`");
        problems.push(location.key("alias").problem(Rule::BadName, message));
    }
    if releases.resolve.first().is_none_or(|program| program.trim().is_empty()) {
        let message = "the command is empty";
        problems.push(location.key("resolve").problem(Rule::EmptyCommand, message));
    }
    for (index, missing) in releases.lacks.iter().enumerate() {
        let mut report = |rule: Rule, key: &str, message: String, help: Option<String>| {
            let location = location.key("lacks").item(index).key(key);
            let details = ProblemDetails::new(message).help(help);
            location.source.report(rule, &location.route, details, problems);
        };
        if missing.versions.contains(&client.version) == Some(true) {
            let message = format!("the range includes the default version {}", client.version);
            let help = "narrow the range, or use the client's own `lacks`".to_owned();
            report(Rule::Contradiction, "versions", message, Some(help));
        }
        let unknown = missing.capabilities.iter().find(|name| !client.capabilities.contains(name));
        if let Some(name) = unknown {
            let message = format!("`{name}` is not a capability of the default version");
            let help = suggest(name, client.capabilities.iter().map(String::as_str));
            report(Rule::UnknownCapability, "capabilities", message, help);
        }
        if !is_url(&missing.url) {
            report(Rule::BadUrl, "url", format!("invalid URL `{}`", missing.url), None);
        }
    }
}
