//! The task of one unit: waits until the unit may start, leases its servers, builds its context,
//! runs the scenario, cleans up and seals the history.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::SemaphorePermit;
use tokio::sync::mpsc::{self, UnboundedSender};
use tokio::task::JoinSet;

use super::checkpoint::longest_waits;
use super::cohorts::Membership;
use super::{NextAction, RunSetup, SharedState, create_folder};
use crate::brokers::{Broker, UnitNames};
use crate::containers::compose::sandbox::Sandbox;
use crate::effects::payment_provider::{FirstChargeFaults, PaymentProvider};
use crate::effects::postgres::source;
use crate::env::{EnvError, health};
use crate::evidence::Recorder;
use crate::evidence::event::{Event, HISTORY_VERSION};
use crate::evidence::hashing::sha256_of_file;
use crate::evidence::store::history_path;
use crate::names::Cause;
use crate::plan::{LeaseKind, Unit};
use crate::reports::progress::{ProgressEvent, UnitEnding};
use crate::run::admission::AdmissionGuard;
use crate::run::context::{UnitContext, WorkerBuild};
use crate::run::proxies::UnitProxies;
use crate::run::script::ScriptUnit;
use crate::run::script::pool::WorkerKey;
use crate::run::script::servers::ScriptServers;
use crate::run::script::servers::cohort::Member;
use crate::run::servers::{ClassifiedError, Server, ServerReservation};
use crate::run::subjects::service::compose::ComposeUnit;
use crate::run::subjects::service::{provision, redriver};
use crate::run::subjects::worker::messages;
use crate::run::triggers::chaos;
use crate::run::{feed, reads, runtime, user_data, workload};
use crate::spec::kill::SIGKILL;
use crate::spec::script::Script;
use crate::suite::handler::EventSelector;
use crate::verdict::UnitRun;
use crate::wait::{Deadline, micros, millis};
use crate::workers::live::WorkerMessage;

/// Runs the unit that is at `index` among the `total` units planned so far.
pub(super) async fn run(shared: Arc<SharedState>, mut unit: Unit, index: usize, total: usize) {
    provision::assign_id_scope(&mut unit, &shared.setup.boot.run, index);
    let (membership, driver) = shared.cohorts.join(&unit, index, shared.setup.jobs);
    let own_run = Box::pin(run_and_seal(&shared, unit, index, total, membership));
    match driver {
        Some(driver) => tokio::join!(own_run, Box::pin(driver.run(&shared))).0,
        None => own_run.await,
    }
}

async fn run_and_seal(
    shared: &SharedState,
    mut unit: Unit,
    index: usize,
    total: usize,
    membership: Option<Membership>,
) {
    let (admission, _reservation, _job_slot) = tokio::select! {
        permits = wait_for_start(shared, &unit, index, membership.as_ref()) => permits,
        () = shared.wait_for_cancellation() => return,
        () = shared.wait_for_fail_fast() => return,
    };
    if shared.is_ending() {
        return;
    }

    let id = unit.id.clone();
    let history = history_path(&id, unit.workload.events);
    let path = shared.setup.out.join(&history);
    let write_failed = |error: std::io::Error| {
        UnitEnding::Trouble(format!("cannot write {}: {error}", path.display()))
    };
    let recorder = match Recorder::create(&path, shared.setup.epoch) {
        Ok(recorder) => recorder,
        Err(error) => {
            let ending = write_failed(error);
            let _ = shared.progress.send(ProgressEvent::UnitEnded { unit: id, ending, took_ms: 0 });
            return;
        }
    };
    let samples = workload::load_samples(&mut unit);
    if let Some(filter) = user_data::record_filter(&unit) {
        recorder.set_filter(filter);
    }
    let broker_copy = admission.broker_copy;
    let started = OnceLock::new();
    let task = UnitTask { shared, index, total, broker_copy, recorder, started };
    task.record_header(&unit);
    let admitted = Instant::now();
    let steal_ticks_before = health::steal_ticks();
    let outcome = task.run_until_cancelled(unit, samples, membership).await;
    let started = task.started.get();
    let duration_ms = millis(started.map_or(Duration::ZERO, Instant::elapsed));

    if let Err(ClassifiedError { cause, error }) = &outcome {
        let place = error.what.clone();
        task.recorder.record(Event::Trouble { cause: *cause, place, detail: error.detail.clone() });
    }
    task.record_health(admitted, steal_ticks_before);
    let sealed = task.recorder.seal();
    let ending = match outcome {
        Err(failure) if failure.cause == Cause::Cancelled => UnitEnding::Cancelled,
        Err(failure) => UnitEnding::Trouble(failure.error.to_string()),
        Ok(()) => sealed.map_or_else(write_failed, |()| UnitEnding::Recorded),
    };
    let unit_run = UnitRun {
        history,
        sha256: sha256_of_file(&path).unwrap_or_default(),
        started_ms: millis(started.unwrap_or(&admitted).duration_since(shared.setup.epoch)),
        duration_ms,
        waits: longest_waits(&path),
    };
    note_ended(shared, &id, unit_run, &ending);
    // A unit that lacks a server or a worker never started. That error was already reported once.
    if started.is_some() {
        let event = ProgressEvent::UnitEnded { unit: id, ending, took_ms: duration_ms };
        let _ = shared.progress.send(event);
    }
}

fn note_ended(shared: &SharedState, id: &str, unit_run: UnitRun, ending: &UnitEnding) {
    shared.checkpoint().units.insert(id.to_owned(), unit_run);
    shared.checkpoint().has_result |= matches!(ending, UnitEnding::Recorded);
    if (shared.setup.after_unit)(id) == NextAction::StartNoMore {
        shared.start_no_more.send_replace(true);
    }
}

async fn wait_for_start<'a>(
    shared: &'a SharedState,
    unit: &Unit,
    index: usize,
    membership: Option<&Membership>,
) -> (AdmissionGuard<'a>, Option<ServerReservation>, Option<SemaphorePermit<'a>>) {
    let admission = shared.admission.admit(unit, index, &shared.setup.out).await;
    if let Some(membership) = membership {
        // Its cohort holds the server and the job slot. An error is recorded once it has a history.
        let _ = membership.server().await;
        return (admission, None, None);
    }
    // This comes before the job slot, so that a unit that waits for a server blocks no other unit.
    let reservation = shared.servers.reserve(unit).await;
    // The semaphore is never closed.
    let job_slot = shared.slots_for(unit).acquire().await.ok();
    admission.note_started();
    (admission, Some(reservation), job_slot)
}

/// A unit that has a job slot and an open history.
struct UnitTask<'a> {
    shared: &'a SharedState,
    index: usize,
    total: usize,
    /// See `AdmissionGuard::broker_copy`.
    broker_copy: usize,
    recorder: Recorder,
    /// When it had its servers and workers. The wait for them is not part of the unit's duration.
    started: OnceLock<Instant>,
}

impl UnitTask<'_> {
    fn record_header(&self, unit: &Unit) {
        self.recorder.record(Event::Unit {
            version: HISTORY_VERSION,
            unit: unit.id.clone(),
            run: self.shared.setup.boot.run.clone(),
            seed: unit.seed,
            began_ms: Some(jiff::Timestamp::now().as_millisecond()),
        });
        feed::record_workload(unit, &self.recorder);
    }

    /// `samples` is the result of loading the unit's sample messages.
    async fn run_until_cancelled(
        &self,
        unit: Unit,
        samples: Result<(), String>,
        membership: Option<Membership>,
    ) -> Result<(), ClassifiedError> {
        samples.map_err(|problem| ClassifiedError {
            cause: Cause::Environment,
            error: EnvError::new("workload", problem),
        })?;
        let mut cancel = self.shared.setup.cancel.clone();
        let is_chaos = unit.chaos().is_some();
        let cancelled = async move {
            let _ = cancel.wait_for(|is_cancelled| *is_cancelled).await;
            // A running chaos unit settles after the first signal, and ends at the second.
            if is_chaos && self.started.get().is_some() {
                let _ = cancel.changed().await;
            }
        };
        let mut dedicated = Vec::new();
        let mut sandbox = None;
        let outcome = tokio::select! {
            () = cancelled => {
                let error = EnvError::new("interrupted", "the run was stopped by a signal");
                Err(ClassifiedError { cause: Cause::Cancelled, error })
            }
            () = self.shared.wait_for_fail_fast(), if self.shared.has_stages => {
                let error = EnvError::new("cancelled", "another cell failed (--fail-fast)");
                Err(ClassifiedError { cause: Cause::Cancelled, error })
            }
            result = self.run_on_servers(unit, membership, &mut dedicated, &mut sandbox) => result,
        };
        // They are stopped after an error too, because later units need the memory and networks.
        for server in dedicated {
            server.shut_down().await;
        }
        if let Some(sandbox) = sandbox {
            self.shared.sandboxes.give_back(sandbox);
        }
        outcome
    }

    /// Adds the servers that are started for this unit alone to `dedicated`, and sets `sandbox` if
    /// the unit has a Compose service.
    async fn run_on_servers(
        &self,
        mut unit: Unit,
        membership: Option<Membership>,
        dedicated: &mut Vec<Arc<Server>>,
        sandbox: &mut Option<Arc<Sandbox>>,
    ) -> Result<(), ClassifiedError> {
        if let Some((script, membership)) = unit.script().zip(membership) {
            let server = membership.server().await?;
            return self.run_script(&unit, script, &server, Some(membership.member)).await;
        }
        let shared = self.shared;
        let mut compose = ComposeUnit::prepare(&mut unit, &shared.setup.boot).await?;
        let [broker_lease, database_lease] = unit.leases();
        let acquire_broker = async {
            match self.broker_copy {
                0 => shared.servers.acquire(&broker_lease).await,
                copy => shared.servers.acquire_copy(&unit.server, copy).await,
            }
        };
        // The database comes first, because the number of its copies limits that of the networks.
        let acquire_for_compose = Box::pin(async {
            let Some(compose) = &mut compose else { return Ok(None) };
            let database = compose.database.acquire(&shared.servers, &unit).await?;
            compose.take_sandbox(&shared.sandboxes, &shared.setup.boot, unit.broker).await?;
            sandbox.clone_from(&compose.sandbox);
            Ok::<_, ClassifiedError>(Some(database))
        });
        let (server, private_database) = tokio::join!(acquire_broker, acquire_for_compose);
        let server = server?;
        if unit.lease == LeaseKind::Own {
            dedicated.push(Arc::clone(&server));
        }
        if let Some(script) = unit.script() {
            return self.run_script(&unit, script, &server, None).await;
        }
        let (database, private_use) = match private_database? {
            Some((copy, guard)) => (copy, Some(guard)),
            None => (shared.servers.acquire(&database_lease).await?, None),
        };
        if unit.database_lease == LeaseKind::Own && private_use.is_none() {
            dedicated.push(Arc::clone(&database));
        }
        shared.checkpoint().add_servers([&*server, &*database]);
        let builds = worker_builds(&shared.setup, &unit)
            .map_err(|error| ClassifiedError { cause: Cause::Toolchain, error })?;

        self.note_started(&unit);
        let (sender, receiver) = mpsc::unbounded_channel();
        let context = Arc::new(self.create_context(unit, server, database, builds, sender).await?);
        UnitProxies::open(&context);
        if let Some(compose) = compose {
            compose.attach(&context);
        }
        chaos::prepare(&context, shared.setup.cancel.clone());
        let _kill_workers = KillOnDrop(Arc::clone(&context));
        // It holds the context, so its channel never closes. Dropping the `JoinSet` aborts it.
        let mut dispatcher = JoinSet::new();
        dispatcher.spawn(messages::dispatch(Arc::clone(&context), receiver));
        let scenario = runtime::run_unit(&context, &shared.progress);
        context.server.run_until_gateway_fails(scenario).await?;
        drop(dispatcher);
        note_peak_memory(shared, &context);
        if let Some(is_fixed) = redriver::has_fixed_group(&context) {
            shared.admission.note_redrive_group(&context.unit, is_fixed);
        }
        remove_topics_and_schema(&context).await;
        Ok(())
    }

    async fn run_script(
        &self,
        unit: &Unit,
        script: &Script,
        server: &Server,
        member: Option<Member>,
    ) -> Result<(), ClassifiedError> {
        let shared = self.shared;
        shared.checkpoint().add_servers([server]);
        let builds = worker_builds(&shared.setup, unit)
            .map_err(|error| ClassifiedError { cause: Cause::Toolchain, error })?;
        self.note_started(unit);
        let key = WorkerKey {
            manifest: unit.worker_manifest.clone(),
            broker: unit.broker,
            broker_url: server.broker_url(unit.broker),
        };
        let WorkerBuild { program, capabilities } = &builds[&unit.worker_manifest];
        let worker = shared.call_workers.take(key, program).await?;
        let broker = server.broker()?;
        let names = self.topic_names(unit, server, broker.as_ref());
        let servers =
            ScriptServers::new(unit, script, server, names.clone(), &self.recorder, member)?;
        let script_unit = ScriptUnit {
            unit,
            script,
            server,
            servers: &servers,
            names,
            capabilities,
            recorder: &self.recorder,
        };
        let scenario = Box::pin(script_unit.run(worker, &shared.call_workers));
        server.run_until_gateway_fails(scenario).await?
    }

    fn note_started(&self, unit: &Unit) {
        let _ = self.started.set(Instant::now());
        let ordinal = self.index + 1;
        let event = ProgressEvent::UnitStarted { unit: unit.id.clone(), ordinal, of: self.total };
        let _ = self.shared.progress.send(event);
    }

    fn short_id(&self) -> String {
        format!("u{:03}", self.index)
    }

    /// Identifies the unit's processes and topics.
    fn tag(&self) -> String {
        format!("ap-{}-{}", self.shared.setup.boot.run, self.short_id())
    }

    fn topic_names(&self, unit: &Unit, server: &Server, broker: &dyn Broker) -> UnitNames {
        let prefix = server.external_prefix(&self.short_id()).unwrap_or_else(|| self.tag());
        broker.names(&prefix, &unit.topology, unit.retry_topic_destination())
    }

    /// Also creates the unit's schema and log folder, and starts its payment provider.
    async fn create_context(
        &self,
        unit: Unit,
        server: Arc<Server>,
        database: Arc<Server>,
        builds: BTreeMap<String, WorkerBuild>,
        message_sender: UnboundedSender<WorkerMessage>,
    ) -> Result<UnitContext, EnvError> {
        let setup = &self.shared.setup;
        let broker = Arc::clone(server.broker()?);
        let short_id = self.short_id();
        let schema = format!("{short_id}_{}", setup.boot.run.replace('-', "_"));
        let postgres = database.effects_database()?;
        let created =
            source::create_for_unit(postgres, &unit, &schema, &format!("{short_id}.")).await;
        if created.is_err() {
            // A full disk would explain the error.
            let _ = reads::record_full_disk(&self.recorder, database.first_node()).await;
        }
        let unit_database = created?;
        let logs = setup.out.join("logs").join(&unit.id);
        create_folder(&logs)?;
        let names = self.topic_names(&unit, &server, broker.as_ref());
        let names = provision::apply_service_names(&unit, names);
        let broker = provision::with_input_topics(&unit, &names, broker);
        Ok(UnitContext {
            names,
            deadline: Deadline::within(Duration::from_secs(unit.limits.deadline_s.into())),
            provider: start_provider(&unit, &self.recorder).await?,
            unit: chaos::pace_producers(unit, &builds),
            mark: self.tag(),
            short: short_id,
            recorder: self.recorder.clone(),
            server,
            database,
            broker,
            ledger: unit_database,
            hired: builds,
            spawner: self.shared.spawner.clone(),
            board: Default::default(),
            logs,
            notices: self.shared.progress.clone(),
            said: message_sender,
            live: Default::default(),
            lanes: Default::default(),
            strikes: Default::default(),
        })
    }

    /// Records the runner's scheduling delays and the load of the machine.
    fn record_health(&self, since: Instant, steal_ticks_before: u64) {
        let gaps = self.shared.health.gaps_since(since);
        for gap in &gaps {
            self.recorder.record(Event::Gap {
                gap_us: micros(gap.length),
                ended_us: micros(gap.ended.duration_since(self.shared.setup.epoch)),
            });
        }
        self.recorder.record(Event::Health {
            largest_gap_us: gaps.iter().map(|gap| micros(gap.length)).max().unwrap_or(0),
            load_1m: health::load_1m(),
            steal_ticks: health::steal_ticks().saturating_sub(steal_ticks_before),
        });
    }
}

/// The built workers that a unit needs, by manifest name.
fn worker_builds(setup: &RunSetup, unit: &Unit) -> Result<BTreeMap<String, WorkerBuild>, EnvError> {
    let mut builds = BTreeMap::new();
    for name in unit.manifest_names() {
        let unknown = || EnvError::new(name, "this worker is not in the plan");
        let worker = setup.workers.get(name).ok_or_else(unknown)?.clone()?;
        let capabilities = worker.capabilities.get(&unit.broker).cloned().unwrap_or_default();
        builds.insert(name.clone(), WorkerBuild { program: worker.program, capabilities });
    }
    Ok(builds)
}

async fn start_provider(
    unit: &Unit,
    recorder: &Recorder,
) -> Result<Option<PaymentProvider>, EnvError> {
    let Some(spec) = &unit.topology.provider else { return Ok(None) };
    let workload = &unit.workload;
    let event_ids = |selector: &Option<EventSelector>| {
        let ordinals =
            selector.iter().flat_map(|events| events.ordinals(workload, workload.events));
        ordinals.map(workload::event_id).collect()
    };
    let faults = FirstChargeFaults { silent: event_ids(&spec.silent), late: event_ids(&spec.late) };
    PaymentProvider::start(recorder.clone(), faults).await.map(Some)
}

fn note_peak_memory(shared: &SharedState, context: &UnitContext) {
    let mut peak_kib = shared.peak_kib.lock().unwrap_or_else(PoisonError::into_inner);
    for worker in context.started_processes() {
        let Some(kib) = worker.peak_rss_kib() else { continue };
        let Some(spec) = context.worker_spec(&worker.process) else { continue };
        let peak = peak_kib.entry(context.unit.manifest_name_for(spec).clone()).or_default();
        *peak = kib.max(*peak);
    }
}

/// Cleans up the servers that other units still use.
async fn remove_topics_and_schema(context: &UnitContext) {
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

/// Aborts a unit's background tasks and kills its workers, however the unit ends.
struct KillOnDrop(Arc<UnitContext>);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let context = &self.0;
        context.abort_tasks();
        for worker in context.running_processes() {
            context.progress().note_signalled(worker.process.clone(), SIGKILL);
            let _ = worker.kill();
        }
        for worker in context.started_processes() {
            worker.kill_process_tree();
        }
    }
}
