//! Validates a `chaos` fault and its steps.

use super::bounds::Bounds;
use crate::checks::spec::chaos::{
    ChaosSpec, DEFAULT_STEPS, Environment, MAX_STEPS, Step, StepFrame, StepKind,
};
use crate::checks::spec::cut::NetworkFault;
use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::restart::Takedown;
use crate::names::{BrokerKind, Role, ServerKind, serialized_name};
use crate::suite::definition::model::{SubscriptionType, Topology, WorkerSpec};
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

impl Environment {
    pub(crate) fn for_consumer(
        broker: BrokerKind,
        topology: &Topology,
        consumer: &WorkerSpec,
    ) -> Self {
        let group = consumer.destination.as_ref().and_then(|name| topology.destinations.get(name));
        let can_scale = group.is_none_or(|group| group.subscription != SubscriptionType::Exclusive)
            && consumer.program.as_ref().is_none_or(|service| !service.single_instance);
        let has_outputs =
            consumer.program.as_ref().is_some_and(|service| !service.outputs.is_empty());
        let has_endpoints =
            consumer.program.as_ref().is_some_and(|service| !service.http.is_empty());
        let (nodes, processes) = (topology.nodes, consumer.count);
        Self { broker, nodes, processes, can_scale, has_outputs, has_endpoints }
    }
}

pub(super) fn validate(validator: &mut Validator, route: &YamlPath, spec: &ChaosSpec) {
    validator.require_phase(&route.key("in_phase"), &spec.in_phase);
    validate_schedule(validator, route, spec);
    validate_outage(validator, &route.key("outage"), spec);
    let Some(worker) = validator.require_worker(&route.key("worker"), &spec.worker) else { return };
    if worker.role != Role::Consumer || !validator.is_started(&spec.worker) {
        let message = format!("`{}` must be a consumer that a phase starts", spec.worker);
        return validator.report(Rule::WrongForRole, &route.key("worker"), message);
    }
    let topology = &validator.scenario.topology;
    let setups: Vec<Environment> = validator
        .brokers()
        .iter()
        .map(|broker| Environment::for_consumer(*broker, topology, worker))
        .collect();
    // A broker may skip a kind of fault, unless that leaves it without any.
    let skips_all = |setup: &Environment| {
        spec.faults.iter().all(|kind| kind.missing_requirement(*setup).is_some())
    };
    for (index, kind) in spec.faults.iter().enumerate() {
        let is_always_skipped =
            setups.iter().all(|setup| kind.missing_requirement(*setup).is_some());
        if is_always_skipped || setups.iter().any(skips_all) {
            validate_supported(validator, &route.key("faults").item(index), *kind, &setups);
        }
    }
    for (index, step) in spec.steps.iter().enumerate() {
        let route = route.key("steps").item(index);
        validate_supported(validator, &route.key("fault"), step.fault, &setups);
        validate_step_keys(validator, &route, step);
        validate_step_values(validator, &route, step);
    }
}

fn validate_schedule(validator: &mut Validator, route: &YamlPath, spec: &ChaosSpec) {
    if validator.scenario.faults.len() > 1 {
        let message = "`chaos` must be the only fault";
        let help = "list the others under its `steps`";
        validator.report_with_help(Rule::OutOfBounds, route, message, help);
    }
    let is_generated = spec.seed.is_some() || spec.count.is_some() || !spec.faults.is_empty();
    let message = "`chaos` takes either `seed` (with optional `count` and `faults`) or `steps`";
    if spec.steps.is_empty() && spec.seed.is_none() {
        validator.report_with_help(Rule::OutOfBounds, route, message, "add `seed: 1`");
    } else if !spec.steps.is_empty() && is_generated {
        let help = "keep only one of the two forms";
        validator.report_with_help(Rule::OutOfBounds, route, message, help);
    }
    let (key, step_count) = match spec.steps.len() {
        0 => ("count", u64::from(spec.count.unwrap_or(DEFAULT_STEPS))),
        listed => ("steps", listed as u64),
    };
    let help = "spread the faults over several seeds";
    let bounds = Bounds { label: key, min: 1, max: MAX_STEPS.into(), help };
    bounds.enforce(validator, &route.key(key), step_count);
    require_absolute_time(validator, &route.key("duration"), spec.duration);
    let deadline_s = validator.scenario.limits.deadline_s;
    if let Some(DurationSpec::Ms(ms)) = spec.duration
        && ms / 1000 >= u64::from(deadline_s)
    {
        let message = format!("{ms} ms leaves no time: raise `limits.deadline_s` ({deadline_s})");
        validator.report(Rule::OutOfBounds, &route.key("duration"), message);
    }
}

fn validate_outage(validator: &mut Validator, route: &YamlPath, spec: &ChaosSpec) {
    require_absolute_time(validator, route, spec.outage);
    if spec.outage == Some(DurationSpec::Ms(0)) {
        validator.report(Rule::OutOfBounds, route, "`outage` must be greater than zero");
    }
    if spec.outage.is_some() && !spec.faults.contains(&StepKind::Outage) {
        let message = "`outage` has no effect unless `faults` lists `outage`: remove it";
        validator.report(Rule::OutOfBounds, route, message);
    }
}

fn validate_supported(
    validator: &mut Validator,
    route: &YamlPath,
    kind: StepKind,
    setups: &[Environment],
) {
    let Some(requirement) = setups.iter().find_map(|setup| kind.missing_requirement(*setup)) else {
        return;
    };
    let fix = match kind {
        StepKind::LeaderLoss | StepKind::Partition => {
            "set `nodes: 3` in `topology` (`chaos --nodes 3`)"
        }
        _ if kind.needs_pulsar_cluster() => {
            "use only Pulsar, with `nodes: 3` in `topology` (`chaos --nodes 3`)"
        }
        StepKind::Stall | StepKind::ScaleDown => "set `count: 2` (`chaos --consumers 2`)",
        StepKind::Unload => "use only Pulsar",
        StepKind::Refuse => "use only Kafka, or list the service's `outputs` (`chaos --output`)",
        StepKind::Http => "list the service's `http` endpoints (`chaos --http`)",
        _ => "change the consumer or its subscription",
    };
    let message = format!("`{}` requires {requirement}", serialized_name(&kind));
    let help = format!("{fix}, or remove this fault");
    validator.report_with_help(Rule::BrokerCannot, route, message, help);
}

fn require_absolute_time(validator: &mut Validator, route: &YamlPath, time: Option<DurationSpec>) {
    if let Some(time) = time.filter(|time| time.needs_ack_timeout()) {
        let message = format!("`{time}` is not supported in `chaos`: use a time such as `2 s`");
        validator.report(Rule::OutOfBounds, route, message);
    }
}

fn validate_step_keys(validator: &mut Validator, route: &YamlPath, step: &Step) {
    let kind = step.fault;
    let name = serialized_name(&kind);
    let stops_server = kind.unavailable_server().is_some() && kind != StepKind::Partition;
    let is_instant = matches!(
        kind,
        StepKind::Unload | StepKind::ErrorResponse | StepKind::Refuse | StepKind::Duplicate
    );
    for (key, is_unused, condition) in [
        ("skip", step.skip.is_some() && step.at.is_none(), " without `at`"),
        ("delay", step.delay.is_some() && step.at.is_some(), " with `at`"),
        ("lasts", step.lasts.is_some() && is_instant, ""),
        ("link", step.link.is_some() && kind != StepKind::Cut, ""),
        ("cut", step.cut.is_some() && kind != StepKind::Cut, ""),
        ("down", step.down.is_some() && !stops_server, ""),
        ("error", step.error.is_some() && kind != StepKind::ErrorResponse, ""),
        ("sql_error", step.sql_error.is_some() && kind != StepKind::SqlError, ""),
        ("request", step.request.is_some() && kind != StepKind::SqlError, ""),
        ("action", step.action.is_some() && kind != StepKind::Http, ""),
    ] {
        if is_unused {
            let message = format!("`{key}` has no effect on `{name}`{condition}: remove it");
            validator.report(Rule::OutOfBounds, &route.key(key), message);
        }
    }
    if kind.needs_frame() && step.at.is_none_or(|at| at == StepFrame::AfterAck) {
        let message =
            format!("`{name}` requires `at`: `before_commit`, `after_commit` or `before_ack`");
        validator.report(Rule::OutOfBounds, route, message);
    }
    if kind == StepKind::ErrorResponse && step.error.is_none() {
        validator.report(Rule::OutOfBounds, route, "`error_response` requires `error`");
    }
    if let Some(action) = step.action {
        super::http::validate_duration(validator, route, action, step.lasts);
    } else if kind == StepKind::Http {
        validator.report(Rule::OutOfBounds, route, "`http` requires `action`");
    }
}

fn validate_step_values(validator: &mut Validator, route: &YamlPath, step: &Step) {
    validator.require_event(&route.key("event"), step.event);
    require_absolute_time(validator, &route.key("delay"), step.delay);
    require_absolute_time(validator, &route.key("lasts"), step.lasts);
    if step.lasts == Some(DurationSpec::Ms(0))
        && !matches!(step.fault, StepKind::Kill | StepKind::Terminate)
    {
        let message = "`lasts` must be greater than zero";
        validator.report(Rule::OutOfBounds, &route.key("lasts"), message);
    }
    if step.down == Some(Takedown::PowerLoss) {
        let message = "a schedule cannot cut the power; use a `restart` fault";
        validator.report(Rule::OutOfBounds, &route.key("down"), message);
    }
    if step.down == Some(Takedown::Isolated) {
        if step.fault.lost_role().is_some() {
            validator.require_pulsar_cluster(&route.key("down"), "`down: isolated`");
        } else {
            let message = "`isolated` requires `leader_loss`, `bookie_loss` or `zookeeper_loss`";
            validator.report(Rule::OutOfBounds, &route.key("down"), message);
        }
    }
    if let Some(NetworkFault::Slow(limit)) = step.cut
        && (limit.bytes_per_s == 0 || limit.piece_bytes == 0)
    {
        let message = "`bytes_per_s` and `piece_bytes` must be positive";
        validator.report(Rule::OutOfBounds, &route.key("cut"), message);
    }
    if let Some(error) = step.error
        && validator.brokers().iter().any(|broker| ServerKind::from(*broker) != error.server())
    {
        let message =
            format!("`{}` requires `brokers: [{}]`", serialized_name(&error), error.server());
        validator.report(Rule::BrokerCannot, &route.key("error"), message);
    }
}
