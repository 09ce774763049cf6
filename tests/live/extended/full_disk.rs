//! Fills a server's disk during a scenario. The cell must be inconclusive and quote the server's
//! error.

use std::process::Stdio;

use crate::binary::ackproof_command;
use crate::engine::{docker, list_run_ids};
use crate::signals::{take_stderr, wait_for_exit, wait_for_line};

/// The text of `ENOSPC`, which most servers log.
const NO_SPACE: &str = "No space left on device";

/// Runs a scenario on `broker`, and fills the volume of `server` at `data_dir` while events flow.
/// The cell's reason must name that server and contain one of `expected_errors`.
fn expect_full_disk_is_reported(
    broker: &str,
    server: &str,
    data_dir: &str,
    expected_errors: &[&str],
) {
    let filter = format!("id(full-disk/story@{broker}*)");
    let (mut runner, out_dir) =
        ackproof_command(&["run", "fixtures/suites/full-disk", "--filter", &filter]);
    runner.arg("--verbose");
    runner.env("ACKPROOF_DATA_SIZE_MB", "160").stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = runner.spawn().expect("ackproof starts");
    let mut progress = take_stderr(&mut child);
    let unit_prefix = format!("full-disk.story@{broker}-");
    wait_for_line(&mut progress, &[&unit_prefix, "flow"]);

    let run_filter = format!("label=dev.ackproof.run={}", run_id_of_process(child.id()));
    let name_filter = format!("name={server}");
    let container = docker(&["ps", "-q", "--filter", &run_filter, "--filter", &name_filter]);
    let fill_script = format!("cat /dev/zero > {data_dir}/fill; true");
    docker(&["exec", &container, "sh", "-c", &fill_script]);

    let output = wait_for_exit(child, progress, out_dir);
    output.expect_exit_code(3).expect_well_formed_junit();
    let cell = output.cell(&format!("full-disk/story@{broker}"));
    assert_eq!(cell["outcome"], "inconclusive", "{cell:#}");
    assert_eq!(cell["cause"], "environment", "{cell:#}");
    let reason = cell["reason"].as_str().expect("a reason");
    assert!(reason.contains(&format!("the {server} container ran out of disk space")), "{reason}");
    assert!(expected_errors.iter().any(|error| reason.contains(error)), "{reason}");
}

/// A run id contains the runner's process id in hexadecimal.
fn run_id_of_process(pid: u32) -> String {
    let pid_part = format!("-{pid:x}-");
    list_run_ids()
        .into_iter()
        .find(|run_id| run_id.contains(&pid_part))
        .expect("the run has containers")
}

#[test]
#[ignore = "needs a container engine"]
fn a_full_database_disk_is_reported() {
    expect_full_disk_is_reported("kafka", "postgres", "/var/lib/postgresql/tooldata", &[NO_SPACE]);
}

#[test]
#[ignore = "needs a container engine"]
fn a_full_kafka_disk_is_reported() {
    expect_full_disk_is_reported("kafka", "kafka", "/var/lib/kafka/data", &[NO_SPACE]);
}

#[test]
#[ignore = "needs a container engine"]
fn a_full_pulsar_disk_is_reported() {
    // The error comes from the disk check every 10 s or from a failed write, whichever is first.
    expect_full_disk_is_reported(
        "pulsar",
        "pulsar",
        "/pulsar/data",
        &["is out-of-space", NO_SPACE],
    );
}
