//! Runs the whole `core` profile and every implemented fault kind with the Rust worker.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use serde_json::Value;

use super::binary::run;
use super::engine::expect_cleaned_up;
use super::scenarios::expect_quick_evidence;

/// Fault kinds that parse, but are planned as unsupported.
const NOT_IMPLEMENTED: [&str; 1] = ["skew"];

/// The fault kinds that `core` lacks, each with a scenario that injects it.
const BEYOND_CORE: [(&str, &str); 4] = [
    ("restart", "at-least-once/database-killed"),
    ("swap", "upgrade/database"),
    ("terminate", "example/terminate"),
    ("chaos", "chaos/last-commit"),
];

static CORE_CELLS: LazyLock<Vec<Value>> =
    LazyLock::new(|| run_cells(&["suites", "--profile", "core"]));

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

/// Runs a selection of the shipped suites, which must succeed, and returns its cells.
fn run_cells(selection: &[&str]) -> Vec<Value> {
    let output = run(&[&["run"], selection].concat());
    output.expect_exit_code(0).expect_well_formed_junit();
    let report = output.report();
    assert!(report["summary"]["controls"].as_u64() > Some(0));
    assert_eq!(report["summary"]["controls"], report["summary"]["controls_caught"]);
    expect_cleaned_up(&output);
    output.expect_verified();
    output.cells()
}

fn planned_cells(profile: &str) -> Vec<Value> {
    let output = run(&["plan", "suites", "--profile", profile, "--json"]);
    let plan: Value = serde_json::from_str(&output.expect_exit_code(0).stdout).expect("JSON");
    list(&plan["cells"]).to_vec()
}

fn core_result(planned: &Value) -> Value {
    let result = CORE_CELLS.iter().find(|cell| cell["id"] == planned["id"]);
    result.unwrap_or_else(|| panic!("{} is not in the core report", planned["id"])).clone()
}

/// A chaos schedule is reported as its steps, with ids such as `storm/kill-1`.
fn kind_of(fault: &Value) -> &str {
    let is_step = fault["id"].as_str().expect("a fault id").contains('/');
    if is_step { "chaos" } else { fault["kind"].as_str().expect("a fault kind") }
}

/// The kinds of the faults whose injection was confirmed in a passing cell.
fn confirmed_kinds(cells: &[Value]) -> BTreeSet<String> {
    cells
        .iter()
        .filter(|cell| cell["outcome"] == "pass")
        .flat_map(|cell| list(&cell["faults"]))
        .filter(|fault| fault["landed"] == true)
        .map(|fault| kind_of(fault).to_owned())
        .collect()
}

fn implemented_fault_kinds() -> BTreeSet<String> {
    let output = run(&["schema", "suite"]);
    let schema: Value = serde_json::from_str(&output.expect_exit_code(0).stdout).expect("JSON");
    let variants = list(&schema["$defs"]["FaultSpec"]["oneOf"]).iter();
    let kinds = variants.map(|variant| variant["required"][0].as_str().expect("a fault kind"));
    kinds.filter(|kind| !NOT_IMPLEMENTED.contains(kind)).map(str::to_owned).collect()
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn every_supported_cell_of_the_core_profile_passes() {
    let planned = planned_cells("core");
    assert_eq!(CORE_CELLS.len(), planned.len());
    for cell in &planned {
        let expected = if cell["unsupported"].is_null() { "pass" } else { "unsupported" };
        let result = core_result(cell);
        assert_eq!(result["outcome"], expected, "{result:#}");
    }
    // The plan alone would not reveal cells that were dropped or became unsupported.
    let passed = CORE_CELLS.iter().filter(|cell| cell["outcome"] == "pass").count();
    assert!(passed >= 128, "only {passed} cells passed");
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn the_cells_of_the_quick_profile_pass_on_both_brokers() {
    let cells: Vec<Value> = planned_cells("quick").iter().map(core_result).collect();
    assert_eq!(cells.len(), 11);
    for cell in &cells {
        assert_eq!(cell["outcome"], "pass", "{cell:#}");
    }
    expect_quick_evidence(&cells);
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn the_fault_kinds_beyond_core_are_confirmed_in_passing_cells() {
    let ids = BEYOND_CORE.map(|(_, scenario)| format!("id({scenario})"));
    let filter = format!("broker(kafka) and ({})", ids.join(" or "));
    let suites = ["suites", "fixtures/suites/valid/terminate.yaml", "fixtures/suites/chaos.yaml"];
    let cells = run_cells(&[&suites[..], &["--filter", filter.as_str()][..]].concat());
    let confirmed = confirmed_kinds(&cells);
    for (kind, scenario) in BEYOND_CORE {
        assert!(confirmed.contains(kind), "{scenario} did not confirm {kind}: {confirmed:?}");
    }
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn every_other_implemented_fault_kind_is_confirmed_in_a_passing_core_cell() {
    let mut covered = confirmed_kinds(&CORE_CELLS);
    covered.extend(BEYOND_CORE.map(|(kind, _)| kind.to_owned()));
    covered.extend(super::fault_space::SERVICE_FAULT_KINDS.map(str::to_owned));
    assert_eq!(covered, implemented_fault_kinds(), "add a scenario to BEYOND_CORE");
}
