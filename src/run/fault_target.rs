//! Gives faults access to a running unit's processes, proxies and servers.

use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;

use super::context::{LOOK_EVERY, UnitContext};
use super::subjects::service::handover;
use super::{outbox, subjects};
use crate::brokers::{Broker, UnitNames};
use crate::env::{EnvError, LockWait, TrafficCounters};
use crate::evidence::Recorder;
use crate::evidence::event::{Event, Exit, FailpointHit, FaultProbe, ProbeTiming, Process};
use crate::faults::target::{
    Outcome, Probes, Processes, Progress, Proxy, ServerControl, Servers, Target,
};
use crate::names::{Role, TopicRole};
use crate::spec::cut::{NetworkFault, ServerRole};
use crate::spec::swap::ServerUpgradePath;
use crate::spec::terminate::SIGTERM;
use crate::suite::model::Topology;
use crate::wait::{self, Deadline, PollOutcome};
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

impl Target for UnitContext {
    fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    fn deadline(&self) -> Deadline {
        self.deadline.clone()
    }

    fn ack_timeout_ms(&self) -> Option<u64> {
        self.unit.scope.ack_timeout_ms
    }
}

#[async_trait]
impl Processes for UnitContext {
    async fn kill(&self, process: &Process) -> Result<Exit, EnvError> {
        let worker = self.told(process, "kill")?;
        let was_terminated = self.progress().signal_sent(process) == Some(SIGTERM);
        self.progress().note_signalled(process.clone(), 9);
        // After SIGTERM, children can outlive their launcher.
        if let Some(exit) = self.progress().exit_status(process).filter(|_| was_terminated) {
            worker.kill_process_tree();
            return Ok(exit);
        }
        worker.kill().map_err(|e| EnvError::new(format!("cannot kill {process}"), e))?;
        self.wait_for_exit(process, Instant::now() + REAP).await
    }

    fn terminate(&self, process: &Process) -> Result<(), EnvError> {
        let worker = self.told(process, "terminate")?;
        // Noted first, so that the supervisor leaves the restart to the fault.
        self.progress().note_signalled(process.clone(), SIGTERM);
        worker.terminate().map_err(|e| EnvError::new(format!("cannot terminate {process}"), e))
    }

    async fn exit_within(&self, process: &Process, grace: Duration) -> Option<Exit> {
        let worker = self.started_process(process)?;
        let what = format!("{process} to exit");
        wait::until(&what, Instant::now() + grace, LOOK_EVERY, || async {
            // Using the grace period is not a stall.
            self.deadline.note_progress();
            match self.progress().exit_status(process).filter(|_| worker.process_tree().is_empty())
            {
                Some(exit) => PollOutcome::Done(exit),
                None => PollOutcome::NotYet(String::from("the process is still running")),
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

    async fn restart(&self, process: &Process) -> Result<(), EnvError> {
        let next = Process { worker: process.worker.clone(), incarnation: process.incarnation + 1 };
        // The lock excludes a restart by the supervisor, and a phase that stops the worker.
        let supervised = self.progress().programs.supervised.lock().await;
        if !supervised.contains(self.worker_name(process)) {
            return Ok(());
        }
        if self.started_process(&next).is_none() {
            subjects::start_process(self, self.worker_name(process), next.clone()).await?;
        }
        drop(supervised);
        // Nothing may be left for it, and the story would end before it is back. Where it never is,
        // the history has no receipt of that.
        let what = format!("{next} to be ready");
        let _ = wait::until(&what, self.deadline(), LOOK_EVERY, || async {
            let is_back = |own: &Arc<LiveWorker>| {
                own.process.worker == next.worker
                    && own.process >= next
                    && self.progress().is_ready(&own.process)
            };
            match self.started_processes().iter().any(is_back)
                || self.progress().halt_reason().is_some()
            {
                true => PollOutcome::Done(()),
                false => PollOutcome::NotYet(String::from("the worker has not subscribed")),
            }
        })
        .await;
        Ok(())
    }

    async fn hand_over(&self, slow: &Process, event: &str) -> Result<Outcome, EnvError> {
        handover::hand_over(self, slow, event).await
    }

    fn resume(&self, held: &FailpointHit) {
        if let Some(worker) = self.started_process(&held.process) {
            worker.send(&ToWorker::Proceed {
                point: held.point,
                event: held.event.clone(),
                delivery: held.delivery,
            });
        }
    }

    fn paused_at_barrier(&self, fault: &str) -> Vec<FailpointHit> {
        self.progress().paused_at_barrier(fault)
    }

    fn close_barrier(&self, fault: &str) -> Vec<FailpointHit> {
        self.progress().close_barrier(fault)
    }
}

impl Proxy for UnitContext {
    fn cut(&self, link: ServerRole, process: Option<&Process>, how: NetworkFault) {
        if let Some(lanes) = self.proxies() {
            lanes.cut(link, process, how);
        }
    }

    fn heal(&self, link: ServerRole, process: Option<&Process>) {
        if let Some(lanes) = self.proxies() {
            lanes.heal(link, process);
        }
    }

    fn traffic(&self, link: ServerRole) -> TrafficCounters {
        self.proxies().map(|lanes| lanes.traffic(link)).unwrap_or_default()
    }

    fn is_frame_held(&self, fault: &str) -> bool {
        self.progress().is_frame_held(fault)
    }

    fn release_frame(&self, fault: &str) {
        self.progress().release_frame(fault);
    }
}

impl Servers for UnitContext {
    fn broker(&self) -> &dyn Broker {
        self.broker.as_ref()
    }

    fn names(&self) -> &UnitNames {
        &self.names
    }

    fn topology(&self) -> &Topology {
        &self.unit.topology
    }

    fn container(&self, server: ServerRole) -> &dyn ServerControl {
        match server {
            ServerRole::Broker => self.server.first(),
            ServerRole::Database => self.database.first(),
        }
    }

    fn followers(&self) -> Vec<&dyn ServerControl> {
        self.server.nodes.iter().skip(1).map(|node| node as &dyn ServerControl).collect()
    }

    fn upgrade_path(&self) -> Option<&ServerUpgradePath> {
        self.unit.scope.path.as_ref()
    }
}

#[async_trait]
impl Probes for UnitContext {
    async fn probe(
        &self,
        fault: &str,
        when: ProbeTiming,
        held: &FailpointHit,
    ) -> Result<FaultProbe, EnvError> {
        let (topic, group, destination) = self.receives_from(&held.process);
        let role = self.role(&held.process);
        let effects = match (role, outbox::of(self, self.worker_name(&held.process))) {
            (Some(Role::Relay), Some(outbox)) => {
                self.postgres().count_published_rows(outbox, &held.event).await?
            }
            (_, Some(_)) => self.postgres().count_orders(&held.event).await?,
            (_, None) => self.postgres().count_event_effects(&held.event, &destination).await?,
        };
        let position = subjects::of_process(self, &held.process).position(held).await;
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
            Some(Role::Redriver) => Some(self.postgres().count_redriven_events().await?),
            _ => None,
        };
        Ok(FaultProbe {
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

    async fn count_effects(&self) -> Result<u64, EnvError> {
        self.postgres().count_all_effects().await
    }

    async fn record_lock_waits(&self, held: &FailpointHit) -> Result<Vec<LockWait>, EnvError> {
        let pairs = self.postgres().lock_waits().await?;
        for pair in &pairs {
            self.recorder.record(Event::Blocked {
                event: held.event.clone(),
                waiter: pair.waiter.clone(),
                blocker: pair.blocker.clone(),
            });
        }
        Ok(pairs)
    }

    fn record_sockets(&self, why: &str) {
        self.record_sockets_of(&self.running_processes(), why);
    }
}

impl Progress for UnitContext {
    fn has_phase_begun(&self, phase: &str) -> bool {
        self.progress().has_phase_begun(phase)
    }

    fn workload_events(&self) -> u32 {
        self.unit.workload.events
    }

    fn events_reached(&self) -> u32 {
        match self.has_consumers() {
            true => self.progress().events_received(),
            false => u32::try_from(self.progress().confirmed_events()).unwrap_or(u32::MAX),
        }
    }

    fn phase_midpoint(&self, passed: u32) -> u32 {
        let left = self.workload_events().saturating_sub(passed);
        passed + if self.has_consumers() { left.div_ceil(2) } else { left.min(1) }
    }

    fn published_in_phase(&self) -> Vec<String> {
        self.progress().confirmed_in_phase()
    }

    fn worker_name<'a>(&'a self, process: &'a Process) -> &'a str {
        UnitContext::worker_name(self, process)
    }

    fn process_count(&self, worker: &str) -> u32 {
        self.unit.workers.get(worker).map_or(0, |spec| spec.count)
    }

    fn reports_progress(&self, process: &Process) -> bool {
        subjects::of_process(self, process).reports_progress()
    }

    fn last_failpoint(&self, process: &Process) -> Option<FailpointHit> {
        self.progress().last_failpoint(process)
    }

    fn has_received(&self, process: &Process, event: &str) -> bool {
        self.progress().has_received(process, event)
    }

    fn is_redelivered(&self, held: &FailpointHit) -> bool {
        let destination = |process: &Process| {
            let spec = self.unit.workers.get(self.worker_name(process));
            spec.and_then(|spec| spec.destination.as_ref())
        };
        // Another destination has each event anyway.
        let receivers = self.progress().later_receivers(&held.event, &held.process);
        receivers.iter().any(|other| destination(other) == destination(&held.process))
    }

    fn acknowledged_by(&self, process: &Process) -> Vec<FailpointHit> {
        subjects::of_process(self, process).acknowledged_by(process)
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
        let states = worker.process_states();
        let shown: Vec<String> = states.iter().map(|(pid, s)| format!("{pid} {s}")).collect();
        let shown = shown.join(", ");
        match !states.is_empty() && states.iter().all(|(_, letter)| is(*letter)) {
            true => PollOutcome::Done(format!("process states: {shown}")),
            false => PollOutcome::NotYet(format!("process states: {shown}")),
        }
    })
    .await
    .map_err(|e| EnvError::new("process state", e))
}
