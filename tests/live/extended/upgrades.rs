//! Checks that upgrade scenarios meet traffic, and can fail or be interrupted, and that known bugs
//! of old clients are found.

use std::io::BufReader;
use std::process::{Command, Stdio};
use std::time::{SystemTime, UNIX_EPOCH};

use nix::sys::signal::Signal;

use crate::binary::{run, spawn_ackproof};
use crate::consumers::path_with_python;
use crate::engine::expect_cleaned_up;
use crate::signals::{send_signal, take_stderr, wait_for_exit, wait_for_line};

const PYTHON_FIXTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/services/python");

#[test]
#[ignore = "needs a container engine"]
fn ctrl_c_during_the_start_of_the_new_version_leaves_nothing_behind() {
    let now_s = SystemTime::now().duration_since(UNIX_EPOCH).expect("a time").as_secs();
    let mut watcher = Command::new("docker")
        .args(["events", &format!("--since={now_s}"), &format!("--until={}", now_s + 300)])
        .stdout(Stdio::piped())
        .spawn()
        .expect("docker runs");
    let mut events = BufReader::new(watcher.stdout.take().expect("a pipe"));
    let filter = "id(upgrade/database@kafka*)";
    let (mut runner, out_dir) =
        spawn_ackproof(&["run", "suites", "--workers", "rust", "--filter", filter]);
    let progress = take_stderr(&mut runner);
    let run_id_part = format!("-{:x}-", runner.id());
    wait_for_line(&mut events, &["container rename", &run_id_part]);
    wait_for_line(&mut events, &["container create", &run_id_part]);
    send_signal(&runner, Signal::SIGINT);
    watcher.kill().expect("killed");
    watcher.wait().expect("reaped");
    expect_cleaned_up(wait_for_exit(runner, progress, out_dir).expect_exit_code(130));
}

/// These scenarios deliberately expect a wrong result of a rollback, an upgrade or a broker crash.
#[test]
#[ignore = "needs a container engine"]
fn upgrade_scenarios_with_wrong_expectations_fail() {
    let output = run(&["run", "fixtures/suites/upgrades"]);
    output.expect_exit_code(1);
    for (scenario, reason_part) in [
        ("refusal-not-expected", "4.3.1 rejected the data: "),
        ("refusal-that-does-not-come", "4.4.0 accepted data that it should reject"),
        ("what-is-forgotten", "the ACK from `billing` was lost"),
    ] {
        let cell = output.cell(&format!("upgrades/{scenario}"));
        assert_eq!(cell["outcome"], "fail", "{}", output.stdout);
        let reason = cell["reason"].as_str().expect("a reason");
        assert!(reason.contains(reason_part), "{reason}");
    }
}

/// Runs a scenario of `suites/reports` with two versions of the Pulsar Java client, and nothing
/// else changed. It must fail with the buggy version and pass with the fixed one.
fn expect_bug_then_fix(scenario: &str, buggy: &str, fixed: &str, reason_part: &str) {
    let id_prefix = format!("reports/{scenario}@pulsar");
    let filter = format!("id({id_prefix}*)");
    let run_version = |version: &str| {
        let pin = format!("pulsar-client-java={version}");
        let workers = "fixtures/workers/java";
        run(&["run", "suites", "--pin", &pin, "--filter", &filter, "--workers", workers])
    };
    let buggy_run = run_version(buggy);
    let cell = buggy_run.expect_exit_code(1).cell(&id_prefix);
    assert_eq!(cell["client"]["attested"], buggy, "{}", buggy_run.stdout);
    let reason = cell["reason"].as_str().expect("a reason");
    assert!(reason.contains(reason_part), "{reason}");
    let fixed_run = run_version(fixed);
    let cell = fixed_run.expect_exit_code(0).cell(&id_prefix);
    assert_eq!(cell["client"]["attested"], fixed);
    assert_eq!(cell["outcome"], "pass");
}

/// From Java client 4.0.1 on, a nacked chunked message was never redelivered. Fixed in 4.1.3.
#[test]
#[ignore = "needs a container engine"]
fn b30_fails_with_the_buggy_client_and_passes_with_the_fixed_one() {
    expect_bug_then_fix("b30-chunked-comes-again", "4.0.8", "4.1.3", "e-0003: delivery count 1");
}

/// Java client 2.10.1 never returns from `reconsumeLater` if the retry topic rejects its producer.
#[test]
#[ignore = "needs a container engine"]
fn a_client_that_hangs_fails() {
    let mut arguments = vec!["run", "suites", "--pin", "pulsar-client-java=2.10.1"];
    arguments.extend(["--filter", "id(client/pulsar-retry-refuses)", "--workers", "java"]);
    let output = run(&arguments);
    let cell = output.expect_exit_code(1).cell("client/pulsar-retry-refuses");
    assert!(cell["reason"].to_string().contains("the client hung"), "{cell:#}");
}

/// A message acknowledged on its last attempt was still sent to the DLQ. Fixed in Java clients
/// 4.0.13 and 4.2.4.
#[test]
#[ignore = "needs a container engine"]
fn b14_fails_with_the_buggy_client_and_passes_with_the_fixed_one() {
    expect_bug_then_fix("b14-acked-is-not-dead", "4.2.3", "4.2.4", "e-0008: 1 dead letter");
}

#[test]
#[ignore = "needs a container engine"]
fn a_service_gets_events_while_each_node_of_its_upgrade_is_down() {
    let project = tempfile::tempdir().expect("a folder");
    let mut command = Command::new(format!("{PYTHON_FIXTURE}/try"));
    command.current_dir(project.path()).env("PATH", path_with_python());
    command.env("ACKPROOF", env!("CARGO_BIN_EXE_ackproof"));
    command.args(["pulsar", "inbox", "--pin", "pulsar=5.0.2", "--upgrade", "pulsar=4.2.4"]);
    command.args(["--nodes", "2", "--only", "upgrade-server-rollback", "--dir", "try"]);
    let output = command.output().expect("ackproof runs");
    assert!(output.status.success(), "{output:?}");

    // The check `load` passes only if each of its steps had traffic. The upgrade and the rollback
    // each replace three bookies and two brokers, and then restart the service.
    let report = std::fs::read_to_string(project.path().join("try/out/report.json"));
    assert!(report.expect("a report").contains("in 12 steps, an event waited at most"));
}
