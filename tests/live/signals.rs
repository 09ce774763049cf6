//! Sends SIGINT, SIGTERM or SIGKILL to the runner at different stages of a run. The reports must
//! stay valid, and no process or container may be left behind.

use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStderr, Stdio};
use std::time::{Duration, Instant};

use ackproof::internals::{PollOutcome, wait_until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

use super::binary::{CliOutput, ackproof_command, collect_output, run, spawn_ackproof};
use super::consumers::path_with_python;
use super::engine::{docker, expect_cleaned_up, list_run_ids, resources_of_run};
use super::try_and_chaos::service_arguments;

const RUN_KAFKA_SCENARIO: [&str; 4] =
    ["run", "suites", "--filter", "id(at-least-once/sigkill-before-ack@kafka*)"];

/// Takes the runner's standard error, on which it prints its progress.
pub fn take_stderr(child: &mut Child) -> BufReader<ChildStderr> {
    BufReader::new(child.stderr.take().expect("a pipe"))
}

/// Reads the runner's progress until a line contains all of `parts`.
pub fn wait_for_line(progress: &mut impl BufRead, parts: &[&str]) {
    let mut earlier_lines = String::new();
    loop {
        let mut line = String::new();
        let length = progress.read_line(&mut line).expect("progress");
        assert!(length > 0, "ackproof exited before it printed {parts:?}:\n{earlier_lines}");
        earlier_lines.push_str(&line);
        if parts.iter().all(|part| line.contains(part)) {
            return;
        }
    }
}

/// Waits for the runner to exit. Discards its progress meanwhile, so that the pipe cannot fill up.
pub(super) fn wait_for_exit(
    child: Child,
    mut progress: BufReader<ChildStderr>,
    out_dir: TempDir,
) -> CliOutput {
    let drain = std::thread::spawn(move || std::io::copy(&mut progress, &mut std::io::sink()));
    let output = collect_output(child.wait_with_output().expect("ackproof exits"), out_dir);
    drain.join().expect("drained").expect("read");
    output
}

pub(super) fn send_signal(child: &Child, signal: Signal) {
    kill(Pid::from_raw(child.id().cast_signed()), signal).expect("sent");
}

/// Polls until the condition is true, and fails the test at the deadline. It sleeps between polls
/// to leave the CPU to the processes under test.
pub(super) fn eventually(description: &str, condition: impl Fn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(120);
    let interval = Duration::from_millis(5);
    let polling = wait_until(description, deadline, interval, || async {
        if condition() {
            PollOutcome::Done(())
        } else {
            PollOutcome::NotYet(String::from("not yet"))
        }
    });
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    runtime.expect("a runtime").block_on(polling).expect("the condition becomes true");
}

/// The ids of the child processes, except the runner's reaper, which cleans up after it.
fn children_of(pid: u32) -> Vec<u32> {
    let Ok(threads) = std::fs::read_dir(format!("/proc/{pid}/task")) else { return Vec::new() };
    let mut children = Vec::new();
    for thread in threads.flatten() {
        let pids = std::fs::read_to_string(thread.path().join("children")).unwrap_or_default();
        children.extend(pids.split_whitespace().filter_map(|child| child.parse::<u32>().ok()));
    }
    children.retain(|child| !is_reaper(*child));
    children
}

fn descendants_of(pid: u32) -> Vec<u32> {
    let children = children_of(pid);
    let deeper: Vec<u32> = children.iter().flat_map(|child| descendants_of(*child)).collect();
    [children, deeper].concat()
}

fn is_reaper(pid: u32) -> bool {
    std::fs::read(format!("/proc/{pid}/cmdline"))
        .is_ok_and(|cmdline| cmdline.starts_with(b"ackproof-reaper"))
}

/// A zombie does not count as alive.
fn is_alive(pid: u32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let state = stat.rsplit_once(") ").and_then(|(_, fields)| fields.chars().next());
    state.is_some_and(|state| state != 'Z')
}

#[test]
#[ignore = "needs a container engine"]
fn after_ctrl_c_reports_are_valid_and_nothing_is_left() {
    let (mut child, out_dir) = spawn_ackproof(&RUN_KAFKA_SCENARIO);
    let mut progress = take_stderr(&mut child);
    wait_for_line(&mut progress, &["flow"]);
    send_signal(&child, Signal::SIGINT);
    let output = wait_for_exit(child, progress, out_dir);
    output.expect_exit_code(130).expect_well_formed_junit();
    let cell = output.cell("at-least-once/sigkill-before-ack@kafka");
    assert_eq!(cell["outcome"], "inconclusive");
    assert_eq!(cell["cause"], "cancelled");
    expect_cleaned_up(&output);
}

#[test]
#[ignore = "needs a container engine"]
fn sigterm_during_a_worker_build_ends_all_build_processes() {
    let mut arguments = RUN_KAFKA_SCENARIO.to_vec();
    arguments.extend(["--workers", "fixtures/testdata/hostile/slow-build"]);
    let (mut child, out_dir) = spawn_ackproof(&arguments);
    let mut progress = take_stderr(&mut child);
    wait_for_line(&mut progress, &["building"]);
    eventually("the start of the build", || descendants_of(child.id()).len() >= 2);
    let build_pids = descendants_of(child.id());
    send_signal(&child, Signal::SIGTERM);
    let output = wait_for_exit(child, progress, out_dir);
    output.expect_exit_code(130).expect_well_formed_junit();
    eventually("the end of the build", || !build_pids.iter().any(|pid| is_alive(*pid)));
}

/// A worker that writes its process id to the file `pid`, and never sends a message.
const SILENT_WORKER_MANIFEST: &str = "kind: worker
name: mute
language: sh
toolchain: {name: sh, probe: [sh, -c, echo]}
build: {command: [touch, \"{target}/made\"], artifact: \"{target}/made\"}
run: [sh, -c, \"echo $$ > pid; sleep 9999 & wait\"]
clients: {kafka: {library: mute, version: 1.0.0, capabilities: []}}
";

#[test]
fn sigterm_during_the_protocol_probes_ends_the_worker() {
    let worker_dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(worker_dir.path().join("worker.yaml"), SILENT_WORKER_MANIFEST).expect("written");
    let worker_path = worker_dir.path().to_str().expect("UTF-8");
    let (child, out_dir) = spawn_ackproof(&["validate", "--worker", worker_path]);
    let pid_file = worker_dir.path().join("pid");
    let read_pid = || std::fs::read_to_string(&pid_file).ok()?.trim().parse::<u32>().ok();
    eventually("the start of the worker", || read_pid().is_some());
    let worker_pid = read_pid().expect("a process id");
    let process_tree = [vec![worker_pid], descendants_of(worker_pid)].concat();
    send_signal(&child, Signal::SIGTERM);
    collect_output(child.wait_with_output().expect("ackproof exits"), out_dir)
        .expect_exit_code(130);
    eventually("the end of the worker", || !process_tree.iter().any(|pid| is_alive(*pid)));
}

/// The engine is a socket that never responds, so the runner is killed before it starts anything.
#[test]
fn the_reaper_removes_the_lock_and_scratch_folder_of_its_own_run_only() {
    let state_dir = tempfile::tempdir().expect("a temporary directory");
    let socket_path = state_dir.path().join("engine");
    let runs_dir = state_dir.path().join("ackproof/runs");
    let engine = std::os::unix::net::UnixListener::bind(&socket_path).expect("bound");
    engine.set_nonblocking(true).expect("set");
    let (mut runner, _out_dir) = ackproof_command(&RUN_KAFKA_SCENARIO);
    runner.env("DOCKER_HOST", format!("unix://{}", socket_path.display()));
    runner.env("XDG_STATE_HOME", state_dir.path());
    let mut child = runner.spawn().expect("ackproof starts");
    // The connection stays open, so that the runner keeps waiting for a response.
    let connection = std::cell::OnceCell::new();
    eventually("a connection", || {
        engine.accept().is_ok_and(|accepted| connection.set(accepted).is_ok())
    });
    std::fs::write(runs_dir.join("other.lock"), "").expect("written");
    let count_entries = || std::fs::read_dir(&runs_dir).expect("listed").count();
    let entries_before_kill = count_entries();
    child.kill().expect("killed");
    child.wait().expect("reaped");
    assert_eq!(entries_before_kill, 3);
    eventually("the clean-up", || count_entries() == 1);
    assert!(runs_dir.join("other.lock").exists());
}

/// The start of any other run would remove the leftovers that these tests look for.
mod exclusive {
    use super::*;

    /// Kills the runner while servers boot, when they are ready, and while workers handle events.
    #[test]
    #[ignore = "needs a container engine"]
    fn a_killed_runner_leaves_nothing_behind() {
        for stage in ["starting", "ready after", "flow"] {
            let (mut child, out_dir) = spawn_ackproof(&RUN_KAFKA_SCENARIO);
            wait_for_line(&mut take_stderr(&mut child), &[stage]);
            if stage == "flow" {
                eventually("the start of a worker", || !children_of(child.id()).is_empty());
            }
            let worker_pids = children_of(child.id());
            send_signal(&child, Signal::SIGKILL);
            child.wait().expect("reaped");
            eventually("the end of all workers", || !worker_pids.iter().any(|pid| is_alive(*pid)));
            let killed_run =
                ackproof::judge(out_dir.path()).expect("a killed run can be judged").run;
            assert!(killed_run.cancelled, "killed at `{stage}`");
            let run_id = &killed_run.id;
            eventually("the clean-up", || {
                !list_run_ids().contains(run_id) && resources_of_run(run_id).is_empty()
            });
        }
    }
}

mod extended {
    use super::*;

    #[test]
    #[ignore = "needs a container engine"]
    fn cleaning_up_a_killed_run_spares_a_concurrent_run() {
        let (mut victim, _victim_out_dir) = spawn_ackproof(&RUN_KAFKA_SCENARIO);
        let (mut survivor, out_dir) = spawn_ackproof(&RUN_KAFKA_SCENARIO);
        let progress = take_stderr(&mut survivor);
        wait_for_line(&mut take_stderr(&mut victim), &["ready after"]);
        send_signal(&victim, Signal::SIGKILL);
        victim.wait().expect("reaped");
        run(&["clean"]).expect_exit_code(0);
        let output = wait_for_exit(survivor, progress, out_dir);
        output.expect_exit_code(0);
        assert_eq!(output.cell("at-least-once/sigkill-before-ack@kafka")["outcome"], "pass");
    }

    /// Otherwise the fault, and the runner with it, would continue until the unit's deadline.
    #[test]
    #[ignore = "needs a container engine"]
    fn ctrl_c_cancels_a_fault_that_pauses_a_worker() {
        let (mut child, out_dir) =
            spawn_ackproof(&["run", "suites", "--filter", "id(ordering/partition-key@kafka*)"]);
        let mut progress = take_stderr(&mut child);
        // The consumer of the first event is paused until the last event has its effect.
        wait_for_line(&mut progress, &["~any-partition: phase last"]);
        send_signal(&child, Signal::SIGINT);
        let reader = std::thread::spawn(move || std::io::read_to_string(&mut progress));
        collect_output(child.wait_with_output().expect("ackproof exits"), out_dir)
            .expect_exit_code(130);
        let remaining = reader.join().expect("drained").expect("read");
        let (_, after_signal) =
            remaining.split_once("interrupted: ").expect("the signal is reported");
        assert!(!after_signal.contains("injected"), "{after_signal}");
    }

    /// Otherwise the held request would keep the run alive until its deadline.
    #[test]
    #[ignore = "needs a container engine"]
    fn ctrl_c_cancels_a_fault_that_holds_a_request() {
        let options = "--broker kafka --only no-response-write --outage 1000";
        let (mut runner, out_dir) = ackproof_command(&["try", "--dir"]);
        runner.arg(out_dir.path()).args(options.split(' '));
        runner.args(service_arguments("inbox").split(' ')).env("PATH", path_with_python());
        let mut child = runner.spawn().expect("ackproof starts");
        eventually("a held request", || {
            let histories = std::fs::read_dir(out_dir.path().join("out/histories"));
            let files = histories.into_iter().flatten().flatten();
            let mut texts = files.flat_map(|file| std::fs::read_to_string(file.path()));
            texts.any(|text| text.contains("frame_struck"))
        });
        send_signal(&child, Signal::SIGINT);
        eventually("the report", || out_dir.path().join("out/report.json").exists());
        assert_eq!(child.wait().expect("ackproof exits").code(), Some(130));
    }

    /// Otherwise the runner would wait for an hour for a database that never becomes ready.
    #[test]
    #[ignore = "needs a container engine"]
    fn ctrl_c_cancels_the_wait_for_booting_servers() {
        let context_dir = tempfile::tempdir().expect("a temporary directory");
        let never_ready =
            "FROM ackproof/base-jre:25\nENTRYPOINT [\"sh\", \"-c\", \"sleep 9999\"]\n";
        std::fs::write(context_dir.path().join("Dockerfile"), never_ready).expect("written");
        let context_path = context_dir.path().display().to_string();
        docker(&["build", "-q", "-t", "ackproof/postgres:17.97", &context_path]);
        let filter = "id(violations/control-that-passes)";
        let (mut runner, out_dir) = ackproof_command(&[
            "run",
            "fixtures/suites/violations",
            "--set",
            "stuck",
            "--filter",
            filter,
        ]);
        runner.arg("--verbose");
        runner
            .env("ACKPROOF_BOOT_DEADLINE_S", "3600")
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = runner.spawn().expect("ackproof starts");
        let mut progress = take_stderr(&mut child);
        // The broker is up, so the database has been booting for seconds.
        wait_for_line(&mut progress, &["server kafka 4.4.0: ready"]);
        send_signal(&child, Signal::SIGINT);
        let output = wait_for_exit(child, progress, out_dir);
        docker(&["rmi", "ackproof/postgres:17.97"]);
        output.expect_exit_code(130).expect_well_formed_junit();
        assert_eq!(output.cell("violations/control-that-passes")["cause"], "cancelled");
        expect_cleaned_up(&output);
    }
}
