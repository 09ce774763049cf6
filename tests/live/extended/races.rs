//! Overlaps the events of customers who compete for a seat. `ci/checks/faults` has more races on
//! both brokers, and `ci/checks/systems` those on MySQL and Valkey.

use serde_json::Value;

use crate::try_and_chaos::{run_line, verified_cells};

/// Returns the findings, after checking that an overlap scenario has this outcome.
fn try_last_seat(mode: &str, exit_code: i32, outcome: &str) -> Vec<Value> {
    let directory = "fixtures/services/faults";
    let message = r#"{"id":"{event}","customer":"{key}","concert":1}"#;
    let service = format!("--schema {directory}/races.sql --message {message} --settle 1");
    let command = format!("python3 -B {directory}/races.py last-seat {mode}");
    let line = format!("try --broker kafka --only overlap {service} -- {command}");
    let output = run_line(&line, &[]);
    let cells = verified_cells(&output, exit_code);
    let has_outcome = cells.iter().any(|cell| {
        let scenario = cell["scenario"].as_str().expect("a name");
        scenario.starts_with("try/overlap") && cell["outcome"] == outcome
    });
    assert!(has_outcome, "{cells:#?}");
    let report: Value = serde_json::from_str(&output.read_file("out/report.json")).expect("JSON");
    report["service"]["findings"].as_array().cloned().unwrap_or_default()
}

#[test]
#[ignore = "needs a container engine"]
fn the_last_seat_is_sold_twice_only_without_a_row_lock() {
    let findings = try_last_seat("fixed", 0, "pass");
    assert!(findings.is_empty(), "{findings:#?}");

    let findings = try_last_seat("buggy", 1, "fail");
    assert!(!findings.is_empty(), "the failure has no finding");
    for finding in findings {
        assert_eq!(finding["cause"]["kind"], "race", "{finding:#}");
    }
}
