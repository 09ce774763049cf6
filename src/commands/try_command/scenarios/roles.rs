//! The workloads in which a service dead-letters an event, and in which its redriver runs.

use super::builders::{FAULT_ID, withhold};
use super::{Planned, Scenarios, require};
use crate::checks::spec::withhold::WithheldResource;
use crate::commands::generated::scenario::{
    FLOW, PRODUCER, Scenario, failing_consumer, phase, worker,
};
use crate::commands::try_command::description::REDRIVER;
use crate::names::Role;
use crate::suite::definition::handler::{EventSelector, HandlerAction};
use crate::suite::definition::model::{PhaseEndCondition, ResourcePresence, WorkerSpec};

pub(in crate::commands::try_command) const MISSING_DLQ: &str = "missing-dlq";
pub(in crate::commands::try_command) const PLAIN_REDRIVE: &str = "redrive-fault-free";

impl Scenarios<'_> {
    /// Adds a poison message, and if possible two valid events after it.
    pub(super) fn with_poison(&self, mut scenario: Scenario) -> Scenario {
        let poison = self.service.poison_event();
        scenario.workload.events = poison;
        scenario.workload.poison = vec![poison];
        self.lengthen(&mut scenario, poison + 2);
        scenario
    }

    pub(super) fn missing_dlq(&self) -> Planned {
        require(self.service.consumer.poison.is_some(), "add --poison")?;
        let reason = "if the broker writes it, the records are lost whatever the service does";
        require(!self.service.may_have_broker_dlq(), reason)?;
        Ok(vec![self.with_poison(self.without_dlq())])
    }

    fn without_dlq(&self) -> Scenario {
        if self.service.broker.semantics().needs_subscription {
            let fault = withhold(FAULT_ID, WithheldResource::DeadLetterSubscription, None);
            let mut scenario = self.with_fault(MISSING_DLQ, "The DLQ has no subscription", fault);
            scenario.set_dlq(ResourcePresence::Created, ResourcePresence::Absent);
            return scenario;
        }
        let fault = withhold(FAULT_ID, WithheldResource::DeadLetterTopic, Some("heal"));
        let mut scenario = self.with_fault(MISSING_DLQ, "The DLQ topic is missing", fault);
        scenario.set_dlq(ResourcePresence::Absent, ResourcePresence::Absent);
        // The restart discards a dead letter that was only buffered in memory.
        let start = self.service.workers_and(PRODUCER);
        scenario.phases = vec![
            phase(FLOW, &start, PhaseEndCondition::DeadLetterRefused, &[self.service.entry]),
            phase("heal", &[self.service.entry], PhaseEndCondition::Drained, &[]),
        ];
        scenario
    }

    pub(super) fn plain_redrive(&self) -> Planned {
        require(self.service.redriver.is_some(), "add --redrive")?;
        require(!self.service.is_share_consumer, "ackproof cannot fill the DLQ of a share group")?;
        Ok(vec![self.with_redrive(self.without_fault(PLAIN_REDRIVE, "The DLQ is redriven"))])
    }

    /// A reference worker fills the DLQ with valid events, as a bug that was since fixed would.
    pub(super) fn with_redrive(&self, mut scenario: Scenario) -> Scenario {
        let service = self.service;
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
        scenario.workers.extend([(REDRIVER, redriver), ("broken", broken)]);
        scenario.phases = vec![
            phase("fail", &["broken", PRODUCER], PhaseEndCondition::Drained, &["broken"]),
            phase("redrive", &service.workers_and(REDRIVER), PhaseEndCondition::Redriven, &[]),
        ];
        scenario
    }
}
