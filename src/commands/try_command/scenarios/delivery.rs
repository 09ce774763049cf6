//! Scenarios in which events arrive again.

use super::builders::FAULT_ID;
use super::{Candidate, Planned, Scenarios, require};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::admin::{AdminAction, AdminSpec};
use crate::checks::spec::republish::RepublishSpec;
use crate::commands::generated::scenario::{FLOW, PRODUCER, Scenario, phase};
use crate::commands::try_command::matrix::names;
use crate::names::TopicRole;
use crate::suite::definition::model::{PhaseEndCondition, RepeatPayload, RepeatPublish};

impl Scenarios<'_> {
    pub(super) fn published_twice(&self) -> Scenario {
        let title = if self.service.takes_requests() {
            "A request is sent twice"
        } else {
            "An event is published twice"
        };
        self.republish("published-twice", title, [self.service.target_event()])
    }

    pub(super) fn duplicates(&self) -> Planned {
        let can_repeat = !self.service.takes_requests() || self.service.consumer.retry_requests;
        require(can_repeat, "add --retry-requests if clients repeat a request")?;
        Ok(vec![self.published_twice()])
    }

    /// The same for each topic between two services, with the messages that the first has sent.
    pub(super) fn for_inner_topics(&self) -> Vec<Candidate> {
        let target = self.service.target_event();
        let earlier = self.service.earlier_event();
        let mut kinds = vec![("published-twice", "An event is published twice to", Some(target))];
        if earlier != target {
            kinds.push((
                "old-event",
                "An old event arrives again after newer ones in",
                Some(earlier),
            ));
        }
        kinds.push(("replay", "Every message is published again to", None));
        let mut candidates = Vec::new();
        for topic in self.service.inner_topics() {
            for &(stem, title, event) in &kinds {
                let fault = RepublishSpec { id: FAULT_ID.to_owned(), topic: topic.clone(), event };
                let id = names::join(&[stem, topic.as_str()]);
                let scenario =
                    self.with_fault(&id, &format!("{title} {topic}"), FaultSpec::Republish(fault));
                // With several kinds of event, only a replay reaches the handler of each.
                let is_default = event.is_some() || self.service.samples.messages.len() > 1;
                candidates.push(Candidate { is_default, ..Candidate::new(scenario) });
            }
        }
        candidates
    }

    pub(super) fn replays(&self) -> Planned {
        self.require_source()?;
        let mut scenarios = Vec::new();
        let earlier = self.service.earlier_event();
        if earlier != self.service.target_event() {
            let title = "An old event arrives again after newer ones";
            scenarios.push(self.republish("old-event", title, [earlier]));
        }
        scenarios.push(self.replay());
        Ok(scenarios)
    }

    fn republish(&self, id: &str, title: &str, events: impl IntoIterator<Item = u32>) -> Scenario {
        let repeat = |event| RepeatPublish { event, payload: RepeatPayload::Same, key: None };
        let mut scenario = self.without_fault(id, title);
        scenario.workload.again = events.into_iter().map(repeat).collect();
        scenario
    }

    fn replay(&self) -> Scenario {
        // The runner resets only committed offsets.
        if !self.behaviour.acknowledges || self.service.is_share_consumer {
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
            phase(FLOW, &start, PhaseEndCondition::Drained, &[self.service.entry]),
            phase("replay", &[self.service.entry], PhaseEndCondition::Drained, &[]),
        ];
        scenario
    }
}
