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

/// Validates a copy of the example worker in which `code` is replaced.
fn validate_changed_example(name: &str, code: &str, replacement: &str) -> CliOutput {
    let worker_dir = tempfile::tempdir().expect("a temporary directory");
    for file in ["worker.py", "worker.yaml", "requirements.lock"] {
        let path = Path::new("fixtures/example-worker").join(file);
        let text = std::fs::read_to_string(path).expect("the example");
        assert_eq!(text.contains(code), file == "worker.py");
        let text = text.replace(code, replacement);
        // Workers with the same name share a directory, and the tests can run in parallel.
        let text = text.replace("\nname: example\n", &format!("\nname: {name}\n"));
        std::fs::write(worker_dir.path().join(file), text).expect("written");
    }
    validate_worker(worker_dir.path())
}

#[test]
#[ignore = "needs a container engine"]
fn a_worker_may_close_its_client_slowly_but_must_not_hang() {
    let close_after = |seconds: u32| {
        let code = format!("import time; time.sleep({seconds} if deliveries else 0)");
        validate_changed_example("slow", "consumer.close()", &format!("{code}; consumer.close()"))
    };
    close_after(8).expect_exit_code(0);
    let hung = close_after(600);
    assert_ne!(hung.exit_code, 0, "{}", hung.stdout);
    assert!(hung.stdout.contains("still running 30 s after SIGTERM"), "{}", hung.stdout);
}

#[test]
#[ignore = "needs a container engine"]
fn a_worker_that_reports_a_failpoint_but_does_not_pause_is_caught() {
    let output = validate_changed_example("liar", "    while held and ", "    while False and ");
    assert_ne!(output.exit_code, 0, "{}", output.stdout);
    assert!(!output.stdout.contains("FAIL"), "the probes must pass: {}", output.stdout);
    // A kill is immediate and can arrive before the worker's next step, so check the stall.
    let cell = output.cell("conformance/held-longer-than-keep-alive@");
    assert_eq!(cell["cause"], "fault_not_landed", "{cell:#}");
}
