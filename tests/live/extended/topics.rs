//! Runs `try` on services that need topics of their own, or that do not work without faults.

use serde_json::Value;

use crate::try_and_chaos::{expect_cell, run_and_verify, service_arguments};

const ON_KAFKA: &str = "--broker kafka --only published-twice";

fn try_service(options: &str, mode: &str, exit_code: i32) -> Vec<Value> {
    let service = service_arguments(mode).replace("python/consumer.py", "topics/consumer.py");
    run_and_verify(&format!("try {options} {service}"), exit_code)
}

fn expect_unusable(mode: &str, problem: &str, own_error: &str) {
    let cells = try_service(ON_KAFKA, mode, 3);
    let reason = cells[0]["reason"].to_string();
    assert!(reason.contains(problem) && reason.contains(own_error), "{mode}: {reason}");
}

#[test]
#[ignore = "needs a container engine"]
fn each_unit_can_create_a_topic_with_three_replicas() {
    let cells = try_service(&format!("{ON_KAFKA} --group depot"), "replicas", 0);
    expect_cell(&cells, "try/published-twice", "pass", &[]);
}

#[test]
#[ignore = "needs a container engine"]
fn a_service_that_dead_letters_every_event_does_not_pass() {
    expect_unusable("dead-letters", "sent the events to set-aside", "no field `grams`");
}

#[test]
#[ignore = "needs a container engine"]
fn a_broken_service_is_reported_with_its_error_and_a_slow_one_passes() {
    for (mode, problem) in
        [("crashes", "it crashed"), ("retries", "reports errors"), ("skips", "reports errors")]
    {
        expect_unusable(mode, problem, "no field `grams`");
    }
    expect_unusable("ignores", "wrote nothing without faults", "check the message");
    expect_unusable("unstable", "the service crashed", "out of handles");
    try_service(ON_KAFKA, "slow", 0);
}

#[test]
#[ignore = "needs a container engine"]
fn pulsar_tenants_are_created_and_their_outputs_compared() {
    for (mode, outcome, exit_code) in [("correct", "pass", 0), ("loses-label", "fail", 1)] {
        let cells = try_service("--broker pulsar --only killed-after-commit", mode, exit_code);
        expect_cell(&cells, "try/killed-after-commit", outcome, &["interaction"]);
    }
}
