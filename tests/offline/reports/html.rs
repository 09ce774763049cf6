//! Tests the HTML report as text: its golden files, its internal links, its logs, and its size for
//! a large run. The tests that need a browser are in `ci/browser`.

use std::collections::BTreeSet;
use std::fs;

use ackproof::internals::{
    Diagnostics, LogTail, Timeline, TimelineEntry, TimelineEntryKind, log_tails, render_html,
};
use ackproof::{Cause, RunReport};

use super::{SAMPLES, assert_golden_report, markdown_text, sample};

/// The page without its style and script, with one element per line.
fn page_body(report: &RunReport) -> String {
    let page = render_html(report, &Diagnostics::default());
    let (_, rest) = page.split_once("<body>").unwrap();
    let (body, _) = rest.split_once("<script>").unwrap();
    body.replace("><", ">\n<")
}

#[test]
fn page_matches_its_golden_files() {
    for name in ["fail-with-lost-event", "pass-with-hazard", "hostile-strings"] {
        assert_golden_report(&format!("{name}.page"), &page_body(&sample(name)));
    }
}

#[test]
fn every_internal_link_has_exactly_one_target() {
    let mut reports: Vec<_> = SAMPLES.iter().map(|name| sample(name)).collect();
    reports.push(large_report());
    for report in reports {
        let page = render_html(&report, &Diagnostics::default());
        let attribute_values = |prefix: &str| -> Vec<String> {
            let occurrences = page.split(prefix).skip(1);
            occurrences.map(|rest| rest.split('"').next().unwrap().to_owned()).collect()
        };
        let ids = attribute_values(" id=\"");
        let distinct_ids: BTreeSet<_> = ids.iter().collect();
        assert_eq!(ids.len(), distinct_ids.len(), "an id is duplicated");
        assert!(attribute_values("href=\"#").iter().all(|target| distinct_ids.contains(target)));
    }
}

/// 200 cells that each fail on 50 events and have a timeline of the maximum length.
fn large_report() -> RunReport {
    let mut report = sample("fail-with-lost-event");
    let events: BTreeSet<String> = (1..=50).map(|ordinal| format!("e-{ordinal:04}")).collect();
    let shown_events: Vec<String> = events.iter().take(32).cloned().collect();
    let entry = |index: usize| TimelineEntry {
        at_us: index as u64 * 12_345,
        kind: TimelineEntryKind::Claim,
        from: Some(2),
        to: Some(index % 2),
        events: shown_events[index % 16..index % 16 + 3].to_vec(),
        words: format!("consumer/{index} receives it, attempt 2, redelivery count 1"),
    };
    let participants = ["producer", "broker", "consumer", "database"].map(String::from).to_vec();
    let entries = (0..56).map(entry).collect();
    let mut cell = report.cells.remove(0);
    cell.timeline = Timeline { participants, entries, shown_events, ..cell.timeline };
    cell.anomalies.lost = events.clone();
    for finding in &mut cell.findings {
        finding.events = events.clone();
    }
    report.cells = vec![cell; 200];
    for (index, cell) in report.cells.iter_mut().enumerate() {
        cell.id = format!("at-least-once/story-{index}@kafka-4.3.1+kafka-clients-4.3.1");
        cell.scenario = format!("at-least-once/story-{index}");
    }
    report
}

#[test]
fn two_hundred_cells_with_ten_thousand_events_stay_below_five_megabytes() {
    let report = large_report();
    // The largest number of logs that the page shows.
    let log = LogTail { path: "logs/unit/consumer-1.stderr".into(), text: "x".repeat(2000) };
    let logs = report.cells.iter().take(20).map(|cell| (cell.id.clone(), vec![log.clone(); 6]));
    let page = render_html(&report, &Diagnostics::with_logs(logs.collect()));
    println!("{} bytes", page.len());
    assert!(page.len() < 5_000_000, "{} bytes", page.len());
}

#[test]
fn logs_are_read_from_the_run_without_following_symlinks() {
    let mut report = sample("fail-with-lost-event");
    report.cells[0].cause = Some(Cause::HealNotVerified);
    let cell = &report.cells[0];
    let dir = tempfile::tempdir().unwrap();
    let run_dir = dir.path().join("run");
    let unit_logs = run_dir.join("logs").join(&cell.histories[0].unit);
    let outside_dir = dir.path().join("elsewhere");
    for folder in [&unit_logs, &outside_dir] {
        fs::create_dir_all(folder).unwrap();
        fs::write(folder.join("consumer-1.stderr"), "a complaint").unwrap();
    }
    let server = format!("{}-{}", cell.broker, cell.server_pin);
    for file_name in [format!("{server}.log"), format!("{server}-2.log")] {
        fs::write(run_dir.join("logs").join(file_name), "ready").unwrap();
    }
    let log_count = || log_tails(&run_dir, &report).remove(&cell.id).unwrap().len();
    assert_eq!(log_count(), 3);
    fs::remove_dir_all(&unit_logs).unwrap();
    std::os::unix::fs::symlink(&outside_dir, &unit_logs).unwrap();
    assert_eq!(log_count(), 2, "a symlink was followed");
}

#[test]
fn many_seeds_with_hundreds_of_faults_stay_readable() {
    let mut report = large_report();
    for cell in &mut report.cells {
        cell.faults = vec![cell.faults[0].clone(); 500];
        cell.faults[499].landed = false;
    }
    let page = render_html(&report, &Diagnostics::default());
    assert!(page.len() < 5_000_000, "{} bytes", page.len());
    assert!(page.contains("id=\"c199\"") && page.contains("499 of 500 confirmed"));
    let summary = markdown_text(&report);
    assert_eq!(summary.matches("    fault: ").count(), 200 * 16);
    assert_eq!(summary.matches("injection NOT confirmed").count(), 200);
}
