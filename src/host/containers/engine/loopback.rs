//! Checks that the ports an engine publishes appear on this process's 127.0.0.1.
//! They do not with a remote engine, with docker:dind, or in a container with its own network.

use std::collections::{BTreeMap, HashMap};
use std::io::ErrorKind;
use std::net::{Ipv4Addr, TcpListener};
use std::time::{Duration, Instant};

use bollard::errors::Error;
use bollard::models::{ContainerCreateBody, HostConfig, PortBinding};
use bollard::query_parameters::ListImagesOptions;
use tokio::net::{TcpStream, lookup_host};

use super::{DockerEngine, is_port_taken};
use crate::host::env::EnvError;
use crate::host::env::docker::RUNNER_IMAGE_ADVICE;
use crate::host::env::docker::queries::inspect;
use crate::host::env::ports::PortAllocator;
use crate::host::env::run_lock::{Keep, RunLock};
use crate::host::env::settings::ServerSettings;
use crate::host::wait::{self, PollOutcome};

/// An engine in a virtual machine forwards a port shortly after the container starts.
const FORWARDING_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const PROBE_PORT: &str = "9/tcp";
/// Another process can take a port between its allocation and its use.
const PORT_ATTEMPTS: u32 = 5;

impl DockerEngine {
    /// Connects, and rejects an engine on another host before any image is pulled.
    pub(crate) async fn connect_for_servers() -> Result<Self, EnvError> {
        let engine = Self::connect().await?;
        if engine.has_remote_address().await {
            engine.probe_ports().await?;
        }
        Ok(engine)
    }

    /// Publishes a port from an idle container. Returns false if there is no image to do it with.
    pub(crate) async fn probe_ports(&self) -> Result<bool, EnvError> {
        let images = self.docker.list_images(None::<ListImagesOptions>).await.map_err(failed)?;
        let mut names = images.into_iter().flat_map(|image| image.repo_tags).collect::<Vec<_>>();
        names.retain(|name| is_server_image(name));
        let Some(image) = names.first() else {
            if self.has_remote_address().await {
                let mut error = self.not_local_error();
                error.detail.push_str(" (for a proxy to a local engine, run `ackproof images`)");
                return Err(error);
            }
            return Ok(false);
        };
        let lock = RunLock::acquire(Keep::Nothing)?;
        // Invalid settings have their own error.
        let settings = ServerSettings::from_environment().ok();
        let ports = PortAllocator::new(settings.and_then(|settings| settings.ports));
        let mut attempts = 1;
        loop {
            let port = ports.allocate()?;
            match self.is_published(probe_container(image, port, lock.labels()), port).await {
                Ok(true) => return Ok(true),
                Ok(false) => return Err(self.not_local_error()),
                Err(error) if attempts < PORT_ATTEMPTS && is_port_taken(&error.to_string()) => {
                    attempts += 1;
                }
                Err(error) => return Err(failed(error)),
            }
        }
    }

    async fn is_published(&self, probe: ContainerCreateBody, port: u16) -> Result<bool, Error> {
        let id = self.docker.create_container(None, probe).await?.id;
        let started = self.docker.start_container(&id, None).await;
        let has_appeared = started.is_ok() && port_appears(port, FORWARDING_TIMEOUT).await;
        self.remove_container_or_warn(&id).await;
        started.map(|_| has_appeared)
    }

    /// Fails if the container is running but its published port is not on this loopback.
    pub(super) async fn check_port(&self, id: &str, port: u16) -> Result<(), EnvError> {
        if port_appears(port, FORWARDING_TIMEOUT).await {
            return Ok(());
        }
        // A server that has exited has no ports. The readiness check reports it, with its log.
        let container = inspect(&self.docker, id).await.ok();
        let running = container.and_then(|container| container.state?.running);
        if running == Some(true) { Err(self.not_local_error()) } else { Ok(()) }
    }

    /// Only an address of this network namespace can be bound.
    async fn has_remote_address(&self) -> bool {
        let Some(address) = self.endpoint.tcp_address() else { return false };
        let Ok(mut resolved) = lookup_host(address).await else { return false };
        resolved.all(|address| TcpListener::bind((address.ip(), 0)).is_err())
    }

    fn not_local_error(&self) -> EnvError {
        EnvError::new(
            format!("the engine at {} does not publish ports on this 127.0.0.1", self.endpoint),
            format!(
                "it is on another host or in another network namespace, as with docker:dind; \
                 {RUNNER_IMAGE_ADVICE}"
            ),
        )
    }
}

fn failed(error: Error) -> EnvError {
    EnvError::new("cannot start a test container", error)
}

/// Server images are known to contain `sleep`, and the user expects ackproof to start them.
fn is_server_image(name: &str) -> bool {
    let last_segment = name.rsplit('/').next().unwrap_or(name);
    ["kafka:", "pulsar:", "postgres:"].iter().any(|server| last_segment.starts_with(server))
}

/// The port is explicit, like a server's. Docker Desktop does not bind a random one inside its
/// virtual machine, where the launcher runs.
fn probe_container(
    image: &str,
    port: u16,
    labels: BTreeMap<String, String>,
) -> ContainerCreateBody {
    let binding =
        PortBinding { host_ip: Some("127.0.0.1".to_owned()), host_port: Some(port.to_string()) };
    ContainerCreateBody {
        image: Some(image.to_owned()),
        entrypoint: Some(vec!["sleep".to_owned()]),
        cmd: Some(vec!["120".to_owned()]),
        // Podman sends this signal and waits, even for a forced removal.
        stop_signal: Some("SIGKILL".to_owned()),
        labels: Some(labels.into_iter().collect()),
        exposed_ports: Some(vec![PROBE_PORT.to_owned()]),
        host_config: Some(HostConfig {
            port_bindings: Some(HashMap::from([(PROBE_PORT.to_owned(), Some(vec![binding]))])),
            ..HostConfig::default()
        }),
        ..ContainerCreateBody::default()
    }
}

/// An engine that forwards with NAT rules refuses connections until the server listens, but it
/// reserves the port from the start.
async fn port_appears(port: u16, timeout: Duration) -> bool {
    let address = (Ipv4Addr::LOCALHOST, port);
    wait::until("a published port", Instant::now() + timeout, POLL_INTERVAL, || async move {
        let reserved = TcpListener::bind(address).is_err_and(|e| e.kind() == ErrorKind::AddrInUse);
        let is_open = reserved || TcpStream::connect(address).await.is_ok();
        PollOutcome::when(is_open, || format!("port {port} is closed"))
    })
    .await
    .is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_port_counts_only_on_this_loopback_address() {
        for (address, expected) in [("127.0.0.1:0", true), ("127.0.0.2:0", false)] {
            let listener = TcpListener::bind(address).expect("a port");
            let port = listener.local_addr().expect("an address").port();
            assert_eq!(port_appears(port, POLL_INTERVAL).await, expected, "{address}");
        }
    }

    #[test]
    fn the_probe_publishes_an_explicit_port() {
        let host_config = probe_container("postgres:17", 20_001, BTreeMap::new()).host_config;
        let bindings = host_config.and_then(|config| config.port_bindings).expect("bindings");
        let binding = &bindings[PROBE_PORT].as_ref().expect("a binding")[0];
        assert_eq!(binding.host_ip.as_deref(), Some("127.0.0.1"));
        assert_eq!(binding.host_port.as_deref(), Some("20001"));
    }

    #[test]
    fn only_server_images_are_used_for_the_probe() {
        assert!(is_server_image("postgres:17"));
        assert!(is_server_image("localhost:5000/apache/kafka:4.3.1"));
        assert!(!is_server_image("kafka:5000/billing:1"));
        assert!(!is_server_image("kafka-exporter:1"));
    }
}
