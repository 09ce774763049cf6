//! Hashes what a scenario does, independently of its wording, seed and version pins, so that
//! reports can detect an edited scenario.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::external::timers::as_written;
use super::official::OfficialSet;
use super::{Plan, Unit, UnitRole};
use crate::evidence::hashing::sha256_of;
use crate::names::identity::{CellId, Suffix};

/// A scenario, or one of its controls, with the client libraries that run it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ScenarioKey {
    /// `property/scenario@broker`, followed by `~control` for a control.
    pub(crate) name: String,
    pub(super) client: String,
    pub(super) producer: String,
}

impl ScenarioKey {
    /// The key of a cell's subject. Reports have the producer and the control only in the cell id.
    pub(crate) fn from_cell_id(cell_id: &str, broker: &str, client: &str) -> Self {
        let id = CellId::parse(cell_id).first_repetition();
        Self {
            name: CellId { target: broker, ..id }.to_string(),
            client: client.to_owned(),
            producer: id.producer().unwrap_or(client).to_owned(),
        }
    }

    pub(crate) fn for_control(&self, id: &str) -> Self {
        Self { name: Suffix::Control(id).after(&self.name), ..self.clone() }
    }
}

/// The fingerprints of a run's scenarios and controls.
#[derive(Debug, Clone)]
pub(crate) enum Fingerprints {
    /// A key has several if `expect_for` gives its versions different checks.
    Planned(BTreeMap<ScenarioKey, BTreeSet<String>>),
    /// The run used the shipped suites unchanged.
    Official(OfficialSet),
}

impl Fingerprints {
    pub(crate) fn from_plans<'a>(plans: impl IntoIterator<Item = &'a Plan>) -> Self {
        let mut by_key: BTreeMap<ScenarioKey, BTreeSet<String>> = BTreeMap::new();
        for plan in plans {
            let units: BTreeMap<&String, &Unit> =
                plan.units.iter().map(|unit| (&unit.id, unit)).collect();
            for cell in &plan.cells {
                let key = ScenarioKey::from_cell_id(
                    &cell.id,
                    &cell.broker.to_string(),
                    &cell.client.library,
                );
                let repeat = cell.rate.as_ref().map(|rate| (rate.others.len() + 1, rate.at_least));
                let criteria = PassCriteria { hazard: cell.hazard, repeat };
                let subjects = cell.subject_ids().map(|unit_id| (key.clone(), unit_id));
                let controls = cell
                    .controls
                    .iter()
                    .map(|control| (key.for_control(&control.id), &control.unit));
                for (key, unit_id) in subjects.chain(controls) {
                    if let Some(unit) = units.get(unit_id) {
                        let hashes = unit_hashes(&as_written(unit), criteria);
                        by_key.entry(key).or_default().insert(hashes.concat());
                    }
                }
            }
        }
        Self::Planned(by_key)
    }

    /// For a report without its plan. Only the shipped suites are known by their hash.
    pub(crate) fn from_suite_hash(suite_hash: &str) -> Option<Self> {
        OfficialSet::with_hash(suite_hash).map(Self::Official)
    }

    pub(crate) fn get(&self, key: &ScenarioKey) -> Option<String> {
        match self {
            Self::Planned(by_key) => Some(by_key.get(key)?.iter().map(String::as_str).collect()),
            Self::Official(official) => official.fingerprint(key),
        }
    }

    /// Whether both know this scenario and it does the same in both.
    pub(crate) fn agree(&self, other: &Self, key: &ScenarioKey) -> bool {
        self.get(key).is_some_and(|fingerprint| Some(fingerprint) == other.get(key))
    }
}

/// What a subject must meet in addition to its checks.
#[derive(Clone, Copy)]
pub(super) struct PassCriteria {
    pub(super) hazard: bool,
    /// The number of repetitions, and how many must pass.
    pub(super) repeat: Option<(usize, u32)>,
}

/// Hashes the publishing workers (second) apart from the rest (first), because they can use
/// another client library. Released lists store these hashes, so a new field of a unit must be
/// null or omitted by default.
pub(super) fn unit_hashes(unit: &Unit, criteria: PassCriteria) -> [String; 2] {
    let mut topology = unit.topology.clone();
    let mut workers = unit.workers.clone();
    // A plan must have the same hashes before and after it is saved.
    for service in workers.values_mut().filter_map(|worker| worker.program.as_mut()) {
        service.withhold_inputs();
        service.withhold_arguments();
        // An older plan lacks it, and another password does not make another scenario.
        service.written_arguments = None;
    }
    let options = workers.values_mut().map(|worker| &mut worker.options);
    for by_broker in options.chain([&mut topology.server, &mut topology.settings]) {
        by_broker.retain(|broker, settings| *broker == unit.broker && !settings.is_empty());
    }
    let (publishers, others): (BTreeMap<_, _>, BTreeMap<_, _>) =
        workers.into_iter().partition(|(_, worker)| worker.role.publishes());
    let criteria = (unit.role == UnitRole::Subject).then_some((criteria.hazard, criteria.repeat));
    let rest = json!({
        "topology": topology,
        "workload": unit.workload,
        "workers": others,
        "phases": unit.phases,
        "faults": unit.faults,
        "checks": unit.checks,
        "limits": unit.limits,
        "criteria": criteria,
    });
    [rest, json!(publishers)].map(|mut value| {
        normalize(&mut value);
        sha256_of(value.to_string().as_bytes())[..16].to_owned()
    })
}

/// Removes null fields and sorts keys, recursively.
fn normalize(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.sort_keys();
            fields.values_mut().for_each(normalize);
        }
        Value::Array(items) => items.iter_mut().for_each(normalize),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::ScenarioKey;

    #[test]
    fn a_key_has_the_control_and_the_producer_but_no_versions() {
        let cell = "a/b@kafka-4.3.1+kafkajs-2.2.4+by-franz-go-1.22.4~no-inbox#2";
        let key = ScenarioKey::from_cell_id(cell, "kafka", "kafkajs");
        assert_eq!((key.name.as_str(), key.producer.as_str()), ("a/b@kafka~no-inbox", "franz-go"));
        let key = ScenarioKey::from_cell_id("a/b@kafka-4.3.1+kafkajs-2.2.4", "kafka", "kafkajs");
        assert_eq!((key.name.as_str(), key.producer.as_str()), ("a/b@kafka", "kafkajs"));
    }
}
