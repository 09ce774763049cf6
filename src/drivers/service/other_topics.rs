//! Repeats the crash scenarios of `try` for each further input topic, because a service usually has
//! a separate handler for it.

use super::description::Service;
use super::scenarios::Scenarios;
use super::traffic::Traffic;
use crate::drivers::generated::scenario::Scenario;
use crate::evidence::History;

/// The prefixes of the scenarios that depend most on the handler. The others mainly test the
/// consumer loop, which the topics share.
const REPEATED: [&str; 3] = ["published-twice", "killed-", "statement-fails"];

/// Without the `histories` of the fault-free runs, the traffic is taken to be typical.
pub(super) fn scenarios(service: &Service, histories: Option<&[History]>) -> Vec<Scenario> {
    let mut repeated = Vec::new();
    for (topic, samples) in service.samples.for_other_topics(service.events) {
        let topics = service.consumer.topics.iter();
        let number = 1 + topics.take_while(|name| *name != topic).count();
        let service = Service { samples, ..service.clone() };
        let traffic = match histories {
            Some(histories) => Traffic::of(&service, histories),
            None => Traffic::TYPICAL,
        };
        let all = Scenarios { service: &service, traffic: &traffic }.all();
        for mut scenario in all {
            if REPEATED.iter().any(|prefix| scenario.id.starts_with(prefix)) {
                scenario.id = format!("{}-topic-{number}", scenario.id);
                scenario.title = scenario.title.map(|title| format!("{title} ({topic})"));
                repeated.push(scenario);
            }
        }
    }
    repeated
}
