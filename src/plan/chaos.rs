//! Plans chaos cells: generates their schedules, and makes their negative controls small.

use std::collections::BTreeMap;

use serde_json::json;

use super::{LeaseKind, Plan, Unit, UnitKind};
use crate::evidence::hashing::sha256_of;
use crate::names::BrokerKind;
use crate::spec::FaultSpec;
use crate::spec::chaos::{ChaosSpec, Environment};
use crate::suite::effective_scenario::EffectiveScenario;
use crate::suite::model::Workload;
use crate::suite::vocabulary::PATTERN_WITHOUT_DATABASE;

const CONTROL_EVENTS: u32 = 20;
/// Up to this size, a `state` control is cheaper than a small one with two references of its own.
const STATE_CONTROL_EVENTS: u32 = 1000;

type UnitsById<'a> = BTreeMap<&'a str, &'a Unit>;

impl Unit {
    pub(crate) fn chaos(&self) -> Option<&ChaosSpec> {
        ChaosSpec::find(&self.faults)
    }
}

/// Fills in the steps, so that a saved plan does not depend on the generator.
pub(super) fn generate_schedules(
    variant: &mut EffectiveScenario,
    broker: BrokerKind,
    workload: &Workload,
) {
    for fault in &mut variant.faults {
        if let FaultSpec::Chaos(spec) = fault
            && let Some(consumer) = variant.workers.get(&spec.worker)
        {
            let environment = Environment::for_consumer(broker, &variant.topology, consumer);
            spec.steps = spec.schedule(environment, workload.events, workload.keys);
        }
    }
}

/// Moves chaos units to the shared broker, and replaces their controls with small ones.
pub(super) fn adapt_units(mut plan: Plan) -> Plan {
    if plan.units.iter().all(|unit| unit.chaos().is_none()) {
        return plan;
    }
    for unit in &mut plan.units {
        // The unit waits until it is alone on the shared broker, which saves a second boot.
        if unit.chaos().is_some() && unit.topology.nodes == 1 {
            unit.lease = LeaseKind::Shared;
        }
    }
    let units: UnitsById<'_> = plan.units.iter().map(|unit| (unit.id.as_str(), unit)).collect();
    let mut small_units = BTreeMap::new();
    for cell in &mut plan.cells {
        if units.get(cell.subject.as_str()).is_none_or(|unit| unit.chaos().is_none()) {
            continue;
        }
        for control in &mut cell.controls {
            let caught_by = Some(control.caught_by.as_str());
            replace_control(&mut control.unit, caught_by, &units, &mut small_units);
        }
        // With `--only-controls`, the subject is a control.
        replace_control(&mut cell.subject, None, &units, &mut small_units);
    }
    plan.units.splice(..0, small_units.into_values());
    plan.without_unused_units()
}

/// If `unit_id` names a control, adds a small version of it and points `unit_id` there.
fn replace_control(
    unit_id: &mut String,
    caught_by: Option<&str>,
    units: &UnitsById<'_>,
    small_units: &mut BTreeMap<String, Unit>,
) {
    let Some(full) = units.get(unit_id.as_str()) else { return };
    let UnitKind::Control(control_id) = &full.kind else { return };
    let mut control = small_version(full);
    control.checks.retain(|check| caught_by.is_none_or(|name| name == check.name()));
    if let Some(state) = control.state_check() {
        if full.chaos().is_none() && full.workload.events <= STATE_CONTROL_EVENTS {
            return;
        }
        let mut reference_ids = Vec::new();
        for full_reference in state.references.iter().filter_map(|id| units.get(id.as_str())) {
            let mut reference = Unit { seed: full_reference.seed, ..small_version(full_reference) };
            reference.update_state_check(|spec| spec.references.clone_from(&reference_ids));
            reference_ids.push(add_small_unit(small_units, reference, ""));
        }
        control.update_state_check(|spec| spec.references.clone_from(&reference_ids));
    }
    *unit_id = add_small_unit(small_units, control, &format!("~{control_id}"));
}

/// Returns the unit's id, which is a hash of its content, so that cells share equal units.
fn add_small_unit(
    small_units: &mut BTreeMap<String, Unit>,
    mut unit: Unit,
    suffix: &str,
) -> String {
    let hash = sha256_of(json!(unit).to_string().as_bytes());
    unit.id = format!("small-{}@{}-{}{suffix}", &hash[..12], unit.broker, unit.server.pin);
    small_units.entry(unit.id.clone()).or_insert(unit).id.clone()
}

/// The unit without its schedule, on a few events, and without anything that names its cell.
fn small_version(full: &Unit) -> Unit {
    let mut unit = Unit { id: String::new(), seed: 1, waits: Vec::new(), ..full.clone() };
    unit.faults.retain(|fault| !matches!(fault, FaultSpec::Chaos(_)));
    unit.scope.faults.clone_from(&unit.faults);
    unit.database_lease = LeaseKind::Shared;
    unit.limits.deadline_s = 120;
    unit.limits.deliveries = 2000;
    unit.scope.delivery_cap = unit.limits.deliveries;

    let events = full.workload.events.min(CONTROL_EVENTS);
    unit.workload.events = events;
    unit.workload.keys = full.workload.keys.min(events);
    unit.workload.poison.retain(|event| *event <= events);
    unit.workload.marked.retain(|event| *event <= events);
    unit.workload.bytes.retain(|payload| payload.event <= events);
    unit.workload.again.retain(|duplicate| duplicate.event <= events);
    unit.update_state_check(|spec| spec.withheld = spec.withheld.map(|event| event.min(events)));

    for worker in unit.workers.values_mut() {
        let has_database = worker.pattern.as_deref() != Some(PATTERN_WITHOUT_DATABASE);
        for options in worker.options.values_mut() {
            options.retain(|name, _| match name.as_str() {
                "publish_every_ms" | "publish_rate" | "batch_size" | "batch_timeout_ms" => false,
                "batch_events" | "report" | "stock" | "lease_ms" => has_database,
                _ => true,
            });
        }
        // A second process would only add a rebalance, and the pattern refuses a provider.
        if !has_database {
            worker.count = 1;
            unit.topology.provider = None;
        }
    }
    unit
}
