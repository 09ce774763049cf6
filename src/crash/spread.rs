//! One story told once for each moment of an exchange, with a worker that dies there.
//! A plan with that story and the turns of its recording come in; the plan of a sweep comes out.
//! It must never change anything in the story but the fault: what differs then is the moment's.

use std::collections::BTreeMap;

use super::exchange::Turn;
use crate::plan::{Cell, CrashPoint, Moment, Plan, Unit, UnitKind};
use crate::spec::FaultSpec;
use crate::spec::frame::{AfterFrame, FrameAction, FrameSpec, Since, Which};

/// What happens at each moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum How {
    /// The worker is killed, and starts again.
    Kill,
    /// The connection on which the frame is ends, and the worker lives.
    Cut,
}

/// Whom the fault of a story strikes, and over which event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Swept {
    pub fault: String,
    pub worker: String,
    /// The event of the workload, from 1.
    pub event: u32,
    /// The unit in which the exchange is recorded.
    pub recording: String,
}

/// The first part of a sweep: the story without its fault, with everything that its worker says on
/// record, and the controls. Until there are moments to strike, its cell is about the recording.
///
/// # Errors
/// Why this plan is no single story about a worker and an event.
pub fn recording(plan: &Plan) -> Result<(Plan, Swept), String> {
    let [cell] = plan.cells.as_slice() else {
        let ids: Vec<&str> = plan.cells.iter().map(|cell| cell.id.as_str()).collect();
        return Err(format!(
            "a sweep needs exactly one cell, but found [{}]: pass a suite with one scenario to \
             --suite",
            ids.join(", ")
        ));
    };
    if let Some(lack) = &cell.unsupported {
        return Err(format!("{}: {} is not supported: {}", cell.id, lack.capability, lack.reason));
    }
    let subject = plan.units.iter().find(|unit| unit.id == cell.subject);
    let subject = subject.ok_or_else(|| format!("the plan has no unit for cell {}", cell.id))?;
    let [FaultSpec::Frame(fault)] = subject.faults.as_slice() else {
        let why = "must have exactly one fault: a `frame` fault on the worker under test";
        return Err(format!("{} {why}", cell.scenario));
    };
    let event = fault.which.event();
    let event = event.ok_or_else(|| {
        format!("fault {} must select an event, for example `which: {{event: 1}}`", fault.id)
    })?;
    let swept = Swept {
        fault: fault.id.clone(),
        worker: fault.worker.clone(),
        event,
        recording: format!("{}+recording", subject.id),
    };
    let mut recording = struck(subject, swept.recording.clone(), Vec::new());
    recording.kind = UnitKind::Baseline;
    recording.records = Some(swept.worker.clone());
    let mut first = plan.clone();
    first.units.retain(|unit| matches!(unit.kind, UnitKind::Control(_)));
    first.units.insert(0, recording);
    let cell = &mut first.cells[0];
    (cell.subject, cell.baseline) = (swept.recording.clone(), swept.recording.clone());
    Ok((first, swept))
}

/// The whole plan: the same units, and a cell with its unit for each moment.
pub fn spread(plan: &Plan, first: &Plan, swept: &Swept, turns: &[Turn], how: How) -> Plan {
    let mut whole = first.clone();
    let story = plan.cells.first().and_then(|cell| {
        let subject = plan.units.iter().find(|unit| unit.id == cell.subject)?;
        Some((first.cells.first()?, subject))
    });
    let Some((cell, subject)) = story else { return whole };
    whole.cells.clear();
    for (place, turn) in (1_u32..).zip(turns) {
        // What comes after the event was handed over is the next turn.
        let moments =
            if place == 1 { &[Moment::Before][..] } else { &[Moment::Before, Moment::After] };
        for moment in moments {
            let (point, fault) = strike(swept, turn, place, *moment, how);
            let tail = tail(&point);
            let unit = struck(subject, tailed(&subject.id, &tail), vec![FaultSpec::Frame(fault)]);
            whole.cells.push(at(cell, &unit.id, &tail, point, how));
            whole.units.push(unit);
        }
    }
    whole
}

/// The same unit with other faults. It keeps its seed: the events are the same, to the byte.
fn struck(subject: &Unit, id: String, faults: Vec<FaultSpec>) -> Unit {
    let mut unit = subject.clone();
    unit.id = id;
    unit.scope.faults.clone_from(&faults);
    unit.faults = faults;
    unit
}

/// The moment, and the fault that strikes there: on the frame itself, or on its answer, which says
/// that it has done its work.
fn strike(
    swept: &Swept,
    turn: &Turn,
    place: u32,
    moment: Moment,
    how: How,
) -> (CrashPoint, FrameSpec) {
    let answer = turn.answer.as_ref().filter(|_| moment == Moment::After);
    let (frame, nth, at_us) = match answer {
        Some(answer) => (&answer.frame, answer.nth, answer.at_us),
        None => (&turn.frame, turn.nth, turn.at_us),
    };
    let is_behind = moment == Moment::After && answer.is_none();
    let action = match (how, is_behind) {
        (How::Kill, false) => FrameAction::DieBefore,
        (How::Kill, true) => FrameAction::DieAfter,
        (How::Cut, false) => FrameAction::Sever,
        (How::Cut, true) => FrameAction::SeverAfter,
    };
    let fault = FrameSpec {
        id: swept.fault.clone(),
        worker: swept.worker.clone(),
        frame: BTreeMap::from([(turn.server, frame.clone())]),
        which: Which::During(Since { event: swept.event, nth }),
        action,
        then: (how == How::Kill).then_some(AfterFrame::Restart),
        held_for: None,
    };
    let (server, frame, nth) = (turn.server, turn.frame.clone(), turn.nth);
    (CrashPoint { place, server, frame, nth, moment, at_us }, fault)
}

/// The cell of one moment.
fn at(cell: &Cell, unit: &str, tail: &str, point: CrashPoint, how: How) -> Cell {
    let Cell { id, scenario, title, about, .. } = cell;
    let happens = match how {
        How::Kill => "the worker is killed",
        How::Cut => "the connection is closed",
    };
    let CrashPoint { frame, nth, moment, server, .. } = &point;
    let side = match moment {
        Moment::Before => "before",
        Moment::After => "after",
    };
    Cell {
        id: tailed(id, tail),
        scenario: format!("{scenario}{tail}"),
        title: format!("{title}: {side} {frame} {nth} ({server})"),
        about: format!("{about} At this crash point, {happens} {side} {frame} {nth} ({server})."),
        subject: unit.to_owned(),
        crash_point: Some(point),
        ..cell.clone()
    }
}

/// `-03-before-offset-commit-request`.
fn tail(point: &CrashPoint) -> String {
    let CrashPoint { place, frame, nth, moment, .. } = point;
    let mut name = String::new();
    let mut was_small = false;
    for letter in frame.chars() {
        if letter == '+' {
            continue;
        }
        if letter.is_ascii_uppercase() && was_small {
            name.push('-');
        }
        was_small = letter.is_ascii_lowercase();
        name.push(letter.to_ascii_lowercase());
    }
    let number = if *nth > 1 { format!("-{nth}") } else { String::new() };
    let side = match moment {
        Moment::Before => "before",
        Moment::After => "after",
    };
    format!("-{place:02}-{side}-{name}{number}")
}

/// An id with something behind its scenario: `property/scenario-…@place`.
fn tailed(id: &str, tail: &str) -> String {
    match id.split_once('@') {
        Some((story, place)) => format!("{story}{tail}@{place}"),
        None => format!("{id}{tail}"),
    }
}
