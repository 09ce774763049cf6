//! Tests that a conformance document measures a run against the official set of scenarios.

use std::fs;

use ackproof::Outcome;
use ackproof::internals::{Defect, Level, LevelResult, conformance_results};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::output_dirs::{
    REVISION, edit_json, edit_plan, judged_run, planned_unit_mut, read_json, without_engine,
};
use super::report::{IMPLEMENTATION, core_fixture, report_conformance};
use crate::binary::run;
use crate::run_fixture::RunFixture;

/// Writes the conformance document and returns its `coverage` section.
fn coverage(dir: &TempDir) -> Value {
    report_conformance(dir, IMPLEMENTATION).expect_exit_code(0);
    let text = fs::read_to_string(dir.path().join("conformance.yaml")).unwrap();
    serde_saphyr::from_str::<Value>(&text).unwrap()["coverage"].clone()
}

/// The result of the core level if every planned cell passes.
fn best_result(dir: &TempDir) -> LevelResult {
    let mut report = ackproof::judge(dir.path()).unwrap();
    for cell in &mut report.cells {
        cell.outcome = Outcome::Pass;
    }
    let document =
        conformance_results(dir.path(), &report, serde_saphyr::from_str(IMPLEMENTATION).unwrap())
            .unwrap();
    document.levels[&Level::Core].result.unwrap()
}

/// A conformance document with only the sections that the first release wrote.
fn without_coverage(text: &str) -> String {
    text.split_once("coverage:").unwrap().0.replacen("version: 2\n", "version: 1\n", 1)
}

fn set_revision(dir: &TempDir, revision: u32) {
    edit_json(&dir.path().join("run.json"), |record| record["revision"] = json!(revision));
    fs::remove_file(dir.path().join("report.json")).unwrap();
}

#[test]
fn core_succeeds_only_with_every_official_scenario_unchanged() {
    let dir = without_engine(&["run", "suites", "--profile", "core", "--quiet"]).out_dir;
    edit_plan(dir.path(), |plan| {
        // The Rust Pulsar client does not support every core scenario.
        plan["cells"].as_array_mut().unwrap().retain(|cell| cell["broker"] == "kafka");
        plan["cells"][0]["title"] = json!("Reworded");
    });
    assert_eq!(coverage(&dir)["missing"], json!({"core": []}));
    assert_eq!(best_result(&dir), LevelResult::Success);

    let complete_plan = read_json(&dir.path().join("plan.json"));
    let cell = &complete_plan["cells"][0];
    let scenario = cell["scenario"].as_str().unwrap();
    let broker = cell["broker"].as_str().unwrap();
    let library = cell["client"]["library"].as_str().unwrap();
    let missing = json!([format!("{scenario}@{broker}+{library}")]);
    let assert_missing_after = |edit: &dyn Fn(&mut Value)| {
        edit_plan(dir.path(), |plan| {
            plan.clone_from(&complete_plan);
            edit(plan);
        });
        assert_eq!(coverage(&dir)["missing"]["core"], missing);
        assert_eq!(best_result(&dir), LevelResult::Partial);
    };
    assert_missing_after(&|plan| drop(plan["cells"].as_array_mut().unwrap().remove(0)));
    assert_missing_after(&|plan| plan["cells"][0]["level"] = json!("extended"));
    assert_missing_after(&|plan| plan["cells"][0]["controls"] = json!([]));
    assert_missing_after(&|plan| planned_unit_mut(plan, &cell["subject"])["checks"] = json!([]));
    assert_eq!(coverage(&dir)["unofficial"], json!([cell["id"]]));
}

#[test]
fn controls_that_only_change_an_expectation_are_listed_separately() {
    for (defect, kind, expected_list, empty_list) in [
        (Defect::WrongWorker, "wrong_worker", "break_system", "change_expectation"),
        (Defect::WrongExpectation, "wrong_expectation", "change_expectation", "break_system"),
    ] {
        let mut fixture = RunFixture::new();
        fixture.cell_mut().controls[0].defect = defect;
        let id = fixture.cell_mut().id.clone();
        let dir = judged_run(fixture, 0);
        let expected = json!({expected_list: ["no-inbox"], empty_list: []});
        assert_eq!(coverage(&dir)["controls"][&id], expected);
        let report = read_json(&dir.path().join("report.json"));
        assert_eq!(report["cells"][0]["controls"][0]["kind"], kind);
    }
}

/// Revision 1 could report a success without comparing the run with the official scenarios.
#[test]
fn success_without_coverage_does_not_verify() {
    for (revision, code) in [(1, 3), (2, 3), (REVISION, 1)] {
        let dir = judged_run(core_fixture(|_| {}), 0);
        set_revision(&dir, revision);
        report_conformance(&dir, IMPLEMENTATION).expect_exit_code(0);
        let path = dir.path().join("conformance.yaml");
        let old_document = without_coverage(&fs::read_to_string(&path).unwrap());
        fs::write(&path, old_document.replace("result: partial", "result: success")).unwrap();
        let output = run(&["verify", path.to_str().unwrap()]);
        output.expect_exit_code(code);
        assert!(output.stdout.contains("levels.core.result"), "{}", output.stdout);
        assert_eq!(output.stdout.contains("coverage"), revision > 1, "{}", output.stdout);
    }
}

#[test]
fn the_command_is_shell_quoted_except_in_documents_of_revision_1() {
    let mut fixture = RunFixture::new();
    fixture.run.command = ["ackproof", "run", "my suites"].map(String::from).into();
    let dir = judged_run(fixture, 0);
    set_revision(&dir, 1);
    report_conformance(&dir, IMPLEMENTATION).expect_exit_code(0);
    let read = |name: &str| fs::read_to_string(dir.path().join(name)).unwrap();
    assert!(read("summary.md").contains("ackproof run 'my suites'"));
    let text = read("conformance.yaml");
    let document: Value = serde_saphyr::from_str(&text).unwrap();
    assert_eq!(document["run"]["reproduce"], "ackproof run 'my suites'");

    let quoted = text.lines().find(|line| line.starts_with("  reproduce:")).unwrap();
    let old_document =
        without_coverage(&text).replace(quoted, "  reproduce: ackproof run my suites");
    let path = dir.path().join("conformance.yaml");
    fs::write(&path, old_document).unwrap();
    run(&["verify", path.to_str().unwrap()]).expect_exit_code(0);
}

#[test]
fn clause_is_not_met_if_one_of_its_cells_violates_it() {
    let dir = without_engine(&["run", "suites", "--quiet"]).out_dir;
    let mut report = ackproof::judge(dir.path()).unwrap();
    report.cells.retain(|cell| cell.clauses.iter().any(|clause| clause == "ACK-3"));
    report.cells[0].outcome = Outcome::Pass;
    for outcome in [Outcome::Pass, Outcome::Fail, Outcome::Known] {
        report.cells[1].outcome = outcome;
        let document = conformance_results(
            dir.path(),
            &report,
            serde_saphyr::from_str(IMPLEMENTATION).unwrap(),
        )
        .unwrap();
        assert_eq!(document.clauses.contains("ACK-3"), outcome == Outcome::Pass, "{outcome:?}");
    }
}
