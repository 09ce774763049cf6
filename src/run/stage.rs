//! Everything that one running unit works with: its servers, names, ledger, board and workers.
//! Faults reach it as their `Ground`; phases and settle use it directly.
//! It must never be shared between units: what they share are servers, by lease.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use tokio::sync::mpsc::UnboundedSender;
use tokio::task::JoinSet;

use super::Notices;
use super::board::Board;
use super::links::Lanes;
use super::servers::Server;
use super::{outbox, staff};
use crate::brokers::{Broker, UnitNames};
use crate::checks::Pin;
use crate::env::ledger::UnitLedger;
use crate::env::process::{Program, Spawner};
use crate::env::provider::Provider;
use crate::env::sockets::Connected;
use crate::env::{BlockedPair, EnvError, Traffic};
use crate::evidence::Recorder;
use crate::evidence::event::{At, Event, Exit, Probe, ProbeWhen, Process};
use crate::faults::cut::{HowCut, Server as Behind};
use crate::faults::ground::{Ground, Machine};
use crate::faults::swap::PathSpec;
use crate::names::{Role, TopicRole};
use crate::plan::Unit;
use crate::suite::model::{Topology, WorkerSpec};
use crate::wait::{self, Deadline, Seen};
use crate::workers::live::{LiveWorker, Said};
use crate::workers::protocol::ToWorker;

/// How long a process may take to be reaped after SIGKILL: the kernel's time, not the worker's.
const REAP: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(5);

/// A program to start, and what its manifest says that its client can do.
#[derive(Debug, Clone)]
pub struct Hired {
    pub program: Program,
    pub capabilities: BTreeSet<String>,
}

/// One unit while it runs.
pub struct Stage {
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
    pub ledger: UnitLedger,
    /// Where the story has one.
    pub provider: Option<Provider>,
    /// What its processes are, by the name of their manifest.
    pub hired: BTreeMap<String, Hired>,
    pub spawner: Spawner,
    pub board: Board,
    pub logs: PathBuf,
    /// What people see while it runs.
    pub notices: Notices,
    pub said: UnboundedSender<Said>,
    pub deadline: Deadline,
    pub live: Mutex<BTreeMap<Process, Arc<LiveWorker>>>,
    /// Set before the first worker starts, where there are faults.
    pub lanes: OnceLock<Lanes>,
    /// Strikes that go on beside the phases.
    pub strikes: Mutex<JoinSet<()>>,
}

impl Stage {
    /// Does this beside the phases, and no longer than the unit goes on.
    pub fn beside<F>(self: &Arc<Self>, strike: impl FnOnce(Arc<Self>) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let strike = strike(Arc::clone(self));
        self.strikes.lock().unwrap_or_else(PoisonError::into_inner).spawn(strike);
    }

    /// Ends all strikes: they hold the stage, and would wait for what no longer comes.
    pub fn end_strikes(&self) {
        drop(std::mem::take(&mut *self.strikes.lock().unwrap_or_else(PoisonError::into_inner)));
    }

    /// Writes down where these workers are connected to.
    pub fn sample_sockets_of(&self, workers: &[Arc<LiveWorker>], why: &str) {
        let nodes = self.server.nodes.iter().chain(&self.database.nodes);
        let links: Vec<u16> = nodes.map(|node| node.link.port()).collect();
        let provider = self.provider.as_ref().map(Provider::port);
        let connected = Connected::now();
        for worker in workers {
            let pids = worker.pids().into_iter();
            let remotes = pids.flat_map(|pid| connected.of(pid)).map(|socket| socket.remote);
            let through = |port: u16| links.contains(&port) || provider == Some(port);
            let (linked, direct): (Vec<_>, Vec<_>) =
                remotes.partition(|remote| remote.ip().is_loopback() && through(remote.port()));
            self.recorder.record(Event::Sockets {
                why: why.to_owned(),
                process: worker.process.clone(),
                through_links: u32::try_from(linked.len()).unwrap_or(u32::MAX),
                direct: direct.iter().map(ToString::to_string).collect(),
            });
        }
    }

    /// A worker process that was started, dead or alive.
    pub fn worker(&self, process: &Process) -> Option<Arc<LiveWorker>> {
        self.live.lock().unwrap_or_else(PoisonError::into_inner).get(process).cloned()
    }

    /// All worker processes that were ever started.
    pub fn all(&self) -> Vec<Arc<LiveWorker>> {
        let live = self.live.lock().unwrap_or_else(PoisonError::into_inner);
        live.values().cloned().collect()
    }

    /// Whether a consumer is at work.
    fn has_consumers(&self) -> bool {
        let consumes = |live: &Arc<LiveWorker>| self.role(&live.process) == Some(Role::Consumer);
        self.alive().iter().any(consumes)
    }

    /// All worker processes that are not reaped yet.
    pub fn alive(&self) -> Vec<Arc<LiveWorker>> {
        let live = self.live.lock().unwrap_or_else(PoisonError::into_inner);
        live.values()
            .filter(|worker| self.board.ended(&worker.process).is_none())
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
    pub fn spec_name<'a>(&'a self, process: &'a Process) -> &'a str {
        if self.unit.workers.contains_key(&process.worker) {
            return &process.worker;
        }
        process.worker.rsplit_once('-').map_or(&process.worker, |(name, _)| name)
    }

    /// Whether any process of a worker was started.
    pub fn was_started(&self, name: &str) -> bool {
        let live = self.live.lock().unwrap_or_else(PoisonError::into_inner);
        live.keys().any(|process| self.spec_name(process) == name)
    }

    /// The version that a process has to have loaded.
    pub fn client_pin(&self, process: &Process) -> String {
        let pin = Pin::of_client(&self.unit.scope.pins, process, self.role(process));
        pin.map(|pin| pin.version.clone()).unwrap_or_default()
    }

    /// What the processes of a worker are.
    pub fn hired(&self, worker: &WorkerSpec) -> &Hired {
        &self.hired[self.unit.manifest_of(worker)]
    }

    /// The worker of the scenario that a process belongs to.
    pub fn spec(&self, process: &Process) -> Option<&WorkerSpec> {
        self.unit.workers.get(self.spec_name(process))
    }

    /// Role of the worker that a process belongs to.
    pub fn role(&self, process: &Process) -> Option<Role> {
        self.spec(process).map(|spec| spec.role)
    }

    /// A worker that is to be told something.
    fn told(&self, process: &Process, what: &str) -> Result<Arc<LiveWorker>, EnvError> {
        let error = || EnvError::new(format!("cannot {what} {process}"), "it was not started");
        self.worker(process).ok_or_else(error)
    }

    /// The topics that belong to the story, in the order in which they are read.
    pub fn topics(&self) -> Vec<TopicRole> {
        let letters = self.unit.topology.dead_letter.is_some().then_some(TopicRole::DeadLetter);
        let retries = self.unit.puts_off().map(|_| TopicRole::Retry);
        [TopicRole::Source].into_iter().chain(letters).chain(retries).collect()
    }

    /// The destination whose consumers put events off, with its physical group.
    pub fn put_off(&self) -> Option<(String, String)> {
        let own = self.names.destinations.get_key_value(self.unit.puts_off()?);
        own.map(|(destination, group)| (destination.clone(), group.clone()))
    }

    /// The topic that a process receives from, and its physical group there.
    fn receives_from(&self, process: &Process) -> (TopicRole, String, String) {
        let spec = self.unit.workers.get(self.spec_name(process));
        let destination = spec
            .and_then(|spec| spec.destination.clone())
            .or_else(|| self.unit.topology.destinations.keys().next().cloned())
            .unwrap_or_default();
        match self.role(process) {
            Some(Role::Redriver) => {
                (TopicRole::DeadLetter, self.names.redriver.clone(), destination)
            }
            _ => {
                let group = self.names.destinations.get(&destination).cloned().unwrap_or_default();
                (TopicRole::Source, group, destination)
            }
        }
    }

    /// Waits until a process is reaped.
    ///
    /// # Errors
    /// When it is not reaped by then.
    pub async fn reaped(&self, process: &Process, deadline: Instant) -> Result<Exit, EnvError> {
        let what = format!("{process} to be reaped");
        wait::until(&what, deadline, LOOK_EVERY, || async {
            match self.board.ended(process) {
                Some(exit) => Seen::Done(exit),
                None => Seen::NotYet(String::from("it has not ended")),
            }
        })
        .await
        .map_err(|e| EnvError::new("worker", e))
    }
}

#[async_trait]
impl Ground for Stage {
    fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    fn broker(&self) -> &dyn Broker {
        self.broker.as_ref()
    }

    fn topology(&self) -> &Topology {
        &self.unit.topology
    }

    fn names(&self) -> &UnitNames {
        &self.names
    }

    fn deadline(&self) -> Deadline {
        self.deadline.clone()
    }

    fn ack_timeout_ms(&self) -> Option<u64> {
        self.unit.scope.ack_timeout_ms
    }

    async fn probe(&self, fault: &str, when: ProbeWhen, held: &At) -> Result<Probe, EnvError> {
        let (topic, group, destination) = self.receives_from(&held.process);
        let role = self.role(&held.process);
        let effects = match (role, outbox::of(self, self.spec_name(&held.process))) {
            (Some(Role::Relay), Some(outbox)) => self.ledger.published(outbox, &held.event).await?,
            (_, Some(_)) => self.ledger.orders(&held.event).await?,
            (_, None) => self.ledger.effects(&held.event, &destination).await?,
        };
        let position = match self.speaks(&held.process) {
            true => held.position.clone(),
            false => super::program::position(self, &held.event).await,
        };
        let acked = match &position {
            // Who publishes acknowledges nothing.
            Some(_) if role.is_some_and(Role::publishes) => None,
            None => None,
            Some(position) => {
                let cursor = self
                    .broker
                    .cursor(&self.names, topic, &group)
                    .await
                    .map_err(|e| EnvError::new("bracket", e))?;
                Some(cursor.acknowledges(position))
            }
        };
        let redriven = match role {
            Some(Role::Redriver) => Some(self.ledger.redriven().await?),
            _ => None,
        };
        Ok(Probe {
            fault: fault.to_owned(),
            when,
            event: held.event.clone(),
            destination,
            effects,
            acked,
            position,
            redriven,
        })
    }

    async fn effects(&self) -> Result<u64, EnvError> {
        self.ledger.effects_in_all().await
    }

    fn sample_sockets(&self, why: &str) {
        self.sample_sockets_of(&self.alive(), why);
    }

    async fn kill(&self, process: &Process) -> Result<Exit, EnvError> {
        let worker = self.told(process, "kill")?;
        self.board.note_signalled(process.clone(), 9);
        worker.kill().map_err(|e| EnvError::new(format!("cannot kill {process}"), e))?;
        self.reaped(process, Instant::now() + REAP).await
    }

    async fn freeze(&self, process: &Process) -> Result<String, EnvError> {
        let worker = self.told(process, "freeze")?;
        worker.freeze();
        state_is(&worker, "stopped", |letter| letter == 'T').await
    }

    async fn thaw(&self, process: &Process) -> Result<String, EnvError> {
        let worker = self.told(process, "thaw")?;
        worker.thaw();
        state_is(&worker, "running", |letter| letter != 'T').await
    }

    async fn start_again(&self, process: &Process) -> Result<(), EnvError> {
        let next = Process { worker: process.worker.clone(), incarnation: process.incarnation + 1 };
        staff::start_process(self, self.spec_name(process), next.clone()).await?;
        // Nothing may be left for it, and the story would end before it is back. Where it never is,
        // the history has no receipt of that.
        let what = format!("{next} to be ready");
        let _ = wait::until(&what, self.deadline(), LOOK_EVERY, || async {
            let is_back = |own: &Arc<LiveWorker>| {
                own.process.worker == next.worker
                    && own.process >= next
                    && self.board.is_ready(&own.process)
            };
            match self.all().iter().any(is_back) || self.board.halted().is_some() {
                true => Seen::Done(()),
                false => Seen::NotYet(String::from("it has not subscribed")),
            }
        })
        .await;
        Ok(())
    }

    fn proceed(&self, held: &At) {
        if let Some(worker) = self.worker(&held.process) {
            worker.send(&ToWorker::Proceed {
                point: held.point,
                event: held.event.clone(),
                delivery: held.delivery,
            });
        }
    }

    fn received_elsewhere(&self, held: &At) -> bool {
        let destination = |process: &Process| {
            let spec = self.unit.workers.get(self.spec_name(process));
            spec.and_then(|spec| spec.destination.as_ref())
        };
        // Another destination has each event anyway.
        let receivers = self.board.received_after(&held.event, &held.process);
        receivers.iter().any(|other| destination(other) == destination(&held.process))
    }

    fn has_received(&self, process: &Process, event: &str) -> bool {
        self.board.has_received(process, event)
    }

    fn speaks(&self, process: &Process) -> bool {
        let spec = self.unit.workers.get(self.spec_name(process));
        spec.is_none_or(|spec| spec.program.is_none())
    }

    fn acknowledged_by(&self, process: &Process) -> Vec<At> {
        match self.speaks(process) {
            true => self.board.acknowledged_by(process),
            false => self.board.delivered_to(process),
        }
    }

    fn worker_of<'a>(&'a self, process: &'a Process) -> &'a str {
        self.spec_name(process)
    }

    fn processes_of(&self, worker: &str) -> u32 {
        self.unit.workers.get(worker).map_or(0, |spec| spec.count)
    }

    fn last_at(&self, process: &Process) -> Option<At> {
        self.board.last_at(process)
    }

    fn has_begun(&self, phase: &str) -> bool {
        self.board.has_begun(phase)
    }

    fn events(&self) -> u32 {
        self.unit.workload.events
    }

    fn events_passed(&self) -> u32 {
        match self.has_consumers() {
            true => self.board.events_received(),
            false => u32::try_from(self.board.confirmed()).unwrap_or(u32::MAX),
        }
    }

    fn middle_from(&self, passed: u32) -> u32 {
        let left = self.events().saturating_sub(passed);
        passed + if self.has_consumers() { left.div_ceil(2) } else { left.min(1) }
    }

    fn machine(&self, server: Behind) -> &dyn Machine {
        match server {
            Behind::Broker => self.server.first(),
            Behind::Database => self.database.first(),
        }
    }

    fn path(&self) -> Option<&PathSpec> {
        self.unit.scope.path.as_ref()
    }

    fn followers(&self) -> Vec<&dyn Machine> {
        self.server.nodes.iter().skip(1).map(|node| node as &dyn Machine).collect()
    }

    fn confirmed_in_phase(&self) -> Vec<String> {
        self.board.confirmed_in_phase()
    }

    fn is_frame_held(&self, fault: &str) -> bool {
        self.board.is_frame_held(fault)
    }

    fn release_frame(&self, fault: &str) {
        self.board.release_frame(fault);
    }

    fn cut(&self, link: Behind, process: Option<&Process>, how: HowCut) {
        if let Some(lanes) = self.lanes.get() {
            lanes.cut(link, process, how);
        }
    }

    fn mend(&self, link: Behind, process: Option<&Process>) {
        if let Some(lanes) = self.lanes.get() {
            lanes.mend(link, process);
        }
    }

    fn traffic(&self, link: Behind) -> Traffic {
        self.lanes.get().map(|lanes| lanes.traffic(link)).unwrap_or_default()
    }

    fn at_barrier(&self, fault: &str) -> Vec<At> {
        self.board.at_barrier(fault)
    }

    fn close_barrier(&self, fault: &str) -> Vec<At> {
        self.board.close_barrier(fault)
    }

    async fn record_blocked(&self, held: &At) -> Result<Vec<BlockedPair>, EnvError> {
        let pairs = self.ledger.blocked().await?;
        for pair in &pairs {
            self.recorder.record(Event::Blocked {
                event: held.event.clone(),
                waiter: pair.waiter.clone(),
                blocker: pair.blocker.clone(),
            });
        }
        Ok(pairs)
    }
}

/// Waits until the kernel shows every process of a worker in a state; the signal alone proves none.
async fn state_is(
    worker: &LiveWorker,
    what: &str,
    is: impl Fn(char) -> bool,
) -> Result<String, EnvError> {
    let waited = format!("{} to be {what}", worker.process);
    wait::until(&waited, Instant::now() + REAP, LOOK_EVERY, || async {
        let states = worker.states();
        let shown: Vec<String> = states.iter().map(|(pid, s)| format!("{pid} {s}")).collect();
        let shown = shown.join(", ");
        match !states.is_empty() && states.iter().all(|(_, letter)| is(*letter)) {
            true => Seen::Done(format!("process states: {shown}")),
            false => Seen::NotYet(format!("process states: {shown}")),
        }
    })
    .await
    .map_err(|e| EnvError::new("process state", e))
}
