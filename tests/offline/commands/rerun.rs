//! Tests which cells `ackproof rerun` selects, how it plans them and where it writes.

use std::fs;

use ackproof::internals::sha256_of;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::output_dirs::{edit_json, judged_run, read_json, without_engine};
use crate::binary::{CliOutput, run};
use crate::run_fixture::RunFixture;

/// Selects two cells, one for each broker.
const FILTER: &str = "id(redrive/interrupted)";

fn read_plan(dir: &TempDir) -> Value {
    read_json(&dir.path().join("plan.json"))
}

/// Also returns the output directory of the rerun.
fn rerun(earlier: &TempDir) -> (CliOutput, TempDir) {
    let out = tempfile::tempdir().unwrap();
    let [from, to] = [earlier, &out].map(|dir| dir.path().to_str().unwrap());
    (without_engine(&["rerun", from, "--out", to]), out)
}

#[test]
fn inconclusive_cells_are_rerun_with_the_same_units_and_seeds() {
    let earlier = without_engine(&["run", "suites", "--filter", FILTER, "--seed", "77"]);
    earlier.expect_exit_code(3);
    let (output, out) = rerun(&earlier.out_dir);
    output.expect_exit_code(3);
    let earlier_plan = read_plan(&earlier.out_dir);
    let rerun_plan = read_plan(&out);
    assert_eq!(earlier_plan["seed"], 77);
    assert_eq!(earlier_plan, rerun_plan, "every cell was inconclusive");

    // The recorded command, `ackproof run OPTIONS --out DIR`, plans the same cells.
    let record = read_json(&out.path().join("run.json"));
    let command: Vec<String> = serde_json::from_value(record["command"].clone()).unwrap();
    let (options, out_option) = command[2..].split_at(command.len() - 4);
    assert_eq!(out_option[0], "--out");
    let mut arguments = vec!["plan", "--json"];
    arguments.extend(options.iter().map(String::as_str));
    let planned = run(&arguments);
    planned.expect_exit_code(0);
    let command_plan: Value = serde_json::from_str(&planned.stdout).unwrap();
    assert_eq!(command_plan["cells"], rerun_plan["cells"]);
    assert_eq!(command_plan["units"], rerun_plan["units"]);
}

#[test]
fn unsupported_cell_is_not_rerun() {
    let earlier = without_engine(&["run", "suites", "--filter", FILTER]);
    earlier.expect_exit_code(3);
    let mut earlier_plan = read_plan(&earlier.out_dir);
    earlier_plan["cells"][0]["unsupported"] = json!({"capability": "x", "reason": "y", "url": "z"});
    let plan_text = earlier_plan.to_string();
    fs::write(earlier.path("plan.json"), &plan_text).unwrap();
    edit_json(&earlier.path("run.json"), |record| {
        record["plan_sha256"] = sha256_of(plan_text.as_bytes()).into();
    });
    fs::remove_file(earlier.path("report.json")).unwrap();

    let (output, out) = rerun(&earlier.out_dir);
    output.expect_exit_code(3);
    let rerun_plan = read_plan(&out);
    let earlier_cells = earlier_plan["cells"].as_array().unwrap();
    assert_eq!(rerun_plan["cells"].as_array().unwrap()[..], earlier_cells[1..]);
    let units = rerun_plan["units"].as_array().unwrap();
    let unit_ids: Vec<&Value> = units.iter().map(|unit| &unit["id"]).collect();
    assert!(!unit_ids.contains(&&earlier_cells[0]["subject"]), "{unit_ids:?}");
    assert!(output.stderr.contains("rerunning 1 of 2 cells"), "{}", output.stderr);
}

#[test]
fn nothing_is_rerun_if_every_cell_passed() {
    let earlier = judged_run(RunFixture::new(), 0);
    let (output, out) = rerun(&earlier);
    output.expect_exit_code(0);
    assert!(output.stderr.contains("(1 cell)"), "{}", output.stderr);
    assert!(!out.path().join("plan.json").exists());
    let junit = fs::read_to_string(out.path().join("junit.xml")).unwrap();
    assert!(junit.contains(r#"failures="0" errors="0""#), "{junit}");
}

#[test]
fn the_evidence_of_the_earlier_run_is_not_overwritten() {
    let earlier = without_engine(&["run", "suites", "--filter", FILTER]);
    let dir = earlier.out_dir.path().to_str().unwrap();
    let dir_name = earlier.out_dir.path().file_name().unwrap().to_str().unwrap();
    let record = earlier.read_file("run.json");
    without_engine(&["rerun", dir, "--out", &format!("{dir}/../{dir_name}")]).expect_exit_code(2);
    assert_eq!(earlier.read_file("run.json"), record);
    without_engine(&["rerun", "fixtures"]).expect_exit_code(2);
    let wrong_workers = ["rerun", dir, "--workers", "fixtures/suites/valid"];
    let output = without_engine(&wrong_workers);
    output.expect_exit_code(2);
    assert!(output.stderr.contains("from the earlier run was not found"), "{}", output.stderr);
}
