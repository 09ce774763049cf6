//! Validates a scenario with `workload.script`: its topology, client options and steps.

mod steps;
#[cfg(test)]
mod tests;

use super::bounds::{Bounds, NOT_LOAD_HELP};
use super::{options, workers};
use crate::checks::spec::script::Script;
use crate::names::BrokerKind;
use crate::suite::definition::model::{ResourcePresence, SubscriptionType};
use crate::suite::definition::script::{MAX_EVENTS, MAX_STEPS};
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

const RANGE_HELP: &str = "use a value in that range";

/// The broker and the subscription that a script's clients use.
#[derive(Clone, Copy)]
struct Target {
    broker: BrokerKind,
    subscription: SubscriptionType,
}

impl Target {
    fn is_shared_on_pulsar(self) -> bool {
        self.broker == BrokerKind::Pulsar && self.subscription.is_shared()
    }
}

pub(super) fn validate(validator: &mut Validator, script: &Script) {
    let route = validator.route_to("workload").key("script");
    reject_unused_keys(validator, script);
    workers::validate_topology(validator);
    if validator.scenario.topology.nodes > 1 && validator.runs_on(BrokerKind::Pulsar) {
        let message = "`nodes` must be 1 for a script on Pulsar";
        let help = "remove `nodes`, or use `brokers: [kafka]`";
        let nodes = validator.route_to("topology").key("nodes");
        validator.report_with_help(Rule::BrokerCannot, &nodes, message, help);
    }
    if script.steps.len() > MAX_STEPS {
        let message = format!("too many steps: {} (limit {MAX_STEPS})", script.steps.len());
        let help = "split the script into several scenarios";
        return validator.report_with_help(Rule::OutOfBounds, &route.key("steps"), message, help);
    }
    validate_event_count(validator, &route.key("steps"), script);
    validate_deadline(validator, script);
    let topic_bounds = Bounds { label: "topics", min: 1, max: 8, help: RANGE_HELP };
    topic_bounds.enforce(validator, &route.key("topics"), script.topic_count().into());
    for (index, step) in script.steps.iter().enumerate() {
        steps::validate_fields(validator, &route.key("steps").item(index), step, script);
    }
    let Some(target) = require_one_target(validator) else { return };
    options::validate_script(validator, &route, target.broker, script);
    reject_transactional_id(validator, &route.key("producer"), script);
    validate_dead_letter_policy(validator, &route.key("max_deliveries"), script, target);
    for (index, step) in script.steps.iter().enumerate() {
        let step_route = route.key("steps").item(index);
        steps::validate_for_target(validator, &step_route, step, script, target);
    }
}

fn reject_unused_keys(validator: &mut Validator, script: &Script) {
    let scenario = validator.scenario;
    let workload = &scenario.workload;
    let topology = &scenario.topology;
    let root = validator.route.clone();
    let workload_route = root.key("workload");
    let topology_route = root.key("topology");
    for (parent, key, is_set) in [
        (&root, "workers", !scenario.workers.is_empty()),
        (&root, "phases", !scenario.phases.is_empty()),
        (&root, "faults", !scenario.faults.is_empty()),
        (&root, "checks", !scenario.checks.is_empty()),
        (&root, "controls", !scenario.controls.is_empty()),
        (&root, "expect_for", !scenario.expect_for.is_empty()),
        (&root, "hazard", scenario.hazard),
        (&workload_route, "amounts", !workload.amounts.is_empty()),
        (&workload_route, "poison", !workload.poison.is_empty()),
        (&workload_route, "marked", !workload.marked.is_empty()),
        (&workload_route, "bytes", !workload.bytes.is_empty()),
        (&workload_route, "again", !workload.again.is_empty()),
        (&workload_route, "attributes", !workload.attributes.is_empty()),
        (&topology_route, "provider", topology.provider.is_some()),
        (&topology_route, "database", !topology.database.is_empty()),
    ] {
        if is_set && !validator.source.is_default(&parent.key(key)) {
            let message = format!("`{key}` has no effect in a scenario with `workload.script`");
            let help = "remove it: a script has only its steps and the broker's promises";
            validator.report_with_help(Rule::Contradiction, &parent.key_itself(key), message, help);
        }
    }
    if topology.dead_letter.is_some() && script.max_deliveries.is_none() {
        let message = "`dead_letter` has no effect on a script without `max_deliveries`";
        let help = "remove it, or set `workload.script.max_deliveries`";
        let route = topology_route.key_itself("dead_letter");
        validator.report_with_help(Rule::Contradiction, &route, message, help);
    }
}

/// The rules for all scenarios report a missing broker or destination.
fn require_one_target(validator: &mut Validator) -> Option<Target> {
    let brokers = validator.brokers();
    let destinations = &validator.scenario.topology.destinations;
    let destinations_route = validator.route_to("topology").key("destinations");
    if brokers.len() > 1 {
        let message = format!("a script runs on one broker, found {}", brokers.len());
        let help = "write one scenario for each broker: their calls and options differ";
        let route = validator.route_to("brokers");
        validator.report_with_help(Rule::OutOfBounds, &route, message, help);
        return None;
    }
    if destinations.len() > 1 {
        let count = destinations.len();
        let message = format!("a script uses one consumer group or subscription, found {count}");
        validator.report_with_help(Rule::OutOfBounds, &destinations_route, message, "keep one");
        return None;
    }
    let subscription = destinations.values().next()?.subscription;
    Some(Target { broker: *brokers.first()?, subscription })
}

fn validate_event_count(validator: &mut Validator, steps_route: &YamlPath, script: &Script) {
    let events = validator.scenario.workload.events;
    if events > MAX_EVENTS {
        let message = format!("too many events for a script: {events} (limit {MAX_EVENTS})");
        let route = validator.route_to("workload").key("events");
        validator.report_with_help(Rule::OutOfBounds, &route, message, NOT_LOAD_HELP);
    }
    let sent = script.sent_events();
    if sent == 0 {
        let help = "add a step such as `{do: send, count: 10}`";
        validator.report_with_help(Rule::NoProducer, steps_route, "no step sends an event", help);
    } else if sent > events {
        let message = format!("the steps send {sent} events, but the workload has {events}");
        let help = format!("send fewer, or raise `workload.events` (at most {MAX_EVENTS})");
        validator.report_with_help(Rule::OutOfBounds, steps_route, message, help);
    }
}

fn validate_deadline(validator: &mut Validator, script: &Script) {
    let deadline_s = validator.scenario.limits.deadline_s;
    let waits_s = script.wait_steps_ms() / 1000;
    if deadline_s > 0 && waits_s >= u64::from(deadline_s) {
        let message = format!("the steps wait for {waits_s} s, but the deadline is {deadline_s} s");
        let help = "increase `limits.deadline_s`, or shorten the `wait` steps";
        let route = validator.route_to("limits").key("deadline_s");
        validator.report_with_help(Rule::DeadlineTooShort, &route, message, help);
    }
}

/// Units that share a broker would fence each other's producers.
fn reject_transactional_id(validator: &mut Validator, producer_route: &YamlPath, script: &Script) {
    let option = "transactional.id";
    if script.producer.contains_key(option) {
        let message = "the runner sets `transactional.id` in a script with transactions";
        let help = if script.has_transactions() {
            "remove the option"
        } else {
            "remove the option, and add a step such as `{do: commit_transaction}`"
        };
        let route = producer_route.key_itself(option);
        validator.report_with_help(Rule::Contradiction, &route, message, help);
    }
}

fn validate_dead_letter_policy(
    validator: &mut Validator,
    route: &YamlPath,
    script: &Script,
    target: Target,
) {
    let Some(max_deliveries) = script.max_deliveries else { return };
    let bounds = Bounds { label: "deliveries before the DLQ", min: 2, max: 100, help: RANGE_HELP };
    bounds.enforce(validator, route, max_deliveries.into());
    if target.broker == BrokerKind::Kafka {
        let message = "Kafka consumers have no built-in DLQ policy";
        validator.report_with_help(Rule::BrokerCannot, route, message, "remove `max_deliveries`");
    } else if !target.is_shared_on_pulsar() {
        let message = "a client's DLQ policy needs a `shared` or `key_shared` subscription";
        let help = "change the subscription type, or remove `max_deliveries`";
        validator.report_with_help(Rule::BrokerCannot, route, message, help);
    }
    let Some(dlq) = &validator.scenario.topology.dead_letter else { return };
    for (key, presence) in [("topic", dlq.topic), ("subscription", dlq.subscription)] {
        if presence == ResourcePresence::Absent {
            let message = format!("`max_deliveries` needs the {key} of the DLQ");
            let route = validator.route_to("topology").key("dead_letter").key(key);
            let help = "use `created`, which is the default";
            validator.report_with_help(Rule::NoDeadLetterTopic, &route, message, help);
        }
    }
}
