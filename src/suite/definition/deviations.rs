//! The YAML types of known deviations (expected failures of some client or server versions) and of
//! version-specific checks. The verdict decides whether a deviation occurred.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::{CheckSpec, PinSubject};
use crate::names::{ServerKind, serialized_name};
use crate::suite::definition::pins::Globs;
use crate::suite::reference::schema::{RuleName, Scalar, URL_PATTERN};

/// A file of known deviations, stored with the suites that it applies to.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeviationsFile {
    /// Identifies a deviations file.
    pub kind: DeviationsKind,
    /// The list of known deviations.
    #[serde(default)]
    pub deviations: Vec<DeviationSpec>,
    /// The known defects that do not fail `ackproof audit`.
    #[serde(default)]
    pub(crate) defects: Vec<AcceptedDefect>,
}

/// A known defect that `ackproof audit` still lists, but does not fail for.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AcceptedDefect {
    /// The defect's id, as `ackproof audit` prints it.
    pub(crate) id: String,
    /// Why the defect is acceptable, for example because the service uses its workaround.
    pub(crate) reason: String,
    /// Accepts the defect until this date (inclusive), as YYYY-MM-DD.
    #[schemars(regex(pattern = "^[0-9]{4}-[0-9]{2}-[0-9]{2}$"))]
    pub(crate) expires: String,
}

/// Marker: `kind: deviations`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DeviationsKind {
    /// Known deviations of clients or servers.
    Deviations,
}

/// A known deviation that applies to several scenarios.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeviationSpec {
    /// Globs over `property/scenario` ids. Each must match at least one scenario.
    pub scenarios: Vec<String>,
    /// Name of the check that is expected to fail.
    #[schemars(with = "RuleName")]
    pub check: String,
    /// The affected client or server, and its versions.
    #[serde(rename = "for")]
    pub(crate) versions_of: AffectedVersions,
    /// A one-sentence description of the defect.
    pub reason: String,
    /// URL of the upstream bug report or documentation.
    #[schemars(regex(pattern = URL_PATTERN))]
    pub url: String,
    /// Accepts the failure until this date (inclusive), as YYYY-MM-DD. Without it, the entry only
    /// explains the failure.
    #[schemars(regex(pattern = "^[0-9]{4}-[0-9]{2}-[0-9]{2}$"))]
    pub expires: Option<String>,
    /// Whether the deviation must occur in every run.
    pub occurs: DeviationFrequency,
}

/// A known deviation of the enclosing scenario.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "KnownSpec")]
pub struct ScenarioDeviationSpec {
    /// Name of the check that is expected to fail.
    #[schemars(with = "RuleName")]
    pub check: String,
    /// The affected client or server, and its versions.
    #[serde(rename = "for")]
    pub(crate) versions_of: AffectedVersions,
    /// A one-sentence description of the defect.
    pub reason: String,
    /// URL of the upstream bug report or documentation.
    #[schemars(regex(pattern = URL_PATTERN))]
    pub url: String,
    /// Accepts the failure until this date (inclusive), as YYYY-MM-DD. Without it, the entry only
    /// explains the failure.
    #[schemars(regex(pattern = "^[0-9]{4}-[0-9]{2}-[0-9]{2}$"))]
    pub expires: Option<String>,
    /// Whether the deviation must occur in every run.
    pub occurs: DeviationFrequency,
}

/// A version range of one client library or one server.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "VersionsOf")]
pub(crate) struct AffectedVersions {
    /// Name of a client library, as listed in worker manifests.
    pub client: Option<String>,
    /// The server that the version range applies to.
    pub server: Option<ServerKind>,
    /// A version range, such as `<6.10` or `>=4.1, <4.3`.
    #[schemars(with = "Scalar")]
    pub versions: String,
}

/// Version-specific checks that replace the scenario's checks of the same kind.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ExpectFor")]
pub(crate) struct VersionSpecificChecks {
    /// Name of a client library, as listed in worker manifests.
    pub client: Option<String>,
    /// The server that the version range applies to.
    pub server: Option<ServerKind>,
    /// A version range, such as `<6.10` or `>=4.1, <4.3`.
    #[schemars(with = "Scalar")]
    pub versions: String,
    /// The checks to use for these versions.
    pub checks: Vec<CheckSpec>,
}

/// Whether a deviation occurs in every run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Occurs")]
pub enum DeviationFrequency {
    /// Must occur in every run. If it does not, the entry is stale and must be removed.
    Always,
    /// Occurs intermittently, for example because of a race.
    Sometimes,
}

impl fmt::Display for DeviationFrequency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&serialized_name(self))
    }
}

impl From<&DeviationSpec> for ScenarioDeviationSpec {
    fn from(spec: &DeviationSpec) -> Self {
        Self {
            check: spec.check.clone(),
            versions_of: spec.versions_of.clone(),
            reason: spec.reason.clone(),
            url: spec.url.clone(),
            expires: spec.expires.clone(),
            occurs: spec.occurs,
        }
    }
}

impl DeviationSpec {
    /// The compiled patterns of `scenarios`.
    pub(crate) fn globs(&self) -> Globs {
        Globs::new(self.scenarios.iter().map(String::as_str))
    }
}

impl AffectedVersions {
    /// The versioned component. `None` unless exactly one of `client` and `server` is set.
    pub(crate) fn subject(&self) -> Option<PinSubject> {
        subject(self.client.as_deref(), self.server)
    }
}

impl VersionSpecificChecks {
    /// The versioned component. `None` unless exactly one of `client` and `server` is set.
    pub(crate) fn subject(&self) -> Option<PinSubject> {
        subject(self.client.as_deref(), self.server)
    }
}

fn subject(client: Option<&str>, server: Option<ServerKind>) -> Option<PinSubject> {
    match (client, server) {
        (Some(library), None) => Some(PinSubject::Client(library.to_owned())),
        (None, Some(server)) => Some(PinSubject::Server(server)),
        _ => None,
    }
}
