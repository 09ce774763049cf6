//! Rules of handlers: each has to concern an event, and be reached by one.
//! A scene and one of its workers come in; its problems go into the scene.
//! It must never accept a rule without an effect: it would look as if something were tested.

use super::bounds::{self, Bound};
use crate::names::{BrokerKind, Role};
use crate::suite::handler::{Behaviour, HandlerRule, Selection};
use crate::suite::lint::{MOST_RULES, taken};
use crate::suite::model::WorkerSpec;
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::source::Route;
use crate::suite::vocabulary::ack_timeout_option;

pub(super) fn validate(scene: &mut Scene, worker: &Route, spec: &WorkerSpec) {
    rules(scene, worker, spec, &spec.handler);
}

/// The worker's own rules, or those that a control puts in their place.
pub(super) fn rules(scene: &mut Scene, worker: &Route, spec: &WorkerSpec, rules: &[HandlerRule]) {
    let route = worker.key("handler");
    if !matches!(spec.role, Role::Consumer | Role::Application | Role::Relay) && !rules.is_empty() {
        scene.report(Rule::WrongForRole, &route, format!("role `{}` has no handler", spec.role));
        return;
    }
    let bound =
        Bound { of: "handler rules", least: 0, most: MOST_RULES as u64, why: bounds::STORY };
    bounds::keep(scene, &route, rules.len() as u64, &bound);
    // Events that an earlier rule, which is never used up, decides for.
    let mut decided = vec![false; taken(&Selection::All, &scene.scenario.workload).len()];
    for (index, rule) in rules.iter().take(MOST_RULES).enumerate() {
        let route = route.item(index);
        selection(scene, &route.key("of"), &rule.of);
        if let Some(times) = rule.times {
            let bound = Bound { of: "times", least: 1, most: 1000, why: bounds::STORY };
            bounds::keep(scene, &route.key("times"), times.into(), &bound);
        }
        time(scene, &route.key("does"), spec, rule.does);
        let fails_at_most = matches!(rule.does, Behaviour::Ok | Behaviour::Fail);
        if spec.role != Role::Consumer && !fails_at_most {
            let message = format!("role `{}` supports only the actions `ok` and `fail`", spec.role);
            scene.report(Rule::WrongForRole, &route.key("does"), message);
        }
        let cannot = match rule.does {
            Behaviour::ReconsumeLater(_) => Some("Kafka clients have no built-in retry topic"),
            Behaviour::AckCumulative => {
                Some("`ack_cumulative` is Pulsar-only: a Kafka offset commit is always cumulative")
            }
            _ => None,
        };
        if let Some(message) = cannot.filter(|_| scene.brokers().contains(&BrokerKind::Kafka)) {
            scene.report(Rule::BrokerCannot, &route.key("does"), message);
        }
        let delays = matches!(rule.does, Behaviour::ReconsumeLater(_));
        let mut others = scene.consumers().filter(|(_, other)| other.puts_off());
        if delays && others.any(|(_, other)| other.destination < spec.destination) {
            let message = "consumers of another subscription also use `reconsume_later`";
            let help = "use a separate scenario for each: the runner observes only one retry topic";
            scene.report_with_help(Rule::TwoInputs, &route.key("does"), message, help.to_owned());
        }
        let own = taken(&rule.of, &scene.scenario.workload);
        let is_open = |(own, decided): (&bool, &bool)| *own && !*decided;
        if own.contains(&true) && !own.iter().zip(&decided).any(is_open) {
            let message = "unreachable rule: earlier rules match all of its events";
            scene.report(Rule::UnreachedRule, &route, message);
        }
        if rule.times.is_none() {
            decided.iter_mut().zip(&own).for_each(|(decided, own)| *decided |= *own);
        }
    }
}

/// A selection has to take an event, and none that there is not.
pub(super) fn selection(scene: &mut Scene, route: &Route, of: &Selection) {
    if let Selection::Every(step) = of {
        let bound = Bound { of: "step", least: 1, most: u32::MAX.into(), why: bounds::STORY };
        bounds::keep(scene, &route.key("every"), (*step).into(), &bound);
    }
    let workload = &scene.scenario.workload;
    if let Selection::Events(ordinals) = of {
        let beyond = ordinals.iter().find(|n| **n == 0 || **n > workload.events);
        if let Some(ordinal) = beyond {
            let message = format!("unknown event {ordinal}: the workload has {}", workload.events);
            return scene.report_with_help(
                Rule::UnknownEvent,
                route,
                message,
                "use an ordinal from 1 to `workload.events`".to_owned(),
            );
        }
    }
    // What lies outside of its bound is reported there.
    if workload.events > 0 && !of.takes_any(workload) {
        scene.report(Rule::NoEvent, route, "the selection matches no events in the workload");
    }
}

/// A relative time needs the value that it refers to, on every broker.
fn time(scene: &mut Scene, route: &Route, spec: &WorkerSpec, does: Behaviour) {
    if !does.time().is_some_and(|time| time.needs_ack_timeout()) {
        return;
    }
    for broker in scene.brokers() {
        let option = ack_timeout_option(*broker);
        if !scene.has_ack_timeout(spec, *broker) {
            let message = format!("this worker has no ack timeout on {broker}");
            let help = format!("set `{option}` in its {broker} options, or use a fixed duration");
            scene.report_with_help(Rule::NoAckTimeout, route, message, help);
        }
    }
}
