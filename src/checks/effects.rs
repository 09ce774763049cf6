//! The `effects` check: counts each event's database changes per consumer group or subscription.
//! It uses only the audit table, and not the workers' reports.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted, spread};
use super::observed::{changes, changes_after, final_reads_done, publications};
use super::{Bound, Check, Finding, Scope};
use crate::evidence::History;
use crate::names::{EventSet, Grade, ID_PATTERN};

/// Counts the database effects per event, for each consumer group or subscription.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EffectsSpec {
    /// The events to check.
    pub of: EventSet,
    /// The expected count per event.
    pub count: Bound,
    /// Count at the end of this phase. Defaults to the end of the scenario.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(regex(pattern = ID_PATTERN))]
    pub after: Option<String>,
}

impl Check for EffectsSpec {
    fn name(&self) -> &'static str {
        "effects"
    }

    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let mut expected = format!("{} per event (set `{}`)", self.count.of("effect"), self.of);
        if let Some(phase) = &self.after {
            expected += &format!(" after phase {phase}");
        }
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        if !final_reads_done(history) {
            return tally.unknown("the audit table was not fully read");
        }
        let effects = match &self.after {
            None => history.cached(changes),
            Some(phase) => match changes_after(history, phase) {
                Some(effects) => effects.into(),
                None => {
                    return tally.unknown(format!("the audit table was not read after {phase}"));
                }
            },
        };
        let publishes = history.cached(publications);
        let mut events_by_count: BTreeMap<u64, u64> = BTreeMap::new();
        let mut unsent = 0;
        for event in history.ids(self.of) {
            let may_be_unsent =
                publishes.get(&event).is_some_and(|publish| publish.may_be_unsent(scope));
            if may_be_unsent && self.count.needs_some() {
                unsent += 1;
                continue;
            }
            for destination in &scope.destinations {
                let key = (event.clone(), destination.clone());
                let count = effects.get(&key).map_or(0, |changes| changes.made);
                tally.examined();
                *events_by_count.entry(count).or_default() += 1;
                if !self.count.admits(count) {
                    let reason = format!("{} for `{destination}`", counted(count, "effect"));
                    tally.broken_because(&event, reason);
                }
            }
        }
        if self.of == EventSet::All {
            for (event, destination) in effects.keys() {
                if !publishes.contains_key(event) {
                    let reason =
                        format!("has an effect for `{destination}` but is not in the workload");
                    tally.broken_because(event, reason);
                }
            }
        }
        tally.decide(spread(&events_by_count, "effect", unsent))
    }
}
