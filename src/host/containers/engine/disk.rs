//! A server's disk that can lose power. A helper container holds it (`process/relay/disk.rs`), and
//! the engine mounts its device as the server's volume. Only the helper has a privilege.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::time::Duration;

use bollard::container::AttachContainerResults;
use bollard::models::{ContainerCreateBody, HostConfig};
use bollard::query_parameters::AttachContainerOptionsBuilder;
use futures_util::StreamExt;
use tokio::io::AsyncWriteExt;

use super::DockerEngine;
use crate::host::containers::relay_image;
use crate::host::env::EnvError;
use crate::host::env::docker::queries::inspect;
use crate::host::process::relay;
use crate::names::setup_failure::SetupFailure;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// Allows loop devices and `/dev/loop-control`.
const DEVICE_RULES: [&str; 2] = ["b 7:* rwm", "c 10:237 rwm"];

pub(crate) struct Disk {
    /// The helper's container. It exits when its input closes, so it ends with the runner.
    pub(super) helper_id: String,
    /// The helper's pid, as the engine sees it.
    helper_pid: i64,
    streams: tokio::sync::Mutex<AttachContainerResults>,
}

impl std::fmt::Debug for Disk {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Disk({})", self.helper_id)
    }
}

impl Disk {
    pub(super) async fn create(
        engine: &DockerEngine,
        labels: &BTreeMap<String, String>,
    ) -> Result<Self, EnvError> {
        let context = "cannot create a disk that can lose power";
        let failed = |error: io::Error| EnvError::new(context, error);
        let image = relay_image::import(&engine.docker).await.map_err(failed)?;
        let unsupported = |error: io::Error| {
            let detail = format!(
                "{error}; the engine must give a container CAP_SYS_ADMIN and loop devices, which \
                 a rootless engine cannot"
            );
            EnvError::new(context, detail).with_setup_failure(SetupFailure::NoPowerControl)
        };
        let created = engine.docker.create_container(None, helper_body(image, labels)).await;
        let id = created.map_err(|error| unsupported(io::Error::other(error)))?.id;
        let disk = Self::start(engine, &id).await;
        if disk.is_err() {
            engine.remove_container_or_warn(&id).await;
        }
        disk.map_err(|error| match error.kind() {
            io::ErrorKind::TimedOut => failed(error),
            _ => unsupported(error),
        })
    }

    async fn start(engine: &DockerEngine, id: &str) -> io::Result<Self> {
        let options = AttachContainerOptionsBuilder::new().stream(true).stdin(true).stdout(true);
        let attached = engine.docker.attach_container(id, Some(options.build())).await;
        let mut streams = attached.map_err(io::Error::other)?;
        engine.docker.start_container(id, None).await.map_err(io::Error::other)?;
        read_response(&mut streams).await?;
        let state = inspect(&engine.docker, id).await.map_err(io::Error::other)?.state;
        let helper_pid = state.and_then(|state| state.pid).ok_or(io::ErrorKind::NotFound)?;
        Ok(Self { helper_id: id.to_owned(), helper_pid, streams: streams.into() })
    }

    /// The options of Docker's local driver. The path leads through the helper, so that it ends
    /// with the disk: `/dev/loopN` could later be the device of another program.
    pub(super) fn volume_options(&self) -> HashMap<String, String> {
        let device = format!("/proc/{}/root/dev/disk", self.helper_pid);
        let options = [("type", String::from("ext4")), ("device", device)];
        options.map(|(name, value)| (name.to_owned(), value)).into()
    }

    /// Makes everything that was written so far durable.
    pub(crate) async fn sync(&self) -> Result<(), EnvError> {
        self.request("sync").await.map(drop)
    }

    /// Drops what was not synced. The server must have exited. Returns false if the kernel had
    /// already written the oldest unsynced data back.
    pub(crate) async fn cut_power(&self) -> Result<bool, EnvError> {
        Ok(self.request("cut /disk").await? == "dropped")
    }

    async fn request(&self, request: &str) -> Result<String, EnvError> {
        let mut streams = self.streams.lock().await;
        let exchange = async {
            streams.input.write_all(format!("{request}\n").as_bytes()).await?;
            read_response(&mut streams).await
        };
        exchange.await.map_err(|error| EnvError::new("the disk that can lose power", error))
    }
}

fn helper_body(image: String, labels: &BTreeMap<String, String>) -> ContainerCreateBody {
    let owned = |words: &[&str]| Some(words.iter().copied().map(String::from).collect());
    ContainerCreateBody {
        image: Some(image),
        entrypoint: owned(&[relay::PATH, "--disk"]),
        labels: Some(labels.clone().into_iter().collect()),
        open_stdin: Some(true),
        stdin_once: Some(true),
        stop_signal: Some(String::from("SIGKILL")),
        host_config: Some(HostConfig {
            network_mode: Some(String::from("none")),
            cap_add: owned(&["SYS_ADMIN", "MKNOD"]),
            device_cgroup_rules: owned(&DEVICE_RULES),
            // Both default profiles forbid a mount.
            security_opt: owned(&["apparmor=unconfined", "label=disable"]),
            ..HostConfig::default()
        }),
        ..ContainerCreateBody::default()
    }
}

async fn read_response(streams: &mut AttachContainerResults) -> io::Result<String> {
    let mut line = String::new();
    while !line.ends_with('\n') {
        let chunk = tokio::time::timeout(RESPONSE_TIMEOUT, streams.output.next()).await?;
        let chunk = chunk.ok_or_else(|| io::Error::other("its helper has exited"))?;
        line += &chunk.map_err(io::Error::other)?.to_string();
    }
    match line.trim_end().split_once(' ') {
        Some(("ok", text)) => Ok(text.to_owned()),
        Some((_, text)) => Err(io::Error::other(text.to_owned())),
        None => Err(io::ErrorKind::InvalidData.into()),
    }
}
