//! Starts, inspects and removes server containers through the Docker API, and reads their logs.

mod disk;
mod loopback;
mod network;
mod outage;
mod partition;
mod replacement;
mod volume;

use std::collections::{BTreeMap, HashMap};
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use bollard::Docker;
use bollard::container::LogOutput;
use bollard::errors::Error;
use bollard::models::{ExecConfig, HostConfig};
use bollard::query_parameters::{
    LogsOptionsBuilder, RemoveContainerOptionsBuilder, RemoveVolumeOptionsBuilder,
};
use futures_util::StreamExt;
use parking_lot::Mutex;
use testcontainers::core::{IntoContainerPort, Mount};
use testcontainers::runners::AsyncRunner;
use testcontainers::{ContainerAsync, GenericImage, ImageExt};

use self::disk::Disk;
use self::volume::VolumeHolder;
use super::output;
use super::spec::ServerSpec;
use crate::evidence::event::ContainerState;
use crate::evidence::secrets::{StoreLogFilter, redact_broker_log};
use crate::host::env::EnvError;
use crate::host::env::docker::endpoint::Endpoint;
pub use crate::host::env::docker::endpoint::select_context;
use crate::host::env::docker::queries::inspect;
use crate::host::env::docker::{DockerConnection, error_chain};
use crate::host::env::run_lock::Keep;
use crate::host::env::settings::ServerSettings;
use crate::names::ServerKind;

/// The length to which a quoted log line is truncated.
const MAX_LINE_CHARS: usize = 400;
/// Many more than are shown, because most of the last lines of a Java server can be stack frames.
const TAIL_LINES_READ: usize = 200;
/// How long the engine may take to create and start a container.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// A connection to a Docker or Podman engine.
#[derive(Debug, Clone)]
pub(crate) struct DockerEngine {
    docker: Docker,
    version: String,
    endpoint: Arc<Endpoint>,
}

/// The container of a broker or a database.
#[derive(Debug)]
pub(crate) struct ServerContainer {
    engine: DockerEngine,
    spec: ServerSpec,
    id: String,
    container: Mutex<Option<ContainerAsync<GenericImage>>>,
    /// The data volume, which is removed with this container. A replacement does not own it.
    volume: Option<String>,
    volume_holder: VolumeHolder,
    keep: Keep,
    disk_full_search: tokio::sync::Mutex<DiskFullSearch>,
}

/// The progress of the search for a "disk full" line in a server's log.
#[derive(Debug, Default)]
struct DiskFullSearch {
    /// The Unix time up to which the log has been searched.
    until_s: u64,
    line: Option<String>,
}

/// Why a container did not start.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ContainerStartError {
    /// Another program took a port after it was chosen. A retry with other ports can succeed.
    #[error("port already in use: {0}")]
    PortTaken(String),
    #[error(transparent)]
    Env(#[from] EnvError),
}

impl DockerEngine {
    /// Connects to the engine of `DOCKER_HOST` or of the Docker context, or else to the local one.
    pub(crate) async fn connect() -> Result<Self, EnvError> {
        let DockerConnection { docker, version, endpoint } = DockerConnection::open().await?;
        Ok(Self { docker, version, endpoint: Arc::new(endpoint) })
    }

    /// The engine's address and context, for display.
    pub(crate) fn address(&self) -> String {
        self.endpoint.to_string()
    }

    /// The engine's version and API version, for display.
    pub(crate) fn version(&self) -> &str {
        &self.version
    }

    pub(super) fn docker(&self) -> &Docker {
        &self.docker
    }

    /// Starts a server's container on a new volume. Both get `labels`, by which the clean-up finds
    /// them if the runner is killed.
    pub(crate) async fn start_server(
        &self,
        spec: &ServerSpec,
        image: &str,
        name: &str,
        labels: &BTreeMap<String, String>,
        settings: &ServerSettings,
        keep: Keep,
    ) -> Result<ServerContainer, ContainerStartError> {
        let context = format!("cannot start {} {} from image {image}", spec.kind, spec.pin);
        let volume_holder = self.create_volume(spec, image, name, labels, settings.data_mb).await?;
        let request = container_request(spec, image, name, labels, settings.memory_mb);
        let server = match request.start().await {
            Ok(container) => ServerContainer {
                engine: self.clone(),
                spec: spec.clone(),
                id: container.id().to_owned(),
                container: Mutex::new(Some(container)),
                volume: Some(name.to_owned()),
                volume_holder,
                keep,
                disk_full_search: Default::default(),
            },
            Err(error) => {
                volume_holder.release(self).await;
                // The container may have been created even though it did not start.
                let _ = self.remove_container(name).await;
                self.remove_volume(name).await;
                let message = error_chain(&error);
                if is_port_taken(&message) {
                    return Err(ContainerStartError::PortTaken(message));
                }
                return Err(EnvError::new(context, message).into());
            }
        };
        if let Some((port, _)) = spec.ports.first()
            && let Err(error) = self.check_port(server.id(), *port).await
        {
            server.remove().await;
            return Err(error.into());
        }
        Ok(server)
    }

    /// Removes a container, even a running one, and its anonymous volumes.
    pub(super) async fn remove_container(&self, id_or_name: &str) -> Result<(), Error> {
        let options = RemoveContainerOptionsBuilder::new().force(true).v(true).build();
        self.docker.remove_container(id_or_name, Some(options)).await
    }

    pub(super) async fn remove_container_or_warn(&self, id: &str) {
        if let Err(error) = self.remove_container(id).await {
            tracing::warn!(%error, "cannot remove a container; run `ackproof clean`");
        }
    }

    pub(super) async fn remove_volume(&self, name: &str) {
        let options = RemoveVolumeOptionsBuilder::new().force(true).build();
        if let Err(error) = self.docker.remove_volume(name, Some(options)).await {
            tracing::warn!(%error, volume = name, "cannot remove a volume; run `ackproof clean`");
        }
    }
}

fn container_request(
    spec: &ServerSpec,
    image: &str,
    name: &str,
    labels: &BTreeMap<String, String>,
    memory_mb: Option<u32>,
) -> testcontainers::ContainerRequest<GenericImage> {
    let (repository, tag) = image.rsplit_once(':').unwrap_or((image, "latest"));
    let network = spec.member.as_ref().map(|member| member.network.clone());
    let is_pulsar_node = spec.pulsar_node().is_some();
    let mut request = GenericImage::new(repository, tag)
        .with_container_name(name)
        .with_labels(labels.clone())
        .with_cmd(spec.command.clone())
        .with_mount(Mount::volume_mount(name, spec.data_path.clone()))
        .with_startup_timeout(START_TIMEOUT)
        .with_host_config_modifier(move |config| {
            confine(config, memory_mb, network.as_deref());
            if is_pulsar_node {
                keep_lookups_local(config);
            }
        });
    for (variable, value) in &spec.env {
        request = request.with_env_var(variable, value);
    }
    for (host_port, container_port) in &spec.ports {
        request = request.with_mapped_port(*host_port, container_port.tcp());
    }
    request
}

/// Sets the cluster network and the memory limit, and publishes ports only on 127.0.0.1, so that
/// other machines cannot reach a test server.
fn confine(config: &mut HostConfig, memory_mb: Option<u32>, network: Option<&str>) {
    if let Some(network) = network {
        config.network_mode = Some(network.to_owned());
    }
    config.memory = memory_mb.map(|megabytes| i64::from(megabytes) * 1024 * 1024);
    config.memory_swap = config.memory;
    for bindings in config.port_bindings.iter_mut().flat_map(HashMap::values_mut) {
        for binding in bindings.iter_mut().flatten() {
            binding.host_ip = Some(String::from("127.0.0.1"));
        }
    }
}

/// Docker passes the name of a stopped container on to the host's resolver, which can be slow to
/// refuse it, or resolve it to another machine. Nothing listens on this address.
fn keep_lookups_local(config: &mut HostConfig) {
    config.dns = Some(vec![String::from("127.0.0.1")]);
    config.dns_search = Some(vec![String::from(".")]);
}

fn is_port_taken(engine_message: &str) -> bool {
    let phrases = ["port is already allocated", "address already in use"];
    phrases.iter().any(|phrase| engine_message.contains(phrase))
}

impl ServerContainer {
    pub(crate) fn spec(&self) -> &ServerSpec {
        &self.spec
    }

    /// Fails unless the server was started for a loss of power.
    pub(crate) fn disk(&self) -> Result<&Disk, EnvError> {
        let disk = self.volume_holder.disk.as_ref();
        disk.ok_or_else(|| EnvError::new("power loss", "the server has an ordinary disk"))
    }

    /// Docker's container id.
    pub(crate) fn id(&self) -> &str {
        &self.id
    }

    /// Asks the engine for the container's current state.
    pub(crate) async fn state(&self) -> Result<ContainerState, EnvError> {
        let failed =
            |e| EnvError::new(format!("cannot inspect the {} container", self.spec.kind), e);
        let response = inspect(&self.engine.docker, self.id()).await.map_err(failed)?;
        let state = response.state.unwrap_or_default();
        Ok(ContainerState {
            server: self.spec.kind,
            node: self.spec.member.as_ref().map(|member| member.number),
            running: state.running.unwrap_or(false),
            paused: state.paused.unwrap_or(false),
            oom_killed: state.oom_killed.unwrap_or(false),
            started_at: state.started_at.unwrap_or_default(),
            exit_code: state.exit_code,
        })
    }

    /// Runs a command in the container and returns its standard output and standard error together.
    /// Any exit code but 0 is an error.
    pub(crate) async fn exec(&self, command: &[String]) -> Result<String, EnvError> {
        let context =
            format!("cannot run `{}` in the {} container", command.join(" "), self.spec.kind);
        let failed = |e: Error| EnvError::new(&context, e);
        let config = ExecConfig { cmd: Some(command.to_vec()), ..ExecConfig::default() };
        let (chunks, exit_code) =
            output::exec(&self.engine.docker, self.id(), config).await.map_err(failed)?;
        let bytes = chunks.map_err(failed)?.into_iter().flat_map(LogOutput::into_bytes).collect();
        let output = String::from_utf8(bytes).map_err(|e| EnvError::new(&context, e))?;
        match exit_code {
            Some(0) => Ok(output),
            Some(code) => Err(EnvError::new(&context, format!("exit code {code}: {output}"))),
            None => Err(EnvError::new(&context, format!("no exit code: {output}"))),
        }
    }

    /// The last lines of the log, without stack frames, for an error message.
    pub(crate) async fn log_tail(&self, line_count: usize) -> String {
        let mut log = output::log_tail(&self.engine.docker, self.id(), TAIL_LINES_READ).await;
        if self.spec.kind == ServerKind::Postgres {
            log = StoreLogFilter::default().redact(&log);
        }
        tail_without_stack_frames(&log, line_count)
    }

    /// The first log line in which the server reports a full disk, if there is one.
    pub(crate) async fn disk_full_line(&self) -> Result<Option<String>, EnvError> {
        let mut search = self.disk_full_search.lock().await;
        if search.line.is_none() {
            // Searches overlap by a second, because the engine filters lines by whole seconds.
            let from_s = search.until_s.saturating_sub(1);
            let now_s = UNIX_EPOCH.elapsed().map_or(0, |elapsed| elapsed.as_secs());
            search.line = self.disk_full_line_since(from_s).await?;
            search.until_s = now_s;
        }
        Ok(search.line.clone())
    }

    async fn disk_full_line_since(&self, from_s: u64) -> Result<Option<String>, EnvError> {
        let failed = |e| EnvError::new(format!("cannot read the {} log", self.spec.kind), e);
        let since = i32::try_from(from_s).unwrap_or(i32::MAX);
        let options = LogsOptionsBuilder::new().stdout(true).stderr(true).since(since).build();
        let mut chunks = self.engine.docker.logs(self.id(), Some(options));
        let mut buffer = String::new();
        while let Some(chunk) = chunks.next().await {
            buffer.push_str(&chunk.map_err(failed)?.to_string());
            if let Some(line) = first_line_with(&buffer, self.spec.full_disk) {
                return Ok(Some(line));
            }
            // The last line may continue in the next chunk.
            let last_line_start = buffer.rfind('\n').map_or(0, |newline| newline + 1);
            buffer.drain(..last_line_start);
        }
        Ok(None)
    }

    /// Writes the whole log to a file, with secrets redacted.
    pub(crate) async fn save_log(&self, path: &Path) -> Result<(), EnvError> {
        let failed = |e: &dyn std::fmt::Display| {
            EnvError::new(format!("cannot save log {}", path.display()), e)
        };
        let options = LogsOptionsBuilder::new().stdout(true).stderr(true).tail("all").build();
        let mut chunks = self.engine.docker.logs(self.id(), Some(options));
        let mut file = std::fs::File::create(path).map_err(|e| failed(&e))?;
        let mut filter = StoreLogFilter::default();
        while let Some(chunk) = chunks.next().await {
            let text = chunk.map_err(|e| failed(&e))?.to_string();
            let redacted = if self.spec.kind == ServerKind::Postgres {
                filter.redact(&text)
            } else {
                redact_broker_log(&text).into_owned()
            };
            file.write_all(redacted.as_bytes()).map_err(|e| failed(&e))?;
        }
        Ok(())
    }

    /// Frees a volume in memory, whose server will not start again.
    pub(crate) async fn release_data(&self) {
        if self.keep != Keep::Everything {
            self.volume_holder.release(&self.engine).await;
        }
    }

    /// Removes the container and its volume, unless the run has `--keep`.
    pub(crate) async fn remove(&self) {
        let container = self.container.lock().take();
        let Some(container) = container else { return };
        if self.keep == Keep::Everything {
            // testcontainers removes a container when its handle is dropped.
            std::mem::forget(container);
            return;
        }
        if let Err(error) = container.rm().await {
            tracing::warn!(%error, "cannot remove a container; run `ackproof clean`");
        }
        self.release_data().await;
        if let Some(volume) = &self.volume {
            self.engine.remove_volume(volume).await;
        }
        if let Some(member) = &self.spec.member {
            self.engine.remove_unused_network(&member.network).await;
        }
    }
}

/// The first line that contains any of the phrases, truncated for display.
fn first_line_with(log: &str, phrases: &[&str]) -> Option<String> {
    let line = log.lines().find(|line| phrases.iter().any(|phrase| line.contains(phrase)))?;
    Some(line.trim().chars().take(MAX_LINE_CHARS).collect())
}

fn tail_without_stack_frames(log: &str, line_count: usize) -> String {
    let is_frame = |line: &&str| line.starts_with("\tat ") || line.starts_with("\t... ");
    let lines: Vec<&str> = log.split_inclusive('\n').filter(|line| !is_frame(line)).collect();
    lines[lines.len().saturating_sub(line_count)..].concat()
}

#[cfg(test)]
mod tests {
    use super::tail_without_stack_frames;

    #[test]
    fn log_tail_omits_java_stack_frames() {
        let log = "one\ntwo: failed\n\tat a.B.c(B.java:1)\nCaused by: why\n\tat d\n\t... 3 more\n";
        assert_eq!(tail_without_stack_frames(log, 2), "two: failed\nCaused by: why\n");
        assert_eq!(tail_without_stack_frames("one", 2), "one");
    }
}
