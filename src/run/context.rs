//! Everything that one running unit works with: its servers, names, ledger, board and workers.
//! Faults reach it as their `Ground`; phases and settle use it directly.
//! It must never be shared between units: what they share are servers, by lease.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::mpsc::UnboundedSender;
use tokio::task::JoinSet;

use super::progress::UnitProgress;
use super::proxies::UnitProxies;
use super::servers::Server;
use super::{ProgressSender, admission, workload};
use crate::brokers::{Broker, UnitNames};
use crate::checks::Pin;
use crate::effects::EffectSource;
use crate::effects::payment_provider::PaymentProvider;
use crate::effects::postgres::UnitDatabase;
use crate::effects::postgres::source::PostgresTables;
use crate::effects::topics::Topics;
use crate::env::EnvError;
use crate::evidence::event::{Event, Exit, Process};
use crate::evidence::{History, Recorder};
use crate::names::{BrokerKind, Cause, Role, TopicRole};
use crate::plan::Unit;
use crate::process::sockets::SocketTable;
use crate::process::spawner::{ProcessSpec, Spawner};
use crate::suite::model::WorkerSpec;
use crate::wait::{self, Deadline, PollOutcome};
use crate::wire::Frame;
use crate::workers::live::{LiveWorker, WorkerMessage};

pub(super) const LOOK_EVERY: Duration = Duration::from_millis(5);

/// The standard ports of PostgreSQL, Pulsar and Kafka.
const SERVER_PORTS: [u16; 3] = [5432, 6650, 9092];

/// A program to start, and what its manifest says that its client can do.
#[derive(Debug, Clone)]
pub struct WorkerBuild {
    pub program: ProcessSpec,
    pub capabilities: BTreeSet<String>,
}

/// One unit while it runs.
pub struct UnitContext {
    pub unit: Unit,
    /// Unique in the run, safe in every name, for example `u03`.
    pub short: String,
    /// What marks the processes of this unit's workers: run and unit.
    pub mark: String,
    pub recorder: Recorder,
    pub server: Arc<Server>,
    pub database: Arc<Server>,
    pub broker: Arc<dyn Broker>,
    pub names: UnitNames,
    pub ledger: UnitDatabase,
    /// Where the story has one.
    pub provider: Option<PaymentProvider>,
    /// What its processes are, by the name of their manifest.
    pub hired: BTreeMap<String, WorkerBuild>,
    pub spawner: Spawner,
    pub board: UnitProgress,
    pub logs: PathBuf,
    /// What people see while it runs.
    pub notices: ProgressSender,
    pub said: UnboundedSender<WorkerMessage>,
    pub deadline: Deadline,
    pub live: Mutex<BTreeMap<Process, Arc<LiveWorker>>>,
    /// Set before the first worker starts, where there are faults.
    pub lanes: OnceLock<UnitProxies>,
    /// Strikes that go on beside the phases.
    pub strikes: Mutex<JoinSet<()>>,
}

impl UnitContext {
    pub(super) fn progress(&self) -> &UnitProgress {
        &self.board
    }

    /// The runner's own connection to the unit's schema or database.
    pub(super) fn postgres(&self) -> &UnitDatabase {
        &self.ledger
    }

    /// `None` if nothing needs to see or disrupt the unit's connections.
    pub(super) fn proxies(&self) -> Option<&UnitProxies> {
        self.lanes.get()
    }

    pub(super) fn effect_sources(&self) -> Vec<Box<dyn EffectSource + '_>> {
        let unit = &self.unit;
        vec![
            Box::new(PostgresTables { unit, database: self.postgres(), migrator: self }),
            Box::new(Topics { unit, broker: self.broker.as_ref(), names: &self.names }),
        ]
    }

    /// The global records of the fault-free runs that the unit is compared with.
    pub(super) fn fault_free_runs(&self) -> Vec<History> {
        let out = self.logs.ancestors().nth(2).unwrap_or(&self.logs);
        admission::references(&self.unit, out)
    }

    /// The address of the broker's proxy.
    pub(super) fn broker_url(&self) -> String {
        let port = self.server.first().link.port();
        match self.unit.broker {
            BrokerKind::Kafka => format!("127.0.0.1:{port}"),
            BrokerKind::Pulsar => format!("pulsar://127.0.0.1:{port}"),
        }
    }

    /// The file with the redacted stderr of a process.
    pub(super) fn log_of(&self, process: &Process) -> PathBuf {
        self.logs.join(format!("{}-{}.stderr", process.worker, process.incarnation))
    }

    /// The workload events that a frame refers to.
    pub(super) fn planned_events(&self, frame: &Frame) -> Vec<String> {
        let is_planned = |event: &&String| workload::is_planned(event, self.unit.workload.events);
        frame.events.iter().filter(is_planned).cloned().collect()
    }

    /// The running processes of one worker.
    pub(super) fn running_instances(&self, worker: &str) -> Vec<Process> {
        let running = self.running_processes().into_iter().map(|running| running.process.clone());
        running.filter(|process| self.worker_name(process) == worker).collect()
    }

    /// Waits until a process can be signalled. It can send frames before its start has returned.
    pub(super) async fn wait_until_registered(&self, process: &Process) {
        // After a timeout, the fault reports that it cannot signal the process.
        let _ =
            wait::until("the start of a program", self.deadline.clone(), LOOK_EVERY, || async {
                PollOutcome::when(self.started_process(process).is_some(), String::new)
            })
            .await;
    }

    /// Does this beside the phases, and no longer than the unit goes on.
    pub fn spawn<F>(self: &Arc<Self>, strike: impl FnOnce(Arc<Self>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let strike = strike(Arc::clone(self));
        self.strikes.lock().unwrap_or_else(PoisonError::into_inner).spawn(strike);
    }

    /// The interval for polling servers. In a long wait, frequent polls take CPU from the workers.
    pub(super) fn poll_interval(&self) -> Duration {
        if super::workload::is_large(&self.unit) {
            return Duration::from_secs(1);
        }
        let is_long = self.unit.state_check().is_some() || super::feed::is_streamed(&self.unit);
        Duration::from_millis(if is_long { 200 } else { 20 })
    }

    /// Ends all strikes: they hold the context, and would wait for what no longer comes.
    pub fn abort_tasks(&self) {
        drop(std::mem::take(&mut *self.strikes.lock().unwrap_or_else(PoisonError::into_inner)));
    }

    /// Writes down where these workers are connected to.
    pub fn record_sockets_of(&self, workers: &[Arc<LiveWorker>], why: &str) {
        let nodes = self.server.nodes.iter().chain(&self.database.nodes);
        let mut links: Vec<u16> = nodes.clone().flat_map(|node| node.link_ports()).collect();
        links.extend(self.unit.programs().flat_map(|p| [p.broker_port, p.database_port]).flatten());
        let containers = nodes.flat_map(|node| node.containers());
        let published: Vec<_> = containers.flat_map(|own| own.spec().ports.clone()).collect();
        let is_server = |remote: &std::net::SocketAddr| {
            SERVER_PORTS.contains(&remote.port())
                || remote.ip().is_loopback() && published.iter().any(|own| own.0 == remote.port())
        };
        let provider = self.provider.as_ref().map(PaymentProvider::port);
        let connected = SocketTable::read();
        for worker in workers {
            let pids = worker.pids().into_iter();
            let remotes =
                pids.flat_map(|pid| connected.sockets_of(pid)).map(|socket| socket.remote);
            let through = |port: u16| links.contains(&port) || provider == Some(port);
            let (linked, mut direct): (Vec<_>, Vec<_>) =
                remotes.partition(|remote| remote.ip().is_loopback() && through(remote.port()));
            // A program may use other services, such as a cache.
            if self.worker_spec(&worker.process).is_some_and(|spec| spec.program.is_some()) {
                direct.retain(is_server);
            }
            self.recorder.record(Event::Sockets {
                why: why.to_owned(),
                process: worker.process.clone(),
                through_links: u32::try_from(linked.len()).unwrap_or(u32::MAX),
                direct: direct.iter().map(ToString::to_string).collect(),
            });
        }
    }

    /// A worker process that was started, dead or alive.
    pub fn started_process(&self, process: &Process) -> Option<Arc<LiveWorker>> {
        self.live.lock().unwrap_or_else(PoisonError::into_inner).get(process).cloned()
    }

    /// All worker processes that were ever started.
    pub fn started_processes(&self) -> Vec<Arc<LiveWorker>> {
        let live = self.live.lock().unwrap_or_else(PoisonError::into_inner);
        live.values().cloned().collect()
    }

    /// All worker processes that are not reaped yet.
    pub fn running_processes(&self) -> Vec<Arc<LiveWorker>> {
        let live = self.live.lock().unwrap_or_else(PoisonError::into_inner);
        live.values()
            .filter(|worker| self.board.exit_status(&worker.process).is_none())
            .cloned()
            .collect()
    }

    /// The number that the next start of the n-th process of a worker gets.
    pub fn next_incarnation(&self, name: &str, ordinal: u32) -> u32 {
        let alone = self.unit.workers.get(name).is_none_or(|spec| spec.count == 1);
        let worker = if alone { name.to_owned() } else { format!("{name}-{ordinal}") };
        let live = self.live.lock().unwrap_or_else(PoisonError::into_inner);
        let started = live.keys().filter(|process| process.worker == worker).count();
        u32::try_from(started).unwrap_or(u32::MAX - 1) + 1
    }

    /// Name in the scenario of the worker that a process belongs to.
    pub fn worker_name<'a>(&'a self, process: &'a Process) -> &'a str {
        if self.unit.workers.contains_key(&process.worker) {
            return &process.worker;
        }
        process.worker.rsplit_once('-').map_or(&process.worker, |(name, _)| name)
    }

    /// Whether any process of a worker was started.
    pub fn was_started(&self, name: &str) -> bool {
        let live = self.live.lock().unwrap_or_else(PoisonError::into_inner);
        live.keys().any(|process| self.worker_name(process) == name)
    }

    /// The version that a process has to have loaded.
    pub fn client_pin(&self, process: &Process) -> String {
        let pin = Pin::for_process(&self.unit.scope.pins, process, self.role(process));
        pin.map(|pin| pin.version.clone()).unwrap_or_default()
    }

    /// What the processes of a worker are.
    pub fn worker_build(&self, worker: &WorkerSpec) -> &WorkerBuild {
        &self.hired[self.unit.manifest_name_for(worker)]
    }

    /// The worker of the scenario that a process belongs to.
    pub fn worker_spec(&self, process: &Process) -> Option<&WorkerSpec> {
        self.unit.workers.get(self.worker_name(process))
    }

    /// Role of the worker that a process belongs to.
    pub fn role(&self, process: &Process) -> Option<Role> {
        self.worker_spec(process).map(|spec| spec.role)
    }

    /// The topics that belong to the story, in the order in which they are read.
    pub fn topics(&self) -> Vec<TopicRole> {
        let letters = self.unit.topology.dead_letter.is_some().then_some(TopicRole::DeadLetter);
        let retries = self.unit.retry_topic_destination().map(|_| TopicRole::Retry);
        [TopicRole::Source].into_iter().chain(letters).chain(retries).collect()
    }

    /// The destination whose consumers put events off, with its physical group.
    pub fn retry_destination(&self) -> Option<(String, String)> {
        let own = self.names.destinations.get_key_value(self.unit.retry_topic_destination()?);
        own.map(|(destination, group)| (destination.clone(), group.clone()))
    }

    /// Waits until a process is reaped.
    ///
    /// # Errors
    /// When it is not reaped by then.
    pub async fn wait_for_exit(
        &self,
        process: &Process,
        deadline: Instant,
    ) -> Result<Exit, EnvError> {
        let what = format!("{process} to exit");
        wait::until(&what, deadline, LOOK_EVERY, || async {
            match self.board.exit_status(process) {
                Some(exit) => PollOutcome::Done(exit),
                None => PollOutcome::NotYet(String::from("the process is still running")),
            }
        })
        .await
        .map_err(|e| EnvError::new("worker", e))
    }
}

/// Records that the evidence is not complete, and ends the story early.
pub fn abort(context: &UnitContext, cause: Cause, place: &str, detail: String) {
    context.board.halt(format!("{place}: {detail}"));
    context.recorder.record(Event::Trouble { cause, place: place.to_owned(), detail });
}

/// A process was handed an event: ends a unit that is told the same thing without end.
pub fn count_delivery(context: &UnitContext, process: Process, event: &str) {
    let deliveries = context.board.note_received(event, process);
    let cap = context.unit.limits.deliveries;
    if deliveries > cap && context.board.halt_reason().is_none() {
        context.recorder.record(Event::CapReached { deliveries, cap });
        context.board.halt("the delivery cap was reached");
    }
}
