//! Scenarios in which a tombstone, an unparsable value or a bad field arrives between good events,
//! and those in which a crash follows a message that the service skips.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::topology::LATE_PRODUCER;
use super::traffic::CRASH_SUFFIX;
use super::{Candidate, Planned, RECOVERY_FAULT_ID, Scenarios, require};
use crate::checks::service::risks::Risk;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::interaction::InteractionFault;
use crate::commands::generated::scenario::{FLOW, PRODUCER, Scenario, phase};
use crate::commands::generated::traffic::{Property, Traffic};
use crate::names::BrokerKind;
use crate::run::unit::feed::inputs::with_typical_values;
use crate::run::unit::workload::fields;
use crate::suite::definition::handler::EventSelector;
use crate::suite::definition::model::PhaseEndCondition;
use crate::suite::definition::program::sample_for_event;
use crate::suite::definition::workload::{AttributeRule, PublishAttribute, RawPayload};

pub(in crate::commands::try_command) const MALFORMED: &str = "malformed";
pub(in crate::commands::try_command) const FILTERED_KILLED: &str = "filtered-killed";
/// Invalid as JSON, Avro and Protobuf. It is plain text, so that an error table can store it.
const UNPARSABLE: &str = "{\"unparsable";
/// Longer than the usual poll timeout of 1 s, so that the last event is in another poll.
const LATE_INTERVAL_MS: u32 = 1500;
/// Of a larger message, this many fields are chosen at even distances.
const MAX_BAD_FIELDS: u32 = 8;
/// The number of fields in the JSON order that is published without a template.
const DEFAULT_FIELDS: u32 = 4;

impl Scenarios<'_> {
    pub(super) fn bad_messages(&self) -> Planned {
        self.bad_messages_before(self.successor())
    }

    /// The ACK of a skipped message must not cover the unfinished event before it.
    pub(super) fn for_skipped_messages(&self) -> Vec<Candidate> {
        let Some((held, successor)) = self.neighbours_in_topic() else { return Vec::new() };
        let Some(kill) = self.kill_before_effect(held) else { return Vec::new() };
        let mut candidates = Vec::new();
        for mut scenario in self.bad_messages_before(successor).unwrap_or_default() {
            // A service that stops at the message does not acknowledge it.
            let is_premature =
                !self.behaviour.acknowledges || !self.behaviour.survived.contains(&scenario.id);
            let risk = if scenario.id == MALFORMED { Risk::Malformed } else { Risk::Tombstone };
            scenario.update_state_check(|spec| spec.may_stop = Some(risk));
            scenario.id.push_str(CRASH_SUFFIX);
            if let Some(title) = &mut scenario.title {
                title.push_str(", and a crash interrupts the one before it");
            }
            self.add_kill(&mut scenario, kill.clone());
            let is_default = !is_premature;
            candidates.push(Candidate {
                is_default,
                is_premature,
                ..Candidate::with_bad_message(scenario)
            });
        }
        candidates
    }

    /// The same for a valid event that the fault-free runs have filtered out.
    pub(super) fn for_filtered_event(&self) -> Option<Candidate> {
        let Self { service, behaviour } = self;
        if service.takes_requests() || service.producer.is_some() || !behaviour.acknowledges {
            return None;
        }
        let mut held_events = service.samples.before_skipped(service.events).into_iter();
        let kill = held_events.find_map(|event| self.kill_before_effect(event))?;
        let title = "An event is filtered out, and a crash interrupts the one before it";
        let mut scenario = self.without_fault(FILTERED_KILLED, title);
        self.consumer_service(&mut scenario)?.backlog = behaviour.has_group;
        self.add_kill(&mut scenario, kill);
        Some(Candidate { is_default: !service.is_pipeline(), ..Candidate::new(scenario) })
    }

    /// Adds a kill, and makes the held event the first of a backlog. The commit of an earlier one
    /// could otherwise move the offset back, and so undo the early ACK.
    fn add_kill(&self, scenario: &mut Scenario, mut kill: InteractionFault) {
        // The request need not come: a service may dead-letter the whole poll, or merge its events.
        RECOVERY_FAULT_ID.clone_into(&mut kill.id);
        let first_late = kill.event.filter(|event| *event > 1 && self.behaviour.acknowledges);
        scenario.faults.push(FaultSpec::Interaction(kill));
        let Some(event) = first_late else { return };
        let consumer = [self.service.entry];
        self.pause_before(scenario, event, &consumer);
        let published = PhaseEndCondition::Exited(LATE_PRODUCER.to_owned());
        scenario.phases.push(phase("backlog", &[LATE_PRODUCER], published, &[]));
        scenario.phases.push(phase("restart", &consumer, PhaseEndCondition::Drained, &[]));
    }

    /// The target and the next event of its topic, or else the previous one and the target.
    fn neighbours_in_topic(&self) -> Option<(u32, u32)> {
        let service = self.service;
        let target = service.target_event();
        let topic_of = |event: u32| {
            sample_for_event(&service.samples.messages, event).map(|(sample, _)| &sample.topic)
        };
        let shares_topic = |event: &u32| topic_of(*event) == topic_of(target);
        match (target + 1..=service.events).find(shares_topic) {
            Some(next) => Some((target, next)),
            None => (1..target).rfind(shares_topic).map(|previous| (previous, target)),
        }
    }

    fn bad_messages_before(&self, successor: u32) -> Planned {
        self.require_source()?;
        require(self.service.producer.is_none(), "--producer publishes only valid events")?;
        require(self.service.events > 1, "there is only one event")?;
        let event = self.service.events + 1;
        let raw = |text: &str| RawPayload { event, base64: STANDARD.encode(text) };

        let title = "A message without a value arrives between good events";
        let mut tombstone = self.with_bad_messages("tombstone", title, 1, successor);
        match self.service.broker {
            BrokerKind::Kafka => tombstone.workload.attributes.push(AttributeRule {
                of: EventSelector::Events(vec![event]),
                has: PublishAttribute::NullValue,
            }),
            // Compaction deletes the key of an empty message, and every client can publish one.
            BrokerKind::Pulsar => tombstone.workload.bytes.push(raw("")),
        }

        let title = "An unparsable value arrives between good events";
        let mut malformed = self.with_bad_messages(MALFORMED, title, 1, successor);
        malformed.workload.bytes.push(raw(UNPARSABLE));
        Ok(vec![tombstone, malformed])
    }

    /// One bad message for each field and each change. `None` if the traffic has no bad content.
    pub(super) fn with_bad_fields(&self, traffic: &Traffic) -> Option<Scenario> {
        let count = self.field_count();
        let chosen = count.min(MAX_BAD_FIELDS);
        let mut attributes = Vec::new();
        for field in (0..chosen).map(|index| 1 + index * count / chosen) {
            let changes = [
                (Property::NullField, PublishAttribute::NullField(field)),
                (Property::MissingField, PublishAttribute::MissingField(field)),
                (Property::OtherType, PublishAttribute::RetypedField(field)),
                (Property::LongField, PublishAttribute::LongField(field)),
            ];
            let wanted = changes.into_iter().filter(|(property, _)| traffic.has(*property));
            attributes.extend(wanted.map(|(_, attribute)| attribute));
        }
        attributes.extend(traffic.has(Property::NoKey).then_some(PublishAttribute::NoKey));
        if attributes.is_empty() {
            return None;
        }
        let mut scenario =
            self.with_bad_messages("", "", attributes.len() as u32, self.successor());
        scenario.update_state_check(|spec| spec.may_stop = Some(Risk::BadField));
        for (event, has) in (self.service.events + 1..).zip(attributes) {
            let of = EventSelector::Events(vec![event]);
            scenario.workload.attributes.push(AttributeRule { of, has });
        }
        Some(scenario)
    }

    /// The fields of the message that the bad ones are made from.
    pub(super) fn field_count(&self) -> u32 {
        let service = self.service;
        let sample = sample_for_event(&service.samples.messages, self.successor());
        let template = match sample {
            Some((sample, _)) if !sample.lacks_value() => sample.value.as_ref(),
            _ if service.consumer.message.is_none() => return DEFAULT_FIELDS,
            _ => service.consumer.message.as_ref(),
        };
        template.map_or(0, |text| fields::count(with_typical_values(text).as_bytes()))
    }

    /// The good event that follows the bad messages.
    fn successor(&self) -> u32 {
        self.service.target_event().max(2)
    }

    /// The bad messages are further events, so the others are those of the usual fault-free runs.
    fn with_bad_messages(&self, id: &str, title: &str, count: u32, successor: u32) -> Scenario {
        let mut scenario = self.without_fault(id, title);
        scenario.workload.events = self.service.events + count;
        scenario.update_state_check(|spec| {
            spec.bad_message_before = Some(successor);
            spec.bad_messages = Some(count).filter(|count| *count > 1);
        });
        // A backlog puts the bad message and its neighbours into one poll.
        let consumer = scenario.workers.get_mut(self.service.entry);
        if let Some(service) = consumer.and_then(|consumer| consumer.program.as_mut()) {
            service.backlog = self.behaviour.has_group;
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
        let bad_events = last + 1..=scenario.workload.events;
        scenario.workers.insert(PRODUCER, self.producer_of((1..first_late).chain(bad_events)));
        scenario.workers.insert(LATE_PRODUCER, late_producer);
        let start = self.service.workers_and(PRODUCER);
        scenario.phases = vec![
            phase(FLOW, &start, PhaseEndCondition::Exited(PRODUCER.to_owned()), &[]),
            phase("later", &[LATE_PRODUCER], PhaseEndCondition::Drained, &[]),
        ];
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::try_command::behaviour::Behaviour;
    use crate::commands::try_command::matrix::tests::service;

    fn held_event(skipped: &[u32]) -> Option<u32> {
        let mut service = service(false);
        service.samples.avoid(skipped.iter().copied().collect(), service.events);
        let behaviour = Behaviour::typical(&service);
        let scenarios = Scenarios { service: &service, behaviour: &behaviour };
        match scenarios.for_filtered_event()?.scenario.faults.pop()? {
            FaultSpec::Interaction(kill) => kill.event,
            _ => None,
        }
    }

    #[test]
    fn a_crash_interrupts_the_event_before_a_filtered_one() {
        assert_eq!(held_event(&[3, 8, 9]), Some(7));
        assert_eq!(held_event(&[1]), None);
        assert_eq!(held_event(&[]), None);
    }
}
