//! Runs the stages of a run one after another, and the units of each stage in parallel.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use futures_util::future::join;
use tokio::sync::oneshot;
use tokio::task::JoinSet;

use super::checkpoint::Checkpoint;
use super::{SharedState, Shortcuts, head_start, planned_unit, pooled_leases};
use crate::host::env::EnvError;
use crate::host::wait;
use crate::plan::Unit;
use crate::run::unit::early_findings::Goal;
use crate::run::unit::references::Status;

/// The planner is asked this often while no unit ends, so that it can react to one that hangs.
const PLANNING_INTERVAL: Duration = Duration::from_secs(5);

/// Returns further units, in the order of their start.
pub(crate) type StagePlanner<'a> =
    Box<dyn FnMut(StageStatus) -> Result<Option<Vec<Unit>>, EnvError> + Send + 'a>;

pub(crate) enum StageStatus {
    /// With the ids of the units that have not ended. Further units start before the waiting ones.
    Running(BTreeSet<String>),
    /// Further units are the next stage, and `None` ends the run.
    Ended,
}

/// Runs `units` as the first stage, and adds those of the later stages to them.
pub(super) async fn run(
    shared: &Arc<SharedState>,
    units: &mut Vec<Unit>,
    shortcuts: &Shortcuts<'_>,
    planner: Option<StagePlanner<'_>>,
    save: &impl Fn(Checkpoint),
) -> Result<(), EnvError> {
    announce(shared, units);
    head_start::offer(shared, units);
    head_start::offer(shared, &shortcuts.forecast);
    let mut tasks = JoinSet::new();
    spawn(shared, units, 0, &mut tasks).await;
    while !tasks.is_empty() {
        join_next(shared, &mut tasks, save).await;
        if let Some(forecaster) = shortcuts.forecaster.filter(|_| !shared.is_ending())
            && let Some(forecast) = forecaster(&unfinished_ids(shared, units))
        {
            shared.references.early_findings.set_goal(forecast.goal);
            if !shared.references.early_findings.has_decided().await {
                head_start::offer(shared, &forecast.units);
            }
        }
    }

    if shared.references.early_findings.has_decided().await {
        head_start::wait_for_early_findings(shared).await;
    }
    // A later burst has other settings, for which the findings need not hold.
    shared.references.early_findings.set_goal(Goal::Unknown);

    let Some(mut planner) = planner else { return Ok(()) };
    while !shared.is_cancelled() {
        let stage = planner(StageStatus::Ended)?;
        // The plan may have been replaced even if no stage follows.
        save(shared.snapshot());
        let Some(added) = stage else { break };
        shared.start_no_more.send_replace(false);
        shared.admission.learn_ports(units, &shared.setup.out);
        let first = append(shared, units, added);
        head_start::offer_again(shared, &units[first..]).await;
        spawn(shared, units, first, &mut tasks).await;
        let grown = grow(shared, units, first, &mut tasks, &mut planner, save).await;
        // After an error too, because the units must seal their histories and clean up.
        while !tasks.is_empty() {
            join_next(shared, &mut tasks, save).await;
        }
        grown?;
    }
    Ok(())
}

/// Lets the planner add units to the stage `units[first..]`, for as long as that runs.
async fn grow(
    shared: &Arc<SharedState>,
    units: &mut Vec<Unit>,
    first: usize,
    tasks: &mut JoinSet<()>,
    planner: &mut StagePlanner<'_>,
    save: &impl Fn(Checkpoint),
) -> Result<(), EnvError> {
    while !tasks.is_empty() {
        tokio::select! {
            () = join_next(shared, tasks, save) => {}
            () = wait::sleep_until(Instant::now() + PLANNING_INTERVAL) => {}
        }
        let unfinished = unfinished_ids(shared, &units[first..]);
        if unfinished.is_empty() || shared.is_ending() {
            break;
        }
        let Some(added) = planner(StageStatus::Running(unfinished))? else { continue };
        save(shared.snapshot());
        shared.admission.mark_urgent(&added);
        let first_added = append(shared, units, added);
        spawn(shared, units, first_added, tasks).await;
    }
    Ok(())
}

fn unfinished_ids(shared: &SharedState, units: &[Unit]) -> BTreeSet<String> {
    let checkpoint = shared.checkpoint.lock();
    let unfinished = units.iter().filter(|unit| !checkpoint.units.contains_key(&unit.id));
    unfinished.map(|unit| unit.id.clone()).collect()
}

/// Returns the index of the first added unit.
fn append(shared: &SharedState, units: &mut Vec<Unit>, added: Vec<Unit>) -> usize {
    pooled_leases(&added).iter().for_each(|lease| shared.servers.add_for(lease, &added));
    announce(shared, &added);
    let first = units.len();
    units.extend(added);
    first
}

/// Makes the units known to each other, before any of them starts.
fn announce(shared: &SharedState, units: &[Unit]) {
    shared.admission.add_pending(units, shared.setup.jobs);
    for unit in units {
        shared.references.set(unit, Status::Pending);
    }
}

/// Starts a task for each of `units[first..]`.
async fn spawn(shared: &Arc<SharedState>, units: &[Unit], first: usize, tasks: &mut JoinSet<()>) {
    for (index, unit) in units.iter().enumerate().skip(first) {
        let task = planned_unit::run(Arc::clone(shared), unit.clone(), index, units.len());
        let (sender, is_queued) = oneshot::channel();
        tasks.spawn(join(Box::pin(task), async move { sender.send(()) }).map(drop));
        // Tasks start in any order, so each unit of a service queues before the next is spawned.
        if unit.state_check().is_some() {
            let _ = is_queued.await;
        }
    }
}

async fn join_next(shared: &SharedState, tasks: &mut JoinSet<()>, save: &impl Fn(Checkpoint)) {
    let Some(ended) = tasks.join_next().await else { return };
    let also_ended = std::iter::from_fn(|| tasks.try_join_next());
    for error in also_ended.chain([ended]).filter_map(Result::err) {
        tracing::error!(%error, "a unit's task failed; its history is not sealed");
    }
    // A save waits for the disk twice, so the units that end a run early share one.
    if !shared.is_ending() || tasks.is_empty() {
        save(shared.snapshot());
    }
}
