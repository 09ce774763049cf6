//! Keeps secrets and a service's inputs out of a saved plan, and resolves the references that
//! stand for them.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rayon::prelude::*;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::evidence::secrets::{self, UnsetVariable};
use crate::names::erased;
use crate::plan::Plan;
use crate::suite::LoadedFiles;
use crate::suite::definition::program::{SampleMessage, ServiceSpec, read_samples_file};
use crate::suite::definition::request::RequestLine;

/// The environment variable that names a file of redaction patterns, one regex per line.
pub(crate) const REDACTION_VARIABLE: &str = "ACKPROOF_HIDE";

/// Visits the command and the variables or options of each process.
fn for_each_process(
    plan: &mut Plan,
    mut visit: impl FnMut(&mut [String], &mut BTreeMap<String, String>),
) {
    for worker in plan.units.iter_mut().flat_map(|unit| unit.workers.values_mut()) {
        if let Some(program) = &mut worker.program {
            visit(&mut program.command, &mut program.env);
            visit(&mut program.migrate, &mut BTreeMap::new());
            visit(&mut [], &mut program.request_headers);
            for line in program.request_lines_mut() {
                visit(std::slice::from_mut(line), &mut BTreeMap::new());
            }
            for command in program.store_commands_mut() {
                visit(command.as_mut_slice(), &mut BTreeMap::new());
            }
        }
        for options in worker.options.values_mut() {
            visit(&mut [], options);
        }
    }
    for script in plan.units.iter_mut().filter_map(|unit| unit.workload.script.as_mut()) {
        for (_, options) in script.options_by_role_mut() {
            visit(&mut [], options);
        }
    }
    crate::plan::images::visit_image_commands(plan, visit);
}

pub(super) fn services(plan: &mut Plan) -> impl Iterator<Item = &mut ServiceSpec> {
    let workers = plan.units.iter_mut().flat_map(|unit| unit.workers.values_mut());
    workers.filter_map(|worker| worker.program.as_mut())
}

/// Registers the values of a program's commands, variables and messages, which it may log.
fn register_inputs(service: &ServiceSpec) {
    let names = service.database_name.iter().chain(&service.database_user).chain(&service.group);
    names.chain(&service.topics).for_each(|name| secrets::protect_plain_name(name));
    service.commands().for_each(|command| secrets::register_arguments(command));
    for value in service.env.values() {
        secrets::register_variable(value);
    }
    // An unreadable file is reported before the run starts.
    let saved_samples = service.samples_file.as_deref().map(read_samples_file);
    let saved_samples = saved_samples.and_then(Result::ok).unwrap_or_default();
    let samples = service.samples.iter().chain(&saved_samples);
    let keys_and_values = samples.clone().flat_map(|sample| sample.key.iter().chain(&sample.value));
    for template in keys_and_values.chain(&service.message).chain(&service.poison) {
        secrets::register_sample("", template);
    }
    for line in service.request_lines().filter_map(|text| RequestLine::parse(text).ok()) {
        secrets::register_path(line.target);
        let parameters = line.target.split(['?', '&']).filter_map(|pair| pair.split_once('='));
        for (name, template) in parameters.chain([("", line.body)]) {
            secrets::register_sample(name, template);
        }
    }
    for (name, template) in
        samples.clone().flat_map(|sample| &sample.headers).chain(&service.request_headers)
    {
        secrets::register_sample(name, template);
    }
    // These can be large, and the search has a size limit, so they come last.
    samples.for_each(register_binary_fields);
    let responses = service.http.iter().flat_map(|endpoint| &endpoint.responses);
    responses.filter_map(|response| response.body.as_deref()).for_each(secrets::register_response);
}

fn register_binary_fields(sample: &SampleMessage) {
    let headers = sample.raw_headers.iter().map(|header| &header.base64);
    for encoded in sample.base64.iter().chain(&sample.key_base64).chain(headers) {
        secrets::register_sample("", encoded);
        let bytes = STANDARD.decode(encoded).unwrap_or_default();
        let texts = bytes.utf8_chunks().flat_map(|chunk| chunk.valid().split(char::is_control));
        texts.for_each(|text| secrets::register_sample("", text));
    }
}

/// Registers the plan's secrets for redaction, and replaces literal ones with references.
pub(crate) fn externalize(mut plan: Plan) -> Plan {
    let names = plan.units.iter().flat_map(|unit| {
        unit.workers.keys().chain(unit.topology.destinations.keys()).chain([&unit.id])
    });
    secrets::protect_identifiers(names.chain(plan.cells.iter().map(|cell| &cell.id)).cloned());
    super::private_data::register(&plan);
    let mut registered = BTreeSet::new();
    for program in services(&mut plan) {
        let reference = program.inputs_reference();
        let arguments = program.arguments_reference();
        if registered.insert((reference.clone(), arguments.clone(), program.samples_file.clone())) {
            register_inputs(program);
        }
        program.written_inputs = Some(reference);
        program.written_arguments.get_or_insert(arguments);
    }
    // One process can repeat the secret of a later one under a harmless name.
    for_each_process(&mut plan, |command, env| secrets::register_process(command, env));
    for_each_process(&mut plan, |command, env| {
        secrets::externalize(command, env);
    });
    for program in services(&mut plan) {
        let planned = program.arguments_reference();
        program.written_arguments.take_if(|written| *written == planned);
    }
    for (name, value) in plan.cells.iter_mut().flat_map(|cell| &mut cell.values) {
        *value = secrets::redact_setting(name, value);
    }
    plan
}

/// The plan as `plan.json` stores it.
pub(crate) fn without_inputs(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    for program in services(&mut plan) {
        program.withhold_inputs();
        program.withhold_arguments();
    }
    plan
}

/// Completes a saved plan from its suites, which are loaded only if it has a service.
/// Returns false if they no longer have the same inputs.
pub(crate) fn restore_inputs(plan: &mut Plan, load_suites: impl FnOnce() -> LoadedFiles) -> bool {
    if services(plan)
        .all(|program| program.withheld_inputs().or(program.withheld_arguments()).is_none())
    {
        return true;
    }
    let suites = load_suites();
    let mut originals = BTreeMap::new();
    for (_, _, scenario) in suites.scenarios() {
        let workers = scenario.workers.values().map(|worker| &worker.value.program);
        let controls = scenario.controls.iter();
        let overrides = controls.flat_map(|control| control.value.change.workers.values());
        for program in workers.chain(overrides.map(|worker| &worker.program)).flatten() {
            originals.insert(program.inputs_reference(), program);
            originals.insert(program.arguments_reference(), program);
        }
    }
    for program in services(plan) {
        if let Some(reference) = program.withheld_inputs() {
            let Some(&original) = originals.get(reference) else { return false };
            program.restore_inputs(original);
        }
        if let Some(reference) = program.withheld_arguments() {
            let Some(&original) = originals.get(reference) else { return false };
            program.restore_arguments(original);
        }
    }
    true
}

#[derive(Debug, thiserror::Error)]
#[error("{}\nnothing was run", Vec::from_iter(.0.iter().map(ToString::to_string)).join("\n"))]
pub(crate) struct MissingVariables(Vec<UnsetVariable>);

/// Refuses to run a plan whose variables are not all set.
pub(crate) fn require_variables(plan: &Plan) -> Result<(), MissingVariables> {
    let missing = missing_variables(plan);
    if missing.is_empty() { Ok(()) } else { Err(MissingVariables(missing)) }
}

/// The variables that the plan needs and the environment lacks.
pub(crate) fn missing_variables(plan: &Plan) -> Vec<UnsetVariable> {
    let mut plan = plan.clone();
    for unit in &mut plan.units {
        for worker in unit.workers.values_mut() {
            worker.options.retain(|broker, _| *broker == unit.broker);
        }
    }
    let mut missing = Vec::new();
    for_each_process(&mut plan, |command, env| {
        for text in command.iter().chain(env.values()) {
            missing.extend(secrets::unresolved_references(text));
        }
    });
    missing.sort_by_key(ToString::to_string);
    missing.dedup();
    missing
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum RedactionError {
    #[error(transparent)]
    Serialize(serde_json::Error),
    #[error("a pattern in {REDACTION_VARIABLE} redacts a required value: {0}; narrow it")]
    RequiredValue(serde_json::Error),
}

/// Applies the user's redaction patterns, if there are any. `None` if the value is unchanged.
pub(crate) fn redact<T: Serialize + DeserializeOwned>(
    value: &T,
) -> Result<Option<T>, RedactionError> {
    let json = serde_json::to_value(value).map_err(RedactionError::Serialize)?;
    let redacted = secrets::redact_document(&json).map(erased::from_value::<T>);
    redacted.transpose().map_err(RedactionError::RequiredValue)
}

/// Like [`redact`], but first searches one cell or unit at a time. As a JSON value, a whole plan
/// needs several times its own memory, and most plans have nothing to redact.
pub(crate) fn redact_plan(plan: &Plan) -> Result<Option<Plan>, RedactionError> {
    fn is_unchanged(part: &impl Serialize) -> bool {
        serde_json::to_value(part).is_ok_and(|json| secrets::redact_document(&json).is_none())
    }
    // Every field is named, so that a new one cannot escape the search.
    let Plan { version, seed, suite_hash, profile, left_out, declared_clients, cells, units } =
        plan;
    let header = (version, seed, suite_hash, profile, left_out, declared_clients);
    let has_nothing_to_redact = is_unchanged(&header)
        && cells.par_iter().all(is_unchanged)
        && units.par_iter().all(is_unchanged);
    if has_nothing_to_redact { Ok(None) } else { redact(plan) }
}
