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
