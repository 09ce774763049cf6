//! Scenarios in which the broker restarts or deletes messages, or the work moves between instances
//! that are at rest.

use std::collections::BTreeMap;

use super::builders::FAULT_ID;
use super::{Planned, Scenarios, require};
use crate::checks::service::risks::Risk;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::admin::{AdminAction, AdminSpec};
use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::frame::{FrameSelector, FrameTrigger};
use crate::checks::spec::handover::HandoverSpec;
use crate::checks::spec::restart::{RestartSpec, RestartTarget, Takedown};
use crate::checks::spec::rolling_restart::RollingRestartSpec;
use crate::commands::generated::scenario::{FLOW, KEYS, PRODUCER, Scenario, phase};
use crate::commands::try_command::matrix::can_partition;
use crate::names::interaction::{Dependency, Operation};
use crate::names::{ACK, BrokerKind, TopicRole};
use crate::suite::definition::model::PhaseEndCondition;

/// Longer than the 3 s for which a killed broker's session lasts. A transaction that is aborted
/// before then can lose its markers (docs/findings.md), which stalls a correct service.
const ABORT_INTERVAL: (&str, &str) =
    ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "4000");
const HANDLED: &str = "handled";
pub(super) const LATE_PRODUCER: &str = "second-producer";

impl Scenarios<'_> {
    fn uses_broker_transactions(&self) -> bool {
        self.behaviour.normal.steps.iter().any(|step| {
            step.interaction.dependency == Dependency::Broker
                && step.interaction.operation == Operation::Commit
        })
    }

    /// The worker whose ACK or delivery can trigger a fault.
    fn first_consumer(&self) -> Option<&str> {
        if !self.service.takes_requests() {
            return Some(self.service.entry);
        }
        let ack = self.behaviour.normal.steps.iter().find(|step| {
            step.interaction.operation == Operation::Acknowledge
                && step.events.contains(&self.undelayed_event())
        });
        ack.map(|step| step.interaction.worker.as_str())
    }

    /// Holds the ACK of an event, or its delivery to a service that acknowledges nothing.
    pub(super) fn at_ack(&self, event: u32) -> Result<FrameTrigger, &'static str> {
        let consumer = self.first_consumer().ok_or("no service acknowledges a traceable event")?;
        let frame = match (self.behaviour.acknowledges, self.service.broker) {
            (true, _) => ACK,
            (false, BrokerKind::Kafka) => "FetchResponse",
            (false, BrokerKind::Pulsar) => "Message",
        };
        Ok(self.at_frame(consumer, frame, event))
    }

    pub(super) fn at_frame(&self, worker: &str, frame: &str, event: u32) -> FrameTrigger {
        FrameTrigger {
            worker: worker.to_owned(),
            frame: BTreeMap::from([(self.service.broker.into(), frame.to_owned())]),
            which: FrameSelector::Event(event),
        }
    }

    pub(super) fn broker_restart(&self) -> Planned {
        let restart = FaultSpec::Restart(RestartSpec {
            id: FAULT_ID.to_owned(),
            target: RestartTarget::Broker,
            count: None,
            how: Takedown::Killed,
            in_phase: FLOW.to_owned(),
            at: Some(self.at_ack(self.undelayed_event())?),
            down_for: DurationSpec::Ms(1000),
            alone_for: None,
            last_in_sync: false,
        });
        Ok(vec![self.with_killed_broker(
            "broker-restart",
            "The broker is killed and restarted",
            restart,
        )])
    }

    pub(super) fn with_killed_broker(&self, id: &str, title: &str, kill: FaultSpec) -> Scenario {
        let broker = self.service.broker;
        let mut scenario = self.with_fault(id, title, kill);
        // A setting costs another broker and its fault-free runs.
        if broker == BrokerKind::Kafka && self.uses_broker_transactions() {
            let (name, value) = ABORT_INTERVAL;
            let settings = scenario.topology.server.entry(broker).or_default();
            settings.insert(name.to_owned(), value.to_owned());
        }
        self.delay_last_event(scenario)
    }

    /// Only Kafka tells a member that it has no partition. `rebalance_and_back` reports why a
    /// service gets no second instance.
    pub(super) fn idle_member(&self) -> Planned {
        let Self { service, behaviour } = self;
        let can_be_idle = service.broker.semantics().assigns_partitions
            && !service.is_share_consumer
            && behaviour.allows_two_instances(service)
            && self.rebalance_and_back().is_ok();
        if !can_be_idle {
            return Ok(Vec::new());
        }
        let title = "A member of the group has no partition, and later takes over";
        let handover = FaultSpec::Handover(HandoverSpec {
            id: FAULT_ID.to_owned(),
            worker: service.entry.to_owned(),
            after: HANDLED.to_owned(),
        });
        let mut scenario = self.with_fault("idle-member", title, handover);
        self.pause_before_target(&mut scenario, &[]);
        scenario.workers.entry(service.entry).and_modify(|consumer| consumer.count = 2);
        // A backlog is published only when both have joined.
        if let Some(program) = self.consumer_service(&mut scenario) {
            program.backlog = true;
        }
        Ok(vec![scenario])
    }

    /// Unlike in a rolling restart, no process starts after the old one has gone. A standby that
    /// tries for a lock only at its start then never gets it.
    pub(super) fn replaced_instance(&self) -> Planned {
        let Self { service, behaviour } = self;
        self.require_source()?;
        let can_overlap = behaviour.allows_two_instances(service) && !behaviour.is_exclusive;
        // `rebalance_and_back` and the rolling restart report these gaps.
        if !can_overlap || !service.can_hold_back || service.events <= 3 {
            return Ok(Vec::new());
        }
        let worker = service.entry.to_owned();
        let fault =
            RollingRestartSpec { id: FAULT_ID.to_owned(), worker, kill: false, surge: true };
        let title = "A new instance starts, and the old one then leaves for good";
        let fault = FaultSpec::RollingRestart(fault);
        let mut scenario = self.with_fault("replaced-instance", title, fault);
        if can_partition(service, behaviour).is_ok() {
            self.spread_over_partitions(&mut scenario);
        }
        Ok(vec![scenario])
    }

    /// Unlike in `traffic-retention`, the position is still valid, and the topic is empty.
    pub(super) fn emptied_topic(&self) -> Planned {
        let Self { service, behaviour } = self;
        self.require_source()?;
        require(service.events > 1, "there is only one event")?;
        require(service.has_default_producer, "needs the default producer")?;
        let has_one_topic = service.samples.messages.iter().all(|sample| sample.topic.is_none());
        require(has_one_topic, "there are several topics")?;
        let can_delete = behaviour.acknowledges || service.broker == BrokerKind::Kafka;
        require(can_delete, "Pulsar deletes only acknowledged messages")?;
        let removal = FaultSpec::Admin(AdminSpec {
            id: FAULT_ID.to_owned(),
            action: AdminAction::DeleteRecords,
            topic: TopicRole::Source,
            after: HANDLED.to_owned(),
        });
        let title = "The service restarts after the broker has deleted the acknowledged messages";
        let mut scenario = self.with_fault("emptied-topic", title, removal);
        self.pause_before_target(&mut scenario, &[service.entry]);
        // A position that the service stores itself can lag behind its work.
        if !behaviour.acknowledges {
            scenario.update_state_check(|spec| spec.may_stop = Some(Risk::ExpiredOffset));
        }
        Ok(vec![scenario])
    }

    /// Publishes the events from the target on only when the earlier ones are acknowledged, and the
    /// `restarted` workers are back.
    fn pause_before_target(&self, scenario: &mut Scenario, restarted: &[&str]) {
        self.pause_before(scenario, self.service.target_event().max(2), restarted);
        if !restarted.is_empty() {
            let assigned = PhaseEndCondition::Assigned(self.service.entry.to_owned());
            scenario.phases.push(phase("restart", restarted, assigned, &[]));
        }
        scenario.phases.push(phase("later", &[LATE_PRODUCER], PhaseEndCondition::Drained, &[]));
    }

    /// Runs until the earlier events are acknowledged, and then stops these workers. The caller
    /// adds a phase in which `LATE_PRODUCER` publishes the rest.
    pub(super) fn pause_before(&self, scenario: &mut Scenario, event: u32, stopped: &[&str]) {
        scenario.workers.insert(PRODUCER, self.producer_of(1..event));
        let late_producer = self.producer_of(event..=scenario.workload.events);
        scenario.workers.insert(LATE_PRODUCER, late_producer);
        let start = self.service.workers_and(PRODUCER);
        scenario.phases = vec![
            phase(FLOW, &start, PhaseEndCondition::Exited(PRODUCER.to_owned()), &[]),
            phase(HANDLED, &[], PhaseEndCondition::Acknowledged(TopicRole::Source), stopped),
        ];
    }

    /// One key has an event before each handover and after the last.
    pub(super) fn rebalance_and_back(&self) -> Planned {
        self.require_source()?;
        require(self.behaviour.has_group, "the service has no group or subscription")?;
        require(self.service.events >= 3, "moving the work and back needs three samples")?;
        let title = "The work moves to a second instance and back, while both keep running";
        let mut scenario = self.without_fault("rebalance-and-back", title);
        self.lengthen(&mut scenario, self.service.earlier_event() + 2 * KEYS);
        let events = scenario.workload.events;
        let may_grow = self.service.is_template && !self.service.samples.is_unpredictable;
        let last = if may_grow { events.max(2 * KEYS + 1) } else { events };
        let first_moved = last.div_ceil(2);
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
            let worker = self.service.entry.to_owned();
            FaultSpec::Handover(HandoverSpec { id: id.to_owned(), worker, after: after.to_owned() })
        };
        scenario.faults =
            vec![handover("away", "first-instance"), handover("back", "second-instance")];
        Ok(vec![self.with_two_instances(scenario)])
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::ABORT_INTERVAL;
    use crate::host::containers::spec::ServerAddresses;
    use crate::servers::brokers::kafka::server_spec;

    #[test]
    fn the_abort_interval_outlasts_the_session_of_a_killed_broker() {
        let (name, value) = ABORT_INTERVAL;
        let settings = BTreeMap::from([(name.to_owned(), value.to_owned())]);
        let addresses = ServerAddresses { link: 1, behind_link: 2, observer: 3, member: None };
        let server = server_spec("4.3.1", &settings, addresses).unwrap();
        let variables = BTreeMap::from_iter(server.env);
        let millis = |name: &str| variables[name].parse::<u64>().unwrap();
        let interval = millis("KAFKA_TRANSACTION_ABORT_TIMED_OUT_TRANSACTION_CLEANUP_INTERVAL_MS");
        assert!(interval > millis("KAFKA_BROKER_SESSION_TIMEOUT_MS"));
    }
}
