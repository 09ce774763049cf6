//! Finds in the serial runs the code paths that the usual targets do not take. Several of them can
//! share one interaction, as the routes of an endpoint or the sides of a join do.

use std::collections::BTreeSet;

use super::description::Service;
use super::impact;
use crate::checks::spec::interaction::TopicOrder;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::trace::RequestTarget;
use crate::names::event_id::ordinal_of;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct CodePath {
    /// The event by whose id a fault selects its request.
    pub target: u32,
    pub condition: Condition,
}

/// What makes a service take a path.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Condition {
    AnyOf(BTreeSet<u32>),
    Order(TopicOrder),
}

impl CodePath {
    pub(super) fn topic_order(&self) -> Option<TopicOrder> {
        match self.condition {
            Condition::AnyOf(_) => None,
            Condition::Order(order) => Some(order),
        }
    }

    pub(super) fn is_always_taken_by(&self, event: u32) -> bool {
        matches!(&self.condition, Condition::AnyOf(events) if events.contains(&event))
    }
}

pub(super) fn find(service: &Service, histories: &[History]) -> Vec<CodePath> {
    let [first, second, ..] = histories else { return Vec::new() };
    let mut paths = by_order(service, first, second);
    paths.extend(by_request(service, first, second));
    paths
}

/// One for each order of the topics in which an event does more than in the other.
fn by_order(service: &Service, first: &History, second: &History) -> Vec<CodePath> {
    let samples = &service.samples;
    let can_order = service.can_hold_back && !service.takes_requests();
    if !can_order || samples.for_other_topics(service.events).is_empty() {
        return Vec::new();
    }
    let targets = samples.further_targets(service.events);
    // Footprints do not show a join within one table, and a slow run lacks some of them.
    let joined = targets.iter().copied().find(|event| samples.joins_topics(*event));
    let runs = [(TopicOrder::Forward, first, second), (TopicOrder::Reverse, second, first)];
    let mut paths = Vec::new();
    for (order, run, other_run) in runs {
        let effective = impact::events_with_more_effects(run, other_run);
        let observed = targets.iter().copied().find(|event| effective.contains(event));
        if let Some(event) = observed.or(joined) {
            paths.push(CodePath {
                target: samples.id_of(event),
                condition: Condition::Order(order),
            });
        }
    }
    paths
}

/// Adds targets until each statement, route and output topic has one among its events.
fn by_request(service: &Service, first: &History, second: &History) -> Vec<CodePath> {
    let samples = &service.samples;
    let requests = repeatable_requests(first, second);
    let mut targets = BTreeSet::from([service.target_event()]);
    targets.extend(
        samples.for_other_topics(service.events).iter().map(|(_, of_topic)| of_topic.target_event),
    );
    let mut paths = Vec::new();
    for event in samples.further_targets(service.events) {
        let target = samples.id_of(event);
        let untargeted = requests
            .iter()
            .filter(|events| events.contains(&target) && events.is_disjoint(&targets));
        if let Some(events) = untargeted.cloned().reduce(|common, events| &common & &events) {
            paths.push(CodePath { target, condition: Condition::AnyOf(events) });
            targets.insert(target);
        }
    }
    paths
}

/// For each request, the events that have it in both runs, so that timing does not change a plan.
fn repeatable_requests(first: &History, second: &History) -> Vec<BTreeSet<u32>> {
    let repeated = events_by_request(second);
    let mut requests = Vec::new();
    for (request, events) in events_by_request(first) {
        let namesakes = repeated.iter().filter(|(other, _)| *other == request);
        requests.extend(namesakes.map(|(_, other_events)| &events & other_events));
    }
    requests
}

fn events_by_request(history: &History) -> Vec<(&RequestTarget, BTreeSet<u32>)> {
    let mut requests = Vec::new();
    for record in history.events() {
        if let Event::Requested(request) = record {
            let events = request.times_by_event.keys().filter_map(|id| ordinal_of(id));
            requests.push((&request.target, BTreeSet::from_iter(events)));
        }
    }
    requests
}

#[cfg(test)]
mod tests {
    use serde_json::{Map, json};

    use super::*;
    use crate::commands::try_command::impact::tests::serial_run;
    use crate::commands::try_command::matrix::tests::service;
    use crate::commands::try_command::samples::Samples;
    use crate::names::event_id::event_id;
    use crate::suite::definition::program::SampleMessage;

    #[test]
    fn a_request_is_a_path_if_both_runs_have_it_only_for_other_events() {
        let run = |events: [u32; 2]| {
            let times = Map::from_iter(events.map(|event| (event_id(event), json!([1]))));
            let request = json!({"requested": {
                "process": {"worker": "consumer", "incarnation": 1}, "target": {"topic": "sms"},
                "times_by_event": times, "times_without_id": [],
            }});
            serial_run(&[], &[request])
        };
        let paths = |runs: [[u32; 2]; 2]| find(&service(false), &runs.map(run));
        let condition = Condition::AnyOf(BTreeSet::from([8, 10]));
        assert_eq!(paths([[8, 10]; 2]), [CodePath { target: 8, condition }]);
        assert!(paths([[7, 8]; 2]).is_empty());
        assert!(paths([[6, 8], [9, 10]]).is_empty());
    }

    #[test]
    fn a_join_has_a_path_for_each_order_and_independent_topics_have_none() {
        let paths = |id_of: Option<u32>, runs: [[(u32, &str); 2]; 2]| {
            let topic = Some(String::from("payments"));
            let payment = SampleMessage { topic, id_of, ..SampleMessage::default() };
            let samples = Samples::new(vec![SampleMessage::default(), payment], 2);
            let service = Service { samples, events: 2, ..service(false) };
            let paths = find(&service, &runs.map(|run| serial_run(&run, &[])));
            Vec::from_iter(paths.iter().map(|path| (path.target, path.topic_order())))
        };
        let [forward, reverse] = [TopicOrder::Forward, TopicOrder::Reverse].map(Some);
        let joined = [[(1, "a"), (2, "b both")], [(2, "b"), (1, "a both")]];
        assert_eq!(paths(None, joined), [(2, forward), (1, reverse)]);
        assert_eq!(paths(Some(1), joined), [(1, forward), (1, reverse)]);
        assert!(paths(None, [[(1, "a"), (2, "b")], [(2, "b"), (1, "a")]]).is_empty());
    }
}
