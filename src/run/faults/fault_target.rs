//! Gives faults access to a running unit's processes, proxies and servers.

use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;

use super::triggers::interaction::later_events;
use crate::checks::spec::cut::{NetworkFault, ServerRole};
use crate::checks::spec::kill::SIGKILL;
use crate::checks::spec::swap::ServerUpgradePath;
use crate::checks::spec::terminate::SIGTERM;
use crate::evidence::Recorder;
use crate::evidence::event::{Event, Exit, FailpointHit, FaultProbe, ProbeTiming, Process};
use crate::host::env::{EnvError, LockWait, TrafficCounters};
use crate::host::wait::{self, Deadline, PollOutcome};
use crate::names::{Position, Role, TopicRole};
use crate::run::faults::target::{
    Cluster, Outcome, Probes, Processes, Progress, Proxy, Requests, ServerControl, Servers, Target,
};
use crate::run::service::handover;
use crate::run::service::pipeline::{self, subscriptions};
use crate::run::service::redriver;
use crate::run::unit::context::{LOCAL_POLL_INTERVAL, UnitContext};
use crate::run::unit::{pacer, subject, supervisor};
use crate::run::worker::live::LiveWorker;
use crate::run::worker::outbox;
use crate::run::worker::protocol::ToWorker;
use crate::servers::brokers::kafka::leadership::Leadership;
use crate::servers::brokers::{Broker, UnitNames};
use crate::suite::definition::model::{Topology, WorkerSpec};

/// The time for the kernel to act on SIGKILL, SIGSTOP or SIGCONT. It does not depend on the worker.
const SIGNAL_TIMEOUT: Duration = Duration::from_secs(10);

impl UnitContext {
    fn has_running_consumer(&self) -> bool {
        let running = self.running_processes();
        running.iter().any(|worker| self.role(&worker.process) == Some(Role::Consumer))
    }

    /// The handle for signalling a process. `action` is for the error message.
    fn signal_target(&self, process: &Process, action: &str) -> Result<Arc<LiveWorker>, EnvError> {
        self.started_process(process).ok_or_else(|| {
            EnvError::new(format!("cannot {action} {process}"), "the process was never started")
        })
    }

    /// The destination of a worker, which defaults to the first one of the topology.
    pub(crate) fn destination_or_default(&self, spec: Option<&WorkerSpec>) -> String {
        let declared = spec.and_then(|spec| spec.destination.as_ref());
        declared.or(self.unit.topology.destinations.keys().next()).cloned().unwrap_or_default()
    }

    /// The position of the message that a process is handling, and whether it is acknowledged.
    async fn locate(
        &self,
        handling: &FailpointHit,
        destination: &str,
    ) -> Result<(Option<Position>, Option<bool>), EnvError> {
        let FailpointHit { process, event, .. } = handling;
        if pipeline::is_fed_by_services(&self.unit, self.worker_name(process)) {
            return Ok(subscriptions::find_message(self, process, event).await?.unzip());
        }
        let role = self.role(process);
        let position = subject::of_process(self, process).position(handling).await;
        let acked = match &position {
            // A publisher acknowledges nothing.
            Some(position) if !role.is_some_and(Role::publishes) => {
                Some(self.is_acknowledged(role, destination, position).await?)
            }
            _ => None,
        };
        Ok((position, acked))
    }

    /// Whether the broker shows the ACK of a position, for a process in this role.
    async fn is_acknowledged(
        &self,
        role: Option<Role>,
        destination: &str,
        position: &Position,
    ) -> Result<bool, EnvError> {
        let redrive_group = redriver::groups(self).pop();
        let (topic, group) = if role == Some(Role::Redriver) {
            (TopicRole::DeadLetter, redrive_group.as_deref().unwrap_or(&self.names.redriver))
        } else {
            (TopicRole::Source, self.names.destinations.get(destination).map_or("", String::as_str))
        };
        match self.broker.cursor(&self.names, topic, group).await {
            Ok(cursor) => Ok(cursor.acknowledges(position)),
            Err(error) => Err(EnvError::new("cannot read the committed offset or cursor", error)),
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
        let worker = self.signal_target(process, "kill")?;
        let was_terminated =
            self.progress().signal_sent(process) == Some(self.stop_signal(process));
        self.progress().note_signalled(process.clone(), SIGKILL);
        // After SIGTERM, children can outlive their launcher.
        if was_terminated && let Some(exit) = self.progress().exit_status(process) {
            worker.kill_process_tree();
            return Ok(exit);
        }
        worker.kill().map_err(|error| EnvError::new(format!("cannot kill {process}"), error))?;
        self.wait_for_exit(process, Instant::now() + SIGNAL_TIMEOUT).await
    }

    fn stop_signal(&self, process: &Process) -> i32 {
        self.started_process(process).map_or(SIGTERM, |worker| worker.stop_signal())
    }

    fn terminate(&self, process: &Process) -> Result<(), EnvError> {
        let worker = self.signal_target(process, "terminate")?;
        // Noted first, so that the supervisor leaves the restart to the fault.
        self.progress().note_signalled(process.clone(), worker.stop_signal());
        let sent = worker.stop();
        sent.map_err(|error| EnvError::new(format!("cannot terminate {process}"), error))
    }

    async fn exit_within(&self, process: &Process, grace: Duration) -> Option<Exit> {
        let worker = self.started_process(process)?;
        let condition = format!("{process} to exit");
        let exit = wait::until(&condition, Instant::now() + grace, LOCAL_POLL_INTERVAL, || async {
            // Using the grace period is not a stall.
            self.deadline.note_progress();
            match self.progress().exit_status(process) {
                Some(exit) if worker.process_tree().is_empty() => PollOutcome::Done(exit),
                _ => PollOutcome::NotYet(String::from("the process is still running")),
            }
        });
        exit.await.ok()
    }

    async fn freeze(&self, process: &Process) -> Result<String, EnvError> {
        let worker = self.signal_target(process, "freeze")?;
        worker.freeze();
        wait_for_kernel_state(&worker, "stopped", |state| state == 'T').await
    }

    async fn thaw(&self, process: &Process) -> Result<String, EnvError> {
        let worker = self.signal_target(process, "thaw")?;
        worker.thaw();
        wait_for_kernel_state(&worker, "running", |state| state != 'T').await
    }

    async fn restart(&self, process: &Process) -> Result<(), EnvError> {
        let Some(next) = supervisor::start_successor(self, process).await? else { return Ok(()) };
        // With no work left, the scenario would end before the process is back. After a timeout,
        // the history has no receipt of the restart.
        let is_ready_successor = |worker: &Arc<LiveWorker>| {
            worker.process.worker == next.worker
                && worker.process >= next
                && self.progress().is_ready(&worker.process)
        };
        let is_over = || {
            self.started_processes().iter().any(is_ready_successor)
                || self.progress().halt_reason().is_some()
        };
        wait::is_met_by(self.deadline(), LOCAL_POLL_INTERVAL, is_over).await;
        Ok(())
    }

    async fn hand_over(&self, slow: &Process, event: &str) -> Result<Outcome, EnvError> {
        handover::hand_over(self, slow, event).await
    }

    async fn overtake(&self, slow: &Process, event: &str) -> Result<Outcome, EnvError> {
        handover::overtake(self, slow, event).await
    }

    async fn rebalance(&self, busy: &Process) -> Result<Outcome, EnvError> {
        handover::rebalance(self, busy).await
    }

    async fn start_peer(&self, busy: &Process) -> Result<Outcome, EnvError> {
        handover::start_peer(self, busy).await
    }

    async fn revoke(&self, member: &Process) -> Outcome {
        handover::revoke(self, member).await
    }

    fn is_rebalancing(&self, busy: &Process) -> bool {
        handover::is_rebalancing(self.progress(), self.supervisor(), busy)
    }

    fn has_exited(&self, process: &Process) -> bool {
        self.progress().exit_status(process).is_some()
    }

    async fn switch_instance(&self, worker: &str) -> Result<Outcome, EnvError> {
        handover::switch_instance(self, worker).await
    }

    fn resume(&self, paused: &FailpointHit) {
        if let Some(worker) = self.started_process(&paused.process) {
            worker.send(&ToWorker::Proceed {
                point: paused.point,
                event: paused.event.clone(),
                delivery: paused.delivery,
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
    fn cut(&self, server: ServerRole, process: Option<&Process>, how: NetworkFault) {
        if let Some(proxies) = self.proxies() {
            proxies.cut(server, process, how);
        }
    }

    fn heal(&self, server: ServerRole, process: Option<&Process>) {
        if let Some(proxies) = self.proxies() {
            proxies.heal(server, process);
        }
    }

    fn traffic(&self, server: ServerRole) -> TrafficCounters {
        self.proxies().map(|proxies| proxies.traffic(server)).unwrap_or_default()
    }

    fn is_frame_held(&self, fault: &str) -> bool {
        self.progress().is_frame_held(fault)
    }

    fn release_frame(&self, fault: &str) {
        self.progress().release_frame(fault);
    }
}

#[async_trait]
impl Requests for UnitContext {
    fn failed_requests(&self, fault: &str) -> u32 {
        self.progress().failure_count(fault)
    }

    fn is_abandoned(&self, fault: &str) -> bool {
        self.progress().is_abandoned(fault)
    }

    fn has_sent_ack(&self, process: &Process, event: &str) -> bool {
        let worker = self.worker_name(process);
        self.proxies().is_some_and(|proxies| proxies.requests.has_acknowledged(worker, event))
    }

    fn starved_for(&self) -> Duration {
        self.supervisor().status().time.starved
    }

    fn is_computing(&self) -> bool {
        self.supervisor().status().is_computing
    }

    async fn move_leaders(&self) -> Outcome {
        crate::run::service::topics::leaders::move_all(self).await
    }

    async fn publish_later_events(&self) {
        later_events::publish_all_but_last(self).await;
    }

    async fn pause_between_nodes(&self) {
        pacer::pause_between_nodes(self).await;
    }

    async fn let_settle(&self) {
        pacer::let_settle(self).await;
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
            ServerRole::Broker => self.server.first_node(),
            ServerRole::Database => self.database.first_node(),
        }
    }

    fn followers(&self) -> Vec<&dyn ServerControl> {
        self.server.nodes.iter().skip(1).map(|node| node as &dyn ServerControl).collect()
    }

    fn upgrade_path(&self) -> Option<&ServerUpgradePath> {
        self.unit.scope.path.as_ref()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        self.server.cluster()
    }
}

#[async_trait]
impl Probes for UnitContext {
    async fn probe(
        &self,
        fault: &str,
        when: ProbeTiming,
        handling: &FailpointHit,
    ) -> Result<FaultProbe, EnvError> {
        let FailpointHit { process, event, .. } = handling;
        let destination = self.destination_or_default(self.worker_spec(process));
        let role = self.role(process);
        let effects = match (role, outbox::owner(&self.unit, self.worker_name(process))) {
            (Some(Role::Relay), Some(outbox)) => {
                self.postgres().count_published_rows(outbox, event).await?
            }
            (_, Some(_)) => self.postgres().count_orders(event).await?,
            (_, None) => self.postgres().count_event_effects(event, &destination).await?,
        };
        let (position, acked) = self.locate(handling, &destination).await?;
        let redriven = match role {
            Some(Role::Redriver) => Some(self.postgres().count_redriven_events().await?),
            _ => None,
        };
        Ok(FaultProbe {
            fault: fault.to_owned(),
            when,
            event: event.clone(),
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

    async fn record_lock_waits(&self, paused: &FailpointHit) -> Result<Vec<LockWait>, EnvError> {
        let lock_waits = self.postgres().lock_waits().await?;
        for lock_wait in &lock_waits {
            self.recorder.record(Event::Blocked {
                event: paused.event.clone(),
                waiter: lock_wait.waiter.clone(),
                blocker: lock_wait.blocker.clone(),
            });
        }
        Ok(lock_waits)
    }

    async fn find_coordinator(&self) -> Result<(&dyn ServerControl, String), EnvError> {
        let group = self.names.destinations.values().next().map_or("", String::as_str);
        let (node, number) = self.server.coordinator_of(group).await?;
        Ok((node, format!("broker {number} coordinated the group")))
    }

    fn leadership(&self) -> Option<Leadership> {
        self.server.first_node().leadership()
    }

    fn record_sockets(&self, reason: &str) {
        self.record_sockets_of(&self.running_processes(), reason);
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
        // An API need not read any topic.
        if self.unit.takes_requests() && self.unit.load_check().is_some() {
            return self.progress().pacer.released();
        }
        if self.has_running_consumer() {
            return self.progress().events_received();
        }
        u32::try_from(self.progress().confirmed_events()).unwrap_or(u32::MAX)
    }

    fn phase_midpoint(&self, initial: u32) -> u32 {
        if let Some(spec) = self.unit.load_check() {
            return spec.lead_in().min(self.workload_events());
        }
        // Without a worker, nothing can happen in the phase.
        if self.running_processes().is_empty() {
            return initial;
        }
        let remaining = self.workload_events().saturating_sub(initial);
        initial + if self.has_running_consumer() { remaining.div_ceil(2) } else { remaining.min(1) }
    }

    fn published_in_phase(&self) -> Vec<String> {
        self.progress().confirmed_in_phase()
    }

    fn worker_name<'a>(&'a self, process: &'a Process) -> &'a str {
        UnitContext::worker_name(self, process)
    }

    fn is_consumer(&self, process: &Process) -> bool {
        self.role(process) == Some(Role::Consumer)
    }

    fn process_count(&self, worker: &str) -> u32 {
        self.unit.workers.get(worker).map_or(0, |spec| spec.count)
    }

    fn reports_progress(&self, process: &Process) -> bool {
        subject::of_process(self, process).reports_progress()
    }

    fn last_failpoint(&self, process: &Process) -> Option<FailpointHit> {
        self.progress().last_failpoint(process)
    }

    fn has_received(&self, process: &Process, event: &str) -> bool {
        self.progress().has_received(process, event)
    }

    fn is_redelivered(&self, paused: &FailpointHit) -> bool {
        let destination = |process: &Process| {
            self.worker_spec(process).and_then(|spec| spec.destination.as_ref())
        };
        // Other groups and subscriptions receive each event anyway.
        let receivers = self.progress().later_receivers(&paused.event, &paused.process);
        receivers.iter().any(|receiver| destination(receiver) == destination(&paused.process))
    }

    fn acknowledged_by(&self, process: &Process) -> Vec<FailpointHit> {
        subject::of_process(self, process).acknowledged_by(process)
    }
}

/// Waits until a process and its children are all in a state. Sending a signal does not prove that.
async fn wait_for_kernel_state(
    worker: &LiveWorker,
    state_name: &str,
    is_expected: impl Fn(char) -> bool,
) -> Result<String, EnvError> {
    let condition = format!("{} to be {state_name}", worker.process);
    let proof =
        wait::until(&condition, Instant::now() + SIGNAL_TIMEOUT, LOCAL_POLL_INTERVAL, || async {
            let states = worker.process_states();
            let entries: Vec<_> =
                states.iter().map(|(pid, state)| format!("{pid} {state}")).collect();
            let observation = format!("process states: {}", entries.join(", "));
            let is_met = !states.is_empty() && states.iter().all(|(_, state)| is_expected(*state));
            if is_met { PollOutcome::Done(observation) } else { PollOutcome::NotYet(observation) }
        });
    proof.await.map_err(|timeout| EnvError::new("process state", timeout))
}
