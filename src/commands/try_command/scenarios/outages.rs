//! The scenarios of `--nodes` for two things that happen in every rolling restart: leadership moves
//! while the old leader stays up, and a broker stays away for over a minute.

use super::builders::FAULT_ID;
use super::{Candidate, Scenarios};
use crate::checks::completion::limits::LONG_OUTAGE;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::interaction::{Action, InteractionFault, RequestError};
use crate::commands::generated::scenario::Scenario;
use crate::commands::try_command::steps::Step;
use crate::names::ServerKind;
use crate::names::interaction::{Dependency, Operation};

/// One event arrives during the fault, and one after it.
const LATER_EVENTS: u32 = 2;
/// The requests at which these faults begin, the preferred one first.
const TRIGGERS: [Operation; 3] = [Operation::Publish, Operation::Acknowledge, Operation::Deliver];

impl Scenarios<'_> {
    /// The outage mostly waits, so it starts first. The move comes last, when the upgrades leave
    /// room for another cluster.
    pub(super) fn around_upgrade(&self, server: ServerKind) -> Vec<Candidate> {
        let mut candidates = self.for_server_upgrade(server);
        if server != ServerKind::Postgres {
            candidates.splice(..0, self.long_outage());
            candidates.extend(self.leader_move());
        }
        candidates
    }

    /// The unit's proxy refuses the connections, so it shares the broker of the fault-free runs.
    pub(super) fn long_outage(&self) -> Option<Candidate> {
        let seconds = u32::from(self.service.outage_s).max(LONG_OUTAGE.as_secs() as u32);
        let outage = InteractionFault {
            error: Some(RequestError::Disconnect),
            lasts: Some(DurationSpec::Ms(u64::from(seconds) * 1000)),
            // A client with a long backoff would otherwise double the time.
            min_attempts: Some(1),
            ..self.at_broker_request(Action::Outage)?
        };
        let title = format!("The broker stays away for {seconds} s, and then returns");
        let mut scenario = self.with_later_event("long-outage", &title, outage);
        if let Some(limits) = &mut scenario.limits {
            limits.deadline_s = limits.deadline_s.max(2 * seconds).min(3600);
        }
        Some(Candidate::quick(scenario))
    }

    pub(super) fn leader_move(&self) -> Option<Candidate> {
        let fault = self.at_broker_request(Action::MoveLeader)?;
        let title = "Another broker takes the topics over, while the old one keeps running";
        let mut scenario = self.with_later_event("leader-move", title, fault);
        scenario.topology.nodes = self.service.nodes;
        Some(Candidate::quick(scenario))
    }

    /// `None` without `--nodes`, or if the service never uses the broker.
    fn at_broker_request(&self, action: Action) -> Option<InteractionFault> {
        if self.service.nodes == 1 {
            return None;
        }
        let latest = self.undelayed_event();
        let at_step = |step: &Step| {
            // Without ids, only the first request is certain to come before the last event.
            let event =
                if step.has_ids { Some(*step.events.range(..=latest).last()?) } else { None };
            let fault = InteractionFault::new(FAULT_ID, step.interaction.clone(), action);
            Some(InteractionFault { event, ..fault })
        };
        TRIGGERS.into_iter().find_map(|operation| {
            let steps = self.behaviour.normal.steps.iter().filter(|step| {
                step.interaction.dependency == Dependency::Broker
                    && step.interaction.operation == operation
            });
            steps.filter_map(at_step).next()
        })
    }

    /// Only an event that follows the fault shows whether the client has recovered.
    fn with_later_event(&self, id: &str, title: &str, mut fault: InteractionFault) -> Scenario {
        let needed = fault.event.unwrap_or_else(|| self.undelayed_event());
        let spare = self.service.events.saturating_sub(needed).min(LATER_EVENTS);
        if self.service.can_hold_back && fault.at.operation == Operation::Publish && spare > 0 {
            fault.later_events = Some(spare);
            return self.with_fault(id, title, FaultSpec::Interaction(fault));
        }
        self.delay_last_event(self.with_fault(id, title, FaultSpec::Interaction(fault)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::try_command::behaviour::Behaviour;
    use crate::commands::try_command::description::Service;
    use crate::commands::try_command::matrix::tests::service;

    fn scenarios(service: &Service) -> Vec<Scenario> {
        let behaviour = Behaviour::typical(service);
        let mut candidates = Scenarios { service, behaviour: &behaviour }.candidates();
        candidates.retain(|one| ["long-outage", "leader-move"].contains(&one.name.as_str()));
        candidates.into_iter().map(|candidate| candidate.scenario).collect()
    }

    #[test]
    fn only_the_move_needs_the_cluster_and_both_prefer_a_publish() {
        assert!(scenarios(&service(false)).is_empty());
        for (has_relay, operation) in [(false, Operation::Acknowledge), (true, Operation::Publish)]
        {
            let scenarios = scenarios(&Service { nodes: 3, ..service(has_relay) });
            let nodes = Vec::from_iter(scenarios.iter().map(|scenario| scenario.topology.nodes));
            assert_eq!(nodes, [1, 3]);
            for scenario in scenarios {
                let fault = scenario.faults[0].as_interaction().expect("an interaction");
                assert_eq!(fault.at.operation, operation);
                assert_eq!(scenario.phases.len(), 3, "the last event follows the fault");
            }
        }
    }

    #[test]
    fn the_outage_fits_into_a_short_timeout_and_keeps_the_default_one() {
        for (deadline_s, expected) in [(30, 130), (180, 180)] {
            let outage = scenarios(&Service { nodes: 3, deadline_s, ..service(false) }).remove(0);
            assert_eq!(outage.limits.map(|limits| limits.deadline_s), Some(expected));
        }
    }
}
