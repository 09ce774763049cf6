//! Tests the HTML page and the timelines of a service that logs a database error, and then
//! acknowledges the event.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::binary::run;

const WITH_DETAILS: &str = "reports/service-page.tar.gz";
const STATEMENT: &str = "INSERT INTO inbox VALUES ($1) ON CONFLICT DO NOTHING";
const LOG_LINE: &str = "cannot save the payment: deadlock detected";

/// Judges a recorded run after `edit`, and returns its `index.html` and `junit.xml`.
fn reports(archive: &str, edit: impl Fn(&Path)) -> [String; 2] {
    let dir = tempfile::tempdir().unwrap();
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/testdata").join(archive);
    let status = Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(dir.path()).status();
    assert!(status.unwrap().success());
    let out = dir.path().join("out");
    edit(&out);
    let judged = run(&["judge", out.to_str().unwrap()]);
    assert_eq!(judged.exit_code, 1, "{}", judged.stderr);
    ["index.html", "junit.xml"].map(|name| fs::read_to_string(out.join(name)).unwrap())
}

fn edit_logs(out: &Path, edit: impl Fn(&str) -> String) {
    for unit in fs::read_dir(out.join("logs")).unwrap() {
        let path = unit.unwrap().path().join("consumer-1.stderr");
        fs::write(&path, edit(&fs::read_to_string(&path).unwrap())).unwrap();
    }
}

fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("no `{part}` in {rest}")).1;
    }
}

#[test]
fn the_findings_lead_to_a_timeline_with_statements_and_log_lines() {
    let [page, junit] = reports(WITH_DETAILS, |_| {});
    assert_in_order(
        &page,
        &[">Findings<", "Usual fix", ">Fault matrix<", "Not tested", ">Scenarios<"],
    );
    let timeline = page.split(">Without faults<").nth(1).unwrap().split("</table>").next().unwrap();
    let steps = [STATEMENT, STATEMENT, "First difference", "40P01", LOG_LINE, ">missing<", "lost"];
    assert_in_order(timeline, &steps);
    assert_eq!(timeline.matches("First difference").count(), 1);
    assert_in_order(&junit, &["Timeline", STATEMENT, &format!("| {LOG_LINE}"), "missing"]);
}

#[test]
fn a_run_without_statements_or_logs_has_both_timelines_and_no_internal_terms() {
    let [page, _] = reports("recordings/kafka-swallow.tar.gz", |_| {});
    assert_in_order(&page, &[">Findings<", ">Without faults<", "statement", "First difference"]);
    for term in ["die_before", "system-breaking", "rdkafka", "worker rust"] {
        assert!(!page.contains(term), "{term}");
    }
}

#[test]
fn a_timeline_leaves_out_the_heartbeats_of_an_ignored_table() {
    let [page, _] = reports("recordings/kafka-check-in.tar.gz", |_| {});
    let timeline = page.split(">Without faults<").nth(1).unwrap().split("</table>").next().unwrap();
    assert!(timeline.contains("INSERT INTO invoices") && !timeline.contains("locks"), "{timeline}");
}

#[test]
fn a_log_line_stays_text() {
    let [page, _] =
        reports(WITH_DETAILS, |out| edit_logs(out, |log| log.replace("cannot", "<img>\u{1b}")));
    assert!(page.contains("Log: </span>&lt;img&gt;\\u{1b} save") && !page.contains("<img"));
}

#[test]
fn a_shortened_log_is_not_placed_in_the_timeline() {
    let [page, _] = reports(WITH_DETAILS, |out| edit_logs(out, |_| String::from("removed\n")));
    assert!(page.contains(STATEMENT) && !page.contains("Log: "));
}
