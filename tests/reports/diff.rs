//! Two saved runs held against each other; in the second a control stands for a broken client.
//! Reports of real runs go in, without what no comparison reads; every form is the reviewed one.
//! It must never need a newer report: that older ones can still be compared is what it shows.

use std::collections::BTreeSet;
use std::fs;

use ackproof::names::Outcome;
use ackproof::reports::console::Style;
use ackproof::reports::diff::{Budgets, Diff, DiffOptions, Report, Verdict};
use ackproof::reports::json;

use crate::{endings, fixtures, golden, sample};

fn saved(name: &str) -> Report {
    let path = fixtures().join("runs").join(format!("{name}.json"));
    fs::read_to_string(path).unwrap().parse().unwrap()
}

fn diff(old: &Report, new: &Report) -> Diff {
    Diff::compare(
        old,
        new,
        &DiffOptions { budgets: Budgets::with_defaults(&[]), accepted: BTreeSet::new() },
    )
}

#[test]
fn a_client_that_became_worse_reads_as_it_was_reviewed() {
    let diff = diff(&saved("sigkill"), &saved("sigkill-ack-then-effect"));
    assert_eq!(diff.verdict, Verdict::Regression);
    golden("worse-client.diff", &diff.text(Style::Plain));
    golden("worse-client.diff-summary", &diff.markdown());
    golden("worse-client.diff-junit", &diff.junit().unwrap());
    golden("worse-client.diff-json", &serde_json::to_string_pretty(&diff).unwrap());
}

#[test]
fn text_from_outside_stays_text_in_a_comparison() {
    let new: Report = json::render(&sample("hostile-strings")).unwrap().parse().unwrap();
    let mut old = new.clone();
    old.cells[0].outcome = Outcome::Pass;
    let diff = diff(&old, &new);
    for text in [diff.text(Style::Plain), diff.markdown()] {
        let raw = text.chars().find(|c| c.is_control() && *c != '\n');
        assert_eq!(raw, None, "{text:?}");
    }
    let page = diff.markdown();
    assert!(!page.contains("<script") && !page.contains("<failure"), "{page}");
    assert!(!page.lines().any(|line| line.starts_with("## ")), "{page}");
    assert_eq!(endings(&diff.junit().unwrap()), [["failure"]]);
}
