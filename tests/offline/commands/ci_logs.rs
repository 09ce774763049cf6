//! Tests that no text of the user reaches the output as a command of a CI system.

use std::fs;

use serde_json::Value;

use crate::binary::{run, run_with_env};

#[test]
fn a_quoted_argument_is_no_command() {
    let value = "a\n  ::error::b\r::warning::c ##vso[d] \u{1b}[8m";
    let output = run(&["plan", "--seed", value]);
    let expected = "a\n  \\::error::b\\r::warning::c ##vso\\[d] ";
    assert!(output.expect_exit_code(2).stderr.contains(expected), "{}", output.stderr);
    assert!(!output.stderr.contains('\u{1b}'), "{}", output.stderr);
}

#[test]
fn a_quoted_line_of_a_file_is_no_command_in_any_format() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("ackproof.yaml");
    fs::write(&file, "kind: service\n'##[error]a': 1\n").unwrap();
    let file = file.to_str().unwrap();

    let annotated = run_with_env(&["validate", file], &[("GITHUB_ACTIONS", "true")]).stdout;
    assert!(annotated.contains(r"##\[error]a") && !annotated.contains("##["), "{annotated}");
    assert!(annotated.contains("\n::error file="), "{annotated}");

    let json = run(&["validate", file, "--message-format", "json"]).stdout;
    assert!(!json.contains("##["), "{json}");
    let problem: Value = serde_json::from_str(json.lines().next().unwrap()).unwrap();
    assert_eq!(problem["message"], "unknown key `##[error]a`");
}
