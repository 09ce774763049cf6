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

#[test]
fn validate_refuses_what_try_would_and_writes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    for (key, message) in [
        ("only: nothing", "unknown scenario `nothing`"),
        ("skip: [replay, nothing]", "unknown scenario `nothing`"),
        ("migrate: no-such-program", "`no-such-program` not found"),
        ("env: {URL: '{jdbc}'}", "unknown placeholder `{jdbc}`"),
    ] {
        fs::write(dir.path().join("ackproof.yaml"), format!("{SERVICE}{key}\n")).unwrap();
        let output = run_in(dir.path(), "validate");
        output.expect_exit_code(2);
        for part in [message, "ackproof.yaml:7"] {
            assert!(output.stdout.contains(part), "{}", output.stdout);
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}

#[test]
fn validate_only_warns_about_a_placeholder_that_stays_text() {
    let dir = tempfile::tempdir().unwrap();
    for (key, warning) in [
        ("header: {reply-to: '{topic}-out'}", "`{topic}` is not replaced in --header"),
        ("env: {ID: '{setup:id}'}", "`{setup:id}` is not replaced in a variable"),
        ("env: {DIR: '{state_dir}'}\nimage: app", "`{state_dir}` is not replaced in a container"),
    ] {
        fs::write(dir.path().join("ackproof.yaml"), format!("{SERVICE}{key}\n")).unwrap();
        let output = run_in(dir.path(), "validate");
        output.expect_exit_code(0);
        assert_eq!(output.stderr.matches(warning).count(), 1, "{}", output.stderr);
    }
}

#[test]
fn validate_reads_every_path_of_the_schema() {
    let dir = tempfile::tempdir().unwrap();
    let keys = "schema: [tables.sql, refunds.sql]\neffects: [payments, refunds]\n";
    fs::write(dir.path().join("ackproof.yaml"), format!("{SERVICE}{keys}")).unwrap();
    fs::write(dir.path().join("tables.sql"), "CREATE TABLE payments (id text);").unwrap();
    let output = run_in(dir.path(), "validate");
    output.expect_exit_code(2);
    assert!(output.stdout.contains("cannot read schema `refunds.sql`"), "{}", output.stdout);
    fs::write(dir.path().join("refunds.sql"), "CREATE TABLE refunds (id text);").unwrap();
    run_in(dir.path(), "validate ackproof.yaml").expect_exit_code(0);
}

#[test]
fn validate_finds_the_paths_of_a_file_in_another_directory() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("billing");
    fs::create_dir(&dir).unwrap();
    fs::write(dir.join("ackproof.yaml"), format!("{SERVICE}schema: tables.sql\n")).unwrap();
    run_in(root.path(), "validate billing").expect_exit_code(2);
    fs::write(dir.join("tables.sql"), "CREATE TABLE payments (id text);").unwrap();
    run_in(root.path(), "validate billing").expect_exit_code(0);
}
