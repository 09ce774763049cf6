//! Creates a server's data volume. One with a size limit or a loss of power depends on a further
//! container, which holds it while the server is down.

use std::collections::{BTreeMap, HashMap};

use bollard::errors::Error;
use bollard::models::{ContainerCreateBody, HostConfig, VolumeCreateRequest};
use parking_lot::Mutex;

use super::DockerEngine;
use super::disk::Disk;
use crate::host::containers::spec::ServerSpec;
use crate::host::env::EnvError;

/// The container that a volume's data depends on. The default value holds nothing.
#[derive(Debug, Default)]
pub(super) struct VolumeHolder {
    container_id: Mutex<Option<String>>,
    pub(super) disk: Option<Disk>,
}

impl DockerEngine {
    /// A disk that can lose power has its own size, and ignores `size_mb`.
    pub(super) async fn create_volume(
        &self,
        spec: &ServerSpec,
        image: &str,
        name: &str,
        labels: &BTreeMap<String, String>,
        size_mb: Option<u32>,
    ) -> Result<VolumeHolder, EnvError> {
        let mut holder = VolumeHolder::default();
        let mut driver_opts = size_mb.map(size_limit_options);
        if spec.loses_power {
            let disk = Disk::create(self, labels).await?;
            driver_opts = Some(disk.volume_options());
            *holder.container_id.get_mut() = Some(disk.helper_id.clone());
            holder.disk = Some(disk);
        }
        let volume = VolumeCreateRequest {
            name: Some(name.to_owned()),
            labels: Some(labels.clone().into_iter().collect()),
            driver_opts,
            ..VolumeCreateRequest::default()
        };
        let mut outcome = self.docker.create_volume(volume).await.map(drop);
        if outcome.is_ok() && size_mb.is_some() && !spec.loses_power {
            outcome = holder.keep_mounted(self, name, image, labels).await;
        }
        if let Err(error) = outcome {
            holder.release(self).await;
            self.remove_volume(name).await;
            return Err(EnvError::new(format!("cannot create the volume of {}", spec.kind), error));
        }
        Ok(holder)
    }
}

/// The options of Docker's local driver for a volume that holds at most `size_mb` MiB.
fn size_limit_options(size_mb: u32) -> HashMap<String, String> {
    let options = [
        ("type", String::from("tmpfs")),
        ("device", String::from("tmpfs")),
        ("o", format!("size={size_mb}m")),
    ];
    options.map(|(name, value)| (name.to_owned(), value)).into()
}

impl VolumeHolder {
    /// Docker empties a tmpfs when its last container stops, so an idle one mounts it too. It has
    /// the server's own image, so that no other image is needed.
    async fn keep_mounted(
        &self,
        engine: &DockerEngine,
        volume: &str,
        image: &str,
        labels: &BTreeMap<String, String>,
    ) -> Result<(), Error> {
        let body = ContainerCreateBody {
            image: Some(image.to_owned()),
            entrypoint: Some(["tail", "-f", "/dev/null"].map(String::from).into()),
            labels: Some(labels.clone().into_iter().collect()),
            network_disabled: Some(true),
            host_config: Some(HostConfig {
                binds: Some(vec![format!("{volume}:/held")]),
                ..HostConfig::default()
            }),
            ..ContainerCreateBody::default()
        };
        let id = engine.docker.create_container(None, body).await?.id;
        *self.container_id.lock() = Some(id.clone());
        engine.docker.start_container(&id, None).await.map(drop)
    }

    /// Removes the container. The data is lost as soon as the server is stopped too.
    pub(super) async fn release(&self, engine: &DockerEngine) {
        let id = self.container_id.lock().take();
        let Some(id) = id else { return };
        engine.remove_container_or_warn(&id).await;
    }
}
