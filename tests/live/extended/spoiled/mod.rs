//! Runs a faulty consumer with `--cluster` on a broker whose responses a proxy spoils. The runner
//! must neither crash, hang nor pass it. `ACKPROOF_LIVE_SEED`, up to 255, selects other spoiled
//! values.

mod proxy;

use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ackproof::internals::{BrokerKind, PollOutcome, wait_until};
use futures_util::StreamExt;
use kafka_protocol::messages::ApiKey;
use parking_lot::Mutex;

use self::proxy::{DEFECTS, Defect, REQUESTS, Spoiler};
use crate::adapters::BrokerServer;
use crate::binary::{CliOutput, ackproof_command};

const SUITE: &str = "fixtures/suites/acks-before-effect.yaml";
/// Longer than all the timeouts that one run can meet in a row.
const RUN_LIMIT: Duration = Duration::from_secs(600);
/// The runs mostly wait.
const CONCURRENT_RUNS: usize = 7;

/// Returns the output, and the number of responses that were spoiled.
async fn run_through_proxy(broker_port: u16, spoiler: Spoiler) -> (CliOutput, u32) {
    let spoiler = Arc::new(Mutex::new(spoiler));
    let port = proxy::start(broker_port, Arc::clone(&spoiler));
    let files = tempfile::tempdir().expect("a temporary directory");
    let (cluster, log) = (files.path().join("cluster.yaml"), files.path().join("log"));
    let text = format!(
        "{{broker: kafka, vendor: x, version: 4.4.0, address: '127.0.0.1:{port}', tls: false}}"
    );
    std::fs::write(&cluster, text).expect("a writable directory");
    let cluster = cluster.to_str().expect("UTF-8");
    let (mut command, out_dir) = ackproof_command(&["run", SUITE, "--cluster", cluster]);
    let log_file = std::fs::File::create(&log).expect("a writable directory");
    command.stdout(Stdio::from(log_file.try_clone().expect("a file"))).stderr(log_file);
    let runner = Mutex::new(command.spawn().expect("ackproof starts"));
    let deadline = Instant::now() + RUN_LIMIT;
    let status = wait_until("the run to end", deadline, Duration::from_millis(100), || async {
        match runner.lock().try_wait().expect("a child process") {
            Some(status) => PollOutcome::Done(status),
            None => PollOutcome::NotYet(String::from("it is running")),
        }
    });
    let status = status.await;
    let mut runner = runner.into_inner();
    runner.kill().and_then(|()| runner.wait()).expect("a child process");
    let output = CliOutput {
        exit_code: status.as_ref().ok().and_then(|status| status.code()).unwrap_or(-1),
        stdout: format!("{status:?}"),
        stderr: std::fs::read_to_string(log).expect("the log"),
        out_dir,
    };
    let spoiled_count = spoiler.lock().spoiled_count;
    (output, spoiled_count)
}

/// Describes the run if it went wrong.
async fn find_misbehaviour(broker_port: u16, target: (ApiKey, Defect), seed: u8) -> Option<String> {
    let started = Instant::now();
    let spoiler = Spoiler::new(Some(target), seed);
    let (output, spoiled_count) = run_through_proxy(broker_port, spoiler).await;
    let CliOutput { exit_code, stdout: status, stderr: log, .. } = &output;
    let seconds = started.elapsed().as_secs();
    eprintln!("{target:?}: {spoiled_count} spoiled, exit code {exit_code} in {seconds} s\n{log}");
    if spoiled_count == 0 || ![1, 3].contains(exit_code) || log.contains("panicked") {
        return Some(format!("{target:?} with seed {seed}: {status}"));
    }
    if output.path("report.json").exists() {
        output.expect_verified();
    }
    None
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a container engine"]
async fn spoiled_responses_neither_crash_the_runner_nor_pass_a_loss() {
    let seed =
        std::env::var("ACKPROOF_LIVE_SEED").map_or(1, |seed| seed.parse().expect("up to 255"));
    let server = BrokerServer::start(BrokerKind::Kafka, "4.4.0").await;
    let port = server.addresses.link;
    let (unspoiled, _) = run_through_proxy(port, Spoiler::new(None, seed)).await;
    unspoiled.expect_exit_code(1);

    let targets = REQUESTS.into_iter().flat_map(|key| DEFECTS.map(|defect| (key, defect)));
    let runs =
        futures_util::stream::iter(targets).map(|target| find_misbehaviour(port, target, seed));
    let problems: Vec<_> = runs.buffer_unordered(CONCURRENT_RUNS).collect().await;
    assert_eq!(Vec::from_iter(problems.into_iter().flatten()), Vec::<String>::new());
}
