//! Repeats the crash scenarios of `try` for each further input topic, because a service usually has
//! a separate handler for it.

use super::{Group, Scenarios};
use crate::drivers::generated::scenario::Scenario;

/// The prefixes of the scenarios that depend most on the handler. The others mainly test the
/// consumer loop, which the topics share.
const REPEATED: [&str; 3] = ["published-twice", "killed-", "statement-fails"];
/// Separates the id of a repeated scenario from the number of its topic.
const TOPIC_INFIX: &str = "-topic-";

impl Scenarios<'_> {
    /// Empty for a service with one input topic, which has no gap to report.
    pub(super) fn other_topic_groups(&self) -> Vec<Group> {
        let repeated = self.repeated_scenarios();
        if repeated.is_empty() {
            return Vec::new();
        }
        let reason = "only duplicates, crashes and failed statements are repeated";
        vec![
            Group { name: "further input topics", scenarios: Ok(repeated) },
            Group { name: "other faults on further input topics", scenarios: Err(reason) },
        ]
    }

    fn repeated_scenarios(&self) -> Vec<Scenario> {
        let mut repeated = Vec::new();
        for (topic, service) in self.service.for_other_topics() {
            let topics = service.consumer.topics.iter();
            let number = 1 + topics.take_while(|name| *name != topic).count();
            let traffic = self.traffic.other_topics.get(topic).unwrap_or(self.traffic);
            let groups = Scenarios { service: &service, traffic }.target_topic_groups();
            for mut scenario in Group::scenarios_of(groups) {
                if REPEATED.iter().any(|prefix| scenario.id.starts_with(prefix)) {
                    scenario.id = format!("{}{TOPIC_INFIX}{number}", scenario.id);
                    scenario.title = scenario.title.map(|title| format!("{title} ({topic})"));
                    repeated.push(scenario);
                }
            }
        }
        repeated
    }
}

/// The id of the scenario that this one repeats, or else `id` itself.
pub(in crate::drivers::service) fn without_topic(id: &str) -> &str {
    id.split_once(TOPIC_INFIX).map_or(id, |(original, _)| original)
}
