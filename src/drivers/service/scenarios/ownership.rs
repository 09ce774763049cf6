//! Scenarios in which a service has several partitions, or its work moves between instances.

use super::builders::{Step, at_database, frame_fault};
use super::{Planned, Scenarios, require};
use crate::drivers::generated::scenario::{CONSUMER, FLOW, KEYS, PRODUCER, Scenario, phase};
use crate::names::{SQL, TopicRole};
use crate::spec::FaultSpec;
use crate::spec::duration::DurationSpec;
use crate::spec::frame::{FrameAction, FramePosition, FrameSelector};
use crate::spec::handover::HandoverSpec;
use crate::spec::outage::Interruption;
use crate::suite::model::PhaseEndCondition;
use crate::suite::program::{ProgramSpec, SampleMessage};
use crate::wire::SqlError;

const PARTITIONS: u32 = 3;
/// With this many keys, it is unlikely that all of them have the same partition.
const KEYS_THAT_SPREAD: usize = 5;
/// Longer than the 3 s between the heartbeats that tell a Kafka consumer of a rebalance.
const REBALANCE_DURATION: DurationSpec = DurationSpec::Ms(5000);
/// Longer than the usual polling interval of an outbox relay.
const COMMIT_DELAY: DurationSpec = DurationSpec::Ms(5000);

impl Scenarios<'_> {
    pub(super) fn second_instance(&self) -> Planned {
        self.require_group()?;
        let mut scenarios = Vec::new();
        if self.traffic.commits > 0 {
            let trigger = self.at_nth("Commit", self.service.target_event(), 1);
            let fault = frame_fault(trigger, FrameAction::HandOver);
            let title = "A handler outlasts the ACK timeout, and a second instance takes over";
            scenarios.push(self.with_fault("ack-timeout", title, fault));
        }
        if self.service.events >= 3 {
            scenarios.push(self.rebalance_and_back());
        }
        require(!scenarios.is_empty(), "no commit was seen")?;
        Ok(scenarios.into_iter().map(|scenario| self.with_two_instances(scenario)).collect())
    }

    /// The first key has an event before each handover and after the last.
    fn rebalance_and_back(&self) -> Scenario {
        let events = self.service.events;
        let third_of_first_key = 2 * KEYS + 1;
        let last = if self.service.is_template { events.max(third_of_first_key) } else { events };
        let first_moved = last.div_ceil(2);
        let title = "The work moves to a second instance and back, while both keep running";
        let mut scenario = self.without_fault("rebalance-and-back", title);
        scenario.workload.events = last;
        scenario.workers.insert(PRODUCER, self.producer_of(1..first_moved));
        scenario.workers.insert("second-producer", self.producer_of(first_moved..last));
        scenario.workers.insert("third-producer", self.producer_of([last]));
        let exited = |producer: &str| PhaseEndCondition::Exited(producer.to_owned());
        let acknowledged = || PhaseEndCondition::Acknowledged(TopicRole::Source);
        scenario.phases = vec![
            phase(FLOW, &self.service.workers_and(PRODUCER), exited(PRODUCER), &[]),
            phase("first-instance", &[], acknowledged(), &[]),
            phase("moved", &["second-producer"], exited("second-producer"), &[]),
            phase("second-instance", &[], acknowledged(), &[]),
            phase("returned", &["third-producer"], PhaseEndCondition::Drained, &[]),
        ];
        let handover = |id: &str, after: &str| {
            let worker = CONSUMER.to_owned();
            FaultSpec::Handover(HandoverSpec { id: id.to_owned(), worker, after: after.to_owned() })
        };
        scenario.faults =
            vec![handover("away", "first-instance"), handover("back", "second-instance")];
        scenario
    }

    pub(super) fn rebalance_while_failing(&self) -> Scenario {
        let event = self.service.target_event();
        let fault = self.failing_event(event, REBALANCE_DURATION, Some(Interruption::Rebalance));
        let title = "A second instance joins while an event keeps failing";
        let scenario =
            self.with_two_instances(self.with_fault("failing-then-rebalance", title, fault));
        if self.can_partition().is_ok() { partitioned(scenario) } else { scenario }
    }

    pub(super) fn several_partitions(&self) -> Planned {
        self.can_partition()?;
        let mut scenarios = Vec::new();
        if self.traffic.acknowledges {
            let title =
                format!("Killed after an {}, with several partitions in one poll", self.ack_name());
            let fault = self.kill_after_ack(self.ack_beyond_first_partition());
            scenarios.push(self.with_fault("partitions-killed", &title, fault));
        }
        if self.traffic.commits > 0 {
            // The error comes first, while the records of the other partitions are still waiting.
            let trigger =
                at_database(SQL, FrameSelector::Since(FramePosition { event: 1, nth: 1 }));
            let fault = frame_fault(trigger, FrameAction::SqlError(SqlError::Deadlock));
            let title = "A statement fails, with several partitions in one poll";
            scenarios.push(self.with_fault("partitions-statement-fails", title, fault));
        }
        require(!scenarios.is_empty(), "no commit or ACK was seen")?;
        Ok(scenarios.into_iter().map(partitioned).collect())
    }

    /// The other instance overtakes the first event's transaction, so rows become visible in
    /// another order than that of their ids and timestamps.
    pub(super) fn concurrent_instances(&self) -> Planned {
        self.require_database()?;
        self.can_partition()?;
        require(!self.traffic.is_exclusive, "the subscription is exclusive")?;
        let mut scenarios = Vec::new();
        for Step { nth, suffix, name } in self.commits() {
            let id = format!("slow-commit{suffix}");
            let title = format!("Two instances share the partitions, and {name} of one is slow");
            let delay =
                frame_fault(self.at_nth("Commit", 1, nth), FrameAction::Delay(COMMIT_DELAY));
            let mut scenario = self.with_two_instances(self.with_fault(&id, &title, delay));
            scenario.workers.entry(CONSUMER).and_modify(|consumer| consumer.count = 2);
            scenarios.push(partitioned(scenario));
        }
        Ok(scenarios)
    }

    /// An ACK that covers unprocessed records if the service acknowledges its whole poll early. One
    /// Kafka request has all partitions, whereas Pulsar clients send a frame for each.
    fn ack_beyond_first_partition(&self) -> FrameSelector {
        if !self.is_kafka() && self.traffic.keys >= KEYS_THAT_SPREAD {
            FrameSelector::Nth(2)
        } else {
            FrameSelector::Event(self.service.target_event())
        }
    }

    fn can_partition(&self) -> Result<(), &'static str> {
        self.require_group()?;
        // Related samples, such as those of one order, would get different keys and be reordered.
        let samples = &self.service.samples.messages;
        let has_key = |sample: &SampleMessage| sample.key.is_some() || sample.key_base64.is_some();
        let has_keys = match samples.as_slice() {
            [only] => !only.null_key,
            _ => samples.iter().all(has_key),
        };
        require(has_keys, "the samples have no keys")?;
        require(self.traffic.keys > 1, "all messages have the same key")
    }

    /// The planner skips such a scenario if a second instance would need the port of the first.
    fn with_two_instances(&self, mut scenario: Scenario) -> Scenario {
        if let Some(program) = consumer_program(&mut scenario) {
            program.single_instance |= self.traffic.has_fixed_port;
        }
        scenario
    }
}

fn partitioned(mut scenario: Scenario) -> Scenario {
    scenario.topology.partitions = PARTITIONS;
    if let Some(program) = consumer_program(&mut scenario) {
        program.backlog = true;
    }
    scenario
}

fn consumer_program(scenario: &mut Scenario) -> Option<&mut ProgramSpec> {
    scenario.workers.get_mut(CONSUMER)?.program.as_mut()
}
