//! Gives faults access to a running unit's processes, proxies and servers.

use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;

use super::context::{LOOK_EVERY, UnitContext};
use super::{outbox, staff};
use crate::brokers::{Broker, UnitNames};
use crate::env::{BlockedPair, EnvError, Traffic};
use crate::evidence::Recorder;
use crate::evidence::event::{At, Event, Exit, Probe, ProbeWhen, Process};
use crate::faults::cut::{HowCut, Server as Behind};
use crate::faults::ground::{Ground, ServerControl};
use crate::faults::swap::PathSpec;
use crate::names::{Role, TopicRole};
use crate::spec::terminate::SIGTERM;
use crate::suite::model::Topology;
use crate::wait::{self, Deadline, Seen};
use crate::workers::live::LiveWorker;
use crate::workers::protocol::ToWorker;

/// How long a process may take to be reaped after SIGKILL: the kernel's time, not the worker's.
const REAP: Duration = Duration::from_secs(10);

impl UnitContext {
    /// Whether a consumer is at work.
    fn has_consumers(&self) -> bool {
        let consumes = |live: &Arc<LiveWorker>| self.role(&live.process) == Some(Role::Consumer);
        self.running_processes().iter().any(consumes)
    }

    /// A worker that is to be told something.
    fn told(&self, process: &Process, what: &str) -> Result<Arc<LiveWorker>, EnvError> {
        let error =
            || EnvError::new(format!("cannot {what} {process}"), "the process was never started");
        self.started_process(process).ok_or_else(error)
    }

    /// The topic that a process receives from, and its physical group there.
    fn receives_from(&self, process: &Process) -> (TopicRole, String, String) {
        let spec = self.unit.workers.get(self.worker_name(process));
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
}

#[async_trait]
impl Ground for UnitContext {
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
        let effects = match (role, outbox::of(self, self.worker_name(&held.process))) {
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
                let cursor =
                    self.broker.cursor(&self.names, topic, &group).await.map_err(|e| {
                        EnvError::new("cannot read the committed offset or cursor", e)
                    })?;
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
        self.record_sockets_of(&self.running_processes(), why);
    }

    async fn kill(&self, process: &Process) -> Result<Exit, EnvError> {
        let worker = self.told(process, "kill")?;
        let was_terminated = self.board.signal_sent(process) == Some(SIGTERM);
        self.board.note_signalled(process.clone(), 9);
        // After SIGTERM, children can outlive their launcher.
        if let Some(exit) = self.board.exit_status(process).filter(|_| was_terminated) {
            worker.end_family();
            return Ok(exit);
        }
        worker.kill().map_err(|e| EnvError::new(format!("cannot kill {process}"), e))?;
        self.wait_for_exit(process, Instant::now() + REAP).await
    }

    fn terminate(&self, process: &Process) -> Result<(), EnvError> {
        let worker = self.told(process, "terminate")?;
        // Noted first, so that the supervisor leaves the restart to the fault.
        self.board.note_signalled(process.clone(), SIGTERM);
        worker.terminate().map_err(|e| EnvError::new(format!("cannot terminate {process}"), e))
    }

    async fn exit_within(&self, process: &Process, grace: Duration) -> Option<Exit> {
        let worker = self.started_process(process)?;
        let what = format!("{process} to exit");
        wait::until(&what, Instant::now() + grace, LOOK_EVERY, || async {
            // Using the grace period is not a stall.
            self.deadline.went_forward();
            match self.board.exit_status(process).filter(|_| worker.family().is_empty()) {
                Some(exit) => Seen::Done(exit),
                None => Seen::NotYet(String::from("the process is still running")),
            }
        })
        .await
        .ok()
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
        // The lock excludes a restart by the supervisor, and a phase that stops the worker.
        let supervised = self.board.programs.supervised.lock().await;
        if !supervised.contains(self.worker_name(process)) {
            return Ok(());
        }
        if self.started_process(&next).is_none() {
            staff::start_process(self, self.worker_name(process), next.clone()).await?;
        }
        drop(supervised);
        // Nothing may be left for it, and the story would end before it is back. Where it never is,
        // the history has no receipt of that.
        let what = format!("{next} to be ready");
        let _ = wait::until(&what, self.deadline(), LOOK_EVERY, || async {
            let is_back = |own: &Arc<LiveWorker>| {
                own.process.worker == next.worker
                    && own.process >= next
                    && self.board.is_ready(&own.process)
            };
            match self.started_processes().iter().any(is_back) || self.board.halt_reason().is_some()
            {
                true => Seen::Done(()),
                false => Seen::NotYet(String::from("the worker has not subscribed")),
            }
        })
        .await;
        Ok(())
    }

    fn proceed(&self, held: &At) {
        if let Some(worker) = self.started_process(&held.process) {
            worker.send(&ToWorker::Proceed {
                point: held.point,
                event: held.event.clone(),
                delivery: held.delivery,
            });
        }
    }

    fn received_elsewhere(&self, held: &At) -> bool {
        let destination = |process: &Process| {
            let spec = self.unit.workers.get(self.worker_name(process));
            spec.and_then(|spec| spec.destination.as_ref())
        };
        // Another destination has each event anyway.
        let receivers = self.board.later_receivers(&held.event, &held.process);
        receivers.iter().any(|other| destination(other) == destination(&held.process))
    }

    fn has_received(&self, process: &Process, event: &str) -> bool {
        self.board.has_received(process, event)
    }

    fn speaks(&self, process: &Process) -> bool {
        let spec = self.unit.workers.get(self.worker_name(process));
        spec.is_none_or(|spec| spec.program.is_none())
    }

    fn acknowledged_by(&self, process: &Process) -> Vec<At> {
        match self.speaks(process) {
            true => self.board.acknowledged_by(process),
            false => self.board.delivered_to(process),
        }
    }

    fn worker_of<'a>(&'a self, process: &'a Process) -> &'a str {
        self.worker_name(process)
    }

    fn processes_of(&self, worker: &str) -> u32 {
        self.unit.workers.get(worker).map_or(0, |spec| spec.count)
    }

    fn last_at(&self, process: &Process) -> Option<At> {
        self.board.last_failpoint(process)
    }

    fn has_begun(&self, phase: &str) -> bool {
        self.board.has_phase_begun(phase)
    }

    fn events(&self) -> u32 {
        self.unit.workload.events
    }

    fn events_passed(&self) -> u32 {
        match self.has_consumers() {
            true => self.board.events_received(),
            false => u32::try_from(self.board.confirmed_events()).unwrap_or(u32::MAX),
        }
    }

    fn middle_from(&self, passed: u32) -> u32 {
        let left = self.events().saturating_sub(passed);
        passed + if self.has_consumers() { left.div_ceil(2) } else { left.min(1) }
    }

    fn machine(&self, server: Behind) -> &dyn ServerControl {
        match server {
            Behind::Broker => self.server.first(),
            Behind::Database => self.database.first(),
        }
    }

    fn path(&self) -> Option<&PathSpec> {
        self.unit.scope.path.as_ref()
    }

    fn followers(&self) -> Vec<&dyn ServerControl> {
        self.server.nodes.iter().skip(1).map(|node| node as &dyn ServerControl).collect()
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
            lanes.heal(link, process);
        }
    }

    fn traffic(&self, link: Behind) -> Traffic {
        self.lanes.get().map(|lanes| lanes.traffic(link)).unwrap_or_default()
    }

    fn at_barrier(&self, fault: &str) -> Vec<At> {
        self.board.paused_at_barrier(fault)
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
