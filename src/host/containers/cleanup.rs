//! Removes the containers, images, volumes, networks and processes that dead runs left behind. A
//! run is dead when no process holds its run lock.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

use bollard::query_parameters::{
    ListImagesOptionsBuilder, ListNetworksOptionsBuilder, ListVolumesOptionsBuilder,
    RemoveImageOptions, RemoveVolumeOptionsBuilder,
};

use super::engine::DockerEngine;
use super::run_tags;
use crate::host::env::EnvError;
use crate::host::env::docker::queries::containers_with_label;
use crate::host::env::run_lock::{
    LABEL_HOST, LABEL_KEEP, LABEL_RUN, has_ended, is_unlocked, lock_path, machine_id,
    remove_dead_locks, remove_if_dead,
};
use crate::host::process::{tool, tree};
use crate::host::wait::{self, PollOutcome};

/// The engine completes requests that a killed runner had sent, so a container can appear later.
const QUIET_PERIOD: Duration = Duration::from_secs(10);
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Whether the clean-up includes runs that were started with `--keep`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CleanupScope {
    /// Spares them. Every run starts with this clean-up.
    DeadRuns,
    /// Removes them too, for `clean --all`.
    DeadAndKeptRuns,
}

/// The runs that a clean-up affected, and the number of objects that it removed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct CleanupSummary {
    /// The ids of runs that were spared because of `--keep`.
    pub(crate) kept: BTreeSet<String>,
    /// The ids of runs whose objects were removed.
    pub runs: BTreeSet<String>,
    pub(crate) containers: usize,
    pub(crate) volumes: usize,
    pub(crate) networks: usize,
}

type Labels = HashMap<String, String>;

/// Cleans up after all dead runs of this machine.
pub(crate) async fn remove_dead_runs(
    engine: &DockerEngine,
    scope: CleanupScope,
) -> Result<CleanupSummary, EnvError> {
    let kept = match scope {
        CleanupScope::DeadRuns => {
            BTreeSet::from_iter(runs_of_containers(engine, LABEL_KEEP).await?)
        }
        CleanupScope::DeadAndKeptRuns => BTreeSet::new(),
    };
    let (summary, _) = remove_objects(engine, LABEL_RUN, scope).await?;
    run_tags::remove_ended(engine).await;
    kill_orphans(None);
    remove_dead_locks();
    Ok(CleanupSummary { kept, ..summary })
}

/// Cleans up after one dead run, except for what `--keep` protects. Returns whether it succeeded.
pub(crate) async fn remove_killed_run(run: &str) -> bool {
    kill_orphans(Some(run));
    tree::kill_run(run);
    remove_if_dead(&lock_path(run));
    let Ok(engine) = DockerEngine::connect().await else { return false };
    let label = format!("{LABEL_RUN}={run}");
    let quiet_since = Cell::new(Instant::now());
    let poll = || async {
        let is_clean =
            matches!(remove_objects(&engine, &label, CleanupScope::DeadRuns).await, Ok((_, 0)));
        if !is_clean {
            quiet_since.set(Instant::now());
        }
        // A build counts as orphaned only after the runner's parent has reaped the runner.
        kill_orphans(Some(run));
        PollOutcome::when(quiet_since.get().elapsed() >= QUIET_PERIOD, || label.clone())
    };
    wait::until("clean-up", Instant::now() + CLEANUP_TIMEOUT, POLL_INTERVAL, poll).await.is_ok()
}

/// Removes the objects of dead runs that match a label filter. Also returns how many it found.
async fn remove_objects(
    engine: &DockerEngine,
    label: &str,
    scope: CleanupScope,
) -> Result<(CleanupSummary, usize), EnvError> {
    let failed = |e: bollard::errors::Error| EnvError::new("cannot clean up earlier runs", e);
    let docker = engine.docker();
    let filter = HashMap::from([(String::from("label"), vec![label.to_owned()])]);
    let mut summary = CleanupSummary::default();
    let mut object_count = 0;

    for container in containers_with_label(docker, label).await.map_err(failed)? {
        let Some(run) = removable_run(container.labels.as_ref(), scope) else { continue };
        object_count += 1;
        let Some(id) = container.id else { continue };
        if engine.remove_container(&id).await.is_ok() {
            summary.containers += 1;
            summary.runs.insert(run);
        }
    }
    let options = ListImagesOptionsBuilder::new().filters(&filter).build();
    for image in docker.list_images(Some(options)).await.map_err(failed)? {
        let Some(run) = removable_run(Some(&image.labels), scope) else { continue };
        object_count += 1;
        if docker.remove_image(&image.id, None::<RemoveImageOptions>, None).await.is_ok() {
            summary.runs.insert(run);
        }
    }
    let options = ListVolumesOptionsBuilder::new().filters(&filter).build();
    let volumes = docker.list_volumes(Some(options)).await.map_err(failed)?.volumes;
    for volume in volumes.unwrap_or_default() {
        let Some(run) = removable_run(Some(&volume.labels), scope) else { continue };
        object_count += 1;
        let force = RemoveVolumeOptionsBuilder::new().force(true).build();
        if docker.remove_volume(&volume.name, Some(force)).await.is_ok() {
            summary.volumes += 1;
            summary.runs.insert(run);
        }
    }
    let options = ListNetworksOptionsBuilder::new().filters(&filter).build();
    for network in docker.list_networks(Some(options)).await.map_err(failed)? {
        let Some(run) = removable_run(network.labels.as_ref(), scope) else { continue };
        object_count += 1;
        let Some(id) = network.id else { continue };
        if docker.remove_network(&id).await.is_ok() {
            summary.networks += 1;
            summary.runs.insert(run);
        }
    }
    Ok((summary, object_count))
}

/// The run id of each container that has this label.
async fn runs_of_containers(engine: &DockerEngine, label: &str) -> Result<Vec<String>, EnvError> {
    let containers = containers_with_label(engine.docker(), label).await;
    let containers = containers.map_err(|e| EnvError::new("cannot list containers", e))?;
    let labels = containers.into_iter().filter_map(|container| container.labels);
    Ok(labels.filter_map(|labels| labels.get(LABEL_RUN).cloned()).collect())
}

/// Kills the remaining processes of dead runs' workers and build tools. `only_run` restricts the
/// workers to one run.
fn kill_orphans(only_run: Option<&str>) {
    for tag in tree::live_tags() {
        if tool::is_orphaned(&tag) {
            tree::kill(&tag);
        }
        let Some(run) = run_of_worker_tag(&tag) else { continue };
        if only_run.is_some_and(|only_run| only_run != run) {
            continue;
        }
        // A run without a lock file here may be alive, with its lock in another directory.
        let lock = lock_path(run);
        if lock.exists() && is_unlocked(&lock) {
            tree::kill(&tag);
        }
    }
}

/// A worker's process tag has the form `ap-<run>-<unit>/<worker>/<incarnation>`.
fn run_of_worker_tag(tag: &str) -> Option<&str> {
    let run_and_unit = tag.strip_prefix("ap-")?.split('/').next()?;
    run_and_unit.rsplit_once('-').map(|(run, _unit)| run)
}

/// The number of containers of each run, dead or alive, by run id.
pub(crate) async fn container_counts_by_run(
    engine: &DockerEngine,
) -> Result<BTreeMap<String, usize>, EnvError> {
    let mut counts = BTreeMap::new();
    for run in runs_of_containers(engine, LABEL_RUN).await? {
        *counts.entry(run).or_default() += 1;
    }
    Ok(counts)
}

/// The id of the run with these labels, if it is dead, in scope and from this machine.
fn removable_run(labels: Option<&Labels>, scope: CleanupScope) -> Option<String> {
    let labels = labels?;
    let run = labels.get(LABEL_RUN)?;
    if labels.get(LABEL_HOST)? != &machine_id() {
        return None;
    }
    if labels.contains_key(LABEL_KEEP) && scope == CleanupScope::DeadRuns {
        return None;
    }
    has_ended(labels).then(|| run.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::env::run_lock::{Keep, RunLock};

    fn labels(lock: &RunLock) -> Labels {
        lock.labels().into_iter().collect()
    }

    #[test]
    fn a_run_is_removable_only_after_its_lock_is_released() {
        let lock = RunLock::acquire(Keep::Nothing).expect("a run");
        let labels = labels(&lock);
        assert_eq!(removable_run(Some(&labels), CleanupScope::DeadRuns), None);
        drop(lock);
        assert!(removable_run(Some(&labels), CleanupScope::DeadRuns).is_some());
    }

    #[test]
    fn kept_runs_need_the_wider_scope_and_other_machines_are_spared() {
        let lock = RunLock::acquire(Keep::Everything).expect("a run");
        let mut labels = labels(&lock);
        drop(lock);
        assert_eq!(removable_run(Some(&labels), CleanupScope::DeadRuns), None);
        assert!(removable_run(Some(&labels), CleanupScope::DeadAndKeptRuns).is_some());
        labels.insert(LABEL_HOST.to_owned(), String::from("another machine"));
        assert_eq!(removable_run(Some(&labels), CleanupScope::DeadAndKeptRuns), None);
    }

    #[test]
    fn objects_without_run_labels_are_spared() {
        assert_eq!(removable_run(None, CleanupScope::DeadAndKeptRuns), None);
        assert_eq!(removable_run(Some(&Labels::new()), CleanupScope::DeadAndKeptRuns), None);
    }
}
