//! Replaces a stopped server container with a new one that has the same name, ports and data
//! volume, as an upgrade or a rollback does.

use std::collections::BTreeMap;

use bollard::query_parameters::RenameContainerOptionsBuilder;
use parking_lot::Mutex;
use testcontainers::runners::AsyncRunner;

use super::{ServerContainer, container_request};
use crate::host::containers::spec::ServerSpec;
use crate::host::env::EnvError;
use crate::host::env::docker::error_chain;
use crate::host::env::settings::ServerSettings;

impl ServerContainer {
    /// Starts the replacement of this container, which must have stopped. The new server may exit
    /// at once, so the caller has to wait for its readiness.
    pub(crate) async fn start_replacement(
        &self,
        spec: &ServerSpec,
        image: &str,
        name: &str,
        labels: &BTreeMap<String, String>,
        settings: &ServerSettings,
    ) -> Result<Self, EnvError> {
        let context = format!("cannot start {} {} on the existing data", spec.kind, spec.pin);
        // The old container is renamed and not removed, to keep its log.
        let short_id: String = self.id().chars().take(12).collect();
        let rename =
            RenameContainerOptionsBuilder::new().name(&format!("{name}-{short_id}")).build();
        let renamed = self.engine.docker.rename_container(self.id(), rename).await;
        renamed.map_err(|e| EnvError::new(&context, e))?;
        let request = container_request(spec, image, name, labels, settings.memory_mb);
        let container =
            request.start().await.map_err(|e| EnvError::new(&context, error_chain(&e)))?;
        Ok(Self {
            engine: self.engine.clone(),
            spec: spec.clone(),
            id: container.id().to_owned(),
            container: Mutex::new(Some(container)),
            volume: None,
            volume_holder: Default::default(),
            keep: self.keep,
            disk_full_search: Default::default(),
        })
    }
}
