//! Validates the HTTP requests that a program declares.

use crate::checks::spec::FaultSpec;
use crate::names::Role;
use crate::suite::definition::program::ServiceSpec;
use crate::suite::definition::request::{RequestLine, check_header};
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

pub(super) fn validate(
    validator: &mut Validator,
    route: &YamlPath,
    role: Role,
    program: &ServiceSpec,
) {
    if let Some(message) = conflict(validator, role, program) {
        validator.report(Rule::WrongForRole, route, message);
    }
    let mut services = vec![program];
    for (_, worker) in validator.workers() {
        let keeps_running = matches!(worker.role, Role::Consumer | Role::Relay);
        services.extend(worker.program.as_ref().filter(|_| keeps_running));
    }
    let mut errors = Vec::new();
    if let Some(text) = &program.request {
        errors.push(("request", RequestLine::for_events(text, program).err()));
    }
    for (key, texts) in
        [("setup_requests", &program.setup_requests), ("start_requests", &program.start_requests)]
    {
        errors
            .extend(texts.iter().map(|text| (key, RequestLine::to_one_of(text, &services).err())));
    }
    for (name, value) in &program.request_headers {
        errors.push(("request_headers", check_header(name, value).err()));
    }
    for (key, error) in errors {
        if let Some(error) = error {
            validator.report(Rule::OutOfBounds, &route.key(key), error.to_string());
        }
    }
}

fn conflict(validator: &Validator, role: Role, service: &ServiceSpec) -> Option<&'static str> {
    let has_requests = service.request_lines().next().is_some();
    if !has_requests && !service.request_headers.is_empty() {
        return Some("`request_headers` requires a request");
    }
    if has_requests && (role != Role::Consumer || !validator.has_state_check()) {
        return Some("requests require a consumer and the `state` check");
    }
    if service.request.is_none() {
        return service.retry_requests.then_some("`retry_requests` requires `request`");
    }
    let services =
        || validator.workers().filter_map(|(_, one)| Some((one.role, one.program.as_ref()?)));
    let workload = &validator.scenario.workload;
    if services().filter(|(_, other)| other.request.is_some()).count() > 1 {
        Some("only one program can have `request`")
    } else if services().any(|(role, _)| matches!(role, Role::Producer | Role::Redriver)) {
        Some("`request` cannot be used with a producer or redriver that has a `program`")
    } else if validator.faults().any(|fault| matches!(fault, FaultSpec::Chaos(_))) {
        Some("`request` cannot be used with a `chaos` fault")
    } else if service.backlog || !workload.poison.is_empty() || !workload.bytes.is_empty() {
        Some("`backlog`, `workload.poison` and `workload.bytes` need a topic instead of `request`")
    } else if !workload.again.is_empty() && !service.retry_requests {
        Some("`workload.again` repeats requests: set `retry_requests` if the clients do so")
    } else {
        None
    }
}
