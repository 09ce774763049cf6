//! Runs every reference worker with every handler behaviour, and through the protocol check.

use std::path::Path;

use super::conformance::validate_worker;
use crate::binary::run;
use crate::clients::has_go;

/// A behaviour that a client lacks is reported as unsupported, and is not run.
#[test]
#[ignore = "needs a container engine"]
fn every_other_worker_implements_the_handler_behaviours() {
    // A control of `too-large` lowers the client's message size limit, which kafkajs lacks.
    let filter = "not (id(behaviours/too-large*) and client(kafkajs))";
    let mut arguments = vec!["run", "fixtures/suites/behaviours", "--filter", filter];
    arguments.extend(["--workers", "fixtures/workers", "--without", "rust"]);
    let output = run(&arguments);
    let all_cells = output.expect_exit_code(0).cells();
    for library in [
        "confluent-kafka",
        "franz-go",
        "kafka-clients",
        "kafkajs",
        "pulsar-client-go",
        "pulsar-client-java",
        "pulsar-client-python",
    ] {
        let cells: Vec<_> =
            all_cells.iter().filter(|cell| cell["client"]["family"] == library).collect();
        let passed = cells.iter().filter(|cell| cell["outcome"] == "pass").count();
        let unsupported = cells.iter().filter(|cell| cell["outcome"] == "unsupported").count();
        assert!(passed >= 7, "{library}: {}", output.stdout);
        assert_eq!(passed + unsupported, cells.len(), "{library}: {}", output.stdout);
    }
}

#[test]
#[ignore = "needs a container engine"]
fn the_reference_workers_follow_the_protocol() {
    for worker in ["go", "java", "node", "python", "rust"] {
        let output = validate_worker(&Path::new("fixtures/workers").join(worker));
        let cells = output.expect_exit_code(0).cells();
        let scenario = "conformance/held-longer-than-keep-alive";
        assert!(cells.iter().any(|cell| cell["scenario"] == scenario), "{}", output.stdout);
    }
}

/// `expected` does not count the cell of the Go worker, which is optional.
fn assert_passing_cells(suite: &str, filter: &str, expected: usize) {
    let workers = "fixtures/workers";
    let output = run(&["run", suite, "suites/pins.yaml", "--workers", workers, "--filter", filter]);
    let cells = output.expect_exit_code(0).cells();
    let passed = cells.iter().filter(|cell| cell["outcome"] == "pass").count();
    assert_eq!(passed, expected + usize::from(has_go()), "{}", output.stdout);
}

#[test]
#[ignore = "needs a container engine"]
fn workers_finish_a_transaction_commit_that_outlasts_their_timeout() {
    // After a failed commit, kafkajs accepts no further transaction call.
    assert_passing_cells("fixtures/suites/slow-commit.yaml", "not client(kafkajs)", 3);
}

#[test]
#[ignore = "needs a container engine"]
fn workers_read_the_record_of_an_aborted_transaction_again() {
    // Every worker has transactions, and one of them also handles batches.
    assert_passing_cells("fixtures/suites/refused-offsets.yaml", "all()", 5);
}

/// A stalled broker can make any transaction time out, which says nothing about the client.
#[test]
#[ignore = "needs a container engine"]
fn a_fenced_producer_ends_its_worker_before_an_event_is_skipped() {
    let output = run(&["run", "fixtures/suites/fenced.yaml", "--workers", "fixtures/workers"]);
    let cells = output.cells();
    for library in ["confluent-kafka", "kafka-clients", "rdkafka"] {
        let cell = cells.iter().find(|cell| cell["client"]["family"] == library).expect("a cell");
        assert_eq!(cell["outcome"], "inconclusive", "{}", output.stdout);
        let reason = cell["reason"].as_str().expect("a reason");
        assert!(reason.contains("reported a fatal error") && reason.contains("fenced"), "{reason}");
    }
}
