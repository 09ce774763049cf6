//! `ackproof verify`: checks the reports of a run against the evidence in their directory, and
//! lists the differences. It changes no file.

mod conformance;

use std::path::Path;

use super::error::Error;
use super::output::{self, format_list};
use super::{exit, stderr};
use crate::commands::runner::output_dir;
use crate::reports::conformance::file::ParseError;
use crate::reports::conformance::{CONFORMANCE_FILE, Conformance};
use crate::reports::html::conformance::CONFORMANCE_PAGE;
use crate::reports::json::{self, Document};
use crate::reports::{JSON_FILE, early_end_reason};
use crate::saved::limit::SizeLimit;
use crate::saved::parts::SavedRun;
use crate::saved::verify::rejudge::{Differences, RejudgedRun};
use crate::saved::{EvidenceError, parse_versioned};
use crate::suite::loading::parse::{SerializeError, to_yaml};
use crate::verdict::{REPORT_VERSION, REVISION};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Judges the evidence again, and compares the result with the report or directory at `path`, and
/// with a root hash that the user stored separately. Returns the exit code.
pub(crate) fn verify(path: &Path, expected_hash: Option<&RootHash>) -> Result<u8, Error> {
    let file = if path.is_dir() { path.join(JSON_FILE) } else { path.to_owned() };
    let stored = StoredDocument::read(&file).map_err(|error| {
        Error::Usage(format!("not a valid report.json or conformance.yaml: {error}"))
    })?;
    let dir = output_dir::directory_of(&file);
    let rejudged = match SavedRun::judge(dir) {
        Ok(run) => RejudgedRun::new(run, dir),
        Err(error) => {
            let text = format!("NOT verified: cannot load the evidence: {error}");
            return Ok(output::print_result(&text, exit::FAILED));
        }
    };
    let run = &rejudged.run.report.run;
    let mut differences = Differences::default();
    if let Some(RootHash(expected)) = expected_hash
        && *expected != run.root_hash
    {
        let hash = &run.root_hash;
        let difference = format!("root hash: {expected} was expected, the evidence has {hash}");
        differences.edits.push(difference);
    }
    differences.edits.extend(rejudged.check_evidence());
    differences.add("", stored.check_with_page(&file, "", &rejudged));
    if let Content::Report(document) = &stored.content
        && path.is_dir()
    {
        differences.edits.extend(crate::saved::verify::pages::check(
            dir,
            document,
            rejudged.run.revision,
        ));
        differences.add("", check_conformance_in(dir, &rejudged));
    }
    if run.ackproof != VERSION {
        let version = &run.ackproof;
        stderr::message(&format!("the run was recorded by ackproof {version}; this is {VERSION}"));
    }
    Ok(print_differences(&differences, &rejudged))
}

fn check_conformance_in(dir: &Path, rejudged: &RejudgedRun) -> Differences {
    let path = dir.join(CONFORMANCE_FILE);
    if [&path, &dir.join(CONFORMANCE_PAGE)].iter().all(|file| file.symlink_metadata().is_err()) {
        return Differences::default();
    }
    let prefix = format!("{CONFORMANCE_FILE}: ");
    match StoredDocument::read(&path) {
        Ok(stored) => stored.check_with_page(&path, &prefix, rejudged),
        Err(error) => Differences { edits: vec![format!("{prefix}{error}")], results: Vec::new() },
    }
}

/// Prints the result, and returns the exit code.
fn print_differences(differences: &Differences, rejudged: &RejudgedRun) -> u8 {
    let report = &rejudged.run.report;
    let hash = &report.run.root_hash;
    let Differences { edits, results } = differences;
    let (mut text, code) = if !edits.is_empty() {
        let heading = "NOT verified: the report and the evidence differ";
        (format_list(heading, &[edits.as_slice(), results.as_slice()].concat()), exit::FAILED)
    } else if !results.is_empty() {
        let list = format_list("inconclusive: this version gives the run other results", results);
        let cause = match rejudged.run.digests {
            Some(_) => "a rule has changed since the run",
            None => "either a rule has changed since the run, or the report was edited",
        };
        let help = "regenerate the report with `ackproof judge` or `ackproof report conformance`";
        let text = format!("{list}\nthe rest matches; root hash {hash}\n{cause}; {help}");
        (text, exit::INCONCLUSIVE)
    } else {
        let count = report.cells.len();
        let verdicts = if count == 1 { "verdict matches" } else { "verdicts match" };
        (format!("verified: {count} {verdicts} the evidence; root hash {hash}"), exit::OK)
    };
    if let Some(reason) = early_end_reason(report) {
        text.push_str(&format!("\nended early: {reason}"));
    }
    if rejudged.is_older_revision() && !rejudged.has_current_wording() {
        text.push_str(&format!(
            "\nexplanatory text was not compared: the run has report revision {}, and this \
             version writes revision {REVISION}",
            rejudged.run.revision
        ));
    }
    output::print_result(&text, code)
}

/// A document to verify.
pub(crate) struct StoredDocument {
    content: Content,
    /// Whether the file is exactly what ackproof writes for this content. With a duplicate key,
    /// another parser could see a different report.
    is_canonical: bool,
}

enum Content {
    Report(Box<Document>),
    Conformance(Box<Conformance>),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum StoredDocumentError {
    #[error(transparent)]
    Evidence(#[from] EvidenceError),
    #[error(transparent)]
    Conformance(#[from] ParseError),
    #[error(transparent)]
    CanonicalYaml(#[from] SerializeError),
    #[error(transparent)]
    CanonicalJson(#[from] std::io::Error),
}

impl StoredDocument {
    pub(crate) fn read(path: &Path) -> Result<Self, StoredDocumentError> {
        let is_yaml = path.extension().is_some_and(|suffix| suffix == "yaml");
        let text = if is_yaml {
            SizeLimit::CONFORMANCE.read_text(path)?
        } else {
            SizeLimit::REPORT.read_json_text(path)?
        };
        let (canonical, content) = if is_yaml {
            let file = Conformance::parse(&text)?;
            (to_yaml(&file)?, Content::Conformance(Box::new(file)))
        } else {
            let report: Document = parse_versioned(path, &text, REPORT_VERSION)?;
            let canonical = json::to_pretty_string(&report)?;
            (canonical, Content::Report(Box::new(report)))
        };
        Ok(Self { content, is_canonical: text == canonical })
    }

    /// Also checks the page that was written with a `conformance.yaml` at this path. `prefix` comes
    /// before each difference of the document itself.
    fn check_with_page(&self, path: &Path, prefix: &str, rejudged: &RejudgedRun) -> Differences {
        let mut differences = Differences::default();
        differences.add(prefix, self.check(rejudged));
        if let Content::Conformance(file) = &self.content
            && path.ends_with(CONFORMANCE_FILE)
        {
            let page = path.with_file_name(CONFORMANCE_PAGE);
            let verified_file = differences.is_empty().then_some(file.as_ref());
            let problem = conformance::check_page(&page, verified_file, rejudged);
            differences.edits.extend(problem.map(|text| format!("{CONFORMANCE_PAGE}: {text}")));
        }
        differences
    }

    pub(crate) fn check(&self, rejudged: &RejudgedRun) -> Differences {
        let mut differences = match &self.content {
            Content::Report(document) => rejudged.check_report(document),
            Content::Conformance(file) => conformance::check(file, rejudged),
        };
        if !self.is_canonical {
            let difference = "the file was reformatted or has a duplicate key";
            differences.edits.push(difference.to_owned());
        }
        differences
    }
}

/// SHA-256 in lower-case hexadecimal digits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RootHash(String);

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected 64 hexadecimal digits; copy the root hash from the run's output")]
pub(crate) struct InvalidRootHash;

impl std::str::FromStr for RootHash {
    type Err = InvalidRootHash;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Ok(Self(text.to_ascii_lowercase()));
        }
        Err(InvalidRootHash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn root_hash_needs_64_hexadecimal_digits() {
        assert_eq!("AB".repeat(32).parse(), Ok(RootHash("ab".repeat(32))));
        for invalid in [String::new(), "ab".repeat(31), "xy".repeat(32)] {
            assert!(invalid.parse::<RootHash>().is_err(), "{invalid}");
        }
    }
}
