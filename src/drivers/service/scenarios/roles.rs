//! Scenarios at the messages that a service publishes: dead letters, output, and those of its own
//! producer and redriver.

use super::builders::{FAULT_ID, HANG_DURATION, frame_fault, kill_while_hanging, outage, withhold};
use super::{Planned, Scenarios, require};
use crate::drivers::generated::scenario::{
    CONSUMER, FLOW, PRODUCER, Scenario, failing_consumer, phase, worker,
};
use crate::drivers::service::description::RELAY;
use crate::names::{BrokerKind, Role};
use crate::spec::FaultSpec;
use crate::spec::frame::{FrameAction, FrameSelector, FrameTrigger};
use crate::spec::withhold::WithheldResource;
use crate::suite::handler::{EventSelector, HandlerAction};
use crate::suite::model::{PhaseEndCondition, ResourcePresence, WorkerSpec};

impl Scenarios<'_> {
    pub(super) fn dlq_faults(&self) -> Planned {
        require(self.service.consumer.poison.is_some(), "add --poison and --dlq")?;
        let poison = self.service.events + 1;
        let refusal = self.refuse_publish(CONSUMER, poison);
        let refused = self.with_fault("dlq-refused", "A dead letter is refused", refusal);
        let mut scenarios = vec![self.missing_dlq(), refused];
        for scenario in &mut scenarios {
            scenario.workload.events = poison;
            scenario.workload.poison = vec![poison];
        }
        Ok(scenarios)
    }

    fn missing_dlq(&self) -> Scenario {
        if self.service.broker.semantics().needs_subscription {
            let fault = withhold(FAULT_ID, WithheldResource::DeadLetterSubscription, None);
            let mut scenario = self.with_fault("missing-dlq", "The DLQ has no subscription", fault);
            scenario.set_dlq(ResourcePresence::Created, ResourcePresence::Absent);
            return scenario;
        }
        let fault = withhold(FAULT_ID, WithheldResource::DeadLetterTopic, Some("heal"));
        let mut scenario = self.with_fault("missing-dlq", "The DLQ topic is missing", fault);
        scenario.set_dlq(ResourcePresence::Absent, ResourcePresence::Absent);
        // The restart discards a dead letter that was only buffered in memory.
        let start = self.service.workers_and(PRODUCER);
        scenario.phases = vec![
            phase(FLOW, &start, PhaseEndCondition::DeadLetterRefused, &[CONSUMER]),
            phase("heal", &[CONSUMER], PhaseEndCondition::Drained, &[]),
        ];
        scenario
    }

    pub(super) fn output_faults(&self) -> Planned {
        require(!self.service.consumer.outputs.is_empty(), "add --output")?;
        let publisher = if self.service.relay.is_some() { RELAY } else { CONSUMER };
        let mut scenarios = self.kills_around_publish("output", publisher);
        let refusal = self.refuse_publish(publisher, self.service.target_event());
        let title = format!("A publish of the {publisher} is refused");
        scenarios.push(self.with_fault("output-refused", &title, refusal));
        let first_refused = self.at_publish(publisher, self.service.target_event());
        let refusals =
            FaultSpec::Outage(outage(first_refused, FrameAction::Refuse, self.outage_duration()));
        let title =
            format!("Publishes of the {publisher} are refused for {} s", self.service.outage_s);
        scenarios.push(self.with_fault("output-outage", &title, refusals));
        Ok(scenarios)
    }

    pub(super) fn producer_crashes(&self) -> Vec<Scenario> {
        match self.service.producer {
            Some(_) => self.kills_around_publish("producer", PRODUCER),
            None => Vec::new(),
        }
    }

    /// A reference worker fills the DLQ with valid events, as a bug that was since fixed would.
    pub(super) fn interrupted_redrives(&self) -> Planned {
        let service = self.service;
        require(service.redriver.is_some(), "add --redrive and --dlq")?;
        let redriver = WorkerSpec {
            program: service.redriver.clone(),
            destination: Some(service.destination()),
            ..worker(Role::Redriver)
        };
        let broken = WorkerSpec {
            pattern: Some(String::from("inbox")),
            destination: Some(service.destination()),
            ..failing_consumer(EventSelector::All, HandlerAction::Fail, 1)
        };
        let mut scenarios = self.kills_around_publish("redrive", "redriver");
        for scenario in &mut scenarios {
            scenario.workers.extend([("redriver", redriver.clone()), ("broken", broken.clone())]);
            scenario.phases = vec![
                phase("fail", &["broken", PRODUCER], PhaseEndCondition::Drained, &["broken"]),
                phase(
                    "redrive",
                    &service.workers_and("redriver"),
                    PhaseEndCondition::Redriven,
                    &[],
                ),
            ];
        }
        Ok(scenarios)
    }

    fn kills_around_publish(&self, prefix: &str, publisher: &str) -> Vec<Scenario> {
        let [request, response] = self.publish_frames();
        let at = |frame: &str| self.at_broker(publisher, frame, FrameSelector::Nth(1));
        let before = kill_while_hanging(at(request), HANG_DURATION);
        let after = frame_fault(at(response), FrameAction::DieBefore);
        let scenario = |(side, fault)| {
            let id = format!("{prefix}-killed-{side}-publish");
            self.with_fault(&id, &format!("The {publisher} is killed {side} a publish"), fault)
        };
        [("before", before), ("after", after)].map(scenario).into()
    }

    fn refuse_publish(&self, publisher: &str, event: u32) -> FaultSpec {
        frame_fault(self.at_publish(publisher, event), FrameAction::Refuse)
    }

    fn at_publish(&self, publisher: &str, event: u32) -> FrameTrigger {
        let [request, _] = self.publish_frames();
        self.at_broker(publisher, request, FrameSelector::Event(event))
    }

    /// The request and the response.
    fn publish_frames(&self) -> [&'static str; 2] {
        match self.service.broker {
            BrokerKind::Kafka => ["ProduceRequest", "ProduceResponse"],
            BrokerKind::Pulsar => ["Send", "SendReceipt"],
        }
    }
}
