//! What console, summary and JUnit tell people, beyond the goldens: said once, and as what it is.
//! Samples come in, changed in one way at a time; the words of the renderers are compared.
//! It must never depend on the order or layout of a report: those are the goldens' matter.

use std::path::Path;

use ackproof::names::{Cause, EvidenceSource, Outcome};
use ackproof::reports::console::{self, Style};
use ackproof::reports::{html, junit, markdown};
use ackproof::suite::control_spec::Defect;
use ackproof::verdict::{CellReport, ControlReport, RunReport, SourcedCount};

use crate::sample;

/// Renderers for people, each with its name.
fn for_people(report: &RunReport) -> [(&'static str, String); 2] {
    let console = console::render(report, Path::new("out"), Style::Plain);
    [("console", console), ("summary", markdown::render(report))]
}

#[test]
fn controls_that_fail_as_the_real_worker_are_as_they_must_be() {
    let mut report = sample("fail-with-lost-event");
    report.cells[0].only_control = true;
    report.cells[0].controls.clear();
    (report.summary.controls, report.summary.controls_caught) = (0, 0);
    for (name, text) in for_people(&report) {
        assert!(text.contains("all negative controls failed as expected"), "{name}: {text}");
        assert!(text.contains("1/1") && !text.contains("checks failed"), "{name}: {text}");
    }
    assert_eq!(report.exit_code(), 1);
    // One that holds is what is wrong here.
    let mut holding = report.cells[0].clone();
    (holding.outcome, holding.cause) = (Outcome::Inconclusive, Some(Cause::ControlNotCaught));
    report.cells.push(holding);
    (report.summary.cells, report.summary.inconclusive) = (2, 1);
    for (name, text) in for_people(&report) {
        assert!(text.contains("some negative controls did not fail"), "{name}: {text}");
        assert!(text.contains("1/2"), "{name}: {text}");
    }
    // A run of real workers is what it was.
    report.cells[0].only_control = false;
    for (name, text) in for_people(&report) {
        assert!(text.contains("checks failed"), "{name}: {text}");
    }
}

#[test]
fn what_several_cells_lack_is_said_once_with_their_number() {
    let mut report = sample("inconclusive-each-cause");
    let cause = Some(Cause::Environment);
    let lacking = report.cells.iter().find(|cell| cell.cause == cause).unwrap().clone();
    let reason = String::from("no image for kafka 4.3.1: nobody has it");
    report.cells = (1..=3)
        .map(|n| format!("a/cell-{n}@kafka"))
        .map(|id| CellReport { id, reason: reason.clone(), ..lacking.clone() })
        .collect();
    // Nothing was published, because the servers never started.
    let unknown = Some(SourcedCount { value: 8, grade: EvidenceSource::Claimed });
    report.cells.iter_mut().for_each(|cell| cell.counts.unknown = unknown);
    let other = CellReport { reason: String::from("another one"), ..lacking };
    report.cells.insert(1, other);
    (report.summary.cells, report.summary.inconclusive) = (4, 4);
    for (name, text) in for_people(&report) {
        assert_eq!(
            text.matches("3 cells").count(),
            if name == "console" { 4 } else { 1 },
            "{text}"
        );
        assert!(text.contains("cells: a/cell-1@kafka, a/cell-2@kafka, a/cell-3@kafka"), "{text}");
        assert_eq!(text.matches("next: ").count(), 2, "{name}: {text}");
        assert!(text.contains("another one"), "{name}: {text}");
    }
    let (_, console) = &for_people(&report)[0];
    assert_eq!(console.matches(&reason).count(), 1, "{console}");
    assert!(console.contains("3 cells\n  warning: 24 events were left out"), "{console}");
    // Cells that were decided each have their own words, whatever these are.
    report.cells.iter_mut().for_each(|cell| cell.outcome = Outcome::Fail);
    for (name, text) in for_people(&report) {
        assert!(!text.contains("3 cells"), "{name}: {text}");
    }
}

#[test]
fn a_story_that_was_cut_off_shows_no_results() {
    let mut report = sample("fail-with-lost-event");
    for cause in [Cause::Environment, Cause::Cancelled] {
        let cell = &mut report.cells[0];
        (cell.outcome, cell.cause) = (Outcome::Inconclusive, Some(cause));
        let lost = cell.marks.lost.first().unwrap().clone();
        let xml = junit::render(&report).unwrap();
        let texts = for_people(&report).map(|(_, text)| text);
        let shown = cause == Cause::Environment;
        for text in texts.iter().chain([&xml]) {
            assert_eq!(text.contains("failed (items checked"), shown, "{cause}: {text}");
            assert_eq!(text.contains("fault: "), shown, "{cause}: {text}");
        }
        assert_eq!(xml.contains(&format!("name=\"lost\" value=\"{lost}")), shown, "{xml}");
        assert_eq!(texts[1].contains("| **23** | **1** |"), shown, "{}", texts[1]);
    }
}

#[test]
fn each_control_is_listed_with_a_cell_of_its_own() {
    let report = sample("pass-with-hazard");
    let text = markdown::render(&report);
    let list = text.split("## Negative controls").nth(1).unwrap().split("## ").next().unwrap();
    let with_control = report.cells.iter().filter(|cell| !cell.controls.is_empty());
    for cell in with_control {
        assert!(list.contains(&format!("of `{}` by", cell.id)), "{}: {list}", cell.id);
    }
}

/// The console, Markdown, HTML and JUnit reports.
fn every_format(report: &RunReport) -> [String; 4] {
    let [(_, console), (_, summary)] = for_people(report);
    [console, summary, html::render(report, &html::Logs::new()), junit::render(report).unwrap()]
}

#[test]
fn doctor_is_suggested_only_where_it_can_help() {
    for (cause, attested, suggested) in [
        (Cause::Environment, None, true),
        (Cause::Toolchain, None, true),
        // The servers were up, as when a program exits or bypasses the proxy.
        (Cause::Environment, Some("1.0"), false),
        (Cause::RunnerError, Some("1.0"), false),
        (Cause::Cancelled, None, false),
    ] {
        let mut report = sample("fail-with-lost-event");
        let mut cell = report.cells.remove(0);
        (cell.outcome, cell.cause) = (Outcome::Inconclusive, Some(cause));
        cell.server_attested = attested.map(String::from);
        cell.database_attested = attested.map(String::from);
        // Cells with the same reason share one explanation.
        for cells in [1, 2] {
            report.cells = vec![cell.clone(); cells];
            for text in every_format(&report) {
                assert_eq!(text.contains("ackproof doctor"), suggested, "{cause}: {text}");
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
        let control = |(n, defect): (usize, Defect)| ControlReport {
            defect,
            history: format!("histories/{n}.ndjson"),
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
        let shown = |report: &RunReport| console::render(report, Path::new("out"), Style::Plain);
        assert!(!shown(&report).contains("left out of the checks"));
        // Too long for the table.
        let reason = format!("{} e-0008", "x".repeat(300));
        for (count, events) in [(1, "1 event was"), (3, "3 events were")] {
            let cell = report.cells.last_mut().unwrap();
            cell.reason.clone_from(&reason);
            cell.counts.unknown.as_mut().unwrap().value = count;
            let warning = format!("{}\n  warning: {events} left out of the checks", cell.id);
            let text = shown(&report);
            let (_, rest) = text.split_once(&warning).expect("a warning");
            assert!(rest.contains(&reason), "{text}");
        }
    }
}

#[test]
fn a_failed_fetch_shows_the_tool_output_and_its_own_advice() {
    let mut report = sample("fail-with-lost-event");
    let mut cell = report.cells.remove(0);
    (cell.outcome, cell.cause) = (Outcome::Inconclusive, Some(Cause::Toolchain));
    cell.reason = String::from("client 2.3.99 cannot be fetched (pip):\n    no such version");
    report.cells = vec![cell];
    let [text, ..] = every_format(&report);
    assert!(text.contains("\n  |    no such version\n"), "{text}");
    assert!(text.contains("pin a published") && !text.contains("ackproof doctor"), "{text}");
}
