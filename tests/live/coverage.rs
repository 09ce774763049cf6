//! Runs the `quick` and `core` profiles and every implemented fault kind with the Rust worker.

use std::collections::BTreeSet;

use serde_json::Value;

use super::binary::{run, run_with_env};
use super::engine::expect_cleaned_up;
use super::scenarios::expect_quick_evidence;

/// Fault kinds that parse, but are planned as unsupported.
const NOT_IMPLEMENTED: [&str; 1] = ["skew"];

/// The fault kinds that `quick` lacks, each with a scenario and a broker that inject it.
const BEYOND_QUICK: [(&str, &str); 8] = [
    ("frame", "at-least-once/ack-lost@pulsar"),
    ("cut", "at-least-once/cut-in-transaction@kafka"),
    ("freeze", "at-least-once/frozen-consumer@kafka"),
    ("barrier", "inbox/same-event-at-once@pulsar"),
    ("restart", "at-least-once/database-killed@kafka"),
    ("swap", "upgrade/database@kafka"),
    ("terminate", "example/terminate@kafka"),
    ("chaos", "chaos/last-commit@kafka"),
];

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

/// Runs a selection of the shipped suites, which must succeed, and returns its cells.
fn run_cells(selection: &[&str]) -> Vec<Value> {
    // Half of the default. A rare path must not depend on what is left of a thread's stack.
    let small_stack = ("RUST_MIN_STACK", "1048576");
    let output = run_with_env(&[&["run"], selection].concat(), &[small_stack]);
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

fn result_of(planned: &Value, cells: &[Value]) -> Value {
    let result = cells.iter().find(|cell| cell["id"] == planned["id"]);
    result.unwrap_or_else(|| panic!("{} is not in the report", planned["id"])).clone()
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

/// The ACK timeouts of these scenarios can expire on a busy machine.
mod exclusive {
    use super::*;

    /// One run, so that the scenarios share their servers.
    #[test]
    #[ignore = "needs a container engine"]
    fn the_quick_profile_and_every_fault_kind_pass() {
        let quick = planned_cells("quick");
        let quick_ids = quick.iter().map(|cell| cell["id"].as_str().expect("an id"));
        let ids = quick_ids.chain(BEYOND_QUICK.map(|(_, id)| id));
        let filter = ids.map(|id| format!("id({id}*)")).collect::<Vec<_>>().join(" or ");
        let fixtures = ["fixtures/suites/valid/terminate.yaml", "fixtures/suites/chaos.yaml"];
        let cells = run_cells(&[&["--filter", &filter, "suites"], &fixtures[..]].concat());
        for cell in &cells {
            assert_eq!(cell["outcome"], "pass", "{cell:#}");
        }

        let quick_results: Vec<Value> = quick.iter().map(|cell| result_of(cell, &cells)).collect();
        assert_eq!(quick_results.len(), 11);
        expect_quick_evidence(&quick_results);

        let mut confirmed = confirmed_kinds(&cells);
        for (kind, id) in BEYOND_QUICK {
            assert!(confirmed.contains(kind), "{id} did not confirm {kind}: {confirmed:?}");
        }
        confirmed.extend(crate::fault_space::SERVICE_FAULT_KINDS.map(str::to_owned));
        assert_eq!(confirmed, implemented_fault_kinds(), "add a scenario to BEYOND_QUICK");
    }
}

mod extended {
    use super::*;

    #[test]
    #[ignore = "needs a container engine"]
    fn every_supported_cell_of_the_core_profile_passes() {
        let planned = planned_cells("core");
        let cells = run_cells(&["suites", "--profile", "core"]);
        assert_eq!(cells.len(), planned.len());
        for cell in &planned {
            let expected = if cell["unsupported"].is_null() { "pass" } else { "unsupported" };
            let result = result_of(cell, &cells);
            assert_eq!(result["outcome"], expected, "{result:#}");
        }
        // The plan alone would not reveal cells that were dropped or became unsupported.
        let passed = cells.iter().filter(|cell| cell["outcome"] == "pass").count();
        assert!(passed >= 128, "only {passed} cells passed");
    }
}
