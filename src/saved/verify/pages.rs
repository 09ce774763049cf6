//! Checks the JUnit, Markdown and HTML reports of an output directory. Each ends with a checksum.
//! Those of older runs have none, so the results that they state are compared with `report.json`.

use std::collections::BTreeMap;
use std::path::Path;

use crate::names::{OUTCOMES, Outcome};
use crate::reports::json::Document;
use crate::reports::text::escape_line;
use crate::reports::{HTML_FILE, JSON_FILE, JUNIT_FILE, SUMMARY_FILE, checksum, junit};
use crate::saved::limit::SizeLimit;
use crate::verdict::Summary;

/// The first revision whose pages have a checksum.
const CHECKSUM_REVISION: u32 = 8;
/// The words by which the headline of a page without a checksum says that no cell failed.
const NO_FAILURE_HEADLINES: [&str; 3] = ["no failures", "nothing broken", "NO REGRESSION"];

/// Describes each page in `dir` that was edited. A missing page claims nothing.
pub(crate) fn check(dir: &Path, report: &Document, revision: u32) -> Vec<String> {
    let mut problems = Vec::new();
    for name in [JUNIT_FILE, SUMMARY_FILE, HTML_FILE] {
        let path = dir.join(name);
        if path.symlink_metadata().is_err() {
            continue;
        }
        match SizeLimit::EVIDENCE.read_text(&path) {
            Ok(text) => problems.extend(find_edit(name, &text, report, revision)),
            Err(error) => problems.push(error.to_string()),
        }
    }
    problems
}

fn find_edit(name: &str, text: &str, report: &Document, revision: u32) -> Option<String> {
    let problem = match checksum_problem(text, &report.run.root_hash, revision) {
        Some(problem) => problem.to_owned(),
        None if checksum::matches(text, &report.run.root_hash).is_some() => return None,
        None if has_results_of(report, name, text) => return None,
        None => format!("it does not have the root hash and the results of {JSON_FILE}"),
    };
    Some(format!("{name}: {problem}"))
}

/// `None` if the checksum is right, or the page may be too old to have one.
pub(crate) fn checksum_problem(text: &str, root_hash: &str, revision: u32) -> Option<&'static str> {
    match checksum::matches(text, root_hash) {
        Some(false) => Some("it was changed, or belongs to another run: its checksum differs"),
        None if revision >= CHECKSUM_REVISION => Some("its checksum is missing"),
        _ => None,
    }
}

/// Whether a page of revisions 1 to 7 agrees with the report.
fn has_results_of(report: &Document, name: &str, text: &str) -> bool {
    let has_same_results = match name {
        JUNIT_FILE => junit_agrees(text, report),
        SUMMARY_FILE => summary_agrees(text, report),
        _ => text.split_once("</title>").is_some_and(|(head, _)| headline_agrees(head, report)),
    };
    has_same_results && text.contains(&report.run.root_hash)
}

fn junit_agrees(text: &str, report: &Document) -> bool {
    let Some(cases) = junit::read_cases(text) else { return false };
    let cases_by_id: BTreeMap<_, _> = cases.iter().map(|case| (&case.cell_id, case)).collect();
    let has_outcomes = report.cells.iter().all(|cell| {
        let Some(case) = cases_by_id.get(&escape_line(&cell.id)) else { return false };
        let has_element = match cell.outcome {
            Outcome::Pass => case.element.is_none(),
            Outcome::Fail => case.element == Some("failure"),
            Outcome::Inconclusive => case.element == Some("error"),
            Outcome::Unsupported => case.element == Some("skipped"),
            // Releases have written it as a pass, a skip and a failure.
            Outcome::Known => true,
        };
        let label = case.outcome.as_deref().unwrap_or_default();
        has_element && !names_other_outcome(label, cell.outcome)
    });
    has_outcomes && cases.len() == report.cells.len()
}

/// Compares the headline, the totals and the table of outcomes.
fn summary_agrees(text: &str, report: &Document) -> bool {
    let mut lines = text.lines().filter(|line| !line.is_empty());
    let (Some(headline), Some(totals)) = (lines.next(), lines.next()) else { return false };
    // The inconclusive cells are the rest. A service's summary counts some of them as not run.
    let Summary { cells, pass, fail, known, unsupported, .. } = &report.summary;
    let has_totals = totals.starts_with(&format!("{cells} "))
        && totals.contains(&format!(": {pass} pass, {fail} fail, "))
        && totals.contains(&format!(", {known} known, {unsupported} unsupported"));
    let outcomes: BTreeMap<&str, Outcome> =
        report.cells.iter().map(|cell| (cell.id.as_str(), cell.outcome)).collect();
    let has_wrong_row = lines.filter_map(table_row).any(|(label, cell_id)| {
        outcomes.get(cell_id).is_some_and(|outcome| names_other_outcome(label, *outcome))
    });
    headline_agrees(headline, report) && has_totals && !has_wrong_row
}

/// The first column of a Markdown row, and the code span in its second.
fn table_row(line: &str) -> Option<(&str, &str)> {
    let (label, rest) = line.strip_prefix("| ")?.split_once(" | `")?;
    let (cell_id, _) = rest.split_once('`')?;
    Some((label, cell_id))
}

fn headline_agrees(headline: &str, report: &Document) -> bool {
    report.summary.fail == 0 || !NO_FAILURE_HEADLINES.iter().any(|words| headline.contains(*words))
}

/// Whether a label such as `inconclusive: deadline` starts with the name of another outcome.
fn names_other_outcome(label: &str, outcome: Outcome) -> bool {
    OUTCOMES.iter().any(|other| *other != outcome && label.starts_with(&other.to_string()))
}
