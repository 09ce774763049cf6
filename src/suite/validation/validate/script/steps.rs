//! Validates one step of a script: its fields, and whether its broker and topology can run it.

use super::super::bounds::{Bounds, PAYLOAD_BYTES};
use super::{RANGE_HELP, Target};
use crate::checks::spec::interaction::{Action as FaultAction, RequestFaultError};
use crate::checks::spec::restart::ShutdownMode;
use crate::checks::spec::script::{Action, MAX_CONSUMERS, Script, Step};
use crate::names::{BrokerKind, serialized_name};
use crate::suite::definition::model::{SubscriptionType, Topology};
use crate::suite::definition::script::MAX_EVENTS;
use crate::suite::loading::problem::closest_match;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

/// Why a script cannot have a step.
struct Conflict {
    rule: Rule,
    /// Follows the name of the step.
    problem: &'static str,
    help: &'static str,
}

pub(super) fn validate_for_target(
    validator: &mut Validator,
    route: &YamlPath,
    step: &Step,
    script: &Script,
    target: Target,
) {
    let action = step.action;
    if !action.applies_to(target.broker) {
        let message = format!("`{action}` does not apply to {}", target.broker);
        let help = "remove the step; `ackproof explain do` lists the steps of each broker";
        return validator.report_with_help(Rule::BrokerCannot, &route.key("do"), message, help);
    }
    let conflict = client_conflict(step, script, target)
        .or_else(|| server_conflict(step, &validator.scenario.topology, target.broker));
    if let Some(Conflict { rule, problem, help }) = conflict {
        validator.report_with_help(rule, &route.key("do"), format!("`{action}` {problem}"), help);
    }
    if let Some(Err(error)) = step.fault.as_ref().map(|fault| fault.check(target.broker)) {
        let help = fault_help(&error);
        validator.report_with_help(
            Rule::BrokerCannot,
            &route.key("fault"),
            error.to_string(),
            help,
        );
    }
}

fn fault_help(error: &RequestFaultError) -> String {
    let nearest = match error {
        RequestFaultError::UnknownMethod { name, known } => {
            // Kafka's classes are named like `EndTxnRequest`, and Pulsar's like `CommandSend`.
            let method = name.trim_end_matches("Request").trim_start_matches("Command");
            closest_match(method, known.iter().copied())
        }
        _ => None,
    };
    match nearest {
        Some(method) => format!("did you mean `{method}`?"),
        None => String::from("docs/suites/faults.md describes the requests, actions and errors"),
    }
}

fn client_conflict(step: &Step, script: &Script, target: Target) -> Option<Conflict> {
    let action = step.action;
    let is_share_group = target.subscription == SubscriptionType::ShareGroup;
    let is_available = action.is_available(target.broker, is_share_group);
    let assigns = script.uses(Action::Assign);
    let (rule, problem, help) = match action {
        _ if !is_available && is_share_group => (
            Rule::BrokerCannot,
            "does not apply to a share group",
            "remove the step, or use `subscription: shared`, which is a consumer group",
        ),
        _ if !is_available => (
            Rule::BrokerCannot,
            "needs a share group on Kafka",
            "use `commit` or `seek`, or set `subscription: share_group`",
        ),
        _ if action.needs_dead_letter_policy() && script.max_deliveries.is_none() => (
            Rule::NoDeadLetterTopic,
            "requires the client's DLQ policy",
            "set `workload.script.max_deliveries`",
        ),
        Action::AckCumulative if target.is_shared_on_pulsar() => (
            Rule::BrokerCannot,
            "needs an `exclusive` or `failover` subscription",
            "change the subscription type, or use `ack`",
        ),
        Action::Ack | Action::Nack if is_share_group && step.threads > Some(1) => {
            (Rule::BrokerCannot, "cannot use a share consumer from two threads", "remove `threads`")
        }
        Action::Subscribe | Action::AddPartition if assigns => (
            Rule::Contradiction,
            "does not work with a manual assignment",
            "remove the step, or replace `assign` with `open_consumer`",
        ),
        Action::OpenConsumer if assigns && step.count > Some(1) => (
            Rule::Contradiction,
            "opens one consumer at a time in a script with `assign`",
            "remove `count`, or replace `assign` with `open_consumer`",
        ),
        _ => return None,
    };
    Some(Conflict { rule, problem, help })
}

fn server_conflict(step: &Step, topology: &Topology, broker: BrokerKind) -> Option<Conflict> {
    let is_partitioned = match broker {
        BrokerKind::Kafka => true,
        BrokerKind::Pulsar => topology.partitions > 1,
    };
    let (problem, help) = match step.action {
        action if action.needs_cluster() && topology.nodes < 2 => {
            ("needs several brokers", "set `topology.nodes: 3`")
        }
        Action::StopBroker | Action::RollBrokers if topology.nodes == 2 => {
            ("leaves a cluster of two brokers without a quorum", "set `topology.nodes` to 1 or 3")
        }
        Action::RollBrokers if step.how == Some(ShutdownMode::Paused) => {
            ("cannot restart a broker by pausing it", "use `how: stopped` or `how: killed`")
        }
        Action::AddPartition if !is_partitioned => {
            ("needs a partitioned topic", "set `topology.partitions` to 2 or more")
        }
        _ => return None,
    };
    Some(Conflict { rule: Rule::BrokerCannot, problem, help })
}

pub(super) fn validate_fields(
    validator: &mut Validator,
    route: &YamlPath,
    step: &Step,
    script: &Script,
) {
    let action = step.action;
    validate_numbers(validator, route, step);
    for (key, is_set, is_used) in [
        ("topics", !step.topics.is_empty(), action.takes_topics()),
        ("shape", step.shape.is_some(), action == Action::Send),
        ("background", step.background, action.can_run_in_background()),
        ("fault", step.fault.is_some(), action == Action::Disrupt),
        ("optional", step.optional, action == Action::Disrupt),
        ("how", step.how.is_some(), matches!(action, Action::StopBroker | Action::RollBrokers)),
    ] {
        if is_set && !is_used {
            reject_key(validator, route, key, step);
        }
    }
    for (index, topic) in step.topics.iter().enumerate() {
        let topic_route = route.key("topics").item(index);
        let help = "topics are numbered from 1, and `workload.script.topics` says how many exist";
        let bounds = Bounds { label: "topic", min: 1, max: script.topic_count().into(), help };
        bounds.enforce(validator, &topic_route, (*topic).into());
        if step.topics[..index].contains(topic) {
            let message = format!("topic {topic} is listed twice");
            validator.report_with_help(Rule::DuplicateItem, &topic_route, message, "remove one");
        }
    }
    if action == Action::Wait && step.ms.is_none() {
        let help = "add the length of the wait, such as `ms: 500`";
        validator.report_with_help(Rule::MissingKey, route, "missing key `ms` in `wait`", help);
    }
    if action == Action::Disrupt && step.fault.is_none() {
        let message = "missing key `fault` in `disrupt`";
        let help = "say what happens to the request, such as `fault: {action: lose_response}`";
        validator.report_with_help(Rule::MissingKey, route, message, help);
    }
}

/// The ranges are within those of the JSON Schema.
fn validate_numbers(validator: &mut Validator, route: &YamlPath, step: &Step) {
    let action = step.action;
    let fault_action = step.fault.as_ref().map(|fault| fault.action);
    let selects = action.takes_messages();
    let has_count = matches!(action, Action::Send | Action::OpenConsumer)
        || action.receives()
        || selects
        || fault_action == Some(FaultAction::DeliverLate);
    let max_count = if action == Action::OpenConsumer { MAX_CONSUMERS } else { MAX_EVENTS };
    let has_threads = action == Action::Send || (selects && action.applies_to(BrokerKind::Pulsar));
    let has_time = matches!(action, Action::Wait | Action::Retry | Action::Send)
        || action.receives()
        || fault_action.is_some_and(FaultAction::needs_duration);
    // The runner makes no call for a receive that has no time left.
    let min_ms = u64::from(action.receives());
    let unlimited = u64::from(u32::MAX);
    for (key, value, is_used, min, max) in [
        ("count", step.count, has_count, 1, u64::from(max_count)),
        ("skip", step.skip, selects || action == Action::Disrupt, 0, unlimited),
        ("every", step.every, selects, 1, unlimited),
        ("threads", step.threads, has_threads, 1, 8),
        ("bytes", step.bytes, action.sends(), 0, PAYLOAD_BYTES.max),
        ("ms", step.ms, has_time, min_ms, 30_000),
    ] {
        let Some(value) = value else { continue };
        if is_used {
            let bounds = Bounds { label: key, min, max, help: RANGE_HELP };
            bounds.enforce(validator, &route.key(key), value.into());
        } else {
            reject_key(validator, route, key, step);
        }
    }
}

fn reject_key(validator: &mut Validator, route: &YamlPath, key: &str, step: &Step) {
    let name = match &step.fault {
        Some(fault) if step.action == Action::Disrupt => serialized_name(&fault.action),
        _ => step.action.to_string(),
    };
    let message = format!("`{key}` has no effect on `{name}`");
    validator.report_with_help(Rule::Contradiction, &route.key_itself(key), message, "remove it");
}
