//! Tests the comparison of two runs in every output format.

use std::collections::BTreeSet;
use std::fs;

use ackproof::Outcome;
use ackproof::internals::{
    Budgets, Diff, DiffOptions, DiffReport, DiffVerdict, Style, render_json,
};

use super::{assert_golden_report, fixtures_dir, junit_statuses, sample};

/// The report of a real run, reduced to the fields that a comparison reads. Do not regenerate these
/// files: they prove that older reports can still be compared.
fn saved_report(name: &str) -> DiffReport {
    let path = fixtures_dir().join("runs").join(format!("{name}.json"));
    fs::read_to_string(path).unwrap().parse().unwrap()
}

fn compare(old: &DiffReport, new: &DiffReport) -> Diff {
    let options = DiffOptions { budgets: Budgets::with_defaults(&[]), accepted: BTreeSet::new() };
    Diff::compare(old, new, &options)
}

#[test]
fn regression_matches_its_golden_files() {
    // In the second run, a deliberately faulty worker stands in for a client with a regression.
    let diff = compare(&saved_report("sigkill"), &saved_report("sigkill-ack-then-effect"));
    assert_eq!(diff.verdict, DiffVerdict::Regression);
    assert_golden_report("worse-client.diff", &diff.text(Style::Plain));
    assert_golden_report("worse-client.diff-summary", &diff.markdown());
    assert_golden_report("worse-client.diff-junit", &diff.junit().unwrap());
    assert_golden_report("worse-client.diff-json", &serde_json::to_string_pretty(&diff).unwrap());
}

#[test]
fn external_text_is_escaped_in_a_comparison() {
    let new: DiffReport = render_json(&sample("hostile-strings"), None).unwrap().parse().unwrap();
    let mut old = new.clone();
    old.cells[0].outcome = Outcome::Pass;
    let diff = compare(&old, &new);
    for text in [diff.text(Style::Plain), diff.markdown()] {
        let control_character = text.chars().find(|c| c.is_control() && *c != '\n');
        assert_eq!(control_character, None, "{text:?}");
    }
    let markdown = diff.markdown();
    assert!(!markdown.contains("<script") && !markdown.contains("<failure"), "{markdown}");
    assert!(!markdown.lines().any(|line| line.starts_with("## ")), "{markdown}");
    assert_eq!(junit_statuses(&diff.junit().unwrap()), [["failure"]]);
}
