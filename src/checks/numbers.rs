//! Check `numbers`: what the report of a cell counts, held against what a person takes it for.
//! Totals and longest ages come in as the report has them; numbers outside their bounds come out.
//! It must never take one of them for another: that is what it is there to show.

use std::collections::{BTreeMap, BTreeSet};

use rustc_hash::FxHashMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::disposition::{Account, shared_accounts};
use super::finding::Tally;
use super::observed::{changes, other_roles};
use super::unavailable::{Unavailable, unavailable};
use super::{Bound, Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::{At, Event, SettleStep};
use crate::names::{CallOutcome, Grade, Operation, Point};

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
    /// Every number that is expected, by its name.
    pub fn bounds(&self) -> Vec<(&'static str, Bound)> {
        let all = [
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
        all.into_iter().filter_map(|(name, bound)| Some((name, bound?))).collect()
    }
}

impl Check for NumbersSpec {
    fn name(&self) -> &'static str {
        "numbers"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        self.decide(&Metrics::of(history, scope), unavailable(history))
    }
}

/// The metrics of a history, or of some of its slices.
#[derive(Default)]
pub(crate) struct Metrics {
    /// Why the final state of the events is unknown.
    pub unread: Option<String>,
    pub deliveries: u64,
    pub effects: u64,
    /// An event is listed once for each destination.
    pub unresolved: Vec<String>,
    /// Events whose dead letter still waits.
    pub waiting: BTreeSet<String>,
    pub longest: Longest,
}

impl Metrics {
    pub(crate) fn of(history: &History, scope: &Scope) -> Self {
        let accounts = shared_accounts(history, scope);
        let events = |is: fn(&Account) -> bool| -> Vec<String> {
            let all = accounts.iter().flat_map(|all| all.iter());
            all.filter(|(_, own)| is(own)).map(|((event, _), _)| event.clone()).collect()
        };
        Self {
            deliveries: deliveries(history),
            effects: history.cached(changes).values().map(|own| own.made).sum(),
            unresolved: events(Account::is_unresolved),
            waiting: events(Account::waits_dead).into_iter().collect(),
            longest: longest(history),
            unread: accounts.err(),
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.unread = self.unread.take().or(other.unread);
        self.deliveries += other.deliveries;
        self.effects += other.effects;
        self.unresolved.extend(other.unresolved);
        self.waiting.extend(other.waiting);
        self.longest = Longest {
            retry_ms: self.longest.retry_ms.max(other.longest.retry_ms),
            dlq_ms: self.longest.dlq_ms.max(other.longest.dlq_ms),
            ack_latency_ms: self.longest.ack_latency_ms.max(other.longest.ack_latency_ms),
        };
    }
}

impl NumbersSpec {
    pub(crate) fn decide(&self, metrics: &Metrics, outages: Unavailable) -> Finding {
        let bounds = self.bounds();
        let expected: Vec<String> =
            bounds.iter().map(|(name, bound)| format!("{name}: {bound}")).collect();
        let mut tally = Tally::new(self.name(), expected.join(", "), Grade::Ledger);
        let Metrics { unread, unresolved, waiting, longest, .. } = metrics;
        if let Some(why) = unread {
            return tally.unknown(why);
        }
        let mut observed = Vec::new();
        for (name, bound) in bounds {
            let (number, of): (Option<u64>, Vec<&String>) = match name {
                "deliveries" => (Some(metrics.deliveries), Vec::new()),
                "effects" => (Some(metrics.effects), Vec::new()),
                "unresolved" => (Some(unresolved.len() as u64), unresolved.iter().collect()),
                "dead_letters_unresolved" => (Some(waiting.len() as u64), waiting.iter().collect()),
                "retry_ms" => (longest.retry_ms, Vec::new()),
                "dlq_ms" => (longest.dlq_ms, Vec::new()),
                "ack_latency_ms" => (longest.ack_latency_ms, Vec::new()),
                "unconfirmed_ms" => (outages.unconfirmed_ms, Vec::new()),
                "undelivered_ms" => (outages.undelivered_ms, Vec::new()),
                _ => (outages.recovery_ms, Vec::new()),
            };
            if name == "deliveries" || name.ends_with("_ms") {
                tally.rests_on(Grade::Claimed);
            }
            let Some(number) = number else {
                tally.doubt(format!("{name}: no samples to measure"));
                continue;
            };
            tally.examined();
            observed.push(format!("{name}: {number}"));
            if bound.admits(number) {
                continue;
            }
            // Too few of something is no event's.
            match of.is_empty() {
                true => tally.breach(format!("{name} is {number}")),
                false => of.into_iter().for_each(|event| tally.broken_because(event, name)),
            }
        }
        tally.decide(observed.join(", "))
    }
}

/// Handings-over to consumers, as their workers claim them or as links show them.
pub fn deliveries(history: &History) -> u64 {
    history.cached(super::deliveries::claims).values().sum()
}

/// Longest ages by the runner's clock; absent where nothing of the kind happened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Longest {
    /// From the first to the last handing-over of one event.
    pub retry_ms: Option<u64>,
    /// From a dead letter's publication to its redrive, or to the final reads where nobody redrove
    /// it.
    pub dlq_ms: Option<u64>,
    /// From an effect's commit to the return of its ACK.
    pub ack_latency_ms: Option<u64>,
}

/// The longest ages of a history.
pub fn longest(history: &History) -> Longest {
    let (mut stretches, others) = (Stretches::default(), other_roles(history));
    for record in history.records() {
        match &record.event {
            Event::ClaimAt(at) if !others.contains(&at.process) => {
                stretches.point(record.at_us, at);
            }
            Event::ClaimResult(result) if result.outcome == CallOutcome::Ok => {
                match result.operation {
                    Operation::DeadLetter => {
                        stretches.buried.entry(&result.event).or_insert(record.at_us);
                    }
                    Operation::Redrive => {
                        let since_us = stretches.buried.remove(result.event.as_str());
                        longer(&mut stretches.longest.dlq_ms, since_us, record.at_us);
                    }
                    _ => {}
                }
            }
            Event::Settle { step: SettleStep::FinalReads, .. } => {
                for since_us in std::mem::take(&mut stretches.buried).into_values() {
                    longer(&mut stretches.longest.dlq_ms, Some(since_us), record.at_us);
                }
            }
            _ => {}
        }
    }
    stretches.longest
}

#[derive(Default)]
struct Stretches<'a> {
    received: FxHashMap<&'a str, u64>,
    committed: BTreeMap<&'a str, (u64, &'a At)>,
    buried: BTreeMap<&'a str, u64>,
    longest: Longest,
}

impl<'a> Stretches<'a> {
    fn point(&mut self, at_us: u64, at: &'a At) {
        match at.point {
            Point::Received => {
                let first = self.received.insert(&at.event, at_us);
                if let Some(first_us) = first {
                    longer(&mut self.longest.retry_ms, Some(first_us), at_us);
                    self.received.insert(&at.event, first_us);
                }
            }
            Point::EffectCommitted => {
                self.committed.insert(&at.event, (at_us, at));
            }
            Point::AckReturned => {
                let of_the_same = |(_, committed): &&(u64, &At)| {
                    committed.process == at.process && committed.delivery == at.delivery
                };
                let since = self.committed.get(at.event.as_str()).filter(of_the_same);
                let since_us = since.map(|(since_us, _)| *since_us);
                longer(&mut self.longest.ack_latency_ms, since_us, at_us);
            }
            _ => {}
        }
    }
}

/// Keeps the longer one.
pub(super) fn longer(longest_ms: &mut Option<u64>, since_us: Option<u64>, at_us: u64) {
    if let Some(since_us) = since_us {
        let took_ms = at_us.saturating_sub(since_us) / 1000;
        *longest_ms = Some(longest_ms.map_or(took_ms, |longest| longest.max(took_ms)));
    }
}
