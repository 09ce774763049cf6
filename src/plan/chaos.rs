//! Plans chaos cells: generates their schedules, and makes their negative controls small.

use std::collections::BTreeMap;

use serde_json::json;

use super::{LeaseKind, Plan, Unit, UnitKind};
use crate::evidence::seal::sha256_of;
use crate::names::BrokerKind;
use crate::spec::FaultSpec;
use crate::spec::chaos::{ChaosSpec, Setting};
use crate::suite::control::Story;
use crate::suite::vocabulary::WITHOUT_DATABASE;

const CONTROL_EVENTS: u32 = 20;
/// Up to this size, a `state` control is cheaper than a small one with two references of its own.
const STATE_CONTROL_EVENTS: u32 = 1000;

impl Unit {
    pub(crate) fn chaos(&self) -> Option<&ChaosSpec> {
        ChaosSpec::of(&self.faults)
    }
}

/// Fills in the steps, so that a saved plan does not depend on the generator.
pub(super) fn schedule(story: &mut Story, broker: BrokerKind, events: u32) {
    for fault in &mut story.faults {
        if let FaultSpec::Chaos(spec) = fault
            && let Some(consumer) = story.workers.get(&spec.worker)
        {
            spec.steps = spec.schedule(Setting::of(broker, &story.topology, consumer), events);
        }
    }
}

pub(super) fn attach(mut plan: Plan) -> Plan {
    if plan.units.iter().all(|unit| unit.chaos().is_none()) {
        return plan;
    }
    for unit in &mut plan.units {
        // The unit waits until it is alone on the shared broker, which saves a second boot.
        if unit.chaos().is_some() && unit.topology.nodes == 1 {
            unit.lease = LeaseKind::Shared;
        }
    }
    let units: BTreeMap<&str, &Unit> = plan.units.iter().map(|own| (&*own.id, own)).collect();
    let mut added = BTreeMap::new();
    let mut add = |mut unit: Unit, suffix: &str| {
        let hash = sha256_of(json!(unit).to_string().as_bytes());
        unit.id = format!("small-{}@{}-{}{suffix}", &hash[..12], unit.broker, unit.server.pin);
        added.entry(unit.id.clone()).or_insert(unit).id.clone()
    };
    for cell in &mut plan.cells {
        if units.get(&*cell.subject).is_none_or(|unit| unit.chaos().is_none()) {
            continue;
        }
        let controls = cell.controls.iter_mut().map(|own| (&mut own.unit, Some(&own.caught_by)));
        // With `--only-controls`, the subject is a control.
        for (id, caught_by) in controls.chain([(&mut cell.subject, None)]) {
            let Some(full) = units.get(id.as_str()) else { continue };
            let UnitKind::Control(name) = &full.kind else { continue };
            let mut unit = small(full);
            unit.checks.retain(|check| caught_by.is_none_or(|own| *own == check.name()));
            if let Some(state) = unit.state() {
                if full.chaos().is_none() && full.workload.events <= STATE_CONTROL_EVENTS {
                    continue;
                }
                let mut references = Vec::new();
                for reference in state.references.iter().filter_map(|id| units.get(id.as_str())) {
                    let mut own = Unit { seed: reference.seed, ..small(reference) };
                    own.change_state(|spec| spec.references.clone_from(&references));
                    references.push(add(own, ""));
                }
                unit.change_state(|spec| spec.references.clone_from(&references));
            }
            *id = add(unit, &format!("~{name}"));
        }
    }
    plan.units.splice(..0, added.into_values());
    let cells = plan.cells.iter().map(|cell| cell.id.clone()).collect();
    plan.only(&cells)
}

/// The unit without its schedule, on a few events, and without anything that names its cell.
fn small(full: &Unit) -> Unit {
    let mut unit = Unit { id: String::new(), seed: 1, waits: Vec::new(), ..full.clone() };
    unit.faults.retain(|fault| !matches!(fault, FaultSpec::Chaos(_)));
    unit.scope.faults.clone_from(&unit.faults);
    unit.database_lease = LeaseKind::Shared;
    (unit.limits.deadline_s, unit.limits.deliveries, unit.scope.delivery_cap) = (120, 2000, 2000);
    let (workload, events) = (&mut unit.workload, full.workload.events.min(CONTROL_EVENTS));
    (workload.events, workload.keys) = (events, workload.keys.min(events));
    workload.poison.retain(|event| *event <= events);
    workload.marked.retain(|event| *event <= events);
    workload.bytes.retain(|own| own.event <= events);
    workload.again.retain(|own| own.event <= events);
    unit.change_state(|spec| spec.withheld = spec.withheld.map(|event| event.min(events)));
    for worker in unit.workers.values_mut() {
        let has_database = worker.pattern.as_deref() != Some(WITHOUT_DATABASE);
        for options in worker.options.values_mut() {
            options.retain(|name, _| match name.as_str() {
                "publish_every_ms" | "publish_rate" | "batch_size" | "batch_timeout_ms" => false,
                "batch_events" | "report" | "stock" | "lease_ms" => has_database,
                _ => true,
            });
        }
        // A second process would only add a rebalance, and the pattern refuses a provider.
        if !has_database {
            (worker.count, unit.topology.provider) = (1, None);
        }
    }
    unit
}
