//! Units that start beside the first fault-free run count only if that run confirms them.

use std::fs;
use std::process::Output;

use serde_json::Value;
use tempfile::TempDir;

use crate::binary::{ackproof_command, run};
use crate::consumers::path_with_python;

const FIXTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/services/python");

fn try_consumer(mode: &str, option: &str) -> (Output, TempDir) {
    let (mut command, project) = ackproof_command(&["try", "--broker", "kafka", option]);
    command.current_dir(project.path()).env("PATH", path_with_python());
    command.args(["--schema", &format!("{FIXTURE}/schema.sql")]);
    command.args(["--message", r#"{"id":"{event}","customer":"{key}","cents":{amount}}"#]);
    command.args(["--", "python3", &format!("{FIXTURE}/consumer.py"), mode]);
    (command.output().expect("ackproof runs"), project)
}

#[test]
#[ignore = "needs a container engine"]
fn a_duplicate_is_shown_during_the_wait_for_a_timer() {
    let (output, _project) = try_consumer("no-dedup", "--only=published-twice");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let progress = String::from_utf8_lossy(&output.stderr);
    let (before_plan, _) = progress.split_once("plan: ").expect("a plan");
    assert!(before_plan.contains("e-0007 processed twice in published-twice"), "{progress}");
}

#[test]
#[ignore = "needs a container engine"]
fn fail_fast_ends_during_the_wait_for_a_timer() {
    let (output, project) = try_consumer("no-dedup", "--fail-fast");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let out = project.path().join("ackproof-try/out");
    let report = fs::read_to_string(out.join("report.json")).expect("a report");
    assert!(report.contains("the run ended at the repeated row"), "{output:?}");
    // The mix `traffic-log` fails too, but its parts would explain nothing more.
    let plan = fs::read_to_string(out.join("plan.json")).expect("a plan");
    assert!(!plan.contains("traffic-log-backlog"), "{output:?}");
}

#[test]
#[ignore = "needs a container engine"]
fn a_scenario_that_names_a_table_starts_during_the_wait_for_a_timer() {
    let (output, project) =
        try_consumer("inbox", "--only=error-write-inbox-insert,published-twice");
    assert!(output.status.success(), "{output:?}");
    assert!(!String::from_utf8_lossy(&output.stderr).contains("processed twice"), "{output:?}");

    expect_overlap(&project, "error-write-inbox-insert", "+burst");
}

#[test]
#[ignore = "needs a container engine"]
fn a_volume_starts_early_although_it_was_predicted_during_the_wait_for_a_timer() {
    let (output, project) = try_consumer("inbox", "--only=traffic-load");
    assert!(output.status.success(), "{output:?}");
    expect_overlap(&project, "traffic-load@", "fault-free-");
}

/// Checks that one unit started before another had ended. Each is given by a part of its id.
fn expect_overlap(project: &TempDir, later: &str, earlier: &str) {
    let record = fs::read(project.path().join("ackproof-try/out/run.json")).expect("a run record");
    let record: Value = serde_json::from_slice(&record).expect("JSON");
    let units = record["units"].as_object().expect("units");
    let milliseconds = |part_of_id: &str, field: &str| {
        let (_, unit) = units.iter().find(|(id, _)| id.contains(part_of_id)).expect("a unit");
        unit[field].as_u64().expect("a number")
    };
    let end_ms = milliseconds(earlier, "started_ms") + milliseconds(earlier, "duration_ms");
    assert!(milliseconds(later, "started_ms") < end_ms, "{units:?}");
}

#[test]
#[ignore = "needs a container engine"]
fn a_port_that_opens_late_voids_every_head_start() {
    let starts = tempfile::tempdir().expect("a folder");
    let (mut command, project) =
        ackproof_command(&["try", "--broker", "kafka", "--only", "killed-before-ack"]);
    command.current_dir(project.path()).env("PATH", path_with_python());
    command.args(["--schema", &format!("{FIXTURE}/schema.sql")]);
    command.args(["--message", r#"{"id":"{event}","customer":"{key}","cents":{amount}}"#]);
    command.args(["--env", &format!("STARTS={}", starts.path().display())]);
    command.args(["--", "python3", &format!("{FIXTURE}/late_listener.py"), "inbox"]);
    let output = command.output().expect("ackproof runs");
    assert!(output.status.success(), "{output:?}");

    let out = project.path().join("ackproof-try/out");
    let record = fs::read(out.join("run.json")).expect("a run record");
    let record: Value = serde_json::from_slice(&record).expect("JSON");
    let mut periods_ms = Vec::new();
    for unit in record["units"].as_object().expect("units").values() {
        let start_ms = unit["started_ms"].as_u64().expect("a number");
        periods_ms.push(start_ms..start_ms + unit["duration_ms"].as_u64().expect("a number"));
    }
    periods_ms.sort_by_key(|period| period.start);
    assert!(periods_ms[0].end <= periods_ms[1].start, "{periods_ms:?}");
    // The scenario starts the service twice. Any further start was a head start.
    assert!(fs::read_dir(starts.path()).expect("a folder").count() > periods_ms.len() + 1);
    assert_eq!(fs::read_dir(out.join("histories")).expect("a folder").count(), periods_ms.len());
    run(&["verify", out.to_str().expect("UTF-8")]).expect_exit_code(0);
}
