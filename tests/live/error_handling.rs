//! Checks how `ackproof` reports bad input, a broken environment and evidence that proves nothing.
//! None of these may end in a pass.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use super::binary::{CliOutput, ackproof_command, collect_output, run, run_with_env};
use super::engine::docker;

/// Selects one short scenario on Kafka.
pub const KAFKA_SCENARIO: &str = "id(at-least-once/sigkill-before-ack@kafka*)";

const NO_ENGINE: [(&str, &str); 1] = [("DOCKER_HOST", "unix:///nonexistent/ackproof-test.sock")];

fn expect_inconclusive(output: &CliOutput, id_prefix: &str, cause: &str) {
    let cell = output.cell(id_prefix);
    assert_eq!(cell["outcome"], "inconclusive", "{cell:#}");
    assert_eq!(cell["cause"], cause, "{cell:#}");
}

#[test]
fn a_missing_path_that_is_not_utf8_is_a_usage_error() {
    let (mut runner, out_dir) = ackproof_command(&["run"]);
    runner.arg(OsStr::from_bytes(b"no-such-\xff"));
    collect_output(runner.output().expect("ackproof runs"), out_dir).expect_exit_code(2);
}

#[test]
fn a_relative_cache_path_is_resolved_from_the_working_directory() {
    let arguments = ["doctor", "--workers", "fixtures/workers/rust"];
    let output = run_with_env(&arguments, &[("ACKPROOF_CACHE", "target/relative-cache")]);
    let cache_dir = std::path::absolute("target/relative-cache").expect("an absolute path");
    assert!(output.stdout.contains(&cache_dir.display().to_string()), "{}", output.stdout);
}

#[test]
#[ignore = "needs a container engine"]
fn a_lying_worker_an_unconfirmed_fault_and_an_uncaught_control_do_not_pass() {
    let output = run(&["run", "fixtures/suites/violations"]);
    output.expect_exit_code(1).expect_well_formed_junit();
    let cell = output.cell("violations/lying-worker");
    assert_eq!(cell["outcome"], "fail");
    assert_eq!(cell["faults"][0]["landed"], false);
    let receipt = cell["faults"][0]["receipt"].as_str().expect("a receipt");
    assert!(receipt.contains("the database has no effect"), "{receipt}");
    expect_inconclusive(&output, "violations/fault-that-does-not-land", "fault_not_landed");
    expect_inconclusive(&output, "violations/control-that-passes", "control_not_caught");
    // At the deadline most events have no effect yet, but none of them is lost.
    expect_inconclusive(&output, "violations/given-up-on-the-way", "deadline");
}

#[test]
fn without_an_engine_every_cell_is_inconclusive_and_the_fix_is_printed_once() {
    let output = run_with_env(&["run", "suites"], &NO_ENGINE);
    output.expect_exit_code(3).expect_well_formed_junit();
    for cell in output.cells() {
        assert_eq!(cell["outcome"], "inconclusive", "{cell:#}");
        assert_eq!(cell["cause"], "environment", "{cell:#}");
    }
    // The summary and the progress each give the shared cause once.
    for text in [&output.stdout, &output.stderr] {
        assert_eq!(text.matches("DOCKER_HOST").count(), 1, "{text}");
    }
    let cell_count = output.cells().len();
    assert!(output.stdout.contains(&format!("\n{cell_count} cells\n")), "{}", output.stdout);
    assert_eq!(output.read_file("summary.md").matches("next: ").count(), 1);
}

/// Every write to standard output fails with `ENOSPC`.
fn run_with_full_stdout(arguments: &[&str]) -> CliOutput {
    let (mut runner, out_dir) = ackproof_command(arguments);
    let dev_full = std::fs::OpenOptions::new().write(true).open("/dev/full").expect("/dev/full");
    collect_output(runner.stdout(dev_full).output().expect("ackproof runs"), out_dir)
}

#[test]
fn a_failed_write_to_stdout_is_an_error() {
    let saved_run = run_with_env(&["run", "suites"], &NO_ENGINE);
    let saved_dir = saved_run.out_dir.path().to_str().expect("UTF-8");
    for arguments in [
        &["plan", "suites"][..],
        &["plan", "suites", "--json"],
        &["validate", "suites"],
        &["judge", saved_dir],
        &["--help"],
        &["--version"],
    ] {
        let output = run_with_full_stdout(arguments);
        let stderr = &output.expect_exit_code(3).stderr;
        assert!(stderr.contains("cannot be written to standard output"), "{stderr}");
        assert!(stderr.contains("os error 28"), "{stderr}");
    }
    // An earlier error keeps its exit code.
    let output = run_with_full_stdout(&["validate", "fixtures/suites/invalid/no-kind.yaml"]);
    output.expect_exit_code(2);
    assert!(output.stderr.contains("cannot be written"), "{}", output.stderr);
}

/// As in `ackproof plan | head`.
#[test]
fn a_closed_stdout_pipe_is_not_an_error() {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    let (mut runner, out_dir) = ackproof_command(&["plan", "suites"]);
    let output = collect_output(runner.stdout(writer).output().expect("ackproof runs"), out_dir);
    output.expect_exit_code(0);
    assert_eq!(output.stderr, "");
}

#[test]
fn all_invalid_environment_variables_are_reported_before_anything_runs() {
    let variables = [("ACKPROOF_PORTS", "30000-20000"), ("ACKPROOF_DATA_SIZE_MB", "64MB")];
    for arguments in [&["run", "suites"][..], &["images", "suites", "--boot"]] {
        let output = run_with_env(arguments, &variables);
        output.expect_exit_code(2);
        for (name, value) in variables {
            assert!(output.stderr.contains(&format!("{name}=\"{value}\"")), "{}", output.stderr);
        }
        assert!(!output.path("plan.json").exists());
    }
}

#[test]
fn an_output_directory_with_unrelated_files_is_refused_and_left_unchanged() {
    let (mut runner, out_dir) = ackproof_command(&["run", "suites"]);
    std::fs::create_dir(out_dir.path().join("logs")).expect("created");
    std::fs::write(out_dir.path().join("logs/mine.log"), "mine").expect("written");
    std::fs::write(out_dir.path().join("plan.json"), "{}").expect("written");
    let output = collect_output(runner.output().expect("ackproof runs"), out_dir);
    output.expect_exit_code(2);
    assert!(output.stderr.contains("not ackproof output"), "{}", output.stderr);
    assert_eq!(output.read_file("logs/mine.log"), "mine");
    assert_eq!(output.read_file("plan.json"), "{}");
}

#[test]
fn an_output_directory_locked_by_another_run_is_refused() {
    let (mut runner, out_dir) = ackproof_command(&["run", "suites"]);
    let lock_file = std::fs::File::create(out_dir.path().join(".ackproof.lock")).expect("created");
    let lock = nix::fcntl::Flock::lock(lock_file, nix::fcntl::FlockArg::LockExclusiveNonblock);
    let output = collect_output(runner.output().expect("ackproof runs"), out_dir);
    drop(lock);
    output.expect_exit_code(2);
    assert!(output.stderr.contains("in use by another run"), "{}", output.stderr);
}

mod extended {
    use super::*;

    /// The range has room for the database's ports, but not also for the broker's.
    #[test]
    #[ignore = "needs a container engine"]
    fn a_port_range_that_is_too_narrow_is_reported() {
        let output = run_with_env(
            &["run", "suites", "--filter", KAFKA_SCENARIO],
            &[("ACKPROOF_PORTS", "19210-19212")],
        );
        output.expect_exit_code(3).expect_well_formed_junit();
        expect_inconclusive(&output, "at-least-once/sigkill-before-ack@kafka", "environment");
        for expected in ["ACKPROOF_PORTS=19210-19212", "wider range"] {
            assert!(output.stdout.contains(expected), "{}", output.stdout);
        }
    }

    /// Every task that talks to the engine logs, and a failed log write must not end any of them.
    #[test]
    #[ignore = "needs a container engine"]
    fn a_closed_stderr_pipe_does_not_change_the_result() {
        let doctor_with_tracing = || {
            let (mut doctor, out_dir) = ackproof_command(&["doctor"]);
            doctor.env("RUST_LOG", "trace");
            (doctor, out_dir)
        };
        let (mut doctor, out_dir) = doctor_with_tracing();
        let with_open_pipe = collect_output(doctor.output().expect("ackproof runs"), out_dir);
        assert!(with_open_pipe.stderr.contains("TRACE"), "{}", with_open_pipe.stderr);
        let (reader, writer) = std::io::pipe().expect("a pipe");
        drop(reader);
        let (mut doctor, out_dir) = doctor_with_tracing();
        let with_closed_pipe =
            collect_output(doctor.stderr(writer).output().expect("ackproof runs"), out_dir);
        assert_eq!(with_closed_pipe.exit_code, with_open_pipe.exit_code);
        assert_eq!(with_closed_pipe.stdout, with_open_pipe.stdout);
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn a_server_with_another_version_than_its_pin_is_inconclusive() {
        docker(&["tag", "ackproof/postgres:15", "ackproof/postgres:17.99"]);
        let output = run(&[
            "run",
            "fixtures/suites/violations",
            "--set",
            "mislabelled",
            "--filter",
            "id(violations/control-that-passes)",
        ]);
        docker(&["rmi", "ackproof/postgres:17.99"]);
        output.expect_exit_code(3);
        expect_inconclusive(&output, "violations/control-that-passes", "wrong_version");
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn a_server_that_runs_out_of_memory_is_reported() {
        let output = run_with_env(
            &["run", "suites", "--filter", KAFKA_SCENARIO],
            &[("ACKPROOF_SERVER_MEMORY_MB", "64")],
        );
        output.expect_exit_code(3).expect_well_formed_junit();
        expect_inconclusive(&output, "at-least-once/sigkill-before-ack@kafka", "oom");
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn a_missing_image_is_reported_by_name() {
        let output = run(&[
            "run",
            "suites",
            "fixtures/suites/no-such-version.yaml",
            "--set",
            "imaginary",
            "--filter",
            KAFKA_SCENARIO,
            "--images",
            "local",
        ]);
        output.expect_exit_code(3).expect_well_formed_junit();
        expect_inconclusive(&output, "at-least-once/sigkill-before-ack@kafka", "environment");
        assert!(output.stdout.contains("ackproof/kafka:0.0.1"), "{}", output.stdout);
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn a_server_that_never_becomes_ready_is_inconclusive() {
        docker(&["tag", "ackproof/base-jre:25", "ackproof/postgres:17.98"]);
        let output = run_with_env(
            &[
                "run",
                "fixtures/suites/violations",
                "--set",
                "imposter",
                "--filter",
                "id(violations/control-that-passes)",
            ],
            &[("ACKPROOF_BOOT_DEADLINE_S", "5")],
        );
        docker(&["rmi", "ackproof/postgres:17.98"]);
        output.expect_exit_code(3).expect_well_formed_junit();
        expect_inconclusive(&output, "violations/control-that-passes", "environment");
        // The scenario never started, and waiting for a server does not count as the cell's time.
        assert_eq!(output.cell("violations/control-that-passes")["duration_ms"], 0);
    }
}
