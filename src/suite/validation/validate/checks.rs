//! Checks of a scenario: what each needs to have something to examine.
//! A scene comes in; its problems go into it.
//! It must never accept a check that the story leaves with nothing to look at.

use super::bounds::{self, keep};
use super::{exclusions, faults};
use crate::checks::dead_letters::DeadLettersSpec;
use crate::checks::gaps::GapsSpec;
use crate::checks::not_redelivered::Since;
use crate::checks::outbox_status::OutboxStatusSpec;
use crate::checks::redelivery_counts::RedeliveryCountsSpec;
use crate::checks::{Bound, CheckSpec};
use crate::names::{EventSet, Role, TopicRole};
use crate::spec::FaultSpec;
use crate::suite::handler::Selection;
use crate::suite::model::{Until, Workload};
use crate::suite::outbox::applications;
use crate::suite::problem::suggest;
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::source::Route;
use crate::suite::vocabulary::{ack_timeout_option, check_events};

pub(super) fn validate(scene: &mut Scene) {
    let checks = scene.at("checks");
    if scene.scenario.checks.is_empty() {
        let message = "the scenario has no checks, so it cannot fail";
        scene.report(Rule::NoCheck, &checks, message);
    }
    for (index, check) in scene.scenario.checks.iter().enumerate() {
        let route = checks.item(index).key(check.value.name());
        one(scene, &route, &check.value);
    }
    let all: Vec<&CheckSpec> = scene.scenario.checks.iter().map(|check| &check.value).collect();
    exclusions::validate(scene, &checks, &all);
    let shows_loss = scene.scenario.checks.iter().any(|check| is_loss(&check.value));
    if scene.scenario.hazard && !shows_loss {
        let message = "`hazard: true` requires a check for the expected loss";
        scene.report_with_help(
            Rule::HazardMismatch,
            &scene.at("hazard"),
            message,
            "add an `unretained` or `lost` check".to_owned(),
        );
    }
    if shows_loss && !scene.scenario.hazard {
        let message = "a check expects data loss, but `hazard` is not set";
        scene.report_with_help(
            Rule::HazardMismatch,
            &checks,
            message,
            "add `hazard: true`".to_owned(),
        );
    }
}

/// Whether a check expects that something is gone.
pub(super) fn is_loss(check: &CheckSpec) -> bool {
    matches!(check, CheckSpec::Unretained(_) | CheckSpec::Lost(_))
}

/// A check of the scenario, or one that a control puts in its place.
pub(super) fn one(scene: &mut Scene, route: &Route, check: &CheckSpec) {
    if let Some(set) = check_events(check) {
        event_set(scene, &route.key("of"), set);
    }
    if let Some(why) = lacking(scene, check) {
        scene.report(Rule::NothingToExamine, route, format!("nothing to examine: {why}"));
    }
    match check {
        CheckSpec::State(spec) => super::program::state(scene, route, spec),
        CheckSpec::NotAdvanced(spec) => during(scene, &route.key("during"), &spec.during),
        CheckSpec::Progress(spec) => {
            during(scene, &route.key("during"), &spec.during);
            if let Some(worker) = &spec.worker {
                scene.known_worker(&route.key("worker"), worker);
            }
        }
        CheckSpec::GivesUp(spec) => {
            scene.known_worker(&route.key("worker"), &spec.worker);
        }
        CheckSpec::Survives(spec) => during(scene, &route.key("during"), &spec.during),
        CheckSpec::WithinLimit(_) => within_limit(scene, route),
        CheckSpec::Messages(spec) => bound(scene, &route.key("count"), spec.count),
        CheckSpec::Charges(spec) => bound(scene, &route.key("count"), spec.count),
        CheckSpec::Confirmed(spec) => {
            bound(scene, &route.key("count"), spec.count);
            if let Some(unknown) = spec.unknown {
                bound(scene, &route.key("unknown"), unknown);
            }
        }
        CheckSpec::OutboxStatus(OutboxStatusSpec { failures: Some(failures), .. }) => {
            bound(scene, &route.key("failures"), *failures);
        }
        CheckSpec::Effects(spec) => {
            bound(scene, &route.key("count"), spec.count);
            if let Some(phase) = &spec.after {
                faults::phase(scene, &route.key("after"), phase);
            }
        }
        CheckSpec::Acknowledged(spec) => bound(scene, &route.key("count"), spec.count),
        CheckSpec::Deliveries(spec) => bound(scene, &route.key("count"), spec.count),
        CheckSpec::RedeliveryCounts(spec) => redelivery_counts(scene, route, spec),
        CheckSpec::Gaps(spec) => gaps(scene, route, spec),
        CheckSpec::DeadLetters(spec) => {
            bound(scene, &route.key("copies"), spec.copies);
            carries(scene, &route.key("carries"), spec);
        }
        _ => {}
    }
}

/// The set has to have members in this story.
pub(super) fn event_set(scene: &mut Scene, route: &Route, set: EventSet) {
    let is_struck = scene.scenario.faults.iter().any(|fault| fault.value.names_events());
    let workload = &scene.scenario.workload;
    let is_there = |own: Selection| own.takes_any(workload);
    let why = match set {
        EventSet::Struck if !is_struck => "no fault targets an event",
        _ if workload.events == 0 || Selection::of(set).is_none_or(is_there) => return,
        EventSet::Healthy => "every event is in `workload.poison`",
        EventSet::Marked => "`workload.marked` lists no events",
        EventSet::Unmarked => "every event is in `workload.marked`",
        _ => "`workload.poison` lists no events",
    };
    let message = format!("event set `{set}` is empty: {why}");
    let others =
        "select other events (`of` in a check, `strikes` in a control), or add such events";
    scene.report_with_help(Rule::NothingToExamine, route, message, others.to_owned());
}

/// How far a redrive had come is known where somebody looks: when it is interrupted.
fn nobody_interrupted(scene: &Scene) -> Option<&'static str> {
    let mut redrivers = scene.workers().filter(|(_, spec)| spec.role == Role::Redriver);
    if !redrivers.any(|(name, _)| scene.is_started(name)) {
        return Some("no redriver is started");
    }
    let role = |name: &str| scene.worker(name).map(|spec| spec.role);
    let mut struck = scene.scenario.faults.iter().filter_map(|fault| fault.value.awaited());
    (!struck.any(|name| role(name) == Some(Role::Redriver)))
        .then_some("no fault, such as `kill`, interrupts the redriver")
}

fn lacking(scene: &Scene, check: &CheckSpec) -> Option<&'static str> {
    match check {
        CheckSpec::DeadLetters(_) | CheckSpec::Unretained(_) => {
            if scene.scenario.topology.dead_letter.is_none() {
                return Some("the topology has no DLQ topic");
            }
            let writes = scene.consumers().any(|(_, spec)| spec.dead_letter.is_some());
            (!writes).then_some("no consumer publishes to the DLQ")
        }
        CheckSpec::Messages(spec) if spec.topic == TopicRole::DeadLetter => {
            let absent = scene.scenario.topology.dead_letter.is_none();
            absent.then_some("the topology has no DLQ topic")
        }
        CheckSpec::Messages(spec) if spec.topic == TopicRole::Retry => {
            (!scene.puts_off()).then_some("no handler sends events to the retry topic")
        }
        CheckSpec::NotRedelivered(spec) if spec.since == Since::Visible => {
            let mut faults = scene.scenario.faults.iter().map(|fault| &fault.value);
            let looks = |fault: &FaultSpec| !matches!(fault, FaultSpec::Admin(_));
            (!faults.any(looks)).then_some("no fault triggers a broker snapshot during the run")
        }
        CheckSpec::Numbers(spec) if spec.bounds().is_empty() => Some("no metric is specified"),
        CheckSpec::Balance(_) => {
            let amounts = &scene.scenario.workload.amounts;
            (!amounts.iter().any(|amount| *amount < 0))
                .then_some("`workload.amounts` has no negative amount")
        }
        CheckSpec::Recovery(_) if scene.scenario.faults.is_empty() => Some("there is no fault"),
        CheckSpec::Order(_) => {
            let workload = &scene.scenario.workload;
            (workload.keys >= workload.events).then_some("each key has only one event")
        }
        CheckSpec::Announced(_) | CheckSpec::OutboxStatus(_) => {
            (applications(scene.workers()).next().is_none()).then_some("no application is defined")
        }
        CheckSpec::Charges(_) => {
            let absent = scene.scenario.topology.provider.is_none();
            absent.then_some("the topology has no provider")
        }
        CheckSpec::Issued(spec) => {
            let Workload { events, keys, .. } = scene.scenario.workload;
            let asked = u64::from(events.div_ceil(keys.max(1)));
            (spec.stock >= asked).then_some("no key has more requests than its `stock`")
        }
        CheckSpec::RedriveKnown(_) => nobody_interrupted(scene),
        CheckSpec::Overlap(_) => {
            let destinations = scene.scenario.topology.destinations.keys();
            let most = destinations.map(|name| scene.processes_of(Some(name))).max();
            (most.unwrap_or_default() < 2)
                .then_some("no consumer group or subscription has two or more consumers")
        }
        CheckSpec::TakesOver(_) => {
            let mut faults = scene.scenario.faults.iter();
            (!faults.any(|fault| matches!(fault.value, FaultSpec::Swap(_))))
                .then_some("the scenario has no `swap` fault")
        }
        CheckSpec::Drained(_) => {
            let last = scene.scenario.phases.last().map(|phase| &phase.value.until);
            (!matches!(last, Some(Until::Drained | Until::Redriven)))
                .then_some("the last phase does not wait for `drained` or `redriven`")
        }
        _ => None,
    }
}

fn during(scene: &mut Scene, route: &Route, id: &str) {
    let faults = || scene.scenario.faults.iter().map(|fault| &fault.value);
    match faults().find(|fault| fault.id() == id) {
        None => {
            let help = suggest(id, faults().map(FaultSpec::id));
            scene.report_with_help(
                Rule::UnknownFault,
                route,
                format!("unknown fault `{id}`"),
                help,
            );
        }
        Some(
            FaultSpec::Kill(_)
            | FaultSpec::Terminate(_)
            | FaultSpec::Admin(_)
            | FaultSpec::Frame(_),
        ) => {
            scene.report(
                Rule::NothingToExamine,
                route,
                format!("fault `{id}` is instantaneous, so nothing can happen during it"),
            );
        }
        Some(FaultSpec::Chaos(_)) => {
            let message = format!("`{id}` is a schedule of faults: `during` requires a single one");
            scene.report(Rule::NothingToExamine, route, message);
        }
        Some(_) => {}
    }
}

fn within_limit(scene: &mut Scene, route: &Route) {
    for broker in scene.brokers() {
        let option = ack_timeout_option(*broker);
        if !scene.consumers().any(|(_, spec)| scene.has_ack_timeout(spec, *broker)) {
            let message = format!("no consumer has an ack timeout on {broker}");
            let help = format!("set `{option}` in a consumer's {broker} options");
            scene.report_with_help(Rule::NoAckTimeout, route, message, help);
        }
    }
}

/// A number that nothing can be below, or above, decides nothing.
fn bound(scene: &mut Scene, route: &Route, bound: Bound) {
    let most = scene.scenario.limits.deliveries;
    match bound {
        Bound::AtLeast(0) => {
            scene.report(Rule::VacuousCheck, route, "`at_least: 0` always passes");
        }
        Bound::AtMost(number) if number >= most => {
            let message = format!("`at_most: {number}` always passes");
            let help =
                format!("use a value below `limits.deliveries` ({most}), which ends the run");
            scene.report_with_help(Rule::VacuousCheck, route, message, help);
        }
        _ => {}
    }
}

fn redelivery_counts(scene: &mut Scene, route: &Route, spec: &RedeliveryCountsSpec) {
    if spec.sequence.is_none() && spec.resets.is_none() {
        let help = "add `sequence`, `resets` or both".to_owned();
        scene.report_with_help(
            Rule::VacuousCheck,
            route,
            "the check sets no expectation for redelivery counts",
            help,
        );
    }
    if spec.sequence.as_ref().is_some_and(Vec::is_empty) {
        let message = "`sequence` is empty, but every delivery has a redelivery count";
        scene.report(Rule::VacuousCheck, &route.key("sequence"), message);
    }
    if let Some(resets) = spec.resets {
        bound(scene, &route.key("resets"), resets);
    }
    let needs = &scene.scenario.needs;
    // A share group counts by itself.
    let topology = &scene.scenario.topology;
    if scene.consumers().all(|(_, spec)| topology.is_shared_out(spec)) {
        return;
    }
    if !needs.iter().any(|capability| capability.value == "redelivery_count") {
        let message = "this check requires a client that exposes the redelivery count";
        let help = "add `redelivery_count` to `needs`".to_owned();
        scene.report_with_help(Rule::UndeclaredNeed, route, message, help);
    }
}

fn gaps(scene: &mut Scene, route: &Route, spec: &GapsSpec) {
    if spec.at_least_ms.is_none() && spec.at_most_ms.is_none() {
        let help = "add `at_least_ms`, `at_most_ms` or both".to_owned();
        scene.report_with_help(Rule::VacuousCheck, route, "the check sets no bounds", help);
    }
    let why = "use a smaller gap: a scenario is limited to one hour";
    let allowed = bounds::Bound { of: "gap in ms", least: 1, most: 3_600_000, why };
    for (key, ms) in [("at_least_ms", spec.at_least_ms), ("at_most_ms", spec.at_most_ms)] {
        if let Some(ms) = ms {
            keep(scene, &route.key(key), ms, &allowed);
        }
    }
    if let (Some(least), Some(most)) = (spec.at_least_ms, spec.at_most_ms)
        && most < least
    {
        let message = format!("`at_most_ms` ({most}) is less than `at_least_ms` ({least})");
        scene.report(Rule::OutOfBounds, &route.key("at_most_ms"), message);
    }
}

fn carries(scene: &mut Scene, route: &Route, spec: &DeadLettersSpec) {
    let none = spec.copies.admits(0) && !spec.copies.admits(1);
    if none && !spec.carries.is_empty() {
        scene.report(Rule::VacuousCheck, route, "`carries` is set, but no DLQ message is expected");
    }
    if spec.carries.keys().any(String::is_empty) {
        scene.report(Rule::EmptyText, route, "empty property name");
    }
}
