//! The scenarios of `--upgrade` and `--nodes`: a server changes its version on the same data, or a
//! cluster loses a broker.

use super::builders::FAULT_ID;
use super::{Candidate, Planned, Scenarios, require};
use crate::checks::CheckSpec;
use crate::checks::completion::limits::WITNESS_EVENTS;
use crate::checks::events::takes_over::TakesOverSpec;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::cut::ServerRole;
use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::frame::FrameTrigger;
use crate::checks::spec::restart::{RestartSpec, RestartTarget, ShutdownMode, Takedown};
use crate::checks::spec::swap::{SwapSpec, UpgradeSide};
use crate::commands::generated::scenario::{FLOW, Scenario};
use crate::evidence::event::FollowUp;
use crate::names::interaction::{Dependency, Operation};
use crate::names::{BrokerKind, ServerKind};

/// Longer than the session of a killed Kafka broker, so that another one takes its place.
const FAILOVER: DurationSpec = DurationSpec::Ms(5000);
/// Early enough to be in the DLQ when the upgrade begins.
const EARLY_POISON: u32 = 3;
/// The time limit grows by this for each broker that is replaced.
const STEP_SECONDS: u32 = 60;

impl Scenarios<'_> {
    pub(super) fn node_losses(&self) -> Planned {
        require(self.service.nodes > 1, "add --nodes 3")?;
        let event = self.undelayed_event();
        let at_ack = self.at_ack(event)?;
        let loss = |id: &str, title: &str, target: RestartTarget, at: FrameTrigger| {
            let restart = RestartSpec {
                id: FAULT_ID.to_owned(),
                target,
                count: None,
                how: Takedown::Killed,
                in_phase: FLOW.to_owned(),
                at: Some(at),
                down_for: FAILOVER,
                alone_for: None,
            };
            let mut scenario = self.with_killed_broker(id, title, FaultSpec::Restart(restart));
            scenario.topology.nodes = self.service.nodes;
            scenario
        };
        let title = "The broker that serves the topic is killed, and another takes over";
        let at_work = self.at_publish(event).unwrap_or_else(|| at_ack.clone());
        let mut scenarios = vec![loss("leader-loss", title, RestartTarget::Broker, at_work)];
        if self.service.broker == BrokerKind::Kafka && self.behaviour.has_group {
            let title = "The group's coordinator is killed, and another broker takes over";
            scenarios.push(loss("coordinator-loss", title, RestartTarget::Coordinator, at_ack));
        }
        Ok(scenarios)
    }

    /// Holds the service's publish of an event up to this one, which leaves an outbox half sent.
    fn at_publish(&self, latest: u32) -> Option<FrameTrigger> {
        let step = self.behaviour.normal.steps.iter().find(|step| {
            step.has_ids
                && step.interaction.dependency == Dependency::Broker
                && step.interaction.operation == Operation::Publish
        })?;
        let event = step.event_near(latest).filter(|event| *event <= latest)?;
        let frame = match self.service.broker {
            BrokerKind::Kafka => "ProduceRequest",
            BrokerKind::Pulsar => "Send",
        };
        Some(self.at_frame(&step.interaction.worker, frame, event))
    }

    /// A restart can cure a stall, so the first scenario has none. The rollback needs the features
    /// as they were.
    pub(super) fn for_server_upgrade(&self, server: ServerKind) -> Vec<Candidate> {
        let mut last_steps = Vec::new();
        if server == ServerKind::Kafka {
            last_steps.push(FollowUp::RaiseFeatures);
        }
        let upgrade = [(UpgradeSide::New, last_steps.clone())];
        let title = "The server is upgraded while events arrive";
        let mut scenarios = vec![self.with_swaps("upgrade-server", title, server, &upgrade)];

        let title = "The service is killed in the middle of the upgrade";
        last_steps.push(FollowUp::RestartServices);
        let upgrade = [(UpgradeSide::New, last_steps)];
        let mut killed = self.with_swaps("upgrade-server-killed", title, server, &upgrade);
        if let Some(crash) = self.crash(killed.workload.events, true) {
            killed.faults.push(FaultSpec::Interaction(crash));
            scenarios.push(killed);
        }
        if server != ServerKind::Postgres {
            let title = "The server is upgraded and rolled back while events arrive";
            let sides = [UpgradeSide::New, UpgradeSide::Old];
            let sides = sides.map(|side| (side, vec![FollowUp::RestartServices]));
            scenarios.push(self.with_swaps("upgrade-server-rollback", title, server, &sides));
        }
        scenarios.into_iter().map(Candidate::quick).collect()
    }

    /// The runner spreads the events that follow the trigger over the steps.
    fn with_swaps(
        &self,
        id: &str,
        title: &str,
        server: ServerKind,
        sides: &[(UpgradeSide, Vec<FollowUp>)],
    ) -> Scenario {
        let mut scenario = self.upgrade_workload(self.without_fault(id, title));
        let mut target = ServerRole::Database;
        let mut at = None;
        if server != ServerKind::Postgres {
            let event = self.undelayed_event();
            at = self.at_publish(event).or_else(|| self.at_ack(event).ok());
            target = ServerRole::Broker;
            scenario.topology.nodes = self.service.nodes;
        }
        for (side, follow_ups) in sides {
            scenario.faults.push(FaultSpec::Swap(SwapSpec {
                id: String::from(if side.is_new() { "upgrade" } else { "rollback" }),
                target,
                to: *side,
                how: ShutdownMode::Stopped,
                in_phase: FLOW.to_owned(),
                at: at.take(),
                down_for: DurationSpec::Ms(1000),
                expects: None,
                then: follow_ups.clone(),
            }));
            if let Some(limits) = &mut scenario.limits {
                let longer_s = limits.deadline_s + scenario.topology.nodes * STEP_SECONDS;
                limits.deadline_s = longer_s.min(3600);
            }
        }
        scenario.checks.push(CheckSpec::TakesOver(TakesOverSpec {}));
        scenario
    }

    /// As many events as a witness run can repeat, with dead letters before and after the trigger.
    fn upgrade_workload(&self, mut scenario: Scenario) -> Scenario {
        let has_poison = self.service.consumer.poison.is_some();
        if has_poison {
            scenario = self.with_poison(scenario);
        }
        let events = WITNESS_EVENTS as u32;
        self.lengthen(&mut scenario, events);
        if has_poison && scenario.workload.events == events {
            scenario.workload.poison.insert(0, EARLY_POISON);
        }
        scenario
    }

    /// The lines of "Not tested" under `--upgrade`.
    pub(in crate::commands::try_command) fn unrehearsed(&self, server: ServerKind) -> Vec<String> {
        let service = self.service;
        let is_broker = server != ServerKind::Postgres;
        let has_few_events =
            self.upgrade_workload(self.fault_free()).workload.events < WITNESS_EVENTS as u32;
        let gaps = [
            (true, "the other faults (run with --upgrade none)"),
            (is_broker && service.nodes == 1, "a rolling upgrade (add --nodes 3)"),
            (service.consumer.poison.is_none(), "dead letters across the upgrade (add --poison)"),
            (
                has_few_events || !service.can_hold_back,
                "traffic in every step (needs one --message and the default producer)",
            ),
            (server == ServerKind::Pulsar && service.nodes > 1, "an upgrade of ZooKeeper"),
            (
                !is_broker,
                "pg_upgrade, replication and a rollback (the data is dumped and restored)",
            ),
            (true, "TLS, authentication, plugins and the size of your data"),
        ];
        gaps.into_iter().filter(|(applies, _)| *applies).map(|(_, gap)| gap.to_owned()).collect()
    }
}
