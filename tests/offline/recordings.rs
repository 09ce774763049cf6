//! Judges the recorded runs of `try` in `fixtures/recordings` with the current code.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::binary::run;

const RECORDINGS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/recordings");
const CHECKER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/ci/check_try.py");
const ALL_ROLES: &str = "--message {event} --dlq dlq --poison bad-{event} --redrive true \
    --output out --relay true --producer true --retry-topic retry --http pay \
    --env PAY_URL={http:pay}";

fn files_ending_in(suffix: &str) -> BTreeSet<PathBuf> {
    let paths = fs::read_dir(RECORDINGS).unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| path.to_string_lossy().ends_with(suffix)).collect()
}

/// The scenarios for which a definition expects this outcome.
fn scenarios_with_outcome(definition: &Path, outcome: &str) -> Vec<String> {
    let text = fs::read_to_string(definition).unwrap();
    let mut scenarios = Vec::new();
    for line in text.lines().filter(|line| line.starts_with(char::is_alphabetic)) {
        let words: Vec<&str> = line.split_whitespace().collect();
        if words[1] == outcome {
            scenarios.push(words[0].to_owned());
        }
    }
    scenarios
}

/// A run numbers the scenarios that it repeats for each statement, commit or call.
fn without_number(scenario: &str) -> &str {
    scenario.trim_end_matches(|c: char| c.is_ascii_digit() || c == '-')
}

/// Judges a recording, and describes how the result differs from its definition.
fn mismatch(definition: &Path) -> Option<String> {
    let dir = tempfile::tempdir().unwrap();
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(definition.with_extension("tar.gz")).arg("-C").arg(dir.path());
    assert!(tar.status().unwrap().success(), "{tar:?} failed");
    let out = dir.path().join("out");
    let judged = run(&["judge", out.to_str().unwrap()]);

    let mut checker = Command::new("python3");
    checker.args([CHECKER, "--complete"]).arg(&out).stdin(File::open(definition).unwrap());
    let checked = checker.output().unwrap();
    let has_failures = !scenarios_with_outcome(definition, "fail").is_empty();
    if checked.status.success() && judged.exit_code == i32::from(has_failures) {
        return None;
    }
    Some(format!(
        "{}: `judge` exited with {}\n{}{}",
        definition.display(),
        judged.exit_code,
        judged.stderr,
        String::from_utf8_lossy(&checked.stderr)
    ))
}

#[test]
fn each_recording_gets_its_expected_verdicts() {
    let definitions = files_ending_in(".txt");
    let archives: BTreeSet<PathBuf> =
        definitions.iter().map(|path| path.with_extension("tar.gz")).collect();
    assert_eq!(files_ending_in(".tar.gz"), archives);
    let mismatches: Vec<String> =
        definitions.iter().map(PathBuf::as_path).filter_map(mismatch).collect();
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

#[test]
fn every_scenario_has_a_passing_and_a_failing_recording() {
    let mut listed = BTreeSet::new();
    for broker in ["kafka", "pulsar"] {
        let command = format!("try --list --broker {broker} {ALL_ROLES} -- true");
        let arguments: Vec<&str> = command.split_whitespace().collect();
        let output = run(&arguments);
        output.expect_exit_code(0);
        let ids = output.stdout.lines().filter_map(|line| line.split_whitespace().next());
        listed.extend(ids.map(str::to_owned));
    }
    for outcome in ["pass", "fail"] {
        let mut recorded = BTreeSet::new();
        for definition in files_ending_in(".txt") {
            for scenario in scenarios_with_outcome(&definition, outcome) {
                recorded.insert(without_number(&scenario).to_owned());
            }
        }
        let missing = &listed - &recorded;
        assert!(missing.is_empty(), "no recording expects `{outcome}` for {missing:?}");
        let obsolete = &recorded - &listed;
        assert!(obsolete.is_empty(), "`try --list` does not have {obsolete:?}");
    }
}
