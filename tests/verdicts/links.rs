//! Receipts of faults on links: which frame was struck, how many connections were cut.
//! A `World` in order comes in, with such a fault in place of its own; steps are changed.
//! It must never accept a frame that went on, nor a cut that met nobody.

use std::collections::BTreeMap;

use ackproof::evidence::event::{Event, FaultStage};
use ackproof::names::{Cause, Failpoint, Outcome, Role, ServerKind};
use ackproof::spec::FaultSpec;
use ackproof::spec::cut::{Bandwidth, CutSpec, CutTrigger, NetworkFault, ServerRole};
use ackproof::spec::frame::{AfterFrame, FrameAction, FrameSelector, FrameSpec};
use ackproof::suite::duration::DurationSpec;

use crate::receipts::instead;
use crate::story::*;
use crate::world::outcome::*;
use crate::world::*;

const LOST: Option<Cause> = Some(Cause::FaultNotLanded);

fn frame(which: FrameSelector, action: FrameAction) -> FaultSpec {
    FaultSpec::Frame(FrameSpec {
        id: String::from("f"),
        worker: String::from("consumer"),
        frame: BTreeMap::from([(ServerKind::Kafka, String::from("OffsetCommitRequest"))]),
        which,
        action,
        held_for: None,
        then: None,
    })
}

/// A struck frame about events 1 and 2.
fn struck(who: &str, frame: &str, passed: u32) -> Event {
    fault(
        "f",
        FaultStage::FrameStruck {
            process: process(who),
            frame: frame.to_owned(),
            id: Some(9),
            bytes: 80,
            events: vec![id(1), id(2)],
            passed,
        },
    )
}

#[test]
fn a_frame_is_struck_as_its_action_says() {
    let commit = |passed| struck("consumer/1", "OffsetCommitRequest", passed);
    let told = |which, action, steps| instead(frame(which, action), steps, None);
    let landed = told(FrameSelector::Event(2), FrameAction::Drop, vec![commit(0)]);
    assert_outcome(&landed, Outcome::Pass, None, "");
    let receipt = &landed.faults[0];
    assert_eq!((receipt.kind.as_str(), receipt.target.as_str()), ("frame", "consumer"));
    assert_eq!(receipt.trigger, "OffsetCommitRequest of event 2");
    let said = "OffsetCommitRequest 9 of consumer/1 for e-0001, e-0002, 80 bytes, not forwarded";
    assert!(receipt.receipt.starts_with(said), "{}", receipt.receipt);
    let many = told(FrameSelector::Every, FrameAction::Duplicate, vec![commit(2), commit(2)]);
    assert_outcome(&many, Outcome::Pass, None, "");
    assert!(many.faults[0].receipt.starts_with("2 frames (duplicate)"));
    for (which, action, steps, reason) in [
        (FrameSelector::Event(2), FrameAction::Drop, vec![], "never triggered"),
        (
            FrameSelector::Event(2),
            FrameAction::Drop,
            vec![commit(1)],
            "forwarded 1 time, expected 0",
        ),
        (
            FrameSelector::Nth(1),
            FrameAction::SeverAfter,
            vec![commit(0)],
            "forwarded 0 times, expected 1",
        ),
        (FrameSelector::Every, FrameAction::Sever, vec![commit(0), commit(1)], "forwarded 1 time,"),
        (
            FrameSelector::Event(2),
            FrameAction::Drop,
            vec![struck("other/1", "OffsetCommitRequest", 0)],
            "affected a frame of other/1, expected consumer",
        ),
        (
            FrameSelector::Event(2),
            FrameAction::Drop,
            vec![struck("consumer/1", "FetchRequest", 0)],
            "affected FetchRequest, expected OffsetCommitRequest",
        ),
    ] {
        assert_outcome(&told(which, action, steps), Outcome::Inconclusive, LOST, reason);
    }
}

#[test]
fn a_worker_that_is_to_die_with_its_frame_has_to_die() {
    let told = |steps| {
        let FaultSpec::Frame(spec) = frame(FrameSelector::Event(2), FrameAction::Drop) else {
            unreachable!()
        };
        let spec = FrameSpec { then: Some(AfterFrame::Restart), ..spec };
        instead(FaultSpec::Frame(spec), steps, None)
    };
    let struck = || struck("consumer/1", "OffsetCommitRequest", 0);
    let again = Event::ClaimReady { process: process("consumer/2") };
    let cell = told(vec![struck(), killed("f", "consumer/1"), again]);
    assert_outcome(&cell, Outcome::Pass, None, "");
    assert_eq!(cell.faults[0].healed, Some(true));
    let reason = "not forwarded, but the worker was not killed";
    assert_outcome(&told(vec![struck()]), Outcome::Inconclusive, LOST, reason);
}

#[test]
fn a_held_frame_goes_on_when_its_worker_is_dead() {
    let told = |steps| {
        let FaultSpec::Frame(spec) = frame(FrameSelector::Event(2), FrameAction::Hold) else {
            unreachable!()
        };
        let spec = FrameSpec { then: Some(AfterFrame::Restart), ..spec };
        instead(FaultSpec::Frame(spec), steps, None)
    };
    let struck = |passed| struck("consumer/1", "OffsetCommitRequest", passed);
    let dead = || killed("f", "consumer/1");
    let again = || Event::ClaimReady { process: process("consumer/2") };
    for passed in [0, 1] {
        assert_outcome(&told(vec![dead(), struck(passed), again()]), Outcome::Pass, None, "");
    }
    let reason = "was not held until the worker was killed";
    let early = told(vec![struck(1), dead(), again()]);
    assert_outcome(&early, Outcome::Inconclusive, LOST, reason);
    let twice = told(vec![dead(), struck(2), again()]);
    assert_outcome(&twice, Outcome::Inconclusive, LOST, "forwarded 2 times, expected 1");
}

#[test]
fn a_swallowed_frame_never_arrives_and_a_program_is_back_when_it_subscribes() {
    let told = |passed, again| {
        let FaultSpec::Frame(spec) = frame(FrameSelector::Event(2), FrameAction::Swallow) else {
            unreachable!()
        };
        let spec = FrameSpec { then: Some(AfterFrame::Restart), ..spec };
        let struck = struck("consumer/1", "OffsetCommitRequest", passed);
        let again = Event::Subscribed { process: process(again) };
        instead(FaultSpec::Frame(spec), vec![killed("f", "consumer/1"), struck, again], None)
    };
    let cell = told(0, "consumer/2");
    assert_outcome(&cell, Outcome::Pass, None, "");
    assert_eq!(cell.faults[0].healed, Some(true));
    assert_outcome(
        &told(1, "consumer/2"),
        Outcome::Inconclusive,
        LOST,
        "forwarded 1 time, expected 0",
    );
    assert_eq!(told(0, "consumer/1").faults[0].healed, Some(false));
}

#[test]
fn a_frame_about_other_events_is_another_frame() {
    let mut other = struck("consumer/1", "OffsetCommitRequest", 0);
    if let Event::Fault(step) = &mut other
        && let FaultStage::FrameStruck { events, .. } = &mut step.stage
    {
        events.pop();
    }
    let cell = instead(frame(FrameSelector::Event(2), FrameAction::Drop), vec![other], None);
    assert_outcome(&cell, Outcome::Inconclusive, LOST, "is not for e-0002");
}

#[test]
fn a_cut_meets_connections_and_is_heard_to_be_over() {
    let spec = || {
        FaultSpec::Cut(CutSpec {
            id: String::from("f"),
            link: ServerRole::Broker,
            how: NetworkFault::Refused,
            begins: CutTrigger::InPhase(String::from("flow")),
            lasts: DurationSpec::Ms(50),
        })
    };
    let begun = || fault("f", FaultStage::Triggered { process: None, point: None, event: None });
    let cut = |connections| fault("f", FaultStage::Cut { connections, lasted_ms: 50 });
    let landed = instead(spec(), vec![begun(), cut(2), healed("f")], None);
    assert_outcome(&landed, Outcome::Pass, None, "");
    let said = "2 connections to the broker refused for 50 ms, while phase flow was in progress";
    assert_eq!(landed.faults[0].receipt, said);
    assert_eq!(landed.faults[0].trigger, "in phase flow");
    for (steps, reason) in [
        (vec![healed("f")], "did not reach its midpoint"),
        (vec![begun(), healed("f")], "no network fault was injected"),
        (vec![begun(), cut(0), healed("f")], "no connection to the broker was affected"),
    ] {
        assert_outcome(&instead(spec(), steps, None), Outcome::Inconclusive, LOST, reason);
    }
    let beside = |later: Option<Event>| {
        let steps = [started("consumer/9", Role::Consumer), begun(), cut(2)];
        let steps = steps.into_iter().chain(later).chain([healed("f")]).collect();
        instead(spec(), steps, None).faults.remove(0)
    };
    assert!(!beside(None).landed, "who was there had nothing left to do");
    assert!(beside(Some(received("consumer/9", 2))).landed);
    let silent = instead(spec(), vec![begun(), cut(2)], None);
    assert_outcome(
        &silent,
        Outcome::Inconclusive,
        Some(Cause::HealNotVerified),
        "f was not confirmed healed",
    );
    let slow = || {
        let FaultSpec::Cut(cut) = spec() else { unreachable!() };
        let how = NetworkFault::Slow(Bandwidth { bytes_per_s: 1000, piece_bytes: 10 });
        FaultSpec::Cut(CutSpec { how, ..cut })
    };
    let slowed = fault("f", FaultStage::Slowed { connections: 1, bytes: 40, lasted_ms: 50 });
    let landed = instead(slow(), vec![begun(), slowed, healed("f")], None);
    assert_outcome(&landed, Outcome::Pass, None, "");
    let said = "1 connection to the broker throttled (40 bytes forwarded, at most 10 per write \
                and 1000 per second) for 50 ms, while phase flow was in progress";
    assert_eq!(landed.faults[0].receipt, said);
    let whole = instead(slow(), vec![begun(), cut(1), healed("f")], None);
    assert_outcome(&whole, Outcome::Inconclusive, LOST, "no network fault was injected");
    let FaultSpec::Cut(mut at_a_point) = spec() else { unreachable!() };
    let FaultSpec::Kill(kill) = kill() else { unreachable!() };
    at_a_point.begins = CutTrigger::At(kill.when);
    let held = triggered("f", "consumer/1", Failpoint::BeforeAck, 2);
    let cell = instead(FaultSpec::Cut(at_a_point), vec![held, cut(1), healed("f")], None);
    assert_outcome(&cell, Outcome::Pass, None, "");
    assert!(cell.faults[0].receipt.ends_with("while consumer/1 was handling e-0002"));
    assert_eq!(cell.faults[0].trigger, "before_ack of event 2");
}

#[test]
fn sigterm_must_precede_the_frame_and_end_its_process() {
    let judged = |steps| {
        let FaultSpec::Frame(spec) = frame(FrameSelector::Event(2), FrameAction::Terminate) else {
            unreachable!()
        };
        let spec = FrameSpec { then: Some(AfterFrame::Restart), ..spec };
        instead(FaultSpec::Frame(spec), steps, None)
    };
    let signal =
        |who: &str| fault("f", FaultStage::Signalled { process: process(who), signal: 15 });
    let passed = || struck("consumer/1", "OffsetCommitRequest", 1);
    let dead = || killed("f", "consumer/1");
    let again = || Event::ClaimReady { process: process("consumer/2") };
    let cell = judged(vec![signal("consumer/1"), passed(), dead(), again()]);
    assert_outcome(&cell, Outcome::Pass, None, "");
    assert!(cell.faults[0].receipt.ends_with("killed 30 s after SIGTERM"));
    for (steps, reason) in [
        (vec![passed(), signal("consumer/1"), dead(), again()], "released before SIGTERM"),
        (vec![signal("consumer/2"), passed(), dead(), again()], "was not sent SIGTERM"),
        (vec![signal("consumer/1"), passed()], "was not seen to exit"),
    ] {
        assert_outcome(&judged(steps), Outcome::Inconclusive, LOST, reason);
    }
}
