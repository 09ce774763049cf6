//! Check `order`: the events of one key follow each other as they were published.
//! Effects in the order of the audit trail, or first handings-over, come in; events that came after
//! a later one of their key come out.
//! It must never hold on keys of which one event only was seen.

use rustc_hash::{FxHashMap, FxHashSet};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::{final_reads_done, handed_over, source_positions};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::{AuditRow, ReadWhy};
use crate::names::{Grade, Place};

/// Requires events with the same key to be processed in publish order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OrderSpec {
    /// The sequence to check.
    pub by: OrderBy,
}

/// The sequence to compare with the publish order, which is the workload order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OrderBy {
    /// Database effects, per consumer group or subscription. An older event that writes after a
    /// newer one with the same key is out of order, even if both already had an effect.
    Effect,
    /// The first delivery of each event. Redeliveries may arrive in any order.
    Delivery,
    /// The first effect of each event, in the order of its partition's log. Redeliveries and
    /// producer retries are allowed.
    FirstEffect,
}

impl Check for OrderSpec {
    fn name(&self) -> &'static str {
        "order"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let (what, grade) = match self.by {
            OrderBy::Effect => ("effects", Grade::Ledger),
            OrderBy::Delivery => ("first deliveries", Grade::Claimed),
            OrderBy::FirstEffect => ("first effects", Grade::Ledger),
        };
        let expected = format!("{what} in publish order for each key");
        let mut tally = Tally::new(self.name(), expected, grade);
        let steps = match self.by {
            OrderBy::Effect | OrderBy::FirstEffect if !final_reads_done(history) => {
                return tally.unknown("the audit table was not fully read");
            }
            OrderBy::Effect => effects(history),
            OrderBy::FirstEffect => first_effects(history),
            OrderBy::Delivery if scope.destinations.len() > 1 => {
                return tally
                    .unknown("worker reports do not distinguish between groups or subscriptions");
            }
            OrderBy::Delivery => deliveries(history),
        };
        let published: FxHashMap<&str, (usize, &str)> = history
            .planned()
            .enumerate()
            .map(|(nth, planned)| (planned.event.as_str(), (nth, planned.key.as_str())))
            .collect();
        let log = (self.by == OrderBy::FirstEffect).then(|| history.cached(source_positions));
        let mut newest = FxHashMap::default();
        let (mut keys, mut compared) = (FxHashSet::default(), 0);
        for Step { event, destination } in steps {
            let Some((nth, key)) = published.get(event).copied() else { continue };
            let place = log.as_ref().and_then(|log| Some(log.get(event)?.first()?.place));
            let partition = match place {
                Some(Place::Offset { partition, .. }) => Some(partition),
                None if log.is_some() => continue,
                _ => None,
            };
            let (lane, rank) = ((key, destination, partition), (place, nth));
            let (before, other) = *newest.entry(lane).or_insert((rank, event));
            if before != rank {
                tally.examined();
                compared += 1;
                keys.insert(key);
            }
            // Pulsar may have trimmed an earlier copy, so the workload order has to agree.
            if rank < before && (partition.is_some() || nth < before.1) {
                tally
                    .broken_because(event, format!("overtaken by {other}, which has the same key"));
            } else {
                newest.insert(lane, (rank, event));
            }
        }
        tally.decide(format!(
            "{} compared across {} with multiple events",
            counted(compared, "step"),
            counted(keys.len() as u64, "key")
        ))
    }
}

/// One event at its place in the order that is looked at.
struct Step<'a> {
    event: &'a str,
    destination: &'a str,
}

/// Changes of the domain; what a handling corrects in its own transaction is a part of its one.
fn effects(history: &History) -> Vec<Step<'_>> {
    let mut rows: Vec<&AuditRow> = history.audit(ReadWhy::Final).collect();
    rows.sort_by_key(|row| row.audit_seq);
    let mut changed = FxHashSet::default();
    rows.retain(|row| changed.insert((&row.event, &row.destination, row.transaction)));
    rows.iter().map(|row| Step { event: &row.event, destination: &row.destination }).collect()
}

fn first_effects(history: &History) -> Vec<Step<'_>> {
    let (mut steps, mut seen) = (effects(history), FxHashSet::default());
    steps.retain(|step| seen.insert((step.event, step.destination)));
    steps
}

fn deliveries(history: &History) -> Vec<Step<'_>> {
    let mut first: Vec<(u64, &str)> = handed_over(history)
        .into_iter()
        .filter_map(|(event, handed)| Some((handed.first()?.seq, event)))
        .collect();
    first.sort_unstable();
    first.into_iter().map(|(_, event)| Step { event, destination: "" }).collect()
}
