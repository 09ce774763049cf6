//! Check `order`: events with the same key are processed in publish order.

use rustc_hash::{FxHashMap, FxHashSet};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{
    final_reads_done, reported_deliveries, source_positions, workload_order,
};
use crate::checks::{Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{AuditRow, ReadKind};
use crate::names::{EvidenceSource, LogCoordinates};

/// Requires events with the same key to be processed in publish order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OrderSpec {
    /// The sequence to check.
    pub(crate) by: OrderBy,
}

/// The sequence to compare with the publish order, which is the workload order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum OrderBy {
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
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let (sequence_name, grade) = match self.by {
            OrderBy::Effect => ("effects", EvidenceSource::Database),
            OrderBy::Delivery => ("first deliveries", EvidenceSource::Claimed),
            OrderBy::FirstEffect => ("first effects", EvidenceSource::Database),
        };
        let expected = format!("{sequence_name} in publish order for each key");
        let mut tally = Tally::new(self.name(), expected, grade);
        let steps = match self.by {
            OrderBy::Effect | OrderBy::FirstEffect if !final_reads_done(history) => {
                return tally.finish_undecided(Missing::AuditTable);
            }
            OrderBy::Effect => effects(history),
            OrderBy::FirstEffect => first_effects(history),
            OrderBy::Delivery if scope.destinations.len() > 1 => {
                return tally.finish_undecided(Missing::GroupOfReports);
            }
            OrderBy::Delivery => first_deliveries(history),
        };
        let workload = workload_order(history);
        let log = (self.by == OrderBy::FirstEffect).then(|| history.cached(source_positions));
        let mut newest_by_stream = FxHashMap::default();
        let mut compared_keys = FxHashSet::default();
        for Step { event, destination } in steps {
            let Some((workload_index, key)) = workload.get(event).copied() else { continue };
            let log_position = log.as_ref().and_then(|log| Some(log.get(event)?.first()?.place));
            let partition = match log_position {
                Some(LogCoordinates::Offset { partition, .. }) => Some(partition),
                None if log.is_some() => continue,
                _ => None,
            };
            let stream = (key, destination, partition);
            let rank = Rank { log_position, workload_index };
            let (newest, newest_event) = *newest_by_stream.entry(stream).or_insert((rank, event));
            // A key with only one event proves nothing about order.
            if rank != newest {
                tally.count_item();
                compared_keys.insert(key);
            }
            // Pulsar may have trimmed an earlier copy, so the workload order has to agree.
            if rank < newest && (partition.is_some() || workload_index < newest.workload_index) {
                let reason = format!("overtaken by {newest_event}, which has the same key");
                tally.fail_with_reason(event, reason);
            } else {
                newest_by_stream.insert(stream, (rank, event));
            }
        }
        let compared = format_count(tally.item_count(), "step");
        tally.finish(format!(
            "{compared} compared across {} with multiple events",
            format_count(compared_keys.len() as u64, "key")
        ))
    }
}

/// An event's place in the publish order. Only `first_effect` uses the position in the log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    log_position: Option<LogCoordinates>,
    workload_index: usize,
}

/// An effect or a delivery in the sequence that is checked.
struct Step<'a> {
    event: &'a str,
    destination: &'a str,
}

/// The effects in commit order. An event's changes in one transaction are one effect.
fn effects(history: &History) -> Vec<Step<'_>> {
    let mut rows: Vec<&AuditRow> = history.audit_rows(ReadKind::Final).collect();
    rows.sort_by_key(|row| row.audit_seq);
    let mut seen = FxHashSet::default();
    rows.retain(|row| seen.insert((&row.event, &row.destination, row.transaction)));
    rows.iter().map(|row| Step { event: &row.event, destination: &row.destination }).collect()
}

fn first_effects(history: &History) -> Vec<Step<'_>> {
    let mut steps = effects(history);
    let mut seen = FxHashSet::default();
    steps.retain(|step| seen.insert((step.event, step.destination)));
    steps
}

fn first_deliveries(history: &History) -> Vec<Step<'_>> {
    let mut events_by_seq: Vec<(u64, &str)> = reported_deliveries(history)
        .into_iter()
        .filter_map(|(event, deliveries)| Some((deliveries.first()?.seq, event)))
        .collect();
    events_by_seq.sort_unstable();
    events_by_seq.into_iter().map(|(_, event)| Step { event, destination: "" }).collect()
}
