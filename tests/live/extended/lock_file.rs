//! Checks `images --lock` and `run --locked` with real images. A locked run starts only if the
//! images and client versions match `pins.lock`.

use std::fs;
use std::path::Path;

use tempfile::TempDir;

use crate::binary::{CliOutput, run};
use crate::engine::list_run_ids;

/// Copies the pins and one small suite, so that the project's own lock file is not overwritten.
fn copy_suite() -> TempDir {
    let suite_dir = tempfile::tempdir().expect("a temporary directory");
    for file in ["pins.yaml", "inbox/kept-long-enough.yaml"] {
        let target = suite_dir.path().join(Path::new(file).file_name().expect("a name"));
        fs::copy(Path::new("suites").join(file), target).expect("copied");
    }
    suite_dir
}

fn run_on_kafka(subcommand: &[&str], suite_dir: &TempDir) -> CliOutput {
    let mut arguments = subcommand.to_vec();
    arguments.extend([suite_dir.path().to_str().expect("UTF-8"), "--filter", "broker(kafka)"]);
    run(&arguments)
}

#[test]
#[ignore = "needs a container engine"]
fn a_locked_run_requires_a_matching_lock_file() {
    let suite_dir = copy_suite();
    let lock_path = suite_dir.path().join("pins.lock");
    let runs_before = list_run_ids();
    let no_lock = run_on_kafka(&["run", "--locked"], &suite_dir);
    assert_eq!(no_lock.exit_code, 3, "{}", no_lock.stderr);
    assert!(no_lock.stderr.contains("pins.lock"), "{}", no_lock.stderr);
    let hint = format!("`ackproof images --lock {}` to lock", suite_dir.path().display());
    assert!(no_lock.stderr.contains(&hint), "{}", no_lock.stderr);
    assert!(!no_lock.path("plan.json").exists(), "nothing may run");

    run_on_kafka(&["images", "--lock"], &suite_dir).expect_exit_code(0);
    let lock = fs::read_to_string(&lock_path).expect("a lock file");
    assert!(lock.contains("\"kafka-4.4.0\"") && !lock.contains("pulsar-5"), "{lock}");
    run_on_kafka(&["run", "--locked"], &suite_dir).expect_exit_code(0);
    let lock_after_run = fs::read_to_string(&lock_path).expect("a lock file");
    assert_eq!(lock_after_run, lock, "a run must not change the lock file");

    let kafka_entry = lock.lines().find(|line| line.contains("\"kafka-4.4.0\"")).expect("an entry");
    let hash = kafka_entry.split('"').nth(3).expect("a hash");
    let wrong_hash = "0".repeat(64);
    fs::write(&lock_path, lock.replace(hash, &wrong_hash)).expect("written");
    let refused = run_on_kafka(&["run", "--locked"], &suite_dir);
    assert_eq!(refused.exit_code, 3, "{}", refused.stderr);
    let expected = format!("kafka-4.4.0: expected sha256 {wrong_hash}, found {hash}");
    assert!(refused.stderr.contains(&expected), "{}", refused.stderr);
    assert!(!refused.path("plan.json").exists(), "nothing may run");

    fs::write(&lock_path, lock.replace("\"rdkafka\": \"", "\"rdkafka\": \"9")).expect("written");
    let refused = run_on_kafka(&["run", "--locked"], &suite_dir);
    assert_eq!(refused.exit_code, 3, "{}", refused.stderr);
    assert!(refused.stderr.contains("worker rust: expected rdkafka 9"), "{}", refused.stderr);
    assert_eq!(list_run_ids(), runs_before);
}
