//! A suspected loss waits for a retry that nothing announces.

use serde_json::{Value, json};

use crate::binary::{CliOutput, ackproof_command, collect_output};
use crate::consumers::path_with_python;
use crate::try_and_chaos::verified_cells;

/// Runs three scenarios in which the service puts an event on its disk. One is a backlog.
fn try_service(options: &[&str]) -> CliOutput {
    let only = "error-write-payments,keeps-failing";
    let (mut runner, out_dir) = ackproof_command(&["try", "--workers", "rust", "--only", only]);
    runner.args(options).arg("--dir").arg(out_dir.path());
    runner.current_dir("fixtures/services/slow-retry").env("PATH", path_with_python());
    collect_output(runner.output().expect("ackproof runs"), out_dir)
}

/// Takes the path of a history, as the report has it.
fn has_waited_in_vain(output: &CliOutput, history: &Value) -> bool {
    let path = history.as_str().expect("a path");
    output.read_file(&format!("out/{path}")).contains(r#"{"finished":"pause_expired"}"#)
}

#[test]
#[ignore = "needs a container engine"]
fn a_late_retry_from_the_disk_is_no_loss() {
    // The delay outlasts the wait of the fault-free burst, during which scenarios already run.
    let output = try_service(&["--env", "RETRY_SECONDS=45"]);
    let cells = verified_cells(&output, 0);
    assert_eq!(cells.len(), 3);
    for cell in &cells {
        assert_eq!(cell["outcome"], "pass", "{cell:#}");
        assert!(!has_waited_in_vain(&output, &cell["controls"][0]["history"]), "{cell:#}");
    }
    assert!(output.stderr.contains("s for a late retry"), "{}", output.stderr);
}

#[test]
#[ignore = "needs a container engine"]
fn a_late_retry_that_never_comes_is_awaited_once() {
    let output = try_service(&["--env", "BUG=yes", "--single-instance", "--jobs", "1"]);
    let cells = verified_cells(&output, 1);
    assert_eq!(cells.len(), 3);
    for cell in &cells {
        assert_eq!(cell["outcome"], "fail", "{cell:#}");
        assert_ne!(cell["marks"]["lost"], json!([]), "{cell:#}");
    }
    let has_waited = |cell: &&Value| has_waited_in_vain(&output, &cell["histories"][0]["path"]);
    assert_eq!(cells.iter().filter(has_waited).count(), 1);
    assert!(output.stderr.contains(" may be lost in "), "{}", output.stderr);
}
