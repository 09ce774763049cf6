//! Tests that `chaos` and `validate` read a service file, and that other commands pass over it.

use std::fs;
use std::path::Path;

use crate::binary::{CliOutput, ackproof_command, collect_output};

const SERVICE: &str = "kind: service\nbroker: kafka\ngroup: from-the-file\ncommand: ['true']\n\
                       chaos:\n  faults: [kill]\n";

fn run_in(dir: &Path, line: &str) -> CliOutput {
    let arguments: Vec<&str> = line.split_whitespace().collect();
    let (mut command, out_dir) = ackproof_command(&arguments);
    collect_output(command.current_dir(dir).output().unwrap(), out_dir)
}

#[test]
fn chaos_reads_the_file_unless_it_is_told_not_to() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("ackproof.yaml"), SERVICE).unwrap();
    for (line, is_used) in [
        ("chaos --print", true),
        ("chaos --print --group other", false),
        ("chaos --print --no-file --broker kafka", false),
    ] {
        let output = run_in(dir.path(), line);
        output.expect_exit_code(0);
        assert_eq!(output.stdout.contains("from-the-file"), is_used, "{line}");
    }
}

#[test]
fn validate_locates_a_mistake_that_a_suite_directory_ignores() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("ackproof.yaml");
    fs::write(&file, SERVICE).unwrap();
    let lines = ["validate", "validate .", "validate ackproof.yaml"];
    for line in lines {
        let output = run_in(dir.path(), line);
        output.expect_exit_code(0);
        assert_eq!(output.stdout, "1 file: no problems\n", "{line}");
    }
    fs::write(&file, format!("{SERVICE}topik: orders\n")).unwrap();
    for line in lines {
        let output = run_in(dir.path(), line);
        output.expect_exit_code(2);
        assert!(output.stdout.contains("ackproof.yaml:7:1"), "{line}: {}", output.stdout);
    }
    run_in(dir.path(), "init").expect_exit_code(0);
    run_in(dir.path(), "plan .").expect_exit_code(0);
    let by_name = run_in(dir.path(), "plan ackproof.yaml");
    by_name.expect_exit_code(2);
    assert!(by_name.stderr.contains("ackproof try --file ackproof.yaml"), "{}", by_name.stderr);
}
