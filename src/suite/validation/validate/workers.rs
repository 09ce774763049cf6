//! Validates a scenario's `workers`, and that they cover it: every event needs a producer, and
//! every consumer group or subscription needs a consumer.

use super::bounds::{Bounds, MAX_COUNT, NOT_LOAD_HELP, ONE_MACHINE_HELP};
use super::options::{self, WorkerOptions};
use super::{handler, outbox, program};
use crate::names::{BrokerKind, Role};
use crate::suite::definition::model::{
    DeadLetterMode, Destination, OnDeadLetterFailure, SubscriptionType, WorkerSpec, WorkloadSubset,
};
use crate::suite::definition::vocabulary::patterns;
use crate::suite::definition::workload_subset::{
    first_unpublished_event, includes_repeat_publishes,
};
use crate::suite::loading::problem::{ProblemDetails, suggest};
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

pub(super) const PROCESS_COUNT: Bounds =
    Bounds { label: "worker processes", min: 1, max: 64, help: ONE_MACHINE_HELP };

pub(super) fn validate(validator: &mut Validator) {
    for (name, spec) in validator.workers() {
        validate_worker(validator, name, spec);
    }
    validate_publishers(validator);
    validate_topology(validator);
    let destinations_route = validator.route_to("topology").key("destinations");
    for name in validator.scenario.topology.destinations.keys() {
        if validator.consumer_processes(Some(name)) == 0 {
            let message = format!("consumer group or subscription `{name}` has no consumer");
            validator.report(Rule::Unserved, &destinations_route.key_itself(name), message);
        }
    }
}

/// Validates the parts of the topology that do not depend on workers.
pub(super) fn validate_topology(validator: &mut Validator) {
    let topology = &validator.scenario.topology;
    let route = validator.route_to("topology");
    if let Some(provider) = &topology.provider {
        for (key, selection) in [("silent", &provider.silent), ("late", &provider.late)] {
            if let Some(selection) = selection {
                handler::validate_selection(validator, &route.key("provider").key(key), selection);
            }
        }
    }
    for (name, destination) in &topology.destinations {
        validate_destination(validator, name, destination);
    }
}

fn validate_worker(validator: &mut Validator, name: &str, spec: &WorkerSpec) {
    let name_route = validator.route_to("workers").key_itself(name);
    validator.validate_name(&name_route, name);
    if !validator.is_started(name) {
        let message = format!("no phase starts worker `{name}`");
        validator.report(Rule::NeverStarted, &name_route, message);
    }
    let route = validator.route_to("workers").key(name);
    if !spec.client.is_new() {
        validate_old_client(validator, &route.key("client"), name, spec.role);
    }
    PROCESS_COUNT.enforce(validator, &route.key("count"), spec.count.into());
    validate_role_settings(validator, &route, spec);
    validate_redrive(validator, &route, spec);
    if let Some(black_box) = &spec.program {
        program::validate(validator, &route, spec, black_box);
    }
    let worker_options = WorkerOptions {
        role: spec.role,
        by_broker: &spec.options,
        by_library: &spec.client_options,
    };
    options::validate(validator, &route, &worker_options);
    validate_dlq_policy(validator, &route.key("dead_letter"), spec);
    handler::validate(validator, &route.key("handler"), spec, &spec.handler);
    outbox::validate(validator, &route, spec);
}

/// Only a consumer can use the old client, and only beside one that uses the new client. Its
/// processes are identified by name, so no other worker may be called `name-N`.
fn validate_old_client(validator: &mut Validator, route: &YamlPath, name: &str, role: Role) {
    if role != Role::Consumer {
        let message = format!("`client: old` requires role `consumer`, found `{role}`");
        validator.report(Rule::WrongForRole, route, message);
    }
    if !validator.consumers().any(|(_, spec)| spec.client.is_new() && spec.program.is_none()) {
        let message = "no consumer uses the new client version";
        let help = "omit `client` from one consumer, so that it uses the new version";
        validator.report_with_help(Rule::NobodyLeft, route, message, help);
    }
    let is_process_name = |worker: &str| {
        let suffix = worker.strip_prefix(name).and_then(|rest| rest.strip_prefix('-'));
        suffix.is_some_and(|suffix| suffix.parse::<u32>().is_ok())
    };
    if let Some(worker) = validator.scenario.workers.keys().find(|key| is_process_name(key)) {
        let message =
            format!("`{worker}` clashes with the process names of old-client worker `{name}`");
        validator.report(
            Rule::DuplicateName,
            &validator.route_to("workers").key_itself(worker),
            message,
        );
    }
}

/// Validates `pattern`, `destination` and `publishes`, which depend on the worker's role.
fn validate_role_settings(validator: &mut Validator, route: &YamlPath, spec: &WorkerSpec) {
    let role = spec.role;
    if spec.program.is_none() {
        validate_pattern(validator, &route.key("pattern"), role, spec.pattern.as_deref());
    }
    let needs_destination = matches!(role, Role::Consumer | Role::Redriver);
    match &spec.destination {
        Some(name) if needs_destination => {
            validator.require_destination(&route.key("destination"), name);
        }
        Some(_) => {
            let message = format!("role `{role}` does not support `destination`");
            validator.report(Rule::WrongForRole, &route.key("destination"), message);
        }
        None if needs_destination && !spec.is_downstream() => {
            let message = format!("role `{role}` requires `destination`");
            validator.report(Rule::MissingForRole, &route.key("role"), message);
        }
        None => {}
    }
    let Some(share) = &spec.publishes else { return };
    let route = route.key("publishes");
    if !role.has_workload() {
        let message = format!("role `{role}` does not support `publishes`");
        validator.report(Rule::WrongForRole, &route, message);
    }
    if let Some(selection) = share.first_publishes() {
        handler::validate_selection(validator, &route, &selection);
    } else if validator.scenario.workload.again.is_empty() {
        validator.report(Rule::NoEvent, &route, "`workload.again` is empty");
    }
}

pub(super) fn validate_pattern(
    validator: &mut Validator,
    route: &YamlPath,
    role: Role,
    pattern: Option<&str>,
) {
    let role_patterns = patterns().filter(|(_, pattern_role)| *pattern_role == role);
    let names: Vec<&str> = role_patterns.map(|(name, _)| name).collect();
    match pattern {
        Some(name) if !names.contains(&name) => {
            let message = format!("unknown pattern `{name}` for role `{role}`");
            let help = suggest(name, names);
            validator.report_with_suggestion(Rule::UnknownPattern, route, message, help);
        }
        None if role != Role::Producer => {
            let message = format!("role `{role}` requires `pattern`");
            let help = suggest("", names);
            validator.report_with_suggestion(Rule::MissingForRole, route, message, help);
        }
        _ => {}
    }
}

fn validate_redrive(validator: &mut Validator, route: &YamlPath, spec: &WorkerSpec) {
    if spec.role != Role::Redriver {
        if spec.redrive.is_some() {
            let message = format!("role `{}` does not support `redrive`", spec.role);
            validator.report(Rule::WrongForRole, &route.key("redrive"), message);
        }
        return;
    }
    if let Some(redrive) = &spec.redrive {
        let route = route.key("redrive");
        let help = NOT_LOAD_HELP;
        let canary = Bounds { label: "canary batch size", min: 1, max: MAX_COUNT, help };
        canary.enforce(validator, &route.key("pilot"), redrive.pilot.into());
        let rate = Bounds { label: "messages per second", min: 1, max: MAX_COUNT, help };
        rate.enforce(validator, &route.key("rate_per_s"), redrive.rate_per_s.into());
    } else if spec.program.is_none() {
        let message = "role `redriver` requires `redrive`";
        validator.report(Rule::MissingForRole, &route.key("role"), message);
    }
    if validator.scenario.topology.dead_letter.is_none() {
        let message = "a redriver requires a DLQ topic";
        validator.report(Rule::NoDeadLetterTopic, &route.key("role"), message);
    }
}

fn validate_dlq_policy(validator: &mut Validator, route: &YamlPath, spec: &WorkerSpec) {
    let Some(policy) = &spec.dead_letter else { return };
    if spec.role != Role::Consumer {
        let message = format!("role `{}` cannot use a DLQ", spec.role);
        validator.report(Rule::WrongForRole, route, message);
    }
    let label = "deliveries before the DLQ";
    let bounds = Bounds { label, min: 1, max: 1000, help: NOT_LOAD_HELP };
    bounds.enforce(validator, &route.key("max_deliveries"), policy.max_deliveries.into());
    if validator.scenario.topology.dead_letter.is_none() {
        let message = "the worker has a DLQ policy, but the topology has no DLQ topic";
        validator.report(Rule::NoDeadLetterTopic, route, message);
    }
    if policy.mode == DeadLetterMode::Client && policy.on_failure != OnDeadLetterFailure::Retry {
        let message = "`on_failure` has no effect with `mode: client`: the client library retries";
        let help = String::from("set `on_failure: retry`, or use `mode: application`");
        let warning = ProblemDetails::new(message).help(help).warning();
        validator.report_diagnostic(Rule::WrongForRole, &route.key("on_failure"), warning);
    }
    validate_dlq_mode(validator, &route.key("mode"), policy.mode);
}

/// The modes other than `application` need support from the client and the broker.
fn validate_dlq_mode(validator: &mut Validator, route: &YamlPath, mode: DeadLetterMode) {
    let (capability, setting) = match mode {
        DeadLetterMode::Client => ("dead_letter_policy", "`mode: client`"),
        DeadLetterMode::Transaction => ("transactions", "`mode: transaction`"),
        DeadLetterMode::Application => return,
    };
    if !validator.declares_need(capability) {
        let message = format!("{setting} requires a capability that is not in `needs`");
        let help = format!("add `{capability}` to `needs`, or use `mode: application`");
        validator.report_with_help(Rule::UndeclaredNeed, route, message, help);
    }
    if mode == DeadLetterMode::Transaction
        && validator.runs_on(BrokerKind::Pulsar)
        && !validator.scenario.topology.has_transaction_coordinator()
    {
        let message = "Pulsar transactions require the transaction coordinator";
        let help = "add `server: {pulsar: {transactionCoordinatorEnabled: true}}` to the topology";
        validator.report_with_help(Rule::BrokerCannot, route, message, help);
    }
    if mode == DeadLetterMode::Client && validator.brokers() == [BrokerKind::Kafka] {
        validator.report(Rule::BrokerCannot, route, "Kafka consumers have no built-in DLQ policy");
    }
}

/// An event that no worker publishes would silently be missing from the run.
fn validate_publishers(validator: &mut Validator) {
    let route = validator.route_to("workers");
    // An application does not count: unless it is deliberately faulty, a relay publishes for it.
    if !validator.workers().any(|(_, spec)| matches!(spec.role, Role::Producer | Role::Relay)) {
        validator.report(Rule::NoProducer, &route, "no worker publishes the workload");
    }
    let producers = validator.workers().filter(|(_, spec)| spec.role.has_workload());
    let shares: Vec<Option<&WorkloadSubset>> =
        producers.map(|(_, spec)| spec.publishes.as_ref()).collect();
    if shares.is_empty() {
        return;
    }
    let workload = &validator.scenario.workload;
    let message = if let Some(event) = first_unpublished_event(shares.iter().copied(), workload) {
        format!("no worker makes the initial publish of event {event}")
    } else if !workload.again.is_empty() && !shares.iter().copied().any(includes_repeat_publishes) {
        "no worker publishes the events in `workload.again`".to_owned()
    } else {
        return;
    };
    let help = "add a producer for the remaining events, or remove `publishes`";
    validator.report_with_help(Rule::NoProducer, &route, message, help);
}

fn validate_destination(validator: &mut Validator, name: &str, destination: &Destination) {
    let destinations = validator.route_to("topology").key("destinations");
    validator.validate_name(&destinations.key_itself(name), name);
    let type_route = destinations.key(name).key("subscription");
    match destination.subscription {
        SubscriptionType::ShareGroup if validator.runs_on(BrokerKind::Pulsar) => {
            let message = "Pulsar does not support share groups";
            let help = "use `subscription: shared`, which has per-message ACKs on Pulsar";
            validator.report_with_help(Rule::BrokerCannot, &type_route, message, help);
        }
        SubscriptionType::Shared | SubscriptionType::ShareGroup => {}
        _ if validator.brokers() == [BrokerKind::Kafka] => {
            let message = "Kafka does not support this subscription type";
            let help = "use `subscription: shared` (a consumer group, which shares partitions) or \
                        `share_group` (which shares records)";
            validator.report_with_help(Rule::BrokerCannot, &type_route, message, help);
        }
        _ => {}
    }
    if destination.has_broker_dlq() && validator.scenario.topology.dead_letter.is_none() {
        let message = "the group has the broker's DLQ, but the topology has no `dead_letter`";
        validator.report(Rule::NoDeadLetterTopic, &destinations.key(name).key("group"), message);
    }
    if !destination.group.is_empty() && !validator.runs_on(BrokerKind::Kafka) {
        let message = "`group` settings are Kafka-only, but the scenario does not run on Kafka";
        validator.report(Rule::OtherBroker, &destinations.key(name).key("group"), message);
    }
}
