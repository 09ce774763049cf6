//! Check `acknowledged`: messages of each event that the broker shows as acknowledged at the end.
//! Positions of the final read come in; events with another number of them come out.
//! It must never take an ACK call that returned for an ACK.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, spread};
use super::observed::{final_cursors, final_reads_done, source_positions};
use super::{Bound, Check, Finding, Scope};
use crate::evidence::History;
use crate::names::{EventSet, Grade};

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
    fn name(&self) -> &'static str {
        "acknowledged"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let expected =
            format!("{} per event (set `{}`)", self.count.of("acknowledged message"), self.of);
        let mut tally = Tally::new(self.name(), expected, Grade::Broker);
        if !final_reads_done(history) {
            return tally.unknown("the final reads did not complete");
        }
        let cursors = match final_cursors(history, &scope.destinations) {
            Ok(cursors) => cursors,
            Err(why) => return tally.unknown(why),
        };
        let positions = history.cached(source_positions);
        let mut by_count: BTreeMap<u64, u64> = BTreeMap::new();
        for event in history.ids(self.of) {
            let Some(own) = positions.get(&event) else {
                tally.undecided(&event, "its position in the source topic is unknown");
                continue;
            };
            for (destination, cursor) in &cursors {
                let done = own.iter().filter(|position| cursor.acknowledges(position)).count();
                let done = done as u64;
                tally.examined();
                *by_count.entry(done).or_default() += 1;
                if !self.count.admits(done) {
                    tally.broken_because(&event, format!("{done} acknowledged by `{destination}`"));
                }
            }
        }
        tally.decide(spread(&by_count, "ACK", 0))
    }
}
