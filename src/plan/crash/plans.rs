//! Builds the two plans of a sweep: the recording, and then one cell for each crash point. The
//! cells differ only in their fault, so the crash point explains any difference in outcome.

use std::collections::BTreeMap;

use super::exchange::RoundTrip;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::frame::{
    AfterFrame, FrameAction, FramePosition, FrameSelector, FrameSpec,
};
use crate::names::identity::{CellId, Suffix};
use crate::names::serialized_name;
use crate::plan::{Cell, CrashPoint, FrameSide, Plan, Unit, UnitRole};
use crate::suite::definition::manifest::MissingCapability;

/// The fault to inject at each crash point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SweepMode {
    /// Kill the worker and restart it.
    Kill,
    /// Close the frame's connection and leave the worker running.
    Cut,
}

/// The fault, worker and event that a sweep is about.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SweepTarget {
    pub fault: String,
    pub worker: String,
    /// The event's number in the workload, from 1.
    pub event: u32,
    /// The id of the unit that records the frames.
    pub(crate) recording: String,
}

/// Why a plan cannot be swept.
#[derive(Debug, thiserror::Error)]
pub enum SweepError {
    #[error(
        "a sweep needs exactly one cell, but found [{}]: pass a suite with one scenario to --suite",
        .ids.join(", ")
    )]
    NotOneCell { ids: Vec<String> },
    #[error("{cell}: {} is not supported: {}", .gap.capability, .gap.reason)]
    Unsupported { cell: String, gap: MissingCapability },
    #[error("the plan has no unit for cell {cell}")]
    NoUnit { cell: String },
    #[error("{scenario} must have exactly one fault: a `frame` fault on the worker under test")]
    NotOneFrameFault { scenario: String },
    #[error("fault {fault} must select an event, for example `which: {{event: 1}}`")]
    NoEvent { fault: String },
}

/// The first stage of a sweep: the negative controls, and the scenario without its fault but with
/// its worker's frames recorded. Until the crash points are known, the cell reports that recording.
///
/// # Errors
/// Unless the plan has one supported cell, whose only fault is a `frame` fault on an event.
pub fn plan_recording(plan: &Plan) -> Result<(Plan, SweepTarget), SweepError> {
    let [cell] = plan.cells.as_slice() else {
        let ids = plan.cells.iter().map(|cell| cell.id.clone()).collect();
        return Err(SweepError::NotOneCell { ids });
    };
    if let Some(gap) = &cell.unsupported {
        return Err(SweepError::Unsupported { cell: cell.id.clone(), gap: gap.clone() });
    }
    let subject = plan.unit(&cell.subject);
    let subject = subject.ok_or_else(|| SweepError::NoUnit { cell: cell.id.clone() })?;
    let [FaultSpec::Frame(fault)] = subject.faults.as_slice() else {
        return Err(SweepError::NotOneFrameFault { scenario: cell.scenario.clone() });
    };
    let event = fault.which.event();
    let event = event.ok_or_else(|| SweepError::NoEvent { fault: fault.id.clone() })?;
    let target = SweepTarget {
        fault: fault.id.clone(),
        worker: fault.worker.clone(),
        event,
        recording: Suffix::Recording.after(&subject.id),
    };
    let mut recording = with_faults(subject, target.recording.clone(), Vec::new());
    // A service's recording gets all events at once, and keeps its `state` check.
    recording.role =
        if recording.state_check().is_some() { UnitRole::Burst } else { UnitRole::Baseline };
    recording.records = Some(target.worker.clone());
    let mut first_stage = plan.clone();
    first_stage.units.retain(|unit| unit.role.is_control());
    first_stage.units.insert(0, recording);
    first_stage.cells[0].subject.clone_from(&target.recording);
    first_stage.cells[0].baseline.clone_from(&target.recording);
    first_stage.cells[0].reference_kind = None;
    Ok((first_stage, target))
}

/// The full plan: the units of the first stage, and a cell and a unit for each crash point.
pub fn plan_crash_points(
    plan: &Plan,
    first_stage: &Plan,
    target: &SweepTarget,
    trips: &[RoundTrip],
    mode: SweepMode,
) -> Plan {
    let mut sweep = first_stage.clone();
    let Some(original) = plan.cells.first() else { return sweep };
    let Some(subject) = plan.unit(&original.subject) else { return sweep };
    let Some(cell) = first_stage.cells.first() else { return sweep };
    sweep.cells.clear();
    for (number, trip) in (1_u32..).zip(trips) {
        // After the delivery is the same crash point as before the next request.
        let sides = if number == 1 {
            &[FrameSide::Before][..]
        } else {
            &[FrameSide::Before, FrameSide::After]
        };
        for side in sides {
            let (point, fault) = crash_point_and_fault(target, trip, number, *side, mode);
            let suffix = id_suffix(&point);
            let unit_id = with_suffix(&subject.id, &suffix);
            sweep.cells.push(crash_cell(cell, &unit_id, &suffix, point, mode));
            sweep.units.push(with_faults(subject, unit_id, vec![FaultSpec::Frame(fault)]));
        }
    }
    sweep
}

/// A copy of the unit with other faults. It keeps its seed, so its events are identical.
fn with_faults(subject: &Unit, id: String, faults: Vec<FaultSpec>) -> Unit {
    let mut unit = subject.clone();
    unit.id = id;
    unit.scope.faults.clone_from(&faults);
    unit.faults = faults;
    unit
}

/// A fault after a request triggers on its response, if there is one, because that proves that the
/// server has processed the request.
fn crash_point_and_fault(
    target: &SweepTarget,
    trip: &RoundTrip,
    place: u32,
    moment: FrameSide,
    mode: SweepMode,
) -> (CrashPoint, FrameSpec) {
    let response = trip.answer.as_ref().filter(|_| moment == FrameSide::After);
    let (frame, nth, at_us) = match response {
        Some(response) => (&response.frame, response.nth, response.at_us),
        None => (&trip.frame, trip.nth, trip.at_us),
    };
    let forwards_frame = moment == FrameSide::After && response.is_none();
    let action = match (mode, forwards_frame) {
        (SweepMode::Kill, false) => FrameAction::DieBefore,
        (SweepMode::Kill, true) => FrameAction::DieAfter,
        (SweepMode::Cut, false) => FrameAction::Sever,
        (SweepMode::Cut, true) => FrameAction::SeverAfter,
    };
    let fault = FrameSpec {
        id: target.fault.clone(),
        worker: target.worker.clone(),
        frame: BTreeMap::from([(trip.server, frame.clone())]),
        which: FrameSelector::During(FramePosition { event: target.event, nth }),
        action,
        then: (mode == SweepMode::Kill).then_some(AfterFrame::Restart),
        held_for: None,
    };
    let frame = trip.frame.clone();
    (CrashPoint { place, server: trip.server, frame, nth: trip.nth, moment, at_us }, fault)
}

fn crash_cell(
    cell: &Cell,
    unit_id: &str,
    suffix: &str,
    point: CrashPoint,
    mode: SweepMode,
) -> Cell {
    let Cell { id, scenario, title, about, .. } = cell;
    let action = match mode {
        SweepMode::Kill => "the worker is killed",
        SweepMode::Cut => "the connection is closed",
    };
    let CrashPoint { frame, nth, server, .. } = &point;
    let side = serialized_name(&point.moment);
    Cell {
        id: with_suffix(id, suffix),
        scenario: format!("{scenario}{suffix}"),
        title: format!("{title}: {side} {frame} {nth} ({server})"),
        about: format!("{about} At this crash point, {action} {side} {frame} {nth} ({server})."),
        subject: unit_id.to_owned(),
        crash_point: Some(point),
        ..cell.clone()
    }
}

/// For example, `-03-before-offset-commit-request`.
fn id_suffix(point: &CrashPoint) -> String {
    let mut kebab_name = String::new();
    let mut after_lowercase = false;
    for character in point.frame.chars().filter(|character| *character != '+') {
        if character.is_ascii_uppercase() && after_lowercase {
            kebab_name.push('-');
        }
        after_lowercase = character.is_ascii_lowercase();
        kebab_name.push(character.to_ascii_lowercase());
    }
    let ordinal = if point.nth > 1 { format!("-{}", point.nth) } else { String::new() };
    format!("-{:02}-{}-{kebab_name}{ordinal}", point.place, serialized_name(&point.moment))
}

/// Appends the suffix to the scenario in an id of the form `property/scenario@versions`.
fn with_suffix(id: &str, suffix: &str) -> String {
    let id = CellId::parse(id);
    let scenario = format!("{}{suffix}", id.scenario);
    CellId { scenario: &scenario, ..id }.to_string()
}
