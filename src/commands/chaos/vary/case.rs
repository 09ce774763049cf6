//! A generated scenario, in the form that the shrinker can reduce, and its YAML.

use std::collections::BTreeMap;

use super::broker_options;
use super::swarm::Owner;
use crate::checks::format_count;
use crate::checks::spec::restart::ShutdownMode;
use crate::checks::spec::script::{Action, Script, Step};
use crate::commands::generated::scenario::Scenario;
use crate::commands::generated::yaml;
use crate::names::{BrokerKind, Level};
use crate::suite::definition::model::SubscriptionType;
use crate::suite::definition::vary::{Feature, Order};

pub(super) const PROPERTY: &str = "vary";
const ABOUT: &str = "Generated client options, calls and faults.";
/// The size of a payload, unless its step gives another.
const PAYLOAD_BYTES: u32 = 64;
/// The parser's limit on nodes applies to each YAML document.
const CASES_PER_DOCUMENT: usize = 30;
/// Without this option, a Pulsar client does not see a new partition within a script.
pub(super) const PARTITION_DISCOVERY: &str = "partition_discovery_ms";

pub(super) type Options = BTreeMap<String, String>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct OptionGroup {
    pub(super) producer: Options,
    pub(super) consumer: Options,
}

impl OptionGroup {
    /// Its values are still alternatives and ranges.
    pub(super) fn of(feature: &Feature) -> Self {
        Self { producer: feature.producer.clone(), consumer: feature.consumer.clone() }
    }

    /// Each option's client, name and value.
    pub(super) fn entries(&self) -> impl Iterator<Item = (Owner, &str, &str)> {
        let clients = [(Owner::Producer, &self.producer), (Owner::Consumer, &self.consumer)];
        clients.into_iter().flat_map(|(owner, options)| {
            options.iter().map(move |(name, value)| (owner, name.as_str(), value.as_str()))
        })
    }

    pub(super) fn get(&self, owner: Owner, name: &str) -> Option<&str> {
        let options = if owner == Owner::Producer { &self.producer } else { &self.consumer };
        options.get(name).map(String::as_str)
    }

    pub(super) fn set(&mut self, owner: Owner, name: &str, value: String) {
        let options =
            if owner == Owner::Producer { &mut self.producer } else { &mut self.consumer };
        options.insert(name.to_owned(), value);
    }

    pub(super) fn keeps(&self, orders: &[Order]) -> bool {
        let clients = [&self.producer, &self.consumer];
        orders.iter().all(|order| clients.iter().all(|options| order.excess(options).is_none()))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Case {
    pub(super) broker: BrokerKind,
    pub(super) subscription: SubscriptionType,
    /// The number of brokers.
    pub(super) nodes: u32,
    pub(super) topics: u32,
    pub(super) partitions: u32,
    pub(super) keys: u32,
    /// The broker options of the whole server.
    pub(super) server: Options,
    /// The broker options of the unit's topics or namespace.
    pub(super) settings: Options,
    /// The user's own client options, which nothing overrides or removes.
    pub(super) fixed: OptionGroup,
    /// The client options that every seed has.
    pub(super) base: OptionGroup,
    pub(super) features: BTreeMap<String, OptionGroup>,
    /// The orders that the library requires of its options.
    pub(super) orders: Vec<Order>,
    pub(super) max_deliveries: Option<u32>,
    pub(super) steps: Vec<Step>,
}

impl Case {
    pub(super) fn options(&self) -> OptionGroup {
        let mut options = self.base.clone();
        for group in self.features.values().chain([&self.fixed]) {
            options.producer.extend(group.producer.clone());
            options.consumer.extend(group.consumer.clone());
        }
        options
    }

    pub(super) fn keeps_orders(&self) -> bool {
        self.orders.is_empty() || self.options().keeps(&self.orders)
    }

    pub(super) fn script(&self) -> Script {
        let OptionGroup { producer, consumer } = self.options();
        Script {
            producer,
            consumer,
            max_deliveries: self.max_deliveries,
            topics: Some(self.topics).filter(|count| *count > 1),
            steps: self.steps.clone(),
        }
    }

    /// Whether the topology and the options have what such a step needs.
    pub(super) fn allows(&self, action: Action) -> bool {
        match (action, self.broker) {
            // With one partition, the topic is not a partitioned one.
            (Action::AddPartition, BrokerKind::Pulsar) => {
                self.partitions > 1 && self.options().consumer.contains_key(PARTITION_DISCOVERY)
            }
            _ if action.needs_cluster() => self.nodes > 1,
            _ => !action.needs_dead_letter_policy() || self.max_deliveries.is_some(),
        }
    }

    /// The most consumers that are open at once.
    pub(super) fn most_consumers(&self) -> u32 {
        let counts = self.steps.iter().scan(0, |open, step| {
            *open = consumers_after(step, *open);
            Some(*open)
        });
        counts.max().unwrap_or(0)
    }

    /// Its steps that affect every script on the server. Cases with the same ones share them.
    pub(super) fn server_sequence(&self) -> Vec<(Action, Option<ShutdownMode>)> {
        let steps = self.steps.iter().filter(|step| is_server_wide(step));
        steps.map(|step| (step.action, step.how)).collect()
    }

    /// Whether it cannot run beside the ordinary cases on their broker.
    pub(super) fn needs_own_server(&self) -> bool {
        self.nodes > 1 || !self.server_sequence().is_empty()
    }

    pub(super) fn events(&self) -> u32 {
        self.script().sent_events()
    }

    /// Such as `4 steps, 2 events, features: batching`.
    pub(super) fn describe(&self) -> String {
        let steps = format_count(self.steps.len() as u64, "step");
        let events = format_count(self.events().into(), "event");
        let names: Vec<&str> = self.features.keys().map(String::as_str).collect();
        let features = if names.is_empty() { String::from("none") } else { names.join(", ") };
        format!("{steps}, {events}, features: {features}")
    }

    fn to_scenario(&self, id: &str) -> Scenario {
        let events = self.events();
        let mut scenario = Scenario::new(id, self.broker, "app", self.subscription, events);
        scenario.title = Some(format!("Generated script {id}"));
        scenario.about = Some(ABOUT);
        scenario.clauses = vec!["ACK-1"];
        scenario.level = Some(Level::Informational);
        scenario.topology.partitions = self.partitions;
        scenario.topology.nodes = self.nodes;
        if self.subscription == SubscriptionType::ShareGroup {
            for destination in scenario.topology.destinations.values_mut() {
                let settings = broker_options::SHARE_GROUP;
                destination.group.extend(settings.map(|(name, value)| (name.into(), value.into())));
            }
        }
        if !self.server.is_empty() {
            scenario.topology.server.insert(self.broker, self.server.clone());
        }
        if !self.settings.is_empty() {
            scenario.topology.settings.insert(self.broker, self.settings.clone());
        }
        scenario.workload.keys = self.keys.min(events);
        scenario.workload.payload_bytes = PAYLOAD_BYTES;
        scenario.workload.script = Some(self.script());
        scenario
    }
}

pub(super) fn is_server_wide(step: &Step) -> bool {
    step.action.restarts_broker() || step.action == Action::MoveCoordinator
}

/// The number of open consumers after a step, given that before it.
pub(super) fn consumers_after(step: &Step, open: u32) -> u32 {
    match step.action {
        Action::OpenConsumer => open + step.count.unwrap_or(1),
        Action::CloseConsumer => open.saturating_sub(1),
        action if action == Action::Assign || action.receives() => open.max(1),
        _ => open,
    }
}

/// The YAML of one scenario for each id and case.
pub(super) fn suite(cases: &[(String, Case)]) -> String {
    let scenarios: Vec<Scenario> = cases.iter().map(|(id, case)| case.to_scenario(id)).collect();
    let documents = scenarios.chunks(CASES_PER_DOCUMENT).map(|chunk| yaml::suite(PROPERTY, chunk));
    documents.collect::<Vec<_>>().join("---\n")
}
