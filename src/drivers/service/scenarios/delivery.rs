//! Scenarios in which events arrive again.

use super::Scenarios;
use super::builders::FAULT_ID;
use crate::drivers::generated::scenario::{CONSUMER, FLOW, PRODUCER, Scenario, phase};
use crate::names::TopicRole;
use crate::spec::FaultSpec;
use crate::spec::admin::{AdminAction, AdminSpec};
use crate::suite::model::{PhaseEndCondition, RepeatPayload, RepeatPublish};

impl Scenarios<'_> {
    pub(super) fn published_twice(&self) -> Scenario {
        self.republish(
            "published-twice",
            "An event is published twice",
            [self.service.target_event()],
        )
    }

    pub(super) fn replays(&self) -> Vec<Scenario> {
        let mut scenarios = Vec::new();
        let earlier = self.service.earlier_event();
        if earlier != self.service.target_event() {
            let title = "An old event arrives again after newer ones";
            scenarios.push(self.republish("old-event", title, [earlier]));
        }
        scenarios.push(self.replay());
        scenarios
    }

    fn republish(&self, id: &str, title: &str, events: impl IntoIterator<Item = u32>) -> Scenario {
        let repeat = |event| RepeatPublish { event, payload: RepeatPayload::Same, key: None };
        let mut scenario = self.without_fault(id, title);
        scenario.workload.again = events.into_iter().map(repeat).collect();
        scenario
    }

    fn replay(&self) -> Scenario {
        // The runner cannot reset offsets that the service keeps itself.
        if !self.traffic.acknowledges {
            return self.republish(
                "replay",
                "Every event is published again",
                1..=self.service.events,
            );
        }
        let rewind = FaultSpec::Admin(AdminSpec {
            id: FAULT_ID.to_owned(),
            action: AdminAction::Rewind,
            topic: TopicRole::Source,
            after: FLOW.to_owned(),
        });
        let mut scenario =
            self.with_fault("replay", "The topic is replayed from the start", rewind);
        let start = self.service.workers_and(PRODUCER);
        scenario.phases = vec![
            phase(FLOW, &start, PhaseEndCondition::Drained, &[CONSUMER]),
            phase("replay", &[CONSUMER], PhaseEndCondition::Drained, &[]),
        ];
        scenario
    }
}
