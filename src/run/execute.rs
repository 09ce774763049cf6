//! Runs a whole plan: boots the servers, runs the units in parallel, and removes the servers.
//! Each unit is a task with its own history, so an error in one does not affect the others.

pub(crate) mod admission;
mod capacity;
pub(crate) mod checkpoint;
mod cohorts;
mod head_start;
mod parking;
mod planned_unit;
mod server_turns;
pub(crate) mod session;
mod stages;
pub(crate) mod start_slots;
mod unit_task;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::task::JoinSet;

use self::admission::Admission;
use self::checkpoint::{Checkpoint, server_runs};
use self::cohorts::Cohorts;
use self::head_start::HeadStarts;
use self::server_turns::ServerTurns;
pub(crate) use self::stages::{StagePlanner, StageStatus};
use super::script::pool::WorkerPool;
use super::unit::early_findings::Goal;
use super::unit::references::References;
use crate::checks::spec::FaultSpec;
use crate::host::containers::compose::pool::SandboxPool;
use crate::host::containers::server_logs::ServerLogs;
use crate::host::env::EnvError;
use crate::host::env::health::{HealthMonitor, cpu_count};
use crate::host::env::run_lock::Keep;
use crate::host::process::spawner::{ProcessSpec, Spawner};
use crate::host::progress::ProgressSender;
use crate::names::BrokerKind;
use crate::plan::{Plan, Unit};
use crate::servers::effects::postgres::UnitDatabase;
use crate::servers::pool::kept::KeptServers;
use crate::servers::pool::{BootSetup, Lease, ServerPool};
use crate::suite::definition::model::PhaseEndCondition;
use crate::verdict::{ServerRun, UnitRun, WorkerRun};

/// The caller's decision after a unit has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextAction {
    Continue,
    /// No other unit starts. Running units finish, except in a run with stages.
    StartNoMore,
}

/// Called with the id of a unit whose history is sealed, before another unit takes its job slot.
pub(crate) type UnitEndedHook = Box<dyn Fn(&str) -> NextAction + Send + Sync>;

/// Predicts further units, given the ids of those of the first stage that have not ended.
pub(crate) type Forecaster<'a> = &'a (dyn Fn(&BTreeSet<String>) -> Option<Forecast> + Sync);

pub(crate) struct Forecast {
    pub units: Vec<Unit>,
    pub goal: Goal,
}

/// What lets a run save time.
#[derive(Default)]
pub(crate) struct Shortcuts<'a> {
    /// Units that a later stage is likely to have.
    pub forecast: Vec<Unit>,
    pub forecaster: Option<Forecaster<'a>>,
    pub kept_servers: Option<&'a KeptServers>,
}

/// The inputs of a run, apart from its plan.
pub(crate) struct RunSetup {
    pub(crate) boot: BootSetup,
    /// The output directory.
    pub(crate) out: PathBuf,
    /// How many units run at once.
    pub(crate) jobs: usize,
    /// The result of each worker's build, by manifest name.
    pub workers: BTreeMap<String, Result<ReadyWorker, EnvError>>,
    /// Becomes true when the run must end early.
    pub(crate) cancel: watch::Receiver<bool>,
    pub(crate) after_unit: UnitEndedHook,
    /// The start of the run, from which the times in all histories are measured.
    pub(crate) epoch: Instant,
}

/// A worker that is built and can be started.
#[derive(Debug, Clone)]
pub(crate) struct ReadyWorker {
    pub program: ProcessSpec,
    pub(crate) build_ms: u64,
    /// The capabilities in its manifest. Its `hello` message must list the same ones.
    pub capabilities: BTreeMap<BrokerKind, BTreeSet<String>>,
}

/// The servers, workers and units that took part in a finished or interrupted run.
#[derive(Debug)]
pub(crate) struct ExecutedRun {
    pub servers: Vec<ServerRun>,
    pub workers: Vec<WorkerRun>,
    pub units: BTreeMap<String, UnitRun>,
    pub cancelled: bool,
}

/// The state that the tasks of all units share.
struct SharedState {
    servers: ServerPool,
    turns: ServerTurns,
    admission: Admission,
    references: References,
    head_starts: HeadStarts,
    /// The databases of ended units, which are in no other unit's way.
    spent_databases: Mutex<Vec<UnitDatabase>>,
    cohorts: Cohorts,
    sandboxes: Arc<SandboxPool>,
    spawner: Spawner,
    call_workers: WorkerPool,
    health: HealthMonitor,
    job_slots: Semaphore,
    /// For the units that have given up their job slots during a long wait.
    parking_slots: Semaphore,
    unit_parked: Notify,
    /// If set, scripts with a cluster or server-wide steps take these instead, and delay no others.
    costly_slots: Option<Semaphore>,
    setup: RunSetup,
    progress: ProgressSender,
    checkpoint: Mutex<Checkpoint>,
    /// The peak memory of any one process of a worker, by manifest name.
    peak_kib: Mutex<BTreeMap<String, u64>>,
    start_no_more: watch::Sender<bool>,
    /// The units of such a run test one subject, so after a failure the running ones are cancelled.
    has_stages: bool,
    /// Whether a unit has ended without its clean-up, so that no later run may use the servers.
    has_leftovers: AtomicBool,
}

impl SharedState {
    fn new(
        setup: RunSetup,
        servers: ServerPool,
        progress: ProgressSender,
        has_stages: bool,
    ) -> Result<Self, EnvError> {
        let spawner = Spawner::start()?.with_labels(setup.boot.labels.clone());
        Ok(Self {
            servers,
            turns: ServerTurns::default(),
            admission: Admission::default(),
            references: References::new(progress.clone()),
            head_starts: HeadStarts::default(),
            spent_databases: Mutex::default(),
            cohorts: Cohorts::default(),
            sandboxes: Arc::default(),
            call_workers: WorkerPool::new(spawner.clone(), &setup.boot.run, setup.out.join("logs")),
            spawner,
            health: HealthMonitor::start(),
            job_slots: Semaphore::new(setup.jobs.max(1)),
            unit_parked: Notify::new(),
            parking_slots: Semaphore::new(
                setup.jobs.max(1).saturating_mul(parking::PARKED_UNITS_PER_JOB),
            ),
            costly_slots: None,
            setup,
            progress,
            checkpoint: Mutex::default(),
            peak_kib: Mutex::default(),
            start_no_more: watch::Sender::new(false),
            has_stages,
            has_leftovers: AtomicBool::new(false),
        })
    }

    fn slots_for(&self, unit: &Unit) -> &Semaphore {
        self.costly_slots.as_ref().filter(|_| unit.is_costly_script()).unwrap_or(&self.job_slots)
    }

    async fn drop_spent_databases(&self) {
        let databases = std::mem::take(&mut *self.spent_databases.lock());
        let mut removals = Vec::new();
        for database in &databases {
            removals.push(database.remove());
        }
        for outcome in join_all(removals).await {
            if let Err(error) = outcome {
                tracing::warn!(%error, "database cleanup failed; deferred to server removal");
            }
        }
    }

    fn snapshot(&self) -> Checkpoint {
        self.checkpoint.lock().clone()
    }

    fn is_cancelled(&self) -> bool {
        *self.setup.cancel.borrow()
    }

    fn is_ending(&self) -> bool {
        self.is_cancelled() || *self.start_no_more.borrow()
    }

    async fn wait_for_fail_fast(&self) {
        // This cannot fail, because the sender lives as long as `self`.
        let _ = self.start_no_more.subscribe().wait_for(|is_set| *is_set).await;
    }

    async fn wait_for_cancellation(&self) {
        let _ = self.setup.cancel.clone().wait_for(|is_cancelled| *is_cancelled).await;
    }
}

/// Runs all units of a plan, and those that `stages` adds. Calls `save` whenever units have ended
/// or the plan has grown. The error of a unit is recorded in its history, and is not returned.
pub(crate) async fn execute(
    plan: &Plan,
    setup: RunSetup,
    progress: ProgressSender,
    stages: Option<StagePlanner<'_>>,
    shortcuts: &Shortcuts<'_>,
    save: &impl Fn(Checkpoint),
) -> Result<ExecutedRun, EnvError> {
    create_folder(&setup.out.join("histories"))?;
    create_folder(&setup.out.join("logs"))?;
    let leases = pooled_leases(&plan.units);
    let logs = ServerLogs::in_folder(setup.out.join("logs"));
    let servers = match shortcuts.kept_servers {
        Some(kept) => kept.pool(&setup.boot, &progress, logs.clone()),
        None => ServerPool::start([], &setup.boot, &progress, logs.clone()),
    };
    // A later stage or the user may still need a broker whose units have ended.
    let may_stop_brokers = stages.is_none() && setup.boot.keep == Keep::Nothing;
    let turns = if may_stop_brokers {
        ServerTurns::schedule(&plan.units, cpu_count())
    } else {
        ServerTurns::default()
    };
    leases.difference(&turns.leases()).for_each(|lease| servers.add_for(lease, &plan.units));
    let shared = SharedState::new(setup, servers.clone(), progress, stages.is_some())?;
    let shared = Arc::new(SharedState { turns, ..shared });

    let mut units = longest_first(&plan.units);
    let planned = stages::run(&shared, &mut units, shortcuts, stages, save).await;

    head_start::discard_unclaimed(&shared).await;
    shared.call_workers.shut_down().await;
    if let Some(kept) = shortcuts.kept_servers
        && !shared.has_leftovers.load(Ordering::SeqCst)
    {
        shared.drop_spent_databases().await;
        kept.take_back(&servers).await;
    }
    let (server_runs, ()) = tokio::join!(shut_down(&servers, &logs), shared.sandboxes.shut_down());
    let unit_runs = std::mem::take(&mut shared.checkpoint.lock().units);
    let workers = worker_runs(&shared, &units, &unit_runs);
    // This error is returned only now, after the servers were removed.
    planned?;
    let cancelled = shared.is_cancelled();
    Ok(ExecutedRun { servers: server_runs, workers, units: unit_runs, cancelled })
}

/// A Compose unit always gets a private copy of its database, often of the project's own image.
fn pooled_leases(units: &[Unit]) -> BTreeSet<Lease> {
    let mut leases = BTreeSet::new();
    for unit in units {
        if unit.services().any(|service| service.compose.is_some()) {
            leases.insert((unit.server.clone(), unit.lease));
        } else {
            leases.extend(unit.used_leases().map(|(server, kind)| (server.clone(), kind)));
        }
    }
    leases
}

fn create_folder(path: &Path) -> Result<(), EnvError> {
    std::fs::create_dir_all(path)
        .map_err(|error| EnvError::new(format!("cannot create {}", path.display()), error))
}

/// Units that others wait for start first, and then those with long fixed waits, so that none of
/// them runs alone at the end.
pub(crate) fn longest_first(units: &[Unit]) -> Vec<Unit> {
    let mut units = units.to_vec();
    units.sort_by_key(|unit| {
        // The cells of a service share their control, and none can pass before it has ended.
        let is_shared_control = unit.role.is_control() && unit.state_check().is_some();
        std::cmp::Reverse((unit.is_reference(), is_shared_control, expected_wait_ms(unit)))
    });
    units
}

/// The quick scenarios whose fault-free runs have ended start first, after the errors that outlast
/// all retries, which only wait. Controls come last, because a failure needs none, and so does a
/// unit that needs a server of its own.
pub(crate) fn first_failure_soonest(mut units: Vec<Unit>) -> Vec<Unit> {
    units.sort_by_key(|unit| {
        let restarts_broker = unit.faults.iter().any(|fault| fault.takes_down(unit.server.kind));
        let is_control = unit.role.is_control();
        let only_waits =
            unit.faults.iter().filter_map(FaultSpec::as_interaction).any(|fault| fault.until_exit);
        (is_control, restarts_broker, !only_waits, unit.is_reference(), expected_wait_ms(unit))
    });
    units
}

/// The planned waits, and for a service a rough time for each start of a server or process.
pub(crate) fn expected_wait_ms(unit: &Unit) -> u64 {
    const SERVER_RESTART_MS: u64 = 40_000;
    const PROCESS_START_MS: u64 = 5_000;
    const EVENT_MS: u64 = 10;
    let planned_ms: u64 = unit.waits.iter().map(|wait| wait.ms).sum();
    if unit.state_check().is_none() {
        return planned_ms;
    }
    let mut starts: u64 = unit.workers.values().map(|worker| u64::from(worker.count)).sum();
    let mut faults_ms = 0;
    for fault in &unit.faults {
        starts += u64::from(fault.scaled_worker().or(fault.restarted_worker()).is_some());
        if fault.takes_down(unit.server.kind) {
            faults_ms += SERVER_RESTART_MS;
        }
        if let FaultSpec::Interaction(spec) = fault {
            faults_ms += spec.lasts.and_then(|lasts| lasts.to_millis(None)).unwrap_or(0);
        }
    }
    let idle_times_ms = unit.phases.iter().map(|phase| match phase.until {
        PhaseEndCondition::AfterMs(ms) => u64::from(ms),
        _ => 0,
    });
    // The planned waits can include the durations of the faults.
    planned_ms.max(faults_ms + idle_times_ms.sum::<u64>())
        + starts * PROCESS_START_MS
        + u64::from(unit.workload.events) * EVENT_MS
}

/// Saves the logs of the servers, removes them, and returns their entries for the run record.
async fn shut_down(servers: &ServerPool, logs: &ServerLogs) -> Vec<ServerRun> {
    let mut runs = Vec::new();
    let mut removals = JoinSet::new();
    for server in servers.booted_servers().await {
        runs.extend(server_runs(&server));
        for node in &server.nodes {
            logs.save(&node.containers()).await;
        }
        if !servers.keeps(&server) {
            removals.spawn(async move { server.remove().await });
        }
    }
    while removals.join_next().await.is_some() {}
    servers.remove_seeds().await;
    runs
}

/// The time and memory of each built worker. A unit's time counts for the worker that it tests.
fn worker_runs(
    shared: &SharedState,
    units: &[Unit],
    unit_runs: &BTreeMap<String, UnitRun>,
) -> Vec<WorkerRun> {
    let peak_kib = shared.peak_kib.lock();
    let mut runs = Vec::new();
    for (name, build) in &shared.setup.workers {
        let Ok(worker) = build else { continue };
        let worker_units = units.iter().filter(|unit| unit.worker_manifest == *name);
        let finished_units = worker_units.filter_map(|unit| unit_runs.get(&unit.id));
        runs.push(WorkerRun {
            name: name.clone(),
            build_ms: worker.build_ms,
            units_ms: finished_units.map(|run| run.duration_ms).sum(),
            peak_kib: peak_kib.get(name).copied(),
        });
    }
    runs
}
