//! Answers questions about a unit's services from its plan and from the observations so far.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::checks::spec::FaultSpec;
use crate::evidence::event::{Exit, Process};
use crate::names::Role;
use crate::plan::Unit;
use crate::run::unit::progress::UnitProgress;
use crate::run::unit::supervisor_state::SupervisorState;
use crate::suite::definition::model::WorkerSpec;

/// The input of every decision. It has no server and no live process, so a test can build it.
#[derive(Clone, Copy)]
pub(crate) struct Services<'a> {
    pub unit: &'a Unit,
    /// The group or subscription of each destination.
    pub destinations: &'a BTreeMap<String, String>,
    pub progress: &'a UnitProgress,
    pub state: &'a SupervisorState,
}

impl<'a> Services<'a> {
    pub(crate) fn worker_name(self, process: &Process) -> &str {
        if self.unit.workers.contains_key(&process.worker) {
            return &process.worker;
        }
        process.worker.rsplit_once('-').map_or(&process.worker, |(name, _)| name)
    }

    pub(crate) fn worker_spec(self, process: &Process) -> Option<&'a WorkerSpec> {
        self.unit.workers.get(self.worker_name(process))
    }

    /// The names of the services that have this role.
    pub(crate) fn workers_in_role(self, role: Role) -> impl Iterator<Item = &'a String> {
        let workers = self.unit.workers.iter();
        let services = workers.filter(move |(_, spec)| spec.role == role && spec.program.is_some());
        services.map(|(name, _)| name)
    }

    pub(super) fn has_role(self, process: &Process, role: Role) -> bool {
        self.workers_in_role(role).any(|name| name == self.worker_name(process))
    }

    /// The names of the services that consume for this destination.
    pub(super) fn consumers_of(self, destination: &'a str) -> impl Iterator<Item = &'a String> {
        self.workers_in_role(Role::Consumer).filter(move |name| {
            self.unit.workers[*name].destination.as_deref() == Some(destination)
        })
    }

    /// Whether a process shares the work of this worker.
    pub(super) fn is_peer(self, spec: &WorkerSpec, process: &Process) -> bool {
        self.worker_spec(process).is_some_and(|other| {
            other.role == spec.role && (!self.unit.is_pipeline() || other.program == spec.program)
        })
    }

    /// The processes of a worker, including those that have exited.
    pub(super) fn started(self, worker: &str) -> Vec<Process> {
        self.state.started().filter(|process| process.belongs_to(worker)).collect()
    }

    pub(super) fn running(self) -> impl Iterator<Item = Process> {
        self.state.started().filter(move |process| self.progress.exit_status(process).is_none())
    }

    pub(crate) fn running_instances(self, worker: &str) -> Vec<Process> {
        self.running().filter(|process| self.worker_name(process) == worker).collect()
    }

    pub(super) fn running_consumers(self) -> Vec<Process> {
        let workers = self.workers_in_role(Role::Consumer);
        let of_source = workers.filter(|worker| !self.unit.workers[*worker].is_downstream());
        of_source.flat_map(|worker| self.running_instances(worker)).collect()
    }

    /// `None` unless the process has exited by itself.
    pub(super) fn own_exit(self, process: &Process) -> Option<Exit> {
        self.progress.exit_status(process).filter(|_| self.progress.signal_sent(process).is_none())
    }

    /// Whether a worker has exited by itself with code 0.
    pub(super) fn has_finished(self, worker: &str) -> bool {
        self.started(worker).iter().any(|process| self.own_exit(process) == Some(Exit::Code(0)))
    }

    /// The name of a service that is being restarted, or that runs and has not subscribed yet.
    pub(crate) fn find_starting(self) -> Option<&'a String> {
        let services = self.unit.workers.iter().filter(|(_, spec)| spec.program.is_some());
        services.map(|(name, _)| name).find(|name| {
            let instances = Vec::from_iter(self.running().filter(|one| one.belongs_to(name)));
            // One ready instance is enough, because a standby never fetches.
            let is_ready = instances.iter().any(|process| self.progress.is_ready(process));
            self.state.is_restarting(name) || !instances.is_empty() && !is_ready
        })
    }

    /// Whether a service starts that may find work. One that exits whenever it has none starts
    /// again and again, and rests all the same.
    pub(super) fn is_recovering(self) -> bool {
        let Some(worker) = self.find_starting() else { return false };
        self.started(worker).iter().any(|process| !self.state.is_between_idle_runs(process))
    }

    pub(super) fn has_self_managed(self) -> bool {
        self.destinations.keys().any(|name| self.state.consumption.is_self_managed(name))
    }

    pub(super) fn is_first_reference(self) -> bool {
        self.unit.role.is_first_of_pair()
    }

    /// The unit's `--timeout`, before any extension.
    pub(super) fn time_limit(self) -> Duration {
        Duration::from_secs(self.unit.limits.deadline_s.into())
    }

    /// The response to the last ACK can trigger a fault after the broker has shown an empty
    /// backlog.
    pub(super) fn has_active_fault(self) -> bool {
        self.unit.faults.iter().any(|fault| self.is_active(fault))
    }

    fn is_active(self, fault: &FaultSpec) -> bool {
        self.progress.is_triggered(fault.id()) && !self.progress.is_fault_finished(fault.id())
    }

    fn fails_requests(self, fault: &FaultSpec) -> bool {
        let keeps_failing = matches!(fault, FaultSpec::Outage(_))
            || fault.as_interaction().is_some_and(|spec| spec.action.keeps_failing());
        keeps_failing && self.progress.is_frame_held(fault.id())
    }

    pub(super) fn are_requests_failing(self) -> bool {
        self.unit.faults.iter().any(|fault| self.fails_requests(fault))
            || self.progress.chaos.disrupts_database()
            || self.progress.http.has_outage()
    }

    /// Whether a fault is making a server or topic unavailable.
    pub(super) fn is_outage(self) -> bool {
        let is_active = |fault: &FaultSpec| match fault {
            FaultSpec::Withhold(spec) => {
                spec.heal_in.as_ref().is_some_and(|phase| !self.progress.has_phase_begun(phase))
            }
            FaultSpec::Cut(_) => self.is_active(fault),
            FaultSpec::Http(_) => self.progress.http.has_outage(),
            FaultSpec::Chaos(_) => self.progress.chaos.is_active(),
            _ => self.fails_requests(fault),
        };
        self.state.outage.try_lock().is_err() || self.unit.faults.iter().any(is_active)
    }
}
