//! Runs `--cluster` against a local broker with TLS and authentication. `ci/external/check` starts
//! it, and checks the connection errors, the quick profile, redaction and clean-up.
//! `ci/external/try` tests `try --cluster` on the same brokers, and on one without security.

use std::process::Command;

use crate::consumers::path_with_python;

const BINARY: &str = env!("CARGO_BIN_EXE_ackproof");

fn expect_check_passes(broker: &str) {
    let status = Command::new("ci/external/check").args([BINARY, broker]).status();
    assert!(status.expect("the script runs").success(), "{broker}");
}

fn expect_script_passes(script: &str, arguments: &[&str]) {
    let status = Command::new(script).args(arguments).env("PATH", path_with_python()).status();
    assert!(status.expect("the script runs").success(), "{script} {arguments:?}");
}

#[test]
#[ignore = "needs a container engine"]
fn a_secured_pulsar_cluster_passes_and_is_left_unchanged() {
    expect_check_passes("pulsar");
}

#[test]
#[ignore = "needs a container engine"]
fn a_secured_kafka_cluster_passes_and_is_left_unchanged() {
    expect_check_passes("kafka");
}

#[test]
#[ignore = "needs a container engine"]
fn try_keeps_a_service_to_its_own_names_on_secured_kafka() {
    expect_script_passes("ci/external/check", &[BINARY, "kafka", "try"]);
}

#[test]
#[ignore = "needs a container engine"]
fn try_keeps_a_service_to_its_own_names_on_secured_pulsar() {
    expect_script_passes("ci/external/check", &[BINARY, "pulsar", "try"]);
}

#[test]
#[ignore = "needs a container engine"]
fn try_keeps_a_service_to_its_own_names_on_a_plain_cluster() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let out = directory.path().to_str().expect("UTF-8");
    let cluster = format!("{out}/cluster.yaml");
    let file = cluster.as_str();
    let arguments = ["--with", file, "ci/external/try", BINARY, file, out, "orders"];
    expect_script_passes("ci/external/kfake", &arguments);
}
