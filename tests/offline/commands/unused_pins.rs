//! Tests the warning or error for a requested client version that no selected cell uses.

use std::fs;

use super::output_dirs::without_engine;
use crate::binary::CliOutput;

const PINS: &str = "kind: pins
clients:
  empty: {}
  python: {confluent-kafka: 2.14.2}
  rust: {rdkafka: 0.38.0}
  both: {confluent-kafka: 2.14.2, rdkafka: 0.38.0}
";
const NO_PIN_APPLIES: &str = "no pin of the client set";

/// Runs a command with the Rust worker on the built-in suites.
fn run_with_pins(line: &str) -> CliOutput {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("pins.yaml");
    fs::write(&path, PINS).unwrap();
    let mut arguments: Vec<&str> = line.split(' ').collect();
    arguments.extend([path.to_str().unwrap(), "--workers", "rust"]);
    without_engine(&arguments)
}

#[track_caller]
fn assert_stderr(line: &str, code: i32, message: &str) {
    let output = run_with_pins(line);
    assert!(output.expect_exit_code(code).stderr.contains(message), "{line}: {}", output.stderr);
}

#[test]
fn a_client_set_without_a_selected_worker_is_an_error() {
    for command in ["plan", "run", "images", "bisect kafka --good 4.1.2 --bad 4.3.1"] {
        assert_stderr(
            &format!("{command} --clients python"),
            2,
            "no selected worker has confluent-kafka",
        );
    }
    assert_stderr("plan --clients rust,python --shard 1/2", 2, NO_PIN_APPLIES);
}

#[test]
fn a_client_set_without_a_selected_cell_is_an_error() {
    for line in [
        "plan --without kafka",
        "plan --filter broker(pulsar)",
        "plan --cluster fixtures/clusters/pulsar.yaml",
        "bisect pulsar --good 4.0.7 --bad 4.2.4",
    ] {
        assert_stderr(&format!("{line} --clients rust"), 2, "no selected cell uses rdkafka 0.38.0");
    }
}

#[test]
fn an_unused_pin_beside_a_used_one_is_a_warning() {
    assert_stderr(
        "plan --clients both",
        0,
        "has no effect: no selected worker has confluent-kafka",
    );
    let line = "plan --cluster fixtures/clusters/pulsar.yaml --pin rdkafka=0.38.0";
    assert_stderr(line, 0, "--pin rdkafka=0.38.0 has no effect");
}

#[test]
fn used_and_overridden_pins_cause_no_message() {
    for options in ["--clients rust,empty", "--clients rust --pin rdkafka=v0.39.0"] {
        let output = run_with_pins(&format!("plan {options}"));
        assert!(!output.expect_exit_code(0).stderr.contains("no effect"), "{}", output.stderr);
    }
}

#[test]
fn a_single_cell_or_shard_need_not_use_its_client_set() {
    let planned = run_with_pins("plan --json --clients rust");
    let plan: serde_json::Value =
        serde_json::from_str(&planned.expect_exit_code(0).stdout).unwrap();
    let cells = plan["cells"].as_array().unwrap();
    let cell = cells.iter().find(|cell| cell["broker"] == "pulsar").unwrap();
    let exact = format!("--filter id({})", cell["id"].as_str().unwrap());
    for options in [exact.as_str(), "--without kafka --shard 1/1"] {
        assert_stderr(&format!("plan --clients rust {options}"), 0, "has no effect");
    }
}
