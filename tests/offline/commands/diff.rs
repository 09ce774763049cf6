//! Tests which differences `ackproof diff` and `run --baseline` report as regressions, and which
//! runs they refuse to compare.

use serde_json::{Value, json};
use tempfile::TempDir;

use super::output_dirs::{edit_json, failing_fixture, judged_run, read_json, without_engine};
use crate::binary::{CliOutput, run};
use crate::run_fixture::RunFixture;

fn passing_run() -> TempDir {
    judged_run(RunFixture::new(), 0)
}

fn failing_run() -> TempDir {
    judged_run(failing_fixture(), 1)
}

/// A passing run whose `report.json` was then edited.
fn edited_run(edit: impl FnOnce(&mut Value)) -> TempDir {
    let dir = passing_run();
    edit_json(&dir.path().join("report.json"), edit);
    dir
}

fn run_with_outcome(outcome: &str) -> TempDir {
    edited_run(|report| report["cells"][0]["outcome"] = json!(outcome))
}

fn diff(old: &TempDir, new: &TempDir, options: &[&str]) -> CliOutput {
    let [old, new] = [old, new].map(|dir| dir.path().to_str().unwrap());
    run(&[&["diff", old, new], options].concat())
}

#[test]
fn run_compared_with_itself_is_stable() {
    for (dir, transition) in [(passing_run(), "stable pass"), (failing_run(), "stable fail")] {
        let output = diff(&dir, &dir, &["--format", "text"]);
        output.expect_exit_code(0);
        let summary = format!("no regression; cells: 1, 1 {transition}");
        assert!(output.stdout.contains(&summary), "{}", output.stdout);
    }
}

#[test]
fn every_format_names_the_clients_of_a_service() {
    let [old, new] = ["2.12.1", "2.16.0"].map(|version| {
        let clients = json!({"consumer": [{"product": "librdkafka", "version": version}]});
        edited_run(|report| report["service"] = json!({"clients": clients}))
    });
    for format in ["text", "markdown", "json", "junit"] {
        let output = diff(&old, &new, &["--format", format]);
        output.expect_exit_code(0);
        assert!(output.stdout.contains("librdkafka 2.12.1 → 2.16.0"), "{}", output.stdout);
    }
}

#[test]
fn every_format_shows_the_scenario_events_and_counts_of_a_regression() {
    let old = passing_run();
    let new = failing_run();
    let report = read_json(&old.path().join("report.json"));
    let scenario = report["cells"][0]["scenario"].as_str().unwrap();
    for format in ["text", "markdown", "json", "junit"] {
        let output = diff(&old, &new, &["--format", format]);
        output.expect_exit_code(1);
        let text = output.stdout.replace('\\', "");
        let counts =
            if format == "json" { "\"name\": \"duplicates\"" } else { "duplicates 0 → 1" };
        for expected in [scenario, "regress", "effects", "e-0001", counts] {
            assert!(text.contains(expected), "{format} lacks {expected}: {text}");
        }
    }
    let reversed = diff(&new, &old, &[]);
    assert!(reversed.expect_exit_code(0).stdout.contains("1 fixed"));
}

#[test]
fn each_pair_of_outcomes_has_its_transition_and_exit_code() {
    for (old_outcome, new_outcome, transition, code) in [
        ("pass", "known", "stable_pass", 0),
        ("known", "pass", "stable_pass", 0),
        ("fail", "known", "fixed", 0),
        ("inconclusive", "fail", "regressed", 1),
        ("known", "fail", "regressed", 1),
        ("pass", "inconclusive", "newly_inconclusive", 3),
        ("fail", "inconclusive", "newly_inconclusive", 3),
        // Without a conclusive old result, "no regression" would be an empty claim.
        ("inconclusive", "inconclusive", "undecided", 3),
        ("inconclusive", "pass", "fixed", 3),
        ("pass", "unsupported", "newly_unsupported", 3),
    ] {
        let old = run_with_outcome(old_outcome);
        let new = run_with_outcome(new_outcome);
        let output = diff(&old, &new, &["--format", "json"]);
        output.expect_exit_code(code);
        let document: Value = serde_json::from_str(&output.stdout).unwrap();
        assert_eq!(document["cells"][0]["transition"], transition, "{document}");
        let junit = diff(&old, &new, &["--format", "junit"]).stdout;
        let junit_fails = junit.contains("<failure") || junit.contains("<error");
        assert_eq!(junit_fails, code != 0, "{transition}: {junit}");
    }
}

#[test]
fn newly_failing_check_is_a_regression_in_a_cell_that_already_failed() {
    let old = failing_run();
    let new = failing_run();
    edit_json(&new.path().join("report.json"), |report| {
        let findings = report["cells"][0]["findings"].as_array_mut().unwrap();
        let passed = findings.iter_mut().find(|finding| finding["outcome"] == "holds").unwrap();
        passed["outcome"] = json!("violated");
    });
    diff(&old, &new, &[]).expect_exit_code(1);
    diff(&new, &old, &[]).expect_exit_code(0);
}

#[test]
fn changed_version_is_shown_and_is_not_a_regression() {
    let new = edited_run(|report| {
        let cell = &mut report["cells"][0];
        let pin = cell["broker"]["pin"].as_str().unwrap().to_owned();
        cell["id"] = json!(cell["id"].as_str().unwrap().replace(&pin, "99.1"));
        cell["broker"]["pin"] = json!("99.1");
    });
    let output = diff(&passing_run(), &new, &[]);
    output.expect_exit_code(0);
    assert!(output.stdout.contains("→ 99.1"), "{}", output.stdout);
    assert!(output.stdout.contains("1 stable pass"), "{}", output.stdout);
}

#[test]
fn count_over_its_budget_is_a_regression() {
    let old = passing_run();
    let new = edited_run(|report| report["cells"][0]["counts"]["duplicates"]["value"] = json!(2));
    let output = diff(&old, &new, &["--format", "text"]);
    output.expect_exit_code(1);
    assert!(output.stdout.contains("duplicates 0 → 2 (budget +0)"), "{}", output.stdout);
    diff(&old, &new, &["--budget", "duplicates=+2"]).expect_exit_code(0);
    diff(&old, &new, &["--budget", "duplicates=+2,deliveries=0"]).expect_exit_code(1);
    let misspelled = diff(&old, &new, &["--budget", "deliverys=+2"]);
    misspelled.expect_exit_code(2);
    assert!(misspelled.stderr.contains("deliveries"), "{}", misspelled.stderr);
    diff(&old, &new, &["--budget", "deliveries"]).expect_exit_code(2);
}

#[test]
fn different_suites_profiles_or_seeds_need_accept() {
    let old = passing_run();
    for (key, value, aspect) in [
        ("suite_hash", json!("another"), "suites"),
        ("profile", json!("another"), "profile"),
        ("seed", json!(4711), "seed"),
    ] {
        let new = edited_run(|report| report["run"][key] = value.clone());
        let output = diff(&old, &new, &[]);
        output.expect_exit_code(3);
        let unquoted = value.as_str().map_or(value.to_string(), str::to_owned);
        assert!(output.stdout.contains(&format!("different {aspect}: ")), "{}", output.stdout);
        assert!(output.stdout.contains(&unquoted), "{}", output.stdout);
        diff(&old, &new, &["--accept", aspect]).expect_exit_code(0);
    }
}

#[test]
fn missing_cell_needs_accept_but_a_new_cell_does_not() {
    let two_cells = edited_run(|report| {
        let mut second = report["cells"][0].clone();
        second["id"] = json!("a/b@kafka");
        second["scenario"] = json!("a/b");
        report["cells"].as_array_mut().unwrap().push(second);
    });
    let one_cell = passing_run();
    let vanished = diff(&two_cells, &one_cell, &[]);
    vanished.expect_exit_code(3);
    assert!(vanished.stdout.contains("1 vanished"), "{}", vanished.stdout);
    diff(&two_cells, &one_cell, &["--accept", "missing"]).expect_exit_code(0);
    let appeared = diff(&one_cell, &two_cells, &[]);
    appeared.expect_exit_code(0);
    assert!(appeared.stdout.contains("1 appeared"), "{}", appeared.stdout);
}

#[test]
fn other_files_and_unknown_report_versions_are_rejected() {
    let dir = passing_run();
    for name in ["run.json", "plan.json", "nothing.json"] {
        let path = dir.path().join(name);
        let not_a_report = path.to_str().unwrap();
        run(&["diff", dir.path().to_str().unwrap(), not_a_report]).expect_exit_code(2);
        run(&["run", "suites", "--baseline", not_a_report]).expect_exit_code(2);
    }
    for version in [json!(1), json!(99), json!(null)] {
        let new = edited_run(|report| report["version"] = version);
        diff(&dir, &new, &[]).expect_exit_code(2);
    }
}

#[test]
fn run_is_compared_with_its_baseline() {
    let command = ["run", "suites", "--quiet", "--filter", "id(redrive/interrupted@kafka*)"];
    let first = without_engine(&command);
    let with_baseline =
        [&command[..], &["--baseline", first.out_dir.path().to_str().unwrap()]].concat();
    let second = without_engine(&with_baseline);
    second.expect_exit_code(3);
    let summary = "not comparable; cells: 1, 1 undecided";
    assert!(second.stdout.contains(summary), "{}", second.stdout);

    let reseeded = without_engine(&[&with_baseline[..], &["--seed", "2"]].concat());
    reseeded.expect_exit_code(3);
    assert!(reseeded.stderr.contains("different seed: was 1, now 2"), "{}", reseeded.stderr);
    assert!(!reseeded.path("plan.json").exists(), "nothing was run");
}

#[test]
fn a_baseline_with_an_unreadable_plan_is_a_usage_error() {
    let dir = passing_run();
    std::fs::write(dir.path().join("plan.json"), "{").unwrap();
    let refused = without_engine(&["run", "suites", "--baseline", dir.path().to_str().unwrap()]);
    refused.expect_exit_code(2);
    assert!(refused.stderr.contains("cannot read the plan"), "{}", refused.stderr);
    assert!(!refused.path("plan.json").exists(), "nothing was run");

    let compared = diff(&dir, &dir, &[]);
    compared.expect_exit_code(0);
    assert!(compared.stderr.contains("comparing without it"), "{}", compared.stderr);
}
