//! Tests the wording that the report formats share: headlines, grouped reasons, warnings and
//! advice. Order and layout are left to the golden files.

use ackproof::internals::{
    ControlReport, Defect, Diagnostics, Event, EvidenceSource, SetupFailure, SourcedCount,
    render_html,
};
use ackproof::{Cause, CellReport, Outcome, RunReport};

use super::{console_text, junit_text, markdown_text, sample};
use crate::run_fixture::SUBJECT;
use crate::run_fixture::assertions::judge_cell;

/// The console and Markdown reports, each with its name.
fn text_formats(report: &RunReport) -> [(&'static str, String); 2] {
    [("console", console_text(report)), ("summary", markdown_text(report))]
}

/// The console, Markdown, HTML and JUnit reports.
fn every_format(report: &RunReport) -> [String; 4] {
    [
        console_text(report),
        markdown_text(report),
        render_html(report, &Diagnostics::default()),
        junit_text(report),
    ]
}

fn make_inconclusive(cell: &mut CellReport, cause: Cause) {
    cell.outcome = Outcome::Inconclusive;
    cell.cause = Some(cause);
}

#[test]
fn run_of_controls_alone_reports_their_failures_as_expected() {
    let mut report = sample("fail-with-lost-event");
    report.cells[0].only_control = true;
    report.cells[0].controls.clear();
    report.summary.controls = 0;
    report.summary.controls_caught = 0;
    for (name, text) in text_formats(&report) {
        assert!(text.contains("all negative controls failed as expected"), "{name}: {text}");
        assert!(text.contains("1/1") && !text.contains("checks failed"), "{name}: {text}");
    }
    assert_eq!(report.exit_code(), 1);
    // In such a run, the problem is a control that does not fail.
    let mut uncaught = report.cells[0].clone();
    make_inconclusive(&mut uncaught, Cause::ControlNotCaught);
    report.cells.push(uncaught);
    report.summary.cells = 2;
    report.summary.inconclusive = 1;
    for (name, text) in text_formats(&report) {
        assert!(text.contains("some negative controls did not fail"), "{name}: {text}");
        assert!(text.contains("1/2"), "{name}: {text}");
    }
    // With an ordinary cell, the run gets the ordinary headline.
    report.cells[0].only_control = false;
    for (name, text) in text_formats(&report) {
        assert!(text.contains("checks failed"), "{name}: {text}");
    }
}

#[test]
fn inconclusive_cells_with_the_same_reason_are_grouped() {
    let mut report = sample("inconclusive-each-cause");
    let cause = Some(Cause::Environment);
    let template = report.cells.iter().find(|cell| cell.cause == cause).unwrap().clone();
    let reason = String::from("no image for kafka 4.3.1: nobody has it");
    report.cells.clear();
    for number in 1..=3 {
        let mut cell = template.clone();
        cell.id = format!("a/cell-{number}@kafka");
        cell.reason.clone_from(&reason);
        // Nothing was published, because the servers never started.
        cell.counts.unknown = Some(SourcedCount { value: 8, grade: EvidenceSource::Claimed });
        report.cells.push(cell);
    }
    report.cells.insert(1, template);
    report.cells[1].reason = String::from("another one");
    report.summary.cells = 4;
    report.summary.inconclusive = 4;
    for (name, text) in text_formats(&report) {
        let expected_mentions = if name == "console" { 4 } else { 1 };
        assert_eq!(text.matches("3 cells").count(), expected_mentions, "{text}");
        assert!(text.contains("cells: a/cell-1@kafka, a/cell-2@kafka, a/cell-3@kafka"), "{text}");
        assert_eq!(text.matches("next: ").count(), 2, "{name}: {text}");
        assert!(text.contains("another one"), "{name}: {text}");
    }
    let console = console_text(&report);
    assert_eq!(console.matches(&reason).count(), 1, "{console}");
    assert!(!console.contains("left out of the checks"), "{console}");
    // Failed cells are not grouped, even if they have the same reason.
    for cell in &mut report.cells {
        cell.outcome = Outcome::Fail;
    }
    for (name, text) in text_formats(&report) {
        assert!(!text.contains("3 cells"), "{name}: {text}");
    }
}

#[test]
fn cancelled_cell_shows_no_results() {
    let mut report = sample("fail-with-lost-event");
    let lost_event = report.cells[0].anomalies.lost.first().unwrap().clone();
    for (cause, is_shown) in [(Cause::Environment, true), (Cause::Cancelled, false)] {
        make_inconclusive(&mut report.cells[0], cause);
        let console = console_text(&report);
        let summary = markdown_text(&report);
        let xml = junit_text(&report);
        for text in [&console, &summary, &xml] {
            assert_eq!(text.contains("failed (items checked"), is_shown, "{cause}: {text}");
            assert_eq!(text.contains("fault: "), is_shown, "{cause}: {text}");
        }
        assert_eq!(xml.contains(&format!("name=\"lost\" value=\"{lost_event}")), is_shown, "{xml}");
        assert_eq!(summary.contains("| **23** | **1** |"), is_shown, "{summary}");
    }
}

#[test]
fn each_control_is_listed_with_its_cell() {
    let report = sample("pass-with-hazard");
    let text = markdown_text(&report);
    let after_heading = text.split("## Negative controls").nth(1).unwrap();
    let section = after_heading.split("## ").next().unwrap();
    for cell in report.cells.iter().filter(|cell| !cell.controls.is_empty()) {
        assert!(section.contains(&format!("of `{}` by", cell.id)), "{}: {section}", cell.id);
    }
}

#[test]
fn doctor_is_suggested_only_where_it_can_help() {
    for (cause, server_version, is_suggested) in [
        (Cause::Environment, None, true),
        (Cause::Toolchain, None, true),
        // The servers were up, as when a service exits or bypasses the proxy.
        (Cause::Environment, Some("1.0"), false),
        (Cause::RunnerError, Some("1.0"), false),
        (Cause::Cancelled, None, false),
    ] {
        let mut report = sample("fail-with-lost-event");
        let mut cell = report.cells.remove(0);
        make_inconclusive(&mut cell, cause);
        cell.server_attested = server_version.map(String::from);
        cell.database_attested = server_version.map(String::from);
        // Cells with the same reason share one explanation.
        for cell_count in [1, 2] {
            report.cells = vec![cell.clone(); cell_count];
            for text in every_format(&report) {
                assert_eq!(text.contains("ackproof doctor"), is_suggested, "{cause}: {text}");
            }
        }
    }
}

#[test]
fn controls_that_only_change_an_expectation_are_distinguished() {
    use Defect::{WrongExpectation, WrongServer, WrongSetting, WrongWorker};
    for (defects, breaking) in [
        ([WrongExpectation, WrongExpectation], 0_usize),
        ([WrongExpectation, WrongWorker], 1),
        ([WrongSetting, WrongServer], 2),
    ] {
        let mut report = sample("pass-with-hazard");
        let mut cell = report.cells.remove(0);
        let template = cell.controls.remove(0);
        let control = |(index, defect): (usize, Defect)| ControlReport {
            defect,
            history: format!("histories/{index}.ndjson"),
            ..template.clone()
        };
        cell.controls = defects.into_iter().enumerate().map(control).collect();
        // Both cells share the same two controls.
        report.cells = vec![cell; 2];
        let [console, summary, page, xml] = every_format(&report);
        let breakdown = format!("({breaking} system-breaking, {} expectation-only)", 2 - breaking);
        for text in [&console, &summary, &page] {
            assert!(text.contains(&breakdown), "{text}");
        }
        assert_eq!(xml.matches("system-breaking, caught").count(), 2 * breaking, "{xml}");
        assert_eq!(xml.matches("expectation-only, caught").count(), 4 - 2 * breaking, "{xml}");
        for text in [console, summary, page, xml] {
            assert_eq!(text.contains("only change an expectation"), breaking == 0, "{text}");
        }
    }
}

#[test]
fn events_left_out_of_the_checks_show_on_the_console() {
    for name in ["pass-with-hazard", "fail-with-lost-event"] {
        let mut report = sample(name);
        assert!(!console_text(&report).contains("left out of the checks"));
        // Too long for the table.
        let reason = format!("{} e-0008", "x".repeat(300));
        for (count, phrase) in [(1, "1 event was"), (3, "3 events were")] {
            let cell = report.cells.last_mut().unwrap();
            cell.reason.clone_from(&reason);
            cell.counts.unknown.as_mut().unwrap().value = count;
            let warning = format!("{}\n  warning: {phrase} left out of the checks", cell.id);
            let text = console_text(&report);
            let (_, rest) = text.split_once(&warning).expect("a warning");
            assert!(rest.contains(&reason), "{text}");
        }
        report.cells.last_mut().unwrap().outcome = Outcome::Inconclusive;
        assert!(!console_text(&report).contains("left out of the checks"));
    }
}

/// The console report of a unit that recorded this error before any server had started.
fn report_of_error(cause: Cause, detail: &str, setup_failure: Option<SetupFailure>) -> String {
    let place = String::from("set-up");
    let error = Event::Trouble { cause, place, detail: detail.to_owned(), setup_failure };
    let mut cell = judge_cell(|run| run.edit_history(SUBJECT, |history| history.and(error)));
    cell.server_attested = None;
    cell.database_attested = None;
    let mut report = sample("fail-with-lost-event");
    report.cells = vec![cell];
    console_text(&report)
}

#[test]
fn failed_fetch_shows_the_tool_output_and_specific_advice() {
    let recorded = ("pip failed:\n    no such version", Some(SetupFailure::ClientFetch));
    let older = ("client 2.3.99 cannot be fetched (pip):\n    no such version", None);
    for (detail, failure) in [recorded, older] {
        let text = report_of_error(Cause::Toolchain, detail, failure);
        assert!(text.contains("\n  |    no such version\n"), "{text}");
        assert!(text.contains("pin a published") && !text.contains("ackproof doctor"), "{text}");
    }
}

#[test]
fn failed_image_build_points_to_its_command() {
    let recorded = ("the build failed", Some(SetupFailure::ImageBuild));
    let older = ("image of Compose service `app`: build: `docker build .` failed", None);
    for (detail, failure) in [recorded, older] {
        let text = report_of_error(Cause::Environment, detail, failure);
        assert!(text.contains("could not be built") && !text.contains("ackproof doctor"), "{text}");
    }
}
