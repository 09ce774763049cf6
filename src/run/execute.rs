//! Executes a plan: servers boot side by side, units run side by side, each leaves a history.
//! A plan and a setup come in; the run's own record comes out, also when it was interrupted.
//! It must never let one unit's trouble cost another one its result.

pub(crate) mod checkpoint;
mod worker_builds;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::{Semaphore, mpsc, watch};
use tokio::task::JoinSet;

use self::checkpoint::{Checkpoint, describe, waits};
use super::admission::Admission;
use super::context::UnitContext;
use super::proxies::UnitProxies;
use super::servers::{BootFailure, BootSetup, Lease, Server, Servers};
use super::subjects::service::provision;
use super::subjects::worker::messages;
use super::triggers::chaos;
use super::{ProgressSender, reads, runtime, workload};
use crate::containers::server_logs::ServerLogs;
use crate::effects::payment_provider::{FirstChargeFaults, PaymentProvider};
use crate::effects::postgres::source;
use crate::env::EnvError;
use crate::env::health::{self, HealthMonitor};
use crate::evidence::Recorder;
use crate::evidence::event::{Event, HISTORY_VERSION};
use crate::evidence::hashing::sha256_of_file;
use crate::names::{BrokerKind, Cause};
use crate::plan::{LeaseKind, Plan, Unit};
use crate::process::spawner::{ProcessSpec, Spawner};
use crate::reports::progress::{ProgressEvent, UnitEnding};
use crate::suite::handler::EventSelector;
use crate::verdict::{ServerRun, UnitRun, WorkerRun};
use crate::wait::{Deadline, millis};

/// What whoever started the run says when a unit has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Onward {
    Continue,
    /// Units that run go on to their end; no other one is started.
    StartNoMore,
}

/// Called with the id of a unit whose history is sealed, before another one takes its place.
pub type AfterUnit = Box<dyn Fn(&str) -> Onward + Send + Sync>;

/// Called once when every unit has ended: gives units that rest on what these have recorded. They
/// run on the same servers.
pub type Next = Box<dyn FnOnce() -> Result<Vec<Unit>, EnvError> + Send + Sync>;

/// What a run needs beside its plan.
pub struct Setup {
    pub boot: BootSetup,
    pub out: PathBuf,
    /// How many units run at once.
    pub jobs: usize,
    /// By manifest name: the worker that can be started, or why it cannot.
    pub workers: BTreeMap<String, Result<ReadyWorker, EnvError>>,
    /// Becomes true when the run is to end early.
    pub cancel: watch::Receiver<bool>,
    pub after_unit: AfterUnit,
    pub next: Option<Next>,
    pub epoch: Instant,
}

/// A worker that can be started, and what its manifest promises of it.
#[derive(Debug, Clone)]
pub struct ReadyWorker {
    pub program: ProcessSpec,
    /// Until it could be started.
    pub build_ms: u64,
    /// Capabilities by broker, which its `hello` has to state alike.
    pub capabilities: BTreeMap<BrokerKind, BTreeSet<String>>,
}

/// What the runner can say about the run when it is over.
#[derive(Debug)]
pub struct Executed {
    pub servers: Vec<ServerRun>,
    pub workers: Vec<WorkerRun>,
    pub units: BTreeMap<String, UnitRun>,
    pub cancelled: bool,
}

/// Runs all units of a plan.
///
/// # Errors
/// When not even a spawner or the output folders can be had.
pub async fn execute(
    plan: &Plan,
    setup: Setup,
    notices: ProgressSender,
) -> Result<Executed, EnvError> {
    execute_saving(plan, setup, notices, &|_| {}).await
}

/// Like [`execute`], and calls `save` whenever units have ended or the plan has grown.
pub(crate) async fn execute_saving(
    plan: &Plan,
    mut setup: Setup,
    notices: ProgressSender,
    save: &impl Fn(Checkpoint),
) -> Result<Executed, EnvError> {
    let out = setup.out.clone();
    for folder in ["histories", "logs"] {
        let path = out.join(folder);
        std::fs::create_dir_all(&path)
            .map_err(|e| EnvError::new(format!("cannot create {}", path.display()), e))?;
    }
    let leases: BTreeSet<Lease> = plan.units.iter().flat_map(Unit::leases).collect();
    let logs = ServerLogs::in_folder(out.join("logs"));
    let servers = Servers::boot_with_logs(leases, &setup.boot, &notices, logs.clone());
    let next = setup.next.take();
    let shared = Arc::new(Shared {
        servers: servers.clone(),
        admission: Admission::default(),
        spawner: Spawner::start()?.with_labels(setup.boot.labels.clone()),
        health: HealthMonitor::start(),
        permits: Semaphore::new(setup.jobs.max(1)),
        setup,
        notices,
        done: Mutex::default(),
        peaks: Default::default(),
        closed: AtomicBool::new(false),
    });
    let mut units = longest_first(&plan.units);
    side_by_side(&shared, &units, 0, save).await;
    let next = next.filter(|_| !*shared.setup.cancel.borrow());
    let more = next.map_or_else(|| Ok(Vec::new()), |next| next());
    if let Ok(more) = &more {
        let first = units.len();
        units.extend(longest_first(more));
        side_by_side(&shared, &units, first, save).await;
    }
    let runs = shut_down(&servers, &logs).await;
    let done = std::mem::take(&mut shared.done().units);
    let workers = workers(&shared, &units, &done);
    // Not before: the servers are gone by now.
    more?;
    Ok(Executed { servers: runs, workers, units: done, cancelled: *shared.setup.cancel.borrow() })
}

/// Runs these units from the given one on, until the last of them has ended.
async fn side_by_side(
    shared: &Arc<Shared>,
    units: &[Unit],
    first: usize,
    save: &impl Fn(Checkpoint),
) {
    let snapshot = || shared.done().clone();
    save(snapshot());
    shared.admission.announce(&units[first..]);
    let mut running = JoinSet::new();
    for (index, unit) in units.iter().enumerate().skip(first) {
        running.spawn(run_unit(Arc::clone(shared), unit.clone(), Turn { index, of: units.len() }));
    }
    while let Some(ended) = running.join_next().await {
        let others = std::iter::from_fn(|| running.try_join_next());
        for error in others.chain([ended]).filter_map(Result::err) {
            tracing::error!(%error, "a unit's task failed; its history is not sealed");
        }
        save(snapshot());
    }
}

/// What each kind of worker took; time and memory go to the one that a unit is about.
fn workers(shared: &Shared, units: &[Unit], done: &BTreeMap<String, UnitRun>) -> Vec<WorkerRun> {
    let peaks = shared.peaks.lock().unwrap_or_else(PoisonError::into_inner);
    let ready = shared.setup.workers.iter().filter_map(|(name, worker)| {
        let own = units.iter().filter(|unit| unit.worker_manifest == *name);
        Some(WorkerRun {
            name: name.clone(),
            build_ms: worker.as_ref().ok()?.build_ms,
            units_ms: own.filter_map(|unit| Some(done.get(&unit.id)?.duration_ms)).sum(),
            peak_kib: peaks.get(name).copied(),
        })
    });
    ready.collect()
}

struct Shared {
    servers: Servers,
    admission: Admission,
    spawner: Spawner,
    health: HealthMonitor,
    permits: Semaphore,
    setup: Setup,
    notices: ProgressSender,
    done: Mutex<Checkpoint>,
    /// By manifest name: the most memory that one of its processes had, in KiB.
    peaks: Mutex<BTreeMap<String, u64>>,
    /// Set when no other unit is to be started.
    closed: AtomicBool,
}

impl Shared {
    fn done(&self) -> MutexGuard<'_, Checkpoint> {
        self.done.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The place of a unit among all that are known.
#[derive(Clone, Copy)]
struct Turn {
    index: usize,
    of: usize,
}

/// Units with long forced waits start first, so that none of them is alone at the end.
fn longest_first(units: &[Unit]) -> Vec<Unit> {
    let mut units = units.to_vec();
    units.sort_by_key(|unit| std::cmp::Reverse(unit.waits.iter().map(|wait| wait.ms).sum::<u64>()));
    units
}

async fn run_unit(shared: Arc<Shared>, mut unit: Unit, turn: Turn) {
    provision::scope_ids(&mut unit, &shared.setup.boot.run, turn.index);
    let _admitted = shared.admission.admit(&unit, &shared.setup.out).await;
    // Before the permit: whoever waits for a server of its own must not hold up the others.
    let _turn = shared.servers.turn(&unit).await;
    let Ok(_permit) = shared.permits.acquire().await else { return };
    if *shared.setup.cancel.borrow() || shared.closed.load(Ordering::SeqCst) {
        return;
    }
    let id = unit.id.clone();
    let history = crate::evidence::store::history_path(&id, unit.workload.events);
    let path = shared.setup.out.join(&history);
    let recorder = match Recorder::create(&path, shared.setup.epoch) {
        Ok(recorder) => recorder,
        Err(error) => {
            let why = format!("cannot write {}: {error}", path.display());
            let ending = UnitEnding::Trouble(why);
            let _ = shared.notices.send(ProgressEvent::UnitEnded { unit: id, ending, took_ms: 0 });
            return;
        }
    };
    record_opening(&shared, &recorder, &unit);
    let begun = Instant::now();
    let steal = health::steal_ticks();
    let on_stage = OnceLock::new();
    let trouble = guarded(&shared, unit, turn, &recorder, &on_stage).await.err();
    // Waiting for servers is the run's time, not the unit's.
    let played = on_stage.get().map_or(Duration::ZERO, Instant::elapsed);
    if let Some((cause, error)) = &trouble {
        recorder.record(Event::Trouble {
            cause: *cause,
            place: error.what.clone(),
            detail: error.detail.clone(),
        });
    }
    record_health(&shared, &recorder, begun, steal);
    let sealed = recorder.seal();
    let duration_ms = millis(played);
    let ending = match (&trouble, sealed) {
        (Some((Cause::Cancelled, _)), _) => UnitEnding::Cancelled,
        (Some((_, error)), _) => UnitEnding::Trouble(error.to_string()),
        (None, Err(error)) => {
            UnitEnding::Trouble(format!("cannot write {}: {error}", path.display()))
        }
        (None, Ok(())) => UnitEnding::Recorded,
    };
    let run = UnitRun {
        history,
        sha256: sha256_of_file(&path).unwrap_or_default(),
        started_ms: millis(on_stage.get().unwrap_or(&begun).duration_since(shared.setup.epoch)),
        duration_ms,
        waits: waits(&path),
    };
    shared.done().units.insert(id.clone(), run);
    shared.done().has_result |= matches!(ending, UnitEnding::Recorded);
    if (shared.setup.after_unit)(&id) == Onward::StartNoMore {
        shared.closed.store(true, Ordering::SeqCst);
    }
    // A unit that lacks a server or a worker never began: what it lacks has been said once.
    if on_stage.get().is_some() {
        let ended = ProgressEvent::UnitEnded { unit: id, ending, took_ms: duration_ms };
        let _ = shared.notices.send(ended);
    }
}

/// What stands at the head of each history: whose it is, and what was planned.
fn record_opening(shared: &Shared, recorder: &Recorder, unit: &Unit) {
    recorder.record(Event::Unit {
        version: HISTORY_VERSION,
        unit: unit.id.clone(),
        run: shared.setup.boot.run.clone(),
        seed: unit.seed,
        began_ms: Some(jiff::Timestamp::now().as_millisecond()),
    });
    super::feed::record_opening(unit, recorder);
}

/// Leases, plays and clears up; an interruption ends it wherever it is.
async fn guarded(
    shared: &Shared,
    unit: Unit,
    turn: Turn,
    recorder: &Recorder,
    on_stage: &OnceLock<Instant>,
) -> Result<(), (Cause, EnvError)> {
    let (mut cancel, is_chaos) = (shared.setup.cancel.clone(), unit.chaos().is_some());
    let stop = async move {
        let _ = cancel.wait_for(|cancelled| *cancelled).await;
        // A running chaos unit settles after the first signal, and ends at the second.
        if is_chaos && on_stage.get().is_some() {
            let _ = cancel.changed().await;
        }
    };
    let mut dedicated = Vec::new();
    let outcome = tokio::select! {
        () = stop => {
            Err((Cause::Cancelled, EnvError::new("interrupted", "the run was stopped by a signal")))
        }
        outcome = run_on_servers(shared, unit, turn, recorder, on_stage, &mut dedicated) => outcome,
    };
    // Also after an error: later units need the memory and the networks.
    for server in dedicated {
        server.end().await;
    }
    outcome
}

/// Adds the servers that are started for this unit alone to `dedicated`.
async fn run_on_servers(
    shared: &Shared,
    unit: Unit,
    turn: Turn,
    recorder: &Recorder,
    on_stage: &OnceLock<Instant>,
    dedicated: &mut Vec<Arc<Server>>,
) -> Result<(), (Cause, EnvError)> {
    let environment = |error| (Cause::Environment, error);
    let boot_failed = |failure: BootFailure| (failure.cause, failure.error);
    let [broker, database] = unit.leases();
    let server = shared.servers.acquire(&broker).await.map_err(boot_failed)?;
    dedicated.extend((unit.lease == LeaseKind::Own).then(|| Arc::clone(&server)));
    let database = shared.servers.acquire(&database).await.map_err(boot_failed)?;
    dedicated.extend((unit.database_lease == LeaseKind::Own).then(|| Arc::clone(&database)));
    shared.done().add_servers([&*server, &*database]);
    let hired = worker_builds::workers(&shared.setup, &unit)?;
    let _ = on_stage.set(Instant::now());
    let Turn { index, of } = turn;
    let (started, ordinal) = (unit.id.clone(), index + 1);
    let _ = shared.notices.send(ProgressEvent::UnitStarted { unit: started, ordinal, of });
    let broker = Arc::clone(server.broker().map_err(environment)?);
    let short = format!("u{index:03}");
    let schema = format!("{short}_{}", shared.setup.boot.run.replace('-', "_"));
    let ledger = database.ledger().map_err(environment)?;
    let made = source::create_for_unit(ledger, &unit, &schema, &format!("{short}.")).await;
    if made.is_err() {
        // It may explain the error; where the log says nothing, the error stands for itself.
        let _ = reads::full_disk(recorder, database.first()).await;
    }
    let ledger = made.map_err(environment)?;
    let logs = shared.setup.out.join("logs").join(&unit.id);
    std::fs::create_dir_all(&logs)
        .map_err(|e| environment(EnvError::new(format!("cannot create {}", logs.display()), e)))?;
    let (said, hearing) = mpsc::unbounded_channel();
    let prefix = format!("ap-{}-{short}", shared.setup.boot.run);
    let names = broker.names(
        &server.prefix_or(&short, &prefix),
        &unit.topology,
        unit.retry_topic_destination(),
    );
    let context = Arc::new(UnitContext {
        names: provision::names(&unit, names),
        deadline: Deadline::within(Duration::from_secs(unit.limits.deadline_s.into())),
        provider: provider(&unit, recorder).await.map_err(environment)?,
        unit: chaos::paced(unit, &hired),
        mark: prefix,
        short,
        recorder: recorder.clone(),
        server,
        database,
        broker,
        ledger,
        hired,
        spawner: shared.spawner.clone(),
        board: Default::default(),
        logs,
        notices: shared.notices.clone(),
        said,
        live: Default::default(),
        lanes: Default::default(),
        strikes: Default::default(),
    });
    UnitProxies::open(&context);
    chaos::prepare(&context, shared.setup.cancel.clone());
    let _guard = KillOnDrop(Arc::clone(&context));
    let hearing = AbortOnDrop(tokio::spawn(messages::dispatch(Arc::clone(&context), hearing)));
    context
        .server
        .watching(runtime::run_unit(&context, &shared.notices))
        .await
        .map_err(environment)?;
    drop(hearing);
    note_memory(shared, &context);
    clear_up(&context).await;
    Ok(())
}

/// Removes the unit's topics and schema from the servers that other units still use.
async fn clear_up(context: &UnitContext) {
    let unit = &context.unit;
    if unit.lease != LeaseKind::Own
        && let Err(error) = context.broker.remove(&context.names).await
    {
        tracing::warn!(%error, unit = unit.id, "topic cleanup failed; deferred to server removal");
    }
    if unit.database_lease != LeaseKind::Own
        && let Err(error) = context.postgres().remove().await
    {
        tracing::warn!(%error, unit = unit.id, "schema cleanup failed; deferred to server removal");
    }
}

/// The provider of a unit that has one.
async fn provider(unit: &Unit, recorder: &Recorder) -> Result<Option<PaymentProvider>, EnvError> {
    let Some(spec) = &unit.topology.provider else { return Ok(None) };
    let workload = &unit.workload;
    let ids = |of: &Option<EventSelector>| {
        let ordinals = of.iter().flat_map(|of| of.ordinals(workload, workload.events));
        ordinals.map(workload::event_id).collect()
    };
    let first = FirstChargeFaults { silent: ids(&spec.silent), late: ids(&spec.late) };
    PaymentProvider::start(recorder.clone(), first).await.map(Some)
}

fn note_memory(shared: &Shared, context: &UnitContext) {
    let mut peaks = shared.peaks.lock().unwrap_or_else(PoisonError::into_inner);
    for worker in context.started_processes() {
        if let (Some(kib), Some(spec)) =
            (worker.peak_rss_kib(), context.worker_spec(&worker.process))
        {
            let peak = peaks.entry(context.unit.manifest_name_for(spec).clone()).or_default();
            *peak = kib.max(*peak);
        }
    }
}

/// Whatever way a unit ends, none of its workers lives on, nor a strike that holds one.
struct KillOnDrop(Arc<UnitContext>);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        self.0.abort_tasks();
        for worker in self.0.running_processes() {
            self.0.board.note_signalled(worker.process.clone(), 9);
            let _ = worker.kill();
        }
        for worker in self.0.started_processes() {
            worker.kill_process_tree();
        }
    }
}

/// The hearing holds the context, whose sender keeps the hearing's channel open: ended by hand.
struct AbortOnDrop(tokio::task::JoinHandle<()>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

fn record_health(shared: &Shared, recorder: &Recorder, begun: Instant, steal_before: u64) {
    let gaps = shared.health.gaps_since(begun);
    for gap in &gaps {
        recorder.record(Event::Gap {
            gap_us: micros(gap.length),
            ended_us: micros(gap.ended.duration_since(shared.setup.epoch)),
        });
    }
    recorder.record(Event::Health {
        largest_gap_us: gaps.iter().map(|gap| micros(gap.length)).max().unwrap_or(0),
        load_1m: health::load_1m(),
        steal_ticks: health::steal_ticks().saturating_sub(steal_before),
    });
}

/// Saves the servers' logs, says what ran, and removes everything.
async fn shut_down(servers: &Servers, logs: &ServerLogs) -> Vec<ServerRun> {
    let mut runs = Vec::new();
    let mut removals = JoinSet::new();
    for server in servers.all().await {
        runs.push(describe(&server));
        for node in &server.nodes {
            logs.save(&node.containers()).await;
        }
        removals.spawn(async move { server.remove().await });
    }
    while removals.join_next().await.is_some() {}
    runs
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}
