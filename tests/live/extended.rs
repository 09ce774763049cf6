//! Live tests that take minutes each: every reference worker with every handler behaviour, known
//! bugs of old clients, and full broker disks.
//!
//! Only `ci/extended` runs them, so put tests that changes to the runner often break elsewhere.

use std::path::Path;

use super::binary::run;
use super::conformance::validate_worker;
use super::full_disk::{NO_SPACE, expect_full_disk_is_reported};

/// A behaviour that a client lacks is reported as unsupported, and is not run.
#[test]
#[ignore = "takes minutes; ci/extended runs it"]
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
#[ignore = "takes minutes; ci/extended runs it"]
fn the_reference_workers_follow_the_protocol() {
    for worker in ["go", "java", "node", "python", "rust"] {
        let output = validate_worker(&Path::new("fixtures/workers").join(worker));
        let cells = output.expect_exit_code(0).cells();
        let scenario = "conformance/held-longer-than-keep-alive";
        assert!(cells.iter().any(|cell| cell["scenario"] == scenario), "{}", output.stdout);
    }
}

/// These scenarios deliberately expect a wrong result of a rollback, an upgrade or a broker crash.
#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn upgrade_scenarios_with_wrong_expectations_fail() {
    let output = run(&["run", "fixtures/suites/upgrades"]);
    output.expect_exit_code(1);
    for (scenario, reason_part) in [
        ("refusal-not-expected", "4.1.2 rejected the data: "),
        ("refusal-that-does-not-come", "4.3.1 accepted data that it should reject"),
        ("what-is-forgotten", "the ACK from `billing` was lost"),
    ] {
        let cell = output.cell(&format!("upgrades/{scenario}"));
        assert_eq!(cell["outcome"], "fail", "{}", output.stdout);
        let reason = cell["reason"].as_str().expect("a reason");
        assert!(reason.contains(reason_part), "{reason}");
    }
}

/// Runs a scenario of `suites/reports` with two versions of the Pulsar Java client, and nothing
/// else changed. It must fail with the buggy version and pass with the fixed one.
fn expect_bug_then_fix(scenario: &str, buggy: &str, fixed: &str, reason_part: &str) {
    let id_prefix = format!("reports/{scenario}@pulsar");
    let filter = format!("id({id_prefix}*)");
    let run_version = |version: &str| {
        let pin = format!("pulsar-client-java={version}");
        let workers = "fixtures/workers/java";
        run(&["run", "suites", "--pin", &pin, "--filter", &filter, "--workers", workers])
    };
    let buggy_run = run_version(buggy);
    let cell = buggy_run.expect_exit_code(1).cell(&id_prefix);
    assert_eq!(cell["client"]["attested"], buggy, "{}", buggy_run.stdout);
    let reason = cell["reason"].as_str().expect("a reason");
    assert!(reason.contains(reason_part), "{reason}");
    let fixed_run = run_version(fixed);
    let cell = fixed_run.expect_exit_code(0).cell(&id_prefix);
    assert_eq!(cell["client"]["attested"], fixed);
    assert_eq!(cell["outcome"], "pass");
}

/// From Java client 4.0.1 on, a nacked chunked message was never redelivered. Fixed in 4.1.3.
#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn b30_fails_with_the_buggy_client_and_passes_with_the_fixed_one() {
    expect_bug_then_fix("b30-chunked-comes-again", "4.0.8", "4.1.3", "e-0003: 1");
}

/// Java client 2.10.1 never returns from `reconsumeLater` if the retry topic rejects its producer.
#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn a_client_that_hangs_fails() {
    let mut arguments = vec!["run", "suites", "--pin", "pulsar-client-java=2.10.1"];
    arguments.extend(["--filter", "id(client/pulsar-retry-refuses)", "--workers", "java"]);
    let output = run(&arguments);
    let cell = output.expect_exit_code(1).cell("client/pulsar-retry-refuses");
    assert!(cell["reason"].to_string().contains("the client hung"), "{cell:#}");
}

/// A message acknowledged on its last attempt was still sent to the DLQ. Fixed in Java clients
/// 4.0.13 and 4.2.4.
#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn b14_fails_with_the_buggy_client_and_passes_with_the_fixed_one() {
    expect_bug_then_fix("b14-acked-is-not-dead", "4.2.3", "4.2.4", "e-0008: 1 letter");
}

#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn a_full_kafka_disk_is_reported() {
    expect_full_disk_is_reported("kafka", "kafka", "/var/lib/kafka/data", &[NO_SPACE]);
}

#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn a_full_pulsar_disk_is_reported() {
    // The error comes from the disk check every 10 s or from a failed write, whichever is first.
    expect_full_disk_is_reported(
        "pulsar",
        "pulsar",
        "/pulsar/data",
        &["is out-of-space", NO_SPACE],
    );
}
