//! Scenarios in which a tombstone or an unparsable value arrives between good events.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::{Planned, Scenarios, require};
use crate::checks::CheckSpec;
use crate::drivers::generated::scenario::{FLOW, PRODUCER, Scenario, phase};
use crate::names::BrokerKind;
use crate::suite::handler::EventSelector;
use crate::suite::model::PhaseEndCondition;
use crate::suite::workload::{AttributeRule, PublishAttribute, RawPayload};

/// Invalid as JSON, Avro and Protobuf. It is plain text, so that an error table can store it.
const UNPARSABLE: &str = "{\"unparsable";
const LATE_PRODUCER: &str = "second-producer";
/// Longer than the usual poll timeout of 1 s, so that the last event is in another poll.
const LATE_INTERVAL_MS: u32 = 1500;

impl Scenarios<'_> {
    pub(super) fn bad_messages(&self) -> Planned {
        self.require_source()?;
        require(self.service.producer.is_none(), "--producer publishes only valid events")?;
        require(self.service.events > 1, "there is only one event")?;
        let event = self.service.events + 1;
        let raw = |text: &str| RawPayload { event, base64: STANDARD.encode(text) };

        let title = "A message without a value arrives between good events";
        let mut tombstone = self.with_bad_message("tombstone", title);
        match self.service.broker {
            BrokerKind::Kafka => tombstone.workload.attributes.push(AttributeRule {
                of: EventSelector::Events(vec![event]),
                has: PublishAttribute::NullValue,
            }),
            // Compaction deletes the key of an empty message, and every client can publish one.
            BrokerKind::Pulsar => tombstone.workload.bytes.push(raw("")),
        }

        let title = "An unparsable value arrives between good events";
        let mut malformed = self.with_bad_message("malformed", title);
        malformed.workload.bytes.push(raw(UNPARSABLE));
        Ok(vec![tombstone, malformed])
    }

    /// The bad message is one more event, so the others are those of the usual fault-free runs.
    fn with_bad_message(&self, id: &str, title: &str) -> Scenario {
        let successor = self.service.target_event().max(2);
        let mut scenario = self.without_fault(id, title);
        scenario.workload.events = self.service.events + 1;
        for check in &mut scenario.checks {
            if let CheckSpec::State(spec) = check {
                spec.bad_message_before = Some(successor);
            }
        }
        // A backlog puts the bad message and its neighbours into one poll.
        let consumer = scenario.workers.get_mut(self.service.entry);
        if let Some(program) = consumer.and_then(|consumer| consumer.program.as_mut()) {
            program.backlog = self.behaviour.has_group;
        }
        if successor < self.service.events {
            self.publish_after_backlog(&mut scenario, successor);
        }
        scenario
    }

    /// A consumer that drops a whole poll looks stalled, until a later commit covers that poll.
    fn publish_after_backlog(&self, scenario: &mut Scenario, successor: u32) {
        let last = self.service.events;
        let first_late = (last - 1).max(successor + 1);
        let mut late_producer = self.producer_of(first_late..=last);
        let pace = (String::from("publish_every_ms"), LATE_INTERVAL_MS.to_string());
        late_producer.options.insert(self.service.broker, BTreeMap::from([pace]));
        scenario.workers.insert(PRODUCER, self.producer_of((1..first_late).chain([last + 1])));
        scenario.workers.insert(LATE_PRODUCER, late_producer);
        let start = self.service.workers_and(PRODUCER);
        scenario.phases = vec![
            phase(FLOW, &start, PhaseEndCondition::Exited(PRODUCER.to_owned()), &[]),
            phase("later", &[LATE_PRODUCER], PhaseEndCondition::Drained, &[]),
        ];
    }
}
