//! Validates the `until` of a `stall` or `freeze` fault: the condition that resumes the paused
//! worker has to be reachable.

use crate::checks::spec::EventRef;
use crate::checks::spec::stall::StallEnd;
use crate::suite::definition::handler::{HandlerAction, rules_matching_event};
use crate::suite::definition::model::WorkerSpec;
use crate::suite::definition::vocabulary::ack_timeout_option;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

// A stall beyond either of these limits is taken to be a mistake.
const MAX_PERCENT: u32 = 1000;
const MAX_MS: u32 = 120_000;

/// `target` is the paused worker, or `None` if it is unknown. `event` triggers the stall.
pub(super) fn validate_end(
    validator: &mut Validator,
    route: &YamlPath,
    end: &StallEnd,
    target: Option<&WorkerSpec>,
    event: EventRef,
) {
    let Some(target) = target else { return };
    match end {
        StallEnd::ReceivedElsewhere => {
            require_second_consumer(validator, route, target);
            if !is_redelivered_without_timeout(validator, target, event) {
                require_ack_timeout(validator, route, target);
            }
        }
        StallEnd::AnotherAtWork => require_second_consumer(validator, route, target),
        StallEnd::PercentOfAckTimeout(percent) => {
            if !(1..=MAX_PERCENT).contains(percent) {
                let message = format!("invalid percentage {percent}: expected 1 to {MAX_PERCENT}");
                validator.report(Rule::OutOfBounds, &route.key("percent_of_ack_timeout"), message);
            }
            require_ack_timeout(validator, route, target);
        }
        StallEnd::AfterMs(ms) => {
            if !(1..=MAX_MS).contains(ms) {
                let message = format!("invalid duration {ms} ms: expected 1 to {MAX_MS} ms");
                validator.report(Rule::OutOfBounds, &route.key("after_ms"), message);
            }
        }
        StallEnd::Phase(name) => validate_end_phase(validator, &route.key("phase"), name, target),
    }
}

fn require_second_consumer(validator: &mut Validator, route: &YamlPath, target: &WorkerSpec) {
    if consumers_during_stall(validator, target) < 2 {
        let message = "no other consumer starts in time to receive the event";
        validator.report_with_clause(Rule::StallNeverEnds, route, message, "LIFE-2");
    }
}

/// The number of processes in the target's group or subscription that have started by the phase
/// that waits for the stall to end.
fn consumers_during_stall(validator: &Validator, target: &WorkerSpec) -> u32 {
    let Some(start_index) = start_phase_index(validator, target) else {
        return validator.consumer_processes(target.destination.as_deref());
    };
    let phases = &validator.scenario.phases;
    let waiting_index = (start_index..phases.len())
        .find(|index| phases[*index].value.until.awaits_faults())
        .unwrap_or(phases.len() - 1);
    let started = validator.workers_started_by(waiting_index);
    let group = validator.consumers().filter(|(name, spec)| {
        started.contains(name.as_str()) && spec.destination == target.destination
    });
    group.map(|(_, spec)| spec.count).fold(0, u32::saturating_add)
}

/// The index of the first phase that starts the worker.
fn start_phase_index(validator: &Validator, worker: &WorkerSpec) -> Option<usize> {
    let is_worker =
        |name: &String| validator.worker(name).is_some_and(|spec| std::ptr::eq(spec, worker));
    validator.phases().position(|phase| phase.start.iter().any(is_worker))
}

/// Whether another process receives the event anyway: it is published again with a key of its own,
/// or the stalled handler has nacked it.
fn is_redelivered_without_timeout(
    validator: &Validator,
    target: &WorkerSpec,
    event: EventRef,
) -> bool {
    let EventRef::Ordinal(ordinal) = event else { return false };
    let workload = &validator.scenario.workload;
    let has_copy = workload.again.iter().any(|copy| copy.key.is_some() && copy.event == ordinal);
    let mut rules = rules_matching_event(&target.handler, ordinal, workload);
    has_copy || rules.any(|rule| rule.does == HandlerAction::NackFirst)
}

fn require_ack_timeout(validator: &mut Validator, route: &YamlPath, target: &WorkerSpec) {
    for broker in validator.brokers() {
        if !validator.has_ack_timeout(target, *broker) {
            let option = ack_timeout_option(*broker);
            let message = format!("the stalled worker has no ack timeout on {broker}");
            let help = format!("set `{option}` in its {broker} options");
            validator.report_with_help(Rule::NoAckTimeout, route, message, help);
        }
    }
}

/// The phase that ends the stall has to be able to begin while the worker is paused.
fn validate_end_phase(
    validator: &mut Validator,
    route: &YamlPath,
    name: &str,
    target: &WorkerSpec,
) {
    validator.require_phase(route, name);
    let Some(end_index) = validator.phase_index(name) else { return };
    let start_index = start_phase_index(validator, target);
    if start_index.is_some_and(|index| end_index <= index) {
        let message = format!("phase `{name}` starts before the stall, so it cannot end the stall");
        return validator.report(Rule::StallNeverEnds, route, message);
    }
    let mut stalled_phases = validator.phases().take(end_index).skip(start_index.unwrap_or(0));
    if let Some(blocked) = stalled_phases.find(|phase| phase.until.awaits_faults()) {
        let message = format!("the earlier phase `{}` waits for all faults to end", blocked.name);
        let help = "change that phase's `until`, for example to `triggered` of another fault";
        validator.report_with_help(Rule::StallNeverEnds, route, message, help);
    }
}
