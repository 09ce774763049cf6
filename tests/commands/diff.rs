//! `ackproof diff` and `run --baseline`: what counts as a regression, and what as no comparison.
//! Reports of worlds go in, whole or changed in one place; exit codes and words are compared.
//! It must never take two runs of the same versions for different ones.

use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::evidence::{judged, without_engine};
use crate::program::{Ended, run};
use crate::world::outcome::doubled;
use crate::world::{SUBJECT, World};

/// A run in which a consumer without an inbox stands for a client that became worse.
fn broken() -> TempDir {
    let mut broken = World::new();
    broken.tell(SUBJECT, doubled);
    judged(broken, 1)
}

fn diff(old: &TempDir, new: &TempDir, more: &[&str]) -> Ended {
    let [old, new] = [old, new].map(|dir| dir.path().to_str().unwrap());
    run(&[&["diff", old, new], more].concat())
}

fn report(dir: &Path) -> Value {
    serde_json::from_str(&std::fs::read_to_string(dir.join("report.json")).unwrap()).unwrap()
}

/// The report of a run that passed, changed.
fn changed(change: impl FnOnce(&mut Value)) -> TempDir {
    let dir = judged(World::new(), 0);
    let mut document = report(dir.path());
    change(&mut document);
    std::fs::write(dir.path().join("report.json"), document.to_string()).unwrap();
    dir
}

/// Its only cell came to this.
fn outcome(outcome: &str) -> TempDir {
    changed(|report| report["cells"][0]["outcome"] = json!(outcome))
}

#[test]
fn two_runs_of_the_same_versions_give_no_transition() {
    for (dir, way) in [(judged(World::new(), 0), "stable pass"), (broken(), "stable fail")] {
        let ended = diff(&dir, &dir, &["--format", "text"]);
        ended.expect_code(0);
        let sum = format!("no regression; cells: 1, 1 {way}");
        assert!(ended.stdout.contains(&sum), "{}", ended.stdout);
    }
}

#[test]
fn a_regression_names_scenario_events_and_both_numbers_in_every_form() {
    let (old, new) = (judged(World::new(), 0), broken());
    let scenario = report(old.path())["cells"][0]["scenario"].as_str().unwrap().to_owned();
    for format in ["text", "markdown", "json", "junit"] {
        let ended = diff(&old, &new, &["--format", format]);
        ended.expect_code(1);
        let text = ended.stdout.replace('\\', "");
        let numbers =
            if format == "json" { "\"name\": \"duplicates\"" } else { "duplicates 0 → 1" };
        for said in [scenario.as_str(), "regress", "effects", "e-0001", numbers] {
            assert!(text.contains(said), "{format} does not say {said}: {text}");
        }
    }
    diff(&new, &old, &[]).expect_code(0);
    assert!(diff(&new, &old, &[]).stdout.contains("1 fixed"));
}

#[test]
fn each_way_of_a_cell_has_its_word_and_its_exit_code() {
    for (old, new, way, code) in [
        ("pass", "known", "stable_pass", 0),
        ("known", "pass", "stable_pass", 0),
        ("fail", "known", "fixed", 0),
        ("inconclusive", "fail", "regressed", 1),
        ("known", "fail", "regressed", 1),
        ("pass", "inconclusive", "newly_inconclusive", 3),
        ("fail", "inconclusive", "newly_inconclusive", 3),
        // Neither run shows anything: that nothing became worse would be an empty word.
        ("inconclusive", "inconclusive", "undecided", 3),
        ("inconclusive", "pass", "fixed", 3),
        ("pass", "unsupported", "newly_unsupported", 3),
    ] {
        let (old, new) = (outcome(old), outcome(new));
        let ended = diff(&old, &new, &["--format", "json"]);
        ended.expect_code(code);
        let document: Value = serde_json::from_str(&ended.stdout).unwrap();
        assert_eq!(document["cells"][0]["transition"], way, "{document}");
        let xml = diff(&old, &new, &["--format", "junit"]).stdout;
        let is_red = xml.contains("<failure") || xml.contains("<error");
        assert_eq!(is_red, code != 0, "{way}: {xml}");
    }
}

#[test]
fn a_check_that_held_may_not_fail_in_a_cell_that_fails_anyway() {
    let old = broken();
    let new = broken();
    let mut document = report(new.path());
    let findings = document["cells"][0]["findings"].as_array_mut().unwrap();
    let held = findings.iter_mut().find(|finding| finding["outcome"] == "holds").unwrap();
    held["outcome"] = json!("violated");
    std::fs::write(new.path().join("report.json"), document.to_string()).unwrap();
    diff(&old, &new, &[]).expect_code(1);
    diff(&new, &old, &[]).expect_code(0);
}

#[test]
fn versions_may_change_and_are_named() {
    let new = changed(|report| {
        let cell = &mut report["cells"][0];
        let pin = cell["broker"]["pin"].as_str().unwrap().to_owned();
        cell["id"] = json!(cell["id"].as_str().unwrap().replace(&pin, "99.1"));
        cell["broker"]["pin"] = json!("99.1");
    });
    let ended = diff(&judged(World::new(), 0), &new, &[]);
    ended.expect_code(0);
    assert!(ended.stdout.contains("→ 99.1"), "{}", ended.stdout);
    assert!(ended.stdout.contains("1 stable pass"), "{}", ended.stdout);
}

#[test]
fn numbers_have_budgets() {
    let old = judged(World::new(), 0);
    let twice = changed(|r| r["cells"][0]["counts"]["duplicates"]["value"] = json!(2));
    let ended = diff(&old, &twice, &["--format", "text"]);
    ended.expect_code(1);
    assert!(ended.stdout.contains("duplicates 0 → 2 (budget +0)"), "{}", ended.stdout);
    diff(&old, &twice, &["--budget", "duplicates=+2"]).expect_code(0);
    diff(&old, &twice, &["--budget", "duplicates=+2,deliveries=0"]).expect_code(1);
    let unknown = diff(&old, &twice, &["--budget", "deliverys=+2"]);
    unknown.expect_code(2);
    assert!(unknown.stderr.contains("deliveries"), "{}", unknown.stderr);
    diff(&old, &twice, &["--budget", "deliveries"]).expect_code(2);
}

#[test]
fn runs_that_tell_other_stories_are_not_compared_unless_that_is_accepted() {
    let old = judged(World::new(), 0);
    for (key, value, aspect) in [
        ("suite_hash", json!("another"), "suites"),
        ("profile", json!("another"), "profile"),
        ("seed", json!(4711), "seed"),
    ] {
        let new = changed(|report| report["run"][key] = value.clone());
        let ended = diff(&old, &new, &[]);
        ended.expect_code(3);
        let found = value.as_str().map_or(value.to_string(), str::to_owned);
        assert!(ended.stdout.contains(&format!("different {aspect}: ")), "{}", ended.stdout);
        assert!(ended.stdout.contains(&found), "{}", ended.stdout);
        diff(&old, &new, &["--accept", aspect]).expect_code(0);
    }
}

#[test]
fn what_is_missing_is_not_as_good_as_before() {
    let both = changed(|report| {
        let mut other = report["cells"][0].clone();
        (other["id"], other["scenario"]) = (json!("a/b@kafka"), json!("a/b"));
        report["cells"].as_array_mut().unwrap().push(other);
    });
    let one = judged(World::new(), 0);
    let ended = diff(&both, &one, &[]);
    ended.expect_code(3);
    assert!(ended.stdout.contains("1 vanished"), "{}", ended.stdout);
    diff(&both, &one, &["--accept", "missing"]).expect_code(0);
    let appeared = diff(&one, &both, &[]);
    appeared.expect_code(0);
    assert!(appeared.stdout.contains("1 appeared"), "{}", appeared.stdout);
}

#[test]
fn what_is_no_report_is_refused() {
    let dir = judged(World::new(), 0);
    let path = dir.path().to_str().unwrap();
    for other in ["run.json", "plan.json", "nothing.json"] {
        let other = dir.path().join(other);
        run(&["diff", path, other.to_str().unwrap()]).expect_code(2);
        run(&["run", "suites", "--baseline", other.to_str().unwrap()]).expect_code(2);
    }
    for version in [json!(1), json!(99), json!(null)] {
        let new = changed(|report| report["version"] = version);
        diff(&dir, &new, &[]).expect_code(2);
    }
}

#[test]
fn a_run_is_held_against_its_baseline() {
    let story = ["run", "suites", "--quiet", "--filter", "id(redrive/interrupted@kafka*)"];
    let first = without_engine(&story);
    let baseline = first.out.path().to_str().unwrap();
    let second = without_engine(&[&story[..], &["--baseline", baseline]].concat());
    second.expect_code(3);
    let sum = "not comparable; cells: 1, 1 undecided";
    assert!(second.stdout.contains(sum), "{}", second.stdout);
    let other = without_engine(&[&story[..], &["--baseline", baseline, "--seed", "2"]].concat());
    other.expect_code(3);
    assert!(other.stderr.contains("different seed: was 1, now 2"), "{}", other.stderr);
    assert!(!other.path("plan.json").exists(), "nothing was run");
}
