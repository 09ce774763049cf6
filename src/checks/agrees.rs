//! Check `agrees`: a read model has of each key what its newest effect says.
//! Snapshots and the audit trail come in; the events of keys that have drifted come out.
//! It must never take the last effect for the newest: what came late is older all the same.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::{Amount, final_reads_done};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, ReadWhy};
use crate::names::Grade;

/// Compares a snapshot read model, including its versions, with the effects it was built from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AgreesSpec {}

impl Check for AgreesSpec {
    fn name(&self) -> &'static str {
        "agrees"
    }

    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = String::from("every key in the read model to match its latest effect");
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        if !final_reads_done(history) {
            return tally.unknown("the audit table was not fully read");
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
        let mut wrong = BTreeSet::new();
        for ((destination, entity), newest) in newest(history, &mut tally) {
            tally.examined();
            let known = read_model.get(&(destination.as_str(), entity.as_str()));
            let is_right = |(version, amount): &(i64, i64)| {
                *amount == newest.amount && newest.version.is_none_or(|newest| *version == newest)
            };
            if !known.is_some_and(is_right) {
                let shown =
                    |(version, amount): &(i64, i64)| format!("{amount} at version {version}");
                let known = known.map_or(String::from("missing"), shown);
                let right = match newest.version {
                    Some(version) => shown(&(version, newest.amount)),
                    None => newest.amount.to_string(),
                };
                tally.breach(format!("{entity} is {known} for `{destination}`, expected {right}"));
                wrong.insert(entity);
            }
        }
        let own = history.planned().filter(|planned| wrong.contains(&planned.key));
        own.for_each(|planned| tally.broken(&planned.event));
        tally.decide(counted(read_model.len() as u64, "snapshot"))
    }
}

/// The newest effect of a key; in the database it is called the entity.
struct Newest {
    /// Its event's place in the workload.
    nth: usize,
    /// As its message says; none where it does not.
    version: Option<i64>,
    amount: i64,
}

/// The property that says which version of its key a message has.
const VERSION: &str = "ce_sequence";

/// By destination and key, in the order in which the workload has the events.
fn newest(history: &History, tally: &mut Tally) -> BTreeMap<(String, String), Newest> {
    let places: BTreeMap<&str, (usize, Option<i64>)> = history
        .planned()
        .enumerate()
        .map(|(nth, planned)| {
            let version = planned.properties.get(VERSION).and_then(|text| text.parse().ok());
            (planned.event.as_str(), (nth, version))
        })
        .collect();
    let mut newest: BTreeMap<(String, String), Newest> = BTreeMap::new();
    for row in history.audit(ReadWhy::Final).filter(|row| row.operation == "INSERT") {
        let Some((nth, version)) = places.get(row.event.as_str()).copied() else { continue };
        let Some(Amount { entity, amount, .. }) = Amount::of(row) else {
            tally.undecided(&row.event, "its audit row has no per-event amount");
            continue;
        };
        let known = newest.entry((row.destination.clone(), entity));
        let known = known.or_insert(Newest { nth, version, amount });
        if known.nth <= nth {
            *known = Newest { nth, version, amount };
        }
    }
    newest
}
