//! The scenarios of `--upgrade` and `--nodes`: a server changes its version on the same data, or a
//! cluster loses a broker.

use super::builders::FAULT_ID;
use super::{Candidate, Planned, Scenarios, require};
use crate::checks::CheckSpec;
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
use crate::reports::service::facts::{CRASH_SCENARIO, ROLLBACK_SCENARIO, UPGRADE_SCENARIO};

/// Longer than the session of a killed Kafka broker, so that another one takes its place.
const FAILOVER: DurationSpec = DurationSpec::Ms(5000);
/// The traffic that precedes the crash, which then falls into the first step.
const CRASH_AFTER_SECONDS: u32 = 5;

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
                last_in_sync: false,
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
        let mut scenarios = vec![self.with_swaps(UPGRADE_SCENARIO, title, server, &upgrade)];

        let title = "The service is killed in the middle of the upgrade";
        last_steps.push(FollowUp::RestartServices);
        let upgrade = [(UpgradeSide::New, last_steps)];
        let mut killed = self.with_swaps(CRASH_SCENARIO, title, server, &upgrade);
        // The crash comes in the middle of this many events.
        let events = 2 * CRASH_AFTER_SECONDS * self.service.load.spec.rate;
        if let Some(crash) = self.crash(events.max(2 * self.service.events), true) {
            self.hold_request(&mut killed);
            killed.faults.push(FaultSpec::Interaction(crash));
            scenarios.push(killed);
        }
        if server != ServerKind::Postgres {
            let title = "The server is upgraded and rolled back while events arrive";
            let sides = [UpgradeSide::New, UpgradeSide::Old];
            let sides = sides.map(|side| (side, vec![FollowUp::RestartServices]));
            scenarios.push(self.with_swaps(ROLLBACK_SCENARIO, title, server, &sides));
        }
        let with_load = |scenario| Candidate::quick(self.with_load(scenario, server));
        scenarios.into_iter().map(with_load).collect()
    }

    /// Begins the upgrade of a broker while a request of the service is open. That pauses the
    /// service, so the scenarios that measure pauses begin at no particular request.
    fn hold_request(&self, scenario: &mut Scenario) {
        if let Some(FaultSpec::Swap(swap)) = scenario.faults.first_mut()
            && swap.target == ServerRole::Broker
        {
            let event = self.undelayed_event();
            swap.at = self.at_publish(event).or_else(|| self.at_ack(event).ok());
        }
    }

    fn with_swaps(
        &self,
        id: &str,
        title: &str,
        server: ServerKind,
        sides: &[(UpgradeSide, Vec<FollowUp>)],
    ) -> Scenario {
        let mut scenario = self.without_fault(id, title);
        let mut target = ServerRole::Database;
        if server != ServerKind::Postgres {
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
                at: None,
                down_for: DurationSpec::Ms(1000),
                expects: None,
                then: follow_ups.clone(),
            }));
        }
        scenario.checks.push(CheckSpec::TakesOver(TakesOverSpec {}));
        scenario
    }

    /// The lines of "Not tested" under `--upgrade`.
    pub(in crate::commands::try_command) fn unrehearsed(&self, server: ServerKind) -> Vec<String> {
        let service = self.service;
        let is_broker = server != ServerKind::Postgres;
        let gaps = [
            (true, "the other faults (run with --upgrade none)"),
            (is_broker && service.nodes == 1, "a rolling upgrade (add --nodes 3)"),
            (service.consumer.poison.is_none(), "dead letters across the upgrade (add --poison)"),
            (server == ServerKind::Pulsar && service.nodes > 1, "an upgrade of ZooKeeper"),
            (
                !is_broker,
                "pg_upgrade, replication and a rollback (the data is dumped and restored)",
            ),
            (true, "TLS, authentication, plugins and the size of your data"),
        ];
        let gaps = self.load_gaps().into_iter().chain(gaps);
        gaps.filter(|(applies, _)| *applies).map(|(_, gap)| gap.to_owned()).collect()
    }
}
