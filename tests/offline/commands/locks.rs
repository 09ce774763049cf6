//! Tests that a command changes nothing in a directory that another command is using.

use std::fs::{self, File};
use std::path::Path;

use nix::fcntl::{Flock, FlockArg};

use super::output_dirs::{contents, judged_run, without_engine};
use crate::binary::CliOutput;
use crate::run_fixture::RunFixture;

fn run_in(dir: &Path, line: &str) -> CliOutput {
    let line = line.replace("DIR", dir.to_str().unwrap());
    without_engine(&line.split(' ').collect::<Vec<_>>())
}

/// Runs a command while the test has the lock on `locked`, as a running command would.
#[track_caller]
fn assert_refused_without_a_change(dir: &Path, locked: &Path, line: &str) {
    let before = contents(dir);
    let _lock = Flock::lock(File::open(locked).unwrap(), FlockArg::LockExclusive).unwrap();
    let output = run_in(dir, line);
    output.expect_exit_code(2);
    assert!(output.stderr.contains("in use by another run"), "{line}: {}", output.stderr);
    assert!(contents(dir) == before, "{line} changed a file");
}

#[test]
fn a_refused_second_run_leaves_the_generated_suite_alone() {
    for (first, second) in [
        ("chaos --dir DIR --broker kafka", "chaos --dir DIR --broker kafka --seed 2"),
        ("try --dir DIR --broker kafka -- true", "try --dir DIR --broker pulsar -- false"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        run_in(dir, first).expect_exit_code(3);
        for locked in [dir.to_owned(), dir.join("out"), dir.join("out/.ackproof.lock")] {
            assert_refused_without_a_change(dir, &locked, second);
        }
        run_in(dir, second).expect_exit_code(3);
    }
}

#[test]
fn no_command_writes_into_a_directory_that_is_in_use() {
    let parent = tempfile::tempdir().unwrap();
    let implementation = parent.path().join("implementation.yaml");
    fs::write(&implementation, super::report::IMPLEMENTATION).unwrap();
    let conformance =
        format!("report conformance DIR --implementation {}", implementation.display());
    let dir = judged_run(RunFixture::new(), 0);
    fs::remove_file(dir.path().join("index.html")).unwrap();
    for line in [
        "judge DIR",
        conformance.as_str(),
        "bisect kafka --good 4.1.2 --bad 4.3.1 --versions 4.2.0 --out DIR",
    ] {
        assert_refused_without_a_change(dir.path(), dir.path(), line);
    }
}
