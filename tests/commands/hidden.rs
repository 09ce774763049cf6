//! `ACKPROOF_HIDE`: what a user wants hidden is in no file that a run writes.
//! Patterns and command lines go in; exit codes, messages and all that was written are searched.
//! It must never need an engine: a run without one writes every file, too.

use std::path::{Path, PathBuf};

use crate::program::{Ended, run_with};

fn run_hiding(patterns: &str) -> Ended {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("patterns");
    std::fs::write(&file, patterns).unwrap();
    let words = ["run", "suites", "--filter", "id(ack-timeout/inside-limit)"];
    let engine = ("DOCKER_HOST", "unix:///nonexistent/ackproof-test.sock");
    run_with(&words, &[engine, ("ACKPROOF_HIDE", file.to_str().unwrap())])
}

/// All files below a folder, as text.
fn texts(folder: &Path) -> String {
    let entries = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let text = |path: PathBuf| match path.is_dir() {
        true => texts(&path),
        false => std::fs::read_to_string(path).unwrap(),
    };
    entries.map(text).collect()
}

#[test]
fn what_fits_a_pattern_is_in_no_file_and_no_message() {
    let title = "A handler that takes less";
    for (patterns, is_there) in [("# none\n", true), ("(?i)a handler that [a-z]+ less\n", false)] {
        let ended = run_hiding(patterns);
        ended.expect_code(3);
        let files = texts(ended.out.path());
        assert_eq!(files.contains(title), is_there, "{patterns}");
        assert_eq!(files.contains("*** than the ACK timeout"), !is_there, "{patterns}");
        assert!(!ended.stdout.contains(title) || is_there, "{}", ended.stdout);
    }
}

#[test]
fn patterns_that_cannot_be_used_stop_everything() {
    for (patterns, says) in
        [("a\n(", "line 2 is not a valid regular expression"), (".*", "line 1 matches")]
    {
        let ended = run_hiding(patterns);
        ended.expect_code(2);
        assert!(ended.stderr.contains(says), "{}", ended.stderr);
        assert!(!ended.path("plan.json").exists());
    }
    let ended = run_with(&["list"], &[("ACKPROOF_HIDE", "/nonexistent/patterns")]);
    ended.expect_code(2);
    assert!(ended.stderr.contains("ACKPROOF_HIDE=/nonexistent/patterns"), "{}", ended.stderr);
}

const SECRETS: [(&str, &str); 3] = [
    ("DOCKER_HOST", "unix:///nonexistent/ackproof-test.sock"),
    ("ACKPROOF_HIDE", "fixtures/secrets/hide.txt"),
    ("PGPASSWORD", "FAKEenv777"),
];

fn assert_no_secrets(ended: &Ended) {
    let all = texts(ended.out.path()) + &ended.stdout + &ended.stderr;
    assert_eq!(all.lines().find(|line| line.contains("FAKE") || line.contains("ACME-")), None);
}

#[test]
fn a_plan_shows_references_and_needs_no_variables() {
    assert_no_secrets(run_with(&["plan", "fixtures/secrets"], &SECRETS[..2]).expect_code(0));
    let ended = run_with(&["plan", "fixtures/secrets", "--json"], &SECRETS[..2]);
    assert_no_secrets(ended.expect_code(0));
    for kept in ["{env:API_TOKEN}", r#""TOKEN_TTL": "30""#, r#""ADMIN_PASSWORD": "postgres""#] {
        assert!(ended.stdout.contains(kept), "{kept}: {}", ended.stdout);
    }
}

#[test]
fn a_run_stores_no_secrets_and_rerun_asks_for_them() {
    let first = run_with(&["run", "fixtures/secrets"], &SECRETS);
    assert_no_secrets(first.expect_code(3));
    let earlier = first.out.path().to_str().unwrap();
    run_with(&["verify", earlier], &[]).expect_code(0);

    let (mut rerun, out) = crate::program::command(&["rerun", earlier]);
    rerun.arg("--out").arg(out.path()).envs(SECRETS);
    let names = [
        "API_TOKEN",
        "AWS_SECRET_ACCESS_KEY",
        "CACHE_URL_PASSWORD",
        "PASSWORD",
        "SMTP_PASSWORD",
        "STRIPE_SECRET_KEY",
    ];
    for name in names {
        rerun.env_remove(name);
    }
    let refused = crate::program::ended(rerun.output().unwrap(), out);
    refused.expect_code(2);
    for name in names {
        assert!(refused.stderr.contains(&format!("`{name}` is not set")), "{}", refused.stderr);
        rerun.env(name, "FAKEnew888");
    }
    assert!(!refused.path("plan.json").exists());
    assert_no_secrets(crate::program::ended(rerun.output().unwrap(), refused.out).expect_code(3));
}
