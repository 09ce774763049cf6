//! Check `sums`: what many events changed together is what they say, neither more nor less.
//! Amounts of the workload and the totals of the final read come in; keys that are off come out.
//! It must never take the events' word for a total, nor a total for the events' ids.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::{final_reads_done, published_by_key};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::Grade;

/// Requires each key's total to equal the sum of its events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SumsSpec {}

impl Check for SumsSpec {
    fn name(&self) -> &'static str {
        "sums"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected = "each key's total to equal the sum of its events".to_owned();
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        if !final_reads_done(history) {
            return tally.unknown("the totals were not read");
        }
        let totals = totals(history);
        let mut seen = Vec::new();
        for destination in &scope.destinations {
            for (key, events) in published_by_key(history) {
                tally.examined();
                let total = totals.get(&(destination.as_str(), key)).copied().unwrap_or(0);
                seen.push(format!("{key}: {total} from {}", counted(events.len() as u64, "event")));
                // None if one of them does not say what it adds.
                let sum = events
                    .iter()
                    .try_fold(0_i64, |sum, planned| Some(sum.saturating_add(planned.amount?)));
                match sum {
                    None => tally.doubt(format!("an event with key {key} has no amount")),
                    Some(sum) if sum == total => {}
                    // Any of them may be the one that is missing, or there twice.
                    Some(sum) => {
                        events.iter().for_each(|planned| tally.broken(&planned.event));
                        tally.broken_because(&events[0].event, format!("{key} should total {sum}"));
                    }
                }
            }
        }
        tally.decide(seen.join(", "))
    }
}

fn totals(history: &History) -> BTreeMap<(&str, &str), i64> {
    let rows = history.events().filter_map(|event| match event {
        Event::TotalRow { destination, entity, amount } => {
            Some(((destination.as_str(), entity.as_str()), *amount))
        }
        _ => None,
    });
    rows.collect()
}
