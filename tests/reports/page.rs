//! The page for people: every link leads somewhere, and a large run stays a small file.
//! Hand-made verdicts come in; the rendered page is read as text, its body compared as reviewed.
//! It must never need a browser: what one makes of the page is in `ci/browser`.

use std::collections::BTreeSet;

use ackproof::names::Cause;
use ackproof::reports::html::{self, Logs};
use ackproof::reports::logs::{self, LogTail};
use ackproof::verdict::RunReport;
use ackproof::verdict::timeline::{Timeline, TimelineEntry, TimelineEntryKind};

use super::{golden, sample};

/// The page without its style and script, an element a line.
fn body(report: &RunReport) -> String {
    let page = html::render(report, &Logs::new());
    let body = page.split_once("<body>").unwrap().1.split_once("<script>").unwrap().0;
    body.replace("><", ">\n<")
}

#[test]
fn the_page_reads_as_it_was_reviewed() {
    for name in ["fail-with-lost-event", "pass-with-hazard", "hostile-strings"] {
        golden(&format!("{name}.page"), &body(&sample(name)));
    }
}

#[test]
fn every_link_of_the_page_leads_somewhere() {
    let mut samples: Vec<_> = super::SAMPLES.iter().map(|name| sample(name)).collect();
    samples.push(large());
    for report in samples {
        let page = html::render(&report, &Logs::new());
        let after = |mark: &str| -> Vec<String> {
            let rest = page.split(mark).skip(1);
            rest.map(|rest| rest.split('"').next().unwrap().to_owned()).collect()
        };
        let ids = after(" id=\"");
        let distinct: BTreeSet<_> = ids.iter().collect();
        assert_eq!(ids.len(), distinct.len(), "an id stands twice");
        assert!(after("href=\"#").iter().all(|link| distinct.contains(link)));
    }
}

/// 200 cells that fail with 50 events each, told at the greatest length.
fn large() -> RunReport {
    let mut report = sample("fail-with-lost-event");
    let events: BTreeSet<String> = (1..=50).map(|n| format!("e-{n:04}")).collect();
    let told: Vec<String> = events.iter().take(32).cloned().collect();
    let moment = |n: usize| TimelineEntry {
        at_us: n as u64 * 12_345,
        kind: TimelineEntryKind::Claim,
        lane: Some(2),
        to: Some(n % 2),
        events: told[n % 16..n % 16 + 3].to_vec(),
        words: format!("consumer/{n} receives it, attempt 2, redelivery count 1"),
    };
    let lanes = ["producer", "broker", "consumer", "database"].map(String::from).to_vec();
    let moments = (0..56).map(moment).collect();
    let mut cell = report.cells.remove(0);
    cell.course = Timeline { lanes, moments, told, ..cell.course };
    cell.marks.lost = events.clone();
    for finding in &mut cell.findings {
        finding.events = events.clone();
    }
    report.cells = vec![cell; 200];
    for (n, cell) in report.cells.iter_mut().enumerate() {
        cell.id = format!("at-least-once/story-{n}@kafka-4.3.1+kafka-clients-4.3.1");
        cell.scenario = format!("at-least-once/story-{n}");
    }
    report
}

#[test]
fn two_hundred_cells_with_ten_thousand_events_stay_below_five_megabytes() {
    let report = large();
    // As many logs as are shown at most.
    let log = LogTail { path: "logs/unit/consumer-1.stderr".into(), text: "x".repeat(2000) };
    let logs = report.cells.iter().take(20).map(|cell| (cell.id.clone(), vec![log.clone(); 6]));
    let page = html::render(&report, &logs.collect());
    println!("{} bytes", page.len());
    assert!(page.len() < 5_000_000, "{} bytes", page.len());
}

#[test]
fn logs_are_those_of_the_run_and_never_behind_a_link() {
    let mut report = sample("fail-with-lost-event");
    let unit = report.cells[0].histories[0].unit.clone();
    report.cells[0].cause = Some(Cause::HealNotVerified);
    let dir = tempfile::tempdir().unwrap();
    let (own, elsewhere) = (dir.path().join("run"), dir.path().join("elsewhere"));
    for folder in [own.join("logs").join(&unit), elsewhere.clone()] {
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join("consumer-1.stderr"), "a complaint").unwrap();
    }
    let server = format!("{}-{}", report.cells[0].broker, report.cells[0].server_pin);
    for log in [format!("{server}.log"), format!("{server}-2.log")] {
        std::fs::write(own.join("logs").join(log), "ready").unwrap();
    }
    let seen = || logs::tails(&own, &report).remove(&report.cells[0].id).unwrap().len();
    assert_eq!(seen(), 3);
    std::fs::remove_dir_all(own.join("logs").join(&unit)).unwrap();
    std::os::unix::fs::symlink(&elsewhere, own.join("logs").join(&unit)).unwrap();
    assert_eq!(seen(), 2, "a link was followed");
}

#[test]
fn many_seeds_with_hundreds_of_faults_stay_readable() {
    let mut report = large();
    for cell in &mut report.cells {
        cell.faults = vec![cell.faults[0].clone(); 500];
        cell.faults[499].landed = false;
    }
    let page = html::render(&report, &Logs::new());
    assert!(page.len() < 5_000_000, "{} bytes", page.len());
    assert!(page.contains("id=\"c199\"") && page.contains("499 of 500 confirmed"));
    let summary = ackproof::reports::markdown::render(&report);
    assert_eq!(summary.matches("    fault: ").count(), 200 * 16);
    assert_eq!(summary.matches("injection NOT confirmed").count(), 200);
}
