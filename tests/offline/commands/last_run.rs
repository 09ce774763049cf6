//! Tests that the reports in an output directory describe the last command, and that this loses
//! neither the previous result nor a conformance report.

use std::fs;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::Stdio;

use tempfile::TempDir;

use super::output_dirs::{NO_ENGINE, contents, judged_run, without_engine, write_evidence};
use super::report::{IMPLEMENTATION, core_fixture, report_conformance};
use crate::binary::{CliOutput, ackproof_command, collect_output, run};
use crate::run_fixture::RunFixture;

const ONE_CELL: &str = "id(redrive/interrupted@kafka*)";

fn arg(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// A project with a passing run in the subdirectory `out`.
fn project_with_pass(out: &str) -> TempDir {
    let project = tempfile::tempdir().unwrap();
    let out = project.path().join(out);
    write_evidence(RunFixture::new(), &out);
    run(&["judge", arg(&out)]).expect_exit_code(0);
    project
}

fn run_in(project: &Path, line: &str) -> CliOutput {
    let (mut command, out_dir) = ackproof_command(&line.split(' ').collect::<Vec<_>>());
    command.current_dir(project).envs([NO_ENGINE, ("ACKPROOF_WORKERS", "rust")]);
    collect_output(command.output().unwrap(), out_dir)
}

#[track_caller]
fn assert_error_reports(out: &Path, cause: &str) {
    let read = |name: &str| fs::read_to_string(out.join(name)).unwrap();
    assert!(read("junit.xml").contains(r#"errors="1""#), "{}", read("junit.xml"));
    for name in ["junit.xml", "summary.md", "index.html"] {
        assert!(read(name).contains(cause), "no `{cause}` in {name}: {}", read(name));
    }
    assert!(!out.join("report.json").exists());
}

#[test]
fn a_command_without_cells_reports_its_cause_and_keeps_the_previous_run() {
    for (line, out, cause) in [
        ("run missing.yaml --out out", "out", "missing.yaml"),
        ("run --typo --out out", "out", "--typo"),
        ("sweep --suite missing.yaml --out out", "out", "missing.yaml"),
        ("rerun missing --out out", "out", "cannot rerun"),
        ("bisect kafka --good 4.1.2 --bad 4.1.2 --out out", "out", "are both 4.1.2"),
        ("try --broker kafka -- no-such-program", "ackproof-try/out", "no-such-program"),
        ("try --watch --broker kafka -- no-such-program", "ackproof-try/out", "no-such-program"),
        ("try --typo --dir=mine", "mine/out", "--typo"),
        ("chaos --broker rabbit", "ackproof-chaos/out", "rabbit"),
    ] {
        let project = project_with_pass(out);
        let out = project.path().join(out);
        let before = ackproof::judge(&out).unwrap();
        for _ in 0..2 {
            run_in(project.path(), line).expect_exit_code(2);
            assert_error_reports(&out, cause);
            assert_eq!(
                ackproof::judge(out.join("previous-run").as_path()).unwrap(),
                before,
                "{line}"
            );
            assert!(!out.join("previous-run/junit.xml").exists(), "{line}");
        }
    }
}

#[test]
fn an_invalid_service_file_is_reported_in_its_own_directory() {
    for settings in
        ["dir: mine\ntopik: a\n", "env: [\ndir: mine\n", "dir: a\ntry: {dir: mine}\nb: 1\n"]
    {
        let project = project_with_pass("mine/out");
        let text = format!("kind: service\n{settings}");
        fs::write(project.path().join("ackproof.yaml"), text).unwrap();
        run_in(project.path(), "try").expect_exit_code(2);
        assert_error_reports(&project.path().join("mine/out"), "ackproof.yaml");
    }
}

#[test]
fn the_reports_of_a_first_error_do_not_block_the_directory() {
    let project = tempfile::tempdir().unwrap();
    for (mistake, corrected, out) in [
        ("try --broker kafka -- no-such-program", "try --broker kafka -- true", "ackproof-try/out"),
        ("chaos --vary --broker rabbit", "chaos --vary --broker kafka", "ackproof-vary"),
    ] {
        run_in(project.path(), mistake).expect_exit_code(2);
        let junit = || fs::read_to_string(project.path().join(out).join("junit.xml")).unwrap();
        let first = junit();
        run_in(project.path(), corrected).expect_exit_code(3);
        assert!(junit() != first && junit().contains("<error"), "{}", junit());
    }
}

#[test]
fn a_command_that_runs_nothing_changes_nothing() {
    let project = project_with_pass("ackproof-try/out");
    let before = contents(project.path());
    for line in ["try --list --broker kafka -- true", "try --list --typo", "try --help", "validate"]
    {
        run_in(project.path(), line);
        assert!(contents(project.path()) == before, "{line}");
    }
}

/// The engine is a socket that never responds, so the runner is killed before its first unit.
#[test]
fn a_killed_run_leaves_an_error() {
    let project = project_with_pass("out");
    let out = project.path().join("out");
    let socket = project.path().join("engine.sock");
    let engine = UnixListener::bind(&socket).unwrap();
    let (mut command, _unused) =
        ackproof_command(&["run", "suites", "--filter", ONE_CELL, "--out", arg(&out)]);
    command.env("DOCKER_HOST", format!("unix://{}", socket.display())).stderr(Stdio::null());
    let mut runner = command.spawn().unwrap();
    let _connection = engine.accept().unwrap();
    runner.kill().unwrap();
    runner.wait().unwrap();
    assert_error_reports(&out, "was killed");
    run(&["verify", arg(&out.join("previous-run"))]).expect_exit_code(0);
}

#[test]
fn a_run_without_an_engine_has_its_own_reports() {
    let out = judged_run(RunFixture::new(), 0);
    let dir = arg(out.path());
    for _ in 0..2 {
        let output = without_engine(&["run", "suites", "--filter", ONE_CELL, "--out", dir]);
        assert!(output.expect_exit_code(3).stderr.contains("previous-run"), "{}", output.stderr);
        assert_eq!(ackproof::judge(out.path()).unwrap().exit_code(), 3);
        assert_eq!(
            ackproof::judge(out.path().join("previous-run").as_path()).unwrap().exit_code(),
            0
        );
        run(&["verify", dir]).expect_exit_code(0);
    }
    // The earlier pass must not answer for the last run.
    without_engine(&["rerun", dir]).expect_exit_code(3);
}

#[test]
fn rerun_and_a_baseline_use_the_previous_run_after_an_error() {
    let earlier = without_engine(&["run", "suites", "--filter", ONE_CELL]);
    let dir = arg(earlier.out_dir.path());
    without_engine(&["run", "missing.yaml", "--out", dir]).expect_exit_code(2);

    let rerun = without_engine(&["rerun", dir]);
    assert_eq!(rerun.expect_exit_code(3).cells().len(), 1);
    let report = earlier.path("report.json");
    let compared =
        without_engine(&["run", "suites", "--filter", ONE_CELL, "--baseline", arg(&report)]);
    let note = "previous-run/report.json";
    assert!(compared.expect_exit_code(3).stderr.contains(note), "{}", compared.stderr);
}

#[test]
fn a_failed_merge_replaces_the_reports_of_an_earlier_one() {
    let project = project_with_pass("shard");
    run_in(project.path(), "report merge shard --out merged").expect_exit_code(0);
    run_in(project.path(), "report merge missing --out merged").expect_exit_code(2);
    assert_error_reports(&project.path().join("merged"), "cannot merge");
    run_in(project.path(), "judge merged").expect_exit_code(0);
}

#[test]
fn a_directory_with_a_conformance_report_is_refused_and_unchanged() {
    let project = project_with_pass("other");
    let certified = judged_run(core_fixture(|_| {}), 0);
    report_conformance(&certified, IMPLEMENTATION).expect_exit_code(0);
    fs::rename(certified.path(), project.path().join("out")).unwrap();
    let before = contents(project.path());
    for line in [
        "run --out out",
        "run missing.yaml --out out",
        "run --typo --out out",
        "sweep --out out",
        "rerun other --out out",
        "bisect kafka --good 4.1.2 --bad 4.3.1 --out out",
        "try --dir . --broker kafka -- true",
        "chaos --dir . --broker kafka",
        "report merge other --out out",
    ] {
        let output = run_in(project.path(), line);
        let stderr = &output.expect_exit_code(2).stderr;
        assert!(stderr.contains("conformance.yaml"), "{line}: {stderr}");
        assert!(contents(project.path()) == before, "{line}");
    }
}
