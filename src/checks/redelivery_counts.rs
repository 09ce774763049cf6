//! Check `redelivery_counts`: what the client told the handler about earlier handings-over.
//! The counts that workers pass on come in; events whose counts went another way come out.
//! It must never make up a count that a client did not give.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted, named};
use super::observed::{HandedOver, handed_over, publications};
use super::{Bound, Check, Finding, Scope};
use crate::evidence::History;
use crate::names::{EventSet, Grade};

/// Checks the redelivery counts that the client passes to the handler: the full sequence, the
/// number of resets, or both.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RedeliveryCountsSpec {
    /// The events to check.
    pub of: EventSet,
    /// The expected redelivery count at each delivery of an event, in order, across all processes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sequence: Option<Vec<u32>>,
    /// The expected number of resets per event. A reset is a redelivery whose count is no higher
    /// than the previous one. A redriven or republished copy also resets the count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resets: Option<Bound>,
}

impl Check for RedeliveryCountsSpec {
    fn name(&self) -> &'static str {
        "redelivery_counts"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let mut tally = Tally::new(self.name(), self.expected(), Grade::Claimed);
        if scope.destinations.len() > 1 {
            return tally
                .unknown("worker reports do not distinguish between groups or subscriptions");
        }
        let handed = handed_over(history);
        let publications = publications(history);
        let mut sum = Sum::default();
        for event in history.ids(self.of) {
            let handed = handed.get(event.as_str()).map(Vec::as_slice).unwrap_or_default();
            if handed.is_empty() {
                if !publications.get(&event).is_some_and(|own| own.may_be_unsent(scope)) {
                    tally.undecided(&event, "never delivered to a handler");
                }
                continue;
            }
            match counts(handed) {
                Ok(counts) => {
                    sum.add(&counts);
                    self.one(&event, &counts, &mut tally);
                }
                Err(without) => {
                    let of = counted(handed.len() as u64, "delivery");
                    tally.undecided(&event, format!("{without} of {of} had no redelivery count"));
                }
            }
        }
        tally.decide(sum.sentence())
    }
}

impl RedeliveryCountsSpec {
    fn expected(&self) -> String {
        let sequence =
            self.sequence.as_ref().map(|counts| format!("redelivery counts {}", listed(counts)));
        let resets = self.resets.map(|bound| bound.of("redelivery count reset"));
        let parts: Vec<String> = sequence.into_iter().chain(resets).collect();
        format!("for each event (set `{}`): {}", self.of, parts.join(", "))
    }

    fn one(&self, event: &str, counts: &[u32], tally: &mut Tally) {
        if let Some(sequence) = &self.sequence {
            tally.examined();
            if sequence != counts {
                tally.broken_because(event, listed(counts));
            }
        }
        let Some(bound) = self.resets else { return };
        if counts.len() > 1 {
            tally.examined();
            if !bound.admits(resets(counts)) {
                let resets = counted(resets(counts), "reset");
                tally.broken_because(event, format!("{resets} in {}", listed(counts)));
            }
        } else if bound.needs_some() {
            tally.undecided(event, "delivered only once");
        }
    }
}

/// The counts, or how many handings-over were without one.
fn counts(handed: &[HandedOver<'_>]) -> Result<Vec<u32>, usize> {
    let counts: Vec<u32> = handed.iter().filter_map(|one| one.at.redelivery_count).collect();
    match handed.len() - counts.len() {
        0 => Ok(counts),
        without => Err(without),
    }
}

fn resets(counts: &[u32]) -> u64 {
    counts.windows(2).filter(|pair| pair[1] <= pair[0]).count() as u64
}

/// `0, 1, 2`, shortened where it is long.
fn listed(counts: &[u32]) -> String {
    named(&counts.iter().map(u32::to_string).collect::<Vec<_>>())
}

#[derive(Default)]
struct Sum {
    events: u64,
    handed: u64,
    resets: u64,
    highest: u32,
}

impl Sum {
    fn add(&mut self, counts: &[u32]) {
        self.events += 1;
        self.handed += counts.len() as u64;
        self.resets += resets(counts);
        self.highest = self.highest.max(counts.iter().copied().max().unwrap_or(0));
    }

    fn sentence(&self) -> String {
        let handed = counted(self.handed, "delivery");
        let events = counted(self.events, "event");
        let resets = counted(self.resets, "reset");
        format!("{handed} of {events}, highest redelivery count {}, {resets}", self.highest)
    }
}
