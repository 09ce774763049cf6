//! Labels containers and volumes that are removed together.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bollard::Docker;
use bollard::errors::Error;
use bollard::models::{Mount, MountType, MountVolumeOptions};
use bollard::query_parameters::{ListVolumesOptionsBuilder, RemoveVolumeOptions};

use crate::host::containers::engine::DockerEngine;
use crate::host::env::docker::queries::containers_with_label;
use crate::host::env::run_lock::LABEL_RUN;
use crate::host::wait::{self, PollOutcome};

const LABEL_OWNER: &str = "dev.ackproof.owner";
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Debug, Clone)]
pub(super) struct Owner {
    pub engine: DockerEngine,
    /// Unique on the engine.
    pub name: String,
    pub labels: HashMap<String, String>,
}

impl Owner {
    /// `run_labels` let the clean-up find its objects if the runner is killed.
    pub(crate) fn new(engine: &DockerEngine, run_labels: &BTreeMap<String, String>) -> Self {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let run = run_labels.get(LABEL_RUN).cloned().unwrap_or_default();
        let name = format!("ackproof-{run}-compose{}", COUNT.fetch_add(1, Ordering::Relaxed));
        let mut labels: HashMap<String, String> = run_labels.clone().into_iter().collect();
        labels.insert(LABEL_OWNER.to_owned(), name.clone());
        Self { engine: engine.clone(), name, labels }
    }

    pub(crate) fn docker(&self) -> &Docker {
        self.engine.docker()
    }

    pub(crate) fn volume_name(&self, suffix: &str) -> String {
        format!("{}-{suffix}", self.name)
    }

    /// The engine creates the volume with its first container, from that image's files at `target`.
    pub(crate) fn volume(&self, suffix: &str, target: &str) -> Mount {
        let labels = Some(self.labels.clone());
        Mount {
            typ: Some(MountType::VOLUME),
            source: Some(self.volume_name(suffix)),
            target: Some(target.to_owned()),
            volume_options: Some(MountVolumeOptions { labels, ..MountVolumeOptions::default() }),
            ..Mount::default()
        }
    }

    /// Returns whether none of its containers and volumes is left.
    pub(crate) async fn remove_objects(&self) -> bool {
        let deadline = Instant::now() + REMOVAL_TIMEOUT;
        // A removal fails while the engine itself is removing the container of an exited service.
        let removed = wait::until("their removal", deadline, POLL_INTERVAL, || async {
            match self.try_to_remove_objects().await {
                Ok(0) => PollOutcome::Done(()),
                Ok(count) => PollOutcome::NotYet(format!("{count} containers were left")),
                Err(error) => PollOutcome::NotYet(error.to_string()),
            }
        });
        let Err(error) = removed.await else { return true };
        tracing::warn!(%error, "cannot remove Compose containers; run `ackproof clean`");
        false
    }

    /// Returns the number of containers that it found. If there is none, it removes the volumes.
    async fn try_to_remove_objects(&self) -> Result<usize, Error> {
        let label = format!("{LABEL_OWNER}={}", self.name);
        let containers = containers_with_label(self.docker(), &label).await?;
        let ids: Vec<String> = containers.into_iter().filter_map(|listed| listed.id).collect();
        // Docker 20.10 can deadlock if several containers leave a network at the same time.
        for id in &ids {
            let _ = self.engine.remove_container(id).await;
        }
        if ids.is_empty() {
            let filter = HashMap::from([(String::from("label"), vec![label])]);
            let options = ListVolumesOptionsBuilder::new().filters(&filter).build();
            let volumes = self.docker().list_volumes(Some(options)).await?.volumes;
            for volume in volumes.unwrap_or_default() {
                self.docker().remove_volume(&volume.name, None::<RemoveVolumeOptions>).await?;
            }
        }
        Ok(ids.len())
    }
}
