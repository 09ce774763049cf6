//! The parts from which the scenarios of `try` are built: triggers, faults and phases.

use std::collections::BTreeMap;

use super::Scenarios;
use crate::drivers::generated::scenario::{CONSUMER, FLOW, Limits, PRODUCER, Scenario, phase};
use crate::names::{BrokerKind, EventSet, Level, SQL, ServerKind};
use crate::spec::FaultSpec;
use crate::spec::duration::DurationSpec;
use crate::spec::frame::FrameAction::{DieAfter, DieBefore, Hold, Swallow, Terminate};
use crate::spec::frame::{
    AfterFrame, FrameAction, FramePosition, FrameSelector, FrameSpec, FrameTrigger,
};
use crate::spec::outage::{Interruption, OutageSpec};
use crate::spec::withhold::{WithheldResource, WithholdSpec};
use crate::suite::control_spec::Defect;
use crate::suite::model::{PhaseEndCondition, WorkerSpec, WorkloadSubset};
use crate::wire::SqlError;

pub(super) const FAULT_ID: &str = "fault";
/// How long a worker is left waiting or retrying before it is killed. This is longer than the usual
/// auto-commit interval of 5 s.
pub(super) const HANG_DURATION: DurationSpec = DurationSpec::Ms(7000);

/// One of an event's statements or commits.
pub(super) struct Step {
    pub nth: u32,
    /// Makes a scenario's id unique.
    pub suffix: String,
    /// Names it in a title.
    pub name: String,
}

/// The first `limit` of `count` steps. They are numbered only if there are several.
pub(super) fn steps(noun: &str, count: u32, limit: u32) -> Vec<Step> {
    let step = |nth| match count {
        1 => Step { nth, suffix: String::new(), name: noun.to_owned() },
        _ => Step { nth, suffix: format!("-{nth}"), name: format!("{noun} {nth} of {count}") },
    };
    (1..=count.min(limit)).map(step).collect()
}

impl Scenarios<'_> {
    pub(super) fn with_fault(&self, id: &str, title: &str, fault: FaultSpec) -> Scenario {
        Scenario { faults: vec![fault], ..self.without_fault(id, title) }
    }

    pub(super) fn without_fault(&self, id: &str, title: &str) -> Scenario {
        let mut scenario = Scenario {
            title: Some(title.to_owned()),
            about: Some("The final state must equal that of a fault-free run."),
            clauses: vec!["ACK-3"],
            level: Some(Level::Core),
            limits: Some(Limits { deadline_s: self.service.deadline_s, deliveries: Some(20_000) }),
            ..self.service.base_scenario(id)
        };
        let change =
            scenario.add_control("event-withheld", Defect::WrongWorker, "state", EventSet::Struck);
        change.withhold_event = Some(self.service.target_event());
        scenario
    }

    /// Triggers on an event's first such frame, or on the workload's if the SQL has no ids.
    pub(super) fn at_first(&self, frame: &str, event: u32) -> FrameTrigger {
        let mut trigger = self.at_nth(frame, event, 1);
        if self.traffic.sql_has_event_id {
            trigger.which = FrameSelector::Event(event);
        }
        trigger
    }

    /// Triggers on the `nth` such frame of an event, or of the workload if the SQL has no ids.
    pub(super) fn at_nth(&self, frame: &str, event: u32, nth: u32) -> FrameTrigger {
        if self.traffic.sql_has_event_id {
            at_database(frame, FrameSelector::During(FramePosition { event, nth }))
        } else {
            at_database(frame, FrameSelector::Since(FramePosition { event: 1, nth }))
        }
    }

    pub(super) fn at_broker(
        &self,
        worker: &str,
        frame: &str,
        which: FrameSelector,
    ) -> FrameTrigger {
        let frame = BTreeMap::from([(ServerKind::from(self.service.broker), frame.to_owned())]);
        FrameTrigger { worker: worker.to_owned(), frame, which }
    }

    /// Deadlocks every statement of one event. Other events can be processed meanwhile.
    pub(super) fn failing_event(
        &self,
        event: u32,
        lasts: DurationSpec,
        then: Option<Interruption>,
    ) -> FaultSpec {
        let deadlock = FrameAction::SqlError(SqlError::Deadlock);
        let only_event = self.traffic.sql_has_event_id;
        let outage = outage(self.at_first(SQL, event), deadlock, lasts);
        FaultSpec::Outage(OutageSpec { only_event, then, ..outage })
    }

    /// Publishes the last event after the fault. A consumer may leave a lost cumulative ACK or
    /// offset commit to its next one, and without a later message there is none.
    pub(super) fn delay_last_event(&self, mut scenario: Scenario) -> Scenario {
        let last = self.service.events;
        if last == 1 {
            return scenario;
        }
        scenario.workers.insert(PRODUCER, self.producer_of(1..last));
        scenario.workers.insert("second-producer", self.producer_of([last]));
        let start = self.service.workers_and(PRODUCER);
        scenario.phases = vec![
            phase(FLOW, &start, PhaseEndCondition::Exited(PRODUCER.to_owned()), &[]),
            phase("recover", &[], PhaseEndCondition::FaultsDone, &[]),
            phase("later", &["second-producer"], PhaseEndCondition::Drained, &[]),
        ];
        scenario
    }

    /// The target of a scenario that [delays the last event](Self::delay_last_event).
    pub(super) fn undelayed_event(&self) -> u32 {
        self.service.target_event().min(self.service.events - 1).max(1)
    }

    pub(super) fn producer_of(&self, events: impl IntoIterator<Item = u32>) -> WorkerSpec {
        let publishes = Some(WorkloadSubset::Events(events.into_iter().collect()));
        WorkerSpec { publishes, ..self.service.producer_worker() }
    }

    pub(super) fn outage_duration(&self) -> DurationSpec {
        DurationSpec::Ms(u64::from(self.service.outage_s) * 1000)
    }

    pub(super) fn is_kafka(&self) -> bool {
        self.service.broker == BrokerKind::Kafka
    }

    /// The broker's word for an acknowledgment, for titles.
    pub(super) fn ack_name(&self) -> &'static str {
        if self.is_kafka() { "offset commit" } else { "ACK" }
    }
}

pub(super) fn at_database(frame: &str, which: FrameSelector) -> FrameTrigger {
    let frame = BTreeMap::from([(ServerKind::Postgres, frame.to_owned())]);
    FrameTrigger { worker: CONSUMER.to_owned(), frame, which }
}

pub(super) fn frame_fault(trigger: FrameTrigger, action: FrameAction) -> FaultSpec {
    FaultSpec::Frame(frame_spec(&trigger, action))
}

/// Discards the frame, and kills the worker after it has waited this long for a response.
pub(super) fn kill_while_hanging(trigger: FrameTrigger, wait: DurationSpec) -> FaultSpec {
    FaultSpec::Frame(FrameSpec { held_for: Some(wait), ..frame_spec(&trigger, Swallow) })
}

/// Every action that ends the process also restarts it.
fn frame_spec(trigger: &FrameTrigger, action: FrameAction) -> FrameSpec {
    let ends_process = matches!(action, Hold | Swallow | DieBefore | DieAfter | Terminate);
    let then = ends_process.then_some(AfterFrame::Restart);
    FrameSpec { then, ..trigger.as_fault(FAULT_ID, action) }
}

pub(super) fn outage(at: FrameTrigger, action: FrameAction, lasts: DurationSpec) -> OutageSpec {
    OutageSpec { id: FAULT_ID.to_owned(), at, action, only_event: false, lasts, then: None }
}

pub(super) fn withhold(id: &str, resource: WithheldResource, heal_in: Option<&str>) -> FaultSpec {
    let heal_in = heal_in.map(str::to_owned);
    FaultSpec::Withhold(WithholdSpec { id: id.to_owned(), piece: resource, heal_in })
}
