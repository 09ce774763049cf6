//! Tests that `chaos` draws the steps that a released binary drew for the same command line.
//!
//! The files in `fixtures/testdata/released/schedules` are never regenerated. If a test fails, put
//! the new behaviour behind an option.

use std::fs;

use serde_json::Value;

use super::output_dirs::without_engine;

/// A run saves its plan even if it finds no container engine.
fn plan(line: &str) -> Value {
    let dir = tempfile::tempdir().unwrap();
    let mut arguments = vec!["chaos", "--dir", dir.path().to_str().unwrap()];
    arguments.extend(line.strip_prefix("chaos ").unwrap().split(' '));
    without_engine(&arguments).expect_exit_code(3);
    let json = fs::read(dir.path().join("out/plan.json")).unwrap();
    serde_json::from_slice(&json).unwrap()
}

/// The id of each scenario, followed by its steps.
fn scenarios_and_steps(plan: &Value) -> Vec<Value> {
    let units = plan["units"].as_array().unwrap();
    let mut entries = Vec::new();
    for cell in plan["cells"].as_array().unwrap() {
        let subject = units.iter().find(|unit| unit["id"] == cell["subject"]).unwrap();
        let steps = subject["faults"][0]["chaos"]["steps"].as_array().unwrap();
        entries.push(cell["scenario"].clone());
        entries.extend_from_slice(steps);
    }
    entries
}

#[test]
fn released_command_lines_keep_their_schedules() {
    let mut checked_files = 0;
    for file in fs::read_dir("fixtures/testdata/released/schedules").unwrap() {
        let text = fs::read_to_string(file.unwrap().path()).unwrap();
        let entries: Vec<Value> =
            text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let (command, released) = entries.split_first().unwrap();
        let drawn = scenarios_and_steps(&plan(command.as_str().unwrap()));
        for (line, (actual, expected)) in (2..).zip(drawn.iter().zip(released)) {
            assert_eq!(actual, expected, "{command}, line {line}");
        }
        assert_eq!(drawn.len(), released.len(), "{command}");
        checked_files += 1;
    }
    assert!(checked_files >= 17, "{checked_files}");
}
