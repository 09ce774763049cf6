//! Check `redelivery_counts`: the client passes the expected redelivery counts to the handler.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count, format_ids};
use crate::checks::queries::{reported_deliveries, unsent_events};
use crate::checks::{Bound, Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::names::{EventSet, EvidenceSource};

/// Checks the redelivery counts that the client passes to the handler: the full sequence, the
/// number of resets, or both.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RedeliveryCountsSpec {
    /// The events to check.
    pub of: EventSet,
    /// The expected redelivery count at each delivery of an event, in order, across all processes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) sequence: Option<Vec<u32>>,
    /// The expected number of resets per event. A reset is a redelivery whose count is no higher
    /// than the previous one. A redriven or republished copy also resets the count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) resets: Option<Bound>,
}

impl Check for RedeliveryCountsSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let mut tally = Tally::new(self.name(), self.expected(), EvidenceSource::Claimed);
        if scope.destinations.len() > 1 {
            return tally.finish_undecided(Missing::GroupOfReports);
        }
        let deliveries_by_event = reported_deliveries(history);
        let maybe_unsent = unsent_events(history, scope);
        let mut totals = Totals::default();
        for event in history.event_ids(self.of) {
            let Some(deliveries) = deliveries_by_event.get(event.as_str()) else {
                if !maybe_unsent.contains(&event) {
                    tally.mark_undecided(&event, "never delivered to a handler");
                }
                continue;
            };
            let counts: Vec<u32> =
                deliveries.iter().filter_map(|delivery| delivery.at.redelivery_count).collect();
            let missing = deliveries.len() - counts.len();
            if missing > 0 {
                let total = format_count(deliveries.len() as u64, "delivery");
                tally.mark_undecided(
                    &event,
                    format!("{missing} of {total} had no redelivery count"),
                );
                continue;
            }
            totals.add(&counts);
            self.check_event(&event, &counts, &mut tally);
        }
        tally.finish(totals.describe())
    }
}

impl RedeliveryCountsSpec {
    fn expected(&self) -> String {
        let sequence =
            self.sequence.as_ref().map(|counts| format!("redelivery counts {}", listed(counts)));
        let resets = self.resets.map(|bound| bound.describe("redelivery count reset"));
        let parts: Vec<String> = sequence.into_iter().chain(resets).collect();
        format!("for each event (set `{}`): {}", self.of, parts.join(", "))
    }

    fn check_event(&self, event: &str, counts: &[u32], tally: &mut Tally) {
        if let Some(sequence) = &self.sequence {
            tally.count_item();
            if sequence != counts {
                tally.fail_with_reason(event, listed(counts));
            }
        }
        let Some(bound) = self.resets else { return };
        if counts.len() > 1 {
            tally.count_item();
            let resets = count_resets(counts);
            if !bound.allows(resets) {
                let resets = format_count(resets, "reset");
                tally.fail_with_reason(event, format!("{resets} in {}", listed(counts)));
            }
        } else if bound.excludes_zero() {
            tally.mark_undecided(event, "delivered only once");
        }
    }
}

fn count_resets(counts: &[u32]) -> u64 {
    counts.windows(2).filter(|pair| pair[1] <= pair[0]).count() as u64
}

/// Formats the counts as `0, 1, 2`, shortening a long list.
fn listed(counts: &[u32]) -> String {
    format_ids(&counts.iter().map(u32::to_string).collect::<Vec<_>>())
}

#[derive(Default)]
struct Totals {
    events: u64,
    deliveries: u64,
    resets: u64,
    highest: u32,
}

impl Totals {
    fn add(&mut self, counts: &[u32]) {
        self.events += 1;
        self.deliveries += counts.len() as u64;
        self.resets += count_resets(counts);
        self.highest = self.highest.max(counts.iter().copied().max().unwrap_or(0));
    }

    fn describe(&self) -> String {
        let deliveries = format_count(self.deliveries, "delivery");
        let events = format_count(self.events, "event");
        let resets = format_count(self.resets, "reset");
        format!("{deliveries} of {events}, highest redelivery count {}, {resets}", self.highest)
    }
}
