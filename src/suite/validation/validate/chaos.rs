//! Validates a `chaos` fault and its steps.

use super::bounds::{self, Bound};
use super::faults::phase;
use crate::names::{BrokerKind, Role, ServerKind, wire_name};
use crate::spec::chaos::{Aim, ChaosSpec, DEFAULT_STEPS, Kind, MOST_STEPS, Setting, Step};
use crate::spec::cut::HowCut;
use crate::spec::time::Time;
use crate::suite::model::{SubscriptionType, Topology, WorkerSpec};
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::source::Route;

impl Setting {
    pub(crate) fn of(broker: BrokerKind, topology: &Topology, consumer: &WorkerSpec) -> Self {
        let group = consumer.destination.as_ref().and_then(|own| topology.destinations.get(own));
        let can_scale = group.is_none_or(|own| own.subscription != SubscriptionType::Exclusive)
            && consumer.program.as_ref().is_none_or(|own| !own.single_instance);
        Self { broker, nodes: topology.nodes, processes: consumer.count, can_scale }
    }
}

pub(super) fn validate(scene: &mut Scene, route: &Route, spec: &ChaosSpec) {
    phase(scene, &route.key("in_phase"), &spec.in_phase);
    form(scene, route, spec);
    let Some(worker) = scene.known_worker(&route.key("worker"), &spec.worker) else { return };
    if worker.role != Role::Consumer || !scene.is_started(&spec.worker) {
        let message = format!("`{}` must be a consumer that a phase starts", spec.worker);
        return scene.report(Rule::WrongForRole, &route.key("worker"), message);
    }
    let setting = |broker: &BrokerKind| Setting::of(*broker, &scene.scenario.topology, worker);
    let settings: Vec<Setting> = scene.brokers().iter().map(setting).collect();
    // A broker may skip a kind, unless that leaves it without any.
    let has_none = |own: &Setting| spec.faults.iter().all(|kind| kind.lacks(*own).is_some());
    for (index, kind) in spec.faults.iter().enumerate() {
        if settings.iter().any(has_none) || settings.iter().all(|own| kind.lacks(*own).is_some()) {
            possible(scene, &route.key("faults").item(index), *kind, &settings);
        }
    }
    for (index, own) in spec.steps.iter().enumerate() {
        let route = route.key("steps").item(index);
        possible(scene, &route.key("fault"), own.fault, &settings);
        keys(scene, &route, own);
        values(scene, &route, own);
    }
}

fn form(scene: &mut Scene, route: &Route, spec: &ChaosSpec) {
    if scene.scenario.faults.len() > 1 {
        let (message, help) =
            ("`chaos` must be the only fault", "list the others under its `steps`");
        scene.report_with_help(Rule::OutOfBounds, route, message, help.to_owned());
    }
    let is_generated = spec.seed.is_some() || spec.count.is_some() || !spec.faults.is_empty();
    let (key, count, is_valid) = match spec.steps.len() {
        0 => ("count", u64::from(spec.count.unwrap_or(DEFAULT_STEPS)), spec.seed.is_some()),
        listed => ("steps", listed as u64, !is_generated),
    };
    if !is_valid {
        let message = "`chaos` takes either `seed` (with optional `count` and `faults`) or `steps`";
        let help = if key == "count" { "add `seed: 1`" } else { "keep only one of the two forms" };
        scene.report_with_help(Rule::OutOfBounds, route, message, help.to_owned());
    }
    let why = "spread the faults over several seeds";
    let bound = Bound { of: key, least: 1, most: MOST_STEPS.into(), why };
    bounds::keep(scene, &route.key(key), count, &bound);
    absolute(scene, &route.key("duration"), spec.duration);
    let deadline_s = scene.scenario.limits.deadline_s;
    if let Some(Time::Ms(ms)) = spec.duration
        && ms / 1000 >= u64::from(deadline_s)
    {
        let message = format!("{ms} ms leaves no time: raise `limits.deadline_s` ({deadline_s})");
        scene.report(Rule::OutOfBounds, &route.key("duration"), message);
    }
}

fn possible(scene: &mut Scene, route: &Route, kind: Kind, settings: &[Setting]) {
    if let Some(need) = settings.iter().find_map(|own| kind.lacks(*own)) {
        let fix = match kind {
            Kind::LeaderLoss | Kind::Partition => {
                "use Kafka with `nodes: 3` in `topology` (`chaos --nodes 3`)"
            }
            Kind::Stall | Kind::ScaleDown => "set `count: 2` (`chaos --consumers 2`)",
            Kind::Unload => "use only Pulsar",
            _ => "change the consumer or its subscription",
        };
        let message = format!("`{}` requires {need}", wire_name(&kind));
        let help = format!("{fix}, or remove this fault");
        scene.report_with_help(Rule::BrokerCannot, route, message, help);
    }
}

fn absolute(scene: &mut Scene, route: &Route, time: Option<Time>) {
    if let Some(time) = time.filter(|time| time.needs_ack_timeout()) {
        let message = format!("`{time}` is not supported in `chaos`: use a time such as `2 s`");
        scene.report(Rule::OutOfBounds, route, message);
    }
}

fn keys(scene: &mut Scene, route: &Route, step: &Step) {
    let (kind, name) = (step.fault, wire_name(&step.fault));
    let goes_down = kind.server().is_some() && kind != Kind::Partition;
    let is_instant = kind == Kind::Unload || kind.fails_request();
    for (key, is_unused, why) in [
        ("skip", step.skip.is_some() && step.at.is_none(), " without `at`"),
        ("delay", step.delay.is_some() && step.at.is_some(), " with `at`"),
        ("lasts", step.lasts.is_some() && is_instant, ""),
        ("link", step.link.is_some() && kind != Kind::Cut, ""),
        ("cut", step.cut.is_some() && kind != Kind::Cut, ""),
        ("down", step.down.is_some() && !goes_down, ""),
        ("error", step.error.is_some() && kind != Kind::ErrorResponse, ""),
    ] {
        if is_unused {
            let message = format!("`{key}` has no effect on `{name}`{why}: remove it");
            scene.report(Rule::OutOfBounds, &route.key(key), message);
        }
    }
    if kind.needs_frame() && step.at.is_none_or(|at| at == Aim::AfterAck) {
        let message =
            format!("`{name}` requires `at`: `before_commit`, `after_commit` or `before_ack`");
        scene.report(Rule::OutOfBounds, route, message);
    }
    if kind == Kind::ErrorResponse && step.error.is_none() {
        scene.report(Rule::OutOfBounds, route, "`error_response` requires `error`");
    }
}

fn values(scene: &mut Scene, route: &Route, step: &Step) {
    let events = scene.scenario.workload.events;
    if !(1..=events).contains(&step.event) {
        let message = format!("unknown event {}: the workload has {events}", step.event);
        scene.report(Rule::UnknownEvent, &route.key("event"), message);
    }
    absolute(scene, &route.key("delay"), step.delay);
    absolute(scene, &route.key("lasts"), step.lasts);
    if step.lasts == Some(Time::Ms(0)) && !matches!(step.fault, Kind::Kill | Kind::Terminate) {
        scene.report(Rule::OutOfBounds, &route.key("lasts"), "`lasts` must be greater than zero");
    }
    if matches!(step.cut, Some(HowCut::Slow(pace)) if pace.bytes_per_s.min(pace.piece_bytes) == 0) {
        let message = "`bytes_per_s` and `piece_bytes` must be positive";
        scene.report(Rule::OutOfBounds, &route.key("cut"), message);
    }
    if let Some(error) = step.error
        && scene.brokers().iter().any(|own| ServerKind::from(*own) != error.server())
    {
        let message = format!("`{}` requires `brokers: [{}]`", wire_name(&error), error.server());
        scene.report(Rule::BrokerCannot, &route.key("error"), message);
    }
}
