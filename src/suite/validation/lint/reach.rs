//! What reaches what: a fault changes what a check reads, a check is in reach of something.
//! A scene comes in; faults that nobody could notice, and checks that nothing could break, go in.
//! It must never call a fault unnoticed only because a check would be likely to hold.

use super::contract;
use crate::checks::CheckSpec;
use crate::names::{EventSet, Role, TopicRole};
use crate::spec::withhold::Piece;
use crate::spec::{EventRef, FaultSpec, PointTrigger};
use crate::suite::handler::{Behaviour, Selection};
use crate::suite::model::Until;
use crate::suite::problem::Words;
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::vocabulary::check_events;

pub(super) fn lint(scene: &mut Scene) {
    let (faults, checks) = (scene.at("faults"), scene.at("checks"));
    let scenario = scene.scenario;
    for (index, fault) in scenario.faults.iter().enumerate() {
        let fault = &fault.value;
        let is_resolved = fault.trigger().is_none_or(|when| scene.worker(&when.worker).is_some());
        let is_read = scenario.checks.iter().any(|check| reads(scene, &check.value, fault));
        if is_resolved && !is_read && !scenario.checks.is_empty() {
            let message = format!("no check observes the impact of fault `{}`", fault.id());
            let words = Words::new(message).note(contract(clause(scene, fault)));
            let route = faults.item(index).key(fault.describe().keyword);
            scene.say(Rule::FaultUnobserved, &route, words);
        }
    }
    for (index, check) in scenario.checks.iter().enumerate() {
        let check = &check.value;
        let name = check.name();
        let is_named = scenario.controls.iter().any(|control| control.value.caught_by == name);
        let is_reached = scenario.faults.iter().any(|fault| reads(scene, check, &fault.value));
        if !is_named && !is_reached && !input_reaches(scene, check) {
            let message = format!("nothing in this scenario can make `{name}` fail");
            let note = "the contract requires that a negative control or a fault can fail each \
                        check";
            let route = checks.item(index).key(name);
            scene.say(Rule::CheckUntested, &route, Words::new(message).note(note));
        }
    }
}

/// Whether the event that fires a trigger can be one of the set.
pub(super) fn can_hold(scene: &Scene, when: &PointTrigger, set: EventSet) -> bool {
    let workload = &scene.scenario.workload;
    let role = scene.worker(&when.worker).map(|spec| spec.role);
    let Some(own) = Selection::of(set) else { return set == EventSet::Struck };
    match (when.event, role) {
        // A redriver meets nothing but dead letters.
        (_, Some(Role::Redriver)) if matches!(set, EventSet::Poison | EventSet::Healthy) => {
            set == EventSet::Poison
        }
        // A relay has the rest of its batch in hand, too.
        (EventRef::Ordinal(n), role) if role != Some(Role::Relay) => own.takes(n, workload),
        _ => own.takes_any(workload),
    }
}

/// Whether a check reads something that the fault changes.
fn reads(scene: &Scene, check: &CheckSpec, fault: &FaultSpec) -> bool {
    let role = fault.trigger().and_then(|when| scene.worker(&when.worker)).map(|spec| spec.role);
    let set = check_events(check);
    let in_set = match fault.trigger() {
        Some(when) => set.is_none_or(|set| can_hold(scene, when, set)),
        // What stands in for an event here is a dead letter, or every event.
        None if is_about_letters(fault) => set != Some(EventSet::Healthy),
        None => true,
    };
    if fault.describe().affects_any_event {
        return true;
    }
    let is_letters = is_about_letters(fault);
    let of_source = role.is_some()
        || matches!(fault, FaultSpec::Admin(spec) if spec.topic != TopicRole::DeadLetter);
    let holds_up =
        matches!(fault, FaultSpec::Withhold(spec) if spec.piece == Piece::DeadLetterTopic);
    let is_stall =
        matches!(fault, FaultSpec::Stall(_) | FaultSpec::Freeze(_) | FaultSpec::Barrier(_));
    in_set
        && match check {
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
            | CheckSpec::Lost(_) => of_source,
            CheckSpec::Deliveries(_)
            | CheckSpec::Drained(_)
            | CheckSpec::RedeliveryCounts(_)
            | CheckSpec::Gaps(_)
            | CheckSpec::Progress(_)
            | CheckSpec::Recovery(_)
            | CheckSpec::NotRedelivered(_) => of_source || holds_up,
            CheckSpec::DeadLetters(_) | CheckSpec::Unretained(_) => role.is_some() || is_letters,
            CheckSpec::Messages(spec) => match spec.topic {
                TopicRole::DeadLetter => role.is_some() || is_letters,
                TopicRole::Source => {
                    matches!(role, Some(Role::Redriver | Role::Relay))
                        || role.is_none() && of_source
                }
                TopicRole::Retry => of_source,
            },
            CheckSpec::Confirmed(_)
            | CheckSpec::Envelope(_)
            | CheckSpec::TakesOver(_)
            | CheckSpec::GivesUp(_) => false,
            CheckSpec::Survives(spec) => spec.during == fault.id(),
            CheckSpec::Announced(_) => matches!(role, Some(Role::Application | Role::Relay)),
            CheckSpec::OutboxStatus(_) => role == Some(Role::Relay),
            CheckSpec::RedriveKnown(_) => {
                role == Some(Role::Redriver) || role.is_none() && is_letters
            }
            CheckSpec::Overlap(_) | CheckSpec::WithinLimit(_) => is_stall,
            CheckSpec::NotAdvanced(spec) => spec.during == fault.id(),
        }
}

fn is_about_letters(fault: &FaultSpec) -> bool {
    match fault {
        FaultSpec::Withhold(_) => true,
        FaultSpec::Admin(spec) => spec.topic == TopicRole::DeadLetter,
        _ => false,
    }
}

/// Handlers that fail or are late, repeated events and event attributes are inputs as well.
fn input_reaches(scene: &Scene, check: &CheckSpec) -> bool {
    let rules = || scene.consumers().flat_map(|(_, spec)| &spec.handler).map(|rule| rule.does);
    let is_late = rules().any(|does| matches!(does, Behaviour::Slow(_) | Behaviour::Hang));
    let behaves = rules().any(|does| does != Behaviour::Ok);
    let holds_back =
        scene.workers().any(|(_, spec)| spec.role.publishes() && !spec.handler.is_empty());
    let provider = scene.scenario.topology.provider.as_ref();
    let is_left_alone =
        provider.is_some_and(|provider| provider.silent.is_some() || provider.late.is_some());
    let workload = &scene.scenario.workload;
    let has_special_events = !workload.again.is_empty() || !workload.attributes.is_empty();
    let phases = &scene.scenario.phases;
    let is_forgotten = phases.iter().any(|phase| matches!(phase.value.until, Until::Forgotten(_)));
    match check {
        CheckSpec::State(_) => true,
        CheckSpec::Drained(_) if scene.consumers().any(|(_, spec)| spec.program.is_some()) => true,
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
            behaves || has_special_events || holds_back || is_left_alone || is_forgotten
        }
        CheckSpec::DeadLetters(_) | CheckSpec::Unretained(_) | CheckSpec::RedriveKnown(_) => {
            behaves
        }
        CheckSpec::Messages(spec) => match spec.topic {
            TopicRole::DeadLetter | TopicRole::Retry => behaves,
            TopicRole::Source => has_special_events,
        },
        CheckSpec::Confirmed(_) => has_special_events,
        CheckSpec::Overlap(_) | CheckSpec::WithinLimit(_) => is_late,
        CheckSpec::Announced(_) | CheckSpec::OutboxStatus(_) => holds_back,
        CheckSpec::NotAdvanced(_)
        | CheckSpec::Envelope(_)
        | CheckSpec::Progress(_)
        | CheckSpec::TakesOver(_)
        | CheckSpec::GivesUp(_)
        | CheckSpec::Survives(_) => false,
    }
}

fn clause(scene: &Scene, fault: &FaultSpec) -> &'static str {
    let role = fault.trigger().and_then(|when| scene.worker(&when.worker)).map(|spec| spec.role);
    if role == Some(Role::Redriver) { "RDR-3" } else { fault.describe().clause }
}
