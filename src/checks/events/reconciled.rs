//! Check `reconciled`: reconciliation reports drift for the keys of the given events and no others.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::final_reads_done;
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{EventSet, EvidenceSource};

/// Requires reconciliation to list the keys of these events and no others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReconciledSpec {
    /// The events whose keys drifted.
    pub of: EventSet,
}

impl Check for ReconciledSpec {
    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected =
            format!("drift reported for each event's key (set `{}`) and no other", self.of);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        if !final_reads_done(history) {
            return tally.finish_undecided("the drift list was not fully read");
        }
        let listed_keys: BTreeSet<&str> = history
            .events()
            .filter_map(|event| match event {
                Event::DriftRow { entity, .. } => Some(entity.as_str()),
                _ => None,
            })
            .collect();
        let events = history.event_ids(self.of);
        let drifted = history.planned_events().filter(|planned| events.contains(&planned.event));
        let key_by_event: BTreeMap<&str, &str> =
            drifted.map(|planned| (planned.event.as_str(), planned.key.as_str())).collect();
        for (event, key) in &key_by_event {
            tally.count_item();
            if !listed_keys.contains(key) {
                tally.fail_with_reason(event, format!("{key} is missing from the drift list"));
            }
        }
        let drifted_keys: BTreeSet<&str> = key_by_event.into_values().collect();
        for planned in history.planned_events() {
            let key = planned.key.as_str();
            if listed_keys.contains(key) && !drifted_keys.contains(key) {
                tally.fail_with_reason(
                    &planned.event,
                    format!("{key} is wrongly listed as drifted"),
                );
            }
        }
        tally.finish(format_count(listed_keys.len() as u64, "key"))
    }
}
