//! Validates a scenario's `phases`: their names, the order in which they start and stop workers,
//! and what their `until` refers to. Whether a phase can ever end is left to the lint.

use std::collections::BTreeSet;

use crate::suite::definition::model::PhaseEndCondition;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

pub(super) fn validate(validator: &mut Validator) {
    let list_route = validator.route_to("phases");
    if validator.scenario.phases.is_empty() {
        validator.report(Rule::NoPhase, &list_route, "the scenario has no phases");
    }
    let mut phase_names = BTreeSet::new();
    let mut running: BTreeSet<&str> = BTreeSet::new();
    for (phase_index, phase) in validator.phases().enumerate() {
        let route = list_route.item(phase_index);
        validator.validate_name(&route.key("name"), &phase.name);
        if !phase_names.insert(phase.name.as_str()) {
            let message = format!("duplicate phase `{}`", phase.name);
            validator.report(Rule::DuplicateName, &route.key("name"), message);
        }
        for (index, name) in phase.start.iter().enumerate() {
            let route = route.key("start").item(index);
            if validator.require_worker(&route, name).is_some() && !running.insert(name) {
                let message = format!("worker `{name}` is already running");
                validator.report(Rule::StartOrder, &route, message);
            }
        }
        validate_until(validator, &route.key("until"), &phase.until, phase_index);
        for (index, name) in phase.stop.iter().enumerate() {
            let route = route.key("stop").item(index);
            if validator.require_worker(&route, name).is_some() && !running.remove(name.as_str()) {
                let message = format!("worker `{name}` is not running in this phase");
                validator.report(Rule::StartOrder, &route, message);
            }
        }
    }
}

fn validate_until(
    validator: &mut Validator,
    route: &YamlPath,
    until: &PhaseEndCondition,
    phase_index: usize,
) {
    let deadline_ms = u64::from(validator.scenario.limits.deadline_s) * 1000;
    let mut require_started = |key: &str, name: &str| {
        let route = route.key(key);
        let exists = validator.require_worker(&route, name).is_some();
        if exists && !validator.workers_started_by(phase_index).contains(name) {
            let message = format!("worker `{name}` has not started yet");
            validator.report(Rule::StartOrder, &route, message);
        }
    };
    match until {
        PhaseEndCondition::Exited(worker) => require_started("exited", worker),
        PhaseEndCondition::Assigned(worker) => require_started("assigned", worker),
        PhaseEndCondition::Relayed(worker) => require_started("relayed", worker),
        PhaseEndCondition::Forgotten(group) => {
            validator.require_destination(&route.key("forgotten"), group)
        }
        PhaseEndCondition::Triggered(fault) => {
            validator.require_fault(&route.key("triggered"), fault);
        }
        PhaseEndCondition::AfterMs(ms) if !(1..deadline_ms).contains(&u64::from(*ms)) => {
            let message = format!("`after_ms` is {ms}: use a positive time below the deadline");
            validator.report(Rule::OutOfBounds, &route.key("after_ms"), message);
        }
        _ => {}
    }
}
