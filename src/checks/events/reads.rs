//! Check `reads`: consumers receive only messages that were published and committed.

use std::collections::BTreeSet;

use rustc_hash::FxHashSet;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::aborted_reads::aborted_reads;
use super::compaction::Compaction;
use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{
    has_worker_with_role, keeps_acknowledged, non_consumer_processes, source_positions,
};
use crate::checks::spec::FaultSpec;
use crate::checks::{Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, ReadKind};
use crate::names::{EvidenceSource, Failpoint, Position, Role, TopicRole};

/// Forbids aborted reads, and phantom reads of messages that the topic never committed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReadsSpec {}

impl Check for ReadsSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = String::from("no aborted or phantom reads");
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        if history.log_entries(TopicRole::Source, ReadKind::Final).is_none() {
            return tally.finish_undecided(Missing::SourceLog);
        }
        let workload: FxHashSet<&str> =
            history.planned_events().map(|planned| planned.event.as_str()).collect();
        let stored = history.cached(source_positions);
        let aborted = aborted_reads(history);
        // In an incomplete log, an unconfirmed copy may have been read and then deleted.
        let is_log_complete = keeps_acknowledged(history)
            && Compaction::from_history(history).is_none()
            && !scope.faults.iter().any(|fault| matches!(fault, FaultSpec::Admin(_)));
        // A redrive can assign new ids.
        let has_redriver = has_worker_with_role(history, Role::Redriver);
        let non_consumers = non_consumer_processes(history);
        for record in history.events() {
            let (event, position) = match record {
                Event::ClaimAt(at)
                    if at.point == Failpoint::Received && !non_consumers.contains(&at.process) =>
                {
                    tally.limit_grade(EvidenceSource::Claimed);
                    (at.event.as_str(), at.position.as_ref())
                }
                Event::AuditRow(row) if row.why == ReadKind::Final => (row.event.as_str(), None),
                _ => continue,
            };
            tally.count_item();
            if let Some(position) = aborted.get(event) {
                tally.fail_with_reason(event, format!("aborted read of {position}"));
            } else if !workload.contains(event) && !has_redriver {
                tally.fail_with_reason(event, "phantom read: not in the workload");
            } else if is_log_complete
                && let Some(reason) = log_mismatch(stored.get(event), position)
            {
                tally.fail_with_reason(event, format!("phantom read: {reason}"));
            }
        }
        let reads = format_count(tally.item_count(), "read");
        tally.finish(format!("{reads} in deliveries and effects"))
    }
}

/// Why the event's `stored` positions do not account for a read of it.
fn log_mismatch(stored: Option<&BTreeSet<Position>>, read: Option<&Position>) -> Option<String> {
    let Some(stored) = stored else { return Some(String::from("not in the log")) };
    let read = read?;
    let first = stored.first()?;
    let is_elsewhere = read.topic == first.topic && !stored.contains(read);
    is_elsewhere.then(|| format!("delivered from {read}, but stored at {first}"))
}
