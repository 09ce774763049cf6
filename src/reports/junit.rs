//! JUnit XML for CI systems: a test suite per property, a test case per cell.
//! Verdicts come in; a document that a strict XML 1.0 reader accepts comes out.
//! It must never turn an outcome into a milder one than the table in `status` says.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use quick_junit::{NonSuccessKind, Property, Report, TestCase, TestCaseStatus, TestSuite};

use super::{control_kinds, long_runs, story, text};
use crate::names::{Cause, Outcome};
use crate::verdict::{CellReport, RunReport};

mod names;

pub(crate) use names::Names;

/// Receipts of one cell that become properties.
const RECEIPTS: usize = 64;

/// Renders the whole report.
///
/// # Errors
/// When the XML writer refuses; no string of a report can make it do so.
pub fn render(report: &RunReport) -> io::Result<String> {
    render_named(report, Names::Versioned)
}

/// Like [`render`], with a choice of test names.
pub(super) fn render_named(report: &RunReport, names: Names) -> io::Result<String> {
    let mut document = Report::new("ackproof");
    document.set_time(Duration::from_millis(report.run.duration_ms));
    let mut by_property: BTreeMap<&str, Vec<&CellReport>> = BTreeMap::new();
    for cell in &report.cells {
        by_property.entry(&cell.property).or_default().push(cell);
    }
    for (property, cells) in by_property {
        document.add_test_suite(suite(property, &cells, report, names));
    }
    if story::nothing_decided(report) {
        document.add_test_suite(nothing_decided());
    } else if report.exit_code() == 0
        && let Some(why) = incomplete(report)
    {
        document.add_test_suite(run_error("the run finished", Cause::Cancelled, &why));
    }
    document.to_string().map_err(io::Error::other)
}

fn suite(property: &str, cells: &[&CellReport], report: &RunReport, names: Names) -> TestSuite {
    let mut suite = TestSuite::new(text::line(property, text::LINE));
    let total = cells.iter().map(|cell| cell.duration_ms).fold(0, u64::saturating_add);
    suite.set_time(Duration::from_millis(total));
    let run = &report.run;
    for (name, value) in [
        ("run", run.id.as_str()),
        ("started", &run.started),
        ("ackproof", &run.ackproof),
        ("profile", &run.profile),
        ("seed", &run.seed.to_string()),
        ("suite_hash", &run.suite_hash),
        ("root_hash", &run.root_hash),
        ("controls_caught", &story::controls_of_run(report)),
    ] {
        suite.add_property(property_of(name, value));
    }
    let strict = run.strict.then(|| String::from("known deviations are failures"));
    for (name, value) in [
        ("partial", story::left_out(report)),
        ("ended_early", story::early_end(report)),
        ("strict", strict),
    ] {
        if let Some(value) = value {
            suite.add_property(property_of(name, &value));
        }
    }
    for server in &run.servers {
        let what = format!("{} ({}, {})", server.image, server.source, server.digest);
        suite.add_property(property_of(&format!("server.{}-{}", server.kind, server.pin), &what));
    }
    let named = cells.iter().zip(names.of(cells));
    suite.add_test_cases(named.map(|(cell, name)| case(&name, cell, report)));
    suite
}

/// A report without a decided cell must not read as green: CI systems count errors, not cells.
fn nothing_decided() -> TestSuite {
    let message = "no conclusive results: the run is empty or every cell is unsupported";
    run_error("something was decided", Cause::NothingExamined, message)
}

/// Why a run must not read as green although none of its cells is red.
fn incomplete(report: &RunReport) -> Option<String> {
    // Only the entry of a missing shard has no cells.
    let missing_shard = report.run.left_out.iter().find(|entry| entry.cells.is_empty());
    let missing = missing_shard.map(|entry| format!("incomplete run, missing: {}", entry.word));
    story::early_end(report).or(missing)
}

/// An error of the whole run, as a test suite with one case.
fn run_error(name: &str, cause: Cause, message: &str) -> TestSuite {
    let mut status = TestCaseStatus::non_success(NonSuccessKind::Error);
    status.set_type(cause.to_string());
    status.set_message(text::line(message, text::LINE));
    let mut suite = TestSuite::new("ackproof");
    suite.add_test_case(TestCase::new(name.to_owned(), status));
    suite
}

fn case(name: &str, cell: &CellReport, report: &RunReport) -> TestCase {
    let mut case = TestCase::new(text::line(name, text::LINE), status(cell, report));
    case.set_classname(text::line(&cell.scenario.replace('/', "."), text::LINE));
    case.set_time(Duration::from_millis(cell.duration_ms));
    if cell.outcome == Outcome::Known {
        // For CI systems that show neither properties nor the reason for a skip.
        case.set_system_out(text::block(&story::explanation(cell), text::BLOCK));
    }
    if name != cell.id {
        case.add_property(property_of("id", &cell.id));
    }
    for (name, value) in properties(cell) {
        case.add_property(property_of(&name, &value));
    }
    case
}

/// One row an outcome, as the delivery contract's table of outcomes says.
fn status(cell: &CellReport, report: &RunReport) -> TestCaseStatus {
    let message = text::line(story::reason(cell), text::LINE);
    let mut status = match cell.outcome {
        outcome if report.counts_as_broken(outcome) => {
            TestCaseStatus::non_success(NonSuccessKind::Failure)
        }
        Outcome::Pass => return TestCaseStatus::success(),
        // Like an expected failure in pytest: not a pass, and the build stays green.
        Outcome::Known => TestCaseStatus::skipped(),
        Outcome::Fail => TestCaseStatus::non_success(NonSuccessKind::Failure),
        Outcome::Inconclusive => TestCaseStatus::non_success(NonSuccessKind::Error),
        Outcome::Unsupported => TestCaseStatus::skipped(),
    };
    let kind = match (cell.outcome, cell.cause) {
        (Outcome::Inconclusive, Some(cause)) => cause.to_string(),
        (outcome, _) => outcome.to_string(),
    };
    status.set_message(message).set_type(kind);
    // Every part of it is bounded; the whole of it is bounded once more.
    status.set_description(text::block(&story::explanation(cell), text::BLOCK));
    status
}

fn properties(cell: &CellReport) -> Vec<(String, String)> {
    let named = |name: &str, value: String| (String::from(name), value);
    let mut all = vec![
        named("outcome", story::outcome(cell)),
        named("reason", cell.reason.clone()),
        named("level", cell.level.to_string()),
        named("clauses", cell.clauses.join(" ")),
        named("broker", story::broker(cell)),
        named("client", story::client(cell)),
        named("database", story::database(cell)),
        named("worker", format!("{} ({})", cell.worker, cell.pattern)),
        named("controls_caught", story::controls(cell)),
        named("lost", story::mark(cell, &cell.marks.lost)),
        named("doubled", story::mark(cell, &cell.marks.doubled)),
        named("reordered", story::mark(cell, &cell.marks.reordered)),
    ];
    for control in &cell.controls {
        let caught = if control.caught { "caught" } else { "not caught" };
        let value = format!("{}, {caught}", control_kinds::label(control));
        all.push((format!("control.{}", control.id), value));
    }
    if control_kinds::expectation_only(cell) {
        all.push(named("controls_note", control_kinds::CAVEAT.to_owned()));
    }
    if cell.outcome == Outcome::Known {
        all.push(named("known", cell.reason.clone()));
    }
    for issue in &cell.known {
        all.push((format!("known.{}", issue.check), story::known(issue)));
    }
    for expected in &cell.expectations {
        let name = format!("expectation.{}", expected.check);
        all.push((name, story::expectation(expected)));
    }
    if let Some(rate) = &cell.rate {
        all.push(named("rate", format!("{}/{}", rate.held, rate.runs)));
    }
    if let Some(hazard) = &cell.hazard_shown {
        all.push(named("hazard", hazard.clone()));
    }
    if let Some(mode) = &cell.dead_letter_mode {
        all.push(named("dead_letter_mode", mode.clone()));
    }
    for (name, value) in &cell.values {
        all.push((format!("value.{name}"), value.clone()));
    }
    for (name, number) in story::counts(&cell.counts) {
        if number.is_some() {
            all.push((format!("count.{name}"), story::graded(number)));
        }
    }
    for (name, age) in story::ages(&cell.ages) {
        all.extend(age.map(|ms| (format!("age.{name}"), ms.to_string())));
    }
    all.extend(long_runs::fault_totals(&cell.faults).map(|totals| named("faults", totals)));
    for fault in long_runs::listed(&cell.faults, RECEIPTS) {
        all.push((format!("receipt.{}", fault.id), story::receipt(fault)));
    }
    for history in &cell.histories {
        all.push((format!("sha256.{}", history.path), history.sha256.clone()));
    }
    all.push(named("reproduce", cell.reproduce.clone()));
    all
}

fn property_of(name: &str, value: &str) -> Property {
    Property::new(text::line(name, text::LINE), text::line(value, text::LINE))
}

/// A test case that is no cell of one run.
pub(super) struct Case {
    pub name: String,
    pub ending: Ending,
}

/// How it ended, with what a reader is told about it.
pub(super) enum Ending {
    Success,
    Skipped(String),
    Error(String),
    Failure(String),
}

/// A document of such cases, by the names of their suites.
///
/// # Errors
/// When the XML writer refuses; no string can make it do so.
pub(super) fn cases(title: &str, suites: BTreeMap<String, Vec<Case>>) -> io::Result<String> {
    let mut document = Report::new(title);
    for (name, cases) in suites {
        let mut suite = TestSuite::new(text::line(&name, text::LINE));
        for Case { name: case, ending } in cases {
            let mut case = TestCase::new(text::line(&case, text::LINE), ended(&ending));
            case.set_classname(text::line(&name, text::LINE));
            suite.add_test_case(case);
        }
        document.add_test_suite(suite);
    }
    document.to_string().map_err(io::Error::other)
}

fn ended(ending: &Ending) -> TestCaseStatus {
    let (mut status, told) = match ending {
        Ending::Success => return TestCaseStatus::success(),
        Ending::Skipped(told) => (TestCaseStatus::skipped(), told),
        Ending::Error(told) => (TestCaseStatus::non_success(NonSuccessKind::Error), told),
        Ending::Failure(told) => (TestCaseStatus::non_success(NonSuccessKind::Failure), told),
    };
    status.set_message(text::line(told.lines().next().unwrap_or_default(), text::LINE));
    status.set_description(text::block(told, text::BLOCK));
    status
}
