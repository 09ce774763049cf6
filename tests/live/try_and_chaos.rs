//! Runs `try` and `chaos`, the commands that generate their suite, on real servers.

use serde_json::{Value, json};

use super::binary::{CliOutput, run};
use super::consumers::run_with_python;

/// Runs a command line in a fresh directory, verifies its evidence and returns its cells.
pub(super) fn run_and_verify(line: &str, exit_code: i32) -> Vec<Value> {
    verified_cells(&run_line(line, &[]), exit_code)
}

/// Runs a command line of `try` or `chaos` with a fresh `--dir`.
pub(super) fn run_line(line: &str, variables: &[(&str, &str)]) -> CliOutput {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut arguments: Vec<&str> = line.split(' ').collect();
    arguments.insert(1, "--dir");
    arguments.insert(2, directory.path().to_str().expect("UTF-8"));
    let output = run_with_python(&arguments, variables);
    CliOutput { out_dir: directory, ..output }
}

pub(super) fn verified_cells(output: &CliOutput, exit_code: i32) -> Vec<Value> {
    output.expect_exit_code(exit_code);
    run(&["verify", output.path("out").to_str().expect("UTF-8")]).expect_exit_code(0);
    output.cells_in("out")
}

/// The options and the command for a mode of the example service, with `--settle 1`.
pub(super) fn service_arguments(mode: &str) -> String {
    format!("--settle 1 {}", default_arguments(mode))
}

/// The same with the default finishing rule, as a user would run it.
fn default_arguments(mode: &str) -> String {
    let directory = "fixtures/services/python";
    let message = r#"{"id":"{event}","customer":"{key}","cents":{amount}}"#;
    let options = format!("--schema {directory}/schema.sql --message {message}");
    format!("{options} -- python3 {directory}/consumer.py {mode}")
}

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

/// Returns the cell of a scenario, which must have this outcome, these kinds of fault with their
/// receipts, and a caught negative control.
pub(super) fn expect_cell<'a>(
    cells: &'a [Value],
    scenario: &str,
    outcome: &str,
    kinds: &[&str],
) -> &'a Value {
    let cell = cells.iter().find(|cell| cell["scenario"] == scenario).expect(scenario);
    assert_eq!(cell["outcome"], outcome, "{cell:#}");
    assert!(cell["cause"].is_null(), "{cell:#}");
    assert_eq!(cell["controls"][0]["caught"], true, "{cell:#}");
    let faults = list(&cell["faults"]);
    assert_eq!(faults.len(), kinds.len(), "{cell:#}");
    for (fault, kind) in faults.iter().zip(kinds) {
        assert_eq!(fault["kind"], *kind, "{cell:#}");
        assert_eq!(fault["landed"], true, "{cell:#}");
        assert_ne!(fault["healed"], false, "{cell:#}");
    }
    cell
}

fn failed_checks(cell: &Value) -> Vec<&str> {
    let failed = list(&cell["findings"]).iter().filter(|finding| finding["outcome"] == "violated");
    failed.map(|finding| finding["check"].as_str().expect("a name")).collect()
}

/// The scenarios of a Kafka consumer with two statements in one transaction.
const SCENARIOS: &str = "published-twice old-event replay tombstone malformed broker-restart \
    rebalance-and-back idle-member replaced-instance emptied-topic \
    killed-at-work killed-before-commit killed-before-ack new-group \
    killed-after-commit killed-after-ack killed-after-commit-inbox-early partitions-killed \
    error-write-inbox-insert error-write-payments-insert commit-fails ack-refused \
    error-commit-inbox-early partitions-statement-fails connection-lost statement-timeout \
    commit-unknown sigterm keeps-failing read-only unreachable-delivery database-outage \
    slow-write-inbox-insert slow-commit no-response-write-inbox-insert \
    rebalance-write-inbox-insert ack-timeout failing-then-sigterm failing-then-killed \
    failing-then-rebalance retries-exhausted-write-inbox-insert forbidden-delivery \
    forbidden-write-inbox-insert-backlog outlasts-write-inbox-insert cold-start-delivery \
    cold-start-write-inbox-insert \
    traffic-log traffic-log-killed traffic-load traffic-content traffic-idle-gap \
    traffic-rolling-restart traffic-retention";

#[test]
#[ignore = "needs a container engine"]
fn try_passes_a_correct_service_on_pulsar() {
    let scenarios = ["killed-after-commit", "killed-before-ack", "ack-timeout"];
    let options = format!("--broker pulsar --only {}", scenarios.join(","));
    let cells = run_and_verify(&format!("try {options} {}", default_arguments("inbox")), 0);
    assert_eq!(cells.len(), scenarios.len());
    for scenario in scenarios {
        let cell = expect_cell(&cells, &format!("try/{scenario}"), "pass", &["interaction"]);
        assert_eq!(cell["broker"]["name"], "pulsar");
    }
}

#[test]
#[ignore = "needs a container engine"]
fn try_fails_a_faulty_service_on_kafka_only_after_its_commit() {
    let options = "--broker kafka --only killed-before-commit,killed-after-commit";
    let output = run_line(&format!("try {options} {}", default_arguments("no-dedup")), &[]);
    let cells = verified_cells(&output, 1);
    let page = std::fs::read_to_string(output.path("out/index.html")).expect("a page");
    assert!(page.contains("INSERT INTO payments (order_id, customer, cents) VALUES ($1, $2, $3)"));
    assert_eq!(cells.len(), 2);
    expect_cell(&cells, "try/killed-before-commit", "pass", &["interaction"]);
    let cell = expect_cell(&cells, "try/killed-after-commit", "fail", &["interaction"]);
    assert_eq!(cell["broker"]["name"], "kafka");
    assert_eq!(failed_checks(cell), ["state"]);
    assert_eq!(cell["marks"]["doubled"], json!(["e-0007"]));
    assert_eq!(cell["marks"]["lost"], json!([]));
}

#[test]
#[ignore = "needs a container engine"]
fn a_repeated_row_ends_a_run_that_has_no_other_scenario() {
    let options = "--broker kafka --only killed-before-ack";
    let output = run_line(&format!("try {options} {}", default_arguments("no-dedup")), &[]);
    let cells = verified_cells(&output, 1);
    assert_eq!(cells.len(), 1);
    assert_eq!(failed_checks(&cells[0]), ["state"]);
    assert_eq!(cells[0]["marks"]["lost"], json!([]));
    assert!(output.stdout.contains("If a timer of the service merges"), "{}", output.stdout);
}

/// The first kill of every seed comes after a commit, so this service must repeat a write.
#[test]
#[ignore = "needs a container engine"]
fn chaos_fails_a_faulty_service_on_pulsar() {
    let options = "--broker pulsar --events 20 --faults kill --fault-count 1 --no-shrink";
    let cells = run_and_verify(&format!("chaos {options} {}", service_arguments("no-dedup")), 1);
    let cell = expect_cell(&cells, "chaos/seed-1", "fail", &["kill"]);
    assert_eq!(cell["broker"]["name"], "pulsar");
    assert_eq!(failed_checks(cell), ["state"]);
    assert!(!list(&cell["marks"]["doubled"]).is_empty(), "{cell:#}");
    assert_eq!(cell["marks"]["lost"], json!([]));
}

mod extended {
    use super::*;

    #[test]
    #[ignore = "needs a container engine"]
    fn a_stop_at_a_bad_message_fails_unless_it_is_allowed() {
        let options = "--broker kafka --env VALIDATE=no --only tombstone,malformed";
        let line = format!("try {options} --allow tombstone {}", service_arguments("inbox"));
        let output = run_line(&line, &[]);
        let cells = verified_cells(&output, 1);
        expect_cell(&cells, "try/tombstone", "pass", &[]);
        let stopped = expect_cell(&cells, "try/malformed", "fail", &[]);
        assert_eq!(failed_checks(stopped), ["risk.malformed"]);
        assert!(output.stdout.contains("allow: [tombstone, malformed]"), "{}", output.stdout);
    }

    /// The steps of this seed are far apart, so the runner keeps events for the second one.
    #[test]
    #[ignore = "needs a container engine"]
    fn chaos_passes_a_correct_consumer_through_a_partition_and_a_leader_loss() {
        let faults = "--faults leader_loss,partition --fault-count 2 --seed 1";
        let line = format!("chaos --broker kafka --nodes 3 {faults} --duration 10s --no-shrink");
        let cells = run_and_verify(&line, 0);
        let cell = expect_cell(&cells, "chaos/seed-1", "pass", &["partition", "leader_loss"]);
        assert!(list(&cell["faults"]).iter().all(|fault| fault["healed"] == true), "{cell:#}");
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn a_complete_try_passes_a_correct_service_on_kafka() {
        // The service stops at bad messages, so no crash follows them.
        let options = "--broker kafka --env VALIDATE=no --allow tombstone,malformed,bad-field";
        let cells = run_and_verify(&format!("try {options} {}", default_arguments("inbox")), 0);
        let scenarios: Vec<&str> =
            cells.iter().filter_map(|cell| cell["scenario"].as_str()).collect();
        let expected: Vec<String> = SCENARIOS.split(' ').map(|id| format!("try/{id}")).collect();
        assert_eq!(scenarios, expected);
        for cell in &cells {
            assert_eq!(cell["outcome"], "pass", "{cell:#}");
            assert_eq!(cell["controls"][0]["caught"], true, "{cell:#}");
            assert!(list(&cell["faults"]).iter().all(|fault| fault["landed"] == true), "{cell:#}");
        }
    }
}
