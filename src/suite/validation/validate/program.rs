//! Ordinary programs in the place of workers: what has to be said of them, and what cannot be.
//! A scene and one such worker come in; its problems go into the scene.
//! It must never let a setting through that nobody would tell the program.

use crate::checks::state::StateSpec;
use crate::names::Role;
use crate::suite::model::WorkerSpec;
use crate::suite::program::ProgramSpec;
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::source::Route;

pub(super) fn validate(scene: &mut Scene, worker: &Route, spec: &WorkerSpec, own: &ProgramSpec) {
    let route = worker.key("program");
    let has_state = scene.scenario.checks.iter().any(|check| check.value.name() == "state");
    let is_supported = match spec.role {
        Role::Consumer | Role::Redriver => true,
        Role::Producer | Role::Relay => has_state,
        Role::Application | Role::Reconciler => false,
    };
    if !is_supported {
        let message = format!("`program` cannot be used with role `{}` here", spec.role);
        let help = "use a consumer or redriver, or a producer or relay with the `state` check";
        scene.report_with_help(Rule::WrongForRole, &route, message, help.to_owned());
    }
    for (key, is_given) in [
        ("pattern", spec.pattern.is_some()),
        ("client", !spec.client.is_new()),
        ("options", !spec.options.is_empty()),
        ("client_options", !spec.client_options.is_empty()),
        ("redrive", spec.redrive.is_some()),
        ("handler", !spec.handler.is_empty()),
        ("dead_letter", spec.dead_letter.is_some()),
    ] {
        if is_given {
            let message = format!("`{key}` cannot be used with `program`");
            let help = "configure the program through its `command` or `env`".to_owned();
            scene.report_with_help(Rule::WrongForRole, &worker.key(key), message, help);
        }
    }
    if own.image.is_none() && own.command.first().is_none_or(|program| program.trim().is_empty()) {
        scene.report(Rule::EmptyCommand, &route.key("command"), "the command is empty");
    }
    if let Some(message) = own.problem(has_state) {
        scene.report(Rule::OutOfBounds, &route, message);
    }
    if own.effects.is_empty() && spec.role == Role::Consumer && !has_state {
        let message = "`effects` lists no tables: list them, or use the `state` check";
        scene.report(Rule::NothingToExamine, &route.key("effects"), message);
    }
}

pub(super) fn state(scene: &mut Scene, route: &Route, spec: &StateSpec) {
    let checks = || scene.scenario.checks.iter().map(|check| check.value.name());
    let programs = || scene.consumers().filter_map(|(_, own)| own.program.as_ref());
    let counts_rows = checks().any(|name| matches!(name, "effects" | "conserved" | "lost"));
    let message = if programs().next().is_none() {
        "`state` requires a consumer with `program`"
    } else if checks().filter(|name| *name == "state").count() > 1 {
        "a scenario can have only one `state` check"
    } else if counts_rows && programs().any(|own| own.effects.is_empty()) {
        "checks that count effects beside `state` require `effects` in the program"
    } else if !spec.references.is_empty() || spec.withheld.is_some() {
        "`references` and `withheld` are set by the planner: remove them"
    } else {
        return;
    };
    scene.report(Rule::NothingToExamine, route, message);
}
