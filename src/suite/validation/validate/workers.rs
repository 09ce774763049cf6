//! Workers of a scenario: roles, patterns, destinations, options, dead letters.
//! A scene comes in; its problems go into it.
//! It must never look into what a part of its own folder is for: handlers, options, outboxes.

use super::bounds::{self, Bound};
use super::options::{self, Given};
use super::{handler, outbox, program};
use crate::names::{BrokerKind, Role};
use crate::suite::model::{
    DeadLetterMode, Destination, OnDeadLetterFailure, Share, SubscriptionType, WorkerSpec,
};
use crate::suite::problem::{Words, suggest};
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::share::{has_copies, left_out};
use crate::suite::source::Route;
use crate::suite::vocabulary::patterns;

/// Only consumers are exchanged, under those that have the new client, and each by its name.
fn old_client(scene: &mut Scene, route: &Route, name: &str, spec: &WorkerSpec) {
    let route = route.key("client");
    if spec.role != Role::Consumer {
        let message = format!("`client: old` requires role `consumer`, found `{}`", spec.role);
        scene.report(Rule::WrongForRole, &route, message);
    }
    let has_new = |(_, other): (&String, &WorkerSpec)| {
        other.role == Role::Consumer && other.client.is_new() && other.program.is_none()
    };
    if !scene.workers().any(has_new) {
        let message = "no consumer uses the new client version";
        let help = "omit `client` from one consumer, so that it uses the new version".to_owned();
        scene.report_with_help(Rule::NobodyLeft, &route, message, help);
    }
    let is_numbered = |other: &str| {
        let ordinal = other.strip_prefix(name).and_then(|rest| rest.strip_prefix('-'));
        ordinal.is_some_and(|ordinal| ordinal.parse::<u32>().is_ok())
    };
    if let Some((other, _)) = scene.workers().find(|(other, _)| is_numbered(other)) {
        let message =
            format!("`{other}` clashes with the process names of old-client worker `{name}`");
        scene.report(Rule::DuplicateName, &scene.at("workers").name(other), message);
    }
}

pub(super) fn validate(scene: &mut Scene) {
    for (name, spec) in scene.workers() {
        let route = scene.at("workers").key(name);
        scene.is_named(&scene.at("workers").name(name), name);
        if !scene.is_started(name) {
            let message = format!("no phase starts worker `{name}`");
            scene.report(Rule::NeverStarted, &scene.at("workers").name(name), message);
        }
        if !spec.client.is_new() {
            old_client(scene, &route, name, spec);
        }
        count(scene, &route.key("count"), spec.count);
        role(scene, &route, spec);
        if let Some(own) = &spec.program {
            program::validate(scene, &route, spec, own);
        }
        let (by_broker, by_library) = (&spec.options, &spec.client_options);
        options::validate(scene, &route, &Given { role: spec.role, by_broker, by_library });
        dead_letter(scene, &route, spec);
        handler::validate(scene, &route, spec);
        outbox::validate(scene, &route, spec);
    }
    // An application leaves that to a relay, unless it is wrong.
    if !scene.workers().any(|(_, spec)| matches!(spec.role, Role::Producer | Role::Relay)) {
        let message = "no worker publishes the workload";
        let help = "add a worker with `role: producer`: the runner itself never publishes";
        scene.report_with_help(Rule::NoProducer, &scene.at("workers"), message, help.to_owned());
    }
    all_of_the_workload(scene);
    nodes(scene);
    if let Some(provider) = &scene.scenario.topology.provider {
        let route = scene.at("topology").key("provider");
        for (key, of) in [("silent", &provider.silent), ("late", &provider.late)] {
            if let Some(of) = of {
                handler::selection(scene, &route.key(key), of);
            }
        }
    }
    for (destination, spec) in &scene.scenario.topology.destinations {
        let route = scene.at("topology").key("destinations").name(destination);
        scene.is_named(&route, destination);
        subscription(scene, destination, spec);
        if scene.processes_of(Some(destination)) == 0 {
            let message = format!("consumer group or subscription `{destination}` has no consumer");
            scene.report(Rule::Unserved, &route, message);
        }
    }
}

/// Only Kafka's brokers are several here.
fn nodes(scene: &mut Scene) {
    if scene.scenario.topology.nodes > 1 && scene.brokers().contains(&BrokerKind::Pulsar) {
        let message = "`nodes` must be 1 for Pulsar, which runs standalone";
        scene.report(Rule::BrokerCannot, &scene.at("topology").key("nodes"), message);
    }
}

/// A destination's type and settings have to be something to every broker, or to Kafka alone.
fn subscription(scene: &mut Scene, name: &str, spec: &Destination) {
    let route = scene.at("topology").key("destinations").key(name);
    let on_pulsar = scene.brokers().contains(&BrokerKind::Pulsar);
    let subscription = route.key("subscription");
    match spec.subscription {
        SubscriptionType::ShareGroup if on_pulsar => {
            let help =
                "use `subscription: shared`, which has per-message ACKs on Pulsar".to_owned();
            let message = "Pulsar does not support share groups";
            scene.report_with_help(Rule::BrokerCannot, &subscription, message, help);
        }
        SubscriptionType::Shared | SubscriptionType::ShareGroup => {}
        _ if scene.brokers() == [BrokerKind::Kafka] => {
            let message = "Kafka does not support this subscription type";
            let help = "use `subscription: shared` (a consumer group, which shares partitions) or \
                        `share_group` (which shares records)";
            scene.report_with_help(Rule::BrokerCannot, &subscription, message, help.to_owned());
        }
        _ => {}
    }
    if !spec.group.is_empty() && !scene.brokers().contains(&BrokerKind::Kafka) {
        let message = "`group` settings are Kafka-only, but the scenario does not run on Kafka";
        scene.report(Rule::OtherBroker, &route.key("group"), message);
    }
}

/// What nobody publishes would be missing from the story in silence.
fn all_of_the_workload(scene: &mut Scene) {
    let producers = || scene.workers().filter(|(_, spec)| spec.role.has_workload());
    let shares = || producers().map(|(_, spec)| spec.publishes.as_ref());
    if shares().next().is_none() {
        return;
    }
    let workload = &scene.scenario.workload;
    let message = if let Some(event) = left_out(shares(), workload) {
        format!("no worker makes the initial publish of event {event}")
    } else if !workload.again.is_empty() && !shares().any(has_copies) {
        "no worker publishes the events in `workload.again`".to_owned()
    } else {
        return;
    };
    let help = "add a producer for the remaining events, or remove `publishes`".to_owned();
    scene.report_with_help(Rule::NoProducer, &scene.at("workers"), message, help);
}

fn role(scene: &mut Scene, route: &Route, spec: &WorkerSpec) {
    if spec.program.is_none() {
        pattern(scene, &route.key("pattern"), spec.role, spec.pattern.as_deref());
    }
    let needs_destination = matches!(spec.role, Role::Consumer | Role::Redriver);
    match &spec.destination {
        Some(name) if needs_destination => scene.is_destination(&route.key("destination"), name),
        Some(_) => {
            let message = format!("role `{}` does not support `destination`", spec.role);
            scene.report(Rule::WrongForRole, &route.key("destination"), message);
        }
        None if needs_destination => {
            let message = format!("role `{}` requires `destination`", spec.role);
            scene.report(Rule::MissingForRole, &route.key("role"), message);
        }
        None => {}
    }
    if spec.publishes.is_some() && !spec.role.has_workload() {
        let message = format!("role `{}` does not support `publishes`", spec.role);
        scene.report(Rule::WrongForRole, &route.key("publishes"), message);
    }
    match spec.publishes.as_ref().map(Share::firsts) {
        Some(None) if scene.scenario.workload.again.is_empty() => {
            let message = "`workload.again` is empty";
            scene.report(Rule::NoEvent, &route.key("publishes"), message);
        }
        Some(Some(own)) => handler::selection(scene, &route.key("publishes"), &own),
        _ => {}
    }
    redrive(scene, route, spec);
}

fn redrive(scene: &mut Scene, route: &Route, spec: &WorkerSpec) {
    match (&spec.redrive, spec.role == Role::Redriver) {
        (None, true) if spec.program.is_none() => scene.report(
            Rule::MissingForRole,
            &route.key("role"),
            "role `redriver` requires `redrive`",
        ),
        (Some(_), false) => {
            scene.report(
                Rule::WrongForRole,
                &route.key("redrive"),
                format!("role `{}` does not support `redrive`", spec.role),
            );
        }
        (Some(redrive), true) => {
            let route = route.key("redrive");
            let most = bounds::EVENTS;
            let bound = Bound { of: "canary batch size", least: 1, most, why: bounds::STORY };
            bounds::keep(scene, &route.key("pilot"), redrive.pilot.into(), &bound);
            let bound = Bound { of: "messages per second", ..bound };
            bounds::keep(scene, &route.key("rate_per_s"), redrive.rate_per_s.into(), &bound);
        }
        _ => {}
    }
    if spec.role == Role::Redriver && scene.scenario.topology.dead_letter.is_none() {
        scene.report(
            Rule::NoDeadLetterTopic,
            &route.key("role"),
            "a redriver requires a DLQ topic",
        );
    }
}

/// A pattern has to be one of the role's.
pub(super) fn pattern(scene: &mut Scene, route: &Route, role: Role, pattern: Option<&str>) {
    let of_role = || patterns().filter(move |(_, r)| *r == role).map(|(name, _)| name);
    match pattern {
        Some(name) if !of_role().any(|known| known == name) => {
            let message = format!("unknown pattern `{name}` for role `{role}`");
            scene.report_with_help(Rule::UnknownPattern, route, message, suggest(name, of_role()));
        }
        None if role != Role::Producer => {
            let help = suggest("", of_role());
            scene.report_with_help(
                Rule::MissingForRole,
                route,
                format!("role `{role}` requires `pattern`"),
                help,
            );
        }
        _ => {}
    }
}

/// How many processes of one worker there are.
pub(super) fn count(scene: &mut Scene, route: &Route, count: u32) {
    let bound = Bound { of: "worker processes", least: 1, most: 64, why: bounds::MACHINE };
    bounds::keep(scene, route, count.into(), &bound);
}

fn dead_letter(scene: &mut Scene, route: &Route, spec: &WorkerSpec) {
    let Some(letter) = &spec.dead_letter else { return };
    let route = route.key("dead_letter");
    if spec.role != Role::Consumer {
        scene.report(Rule::WrongForRole, &route, format!("role `{}` cannot use a DLQ", spec.role));
    }
    let of = "deliveries before the DLQ";
    let bound = Bound { of, least: 1, most: 1000, why: bounds::STORY };
    bounds::keep(scene, &route.key("max_deliveries"), letter.max_deliveries.into(), &bound);
    if scene.scenario.topology.dead_letter.is_none() {
        let message = "the worker has a DLQ policy, but the topology has no DLQ topic";
        let help = "add `dead_letter: {topic: …, subscription: …}` to the topology";
        scene.report_with_help(Rule::NoDeadLetterTopic, &route, message, help.to_owned());
    }
    if letter.mode == DeadLetterMode::Client && letter.on_failure != OnDeadLetterFailure::Retry {
        let message = "`on_failure` has no effect with `mode: client`: the client library retries";
        let help = String::from("set `on_failure: retry`, or use `mode: application`");
        let words = Words::new(message).help(help).warning();
        scene.say(Rule::WrongForRole, &route.key("on_failure"), words);
    }
    let needed = match letter.mode {
        DeadLetterMode::Client => Some(("dead_letter_policy", "`mode: client`")),
        DeadLetterMode::Transaction => Some(("transactions", "`mode: transaction`")),
        DeadLetterMode::Application => None,
    };
    let is_declared = |need: &str| scene.scenario.needs.iter().any(|known| known.value == need);
    if let Some((need, used)) = needed.filter(|(need, _)| !is_declared(need)) {
        let message = format!("{used} requires a capability that is not in `needs`");
        let help = format!("add `{need}` to `needs`, or use `mode: application`");
        scene.report_with_help(Rule::UndeclaredNeed, &route.key("mode"), message, help);
    }
    if letter.mode == DeadLetterMode::Transaction
        && scene.brokers().contains(&BrokerKind::Pulsar)
        && !scene.scenario.topology.coordinates_transactions()
    {
        let message = "Pulsar transactions require the transaction coordinator";
        let help = "add `server: {pulsar: {transactionCoordinatorEnabled: true}}` to the topology";
        let route = route.key("mode");
        scene.report_with_help(Rule::BrokerCannot, &route, message, help.to_owned());
    }
    if letter.mode == DeadLetterMode::Client && scene.brokers() == [BrokerKind::Kafka] {
        scene.report(
            Rule::BrokerCannot,
            &route.key("mode"),
            "Kafka consumers have no built-in DLQ policy",
        );
    }
}
