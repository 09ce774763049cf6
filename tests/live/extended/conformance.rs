//! Runs `validate --worker`, the worker protocol check, on real servers. It must catch a worker
//! that answers every probe correctly but does not pause at failpoints.

use std::path::Path;

use crate::binary::{CliOutput, run};

/// Runs `validate --worker`. Any worker but a reference worker gets the Rust worker as producer.
pub fn validate_worker(worker_dir: &Path) -> CliOutput {
    let temp_dir = tempfile::tempdir().expect("a temporary directory");
    let worker_path = worker_dir.to_str().expect("UTF-8");
    let out_path = temp_dir.path().to_str().expect("UTF-8");
    let mut arguments = vec!["validate", "--worker", worker_path, "--out", out_path];
    if !worker_path.starts_with("fixtures/workers/") {
        arguments.extend(["--producer", "fixtures/workers/rust"]);
    }
    let output = run(&arguments);
    CliOutput { out_dir: temp_dir, ..output }
}

/// Readers of `docs/worker-protocol.md` copy this worker.
#[test]
#[ignore = "needs a container engine"]
fn the_example_worker_is_short_and_follows_the_protocol() {
    let worker_dir = Path::new("fixtures/example-worker");
    let source = std::fs::read_to_string(worker_dir.join("worker.py")).expect("the example");
    assert!(source.lines().count() < 80, "{} lines", source.lines().count());
    let output = validate_worker(worker_dir);
    output.expect_exit_code(0);
    assert!(output.cells().iter().all(|cell| cell["client"]["family"] == "confluent-kafka"));
}

#[test]
#[ignore = "needs a container engine"]
fn a_worker_that_reports_a_failpoint_but_does_not_pause_is_caught() {
    let worker_dir = tempfile::tempdir().expect("a temporary directory");
    for name in ["worker.py", "worker.yaml", "requirements.lock"] {
        let path = Path::new("fixtures/example-worker").join(name);
        let text = std::fs::read_to_string(path).expect("the example");
        let text = text.replace("    while held and ", "    while False and ");
        // Workers with the same name share a directory, and the test above can run in parallel.
        let text = text.replace("\nname: example\n", "\nname: liar\n");
        std::fs::write(worker_dir.path().join(name), text).expect("written");
    }
    let output = validate_worker(worker_dir.path());
    assert_ne!(output.exit_code, 0, "{}", output.stdout);
    assert!(!output.stdout.contains("FAIL"), "the probes must pass: {}", output.stdout);
    // A kill is immediate and can arrive before the worker's next step, so check the stall.
    let cell = output.cell("conformance/held-longer-than-keep-alive@");
    assert_eq!(cell["cause"], "fault_not_landed", "{cell:#}");
}
