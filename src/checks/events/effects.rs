//! The `effects` check: counts each event's database changes per consumer group or subscription.
//! It uses only the audit table, and not the workers' reports.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count, format_distribution};
use crate::checks::queries::{
    audited_changes, audited_changes_after, final_reads_done, publish_status_by_event,
    unsent_events,
};
use crate::checks::{Bound, Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::names::{EventSet, EvidenceSource, ID_PATTERN};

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
    fn examine(&self, history: &History, scope: &Scope) -> Finding {
        let mut expected =
            format!("{} per event (set `{}`)", self.count.describe("effect"), self.of);
        if let Some(phase) = &self.after {
            expected += &format!(" after phase {phase}");
        }
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        if !final_reads_done(history) {
            return tally.finish_undecided(Missing::AuditTable);
        }
        let effects = match &self.after {
            None => history.cached(audited_changes),
            Some(phase) => match audited_changes_after(history, phase) {
                Some(effects) => effects.into(),
                None => {
                    return tally
                        .finish_undecided(format!("the audit table was not read after {phase}"));
                }
            },
        };
        let maybe_unsent = unsent_events(history, scope);
        let publishes = history.cached(publish_status_by_event);
        let mut events_by_count: BTreeMap<u64, u64> = BTreeMap::new();
        let mut unsent = 0;
        for event in history.event_ids(self.of) {
            if maybe_unsent.contains(&event) && self.count.excludes_zero() {
                unsent += 1;
                continue;
            }
            for destination in &scope.destinations {
                let key = (event.clone(), destination.clone());
                let count = effects.get(&key).map_or(0, |changes| changes.made);
                tally.count_item();
                *events_by_count.entry(count).or_default() += 1;
                if !self.count.allows(count) {
                    let reason = format!("{} for `{destination}`", format_count(count, "effect"));
                    tally.fail_with_reason(&event, reason);
                }
            }
        }
        if self.of == EventSet::All {
            for (event, destination) in effects.keys() {
                if !publishes.contains_key(event) {
                    let reason =
                        format!("has an effect for `{destination}` but is not in the workload");
                    tally.fail_with_reason(event, reason);
                }
            }
        }
        tally.finish(format_distribution(&events_by_count, "effect", unsent))
    }
}
