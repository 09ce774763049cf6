//! Receipts of restarts: was a server down as the scenario wants, and is it the same one since?
//! A `World` in order comes in, with a restart in place of its own fault; steps are changed.
//! It must never accept a server that answered, or that came to its end in another way.

use std::collections::BTreeMap;

use ackproof::evidence::event::{ContainerState, Event, Exit, FaultStage};
use ackproof::names::{Cause, Outcome, Role, ServerKind};
use ackproof::spec::FaultSpec;
use ackproof::spec::cut::ServerRole;
use ackproof::spec::frame::{FrameSelector, FrameTrigger};
use ackproof::spec::restart::{RestartSpec, ShutdownMode};
use ackproof::suite::duration::DurationSpec;

use crate::receipts::instead;
use crate::story::*;
use crate::world;
use crate::world::outcome::*;

const LOST: Option<Cause> = Some(Cause::FaultNotLanded);

fn spec(how: ShutdownMode) -> FaultSpec {
    restart(how, None)
}

fn restart(how: ShutdownMode, alone_for: Option<DurationSpec>) -> FaultSpec {
    FaultSpec::Restart(RestartSpec {
        id: String::from("f"),
        target: ServerRole::Broker,
        how,
        in_phase: String::from("flow"),
        at: None,
        down_for: DurationSpec::Ms(50),
        alone_for,
    })
}

/// The container that goes down.
fn runs() -> ContainerState {
    world::runs(ServerKind::Kafka)
}

fn ended(code: i64) -> ContainerState {
    ContainerState { running: false, exit_code: Some(code), ..runs() }
}

fn again() -> ContainerState {
    ContainerState { started_at: String::from("later"), ..runs() }
}

fn begun() -> Event {
    fault("f", FaultStage::Triggered { process: None, point: None, event: None })
}

fn down(then: ContainerState) -> Event {
    fault("f", FaultStage::ServerDown { before: runs(), then })
}

fn back(now: ContainerState, down_ms: u64, told: Result<&str, &str>) -> Event {
    let (answered, told) = (told.is_ok(), told.unwrap_or_else(|why| why).to_owned());
    fault("f", FaultStage::ServerBack { now, down_ms, told, answered })
}

#[test]
fn a_killed_server_was_down_and_is_started_again() {
    let refused = || back(again(), 50, Err("connection refused"));
    let steps = |last: &str| {
        let last = ContainerState { started_at: last.to_owned(), ..runs() };
        vec![begun(), down(ended(137)), refused(), healed("f"), Event::Container(last)]
    };
    let landed = instead(spec(ShutdownMode::Killed), steps("later"), None);
    assert_outcome(&landed, Outcome::Pass, None, "");
    let receipt = &landed.faults[0];
    assert_eq!((receipt.kind.as_str(), receipt.target.as_str()), ("restart", "broker"));
    assert_eq!(receipt.trigger, "in phase flow");
    let said = "the broker was killed and was down for 50 ms, while phase flow was in progress; \
                probe result: connection refused";
    assert_eq!(receipt.receipt, said);
    // Whoever starts it once more is not the fault.
    let twice = instead(spec(ShutdownMode::Killed), steps("later still"), None);
    assert_outcome(
        &twice,
        Outcome::Inconclusive,
        Some(Cause::Environment),
        "restarted unexpectedly",
    );
    for (steps, reason) in [
        (vec![healed("f")], "did not reach its midpoint"),
        (vec![begun(), healed("f")], "was not taken down"),
        (vec![begun(), down(runs()), refused()], "kept running instead of being killed"),
        (vec![begun(), down(ended(1)), refused()], "exited with code Some(1)"),
        (vec![begun(), down(ended(137))], "was not brought back"),
        (
            vec![begun(), down(ended(137)), back(runs(), 50, Err("refused"))],
            "did not restart: its start time is unchanged",
        ),
        (
            vec![begun(), down(ended(137)), back(again(), 50, Ok("4.3.1"))],
            "responded during the planned outage: 4.3.1",
        ),
        (
            vec![begun(), down(ended(137)), back(again(), 49, Err("refused"))],
            "was down for 49 ms, less than 50 ms",
        ),
    ] {
        let steps = steps.into_iter().chain([healed("f")]).collect();
        let cell = instead(spec(ShutdownMode::Killed), steps, None);
        assert_outcome(&cell, Outcome::Inconclusive, LOST, reason);
    }
}

#[test]
fn a_server_that_was_asked_to_stop_ends_by_itself() {
    let told = |code| {
        let steps = vec![begun(), down(ended(code)), back(again(), 50, Err("")), healed("f")];
        instead(spec(ShutdownMode::Stopped), steps, None)
    };
    assert_outcome(&told(143), Outcome::Pass, None, "");
    assert_outcome(&told(137), Outcome::Inconclusive, LOST, "had to be killed to stop");
}

#[test]
fn a_paused_server_is_not_started_again() {
    let frozen = || ContainerState { paused: true, ..runs() };
    let told = |now| {
        let steps = vec![begun(), down(frozen()), back(now, 50, Err("")), healed("f")];
        instead(spec(ShutdownMode::Paused), steps, None)
    };
    assert_outcome(&told(runs()), Outcome::Pass, None, "");
    let reason = "was restarted instead of frozen";
    assert_outcome(&told(again()), Outcome::Inconclusive, LOST, reason);
}

#[test]
fn a_server_that_is_not_ready_again_or_died_of_hunger_is_no_evidence() {
    let steps = |then| vec![begun(), down(then), back(again(), 50, Err("refused"))];
    let cell = instead(spec(ShutdownMode::Killed), steps(ended(137)), None);
    assert_outcome(
        &cell,
        Outcome::Inconclusive,
        Some(Cause::HealNotVerified),
        "f was not confirmed healed",
    );
    let hungry = ContainerState { oom_killed: true, ..ended(137) };
    let steps = steps(hungry).into_iter().chain([healed("f")]).collect();
    let cell = instead(spec(ShutdownMode::Killed), steps, None);
    assert_outcome(&cell, Outcome::Inconclusive, Some(Cause::Oom), "ran out of memory");
}

#[test]
fn a_server_that_nobody_needed_was_not_down_for_anybody() {
    let told = |later: Option<Event>| {
        let steps = [
            started("consumer/9", Role::Consumer),
            begun(),
            down(ended(137)),
            back(again(), 50, Err("")),
        ];
        let exit = Event::WorkerExited {
            process: process("consumer/9"),
            exit: Exit::Code(0),
            signalled_by_us: Some(15),
        };
        let steps = steps.into_iter().chain(later).chain([healed("f"), exit]).collect();
        instead(spec(ShutdownMode::Killed), steps, None)
    };
    assert_outcome(
        &told(None),
        Outcome::Inconclusive,
        LOST,
        "had finished before the broker outage",
    );
    let later = told(Some(received("consumer/9", 3)));
    assert!(!later.faults[0].landed, "what came afterwards had not waited for it");
    let again = told(Some(received("consumer/9", 2)));
    assert!(again.faults[0].landed, "{}", again.faults[0].receipt);
}

/// A wrong worker does not wait for it; but somebody has to be at work while it is away.
#[test]
fn a_database_is_gone_for_those_who_work_meanwhile() {
    let FaultSpec::Restart(broker) = spec(ShutdownMode::Killed) else { unreachable!() };
    let spec = FaultSpec::Restart(RestartSpec { target: ServerRole::Database, ..broker });
    let of = |state| ContainerState { server: ServerKind::Postgres, ..state };
    let told = |meanwhile: Option<Event>| {
        let gone = FaultStage::ServerDown { before: of(runs()), then: of(ended(137)) };
        let steps = [started("consumer/9", Role::Consumer), begun(), fault("f", gone)];
        let back = [back(of(again()), 50, Err("")), healed("f")];
        let steps = steps.into_iter().chain(meanwhile).chain(back).collect();
        instead(spec.clone(), steps, None).faults.remove(0)
    };
    let idle = told(None);
    assert!(!idle.landed && idle.receipt.contains("finished before the database"), "{idle:?}");
    let at_work = told(Some(received("consumer/9", 2)));
    assert!(at_work.landed, "{at_work:?}");
}

/// A killed broker that had answered the commit of event 2.
fn over_an_answer() -> FaultSpec {
    let FaultSpec::Restart(spec) = spec(ShutdownMode::Killed) else { unreachable!() };
    let at = FrameTrigger {
        worker: String::from("consumer"),
        frame: BTreeMap::from([(ServerKind::Kafka, String::from("OffsetCommitResponse"))]),
        which: FrameSelector::Event(2),
    };
    FaultSpec::Restart(RestartSpec { at: Some(at), ..spec })
}

#[test]
fn a_frame_over_which_a_server_goes_down_is_held_until_then_and_never_arrives() {
    let struck = |n: u32, passed: u32| {
        let (process, frame) = (process("consumer/1"), String::from("OffsetCommitResponse"));
        let (id, events) = (Some(9), vec![id(n)]);
        fault("f", FaultStage::FrameStruck { process, frame, id, bytes: 80, events, passed })
    };
    let told = |steps: Vec<Event>| {
        let end = [back(again(), 50, Err("refused")), healed("f")];
        instead(over_an_answer(), steps.into_iter().chain(end).collect(), None)
    };
    let gone = || down(ended(137));
    let landed = told(vec![begun(), gone(), struck(2, 0)]);
    assert_outcome(&landed, Outcome::Pass, None, "");
    assert_eq!(landed.faults[0].trigger, "OffsetCommitResponse of event 2");
    let said = "while OffsetCommitResponse 9 of consumer/1 for e-0002, 80 bytes, not forwarded;";
    assert!(landed.faults[0].receipt.contains(said), "{}", landed.faults[0].receipt);
    for (steps, reason) in [
        (
            vec![begun(), gone()],
            "never triggered: no frame matched OffsetCommitResponse of event 2",
        ),
        (vec![begun(), struck(2, 0), gone()], "was not held until the server was down"),
        (vec![begun(), gone(), struck(2, 1)], "forwarded 1 time, expected 0"),
        (vec![begun(), gone(), struck(1, 0)], "is not for e-0002"),
    ] {
        assert_outcome(&told(steps), Outcome::Inconclusive, LOST, reason);
    }
}

#[test]
fn a_leader_was_alone_only_if_the_others_were_frozen_until_it_was_gone() {
    let looked = |paused: &[bool]| {
        let follower = |(node, paused): (u32, &bool)| ContainerState {
            node: Some(node),
            paused: *paused,
            ..runs()
        };
        let followers = (2..).zip(paused).map(follower).collect();
        fault("f", FaultStage::FollowersFrozen { followers })
    };
    let told = |first: &[bool], last: &[bool]| {
        let gone = [looked(first), begun(), down(ended(137)), looked(last)];
        let steps = gone.into_iter().chain([back(again(), 50, Err("")), healed("f")]).collect();
        instead(restart(ShutdownMode::Killed, Some(DurationSpec::Ms(9))), steps, None)
    };
    let landed = told(&[true, true], &[true, true]);
    assert_outcome(&landed, Outcome::Pass, None, "");
    let said = "while 2 other brokers had been frozen since phase flow began";
    assert!(landed.faults[0].receipt.contains(said), "{}", landed.faults[0].receipt);
    for (first, last) in [(&[][..], &[][..]), (&[true, false], &[true, true]), (&[true], &[false])]
    {
        let cell = told(first, last);
        assert_outcome(&cell, Outcome::Inconclusive, LOST, "did not stay frozen");
    }
}
