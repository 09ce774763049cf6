//! The `acknowledged` check: counts each event's acknowledged messages. It uses the broker's final
//! offsets and cursors, because an ACK call that returned may not have taken effect.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_distribution};
use crate::checks::queries::{final_reads_done, source_cursors, source_positions};
use crate::checks::{Bound, Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::names::{EventSet, EvidenceSource};

/// Counts the acknowledged messages per event, for each consumer group or subscription.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AcknowledgedSpec {
    /// The events to check.
    pub of: EventSet,
    /// The expected number of acknowledged messages per event.
    pub count: Bound,
}

impl Check for AcknowledgedSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!(
            "{} per event (set `{}`)",
            self.count.describe("acknowledged message"),
            self.of
        );
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Broker);
        if !final_reads_done(history) {
            return tally.finish_undecided(Missing::FinalReads);
        }
        let cursors = match source_cursors(history, &scope.destinations) {
            Ok(cursors) => cursors,
            Err(reason) => return tally.finish_undecided(reason),
        };
        let positions_by_event = history.cached(source_positions);
        let mut events_by_count: BTreeMap<u64, u64> = BTreeMap::new();
        for event in history.event_ids(self.of) {
            let Some(positions) = positions_by_event.get(&event) else {
                tally.mark_undecided(&event, "its position in the source topic is unknown");
                continue;
            };
            for (destination, cursor) in &cursors {
                let acked = positions.iter().filter(|position| cursor.acknowledges(position));
                let count = acked.count() as u64;
                tally.count_item();
                *events_by_count.entry(count).or_default() += 1;
                if !self.count.allows(count) {
                    let reason = format!("{count} acknowledged by `{destination}`");
                    tally.fail_with_reason(&event, reason);
                }
            }
        }
        tally.finish(format_distribution(&events_by_count, "ACK", 0))
    }
}
