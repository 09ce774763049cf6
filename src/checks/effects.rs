//! Check `effects`: changes of the domain per event and destination, as the audit trail has them.
//! Audit rows of the final read come in; events outside the bound come out.
//! It must never count what a worker says, only what the database's own trail shows.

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
        let changes = match &self.after {
            None => history.cached(changes),
            Some(phase) => match changes_after(history, phase) {
                Some(changes) => changes.into(),
                None => {
                    return tally.unknown(format!("the audit table was not read after {phase}"));
                }
            },
        };
        let publications = history.cached(publications);
        let mut by_count: BTreeMap<u64, u64> = BTreeMap::new();
        let mut may_exist = 0;
        for event in history.ids(self.of) {
            // An unknown publication that had no effect may not exist at all.
            let is_unsent = publications.get(&event).is_some_and(|own| own.may_be_unsent(scope));
            if is_unsent && self.count.needs_some() {
                may_exist += 1;
                continue;
            }
            for destination in &scope.destinations {
                let made = changes.get(&(event.clone(), destination.clone())).map_or(0, |c| c.made);
                tally.examined();
                *by_count.entry(made).or_default() += 1;
                if !self.count.admits(made) {
                    tally.broken_because(
                        &event,
                        format!("{} for `{destination}`", counted(made, "effect")),
                    );
                }
            }
        }
        if self.of == EventSet::All {
            for (event, destination) in changes.keys() {
                if !publications.contains_key(event) {
                    tally.broken_because(
                        event,
                        format!("has an effect for `{destination}` but is not in the workload"),
                    );
                }
            }
        }
        tally.decide(spread(&by_count, "effect", may_exist))
    }
}
