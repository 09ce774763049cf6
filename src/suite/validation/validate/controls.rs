//! Controls of a scenario: each has to change something, and a check has to be there to catch it.
//! A scene comes in; its problems go into it.
//! It must never let a scenario through that no deliberate defect puts to the test.

use std::collections::BTreeSet;

use super::options::{self, Given};
use super::{bounds, checks, exclusions, faults, handler, outbox, program, stalls, workers};
use crate::checks::{CHECKS, CheckSpec};
use crate::spec::FaultSpec;
use crate::spec::frame::FrameSpec;
use crate::suite::change::{Change, ControlSpec, Defect, FaultChange};
use crate::suite::control::Story;
use crate::suite::model::WorkerSpec;
use crate::suite::problem::suggest;
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::source::Route;

pub(super) fn validate(scene: &mut Scene) {
    let controls = scene.at("controls");
    let mut ids = BTreeSet::new();
    for (index, control) in scene.scenario.controls.iter().enumerate() {
        let (control, route) = (&control.value, controls.item(index));
        scene.is_named(&route.key("id"), &control.id);
        if !ids.insert(control.id.as_str()) {
            scene.report(
                Rule::DuplicateName,
                &route.key("id"),
                format!("duplicate negative control `{}`", control.id),
            );
        }
        one(scene, &route, control);
    }
    for broker in scene.brokers() {
        if !scene.scenario.controls.iter().any(|control| control.value.concerns(*broker)) {
            let message = format!("no negative control for {broker}: a pass would prove nothing");
            let help = "add a deliberate defect under `controls` that one of the checks must catch";
            scene.report_with_help(Rule::NoControl, &controls, message, help.to_owned());
        }
    }
}

fn one(scene: &mut Scene, route: &Route, control: &ControlSpec) {
    for (index, broker) in control.brokers.iter().enumerate() {
        if !scene.brokers().contains(broker) {
            let message = format!("the scenario does not run on {broker}");
            scene.report(Rule::OtherBroker, &route.key("brokers").item(index), message);
        }
    }
    // The events of a lie are struck in the control, if not in the scenario.
    if let Some(event) = control.change.withhold_event {
        let route = route.key("change").key("withhold_event");
        faults::event(scene, &route, crate::spec::EventRef::Ordinal(event));
        if control.caught_by != "state" {
            scene.report(
                Rule::ChangeDoesNotFit,
                &route,
                "`withhold_event` requires `caught_by: state`",
            );
        }
    } else if control.change.lies.is_empty() {
        checks::event_set(scene, &route.key("strikes"), control.strikes);
    }
    let change = route.key("change");
    let before_references = scene.problems.len();
    changed_workers(scene, &change.key("workers"), &control.change);
    changed_faults(scene, &change.key("faults"), &control.change);
    lies(scene, &change.key("lies"), control);
    changed_topology(scene, &change, &control.change);
    for (index, check) in control.change.checks.iter().enumerate() {
        let route = change.key("checks").item(index).key(check.name());
        checks::one(scene, &route, check);
    }
    let all: Vec<&CheckSpec> = control.change.checks.iter().collect();
    exclusions::validate(scene, &change.key("checks"), &all);
    let before = Story::of(scene.scenario);
    let after = before.clone().with(&control.change);
    // A change that names nothing that exists is reported as such already.
    if before == after && scene.problems.len() == before_references {
        let message = format!("negative control `{}` changes nothing", control.id);
        scene.report_with_help(
            Rule::ControlChangesNothing,
            &change,
            message,
            "add a defect under `change` that the scenario does not already have".to_owned(),
        );
    }
    let expects_only = before.workers == after.workers
        && control.change.withhold_event.is_none()
        && before.faults == after.faults
        && before.topology == after.topology;
    let is_expectation = control.defect == Defect::WrongExpectation;
    if before != after && expects_only != is_expectation {
        let message = match control.defect {
            Defect::WrongExpectation => "`wrong_expectation` may change only checks",
            _ => "a change to checks alone requires `defect: wrong_expectation`",
        };
        scene.report(Rule::ControlKind, &route.key("defect"), message);
    } else if control.change.lies.is_empty() == (control.defect == Defect::WrongServer) {
        let message = "`defect: wrong_server` and `lies` must be used together";
        scene.report(Rule::ControlKind, &route.key("defect"), message);
    }
    caught_by(scene, &route.key("caught_by"), control, &before, &after);
}

fn caught_by(
    scene: &mut Scene,
    route: &Route,
    control: &ControlSpec,
    before: &Story,
    after: &Story,
) {
    let name = control.caught_by.as_str();
    if !CHECKS.contains(&name) {
        let help = suggest(name, CHECKS.iter().copied());
        return scene.report_with_help(
            Rule::UnknownCheck,
            route,
            format!("unknown check `{name}`"),
            help,
        );
    }
    let runs_it = |checks: &[CheckSpec]| checks.iter().any(|check| check.name() == name);
    // A check that only the control has says nothing about those of the scenario.
    let (own, changed) = (&before.checks, &after.checks);
    let is_missing = !runs_it(own) || !runs_it(changed);
    if !own.is_empty() && !changed.is_empty() && is_missing {
        let missing_in = if runs_it(own) { changed } else { own };
        let runs: Vec<&str> = missing_in.iter().map(CheckSpec::name).collect();
        let message = format!("this scenario does not run the check `{name}`");
        scene.report_with_help(
            Rule::CheckNotRun,
            route,
            message,
            format!("use one of its checks: {}", runs.join(", ")),
        );
    }
}

fn changed_workers(scene: &mut Scene, route: &Route, change: &Change) {
    for (name, changed) in &change.workers {
        let Some(spec) = scene.known_worker(&route.name(name), name) else { continue };
        if changed.pattern.is_some() {
            let route = route.key(name).key("pattern");
            workers::pattern(scene, &route, spec.role, changed.pattern.as_deref());
        }
        if let Some(own) = &changed.program {
            let told = WorkerSpec { pattern: changed.pattern.clone(), ..spec.clone() };
            program::validate(scene, &route.key(name), &told, own);
        }
        if let Some(named) = &changed.outbox {
            outbox::of_application(scene, &route.key(name).key("outbox"), named);
        }
        if let Some(rules) = &changed.handler {
            let route = route.key(name);
            handler::rules(scene, &route, spec, rules);
        }
        let (by_broker, by_library) = (&changed.options, &changed.client_options);
        let given = Given { role: spec.role, by_broker, by_library };
        options::validate(scene, &route.key(name), &given);
        if let Some(count) = changed.count {
            workers::count(scene, &route.key(name).key("count"), count);
        }
        for (key, is_changed) in [
            ("dead_letter_mode", changed.dead_letter_mode.is_some()),
            ("max_deliveries", changed.max_deliveries.is_some()),
            ("on_dead_letter_failure", changed.on_dead_letter_failure.is_some()),
        ] {
            if is_changed && spec.dead_letter.is_none() {
                let message = format!("worker `{name}` has no `dead_letter` policy");
                scene.report(Rule::ChangeDoesNotFit, &route.key(name).key(key), message);
            }
        }
    }
}

fn changed_topology(scene: &mut Scene, route: &Route, change: &Change) {
    bounds::settings(scene, &route.key("settings"), &change.settings);
    let route = route.key("subscriptions");
    for name in change.subscriptions.keys() {
        scene.is_destination(&route.name(name), name);
    }
}

/// Frames that a control strikes are faults as any other, under ids of their own.
fn lies(scene: &mut Scene, route: &Route, control: &ControlSpec) {
    let lies = &control.change.lies;
    let brokers = match control.brokers.is_empty() {
        true => scene.brokers(),
        false => &control.brokers,
    };
    for (index, lie) in lies.iter().enumerate() {
        let route = route.item(index);
        scene.is_named(&route.key("id"), &lie.id);
        let own = scene.scenario.faults.iter().map(|fault| fault.value.id());
        let earlier = lies[..index].iter().map(|lie| lie.id.as_str());
        if own.chain(earlier).any(|id| id == lie.id) {
            let message = format!("duplicate fault `{}`", lie.id);
            scene.report(Rule::DuplicateName, &route.key("id"), message);
        }
        faults::frame(scene, &route, lie, brokers);
    }
}

fn changed_faults(scene: &mut Scene, route: &Route, change: &Change) {
    for (id, changed) in &change.faults {
        let faults = || scene.scenario.faults.iter().map(|fault| &fault.value);
        let Some(fault) = faults().find(|fault| fault.id() == id) else {
            let help = suggest(id, faults().map(|fault| fault.id()));
            scene.report_with_help(
                Rule::UnknownFault,
                &route.name(id),
                format!("unknown fault `{id}`"),
                help,
            );
            continue;
        };
        let route = route.key(id);
        let target = fault.trigger().and_then(|when| scene.worker(&when.worker));
        match (changed.at, target) {
            (Some(point), Some(spec)) => {
                faults::passes(scene, &route.key("at"), spec.role, point);
            }
            (Some(_), None) if fault.trigger().is_none() => {
                scene.report(
                    Rule::ChangeDoesNotFit,
                    &route.key("at"),
                    format!("fault `{id}` has no failpoint trigger"),
                );
            }
            _ => {}
        }
        match (changed.event, fault.trigger()) {
            (Some(event), Some(_)) => faults::event(scene, &route.key("event"), event),
            (Some(_), None) => {
                scene.report(
                    Rule::ChangeDoesNotFit,
                    &route.key("event"),
                    format!("fault `{id}` has no event trigger"),
                );
            }
            (None, _) => {}
        }
        match (&changed.until, fault) {
            (Some(end), FaultSpec::Stall(_)) => {
                let own = fault.trigger().map(|when| when.event);
                stalls::stall(scene, &route.key("until"), end, target, changed.event.or(own));
            }
            (Some(_), _) => {
                scene.report(
                    Rule::ChangeDoesNotFit,
                    &route.key("until"),
                    format!("fault `{id}` is not a stall"),
                );
            }
            (None, _) => {}
        }
        on_links(scene, &route, fault, changed);
    }
}

/// What only faults on links have: a cut its way and time, a frame its name and fate.
fn on_links(scene: &mut Scene, route: &Route, fault: &FaultSpec, changed: &FaultChange) {
    let (is_cut, is_frame) =
        (matches!(fault, FaultSpec::Cut(_)), matches!(fault, FaultSpec::Frame(_)));
    for (key, is_changed, fits) in [
        ("how", changed.how.is_some(), is_cut),
        ("lasts", changed.lasts.is_some(), is_cut),
        ("frame", changed.frame.is_some(), is_frame),
        ("action", changed.action.is_some(), is_frame),
    ] {
        if is_changed && !fits {
            let message = format!("fault `{}` does not support `{key}`", fault.id());
            scene.report(Rule::ChangeDoesNotFit, &route.key(key), message);
        }
    }
    if let FaultSpec::Frame(spec) = fault {
        let frame = changed.frame.clone().unwrap_or_else(|| spec.frame.clone());
        let action = changed.action.unwrap_or(spec.action);
        if (&frame, action) != (&spec.frame, spec.action) {
            let spec = FrameSpec { frame, action, ..spec.clone() };
            faults::frame(scene, route, &spec, scene.brokers());
        }
    }
}
