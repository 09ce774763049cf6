//! Renders `junit.xml` for CI systems, in strict XML 1.0: one test suite per property, and one
//! test case per cell.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use quick_junit::{NonSuccessKind, Property, Report, TestCase, TestCaseStatus, TestSuite};

use super::text::{self, escape_line};
use super::{Diagnostics, acceptance, control_kinds, long_runs, notices, wording};
use crate::names::{Cause, Outcome};
use crate::verdict::notices::Notice;
use crate::verdict::{CellReport, RunReport};

mod names;
mod service;

pub use names::TestNaming;

/// The most receipts of one cell that become properties.
const MAX_RECEIPTS: usize = 64;

/// No string in a report can cause an error.
pub fn render(
    report: &RunReport,
    diagnostics: &Diagnostics,
    naming: TestNaming,
) -> io::Result<String> {
    let mut document = Report::new("ackproof");
    document.set_time(Duration::from_millis(report.run.duration_ms));
    let mut cells_by_property: BTreeMap<&str, Vec<&CellReport>> = BTreeMap::new();
    for cell in &report.cells {
        cells_by_property.entry(&cell.property).or_default().push(cell);
    }
    for (property, cells) in cells_by_property {
        document.add_test_suite(test_suite(property, &cells, report, diagnostics, naming));
    }
    // CI systems only count failures and errors, so these runs would otherwise look green.
    if wording::has_no_supported_cell(report) {
        let reason = "no conclusive results: the run is empty or every cell is unsupported";
        document.add_test_suite(run_error("something was decided", Cause::NothingExamined, reason));
    } else if report.exit_code() == 0
        && let Some(reason) = incomplete_reason(report)
    {
        document.add_test_suite(run_error("the run finished", Cause::Cancelled, &reason));
    }
    document.to_string().map_err(io::Error::other)
}

fn test_suite(
    name: &str,
    cells: &[&CellReport],
    report: &RunReport,
    diagnostics: &Diagnostics,
    naming: TestNaming,
) -> TestSuite {
    let mut suite = TestSuite::new(escape_line(name));
    let total_ms = cells.iter().map(|cell| cell.duration_ms).fold(0, u64::saturating_add);
    suite.set_time(Duration::from_millis(total_ms));
    let run = &report.run;
    for (name, value) in [
        ("run", run.id.as_str()),
        ("started", &run.started),
        ("ackproof", &run.ackproof),
        ("profile", &run.profile),
        ("seed", &run.seed.to_string()),
        ("suite_hash", &run.suite_hash),
        ("root_hash", &run.root_hash),
        ("controls_caught", &wording::controls_caught_in_run(report)),
    ] {
        suite.add_property(escaped_property(name, value));
    }
    let strict = run.strict.then(|| String::from("known deviations are failures"));
    for (name, value) in [
        ("partial", wording::skipped_cells(report)),
        ("ended_early", wording::early_end_reason(report)),
        ("strict", strict),
    ] {
        if let Some(value) = value {
            suite.add_property(escaped_property(name, &value));
        }
    }
    for group in notices::groups(report) {
        if group.cells.iter().any(|cell| cell.property == name) {
            suite.add_property(escaped_property(&group.finding.check, &group.line()));
        }
    }
    for server in &run.servers {
        let name = format!("server.{}-{}", server.kind, server.pin);
        let image = format!("{} ({}, {})", server.image, server.source, server.digest);
        suite.add_property(escaped_property(&name, &image));
    }
    if let Some(result) = &diagnostics.service {
        for (name, libraries) in service::client_properties(result) {
            suite.add_property(escaped_property(&name, &libraries));
        }
        suite.set_system_out(service::overview(result));
    }
    let named_cells = cells.iter().zip(naming.test_names(cells));
    suite.add_test_cases(
        named_cells.map(|(cell, name)| test_case(&name, cell, report, diagnostics)),
    );
    suite
}

fn incomplete_reason(report: &RunReport) -> Option<String> {
    // Only the entry of a missing shard has no cells.
    let missing_shard = report.run.left_out.iter().find(|entry| entry.cells.is_empty());
    let missing = missing_shard.map(|entry| format!("incomplete run, missing: {}", entry.word));
    wording::early_end_reason(report).or(missing)
}

/// An error of the whole run, as a test suite with one case.
fn run_error(name: &str, cause: Cause, message: &str) -> TestSuite {
    let mut status = TestCaseStatus::non_success(NonSuccessKind::Error);
    status.set_type(cause.to_string());
    status.set_message(escape_line(message));
    let mut suite = TestSuite::new("ackproof");
    suite.add_test_case(TestCase::new(name.to_owned(), status));
    suite
}

fn test_case(
    name: &str,
    cell: &CellReport,
    report: &RunReport,
    diagnostics: &Diagnostics,
) -> TestCase {
    let mut case = TestCase::new(escape_line(name), cell_status(cell, report, diagnostics));
    case.set_classname(escape_line(&cell.scenario.replace('/', ".")));
    case.set_time(Duration::from_millis(cell.duration_ms));
    if cell.outcome == Outcome::Known {
        // For CI systems that show neither properties nor the reason for a skip.
        case.set_system_out(description(cell, diagnostics));
    } else if cell.outcome == Outcome::Pass
        && let Some(risks) = service::description(diagnostics, cell)
    {
        case.set_system_out(risks);
    }
    if name != cell.id {
        case.add_property(escaped_property("id", &cell.id));
    }
    for finding in &cell.findings {
        if matches!(Notice::of(finding), Some(Notice::Risk(_))) {
            case.add_property(escaped_property(&finding.check, &finding.observed));
        }
    }
    for property in cell_properties(cell) {
        case.add_property(property);
    }
    case
}

/// Follows the table of outcomes in `docs/results/reports.md`.
fn cell_status(cell: &CellReport, report: &RunReport, diagnostics: &Diagnostics) -> TestCaseStatus {
    let mut status = match cell.outcome {
        Outcome::Pass => return TestCaseStatus::success(),
        // Like an expected failure in pytest: not a pass, and the build stays green.
        Outcome::Known if !report.counts_as_failure(Outcome::Known) => TestCaseStatus::skipped(),
        Outcome::Fail | Outcome::Known => TestCaseStatus::non_success(NonSuccessKind::Failure),
        Outcome::Inconclusive => TestCaseStatus::non_success(NonSuccessKind::Error),
        Outcome::Unsupported => TestCaseStatus::skipped(),
    };
    let kind = match (cell.outcome, cell.cause) {
        (Outcome::Inconclusive, Some(cause)) => cause.to_string(),
        (outcome, _) => outcome.to_string(),
    };
    let finding = diagnostics.service.as_ref().and_then(|result| service::message(result, cell));
    let message = finding.as_deref().unwrap_or(wording::reason(cell));
    status.set_message(escape_line(message)).set_type(kind);
    status.set_description(description(cell, diagnostics));
    status
}

/// A failure of a service leads with its finding. Any other result leads with its reason.
fn description(cell: &CellReport, diagnostics: &Diagnostics) -> String {
    let mut blocks = vec![wording::explanation(cell)];
    blocks.extend(service::description(diagnostics, cell));
    if cell.outcome == Outcome::Fail {
        blocks.reverse();
    }
    let entries = acceptance::document([&cell.notes]);
    if !entries.is_empty() {
        blocks.extend([acceptance::INSTRUCTION.to_owned(), entries.join("\n")]);
    }
    // Each line is already truncated, but there can be many lines.
    let escape =
        |block: &String| text::escape_block(block.trim_end_matches('\n'), text::MAX_BLOCK_CHARS);
    Vec::from_iter(blocks.iter().map(escape)).join("\n\n")
}

fn cell_properties(cell: &CellReport) -> Vec<Property> {
    let mut properties = Vec::new();
    let mut add = |name: &str, value: &str| properties.push(escaped_property(name, value));
    add("outcome", &wording::outcome_label(cell));
    add("reason", &cell.reason);
    add("level", &cell.level.to_string());
    add("clauses", &cell.clauses.join(" "));
    add("broker", &wording::broker_version(cell));
    add("client", &wording::client_version(cell));
    add("database", &wording::database_version(cell));
    add("worker", &format!("{} ({})", cell.worker, cell.pattern));
    add("controls_caught", &wording::controls_caught(cell));
    add("lost", &wording::affected_events(cell, &cell.anomalies.lost));
    add("doubled", &wording::affected_events(cell, &cell.anomalies.duplicated));
    add("reordered", &wording::affected_events(cell, &cell.anomalies.reordered));
    for control in &cell.controls {
        let caught = if control.caught { "caught" } else { "not caught" };
        let kind = control_kinds::label(control);
        add(&format!("control.{}", control.id), &format!("{kind}, {caught}"));
    }
    if control_kinds::expectation_only(cell) {
        add("controls_note", control_kinds::CAVEAT);
    }
    if cell.outcome == Outcome::Known {
        add("known", &cell.reason);
    }
    for issue in &cell.known {
        add(&format!("known.{}", issue.check), &wording::known_deviation(issue));
    }
    for expected in &cell.expectations {
        add(&format!("expectation.{}", expected.check), &wording::expectation(expected));
    }
    if let Some(rate) = &cell.rate {
        add("rate", &format!("{}/{}", rate.held, rate.runs));
    }
    if let Some(hazard) = &cell.hazard_shown {
        add("hazard", hazard);
    }
    if let Some(mode) = &cell.dead_letter_mode {
        add("dead_letter_mode", mode);
    }
    for (name, value) in &cell.values {
        add(&format!("value.{name}"), value);
    }
    for (name, count) in wording::named_counts(&cell.counts) {
        if count.is_some() {
            add(&format!("count.{name}"), &wording::count_with_source(count));
        }
    }
    for (name, duration_ms) in wording::named_durations(&cell.ages) {
        if let Some(ms) = duration_ms {
            add(&format!("age.{name}"), &ms.to_string());
        }
    }
    if let Some(totals) = long_runs::fault_totals(&cell.faults) {
        add("faults", &totals);
    }
    for fault in long_runs::select_faults(&cell.faults, MAX_RECEIPTS) {
        add(&format!("receipt.{}", fault.id), &wording::receipt(fault));
    }
    for history in &cell.histories {
        add(&format!("sha256.{}", history.path), &history.sha256);
    }
    add("reproduce", &cell.reproduce);
    properties
}

fn escaped_property(name: &str, value: &str) -> Property {
    Property::new(escape_line(name), escape_line(value))
}

/// The result that a stored document gives a cell.
pub(crate) struct StoredCase {
    pub cell_id: String,
    /// The name of its element: `failure`, `error` or `skipped`. `None` if it passed.
    pub element: Option<&'static str>,
    /// The value of its property `outcome`.
    pub outcome: Option<String>,
}

/// The cells of a stored document. `None` if it is invalid, or its totals are not its cases'.
pub(crate) fn read_cases(text: &str) -> Option<Vec<StoredCase>> {
    let document = Report::deserialize_from_str(text).ok()?;
    let mut totals = [0; 3];
    for suite in &document.test_suites {
        let cases = &suite.test_cases;
        let count = |name: &str| cases.iter().filter(|case| element(case) == Some(name)).count();
        let counts = [cases.len(), count("failure"), count("error")];
        if counts != [suite.tests, suite.failures, suite.errors] {
            return None;
        }
        for (total, count) in totals.iter_mut().zip(counts) {
            *total += count;
        }
    }
    let cases = document.test_suites.iter().flat_map(|suite| &suite.test_cases);
    // An error of the whole run has no class.
    let cells = cases.filter(|case| case.classname.is_some()).map(stored_case);
    (totals == [document.tests, document.failures, document.errors]).then(|| cells.collect())
}

fn stored_case(case: &TestCase) -> StoredCase {
    let property = |name: &str| {
        let found = case.properties.iter().find(|property| property.name.as_str() == name);
        found.map(|property| property.value.as_str().to_owned())
    };
    StoredCase {
        cell_id: property("id").unwrap_or_else(|| case.name.as_str().to_owned()),
        element: element(case),
        outcome: property("outcome"),
    }
}

fn element(case: &TestCase) -> Option<&'static str> {
    match &case.status {
        TestCaseStatus::Success { .. } => None,
        TestCaseStatus::NonSuccess { kind: NonSuccessKind::Failure, .. } => Some("failure"),
        TestCaseStatus::NonSuccess { kind: NonSuccessKind::Error, .. } => Some("error"),
        TestCaseStatus::Skipped { .. } => Some("skipped"),
    }
}

/// A test case of a report other than a run's, such as the output of `diff`.
pub(crate) struct SimpleCase {
    pub name: String,
    pub result: CaseResult,
}

/// The strings are descriptions. The first line of each is also the message.
pub(crate) enum CaseResult {
    Success,
    Skipped(String),
    Error(String),
    Failure(String),
}

/// Renders test cases that are grouped by suite name. Every suite gets the `properties`, which are
/// names and values.
pub(crate) fn render_cases(
    title: &str,
    suites: BTreeMap<String, Vec<SimpleCase>>,
    properties: &[(&str, &str)],
) -> io::Result<String> {
    let mut document = Report::new(title);
    for (suite_name, cases) in suites {
        let mut suite = TestSuite::new(escape_line(&suite_name));
        for (name, value) in properties {
            suite.add_property(escaped_property(name, value));
        }
        for SimpleCase { name, result: ending } in cases {
            let mut case = TestCase::new(escape_line(&name), case_status(&ending));
            case.set_classname(escape_line(&suite_name));
            suite.add_test_case(case);
        }
        document.add_test_suite(suite);
    }
    document.to_string().map_err(io::Error::other)
}

fn case_status(result: &CaseResult) -> TestCaseStatus {
    let (mut status, description) = match result {
        CaseResult::Success => return TestCaseStatus::success(),
        CaseResult::Skipped(text) => (TestCaseStatus::skipped(), text),
        CaseResult::Error(text) => (TestCaseStatus::non_success(NonSuccessKind::Error), text),
        CaseResult::Failure(text) => (TestCaseStatus::non_success(NonSuccessKind::Failure), text),
    };
    status.set_message(escape_line(description.lines().next().unwrap_or_default()));
    status.set_description(text::escape_block(description, text::MAX_BLOCK_CHARS));
    status
}
