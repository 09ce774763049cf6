//! Starts containers that run only a relay.

use std::io;
use std::path::PathBuf;

use bollard::models::{ContainerCreateBody, HostConfig, Mount};

use super::mounts::bind;
use super::owner::Owner;
use crate::host::containers::engine::DockerEngine;
use crate::host::containers::relay_image;
use crate::host::env::EnvError;
use crate::host::env::run_lock::{Keep, RunLock, temp_folder_of};
use crate::host::process::container::{allow_relay, start_relay};
use crate::host::process::relay::{self, Relay, RelayListener};

const SOCKETS_FOLDER: &str = "/sockets";
/// Has the copies of the user's files.
pub(super) const FILES_FOLDER: &str = "/files";
const FILES_VOLUME: &str = "files";
const EXECUTABLE_VOLUME: &str = "relay";

/// The image and the volumes that the relays of a run share.
pub(super) struct Relays {
    owner: Owner,
    image: String,
    rendezvous: Rendezvous,
}

/// How the runner listens in [`SOCKETS_FOLDER`], which an isolated relay can reach.
enum Rendezvous {
    /// The folder is a volume. This relay on the host's network creates the sockets in it.
    Hub(Relay),
    /// The runner shares this folder of its own. A rootless engine shares its files, but not its
    /// network.
    Folder(PathBuf),
}

/// Checks that this process can reach into the engine's containers.
pub(crate) async fn probe(engine: &DockerEngine) -> Result<(), EnvError> {
    let lock = RunLock::acquire(Keep::Nothing)?;
    let owner = Owner::new(engine, &lock.labels());
    let outcome = Relays::start(owner.clone()).await.map(drop);
    owner.remove_objects().await;
    outcome
}

impl Relays {
    pub(crate) async fn start(owner: Owner) -> Result<Self, EnvError> {
        let failed = |error: io::Error| EnvError::new("cannot start a relay container", error);
        let image = relay_image::import(owner.docker()).await.map_err(failed)?;
        let folder = temp_folder_of(&owner.labels.clone().into_iter().collect()).join(&owner.name);
        let mut relays = Self { owner, image, rendezvous: Rendezvous::Folder(folder) };
        let listener = RelayListener::on_host_network().map_err(failed)?;
        let hub = relays.run(relays.on_network("host"), listener, relays.sockets_volume()).await;
        match hub {
            Ok((_, hub)) => relays.rendezvous = Rendezvous::Hub(hub),
            Err(error) => {
                let through_folder = relays.start_isolated(relays.on_network("none")).await;
                through_folder.map_err(|_| failed(error))?;
            }
        }
        Ok(relays)
    }

    /// `body` has the labels and the network. Also returns the container's id.
    pub(crate) async fn start_isolated(
        &self,
        body: ContainerCreateBody,
    ) -> io::Result<(String, Relay)> {
        let (listener, sockets) = match &self.rendezvous {
            Rendezvous::Hub(hub) => {
                (hub.listen_in_folder(SOCKETS_FOLDER).await?, self.sockets_volume())
            }
            Rendezvous::Folder(folder) => {
                std::fs::create_dir_all(folder)?;
                (RelayListener::in_folder(folder, SOCKETS_FOLDER)?, bind(folder, SOCKETS_FOLDER))
            }
        };
        self.run(body, listener, sockets).await
    }

    /// Gives a container of any image the relay's executable.
    pub(crate) fn executable_mount(&self) -> Mount {
        Mount { read_only: Some(true), ..self.owner.volume(EXECUTABLE_VOLUME, relay::FOLDER) }
    }

    /// The engine's own path of [`FILES_FOLDER`]. Before Docker 26, only a bind mount can select a
    /// part of a volume.
    pub(crate) async fn files_on_engine(&self) -> io::Result<PathBuf> {
        let name = self.owner.volume_name(FILES_VOLUME);
        let volume = self.owner.docker().inspect_volume(&name).await.map_err(io::Error::other)?;
        Ok(volume.mountpoint.into())
    }

    fn sockets_volume(&self) -> Mount {
        self.owner.volume("sockets", SOCKETS_FOLDER)
    }

    fn on_network(&self, mode: &str) -> ContainerCreateBody {
        let network_mode = Some(mode.to_owned());
        ContainerCreateBody {
            labels: Some(self.owner.labels.clone()),
            host_config: Some(HostConfig { network_mode, ..HostConfig::default() }),
            ..ContainerCreateBody::default()
        }
    }

    async fn run(
        &self,
        mut body: ContainerCreateBody,
        listener: RelayListener,
        sockets: Mount,
    ) -> io::Result<(String, Relay)> {
        body.image = Some(self.image.clone());
        body.entrypoint = Some(listener.entrypoint());
        body.cmd = Some(vec![String::from("--stay")]);
        body.env = Some(vec![listener.variable()]);
        // Podman sends this signal and waits, even for a forced removal.
        body.stop_signal = Some(String::from("SIGKILL"));
        let executable = self.owner.volume(EXECUTABLE_VOLUME, relay::FOLDER);
        let files = self.owner.volume(FILES_VOLUME, FILES_FOLDER);
        let host_config = body.host_config.get_or_insert_default();
        host_config.mounts = Some(vec![executable, files, sockets]);
        allow_relay(host_config);
        let docker = self.owner.docker();
        let created = docker.create_container(None, body).await;
        let id = created.map_err(io::Error::other)?.id;
        let relay = start_relay(docker, &id, listener).await?;
        Ok((id, relay))
    }
}
