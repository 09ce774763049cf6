//! The `agrees` check: each key in a read model must match that key's newest effect.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{EffectAmount, final_reads_done};
use crate::checks::{Check, Finding, Missing, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, ReadKind};
use crate::names::EvidenceSource;

/// Compares a snapshot read model, including its versions, with the effects it was built from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AgreesSpec {}

impl Check for AgreesSpec {
    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = String::from("every key in the read model to match its latest effect");
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        if !final_reads_done(history) {
            return tally.finish_undecided(Missing::AuditTable);
        }
        let read_model: BTreeMap<(&str, &str), (i64, i64)> = history
            .events()
            .filter_map(|event| match event {
                Event::SnapshotRow { destination, entity, version, amount } => {
                    Some(((destination.as_str(), entity.as_str()), (*version, *amount)))
                }
                _ => None,
            })
            .collect();
        let mut drifted_keys = BTreeSet::new();
        for ((destination, key), newest) in newest_effects(history, &mut tally) {
            tally.count_item();
            let snapshot = read_model.get(&(destination.as_str(), key.as_str())).copied();
            if snapshot.is_some_and(|(version, amount)| newest.matches(version, amount)) {
                continue;
            }
            let actual = match snapshot {
                Some((version, amount)) => describe(amount, Some(version)),
                None => String::from("missing"),
            };
            let expected = describe(newest.amount, newest.version);
            tally.fail_check(format!("{key} is {actual} for `{destination}`, expected {expected}"));
            drifted_keys.insert(key);
        }
        for planned in
            history.planned_events().filter(|planned| drifted_keys.contains(&planned.key))
        {
            tally.fail_event(&planned.event);
        }
        tally.finish(format_count(read_model.len() as u64, "snapshot"))
    }
}

fn describe(amount: i64, version: Option<i64>) -> String {
    match version {
        Some(version) => format!("{amount} at version {version}"),
        None => amount.to_string(),
    }
}

/// The message property that holds the version of the message's key.
const VERSION_PROPERTY: &str = "ce_sequence";

#[derive(Clone, Copy)]
struct Effect {
    workload_index: usize,
    /// `None` if the message has no version.
    version: Option<i64>,
    amount: i64,
}

impl Effect {
    fn matches(self, version: i64, amount: i64) -> bool {
        amount == self.amount && self.version.is_none_or(|expected| version == expected)
    }
}

/// The newest effect by group and key. "Newest" follows the workload's order and not the commit
/// order, because an old event can be processed late.
fn newest_effects(history: &History, tally: &mut Tally) -> BTreeMap<(String, String), Effect> {
    let mut workload: BTreeMap<&str, (usize, Option<i64>)> = BTreeMap::new();
    for (index, planned) in history.planned_events().enumerate() {
        let version = planned.properties.get(VERSION_PROPERTY).and_then(|text| text.parse().ok());
        workload.insert(planned.event.as_str(), (index, version));
    }
    let mut effects: BTreeMap<(String, String), Effect> = BTreeMap::new();
    for row in history.audit_rows(ReadKind::Final).filter(|row| row.operation == "INSERT") {
        let Some(&(workload_index, version)) = workload.get(row.event.as_str()) else { continue };
        let Some(EffectAmount { entity: key, amount, .. }) = EffectAmount::from_audit_row(row)
        else {
            tally.mark_undecided(&row.event, "its audit row has no per-event amount");
            continue;
        };
        let effect = Effect { workload_index, version, amount };
        let newest = effects.entry((row.destination.clone(), key)).or_insert(effect);
        if newest.workload_index <= workload_index {
            *newest = effect;
        }
    }
    effects
}
