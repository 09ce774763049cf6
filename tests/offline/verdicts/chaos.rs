//! Tests the verdicts of chaos schedules: each step's receipt, and how many steps a pass needs.

use std::path::Path;

use ackproof::internals::{
    CallOutcome, CheckSpec, ContainerState, Event, Exit, FaultSpec, FaultStage, FindingResult,
    ServerKind, Style, render_console,
};
use ackproof::{Cause, Outcome};
use serde_json::json;

use super::receipts::judge_fault;
use super::service_timeline::committed_write;
use crate::history_builder::*;
use crate::run_fixture::assertions::*;
use crate::run_fixture::{RunFixture, SUBJECT, running_container, set_fault, worker_exit};

fn schedule(seed: Option<u64>, kinds: &[&str]) -> FaultSpec {
    let steps: Vec<_> = kinds.iter().map(|kind| json!({"fault": kind, "event": 1})).collect();
    let spec =
        json!({"id": "c", "worker": "consumer", "in_phase": "flow", "seed": seed, "steps": steps});
    serde_json::from_value(json!({"chaos": spec})).unwrap()
}

/// The records of a schedule's first step: its trigger, these stages and its heal.
fn step_events(kind: &str, stages: Vec<FaultStage>) -> Vec<Event> {
    let step_id = format!("c/{kind}-1");
    let trigger = FaultStage::Triggered { process: None, point: None, event: None };
    let mut events = vec![fault_step(&step_id, trigger)];
    events.extend(stages.into_iter().map(|stage| fault_step(&step_id, stage)));
    events.push(healed(&step_id));
    events
}

fn kill_stages(exit: Exit) -> Vec<FaultStage> {
    vec![FaultStage::Killed { process: process("consumer/1"), signal: 9, exit }]
}

fn confirmed_kill() -> Vec<Event> {
    step_events("kill", kill_stages(Exit::Signal(9)))
}

#[test]
fn seeded_schedule_tolerates_an_unconfirmed_step_but_an_explicit_one_does_not() {
    let seeded = || schedule(Some(1), &["kill", "cut"]);
    let report = judge_fault(seeded(), confirmed_kill(), None);
    assert_outcome(&report, Outcome::Pass, None, "1 fault confirmed");
    assert!(report.reason.contains("1 of 2 scheduled faults not confirmed: c/cut-2"));
    let report = judge_fault(seeded(), Vec::new(), None);
    assert_unconfirmed(&report, "c/kill-1 was not confirmed");
    let report = judge_fault(schedule(None, &["kill", "cut"]), confirmed_kill(), None);
    assert_unconfirmed(&report, "c/cut-2 was not confirmed");
}

#[test]
fn duplicate_effect_fails_even_without_a_confirmed_step() {
    let report = judge_cell(|fixture| {
        set_fault(fixture.unit_mut(SUBJECT), schedule(Some(1), &["cut"]));
        fixture.edit_history(SUBJECT, add_duplicate_effect);
    });
    assert_outcome(&report, Outcome::Fail, None, "effects");
}

#[test]
fn failure_leads_with_the_confirmed_fault_nearest_to_its_event() {
    // The steps are 5 s apart, and the last one is not confirmed.
    let judge = |committed_us: u64| {
        let trigger = || FaultStage::Triggered { process: None, point: None, event: None };
        let kill = |id: &str| [fault_step(id, trigger()), killed(id, "consumer/1"), healed(id)];
        let mut fixture = RunFixture::new();
        set_fault(fixture.unit_mut(SUBJECT), schedule(Some(1), &["kill", "kill", "cut"]));
        fixture.edit_history(SUBJECT, |history| {
            add_duplicate_effect(history.without(|event| matches!(event, Event::Fault(_))))
                .extend(kill("c/kill-1"))
                .wait_ms(5000)
                .extend(kill("c/kill-2"))
                .wait_ms(5000)
                .extend([fault_step("c/cut-3", trigger()), healed("c/cut-3")])
                .and(committed_write("consumer/1", "e-0001", committed_us, "INSERT payments"))
        });
        fixture.report()
    };
    for (committed_us, expected) in [
        (1_000_000, "c/kill-1 (kill of consumer), which ended"),
        (4_000_000, "c/kill-2 (kill of consumer), which began"),
        (10_000_000, "c/kill-2 (kill of consumer), which ended"),
    ] {
        let report = judge(committed_us);
        let reason = &report.cells[0].reason;
        assert!(reason.starts_with(&format!("nearest fault to e-0001: {expected}")), "{reason}");
        let text = render_console(&report, None, Path::new("out"), Style::Plain, false);
        assert_eq!(text.matches("injection confirmed").count(), 1, "{text}");
    }
}

#[test]
fn step_that_never_healed_is_inconclusive() {
    let report = judge_fault(schedule(Some(1), &["kill"]), confirmed_kill()[..2].to_vec(), None);
    assert_outcome(&report, Outcome::Inconclusive, Some(Cause::HealNotVerified), "c/kill-1");
}

#[test]
fn step_is_confirmed_only_if_it_took_effect() {
    let cut = |connections| vec![FaultStage::Cut { connections, lasted_ms: 5 }];
    let unload = |took_effect| {
        vec![FaultStage::Administered { action: "unload".into(), answer: "?".into(), took_effect }]
    };
    let outage = |answered, started_at: &str| {
        let before =
            ContainerState { started_at: "first".into(), ..running_container(ServerKind::Kafka) };
        let then = ContainerState { running: false, exit_code: Some(137), ..before.clone() };
        let now = ContainerState { started_at: started_at.into(), ..before.clone() };
        let back =
            FaultStage::ServerBack { now, down_ms: 5, probe_result: String::new(), answered };
        vec![FaultStage::ServerDown { before, then }, back]
    };
    for (kind, stages, is_confirmed) in [
        ("kill", kill_stages(Exit::Code(1)), false),
        ("terminate", kill_stages(Exit::Signal(9)), false),
        ("cut", cut(1), true),
        ("cut", cut(0), false),
        ("outage", cut(1), true),
        ("outage", cut(0), false),
        ("refuse", Vec::new(), false),
        ("duplicate", Vec::new(), false),
        ("unload", unload(true), true),
        ("unload", unload(false), false),
        ("move_topic", [unload(true), unload(true)].concat(), true),
        ("move_topic", [unload(true), unload(false)].concat(), false),
        ("move_topic", unload(true), false),
        ("broker_restart", outage(false, "later"), true),
        ("broker_restart", outage(true, "later"), false),
        ("broker_restart", outage(false, "first"), false),
        ("leader_loss", outage(false, "later"), false),
    ] {
        let report = judge_fault(schedule(None, &[kind]), step_events(kind, stages), None);
        assert_eq!(report.faults[0].landed, is_confirmed, "{kind}: {}", report.faults[0].receipt);
    }
}

#[test]
fn receipts_name_the_duplicate_and_the_duration_of_an_error() {
    let republished = FaultStage::Republished { event: "e-0001".into(), position: None };
    let events = step_events("duplicate", vec![republished]);
    let report = judge_fault(schedule(None, &["duplicate"]), events, None);
    assert_eq!(report.faults[0].receipt, "the broker acknowledged a second copy of e-0001");

    let step = json!({"fault": "sql_error", "event": 1, "sql_error": "read_only", "lasts": "2 s"});
    let spec = json!({"id": "c", "worker": "consumer", "in_phase": "flow", "steps": [step]});
    let judge = |stages| {
        let fault = serde_json::from_value(json!({"chaos": spec})).unwrap();
        judge_fault(fault, step_events("sql_error", stages), None).faults.remove(0)
    };
    let failure = FaultStage::FrameInjected {
        process: process("consumer/1"),
        frame: "Execute".into(),
        id: None,
        bytes: 10,
        events: Vec::new(),
        passed: 0,
    };
    assert!(!judge(vec![failure.clone()]).landed);
    let receipt = judge(vec![failure, FaultStage::OutageEnded { lasted_ms: 2001 }]).receipt;
    assert!(receipt.contains("25006") && receipt.ends_with("lasted 2001 ms"), "{receipt}");
}

#[test]
fn worker_may_exit_after_a_fault_but_not_before() {
    let exit = Exit::Code(1);
    let exits = vec![
        worker_exit("consumer/3", exit, None),
        Event::ServiceExited { process: process("consumer/3"), exit, output: String::new() },
    ];
    let judge = |events| judge_fault(schedule(None, &["kill"]), events, None);
    let report = judge([confirmed_kill(), exits.clone()].concat());
    assert_outcome(&report, Outcome::Pass, None, "without a signal from the runner: consumer/3");
    let report = judge([exits, confirmed_kill()].concat());
    assert_outcome(&report, Outcome::Inconclusive, Some(Cause::Environment), "exited unexpectedly");
}

#[test]
fn seeded_schedule_needs_half_of_its_steps_unless_it_was_interrupted() {
    let judge = |events| judge_fault(schedule(Some(1), &["kill", "cut", "freeze"]), events, None);
    assert_unconfirmed(&judge(confirmed_kill()), "(1; a pass needs 2)");
    let interruption = vec![Event::Interrupted {}];
    let report = judge([confirmed_kill(), interruption.clone()].concat());
    assert_outcome(&report, Outcome::Pass, None, "ended the schedule early");
    assert_unconfirmed(&judge(interruption), "(0; a pass needs 1)");
}

#[test]
fn too_few_published_events_prevent_a_pass_but_not_a_failure() {
    // Only the fixture's two events are published.
    let judge = |planned_count: u32, edit: fn(HistoryBuilder) -> HistoryBuilder| {
        judge_cell(|fixture| {
            set_fault(fixture.unit_mut(SUBJECT), schedule(Some(1), &["kill"]));
            fixture.unit_mut(SUBJECT).workload.events = planned_count;
            fixture.edit_history(SUBJECT, |history| {
                let history = history.without(|event| matches!(event, Event::Fault(_)));
                edit(history.extend(confirmed_kill()).extend((3..=planned_count).map(planned)))
            });
        })
    };
    assert_outcome(&judge(4, |history| history), Outcome::Pass, None, "1 fault confirmed");
    let cause = Some(Cause::NothingExamined);
    assert_outcome(&judge(5, |history| history), Outcome::Inconclusive, cause, "2 of 5 events");
    assert_outcome(&judge(5, add_duplicate_effect), Outcome::Fail, None, "effects");
}

#[test]
fn refused_publish_violates_a_check_unless_chaos_can_explain_it() {
    let events = [planned(1), publish_result(1, CallOutcome::Error, None), reads_done()];
    let history = HistoryBuilder::new().extend(events).build();
    for name in ["effects", "charges"] {
        let check = json!({name: {"of": "all", "count": {"exactly": 1}}});
        let check: CheckSpec = serde_json::from_value(check).unwrap();
        let mut scope = default_scope();
        assert_eq!(check.examine(&history, &scope).result, FindingResult::Violated);
        scope.faults = vec![schedule(Some(1), &["cut"])];
        // The history has no other event to examine.
        assert_eq!(check.examine(&history, &scope).result, FindingResult::Indeterminate);
    }
}
