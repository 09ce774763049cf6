//! Judges the recorded runs of `try` in `fixtures/testdata/recordings` with the current code.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use rayon::prelude::*;
use serde_json::Value;
use tempfile::TempDir;

use crate::binary::run;

const RECORDINGS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/testdata/recordings");
const CHECKER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/ci/support/check_try.py");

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

fn unpack(definition: &Path) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(definition.with_extension("tar.gz")).arg("-C").arg(dir.path());
    assert!(tar.status().unwrap().success(), "{tar:?} failed");
    dir
}

/// Judges a recording, and describes how the result differs from its definition.
fn mismatch(definition: &Path) -> Option<String> {
    let dir = unpack(definition);
    let out = dir.path().join("out");
    let judged = run(&["judge", out.to_str().unwrap()]);

    let mut checker = Command::new("python3");
    checker.args([CHECKER, "--complete"]).arg(&out).stdin(File::open(definition).unwrap());
    let checked = checker.output().unwrap();
    let expects = |outcome| !scenarios_with_outcome(definition, outcome).is_empty();
    let exit_code = if expects("fail") {
        1
    } else if expects("ask") || expects("inconclusive") {
        3
    } else {
        0
    };
    if checked.status.success() && judged.exit_code == exit_code {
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
        definitions.par_iter().filter_map(|path| mismatch(path)).collect();
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

/// For each scenario of a plan, its mix of traffic, the action of its `interaction` fault, or else
/// its id.
fn kinds_by_scenario(plan: &Value) -> BTreeMap<String, String> {
    let mut kinds = BTreeMap::new();
    for cell in plan["cells"].as_array().unwrap() {
        let id = cell["scenario"].as_str().unwrap().trim_start_matches("try/");
        let mut units = plan["units"].as_array().unwrap().iter();
        let unit = units.find(|unit| unit["id"] == cell["subject"]).unwrap();
        let fault = unit["faults"].as_array().and_then(|faults| faults.last());
        let action = fault.and_then(|fault| fault["interaction"]["action"].as_str());
        let mix = id.strip_prefix("traffic-").and_then(|name| name.split('-').next());
        kinds.insert(id.to_owned(), mix.or(action).unwrap_or(id).to_owned());
    }
    kinds
}

/// The kinds of all scenarios in a recording's suite, including those that did not run.
fn generated_kinds(definition: &str) -> BTreeSet<String> {
    let recording = unpack(&Path::new(RECORDINGS).join(definition));
    let suite = recording.path().join("try.yaml");
    let planned =
        run(&["plan", suite.to_str().unwrap(), "suites/pins.yaml", "--workers", "rust", "--json"]);
    planned.expect_exit_code(0);
    let plan: Value = serde_json::from_str(&planned.stdout).unwrap();
    kinds_by_scenario(&plan).into_values().collect()
}

#[test]
fn every_action_and_workload_has_a_passing_and_a_failing_recording() {
    // The first has every role. Bad messages need the default producer, which the second has.
    let mut generated = generated_kinds("kafka-correct.txt");
    generated.extend(generated_kinds("pulsar-correct.txt"));
    // Every other redrive scenario contains this one.
    generated.remove("redrive-fault-free");

    for outcome in ["pass", "fail"] {
        let mut recorded = BTreeSet::new();
        for definition in files_ending_in(".txt") {
            let plan = fs::read(unpack(&definition).path().join("out/plan.json")).unwrap();
            let kinds = kinds_by_scenario(&serde_json::from_slice(&plan).unwrap());
            let scenarios = scenarios_with_outcome(&definition, outcome);
            recorded.extend(scenarios.iter().map(|scenario| kinds[scenario].clone()));
        }
        let missing = &generated - &recorded;
        assert!(missing.is_empty(), "no recording expects `{outcome}` for {missing:?}");
    }
}
