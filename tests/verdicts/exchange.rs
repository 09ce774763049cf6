//! Receipts of swaps: did another version go on with the data, by what the servers said?
//! A `World` in order comes in, with a swap in place of its own fault; steps are changed.
//! It must never accept a server that came back as what it was.

use std::collections::BTreeMap;

use ackproof::evidence::event::{ContainerState, Event, Exit, FaultStage};
use ackproof::names::{CallOutcome, Cause, Operation, Outcome, Role, ServerKind};
use ackproof::spec::FaultSpec;
use ackproof::spec::cut::ServerRole;
use ackproof::spec::frame::{FrameSelector, FrameTrigger};
use ackproof::spec::restart::ShutdownMode;
use ackproof::spec::swap::{ServerUpgradePath, SwapSpec, UpgradeOutcome, UpgradeSide};
use ackproof::suite::duration::DurationSpec;
use ackproof::verdict::CellReport;

use crate::story::*;
use crate::world::outcome::*;
use crate::world::{self, *};

const LOST: Option<Cause> = Some(Cause::FaultNotLanded);

fn step(stage: FaultStage) -> Event {
    fault("f", stage)
}

fn begun() -> Event {
    step(FaultStage::Triggered { process: None, point: None, event: None })
}

fn says(version: &str) -> Event {
    step(FaultStage::Attested { version: version.to_owned(), artifact: None })
}

fn again() -> ContainerState {
    ContainerState { started_at: String::from("later"), ..world::runs(ServerKind::Kafka) }
}

fn ended(code: i64) -> ContainerState {
    ContainerState { running: false, exit_code: Some(code), ..again() }
}

fn down() -> Event {
    step(FaultStage::ServerDown { before: world::runs(ServerKind::Kafka), then: ended(143) })
}

fn back(down_ms: u64) -> Event {
    let (now, told) = (again(), String::from("connection refused"));
    step(FaultStage::ServerBack { now, down_ms, told, answered: false })
}

fn refused() -> Event {
    let (pin, said) = (String::from("4.3.1"), String::from("unknown record version"));
    step(FaultStage::Refused { pin, now: ended(1), said })
}

/// The subject's cell with a swap from 4.1.2 to 4.3.1.
fn swapped(forth: UpgradeOutcome, steps: Vec<Event>) -> CellReport {
    swapped_over(None, forth, steps)
}

/// The same, perhaps over a frame.
fn swapped_over(at: Option<FrameTrigger>, forth: UpgradeOutcome, steps: Vec<Event>) -> CellReport {
    let spec = FaultSpec::Swap(SwapSpec {
        id: String::from("f"),
        target: ServerRole::Broker,
        to: UpgradeSide::New,
        how: ShutdownMode::Stopped,
        in_phase: String::from("flow"),
        at,
        down_for: DurationSpec::Ms(50),
        expects: None,
    });
    let (from, to) = (String::from("4.1.2"), String::from("4.3.1"));
    let path = ServerUpgradePath {
        server: ServerKind::Kafka,
        from,
        to,
        forth,
        back: UpgradeOutcome::TakesOver,
    };
    cell(|world| {
        set_fault(world.unit(SUBJECT), spec);
        world.unit(SUBJECT).scope.path = Some(path);
        world.tell(SUBJECT, |story| {
            story.without(|event| matches!(event, Event::Fault(_))).all(steps)
        });
    })
}

#[test]
fn another_version_goes_on_with_the_data() {
    let steps =
        |before, after| vec![begun(), says(before), down(), back(50), says(after), healed("f")];
    let landed = swapped(UpgradeOutcome::TakesOver, steps("4.1.2", "4.3.1"));
    assert_outcome(&landed, Outcome::Pass, None, "");
    let receipt = &landed.faults[0];
    assert_eq!((receipt.kind.as_str(), receipt.target.as_str()), ("swap", "broker"));
    let said = "4.1.2 exited with code 143 and restarted as 4.3.1 after 50 ms, on the same data, \
                while phase flow was in progress";
    assert_eq!(receipt.receipt, said);
    for (before, after, reason) in [
        ("4.3.1", "4.3.1", "the version did not change: the server restarted as 4.3.1"),
        ("4.1.2", "4.2.0", "4.1.2 restarted as 4.2.0, expected 4.3.1"),
    ] {
        let cell = swapped(UpgradeOutcome::TakesOver, steps(before, after));
        assert_outcome(&cell, Outcome::Inconclusive, LOST, reason);
    }
}

#[test]
fn data_that_were_dumped_and_restored_are_told_as_such() {
    let restored = step(FaultStage::Restored { bytes: 4_096 });
    let steps =
        vec![begun(), says("4.1.2"), down(), back(50), restored, says("4.3.1"), healed("f")];
    let landed = swapped(UpgradeOutcome::TakesOver, steps);
    assert_outcome(&landed, Outcome::Pass, None, "");
    let receipt = &landed.faults[0].receipt;
    assert!(
        receipt.contains("restarted as 4.3.1 after 50 ms, with its data restored, while"),
        "{receipt}"
    );
}

#[test]
fn a_swap_without_all_of_its_steps_has_not_landed() {
    for (steps, reason) in [
        (vec![healed("f")], "did not reach its midpoint"),
        (vec![begun(), says("4.1.2"), healed("f")], "was not taken down"),
        (vec![begun(), says("4.1.2"), down(), healed("f")], "was not brought back"),
        (
            vec![begun(), says("4.1.2"), down(), back(50), healed("f")],
            "reported its version 1 time,",
        ),
        (
            vec![begun(), says("4.1.2"), down(), back(49), says("4.3.1"), healed("f")],
            "was down for 49 ms, less than 50 ms",
        ),
    ] {
        assert_outcome(
            &swapped(UpgradeOutcome::TakesOver, steps),
            Outcome::Inconclusive,
            LOST,
            reason,
        );
    }
}

#[test]
fn the_frame_over_which_a_version_goes_is_held_until_it_is_down() {
    let name = || String::from("ProduceResponse");
    let at = || FrameTrigger {
        worker: String::from("producer"),
        frame: BTreeMap::from([(ServerKind::Kafka, name())]),
        which: FrameSelector::Event(2),
    };
    let struck = |passed: u32| {
        let (process, frame, events) = (process("producer/1"), name(), vec![id(2)]);
        step(FaultStage::FrameStruck { process, frame, id: Some(9), bytes: 80, events, passed })
    };
    let told = |steps: Vec<Event>| {
        let end = [back(50), says("4.3.1"), healed("f")];
        let steps = [begun(), says("4.1.2")].into_iter().chain(steps).chain(end).collect();
        swapped_over(Some(at()), UpgradeOutcome::TakesOver, steps)
    };
    assert_outcome(&told(vec![down(), struck(0)]), Outcome::Pass, None, "");
    for (steps, reason) in [
        (vec![down()], "never triggered: no frame matched ProduceResponse of event 2"),
        (vec![struck(0), down()], "was not held until the server was down"),
        (vec![down(), struck(1)], "forwarded 1 time, expected 0"),
    ] {
        assert_outcome(&told(steps), Outcome::Inconclusive, LOST, reason);
    }
}

#[test]
fn a_refusal_lands_where_it_is_expected() {
    let steps = || {
        let gone = [begun(), says("4.1.2"), down(), back(50), refused()];
        gone.into_iter().chain([back(90), says("4.1.2"), healed("f")]).collect()
    };
    let landed = swapped(UpgradeOutcome::Refuses, steps());
    assert_outcome(&landed, Outcome::Pass, None, "");
    let said = "4.3.1 rejected its data as expected, and 4.1.2 resumed on that data";
    assert!(landed.faults[0].receipt.contains(said), "{}", landed.faults[0].receipt);
    let surprise = swapped(UpgradeOutcome::TakesOver, steps());
    let reason = "4.3.1 rejected the data from 4.1.2: unknown record version";
    assert_outcome(&surprise, Outcome::Inconclusive, LOST, reason);
    let taken = vec![begun(), says("4.1.2"), down(), back(50), says("4.3.1"), healed("f")];
    let reason = "accepted the data from 4.1.2 but should have rejected it";
    assert_outcome(&swapped(UpgradeOutcome::Refuses, taken), Outcome::Inconclusive, LOST, reason);
}

#[test]
fn the_longest_time_without_a_success_is_that_of_the_outage() {
    let confirmed = || publish(1, CallOutcome::Ok, Some("orders/0@0"));
    let mut world = World::new();
    let story = Story::new()
        .all([planned(1), started("consumer/1", Role::Consumer), confirmed()])
        .all([received("consumer/1", 1), begun(), says("4.1.2"), down()])
        .wait_ms(300)
        // From what the client still held.
        .all([received("consumer/1", 1), back(50)])
        .wait_ms(700)
        .all([says("4.3.1"), healed("f")])
        .wait_ms(40)
        .and(confirmed())
        .wait_ms(10)
        .and(received("consumer/1", 1));
    world.stories.insert(SUBJECT.to_owned(), story);
    let ages = world.outcome().ages;
    let near = |ms: Option<u64>, wanted: u64| ms.is_some_and(|ms| ms.abs_diff(wanted) < 20);
    assert!(near(ages.unconfirmed_ms, 1045), "{ages:?}");
    assert!(near(ages.undelivered_ms, 750), "{ages:?}");
    assert!(near(ages.recovery_ms, 40), "{ages:?}");
}

/// All is delivered when the server goes, and who publishes comes when it is long back.
#[test]
fn time_in_which_nobody_misses_anything_is_no_outage() {
    let publishes = |who: &str, n, at| call(who, Operation::Publish, n, CallOutcome::Ok, Some(at));
    let over = || Event::WorkerExited {
        process: process("producer/1"),
        exit: Exit::Code(0),
        signalled_by_us: None,
    };
    let mut world = World::new();
    let story = Story::new()
        .all([planned(1), planned(2), started("consumer/1", Role::Consumer)])
        .all([started("producer/1", Role::Producer), publishes("producer/1", 1, "orders/0@0")])
        .all([received("consumer/1", 1), over(), begun(), says("4.1.2"), down(), back(50)])
        .all([says("4.3.1"), healed("f")])
        .wait_ms(5000)
        .and(started("later/1", Role::Producer))
        .wait_ms(20)
        .and(publishes("later/1", 2, "orders/0@1"))
        .wait_ms(10)
        .and(received("consumer/1", 2));
    world.stories.insert(SUBJECT.to_owned(), story);
    let ages = world.outcome().ages;
    for ms in [ages.unconfirmed_ms, ages.undelivered_ms, ages.recovery_ms] {
        assert!(ms.is_none_or(|ms| ms < 1000), "{ages:?}");
    }
}
