//! Decides what follows an exit, which instance takes over, and whether a stall can be judged. The
//! `note_` methods update the state first. `run::unit::supervisor`, `handover` and `stall` act.

use std::collections::BTreeMap;
use std::time::Duration;

use super::observed::Services;
use crate::checks::completion::limits::{CRASH_LOOP_EXITS, NACK_DELAY, REACTION};
use crate::checks::completion::observation::{Observation, Sample};
use crate::checks::completion::rules::handover::Successor;
use crate::checks::completion::rules::stall::{self, Situation};
use crate::checks::completion::rules::start_up::{self, stands_by};
use crate::checks::service::StateSpec;
use crate::evidence::event::{Exit, Process};
use crate::names::event_id::event_id;
use crate::suite::definition::model::WorkerSpec;

/// How often each standby had fetched before it was given the work.
type EarlierFetches = BTreeMap<Process, u64>;

impl Services<'_> {
    /// Returns the instance's exits in a row without an excuse, or `None` if it is retired.
    pub(crate) fn note_exit(self, process: &Process, exit: Exit) -> Option<usize> {
        if self.is_looping_idle_member(process) {
            self.state.retire(process);
        }
        if self.state.is_retired(process) {
            return None;
        }
        // A process can give up before it gets its partitions, so an earlier subscription counts.
        let earlier = |incarnation| Process { incarnation, ..process.clone() };
        let had_no_work = start_up::is_idle_exit(exit, self.progress.has_deliveries(process))
            && (1..=process.incarnation).any(|number| self.progress.is_ready(&earlier(number)));
        // Exiting is a valid reaction to an outage, or to having nothing to do.
        if self.is_outage() || had_no_work {
            self.state.reset_exit_counts();
        }
        Some(self.state.note_exit(process, had_no_work))
    }

    /// The proven crash loop of a member without a partition is ended, so that the unit can finish.
    /// Only one instance is retired.
    fn is_looping_idle_member(self, process: &Process) -> bool {
        let exited = self.exited_members();
        self.progress.events_received() == 0
            && exited.len() >= CRASH_LOOP_EXITS
            && exited.contains(process)
            && !exited.iter().any(|member| self.state.is_retired(member))
    }

    pub(super) fn exited_members(self) -> Vec<Process> {
        let Some(worker) = self.unit.worker_with_idle_member() else { return Vec::new() };
        let started = self.started(worker).into_iter();
        let members = started.filter(|process| self.state.consumption.has_joined(process));
        members.filter(|member| self.progress.exit_status(member).is_some()).collect()
    }

    /// Whether the group can be emptied before a process starts. A peer that has yet to join waits
    /// for the session of a killed instance too, and loses nothing.
    pub(super) fn starts_alone(self, spec: &WorkerSpec, process: &Process) -> bool {
        let is_restart = process.incarnation > 1;
        !self.running().any(|other| {
            let is_waiting = is_restart && !self.state.consumption.has_joined(&other);
            self.is_peer(spec, &other) && !self.state.is_retired(&other) && !is_waiting
        })
    }

    /// Whether an instance fetches with its latest assignment, or stands by.
    pub(super) fn has_its_share(self, process: &Process) -> bool {
        let is_member = self.state.consumption.has_joined(process);
        // A single partition is not moved in a second round, so there is nothing to wait for.
        let is_surplus = is_member
            && self.unit.topology.partitions == 1
            && self.running_consumers().iter().any(|other| self.progress.is_ready(other));
        !self.state.consumption.awaits_assignment(process)
            && (self.progress.is_ready(process)
                || is_surplus
                || stands_by(&self.state.status(), is_member))
    }

    /// The instances that were disconnected or have had no partition, and those that have the work.
    pub(super) fn standbys_and_owners(self, worker: &str) -> (Vec<Process>, Vec<Process>) {
        let Self { progress, state, .. } = self;
        let instances = self.running_instances(worker);
        let has_worked =
            |process: &Process| progress.has_deliveries(process) && !state.is_retired(process);
        let is_owner_known = instances.iter().any(has_worked);
        instances.into_iter().partition(|process| {
            let is_idle_member = state.consumption.has_joined(process) && !has_worked(process);
            state.is_retired(process) || is_owner_known && is_idle_member
        })
    }

    /// Call it once the group is empty, and before the standbys are connected again.
    pub(super) fn note_switch(self, standbys: &[Process]) -> EarlierFetches {
        let mut earlier_fetches = EarlierFetches::new();
        for standby in standbys {
            self.state.consumption.note_evicted(standby);
            earlier_fetches.insert(standby.clone(), self.state.consumption.fetch_count(standby));
            self.state.reinstate(standby);
        }
        earlier_fetches
    }

    pub(super) fn has_taken_over(self, process: &Process, fetches: &EarlierFetches) -> bool {
        // Until a Kafka consumer has rejoined, it fetches as if it had never lost its partitions.
        let needs_group = self.unit.semantics().assigns_partitions;
        let earlier = fetches.get(process).copied().unwrap_or(0);
        !self.state.is_retired(process)
            && self.state.consumption.fetch_count(process) > earlier
            && (!needs_group || self.state.consumption.has_joined(process))
    }

    /// The peers that received an event after `slow`. Later services of a pipeline get it anyway.
    pub(super) fn successors(self, slow: &Process, event: &str) -> Vec<Process> {
        let spec = self.worker_spec(slow);
        let mut receivers = self.progress.later_receivers(event, slow);
        receivers.retain(|other| spec.is_some_and(|spec| self.is_peer(spec, other)));
        receivers
    }

    /// What the traffic shows of them.
    pub(super) fn successor(self, slow: &Process, event: &str, receivers: &[Process]) -> Successor {
        let is_other_member = |one: &Process| one != slow && self.state.consumption.has_joined(one);
        Successor {
            has_joined: self.running_instances(self.worker_name(slow)).iter().any(is_other_member),
            has_received: !receivers.is_empty(),
            has_reached: receivers.iter().any(|other| self.state.has_reached(other, event)),
            is_unit_halted: self.progress.halt_reason().is_some(),
            ..Successor::default()
        }
    }

    /// Call it for each sample of effects and ACKs, before the supervisor learns of the progress.
    pub(crate) fn note_sample(self, has_progressed: bool) {
        let progress = self.progress;
        let ids = self.unit.faults.iter().map(|fault| fault.id());
        let steps = ids.flat_map(|id| [progress.is_triggered(id), progress.is_fault_finished(id)]);
        let counts = progress.event_counts();
        let exited = self.state.started().filter(|process| self.own_exit(process).is_some());
        let sample = Sample {
            has_progressed,
            acknowledged: counts.acknowledged,
            received: counts.received,
            fault_steps: steps.filter(|has_happened| *has_happened).count(),
            exits: exited.filter(|process| progress.has_deliveries(process)).count(),
        };
        self.state.observe(Observation::Sample(sample));
    }

    /// How long the deadline must leave a service with a backlog.
    pub(super) fn longest_wait(self) -> Duration {
        stall::longest_wait(&self.state.status(), self.time_limit())
    }

    /// The same, if the service has received a message of that backlog.
    pub(crate) fn longest_wait_for_ack(self) -> Duration {
        let wait = self.longest_wait();
        if self.may_hold_nack() { wait.max(NACK_DELAY + REACTION) } else { wait }
    }

    /// Whether a Pulsar consumer has received a message of the unit's backlog. The counts of a
    /// pipeline cannot show that it has not, because they include the ACKs of its later services.
    fn may_hold_nack(self) -> bool {
        let counts = self.progress.event_counts();
        let due_acks = counts.received * self.destinations.len() as u64;
        let is_outstanding = counts.acknowledged < due_acks || counts.received >= counts.confirmed;
        self.unit.semantics().has_per_message_acks && (is_outstanding || self.unit.is_pipeline())
    }

    /// Whether the unit goes on, and no later phase and no end of a fault can help the service.
    pub(super) fn is_on_its_own(self) -> bool {
        self.unit.phases.iter().all(|phase| self.progress.has_phase_begun(&phase.name))
            && self.unit.chaos().is_none()
            && !self.has_active_fault()
            && self.state.outage.try_lock().is_ok()
            && self.progress.halt_reason().is_none()
    }

    /// The input of [`stall::decide`] for a destination, or else for a topic between services.
    pub(super) fn situation(self, destination: Option<&str>) -> Situation {
        let unit = self.unit;
        let poison_events = unit.workload.poison.iter().map(|ordinal| event_id(*ordinal));
        let poison_retries = poison_events.map(|event| self.state.tracker().retries(&event));
        Situation {
            deadline: self.time_limit(),
            may_stop: unit.state_check().is_some_and(StateSpec::excuses_stop),
            stop_fails: unit
                .state_check()
                .zip(unit.risk_of_stop())
                .is_some_and(|(spec, risk)| spec.fails_on(risk)),
            is_first_reference: self.is_first_reference(),
            is_self_managed: destination
                .is_some_and(|name| self.state.consumption.is_self_managed(name)),
            is_starting: self.find_starting().is_some(),
            has_unfinished_fault: unit
                .faults
                .iter()
                .any(|fault| !self.progress.is_fault_finished(fault.id())),
            may_hold_nack: self.may_hold_nack(),
            poison: poison_retries.max_by_key(|retries| retries.redeliveries + retries.requests),
        }
    }
}
