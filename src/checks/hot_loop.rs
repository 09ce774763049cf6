//! Rule `hot_loop`, always on: no event is handed over again and again without an end.
//! Claims of handings-over and the runner's stop come in; the events that went round come out.
//! It must never hold on a unit in which no handler ran.

use std::collections::BTreeSet;

use super::deliveries::claims;
use super::finding::{Tally, counted};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::Grade;

/// The rule; its bound is the scenario's delivery cap.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HotLoop;

impl Check for HotLoop {
    fn name(&self) -> &'static str {
        "hot_loop"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        self.decide(&Deliveries::of(history), history, scope)
    }
}

/// The deliveries of a history, or of some of its slices.
#[derive(Default)]
pub(crate) struct Deliveries {
    events: u64,
    total: u64,
    /// The highest count for one event, and the events that have it.
    most: u64,
    most_delivered: BTreeSet<String>,
}

impl Deliveries {
    pub(crate) fn of(history: &History) -> Self {
        let claims = history.cached(claims);
        let most = claims.values().max().copied().unwrap_or(0);
        // Otherwise a healthy large run would list all of its events.
        let is_listed = most > 1 || !history.is_slice() || stopped_at(history).is_some();
        let listed = claims.iter().filter(|(_, times)| is_listed && **times == most);
        let most_delivered = listed.map(|(event, _)| event.clone()).collect();
        Self { events: claims.len() as u64, total: claims.values().sum(), most, most_delivered }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.events += other.events;
        self.total += other.total;
        if other.most > self.most {
            self.most = other.most;
            self.most_delivered.clear();
        }
        if other.most == self.most {
            self.most_delivered.extend(other.most_delivered);
        }
    }
}

fn stopped_at(history: &History) -> Option<u64> {
    history.global_events().find_map(|event| match event {
        Event::CapReached { deliveries, .. } => Some(*deliveries),
        _ => None,
    })
}

impl HotLoop {
    pub(crate) fn decide(self, seen: &Deliveries, history: &History, scope: &Scope) -> Finding {
        let expected = format!("at most {} in total", counted(scope.delivery_cap, "delivery"));
        let mut tally = Tally::new(self.name(), expected, Grade::Claimed);
        for _ in 0..seen.events {
            tally.examined();
        }
        let (claimed, stopped) = (seen.total, stopped_at(history));
        if stopped.is_some() || claimed > scope.delivery_cap {
            // Those that went round are those that were handed over most often.
            for event in &seen.most_delivered {
                tally.broken_because(event, format!("delivered {}", counted(seen.most, "time")));
            }
            if seen.events == 0 {
                tally.breach("stopped at the delivery cap, but no worker reported an event");
            } else if seen.most_delivered.is_empty() {
                tally.breach("the workload has more events than the delivery cap");
            }
        }
        let total = counted(stopped.unwrap_or(claimed).max(claimed), "delivery");
        tally.decide(format!("{total} of {}", counted(seen.events, "event")))
    }
}
