//! Arranges what is in the topic when the service reads it. The service handles the first event,
//! and further producers then write the rest in their own ways.

use std::collections::BTreeMap;

use super::{Property, Scenarios};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::admin::{AdminAction, AdminSpec};
use crate::commands::generated::scenario::{FLOW, PRODUCER, Scenario, phase};
use crate::commands::generated::traffic::Traffic;
use crate::names::{BrokerKind, TopicRole};
use crate::suite::definition::handler::EventSelector;
use crate::suite::definition::model::{
    PhaseEndCondition, RepeatPayload, RepeatPublish, WorkerSpec, WorkloadSubset,
};
use crate::suite::definition::workload::{AttributeRule, PublishAttribute};

/// Longer than the usual timeouts of a poll, which are up to 30 s.
pub(super) const IDLE_GAP_S: u32 = 35;
const EARLIER_PRODUCER: &str = "second-producer";
const LAST_PRODUCER: &str = "third-producer";
/// The cleaner leaves the active segment alone, so the last event must start a new one.
const COMPACTED_TOPIC: [(&str, &str); 3] =
    [("cleanup.policy", "compact"), ("segment.ms", "100"), ("min.cleanable.dirty.ratio", "0.01")];
/// With their copies, these fit in the batch and in the producer's window of 100 messages.
pub(super) const MAX_SINGLE_BATCH_EVENTS: u32 = 90;
const SINGLE_BATCH: [(&str, &str); 2] = [("batch_size", "100"), ("finish_call", "flush")];

impl Scenarios<'_> {
    /// Returns the last producer, or `None` if the traffic needs no phases of its own.
    pub(super) fn arrange_log(
        &self,
        scenario: &mut Scenario,
        traffic: &Traffic,
    ) -> Option<&'static str> {
        let needs_phases =
            [Property::Backlog, Property::IdleGap, Property::Batches, Property::Transactions];
        needs_phases.into_iter().find(|property| traffic.has(*property))?;
        let service = self.service;
        let stopped = Vec::from_iter(traffic.has(Property::Backlog).then_some(service.entry));
        let exited = |producer: &str| PhaseEndCondition::Exited(producer.to_owned());
        scenario.workers.insert(PRODUCER, self.producer_of([1]));
        scenario.phases = vec![
            phase(FLOW, &service.workers_and(PRODUCER), exited(PRODUCER), &[]),
            phase("handled", &[], PhaseEndCondition::Acknowledged(TopicRole::Source), &stopped),
        ];
        if traffic.has(Property::IdleGap) {
            let gap = PhaseEndCondition::AfterMs(IDLE_GAP_S * 1000);
            scenario.phases.push(phase("idle", &[], gap, &[]));
        }
        let (earlier, first_of_last) = self.earlier_part(scenario, traffic).unzip();
        let last = self.producer_of(first_of_last.unwrap_or(2)..=service.events);
        for (name, producer) in [(EARLIER_PRODUCER, earlier), (LAST_PRODUCER, Some(last))] {
            if let Some(producer) = producer {
                scenario.workers.insert(name, producer);
                scenario.phases.push(phase(name, &[name], exited(name), &[]));
            }
        }
        scenario.phases.push(phase("later", &stopped, PhaseEndCondition::Drained, &[]));
        Some(LAST_PRODUCER)
    }

    /// The producer whose records leave a gap, and the first event that it does not publish.
    fn earlier_part(
        &self,
        scenario: &mut Scenario,
        traffic: &Traffic,
    ) -> Option<(WorkerSpec, u32)> {
        let last = self.service.events;
        let workload = &mut scenario.workload;
        if traffic.has(Property::Retention) {
            // The service has handled the original, so that it loses nothing with this copy.
            workload.again =
                vec![RepeatPublish { event: 1, payload: RepeatPayload::Same, key: None }];
            scenario.faults.push(removal(AdminAction::DeleteRecords, EARLIER_PRODUCER));
            let publishes = Some(WorkloadSubset::Again);
            return Some((WorkerSpec { publishes, ..self.service.producer_worker() }, 2));
        }
        if traffic.has(Property::Compaction) {
            // Each event has its own key, so that compaction removes only the first of two copies.
            workload.keys = last;
            let of = EventSelector::Events((2..last).collect());
            workload.attributes.push(AttributeRule { of, has: PublishAttribute::Copied });
            let settings = COMPACTED_TOPIC.map(|(name, value)| (name.to_owned(), value.to_owned()));
            scenario.topology.settings.insert(BrokerKind::Kafka, BTreeMap::from(settings));
            scenario.faults.push(removal(AdminAction::Compact, LAST_PRODUCER));
            return Some((self.producer_of(2..last), last));
        }
        // One aborted copy makes a producer write each of its events in a transaction.
        let of = traffic.has(Property::Transactions).then(|| EventSelector::Events(vec![2]))?;
        workload.attributes.push(AttributeRule { of, has: PublishAttribute::AbortedCopy });
        Some((self.producer_of([2]), 3))
    }
}

/// One batch goes to one consumer, so no key of a Key_Shared subscription is at two at once.
pub(super) fn use_single_batch(scenario: &mut Scenario) {
    let Some(producer) = scenario.workers.get_mut(LAST_PRODUCER) else { return };
    let options = producer.options.entry(BrokerKind::Pulsar).or_default();
    options.remove("batch_timeout_ms");
    options.extend(SINGLE_BATCH.map(|(name, value)| (name.to_owned(), value.to_owned())));
}

fn removal(action: AdminAction, after: &str) -> FaultSpec {
    let (id, after) = (String::from("removal"), after.to_owned());
    FaultSpec::Admin(AdminSpec { id, action, topic: TopicRole::Source, after })
}
