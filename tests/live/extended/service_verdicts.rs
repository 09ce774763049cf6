//! Checks that each service in `fixtures/services/designs` gets its known verdict.

use serde_json::{Value, json};

use crate::consumers::run_with_python;
use crate::try_and_chaos::{expect_cell, run_and_verify, service_arguments};

const DIRECTORY: &str = "fixtures/services/designs";

/// Scenario, outcome or inconclusive cause, and a part of the reason.
const VERDICTS: &[(&str, &str, &str)] = &[
    ("stored-offsets", "pass", ""),
    ("stale-offsets", "fail", "payments has 2 rows"),
    ("no-group", "pass", ""),
    ("reader", "pass", ""),
    ("extend-always", "fail", "subscriptions.paid_until for k-2"),
    ("upsert", "pass", ""),
    ("leased-job", "pass", ""),
    ("ddl", "pass", ""),
    ("ddl-race", "fail", "payments has 2 rows"),
    ("handler-lock", "pass", ""),
    ("never-connects", "nothing_examined", "`consumer` never subscribed"),
];

#[test]
#[ignore = "needs a container engine"]
fn each_design_gets_its_known_verdict() {
    let output = run_with_python(&["run", DIRECTORY, "suites/pins.yaml"], &[]);
    let cells = output.expect_exit_code(1).cells();
    for &(scenario, expected_verdict, reason_part) in VERDICTS {
        let id = format!("designs/{scenario}");
        let matching: Vec<_> = cells.iter().filter(|cell| cell["scenario"] == id).collect();
        assert!(!matching.is_empty(), "{scenario} did not run");
        for cell in matching {
            let verdict = cell["cause"].as_str().or(cell["outcome"].as_str());
            assert_eq!(verdict, Some(expected_verdict), "{cell:#}");
            assert!(cell["reason"].to_string().contains(reason_part), "{cell:#}");
        }
    }
    output.expect_verified();
}

fn run_design(options: &str, design: &str, exit_code: i32) -> Vec<Value> {
    let message = r#"{"id":"{event}","customer":"{key}","cents":{amount}}"#;
    let service = format!("--schema {DIRECTORY}/schema.sql --message {message} --settle 1");
    let command = format!("python3 {DIRECTORY}/consumer.py {design}");
    run_and_verify(&format!("{options} {service} -- {command}"), exit_code)
}

/// The service listens on `{port}`, has a race, and starts a new group at the end of the topic.
#[test]
#[ignore = "needs a container engine"]
fn try_blames_each_bug_only_in_its_own_scenario() {
    let only = "killed-before-ack,ack-timeout,new-group";
    let options = format!("try --broker kafka --env PORT={{port}} --only {only}");
    let cells = run_design(&options, "latest check-then-insert", 1);
    expect_cell(&cells, "try/killed-before-ack", "pass", &["interaction"]);
    let race = expect_cell(&cells, "try/ack-timeout", "fail", &["interaction"]);
    assert_eq!(race["marks"]["doubled"], json!(["e-0007"]));
    let new_group = expect_cell(&cells, "try/new-group", "fail", &["withhold", "interaction"]);
    assert_eq!(new_group["marks"]["lost"][0], "e-0001");
}

#[test]
#[ignore = "needs a container engine"]
fn chaos_passes_a_service_without_a_group() {
    let schedule = "--events 20 --faults kill --fault-count 1 --no-shrink";
    let options = format!("chaos --broker kafka --single-instance --partitions 1 {schedule}");
    let cells = run_design(&options, "no-group insert", 0);
    expect_cell(&cells, "chaos/seed-1", "pass", &["kill"]);
}

#[test]
#[ignore = "needs a container engine"]
fn a_cumulative_ack_that_the_broker_lost_is_not_a_failure() {
    let cells = run_design("try --broker pulsar --only broker-restart", "group extend-once", 0);
    expect_cell(&cells, "try/broker-restart", "pass", &["restart"]);
}

#[test]
#[ignore = "needs a container engine"]
fn chaos_excuses_a_lost_ack_only_if_it_is_cumulative() {
    let suite = "fixtures/services/faults/lost-ack.yaml";
    let output = run_with_python(&["run", suite, "suites/pins.yaml"], &[]);
    let cells = output.expect_exit_code(1).cells();
    expect_cell(&cells, "lost-ack/cumulative", "pass", &["drop_frame"]);
    let stalled = expect_cell(&cells, "lost-ack/individual", "fail", &["drop_frame"]);
    assert!(stalled["reason"].to_string().contains("backlog: e-0004"), "{stalled:#}");
}

#[test]
#[ignore = "needs a container engine"]
fn a_table_with_extra_rows_may_repeat_an_event_but_not_lose_one() {
    let options = "--broker kafka --allow-extra payments --only killed-at-work,killed-before-ack";
    let cells = run_and_verify(&format!("try {options} {}", service_arguments("no-dedup")), 0);
    expect_cell(&cells, "try/killed-before-ack", "pass", &["interaction"]);
    let cells = run_and_verify(&format!("try {options} {}", service_arguments("ack-first")), 1);
    let crash = expect_cell(&cells, "try/killed-at-work", "fail", &["interaction"]);
    assert_eq!(crash["marks"]["lost"], json!(["e-0007"]));
}
