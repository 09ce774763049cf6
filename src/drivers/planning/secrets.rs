//! Keeps secrets out of a plan, and checks its `{env:NAME}` references before a run.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::evidence::secrets;
use crate::plan::Plan;

/// The environment variable that names a file of redaction patterns, one regex per line.
pub const REDACTION_VARIABLE: &str = "ACKPROOF_HIDE";

/// Visits the command and the variables or options of each process.
fn for_each_process(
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
    crate::plan::images::visit_image_commands(plan, visit);
}

/// Registers the plan's secrets for redaction, and replaces literal ones with references.
pub(crate) fn externalize(mut plan: Plan) -> Plan {
    let names = plan.units.iter().flat_map(|unit| {
        unit.workers.keys().chain(unit.topology.destinations.keys()).chain([&unit.id])
    });
    secrets::protect_identifiers(names.chain(plan.cells.iter().map(|cell| &cell.id)).cloned());
    // One process can repeat the secret of a later one under a harmless name.
    for_each_process(&mut plan, |command, env| secrets::register_process(command, env));
    for_each_process(&mut plan, |command, env| {
        secrets::externalize(command, env);
    });
    for (name, value) in plan.cells.iter_mut().flat_map(|cell| &mut cell.values) {
        *value = secrets::redact_setting(name, value);
    }
    plan
}

/// A message for each variable that the plan needs and the environment lacks.
pub(crate) fn missing_variables(plan: &Plan) -> Vec<String> {
    let mut plan = plan.clone();
    for unit in &mut plan.units {
        for worker in unit.workers.values_mut() {
            worker.options.retain(|broker, _| *broker == unit.broker);
        }
    }
    let mut missing = BTreeSet::new();
    for_each_process(&mut plan, |command, env| {
        for text in command.iter().chain(env.values()) {
            missing.extend(secrets::unresolved_references(text));
        }
    });
    missing.into_iter().collect()
}

/// Applies the user's redaction patterns, if there are any. `None` if the value is unchanged.
pub(crate) fn redact<T: Serialize + DeserializeOwned>(value: &T) -> Result<Option<T>, String> {
    let json = serde_json::to_value(value).map_err(|error| error.to_string())?;
    secrets::redact_document(&json).map(serde_json::from_value::<T>).transpose().map_err(|error| {
        format!("a pattern in {REDACTION_VARIABLE} redacts a required value: {error}; narrow it")
    })
}
