//! Runs `try` on a table that is too large to be read whole. `ci/bench/large-state` has the costs.

use std::fs;

use crate::binary::{ackproof_command, run};
use crate::consumers::path_with_python;

const FIXTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/services/python");

#[test]
#[ignore = "needs a container engine"]
fn a_double_booking_is_found_among_many_seeded_rows() {
    let (mut command, project) =
        ackproof_command(&["try", "--broker", "kafka", "--only", "killed-before-ack"]);
    let read = |name: &str| fs::read_to_string(format!("{FIXTURE}/{name}")).expect("a fixture");
    let schema = read("schema.sql") + &read("seed.sql").replace("{rows}", "110000");
    fs::write(project.path().join("schema.sql"), schema).expect("written");
    command.current_dir(project.path()).env("PATH", path_with_python());
    command.args(["--schema", "schema.sql"]);
    command.args(["--message", r#"{"id":"{event}","customer":"{key}","cents":{amount}}"#]);
    command.args(["--", "python3", &format!("{FIXTURE}/consumer.py"), "counter-unguarded"]);
    let output = command.output().expect("ackproof runs");
    assert_eq!(output.status.code(), Some(1), "{output:?}");

    let out = project.path().join("ackproof-try/out");
    let report = fs::read_to_string(out.join("report.json")).expect("a report");
    for part in ["1 difference", "balances.balance for k-", "off by the amount of e-"] {
        assert!(report.contains(part), "{part}: {report}");
    }
    run(&["verify", out.to_str().expect("UTF-8")]).expect_exit_code(0);
}
