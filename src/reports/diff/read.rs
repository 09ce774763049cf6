//! What a comparison of two runs needs of their reports, whichever version wrote them.
//! The text of a `report.json` comes in; the run and its cells, with numbers by name, come out.
//! It must never take another document for a report, nor fill in a number that is not there.

use std::collections::BTreeMap;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::names::{Cause, Outcome};
use crate::reports::json::FindingPart;
use crate::reports::story::variant;
use crate::verdict::{Graded, REPORT_VERSION};

/// The oldest version that has these fields.
const OLDEST: u32 = 2;

/// A report document, without what is not compared.
#[derive(Debug, Clone, Deserialize)]
pub struct Report {
    pub run: Run,
    pub cells: Vec<Cell>,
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
    counts: BTreeMap<String, Option<Graded>>,
    /// In milliseconds.
    ages: BTreeMap<String, Option<u64>>,
    /// Whether its run ended early. `Run` and `Report` are public and cannot gain a field.
    #[serde(skip)]
    ended_early: bool,
}

/// The fields of `run` that record an early end.
#[derive(Deserialize)]
struct Ending {
    #[serde(default)]
    cancelled: bool,
    stopped_after: Option<String>,
}

impl Report {
    fn read(text: &str) -> serde_json::Result<Self> {
        #[derive(Deserialize)]
        struct Ended {
            run: Ending,
        }
        let mut report: Self = serde_json::from_str(text)?;
        let Ended { run } = serde_json::from_str(text)?;
        for cell in &mut report.cells {
            cell.ended_early = run.cancelled || run.stopped_after.is_some();
        }
        Ok(report)
    }

    /// Whether the run was interrupted, or stopped by `--fail-fast`.
    pub(super) fn ended_early(&self) -> bool {
        self.cells.iter().any(|cell| cell.ended_early)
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
    pub family: String,
    pub pin: String,
}

impl FromStr for Report {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Versioned {
            version: Option<u32>,
        }
        let broken = |error: serde_json::Error| format!("not a valid report: {error}");
        match serde_json::from_str::<Versioned>(text).map_err(broken)?.version {
            Some(OLDEST..=REPORT_VERSION) => Self::read(text).map_err(broken),
            Some(other) => Err(format!(
                "unsupported report version {other}: expected {OLDEST} to {REPORT_VERSION}"
            )),
            None => Err(String::from("missing `version`: expected the report.json of a run")),
        }
    }
}

impl Cell {
    /// Counts, then ages, by their names in the document; `None` where nothing observed them.
    pub fn numbers(&self) -> impl Iterator<Item = (&String, Option<u64>)> {
        let counts = self.counts.iter().map(|(name, count)| (name, count.map(|c| c.value)));
        counts.chain(self.ages.iter().map(|(name, age)| (name, *age)))
    }

    /// One of them; also `None` where this document has no such number.
    pub fn number(&self, name: &str) -> Option<u64> {
        self.numbers().find(|(known, _)| *known == name)?.1
    }

    /// Which control or repetition it is: `~no-inbox`, `#2`; empty for most.
    pub fn variant(&self) -> &str {
        variant(&self.id)
    }
}
