//! Builds the scenarios of `ackproof try` from the service's options and its fault-free traffic.
//! To add one, pass its id, title and fault to [`Scenarios::with_fault`] in one of the groups that
//! [`Scenarios::all`] lists.

use std::collections::BTreeMap;

use super::description::{RELAY, Service};
use super::traffic::Traffic;
use crate::drivers::generated::scenario::{
    CONSUMER, FLOW, Limits, PRODUCER, Scenario, failing_consumer, phase, worker,
};
use crate::names::{BrokerKind, EventSet, Level, Role, ServerKind};
use crate::spec::FaultSpec;
use crate::spec::cut::ServerRole;
use crate::spec::duration::DurationSpec;
use crate::spec::frame::FrameAction::{
    DieAfter, DieBefore, HandOver, Hold, Sever, Swallow, Terminate,
};
use crate::spec::frame::{
    AfterFrame, FrameAction, FramePosition, FrameSelector, FrameSpec, FrameTrigger,
};
use crate::spec::restart::{RestartSpec, ShutdownMode};
use crate::spec::withhold::{WithheldResource, WithholdSpec};
use crate::suite::control_spec::Defect;
use crate::suite::handler::{EventSelector, HandlerAction};
use crate::suite::model::{
    PhaseEndCondition, RepeatPayload, RepeatPublish, ResourcePresence, WorkerSpec, WorkloadSubset,
};
use crate::wire::SqlError;

const FAULT_ID: &str = "fault";
/// How long a worker waits for a response before it is killed. This is longer than the usual
/// auto-commit interval of 5 s.
const HANG_DURATION: DurationSpec = DurationSpec::Ms(7000);
/// Faults are injected at no more than this many database commits of one event.
const MAX_TESTED_COMMITS: u32 = 8;

pub(super) struct Scenarios<'a> {
    pub service: &'a Service,
    pub traffic: &'a Traffic,
}

impl Scenarios<'_> {
    pub(super) fn all(&self) -> Vec<Scenario> {
        let Self { service, traffic } = self;
        // This scenario has no fault. The saved suite writes all later ones as changes to it.
        let mut scenarios = vec![self.published_twice()];
        if traffic.commits > 0 {
            scenarios.extend(self.database_faults());
        }
        if traffic.acknowledges {
            scenarios.extend(self.ack_faults());
        } else {
            let delivery = if self.is_kafka() { "FetchResponse" } else { "Message" };
            scenarios.push(self.broker_restart(delivery));
        }
        if service.consumer.poison.is_some() {
            scenarios.push(self.missing_dlq());
        }
        if !service.consumer.outputs.is_empty() {
            let publisher = if service.relay.is_some() { RELAY } else { CONSUMER };
            scenarios.extend(self.kills_around_publish("output", publisher));
        }
        if service.producer.is_some() {
            scenarios.extend(self.kills_around_publish("producer", PRODUCER));
        }
        if service.redriver.is_some() {
            scenarios.extend(self.interrupted_redrives());
        }
        scenarios
    }

    /// What these scenarios leave out, for the summary.
    pub(super) fn untested(&self) -> Vec<&'static str> {
        let Self { service, traffic } = self;
        let gaps = [
            (traffic.commits == 0, "database faults: no commit was seen"),
            (traffic.commits > MAX_TESTED_COMMITS, "commits after the eighth of one event"),
            (
                !traffic.sql_has_event_id && traffic.commits > 0,
                "a specific event's commits: the SQL has no event id, so the first ones were used",
            ),
            (traffic.commits > 0, "SQL errors at a commit or after an event's first statement"),
            (!traffic.acknowledges, "faults at the ACK: the service acknowledges nothing"),
            (!traffic.has_group, "a second instance: the service has no group or subscription"),
            (service.consumer.poison.is_none(), "a missing DLQ (add --poison and --dlq)"),
            (service.redriver.is_none(), "an interrupted redrive (add --redrive and --dlq)"),
            (
                service.consumer.outputs.is_empty(),
                "messages that the service publishes (add --output)",
            ),
            (true, "effects outside PostgreSQL, several partitions, and combined faults"),
        ];
        gaps.into_iter().filter_map(|(applies, gap)| applies.then_some(gap)).collect()
    }

    pub(super) fn fault_free(&self) -> Scenario {
        self.without_fault("fault-free", "The service runs without faults")
    }

    fn published_twice(&self) -> Scenario {
        let mut scenario = self.without_fault("published-twice", "An event is published twice");
        let event = self.service.target_event();
        scenario.workload.again =
            vec![RepeatPublish { event, payload: RepeatPayload::Same, key: None }];
        scenario
    }

    fn database_faults(&self) -> Vec<Scenario> {
        let at = |frame: &str, nth| self.at_database(frame, self.service.target_event(), nth);
        let hang = kill_while_hanging(at("Statement", 1), HANG_DURATION);
        let mut scenarios =
            vec![self.with_fault("killed-at-work", "Killed while a statement hangs", hang)];
        for nth in 1..=self.traffic.commits.min(MAX_TESTED_COMMITS) {
            let (suffix, commit) = match self.traffic.commits {
                1 => (String::new(), String::from("COMMIT")),
                count => (format!("-{nth}"), format!("COMMIT {nth} of {count}")),
            };
            for (id, title, frame, action) in [
                ("killed-before-commit", "Killed before", "Commit", DieBefore),
                ("killed-after-commit", "Killed after", "CommitComplete", DieBefore),
                ("connection-lost", "The connection is lost before", "Commit", Sever),
                ("commit-unknown", "The response is lost after", "CommitComplete", Sever),
            ] {
                let id = format!("{id}{suffix}");
                let title = format!("{title} {commit}");
                scenarios.push(self.with_fault(&id, &title, frame_fault(at(frame, nth), action)));
            }
        }
        let deadlock = frame_fault(at("Sql", 1), FrameAction::SqlError(SqlError::Deadlock));
        let title = "A statement fails with a deadlock";
        scenarios.push(self.with_fault("statement-fails", title, deadlock));
        if self.traffic.has_group {
            scenarios.push(self.ack_timeout(at("Commit", 1)));
        }
        let sigterm = frame_fault(at("Statement", 1), Terminate);
        scenarios.push(self.with_fault("sigterm", "SIGTERM in mid-stream", sigterm));
        scenarios
    }

    fn ack_timeout(&self, trigger: FrameTrigger) -> Scenario {
        let title = "A handler outlasts the ACK timeout, and a second instance takes over";
        let mut scenario = self.with_fault("ack-timeout", title, frame_fault(trigger, HandOver));
        let consumer = scenario.workers.get_mut(CONSUMER);
        if let Some(program) = consumer.and_then(|consumer| consumer.program.as_mut()) {
            program.single_instance |= self.traffic.has_fixed_port;
        }
        scenario
    }

    fn ack_faults(&self) -> Vec<Scenario> {
        let target = FrameSelector::Event(self.service.target_event());
        let at = |frame: &str| self.at_broker(CONSUMER, frame, target);
        let before = frame_fault(at("Ack"), Swallow);
        let after = match &self.traffic.ack_response {
            Some(response) => frame_fault(at(response), DieBefore),
            None => frame_fault(at("Ack"), DieAfter),
        };
        let ack = if self.is_kafka() { "offset commit" } else { "ACK" };
        let mut scenarios = vec![
            self.with_fault("killed-before-ack", &format!("Killed before the {ack}"), before),
            self.with_fault("killed-after-ack", &format!("Killed after the {ack}"), after),
            self.broker_restart("Ack"),
        ];
        if self.is_kafka() {
            scenarios.push(self.new_group());
        }
        scenarios
    }

    fn broker_restart(&self, frame: &str) -> Scenario {
        // The last event is published after the restart, so it cannot trigger it.
        let event = self.service.target_event().min(self.service.events - 1).max(1);
        let restart = FaultSpec::Restart(RestartSpec {
            id: FAULT_ID.to_owned(),
            target: ServerRole::Broker,
            how: ShutdownMode::Killed,
            in_phase: FLOW.to_owned(),
            at: Some(self.at_broker(CONSUMER, frame, FrameSelector::Event(event))),
            down_for: DurationSpec::Ms(1000),
            alone_for: None,
        });
        let title = "The broker is killed and restarted";
        self.delay_last_event(self.with_fault("broker-restart", title, restart))
    }

    /// The kill comes before any write: a batch may be complete by the time of its offset commit.
    fn new_group(&self) -> Scenario {
        let first_work = match self.traffic.commits {
            0 => self.at_broker(CONSUMER, "Ack", FrameSelector::Event(1)),
            _ => self.at_database("Statement", 1, 1),
        };
        let title = "Killed before a new group's first offset commit";
        let mut scenario = self.without_fault("new-group", title);
        scenario.faults = vec![
            withhold("no-offsets", WithheldResource::Subscription, None),
            // The hang lets the backlog be complete before the service starts again.
            kill_while_hanging(first_work, DurationSpec::Ms(2000)),
        ];
        self.delay_last_event(scenario)
    }

    /// Publishes the last event after the fault. A consumer may leave a lost cumulative ACK or
    /// offset commit to its next one, and without a later message there is none.
    fn delay_last_event(&self, mut scenario: Scenario) -> Scenario {
        let last = self.service.events;
        if last == 1 {
            return scenario;
        }
        let producer = |events: Vec<u32>| WorkerSpec {
            publishes: Some(WorkloadSubset::Events(events)),
            ..self.service.producer_worker()
        };
        scenario.workers.insert(PRODUCER, producer((1..last).collect()));
        scenario.workers.insert("second-producer", producer(vec![last]));
        let start = self.service.workers_and(PRODUCER);
        scenario.phases = vec![
            phase(FLOW, &start, PhaseEndCondition::Exited(PRODUCER.to_owned()), &[]),
            phase("recover", &[], PhaseEndCondition::FaultsDone, &[]),
            phase("later", &["second-producer"], PhaseEndCondition::Drained, &[]),
        ];
        scenario
    }

    fn missing_dlq(&self) -> Scenario {
        let mut scenario;
        if self.service.broker.semantics().needs_subscription {
            let fault = withhold(FAULT_ID, WithheldResource::DeadLetterSubscription, None);
            scenario = self.with_fault("missing-dlq", "The DLQ has no subscription", fault);
            scenario.set_dlq(ResourcePresence::Created, ResourcePresence::Absent);
        } else {
            let fault = withhold(FAULT_ID, WithheldResource::DeadLetterTopic, Some("heal"));
            scenario = self.with_fault("missing-dlq", "The DLQ topic is missing", fault);
            scenario.set_dlq(ResourcePresence::Absent, ResourcePresence::Absent);
            // The restart discards a dead letter that was only buffered in memory.
            let start = self.service.workers_and(PRODUCER);
            scenario.phases = vec![
                phase(FLOW, &start, PhaseEndCondition::DeadLetterRefused, &[CONSUMER]),
                phase("heal", &[CONSUMER], PhaseEndCondition::Drained, &[]),
            ];
        }
        scenario.workload.events += 1;
        scenario.workload.poison = vec![scenario.workload.events];
        scenario
    }

    fn kills_around_publish(&self, prefix: &str, publisher: &str) -> [Scenario; 2] {
        let [request, response] = match self.service.broker {
            BrokerKind::Kafka => ["ProduceRequest", "ProduceResponse"],
            BrokerKind::Pulsar => ["Send", "SendReceipt"],
        };
        let at = |frame: &str| self.at_broker(publisher, frame, FrameSelector::Nth(1));
        let before = kill_while_hanging(at(request), HANG_DURATION);
        let after = frame_fault(at(response), DieBefore);
        [("before", before), ("after", after)].map(|(side, fault)| {
            let id = format!("{prefix}-killed-{side}-publish");
            self.with_fault(&id, &format!("The {publisher} is killed {side} a publish"), fault)
        })
    }

    /// A reference worker fills the DLQ with valid events, as a bug that was since fixed would.
    fn interrupted_redrives(&self) -> [Scenario; 2] {
        let service = self.service;
        self.kills_around_publish("redrive", "redriver").map(|mut scenario| {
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
            scenario.workers.extend([("redriver", redriver), ("broken", broken)]);
            scenario.phases = vec![
                phase("fail", &["broken", PRODUCER], PhaseEndCondition::Drained, &["broken"]),
                phase(
                    "redrive",
                    &service.workers_and("redriver"),
                    PhaseEndCondition::Redriven,
                    &[],
                ),
            ];
            scenario
        })
    }

    fn with_fault(&self, id: &str, title: &str, fault: FaultSpec) -> Scenario {
        Scenario { faults: vec![fault], ..self.without_fault(id, title) }
    }

    fn without_fault(&self, id: &str, title: &str) -> Scenario {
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

    /// Triggers on the `nth` such frame of an event, or of the workload if the SQL has no ids.
    fn at_database(&self, frame: &str, event: u32, nth: u32) -> FrameTrigger {
        let which = match (self.traffic.sql_has_event_id, frame) {
            (true, "Statement") => FrameSelector::Event(event),
            (true, _) => FrameSelector::During(FramePosition { event, nth }),
            (false, _) => FrameSelector::Since(FramePosition { event: 1, nth }),
        };
        let frame = BTreeMap::from([(ServerKind::Postgres, frame.to_owned())]);
        FrameTrigger { worker: CONSUMER.to_owned(), frame, which }
    }

    fn at_broker(&self, worker: &str, frame: &str, which: FrameSelector) -> FrameTrigger {
        let frame = BTreeMap::from([(ServerKind::from(self.service.broker), frame.to_owned())]);
        FrameTrigger { worker: worker.to_owned(), frame, which }
    }

    fn is_kafka(&self) -> bool {
        self.service.broker == BrokerKind::Kafka
    }
}

fn frame_fault(trigger: FrameTrigger, action: FrameAction) -> FaultSpec {
    FaultSpec::Frame(frame_spec(trigger, action))
}

/// Discards the frame, and kills the worker after it has waited this long for a response.
fn kill_while_hanging(trigger: FrameTrigger, wait: DurationSpec) -> FaultSpec {
    FaultSpec::Frame(FrameSpec { held_for: Some(wait), ..frame_spec(trigger, Swallow) })
}

/// Every action that ends the process also restarts it.
fn frame_spec(trigger: FrameTrigger, action: FrameAction) -> FrameSpec {
    let FrameTrigger { worker, frame, which } = trigger;
    let ends_process = matches!(action, Hold | Swallow | DieBefore | DieAfter | Terminate);
    let then = ends_process.then_some(AfterFrame::Restart);
    FrameSpec { id: FAULT_ID.to_owned(), worker, frame, which, action, held_for: None, then }
}

fn withhold(id: &str, resource: WithheldResource, heal_in: Option<&str>) -> FaultSpec {
    let heal_in = heal_in.map(str::to_owned);
    FaultSpec::Withhold(WithholdSpec { id: id.to_owned(), piece: resource, heal_in })
}
