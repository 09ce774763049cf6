//! Sweeps: which moments an exchange has, which stories they become, and the map of what hurts.
//! Recorded frames, a plan and outcomes come in; turns, faults, rows and windows are compared.
//! It must never take an order for granted that the recording does not show.

use std::collections::{BTreeMap, BTreeSet};

use ackproof::crash::{SweepMode, plan_crash_points, plan_recording, recorded_round_trips};
use ackproof::evidence::event::Event;
use ackproof::names::{Outcome, ServerKind};
use ackproof::plan::{CrashPoint, FrameSide, UnitKind};
use ackproof::spec::FaultSpec;
use ackproof::spec::frame::{AfterFrame, FrameAction, FramePosition, FrameSelector, FrameSpec};
use ackproof::verdict::crash_map::Harm;

use crate::story::*;
use crate::world::outcome::doubled;
use crate::world::{SUBJECT, World};

fn passed(server: ServerKind, frame: &str, about: &[u32]) -> Event {
    Event::FramePassed {
        process: process("consumer/1"),
        server,
        frame: frame.to_owned(),
        events: about.iter().map(|n| id(*n)).collect(),
    }
}

/// A consumer that handles event 1, a frame a millisecond, and then event 2.
fn recorded() -> Story {
    use ServerKind::{Kafka, Postgres};
    let frames = [
        (Kafka, "OffsetCommitRequest", &[][..]),
        (Kafka, "FetchResponse", &[1][..]),
        (Postgres, "Begin", &[]),
        (Postgres, "BeginComplete", &[]),
        (Postgres, "Bind", &[1]),
        (Postgres, "Execute", &[1]),
        (Postgres, "CommandComplete", &[1]),
        (Postgres, "Execute", &[1]),
        (Postgres, "CommandComplete", &[1]),
        (Postgres, "Commit", &[1]),
        (Postgres, "CommitComplete", &[1]),
        (Kafka, "OffsetCommitRequest", &[1]),
        (Kafka, "OffsetCommitResponse", &[1]),
        (Kafka, "FetchResponse", &[2]),
        (Postgres, "Begin", &[]),
    ];
    Story::new().all(frames.map(|(server, frame, about)| passed(server, frame, about)))
}

#[test]
fn an_exchange_has_a_turn_for_each_frame_that_is_answered() {
    let turns = recorded_round_trips(&recorded().history(), &id(1));
    let told: Vec<_> = turns
        .iter()
        .map(|turn| {
            let answer = turn.answer.as_ref().map(|answer| (answer.frame.as_str(), answer.nth));
            (turn.frame.as_str(), turn.nth, turn.at_us / 1000, answer)
        })
        .collect();
    let expected = [
        ("FetchResponse", 1, 0, None),
        ("Begin", 1, 1, Some(("BeginComplete", 1))),
        ("Execute", 1, 4, Some(("CommandComplete", 1))),
        ("Execute", 2, 6, Some(("CommandComplete", 2))),
        ("Commit", 1, 8, Some(("CommitComplete", 1))),
        ("OffsetCommitRequest", 1, 10, Some(("OffsetCommitResponse", 1))),
    ];
    assert_eq!(told, expected);
    assert!(recorded_round_trips(&recorded().history(), &id(3)).is_empty());
}

/// A world whose consumer dies over its ACK of event 1.
fn over_its_ack() -> World {
    let mut world = World::new();
    let fault = FaultSpec::Frame(FrameSpec {
        id: String::from("death"),
        worker: String::from("consumer"),
        frame: BTreeMap::from([(ServerKind::Kafka, String::from("OffsetCommitRequest"))]),
        which: FrameSelector::Event(1),
        action: FrameAction::DieBefore,
        then: Some(AfterFrame::Restart),
        held_for: None,
    });
    let unit = world.unit(SUBJECT);
    unit.faults = vec![fault.clone()];
    unit.scope.faults = vec![fault];
    world
}

#[test]
fn each_side_of_each_frame_becomes_a_story() {
    let plan = over_its_ack().plan;
    let (first, swept) = plan_recording(&plan).unwrap();
    assert_eq!((swept.worker.as_str(), swept.event), ("consumer", 1));
    let [recorder, control] = first.units.as_slice() else { panic!("{:#?}", first.units) };
    assert_eq!((recorder.kind.clone(), recorder.faults.len()), (UnitKind::Baseline, 0));
    assert_eq!(recorder.records.as_deref(), Some("consumer"));
    assert!(matches!(control.kind, UnitKind::Control(_)));

    let turns = recorded_round_trips(&recorded().history(), &id(1));
    let whole = plan_crash_points(&plan, &first, &swept, &turns, SweepMode::Kill);
    assert_eq!((whole.cells.len(), whole.units.len()), (11, 13));
    let ids: BTreeSet<&String> = whole.units.iter().map(|unit| &unit.id).collect();
    assert_eq!(ids.len(), 13);
    let cell = whole.cells.iter().find(|cell| cell.scenario.ends_with("-04-after-execute-2"));
    let cell = cell.unwrap();
    assert_eq!(cell.id, "at-least-once/kill-04-after-execute-2@kafka-4.3.1+rdkafka-2.1.0");
    assert_eq!((&cell.baseline, cell.controls.len()), (&recorder.id, 1));
    let unit = whole.units.iter().find(|unit| unit.id == cell.subject).unwrap();
    let [FaultSpec::Frame(fault)] = unit.faults.as_slice() else { panic!("{:?}", unit.faults) };
    // Its work is done when the answer is there, which the worker never sees.
    assert_eq!(fault.frame[&ServerKind::Postgres], "CommandComplete");
    assert_eq!(fault.which, FrameSelector::During(FramePosition { event: 1, nth: 2 }));
    assert_eq!((fault.action, fault.then), (FrameAction::DieBefore, Some(AfterFrame::Restart)));
    assert_eq!(unit.scope.faults, unit.faults);

    let cut = plan_crash_points(&plan, &first, &swept, &turns[5..], SweepMode::Cut);
    let FaultSpec::Frame(fault) = &cut.units[2].faults[0] else { panic!("{:?}", cut.units[2]) };
    assert_eq!((fault.action, fault.then), (FrameAction::Sever, None));
}

#[test]
fn an_ack_that_nobody_answers_is_seen_to_arrive() {
    let plan = over_its_ack().plan;
    let (first, swept) = plan_recording(&plan).unwrap();
    let frames = [("Message", &[1][..]), ("Ack", &[1])];
    let frames = frames.map(|(frame, about)| passed(ServerKind::Pulsar, frame, about));
    let turns = recorded_round_trips(&Story::new().all(frames).history(), &id(1));
    for (how, action) in
        [(SweepMode::Kill, FrameAction::DieAfter), (SweepMode::Cut, FrameAction::SeverAfter)]
    {
        let whole = plan_crash_points(&plan, &first, &swept, &turns, how);
        let last = whole.units.last().unwrap();
        let [FaultSpec::Frame(fault)] = last.faults.as_slice() else { panic!("{last:?}") };
        assert_eq!((fault.frame[&ServerKind::Pulsar].as_str(), fault.action), ("Ack", action));
    }
}

#[test]
fn a_plan_that_is_no_sweep_is_refused() {
    let refused = plan_recording(&World::new().plan).unwrap_err();
    assert!(refused.contains("exactly one fault: a `frame` fault"), "{refused}");
}

/// The same cell at three moments; at the one in the middle an event is doubled.
fn swept() -> World {
    let mut world = World::new();
    let told = world.stories[SUBJECT].clone();
    let (cell, unit) = (world.plan.cells.remove(0), world.unit(SUBJECT).clone());
    for (place, moment) in [(1, FrameSide::Before), (1, FrameSide::After), (2, FrameSide::Before)] {
        let subject = format!("{place}-{moment:?}");
        let point = CrashPoint {
            place,
            server: ServerKind::Postgres,
            frame: String::from(if place == 1 { "Commit" } else { "Ack" }),
            nth: 1,
            moment,
            at_us: 1000 * world.plan.cells.len() as u64,
        };
        let mut cell = cell.clone();
        (cell.id, cell.subject) = (format!("cell-{subject}"), subject.clone());
        cell.crash_point = Some(point);
        world.plan.cells.push(cell);
        let mut unit = unit.clone();
        unit.id.clone_from(&subject);
        world.plan.units.push(unit);
        let own = subject.clone();
        let story = told.clone().with(move |event| {
            if let Event::Unit { unit, .. } = event {
                unit.clone_from(&own);
            }
        });
        let story = if moment == FrameSide::After { doubled(story) } else { story };
        let run = world.run.units[SUBJECT].clone();
        world.run.units.insert(subject.clone(), run);
        world.stories.insert(subject, story);
    }
    world
}

#[test]
fn the_map_has_a_row_for_each_moment_and_names_the_window_that_hurts() {
    let map = swept().report().crash_map.unwrap();
    let again = BTreeSet::from([Harm::DuplicateDelivery]);
    let twice = BTreeSet::from([Harm::DuplicateEffect, Harm::DuplicateDelivery]);
    let rows: Vec<_> = map.rows.iter().map(|row| (row.outcome, row.harms.clone())).collect();
    let pass = Outcome::Pass;
    assert_eq!(rows, [(pass, again.clone()), (Outcome::Fail, twice), (pass, again)]);
    let [window] = map.windows.as_slice() else { panic!("{:#?}", map.windows) };
    assert_eq!((window.harm, window.least_us, window.most_us), (Harm::DuplicateEffect, 0, 2000));
    assert_eq!(
        (window.describe_start(), window.describe_end()),
        ("Commit".into(), "just after Commit".into())
    );
}

#[test]
fn nothing_is_said_of_a_moment_that_did_not_come() {
    let mut world = swept();
    world.tell("2-Before", |story| story.without(|event| matches!(event, Event::Fault(_))));
    let map = world.report().crash_map.unwrap();
    assert_eq!(map.rows[2].outcome, Outcome::Inconclusive);
    assert!(map.rows[2].harms.is_empty());
    assert!(World::new().report().crash_map.is_none());
}

#[test]
fn a_sweep_that_missed_the_commit_or_the_ack_is_inconclusive() {
    for (frames, missed) in [
        (&["Execute", "Commit"][..], Some("the ACK of e-0001")),
        (&["Execute", "OffsetCommitRequest"], Some("the database commit of e-0001")),
        (&["Sync+Commit", "TxnOffsetCommitRequest"], None),
    ] {
        let mut world = World::new();
        let unit = world.unit(SUBJECT);
        unit.faults.clone_from(&over_its_ack().unit(SUBJECT).faults);
        let consumer = serde_json::from_str(r#"{"role": "consumer"}"#).unwrap();
        unit.workers.insert("consumer".into(), consumer);
        let (server, frame, moment) = (ServerKind::Postgres, "Execute".into(), FrameSide::Before);
        let point = CrashPoint { place: 1, server, frame, nth: 1, moment, at_us: 0 };
        world.cell().crash_point = Some(point);
        let of = |frame: &str| if frame.ends_with("Request") { ServerKind::Kafka } else { server };
        let frames = frames.iter().map(|frame| passed(of(frame), frame, &[1]));
        world.tell(crate::world::BASELINE, |story| story.all(frames));
        let cell = world.outcome();
        let expected = missed.map_or(Outcome::Pass, |_| Outcome::Inconclusive);
        assert_eq!(cell.outcome, expected, "{}", cell.reason);
        assert!(cell.reason.contains(missed.unwrap_or("passed")), "{}", cell.reason);
    }
}
