//! Builds the suites of `chaos`: one with a scenario for each seed, and ones with explicit steps
//! for shrinking.

use std::collections::BTreeSet;

use super::reference::ReferenceWorkers;
use super::shrink::{Case, SMALL_WORKLOAD};
use crate::checks::CheckSpec;
use crate::checks::events::offsets::OffsetsSpec;
use crate::checks::events::recovery::RecoverySpec;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::chaos::{
    COVERING_STEPS, COVERING_STEPS_WITH_HTTP, ChaosSpec, Environment, MAX_STEPS,
    PULSAR_CLUSTER_STEPS, StepKind,
};
use crate::checks::spec::duration::DurationSpec;
use crate::commands::generated::scenario::{CONSUMER, FLOW, Limits, PRODUCER, Scenario};
use crate::commands::generated::traffic::Traffic;
use crate::commands::generated::yaml;
use crate::commands::try_command::description::Service;
use crate::names::BrokerKind;
use crate::suite::definition::handler::EventSelector;

/// Below the size limit of a suite file, with room for edits.
const MAX_PRINTED_BYTES: usize = 1_000_000;
/// With `near-copy`, one in this many events has a copy.
const COPY_INTERVAL: u32 = 7;
const DEFAULT_KEYS: u32 = 1024;
/// The `order` check needs two events of a key, also in a run that is interrupted early.
const KEYS_REPEAT_MS: u64 = 8000;
/// Keeps a small workload running until a step with a `delay` is due.
const TIMED_STEP_MS: u64 = 5000;

#[derive(Clone)]
pub(crate) enum Subject {
    Service(Box<Service>),
    Reference(Box<ReferenceWorkers>),
}

/// The settings of the seeded scenarios. A field that is `None` gets a default that fits the rest.
#[derive(Clone)]
pub(crate) struct ChaosSuite {
    pub subject: Subject,
    pub seeds: BTreeSet<u64>,
    pub events: u32,
    /// `None` publishes at full speed.
    pub duration_ms: Option<u64>,
    /// Empty allows every kind that applies.
    pub faults: Vec<StepKind>,
    pub traffic: Traffic,
    pub fault_count: Option<u32>,
    pub outage_s: Option<u16>,
    /// Whether every selected worker has the `streamed_workload` capability.
    pub can_stream: bool,
    pub nodes: u32,
    pub partitions: u32,
    pub consumers: Option<u32>,
    pub keys: Option<u32>,
    pub poison_events: Option<u32>,
    pub recover_within_ms: Option<u64>,
    pub deadline_s: Option<u32>,
}

impl ChaosSuite {
    pub(crate) fn service(&self) -> Option<&Service> {
        match &self.subject {
            Subject::Service(service) => Some(service.as_ref()),
            Subject::Reference(_) => None,
        }
    }

    /// The YAML of one scenario for each seed.
    pub(super) fn seeded(&self) -> String {
        yaml::suite("chaos", &self.seeded_scenarios())
    }

    /// The same, with the content of the service's `samples_file` in each scenario. `None` if there
    /// is no such file, or it is too large.
    pub(super) fn seeded_with_inline_samples(&self) -> Option<String> {
        let bytes_per_seed = MAX_PRINTED_BYTES.checked_div(self.seeds.len())?;
        let samples = self.service()?.samples.to_inline(bytes_per_seed)?;
        let mut scenarios = self.seeded_scenarios();
        for scenario in &mut scenarios {
            let service = scenario.workers.get_mut(CONSUMER)?.program.as_mut()?;
            service.samples.clone_from(&samples);
            service.samples_file = None;
        }
        let text = yaml::suite("chaos", &scenarios);
        (text.len() <= MAX_PRINTED_BYTES).then_some(text)
    }

    fn seeded_scenarios(&self) -> Vec<Scenario> {
        let scaled = self.duration_ms.map_or(self.events / 16_000, |ms| (ms / 4000) as u32);
        let faults = self.fault_kinds();
        let has_http = faults.contains(&StepKind::Http);
        let mut fewest = if has_http { COVERING_STEPS_WITH_HTTP } else { COVERING_STEPS };
        if self.faults.is_empty() && faults.iter().any(|kind| kind.needs_pulsar_cluster()) {
            fewest += PULSAR_CLUSTER_STEPS;
        }
        let count = self.fault_count.unwrap_or(scaled.clamp(fewest, MAX_STEPS));
        let outage = self.outage_s.map(|seconds| DurationSpec::Ms(u64::from(seconds) * 1000));
        let mut scenarios = Vec::new();
        for seed in &self.seeds {
            let schedule = ChaosSpec {
                seed: Some(*seed),
                count: Some(count),
                faults: faults.clone(),
                outage,
                ..empty_schedule(self.duration_ms)
            };
            scenarios.push(self.scenario(&format!("seed-{seed}"), self.events, Some(schedule)));
        }
        scenarios
    }

    /// The chosen kinds, or all that apply. A suite must list them, as some are opt-in.
    pub(crate) fn fault_kinds(&self) -> Vec<StepKind> {
        if !self.faults.is_empty() {
            return self.faults.clone();
        }
        let Scenario { brokers, topology, workers, .. } = self.scenario("", self.events, None);
        let environment = Environment::for_consumer(brokers[0], &topology, &workers[CONSUMER]);
        let mut kinds = StepKind::ALL.to_vec();
        kinds.retain(|kind| kind.missing_requirement(environment).is_none() && self.allows(*kind));
        kinds
    }

    fn allows(&self, kind: StepKind) -> bool {
        match (&self.subject, kind) {
            (_, StepKind::Duplicate) if !self.can_stream => false,
            // An old event would bring back the key that a tombstone has deleted.
            (Subject::Service(service), StepKind::Duplicate) => !service.samples.has_tombstones(),
            // On Pulsar only a publish can be refused, and a consumer leaves those to its relay.
            (Subject::Service(service), StepKind::Refuse) => {
                service.broker == BrokerKind::Kafka || service.relay.is_none()
            }
            (Subject::Service(_), _) => true,
            (Subject::Reference(workers), _) => workers.allows(kind),
        }
    }

    /// The YAML of one scenario for each id and case, published at the rate of the seeded run.
    pub(super) fn explicit(&self, cases: &[(String, &Case)]) -> String {
        let mut scenarios = Vec::new();
        for (id, Case { events, steps }) in cases {
            let scale = |ms: u64| (ms * u64::from(*events)).div_ceil(self.events.into());
            let is_timed = *events <= SMALL_WORKLOAD && steps.iter().any(|step| step.at.is_none());
            let duration_ms = self.duration_ms.map(scale).max(is_timed.then_some(TIMED_STEP_MS));
            let schedule = ChaosSpec { steps: steps.clone(), ..empty_schedule(duration_ms) };
            scenarios.push(self.scenario(id, *events, (!steps.is_empty()).then_some(schedule)));
        }
        yaml::suite("shrunk", &scenarios)
    }

    fn scenario(&self, id: &str, events: u32, schedule: Option<ChaosSpec>) -> Scenario {
        let mut scenario = match &self.subject {
            Subject::Service(service) => service.base_scenario(id),
            Subject::Reference(workers) => workers.base_scenario(id, events, schedule.is_some()),
        };
        if let Some(schedule) = schedule {
            scenario.faults.push(FaultSpec::Chaos(schedule));
            scenario.checks.push(CheckSpec::Offsets(OffsetsSpec::default()));
            if let Some(ms) = self.recover_within_ms {
                let within = DurationSpec::Ms(ms);
                scenario.checks.push(CheckSpec::Recovery(RecoverySpec { within }));
            }
        }
        scenario.topology.partitions = self.partitions;
        scenario.topology.nodes = self.nodes;
        scenario.workload.events = events;
        scenario.workload.keys = (events / 4).max(1).min(self.max_keys());
        scenario.workload.poison = self.poison(events);
        self.traffic.shape(&mut scenario, EventSelector::Every(COPY_INTERVAL), PRODUCER);
        scenario.limits = self.deadline_s.map(|deadline_s| Limits { deadline_s, deliveries: None });
        let is_single = self.service().is_some_and(|service| service.consumer.single_instance);
        if let Some(consumer) = scenario.workers.get_mut(CONSUMER) {
            consumer.count = self.consumers.unwrap_or(if is_single { 1 } else { 2 });
        }
        if scenario.brokers.contains(&BrokerKind::Pulsar) {
            scenario.keep_acknowledged_messages(BrokerKind::Pulsar);
        }
        scenario
    }

    fn max_keys(&self) -> u32 {
        let repeating = self.duration_ms.map(|ms| u64::from(self.events) * KEYS_REPEAT_MS / ms);
        let default =
            repeating.map_or(DEFAULT_KEYS, |keys| keys.clamp(1, DEFAULT_KEYS.into()) as u32);
        self.keys.unwrap_or(default)
    }

    /// Evenly spaced poison events, in the proportion that the seeded run has.
    fn poison(&self, events: u32) -> Vec<u32> {
        let has_template = self.service().is_some_and(|service| service.consumer.poison.is_some());
        let seeded_count = self.poison_events.unwrap_or(u32::from(has_template));
        let count = (seeded_count * events).div_ceil(self.events);
        (0..count).map(|index| 1 + (index * events + events / 2) / count).collect()
    }
}

fn empty_schedule(duration_ms: Option<u64>) -> ChaosSpec {
    ChaosSpec {
        id: String::from("chaos"),
        worker: CONSUMER.to_owned(),
        in_phase: FLOW.to_owned(),
        duration: duration_ms.map(DurationSpec::Ms),
        ..ChaosSpec::default()
    }
}
