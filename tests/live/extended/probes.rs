//! Runs `try` on a service that has no PostgreSQL tables: its effects are in SQLite and in a topic.
//! `ci/checks/probes` runs the recipes for Valkey, MySQL and MongoDB.

use crate::try_and_chaos::{expect_cell, run_and_verify};

#[test]
#[ignore = "needs a container engine"]
fn a_redelivery_that_changes_a_probed_total_and_a_reply_fails() {
    let store = tempfile::tempdir().expect("a temporary directory");
    let program = "fixtures/services/stores/sqlite_probe.py";
    let message = r#"{"id":"{event}","customer":"{key}","cents":{amount}}"#;
    // Each unit has its own topic, and so its own file.
    let file = format!("TOTALS_FILE={}/{{topic}}.db", store.path().display());
    let options = format!("--message {message} --env {file} --output {{topic}}-out --settle 1");
    let options = format!("{options} --env REPLY_TOPIC={{output}}");
    let command = format!(
        "try --broker kafka --only killed-before-ack {options} --probe totals={program} -- \
         python3 -B fixtures/services/stores/consumer.py sqlite buggy"
    );
    let cells = run_and_verify(&command, 1);
    let cell = expect_cell(&cells, "try/killed-before-ack", "fail", &["interaction"]);
    let reason = cell["reason"].as_str().expect("a reason");
    for expected in [
        "probe totals.cents for k-2",
        "off by the amount of e-0007",
        "value.status=<text #",
        ">}, expected 0",
        "commits inside the store of probe totals were not targeted",
    ] {
        assert!(reason.contains(expected), "{reason}");
    }
}
