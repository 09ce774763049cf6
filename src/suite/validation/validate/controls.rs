//! Validates a scenario's negative controls. Every broker needs one, and each has to change
//! something and name a check that catches the change.

use std::collections::BTreeSet;

use super::options::{self, WorkerOptions};
use super::settings::{self, Scope};
use super::{checks, events, frames, handler, outbox, program, stalls, workers};
use crate::checks::spec::frame::FrameSpec;
use crate::checks::spec::{EventRef, FaultSpec};
use crate::checks::{CHECKS, CheckSpec};
use crate::suite::definition::control_spec::{
    ControlOverrides, ControlSpec, Defect, FaultOverrides, WorkerOverrides,
};
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::model::WorkerSpec;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

pub(super) fn validate(validator: &mut Validator) {
    let controls = &validator.scenario.controls;
    let list_route = validator.route_to("controls");
    let mut ids = BTreeSet::new();
    for (index, control) in controls.iter().map(|control| &control.value).enumerate() {
        let route = list_route.item(index);
        validator.validate_name(&route.key("id"), &control.id);
        if !ids.insert(control.id.as_str()) {
            let message = format!("duplicate negative control `{}`", control.id);
            validator.report(Rule::DuplicateName, &route.key("id"), message);
        }
        validate_control(validator, &route, control);
    }
    for broker in validator.brokers() {
        if !controls.iter().any(|control| control.value.applies_to(*broker)) {
            let message = format!("no negative control for {broker}: a pass would prove nothing");
            validator.report(Rule::NoControl, &list_route, message);
        }
    }
}

fn validate_control(validator: &mut Validator, route: &YamlPath, control: &ControlSpec) {
    for (index, broker) in control.brokers.iter().enumerate() {
        if !validator.runs_on(*broker) {
            let message = format!("the scenario does not run on {broker}");
            validator.report(Rule::OtherBroker, &route.key("brokers").item(index), message);
        }
    }
    let change_route = route.key("change");
    if let Some(ordinal) = control.change.withhold_event {
        let route = change_route.key("withhold_event");
        events::validate_event(validator, &route, EventRef::Ordinal(ordinal));
        if control.caught_by != "state" {
            let message = "`withhold_event` requires `caught_by: state`";
            validator.report(Rule::ChangeDoesNotFit, &route, message);
        }
    } else if control.change.lies.is_empty() {
        // With `lies`, the control has affected events even if the scenario has none.
        checks::validate_event_set(validator, &route.key("strikes"), control.fails_on);
    }
    let earlier_problems = validator.problems.len();
    validate_change(validator, &change_route, control);
    let is_valid_change = validator.problems.len() == earlier_problems;
    let original = EffectiveScenario::from_scenario(validator.scenario);
    let changed = original.clone().with_overrides(&control.change);
    // A change with an unknown target also changes nothing, but has just been reported.
    if is_valid_change && original == changed {
        let message = format!("negative control `{}` changes nothing", control.id);
        validator.report(Rule::ControlChangesNothing, &change_route, message);
    }
    if let Some(message) = defect_mismatch(control, &original, &changed) {
        validator.report(Rule::ControlKind, &route.key("defect"), message);
    }
    let route = route.key("caught_by");
    validate_caught_by(validator, &route, &control.caught_by, [&original.checks, &changed.checks]);
}

/// Why the control's `defect` does not describe its `change`.
fn defect_mismatch(
    control: &ControlSpec,
    original: &EffectiveScenario,
    changed: &EffectiveScenario,
) -> Option<&'static str> {
    let changes_only_checks = original.workers == changed.workers
        && control.change.withhold_event.is_none()
        && original.faults == changed.faults
        && original.topology == changed.topology;
    let is_wrong_expectation = control.defect == Defect::WrongExpectation;
    if original != changed {
        if is_wrong_expectation && !changes_only_checks {
            return Some("`wrong_expectation` may change only checks");
        }
        if changes_only_checks && !is_wrong_expectation {
            return Some("a change to checks alone requires `defect: wrong_expectation`");
        }
    }
    let has_lies = !control.change.lies.is_empty();
    let is_wrong_server = control.defect == Defect::WrongServer;
    (has_lies != is_wrong_server)
        .then_some("`defect: wrong_server` and `lies` must be used together")
}

/// The check has to be in both `check_lists`, the scenario's and the control's: a check that only
/// the control runs proves nothing about the scenario.
fn validate_caught_by(
    validator: &mut Validator,
    route: &YamlPath,
    name: &str,
    check_lists: [&[CheckSpec]; 2],
) {
    if !validator.require_known(Rule::UnknownCheck, route, "check", name, CHECKS) {
        return;
    }
    if name == "exercised" {
        let message = "`exercised` never fails, so it cannot catch a defect";
        return validator.report(Rule::VacuousCheck, route, message);
    }
    // A scenario without checks is reported separately.
    if check_lists.iter().any(|list| list.is_empty()) {
        return;
    }
    for list in check_lists {
        let names: Vec<&str> = list.iter().map(CheckSpec::name).collect();
        if !names.contains(&name) {
            let message = format!("this scenario does not run the check `{name}`");
            let help = format!("use one of its checks: {}", names.join(", "));
            return validator.report_with_help(Rule::CheckNotRun, route, message, help);
        }
    }
}

fn validate_change(validator: &mut Validator, route: &YamlPath, control: &ControlSpec) {
    let change = &control.change;
    for (name, worker_change) in &change.workers {
        validate_worker_change(validator, &route.key("workers"), name, worker_change);
    }
    for (id, fault_change) in &change.faults {
        let route = route.key("faults");
        let Some(fault) = validator.require_fault(&route.key_itself(id), id) else { continue };
        validate_trigger_change(validator, &route.key(id), fault, fault_change);
        validate_proxy_fault_change(validator, &route.key(id), fault, fault_change);
    }
    validate_lies(validator, &route.key("lies"), control);
    validate_topology_change(validator, route, change);
    let new_checks: Vec<&CheckSpec> = change.checks.iter().collect();
    checks::validate_list(validator, &route.key("checks"), &new_checks);
}

fn validate_worker_change(
    validator: &mut Validator,
    workers_route: &YamlPath,
    name: &str,
    change: &WorkerOverrides,
) {
    let Some(spec) = validator.require_worker(&workers_route.key_itself(name), name) else {
        return;
    };
    let route = workers_route.key(name);
    if let Some(pattern) = change.pattern.as_deref() {
        workers::validate_pattern(validator, &route.key("pattern"), spec.role, Some(pattern));
    }
    if let Some(new_program) = &change.program {
        let changed = WorkerSpec { pattern: change.pattern.clone(), ..spec.clone() };
        program::validate(validator, &route, &changed, new_program);
    }
    if let Some(application) = &change.outbox {
        outbox::require_application(validator, &route.key("outbox"), application);
    }
    if let Some(rules) = &change.handler {
        handler::validate(validator, &route.key("handler"), spec, rules);
    }
    let new_options = WorkerOptions {
        role: spec.role,
        by_broker: &change.options,
        by_library: &change.client_options,
    };
    options::validate(validator, &route, &new_options);
    if let Some(count) = change.count {
        workers::PROCESS_COUNT.enforce(validator, &route.key("count"), count.into());
    }
    for (key, is_changed) in [
        ("dead_letter_mode", change.dead_letter_mode.is_some()),
        ("max_deliveries", change.max_deliveries.is_some()),
        ("on_dead_letter_failure", change.on_dead_letter_failure.is_some()),
    ] {
        if is_changed && spec.dead_letter.is_none() {
            let message = format!("worker `{name}` has no `dead_letter` policy");
            validator.report(Rule::ChangeDoesNotFit, &route.key(key), message);
        }
    }
}

/// Validates the overrides of a fault's failpoint, event and end condition.
fn validate_trigger_change(
    validator: &mut Validator,
    route: &YamlPath,
    fault: &FaultSpec,
    change: &FaultOverrides,
) {
    let id = fault.id();
    let trigger = fault.failpoint();
    let target = trigger.and_then(|trigger| validator.worker(&trigger.worker));
    if let Some(point) = change.at {
        if let Some(target) = target {
            events::validate_failpoint(validator, &route.key("at"), target.role, point);
        } else if trigger.is_none() {
            let message = format!("fault `{id}` has no failpoint trigger");
            validator.report(Rule::ChangeDoesNotFit, &route.key("at"), message);
        }
    }
    if let Some(event) = change.event {
        if trigger.is_some() {
            events::validate_event(validator, &route.key("event"), event);
        } else {
            let message = format!("fault `{id}` has no event trigger");
            validator.report(Rule::ChangeDoesNotFit, &route.key("event"), message);
        }
    }
    if let Some(end) = &change.until {
        if let FaultSpec::Stall(stall) = fault {
            let event = change.event.unwrap_or(stall.when.event);
            stalls::validate_end(validator, &route.key("until"), end, target, event);
        } else {
            let message = format!("fault `{id}` is not a stall");
            validator.report(Rule::ChangeDoesNotFit, &route.key("until"), message);
        }
    }
}

/// Validates the overrides that apply only to `cut` and `frame` faults.
fn validate_proxy_fault_change(
    validator: &mut Validator,
    route: &YamlPath,
    fault: &FaultSpec,
    change: &FaultOverrides,
) {
    let is_cut = matches!(fault, FaultSpec::Cut(_));
    let is_frame = matches!(fault, FaultSpec::Frame(_));
    for (key, is_changed, is_supported) in [
        ("how", change.how.is_some(), is_cut),
        ("lasts", change.lasts.is_some(), is_cut),
        ("frame", change.frame.is_some(), is_frame),
        ("action", change.action.is_some(), is_frame),
    ] {
        if is_changed && !is_supported {
            let message = format!("fault `{}` does not support `{key}`", fault.id());
            validator.report(Rule::ChangeDoesNotFit, &route.key(key), message);
        }
    }
    if let FaultSpec::Frame(spec) = fault {
        let frame = change.frame.clone().unwrap_or_else(|| spec.frame.clone());
        let action = change.action.unwrap_or(spec.action);
        if frame != spec.frame || action != spec.action {
            let changed = FrameSpec { frame, action, ..spec.clone() };
            frames::validate_frame(validator, route, &changed, validator.brokers());
        }
    }
}

/// `lies` are ordinary frame faults, so their ids must differ from those of the scenario's faults.
fn validate_lies(validator: &mut Validator, route: &YamlPath, control: &ControlSpec) {
    let lies = &control.change.lies;
    let brokers = if control.brokers.is_empty() { validator.brokers() } else { &control.brokers };
    for (index, lie) in lies.iter().enumerate() {
        let route = route.item(index);
        validator.validate_name(&route.key("id"), &lie.id);
        let repeats_lie = lies[..index].iter().any(|earlier| earlier.id == lie.id);
        if repeats_lie || validator.fault(&lie.id).is_some() {
            let message = format!("duplicate fault `{}`", lie.id);
            validator.report(Rule::DuplicateName, &route.key("id"), message);
        }
        frames::validate_frame(validator, &route, lie, brokers);
    }
}

fn validate_topology_change(
    validator: &mut Validator,
    route: &YamlPath,
    change: &ControlOverrides,
) {
    settings::validate_by_broker(validator, &route.key("settings"), Scope::Unit, &change.settings);
    settings::validate_by_broker(validator, &route.key("server"), Scope::Server, &change.server);
    for name in change.subscriptions.keys() {
        validator.require_destination(&route.key("subscriptions").key_itself(name), name);
    }
}
