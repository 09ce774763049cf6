//! Validates a worker's `handler` rules. A rule that never applies is rejected, because the
//! scenario would appear to test something that it does not.

use super::bounds::{Bounds, NOT_LOAD_HELP};
use crate::names::{BrokerKind, Role};
use crate::suite::definition::handler::{EventSelector, HandlerAction, HandlerRule};
use crate::suite::definition::model::WorkerSpec;
use crate::suite::definition::vocabulary::ack_timeout_option;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::lint::{MAX_HANDLER_RULES, selection_mask};
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

/// `rules` are the worker's own, or the ones that a negative control substitutes.
pub(super) fn validate(
    validator: &mut Validator,
    route: &YamlPath,
    spec: &WorkerSpec,
    rules: &[HandlerRule],
) {
    let has_handler = matches!(spec.role, Role::Consumer | Role::Application | Role::Relay);
    if !has_handler && !rules.is_empty() {
        let message = format!("role `{}` has no handler", spec.role);
        return validator.report(Rule::WrongForRole, route, message);
    }
    let max = MAX_HANDLER_RULES as u64;
    let length = Bounds { label: "handler rules", min: 0, max, help: NOT_LOAD_HELP };
    length.enforce(validator, route, rules.len() as u64);
    let workload = &validator.scenario.workload;
    // For each event, whether it gets past the earlier rules. Only those without `times` stop it.
    let mut remaining = selection_mask(&EventSelector::All, workload);
    for (index, rule) in rules.iter().take(MAX_HANDLER_RULES).enumerate() {
        let route = route.item(index);
        validate_selection(validator, &route.key("of"), &rule.of);
        if let Some(times) = rule.times {
            let bounds = Bounds { label: "times", min: 1, max: 1000, help: NOT_LOAD_HELP };
            bounds.enforce(validator, &route.key("times"), times.into());
        }
        validate_action(validator, &route.key("does"), spec, rule.does);
        let matched = selection_mask(&rule.of, workload);
        let is_reached = matched.iter().zip(&remaining).any(|(is_match, left)| *is_match && *left);
        if matched.contains(&true) && !is_reached {
            let message = "unreachable rule: earlier rules match all of its events";
            validator.report(Rule::UnreachedRule, &route, message);
        }
        if rule.times.is_none() {
            for (is_remaining, is_match) in remaining.iter_mut().zip(matched) {
                *is_remaining &= !is_match;
            }
        }
    }
}

fn validate_action(
    validator: &mut Validator,
    route: &YamlPath,
    spec: &WorkerSpec,
    action: HandlerAction,
) {
    if action.duration().is_some_and(|time| time.needs_ack_timeout()) {
        require_ack_timeout(validator, route, spec);
    }
    if spec.role != Role::Consumer && !matches!(action, HandlerAction::Ok | HandlerAction::Fail) {
        let message = format!("role `{}` supports only the actions `ok` and `fail`", spec.role);
        validator.report(Rule::WrongForRole, route, message);
    }
    let uses_retry_topic = matches!(action, HandlerAction::ReconsumeLater(_));
    if uses_retry_topic && validator.runs_on(BrokerKind::Kafka) {
        validator.report(Rule::BrokerCannot, route, "Kafka clients have no built-in retry topic");
    }
    if action == HandlerAction::AckCumulative && validator.runs_on(BrokerKind::Kafka) {
        let message = "`ack_cumulative` is Pulsar-only: a Kafka offset commit is always cumulative";
        validator.report(Rule::BrokerCannot, route, message);
    }
    // Comparing with `<` reports a conflict on only one of the two subscriptions.
    let mut retrying = validator.consumers().filter(|(_, consumer)| consumer.uses_retry_topic());
    if uses_retry_topic && retrying.any(|(_, consumer)| consumer.destination < spec.destination) {
        let message = "consumers of another subscription also use `reconsume_later`";
        let help = "use a separate scenario for each: the runner observes only one retry topic";
        validator.report_with_help(Rule::TwoInputs, route, message, help);
    }
}

/// A time that is relative to the ack timeout needs that timeout on every broker.
fn require_ack_timeout(validator: &mut Validator, route: &YamlPath, spec: &WorkerSpec) {
    for broker in validator.brokers() {
        if !validator.has_ack_timeout(spec, *broker) {
            let option = ack_timeout_option(*broker);
            let message = format!("this worker has no ack timeout on {broker}");
            let help = format!("set `{option}` in its {broker} options, or use a fixed duration");
            validator.report_with_help(Rule::NoAckTimeout, route, message, help);
        }
    }
}

/// A selection has to match at least one event, and may list only events that exist.
pub(super) fn validate_selection(
    validator: &mut Validator,
    route: &YamlPath,
    selection: &EventSelector,
) {
    if let EventSelector::Every(step) = selection {
        let bounds = Bounds { label: "step", min: 1, max: u32::MAX.into(), help: NOT_LOAD_HELP };
        bounds.enforce(validator, &route.key("every"), (*step).into());
    }
    if let EventSelector::Events(ordinals) = selection {
        for ordinal in ordinals {
            if !validator.require_event(route, *ordinal) {
                return;
            }
        }
    }
    // An empty workload is reported separately.
    let workload = &validator.scenario.workload;
    if workload.events > 0 && !selection.matches_any_event(workload) {
        validator.report(Rule::NoEvent, route, "the selection matches no events in the workload");
    }
}
