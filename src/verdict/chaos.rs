//! What a chaos run needs in order to pass, and the limits that its verdict states.

use std::collections::BTreeSet;

use super::FaultReport;
use super::numbers::Sums;
use super::validity::Problem;
use crate::checks::named;
use crate::evidence::History;
use crate::evidence::event::{Event, Process};
use crate::names::Cause;
use crate::plan::Unit;

/// How many steps of a seed must be confirmed. `None` if the unit needs all of its faults.
pub(super) fn required_steps(unit: &Unit, history: Option<&History>) -> Option<usize> {
    let spec = unit.chaos().filter(|spec| spec.seed.is_some())?;
    let is_interrupted =
        history.is_some_and(|own| own.events().any(|event| matches!(event, Event::Interrupted {})));
    Some(if is_interrupted { 1 } else { spec.steps.len().div_ceil(2) })
}

/// The checks skip events that were not published, so a pass needs at least half of the workload.
pub(super) fn too_few_events(unit: &Unit, sums: &Sums) -> Option<Problem> {
    let (published, planned) = sums.published_of_planned();
    (unit.chaos().is_some() && published < planned.div_ceil(2)).then(|| {
        let why = format!("{published} of {planned} events were published; a pass needs half");
        Problem::new(Cause::NothingExamined, why)
    })
}

/// Whether the process exited after a step had started, and was handed to the supervisor.
pub(super) fn was_supervised(unit: &Unit, history: &History, process: &Process) -> bool {
    let mut later = history.events().skip_while(|event| !matches!(event, Event::Fault(_)));
    unit.chaos().is_some()
        && later.any(
            |event| matches!(event, Event::ProgramExited { process: own, .. } if own == process),
        )
}

/// The limits of a chaos verdict, to append to its reason.
pub(super) fn remarks(unit: &Unit, faults: &[FaultReport], history: &History) -> String {
    let Some(spec) = unit.chaos() else { return String::new() };
    let mut remarks = Vec::new();
    let missed: Vec<&String> = faults.iter().filter(|own| !own.landed).map(|own| &own.id).collect();
    if !missed.is_empty() {
        let (count, all) = (missed.len(), faults.len());
        remarks
            .push(format!("; {count} of {all} scheduled faults not confirmed: {}", named(missed)));
    }
    let (mut exited, mut notes, restart) = (Vec::new(), BTreeSet::new(), spec.final_restart());
    for event in history.events() {
        match event {
            Event::ProgramExited { process, .. } => exited.push(process.to_string()),
            Event::Interrupted {} => notes.extend(["; a signal ended the schedule early"]),
            Event::Fault(step) if step.fault.starts_with(&restart) => {
                notes.extend(["; the idle consumer was restarted to commit its last offsets"]);
            }
            _ => {}
        }
    }
    if !exited.is_empty() {
        remarks.push(format!("; exited without a signal from the runner: {}", named(&exited)));
    }
    remarks.iter().map(String::as_str).chain(notes).collect()
}
