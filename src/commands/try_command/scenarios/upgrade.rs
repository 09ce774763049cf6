//! The scenarios of `try --against` that involve both versions: a comparison of their results, and
//! a rehearsal of the deployment.

use super::{Candidate, Scenarios};
use crate::checks::spec::FaultSpec;
use crate::commands::generated::scenario::Scenario;
use crate::commands::try_command::matrix::can_partition;
use crate::names::BrokerKind;
use crate::reports::service::comparison::{
    KILLED_ROLLBACK, KILLED_UPGRADE, ROLLING_ROLLBACK, ROLLING_UPGRADE, SAME_PARTITIONS,
    SAME_RESULTS,
};
use crate::suite::definition::deployment::Direction;

const ROLLING_RESTARTS: [(&str, Direction, &str); 2] = [
    (ROLLING_UPGRADE, Direction::Upgrade, "New instances replace old ones under traffic"),
    (ROLLING_ROLLBACK, Direction::Rollback, "Old instances return under traffic"),
];
const CRASHES: [(&str, Direction, &str); 2] = [
    (KILLED_UPGRADE, Direction::Upgrade, "The new version finishes the old one's backlog"),
    (KILLED_ROLLBACK, Direction::Rollback, "The old version finishes the new one's backlog"),
];

/// `None` unless the scenario rehearses a deployment.
pub(in crate::commands::try_command) fn direction_of(id: &str) -> Option<Direction> {
    let mut rehearsals = ROLLING_RESTARTS.into_iter().chain(CRASHES);
    rehearsals.find(|(name, ..)| *name == id).map(|(_, direction, _)| direction)
}

impl Scenarios<'_> {
    pub(super) fn for_upgrade(&self) -> Vec<Candidate> {
        let Some(old) = &self.service.old_version else { return Vec::new() };
        let title = "The new version has the same effects as the old one";
        let mut scenarios = vec![self.without_fault(SAME_RESULTS, title)];
        scenarios.extend(self.same_partitions());
        if old.has_own_code() {
            scenarios.extend(self.rolling_deployments());
            scenarios.extend(self.deployments_after_crash());
        }
        scenarios.into_iter().map(Candidate::new).collect()
    }

    /// Another client library can choose other partitions for the same keys.
    fn same_partitions(&self) -> Option<Scenario> {
        let Self { service, behaviour } = self;
        if service.broker != BrokerKind::Kafka || service.consumer.outputs.is_empty() {
            return None;
        }
        can_partition(service, behaviour).ok()?;
        let title = "The new version publishes each key to the same partition";
        let mut scenario = self.without_fault(SAME_PARTITIONS, title);
        self.spread_over_partitions(&mut scenario);
        scenario.update_state_check(|spec| spec.compare_partitions = true);
        Some(scenario)
    }

    fn rolling_deployments(&self) -> Vec<Scenario> {
        if self.service.takes_requests() || self.check_rolling_restart().is_err() {
            return Vec::new();
        }
        let build = |(id, _, title): (&str, Direction, &str)| {
            let mut scenario = self.without_fault(id, title);
            self.add_rolling_restart(&mut scenario, false);
            scenario
        };
        ROLLING_RESTARTS.map(build).into()
    }

    fn deployments_after_crash(&self) -> Vec<Scenario> {
        let Some(crash) = self.crash(self.service.events, false) else { return Vec::new() };
        let build = |(id, _, title): (&str, Direction, &str)| {
            self.with_fault(id, title, FaultSpec::Interaction(crash.clone()))
        };
        CRASHES.map(build).into()
    }
}
