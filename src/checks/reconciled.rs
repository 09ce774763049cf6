//! Check `reconciled`: reconciliation reports drift for the keys of the given events and no others.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::final_reads_done;
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{EventSet, Grade};

/// Requires reconciliation to list the keys of these events and no others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReconciledSpec {
    /// The events whose keys drifted.
    pub of: EventSet,
}

impl Check for ReconciledSpec {
    fn name(&self) -> &'static str {
        "reconciled"
    }

    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected =
            format!("drift reported for each event's key (set `{}`) and no other", self.of);
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        if !final_reads_done(history) {
            return tally.unknown("the drift list was not fully read");
        }
        let listed_keys: BTreeSet<&str> = history
            .events()
            .filter_map(|event| match event {
                Event::DriftRow { entity, .. } => Some(entity.as_str()),
                _ => None,
            })
            .collect();
        let events = history.ids(self.of);
        let drifted = history.planned().filter(|planned| events.contains(&planned.event));
        let key_by_event: BTreeMap<&str, &str> =
            drifted.map(|planned| (planned.event.as_str(), planned.key.as_str())).collect();
        for (event, key) in &key_by_event {
            tally.examined();
            if !listed_keys.contains(key) {
                tally.broken_because(event, format!("{key} is missing from the drift list"));
            }
        }
        let drifted_keys: BTreeSet<&str> = key_by_event.into_values().collect();
        for planned in history.planned() {
            let key = planned.key.as_str();
            if listed_keys.contains(key) && !drifted_keys.contains(key) {
                tally.broken_because(&planned.event, format!("{key} is wrongly listed as drifted"));
            }
        }
        tally.decide(counted(listed_keys.len() as u64, "key"))
    }
}
