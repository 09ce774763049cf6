//! Tests that secrets, and text that matches `ACKPROOF_HIDE`, appear in no file and no message.
//! These tests need no engine, because a run without one also writes every kind of file.

use std::fs;
use std::path::Path;

use super::output_dirs::{NO_ENGINE, files_below};
use crate::binary::{CliOutput, run, run_with_env};

const HIDE: (&str, &str) = ("ACKPROOF_HIDE", "fixtures/testdata/secrets/hide.txt");
const PASSWORD: (&str, &str) = ("PGPASSWORD", "FAKEenv777");

fn run_redacting(patterns: &str) -> CliOutput {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("patterns");
    fs::write(&file, patterns).unwrap();
    let arguments = ["run", "suites", "--filter", "id(ack-timeout/inside-limit)"];
    run_with_env(&arguments, &[NO_ENGINE, ("ACKPROOF_HIDE", file.to_str().unwrap())])
}

fn text_of_all_files(dir: &Path) -> String {
    files_below(dir).iter().map(|path| fs::read_to_string(path).unwrap()).collect()
}

fn assert_no_secrets(output: &CliOutput) {
    let text = text_of_all_files(output.out_dir.path()) + &output.stdout + &output.stderr;
    assert_eq!(text.lines().find(|line| line.contains("FAKE") || line.contains("ACME-")), None);
}

#[test]
fn matching_text_is_redacted_in_files_and_messages() {
    let title = "A handler that takes less";
    for (patterns, is_redacted) in [("# none\n", false), ("(?i)a handler that [a-z]+ less\n", true)]
    {
        let output = run_redacting(patterns);
        output.expect_exit_code(3);
        let written = text_of_all_files(output.out_dir.path());
        assert_eq!(written.contains(title), !is_redacted, "{patterns}");
        assert_eq!(written.contains("*** than the ACK timeout"), is_redacted, "{patterns}");
        if is_redacted {
            assert!(!output.stdout.contains(title), "{}", output.stdout);
        }
    }
}

#[test]
fn invalid_patterns_are_rejected_before_anything_is_written() {
    for (patterns, message) in
        [("a\n(", "line 2 is not a valid regular expression"), (".*", "line 1 matches")]
    {
        let output = run_redacting(patterns);
        output.expect_exit_code(2);
        assert!(output.stderr.contains(message), "{}", output.stderr);
        assert!(!output.path("plan.json").exists());
    }
    let output = run_with_env(&["list"], &[("ACKPROOF_HIDE", "/nonexistent/patterns")]);
    output.expect_exit_code(2);
    assert!(output.stderr.contains("ACKPROOF_HIDE=/nonexistent/patterns"), "{}", output.stderr);
}

#[test]
fn a_plan_shows_references_and_needs_no_variables() {
    assert_no_secrets(
        run_with_env(&["plan", "fixtures/testdata/secrets"], &[NO_ENGINE, HIDE])
            .expect_exit_code(0),
    );
    let output = run_with_env(&["plan", "fixtures/testdata/secrets", "--json"], &[NO_ENGINE, HIDE]);
    assert_no_secrets(output.expect_exit_code(0));
    for kept in ["{env:API_TOKEN}", r#""TOKEN_TTL": "30""#, r#""ADMIN_PASSWORD": "postgres""#] {
        assert!(output.stdout.contains(kept), "{kept}: {}", output.stdout);
    }
}

#[test]
fn a_run_stores_no_secrets_and_rerun_asks_for_them() {
    let variables = [NO_ENGINE, HIDE, PASSWORD];
    let first = run_with_env(&["run", "fixtures/testdata/secrets"], &variables);
    assert_no_secrets(first.expect_exit_code(3));
    let first_dir = first.out_dir.path().to_str().unwrap();
    run(&["verify", first_dir]).expect_exit_code(0);

    let (mut rerun, out) = crate::binary::ackproof_command(&["rerun", first_dir]);
    rerun.envs(variables);
    // `CACHE_URL` is more than a secret, so the suite supplies it.
    let secret_names =
        ["API_TOKEN", "AWS_SECRET_ACCESS_KEY", "PASSWORD", "SMTP_PASSWORD", "STRIPE_SECRET_KEY"];
    for name in secret_names {
        rerun.env_remove(name);
    }
    let refused = crate::binary::collect_output(rerun.output().unwrap(), out);
    refused.expect_exit_code(2);
    for name in secret_names {
        assert!(refused.stderr.contains(&format!("`{name}` is not set")), "{}", refused.stderr);
        rerun.env(name, "FAKEnew888");
    }
    assert!(!refused.path("plan.json").exists());
    let accepted = crate::binary::collect_output(rerun.output().unwrap(), refused.out_dir);
    assert_no_secrets(accepted.expect_exit_code(3));
}

#[test]
fn a_run_stores_no_messages_or_variables_and_rerun_reads_them_from_the_suite() {
    let dir = tempfile::tempdir().unwrap();
    let dir_name = dir.path().to_str().unwrap();
    let mut arguments = vec!["try", "--broker", "kafka", "--dir", dir_name];
    arguments.extend(["--samples", "fixtures/testdata/user-data/samples.jsonl"]);
    arguments.extend(["--env", "HOOK=http://{broker}/CANARYhook7Ui1"]);
    arguments.extend(["--reset", "true -pCANARY", "--", "true", "-a", "CANARY"]);
    let first = run_with_env(&arguments, &[NO_ENGINE]);
    first.expect_exit_code(3);
    assert_eq!(first.stderr.matches("the output directory holds").count(), 1, "{}", first.stderr);
    let out = dir.path().join("out");
    assert!(!text_of_all_files(&out).contains("CANARY"));

    let rerun_dir = tempfile::tempdir().unwrap();
    let rerun = ["rerun", out.to_str().unwrap(), "--out", rerun_dir.path().to_str().unwrap()];
    run_with_env(&rerun, &[NO_ENGINE]).expect_exit_code(3);
    assert!(!text_of_all_files(rerun_dir.path()).contains("CANARY"));

    let suite = dir.path().join("try.yaml");
    let original = fs::read_to_string(&suite).unwrap();
    for value in ["CANARYmail", "pCANARY"] {
        fs::write(&suite, original.replace(value, "other")).unwrap();
        let refused = run_with_env(&rerun, &[NO_ENGINE]);
        refused.expect_exit_code(2);
        assert!(refused.stderr.contains("is missing or has other ones"), "{}", refused.stderr);
    }
    run(&["verify", out.to_str().unwrap()]).expect_exit_code(0);
}
