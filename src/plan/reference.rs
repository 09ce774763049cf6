//! Plans the two fault-free reference units that the `state` check compares with. Cells with the
//! same service and workload share them, and the control that withholds an event.

use std::collections::BTreeMap;

use serde_json::json;

use super::{Cell, LeaseKind, Plan, REDRIVER, Unit, UnitKind};
use crate::checks::drained::DrainedSpec;
use crate::checks::state::StateSpec;
use crate::checks::{CheckSpec, PinSubject};
use crate::evidence::seal::sha256_of;
use crate::names::Role;
use crate::suite::model::{Phase, Presence, Until};

const PREFIX: &str = "fault-free-";
const SECOND: &str = "+again";

impl Cell {
    /// The ids of its fault-free units.
    pub(crate) fn baselines(&self) -> impl Iterator<Item = String> + Clone + use<> {
        let second = self.baseline.starts_with(PREFIX).then(|| self.baseline.clone() + SECOND);
        std::iter::once(self.baseline.clone()).chain(second)
    }
}

impl Unit {
    pub(crate) fn state(&self) -> Option<&StateSpec> {
        self.checks.iter().find_map(|check| match check {
            CheckSpec::State(spec) => Some(spec),
            _ => None,
        })
    }

    pub(crate) fn change_state(&mut self, change: impl Fn(&mut StateSpec)) {
        for check in &mut self.checks {
            if let CheckSpec::State(spec) = check {
                change(spec);
            }
        }
    }
}

pub(super) fn attach(mut plan: Plan) -> Plan {
    if plan.units.iter().all(|unit| unit.state().is_none()) {
        return plan;
    }
    let mut added = BTreeMap::new();
    for cell in &mut plan.cells {
        let subject = plan.units.iter().find(|unit| unit.id == cell.subject);
        let Some(first) = subject.and_then(|subject| reference(subject, &cell.baseline)) else {
            continue;
        };
        cell.baseline.clone_from(&first.id);
        let references: Vec<String> = cell.baselines().collect();
        let mut second = Unit { id: references[1].clone(), seed: 2, ..first.clone() };
        second.change_state(|spec| spec.references = vec![first.id.clone()]);
        for unit in &mut plan.units {
            let is_subject = cell.subjects().any(|id| *id == unit.id);
            let control = cell.controls.iter_mut().find(|control| control.unit == unit.id);
            if !is_subject && control.is_none() {
                continue;
            }
            unit.change_state(|spec| spec.references.clone_from(&references));
            let Some(state) = unit.state().cloned() else { continue };
            let Some(event) = state.withheld else { continue };
            let id = format!("{}~without-{event}", first.id);
            let mut own = Unit { id, kind: unit.kind.clone(), records: None, ..first.clone() };
            own.change_state(|spec| spec.clone_from(&state));
            control.map_or(&mut cell.subject, |control| &mut control.unit).clone_from(&own.id);
            added.insert(own.id.clone(), own);
        }
        added.extend([first, second].map(|unit| (unit.id.clone(), unit)));
    }
    plan.units.splice(..0, added.into_values());
    plan.units.iter_mut().filter(|unit| unit.state().is_some()).for_each(adapt);
    let cells = plan.cells.iter().map(|cell| cell.id.clone()).collect();
    plan.only(&cells)
}

fn adapt(unit: &mut Unit) {
    // The unit waits until it is alone on the shared server, which saves a second boot.
    if unit.lease == LeaseKind::Exclusive && unit.topology.nodes == 1 {
        unit.lease = LeaseKind::Shared;
    }
    if unit.programs().count() == unit.workers.len() {
        unit.scope.pins.retain(|pin| matches!(pin.subject, PinSubject::Server(_)));
    }
}

/// One instance of each consumer and relay receives every event once.
fn reference(subject: &Unit, baseline: &str) -> Option<Unit> {
    let state = StateSpec { references: Vec::new(), withheld: None, ..subject.state()?.clone() };
    let mut unit = subject.clone();
    let mut serving = Vec::new();
    unit.workers.retain(|_, spec| {
        (spec.count, spec.publishes) = (1, None);
        let duty = (spec.role, spec.destination.clone());
        let is_kept = match spec.role {
            Role::Producer => !serving.contains(&duty),
            Role::Consumer => spec.program.is_some() && !serving.contains(&duty),
            role => role == Role::Relay && spec.program.is_some(),
        };
        serving.extend(is_kept.then_some(duty));
        is_kept
    });
    unit.topology.destinations.retain(|name, _| {
        unit.workers.values().any(|spec| spec.destination.as_ref() == Some(name))
    });
    unit.scope.destinations = unit.topology.destinations.keys().cloned().collect();
    if let Some(dlq) = &mut unit.topology.dead_letter {
        (dlq.topic, dlq.subscription) = (Presence::Created, Presence::Created);
        unit.scope.redriver = Some(REDRIVER.to_owned());
    }
    if unit.programs().all(|own| own.poison.is_none()) && unit.workload.bytes.is_empty() {
        unit.workload.poison.clear();
    }
    (unit.workload.again, unit.workload.marked) = (Vec::new(), Vec::new());
    let start = unit.workers.keys().cloned().collect();
    unit.phases = vec![Phase { name: "flow".into(), start, until: Until::Drained, stop: vec![] }];
    unit.checks = vec![CheckSpec::State(state), CheckSpec::Drained(DrainedSpec {})];
    (unit.faults, unit.scope.faults, unit.waits) = Default::default();
    (unit.scope.drained, unit.scope.path, unit.scope.ack_timeout_ms) = (true, None, None);
    (unit.server.then, unit.database.then) = (None, None);
    unit.lease = if unit.topology.nodes > 1 { LeaseKind::Exclusive } else { LeaseKind::Shared };
    unit.database_lease = LeaseKind::Shared;
    let consumer = unit.workers.iter().find(|(_, spec)| spec.role == Role::Consumer);
    unit.records = consumer.map(|(name, _)| name.clone());
    let what = json!([unit.topology, unit.workload, unit.workers, unit.checks, unit.limits]);
    // Recorded frames serve to choose crash points. A chaos run has none, and may be long.
    let is_unrecorded = unit.records.take_if(|_| subject.chaos().is_some()).is_some();
    let what = if is_unrecorded { json!([what, "unrecorded"]) } else { what };
    let place = baseline.split_once('@').map_or("", |(_, place)| place);
    let id = format!("{PREFIX}{}@{place}", &sha256_of(what.to_string().as_bytes())[..8]);
    Some(Unit { id, kind: UnitKind::Baseline, seed: 1, ..unit })
}
