//! Check `confirmed`: publications that the producer reported as confirmed by the broker.
//! Results of publications come in; events with another number of confirmations come out.
//! It must never take an unknown result for a confirmation, nor for none.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted, spread};
use super::observed::{entries, message};
use super::{Bound, Check, Finding, Scope};
use crate::evidence::History;
use crate::names::{CallOutcome, EventSet, Grade, Operation, Position, TopicRole};

/// Counts the producer acknowledgments per event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfirmedSpec {
    /// The events to check.
    pub of: EventSet,
    /// The expected number of acknowledged publishes per event.
    pub count: Bound,
    /// The expected number of publishes per event with an unknown result (neither acknowledged nor
    /// failed). Not checked if omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown: Option<Bound>,
}

impl Check for ConfirmedSpec {
    fn name(&self) -> &'static str {
        "confirmed"
    }

    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected =
            format!("{} per event (set `{}`)", self.count.of("producer acknowledgment"), self.of);
        let mut tally = Tally::new(self.name(), expected, Grade::Broker);
        let reports = reports(history);
        if reports.is_empty() {
            return tally.unknown("no producer reported a publish result");
        }
        let read: BTreeSet<(&str, Position)> = entries(history, TopicRole::Source)
            .filter_map(|entry| Some((entry.event.as_deref()?, message(&entry.position))))
            .collect();
        let mut by_count: BTreeMap<u64, u64> = BTreeMap::new();
        let mut unknown = 0;
        for event in history.ids(self.of) {
            let reports = reports.get(event.as_str()).cloned().unwrap_or_default();
            let confirmed = reports.confirmed.len() as u64 + reports.nowhere;
            tally.examined();
            *by_count.entry(confirmed).or_default() += 1;
            unknown += reports.unknown;
            // The read-back makes more than a claim of it.
            let is_read = |position: &&Position| read.contains(&(&event, message(position)));
            if confirmed == 0 || reports.nowhere > 0 || !reports.confirmed.iter().all(is_read) {
                tally.rests_on(Grade::Claimed);
            }
            if let Some(bound) = self.unknown.filter(|bound| !bound.admits(reports.unknown)) {
                let so_many = counted(reports.unknown, "unknown result");
                tally.broken_because(&event, format!("{so_many}, expected {bound}"));
            }
            match self.count.decides(confirmed, confirmed + reports.unknown) {
                Some(true) => {}
                Some(false) => tally.broken_because(&event, counted(confirmed, "acknowledgment")),
                None => {
                    let unknown = reports.unknown;
                    tally.undecided(&event, format!("{confirmed} acknowledged, {unknown} unknown"));
                }
            }
        }
        let spread = spread(&by_count, "acknowledgment", 0);
        tally.decide(match unknown {
            0 => spread,
            _ => format!("{spread}; {}", counted(unknown, "unknown result")),
        })
    }
}

/// What a producer said about one event.
#[derive(Debug, Clone, Default)]
struct Reports<'a> {
    confirmed: BTreeSet<&'a Position>,
    /// Confirmed by a client that does not say where.
    nowhere: u64,
    unknown: u64,
}

fn reports(history: &History) -> BTreeMap<&str, Reports<'_>> {
    let mut reports: BTreeMap<&str, Reports<'_>> = BTreeMap::new();
    for result in history.results(Operation::Publish) {
        let of = reports.entry(&result.event).or_default();
        match (result.outcome, &result.position) {
            (CallOutcome::Ok, Some(position)) => {
                of.confirmed.insert(position);
            }
            (CallOutcome::Ok, None) => of.nowhere += 1,
            (CallOutcome::Unknown, _) => of.unknown += 1,
            _ => {}
        }
    }
    reports
}
