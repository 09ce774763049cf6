//! What a chaos run needs in order to pass, and the limits that its verdict states.

use std::collections::BTreeSet;

use super::FaultReport;
use super::metrics::EventCounters;
use super::validity::EvidenceProblem;
use crate::checks::format_ids;
use crate::evidence::History;
use crate::evidence::event::{Event, Process};
use crate::names::Cause;
use crate::plan::Unit;

/// How many steps of a seed must be confirmed. `None` if the unit needs all of its faults.
pub(super) fn required_steps(unit: &Unit, history: Option<&History>) -> Option<usize> {
    let spec = unit.chaos().filter(|spec| spec.seed.is_some())?;
    let is_interrupted = history.is_some_and(|history| {
        history.events().any(|event| matches!(event, Event::Interrupted {}))
    });
    Some(if is_interrupted { 1 } else { spec.steps.len().div_ceil(2) })
}

/// The checks skip events that were not published, so a pass needs at least half of the workload.
pub(super) fn too_few_events(unit: &Unit, counters: &EventCounters) -> Option<EvidenceProblem> {
    let published = counters.published();
    let planned = counters.planned();
    (unit.chaos().is_some() && published < planned.div_ceil(2)).then(|| {
        let reason = format!("{published} of {planned} events were published; a pass needs half");
        EvidenceProblem::new(Cause::NothingExamined, reason)
    })
}

/// Whether the process exited after a step had started, and was handed to the supervisor.
pub(super) fn was_supervised(unit: &Unit, history: &History, process: &Process) -> bool {
    let is_its_exit = |event: &Event| {
        let Event::ProgramExited { process: exited, .. } = event else { return false };
        exited == process
    };
    let mut after_first_step =
        history.events().skip_while(|event| !matches!(event, Event::Fault(_)));
    unit.chaos().is_some() && after_first_step.any(is_its_exit)
}

/// The limits of a chaos verdict, to append to its reason.
pub(super) fn verdict_notes(unit: &Unit, faults: &[FaultReport], history: &History) -> String {
    let Some(spec) = unit.chaos() else { return String::new() };
    let mut notes = String::new();
    let unconfirmed: Vec<&String> =
        faults.iter().filter(|fault| !fault.landed).map(|fault| &fault.id).collect();
    if !unconfirmed.is_empty() {
        let count = unconfirmed.len();
        let ids = format_ids(unconfirmed);
        notes += &format!("; {count} of {} scheduled faults not confirmed: {ids}", faults.len());
    }
    let final_restart = spec.final_restart_id();
    let mut exited = Vec::new();
    let mut interventions = BTreeSet::new();
    for event in history.events() {
        match event {
            Event::ProgramExited { process, .. } => exited.push(process.to_string()),
            Event::Interrupted {} => {
                interventions.insert("; a signal ended the schedule early");
            }
            Event::Fault(step) if step.fault.starts_with(&final_restart) => {
                interventions
                    .insert("; the idle consumer was restarted to commit its last offsets");
            }
            _ => {}
        }
    }
    if !exited.is_empty() {
        notes += &format!("; exited without a signal from the runner: {}", format_ids(&exited));
    }
    notes.extend(interventions);
    notes
}
