//! The user's service, as the options of `try` and `chaos` describe it, and its fault-free
//! scenario.

use super::against::OldVersion;
use super::discovery::Names;
use super::error::PlanError;
use super::impact;
use super::pipeline::Member;
use super::rehearsal_load::RehearsalLoad;
use super::samples::Samples;
use super::server_upgrade::ServerUpgrade;
use crate::checks::CheckSpec;
use crate::checks::events::drained::DrainedSpec;
use crate::checks::service::StateSpec;
use crate::commands::generated::scenario::{FLOW, PRODUCER, Scenario, phase, worker};
use crate::evidence::History;
use crate::names::{BrokerKind, Role};
use crate::suite::definition::model::{
    PhaseEndCondition, ResourcePresence, SubscriptionType, WorkerSpec,
};
use crate::suite::definition::program::ServiceSpec;
use crate::suite::definition::share_group::DLQ_PREFIX;

pub(super) const RELAY: &str = "relay";
pub(super) const REDRIVER: &str = "redriver";

#[derive(Debug, Clone)]
pub(crate) struct Service {
    pub broker: BrokerKind,
    /// The service that gets the workload. Its `outputs` are those of all services.
    pub consumer: ServiceSpec,
    /// The name of its worker.
    pub entry: &'static str,
    pub others: Vec<Member>,
    pub redriver: Option<ServiceSpec>,
    pub relay: Option<ServiceSpec>,
    /// `None` publishes with a reference worker.
    pub producer: Option<ServiceSpec>,
    pub state: StateSpec,
    pub events: u32,
    pub samples: Samples,
    /// Whether every message has an id placeholder, so that there can be any number of events.
    pub is_template: bool,
    /// Whether the producer can publish some events only during and after a fault.
    pub can_hold_back: bool,
    /// Whether the producer can send the events of an overlap to different partitions.
    pub can_choose_partition: bool,
    /// Whether the Rust worker publishes, whose options for batches and transactions are known.
    pub has_default_producer: bool,
    /// `--volume`. Without it, the speed of the service decides.
    pub volume: Option<u32>,
    pub old_version: Option<OldVersion>,
    pub upgrade: Option<ServerUpgrade>,
    pub load: RehearsalLoad,
    /// The brokers of the scenarios that need a cluster. With 1, there are no such scenarios.
    pub nodes: u32,
    /// Whether `consumer` has been seen to join a Kafka share group.
    pub is_share_consumer: bool,
    pub deadline_s: u32,
    /// How long requests keep failing in an outage.
    pub outage_s: u16,
    /// The environment variables from which the suite reads its secrets.
    pub secrets: Vec<String>,
}

impl Service {
    /// Whether the poison message is to show the name of the DLQ.
    pub(super) fn seeks_dlq(&self) -> bool {
        self.consumer.dlq.is_none() && self.consumer.poison.is_some()
    }

    /// The service processes every event, and its final state is compared with a fault-free run.
    pub(crate) fn base_scenario(&self, id: &str) -> Scenario {
        let destination = self.destination();
        let subscription = if self.is_share_consumer {
            SubscriptionType::ShareGroup
        } else {
            SubscriptionType::Shared
        };
        let mut scenario = Scenario::new(id, self.broker, &destination, subscription, self.events);
        if self.has_dlq_topic() {
            scenario.set_dlq(ResourcePresence::Created, ResourcePresence::Created);
        }
        let consumer = WorkerSpec {
            program: Some(self.consumer.clone()),
            destination: Some(destination),
            ..worker(Role::Consumer)
        };
        scenario.workers.insert(self.entry, consumer);
        scenario.workers.extend(self.others.iter().map(|member| (member.name, member.worker())));
        scenario.workers.insert(PRODUCER, self.producer_worker());
        if self.relay.is_some() {
            let relay = WorkerSpec { program: self.relay.clone(), ..worker(Role::Relay) };
            scenario.workers.insert(RELAY, relay);
        }
        scenario.phases =
            vec![phase(FLOW, &self.workers_and(PRODUCER), PhaseEndCondition::Drained, &[])];
        scenario.checks =
            vec![CheckSpec::State(self.state.clone()), CheckSpec::Drained(DrainedSpec {})];
        scenario
    }

    /// Whether its DLQ has a name with which Kafka itself writes to it.
    pub(super) fn may_have_broker_dlq(&self) -> bool {
        let dlq = self.consumer.dlq.as_ref();
        self.is_share_consumer && dlq.is_some_and(|dlq| dlq.starts_with(DLQ_PREFIX))
    }

    pub(super) fn takes_requests(&self) -> bool {
        self.consumer.request.is_some()
    }

    /// A poison message or a redriver implies one, even before its name is known.
    pub(super) fn has_dlq_topic(&self) -> bool {
        self.consumer.dlq.is_some() || self.consumer.poison.is_some() || self.redriver.is_some()
    }

    /// Gives a scenario the topics that were discovered since it was built.
    pub(super) fn update_names(&self, scenario: &mut Scenario) {
        let consumer = scenario.workers.get_mut(self.entry);
        if let Some(service) = consumer.and_then(|worker| worker.program.as_mut()) {
            Names::of(&self.consumer).apply_to(service);
        }
        if self.has_dlq_topic() && scenario.topology.dead_letter.is_none() {
            scenario.set_dlq(ResourcePresence::Created, ResourcePresence::Created);
        }
    }

    pub(super) fn producer_worker(&self) -> WorkerSpec {
        WorkerSpec { program: self.producer.clone(), ..worker(Role::Producer) }
    }

    /// The workers that make up the running service, followed by one more.
    pub(super) fn workers_and(&self, last: &'static str) -> Vec<&'static str> {
        let relay = self.relay.as_ref().map(|_| RELAY);
        self.members().map(|(name, _)| name).chain(relay).chain([last]).collect()
    }

    /// The suite's name for the service's group. Findings show it, so it is as close to `--group`
    /// as an id can be.
    pub(super) fn destination(&self) -> String {
        // The id is part of the generated name, from which a group with a placeholder is derived.
        let fixed_group = self.consumer.group.as_deref().filter(|group| !group.contains('{'));
        let group = fixed_group.unwrap_or_default().to_ascii_lowercase();
        let to_id_char = |c: char| if c.is_ascii_alphanumeric() || c == '_' { c } else { '-' };
        match group.trim_start_matches(|c: char| !c.is_ascii_lowercase()) {
            "" => String::from("work"),
            name => name.chars().map(to_id_char).take(60).collect(),
        }
    }

    /// Writes the file that the suite names for samples that it cannot hold.
    pub(crate) fn save_samples(&self) -> Result<(), PlanError> {
        self.samples.save(&self.consumer)
    }

    /// The same service for each further input topic, with its target events in that topic.
    pub(super) fn for_other_topics(&self) -> Vec<(&String, Self)> {
        let by_topic = self.samples.for_other_topics(self.events).into_iter();
        by_topic.map(|(topic, samples)| (topic, Self { samples, ..self.clone() })).collect()
    }

    /// Moves the targets away from the events that these fault-free runs have skipped.
    pub(super) fn aim(&mut self, histories: &[History]) {
        self.samples.avoid(impact::skipped_events(histories), self.events);
    }

    pub(super) fn target_event(&self) -> u32 {
        self.samples.target_event
    }

    /// The target in a workload of another size.
    pub(super) fn target_among(&self, events: u32) -> u32 {
        self.samples.target_among(events)
    }

    pub(super) fn poison_event(&self) -> u32 {
        self.events + 1
    }

    /// The worker that publishes to the output topics.
    pub(super) fn publisher(&self) -> &'static str {
        if self.relay.is_some() { RELAY } else { self.entry }
    }

    pub(super) fn earlier_event(&self) -> u32 {
        self.samples.earlier_event
    }
}
