//! Check `reads`: consumers receive only messages that were published and committed.

use std::collections::BTreeSet;

use rustc_hash::FxHashSet;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::aborted::aborted_reads;
use super::compacted::Newest;
use super::finding::{Tally, counted};
use super::observed::{has_played, keeps_acknowledged, other_roles, source_positions};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, ReadWhy};
use crate::names::{Grade, Point, Position, Role, TopicRole};
use crate::spec::FaultSpec;

/// Forbids aborted reads, and phantom reads of messages that the topic never committed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReadsSpec {}

impl Check for ReadsSpec {
    fn name(&self) -> &'static str {
        "reads"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = String::from("no aborted or phantom reads");
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        if history.log(TopicRole::Source, ReadWhy::Final).is_none() {
            return tally.unknown("the source topic was not fully read");
        }
        let workload: FxHashSet<&str> =
            history.planned().map(|planned| planned.event.as_str()).collect();
        let stored = history.cached(source_positions);
        let aborted = aborted_reads(history);
        // In an incomplete log, an unconfirmed copy may have been read and then deleted.
        let is_log_complete = keeps_acknowledged(history)
            && Newest::of_keys(history).is_none()
            && !scope.faults.iter().any(|fault| matches!(fault, FaultSpec::Admin(_)));
        // A redrive can assign new ids.
        let has_redriver = has_played(history, Role::Redriver);
        let non_consumers = other_roles(history);
        let mut reads = 0;
        for record in history.events() {
            let (event, position) = match record {
                Event::ClaimAt(at)
                    if at.point == Point::Received && !non_consumers.contains(&at.process) =>
                {
                    tally.rests_on(Grade::Claimed);
                    (at.event.as_str(), at.position.as_ref())
                }
                Event::AuditRow(row) if row.why == ReadWhy::Final => (row.event.as_str(), None),
                _ => continue,
            };
            tally.examined();
            reads += 1;
            if let Some(position) = aborted.get(event) {
                tally.broken_because(event, format!("aborted read of {position}"));
            } else if !workload.contains(event) && !has_redriver {
                tally.broken_because(event, "phantom read: not in the workload");
            } else if is_log_complete
                && let Some(reason) = log_mismatch(stored.get(event), position)
            {
                tally.broken_because(event, format!("phantom read: {reason}"));
            }
        }
        tally.decide(format!("{} in deliveries and effects", counted(reads, "read")))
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
