//! The `confirmed` check: counts the producer acknowledgments that workers reported for each event.
//! A publish with an unknown result could count either way.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count, format_distribution};
use crate::checks::queries::{committed_entries, without_batch_index};
use crate::checks::{Bound, Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::names::{CallOutcome, EventSet, EvidenceSource, Operation, Position, TopicRole};

/// Counts the producer acknowledgments per event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfirmedSpec {
    /// The events to check.
    pub of: EventSet,
    /// The expected number of acknowledged publishes per event.
    pub count: Bound,
    /// The expected number of publishes per event with an unknown result (neither acknowledged nor
    /// failed). Not checked if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown: Option<Bound>,
}

impl Check for ConfirmedSpec {
    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = format!(
            "{} per event (set `{}`)",
            self.count.describe("producer acknowledgment"),
            self.of
        );
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Broker);
        let results_by_event = publish_results(history);
        if results_by_event.is_empty() {
            return tally.finish_undecided("no producer reported a publish result");
        }
        let read: BTreeSet<(&str, Position)> = committed_entries(history, TopicRole::Source)
            .filter_map(|entry| {
                Some((entry.event.as_deref()?, without_batch_index(&entry.position)))
            })
            .collect();
        let mut events_by_count: BTreeMap<u64, u64> = BTreeMap::new();
        let mut total_unknown = 0;
        for event in history.event_ids(self.of) {
            let results = results_by_event.get(event.as_str()).cloned().unwrap_or_default();
            let acked = results.acked_positions.len() as u64 + results.acked_without_position;
            let unknown = results.unknown;
            tally.count_item();
            *events_by_count.entry(acked).or_default() += 1;
            total_unknown += unknown;
            // An acknowledgment is only self-reported until the runner reads the message back.
            let is_read =
                |position: &&Position| read.contains(&(&event, without_batch_index(position)));
            let is_verified = acked > 0
                && results.acked_without_position == 0
                && results.acked_positions.iter().all(is_read);
            if !is_verified {
                tally.limit_grade(EvidenceSource::Claimed);
            }
            if let Some(bound) = self.unknown.filter(|bound| !bound.allows(unknown)) {
                let actual = format_count(unknown, "unknown result");
                tally.fail_with_reason(&event, format!("{actual}, expected {bound}"));
            }
            match self.count.allows_range(acked, acked + unknown) {
                Some(true) => {}
                Some(false) => {
                    tally.fail_with_reason(&event, format_count(acked, "acknowledgment"))
                }
                None => {
                    tally.mark_undecided(&event, format!("{acked} acknowledged, {unknown} unknown"))
                }
            }
        }
        let mut summary = format_distribution(&events_by_count, "acknowledgment", 0);
        if total_unknown > 0 {
            summary = format!("{summary}; {}", format_count(total_unknown, "unknown result"));
        }
        tally.finish(summary)
    }
}

/// The publish results that producers reported for one event.
#[derive(Debug, Clone, Default)]
struct PublishResults<'a> {
    acked_positions: BTreeSet<&'a Position>,
    /// Some clients do not report the position of an acknowledged message.
    acked_without_position: u64,
    unknown: u64,
}

fn publish_results(history: &History) -> BTreeMap<&str, PublishResults<'_>> {
    let mut results_by_event: BTreeMap<&str, PublishResults<'_>> = BTreeMap::new();
    for result in history.call_results(Operation::Publish) {
        let results = results_by_event.entry(&result.event).or_default();
        match (result.outcome, &result.position) {
            (CallOutcome::Ok, Some(position)) => {
                results.acked_positions.insert(position);
            }
            (CallOutcome::Ok, None) => results.acked_without_position += 1,
            (CallOutcome::Unknown, _) => results.unknown += 1,
            _ => {}
        }
    }
    results_by_event
}
