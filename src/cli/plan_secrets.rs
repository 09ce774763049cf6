//! Keeps secrets out of a plan, and checks its `{env:NAME}` references before a run.

use std::collections::{BTreeMap, BTreeSet};

use super::hidden::HIDE;
use crate::evidence::secrets;
use crate::plan::Plan;

/// Visits the command and the variables or options of each process.
fn each_process(
    plan: &mut Plan,
    mut visit: impl FnMut(&mut [String], &mut BTreeMap<String, String>),
) {
    for worker in plan.units.iter_mut().flat_map(|unit| unit.workers.values_mut()) {
        if let Some(program) = &mut worker.program {
            visit(&mut program.command, &mut program.env);
            visit(&mut program.migrate, &mut BTreeMap::new());
        }
        for options in worker.options.values_mut() {
            visit(&mut [], options);
        }
    }
    crate::plan::images::each_process(plan, visit);
}

/// Registers the plan's secrets for redaction, and replaces literal ones with references.
pub(super) fn externalized(mut plan: Plan) -> Plan {
    let names = plan.units.iter().flat_map(|unit| {
        unit.workers.keys().chain(unit.topology.destinations.keys()).chain([&unit.id])
    });
    secrets::keep_identifiers(names.chain(plan.cells.iter().map(|cell| &cell.id)).cloned());
    // One process can repeat the secret of a later one under a harmless name.
    each_process(&mut plan, |command, env| secrets::register_process(command, env));
    each_process(&mut plan, |command, env| {
        secrets::externalize(command, env);
    });
    for (name, value) in plan.cells.iter_mut().flat_map(|cell| &mut cell.values) {
        *value = secrets::hide_setting(name, value);
    }
    plan
}

/// Names every variable that the plan needs and the environment lacks.
pub(super) fn require_variables(plan: &Plan) -> Result<(), Vec<String>> {
    let mut plan = plan.clone();
    for unit in &mut plan.units {
        for worker in unit.workers.values_mut() {
            worker.options.retain(|broker, _| *broker == unit.broker);
        }
    }
    let mut missing = BTreeSet::new();
    each_process(&mut plan, |command, env| {
        for text in command.iter().chain(env.values()) {
            missing.extend(secrets::unresolved(text));
        }
    });
    if missing.is_empty() { Ok(()) } else { Err(missing.into_iter().collect()) }
}

/// The plan as a run would store it.
pub(super) fn redacted(plan: Plan) -> Result<Plan, String> {
    let whole = serde_json::to_value(&plan).map_err(|error| error.to_string())?;
    let Some(redacted) = secrets::without_own(&whole) else { return Ok(plan) };
    serde_json::from_value(redacted).map_err(|error| {
        format!("a pattern in {HIDE} redacts a required value: {error}; narrow it")
    })
}
