//! Successors: another container on the data, the ports and the name of one that has ended.
//! An ended container, a spec and its image come in; what runs in its place comes out.
//! It must never start beside one that runs, nor take the log of the ended one away.

use std::collections::BTreeMap;
use std::sync::Mutex;

use bollard::query_parameters::RenameContainerOptionsBuilder;
use testcontainers::runners::AsyncRunner;

use super::{ServerContainer, StartError, classify, request};
use crate::env::EnvError;
use crate::env::container::ServerSpec;
use crate::env::settings::Settings;

impl ServerContainer {
    /// Starts a container in the place of this one, which has ended and keeps its log under another
    /// name. It may end at once: whoever wants it to be ready asks for that.
    ///
    /// # Errors
    /// When the engine refuses.
    pub async fn succeeded_by(
        &self,
        spec: &ServerSpec,
        image: &str,
        name: &str,
        labels: &BTreeMap<String, String>,
        settings: &Settings,
    ) -> Result<Self, EnvError> {
        let what = format!("cannot start {} {} on the existing data", spec.kind, spec.pin);
        let error = |e: bollard::errors::Error| EnvError::new(&what, e);
        let short: String = self.id().chars().take(12).collect();
        let other = RenameContainerOptionsBuilder::new().name(&format!("{name}-{short}")).build();
        self.engine.docker.rename_container(self.id(), other).await.map_err(error)?;
        let request = request(spec, image, name, labels, settings.memory_mb);
        let container = request.start().await.map_err(|e| match classify(&what, &e) {
            StartError::PortTaken(why) => EnvError::new(&what, why),
            StartError::Env(error) => error,
        })?;
        Ok(Self {
            engine: self.engine.clone(),
            spec: spec.clone(),
            id: container.id().to_owned(),
            container: Mutex::new(Some(container)),
            volume: None,
            holder: Default::default(),
            keep: self.keep,
            searched: Default::default(),
        })
    }
}
