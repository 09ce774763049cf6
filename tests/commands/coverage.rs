//! Conformance is measured against the official scenario set.

use std::fs;

use ackproof::cli::report::shown;
use ackproof::names::{Level, Outcome};
use ackproof::reports::conformance::LevelResult;
use ackproof::suite::control_spec::Defect;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::evidence::{edit_json, edit_plan, judged, read_json, unit_of, without_engine};
use super::report::{OWN, conformance};
use crate::program::run;
use crate::world::World;

fn coverage(dir: &TempDir) -> Value {
    conformance(dir, OWN).expect_code(0);
    let text = fs::read_to_string(dir.path().join("conformance.yaml")).unwrap();
    serde_saphyr::from_str::<Value>(&text).unwrap()["coverage"].clone()
}

/// The result of the core level if every planned cell passes.
fn best_result(dir: &TempDir) -> LevelResult {
    let mut report = ackproof::judge(dir.path()).unwrap();
    for cell in &mut report.cells {
        cell.outcome = Outcome::Pass;
    }
    let document = shown(dir.path(), &report, serde_saphyr::from_str(OWN).unwrap()).unwrap();
    document.levels[&Level::Core].result
}

#[test]
fn core_succeeds_only_with_every_official_scenario_unchanged() {
    let dir = without_engine(&["run", "suites", "--profile", "core", "--quiet"]).out;
    edit_plan(dir.path(), |plan| {
        // The Rust Pulsar client does not support every core scenario.
        plan["cells"].as_array_mut().unwrap().retain(|cell| cell["broker"] == "kafka");
        plan["cells"][0]["title"] = json!("Reworded");
    });
    assert_eq!(coverage(&dir)["missing"], json!({"core": []}));
    assert_eq!(best_result(&dir), LevelResult::Success);

    let whole = read_json(&dir.path().join("plan.json"));
    let cell = &whole["cells"][0];
    let [scenario, broker, library] =
        [&cell["scenario"], &cell["broker"], &cell["client"]["library"]]
            .map(|value| value.as_str().unwrap());
    let missing = json!([format!("{scenario}@{broker}+{library}")]);
    let refused = |edit: &dyn Fn(&mut Value)| {
        edit_plan(dir.path(), |plan| {
            plan.clone_from(&whole);
            edit(plan);
        });
        assert_eq!(coverage(&dir)["missing"]["core"], missing);
        assert_eq!(best_result(&dir), LevelResult::Partial);
    };
    refused(&|plan| drop(plan["cells"].as_array_mut().unwrap().remove(0)));
    refused(&|plan| plan["cells"][0]["level"] = json!("extended"));
    refused(&|plan| plan["cells"][0]["controls"] = json!([]));
    refused(&|plan| unit_of(plan, &cell["subject"])["checks"] = json!([]));
    assert_eq!(coverage(&dir)["unofficial"], json!([cell["id"]]));
}

#[test]
fn controls_that_only_change_an_expectation_are_listed_apart() {
    for (defect, kind, list, other) in [
        (Defect::WrongWorker, "wrong_worker", "break_system", "change_expectation"),
        (Defect::WrongExpectation, "wrong_expectation", "change_expectation", "break_system"),
    ] {
        let mut world = World::new();
        world.cell().controls[0].defect = defect;
        let id = world.cell().id.clone();
        let dir = judged(world, 0);
        assert_eq!(coverage(&dir)["controls"][&id], json!({list: ["no-inbox"], other: []}));
        let report = read_json(&dir.path().join("report.json"));
        assert_eq!(report["cells"][0]["controls"][0]["kind"], kind);
    }
}

#[test]
fn an_unmeasured_success_is_a_corrected_rule_only_in_revision_1() {
    for (revision, code, says) in [(1, 3, "was success, is now partial"), (2, 1, "core.result")] {
        let mut world = World::new();
        world.plan.profile = "core".to_owned();
        world.run.command = ["ackproof", "run", "suites"].map(String::from).into();
        let dir = judged(world, 0);
        edit_json(&dir.path().join("run.json"), |record| record["revision"] = json!(revision));
        conformance(&dir, OWN).expect_code(0);
        let path = dir.path().join("conformance.yaml");
        let text = fs::read_to_string(&path).unwrap();
        let results = in_revision_1(&text);
        fs::write(&path, results.replace("result: partial", "result: success")).unwrap();
        let ended = run(&["verify", path.to_str().unwrap()]);
        ended.expect_code(code);
        assert!(ended.stdout.contains(says), "{}", ended.stdout);
    }
}

#[test]
fn the_command_is_shell_quoted_except_in_documents_of_revision_1() {
    let mut world = World::new();
    world.run.command = ["ackproof", "run", "my suites"].map(String::from).into();
    let dir = judged(world, 0);
    edit_json(&dir.path().join("run.json"), |record| record["revision"] = json!(1));
    conformance(&dir, OWN).expect_code(0);
    let read = |name: &str| fs::read_to_string(dir.path().join(name)).unwrap();
    assert!(read("summary.md").contains("ackproof run 'my suites'"));
    let text = read("conformance.yaml");
    let document: Value = serde_saphyr::from_str(&text).unwrap();
    assert_eq!(document["run"]["reproduce"], "ackproof run 'my suites'");

    let quoted = text.lines().find(|line| line.starts_with("  reproduce:")).unwrap();
    let old = in_revision_1(&text).replace(quoted, "  reproduce: ackproof run my suites");
    let path = dir.path().join("conformance.yaml");
    fs::write(&path, old).unwrap();
    run(&["verify", path.to_str().unwrap()]).expect_code(0);
}

/// The document of a `World` as the first release wrote it.
fn in_revision_1(text: &str) -> String {
    text.split_once("coverage:").unwrap().0.replace("clauses: []", "clauses:\n- ACK-3")
}

#[test]
fn one_violation_withdraws_a_clause() {
    let dir = without_engine(&["run", "suites", "--quiet"]).out;
    let mut report = ackproof::judge(dir.path()).unwrap();
    report.cells.retain(|cell| cell.clauses.iter().any(|clause| clause == "ACK-3"));
    report.cells[0].outcome = Outcome::Pass;
    for outcome in [Outcome::Pass, Outcome::Fail, Outcome::Known] {
        report.cells[1].outcome = outcome;
        let document = shown(dir.path(), &report, serde_saphyr::from_str(OWN).unwrap()).unwrap();
        assert_eq!(document.clauses.contains("ACK-3"), outcome == Outcome::Pass, "{outcome:?}");
    }
}
