//! Runs `--cluster` against a local broker with TLS and authentication. `ci/external/check` starts
//! it, and checks the connection errors, the quick profile, redaction and clean-up.

use std::process::Command;

fn expect_check_passes(broker: &str) {
    let mut check = Command::new("ci/external/check");
    let status = check.args([env!("CARGO_BIN_EXE_ackproof"), broker]).status();
    assert!(status.expect("the script runs").success(), "{broker}");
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
