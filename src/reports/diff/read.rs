//! Parses the fields of `report.json` that `diff` compares, from any supported format version.

use std::collections::BTreeMap;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::names::erased;
use crate::names::identity::CellId;
use crate::names::{Cause, Outcome};
use crate::reports::json::FindingPart;
use crate::verdict::clients::Libraries;
use crate::verdict::{REPORT_VERSION, SourcedCount};

/// The oldest version that has these fields.
const OLDEST_VERSION: u32 = 2;

#[derive(Debug, Clone, Deserialize)]
pub struct Report {
    pub run: Run,
    pub cells: Vec<Cell>,
    service: Option<Service>,
}

#[derive(Debug, Clone, Deserialize)]
struct Service {
    #[serde(default)]
    clients: Libraries,
}

#[derive(Debug, Clone, Deserialize, Serialize)]
pub struct Run {
    pub id: String,
    pub started: String,
    pub ackproof: String,
    pub profile: String,
    pub seed: u64,
    pub suite_hash: String,
    pub root_hash: String,
    #[serde(default, skip_serializing)]
    cancelled: bool,
    #[serde(skip_serializing)]
    stopped_after: Option<String>,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Cell {
    pub id: String,
    pub scenario: String,
    pub property: String,
    pub broker: Server,
    pub client: Client,
    pub database: Database,
    pub outcome: Outcome,
    pub cause: Option<Cause>,
    pub reason: String,
    pub findings: Vec<FindingPart>,
    pub reproduce: String,
    counts: BTreeMap<String, Option<SourcedCount>>,
    /// Durations in milliseconds.
    ages: BTreeMap<String, Option<u64>>,
}

impl Report {
    /// Empty unless it is of a service, and has recorded them.
    pub(super) fn clients(&self) -> Libraries {
        self.service.as_ref().map(|service| service.clients.clone()).unwrap_or_default()
    }

    /// Whether the run was interrupted, or stopped by `--fail-fast`.
    pub(super) fn ended_early(&self) -> bool {
        !self.cells.is_empty() && (self.run.cancelled || self.run.stopped_after.is_some())
    }
}

#[derive(Debug, Clone, Deserialize)]
pub struct Server {
    pub name: String,
    pub pin: String,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Database {
    pub pin: String,
}

#[derive(Debug, Clone, Deserialize)]
pub struct Client {
    /// The client library.
    pub family: String,
    pub pin: String,
}

#[derive(Debug, thiserror::Error)]
pub enum ParseReportError {
    #[error("not a valid report: {0}")]
    Invalid(#[from] serde_json::Error),
    #[error("unsupported report version {0}: expected {OLDEST_VERSION} to {REPORT_VERSION}")]
    UnsupportedVersion(u32),
    #[error("missing `version`: expected the report.json of a run")]
    MissingVersion,
}

impl FromStr for Report {
    type Err = ParseReportError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        #[derive(Deserialize)]
        struct Versioned {
            version: Option<u32>,
        }
        match serde_json::from_str::<Versioned>(text)?.version {
            Some(OLDEST_VERSION..=REPORT_VERSION) => Ok(erased::from_json(text)?),
            Some(version) => Err(ParseReportError::UnsupportedVersion(version)),
            None => Err(ParseReportError::MissingVersion),
        }
    }
}

impl Cell {
    /// The counts, then the durations, by name. A value is `None` if it was not observed.
    pub(crate) fn metrics(&self) -> impl Iterator<Item = (&String, Option<u64>)> {
        let counts = self.counts.iter().map(|(name, count)| (name, count.map(|count| count.value)));
        counts.chain(self.ages.iter().map(|(name, ms)| (name, *ms)))
    }

    /// `None` if the metric was not observed, or if this report does not have it.
    pub(crate) fn metric(&self, name: &str) -> Option<u64> {
        self.metrics().find(|(metric, _)| *metric == name)?.1
    }

    /// The part of the id that names a control or repetition, such as `~no-inbox` or `#2`, if any.
    pub(crate) fn variant(&self) -> &str {
        CellId::parse(&self.id).variant
    }
}
