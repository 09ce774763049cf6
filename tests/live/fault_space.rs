//! Runs the scenarios of `try` for errors, outages, ownership and traffic. `ci/checks/faults` runs
//! them all, with a faulty and a correct program for each.

use serde_json::{Value, json};

use super::consumers::run_with_python;
use super::try_and_chaos::{expect_cell, run_line, verified_cells};
use crate::binary::CliOutput;

/// The fault kinds that need a service. These tests or `systems` confirm each in a passing cell.
pub(super) const SERVICE_FAULT_KINDS: [&str; 6] =
    ["interaction", "outage", "handover", "http", "republish", "rolling_restart"];

fn try_program(options: &str, program: &str, exit_code: i32) -> Vec<Value> {
    verified_cells(&run_program(options, program), exit_code)
}

fn run_program(options: &str, program: &str) -> CliOutput {
    let directory = "fixtures/services/faults";
    let message = r#"{"id":"{event}","customer":"{key}","cents":{amount},"version":{integer}}"#;
    let service = format!("--schema {directory}/schema.sql --message {message}");
    let command = format!("python3 -B {directory}/{program}");
    run_line(&format!("try {options} --settle 1 {service} -- {command}"), &[])
}

/// How many members each eviction has removed from a Kafka group.
fn evicted_members(output: &CliOutput, cell: &Value) -> Vec<u64> {
    let path = cell["histories"][0]["path"].as_str().expect("a path");
    let history = std::fs::read_to_string(output.path("out").join(path)).expect("a history");
    let records = history.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    records.filter_map(|record| record["event"]["evicted"]["members"].as_u64()).collect()
}

fn state_observation(cell: &Value) -> &str {
    let findings = cell["findings"].as_array().expect("findings");
    let state = findings.iter().find(|finding| finding["check"] == "state").expect("state");
    state["observed"].as_str().expect("an observation")
}

mod extended {
    use super::*;

    #[test]
    #[ignore = "needs a container engine"]
    fn a_service_that_dead_letters_passes_after_a_redrive() {
        let only = "commit-fails,keeps-failing,ack-refused,replay,rebalance,failing-then-sigterm,\
            forbidden-delivery,traffic-log,traffic-rolling-restart";
        // The default outage outlasts the program's attempts on a busy machine too.
        let options = format!("--broker kafka --dlq {{topic}}-dlq --only {only}");
        let output = run_program(&options, "policies.py dlq-topic fixed");
        let cells = verified_cells(&output, 0);
        expect_cell(&cells, "try/commit-fails", "pass", &["interaction"]);
        expect_cell(&cells, "try/ack-refused", "pass", &["interaction"]);
        expect_cell(&cells, "try/replay", "pass", &["admin"]);
        expect_cell(&cells, "try/rebalance-and-back", "pass", &["handover", "handover"]);
        expect_cell(&cells, "try/failing-then-sigterm", "pass", &["interaction"]);
        expect_cell(&cells, "try/forbidden-delivery", "pass", &["interaction"]);
        expect_cell(&cells, "try/traffic-log", "pass", &[]);
        let rolled =
            expect_cell(&cells, "try/traffic-rolling-restart", "pass", &["rolling_restart"]);
        // The program dies of SIGTERM. Its running peer must stay in the group.
        assert_eq!(evicted_members(&output, rolled), [1, 1]);
        let dead_lettered = expect_cell(&cells, "try/keeps-failing", "pass", &["interaction"]);
        assert!(
            state_observation(dead_lettered).contains("e-0002 went to the DLQ"),
            "{dead_lettered:#}"
        );
    }

    /// `try` generates none of these, but the suites that it once saved have them.
    #[test]
    #[ignore = "needs a container engine"]
    fn a_suite_can_select_the_requests_of_a_service_by_frame_or_number() {
        let suite = "fixtures/services/http/suite.yaml";
        let output = run_with_python(&["run", suite, "suites/pins.yaml", "--workers", "rust"], &[]);
        output.expect_exit_code(0);
        let cells = output.cells();
        expect_cell(&cells, "charges/three-faults", "pass", &["outage", "http", "frame"]);
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn a_publish_that_only_follows_an_error_gets_faults_of_its_own() {
        let options = "--broker kafka --dlq {topic}-dlq --only recovery-error-publish";
        let cells = try_program(options, "retries.py unchecked-dlq buggy", 1);
        let faults = ["interaction", "interaction"];
        let cell = expect_cell(&cells, "try/recovery-error-publish-dlq", "fail", &faults);
        assert_eq!(cell["marks"]["lost"], json!(["e-0007"]));
    }

    /// A shared subscription promises no order, so only the commit order makes this a failure.
    #[test]
    #[ignore = "needs a container engine"]
    fn a_stale_cache_fails_only_when_the_work_returns() {
        let options = "--broker pulsar --only rebalance-and-back,killed-after-commit";
        let cells = try_program(options, "ownership.py cache buggy", 1);
        expect_cell(&cells, "try/killed-after-commit", "pass", &["interaction"]);
        let stale =
            expect_cell(&cells, "try/rebalance-and-back", "fail", &["handover", "handover"]);
        assert!(state_observation(stale).contains("off by the amount of e-0007"), "{stale:#}");
        assert_eq!(stale["marks"]["doubled"], json!([]));
    }
}
