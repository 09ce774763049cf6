//! Sweeps: what a run left at the engine goes away once nobody holds the run's lock.
//! Labels of containers, networks and volumes come in; those of dead runs are removed.
//! It must never touch a run that lives, a kept run (unless asked to), or another machine's.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

use bollard::query_parameters::{
    ListNetworksOptionsBuilder, ListVolumesOptionsBuilder, RemoveContainerOptionsBuilder,
    RemoveVolumeOptionsBuilder,
};

use super::EnvError;
use super::engine::Engine;
use super::run_lock::{
    LABEL_HOST, LABEL_KEEP, LABEL_RUN, has_ended, is_free, lock_of, machine, remove_dead_locks,
    remove_if_dead,
};
use super::{family, tool};
use crate::wait::{self, Seen};

/// The engine completes requests that a killed runner had sent, so a container can appear later.
const QUIET: Duration = Duration::from_secs(10);
const GIVE_UP: Duration = Duration::from_secs(120);

/// Whether kept runs are swept too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SweepScope {
    /// What every start does: kept runs stay.
    DeadRuns,
    /// `clean --all`.
    DeadAndKeptRuns,
}

/// What a sweep removed, by run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Swept {
    /// Runs that were kept and are spared.
    pub kept: BTreeSet<String>,
    pub runs: BTreeSet<String>,
    pub containers: usize,
    pub volumes: usize,
    pub networks: usize,
}

type Labels = HashMap<String, String>;

/// Removes what dead runs left.
///
/// # Errors
/// When the engine does not answer.
pub async fn sweep(engine: &Engine, scope: SweepScope) -> Result<Swept, EnvError> {
    let kept = kept_runs(engine, scope).await?;
    let (swept, _) = remove(engine, LABEL_RUN, scope).await?;
    end_orphans(None);
    remove_dead_locks();
    Ok(Swept { kept, ..swept })
}

/// Cleans up after one dead run, except for what `--keep` protects. Returns whether it succeeded.
pub(crate) async fn killed_run(run: &str) -> bool {
    end_orphans(Some(run));
    remove_if_dead(&lock_of(run));
    let Ok(engine) = Engine::connect().await else { return false };
    let (label, last_seen) = (format!("{LABEL_RUN}={run}"), Cell::new(Instant::now()));
    let look = || async {
        if !matches!(remove(&engine, &label, SweepScope::DeadRuns).await, Ok((_, 0))) {
            last_seen.set(Instant::now());
        }
        // A build counts as orphaned only after the runner's parent has reaped the runner.
        end_orphans(Some(run));
        if last_seen.get().elapsed() >= QUIET {
            Seen::Done(())
        } else {
            Seen::NotYet(label.clone())
        }
    };
    wait::until("clean-up", Instant::now() + GIVE_UP, Duration::from_secs(1), look).await.is_ok()
}

/// Removes the objects of dead runs that match a label filter. Also returns how many it found.
async fn remove(
    engine: &Engine,
    label: &str,
    scope: SweepScope,
) -> Result<(Swept, usize), EnvError> {
    let error = |e: bollard::errors::Error| EnvError::new("cannot clean up earlier runs", e);
    let docker = engine.docker();
    let filter: HashMap<String, Vec<String>> =
        [(String::from("label"), vec![label.to_owned()])].into();
    let (mut swept, mut seen) = (Swept::default(), 0);

    for found in engine.labelled(label).await.map_err(error)? {
        let Some(run) = dead_run(found.labels.as_ref(), scope) else { continue };
        seen += 1;
        let Some(id) = found.id else { continue };
        let remove = RemoveContainerOptionsBuilder::new().force(true).v(true).build();
        if docker.remove_container(&id, Some(remove)).await.is_ok() {
            swept.containers += 1;
            swept.runs.insert(run);
        }
    }
    let options = ListVolumesOptionsBuilder::new().filters(&filter).build();
    for found in
        docker.list_volumes(Some(options)).await.map_err(error)?.volumes.unwrap_or_default()
    {
        let Some(run) = dead_run(Some(&found.labels), scope) else { continue };
        seen += 1;
        let remove = RemoveVolumeOptionsBuilder::new().force(true).build();
        if docker.remove_volume(&found.name, Some(remove)).await.is_ok() {
            swept.volumes += 1;
            swept.runs.insert(run);
        }
    }
    let options = ListNetworksOptionsBuilder::new().filters(&filter).build();
    for found in docker.list_networks(Some(options)).await.map_err(error)? {
        let Some(run) = dead_run(found.labels.as_ref(), scope) else { continue };
        seen += 1;
        let Some(id) = found.id else { continue };
        if docker.remove_network(&id).await.is_ok() {
            swept.networks += 1;
            swept.runs.insert(run);
        }
    }
    Ok((swept, seen))
}

async fn kept_runs(engine: &Engine, scope: SweepScope) -> Result<BTreeSet<String>, EnvError> {
    if scope == SweepScope::DeadAndKeptRuns {
        return Ok(BTreeSet::new());
    }
    let found = engine
        .labelled(LABEL_KEEP)
        .await
        .map_err(|e| EnvError::new("cannot list containers", e))?;
    let labels = found.into_iter().filter_map(|container| container.labels);
    Ok(labels.filter_map(|labels| labels.get(LABEL_RUN).cloned()).collect())
}

/// Ends what workers and tools of dead runs had started and left behind. A run without a lock here
/// may live, with its lock in another folder.
fn end_orphans(only: Option<&str>) {
    for mark in family::marks() {
        if tool::is_orphaned(&mark) {
            family::end(&mark);
        }
        // `ap-<run>-<unit>/<worker>/<incarnation>`: see the run's stage.
        let run = mark
            .strip_prefix("ap-")
            .and_then(|rest| Some(rest.split('/').next()?.rsplit_once('-')?.0));
        let run = run.filter(|run| only.is_none_or(|only| only == *run));
        if run.map(lock_of).is_some_and(|lock| lock.exists() && is_free(&lock)) {
            family::end(&mark);
        }
    }
}

/// What is left of runs at the engine, dead or alive, by run id: for `doctor` and tests.
///
/// # Errors
/// When the engine does not answer.
pub async fn leftovers(engine: &Engine) -> Result<BTreeMap<String, usize>, EnvError> {
    let error = |e: bollard::errors::Error| EnvError::new("cannot list containers", e);
    let mut left = BTreeMap::new();
    for found in engine.labelled(LABEL_RUN).await.map_err(error)? {
        if let Some(run) = found.labels.and_then(|labels| labels.get(LABEL_RUN).cloned()) {
            *left.entry(run).or_default() += 1;
        }
    }
    Ok(left)
}

/// The run's id, if it is ours to sweep.
fn dead_run(labels: Option<&Labels>, scope: SweepScope) -> Option<String> {
    let labels = labels?;
    let run = labels.get(LABEL_RUN)?;
    if labels.get(LABEL_HOST)? != &machine() {
        return None;
    }
    if labels.contains_key(LABEL_KEEP) && scope == SweepScope::DeadRuns {
        return None;
    }
    has_ended(labels).then(|| run.clone())
}

#[cfg(test)]
mod tests {
    use super::super::run_lock::{Keep, RunLock};
    use super::*;

    fn labels(lock: &RunLock) -> Labels {
        lock.labels().into_iter().collect()
    }

    #[test]
    fn a_living_run_is_left_alone_and_a_dead_one_is_not() {
        let lock = RunLock::take(Keep::Nothing).expect("a run");
        let labels = labels(&lock);
        assert_eq!(dead_run(Some(&labels), SweepScope::DeadRuns), None);
        drop(lock);
        assert!(dead_run(Some(&labels), SweepScope::DeadRuns).is_some());
    }

    #[test]
    fn kept_runs_need_all_and_other_machines_are_never_touched() {
        let lock = RunLock::take(Keep::Everything).expect("a run");
        let mut labels = labels(&lock);
        drop(lock);
        assert_eq!(dead_run(Some(&labels), SweepScope::DeadRuns), None);
        assert!(dead_run(Some(&labels), SweepScope::DeadAndKeptRuns).is_some());
        labels.insert(LABEL_HOST.to_owned(), String::from("another machine"));
        assert_eq!(dead_run(Some(&labels), SweepScope::DeadAndKeptRuns), None);
    }

    #[test]
    fn what_has_no_labels_of_ours_is_never_touched() {
        assert_eq!(dead_run(None, SweepScope::DeadAndKeptRuns), None);
        assert_eq!(dead_run(Some(&Labels::new()), SweepScope::DeadAndKeptRuns), None);
    }
}
