//! Keeps a size-limited volume mounted while its server is down.
//! Such a volume is a tmpfs, which Docker empties when its last container stops.

use std::collections::BTreeMap;

use bollard::errors::Error;
use bollard::models::{ContainerCreateBody, HostConfig};
use parking_lot::Mutex;

use super::DockerEngine;

/// An idle container that mounts the volume. The default value holds nothing.
#[derive(Debug, Default)]
pub(super) struct VolumeHolder {
    container_id: Mutex<Option<String>>,
}

impl VolumeHolder {
    /// Starts the container from the server's own image, so that no other image is needed.
    pub(super) async fn start(
        engine: &DockerEngine,
        volume: &str,
        image: &str,
        labels: &BTreeMap<String, String>,
    ) -> Result<Self, Error> {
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
        let started = engine.docker.start_container(&id, None).await;
        let holder = Self { container_id: Mutex::new(Some(id)) };
        if started.is_err() {
            holder.release(engine).await;
        }
        started.map(|_| holder)
    }

    /// Removes the container. The data is lost as soon as the server is stopped too.
    pub(super) async fn release(&self, engine: &DockerEngine) {
        let id = self.container_id.lock().take();
        let Some(id) = id else { return };
        engine.remove_container_or_warn(&id).await;
    }
}
