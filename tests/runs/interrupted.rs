//! Interruptions: a signal, or the death of the runner itself, at any moment.

use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStderr, Stdio};
use std::time::{Duration, Instant};

use ackproof::wait::{self, PollOutcome};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::engine::{docker, left_of, runs};
use super::program::{command, ended, run, start};

const KAFKA_STORY: [&str; 4] =
    ["run", "suites", "--filter", "id(at-least-once/sigkill-before-ack@kafka*)"];

/// Reads the program's progress until a line holds all of the texts.
pub fn wait_for_line(lines: &mut impl BufRead, texts: &[&str]) {
    let mut seen = String::new();
    loop {
        let mut line = String::new();
        let read = lines.read_line(&mut line).expect("progress");
        assert!(read > 0, "the program ended before it said {texts:?}:\n{seen}");
        seen.push_str(&line);
        if texts.iter().all(|text| line.contains(text)) {
            return;
        }
    }
}

fn signal(child: &Child, signal: Signal) {
    kill(Pid::from_raw(child.id().cast_signed()), signal).expect("sent");
}

pub fn stderr(child: &mut Child) -> BufReader<ChildStderr> {
    BufReader::new(child.stderr.take().expect("a pipe"))
}

/// Polls until the condition holds; an unmet one fails the test. Between two looks the processor is
/// left to those that are looked at.
fn eventually(what: &str, condition: impl Fn() -> bool) {
    let (deadline, every) = (Instant::now() + Duration::from_secs(120), Duration::from_millis(5));
    let looks = wait::until(what, deadline, every, || async {
        if condition() {
            PollOutcome::Done(())
        } else {
            PollOutcome::NotYet(String::from("not yet"))
        }
    });
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    runtime.expect("a runtime").block_on(looks).expect("it came true");
}

/// Pids of the workers that a runner has started.
fn children_of(pid: u32) -> Vec<u32> {
    let path = format!("/proc/{pid}/task");
    let tasks = std::fs::read_dir(path).into_iter().flatten().flatten();
    tasks
        .filter_map(|task| std::fs::read_to_string(task.path().join("children")).ok())
        .flat_map(|text| {
            text.split_whitespace().filter_map(|pid| pid.parse().ok()).collect::<Vec<u32>>()
        })
        .filter(|pid| !is_reaper(*pid))
        .collect()
}

fn is_reaper(pid: u32) -> bool {
    std::fs::read(format!("/proc/{pid}/cmdline"))
        .is_ok_and(|line| line.starts_with(b"ackproof-reaper"))
}

fn alive(pid: u32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let state = stat.rsplit_once(") ").map(|(_, rest)| rest.chars().next());
    matches!(state, Some(Some(state)) if state != 'Z')
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn after_ctrl_c_reports_are_valid_and_nothing_is_left() {
    let (mut child, out) = start(&KAFKA_STORY);
    let mut lines = stderr(&mut child);
    wait_for_line(&mut lines, &["flow"]);
    signal(&child, Signal::SIGINT);
    let drain = std::thread::spawn(move || std::io::copy(&mut lines, &mut std::io::sink()));
    let ended = ended(child.wait_with_output().expect("it ends"), out);
    drain.join().expect("drained").expect("read");
    ended.expect_code(130).expect_strict_xml();
    let cell = ended.cell("at-least-once/sigkill-before-ack@kafka");
    assert_eq!(cell["outcome"], "inconclusive");
    assert_eq!(cell["cause"], "cancelled");
    let report = ended.report();
    assert_eq!(left_of(report["run"]["id"].as_str().expect("an id")), Vec::<String>::new());
}

/// A fault that holds somebody would go on until its unit's deadline, and the program with it.
#[test]
#[ignore = "starts containers; ci/test runs it"]
fn ctrl_c_ends_a_fault_that_holds_a_worker() {
    let (mut child, out) =
        start(&["run", "suites", "--filter", "id(ordering/partition-key@kafka*)"]);
    let mut lines = stderr(&mut child);
    // The consumer of the first event is held until the last one has its effect.
    wait_for_line(&mut lines, &["~any-partition: phase last"]);
    signal(&child, Signal::SIGINT);
    let rest = std::thread::spawn(move || std::io::read_to_string(&mut lines));
    ended(child.wait_with_output().expect("it ends"), out).expect_code(130);
    let rest = rest.join().expect("drained").expect("read");
    let interrupted = rest.split_once("interrupted: ").expect("it is told").1;
    assert!(!interrupted.contains("injected"), "{interrupted}");
}

/// Were boots not given up, the program would wait for a database that is never ready, far longer
/// than any test may take.
#[test]
#[ignore = "starts containers; ci/test runs it"]
fn ctrl_c_while_servers_boot_gives_the_boots_up() {
    let recipe = tempfile::tempdir().expect("a folder");
    let never_ready =
        "FROM ackproof/base-jre:bookworm-17\nENTRYPOINT [\"sh\", \"-c\", \"sleep 9999\"]\n";
    std::fs::write(recipe.path().join("Dockerfile"), never_ready).expect("written");
    docker(&["build", "-q", "-t", "ackproof/postgres:17.97", &recipe.path().display().to_string()]);
    let story = "id(violations/control-that-passes)";
    let (mut ours, out) =
        command(&["run", "fixtures/suites/violations", "--set", "stuck", "--filter", story]);
    ours.arg("--verbose");
    ours.env("ACKPROOF_BOOT_DEADLINE_S", "3600").stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = ours.spawn().expect("it starts");
    let mut lines = stderr(&mut child);
    // The broker is up, so the database has been booting for seconds.
    wait_for_line(&mut lines, &["server kafka 4.3.1: ready"]);
    signal(&child, Signal::SIGINT);
    let drain = std::thread::spawn(move || std::io::copy(&mut lines, &mut std::io::sink()));
    let ended = ended(child.wait_with_output().expect("it ends"), out);
    drain.join().expect("drained").expect("read");
    docker(&["rmi", "ackproof/postgres:17.97"]);
    ended.expect_code(130).expect_strict_xml();
    assert_eq!(ended.cell("violations/control-that-passes")["cause"], "cancelled");
    let report = ended.report();
    assert_eq!(left_of(report["run"]["id"].as_str().expect("an id")), Vec::<String>::new());
}

#[test]
#[ignore = "needs the engine; ci/test runs it"]
fn an_interrupted_build_is_ended_with_all_that_it_started() {
    let folder = ["--workers", "fixtures/hostile/slow-build"];
    let (mut child, out) = start(&[&KAFKA_STORY[..], &folder[..]].concat());
    let mut lines = stderr(&mut child);
    wait_for_line(&mut lines, &["building"]);
    eventually("the start of the build", || descendants_of(child.id()).len() >= 2);
    let build = descendants_of(child.id());
    signal(&child, Signal::SIGTERM);
    let drain = std::thread::spawn(move || std::io::copy(&mut lines, &mut std::io::sink()));
    let ended = ended(child.wait_with_output().expect("it ends"), out);
    drain.join().expect("drained").expect("read");
    ended.expect_code(130).expect_strict_xml();
    eventually("the end of the build", || !build.iter().any(|pid| alive(*pid)));
}

/// A worker that never says a word, and leaves its process id behind.
const MUTE: &str = "kind: worker
name: mute
language: sh
toolchain: {name: sh, probe: [sh, -c, echo]}
build: {command: [touch, \"{target}/made\"], artifact: \"{target}/made\"}
run: [sh, -c, \"echo $$ > pid; sleep 9999 & wait\"]
clients: {kafka: {library: mute, version: 1.0.0, capabilities: []}}
";

#[test]
fn a_signal_during_the_probes_ends_the_worker() {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("worker.yaml"), MUTE).expect("written");
    let place = folder.path().to_str().expect("UTF-8");
    let (child, out) = start(&["validate", "--worker", place]);
    let worker = || std::fs::read_to_string(folder.path().join("pid")).ok()?.trim().parse().ok();
    eventually("the start of the worker", || worker().is_some());
    let worker: u32 = worker().expect("a process id");
    let family = [vec![worker], descendants_of(worker)].concat();
    signal(&child, Signal::SIGTERM);
    ended(child.wait_with_output().expect("it ends"), out).expect_code(130);
    eventually("the end of the worker", || !family.iter().any(|pid| alive(*pid)));
}

fn descendants_of(pid: u32) -> Vec<u32> {
    let children = children_of(pid);
    let below: Vec<u32> = children.iter().flat_map(|child| descendants_of(*child)).collect();
    [children, below].concat()
}

/// Three moments: servers are booting, servers are ready, workers are at work.
#[test]
#[ignore = "starts containers; ci/test runs it"]
fn a_killed_runner_leaves_nothing_behind() {
    for moment in ["starting", "ready after", "flow"] {
        let (mut child, out) = start(&KAFKA_STORY);
        wait_for_line(&mut stderr(&mut child), &[moment]);
        if moment == "flow" {
            eventually("the start of a worker", || !children_of(child.id()).is_empty());
        }
        let workers = children_of(child.id());
        signal(&child, Signal::SIGKILL);
        child.wait().expect("reaped");
        eventually("the death of all workers", || !workers.iter().any(|pid| alive(*pid)));
        let run = ackproof::judge(out.path()).expect("a killed run can be judged").run;
        assert!(run.cancelled, "killed while {moment}");
        eventually("the clean-up", || !runs().contains(&run.id) && left_of(&run.id).is_empty());
    }
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn a_run_beside_a_killed_one_is_not_touched() {
    let (mut victim, _victims) = start(&KAFKA_STORY);
    let (mut other, out) = start(&KAFKA_STORY);
    let mut lines = stderr(&mut other);
    wait_for_line(&mut stderr(&mut victim), &["ready after"]);
    signal(&victim, Signal::SIGKILL);
    victim.wait().expect("reaped");
    run(&["clean"]).expect_code(0);
    let drain = std::thread::spawn(move || std::io::copy(&mut lines, &mut std::io::sink()));
    let ended = ended(other.wait_with_output().expect("it ends"), out);
    drain.join().expect("drained").expect("read");
    ended.expect_code(0);
    assert_eq!(ended.cell("at-least-once/sigkill-before-ack@kafka")["outcome"], "pass");
}

/// The engine is a socket that never answers, so the runner is killed before it starts anything.
#[test]
fn the_reaper_removes_the_lock_and_scratch_folder_of_its_own_run_only() {
    let state = tempfile::tempdir().expect("a folder");
    let (socket, locks) = (state.path().join("engine"), state.path().join("ackproof/runs"));
    let engine = std::os::unix::net::UnixListener::bind(&socket).expect("bound");
    engine.set_nonblocking(true).expect("set");
    let (mut runner, _out) = command(&KAFKA_STORY);
    runner.env("DOCKER_HOST", format!("unix://{}", socket.display()));
    let mut child = runner.env("XDG_STATE_HOME", state.path()).spawn().expect("it starts");
    let held = std::cell::OnceCell::new();
    eventually("a connection", || engine.accept().is_ok_and(|own| held.set(own).is_ok()));
    std::fs::write(locks.join("other.lock"), "").expect("written");
    let count = || std::fs::read_dir(&locks).expect("listed").count();
    let before = count();
    child.kill().expect("killed");
    child.wait().expect("reaped");
    assert_eq!(before, 3);
    eventually("the clean-up", || count() == 1);
    assert!(locks.join("other.lock").exists());
}
