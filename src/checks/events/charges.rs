//! The `charges` check: counts each event's charges in the payment provider's own records. A
//! request that the provider answered with an earlier charge does not count, and nor does a
//! refunded charge.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count, format_distribution};
use crate::checks::queries::{final_reads_done, unsent_events};
use crate::checks::{Bound, Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{EventSet, EvidenceSource};

/// Counts the charges per event at the payment provider, less those that were refunded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChargesSpec {
    /// The events to check.
    pub of: EventSet,
    /// The expected number of charges per event.
    pub count: Bound,
}

impl Check for ChargesSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = format!("{} per event (set `{}`)", self.count.describe("charge"), self.of);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Wire);
        if !final_reads_done(history) {
            return tally
                .finish_undecided("the final reads did not complete, so charges may be missing");
        }
        let mut charges_by_event: BTreeMap<&str, u64> = BTreeMap::new();
        let mut requests = 0;
        let mut refunds = 0;
        for event in history.events() {
            match event {
                Event::ChargeAsked { event, charged, .. } => {
                    requests += 1;
                    *charges_by_event.entry(event).or_default() += u64::from(*charged);
                }
                Event::ChargeRefunded { event } => {
                    refunds += 1;
                    let charges = charges_by_event.entry(event).or_default();
                    *charges = charges.saturating_sub(1);
                }
                _ => {}
            }
        }
        let maybe_unsent = unsent_events(history, scope);
        let mut events_by_count = BTreeMap::new();
        let mut unsent = 0;
        for event in history.event_ids(self.of) {
            let charges = charges_by_event.get(event.as_str()).copied().unwrap_or(0);
            if charges == 0 && maybe_unsent.contains(&event) {
                unsent += 1;
                continue;
            }
            tally.count_item();
            *events_by_count.entry(charges).or_default() += 1;
            if !self.count.allows(charges) {
                tally
                    .fail_with_reason(&event, format!("charged {}", format_count(charges, "time")));
            }
        }
        let distribution = format_distribution(&events_by_count, "charge", unsent);
        let mut calls = format_count(requests, "request");
        if refunds > 0 {
            calls = format!("{calls}, {}", format_count(refunds, "refund"));
        }
        tally.finish(format!("{calls}; {distribution}"))
    }
}
