//! Learns from the frames of the fault-free runs how a service handles one event.

pub(super) mod http;

use std::collections::{BTreeMap, BTreeSet};

use self::http::CallTarget;
use super::description::Service;
use crate::drivers::generated::scenario::KEYS;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::event_id::event_id;
use crate::names::{SQL, ServerKind, kind_matches};
use crate::run::admission::fixed_port;
use crate::run::subjects::service::consumption::has_group;
use crate::wire::{EventFrameFilter, is_acknowledgment, response_kind_for};

#[derive(Debug)]
pub(super) struct Traffic {
    /// Database commits for one event.
    pub commits: u32,
    /// SQL statements for one event, without those that begin and end transactions.
    pub statements: u32,
    pub sql_has_event_id: bool,
    /// The number of distinct message keys.
    pub keys: usize,
    /// Kafka's response frame to the service's offset commit.
    pub ack_response: Option<String>,
    /// Whether the service listens on a port that a second instance would also need.
    pub has_fixed_port: bool,
    /// False if the service stores its own offsets.
    pub acknowledges: bool,
    /// Whether the broker divides the work between instances.
    pub has_group: bool,
    /// Whether its Pulsar subscription admits only one consumer at a time.
    pub is_exclusive: bool,
    /// The HTTP calls for one event. `None` stands for one write to each endpoint.
    pub http_calls: Option<Vec<CallTarget>>,
    /// By further input topic. For a topic without an entry, this traffic is assumed.
    pub other_topics: BTreeMap<String, Traffic>,
}

impl Traffic {
    /// Assumed until the fault-free runs have ended.
    pub(super) const TYPICAL: Self = Self {
        commits: 1,
        statements: 1,
        keys: KEYS as usize,
        sql_has_event_id: true,
        ack_response: None,
        has_fixed_port: false,
        acknowledges: true,
        has_group: true,
        is_exclusive: false,
        http_calls: None,
        other_topics: BTreeMap::new(),
    };

    pub(super) fn of(service: &Service, histories: &[History]) -> Self {
        let mut traffic = Self::of_target_event(service, histories);
        for (topic, service) in service.for_other_topics() {
            traffic.other_topics.insert(topic.clone(), Self::of_target_event(&service, histories));
        }
        traffic
    }

    fn of_target_event(service: &Service, histories: &[History]) -> Self {
        let target = service.target_event();
        let handlings: Vec<Handling> =
            histories.iter().map(|history| Handling::of(history, target)).collect();
        let sql_has_event_id = handlings.iter().all(|handling| handling.named.statements > 0);
        let steps = if sql_has_event_id {
            reliable_steps(service, histories, &handlings)
        } else {
            Steps::fewest(histories.iter().map(|history| average_steps(history, service.events)))
        };
        let planned = histories.iter().take(1).flat_map(History::planned_events);
        let keys: BTreeSet<&String> = planned.map(|event| &event.key).collect();
        let mut self_managed = histories.iter().flat_map(History::self_managed_destinations);
        let is_exclusive =
            |event: &Event| matches!(event, Event::OrderedSubscription { is_exclusive: true, .. });
        Self {
            commits: steps.commits,
            statements: steps.statements,
            sql_has_event_id,
            keys: keys.len(),
            ack_response: handlings.into_iter().find_map(|handling| handling.ack_response),
            has_fixed_port: fixed_port(histories).is_some(),
            acknowledges: self_managed.next().is_none(),
            has_group: has_group(histories, service.broker),
            is_exclusive: histories.iter().flat_map(History::events).any(is_exclusive),
            http_calls: Some(http::targets(histories, target, service.events)),
            other_topics: BTreeMap::new(),
        }
    }
}

/// Numbers of database requests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Steps {
    commits: u32,
    statements: u32,
}

impl Steps {
    fn count(&mut self, frame: &str) {
        self.commits += u32::from(kind_matches(frame, "Commit"));
        self.statements += u32::from(kind_matches(frame, SQL));
    }

    fn fewest(candidates: impl Iterator<Item = Self>) -> Self {
        let fewer = |first: Self, second: Self| Self {
            commits: first.commits.min(second.commits),
            statements: first.statements.min(second.statements),
        };
        candidates.reduce(fewer).unwrap_or_default()
    }
}

/// The frames of one event in one run.
#[derive(Debug, Default)]
struct Handling {
    /// The requests that refer to the event.
    named: Steps,
    /// Those, and the requests without an event id that follow them.
    all: Steps,
    ack_response: Option<String>,
}

impl Handling {
    fn of(history: &History, ordinal: u32) -> Self {
        let event = event_id(ordinal);
        let mut filter = EventFrameFilter::default();
        let mut handling = Self::default();
        for (server, frame, events) in frames_after_start_up(history) {
            if !filter.includes(&event, server, frame, events) {
                continue;
            }
            handling.all.count(frame);
            if events.contains(&event) {
                handling.named.count(frame);
            }
            if server == ServerKind::Kafka && is_acknowledgment(server, frame) {
                handling.ack_response = response_kind_for(server, frame);
            }
        }
        handling
    }
}

/// The target event's requests that a fault can rely on. One without an event id may be background
/// work or belong to a concurrent handler, so it counts only if every similar event has it.
fn reliable_steps(service: &Service, histories: &[History], of_target: &[Handling]) -> Steps {
    let samples = service.samples.messages.len().max(1);
    let first_similar = (service.target_event() - 1) % samples as u32 + 1;
    let similar_events = (first_similar..=service.events).step_by(samples);
    let of_similar_events = similar_events.flat_map(|ordinal| {
        histories.iter().map(move |history| Handling::of(history, ordinal).all)
    });
    let common = Steps::fewest(of_similar_events);
    let named = Steps::fewest(of_target.iter().map(|handling| handling.named));
    Steps {
        commits: named.commits.max(common.commits),
        statements: named.statements.max(common.statements),
    }
}

fn average_steps(history: &History, events: u32) -> Steps {
    let mut total = Steps::default();
    frames_after_start_up(history).for_each(|(_, frame, _)| total.count(frame));
    Steps { commits: total.commits.div_ceil(events), statements: total.statements.div_ceil(events) }
}

/// The server, kind and events of each recorded frame.
fn frames_after_start_up(history: &History) -> impl Iterator<Item = (ServerKind, &str, &[String])> {
    let is_start_up = |record: &&Event| !matches!(record, Event::Subscribed { .. });
    history.events().skip_while(is_start_up).filter_map(|record| match record {
        Event::FramePassed { server, frame, events, .. } => {
            Some((*server, frame.as_str(), events.as_slice()))
        }
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::checks::state::StateSpec;
    use crate::drivers::service::samples::Samples;
    use crate::names::BrokerKind;
    use crate::suite::program::ProgramSpec;

    /// The commits and statements of the last of two events, from frames written as `Kind:event`.
    fn steps_in(frames: &str) -> (u32, u32) {
        let process = json!({"worker": "consumer", "incarnation": 1});
        let mut events = vec![json!({"subscribed": {"process": process}})];
        for frame in frames.split_whitespace() {
            let (kind, ordinal) = frame.split_once(':').unwrap_or((frame, ""));
            let ids = Vec::from_iter(ordinal.parse().map(event_id));
            let frame =
                json!({"process": process, "server": "postgres", "frame": kind, "events": ids});
            events.push(json!({"frame_passed": frame}));
        }
        let line =
            |(seq, event)| json!({"seq": seq, "at_us": 0, "event": event}).to_string() + "\n";
        let text: String = events.into_iter().enumerate().map(line).collect();
        let service = Service {
            broker: BrokerKind::Kafka,
            consumer: ProgramSpec::default(),
            redriver: None,
            relay: None,
            producer: None,
            state: StateSpec::default(),
            events: 2,
            samples: Samples::new(Vec::new(), 2),
            is_template: true,
            deadline_s: 1,
            outage_s: 1,
            secrets: Vec::new(),
        };
        let traffic = Traffic::of(&service, &[History::parse(&text).expect("a history")]);
        (traffic.commits, traffic.statements)
    }

    #[test]
    fn a_request_without_an_id_counts_only_if_every_event_has_it() {
        assert_eq!(
            steps_in("Execute:1 Commit:1 Query+Commit Execute:2 Commit:2 Query+Commit"),
            (2, 2)
        );
        assert_eq!(steps_in("Execute:1 Commit:1 Execute:2 Commit:2 Query+Commit"), (1, 1));
        assert_eq!(steps_in("Execute:1 Commit:1 Execute:2 Execute:2 Commit:2"), (1, 2));
        assert_eq!(steps_in("Execute Execute Commit Execute Execute Commit"), (1, 2));
    }
}
