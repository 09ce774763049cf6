//! `ackproof verify`: does the evidence beside a report bear it out?
//! A `report.json` or `conformance.yaml` and perhaps a root hash come in; agreement, or every
//! difference, comes out.
//! It must never write anything: whoever verifies leaves what was found as it was.

pub(super) mod audit;
mod fields;

use std::path::Path;

use self::audit::{Audit, Differences};
use super::{exit, output};
use crate::drivers::pipeline::output_dir;
use crate::names::Cause;
use crate::reports::conformance::file::ConformanceFile;
use crate::reports::json::{self, Document};
use crate::reports::{JSON_FILE, early_end_reason};
use crate::saved::limit::SizeLimit;
use crate::saved::parse_versioned;
use crate::verdict::{REPORT_VERSION, REVISION};

/// What judges here.
const VERSION: &str = env!("CARGO_PKG_VERSION");
/// Differences that are shown before the rest is only counted.
const SHOWN: usize = 40;

/// Judges the evidence again and compares it with the report, and with a root hash from elsewhere.
pub fn verify(report: &Path, expect: Option<&RootHash>) -> u8 {
    // Whoever names the folder means the report in it.
    let report = &if report.is_dir() { report.join(JSON_FILE) } else { report.to_owned() };
    let stored = match Stored::read(report) {
        Ok(stored) => stored,
        Err(error) => {
            output::message(&format!("not a valid report.json or conformance.yaml: {error}"));
            return exit::USAGE;
        }
    };
    let dir = output_dir::directory_of(report);
    let mut audit = match Audit::of(dir) {
        Ok(audit) => audit,
        Err(error) => {
            let text = format!("NOT verified: cannot load the evidence: {error}");
            return output::result(&text, exit::BROKEN);
        }
    };
    let ended_early = early_end_reason(&audit.run.report);
    // An older merge may omit the early end, unless `judge` has rewritten its report since.
    if ended_early.is_some() && !stored.check(&audit).unexplained.is_empty() {
        audit.run.apply_revision_2_early_end(dir);
    }
    let (run, cells) = (&audit.run.report.run, &audit.run.report.cells);
    let hash = &run.root_hash;
    let mut differences = Vec::new();
    if let Some(RootHash(expected)) = expect
        && expected != hash
    {
        differences.push(format!("root hash: {expected} was expected, the evidence has {hash}"));
    }
    let damaged = cells.iter().filter(|cell| cell.cause == Some(Cause::DamagedEvidence));
    differences.extend(damaged.map(|cell| format!("cells[{}]: {}", cell.id, cell.reason)));
    let Differences { unexplained, corrected } = stored.check(&audit);
    differences.extend(unexplained);
    if run.ackproof != VERSION {
        let other = &run.ackproof;
        output::message(&format!("the run was recorded by ackproof {other}; this is {VERSION}"));
    }
    let (mut text, code) = if !differences.is_empty() {
        (listed("NOT verified: the report and the evidence differ", &differences), exit::BROKEN)
    } else if !corrected.is_empty() {
        let list =
            listed("inconclusive: rules corrected since this run change results", &corrected);
        let next = "regenerate the report with `ackproof judge` or `ackproof report conformance`";
        (format!("{list}\nthe rest matches; root hash {hash}\n{next}"), exit::INCONCLUSIVE)
    } else {
        let count = cells.len();
        let verdicts = if count == 1 { "verdict matches" } else { "verdicts match" };
        (format!("verified: {count} {verdicts} the evidence; root hash {hash}"), exit::OK)
    };
    if let Some(why) = ended_early {
        text.push_str(&format!("\nended early: {why}"));
    }
    if audit.is_old() {
        text.push_str(&format!(
            "\nexplanatory text was not compared: the run has report revision {}, and this \
             version writes revision {REVISION}",
            audit.run.revision
        ));
    }
    output::result(&text, code)
}

/// A heading with the number of entries, followed by the first of them.
pub(super) fn listed(heading: &str, entries: &[String]) -> String {
    let mut lines = vec![format!("{heading} ({} found)", entries.len())];
    lines.extend(entries.iter().take(SHOWN).map(|entry| format!("  {entry}")));
    if entries.len() > SHOWN {
        lines.push(format!("  and {} more", entries.len() - SHOWN));
    }
    lines.join("\n")
}

/// A document to verify.
pub(super) struct Stored {
    claimed: Claimed,
    /// Whether the file is exactly what ackproof writes for this content. With a duplicate key,
    /// another parser could see a different report.
    is_canonical: bool,
}

enum Claimed {
    Report(Box<Document>),
    Conformance(Box<ConformanceFile>),
}

impl Stored {
    pub(super) fn read(path: &Path) -> Result<Self, String> {
        let is_yaml = path.extension().is_some_and(|suffix| suffix == "yaml");
        let limit = if is_yaml { SizeLimit::CONFORMANCE } else { SizeLimit::REPORT };
        let text = limit.read_regular_file(path).map_err(|e| e.to_string())?;
        let (canonical, claimed) = if is_yaml {
            let file = ConformanceFile::parse(&text)?;
            (file.to_yaml()?, Claimed::Conformance(Box::new(file)))
        } else {
            let report: Document =
                parse_versioned(path, &text, REPORT_VERSION).map_err(|e| e.to_string())?;
            (
                json::to_pretty_string(&report).map_err(|e| e.to_string())?,
                Claimed::Report(Box::new(report)),
            )
        };
        Ok(Self { claimed, is_canonical: text == canonical })
    }

    pub(super) fn check(&self, audit: &Audit) -> Differences {
        let mut found = match &self.claimed {
            Claimed::Report(report) => audit.check_report(report),
            Claimed::Conformance(file) => audit.check_conformance(file),
        };
        if !self.is_canonical {
            found.unexplained.push("the file was reformatted or has a duplicate key".to_owned());
        }
        found
    }
}

/// SHA-256 in lower-case hexadecimal digits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RootHash(String);

impl std::str::FromStr for RootHash {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Ok(Self(text.to_ascii_lowercase()));
        }
        Err("expected 64 hexadecimal digits; copy the root hash from the run's output".into())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_root_hash_is_whole() {
        assert_eq!("AB".repeat(32).parse(), Ok(RootHash("ab".repeat(32))));
        for wrong in [String::new(), "ab".repeat(31), "xy".repeat(32)] {
            assert!(wrong.parse::<RootHash>().is_err(), "{wrong}");
        }
    }
}
