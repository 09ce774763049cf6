//! The server or client library that is bisected: its releases, and how to obtain one.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::checks::PinSubject;
use crate::commands::planning::worker_dirs;
use crate::host::containers::engine::DockerEngine;
use crate::host::containers::image;
use crate::host::containers::image::ImageChoice;
use crate::host::env::EnvError;
use crate::names::ServerKind;
use crate::plan::Unit;
use crate::run::worker::releases::{self, WorkerBuildError};
use crate::servers::pool;
use crate::suite::Problem;
use crate::suite::definition::manifest::WorkerManifest;
use crate::suite::loading::problem::{ProblemDetails, suggest};
use crate::suite::validation::rule::Rule;

const SERVERS: [ServerKind; 3] = [ServerKind::Kafka, ServerKind::Pulsar, ServerKind::Postgres];

pub(super) enum Target {
    Server(ServerKind),
    Library { library: String, manifest: Box<WorkerManifest>, dir: PathBuf },
}

impl Target {
    /// Resolves a name as `--pin` does.
    pub(super) fn named(name: &str, workers: &Path) -> Result<Self, Vec<Problem>> {
        if let Some(server) = SERVERS.into_iter().find(|server| server.to_string() == name) {
            return Ok(Self::Server(server));
        }
        let mut known = BTreeSet::from(SERVERS.map(|server| server.to_string()));
        for (manifest, dir) in worker_dirs::manifests(workers, "--workers")? {
            if let Some((_, client)) = manifest.client_named(name).filter(|_| manifest.is_usual) {
                let library = client.library.clone();
                let dir = dir.canonicalize().unwrap_or(dir);
                return Ok(Self::Library { library, manifest: Box::new(manifest), dir });
            }
            known.extend(manifest.libraries().map(str::to_owned));
        }
        let words = ProblemDetails::new(format!("unknown server or client library `{name}`"))
            .help(suggest(name, known.iter().map(String::as_str)));
        Err(vec![Problem::in_request(Rule::BadPin, words)])
    }

    pub(super) fn is_used_by(&self, unit: &Unit) -> bool {
        unit.scope.pins.iter().any(|pin| match self {
            Self::Server(server) => pin.subject == PinSubject::Server(*server),
            Self::Library { library, .. } => pin.subject.library() == Some(library),
        })
    }

    pub(super) async fn releases(&self) -> Result<Vec<String>, EnvError> {
        match self {
            Self::Server(server) => image::list_releases(*server).await,
            Self::Library { library, manifest, dir } => {
                releases::list_versions(manifest, dir, library).await
            }
        }
    }

    pub(super) async fn obtain(
        &self,
        version: &str,
        images: ImageChoice,
    ) -> Result<(), WorkerBuildError> {
        let engine = DockerEngine::connect().await.map_err(WorkerBuildError::Other)?;
        match self {
            Self::Server(server) => pool::obtain_image(*server, version, &engine, images)
                .await
                .map_err(WorkerBuildError::Fetch),
            Self::Library { library, manifest, dir } => {
                releases::fetch_and_build(manifest, dir, library, version).await
            }
        }
    }
}
