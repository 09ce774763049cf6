//! The four stories with every client: what they show must not hang on one language or library.
//! All reference workers but the first go in; each of their cells must pass, for its own reasons.
//! It must never take a worker's language for granted: the runner does not know it either.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use super::engine::left_of;
use super::program::run;

/// Debian's Go is too old to read the worker's modules: the one toolchain that may be missing.
fn has_go() -> bool {
    let modules = Command::new("go").args(["-C", "fixtures/workers/go", "list", "-m"]).output();
    let usable = modules.is_ok_and(|output| output.status.success());
    let in_ci = std::env::var_os("CI").is_some_and(|value| !value.is_empty());
    assert!(usable || !in_ci, "CI needs the Go version of fixtures/workers/go/go.mod");
    usable
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn the_four_stories_hold_with_every_client() {
    let all = ["--workers", "fixtures/workers", "--without", "rust"];
    let without_go = ["--without", "go"];
    let without: &[&str] = if has_go() { &[] } else { &without_go };
    let ended = run(&[&["run", "suites", "--profile", "quick"][..], &all, without].concat());
    ended.expect_code(0).expect_strict_xml();
    let report = ended.report();
    let summary = &report["summary"];
    assert_eq!(summary["controls"], summary["controls_caught"]);
    let cells = ended.cells();
    let (lacking, passed): (Vec<_>, Vec<_>) =
        cells.iter().partition(|cell| cell["outcome"] == "unsupported");
    let mut clients: BTreeMap<&str, usize> = BTreeMap::new();
    for cell in &passed {
        *clients.entry(cell["client"]["family"].as_str().expect("a client")).or_default() += 1;
    }
    // Two of these limit how long a handler may take, and kafkajs has no such limit.
    let mut expected = BTreeMap::from([
        ("confluent-kafka", 5),
        ("kafka-clients", 5),
        ("kafkajs", 3),
        ("pulsar-client-java", 6),
        ("pulsar-client-python", 6),
    ]);
    let mut lacks = 2;
    if has_go() {
        // Neither of the two has it either.
        expected.extend([("franz-go", 3), ("pulsar-client-go", 4)]);
        lacks += 4;
    }
    assert_eq!(lacking.len(), lacks, "{}", ended.stdout);
    assert_eq!(clients, expected, "{}", ended.stdout);
    assert_eq!(summary["pass"], passed.len(), "{}", ended.stdout);
    for cell in &passed {
        // What was loaded said so itself, and the signal reached the process that was connected:
        // a bracket receipt is only given where its work ended with it.
        assert_eq!(cell["client"]["pin"], cell["client"]["attested"], "{cell:#}");
        let faults = cell["faults"].as_array().expect("faults");
        assert!(faults.iter().all(|fault| fault["landed"] == true), "{cell:#}");
    }
    let id = report["run"]["id"].as_str().expect("an id");
    assert_eq!(left_of(id), Vec::<String>::new());
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn two_versions_of_one_client_stand_side_by_side() {
    let story = "id(at-least-once/sigkill-before-ack) and broker(pulsar)";
    let versions = ["--clients", "current,previous", "--workers", "fixtures/workers/java"];
    let ended = run(&[&["run", "suites", "--filter", story][..], &versions].concat());
    ended.expect_code(0);
    let cells = ended.cells();
    let attested: BTreeSet<&str> =
        cells.iter().filter_map(|cell| cell["client"]["attested"].as_str()).collect();
    assert_eq!(attested.len(), 2, "{}", ended.stdout);
}
