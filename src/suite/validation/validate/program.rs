//! Ordinary programs in the place of workers: what has to be said of them, and what cannot be.
//! A scene and one such worker come in; its problems go into the scene.
//! It must never let a setting through that nobody would tell the program.

use crate::names::Role;
use crate::suite::model::WorkerSpec;
use crate::suite::program::ProgramSpec;
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::source::Route;

pub(super) fn validate(scene: &mut Scene, worker: &Route, spec: &WorkerSpec, own: &ProgramSpec) {
    let route = worker.key("program");
    if spec.role != Role::Consumer {
        let message = format!("`program` requires role `consumer`, found `{}`", spec.role);
        scene.report(Rule::WrongForRole, &route, message);
    }
    for (key, is_given) in [
        ("pattern", spec.pattern.is_some()),
        ("client", !spec.client.is_new()),
        ("options", !spec.options.is_empty()),
        ("client_options", !spec.client_options.is_empty()),
        ("handler", !spec.handler.is_empty()),
        ("dead_letter", spec.dead_letter.is_some()),
    ] {
        if is_given {
            let message = format!("`{key}` cannot be used with `program`");
            let help = "configure the program through its `command` or `env`".to_owned();
            scene.report_with_help(Rule::WrongForRole, &worker.key(key), message, help);
        }
    }
    if own.command.first().is_none_or(|program| program.trim().is_empty()) {
        scene.report(Rule::EmptyCommand, &route.key("command"), "the command is empty");
    }
    if own.schema.trim().is_empty() {
        scene.report(Rule::EmptyText, &route.key("schema"), "`schema` must name an SQL file");
    }
    if own.effects.is_empty() {
        let message = "`effects` lists no tables";
        scene.report(Rule::NothingToExamine, &route.key("effects"), message);
    }
}
