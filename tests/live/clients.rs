//! Runs shipped scenarios with every reference worker but the Rust one, to show that the results
//! do not depend on one language or client library.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use super::binary::{CliOutput, run};
use super::engine::expect_cleaned_up;

/// Go is the only optional toolchain, because Debian's is too old for the worker's modules.
pub(super) fn has_go() -> bool {
    let modules = Command::new("go").args(["-C", "fixtures/workers/go", "list", "-m"]).output();
    let usable = modules.is_ok_and(|output| output.status.success());
    let in_ci = std::env::var_os("CI").is_some_and(|value| !value.is_empty());
    assert!(usable || !in_ci, "CI needs the Go version of fixtures/workers/go/go.mod");
    usable
}

/// Runs a selection that must succeed with every worker but the Rust one.
fn run_other_workers(selection: [&str; 2]) -> CliOutput {
    let mut arguments = vec!["run", "suites"];
    arguments.extend(selection);
    arguments.extend(["--workers", "fixtures/workers", "--without", "rust"]);
    if !has_go() {
        arguments.extend(["--without", "go"]);
    }
    let output = run(&arguments);
    output.expect_exit_code(0).expect_well_formed_junit();
    let report = output.report();
    let summary = &report["summary"];
    assert_eq!(summary["controls"], summary["controls_caught"]);
    for cell in output.cells().iter().filter(|cell| cell["outcome"] != "unsupported") {
        // The loaded library reported the pinned version.
        assert_eq!(cell["client"]["pin"], cell["client"]["attested"], "{cell:#}");
        // A kill is confirmed only if the work stopped with it, so the signal reached the
        // process that was connected.
        let faults = cell["faults"].as_array().expect("faults");
        assert!(faults.iter().all(|fault| fault["landed"] == true), "{cell:#}");
    }
    expect_cleaned_up(&output);
    output
}

mod extended {
    use super::*;

    #[test]
    #[ignore = "needs a container engine"]
    fn every_client_survives_a_kill_before_its_ack() {
        let cells = run_other_workers(["--filter", "id(at-least-once/sigkill-before-ack)"]).cells();
        let passed = cells.iter().filter(|cell| cell["outcome"] == "pass");
        let clients: BTreeSet<&str> =
            passed.filter_map(|cell| cell["client"]["family"].as_str()).collect();
        assert_eq!(clients.len(), if has_go() { 7 } else { 5 }, "{clients:?}");
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn the_quick_profile_passes_with_every_client() {
        let output = run_other_workers(["--profile", "quick"]);
        let cells = output.cells();
        let (unsupported, supported): (Vec<_>, Vec<_>) =
            cells.iter().partition(|cell| cell["outcome"] == "unsupported");
        let mut cells_by_client: BTreeMap<&str, usize> = BTreeMap::new();
        for cell in &supported {
            let client = cell["client"]["family"].as_str().expect("a client");
            *cells_by_client.entry(client).or_default() += 1;
        }
        // Two cells per client need a limit on the handler's time, which kafkajs lacks.
        let mut expected_by_client = BTreeMap::from([
            ("confluent-kafka", 5),
            ("kafka-clients", 5),
            ("kafkajs", 3),
            ("pulsar-client-java", 6),
            ("pulsar-client-python", 6),
        ]);
        let mut expected_unsupported = 2;
        if has_go() {
            // Both Go clients lack that limit too.
            expected_by_client.extend([("franz-go", 3), ("pulsar-client-go", 4)]);
            expected_unsupported += 4;
        }
        assert_eq!(unsupported.len(), expected_unsupported, "{}", output.stdout);
        assert_eq!(cells_by_client, expected_by_client, "{}", output.stdout);
        assert_eq!(output.report()["summary"]["pass"], supported.len(), "{}", output.stdout);
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn one_run_tests_two_versions_of_a_client() {
        let filter = "id(at-least-once/sigkill-before-ack) and broker(pulsar)";
        let mut arguments = vec!["run", "suites", "--filter", filter];
        arguments.extend(["--clients", "current,previous", "--workers", "fixtures/workers/java"]);
        let output = run(&arguments);
        let cells = output.expect_exit_code(0).cells();
        let versions: BTreeSet<&str> =
            cells.iter().filter_map(|cell| cell["client"]["attested"].as_str()).collect();
        assert_eq!(versions.len(), 2, "{}", output.stdout);
    }
}
