//! Tests pipelines from their API, one on MySQL and one on PostgreSQL. They need the images
//! of `ci/images/compose-example mysql`. `ci/checks/systems` has the other bugs, stores and
//! drivers.

use serde_json::{Value, json};

use crate::binary::{ackproof_command, collect_output};
use crate::try_and_chaos::{expect_cell, verified_cells};

/// Runs these scenarios on a faulty example, and returns the cells and the only finding.
fn try_bug(example: &str, bug: &str, scenarios: &str) -> (Vec<Value>, Value) {
    let (mut runner, out_dir) = ackproof_command(&["try", "--workers", "rust", "--settle", "2"]);
    runner.args(["--env", &format!("BUG={bug}"), "--only", scenarios, "--dir"]).arg(out_dir.path());
    runner.current_dir(format!("fixtures/services/{example}"));
    runner.env("PYTHON_IMAGE", "ackproof/example-python");
    runner.env("MYSQL_IMAGE", "ackproof/example-mysql");
    let output = collect_output(runner.output().expect("ackproof runs"), out_dir);
    let cells = verified_cells(&output, 1);
    let report: Value = serde_json::from_str(&output.read_file("out/report.json")).expect("JSON");
    let findings = report["service"]["findings"].as_array().expect("findings");
    assert_eq!(findings.len(), 1, "{findings:#?}");
    (cells, findings[0].clone())
}

#[test]
#[ignore = "needs a container engine"]
fn a_pipeline_names_the_relay_that_marks_a_row_before_its_publish() {
    let scenarios = "api-killed-before-commit,relay-killed-before-publish,published-twice-orders";
    let (cells, finding) = try_bug("pipeline", "mark-before-publish", scenarios);
    expect_cell(&cells, "try/published-twice-orders", "pass", &["republish"]);
    expect_cell(&cells, "try/relay-killed-before-publish-orders", "fail", &["interaction"]);
    let rolled_back =
        expect_cell(&cells, "try/api-killed-before-commit-mysql-orders", "pass", &["interaction"]);
    assert!(rolled_back["findings"].to_string().contains("no effect: e-0007"), "{rolled_back:#}");
    assert_eq!(rolled_back["counts"]["confirmed"]["value"], 9, "{rolled_back:#}");
    assert_eq!(rolled_back["counts"]["unknown"]["value"], 0, "{rolled_back:#}");

    assert_eq!(finding["at_fault"]["service"], "relay", "{finding:#}");
    assert_eq!(finding["cause"]["kind"], "marked_before_work", "{finding:#}");
    let timeline = finding["timeline"].to_string();
    for step in ["api/1 responds with status 201", "mysql.outbox", "read-model/1 receives it"] {
        assert!(timeline.contains(step), "{step}: {finding:#}");
    }
}

#[test]
#[ignore = "needs a container engine"]
fn a_dual_write_is_the_fault_of_the_api() {
    let (cells, finding) = try_bug("dual-write", "yes", "api-killed-after-commit");
    let crash = expect_cell(&cells, "try/api-killed-after-commit-orders", "fail", &["interaction"]);
    assert_eq!(crash["marks"]["lost"], json!(["e-0007"]), "{crash:#}");
    assert_eq!(finding["at_fault"]["service"], "api", "{finding:#}");
    assert_eq!(finding["cause"]["kind"], "dual_write_in_api", "{finding:#}");
}
