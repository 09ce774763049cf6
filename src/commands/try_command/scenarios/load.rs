//! Gives the scenarios of `--upgrade` their steady traffic, partitions and instances.

use super::Scenarios;
use super::builders::PARTITIONS;
use crate::checks::CheckSpec;
use crate::checks::completion::limits::GROUP_EVENTS;
use crate::checks::events::load::LoadSpec;
use crate::checks::service::WorkloadSize;
use crate::commands::generated::scenario::Scenario;
use crate::commands::try_command::matrix::can_partition;
use crate::names::pulsar_node::BOOKIES;
use crate::names::{BrokerKind, ServerKind};
use crate::suite::definition::handler::MAX_WORKLOAD_EVENTS;

/// The steps that replace no node, such as a restart of the service.
const FURTHER_STEPS: u32 = 2;
/// About one poison message falls into each step.
const POISON_SECONDS: u32 = 15;
/// More groups would make the fault-free runs of a high rate wait for most of their time.
const MAX_GROUPS: u32 = 40;
/// A rebalance repeats the events that were fetched ahead.
const DELIVERIES_PER_EVENT: u64 = 20;

impl Scenarios<'_> {
    /// All scenarios get the same events and limits, so that they share their fault-free runs.
    pub(super) fn with_load(&self, scenario: Scenario, server: ServerKind) -> Scenario {
        let service = self.service;
        let mut scenario = self.with_first_poison(scenario);
        let small_events = scenario.workload.events;
        let events = service.load.events(self.most_steps(server)).max(2 * small_events);
        let events = events.min(MAX_WORKLOAD_EVENTS);
        if service.takes_requests() {
            let target = service.target_event();
            let last_target = events - (events - target) % self.round_length();
            for control in &mut scenario.controls {
                control.change.withhold_event = Some(last_target);
            }
        } else {
            let group = Some(events.div_ceil(MAX_GROUPS).max(GROUP_EVENTS as u32));
            let size = WorkloadSize { events: small_events, keys: scenario.workload.keys, group };
            scenario.update_state_check(|spec| spec.scaled_from = Some(size));
        }
        scenario.workload.events = events;
        scenario.workload.poison.extend(self.later_poison(small_events, events));
        if let Some(limits) = &mut scenario.limits {
            let deliveries = u64::from(events) * DELIVERIES_PER_EVENT;
            limits.deliveries = limits.deliveries.max(Some(deliveries));
        }
        if service.broker == BrokerKind::Pulsar {
            scenario.keep_acknowledged_messages(service.broker);
        }
        if self.has_partitions() {
            scenario.topology.partitions = PARTITIONS;
        }
        // The pause after a crash is not the upgrade's, and a second instance would prolong it by
        // the session timeout of the first.
        if scenario.faults.iter().any(|fault| fault.as_interaction().is_some()) {
            scenario.checks.push(CheckSpec::Load(LoadSpec::without_limits(service.load.spec.rate)));
            return scenario;
        }
        if self.has_two_instances() {
            scenario.workers.entry(service.entry).and_modify(|consumer| consumer.count = 2);
        }
        scenario.checks.push(CheckSpec::Load(service.load.spec.clone()));
        scenario
    }

    /// The serial runs then show the DLQ. With several samples, the poison message would replace
    /// the first of a round, which the others may need.
    pub(super) fn with_first_poison(&self, scenario: Scenario) -> Scenario {
        let has_poison = self.service.consumer.poison.is_some() && self.round_length() == 1;
        if has_poison { self.with_poison(scenario) } else { scenario }
    }

    /// Each replaces the last sample of a round.
    fn later_poison(&self, after: u32, events: u32) -> Vec<u32> {
        if self.service.consumer.poison.is_none() {
            return Vec::new();
        }
        let round = self.round_length();
        let interval = (self.service.load.spec.rate * POISON_SECONDS).next_multiple_of(round);
        let first = (after + 1).max(self.service.load.spec.lead_in()).next_multiple_of(round);
        (first..events.saturating_sub(round)).step_by(interval as usize).collect()
    }

    fn round_length(&self) -> u32 {
        self.service.samples.messages.len().max(1) as u32
    }

    /// Those of an upgrade and its rollback.
    fn most_steps(&self, server: ServerKind) -> u32 {
        let nodes = self.service.nodes;
        let restarts = match server {
            ServerKind::Postgres => 1,
            ServerKind::Pulsar if nodes > 1 => 2 * (BOOKIES + nodes),
            ServerKind::Kafka | ServerKind::Pulsar => 2 * nodes,
        };
        restarts + FURTHER_STEPS
    }

    fn has_partitions(&self) -> bool {
        !self.service.takes_requests() && can_partition(self.service, self.behaviour).is_ok()
    }

    fn has_two_instances(&self) -> bool {
        let Self { service, behaviour } = self;
        self.has_partitions() && behaviour.allows_two_instances(service) && !behaviour.is_exclusive
    }

    /// The lines of "Not tested" for the load, each with whether it applies.
    pub(super) fn load_gaps(&self) -> [(bool, &'static str); 2] {
        [
            (
                !self.has_partitions(),
                "several partitions (they need a group or subscription, and several keys)",
            ),
            (!self.has_two_instances(), "two instances of the service"),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::try_command::behaviour::Behaviour;
    use crate::commands::try_command::matrix::tests::service;

    #[test]
    fn a_rehearsal_has_events_for_every_step_and_two_instances_unless_they_are_forbidden() {
        for (single_instance, expected) in [(false, 2), (true, 1)] {
            let mut service = service(false);
            service.nodes = 3;
            service.consumer.single_instance = single_instance;
            let behaviour = Behaviour::typical(&service);
            let scenarios = Scenarios { service: &service, behaviour: &behaviour };
            let scenario = scenarios.with_load(scenarios.fault_free(), ServerKind::Kafka);
            assert_eq!((scenario.workload.events, scenario.topology.partitions), (1000, 3));
            assert_eq!(scenario.workers[service.entry].count, expected);
            let size = scenario.state_check().and_then(|spec| spec.scaled_from);
            assert_eq!(size.map(|size| size.events), Some(service.events));
        }
    }
}
