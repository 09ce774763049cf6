//! Validates a worker's `outbox`, which names the application whose outbox table it uses. A relay
//! may omit it only if there is exactly one application.

use crate::names::Role;
use crate::suite::definition::model::WorkerSpec;
use crate::suite::definition::outbox::applications;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

pub(super) fn validate(validator: &mut Validator, worker_route: &YamlPath, spec: &WorkerSpec) {
    let application_count = applications(validator.workers()).count();
    match (spec.role, &spec.outbox) {
        (Role::Application | Role::Relay, Some(application)) => {
            require_application(validator, &worker_route.key("outbox"), application);
        }
        (Role::Relay, None) if spec.program.is_none() && application_count != 1 => {
            let message =
                format!("cannot infer the relay's outbox from {application_count} applications");
            let help = "set `outbox` to the application whose rows it publishes";
            let route = worker_route.key("role");
            validator.report_with_help(Rule::MissingForRole, &route, message, help);
        }
        (role, Some(_)) => {
            let message = format!("role `{role}` does not support `outbox`");
            validator.report(Rule::WrongForRole, &worker_route.key("outbox"), message);
        }
        (_, None) => {}
    }
}

pub(super) fn require_application(validator: &mut Validator, route: &YamlPath, name: &str) {
    let names: Vec<&str> = applications(validator.workers()).collect();
    validator.require_known(Rule::UnknownWorker, route, "application", name, &names);
}
