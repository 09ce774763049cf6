//! Verdicts of chaos schedules: each step has a receipt, and a pass claims only confirmed ones.

use ackproof::checks::{CheckSpec, FindingResult, Scope};
use ackproof::evidence::event::{ContainerState, Event, Exit, FaultStage};
use ackproof::names::{CallOutcome, Cause, Outcome, ServerKind};
use ackproof::spec::FaultSpec;
use serde_json::json;

use crate::receipts::instead;
use crate::story::*;
use crate::world::outcome::*;
use crate::world::{SUBJECT, ends, runs, set_fault};

const UNCONFIRMED: Option<Cause> = Some(Cause::FaultNotLanded);

fn schedule(seed: Option<u64>, kinds: &[&str]) -> FaultSpec {
    let steps: Vec<_> = kinds.iter().map(|kind| json!({"fault": kind, "event": 1})).collect();
    let spec =
        json!({"id": "c", "worker": "consumer", "in_phase": "flow", "seed": seed, "steps": steps});
    serde_json::from_value(json!({"chaos": spec})).unwrap()
}

fn records(kind: &str, stages: Vec<FaultStage>) -> Vec<Event> {
    let id = format!("c/{kind}-1");
    let first = FaultStage::Triggered { process: None, point: None, event: None };
    [first].into_iter().chain(stages).map(|own| fault(&id, own)).chain([healed(&id)]).collect()
}

fn exited(exit: Exit) -> Vec<FaultStage> {
    vec![FaultStage::Killed { process: process("consumer/1"), signal: 9, exit }]
}

fn one_kill() -> Vec<Event> {
    records("kill", exited(Exit::Signal(9)))
}

#[test]
fn a_seed_passes_with_the_confirmed_steps_and_a_list_needs_all() {
    let seeded = || schedule(Some(1), &["kill", "cut"]);
    let cell = instead(seeded(), one_kill(), None);
    assert_outcome(&cell, Outcome::Pass, None, "1 fault confirmed");
    assert!(cell.reason.contains("1 of 2 scheduled faults not confirmed: c/cut-2"));
    let cell = instead(seeded(), Vec::new(), None);
    assert_outcome(&cell, Outcome::Inconclusive, UNCONFIRMED, "c/kill-1 was not confirmed");
    let cell = instead(schedule(None, &["kill", "cut"]), one_kill(), None);
    assert_outcome(&cell, Outcome::Inconclusive, UNCONFIRMED, "c/cut-2 was not confirmed");
}

#[test]
fn a_duplicate_fails_whatever_was_confirmed() {
    let cell = cell(|world| {
        set_fault(world.unit(SUBJECT), schedule(Some(1), &["cut"]));
        world.tell(SUBJECT, doubled);
    });
    assert_outcome(&cell, Outcome::Fail, None, "effects");
}

#[test]
fn a_step_that_never_healed_is_inconclusive() {
    let cell = instead(schedule(Some(1), &["kill"]), one_kill()[..2].to_vec(), None);
    assert_outcome(&cell, Outcome::Inconclusive, Some(Cause::HealNotVerified), "c/kill-1");
}

#[test]
fn a_step_is_confirmed_only_by_its_effect() {
    let cut = |connections| vec![FaultStage::Cut { connections, lasted_ms: 5 }];
    let unload = |took_effect| {
        vec![FaultStage::Administered { action: "unload".into(), answer: "?".into(), took_effect }]
    };
    let outage = |answered, started_at: &str| {
        let before = ContainerState { started_at: "first".into(), ..runs(ServerKind::Kafka) };
        let then = ContainerState { running: false, exit_code: Some(137), ..before.clone() };
        let now = ContainerState { started_at: started_at.into(), ..before.clone() };
        let back = FaultStage::ServerBack { now, down_ms: 5, told: String::new(), answered };
        vec![FaultStage::ServerDown { before, then }, back]
    };
    for (kind, stages, landed) in [
        ("kill", exited(Exit::Code(1)), false),
        ("terminate", exited(Exit::Signal(9)), false),
        ("cut", cut(1), true),
        ("cut", cut(0), false),
        ("unload", unload(true), true),
        ("unload", unload(false), false),
        ("broker_restart", outage(false, "later"), true),
        ("broker_restart", outage(true, "later"), false),
        ("broker_restart", outage(false, "first"), false),
        ("leader_loss", outage(false, "later"), false),
    ] {
        let cell = instead(schedule(None, &[kind]), records(kind, stages), None);
        assert_eq!(cell.faults[0].landed, landed, "{kind}: {}", cell.faults[0].receipt);
    }
}

#[test]
fn a_worker_may_exit_after_a_fault_but_not_before() {
    let (exit, output) = (Exit::Code(1), String::new());
    let supervised = Event::ProgramExited { process: process("consumer/3"), exit, output };
    let exits = vec![ends("consumer/3", exit, None), supervised];
    let cell = instead(schedule(None, &["kill"]), [one_kill(), exits.clone()].concat(), None);
    assert_outcome(&cell, Outcome::Pass, None, "without a signal from the runner: consumer/3");
    let cell = instead(schedule(None, &["kill"]), [exits, one_kill()].concat(), None);
    assert_outcome(&cell, Outcome::Inconclusive, Some(Cause::Environment), "exited unexpectedly");
}

#[test]
fn a_seed_needs_half_of_its_steps_unless_it_was_interrupted() {
    let seeded = |events| instead(schedule(Some(1), &["kill", "cut", "freeze"]), events, None);
    assert_outcome(&seeded(one_kill()), Outcome::Inconclusive, UNCONFIRMED, "(1; a pass needs 2)");
    let signal = vec![Event::Interrupted {}];
    let cell = seeded([one_kill(), signal.clone()].concat());
    assert_outcome(&cell, Outcome::Pass, None, "ended the schedule early");
    assert_outcome(&seeded(signal), Outcome::Inconclusive, UNCONFIRMED, "(0; a pass needs 1)");
}

#[test]
fn too_few_published_events_prevent_a_pass_but_not_a_failure() {
    let judged = |events: u32, change: fn(Story) -> Story| {
        cell(|world| {
            set_fault(world.unit(SUBJECT), schedule(Some(1), &["kill"]));
            world.unit(SUBJECT).workload.events = events;
            world.tell(SUBJECT, |story| {
                let story = story.without(|event| matches!(event, Event::Fault(_)));
                change(story.all(one_kill()).all((3..=events).map(planned)))
            });
        })
    };
    assert_outcome(&judged(4, |story| story), Outcome::Pass, None, "1 fault confirmed");
    let cause = Some(Cause::NothingExamined);
    assert_outcome(&judged(5, |story| story), Outcome::Inconclusive, cause, "2 of 5 events");
    assert_outcome(&judged(5, doubled), Outcome::Fail, None, "effects");
}

#[test]
fn a_refused_publish_violates_a_check_unless_chaos_can_explain_it() {
    let refused = [planned(1), publish(1, CallOutcome::Error, None), reads_done()];
    let history = Story::new().all(refused).history();
    for name in ["effects", "charges"] {
        let check = json!({name: {"of": "all", "count": {"exactly": 1}}});
        let check: CheckSpec = serde_json::from_value(check).unwrap();
        let mut scope = Scope {
            destinations: [SHOP.to_owned()].into(),
            redriver: None,
            ack_timeout_ms: None,
            drained: true,
            faults: Vec::new(),
            pins: Vec::new(),
            path: None,
            delivery_cap: 20,
        };
        assert_eq!(check.examine(&history, &scope).result, FindingResult::Violated);
        scope.faults = vec![schedule(Some(1), &["cut"])];
        // The history has no other event to examine.
        assert_eq!(check.examine(&history, &scope).result, FindingResult::Indeterminate);
    }
}
