//! A generated scenario, built from the types of the suite language.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::checks::CheckSpec;
use crate::checks::service::StateSpec;
use crate::checks::spec::FaultSpec;
use crate::names::{BrokerKind, EventSet, Level, Role};
pub(crate) use crate::plan::baseline::worker;
use crate::suite::definition::control_spec::{ControlOverrides, ControlSpec, Defect};
use crate::suite::definition::handler::{EventSelector, HandlerAction, HandlerRule};
use crate::suite::definition::model::{
    DeadLetterMode, DeadLetterSpec, DeadLetterTopology, Destination, OnDeadLetterFailure, Phase,
    PhaseEndCondition, ResourcePresence, SubscriptionType, Topology, WorkerSpec, Workload,
};

pub(crate) const CONSUMER: &str = "consumer";
pub(crate) const PRODUCER: &str = "producer";
/// The name of the first phase.
pub(crate) const FLOW: &str = "flow";

/// The number of message keys, unless there are fewer events.
pub(crate) const KEYS: u32 = 5;

/// The writable counterpart of `suite::definition::model::Scenario`, which needs source positions.
/// A field that is `None` or empty is not written, so it gets the loader's default.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Scenario {
    pub id: String,
    pub title: Option<String>,
    pub about: Option<&'static str>,
    pub clauses: Vec<&'static str>,
    pub level: Option<Level>,
    pub brokers: Vec<BrokerKind>,
    pub topology: Topology,
    pub workload: Workload,
    pub workers: BTreeMap<&'static str, WorkerSpec>,
    pub phases: Vec<Phase>,
    pub faults: Vec<FaultSpec>,
    pub checks: Vec<CheckSpec>,
    pub limits: Option<Limits>,
    pub controls: Vec<ControlSpec>,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Limits {
    pub deadline_s: u32,
    pub deliveries: Option<u64>,
}

impl Scenario {
    /// One partition and one consumer group or subscription, without workers or checks.
    pub(crate) fn new(
        id: &str,
        broker: BrokerKind,
        destination: &str,
        subscription: SubscriptionType,
        events: u32,
    ) -> Self {
        let settings = Destination { subscription, group: BTreeMap::new() };
        Self {
            id: id.to_owned(),
            title: None,
            about: None,
            clauses: Vec::new(),
            level: None,
            brokers: vec![broker],
            topology: Topology {
                partitions: 1,
                nodes: 1,
                destinations: BTreeMap::from([(destination.to_owned(), settings)]),
                dead_letter: None,
                provider: None,
                server: BTreeMap::new(),
                database: BTreeMap::new(),
                settings: BTreeMap::new(),
            },
            workload: Workload { events, keys: events.min(KEYS), ..Workload::default() },
            workers: BTreeMap::new(),
            phases: Vec::new(),
            faults: Vec::new(),
            checks: Vec::new(),
            limits: None,
            controls: Vec::new(),
        }
    }

    pub(crate) fn state_check(&self) -> Option<&StateSpec> {
        self.checks.iter().find_map(|check| match check {
            CheckSpec::State(spec) => Some(spec),
            _ => None,
        })
    }

    pub(crate) fn update_state_check(&mut self, change: impl Fn(&mut StateSpec)) {
        for check in &mut self.checks {
            if let CheckSpec::State(spec) = check {
                change(spec);
            }
        }
    }

    pub(crate) fn set_dlq(&mut self, topic: ResourcePresence, subscription: ResourcePresence) {
        self.topology.dead_letter =
            Some(DeadLetterTopology { topic, subscription, partitions: None });
    }

    /// Otherwise a restart or unload of a Pulsar broker deletes messages before they are read back.
    pub(crate) fn keep_acknowledged_messages(&mut self, broker: BrokerKind) {
        let forever = r#"{"retentionTimeInMinutes": -1, "retentionSizeInMB": -1}"#;
        let settings = self.topology.settings.entry(broker).or_default();
        settings.insert(String::from("retention"), forever.to_owned());
    }

    /// Adds a negative control, and returns its change for the caller to fill in.
    pub(crate) fn add_control(
        &mut self,
        id: &str,
        defect: Defect,
        caught_by: &str,
        affected: EventSet,
    ) -> &mut ControlOverrides {
        let index = self.controls.len();
        self.controls.push(ControlSpec {
            id: id.to_owned(),
            defect,
            caught_by: caught_by.to_owned(),
            fails_on: affected,
            brokers: Vec::new(),
            change: ControlOverrides::default(),
        });
        &mut self.controls[index].change
    }
}

/// A reference consumer that fails on these events, and then publishes them to the DLQ.
pub(crate) fn failing_consumer(
    events: EventSelector,
    failure: HandlerAction,
    max_deliveries: u32,
) -> WorkerSpec {
    WorkerSpec {
        handler: vec![HandlerRule { of: events, does: failure, times: None }],
        dead_letter: Some(DeadLetterSpec {
            mode: DeadLetterMode::Application,
            max_deliveries,
            on_failure: OnDeadLetterFailure::Retry,
        }),
        ..worker(Role::Consumer)
    }
}

pub(crate) fn phase(name: &str, start: &[&str], until: PhaseEndCondition, stop: &[&str]) -> Phase {
    Phase {
        name: name.to_owned(),
        start: start.iter().copied().map(str::to_owned).collect(),
        until,
        stop: stop.iter().copied().map(str::to_owned).collect(),
    }
}
