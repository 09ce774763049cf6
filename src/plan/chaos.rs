//! Plans chaos cells: generates their schedules, and makes their negative controls small.

use std::collections::BTreeMap;

use serde_json::json;

use super::{LeaseKind, Plan, Unit, UnitRole};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::chaos::{ChaosSpec, Environment, Step, StepFrame, StepKind};
use crate::checks::spec::cut::ServerRole;
use crate::evidence::hashing::sha256_of;
use crate::names::BrokerKind;
use crate::names::identity::{Suffix, UnitId};
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::model::{WorkerSpec, Workload};
use crate::suite::definition::program::ServiceSpec;
use crate::suite::definition::vocabulary::PATTERN_WITHOUT_DATABASE;

const CONTROL_EVENTS: u32 = 20;
/// Up to this size, a `state` control is cheaper than a small one with two references of its own.
const STATE_CONTROL_EVENTS: u32 = 1000;

type UnitsById<'a> = BTreeMap<&'a str, &'a Unit>;

impl Unit {
    pub(crate) fn chaos(&self) -> Option<&ChaosSpec> {
        ChaosSpec::find(&self.faults)
    }

    /// Whether its schedule was generated for a service that seems not to use PostgreSQL.
    pub(crate) fn chaos_avoids_database(&self) -> bool {
        let Some(spec) = self.chaos() else { return false };
        let consumer = self.workers.get(&spec.worker);
        // A saved plan lacks some `env` values, so its steps must confirm the guess.
        consumer.is_some_and(|consumer| avoids_database(spec, consumer))
            && !spec.steps.iter().any(|step| needs_database(step) || is_at_commit(step))
    }
}

fn avoids_database(spec: &ChaosSpec, consumer: &WorkerSpec) -> bool {
    let service = consumer.program.as_ref();
    spec.seed.is_some() && service.is_some_and(ServiceSpec::has_only_outside_stores)
}

fn needs_database(step: &Step) -> bool {
    matches!(step.fault, StepKind::SqlError | StepKind::Outage | StepKind::DatabaseRestart)
}

fn is_at_commit(step: &Step) -> bool {
    matches!(step.at, Some(StepFrame::BeforeCommit | StepFrame::AfterCommit))
}

/// A step at PostgreSQL would never be confirmed, so it moves to the ACK or the broker, or is left
/// out. If no other step would remain, they all stay, and the cell is inconclusive.
fn move_off_database(steps: &mut Vec<Step>) {
    if steps.iter().all(needs_database) {
        return;
    }
    steps.retain(|step| !needs_database(step));
    for step in steps {
        if is_at_commit(step) {
            step.at = Some(StepFrame::BeforeAck);
            step.skip = None;
        }
        if step.link == Some(ServerRole::Database) {
            step.link = Some(ServerRole::Broker);
        }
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
            if avoids_database(spec, consumer) {
                move_off_database(&mut spec.steps);
            }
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
    let UnitRole::Control(control_id) = &full.role else { return };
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
        let full_burst = state.burst.as_ref().and_then(|id| units.get(id.as_str()));
        let burst_id = full_burst.map(|full_burst| {
            let mut burst = small_version(full_burst);
            burst.update_state_check(|spec| spec.references.clone_from(&reference_ids));
            add_small_unit(small_units, burst, "")
        });
        control.update_state_check(|spec| {
            spec.references.clone_from(&reference_ids);
            spec.burst.clone_from(&burst_id);
        });
    }
    *unit_id = add_small_unit(small_units, control, &Suffix::Control(control_id).to_string());
}

/// Returns the unit's id, which is a hash of its content, so that cells share equal units.
fn add_small_unit(
    small_units: &mut BTreeMap<String, Unit>,
    mut unit: Unit,
    suffix: &str,
) -> String {
    let hash = sha256_of(json!(unit).to_string().as_bytes());
    let family = format!("small-{}", &hash[..12]);
    let target = format!("{}-{}", unit.broker, unit.server.pin);
    unit.id = UnitId::new(&family, &target).to_string() + suffix;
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

#[cfg(test)]
mod tests {
    use super::*;

    fn moved(steps: serde_json::Value) -> serde_json::Value {
        let mut steps: Vec<Step> = serde_json::from_value(steps).expect("steps");
        move_off_database(&mut steps);
        json!(steps)
    }

    #[test]
    fn steps_at_the_database_move_to_the_broker_unless_none_would_remain() {
        let outage = json!({"fault": "outage", "event": 2});
        let steps = json!([
            {"fault": "kill", "event": 1, "at": "after_commit", "skip": 2},
            outage,
            {"fault": "cut", "event": 3, "link": "database"},
        ]);
        let expected = json!([
            {"fault": "kill", "event": 1, "at": "before_ack"},
            {"fault": "cut", "event": 3, "link": "broker"},
        ]);
        assert_eq!(moved(steps), expected);
        assert_eq!(moved(json!([outage])), json!([outage]));
    }
}
