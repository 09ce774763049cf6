//! Run options that are independent of each other, tested on two shared runs to save server boots.

use std::process::Command;
use std::sync::LazyLock;

use serde_json::Value;

use super::broken::KAFKA_STORY;
use super::engine::{docker, left_of};
use super::program::{Ended, command, ended, run, run_with};

// Statics are never dropped, so these hold observations and no files or containers.
static KEPT: LazyLock<KeptRun> = LazyLock::new(kept_run);
static PULLED: LazyLock<PulledRun> = LazyLock::new(pulled_run);

/// A run with `--keep`, `--jobs 4`, a fixed port range and a worker behind a launcher.
struct KeptRun {
    cell: Value,
    spans: Vec<(u64, u64)>,
    ports: Vec<u16>,
    after_run: Vec<String>,
    after_clean: Vec<String>,
    after_clean_all: Vec<String>,
}

/// The Rust worker as the child of a shell: it must still work, and be killed with the shell.
fn worker_behind_a_launcher() -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a temporary folder");
    run(&["export", "rust", folder.path().to_str().expect("UTF-8")]).expect_code(0);
    let path = folder.path().join("worker.yaml");
    let manifest = std::fs::read_to_string(&path).expect("a manifest");
    let (before, after) = manifest.split_once(r#"run: ["{artifact}"]"#).expect("a run command");
    let launcher = r#"run: [sh, -c, '"$0"; exit 0', "{artifact}"]"#;
    std::fs::write(&path, [before, launcher, after].concat()).expect("written");
    folder
}

fn kept_run() -> KeptRun {
    let folder = worker_behind_a_launcher();
    let worker = folder.path().to_str().expect("UTF-8");
    let ended = run_with(
        &["run", "suites", "--filter", KAFKA_STORY, "--keep", "--jobs", "4", "--workers", worker],
        &[("ACKPROOF_PORTS", "19200-19209")],
    );
    let report = ended.report();
    let id = report["run"]["id"].as_str().expect("an id");
    let (ports, after_run) = (ports_of(id), left_of(id));
    run(&["clean"]).expect_code(0);
    let after_clean = left_of(id);
    run(&["clean", "--all"]).expect_code(0);
    ended.expect_code(0);
    let cell = ended.cell("at-least-once/sigkill-before-ack@kafka");
    KeptRun {
        cell,
        spans: spans(&ended),
        ports,
        after_run,
        after_clean,
        after_clean_all: left_of(id),
    }
}

/// The ports that a run's containers publish, and the proxy port that Kafka advertises.
fn ports_of(run: &str) -> Vec<u16> {
    let label = format!("label=dev.ackproof.run={run}");
    let ports = docker(&["ps", "--filter", &label, "--format", "{{.Ports}}"]);
    let ids = docker(&["ps", "-q", "--filter", &label]);
    let proxies: Vec<String> = ids
        .lines()
        .map(|id| docker(&["inspect", "--format", "{{.Config.Env}}", id]))
        .filter_map(|env| Some(env.split("LINK://127.0.0.1:").nth(1)?.split(',').next()?.into()))
        .collect();
    let published = ports
        .split("127.0.0.1:")
        .skip(1)
        .map(|rest| rest[..rest.find('-').expect("->")].to_owned());
    published.chain(proxies).map(|port| port.parse().expect("a port")).collect()
}

/// A run with `--jobs 1` and `--images upstream`, against a temporary local registry.
struct PulledRun {
    report: Value,
    spans: Vec<(u64, u64)>,
}

fn pulled_run() -> PulledRun {
    let (mut ours, out) = command(&["run", "suites", "--filter", KAFKA_STORY, "--jobs", "1"]);
    // Only the arguments reach the wrapper, so the worker cannot be set by a variable.
    ours.args(["--images", "upstream", "--workers", "fixtures/workers/rust"]);
    let mut check = Command::new("ci/images/registry-check");
    check.current_dir(env!("CARGO_MANIFEST_DIR")).arg("--");
    check.arg(ours.get_program()).args(ours.get_args());
    let ended = ended(check.output().expect("it runs"), out);
    ended.expect_code(0);
    PulledRun { report: ended.report(), spans: spans(&ended) }
}

/// Start and end of each unit in milliseconds, sorted by start.
fn spans(ended: &Ended) -> Vec<(u64, u64)> {
    let record: Value = serde_json::from_str(&ended.text("run.json")).expect("JSON");
    let units = record["units"].as_object().expect("units");
    let ms = |unit: &Value, key: &str| unit[key].as_u64().expect("a number");
    let span = |unit| (ms(unit, "started_ms"), ms(unit, "started_ms") + ms(unit, "duration_ms"));
    let mut spans: Vec<_> = units.values().map(span).collect();
    spans.sort_unstable();
    spans
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn only_ports_of_the_configured_range_are_used() {
    let ports = &KEPT.ports;
    assert_eq!(ports.len(), 4, "{ports:?}");
    assert!(ports.iter().all(|port| (19200..=19209).contains(port)), "{ports:?}");
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn only_clean_all_removes_a_kept_run() {
    assert!(!KEPT.after_run.is_empty(), "`--keep` must keep the containers");
    assert!(!KEPT.after_clean.is_empty(), "`clean` must spare a kept run");
    assert_eq!(KEPT.after_clean_all, Vec::<String>::new());
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn a_worker_behind_a_launcher_works_and_is_killed_with_it() {
    let findings = KEPT.cell["findings"].as_array().expect("findings");
    let links = findings.iter().find(|f| f["check"] == "links_only").expect("links_only");
    // The shell has no socket, so these belong to its child.
    assert!(links["examined"].as_u64() > Some(0), "{links:#}");
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn units_overlap_only_with_several_jobs() {
    let (serial, parallel) = (&PULLED.spans, &KEPT.spans);
    assert!(serial.windows(2).all(|pair| pair[0].1 <= pair[1].0), "{serial:?}");
    assert!(parallel.windows(2).any(|pair| pair[0].1 > pair[1].0), "{parallel:?}");
}

#[test]
#[ignore = "starts containers; ci/test runs it"]
fn upstream_images_are_pulled_from_the_configured_registry() {
    let servers = PULLED.report["run"]["servers"].as_array().expect("servers");
    assert_eq!(servers.len(), 2);
    for server in servers {
        assert_eq!(server["source"], "upstream", "{server:#}");
        assert!(server["image"].as_str().is_some_and(|image| image.starts_with("127.0.0.1:")));
    }
}
