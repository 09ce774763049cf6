//! Tests crash-point sweeps: finding round trips in recorded frames, planning a cell for each crash
//! point, and building the crash map from their verdicts.

use std::collections::{BTreeMap, BTreeSet};

use ackproof::Outcome;
use ackproof::internals::{
    AfterFrame, CrashPoint, Event, FaultSpec, FrameAction, FramePosition, FrameSelector, FrameSide,
    FrameSpec, Harm, ServerKind, SweepMode, UnitRole, plan_crash_points, plan_recording,
    recorded_round_trips,
};

use crate::history_builder::*;
use crate::run_fixture::assertions::add_duplicate_effect;
use crate::run_fixture::{BASELINE, RunFixture, SUBJECT, set_fault};

fn forwarded_frame(server: ServerKind, frame: &str, ordinals: &[u32]) -> Event {
    Event::FramePassed {
        process: process("consumer/1"),
        server,
        frame: frame.to_owned(),
        events: ordinals.iter().map(|ordinal| event_id(*ordinal)).collect(),
    }
}

/// A consumer handles event 1 and starts on event 2, at one frame per millisecond.
fn recorded_traffic() -> HistoryBuilder {
    use ServerKind::{Kafka, Postgres};
    HistoryBuilder::new().extend([
        forwarded_frame(Kafka, "OffsetCommitRequest", &[]),
        forwarded_frame(Kafka, "FetchResponse", &[1]),
        forwarded_frame(Postgres, "Begin", &[]),
        forwarded_frame(Postgres, "BeginComplete", &[]),
        forwarded_frame(Postgres, "Bind", &[1]),
        forwarded_frame(Postgres, "Execute", &[1]),
        forwarded_frame(Postgres, "CommandComplete", &[1]),
        forwarded_frame(Postgres, "Execute", &[1]),
        forwarded_frame(Postgres, "CommandComplete", &[1]),
        forwarded_frame(Postgres, "Commit", &[1]),
        forwarded_frame(Postgres, "CommitComplete", &[1]),
        forwarded_frame(Kafka, "OffsetCommitRequest", &[1]),
        forwarded_frame(Kafka, "OffsetCommitResponse", &[1]),
        forwarded_frame(Kafka, "FetchResponse", &[2]),
        forwarded_frame(Postgres, "Begin", &[]),
    ])
}

#[test]
fn round_trips_pair_each_request_with_its_response() {
    let trips = recorded_round_trips(&recorded_traffic().build(), &event_id(1));
    let actual: Vec<_> = trips
        .iter()
        .map(|trip| {
            let response =
                trip.answer.as_ref().map(|response| (response.frame.as_str(), response.nth));
            (trip.frame.as_str(), trip.nth, trip.at_us / 1000, response)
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
    assert_eq!(actual, expected);
    assert!(recorded_round_trips(&recorded_traffic().build(), &event_id(3)).is_empty());
}

/// A run that can be swept: a `frame` fault kills its consumer at the offset commit of event 1.
fn sweepable_run() -> RunFixture {
    let mut fixture = RunFixture::new();
    let spec = FaultSpec::Frame(FrameSpec {
        id: String::from("death"),
        worker: String::from("consumer"),
        frame: BTreeMap::from([(ServerKind::Kafka, String::from("OffsetCommitRequest"))]),
        which: FrameSelector::Event(1),
        action: FrameAction::DieBefore,
        then: Some(AfterFrame::Restart),
        held_for: None,
    });
    set_fault(fixture.unit_mut(SUBJECT), spec);
    fixture
}

#[test]
fn each_side_of_each_frame_becomes_a_cell() {
    let plan = sweepable_run().plan;
    let (first_stage, target) = plan_recording(&plan).unwrap();
    assert_eq!((target.worker.as_str(), target.event), ("consumer", 1));
    let [recorder, control] = first_stage.units.as_slice() else {
        panic!("{:#?}", first_stage.units)
    };
    assert_eq!((recorder.role.clone(), recorder.faults.len()), (UnitRole::Baseline, 0));
    assert_eq!(recorder.records.as_deref(), Some("consumer"));
    assert!(matches!(control.role, UnitRole::Control(_)));

    let trips = recorded_round_trips(&recorded_traffic().build(), &event_id(1));
    let sweep = plan_crash_points(&plan, &first_stage, &target, &trips, SweepMode::Kill);
    assert_eq!((sweep.cells.len(), sweep.units.len()), (11, 13));
    let unit_ids: BTreeSet<&String> = sweep.units.iter().map(|unit| &unit.id).collect();
    assert_eq!(unit_ids.len(), 13);
    let cell = sweep.cells.iter().find(|cell| cell.scenario.ends_with("-04-after-execute-2"));
    let cell = cell.unwrap();
    assert_eq!(cell.id, "at-least-once/kill-04-after-execute-2@kafka-4.3.1+rdkafka-2.1.0");
    assert_eq!((&cell.baseline, cell.controls.len()), (&recorder.id, 1));
    let unit = sweep.units.iter().find(|unit| unit.id == cell.subject).unwrap();
    let [FaultSpec::Frame(spec)] = unit.faults.as_slice() else { panic!("{:?}", unit.faults) };
    // The response proves that the statement ran. The worker is killed before it sees it.
    assert_eq!(spec.frame[&ServerKind::Postgres], "CommandComplete");
    assert_eq!(spec.which, FrameSelector::During(FramePosition { event: 1, nth: 2 }));
    assert_eq!((spec.action, spec.then), (FrameAction::DieBefore, Some(AfterFrame::Restart)));
    assert_eq!(unit.scope.faults, unit.faults);

    let cut = plan_crash_points(&plan, &first_stage, &target, &trips[5..], SweepMode::Cut);
    let FaultSpec::Frame(spec) = &cut.units[2].faults[0] else { panic!("{:?}", cut.units[2]) };
    assert_eq!((spec.action, spec.then), (FrameAction::Sever, None));
}

#[test]
fn ack_without_a_response_is_forwarded_before_the_fault() {
    let plan = sweepable_run().plan;
    let (first_stage, target) = plan_recording(&plan).unwrap();
    let frames = ["Message", "Ack"].map(|frame| forwarded_frame(ServerKind::Pulsar, frame, &[1]));
    let trips = recorded_round_trips(&HistoryBuilder::new().extend(frames).build(), &event_id(1));
    for (mode, action) in
        [(SweepMode::Kill, FrameAction::DieAfter), (SweepMode::Cut, FrameAction::SeverAfter)]
    {
        let sweep = plan_crash_points(&plan, &first_stage, &target, &trips, mode);
        let last = sweep.units.last().unwrap();
        let [FaultSpec::Frame(spec)] = last.faults.as_slice() else { panic!("{last:?}") };
        assert_eq!((spec.frame[&ServerKind::Pulsar].as_str(), spec.action), ("Ack", action));
    }
}

#[test]
fn plan_without_a_frame_fault_cannot_be_swept() {
    let error = plan_recording(&RunFixture::new().plan).unwrap_err().to_string();
    assert!(error.contains("exactly one fault: a `frame` fault"), "{error}");
}

/// The same cell at three crash points. The middle one duplicates an effect.
fn finished_sweep() -> RunFixture {
    let mut fixture = RunFixture::new();
    let template_history = fixture.unit_histories[SUBJECT].clone();
    let template_cell = fixture.plan.cells.remove(0);
    let template_unit = fixture.unit_mut(SUBJECT).clone();
    for (position, side) in [(1, FrameSide::Before), (1, FrameSide::After), (2, FrameSide::Before)]
    {
        let unit_id = format!("{position}-{side:?}");
        let mut cell = template_cell.clone();
        cell.id = format!("cell-{unit_id}");
        cell.subject.clone_from(&unit_id);
        cell.crash_point = Some(CrashPoint {
            place: position,
            server: ServerKind::Postgres,
            frame: String::from(if position == 1 { "Commit" } else { "Ack" }),
            nth: 1,
            moment: side,
            at_us: 1000 * fixture.plan.cells.len() as u64,
        });
        fixture.plan.cells.push(cell);
        let mut unit = template_unit.clone();
        unit.id.clone_from(&unit_id);
        fixture.plan.units.push(unit);
        let history = template_history.clone().edit(|event| {
            if let Event::Unit { unit, .. } = event {
                unit.clone_from(&unit_id);
            }
        });
        let history =
            if side == FrameSide::After { add_duplicate_effect(history) } else { history };
        let unit_run = fixture.run.units[SUBJECT].clone();
        fixture.run.units.insert(unit_id.clone(), unit_run);
        fixture.unit_histories.insert(unit_id, history);
    }
    fixture
}

#[test]
fn map_has_a_row_for_each_crash_point_and_names_the_harmful_window() {
    let map = finished_sweep().report().crash_map.unwrap();
    let redelivered = BTreeSet::from([Harm::DuplicateDelivery]);
    let duplicated = BTreeSet::from([Harm::DuplicateEffect, Harm::DuplicateDelivery]);
    let rows: Vec<_> = map.rows.iter().map(|row| (row.outcome, row.harms.clone())).collect();
    let expected = [
        (Outcome::Pass, redelivered.clone()),
        (Outcome::Fail, duplicated),
        (Outcome::Pass, redelivered),
    ];
    assert_eq!(rows, expected);
    let [window] = map.windows.as_slice() else { panic!("{:#?}", map.windows) };
    assert_eq!((window.harm, window.least_us, window.most_us), (Harm::DuplicateEffect, 0, 2000));
    assert_eq!(
        (window.describe_start(), window.describe_end()),
        ("Commit".into(), "just after Commit".into())
    );
}

#[test]
fn crash_point_that_was_not_reached_reports_no_harm() {
    let mut fixture = finished_sweep();
    fixture.edit_history("2-Before", |history| {
        history.without(|event| matches!(event, Event::Fault(_)))
    });
    let map = fixture.report().crash_map.unwrap();
    assert_eq!(map.rows[2].outcome, Outcome::Inconclusive);
    assert!(map.rows[2].harms.is_empty());
    assert!(RunFixture::new().report().crash_map.is_none());
}

#[test]
fn sweep_that_missed_the_commit_or_the_ack_is_inconclusive() {
    for (frames, outcome, reason) in [
        (["Execute", "Commit"], Outcome::Inconclusive, "the ACK of e-0001"),
        (
            ["Execute", "OffsetCommitRequest"],
            Outcome::Inconclusive,
            "the database commit of e-0001",
        ),
        (["Sync+Commit", "TxnOffsetCommitRequest"], Outcome::Pass, "passed"),
    ] {
        let mut fixture = RunFixture::new();
        let unit = fixture.unit_mut(SUBJECT);
        unit.faults.clone_from(&sweepable_run().unit_mut(SUBJECT).faults);
        let consumer = serde_json::from_str(r#"{"role": "consumer"}"#).unwrap();
        unit.workers.insert("consumer".into(), consumer);
        fixture.cell_mut().crash_point = Some(CrashPoint {
            place: 1,
            server: ServerKind::Postgres,
            frame: "Execute".into(),
            nth: 1,
            moment: FrameSide::Before,
            at_us: 0,
        });
        let events = frames.map(|frame| {
            let server =
                if frame.ends_with("Request") { ServerKind::Kafka } else { ServerKind::Postgres };
            forwarded_frame(server, frame, &[1])
        });
        fixture.edit_history(BASELINE, |history| history.extend(events));
        let report = fixture.cell_report();
        assert_eq!(report.outcome, outcome, "{}", report.reason);
        assert!(report.reason.contains(reason), "{}", report.reason);
    }
}
