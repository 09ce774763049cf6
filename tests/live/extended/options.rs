//! Tests independent options of `run`. Each run has several, to save server boots.

use std::process::Command;

use serde_json::Value;

use crate::binary::{CliOutput, ackproof_command, collect_output, run, run_with_env};
use crate::engine::{docker, resources_of_run};
use crate::error_handling::KAFKA_SCENARIO;

/// A run with `--keep`, `--jobs 4`, a fixed port range and a worker behind a launcher.
struct KeptRun {
    cell: Value,
    unit_spans: Vec<UnitSpan>,
    ports: Vec<u16>,
    resources_after_run: Vec<String>,
    resources_after_clean: Vec<String>,
    resources_after_clean_all: Vec<String>,
}

/// The Rust worker as the child of a shell: it must still work, and be killed with the shell.
fn worker_behind_a_launcher() -> tempfile::TempDir {
    let worker_dir = tempfile::tempdir().expect("a temporary directory");
    run(&["export", "rust", worker_dir.path().to_str().expect("UTF-8")]).expect_exit_code(0);
    let path = worker_dir.path().join("worker.yaml");
    let manifest = std::fs::read_to_string(&path).expect("a manifest");
    let (before, after) = manifest.split_once(r#"run: ["{artifact}"]"#).expect("a run command");
    let launcher = r#"run: [sh, -c, '"$0"; exit 0', "{artifact}"]"#;
    std::fs::write(&path, [before, launcher, after].concat()).expect("written");
    worker_dir
}

fn run_and_keep_containers() -> KeptRun {
    let worker_dir = worker_behind_a_launcher();
    let worker_path = worker_dir.path().to_str().expect("UTF-8");
    let mut arguments = vec!["run", "suites", "--filter", KAFKA_SCENARIO];
    arguments.extend(["--keep", "--jobs", "4", "--workers", worker_path]);
    let output = run_with_env(&arguments, &[("ACKPROOF_PORTS", "19200-19209")]);
    let report = output.report();
    let run_id = report["run"]["id"].as_str().expect("a run id");
    let ports = ports_of_run(run_id);
    let resources_after_run = resources_of_run(run_id);
    run(&["clean"]).expect_exit_code(0);
    let resources_after_clean = resources_of_run(run_id);
    run(&["clean", "--all"]).expect_exit_code(0);
    output.expect_exit_code(0);
    KeptRun {
        cell: output.cell("at-least-once/sigkill-before-ack@kafka"),
        unit_spans: read_unit_spans(&output),
        ports,
        resources_after_run,
        resources_after_clean,
        resources_after_clean_all: resources_of_run(run_id),
    }
}

/// The ports that a run's containers publish, and the proxy port that Kafka advertises.
fn ports_of_run(run_id: &str) -> Vec<u16> {
    let filter = format!("label=dev.ackproof.run={run_id}");
    let mut ports = Vec::new();
    // Each mapping looks like `127.0.0.1:19200->9092/tcp`.
    let mappings = docker(&["ps", "--filter", &filter, "--format", "{{.Ports}}"]);
    for mapping in mappings.split("127.0.0.1:").skip(1) {
        let (host_port, _) = mapping.split_once('-').expect("->");
        ports.push(host_port.parse().expect("a port"));
    }
    for container in docker(&["ps", "-q", "--filter", &filter]).lines() {
        let environment = docker(&["inspect", "--format", "{{.Config.Env}}", container]);
        if let Some(listeners) = environment.split("LINK://127.0.0.1:").nth(1) {
            let proxy_port = listeners.split(',').next().unwrap_or_default();
            ports.push(proxy_port.parse().expect("a port"));
        }
    }
    ports
}

/// A run with `--jobs 1` and `--images upstream`, against a temporary local registry.
struct PulledRun {
    report: Value,
    unit_spans: Vec<UnitSpan>,
}

fn run_with_pulled_images() -> PulledRun {
    let (mut runner, out_dir) =
        ackproof_command(&["run", "suites", "--filter", KAFKA_SCENARIO, "--jobs", "1"]);
    // Only the arguments reach the wrapper, so the worker cannot be set by a variable.
    runner.args(["--images", "upstream", "--workers", "fixtures/workers/rust"]);
    let mut wrapper = Command::new("ci/images/registry-check");
    wrapper.current_dir(env!("CARGO_MANIFEST_DIR")).arg("--");
    wrapper.arg(runner.get_program()).args(runner.get_args());
    let output = collect_output(wrapper.output().expect("the wrapper runs"), out_dir);
    output.expect_exit_code(0);
    PulledRun { report: output.report(), unit_spans: read_unit_spans(&output) }
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct UnitSpan {
    start_ms: u64,
    end_ms: u64,
}

/// When each unit ran, sorted by start.
fn read_unit_spans(output: &CliOutput) -> Vec<UnitSpan> {
    let run_record: Value = serde_json::from_str(&output.read_file("run.json")).expect("JSON");
    let mut spans = Vec::new();
    for unit in run_record["units"].as_object().expect("units").values() {
        let start_ms = unit["started_ms"].as_u64().expect("a number");
        let duration_ms = unit["duration_ms"].as_u64().expect("a number");
        spans.push(UnitSpan { start_ms, end_ms: start_ms + duration_ms });
    }
    spans.sort_unstable();
    spans
}

#[test]
#[ignore = "needs a container engine"]
fn a_run_obeys_keep_several_jobs_a_port_range_and_a_launcher() {
    let kept = run_and_keep_containers();

    let ports = &kept.ports;
    assert_eq!(ports.len(), 4, "{ports:?}");
    assert!(ports.iter().all(|port| (19200..=19209).contains(port)), "{ports:?}");

    assert!(!kept.resources_after_run.is_empty(), "`--keep` must keep the containers");
    assert!(!kept.resources_after_clean.is_empty(), "`clean` must spare a kept run");
    assert_eq!(kept.resources_after_clean_all, Vec::<String>::new());

    let findings = kept.cell["findings"].as_array().expect("findings");
    let proxy_check = findings.iter().find(|finding| finding["check"] == "links_only");
    let proxy_check = proxy_check.expect("links_only");
    // The shell has no socket, so the examined sockets belong to its child.
    assert!(proxy_check["examined"].as_u64() > Some(0), "{proxy_check:#}");

    let parallel = &kept.unit_spans;
    assert!(parallel.windows(2).any(|pair| pair[0].end_ms > pair[1].start_ms), "{parallel:?}");
}

#[test]
#[ignore = "needs a container engine"]
fn a_run_obeys_one_job_and_pulls_from_the_configured_registry() {
    let pulled = run_with_pulled_images();

    let serial = &pulled.unit_spans;
    assert!(serial.windows(2).all(|pair| pair[0].end_ms <= pair[1].start_ms), "{serial:?}");

    let servers = pulled.report["run"]["servers"].as_array().expect("servers");
    assert_eq!(servers.len(), 2);
    for server in servers {
        assert_eq!(server["source"], "upstream", "{server:#}");
        assert!(server["image"].as_str().is_some_and(|image| image.starts_with("127.0.0.1:")));
    }
}
