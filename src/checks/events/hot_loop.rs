//! The always-on `hot_loop` check: detects endless redelivery by comparing the total number of
//! deliveries with the scenario's cap. It does not pass if no handler ran.

use std::collections::BTreeSet;

use super::deliveries::count_deliveries;
use crate::checks::finding::{Tally, format_count};
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::EvidenceSource;

/// The `hot_loop` check. Its limit is [`Scope::delivery_cap`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct HotLoop;

impl Check for HotLoop {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        self.examine_stats(&DeliveryStats::from_history(history), history, scope)
    }
}

/// Delivery totals for a history, or for some of its slices.
#[derive(Default)]
pub(crate) struct DeliveryStats {
    events: u64,
    total: u64,
    max_per_event: u64,
    /// The events that were delivered `max_per_event` times.
    most_delivered: BTreeSet<String>,
}

impl DeliveryStats {
    pub(crate) fn from_history(history: &History) -> Self {
        let counts = history.cached(count_deliveries);
        let max_per_event = counts.values().max().copied().unwrap_or(0);
        // Without this condition, a healthy large run would list all of its events.
        let lists_events =
            max_per_event > 1 || !history.is_slice() || deliveries_at_cap(history).is_some();
        let listed = counts.iter().filter(|(_, count)| lists_events && **count == max_per_event);
        Self {
            events: counts.len() as u64,
            total: counts.values().sum(),
            max_per_event,
            most_delivered: listed.map(|(event, _)| event.clone()).collect(),
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.events += other.events;
        self.total += other.total;
        if other.max_per_event > self.max_per_event {
            self.max_per_event = other.max_per_event;
            self.most_delivered.clear();
        }
        if other.max_per_event == self.max_per_event {
            self.most_delivered.extend(other.most_delivered);
        }
    }
}

/// The delivery count at which the runner stopped the unit, if it reached the cap.
fn deliveries_at_cap(history: &History) -> Option<u64> {
    history.global_events().find_map(|event| match event {
        Event::CapReached { deliveries, .. } => Some(*deliveries),
        _ => None,
    })
}

impl HotLoop {
    pub(crate) fn examine_stats(
        self,
        stats: &DeliveryStats,
        history: &History,
        scope: &Scope,
    ) -> Finding {
        let expected = format!("at most {} in total", format_count(scope.delivery_cap, "delivery"));
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Claimed);
        for _ in 0..stats.events {
            tally.count_item();
        }
        let stopped_at = deliveries_at_cap(history);
        if stopped_at.is_some() || stats.total > scope.delivery_cap {
            // The events with the most deliveries are the ones in the loop.
            for event in &stats.most_delivered {
                let times = format_count(stats.max_per_event, "time");
                tally.fail_with_reason(event, format!("delivered {times}"));
            }
            if stats.events == 0 {
                tally.fail_check("stopped at the delivery cap, but no worker reported an event");
            } else if stats.most_delivered.is_empty() {
                tally.fail_check("the workload has more events than the delivery cap");
            }
        }
        let total = format_count(stats.total.max(stopped_at.unwrap_or(0)), "delivery");
        tally.finish(format!("{total} of {}", format_count(stats.events, "event")))
    }
}
