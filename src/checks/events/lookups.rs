//! The `lookups` check: a deduplication lookup must not get more expensive as the log of handled
//! events grows. The cost is the number of database pages read, not the time taken.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::Tally;
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::EvidenceSource;

/// Requires that the pages read per lookup do not increase as the log of handled events grows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LookupsSpec {}

/// The cost of one lookup at one log size.
#[derive(Clone, Copy, Default)]
struct LookupCost {
    pages: u64,
    log_rows: u64,
}

impl LookupCost {
    fn fieldwise_max(self, other: Self) -> Self {
        Self { pages: self.pages.max(other.pages), log_rows: self.log_rows.max(other.log_rows) }
    }
}

impl Check for LookupsSpec {
    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = "no increase in pages read per lookup as the log grows".to_owned();
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        let mut first_and_last: BTreeMap<(&str, &str), (LookupCost, LookupCost)> = BTreeMap::new();
        for event in history.events() {
            if let Event::LookedUp { event, destination, pages, log_rows } = event {
                let cost = LookupCost { pages: *pages, log_rows: *log_rows };
                let (_, last) = first_and_last.entry((event, destination)).or_insert((cost, cost));
                *last = cost;
            }
        }
        let mut max_first = LookupCost::default();
        let mut max_last = LookupCost::default();
        for ((event, destination), (first, last)) in &first_and_last {
            tally.count_item();
            max_first = max_first.fieldwise_max(*first);
            max_last = max_last.fieldwise_max(*last);
            if last.pages > first.pages {
                let increase = format!("pages read rose from {} to {}", first.pages, last.pages);
                tally.fail_with_reason(event, format!("{increase} for `{destination}`"));
            } else if last.pages == 0 {
                // Every lookup reads at least one page, so zero means that it was not measured.
                tally.mark_undecided(event, "the database reported no page reads");
            } else if last.log_rows <= first.log_rows {
                tally.mark_undecided(event, "the log did not grow");
            }
        }
        tally.finish(format!(
            "maximum pages per lookup: {} with {} log rows, {} with {}",
            max_first.pages, max_first.log_rows, max_last.pages, max_last.log_rows
        ))
    }
}
