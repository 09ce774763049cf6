//! Finds scenarios that would run into their deadline: a phase's `until` can never be met, or a
//! configured timer is longer than the deadline. A phase that can end, however late, is accepted.

use std::collections::{BTreeMap, BTreeSet};

use super::handler_outcomes::{DlqState, may_give_up, stuck_mask};
use crate::checks::ExtraEvidence;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::kill::AfterKill;
use crate::checks::spec::withhold::{WithheldResource, WithholdSpec};
use crate::names::{BrokerKind, Role, TopicRole};
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::model::{Phase, PhaseEndCondition, WorkerSpec};
use crate::suite::definition::outbox::{applications, outbox_owner};
use crate::suite::definition::waits::{ComputedWait, compute_waits};
use crate::suite::definition::workload_subset::first_unpublished_event;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

/// The relay pattern that exits by itself.
const REQUEUE_PATTERN: &str = "requeue";
const OFFSETS_RETENTION: &str = "offsets.retention.minutes";

pub(super) fn lint(validator: &mut Validator) {
    lint_phases(validator);
    lint_deadline(validator);
}

fn lint_phases(validator: &mut Validator) {
    let mut stuck_masks = BTreeMap::new();
    for (name, spec) in validator.consumers() {
        for dlq in [DlqState::Available, DlqState::Unavailable] {
            stuck_masks.insert((name.as_str(), dlq), stuck_mask(validator, spec, dlq));
        }
    }
    for (index, phase) in validator.phases().enumerate() {
        let started = validator.workers_started_by(index);
        let state = PhaseState { validator, index, started, stuck_masks: &stuck_masks };
        let (reason, clause) = match &phase.until {
            PhaseEndCondition::Drained => (state.why_not_drained(), "ACK-3"),
            PhaseEndCondition::DeadLettered => {
                (state.why_dlq_is_empty().or(state.why_not_drained()), "DLQ-4")
            }
            PhaseEndCondition::DeadLetterRefused => (state.why_no_dlq_rejection(), "DLT-2"),
            PhaseEndCondition::Redriven => {
                (state.why_no_redrive().or(state.why_not_drained()), "RDR-3")
            }
            PhaseEndCondition::Acknowledged(TopicRole::Source | TopicRole::Retry) => {
                (state.why_not_consumed(), "ACK-3")
            }
            PhaseEndCondition::Acknowledged(TopicRole::DeadLetter) => {
                (state.why_no_redrive(), "RDR-3")
            }
            PhaseEndCondition::Exited(worker) => (state.why_no_exit(worker), "LIFE-3"),
            PhaseEndCondition::Forgotten(group) => (state.why_offsets_remain(group), "ACK-3"),
            PhaseEndCondition::Assigned(worker) => (state.why_not_assigned(worker), "CON-7"),
            PhaseEndCondition::Relayed(application) => {
                (state.why_not_relayed(application), "OUT-4")
            }
            PhaseEndCondition::AfterMs(_) => continue,
            PhaseEndCondition::FaultsDone => (state.why_no_fault_triggers(), "ACK-3"),
            PhaseEndCondition::Triggered(fault) => (state.why_not_triggered(fault), "ACK-3"),
        };
        if let Some(reason) = reason {
            let message = format!("this phase never ends: {reason}");
            let route = validator.route_to("phases").item(index).key("until");
            validator.report_with_clause(Rule::PhaseNeverEnds, &route, message, clause);
        }
    }
}

/// The deadline is too short only if it is too short with every client library.
fn lint_deadline(validator: &mut Validator) {
    let scenario = validator.scenario;
    let phases: Vec<Phase> = validator.phases().cloned().collect();
    let setup = EffectiveScenario::from_scenario(scenario);
    // The empty name represents the libraries that have no `client_options`.
    let other_library = String::new();
    let configured = setup.workers.values().flat_map(|spec| spec.client_options.keys());
    let libraries: BTreeSet<&String> = configured.chain([&other_library]).collect();
    let longest_wait = |broker, library| {
        let setup = setup.clone().with_client_options(broker, |_| library);
        compute_waits(&setup, broker, &phases, &scenario.workload)
            .into_iter()
            .max_by_key(|wait| wait.ms)
    };
    for broker in validator.brokers() {
        let longest_by_library: Option<Vec<ComputedWait>> =
            libraries.iter().map(|library| longest_wait(*broker, library)).collect();
        let shortest = longest_by_library.into_iter().flatten().min_by_key(|wait| wait.ms);
        let Some(ComputedWait { what: cause, ms }) = shortest else { continue };
        if ms >= u64::from(scenario.limits.deadline_s) * 1000 {
            let seconds = ms.div_ceil(1000);
            let message = format!("the scenario needs at least {seconds} s on {broker}: {cause}");
            let help = "increase `deadline_s`, or shorten the timer in the worker's `options`";
            let route = validator.route_to("limits").key("deadline_s");
            validator.report_with_help(Rule::DeadlineTooShort, &route, message, help);
        }
    }
}

/// The scenario during one phase. Each `why_*` method returns the reason why an end condition can
/// never be met, or `None` if it can.
struct PhaseState<'v, 'a> {
    validator: &'v Validator<'a>,
    index: usize,
    /// The workers that this phase or an earlier one starts.
    started: BTreeSet<&'a str>,
    /// The events that each consumer never finishes, with and without a working DLQ.
    stuck_masks: &'v BTreeMap<(&'a str, DlqState), Vec<bool>>,
}

impl<'a> PhaseState<'_, 'a> {
    fn started_workers(&self) -> impl Iterator<Item = (&'a String, &'a WorkerSpec)> {
        self.validator.workers().filter(|(name, _)| self.started.contains(name.as_str()))
    }

    fn started_consumers(&self) -> impl Iterator<Item = (&'a String, &'a WorkerSpec)> {
        self.started_workers().filter(|(_, spec)| spec.role == Role::Consumer)
    }

    /// Every event has to be published, and acknowledged by every group or subscription.
    fn why_not_drained(&self) -> Option<String> {
        // An unknown worker is reported separately.
        let may_be_producer =
            |name: &&str| self.validator.role_of(name).is_none_or(|role| role.has_workload());
        let has_producers = self.validator.workers().any(|(_, spec)| spec.role.has_workload());
        if has_producers && !self.started.iter().any(may_be_producer) {
            return Some("no producer has started yet".to_owned());
        }
        if let Some(event) = self.first_unpublished_event() {
            return Some(format!("the producer of event {event} has not started yet"));
        }
        self.why_not_consumed()
    }

    /// The ordinal of the first event whose producers all start in later phases.
    fn first_unpublished_event(&self) -> Option<usize> {
        let workload = &self.validator.scenario.workload;
        let producers = self.validator.workers().filter(|(_, spec)| spec.role.has_workload());
        // An event that has no producer at all is reported separately.
        if first_unpublished_event(producers.map(|(_, spec)| spec.publishes.as_ref()), workload)
            .is_some()
        {
            return None;
        }
        let started = self.started_workers().filter(|(_, spec)| spec.role.has_workload());
        first_unpublished_event(started.map(|(_, spec)| spec.publishes.as_ref()), workload)
    }

    /// In every group or subscription, each event needs a consumer that finishes it.
    fn why_not_consumed(&self) -> Option<String> {
        for name in self.validator.scenario.topology.destinations.keys() {
            let is_member = |spec: &WorkerSpec| spec.destination.as_ref() == Some(name);
            let has_members = self.validator.consumers().any(|(_, spec)| is_member(spec));
            let members = self.started_consumers().filter(|(_, spec)| is_member(spec));
            let members: Vec<&'a str> = members.map(|(worker, _)| worker.as_str()).collect();
            if has_members && members.is_empty() {
                return Some(format!("no consumer of `{name}` has started yet"));
            }
            if let Some(event) = self.first_stuck_event(&members, DlqState::Available) {
                return Some(format!("no consumer of `{name}` finishes processing event {event}"));
            }
            if let Some(event) = self.first_stuck_event(&members, DlqState::Unavailable)
                && self.is_dlq_topic_withheld()
            {
                let message = "the DLQ topic is still withheld, which blocks event";
                return Some(format!("{message} {event}"));
            }
        }
        None
    }

    /// The ordinal of the first event that none of these consumers ever finishes.
    fn first_stuck_event(&self, consumers: &[&'a str], dlq: DlqState) -> Option<usize> {
        let masks: Vec<&Vec<bool>> =
            consumers.iter().filter_map(|name| self.stuck_masks.get(&(*name, dlq))).collect();
        let event_count = masks.first()?.len();
        let index = (0..event_count).find(|index| masks.iter().all(|mask| mask[*index]))?;
        Some(index + 1)
    }

    fn why_dlq_is_empty(&self) -> Option<String> {
        if self.validator.scenario.workload.poison.is_empty() {
            return Some("`workload.poison` is empty".to_owned());
        }
        if self.started_consumers().any(|(_, spec)| spec.program.is_some()) {
            return None;
        }
        let topology = &self.validator.scenario.topology;
        if !self.validator.consumers().any(|(_, spec)| topology.dead_letters_for(spec)) {
            return Some("no consumer publishes to the DLQ".to_owned());
        }
        let has_publisher = self
            .started_consumers()
            .any(|(_, spec)| topology.dead_letters_for(spec) && may_give_up(spec));
        (!has_publisher).then(|| "no consumer that publishes to the DLQ has started yet".to_owned())
    }

    fn why_no_dlq_rejection(&self) -> Option<String> {
        if self.dlq_topic_faults().next().is_none() {
            return Some("no fault withholds the DLQ topic".to_owned());
        }
        if !self.is_dlq_topic_withheld() {
            return Some("the DLQ topic already exists in this phase".to_owned());
        }
        self.why_dlq_is_empty()
    }

    fn dlq_topic_faults(&self) -> impl Iterator<Item = &'a WithholdSpec> + use<'a> {
        self.validator.faults().filter_map(|fault| match fault {
            FaultSpec::Withhold(spec) if spec.piece == WithheldResource::DeadLetterTopic => {
                Some(spec)
            }
            _ => None,
        })
    }

    fn is_dlq_topic_withheld(&self) -> bool {
        self.dlq_topic_faults().any(|fault| {
            let heal_phase = fault.heal_in.as_deref();
            let heal_index = heal_phase.and_then(|name| self.validator.phase_index(name));
            heal_index.is_none_or(|index| index > self.index)
        })
    }

    fn why_no_redrive(&self) -> Option<String> {
        let has_redriver = self.started_workers().any(|(_, spec)| spec.role == Role::Redriver);
        (!has_redriver).then(|| "no redriver has started yet".to_owned())
    }

    /// The application has to write to its outbox, and a relay has to publish from it.
    fn why_not_relayed(&self, name: &str) -> Option<String> {
        let application_names = || applications(self.validator.workers());
        if !application_names().any(|application| application == name) {
            return Some(format!("unknown application `{name}`"));
        }
        if !self.started.contains(name) {
            return Some(format!("`{name}` has not started yet"));
        }
        let application = self.validator.worker(name);
        let outbox = application.and_then(|spec| outbox_owner(name, spec, application_names()));
        let has_relay = self.started_workers().any(|(worker, spec)| {
            spec.role == Role::Relay && outbox_owner(worker, spec, application_names()) == outbox
        });
        (!has_relay).then(|| format!("no relay for `{name}` has started yet"))
    }

    /// Producers exit when they have published everything. Most other workers need a signal or a
    /// crash.
    fn why_no_exit(&self, name: &str) -> Option<String> {
        let spec = self.validator.worker(name)?;
        let finishes = spec.role.has_workload()
            || spec.role == Role::Reconciler
            || spec.pattern.as_deref() == Some(REQUEUE_PATTERN);
        let gives_up = self
            .validator
            .checks()
            .any(|check| check.extra_evidence() == Some(ExtraEvidence::End(name)));
        let is_killed = self.validator.faults().any(|fault| {
            let (trigger, then) = match fault {
                FaultSpec::Kill(kill) => (&kill.when, kill.then),
                FaultSpec::Terminate(terminate) => (&terminate.when, terminate.then),
                _ => return false,
            };
            trigger.worker == name && then == AfterKill::StayDead
        });
        let loses_only_process = spec.count == 1 && (is_killed || spec.may_crash());
        let exits = finishes || gives_up || loses_only_process;
        (!exits).then(|| format!("a {} runs until it is stopped", spec.role))
    }

    /// Kafka assigns each partition to only one member of a consumer group.
    fn why_not_assigned(&self, name: &str) -> Option<String> {
        let spec = self.validator.worker(name)?;
        if spec.role != Role::Consumer {
            return Some(format!("role `{}` is not assigned partitions", spec.role));
        }
        let topology = &self.validator.scenario.topology;
        if topology.uses_share_group(spec) || !self.validator.runs_on(BrokerKind::Kafka) {
            return None;
        }
        let partitions = topology.partitions;
        let group = self.started_consumers().filter(|(_, w)| w.destination == spec.destination);
        let processes = group.map(|(_, member)| member.count).fold(0, u32::saturating_add);
        (processes > partitions)
            .then(|| format!("{processes} processes share only {partitions} Kafka partition(s)"))
    }

    /// Only Kafka expires offsets, and only those of an empty group.
    fn why_offsets_remain(&self, group: &str) -> Option<String> {
        if self.validator.runs_on(BrokerKind::Pulsar) {
            return Some("a Pulsar subscription persists until it is deleted".to_owned());
        }
        let kafka_settings = self.validator.scenario.topology.server.get(&BrokerKind::Kafka);
        if !kafka_settings.is_some_and(|settings| settings.contains_key(OFFSETS_RETENTION)) {
            let reason =
                format!("Kafka retains offsets for days unless `{OFFSETS_RETENTION}` is set");
            return Some(reason);
        }
        let earlier_phases = || self.validator.phases().take(self.index);
        let is_member = |spec: &WorkerSpec| spec.destination.as_deref() == Some(group);
        let mut started_earlier = earlier_phases().flat_map(|phase| &phase.start);
        if !started_earlier.any(|worker| self.validator.worker(worker).is_some_and(is_member)) {
            let reason =
                format!("group `{group}` has had no members, so it has no offsets to expire");
            return Some(reason);
        }
        let is_stopped = |name: &String| earlier_phases().any(|phase| phase.stop.contains(name));
        let (worker, _) =
            self.started_consumers().find(|(name, spec)| is_member(spec) && !is_stopped(name))?;
        Some(format!("`{worker}` is still in the group"))
    }

    fn why_not_triggered(&self, id: &str) -> Option<String> {
        // An unknown fault is reported separately.
        let fault = self.validator.fault(id)?;
        let Some(worker) = fault.triggering_worker() else {
            return Some(format!("fault `{id}` has no failpoint trigger"));
        };
        (!self.started.contains(worker)).then(|| format!("worker `{worker}` has not started yet"))
    }

    fn why_no_fault_triggers(&self) -> Option<String> {
        let has_trigger = self.validator.faults().any(|fault| fault.triggering_worker().is_some());
        (!has_trigger).then(|| "no fault has a failpoint trigger".to_owned())
    }
}
