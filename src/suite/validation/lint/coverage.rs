//! Lints how faults and checks cover each other: some check has to observe each fault, and
//! something has to be able to fail each check. It is enough that a failure is possible.

use crate::checks::CheckSpec;
use crate::checks::spec::withhold::WithheldResource;
use crate::checks::spec::{EventRef, FailpointTrigger, FaultSpec};
use crate::names::{EventSet, Role, TopicRole};
use crate::suite::definition::handler::{EventSelector, HandlerAction};
use crate::suite::definition::model::PhaseEndCondition;
use crate::suite::definition::vocabulary::event_set_of_check;
use crate::suite::loading::problem::ProblemDetails;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

pub(super) fn lint(validator: &mut Validator) {
    lint_unobserved_faults(validator);
    lint_untested_checks(validator);
}

fn lint_unobserved_faults(validator: &mut Validator) {
    if validator.scenario.checks.is_empty() {
        return;
    }
    for (index, fault) in validator.faults().enumerate() {
        let role = triggering_role(validator, fault);
        let has_unknown_worker = fault.failpoint().is_some() && role.is_none();
        let is_observed = validator.checks().any(|check| observes(validator, check, fault));
        if has_unknown_worker || is_observed {
            continue;
        }
        let message = format!("no check observes the impact of fault `{}`", fault.id());
        let clause = if role == Some(Role::Redriver) { "RDR-3" } else { fault.describe().clause };
        let route = validator.route_to("faults").item(index).key(fault.describe().keyword);
        validator.report_with_clause(Rule::FaultUnobserved, &route, message, clause);
    }
}

fn lint_untested_checks(validator: &mut Validator) {
    let controls = &validator.scenario.controls;
    for (index, check) in validator.checks().enumerate() {
        let name = check.name();
        let has_control = controls.iter().any(|control| control.value.caught_by == name);
        let observes_fault = validator.faults().any(|fault| observes(validator, check, fault));
        if has_control || observes_fault || can_fail_without_faults(validator, check) {
            continue;
        }
        let diagnostic = ProblemDetails::new(format!(
            "nothing in this scenario can make `{name}` fail"
        ))
        .note("the contract requires that a negative control or a fault can fail each check");
        let route = validator.route_to("checks").item(index).key(name);
        validator.report_diagnostic(Rule::CheckUntested, &route, diagnostic);
    }
}

/// Whether the event that fires the trigger can be a member of the set.
pub(super) fn trigger_can_match(
    validator: &Validator,
    trigger: &FailpointTrigger,
    set: EventSet,
) -> bool {
    let workload = &validator.scenario.workload;
    let role = validator.role_of(&trigger.worker);
    let Some(selection) = EventSelector::from_event_set(set) else {
        return set == EventSet::Affected;
    };
    // A redriver receives only dead letters.
    if role == Some(Role::Redriver) && matches!(set, EventSet::Poison | EventSet::Healthy) {
        return set == EventSet::Poison;
    }
    match trigger.event {
        // A fault in a relay also affects the rest of its batch.
        EventRef::Ordinal(n) if role != Some(Role::Relay) => selection.matches(n, workload),
        _ => selection.matches_any_event(workload),
    }
}

/// The role of the worker whose failpoint triggers the fault.
fn triggering_role(validator: &Validator, fault: &FaultSpec) -> Option<Role> {
    validator.role_of(&fault.failpoint()?.worker)
}

/// Whether the check reads something that the fault changes.
fn observes(validator: &Validator, check: &CheckSpec, fault: &FaultSpec) -> bool {
    if fault.affects_any_event() {
        return true;
    }
    if event_set_of_check(check).is_some_and(|set| !can_affect_set(validator, fault, set)) {
        return false;
    }
    let role = triggering_role(validator, fault);
    let affects_dlq = targets_dlq(fault);
    let affects_source = role.is_some()
        || matches!(fault, FaultSpec::Admin(spec) if spec.topic != TopicRole::DeadLetter);
    let blocks_consumer = match fault {
        FaultSpec::Withhold(spec) => spec.piece == WithheldResource::DeadLetterTopic,
        _ => false,
    };
    match check {
        CheckSpec::Conserved(_) | CheckSpec::Numbers(_) | CheckSpec::State(_) => true,
        CheckSpec::Effects(_)
        | CheckSpec::Issued(_)
        | CheckSpec::Charges(_)
        | CheckSpec::Sums(_)
        | CheckSpec::Statements(_)
        | CheckSpec::Acknowledged(_)
        | CheckSpec::Answers(_)
        | CheckSpec::Balance(_)
        | CheckSpec::Agrees(_)
        | CheckSpec::Reconciled(_)
        | CheckSpec::Lookups(_)
        | CheckSpec::Order(_)
        | CheckSpec::Reads(_)
        | CheckSpec::Offsets(_)
        | CheckSpec::Lost(_) => affects_source,
        CheckSpec::Deliveries(_)
        | CheckSpec::Drained(_)
        | CheckSpec::RedeliveryCounts(_)
        | CheckSpec::Gaps(_)
        | CheckSpec::Progress(_)
        | CheckSpec::Recovery(_)
        | CheckSpec::NotRedelivered(_) => affects_source || blocks_consumer,
        CheckSpec::DeadLetters(_) | CheckSpec::Unretained(_) => role.is_some() || affects_dlq,
        CheckSpec::Messages(spec) => match (spec.topic, role) {
            (TopicRole::DeadLetter, _) => role.is_some() || affects_dlq,
            (TopicRole::Source, Some(role)) => matches!(role, Role::Redriver | Role::Relay),
            (TopicRole::Source, None) | (TopicRole::Retry, _) => affects_source,
        },
        CheckSpec::Confirmed(_)
        | CheckSpec::Envelope(_)
        | CheckSpec::TakesOver(_)
        | CheckSpec::Load(_)
        | CheckSpec::Exercised(_)
        | CheckSpec::GivesUp(_) => false,
        CheckSpec::Survives(spec) => spec.during == fault.id(),
        CheckSpec::NotAdvanced(spec) => spec.during == fault.id(),
        CheckSpec::Announced(_) => matches!(role, Some(Role::Application | Role::Relay)),
        CheckSpec::OutboxStatus(_) => role == Some(Role::Relay),
        CheckSpec::RedriveKnown(_) => match role {
            Some(role) => role == Role::Redriver,
            None => affects_dlq,
        },
        CheckSpec::Overlap(_) | CheckSpec::WithinLimit(_) => {
            matches!(fault, FaultSpec::Stall(_) | FaultSpec::Freeze(_) | FaultSpec::Barrier(_))
        }
    }
}

fn can_affect_set(validator: &Validator, fault: &FaultSpec, set: EventSet) -> bool {
    match fault.failpoint() {
        Some(trigger) => trigger_can_match(validator, trigger, set),
        // Without a triggering event, a fault affects either the dead letters or every event.
        None if targets_dlq(fault) => set != EventSet::Healthy,
        None => true,
    }
}

fn targets_dlq(fault: &FaultSpec) -> bool {
    match fault {
        FaultSpec::Withhold(_) => true,
        FaultSpec::Admin(spec) => spec.topic == TopicRole::DeadLetter,
        _ => false,
    }
}

/// Failing or slow handlers, repeat publishes and event attributes can also make a check fail.
fn can_fail_without_faults(validator: &Validator, check: &CheckSpec) -> bool {
    let actions =
        || validator.consumers().flat_map(|(_, spec)| &spec.handler).map(|rule| rule.does);
    let consumer_misbehaves = actions().any(|action| action != HandlerAction::Ok);
    let publisher_has_rules =
        validator.workers().any(|(_, spec)| spec.role.publishes() && !spec.handler.is_empty());
    let provider = validator.scenario.topology.provider.as_ref();
    let provider_misbehaves =
        provider.is_some_and(|provider| provider.silent.is_some() || provider.late.is_some());
    let workload = &validator.scenario.workload;
    let has_special_events = !workload.again.is_empty() || !workload.attributes.is_empty();
    let offsets_expire =
        validator.phases().any(|phase| matches!(phase.until, PhaseEndCondition::Forgotten(_)));
    let has_black_box = validator.consumers().any(|(_, spec)| spec.program.is_some());
    match check {
        // `exercised` is not meant to fail.
        CheckSpec::State(_) | CheckSpec::Exercised(_) => true,
        CheckSpec::Drained(_) if has_black_box => true,
        CheckSpec::Effects(_)
        | CheckSpec::Issued(_)
        | CheckSpec::Charges(_)
        | CheckSpec::Sums(_)
        | CheckSpec::Statements(_)
        | CheckSpec::Lookups(_)
        | CheckSpec::Lost(_)
        | CheckSpec::Deliveries(_)
        | CheckSpec::Drained(_)
        | CheckSpec::Conserved(_)
        | CheckSpec::RedeliveryCounts(_)
        | CheckSpec::Gaps(_)
        | CheckSpec::NotRedelivered(_)
        | CheckSpec::Acknowledged(_)
        | CheckSpec::Answers(_)
        | CheckSpec::Balance(_)
        | CheckSpec::Agrees(_)
        | CheckSpec::Reconciled(_)
        | CheckSpec::Numbers(_)
        | CheckSpec::Reads(_)
        | CheckSpec::Offsets(_)
        | CheckSpec::Recovery(_)
        | CheckSpec::Order(_) => {
            consumer_misbehaves
                || has_special_events
                || publisher_has_rules
                || provider_misbehaves
                || offsets_expire
        }
        CheckSpec::DeadLetters(_) | CheckSpec::Unretained(_) | CheckSpec::RedriveKnown(_) => {
            consumer_misbehaves
        }
        CheckSpec::Messages(spec) => match spec.topic {
            TopicRole::DeadLetter | TopicRole::Retry => consumer_misbehaves,
            TopicRole::Source => has_special_events,
        },
        CheckSpec::Confirmed(_) => has_special_events,
        CheckSpec::Overlap(_) | CheckSpec::WithinLimit(_) => {
            actions().any(|action| matches!(action, HandlerAction::Slow(_) | HandlerAction::Hang))
        }
        CheckSpec::Announced(_) | CheckSpec::OutboxStatus(_) => publisher_has_rules,
        CheckSpec::NotAdvanced(_)
        | CheckSpec::Envelope(_)
        | CheckSpec::Progress(_)
        | CheckSpec::TakesOver(_)
        | CheckSpec::Load(_)
        | CheckSpec::GivesUp(_)
        | CheckSpec::Survives(_) => false,
    }
}
