//! Validates a scenario's list lengths, workload, topology and limits. Every number has an upper
//! bound, so that a typing error cannot start a run that takes days.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::settings::{self, Scope};
use crate::names::BrokerKind;
use crate::suite::definition::handler::MAX_WORKLOAD_EVENTS;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

/// The limit on keys, redrive sizes and lists of events.
pub(super) const MAX_COUNT: u64 = 100_000;
/// The limit on other lists, whose items are compared pairwise.
const MAX_LIST_LENGTH: u64 = 64;

pub(super) const ONE_MACHINE_HELP: &str = "use fewer: they all run on one machine";
pub(super) const NOT_LOAD_HELP: &str = "use a smaller value: scenarios test correctness, not load";

/// The maximum leaves room for the envelope and the message properties.
pub(super) const PAYLOAD_BYTES: Bounds = Bounds {
    label: "payload bytes",
    min: 0,
    max: 900_000,
    help: "use a smaller payload: a broker's default message limit is 1 MiB",
};

/// The inclusive range of a number.
pub(super) struct Bounds {
    /// What the number counts, for the message.
    pub label: &'static str,
    pub min: u64,
    pub max: u64,
    /// Shown only for a value that is too large, because it explains the maximum.
    pub help: &'static str,
}

impl Bounds {
    pub(super) fn enforce(&self, validator: &mut Validator, route: &YamlPath, value: u64) {
        let Self { label, min, max, help } = *self;
        if !(min..=max).contains(&value) {
            let message = format!("{label}: {value} is out of range ({min} to {max})");
            let help = (value > max).then(|| help.to_owned());
            validator.report_with_suggestion(Rule::OutOfBounds, route, message, help);
        }
    }
}

pub(super) fn validate_list_lengths(validator: &mut Validator) {
    let scenario = validator.scenario;
    let root = validator.route.clone();
    let mut limit_length = |label: &'static str, route: YamlPath, length: usize| {
        let bounds = Bounds { label, min: 0, max: MAX_LIST_LENGTH, help: NOT_LOAD_HELP };
        bounds.enforce(validator, &route, length as u64);
    };
    limit_length("clauses", root.key("clauses"), scenario.clauses.len());
    limit_length("capabilities", root.key("needs"), scenario.needs.len());
    limit_length("brokers", root.key("brokers"), scenario.brokers.len());
    let destinations = root.key("topology").key("destinations");
    limit_length("destinations", destinations, scenario.topology.destinations.len());
    limit_length("workers", root.key("workers"), scenario.workers.len());
    limit_length("phases", root.key("phases"), scenario.phases.len());
    limit_length("faults", root.key("faults"), scenario.faults.len());
    limit_length("checks", root.key("checks"), scenario.checks.len());
    limit_length("controls", root.key("controls"), scenario.controls.len());
    limit_length("known deviations", root.key("known"), scenario.known.len());
    limit_length("expectations", root.key("expect_for"), scenario.expect_for.len());
    for (index, phase) in scenario.phases.iter().enumerate() {
        let route = root.key("phases").item(index);
        limit_length("workers to start", route.key("start"), phase.value.start.len());
        limit_length("workers to stop", route.key("stop"), phase.value.stop.len());
    }
    for (index, control) in scenario.controls.iter().enumerate() {
        let route = root.key("controls").item(index);
        let change = &control.value.change;
        limit_length("brokers", route.key("brokers"), control.value.brokers.len());
        limit_length("workers", route.key("change").key("workers"), change.workers.len());
        limit_length("faults", route.key("change").key("faults"), change.faults.len());
        limit_length("checks", route.key("change").key("checks"), change.checks.len());
    }
}

pub(super) fn validate(validator: &mut Validator) {
    validate_workload(validator);
    validate_topology(validator);
    validate_limits(validator);
    validate_repeat(validator);
}

fn validate_workload(validator: &mut Validator) {
    let workload = &validator.scenario.workload;
    let route = validator.route_to("workload");
    let help = "use fewer events: an event id has at most seven digits";
    let events = Bounds { label: "events", min: 1, max: MAX_WORKLOAD_EVENTS.into(), help };
    events.enforce(validator, &route.key("events"), workload.events.into());
    let max = u64::from(workload.events).clamp(1, MAX_COUNT);
    let help = "use fewer keys or more events: each key needs at least one event";
    let keys = Bounds { label: "keys", min: 1, max, help };
    keys.enforce(validator, &route.key("keys"), workload.keys.into());
    PAYLOAD_BYTES.enforce(validator, &route.key("payload_bytes"), workload.payload_bytes.into());
    let amounts = Bounds { label: "amounts", min: 0, max: MAX_LIST_LENGTH, help: NOT_LOAD_HELP };
    amounts.enforce(validator, &route.key("amounts"), workload.amounts.len() as u64);
    validate_ordinals(validator, &route.key("poison"), &workload.poison);
    validate_ordinals(validator, &route.key("marked"), &workload.marked);
    validate_raw_payloads(validator, &route.key("bytes"));
    validate_repeat_publishes(validator, &route.key("again"));
}

fn validate_ordinals(validator: &mut Validator, route: &YamlPath, ordinals: &[u32]) {
    let mut seen = BTreeSet::new();
    for (index, ordinal) in ordinals.iter().enumerate() {
        require_unique_event(validator, &route.item(index), *ordinal, &mut seen);
    }
}

fn require_unique_event(
    validator: &mut Validator,
    route: &YamlPath,
    ordinal: u32,
    seen: &mut BTreeSet<u32>,
) {
    if validator.require_event(route, ordinal) && !seen.insert(ordinal) {
        validator.report(Rule::DuplicateItem, route, format!("duplicate event {ordinal}"));
    }
}

fn validate_raw_payloads(validator: &mut Validator, route: &YamlPath) {
    let raw_payloads = &validator.scenario.workload.bytes;
    let mut seen = BTreeSet::new();
    for (index, raw) in raw_payloads.iter().enumerate() {
        require_unique_event(validator, &route.item(index).key("event"), raw.event, &mut seen);
        let route = route.item(index).key("base64");
        match STANDARD.decode(&raw.base64) {
            Ok(payload) => PAYLOAD_BYTES.enforce(validator, &route, payload.len() as u64),
            Err(error) => {
                validator.report(Rule::BadBase64, &route, format!("invalid Base64: {error}"));
            }
        }
    }
    let length = Bounds { label: "payloads", min: 0, max: MAX_COUNT, help: NOT_LOAD_HELP };
    length.enforce(validator, route, raw_payloads.len() as u64);
}

fn validate_repeat_publishes(validator: &mut Validator, route: &YamlPath) {
    let workload = &validator.scenario.workload;
    for (index, publish) in workload.again.iter().enumerate() {
        validator.require_event(&route.item(index).key("event"), publish.event);
    }
    let max = u64::from(workload.keys).clamp(1, MAX_COUNT);
    let keys = Bounds { label: "key ordinal", min: 1, max, help: "use at most `workload.keys`" };
    for (index, publish) in workload.again.iter().enumerate() {
        if let Some(key) = publish.key {
            keys.enforce(validator, &route.item(index).key("key"), key.into());
        }
    }
    let length = Bounds { label: "repeat publishes", min: 0, max: MAX_COUNT, help: NOT_LOAD_HELP };
    length.enforce(validator, route, workload.again.len() as u64);
}

fn validate_topology(validator: &mut Validator) {
    let topology = &validator.scenario.topology;
    let route = validator.route_to("topology");
    let partitions = Bounds { label: "partitions", min: 1, max: 64, help: ONE_MACHINE_HELP };
    partitions.enforce(validator, &route.key("partitions"), topology.partitions.into());
    // The same range as in the JSON Schema.
    let nodes = Bounds { label: "nodes", min: 1, max: 5, help: ONE_MACHINE_HELP };
    nodes.enforce(validator, &route.key("nodes"), topology.nodes.into());
    if topology.destinations.is_empty() {
        let message = "the topology has no consumer group or subscription";
        validator.report(Rule::NoDestination, &route.key("destinations"), message);
    }
    if let Some(count) = topology.dead_letter.as_ref().and_then(|dlq| dlq.partitions) {
        partitions.enforce(validator, &route.key("dead_letter").key("partitions"), count.into());
    }
    settings::validate_by_broker(validator, &route.key("server"), Scope::Server, &topology.server);
    settings::validate_by_broker(
        validator,
        &route.key("settings"),
        Scope::Unit,
        &topology.settings,
    );
    for (name, destination) in &topology.destinations {
        let route = route.key("destinations").key(name).key("group");
        let group = &destination.group;
        settings::validate_values(validator, &route, BrokerKind::Kafka, Scope::Unit, group);
    }
}

fn validate_limits(validator: &mut Validator) {
    let scenario = validator.scenario;
    let limits = &scenario.limits;
    let route = validator.route_to("limits");
    let help = "use a shorter deadline, so that one scenario cannot block the others";
    let deadline = Bounds { label: "seconds", min: 1, max: 86_400, help };
    deadline.enforce(validator, &route.key("deadline_s"), limits.deadline_s.into());
    let route = route.key("deliveries");
    let bounds = Bounds { label: "deliveries", min: 1, max: 1_000_000_000, help: NOT_LOAD_HELP };
    bounds.enforce(validator, &route, limits.deliveries);
    let workload = &scenario.workload;
    let messages = u64::from(workload.events).saturating_add(workload.again.len() as u64);
    let needed = messages.saturating_mul(scenario.topology.destinations.len() as u64);
    if limits.deliveries > 0 && limits.deliveries < needed {
        let message = format!("delivery limit is too low: the scenario needs at least {needed}");
        validator.report(Rule::OutOfBounds, &route, message);
    }
}

fn validate_repeat(validator: &mut Validator) {
    let Some(repeat) = validator.scenario.repeat else { return };
    let route = validator.route_to("repeat");
    let help = "use fewer runs: each one adds to the total run time";
    let runs = Bounds { label: "runs", min: 2, max: 1000, help };
    runs.enforce(validator, &route.key("runs"), repeat.runs.into());
    let max = u64::from(repeat.runs).max(1);
    let help = "require at least half of `runs` and at most all";
    let passes = Bounds { label: "required passes", min: max.div_ceil(2), max, help };
    passes.enforce(validator, &route.key("at_least"), repeat.at_least.into());
    let help = "use a smaller seed: JSON parsers may store it as a 64-bit float";
    let seed = Bounds { label: "seed", min: 0, max: (1 << 53) - 1, help };
    seed.enforce(validator, &route.key("seed"), repeat.seed.unwrap_or_default());
}
