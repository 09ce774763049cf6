//! Check `numbers`: the metrics in a cell's report are within the scenario's bounds. This file also
//! computes the totals and durations among those metrics.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::disposition::{EventAccount, cached_accounts};
use super::outages::{OutageMetrics, outage_metrics};
use crate::checks::finding::Tally;
use crate::checks::queries::{audited_changes, non_consumer_processes};
use crate::checks::{Bound, Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, FailpointHit, SettleStep};
use crate::evidence::starvation::Starvation;
use crate::names::{CallOutcome, EvidenceSource, Failpoint, Operation};

/// Bounds on metrics for the whole scenario, named as in the JSON report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct NumbersSpec {
    /// Deliveries to consumer handlers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deliveries: Option<Bound>,
    /// Changes to business data in the database.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub effects: Option<Bound>,
    /// Distinct events with an unresolved dead letter.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dead_letters_unresolved: Option<Bound>,
    /// Published events that have no effect and were neither rejected nor superseded, counted per
    /// consumer group or subscription.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unresolved: Option<Bound>,
    /// Longest time from the first to the last delivery of one event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_ms: Option<Bound>,
    /// Longest time that a dead letter waited to be redriven.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dlq_ms: Option<Bound>,
    /// Longest time from an effect's commit until its ACK call returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ack_latency_ms: Option<Bound>,
    /// Longest gap between producer acknowledgments, from when a server went down until it was
    /// ready again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unconfirmed_ms: Option<Bound>,
    /// Longest gap between deliveries during an outage. This metric and `unconfirmed_ms` exclude
    /// time with no running worker or no pending message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undelivered_ms: Option<Bound>,
    /// Longest time from a server becoming ready again to the next producer acknowledgment or
    /// delivery.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recovery_ms: Option<Bound>,
}

impl NumbersSpec {
    /// The bounds that are set, with the names of their metrics.
    pub(crate) fn bounds(&self) -> Vec<(&'static str, Bound)> {
        let bounds = [
            ("deliveries", self.deliveries),
            ("effects", self.effects),
            ("dead_letters_unresolved", self.dead_letters_unresolved),
            ("unresolved", self.unresolved),
            ("retry_ms", self.retry_ms),
            ("dlq_ms", self.dlq_ms),
            ("ack_latency_ms", self.ack_latency_ms),
            ("unconfirmed_ms", self.unconfirmed_ms),
            ("undelivered_ms", self.undelivered_ms),
            ("recovery_ms", self.recovery_ms),
        ];
        bounds.into_iter().filter_map(|(name, bound)| Some((name, bound?))).collect()
    }
}

impl Check for NumbersSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        self.check_metrics(&Metrics::of(history, scope), outage_metrics(history))
    }
}

/// The metrics of a history, or of some of its slices.
#[derive(Default)]
pub(crate) struct Metrics {
    /// Why the final state of the events is unknown.
    pub read_error: Option<Missing>,
    pub deliveries: u64,
    pub effects: u64,
    /// Unresolved events, listed once for each destination.
    pub unresolved: Vec<String>,
    /// Events with an unresolved dead letter.
    pub unresolved_dead_letters: BTreeSet<String>,
    pub longest: LongestDurations,
    /// The same in every slice.
    pub starvation: Starvation,
}

impl Metrics {
    pub(crate) fn of(history: &History, scope: &Scope) -> Self {
        let accounts = cached_accounts(history, scope);
        let events_where = |predicate: fn(&EventAccount) -> bool| -> Vec<String> {
            let accounts = accounts.iter().flat_map(|by_event| by_event.iter());
            let matching = accounts.filter(|(_, account)| predicate(account));
            matching.map(|((event, _), _)| event.clone()).collect()
        };
        Self {
            deliveries: total_deliveries(history),
            effects: history.cached(audited_changes).values().map(|changes| changes.made).sum(),
            unresolved: events_where(EventAccount::is_unresolved),
            unresolved_dead_letters: events_where(EventAccount::is_dead_lettered)
                .into_iter()
                .collect(),
            longest: longest_durations(history),
            starvation: Starvation::of_all_processes(history.records()),
            read_error: accounts.err(),
        }
    }

    pub(crate) fn merge(&mut self, slice: Self) {
        self.read_error = self.read_error.take().or(slice.read_error);
        self.starvation = slice.starvation;
        self.deliveries += slice.deliveries;
        self.effects += slice.effects;
        self.unresolved.extend(slice.unresolved);
        self.unresolved_dead_letters.extend(slice.unresolved_dead_letters);
        self.longest = LongestDurations {
            retry_ms: self.longest.retry_ms.max(slice.longest.retry_ms),
            dlq_ms: self.longest.dlq_ms.max(slice.longest.dlq_ms),
            ack_latency_ms: self.longest.ack_latency_ms.max(slice.longest.ack_latency_ms),
        };
    }
}

impl NumbersSpec {
    pub(crate) fn check_metrics(&self, metrics: &Metrics, outages: OutageMetrics) -> Finding {
        let bounds = self.bounds();
        let expected: Vec<String> =
            bounds.iter().map(|(name, bound)| format!("{name}: {bound}")).collect();
        let mut tally = Tally::new(self.name(), expected.join(", "), EvidenceSource::Database);
        if let Some(reason) = &metrics.read_error {
            return tally.finish_undecided(reason);
        }
        let mut observed = Vec::new();
        for (name, bound) in bounds {
            let events: Vec<&String> = match name {
                "unresolved" => metrics.unresolved.iter().collect(),
                "dead_letters_unresolved" => metrics.unresolved_dead_letters.iter().collect(),
                _ => Vec::new(),
            };
            let value = match name {
                "deliveries" => Some(metrics.deliveries),
                "effects" => Some(metrics.effects),
                "unresolved" | "dead_letters_unresolved" => Some(events.len() as u64),
                "retry_ms" => metrics.longest.retry_ms,
                "dlq_ms" => metrics.longest.dlq_ms,
                "ack_latency_ms" => metrics.longest.ack_latency_ms,
                "unconfirmed_ms" => outages.unconfirmed_ms,
                "undelivered_ms" => outages.undelivered_ms,
                _ => outages.recovery_ms,
            };
            if name == "deliveries" || name.ends_with("_ms") {
                tally.limit_grade(EvidenceSource::Claimed);
            }
            let Some(value) = value else {
                tally.mark_check_undecided(format!("{name}: no samples to measure"));
                continue;
            };
            tally.count_item();
            observed.push(format!("{name}: {value}"));
            if bound.allows(value) {
                continue;
            }
            if name.ends_with("_ms") {
                let starved_ms = metrics.starvation.worst_within(value.saturating_mul(1000)) / 1000;
                if bound.allows_range(value.saturating_sub(starved_ms), value).is_none() {
                    tally.mark_check_undecided(format!(
                        "{name} is {value}, but a worker waited up to {starved_ms} ms for a CPU"
                    ));
                    continue;
                }
            }
            // A total, a duration or a count of zero cannot be attributed to any event.
            if events.is_empty() {
                tally.fail_check(format!("{name} is {value}"));
            }
            for event in events {
                tally.fail_with_reason(event, name);
            }
        }
        tally.finish(observed.join(", "))
    }
}

/// The number of deliveries to consumers, as reported by workers or seen by the proxy.
pub(crate) fn total_deliveries(history: &History) -> u64 {
    history.cached(super::deliveries::count_deliveries).values().sum()
}

/// The longest durations of a history, by the runner's clock. Each is `None` without a sample.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct LongestDurations {
    /// From the first to the last delivery of one event.
    pub retry_ms: Option<u64>,
    /// From publishing a dead letter to its redrive, or to the final reads if it was not redriven.
    pub dlq_ms: Option<u64>,
    /// From an effect's commit until its ACK call returned.
    pub ack_latency_ms: Option<u64>,
}

pub(crate) fn longest_durations(history: &History) -> LongestDurations {
    let non_consumers = non_consumer_processes(history);
    let mut timers = EventTimers::default();
    for record in history.records() {
        match &record.event {
            Event::ClaimAt(at) if !non_consumers.contains(&at.process) => {
                timers.on_failpoint(at, record.at_us);
            }
            Event::ClaimResult(result) if result.outcome == CallOutcome::Ok => {
                match result.operation {
                    Operation::DeadLetter => {
                        timers.dead_lettered_us.entry(&result.event).or_insert(record.at_us);
                    }
                    Operation::Redrive => {
                        let since_us = timers.dead_lettered_us.remove(result.event.as_str());
                        keep_longest(&mut timers.maxima.dlq_ms, since_us, record.at_us);
                    }
                    _ => {}
                }
            }
            Event::Settle { step: SettleStep::FinalReads, .. } => {
                for since_us in std::mem::take(&mut timers.dead_lettered_us).into_values() {
                    keep_longest(&mut timers.maxima.dlq_ms, Some(since_us), record.at_us);
                }
            }
            _ => {}
        }
    }
    timers.maxima
}

/// The start times of the durations that are being measured, by event.
#[derive(Default)]
struct EventTimers<'a> {
    first_delivery_us: FxHashMap<&'a str, u64>,
    last_commit: BTreeMap<&'a str, (u64, &'a FailpointHit)>,
    dead_lettered_us: BTreeMap<&'a str, u64>,
    maxima: LongestDurations,
}

impl<'a> EventTimers<'a> {
    fn on_failpoint(&mut self, at: &'a FailpointHit, at_us: u64) {
        let event = at.event.as_str();
        match at.point {
            Failpoint::Received => {
                let since_us = self.first_delivery_us.get(event).copied();
                keep_longest(&mut self.maxima.retry_ms, since_us, at_us);
                self.first_delivery_us.entry(event).or_insert(at_us);
            }
            Failpoint::EffectCommitted => {
                self.last_commit.insert(event, (at_us, at));
            }
            Failpoint::AckReturned => {
                if let Some(&(commit_us, commit)) = self.last_commit.get(event)
                    && commit.process == at.process
                    && commit.delivery == at.delivery
                {
                    keep_longest(&mut self.maxima.ack_latency_ms, Some(commit_us), at_us);
                }
            }
            _ => {}
        }
    }
}

/// Raises `longest_ms` to the time from `since_us`, if there is one, to `at_us`.
pub(crate) fn keep_longest(longest_ms: &mut Option<u64>, since_us: Option<u64>, at_us: u64) {
    let elapsed_ms = since_us.map(|since_us| at_us.saturating_sub(since_us) / 1000);
    *longest_ms = elapsed_ms.max(*longest_ms);
}
