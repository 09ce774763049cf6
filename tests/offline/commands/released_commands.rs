//! Runs command lines that worked in a release, most from
//! `fixtures/testdata/released/commands.json`.

use std::fs;
use std::path::Path;

use serde::Deserialize;

use super::output_dirs::without_engine;
use crate::binary::{CliOutput, ackproof_command, collect_output};

/// Marks the values in the inputs that no note may quote.
const PRIVATE_VALUE: &str = "PRIVATE";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    command: String,
    /// Parts of the standard output.
    stdout: Vec<String>,
    /// A part of each warning, in order.
    warnings: Vec<String>,
    /// Whether the printed suite is also passed to `ackproof run`, in another directory.
    #[serde(default)]
    is_run: bool,
}

fn run_in_inputs(line: &str) -> CliOutput {
    let checkout = Path::new(env!("CARGO_MANIFEST_DIR"));
    let arguments: Vec<&str> = line.split(' ').collect();
    let (mut command, out_dir) = ackproof_command(&arguments);
    command.current_dir(checkout.join("fixtures/testdata/released/inputs"));
    command.env("ACKPROOF_WORKERS", checkout.join("fixtures/workers/rust"));
    collect_output(command.output().unwrap(), out_dir)
}

/// A missing file gives exit code 2, before the run needs the container engine.
fn assert_runnable(printed: &CliOutput) {
    let file = printed.path("printed.yaml");
    fs::write(&file, &printed.stdout).unwrap();
    let run = without_engine(&["run", file.to_str().unwrap()]);
    assert!(run.expect_exit_code(3).read_file("plan.json").contains("chaos/seed-1"));
}

#[test]
fn released_command_lines_still_work() {
    let json = fs::read_to_string("fixtures/testdata/released/commands.json").unwrap();
    let cases: Vec<Case> = serde_json::from_str(&json).unwrap();
    for case in cases {
        let output = run_in_inputs(&case.command);
        let context = format!("{}\n{}\n{}", case.command, output.stdout, output.stderr);
        assert_eq!(output.exit_code, 0, "{context}");
        for part in &case.stdout {
            assert!(output.stdout.contains(part), "{part}\n{context}");
        }
        let warnings: Vec<&str> =
            output.stderr.lines().filter(|line| line.starts_with("warning: ")).collect();
        assert_eq!(warnings.len(), case.warnings.len(), "{context}");
        for (warning, part) in warnings.iter().zip(&case.warnings) {
            assert!(warning.contains(part), "{part}\n{context}");
        }
        assert!(!output.stderr.contains(PRIVATE_VALUE), "{context}");
        if case.is_run {
            assert_runnable(&output);
        }
    }
}

#[test]
fn chained_programs_without_the_state_check_have_no_warning() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("suite.yaml");
    let second_program = "          outputs: [receipts]
      receipts:
        role: consumer
        destination: payments
        program: {<<: *program, topics: [receipts], outputs: []}
    phases:";
    let suite = fs::read_to_string("fixtures/suites/valid/program.yaml").unwrap();
    let suite = suite.replacen("    phases:", second_program, 1);
    fs::write(&path, suite.replacen("start: [", "start: [receipts, ", 1)).unwrap();
    without_engine(&["validate", "--deny-warnings", path.to_str().unwrap()]).expect_exit_code(0);
}
