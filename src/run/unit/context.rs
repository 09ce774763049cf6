//! Everything that one running unit works with: its servers, topic names, database, processes and
//! progress. Each unit has its own context, and only the servers are shared between units.

mod auto_traits;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::mpsc::UnboundedSender;
use tokio::task::JoinSet;

use super::progress::UnitProgress;
use super::proxies::UnitProxies;
use super::supervisor_state::SupervisorState;
use super::{feed, workload};
use crate::checks::Pin;
use crate::evidence::event::{Event, Exit, Process};
use crate::evidence::{History, Recorder};
use crate::host::env::EnvError;
use crate::host::process::sockets::SocketTable;
use crate::host::process::spawner::{ProcessSpec, Spawner};
use crate::host::progress::ProgressSender;
use crate::host::wait::{self, Deadline, PollOutcome};
use crate::names::unique_names::UniqueNames;
use crate::names::{Cause, Role, TopicRole};
use crate::plan::Unit;
use crate::run::execute::admission;
use crate::run::faults::triggers::http::Endpoints;
use crate::run::service::compose;
use crate::run::service::observed::Services;
use crate::run::service::topics::error_paths;
use crate::run::worker::live::{LiveWorker, WorkerMessage};
use crate::servers::brokers::{Broker, UnitNames};
use crate::servers::effects::EffectSource;
use crate::servers::effects::payment_provider::PaymentProvider;
use crate::servers::effects::postgres::UnitDatabase;
use crate::servers::effects::postgres::source::PostgresTables;
use crate::servers::effects::probes::ProbedStores;
use crate::servers::effects::topics::Topics;
use crate::servers::pool::{ClassifiedError, Server};
use crate::suite::definition::model::WorkerSpec;
use crate::wire::Frame;

/// The interval for conditions that can be checked without a request to a server.
pub(crate) const LOCAL_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The standard ports of PostgreSQL, Pulsar and Kafka.
const SERVER_PORTS: [u16; 3] = [5432, 6650, 9092];

/// A built worker, with the capabilities that its manifest lists for the unit's broker.
#[derive(Debug, Clone)]
pub(crate) struct WorkerBuild {
    pub program: ProcessSpec,
    pub capabilities: BTreeSet<String>,
}

/// The resources and state of a running unit. Faults use it through the traits in
/// `run::faults::target`.
pub(crate) struct UnitContext {
    /// The unit as it was planned.
    pub unit: Unit,
    /// A short id such as `u003`, which is unique in the run and valid in any name.
    pub(crate) short: String,
    /// The tag that identifies the unit's processes. It contains the run id and the short id.
    pub(crate) tag: String,
    /// Writes the unit's history.
    pub(crate) recorder: Recorder,
    /// The broker's server.
    pub server: Arc<Server>,
    /// The PostgreSQL server.
    pub database: Arc<Server>,
    /// The runner's own client for the broker.
    pub broker: Arc<dyn Broker>,
    /// The names of the unit's topics and groups.
    pub names: UnitNames,
    /// The names that no other unit has.
    pub(crate) unique_names: UniqueNames,
    /// The runner's own connection to the unit's schema or database.
    pub(crate) postgres: UnitDatabase,
    /// The fake payment provider, if the scenario has one.
    pub provider: Option<PaymentProvider>,
    /// The built workers, by manifest name.
    pub(crate) worker_builds: BTreeMap<String, WorkerBuild>,
    /// Starts the unit's processes.
    pub(crate) spawner: Spawner,
    /// The progress of the unit's processes, events and faults.
    pub(crate) progress: UnitProgress,
    /// The folder for the logs of the unit's processes.
    pub(crate) logs: PathBuf,
    /// Sends progress events to the terminal.
    pub(crate) notices: ProgressSender,
    /// Sends the workers' messages to the dispatcher.
    pub(crate) worker_messages: UnboundedSender<WorkerMessage>,
    /// The time limit of the scenario, which progress extends.
    pub(crate) deadline: Deadline,
    /// Every process that was started, including those that have exited.
    pub(crate) live: Mutex<BTreeMap<Process, Arc<LiveWorker>>>,
    /// The unit's proxied connections. If it needs them, they are set before any worker starts.
    pub proxies: OnceLock<UnitProxies>,
    /// Background tasks, such as fault injections, that run in parallel with the phases.
    pub tasks: Mutex<JoinSet<()>>,
}

impl UnitContext {
    pub(crate) fn progress(&self) -> &UnitProgress {
        &self.progress
    }

    pub(crate) fn supervisor(&self) -> &SupervisorState {
        &self.progress.supervisor
    }

    pub(crate) fn services(&self) -> Services<'_> {
        let destinations = &self.names.destinations;
        Services {
            unit: &self.unit,
            destinations,
            progress: &self.progress,
            state: self.supervisor(),
        }
    }

    pub(crate) fn postgres(&self) -> &UnitDatabase {
        &self.postgres
    }

    /// `None` if nothing needs to see or disrupt the unit's connections.
    pub(crate) fn proxies(&self) -> Option<&UnitProxies> {
        self.proxies.get()
    }

    pub(crate) fn lock_processes(&self) -> MutexGuard<'_, BTreeMap<Process, Arc<LiveWorker>>> {
        self.live.lock()
    }

    pub(crate) fn effect_sources(&self) -> Vec<Box<dyn EffectSource + '_>> {
        let unit = &self.unit;
        vec![
            Box::new(PostgresTables { unit, database: self.postgres(), migrator: self }),
            Box::new(compose::stores::StoreTables(self)),
            Box::new(Endpoints(&self.progress().http)),
            Box::new(self.topic_source()),
            Box::new(ProbedStores::new(unit, self)),
        ]
    }

    pub(crate) fn topic_source(&self) -> Topics<'_> {
        Topics {
            unit: &self.unit,
            broker: self.broker.as_ref(),
            names: &self.names,
            polled_logs: &self.progress().polled_logs,
            observed_dlqs: Box::new(move || error_paths::observed_dlqs(self)),
            copies_in: Box::new(move |topic: &str| {
                self.progress().supervisor.copies.in_topic(topic)
            }),
        }
    }

    /// The global records of the fault-free runs that the unit is compared with.
    pub(crate) fn fault_free_runs(&self) -> Vec<History> {
        self.finished_runs(super::references::ids_of(&self.unit))
    }

    pub(crate) fn references(&self) -> Option<&super::references::References> {
        self.progress().reference_link.references.get()
    }

    /// The global records of those of these units that have ended.
    pub(crate) fn finished_runs(&self, ids: &[String]) -> Vec<History> {
        let out = self.logs.ancestors().nth(2).unwrap_or(&self.logs);
        admission::finished_runs(ids, out)
    }

    /// The address of the broker's proxy.
    pub(crate) fn broker_url(&self) -> String {
        self.server.broker_url(self.unit.broker)
    }

    /// The address for the runner's own Kafka requests. The proxy would search every process for
    /// the owner of each connection, so it is used only where there is no other way.
    pub(crate) fn kafka_observer_url(&self) -> String {
        let leadership = self.server.first_node().leadership();
        leadership.map_or_else(|| self.broker_url(), |leadership| leadership.bootstrap)
    }

    /// The file with the redacted stderr of a process.
    pub(crate) fn stderr_path(&self, process: &Process) -> PathBuf {
        self.logs.join(format!("{}-{}.stderr", process.worker, process.incarnation))
    }

    /// The workload events that a frame refers to.
    pub(crate) fn planned_events(&self, frame: &Frame) -> Vec<String> {
        let is_planned = |event: &&String| workload::is_planned(event, self.unit.workload.events);
        frame.events.iter().filter(is_planned).cloned().collect()
    }

    /// The scenario's topics, in the order in which they are read.
    pub(crate) fn topics(&self) -> Vec<TopicRole> {
        let dlq = self.unit.topology.dead_letter.is_some().then_some(TopicRole::DeadLetter);
        let retry_topic = self.unit.retry_topic_destination().map(|_| TopicRole::Retry);
        [TopicRole::Source].into_iter().chain(dlq).chain(retry_topic).collect()
    }

    /// The destination whose consumers use the retry topic, and its subscription on the broker.
    pub(crate) fn retry_destination(&self) -> Option<(String, String)> {
        let destination = self.unit.retry_topic_destination()?;
        let subscription = self.names.destinations.get(destination)?;
        Some((destination.to_owned(), subscription.clone()))
    }

    /// The interval for polling servers. In a long wait, frequent polls take CPU from the workers.
    pub(crate) fn poll_interval(&self) -> Duration {
        if workload::is_large(&self.unit) {
            return Duration::from_secs(1);
        }
        let is_long = self.unit.state_check().is_some() || feed::is_streamed(&self.unit);
        Duration::from_millis(if is_long { 200 } else { 100 })
    }

    /// Starts a background task, which is aborted when the unit ends.
    pub(crate) fn spawn<F>(self: &Arc<Self>, task: impl FnOnce(Arc<Self>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let future = self.until_unit_ends(Box::pin(task(Arc::clone(self))));
        self.tasks.lock().spawn(future);
    }

    /// Cancels work that holds the context, because a run cannot end while a context is alive.
    pub(crate) fn until_unit_ends<'a>(&self, work: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
        let mut has_ended = self.progress().has_ended.subscribe();
        Box::pin(async move {
            tokio::select! {
                () = work => {}
                _ = has_ended.wait_for(|has_ended| *has_ended) => {}
            }
        })
    }

    /// Aborts the background tasks, which would otherwise keep the context alive forever.
    pub(crate) fn abort_tasks(&self) {
        self.progress().has_ended.send_replace(true);
        drop(std::mem::take(&mut *self.tasks.lock()));
    }

    /// Records how many connections of each worker go through a proxy, and which ones do not.
    pub(crate) fn record_sockets_of(&self, workers: &[Arc<LiveWorker>], reason: &str) {
        let nodes = self.server.nodes.iter().chain(&self.database.nodes);
        let mut proxy_ports: Vec<u16> = nodes.clone().flat_map(|node| node.proxy_ports()).collect();
        for service in self.unit.services() {
            proxy_ports.extend(service.broker_port.into_iter().chain(service.database_port));
        }
        proxy_ports.extend(self.provider.as_ref().map(PaymentProvider::port));
        let mut published_ports: Vec<u16> = Vec::new();
        for container in nodes.flat_map(|node| node.containers()) {
            published_ports.extend(container.spec().ports.iter().map(|(host_port, _)| *host_port));
        }
        let is_local_port = |remote: &SocketAddr, ports: &[u16]| {
            remote.ip().is_loopback() && ports.contains(&remote.port())
        };
        let is_proxied = |remote: &SocketAddr| {
            is_local_port(remote, &proxy_ports) || compose::is_gateway(self, remote)
        };
        let socket_table = SocketTable::read();
        for worker in workers {
            let sockets = worker.pids().into_iter().flat_map(|pid| socket_table.sockets_of(pid));
            let remotes = sockets.map(|socket| socket.remote);
            let (proxied, mut direct): (Vec<SocketAddr>, Vec<SocketAddr>) =
                remotes.partition(is_proxied);
            // A service may also connect to other systems, such as a cache.
            if self.worker_spec(&worker.process).is_some_and(|spec| spec.program.is_some()) {
                direct.retain(|remote| {
                    SERVER_PORTS.contains(&remote.port()) || is_local_port(remote, &published_ports)
                });
            }
            self.recorder.record(Event::Sockets {
                why: reason.to_owned(),
                process: worker.process.clone(),
                through_links: u32::try_from(proxied.len()).unwrap_or(u32::MAX),
                direct: direct.iter().map(ToString::to_string).collect(),
            });
        }
    }

    /// A process that was started, even if it has exited.
    pub(crate) fn started_process(&self, process: &Process) -> Option<Arc<LiveWorker>> {
        self.lock_processes().get(process).cloned()
    }

    pub(crate) fn started_processes(&self) -> Vec<Arc<LiveWorker>> {
        self.lock_processes().values().cloned().collect()
    }

    /// The processes that have not been reaped yet.
    pub(crate) fn running_processes(&self) -> Vec<Arc<LiveWorker>> {
        let is_running =
            |worker: &&Arc<LiveWorker>| self.progress().exit_status(&worker.process).is_none();
        self.lock_processes().values().filter(is_running).cloned().collect()
    }

    /// The running processes of one worker.
    pub(crate) fn running_instances(&self, worker: &str) -> Vec<Process> {
        self.services().running_instances(worker)
    }

    /// Whether any process of a worker was started.
    pub(crate) fn was_started(&self, worker: &str) -> bool {
        self.lock_processes().keys().any(|process| self.worker_name(process) == worker)
    }

    /// The incarnation number for the next start of a worker's n-th instance.
    pub(crate) fn next_incarnation(&self, worker: &str, ordinal: u32) -> u32 {
        let is_single = self.unit.workers.get(worker).is_none_or(|spec| spec.count == 1);
        let instance = if is_single { worker.to_owned() } else { format!("{worker}-{ordinal}") };
        let starts = self.lock_processes().keys().filter(|key| key.worker == instance).count();
        u32::try_from(starts).unwrap_or(u32::MAX - 1) + 1
    }

    /// The scenario's name for the worker of a process, without the number of the instance.
    pub(crate) fn worker_name<'a>(&'a self, process: &'a Process) -> &'a str {
        self.services().worker_name(process)
    }

    pub(crate) fn worker_spec(&self, process: &Process) -> Option<&WorkerSpec> {
        self.services().worker_spec(process)
    }

    pub(crate) fn worker_build(&self, worker: &WorkerSpec) -> &WorkerBuild {
        &self.worker_builds[self.unit.manifest_name_for(worker)]
    }

    pub(crate) fn role(&self, process: &Process) -> Option<Role> {
        self.worker_spec(process).map(|spec| spec.role)
    }

    /// The version of the client library that a process must have loaded.
    pub(crate) fn client_pin(&self, process: &Process) -> String {
        let pin = Pin::for_process(&self.unit.scope.pins, process, self.role(process));
        pin.map(|pin| pin.version.clone()).unwrap_or_default()
    }

    /// Waits until a process can be signalled. It can send frames before its start has returned.
    pub(crate) async fn wait_until_registered(&self, process: &Process) {
        let is_registered = || self.started_process(process).is_some();
        // After a timeout, the fault reports that it cannot signal the process.
        wait::is_met_by(self.deadline.clone(), LOCAL_POLL_INTERVAL, is_registered).await;
    }

    /// Waits until a process has been reaped.
    pub(crate) async fn wait_for_exit(
        &self,
        process: &Process,
        deadline: Instant,
    ) -> Result<Exit, EnvError> {
        let condition = format!("{process} to exit");
        wait::until(&condition, deadline, LOCAL_POLL_INTERVAL, || async {
            match self.progress().exit_status(process) {
                Some(exit) => PollOutcome::Done(exit),
                None => PollOutcome::NotYet(String::from("the process is still running")),
            }
        })
        .await
        .map_err(|error| EnvError::new("worker", error))
    }
}

/// Ends the scenario early, and records why its evidence is incomplete.
pub(crate) fn abort(context: &UnitContext, cause: Cause, place: &str, detail: String) {
    abort_with(context, ClassifiedError { cause, error: EnvError::new(place, detail) });
}

/// Like [`abort`], for an error that already has its cause.
pub(crate) fn abort_with(context: &UnitContext, problem: ClassifiedError) {
    let EnvError { what: place, detail, setup_failure } = problem.error;
    context.progress().abort_at(&place, &detail);
    context.recorder.record(Event::Trouble { cause: problem.cause, place, detail, setup_failure });
}

/// Counts a delivery, and halts the unit at its delivery cap, which ends endless redelivery.
pub(crate) fn count_delivery(context: &UnitContext, process: Process, event: &str) {
    let deliveries = context.progress().note_received(event, process);
    let cap = context.unit.limits.deliveries;
    if deliveries > cap && context.progress().halt_reason().is_none() {
        context.recorder.record(Event::CapReached { deliveries, cap });
        context.progress().halt("the delivery cap was reached");
    }
}
