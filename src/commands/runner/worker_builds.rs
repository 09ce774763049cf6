//! Builds the workers that a plan needs, one after another.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;

use tokio::sync::watch;

use super::progress;
use crate::commands::planning::RunnablePlan;
use crate::host::env::EnvError;
use crate::host::progress::ProgressSender;
use crate::host::wait::millis;
use crate::reports::progress::ProgressEvent;
use crate::run::execute::ReadyWorker;
use crate::run::worker::build;
use crate::suite::definition::manifest::WorkerManifest;

/// Returns each worker or its build error, by manifest name.
pub(super) async fn build_all(
    runnable: &RunnablePlan,
    notices: &ProgressSender,
    mut cancel: watch::Receiver<bool>,
) -> BTreeMap<String, Result<ReadyWorker, EnvError>> {
    let mut workers = BTreeMap::new();
    for (manifest, dir) in runnable.needed_manifests() {
        let name = &manifest.name;
        let _ = notices.send(ProgressEvent::WorkerBuilding { worker: name.clone() });
        let result = build_worker(manifest, dir, &mut cancel).await;
        match &result {
            Ok(ready) => {
                let took_ms = ready.build_ms;
                let _ = notices.send(ProgressEvent::WorkerBuilt { worker: name.clone(), took_ms });
            }
            Err(error) => progress::note(notices, error),
        }
        workers.insert(name.clone(), result);
    }
    workers
}

async fn build_worker(
    manifest: &WorkerManifest,
    dir: &Path,
    cancel: &mut watch::Receiver<bool>,
) -> Result<ReadyWorker, EnvError> {
    let started = Instant::now();
    let dir = dir.canonicalize().map_err(|e| EnvError::new(dir.display().to_string(), e))?;
    let program = tokio::select! {
        built = build::build(manifest, &dir) => built?,
        _ = cancel.wait_for(|cancelled| *cancelled) => {
            return Err(EnvError::new(&manifest.name, "the build was interrupted"));
        }
    };
    let capabilities = manifest
        .clients
        .iter()
        .map(|(broker, client)| (*broker, client.capabilities.iter().cloned().collect()))
        .collect();
    Ok(ReadyWorker { program, build_ms: millis(started.elapsed()), capabilities })
}
