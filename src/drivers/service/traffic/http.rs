//! Chooses, from the HTTP calls of the fault-free runs, those at which faults are injected.

use std::collections::BTreeSet;

use crate::drivers::generated::scenario::CONSUMER;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::http::HttpCall;
use crate::names::event_id::event_id;

/// How far from the target event a write is searched for. There can be very many samples.
const SEARCHED_EVENTS: u32 = 100;

/// A call that both fault-free runs made, as an `http` fault selects it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::drivers::service) struct CallTarget {
    pub worker: String,
    pub endpoint: String,
    /// `None` if the request contains no event id.
    pub event: Option<u32>,
    pub nth: u32,
    pub is_write: bool,
}

impl CallTarget {
    /// Assumed until the fault-free runs have ended.
    pub fn typical(endpoint: &str, event: u32) -> Self {
        let (worker, endpoint) = (CONSUMER.to_owned(), endpoint.to_owned());
        Self { worker, endpoint, event: Some(event), nth: 1, is_write: true }
    }
}

/// The calls for one event, for each worker and endpoint. `events` is the size of the workload.
pub(super) fn targets(histories: &[History], target_event: u32, events: u32) -> Vec<CallTarget> {
    let runs: Vec<Vec<&HttpCall>> = histories.iter().map(calls_after_start_up).collect();
    let pairs: BTreeSet<_> = runs.iter().flatten().filter_map(|call| pair_of(call)).collect();
    let mut targets = Vec::new();
    for (worker, endpoint) in pairs {
        let mut runs = runs.clone();
        for calls in &mut runs {
            calls.retain(|call| pair_of(call) == Some((worker, endpoint)));
        }
        let named = named_calls(&runs, target_event, events);
        for (event, nth, is_write) in named.into_iter().chain(anonymous_calls(&runs, events)) {
            let (worker, endpoint) = (worker.to_owned(), endpoint.to_owned());
            targets.push(CallTarget { worker, endpoint, event, nth, is_write });
        }
    }
    targets
}

/// The event, the number and `is_write` of a [`CallTarget`].
type Selection = (Option<u32>, u32, bool);

/// The worker and the endpoint.
fn pair_of(call: &HttpCall) -> Option<(&str, &str)> {
    Some((call.process.as_ref()?.worker.as_str(), call.endpoint.as_str()))
}

fn calls_after_start_up(history: &History) -> Vec<&HttpCall> {
    let is_start_up = |record: &&Event| !matches!(record, Event::Delivered { .. });
    let calls = history.events().skip_while(is_start_up).filter_map(|record| match record {
        Event::HttpCall(call) => Some(call),
        _ => None,
    });
    calls.collect()
}

/// The calls with the id of the target event. If only other events lead to a write, it takes the
/// nearest of those instead.
fn named_calls(runs: &[Vec<&HttpCall>], target_event: u32, events: u32) -> Vec<Selection> {
    let selections_for = |ordinal: u32| -> Vec<Selection> {
        let event = event_id(ordinal);
        let by_run = runs.iter().map(|calls| {
            calls.iter().filter(|call| call.events.contains(&event)).collect::<Vec<_>>()
        });
        let fewest = by_run.min_by_key(Vec::len).unwrap_or_default();
        (1..).zip(fewest).map(|(nth, call)| (Some(ordinal), nth, call.is_write)).collect()
    };
    let nearby = 1..=events.min(target_event + SEARCHED_EVENTS);
    let candidates = nearby.rev().take(2 * SEARCHED_EVENTS as usize);
    let candidates = candidates.map(|ordinal| (ordinal, selections_for(ordinal)));
    let preferred = candidates.min_by_key(|(ordinal, selections)| {
        let has_write = selections.iter().any(|(_, _, is_write)| *is_write);
        (!has_write, selections.is_empty(), ordinal.abs_diff(target_event))
    });
    preferred.map(|(_, selections)| selections).unwrap_or_default()
}

/// The first calls without an event id, as many as an average event has. Reads that are rarer than
/// events, such as a request for a token, are left out, because they may not recur.
fn anonymous_calls(runs: &[Vec<&HttpCall>], events: u32) -> Vec<Selection> {
    let Some(shortest) = runs.iter().min_by_key(|calls| calls.len()) else { return Vec::new() };
    let mut selections: Vec<Selection> = Vec::new();
    for is_write in [false, true] {
        let mut numbered: Vec<(u32, &HttpCall)> = (1..).zip(shortest.iter().copied()).collect();
        numbered.retain(|(_, call)| call.events.is_empty() && call.is_write == is_write);
        let events = events.max(1) as usize;
        let per_event =
            if is_write { numbered.len().div_ceil(events) } else { numbered.len() / events };
        selections.extend(numbered.iter().take(per_event).map(|(nth, _)| (None, *nth, is_write)));
    }
    selections.sort_unstable();
    selections
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The targets for the last of two events, from calls written as `METHOD:event`.
    fn selected(calls: &str) -> Vec<Selection> {
        let process = json!({"worker": "consumer", "incarnation": 1});
        let mut records = vec![json!({"delivered": {"process": process, "event": "e-0001"}})];
        for call in calls.split_whitespace() {
            let (method, ordinal) = call.split_once(':').unwrap_or((call, ""));
            let events = Vec::from_iter(ordinal.parse().map(event_id));
            records.push(json!({"http_call": {
                "process": process, "endpoint": "mail", "method": method, "events": events,
                "is_write": method == "POST", "status": 200, "is_effect": method == "POST",
            }}));
        }
        let line =
            |(seq, event)| json!({"seq": seq, "at_us": 0, "event": event}).to_string() + "\n";
        let text: String = records.into_iter().enumerate().map(line).collect();
        let targets = targets(&[History::parse(&text).expect("a history")], 2, 2);
        targets.into_iter().map(|call| (call.event, call.nth, call.is_write)).collect()
    }

    #[test]
    fn the_calls_of_one_event_are_selected_with_or_without_its_id() {
        let read_then_write = [(Some(2), 1, false), (Some(2), 2, true)];
        assert_eq!(selected("GET:1 POST:1 GET:2 POST:2"), read_then_write);
        assert_eq!(selected("POST:1 GET:2"), [(Some(1), 1, true)]);
        assert_eq!(selected("GET POST POST"), [(None, 2, true)]);
        assert_eq!(selected("GET:1 POST GET:2 POST"), [(Some(2), 1, false), (None, 2, true)]);
        assert!(selected("").is_empty());
    }
}
