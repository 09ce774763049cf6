//! Check `sums`: each key's total in the database equals the sum of its events' amounts.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{final_reads_done, published_by_key};
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::EvidenceSource;

/// Requires each key's total to equal the sum of its events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SumsSpec {}

impl Check for SumsSpec {
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = "each key's total to equal the sum of its events".to_owned();
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        if !final_reads_done(history) {
            return tally.finish_undecided("the totals were not read");
        }
        let totals = totals_by_destination_and_key(history);
        let mut observed = Vec::new();
        for destination in &scope.destinations {
            for (key, events) in published_by_key(history) {
                tally.count_item();
                let total = totals.get(&(destination.as_str(), key)).copied().unwrap_or(0);
                let event_count = format_count(events.len() as u64, "event");
                observed.push(format!("{key}: {total} from {event_count}"));
                let sum = events
                    .iter()
                    .try_fold(0_i64, |sum, planned| Some(sum.saturating_add(planned.amount?)));
                match sum {
                    None => {
                        tally.mark_check_undecided(format!("an event with key {key} has no amount"))
                    }
                    Some(sum) if sum == total => {}
                    // Any of the key's events may be the lost or duplicated one.
                    Some(sum) => {
                        events.iter().for_each(|planned| tally.fail_event(&planned.event));
                        tally.fail_with_reason(
                            &events[0].event,
                            format!("{key} should total {sum}"),
                        );
                    }
                }
            }
        }
        tally.finish(observed.join(", "))
    }
}

fn totals_by_destination_and_key(history: &History) -> BTreeMap<(&str, &str), i64> {
    let rows = history.events().filter_map(|event| match event {
        Event::TotalRow { destination, entity, amount } => {
            Some(((destination.as_str(), entity.as_str()), *amount))
        }
        _ => None,
    });
    rows.collect()
}
