//! Validates the HTTP endpoints of a scenario's programs, and the faults at their requests.

use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::http::{HttpAction, HttpFaultSpec};
use crate::suite::definition::endpoint::EndpointSpec;
use crate::suite::definition::program::ServiceSpec;
use crate::suite::loading::problem::suggest;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

/// Every program of a scenario can call the endpoints that any of them declares.
fn declared_endpoints(validator: &Validator) -> Vec<EndpointSpec> {
    validator.services().flat_map(|service| service.http.iter().cloned()).collect()
}

pub(super) fn validate_service(validator: &mut Validator, route: &YamlPath, service: &ServiceSpec) {
    let endpoints = declared_endpoints(validator);
    if let Some(name) = service.first_unknown_endpoint(&endpoints) {
        let message = format!("unknown HTTP endpoint in `{{http:{name}}}`");
        let help = format!("add `http: [{{name: {name}}}]` to the program");
        validator.report_with_help(Rule::OutOfBounds, route, message, help);
    }
    for (index, endpoint) in service.http.iter().enumerate() {
        if endpoints.iter().any(|other| other.name == endpoint.name && other != endpoint) {
            let message = format!("HTTP endpoint `{}` has two definitions", endpoint.name);
            validator.report(Rule::DuplicateName, &route.key("http").item(index), message);
        }
    }
    if !service.http.is_empty() && !validator.has_state_check() {
        let message = "only the `state` check compares HTTP requests: add it";
        validator.report(Rule::NothingToExamine, &route.key("http"), message);
    }
}

pub(super) fn require_endpoint(validator: &mut Validator, route: &YamlPath, name: &str) {
    let endpoints = declared_endpoints(validator);
    if endpoints.iter().all(|endpoint| endpoint.name != name) {
        let message = format!("no program has the HTTP endpoint `{name}`");
        let help = suggest(name, endpoints.iter().map(|endpoint| endpoint.name.as_str()));
        validator.report_with_suggestion(Rule::OutOfBounds, route, message, help);
    }
}

pub(super) fn validate_fault(validator: &mut Validator, route: &YamlPath, spec: &HttpFaultSpec) {
    require_endpoint(validator, &route.key("endpoint"), &spec.endpoint);
    if let Some(event) = spec.event {
        validator.require_event(&route.key("event"), event);
    }
    if spec.nth == Some(0) {
        validator.report(Rule::OutOfBounds, &route.key("nth"), "`nth` must be at least 1");
    }
    validate_duration(validator, route, spec.action, spec.lasts);
    if spec.lasts.is_some_and(|time| time == DurationSpec::Ms(0) || time.needs_ack_timeout()) {
        let message = "`lasts` must be a time above zero, such as `2 s`";
        validator.report(Rule::OutOfBounds, &route.key("lasts"), message);
    }
    let name = &spec.worker;
    let Some(worker) = validator.require_worker(&route.key("worker"), name) else { return };
    if worker.program.is_none() {
        let message = format!("worker `{name}` has no `program`, so it calls no HTTP endpoint");
        validator.report(Rule::WrongForRole, &route.key("worker"), message);
    } else if !validator.is_started(name) {
        let message = format!("worker `{name}` is never started, so it sends no requests");
        validator.report(Rule::NeverStarted, &route.key("worker"), message);
    }
}

/// `route` is that of a fault or a chaos step.
pub(super) fn validate_duration(
    validator: &mut Validator,
    route: &YamlPath,
    action: HttpAction,
    lasts: Option<DurationSpec>,
) {
    if action.is_instant() && lasts.is_some() {
        let message = "`lasts` has no effect on `drop_request` and `drop_response`: remove it";
        validator.report(Rule::OutOfBounds, &route.key("lasts"), message);
    }
}
