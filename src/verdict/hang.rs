//! Finds a protocol worker whose client hangs. No check can see that, because a hang leaves work
//! undone instead of doing it wrong.

use std::collections::BTreeSet;

use super::metrics::EventCounters;
use super::pending_publishes::publish_timeout;
use super::slowness::load_average;
use super::validity::EvidenceProblem;
use super::{FaultReport, timers};
use crate::checks::queries::is_timeout;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::frame::FrameSelector;
use crate::checks::{format_count, format_fault};
use crate::evidence::History;
use crate::evidence::event::{AttestedComponent, Event, Process};
use crate::evidence::starvation::Starvation;
use crate::names::{BrokerKind, Cause, Role};
use crate::plan::Unit;
use crate::suite::definition::model::WorkerSpec;

/// The shortest pause that counts as a hang.
const HANG_MS: u64 = 20_000;
/// The same after a server outage: clients back off for up to 60 s before they reconnect.
const HANG_AFTER_OUTAGE_MS: u64 = 70_000;
/// Above this load, the servers, whose starvation is not measured, may not have been scheduled.
const MAX_LOAD_PER_CPU: f64 = 3.0;

/// The parts of a unit's evidence that can show a hang.
pub(super) struct HangEvidence<'a> {
    pub unit: &'a Unit,
    pub history: &'a History,
    pub faults: &'a [FaultReport],
    pub counters: &'a EventCounters,
    /// The time without progress before a deadline that left work unfinished.
    pub quiet_ms: Option<u64>,
    pub cpus: u32,
}

impl HangEvidence<'_> {
    /// How a worker hung, or why that cannot be held against it. The servers are known to respond,
    /// because the final reads have to succeed.
    pub(super) fn find_hang(&self) -> Option<Result<String, EvidenceProblem>> {
        let symptom = match (self.overdue_publish(), self.ignored_sigterm()) {
            (_, Some(Ok(symptom))) | (Some(symptom), _) => symptom,
            (None, Some(Err(excuse))) => return Some(Err(excuse)),
            (None, None) => self.expired_publishes().or_else(|| self.idle_worker())?,
        };
        // Beside a service, a protocol worker is ackproof's own tool and not the subject.
        if self.unit.services().next().is_some() {
            return Some(Err(EvidenceProblem::new(Cause::RunnerError, symptom)));
        }
        if let Some(starved_s) = self.explaining_starvation_s() {
            let reason =
                format!("{symptom}, but a worker waited {starved_s} s for a CPU; lower `--jobs`");
            return Some(Err(EvidenceProblem::new(Cause::Deadline, reason)));
        }
        // An existing cluster does not share this machine's load, and no baseline vouches for it.
        if self.unit.server.cluster_file.is_some() {
            return Some(Ok(format!("the server or the client hung: {symptom}")));
        }
        let cpus = self.cpus;
        if let Some(load) = load_average(self.history)
            && load > MAX_LOAD_PER_CPU * f64::from(cpus)
        {
            let reason = format!(
                "{symptom}, but the machine was overloaded (load {load:.1} on {cpus} CPUs); lower \
                 `--jobs`"
            );
            return Some(Err(EvidenceProblem::new(Cause::Deadline, reason)));
        }
        Some(Ok(format!("the client hung: {symptom}")))
    }

    /// The starvation, if it took half of the time for stopping or for publishing. `quiet_ms`
    /// already excludes it.
    fn explaining_starvation_s(&self) -> Option<u64> {
        let mut stops = self.history.global_records().filter_map(|record| match record.event {
            Event::StopIgnored { waited_s, .. } => {
                Some(record.at_us.saturating_sub(waited_s.saturating_mul(1_000_000))..record.at_us)
            }
            _ => None,
        });
        let period_us = stops.next().or_else(|| {
            self.expired_publishes()?;
            let mut records = self.history.global_records();
            let ready = records.find(|record| matches!(record.event, Event::ClaimReady { .. }))?;
            let exit = records.find(|record| matches!(record.event, Event::WorkerExited { .. }))?;
            Some(ready.at_us..exit.at_us)
        })?;
        let starvation = Starvation::of_all_processes(self.history.records());
        let starved_us = starvation.during(period_us.start, period_us.end);
        (starved_us > (period_us.end - period_us.start) / 2).then_some(starved_us / 1_000_000)
    }

    /// A worker finishes its delivery before it stops. `Err` if a timer or a fault can delay that.
    fn ignored_sigterm(&self) -> Option<Result<String, EvidenceProblem>> {
        let (process, waited_s) = self.history.global_events().find_map(|event| match event {
            Event::StopIgnored { process, waited_s } => Some((process, *waited_s)),
            _ => None,
        })?;
        let symptom = format!("{process} was still running {waited_s} s after SIGTERM");
        let excuse = |delay: &str| {
            EvidenceProblem::new(Cause::Deadline, format!("{symptom}, which {delay} can explain"))
        };
        let timer = self.worker_spec(process).map(|spec| timers::longest(self.unit, spec));
        if let Some((timer, _)) = timer.filter(|(_, ms)| ms / 1000 > waited_s) {
            return Some(Err(excuse(&timer)));
        }
        // After an administrative action, the broker rejects requests instead of ignoring them.
        let blocking_fault = self
            .triggered_faults()
            .find(|fault| !matches!(fault, FaultSpec::Admin(_)) && !self.is_over(fault));
        Some(match blocking_fault {
            Some(fault) => Err(excuse(&format_fault(fault.id()))),
            None => Ok(symptom),
        })
    }

    fn expired_publishes(&self) -> Option<String> {
        let expired = self.counters.unanswered_publishes;
        let have_all_expired = expired > 0 && self.counters.published() == 0;
        let is_broker_healthy = !self.triggered_faults().any(affects_broker);
        (have_all_expired && is_broker_healthy && self.accepts_writes())
            .then(|| format!("all {expired} publishes expired although the broker was healthy"))
    }

    /// A publish must succeed or fail by its timeout, even if the broker refuses it.
    fn overdue_publish(&self) -> Option<String> {
        let pending = &self.counters.pending_publishes;
        let silent_ms = self.quiet_ms?.min(pending.silent_ms()?);
        if self.may_hold_back_events() || self.triggered_faults().any(|one| self.stops_timer(one)) {
            return None;
        }
        let (_, ready) = processes_at_timeout(self.history);
        ready.iter().find_map(|process| {
            let spec = self.worker_spec(process).filter(|spec| spec.role == Role::Producer)?;
            let (option, timeout_ms) =
                publish_timeout(self.history, self.unit.broker, process, spec)?;
            let (_, timer_ms) = timers::longest(self.unit, spec);
            let due_ms = timeout_ms.saturating_add(HANG_MS.max(timeout_ms / 2));
            (silent_ms > due_ms.max(timer_ms)).then(|| {
                format!(
                    "{process} had no publish result for {} after {} s, although `{option}` is \
                     {timeout_ms}",
                    format_count(pending.count, "event"),
                    silent_ms / 1000
                )
            })
        })
    }

    /// Whether a planned event may not have been handed to a producer yet.
    fn may_hold_back_events(&self) -> bool {
        let unit = self.unit;
        let is_planned_at_start = !unit.workload.again.is_empty()
            || unit.workers.values().any(|spec| spec.publishes.is_some());
        unit.services().next().is_some() || unit.chaos().is_some() && is_planned_at_start
    }

    /// Whether a fault can keep a publish from expiring. An idempotent Kafka client may wait for
    /// the response to a request that it has sent.
    fn stops_timer(&self, fault: &FaultSpec) -> bool {
        match (fault, self.unit.broker) {
            (FaultSpec::Admin(_), _) | (FaultSpec::Frame(_), BrokerKind::Pulsar) => false,
            (FaultSpec::Frame(spec), BrokerKind::Kafka) => spec.which == FrameSelector::Every,
            _ => !self.is_over(fault),
        }
    }

    fn idle_worker(&self) -> Option<String> {
        let quiet_ms = self.quiet_ms?;
        if !self.triggered_faults().all(|fault| self.is_over(fault)) {
            return None;
        }
        let had_outage = self.triggered_faults().any(affects_broker);
        let hang_ms = if had_outage { HANG_AFTER_OUTAGE_MS } else { HANG_MS };
        let hang_ms = hang_ms.max(u64::from(self.unit.limits.deadline_s) * 1000 / 3);
        let (running, ready) = processes_at_timeout(self.history);
        running.iter().find_map(|process| {
            let spec = self.worker_spec(process)?;
            let (_, timer_ms) = timers::longest(self.unit, spec);
            // An exclusive subscription makes a second consumer wait.
            let mut ready_specs = ready.iter().filter_map(|peer| self.worker_spec(peer));
            let has_ready_peer = ready_specs
                .any(|peer| peer.role == Role::Consumer && peer.destination == spec.destination);
            let task = match spec.role {
                Role::Producer if !self.accepts_writes() => return None,
                Role::Producer if ready.contains(process) => "finish publishing",
                Role::Consumer if has_ready_peer => return None,
                _ if ready.contains(process) => return None,
                _ => "connect",
            };
            let quiet_s = quiet_ms / 1000;
            (quiet_ms > hang_ms.max(timer_ms))
                .then(|| format!("{process} did not {task}, and was idle for {quiet_s} s"))
        })
    }

    fn worker_spec(&self, process: &Process) -> Option<&WorkerSpec> {
        self.unit.workers.iter().find(|(name, _)| process.belongs_to(name)).map(|(_, spec)| spec)
    }

    /// Broker settings, such as a backlog quota, may be meant to block a producer. Under a chaos
    /// schedule, the runner itself holds the workload back.
    fn accepts_writes(&self) -> bool {
        self.unit.topology.settings_of(self.unit.broker).next().is_none()
            && self.unit.chaos().is_none()
    }

    /// The steps of a chaos schedule count as one fault.
    fn triggered_faults(&self) -> impl Iterator<Item = &FaultSpec> {
        self.unit.scope.faults.iter().filter(|fault| {
            matches!(fault, FaultSpec::Chaos(_))
                || self.history.fault_steps(fault.id()).next().is_some()
        })
    }

    /// Whether a fault can no longer keep a worker waiting.
    fn is_over(&self, fault: &FaultSpec) -> bool {
        let report = self.faults.iter().find(|report| report.id == fault.id());
        match fault {
            FaultSpec::Kill(_) | FaultSpec::Terminate(_) => true,
            FaultSpec::Frame(spec) => spec.then.is_some(),
            FaultSpec::Stall(_) | FaultSpec::Barrier(_) => report.is_some_and(|fault| fault.landed),
            FaultSpec::Chaos(_) => self.faults.iter().all(|step| step.healed != Some(false)),
            _ => report.is_some_and(|fault| fault.healed == Some(true)),
        }
    }
}

fn affects_broker(fault: &FaultSpec) -> bool {
    !matches!(fault, FaultSpec::Kill(_) | FaultSpec::Terminate(_))
}

/// Of the protocol workers that had not exited, those with a loaded client and the ready ones.
fn processes_at_timeout(history: &History) -> (BTreeSet<&Process>, BTreeSet<&Process>) {
    let mut running = BTreeSet::new();
    let mut ready = BTreeSet::new();
    for event in history.global_events().take_while(|event| !is_timeout(event)) {
        match event {
            Event::Attested(attested) => {
                if let AttestedComponent::Client { process, .. } = &attested.subject {
                    running.insert(process);
                }
            }
            Event::ClaimReady { process } => {
                ready.insert(process);
            }
            Event::WorkerExited { process, .. } => {
                running.remove(process);
                ready.remove(process);
            }
            _ => {}
        }
    }
    (running, ready)
}
