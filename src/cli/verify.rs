//! `ackproof verify`: checks a `report.json` or `conformance.yaml` against the evidence in its
//! directory, and lists the differences. It changes no file.

mod fields;
pub(super) mod rejudge;

use std::path::Path;

use serde_json::Value;

use self::rejudge::{Differences, RejudgedRun};
use super::exit;
use super::output::{self, format_list};
use crate::drivers::pipeline::output_dir;
use crate::names::Cause;
use crate::reports::conformance::CONFORMANCE_FILE;
use crate::reports::conformance::file::ConformanceFile;
use crate::reports::json::{self, Document, ReportFile};
use crate::reports::{JSON_FILE, early_end_reason};
use crate::saved::limit::SizeLimit;
use crate::saved::parse_versioned;
use crate::verdict::{REPORT_VERSION, REVISION};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Judges the evidence again, and compares the result with the report at `path` and with a root
/// hash that the user stored separately. Returns the exit code.
pub fn verify(path: &Path, expected_hash: Option<&RootHash>) -> u8 {
    warn_of_unchecked_report(path);
    let path = if path.is_dir() { path.join(JSON_FILE) } else { path.to_owned() };
    let stored = match StoredDocument::read(&path) {
        Ok(stored) => stored,
        Err(error) => {
            let message = format!("not a valid report.json or conformance.yaml: {error}");
            return output::fail(exit::USAGE, message);
        }
    };
    let dir = output_dir::directory_of(&path);
    let mut rejudged = match RejudgedRun::load(dir) {
        Ok(rejudged) => rejudged,
        Err(error) => {
            let text = format!("NOT verified: cannot load the evidence: {error}");
            return output::print_result(&text, exit::FAILED);
        }
    };
    let ended_early = early_end_reason(&rejudged.run.report);
    // An older merge may omit the early end, unless `judge` has rewritten its report since.
    if ended_early.is_some() && !stored.check(&rejudged).unexplained.is_empty() {
        rejudged.run.apply_revision_2_early_end(dir);
    }
    let report = &rejudged.run.report;
    let hash = &report.run.root_hash;
    let mut differences = Vec::new();
    if let Some(RootHash(expected)) = expected_hash
        && expected != hash
    {
        differences.push(format!("root hash: {expected} was expected, the evidence has {hash}"));
    }
    let damaged = report.cells.iter().filter(|cell| cell.cause == Some(Cause::DamagedEvidence));
    differences.extend(damaged.map(|cell| format!("cells[{}]: {}", cell.id, cell.reason)));
    let Differences { unexplained, corrected } = stored.check(&rejudged);
    differences.extend(unexplained);
    if report.run.ackproof != VERSION {
        let version = &report.run.ackproof;
        output::message(&format!("the run was recorded by ackproof {version}; this is {VERSION}"));
    }
    let (mut text, code) = if !differences.is_empty() {
        let heading = "NOT verified: the report and the evidence differ";
        (format_list(heading, &differences), exit::FAILED)
    } else if !corrected.is_empty() {
        let heading = "inconclusive: rules corrected since this run change results";
        let list = format_list(heading, &corrected);
        let help = "regenerate the report with `ackproof judge` or `ackproof report conformance`";
        (format!("{list}\nthe rest matches; root hash {hash}\n{help}"), exit::INCONCLUSIVE)
    } else {
        let count = report.cells.len();
        let verdicts = if count == 1 { "verdict matches" } else { "verdicts match" };
        (format!("verified: {count} {verdicts} the evidence; root hash {hash}"), exit::OK)
    };
    if let Some(reason) = ended_early {
        text.push_str(&format!("\nended early: {reason}"));
    }
    if rejudged.is_older_revision() {
        text.push_str(&format!(
            "\nexplanatory text was not compared: the run has report revision {}, and this \
             version writes revision {REVISION}",
            rejudged.run.revision
        ));
    }
    output::print_result(&text, code)
}

/// A directory stands for its `report.json`, which says nothing about a conformance report there.
fn warn_of_unchecked_report(dir: &Path) {
    let report = dir.join(CONFORMANCE_FILE);
    if report.is_file() {
        let report = report.display();
        output::message(&format!("warning: {report} is not checked; to verify it, pass its path"));
    }
}

/// A document to verify.
pub(super) struct StoredDocument {
    content: Content,
    /// Whether the file is exactly what ackproof writes for this content. With a duplicate key,
    /// another parser could see a different report.
    is_canonical: bool,
}

enum Content {
    Report { document: Box<Document>, service: Option<Value> },
    Conformance(Box<ConformanceFile>),
}

impl StoredDocument {
    pub(super) fn read(path: &Path) -> Result<Self, String> {
        let is_yaml = path.extension().is_some_and(|suffix| suffix == "yaml");
        let text = if is_yaml {
            SizeLimit::CONFORMANCE.read_text(path)
        } else {
            SizeLimit::REPORT.read_json_text(path)
        };
        let text = text.map_err(|e| e.to_string())?;
        let (canonical, content) = if is_yaml {
            let file = ConformanceFile::parse(&text)?;
            (file.to_yaml()?, Content::Conformance(Box::new(file)))
        } else {
            let mut report: ReportFile =
                parse_versioned(path, &text, REPORT_VERSION).map_err(|e| e.to_string())?;
            let canonical = json::to_pretty_string(&report).map_err(|e| e.to_string())?;
            let service = report.service.take();
            (canonical, Content::Report { document: Box::new(report.into()), service })
        };
        Ok(Self { content, is_canonical: text == canonical })
    }

    pub(super) fn check(&self, rejudged: &RejudgedRun) -> Differences {
        let mut differences = match &self.content {
            Content::Report { document, service } => {
                let mut differences = rejudged.check_report(document);
                differences.unexplained.extend(rejudged.check_service(service.as_ref()));
                differences
            }
            Content::Conformance(file) => rejudged.check_conformance(file),
        };
        if !self.is_canonical {
            let difference = "the file was reformatted or has a duplicate key";
            differences.unexplained.push(difference.to_owned());
        }
        differences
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
    fn root_hash_needs_64_hexadecimal_digits() {
        assert_eq!("AB".repeat(32).parse(), Ok(RootHash("ab".repeat(32))));
        for invalid in [String::new(), "ab".repeat(31), "xy".repeat(32)] {
            assert!(invalid.parse::<RootHash>().is_err(), "{invalid}");
        }
    }
}
