//! Further serial runs check a value on which the first two agreed by chance.

use serde_json::Value;

use crate::binary::{ackproof_command, collect_output};
use crate::consumers::path_with_python;
use crate::try_and_chaos::verified_cells;

/// Returns the only cell, and whether further serial runs took place.
fn try_service(variables: &[&str], exit_code: i32) -> (Value, bool) {
    let counter = tempfile::NamedTempFile::new().expect("a file");
    // A single instance has no head starts, so the processes start in the order of their units.
    let options = "try --workers rust --single-instance --settle 1 --only published-twice";
    let (mut runner, out_dir) = ackproof_command(&Vec::from_iter(options.split(' ')));
    runner.arg("--env").arg(format!("STARTS={}", counter.path().display()));
    for variable in variables {
        runner.arg("--env").arg(variable);
    }
    runner.arg("--dir").arg(out_dir.path());
    runner.current_dir("fixtures/services/random-courier").env("PATH", path_with_python());
    let output = collect_output(runner.output().expect("ackproof runs"), out_dir);
    let [cell] = <[Value; 1]>::try_from(verified_cells(&output, exit_code)).expect("one cell");
    (cell, output.read_file("out/run.json").contains("+serial-3"))
}

#[test]
#[ignore = "needs a container engine"]
fn a_random_value_that_two_serial_runs_share_does_not_fail() {
    // The burst is the first to differ, then the scenario, and then no unit.
    for (agreeing, needs_runs) in
        [("AGREEING=2", true), ("AGREEING=3", true), ("AGREEING=99", false)]
    {
        let (cell, has_further_runs) = try_service(&[agreeing], 0);
        assert_eq!(has_further_runs, needs_runs, "{agreeing}");
        let is_ignored = cell["findings"].to_string().contains("ignored: deliveries.courier");
        assert_eq!(is_ignored, needs_runs, "{cell:#}");
    }
}

#[test]
#[ignore = "needs a container engine"]
fn a_wrong_value_fails_beside_a_random_one() {
    let (cell, has_further_runs) = try_service(&["BUG=yes"], 1);
    assert!(has_further_runs);
    let reason = cell["reason"].as_str().expect("a reason");
    assert!(reason.contains("1 difference; deliveries.parcels for e-0007 is 2"), "{reason}");
}
