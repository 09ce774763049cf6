//! Validates a scenario's `checks`: each needs something to examine, and has to be able to fail.

use super::bounds::Bounds;
use super::{contradictions, exercised, program};
use crate::checks::events::dead_letters::DeadLettersSpec;
use crate::checks::events::gaps::GapsSpec;
use crate::checks::events::load::MAX_RATE;
use crate::checks::events::not_redelivered::Since;
use crate::checks::events::outbox_status::OutboxStatusSpec;
use crate::checks::events::redelivery_counts::RedeliveryCountsSpec;
use crate::checks::spec::FaultSpec;
use crate::checks::{Bound, CheckSpec};
use crate::names::{EventSet, Role, TopicRole};
use crate::suite::definition::handler::EventSelector;
use crate::suite::definition::model::PhaseEndCondition;
use crate::suite::definition::outbox::applications;
use crate::suite::definition::vocabulary::{ack_timeout_option, event_set_of_check};
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

pub(super) fn validate(validator: &mut Validator) {
    let route = validator.route_to("checks");
    let checks: Vec<&CheckSpec> = validator.checks().collect();
    if checks.is_empty() {
        validator.report(Rule::NoCheck, &route, "the scenario has no checks, so it cannot fail");
    }
    validate_list(validator, &route, &checks);
    if validator.checks().any(expects_loss) {
        require_hazard(validator, &route);
    } else if validator.scenario.hazard {
        let message = "`hazard: true` requires a check for the expected loss";
        let help = "add an `unretained` or `lost` check";
        let route = validator.route_to("hazard");
        validator.report_with_help(Rule::HazardMismatch, &route, message, help);
    }
}

pub(super) fn expects_loss(check: &CheckSpec) -> bool {
    matches!(check, CheckSpec::Unretained(_) | CheckSpec::Lost(_))
}

pub(super) fn require_hazard(validator: &mut Validator, route: &YamlPath) {
    if !validator.scenario.hazard {
        let message = "a check expects data loss, but `hazard` is not set";
        validator.report_with_help(Rule::HazardMismatch, route, message, "add `hazard: true`");
    }
}

/// Validates the scenario's checks, or the ones that a negative control substitutes.
pub(super) fn validate_list(validator: &mut Validator, route: &YamlPath, checks: &[&CheckSpec]) {
    for (index, check) in checks.iter().enumerate() {
        validate_check(validator, &route.item(index).key(check.name()), check);
    }
    contradictions::validate(validator, route, checks);
}

pub(super) fn validate_check(validator: &mut Validator, route: &YamlPath, check: &CheckSpec) {
    if let Some(set) = event_set_of_check(check) {
        validate_event_set(validator, &route.key("of"), set);
    }
    if let Some(reason) = why_nothing_to_examine(validator, check) {
        validator.report(Rule::NothingToExamine, route, format!("nothing to examine: {reason}"));
    }
    match check {
        CheckSpec::State(spec) => program::validate_state_check(validator, route, spec),
        CheckSpec::Load(spec) => validate_rate(validator, &route.key("rate"), spec.rate),
        CheckSpec::NotAdvanced(spec) => validate_during(validator, route, &spec.during),
        CheckSpec::Survives(spec) => validate_during(validator, route, &spec.during),
        CheckSpec::Progress(spec) => {
            validate_during(validator, route, &spec.during);
            if let Some(worker) = &spec.worker {
                validator.require_worker(&route.key("worker"), worker);
            }
        }
        CheckSpec::GivesUp(spec) => {
            validator.require_worker(&route.key("worker"), &spec.worker);
        }
        CheckSpec::WithinLimit(_) => validate_within_limit(validator, route),
        CheckSpec::Messages(spec) => validate_bound(validator, &route.key("count"), spec.count),
        CheckSpec::Charges(spec) => validate_bound(validator, &route.key("count"), spec.count),
        CheckSpec::Acknowledged(spec) => validate_bound(validator, &route.key("count"), spec.count),
        CheckSpec::Deliveries(spec) => validate_bound(validator, &route.key("count"), spec.count),
        CheckSpec::Confirmed(spec) => {
            validate_bound(validator, &route.key("count"), spec.count);
            if let Some(unknown) = spec.unknown {
                validate_bound(validator, &route.key("unknown"), unknown);
            }
        }
        CheckSpec::OutboxStatus(OutboxStatusSpec { failures: Some(failures), .. }) => {
            validate_bound(validator, &route.key("failures"), *failures);
        }
        CheckSpec::Effects(spec) => {
            validate_bound(validator, &route.key("count"), spec.count);
            if let Some(phase) = &spec.after {
                validator.require_phase(&route.key("after"), phase);
            }
        }
        CheckSpec::RedeliveryCounts(spec) => validate_redelivery_counts(validator, route, spec),
        CheckSpec::Exercised(spec) => exercised::validate(validator, route, spec),
        CheckSpec::Gaps(spec) => validate_gaps(validator, route, spec),
        CheckSpec::DeadLetters(spec) => validate_dead_letters(validator, route, spec),
        _ => {}
    }
}

/// The set must not be empty in this scenario.
pub(super) fn validate_event_set(validator: &mut Validator, route: &YamlPath, set: EventSet) {
    let workload = &validator.scenario.workload;
    let has_affected_events = validator.faults().any(FaultSpec::lists_affected_events);
    let has_members = |selection: EventSelector| selection.matches_any_event(workload);
    let reason = match set {
        EventSet::Affected if !has_affected_events => "no fault targets an event",
        _ if workload.events == 0 || EventSelector::from_event_set(set).is_none_or(has_members) => {
            return;
        }
        EventSet::Healthy => "every event is in `workload.poison`",
        EventSet::Marked => "`workload.marked` lists no events",
        EventSet::Unmarked => "every event is in `workload.marked`",
        _ => "`workload.poison` lists no events",
    };
    let message = format!("event set `{set}` is empty: {reason}");
    let help = "select other events (`of` in a check, `strikes` in a control), or add such events";
    validator.report_with_help(Rule::NothingToExamine, route, message, help);
}

fn why_nothing_to_examine(validator: &Validator, check: &CheckSpec) -> Option<&'static str> {
    let topology = &validator.scenario.topology;
    let workload = &validator.scenario.workload;
    match check {
        CheckSpec::DeadLetters(_) | CheckSpec::Unretained(_) => {
            if topology.dead_letter.is_none() {
                return Some("the topology has no DLQ topic");
            }
            let has_publisher =
                validator.consumers().any(|(_, spec)| topology.dead_letters_for(spec));
            (!has_publisher).then_some("no consumer publishes to the DLQ")
        }
        CheckSpec::Messages(spec) if spec.topic == TopicRole::DeadLetter => {
            topology.dead_letter.is_none().then_some("the topology has no DLQ topic")
        }
        CheckSpec::Messages(spec) if spec.topic == TopicRole::Retry => {
            (!validator.uses_retry_topic()).then_some("no handler sends events to the retry topic")
        }
        CheckSpec::NotRedelivered(spec) if spec.since == Since::Visible => {
            let is_admin_only = validator.faults().all(|f| matches!(f, FaultSpec::Admin(_)));
            is_admin_only.then_some("no fault triggers a broker snapshot during the run")
        }
        CheckSpec::Numbers(spec) if spec.bounds().is_empty() => Some("no metric is specified"),
        CheckSpec::Balance(_) => {
            let has_negative = workload.amounts.iter().any(|amount| *amount < 0);
            (!has_negative).then_some("`workload.amounts` has no negative amount")
        }
        CheckSpec::Recovery(_) if validator.scenario.faults.is_empty() => Some("there is no fault"),
        CheckSpec::Order(_) => {
            (workload.keys >= workload.events).then_some("each key has only one event")
        }
        CheckSpec::Announced(_) | CheckSpec::OutboxStatus(_) => {
            let has_application = applications(validator.workers()).next().is_some();
            (!has_application).then_some("no application is defined")
        }
        CheckSpec::Charges(_) => {
            topology.provider.is_none().then_some("the topology has no provider")
        }
        CheckSpec::Issued(spec) => {
            let requests_per_key = u64::from(workload.events.div_ceil(workload.keys.max(1)));
            (spec.stock >= requests_per_key).then_some("no key has more requests than its `stock`")
        }
        CheckSpec::RedriveKnown(_) => why_no_redrive_is_interrupted(validator),
        CheckSpec::Overlap(_) => {
            let mut groups = topology.destinations.keys();
            let can_overlap = groups.any(|name| validator.consumer_processes(Some(name)) >= 2);
            (!can_overlap).then_some("no consumer group or subscription has two or more consumers")
        }
        CheckSpec::TakesOver(_) | CheckSpec::Load(_) => {
            let has_swap = validator.faults().any(|fault| matches!(fault, FaultSpec::Swap(_)));
            (!has_swap).then_some("the scenario has no `swap` fault")
        }
        CheckSpec::Drained(_) => {
            let last_condition = validator.scenario.phases.last().map(|phase| &phase.value.until);
            let drains = matches!(
                last_condition,
                Some(PhaseEndCondition::Drained | PhaseEndCondition::Redriven)
            );
            (!drains).then_some("the last phase does not wait for `drained` or `redriven`")
        }
        _ => None,
    }
}

fn validate_rate(validator: &mut Validator, route: &YamlPath, rate: u32) {
    let help = "the runner's proxies would limit a higher rate";
    let bounds = Bounds { label: "events per second", min: 1, max: MAX_RATE.into(), help };
    bounds.enforce(validator, route, rate.into());
}

/// The runner observes a redrive's progress only when a fault interrupts it.
fn why_no_redrive_is_interrupted(validator: &Validator) -> Option<&'static str> {
    let mut redrivers = validator.workers().filter(|(_, spec)| spec.role == Role::Redriver);
    if !redrivers.any(|(name, _)| validator.is_started(name)) {
        return Some("no redriver is started");
    }
    let mut targets = validator.faults().filter_map(FaultSpec::triggering_worker);
    let is_interrupted = targets.any(|name| validator.role_of(name) == Some(Role::Redriver));
    (!is_interrupted).then_some("no fault, such as `kill`, interrupts the redriver")
}

/// A check's `during` has to name a single fault that has a duration.
fn validate_during(validator: &mut Validator, check_route: &YamlPath, id: &str) {
    let route = check_route.key("during");
    let Some(fault) = validator.require_fault(&route, id) else { return };
    let message = match fault {
        FaultSpec::Kill(_)
        | FaultSpec::Terminate(_)
        | FaultSpec::Admin(_)
        | FaultSpec::Handover(_)
        | FaultSpec::Republish(_)
        | FaultSpec::Http(_)
        | FaultSpec::Frame(_) => {
            format!("fault `{id}` is instantaneous, so nothing can happen during it")
        }
        FaultSpec::RollingRestart(_) => {
            format!("`{id}` is a `rolling_restart` fault, which `during` does not support")
        }
        FaultSpec::Interaction(_) => {
            format!("`{id}` is an `interaction` fault, which `during` does not support")
        }
        FaultSpec::Chaos(_) => {
            format!("`{id}` is a schedule of faults: `during` requires a single one")
        }
        _ => return,
    };
    validator.report(Rule::NothingToExamine, &route, message);
}

fn validate_within_limit(validator: &mut Validator, route: &YamlPath) {
    for broker in validator.brokers() {
        if !validator.consumers().any(|(_, spec)| validator.has_ack_timeout(spec, *broker)) {
            let option = ack_timeout_option(*broker);
            let message = format!("no consumer has an ack timeout on {broker}");
            let help = format!("set `{option}` in a consumer's {broker} options");
            validator.report_with_help(Rule::NoAckTimeout, route, message, help);
        }
    }
}

/// Rejects a bound that no count can violate.
fn validate_bound(validator: &mut Validator, route: &YamlPath, bound: Bound) {
    let limit = validator.scenario.limits.deliveries;
    match bound {
        Bound::AtLeast(0) => {
            validator.report(Rule::VacuousCheck, route, "`at_least: 0` always passes");
        }
        Bound::AtMost(count) if count >= limit => {
            let message = format!("`at_most: {count}` always passes");
            let help =
                format!("use a value below `limits.deliveries` ({limit}), which ends the run");
            validator.report_with_help(Rule::VacuousCheck, route, message, help);
        }
        _ => {}
    }
}

fn validate_redelivery_counts(
    validator: &mut Validator,
    route: &YamlPath,
    spec: &RedeliveryCountsSpec,
) {
    if spec.sequence.is_none() && spec.resets.is_none() {
        let message = "the check sets no expectation for redelivery counts";
        let help = "add `sequence`, `resets` or both";
        validator.report_with_help(Rule::VacuousCheck, route, message, help);
    }
    if spec.sequence.as_ref().is_some_and(Vec::is_empty) {
        let message = "`sequence` is empty, but every delivery has a redelivery count";
        validator.report(Rule::VacuousCheck, &route.key("sequence"), message);
    }
    if let Some(resets) = spec.resets {
        validate_bound(validator, &route.key("resets"), resets);
    }
    // In a share group, the broker counts the deliveries.
    let topology = &validator.scenario.topology;
    let broker_counts = validator.consumers().all(|(_, worker)| topology.uses_share_group(worker));
    if !broker_counts && !validator.declares_need("redelivery_count") {
        let message = "this check requires a client that exposes the redelivery count";
        let help = "add `redelivery_count` to `needs`";
        validator.report_with_help(Rule::UndeclaredNeed, route, message, help);
    }
}

fn validate_gaps(validator: &mut Validator, route: &YamlPath, spec: &GapsSpec) {
    if spec.at_least_ms.is_none() && spec.at_most_ms.is_none() {
        let help = "add `at_least_ms`, `at_most_ms` or both";
        validator.report_with_help(Rule::VacuousCheck, route, "the check sets no bounds", help);
    }
    let help = "use a smaller gap: a scenario is limited to one hour";
    let bounds = Bounds { label: "gap in ms", min: 1, max: 3_600_000, help };
    for (key, ms) in [("at_least_ms", spec.at_least_ms), ("at_most_ms", spec.at_most_ms)] {
        if let Some(ms) = ms {
            bounds.enforce(validator, &route.key(key), ms);
        }
    }
    if let (Some(min), Some(max)) = (spec.at_least_ms, spec.at_most_ms)
        && max < min
    {
        let message = format!("`at_most_ms` ({max}) is less than `at_least_ms` ({min})");
        validator.report(Rule::OutOfBounds, &route.key("at_most_ms"), message);
    }
}

fn validate_dead_letters(validator: &mut Validator, route: &YamlPath, spec: &DeadLettersSpec) {
    validate_bound(validator, &route.key("copies"), spec.copies);
    let route = route.key("carries");
    let expects_none = spec.copies.allows(0) && !spec.copies.allows(1);
    if expects_none && !spec.carries.is_empty() {
        let message = "`carries` is set, but no DLQ message is expected";
        validator.report(Rule::VacuousCheck, &route, message);
    }
    if spec.carries.keys().any(String::is_empty) {
        validator.report(Rule::EmptyText, &route, "empty property name");
    }
}
