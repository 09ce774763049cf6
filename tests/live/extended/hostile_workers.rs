//! Runs workers that break the worker protocol. Each makes only its own cell inconclusive, and the
//! run still finishes.

use std::fs;
use std::path::Path;

use crate::binary::run;
use crate::engine::expect_cleaned_up;
use crate::error_handling::KAFKA_SCENARIO;

/// A folder of `fixtures/testdata/hostile`, its library name, the expected cause and part of the
/// reason.
struct Case(&'static str, &'static str, &'static str, &'static str);

/// Workers can share a run if their library names differ. One that sends a valid `hello` must keep
/// the name that it reports there.
const RUNS: [&[Case]; 3] = [
    &[
        Case("garbage", "garbage", "runner_error", "this is no JSON"),
        Case("megabyte-line", "megabyte-line", "runner_error", "longer than"),
        Case("dies-at-start", "dies-at-start", "runner_error", "cannot load the client library"),
        Case("silent", "silent", "runner_error", "did not send `hello`"),
        Case("wrong-version", "rdkafka", "wrong_version", "0.0.1"),
    ],
    &[Case("control-characters", "rdkafka", "runner_error", "not UTF-8")],
    &[Case("flood", "rdkafka", "runner_error", "killed after sending more than")],
];

/// Copies the workers below `root` and returns the folder to pass as `--workers`.
fn copy_workers(root: &Path, cases: &[Case]) -> String {
    let source_dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/testdata/hostile");
    let target_dir = root.join("hostile");
    fs::create_dir(&target_dir).expect("a directory");
    fs::copy(source_dir.join("worker.rs"), target_dir.join("worker.rs")).expect("copied");
    for Case(worker, library, ..) in cases {
        let manifest = fs::read_to_string(source_dir.join(worker).join("worker.yaml"))
            .expect("a manifest")
            .replace("library: rdkafka", &format!("library: {library}"));
        let worker_dir = target_dir.join(worker);
        fs::create_dir_all(&worker_dir).expect("a directory");
        fs::write(worker_dir.join("worker.yaml"), manifest).expect("written");
    }
    target_dir.display().to_string()
}

#[test]
#[ignore = "needs a container engine"]
fn hostile_workers_are_reported_and_the_reports_stay_readable() {
    for cases in RUNS {
        let root = tempfile::tempdir().expect("a temporary directory");
        let workers_dir = copy_workers(root.path(), cases);
        let output = run(&["run", "suites", "--workers", &workers_dir, "--filter", KAFKA_SCENARIO]);
        output.expect_exit_code(3).expect_well_formed_junit();
        let cells = output.cells();
        assert_eq!(cells.len(), cases.len(), "{}", output.stdout);
        for &Case(worker, library, cause, reason_part) in cases {
            let cell = cells.iter().find(|cell| cell["client"]["family"] == library).expect(worker);
            assert_eq!(cell["outcome"], "inconclusive", "{worker}: {cell:#}");
            assert_eq!(cell["cause"], cause, "{worker}: {cell:#}");
            let reason = cell["reason"].as_str().expect("a reason");
            assert!(reason.contains(reason_part), "{worker}: {reason}");
            remove_from_build_cache(&format!("hostile-{worker}"));
        }
        let is_unprintable = |c: char| c.is_control() && c != '\n' && c != '\t';
        assert!(!output.stdout.contains(is_unprintable), "control characters reached the terminal");
        expect_cleaned_up(&output);
    }
}

/// No later run would reuse these builds.
fn remove_from_build_cache(worker: &str) {
    let directory = ackproof::internals::cache_folder().join("workers").join(worker);
    fs::remove_dir_all(&directory)
        .unwrap_or_else(|error| panic!("{}: {error}", directory.display()));
}
