//! Tests the receipt of a `restart` fault: the server must go down in the requested way, respond
//! to nothing for long enough, and come back.

use std::collections::BTreeMap;

use ackproof::internals::{
    ContainerState, DurationSpec, Event, Exit, FaultSpec, FaultStage, FrameSelector, FrameTrigger,
    RestartSpec, RestartTarget, Role, ServerKind, SetupFailure, Takedown,
};
use ackproof::{Cause, CellReport, Outcome};

use super::receipts::{judge_fault, phase_trigger};
use crate::history_builder::*;
use crate::run_fixture::assertions::*;
use crate::run_fixture::{running_container, worker_exit};

fn restart_spec(mode: Takedown) -> RestartSpec {
    RestartSpec {
        id: String::from("f"),
        target: RestartTarget::Broker,
        count: None,
        how: mode,
        in_phase: String::from("flow"),
        at: None,
        down_for: DurationSpec::Ms(50),
        alone_for: None,
        last_in_sync: false,
    }
}

fn judge_restart(mode: Takedown, events: Vec<Event>) -> CellReport {
    judge_fault(FaultSpec::Restart(restart_spec(mode)), events, None)
}

fn running_broker() -> ContainerState {
    running_container(ServerKind::Kafka)
}

fn exited_broker(exit_code: i64) -> ContainerState {
    ContainerState { running: false, exit_code: Some(exit_code), ..running_broker() }
}

fn restarted_broker() -> ContainerState {
    ContainerState { started_at: String::from("later"), ..running_broker() }
}

fn server_down(state: ContainerState) -> Event {
    fault_step("f", FaultStage::ServerDown { before: running_broker(), then: state })
}

fn server_killed() -> Event {
    server_down(exited_broker(137))
}

/// `probe_result` is what the runner got for a request during the outage.
fn server_back(state: ContainerState, down_ms: u64, probe_result: Result<&str, &str>) -> Event {
    let (Ok(text) | Err(text)) = probe_result;
    let stage = FaultStage::ServerBack {
        now: state,
        down_ms,
        probe_result: text.to_owned(),
        answered: probe_result.is_ok(),
    };
    fault_step("f", stage)
}

fn server_restarted(probe_error: &str) -> Event {
    server_back(restarted_broker(), 50, Err(probe_error))
}

#[test]
fn power_loss_is_confirmed_only_if_it_dropped_the_canary() {
    let judge_with = |canary: Option<bool>| {
        let cut =
            |dropped_canary| fault_step("f", FaultStage::PowerCut { node: None, dropped_canary });
        let mut events = vec![phase_trigger(), server_killed()];
        events.extend(canary.map(cut));
        events.extend([server_restarted("connection refused"), healed("f")]);
        judge_restart(Takedown::PowerLoss, events)
    };
    assert_eq!(judge_with(Some(true)).outcome, Outcome::Pass);
    for (canary, reason) in [(Some(false), "before the power was cut"), (None, "was not cut")] {
        let report = judge_with(canary);
        assert_eq!(report.outcome, Outcome::Inconclusive);
        assert!(report.reason.contains(reason), "{}", report.reason);
    }
}

#[test]
fn an_engine_without_loop_devices_makes_the_cell_unsupported() {
    let error = Event::Trouble {
        cause: Cause::Environment,
        place: String::from("set-up"),
        detail: String::from("mknod: not permitted"),
        setup_failure: Some(SetupFailure::NoPowerControl),
    };
    let report = judge_restart(Takedown::PowerLoss, vec![error]);
    assert_eq!(report.outcome, Outcome::Unsupported);
    assert!(report.reason.contains("mknod: not permitted"), "{}", report.reason);
}

#[test]
fn killed_server_must_stay_down_and_be_restarted_once() {
    let restarted = || server_restarted("connection refused");
    let judge_with_last_start = |started_at: &str| {
        let last_state = ContainerState { started_at: started_at.to_owned(), ..running_broker() };
        let mut events = vec![phase_trigger(), server_killed(), restarted(), healed("f")];
        events.push(Event::Container(last_state));
        judge_restart(Takedown::Killed, events)
    };
    let report = judge_with_last_start("later");
    assert_passes(&report);
    let restart = &report.faults[0];
    assert_eq!((restart.kind.as_str(), restart.target.as_str()), ("restart", "broker"));
    assert_eq!(restart.trigger, "in phase flow");
    let receipt = "the broker was killed and was down for 50 ms, while phase flow was in \
                   progress; probe result: connection refused";
    assert_eq!(restart.receipt, receipt);
    // The fault does not explain a second restart.
    let report = judge_with_last_start("later still");
    let cause = Some(Cause::Environment);
    assert_outcome(&report, Outcome::Inconclusive, cause, "restarted unexpectedly");

    let after_kill = |event| vec![phase_trigger(), server_killed(), event];
    for (mut events, reason) in [
        (vec![healed("f")], "did not reach its midpoint"),
        (vec![phase_trigger(), healed("f")], "was not taken down"),
        (
            vec![phase_trigger(), server_down(running_broker()), restarted()],
            "kept running instead of being killed",
        ),
        (
            vec![phase_trigger(), server_down(exited_broker(1)), restarted()],
            "exited with code Some(1)",
        ),
        (vec![phase_trigger(), server_killed()], "was not brought back"),
        (
            after_kill(server_back(running_broker(), 50, Err("refused"))),
            "did not restart: its start time is unchanged",
        ),
        (
            after_kill(server_back(restarted_broker(), 50, Ok("4.3.1"))),
            "responded during the planned outage: 4.3.1",
        ),
        (
            after_kill(server_back(restarted_broker(), 49, Err("refused"))),
            "was down for 49 ms, less than 50 ms",
        ),
    ] {
        events.push(healed("f"));
        assert_unconfirmed(&judge_restart(Takedown::Killed, events), reason);
    }
}

#[test]
fn stopped_server_must_exit_without_being_killed() {
    let judge = |exit_code| {
        let down = server_down(exited_broker(exit_code));
        let events = vec![phase_trigger(), down, server_restarted(""), healed("f")];
        judge_restart(Takedown::Stopped, events)
    };
    assert_passes(&judge(143));
    assert_unconfirmed(&judge(137), "had to be killed to stop");
}

#[test]
fn paused_server_must_not_be_restarted() {
    let judge = |state_afterwards| {
        let paused = server_down(ContainerState { paused: true, ..running_broker() });
        let back = server_back(state_afterwards, 50, Err(""));
        judge_restart(Takedown::Paused, vec![phase_trigger(), paused, back, healed("f")])
    };
    assert_passes(&judge(running_broker()));
    assert_unconfirmed(&judge(restarted_broker()), "was restarted instead of frozen");
}

#[test]
fn server_that_is_not_ready_again_or_ran_out_of_memory_is_inconclusive() {
    let events = vec![phase_trigger(), server_killed(), server_restarted("refused")];
    let report = judge_restart(Takedown::Killed, events);
    let cause = Some(Cause::HealNotVerified);
    assert_outcome(&report, Outcome::Inconclusive, cause, "f was not confirmed healed");

    let oom_kill = server_down(ContainerState { oom_killed: true, ..exited_broker(137) });
    let events = vec![phase_trigger(), oom_kill, server_restarted("refused"), healed("f")];
    let report = judge_restart(Takedown::Killed, events);
    assert_outcome(&report, Outcome::Inconclusive, Some(Cause::Oom), "ran out of memory");
}

#[test]
fn broker_outage_needs_work_that_had_to_wait_for_it() {
    let judge = |later_work: Option<Event>| {
        let mut events = vec![started("consumer/9", Role::Consumer), phase_trigger()];
        events.extend([server_killed(), server_restarted("")]);
        events.extend(later_work);
        events.extend([healed("f"), worker_exit("consumer/9", Exit::Code(0), Some(15))]);
        judge_restart(Takedown::Killed, events)
    };
    assert_unconfirmed(&judge(None), "had finished before the broker outage");
    let new_event = judge(Some(received("consumer/9", 3)));
    assert!(!new_event.faults[0].landed, "an event that came afterwards did not wait");
    let redelivery = judge(Some(received("consumer/9", 2)));
    assert!(redelivery.faults[0].landed, "{}", redelivery.faults[0].receipt);
}

#[test]
fn a_stopped_pulsar_node_needs_work_only_while_it_hands_over() {
    let node = |state| ContainerState { server: ServerKind::Pulsar, node: Some(5), ..state };
    let read = |action: &str| {
        let action = action.to_owned();
        let stage = FaultStage::Administered { action, answer: String::new(), took_effect: true };
        fault_step("f", stage)
    };
    let is_confirmed = |mode, exit_code, selection_and_work: [Event; 2]| {
        let mut events = vec![started("consumer/9", Role::Consumer), phase_trigger()];
        events.extend(selection_and_work);
        let down = FaultStage::ServerDown {
            before: node(running_broker()),
            then: node(exited_broker(exit_code)),
        };
        events.extend([fault_step("f", down), read("reaction")]);
        events.extend([server_back(node(restarted_broker()), 50, Err("")), healed("f")]);
        judge_restart(mode, events).faults[0].landed
    };
    let work = || received("consumer/9", 2);
    assert!(is_confirmed(Takedown::Stopped, 143, [read("selection"), work()]));
    assert!(!is_confirmed(Takedown::Stopped, 143, [work(), read("selection")]));
    assert!(!is_confirmed(Takedown::Killed, 137, [read("selection"), work()]));
}

fn as_database(state: ContainerState) -> ContainerState {
    ContainerState { server: ServerKind::Postgres, ..state }
}

fn database_killed() -> Event {
    let before = as_database(running_broker());
    fault_step("f", FaultStage::ServerDown { before, then: as_database(exited_broker(137)) })
}

/// `outage` has the events between the trigger and the return of the database.
fn judge_database_outage(at: Option<FrameTrigger>, outage: Vec<Event>) -> CellReport {
    let mut spec = restart_spec(Takedown::Killed);
    spec.target = RestartTarget::Database;
    spec.at = at;
    let mut events = vec![started("consumer/9", Role::Consumer), phase_trigger()];
    events.extend(outage);
    events.extend([server_back(as_database(restarted_broker()), 50, Err("")), healed("f")]);
    judge_fault(FaultSpec::Restart(spec), events, None)
}

/// A faulty worker may not wait for the database to come back, so work during the outage suffices.
#[test]
fn database_outage_needs_work_while_the_database_is_down() {
    let fault_report = |outage| judge_database_outage(None, outage).faults.remove(0);
    let idle = fault_report(vec![received("consumer/9", 2), database_killed()]);
    assert!(!idle.landed && idle.receipt.contains("finished before the database"), "{idle:?}");
    let busy = fault_report(vec![database_killed(), received("consumer/9", 2)]);
    assert!(busy.landed, "{busy:?}");
}

#[test]
fn worker_whose_statement_was_held_may_give_up_before_the_outage_is_recorded() {
    let at = FrameTrigger {
        worker: String::from("consumer"),
        frame: BTreeMap::from([(ServerKind::Postgres, String::from("Statement"))]),
        which: FrameSelector::Event(2),
    };
    let dropped = FaultStage::FrameInjected {
        process: process("consumer/9"),
        frame: String::from("Bind"),
        id: None,
        bytes: 114,
        events: vec![event_id(2)],
        passed: 0,
    };
    let outage = vec![received("consumer/9", 2), database_killed(), fault_step("f", dropped)];
    let fault = judge_database_outage(Some(at), outage).faults.remove(0);
    assert!(fault.landed, "{fault:?}");
}

/// The broker is killed after it has responded to the offset commit of event 2.
fn judge_kill_at_commit_response(mut events: Vec<Event>) -> CellReport {
    let mut spec = restart_spec(Takedown::Killed);
    spec.at = Some(FrameTrigger {
        worker: String::from("consumer"),
        frame: BTreeMap::from([(ServerKind::Kafka, String::from("OffsetCommitResponse"))]),
        which: FrameSelector::Event(2),
    });
    events.extend([server_restarted("refused"), healed("f")]);
    judge_fault(FaultSpec::Restart(spec), events, None)
}

#[test]
fn triggering_frame_must_be_held_until_the_server_is_down_and_then_dropped() {
    let response = |ordinal: u32, times_forwarded: u32| {
        let stage = FaultStage::FrameInjected {
            process: process("consumer/1"),
            frame: String::from("OffsetCommitResponse"),
            id: Some(9),
            bytes: 80,
            events: vec![event_id(ordinal)],
            passed: times_forwarded,
        };
        fault_step("f", stage)
    };
    let report =
        judge_kill_at_commit_response(vec![phase_trigger(), server_killed(), response(2, 0)]);
    assert_passes(&report);
    assert_eq!(report.faults[0].trigger, "OffsetCommitResponse of event 2");
    let receipt = "while OffsetCommitResponse 9 of consumer/1 for e-0002, 80 bytes, not forwarded;";
    assert!(report.faults[0].receipt.contains(receipt), "{}", report.faults[0].receipt);
    for (events, reason) in [
        (
            vec![phase_trigger(), server_killed()],
            "never triggered: no frame matched OffsetCommitResponse of event 2",
        ),
        (
            vec![phase_trigger(), response(2, 0), server_killed()],
            "was not held until the server was down",
        ),
        (vec![phase_trigger(), server_killed(), response(2, 1)], "forwarded 1 time, expected 0"),
        (vec![phase_trigger(), server_killed(), response(1, 0)], "is not for e-0002"),
    ] {
        assert_unconfirmed(&judge_kill_at_commit_response(events), reason);
    }
}

/// The runner inspects the other brokers, and finds each of them paused or not.
fn followers_inspected(is_paused: &[bool]) -> Event {
    let followers = (2..).zip(is_paused).map(|(node, &paused)| ContainerState {
        node: Some(node),
        paused,
        ..running_broker()
    });
    fault_step("f", FaultStage::FollowersFrozen { followers: followers.collect() })
}

#[test]
fn followers_must_stay_frozen_until_the_leader_is_down() {
    let judge = |paused_before: &[bool], paused_after: &[bool]| {
        let mut spec = restart_spec(Takedown::Killed);
        spec.alone_for = Some(DurationSpec::Ms(9));
        let events = vec![
            followers_inspected(paused_before),
            phase_trigger(),
            server_killed(),
            followers_inspected(paused_after),
            server_restarted(""),
            healed("f"),
        ];
        judge_fault(FaultSpec::Restart(spec), events, None)
    };
    let report = judge(&[true, true], &[true, true]);
    assert_passes(&report);
    let receipt = "while 2 other brokers had been frozen since phase flow began";
    assert!(report.faults[0].receipt.contains(receipt), "{}", report.faults[0].receipt);
    for report in [judge(&[], &[]), judge(&[true, false], &[true, true]), judge(&[true], &[false])]
    {
        assert_unconfirmed(&report, "did not stay frozen");
    }
}
