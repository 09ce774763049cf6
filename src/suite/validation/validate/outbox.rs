//! Outboxes of a scenario: whoever writes or publishes one has to know whose it is.
//! A scene and one of its workers come in; its problems go into the scene.
//! It must never guess between two applications.

use crate::names::Role;
use crate::suite::model::WorkerSpec;
use crate::suite::outbox::applications;
use crate::suite::problem::suggest;
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::source::Route;

pub(super) fn validate(scene: &mut Scene, worker: &Route, spec: &WorkerSpec) {
    match (spec.role, &spec.outbox) {
        (Role::Application | Role::Relay, Some(named)) => {
            of_application(scene, &worker.key("outbox"), named);
        }
        (Role::Relay, None) if spec.program.is_none() => {
            let number = applications(scene.workers()).count();
            if number != 1 {
                let message = format!("cannot infer the relay's outbox from {number} applications");
                let help = "set `outbox` to the application whose rows it publishes".to_owned();
                let route = worker.key("role");
                scene.report_with_help(Rule::MissingForRole, &route, message, help);
            }
        }
        (role, Some(_)) => {
            let message = format!("role `{role}` does not support `outbox`");
            scene.report(Rule::WrongForRole, &worker.key("outbox"), message);
        }
        (_, None) => {}
    }
}

/// An outbox is called after its application.
pub(super) fn of_application(scene: &mut Scene, route: &Route, name: &str) {
    let known: Vec<&str> = applications(scene.workers()).collect();
    if !known.contains(&name) {
        let message = format!("unknown application `{name}`");
        scene.report_with_help(Rule::UnknownWorker, route, message, suggest(name, known));
    }
}
