//! Tests the receipt of a `frame` fault: the proxy must have applied the action to the right
//! frame, and any kill or SIGTERM must have come at the right time.

use std::collections::BTreeMap;

use ackproof::CellReport;
use ackproof::internals::{
    AfterFrame, Event, FaultSpec, FaultStage, FrameAction, FrameSelector, FrameSpec, ServerKind,
};

use super::receipts::judge_fault;
use crate::history_builder::*;
use crate::run_fixture::assertions::*;

fn commit_fault(selector: FrameSelector, action: FrameAction) -> FrameSpec {
    FrameSpec {
        id: String::from("f"),
        worker: String::from("consumer"),
        frame: BTreeMap::from([(ServerKind::Kafka, String::from("OffsetCommitRequest"))]),
        which: selector,
        action,
        held_for: None,
        then: None,
    }
}

fn judge_action(selector: FrameSelector, action: FrameAction, events: Vec<Event>) -> CellReport {
    judge_fault(FaultSpec::Frame(commit_fault(selector, action)), events, None)
}

/// The fault hits the offset commit of event 2, and then restarts the consumer.
fn judge_with_restart(action: FrameAction, events: Vec<Event>) -> CellReport {
    let mut spec = commit_fault(FrameSelector::Event(2), action);
    spec.then = Some(AfterFrame::Restart);
    judge_fault(FaultSpec::Frame(spec), events, None)
}

/// The proxy applied the fault to a frame that concerns events 1 and 2.
fn affected_frame(process_name: &str, frame: &str, times_forwarded: u32) -> Event {
    let stage = FaultStage::FrameInjected {
        process: process(process_name),
        frame: frame.to_owned(),
        id: Some(9),
        bytes: 80,
        events: vec![event_id(1), event_id(2)],
        passed: times_forwarded,
    };
    fault_step("f", stage)
}

fn commit(times_forwarded: u32) -> Event {
    affected_frame("consumer/1", "OffsetCommitRequest", times_forwarded)
}

fn consumer_killed() -> Event {
    killed("f", "consumer/1")
}

fn successor_ready() -> Event {
    Event::ClaimReady { process: process("consumer/2") }
}

#[test]
fn frame_must_match_and_be_forwarded_as_often_as_the_action_requires() {
    let report = judge_action(FrameSelector::Event(2), FrameAction::Drop, vec![commit(0)]);
    assert_passes(&report);
    let dropped = &report.faults[0];
    assert_eq!((dropped.kind.as_str(), dropped.target.as_str()), ("frame", "consumer"));
    assert_eq!(dropped.trigger, "OffsetCommitRequest of event 2");
    let receipt = "OffsetCommitRequest 9 of consumer/1 for e-0001, e-0002, 80 bytes, not forwarded";
    assert!(dropped.receipt.starts_with(receipt), "{}", dropped.receipt);
    let report =
        judge_action(FrameSelector::Every, FrameAction::Duplicate, vec![commit(2), commit(2)]);
    assert_passes(&report);
    assert!(report.faults[0].receipt.starts_with("2 frames (duplicate)"));
    for (selector, action, events, reason) in [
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
            vec![affected_frame("other/1", "OffsetCommitRequest", 0)],
            "affected a frame of other/1, expected consumer",
        ),
        (
            FrameSelector::Event(2),
            FrameAction::Drop,
            vec![affected_frame("consumer/1", "FetchRequest", 0)],
            "affected FetchRequest, expected OffsetCommitRequest",
        ),
    ] {
        assert_unconfirmed(&judge_action(selector, action, events), reason);
    }
}

#[test]
fn fault_that_restarts_the_worker_needs_a_kill() {
    let judge = |events| judge_with_restart(FrameAction::Drop, events);
    let report = judge(vec![commit(0), consumer_killed(), successor_ready()]);
    assert_passes(&report);
    assert_eq!(report.faults[0].healed, Some(true));
    assert_unconfirmed(&judge(vec![commit(0)]), "not forwarded, but the worker was not killed");
}

#[test]
fn held_frame_must_be_released_after_the_kill() {
    let judge = |events| judge_with_restart(FrameAction::Hold, events);
    for times_forwarded in [0, 1] {
        assert_passes(&judge(vec![consumer_killed(), commit(times_forwarded), successor_ready()]));
    }
    let report = judge(vec![commit(1), consumer_killed(), successor_ready()]);
    assert_unconfirmed(&report, "was not held until the worker was killed");
    let report = judge(vec![consumer_killed(), commit(2), successor_ready()]);
    assert_unconfirmed(&report, "forwarded 2 times, expected 1");
}

#[test]
fn swallowed_frame_is_never_forwarded_and_a_service_is_back_once_it_subscribes() {
    let judge = |times_forwarded, subscriber| {
        let subscribed = Event::Subscribed { process: process(subscriber) };
        let events = vec![consumer_killed(), commit(times_forwarded), subscribed];
        judge_with_restart(FrameAction::Swallow, events)
    };
    let report = judge(0, "consumer/2");
    assert_passes(&report);
    assert_eq!(report.faults[0].healed, Some(true));
    assert_unconfirmed(&judge(1, "consumer/2"), "forwarded 1 time, expected 0");
    assert_eq!(judge(0, "consumer/1").faults[0].healed, Some(false));
}

#[test]
fn frame_of_another_event_does_not_confirm_the_fault() {
    let mut commit_of_event_1 = commit(0);
    if let Event::Fault(step) = &mut commit_of_event_1
        && let FaultStage::FrameInjected { events, .. } = &mut step.stage
    {
        events.pop();
    }
    let report = judge_action(FrameSelector::Event(2), FrameAction::Drop, vec![commit_of_event_1]);
    assert_unconfirmed(&report, "is not for e-0002");
}

#[test]
fn sigterm_must_precede_the_frame_and_end_its_process() {
    let judge = |events| judge_with_restart(FrameAction::Terminate, events);
    let sigterm = |process_name: &str| {
        fault_step("f", FaultStage::Signalled { process: process(process_name), signal: 15 })
    };
    let report =
        judge(vec![sigterm("consumer/1"), commit(1), consumer_killed(), successor_ready()]);
    assert_passes(&report);
    assert!(report.faults[0].receipt.ends_with("killed 30 s after SIGTERM"));
    let sigint =
        fault_step("f", FaultStage::Signalled { process: process("consumer/1"), signal: 2 });
    let report = judge(vec![sigint, commit(1), consumer_killed(), successor_ready()]);
    assert!(report.faults[0].receipt.ends_with("killed 30 s after SIGINT"));
    for (events, reason) in [
        (
            vec![commit(1), sigterm("consumer/1"), consumer_killed(), successor_ready()],
            "released before SIGTERM",
        ),
        (
            vec![sigterm("consumer/2"), commit(1), consumer_killed(), successor_ready()],
            "was not sent SIGTERM",
        ),
        (vec![sigterm("consumer/1"), commit(1)], "was not seen to exit"),
    ] {
        assert_unconfirmed(&judge(events), reason);
    }
}
