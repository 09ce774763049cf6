//! What a chaos run needs in order to pass, the limits that its verdict states, and the fault that
//! a failure leads with.

use std::collections::BTreeSet;
use std::fmt;

use super::metrics::EventCounters;
use super::timeline::Timeline;
use super::unit::JudgedUnit;
use super::validity::EvidenceProblem;
use super::{EventAnomalies, FaultReport};
use crate::checks::fault_windows::{FaultWindow, fault_windows};
use crate::checks::format_ids;
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Process};
use crate::evidence::source::{LoadError, LoadedHistory};
use crate::names::{CallOutcome, Cause, Operation};
use crate::plan::Unit;

/// The confirmed fault that is nearest to a failed event. It starts the reason of its cell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NearestFault {
    pub(crate) fault: FaultReport,
    pub(super) clause: String,
}

impl NearestFault {
    pub(super) fn heading(event: &str, fault: &FaultReport) -> String {
        let FaultReport { id, kind, target, .. } = fault;
        format!("nearest fault to {event}: {id} ({kind} of {target}), ")
    }
}

impl fmt::Display for NearestFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.clause)
    }
}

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
        let Event::ServiceExited { process: exited, .. } = event else { return false };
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
            Event::ServiceExited { process, .. } => exited.push(process.to_string()),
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

/// Finds the confirmed fault that is nearest to the first event of the timeline, if that event
/// failed. A fault that was injected at the event itself is nearer than any other.
pub(super) fn nearest_fault(
    judged: &JudgedUnit<'_>,
    loaded: &LoadedHistory<'_>,
    timeline: &Timeline,
    anomalies: &EventAnomalies,
) -> Result<Option<NearestFault>, LoadError> {
    let has_failed = |event: &&String| {
        anomalies.lost.contains(*event)
            || anomalies.duplicated.contains(*event)
            || judged.failed_findings().any(|finding| finding.events.contains(*event))
    };
    let event = judged.unit.chaos().and(timeline.shown_events.first()).filter(has_failed);
    let Some(event) = event else { return Ok(None) };
    let excerpt = loaded.excerpt(std::slice::from_ref(event))?;
    let history: &History = &excerpt;
    let Some((moment_us, moment)) = decisive_moment(history, event, anomalies) else {
        return Ok(None);
    };
    let at_the_event = faults_at_event(history, event);
    let windows = fault_windows(history.records());
    let confirmed = windows.iter().filter_map(|window| {
        let fault = judged.faults.iter().find(|fault| fault.landed && fault.id == window.fault)?;
        Some((fault, window))
    });
    let nearest = confirmed.min_by_key(|(fault, window)| {
        let distance_us = moment_us.abs_diff(moment_us.min(window.to_us).max(window.from_us));
        (!at_the_event.contains(&fault.id), distance_us, moment_us.abs_diff(window.from_us))
    });
    let Some((fault, window)) = nearest else { return Ok(None) };
    let relation = if at_the_event.contains(&fault.id) {
        String::from("injected at that event")
    } else {
        describe_distance(window, moment_us, moment)
    };
    let clause = NearestFault::heading(event, fault) + &relation;
    Ok(Some(NearestFault { fault: fault.clone(), clause }))
}

/// When things went wrong for an event, with a name for that moment. A duplicate has its cause
/// after the first commit, and a loss after the last delivery.
fn decisive_moment(
    history: &History,
    event: &str,
    anomalies: &EventAnomalies,
) -> Option<(u64, &'static str)> {
    let mut commit_times = Vec::new();
    let mut publish_times = Vec::new();
    for record in history.records_for_event(event) {
        match &record.event {
            Event::Committed(write) => commit_times.push(write.committed_us),
            Event::ClaimResult(result) if result.operation == Operation::Publish => {
                publish_times.push(record.at_us);
            }
            Event::ClaimResult(result)
                if result.operation == Operation::Effect && result.outcome == CallOutcome::Ok =>
            {
                commit_times.push(record.at_us);
            }
            _ => {}
        }
    }
    let delivery_times = history.delivery_times(event);
    let is_duplicated = anomalies.duplicated.contains(event);
    let moments = [
        (commit_times.first().filter(|_| is_duplicated), "its first commit"),
        (delivery_times.first().filter(|_| is_duplicated), "its first delivery"),
        (delivery_times.last(), "its last delivery"),
        (publish_times.first(), "its publish"),
    ];
    moments.into_iter().find_map(|(at_us, name)| Some((*at_us?, name)))
}

/// The ids of the faults that were injected at a frame with this event, or published it again.
fn faults_at_event<'a>(history: &'a History, event: &String) -> BTreeSet<&'a String> {
    let faults = history.all_fault_steps().filter_map(|step| {
        let is_at_event = match &step.stage {
            FaultStage::FrameInjected { events, .. } => events.contains(event),
            FaultStage::Republished { event: republished, .. } => republished == event,
            _ => false,
        };
        is_at_event.then_some(&step.fault)
    });
    faults.collect()
}

fn describe_distance(window: &FaultWindow, moment_us: u64, moment: &str) -> String {
    if moment_us < window.from_us {
        format!("which began {} ms after {moment}", (window.from_us - moment_us) / 1000)
    } else if moment_us > window.to_us {
        format!("which ended {} ms before {moment}", (moment_us - window.to_us) / 1000)
    } else {
        format!("which was active at {moment}")
    }
}
