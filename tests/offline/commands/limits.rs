//! Tests that every command that reads a saved run or a user's file refuses oversized files, pipes
//! and devices with a message, and within a memory limit.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Stdio};

use ackproof::internals::sha256_of_file;
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use tempfile::TempDir;

use super::output_dirs::{NO_ENGINE, edit_json, judged_run};
use crate::binary::{CliOutput, collect_output};
use crate::run_fixture::{RunFixture, SUBJECT};

const MIB: usize = 1024 * 1024;
const GIB: u64 = 1024 * 1024 * 1024;
const PLAIN: &str = "histories/subject.ndjson";
const COMPRESSED: &str = "histories/subject.ndjson.zst";

/// Runs a command with 768 MiB of data memory (`RLIMIT_DATA`). `DIR` stands for the saved run.
fn run_capped(dir: &TempDir, line: &str) -> CliOutput {
    let out = tempfile::tempdir().unwrap();
    let arguments = line.split(' ').map(|word| match word {
        "DIR" => dir.path().as_os_str(),
        "OUT" => out.path().as_os_str(),
        _ => std::ffi::OsStr::new(word),
    });
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"ulimit -d 786432 && exec timeout 120 "$@""#, "sh"]);
    shell.arg(env!("CARGO_BIN_EXE_ackproof")).args(arguments).stdin(Stdio::null());
    // Each thread's stack counts towards the limit.
    shell.envs([NO_ENGINE, ("RAYON_NUM_THREADS", "2"), ("TOKIO_WORKER_THREADS", "2")]);
    collect_output(shell.output().unwrap(), out)
}

#[track_caller]
fn assert_refused(dir: &TempDir, line: &str, code: i32, message: &str) {
    let output = run_capped(dir, line);
    output.expect_exit_code(code);
    let text = format!("{}{}", output.stdout, output.stderr);
    assert!(text.contains(message), "{line}: no `{message}` in:\n{text}");
}

fn passing_run() -> TempDir {
    judged_run(RunFixture::new(), 0)
}

/// A run with another history for its subject, and with that file's hash in `run.json`.
fn run_with_history(name: &str, bytes: &[u8]) -> TempDir {
    let dir = passing_run();
    fs::write(dir.path().join(name), bytes).unwrap();
    let hash = sha256_of_file(&dir.path().join(name)).unwrap();
    edit_json(&dir.path().join("run.json"), |run| {
        run["units"][SUBJECT]["history"] = name.into();
        run["units"][SUBJECT]["sha256"] = hash.into();
    });
    dir
}

/// One Zstandard frame. Frames can be concatenated, so a large file needs little compression.
fn frame(text: &str) -> Vec<u8> {
    zstd::encode_all(text.as_bytes(), 1).unwrap()
}

/// Makes the file longer without using the disk.
fn extend_sparsely(path: &Path, length: u64) {
    File::options().append(true).create(true).open(path).unwrap().set_len(length).unwrap();
}

#[test]
fn a_small_history_with_a_line_of_5_gib_is_refused_by_every_command() {
    let dir = run_with_history(COMPRESSED, &frame(&"x".repeat(8 * MIB)).repeat(640));
    let message = "a line exceeds the limit of 64 MiB";
    assert_refused(&dir, "verify DIR", 1, message);
    // It has the root hash of the replaced history.
    fs::remove_file(dir.path().join("report.json")).unwrap();
    assert_refused(&dir, "compare DIR", 3, message);
    assert_refused(&dir, "report merge DIR --out OUT", 3, message);
    assert_refused(&dir, "rerun DIR --out OUT", 3, "rerunning 1 of");
    assert_refused(&dir, "judge DIR", 3, message);
}

#[test]
fn each_limit_of_a_history_has_its_own_message() {
    let padded_record = |seq: usize| {
        let record = format!(r#"{{"seq":{seq},"at_us":0,"event":{{"phase":{{"name":"a"#);
        [frame(&record), frame(&"a".repeat(MIB)), frame("\"}}}\n")].concat()
    };
    let table_start = frame(r#"{"seq":0,"at_us":0,"event":{"table":{"name":""#);
    let many_ids = format!(
        r#"{{"seq":0,"at_us":0,"event":{{"redriven":{{"events":[{}""]}}}}}}"#,
        r#""","#.repeat(2_000_000)
    );
    // A frame header that asks for a window of 128 MiB, and one raw block.
    let large_window = [0x28, 0xb5, 0x2f, 0xfd, 0, 17 << 3, 9, 0, 0, b'x'];
    for (bytes, message) in [
        ((0..200).flat_map(padded_record).collect::<Vec<u8>>(), "500 times its size"),
        ([table_start, frame(&"x".repeat(8 * MIB)).repeat(128)].concat(), "500 times its size"),
        (frame(&many_ids), "1000000 JSON values"),
        (large_window.to_vec(), "window exceeds the limit of 8 MiB"),
    ] {
        assert_refused(&run_with_history(COMPRESSED, &bytes), "verify DIR", 1, message);
    }
}

#[test]
fn a_history_with_too_many_records_is_refused() {
    let record =
        |seq| format!("{{\"seq\":{seq},\"at_us\":0,\"event\":{{\"interrupted\":{{}}}}}}\n");
    let history: String = (0..1_100_000_u32).map(record).collect();
    let dir = run_with_history(PLAIN, history.as_bytes());
    assert_refused(&dir, "verify DIR", 1, "1000000 records plus 100 per planned event");
}

#[test]
fn a_huge_file_is_refused_before_it_is_read() {
    for (name, line, code, message) in [
        (PLAIN, "verify DIR", 1, "limit of 2048 MiB"),
        (PLAIN, "report merge DIR --out OUT", 2, "limit of 2048 MiB"),
        ("plan.json", "judge DIR", 2, "limit of 1024 MiB"),
        ("plan.json", "run suites --baseline DIR --out OUT", 2, "limit of 1024 MiB"),
        ("run.json", "rerun DIR --out OUT", 2, "limit of 1024 MiB"),
        ("report.json", "diff DIR DIR", 2, "limit of 128 MiB"),
    ] {
        let dir = passing_run();
        extend_sparsely(&dir.path().join(name), 100 * GIB);
        assert_refused(&dir, line, code, message);
    }
}

#[test]
fn a_huge_log_is_neither_read_whole_nor_copied() {
    let dir = passing_run();
    let folder = dir.path().join("logs").join(SUBJECT);
    fs::create_dir_all(&folder).unwrap();
    extend_sparsely(&folder.join("consumer-1.stderr"), 100 * GIB);
    assert_refused(&dir, "report merge DIR --out OUT", 0, "consumer-1.stderr: too large");
    run_capped(&dir, "judge DIR").expect_exit_code(0);
}

#[test]
fn a_document_of_tiny_values_is_refused_before_it_is_parsed() {
    let document = format!(r#"{{"version":3,"units":[{}0]}}"#, r#"{"":0},"#.repeat(2_000_000));
    for (name, code) in [("plan.json", 1), ("run.json", 1), ("report.json", 2)] {
        let dir = passing_run();
        fs::write(dir.path().join(name), &document).unwrap();
        assert_refused(&dir, "verify DIR", code, "500000 JSON values");
    }
}

#[test]
fn a_pipe_or_a_link_to_a_device_is_not_opened() {
    let replacements: [fn(&Path); 2] =
        [|path| mkfifo(path, Mode::S_IRWXU).unwrap(), |path| symlink("/dev/zero", path).unwrap()];
    for replace in replacements {
        for (name, line, code) in [
            (PLAIN, "compare DIR", 2),
            ("plan.json", "verify DIR", 1),
            ("run.json", "judge DIR", 2),
            ("report.json", "verify DIR", 2),
            ("report.json", "diff DIR DIR", 2),
            ("report.json", "run suites --baseline DIR --out OUT", 2),
        ] {
            let dir = passing_run();
            fs::remove_file(dir.path().join(name)).unwrap();
            replace(&dir.path().join(name));
            assert_refused(&dir, line, code, "not a regular file");
        }
    }
}

#[test]
fn no_option_reads_a_huge_file_a_named_pipe_or_a_device() {
    let files = tempfile::tempdir().unwrap();
    let [huge, pipe, device] = ["huge", "pipe", "device"].map(|name| files.path().join(name));
    extend_sparsely(&huge, GIB);
    mkfifo(&pipe, Mode::S_IRWXU).unwrap();
    symlink("/dev/zero", &device).unwrap();
    let not_regular = "save its content to a file";
    for (file, message) in [(huge, "is larger than"), (pipe, not_regular), (device, not_regular)] {
        for line in [
            "plan --cluster FILE",
            "plan suites --server-config FILE",
            "report conformance DIR --implementation FILE",
            "try --file FILE --list",
            "try --no-file --broker kafka --dir OUT --list --message {event} --schema FILE -- sh",
            "try --no-file --broker kafka --dir OUT --list --samples FILE -- sh",
        ] {
            assert_refused(&files, &line.replace("FILE", file.to_str().unwrap()), 2, message);
        }
    }
}

#[test]
fn judge_does_not_write_through_a_link_or_into_a_pipe() {
    let dir = passing_run();
    let own_file = tempfile::NamedTempFile::new().unwrap();
    fs::write(own_file.path(), "mine").unwrap();
    mkfifo(&dir.path().join(".ackproof.lock"), Mode::S_IRWXU).unwrap();
    run_capped(&dir, "judge DIR").expect_exit_code(0);

    for name in ["junit.xml", "index.html"] {
        fs::remove_file(dir.path().join(name)).unwrap();
    }
    symlink(own_file.path(), dir.path().join("junit.xml")).unwrap();
    mkfifo(&dir.path().join("index.html"), Mode::S_IRWXU).unwrap();
    run_capped(&dir, "judge DIR").expect_exit_code(3);
    assert_eq!(fs::read_to_string(own_file.path()).unwrap(), "mine");
}
