//! Tests the runner's Kafka, Pulsar and PostgreSQL adapters against real servers. Each test writes
//! known data with another client, and checks what the adapter reads. This file starts a server
//! with `docker` and the adapter's `ServerSpec`, and removes it on drop.
//!
//! For other versions, set `ACKPROOF_LIVE_KAFKA`, `ACKPROOF_LIVE_PULSAR` or
//! `ACKPROOF_LIVE_POSTGRES`.

#![allow(clippy::unwrap_used)]

mod auditing;
pub mod database;
mod kafka;
mod migrations;
mod pulsar;
mod seeds;
mod topics;
mod worker_schema;

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ackproof::internals::{
    Broker, BrokerKind, DeadLetterTopology, Destination, ImageChoice, PollOutcome,
    ResourcePresence, ServerAddresses, ServerSpec, SubscriptionType, Topology, broker_spec,
    candidate_names, connect_broker, wait_until,
};

use super::engine::has_image;

/// The versions to test, from a variable like `ACKPROOF_LIVE_KAFKA=4.3.1,4.4.0`.
pub fn pins_from_env(variable: &str, default: &str) -> Vec<String> {
    let list = std::env::var(variable).unwrap_or_else(|_| default.to_owned());
    list.split(',').map(str::to_owned).collect()
}

/// A broker in a container, and the adapter under test.
pub struct BrokerServer {
    container: Container,
    spec: ServerSpec,
    pub addresses: ServerAddresses,
    pub broker: Arc<dyn Broker>,
}

impl BrokerServer {
    /// Starts the broker and waits until the adapter's readiness probe succeeds.
    pub async fn start(kind: BrokerKind, pin: &str) -> Self {
        let addresses = free_addresses();
        let spec = broker_spec(kind, pin, &BTreeMap::new(), addresses.clone()).unwrap();
        let container = Container::start(&spec, addresses.link);
        let broker = connect_broker(kind, &addresses).unwrap();
        let server = Self { container, spec, addresses, broker };
        let started = Instant::now();
        server.wait_for_broker().await;
        eprintln!("{kind} {pin}: ready after {} ms", started.elapsed().as_millis());
        server
    }

    async fn wait_for_broker(&self) {
        wait_until_ready("the server", async || self.broker.probe_ready().await).await;
    }

    /// Sends SIGKILL, starts the same container again and waits until it is ready.
    pub async fn kill_and_restart(&self) {
        docker(&["kill".to_owned(), "-s".to_owned(), "KILL".to_owned(), self.container.id.clone()]);
        docker(&["start".to_owned(), self.container.id.clone()]);
        let started = Instant::now();
        self.wait_for_broker().await;
        eprintln!("{}: ready {} ms after a crash", self.spec.kind, started.elapsed().as_millis());
    }

    /// Runs the command that prints the server's version, if its spec has one.
    pub fn run_attest_command(&self) -> Option<String> {
        let command = self.spec.attest_command.clone()?;
        Some(docker(&[vec!["exec".to_owned(), self.container.id.clone()], command].concat()))
    }
}

/// A container and its data volume. Dropping it removes both.
struct Container {
    id: String,
    volume: String,
}

impl Container {
    /// `port` makes the volume's name unique.
    fn start(spec: &ServerSpec, port: u16) -> Self {
        let volume = format!("ackproof-live-{port}");
        let mut arguments = vec!["run".to_owned(), "-d".to_owned()];
        arguments.extend(["-v".to_owned(), format!("{volume}:{}", spec.data_path)]);
        if let Ok(network) = std::env::var("ACKPROOF_LIVE_NETWORK") {
            arguments.extend(["--network".to_owned(), network]);
        }
        for (host_port, container_port) in &spec.ports {
            arguments.extend(["-p".to_owned(), format!("127.0.0.1:{host_port}:{container_port}")]);
        }
        for (name, value) in &spec.env {
            arguments.extend(["-e".to_owned(), format!("{name}={value}")]);
        }
        arguments.push(server_image(spec));
        arguments.extend(spec.command.clone());
        Self { id: docker(&arguments), volume }
    }
}

/// The local image if there is one, as in a run. `docker run` pulls the upstream one.
fn server_image(spec: &ServerSpec) -> String {
    let choice =
        if has_image(&spec.local_image) { ImageChoice::Local } else { ImageChoice::Upstream };
    candidate_names(spec, choice).remove(0)
}

impl Drop for Container {
    fn drop(&mut self) {
        let _ = Command::new("docker").args(["rm", "-f", "-v", &self.id]).output();
        let _ = Command::new("docker").args(["volume", "rm", "-f", &self.volume]).output();
    }
}

async fn wait_until_ready<E: ToString>(description: &str, probe: impl AsyncFn() -> Result<(), E>) {
    let deadline = Instant::now() + Duration::from_secs(180);
    wait_until(description, deadline, Duration::from_millis(50), || async {
        match probe().await {
            Ok(()) => PollOutcome::Done(()),
            Err(error) => PollOutcome::NotYet(error.to_string()),
        }
    })
    .await
    .unwrap();
}

fn docker(arguments: &[String]) -> String {
    let output = Command::new("docker").args(arguments).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "docker {}: {stderr}", arguments.join(" "));
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

/// Addresses on pseudo-random free ports below the kernel's ephemeral range.
fn free_addresses() -> ServerAddresses {
    let mut seed = u64::from(std::process::id()) ^ u64::from(clock_nanos());
    let mut next_free_port = || loop {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        let port = 20_000 + u16::try_from((seed >> 33) % 12_000).unwrap();
        if TcpListener::bind(("127.0.0.1", port)).is_ok() {
            return port;
        }
    };
    let client_port = next_free_port();
    let observer = next_free_port();
    // These tests have no proxy, so `link` is the server's own port.
    ServerAddresses { link: client_port, behind_link: client_port, observer, member: None }
}

fn clock_nanos() -> u32 {
    std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().subsec_nanos()
}

/// A source topic with the groups or subscriptions `billing` and `shipping`, and a DLQ.
pub fn topology(
    partitions: u32,
    dlq_topic: ResourcePresence,
    dlq_subscription: ResourcePresence,
) -> Topology {
    let shared = Destination { subscription: SubscriptionType::Shared, group: BTreeMap::new() };
    Topology {
        provider: None,
        partitions,
        nodes: 1,
        destinations: BTreeMap::from([
            ("billing".to_owned(), shared.clone()),
            ("shipping".to_owned(), shared),
        ]),
        dead_letter: Some(DeadLetterTopology {
            topic: dlq_topic,
            subscription: dlq_subscription,
            partitions: None,
        }),
        server: BTreeMap::new(),
        database: BTreeMap::new(),
        settings: BTreeMap::new(),
    }
}
