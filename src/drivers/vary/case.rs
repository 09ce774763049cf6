//! A generated scenario, in the form that the shrinker can reduce, and its YAML.

use std::collections::BTreeMap;

use crate::checks::format_count;
use crate::drivers::generated::scenario::Scenario;
use crate::drivers::generated::yaml;
use crate::names::{BrokerKind, Level};
use crate::spec::script::{Script, Step};
use crate::suite::model::SubscriptionType;

pub(super) const PROPERTY: &str = "vary";
const ABOUT: &str = "Generated client options, calls and faults.";
/// The size of a payload, unless its step gives another.
const PAYLOAD_BYTES: u32 = 64;

pub(super) type Options = BTreeMap<String, String>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct OptionGroup {
    pub(super) producer: Options,
    pub(super) consumer: Options,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Case {
    pub(super) broker: BrokerKind,
    pub(super) subscription: SubscriptionType,
    pub(super) partitions: u32,
    pub(super) keys: u32,
    /// The broker options of the whole server.
    pub(super) server: Options,
    /// The broker options of the unit's topics or namespace.
    pub(super) settings: Options,
    /// The client options that every seed has.
    pub(super) base: OptionGroup,
    pub(super) features: BTreeMap<String, OptionGroup>,
    pub(super) max_deliveries: Option<u32>,
    pub(super) steps: Vec<Step>,
}

impl Case {
    pub(super) fn script(&self) -> Script {
        let OptionGroup { mut producer, mut consumer } = self.base.clone();
        for feature in self.features.values() {
            producer.extend(feature.producer.clone());
            consumer.extend(feature.consumer.clone());
        }
        Script {
            producer,
            consumer,
            max_deliveries: self.max_deliveries,
            steps: self.steps.clone(),
        }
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

/// The YAML of one scenario for each id and case.
pub(super) fn suite(cases: &[(String, Case)]) -> String {
    let scenarios: Vec<Scenario> = cases.iter().map(|(id, case)| case.to_scenario(id)).collect();
    yaml::suite(PROPERTY, &scenarios)
}
