//! What the runs so far have shown of a service: the steps of each role, and how it consumes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::code_paths::{self, CodePath};
use super::description::{REDRIVER, Service};
use super::habits;
use super::matrix::{Flow, Prelude, Setting};
use super::pipeline::Intake;
use super::scenarios::interrupted::Recoveries;
use super::steps::{self, Observation, Step};
use crate::checks::service::races::sharing::Sharing;
use crate::checks::spec::FaultSpec;
use crate::commands::generated::scenario::{KEYS, PRODUCER};
use crate::commands::generated::traffic::is_key_shared;
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage};
use crate::names::interaction::Dependency::{Broker, Database, Http};
use crate::names::interaction::Operation::{
    Acknowledge, Call, Commit, Deliver, Publish, Read, Write,
};
use crate::names::interaction::{Dependency, Interaction, Operation, tcp};
use crate::plan::share_groups::SHORT_LOCK_MS;
use crate::run::execute::admission::fixed_port;
use crate::run::service::consumption::has_group;

/// A longer timeout is outlasted only if `--outage` is as long.
const LONGEST_DEFAULT_TIMEOUT_S: u16 = 20;
/// A migration tool can read many tables at each start.
const MAX_START_UP_STEPS: usize = 4;

#[derive(Debug)]
pub(super) struct Behaviour {
    /// The consumer, relay and producer, with valid events and without faults.
    pub normal: Observation,
    /// The paths through the normal steps that the usual targets do not take.
    pub code_paths: Vec<CodePath>,
    /// The further steps for a poison message.
    poison: Vec<Step>,
    redriver: Vec<Step>,
    /// The steps that appeared only after a fault, with the first such fault.
    recoveries: Vec<(Prelude, Vec<Step>)>,
    /// The requests with which a process starts again, with the scenario that killed it.
    start_ups: Vec<(Prelude, Vec<Step>)>,
    pub interruptible: Recoveries,
    /// The interactions that appeared only after a fault, and cannot be brought about again.
    pub sporadic: BTreeSet<Interaction>,
    /// The ids of the scenarios that were given up, because their request did not come again.
    pub unreached: BTreeSet<String>,
    /// They get no faults, because a correct service may use a fallback when a mock fails.
    pub mock_calls: BTreeSet<Interaction>,
    /// The longest time from the first delivery to the first ACK.
    pub ack_delay_ms: u64,
    /// The workers that get the last event on only some of their topics.
    pub partly_reached: BTreeSet<String>,
    /// Whether the consumer passes events to itself through a topic.
    pub has_inner_topic: bool,
    pub sharing: Sharing,
    /// The number of distinct message keys.
    pub keys: usize,
    /// A listening port that a second instance would also need.
    pub fixed_port: Option<u16>,
    /// False if the service stores its own offsets.
    pub acknowledges: bool,
    /// Whether the broker divides the work between instances.
    pub has_group: bool,
    /// Whether its Pulsar subscription admits only one consumer at a time.
    pub is_exclusive: bool,
    pub is_key_shared: bool,
    /// The timeouts of the service's Kafka group, the shortest first.
    pub timeouts_ms: Vec<u32>,
    /// Whether it can handle keys that the fault-free runs lack.
    pub may_add_keys: bool,
    /// Whether its rows have the runner's event ids.
    pub stores_ids: bool,
    pub time_per_event: Duration,
    /// The shortest of its runs, because the first competes with the start of the servers.
    pub start_up_time: Duration,
    /// The requests that it still retried when their error ended, with the number of attempts.
    pub unending_retries: BTreeMap<Interaction, u32>,
    /// The scenarios of bad messages or other traffic in which it could have stopped, and did not.
    pub survived: BTreeSet<String>,
    /// The failed scenarios of mixed traffic, whose properties now run alone.
    pub separated: BTreeSet<String>,
}

impl Behaviour {
    pub(super) fn allows_two_instances(&self, service: &Service) -> bool {
        !service.consumer.single_instance && self.fixed_port.is_none()
    }

    /// Assumed until the fault-free runs have ended: one request of each kind that the options
    /// imply.
    pub(super) fn typical(service: &Service) -> Self {
        let events: BTreeSet<u32> = (1..=service.poison_event()).collect();
        let step = |worker: &str, dependency: Dependency, operation: Operation| {
            Step::typical(Interaction::any(worker, dependency, operation), events.clone())
        };
        let mut steps = vec![step(service.entry, Broker, Deliver)];
        steps.extend([Write, Commit].map(|operation| step(service.entry, Database, operation)));
        for endpoint in &service.consumer.http {
            let mut call = step(service.entry, Http, Call);
            call.interaction.object.clone_from(&endpoint.name);
            steps.push(call);
        }
        if !service.consumer.outputs.is_empty() || service.relay.is_some() {
            steps.push(step(service.publisher(), Broker, Publish));
        }
        steps.push(step(service.entry, Broker, Acknowledge));
        if service.takes_requests() {
            steps.retain(|step| !matches!(step.interaction.operation, Deliver | Acknowledge));
        }
        for member in &service.others {
            steps.extend([Write, Commit].map(|operation| step(member.name, Database, operation)));
        }
        steps.extend(service.producer.iter().map(|_| step(PRODUCER, Broker, Publish)));
        let redrive = [Deliver, Publish, Acknowledge].map(|one| step(REDRIVER, Broker, one));
        Self {
            normal: Observation { steps, irregular: BTreeSet::new() },
            code_paths: Vec::new(),
            poison: service
                .consumer
                .poison
                .iter()
                .filter(|_| !service.may_have_broker_dlq())
                .map(|_| step(service.entry, Broker, Publish))
                .collect(),
            redriver: service
                .redriver
                .iter()
                .filter(|_| !service.is_share_consumer)
                .flat_map(|_| redrive.clone())
                .collect(),
            recoveries: Vec::new(),
            start_ups: Vec::new(),
            interruptible: Recoveries::default(),
            sporadic: BTreeSet::new(),
            unreached: BTreeSet::new(),
            mock_calls: BTreeSet::new(),
            ack_delay_ms: 0,
            partly_reached: BTreeSet::new(),
            has_inner_topic: false,
            sharing: Sharing::default(),
            keys: KEYS as usize,
            fixed_port: None,
            acknowledges: true,
            has_group: true,
            is_exclusive: false,
            is_key_shared: false,
            timeouts_ms: Vec::from_iter(
                service.broker.semantics().assigns_partitions.then_some(10_000),
            ),
            may_add_keys: true,
            stores_ids: true,
            time_per_event: Duration::ZERO,
            start_up_time: Duration::ZERO,
            unending_retries: BTreeMap::new(),
            survived: BTreeSet::new(),
            separated: BTreeSet::new(),
        }
    }

    /// From the serial runs and the burst. The other roles stay typical until they are observed.
    pub(super) fn of(service: &Service, histories: &[History]) -> Self {
        let planned = histories.iter().take(1).flat_map(History::planned_events);
        let keys: BTreeSet<&String> = planned.map(|event| &event.key).collect();
        let acknowledges =
            histories.iter().flat_map(History::self_managed_destinations).count() == 0;
        let is_exclusive =
            |event: &Event| matches!(event, Event::OrderedSubscription { is_exclusive: true, .. });
        let mut normal = Observation::of(histories, service.events);
        let keeps_position = |worker: &str| match service.intake_of(worker) {
            Intake::Source | Intake::Other => acknowledges,
            Intake::Requests | Intake::Subscriptions => histories
                .iter()
                .flat_map(History::consumed_inputs)
                .any(|consumed| consumed.worker == worker && !consumed.is_self_managed),
        };
        let ack_delays_ms = service.members().flat_map(|(worker, _)| {
            histories.iter().filter_map(move |history| ack_delay_ms(history, worker))
        });
        // A Pulsar reader acknowledges, but the broker keeps nothing of it.
        normal.steps.retain(|step| {
            step.interaction.operation != Acknowledge || keeps_position(&step.interaction.worker)
        });
        let mock_steps = normal.steps.extract_if(.., |step| is_mock_call(service, step));
        let mock_calls = mock_steps.map(|step| step.interaction).collect();
        let start_up_times =
            histories.iter().filter_map(|history| habits::start_up_time(history, service.entry));
        let mut behaviour = Self {
            normal,
            code_paths: code_paths::find(service, histories),
            start_up_time: start_up_times.min().unwrap_or_default(),
            mock_calls,
            ack_delay_ms: ack_delays_ms.max().unwrap_or(0),
            has_inner_topic: histories
                .iter()
                .any(|history| habits::has_inner_topic(history, service.entry)),
            keys: keys.len(),
            fixed_port: fixed_port(histories),
            acknowledges,
            has_group: has_group(histories, service.broker),
            is_exclusive: histories.iter().flat_map(History::events).any(is_exclusive),
            is_key_shared: histories.iter().any(is_key_shared),
            ..Self::typical(service)
        };
        if let [first, second, ..] = histories {
            behaviour.sharing = Sharing::of(&service.state, [first, second]);
        }
        if let [serial, .., burst] = histories {
            behaviour.timeouts_ms = if service.is_share_consumer {
                vec![SHORT_LOCK_MS]
            } else {
                habits::timeouts_ms(serial, service.entry)
            };
            behaviour.may_add_keys =
                habits::may_add_keys(serial) && service.consumer.probes.is_empty();
            behaviour.partly_reached = habits::partly_reached(serial, service.events);
            behaviour.stores_ids = habits::stores_ids(serial);
            behaviour.time_per_event = habits::time_per_event(serial, burst, service.events);
        }
        behaviour
    }

    /// The longest of its timeouts that a scenario may wait for.
    pub(super) fn testable_timeout_ms(&self, service: &Service) -> Option<u32> {
        let limit_ms = u32::from(service.outage_s.max(LONGEST_DEFAULT_TIMEOUT_S)) * 1000;
        self.timeouts_ms.iter().copied().rfind(|timeout_ms| *timeout_ms <= limit_ms)
    }

    /// Takes a scenario with a kill. A request must be part of both starts to be relied on.
    pub(super) fn observe_start_up(&mut self, history: &History, prelude: Prelude) {
        let repeated = steps::interactions(history).filter(|observed| observed.start_ups > 1);
        let requests = repeated.map(|observed| &observed.interaction);
        let own = requests
            .filter(|request| self.normal.irregular.contains(request) && loads_data(request));
        let to_step = |request: &Interaction| Step {
            has_ids: false,
            is_per_event: false,
            ..Step::typical(request.clone(), BTreeSet::new())
        };
        let steps = Vec::from_iter(own.take(MAX_START_UP_STEPS).map(to_step));
        self.normal
            .irregular
            .retain(|request| steps.iter().all(|step| step.interaction != *request));
        self.start_ups.push((prelude, steps));
    }

    pub(super) fn observe_retries(&mut self, history: &History, faults: &[FaultSpec]) {
        for fault in faults.iter().filter_map(FaultSpec::as_interaction) {
            for (_, stage) in history.fault_steps(&fault.id) {
                if let FaultStage::StillRetrying { attempts } = stage {
                    self.unending_retries.insert(fault.at.clone(), *attempts);
                }
            }
        }
    }

    /// Without a new step the typical one stays, so that its scenarios report what went wrong.
    pub(super) fn observe_poison(&mut self, history: &History, poison_event: u32) {
        let mut steps = self.new_steps(history);
        steps.retain(|step| step.nth == 1 && step.events.contains(&poison_event));
        if !steps.is_empty() {
            self.poison = steps;
        }
    }

    pub(super) fn observe_redrive(&mut self, history: &History) {
        let mut steps = self.new_steps(history);
        steps.retain(|step| step.interaction.worker == REDRIVER && (step.has_ids || step.nth == 1));
        if steps.iter().any(|step| step.interaction.operation == Publish) {
            self.redriver = steps;
        }
    }

    /// Notes the new interactions of a scenario. With a `prelude`, they get faults of their own.
    pub(super) fn observe_recovery(&mut self, history: &History, prelude: Option<&Prelude>) {
        let mut repeatable = Vec::new();
        for step in self.new_steps(history).into_iter().filter(|step| step.nth == 1) {
            let mut known = self.recoveries.iter().flat_map(|(_, steps)| steps);
            if known.any(|other| other.interaction == step.interaction) {
                continue;
            }
            let follows = |prelude: &Prelude| match (step.has_ids, prelude.event()) {
                (true, Some(event)) => step.events.contains(&event),
                // A read without an id is more likely to come from a timer than from the fault.
                _ => step.has_ids || step.interaction.operation != Read,
            };
            let mut of_roles = self.poison.iter().chain(&self.redriver);
            if prelude.is_some_and(follows) {
                self.sporadic.remove(&step.interaction);
                repeatable.push(step);
            } else if !of_roles.any(|other| other.interaction.matches(&step.interaction)) {
                self.sporadic.insert(step.interaction);
            }
        }
        if let Some(prelude) = prelude.filter(|_| !repeatable.is_empty()) {
            self.recoveries.push((prelude.clone(), repeatable));
        }
    }

    fn new_steps(&self, history: &History) -> Vec<Step> {
        let events = history.planned_events().count().max(1) as u32;
        let mut steps = Observation::of(std::slice::from_ref(history), events).steps;
        let at_start_up = || self.start_ups.iter().flat_map(|(_, steps)| steps);
        steps.retain(|step| {
            !self.normal.has_seen(&step.interaction)
                && at_start_up().all(|known| known.interaction != step.interaction)
        });
        // In an unknown protocol, a new request without an id may be part of reconnecting.
        steps.retain(|Step { interaction, has_ids, .. }| {
            let mut usual = self.normal.steps.iter().map(|step| &step.interaction);
            interaction.dependency != Dependency::Tcp
                || *has_ids && usual.any(|other| other.server == interaction.server)
        });
        steps.retain(|step| {
            step.interaction.worker == REDRIVER || step.interaction.operation != Acknowledge
        });
        steps
    }

    /// The steps of each worker in each setting.
    pub(super) fn flows(&self, service: &Service) -> Vec<Flow<'_>> {
        let target_event = service.target_event();
        let mut settings = vec![
            (Setting::Normal, &self.normal.steps),
            (Setting::Poison, &self.poison),
            (Setting::Redrive, &self.redriver),
        ];
        settings.extend(
            self.recoveries.iter().map(|(prelude, steps)| (Setting::Recovery(prelude), steps)),
        );
        settings.extend(
            self.start_ups.iter().map(|(prelude, steps)| (Setting::StartUp(prelude), steps)),
        );
        let mut flows = Vec::new();
        for (setting, steps) in settings {
            for worker in service.workers_and(PRODUCER).into_iter().chain([REDRIVER]) {
                let steps = steps.iter().filter(|step| step.interaction.worker == worker).collect();
                flows.push(Flow {
                    worker,
                    intake: service.intake_of(worker),
                    setting,
                    steps,
                    target_event,
                });
            }
        }
        flows.retain(|flow| !flow.steps.is_empty());
        flows
    }
}

/// A driver reads the catalog for itself, and a migration that fails halfway needs an operator.
pub(super) fn loads_data(request: &Interaction) -> bool {
    let object = request.object.as_str();
    let is_catalog =
        object.is_empty() || object.starts_with("pg_") || object.starts_with("information_schema");
    match request.dependency {
        Http => true,
        Database => request.operation == Read && !is_catalog,
        Broker | Dependency::Tcp => false,
    }
}

/// Without a probe, only an event id outside HTTP shows that an unknown server is a store.
fn is_mock_call(service: &Service, step: &Step) -> bool {
    let request = &step.interaction;
    let program = &service.consumer;
    let may_be_store = request.method != tcp::HTTP && (step.has_ids || program.has_probe_on_host());
    request.dependency == Dependency::Tcp && !may_be_store && !program.has_probe_of(&request.server)
}

fn ack_delay_ms(history: &History, worker: &str) -> Option<u64> {
    let observed = steps::during_work(history);
    let first_us = |operation| {
        let wanted = Interaction::any(worker, Broker, operation);
        observed.iter().find(|one| one.interaction == wanted)?.first_times_us.first().copied()
    };
    Some(first_us(Acknowledge)?.saturating_sub(first_us(Deliver)?) / 1000)
}
