//! What must never pass: evidence that proves nothing, servers that are not what they should be.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use super::engine::docker;
use super::program::{Ended, command, ended, run, run_with};

pub const KAFKA_STORY: &str = "id(at-least-once/sigkill-before-ack@kafka*)";

fn expect_cause(ended: &Ended, start: &str, cause: &str) {
    let cell = ended.cell(start);
    assert_eq!(cell["outcome"], "inconclusive", "{cell:#}");
    assert_eq!(cell["cause"], cause, "{cell:#}");
}

#[test]
fn a_path_that_is_no_text_is_a_path_all_the_same() {
    let (mut command, out) = command(&["run"]);
    command.arg(OsStr::from_bytes(b"no-such-\xff"));
    ended(command.output().expect("the program runs"), out).expect_code(2);
}

#[test]
fn a_cache_is_named_from_the_folder_in_which_the_program_runs() {
    let arguments = ["doctor", "--workers", "fixtures/workers/rust"];
    let ended = run_with(&arguments, &[("ACKPROOF_CACHE", "target/relative-cache")]);
    let whole = std::path::absolute("target/relative-cache").expect("a folder");
    assert!(ended.stdout.contains(&whole.display().to_string()), "{}", ended.stdout);
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn a_lie_a_fault_that_does_not_land_and_a_control_that_passes_are_no_pass() {
    let ended = run(&["run", "fixtures/suites/violations"]);
    ended.expect_code(1).expect_strict_xml();
    let liar = ended.cell("violations/lying-worker");
    assert_eq!(liar["outcome"], "fail");
    assert_eq!(liar["faults"][0]["landed"], false);
    let receipt = liar["faults"][0]["receipt"].as_str().expect("a receipt");
    assert!(receipt.contains("the database has no effect"), "{receipt}");
    expect_cause(&ended, "violations/fault-that-does-not-land", "fault_not_landed");
    expect_cause(&ended, "violations/control-that-passes", "control_not_caught");
    // Most events have no effect yet, and none of them is lost.
    expect_cause(&ended, "violations/given-up-on-the-way", "deadline");
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn a_server_that_is_not_the_pinned_one_is_no_evidence() {
    docker(&["tag", "ackproof/postgres:15", "ackproof/postgres:17.99"]);
    let ended = run(&[
        "run",
        "fixtures/suites/violations",
        "--set",
        "mislabelled",
        "--filter",
        "id(violations/control-that-passes)",
    ]);
    docker(&["rmi", "ackproof/postgres:17.99"]);
    ended.expect_code(3);
    expect_cause(&ended, "violations/control-that-passes", "wrong_version");
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn a_server_killed_for_lack_of_memory_is_said_to_be_so() {
    let ended = run_with(
        &["run", "suites", "--filter", KAFKA_STORY],
        &[("ACKPROOF_SERVER_MEMORY_MB", "64")],
    );
    ended.expect_code(3).expect_strict_xml();
    expect_cause(&ended, "at-least-once/sigkill-before-ack@kafka", "oom");
}

#[test]
fn without_an_engine_every_cell_says_what_to_do() {
    let ended =
        run_with(&["run", "suites"], &[("DOCKER_HOST", "unix:///nonexistent/ackproof-test.sock")]);
    ended.expect_code(3).expect_strict_xml();
    for cell in ended.cells() {
        assert_eq!(cell["outcome"], "inconclusive", "{cell:#}");
        assert_eq!(cell["cause"], "environment", "{cell:#}");
    }
    // What every cell lacks is said once, to whoever watches and to whoever reads the end.
    for text in [&ended.stdout, &ended.stderr] {
        assert_eq!(text.matches("DOCKER_HOST").count(), 1, "{text}");
    }
    let cells = ended.cells().len();
    assert!(ended.stdout.contains(&format!("\n{cells} cells\n")), "{}", ended.stdout);
    assert_eq!(ended.text("summary.md").matches("next: ").count(), 1);
}

/// Standard output to a device that is always full.
fn to_a_full_device(arguments: &[&str]) -> Ended {
    let (mut ours, out) = command(arguments);
    let full = std::fs::OpenOptions::new().write(true).open("/dev/full").expect("Linux has it");
    ended(ours.stdout(full).output().expect("it runs"), out)
}

#[test]
fn a_result_that_cannot_be_written_is_no_success() {
    let engine = [("DOCKER_HOST", "unix:///nonexistent/ackproof-test.sock")];
    let judged = run_with(&["run", "suites"], &engine);
    let evidence = judged.out.path().to_str().expect("UTF-8");
    for arguments in [
        &["plan", "suites"][..],
        &["plan", "suites", "--json"],
        &["validate", "suites"],
        &["judge", evidence],
        &["--help"],
        &["--version"],
    ] {
        let ended = to_a_full_device(arguments);
        ended.expect_code(3);
        assert!(ended.stderr.contains("cannot be written to standard output"), "{}", ended.stderr);
        assert!(ended.stderr.contains("os error 28"), "{}", ended.stderr);
    }
    // What was wrong before stays what it was.
    let ended = to_a_full_device(&["validate", "fixtures/suites/invalid/no-kind.yaml"]);
    ended.expect_code(2);
    assert!(ended.stderr.contains("cannot be written"), "{}", ended.stderr);
}

#[test]
fn a_reader_that_has_seen_enough_is_nobody_s_failure() {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    let (mut ours, out) = command(&["plan", "suites"]);
    let ended = ended(ours.stdout(writer).output().expect("it runs"), out);
    ended.expect_code(0);
    assert_eq!(ended.stderr, "");
}

/// Every task that talks to the engine logs, and none of them may end over it.
#[test]
#[ignore = "talks to the container engine; ci/test runs it"]
fn a_log_that_nobody_reads_changes_nothing() {
    let doctor = || {
        let (mut ours, out) = command(&["doctor"]);
        ours.env("RUST_LOG", "trace");
        (ours, out)
    };
    let (mut ours, out) = doctor();
    let heard = ended(ours.output().expect("it runs"), out);
    assert!(heard.stderr.contains("TRACE"), "{}", heard.stderr);
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    let (mut ours, out) = doctor();
    let unheard = ended(ours.stderr(writer).output().expect("it runs"), out);
    assert_eq!((unheard.code, unheard.stdout), (heard.code, heard.stdout));
}

#[test]
fn variables_that_cannot_be_read_are_all_named_and_nothing_is_run() {
    let variables = [("ACKPROOF_PORTS", "30000-20000"), ("ACKPROOF_DATA_SIZE_MB", "64MB")];
    for verb in [&["run", "suites"][..], &["images", "suites", "--boot"]] {
        let ended = run_with(verb, &variables);
        ended.expect_code(2);
        for (name, value) in variables {
            assert!(ended.stderr.contains(&format!("{name}=\"{value}\"")), "{}", ended.stderr);
        }
        assert!(!ended.path("plan.json").exists());
    }
}

/// A range that holds the ports of the database and not those of the broker as well. It differs
/// from the range in `options.rs`, whose tests can run at the same time.
#[test]
#[ignore = "starts containers; ci/test runs it"]
fn a_port_range_that_is_too_narrow_is_reported() {
    let narrow =
        run_with(&["run", "suites", "--filter", KAFKA_STORY], &[("ACKPROOF_PORTS", "19210-19212")]);
    narrow.expect_code(3).expect_strict_xml();
    expect_cause(&narrow, "at-least-once/sigkill-before-ack@kafka", "environment");
    for words in ["ACKPROOF_PORTS=19210-19212", "wider range"] {
        assert!(narrow.stdout.contains(words), "{}", narrow.stdout);
    }
}

#[test]
fn a_folder_that_holds_something_else_is_not_touched() {
    let (mut ours, out) = command(&["run", "suites"]);
    std::fs::create_dir(out.path().join("logs")).expect("created");
    std::fs::write(out.path().join("logs/mine.log"), "mine").expect("written");
    std::fs::write(out.path().join("plan.json"), "{}").expect("written");
    let ended = ended(ours.output().expect("it runs"), out);
    ended.expect_code(2);
    assert!(ended.stderr.contains("not ackproof output"), "{}", ended.stderr);
    assert_eq!(ended.text("logs/mine.log"), "mine");
    assert_eq!(ended.text("plan.json"), "{}");
}

#[test]
fn a_folder_that_another_run_writes_into_is_refused() {
    let (mut ours, out) = command(&["run", "suites"]);
    let file = std::fs::File::create(out.path().join(".ackproof.lock")).expect("created");
    let held = nix::fcntl::Flock::lock(file, nix::fcntl::FlockArg::LockExclusiveNonblock);
    let ended = ended(ours.output().expect("it runs"), out);
    drop(held);
    ended.expect_code(2);
    assert!(ended.stderr.contains("in use by another run"), "{}", ended.stderr);
}

#[test]
#[ignore = "needs the engine; ci/test runs it"]
fn an_image_that_nobody_has_is_named_with_every_way_that_was_tried() {
    let ended = run(&[
        "run",
        "suites",
        "fixtures/suites/no-such-version.yaml",
        "--set",
        "imaginary",
        "--filter",
        KAFKA_STORY,
        "--images",
        "local",
    ]);
    ended.expect_code(3).expect_strict_xml();
    expect_cause(&ended, "at-least-once/sigkill-before-ack@kafka", "environment");
    assert!(ended.stdout.contains("ackproof/kafka:0.0.1"), "{}", ended.stdout);
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn a_server_that_never_gets_ready_is_named_with_the_end_of_its_log() {
    docker(&["tag", "ackproof/base-jre:bookworm-17", "ackproof/postgres:17.98"]);
    let ended = run_with(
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
    ended.expect_code(3).expect_strict_xml();
    expect_cause(&ended, "violations/control-that-passes", "environment");
    // Its story never began: the wait for the server is no time of the cell.
    assert_eq!(ended.cell("violations/control-that-passes")["duration_ms"], 0);
}
