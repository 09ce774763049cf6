//! Confirms against the database and the broker where a `frame` fault killed a service.
//! The frame alone is not proof: the service may have written or acknowledged the event in a
//! frame that the proxy could not attribute to it.

use super::{Receipt, Stages};
use crate::checks::spec::frame::{FrameAction, FrameSelector, FrameSpec};
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, ProbeTiming, Process, ReadKind};
use crate::names::event_id::event_id;
use crate::names::{ACK, STATEMENT, kind_matches};

/// Returns `None` if the fault is no such kill, or its frame implies no particular state.
pub(super) fn confirm(spec: &FrameSpec, stages: &Stages<'_>, history: &History) -> Option<Receipt> {
    let FrameSelector::Event(ordinal) = spec.which else { return None };
    if spec.then.is_none() || spec.action == FrameAction::Terminate {
        return None;
    }
    let (process, frame) = stages.iter().find_map(|&(_, stage)| match stage {
        FaultStage::FrameInjected { process, frame, passed: 0, .. } => Some((process, frame)),
        _ => None,
    })?;
    let is_service = history
        .events()
        .any(|event| matches!(event, Event::Subscribed { process: service } if service == process));
    let implies_state =
        is_write(frame) || kind_matches(frame, ACK) || kind_matches(frame, "CommitComplete");
    (is_service && implies_state)
        .then(|| confirm_state(&spec.id, process, frame, &event_id(ordinal), history))
}

fn is_write(frame: &str) -> bool {
    [STATEMENT, "Execute", "Commit"].into_iter().any(|name| kind_matches(frame, name))
}

/// Checks that the state of `event` is the one that blocking `frame` must leave.
fn confirm_state(
    fault_id: &str,
    process: &Process,
    frame: &str,
    event: &str,
    history: &History,
) -> Receipt {
    let mut probes = history.fault_probes().filter(|probe| probe.when == ProbeTiming::After);
    let probe = probes.find(|probe| probe.fault == fault_id && probe.event == event);
    let Some(probe) = probe else {
        return Err(missing!("the state of {event} was not read after the kill"));
    };
    let mut final_effects = history
        .audit_rows(ReadKind::Final)
        .filter(|row| row.event == event && row.destination == probe.destination);
    if is_write(frame) {
        if final_effects.any(|row| row.application == process.to_string()) {
            return Err(mismatch!(
                "{process} had already committed the effect of {event}, in a statement in which \
                 the event id was not found"
            ));
        }
        return Ok(format!("the database has no effect of {event} from that process"));
    }
    if probe.effects == 0 && final_effects.next().is_some() {
        return Err(mismatch!(
            "the effect of {event} had not been committed when {frame} was sent"
        ));
    }
    let is_ack = kind_matches(frame, ACK);
    if is_ack && probe.acked != Some(false) {
        return Err(mismatch!("the broker did not show {event} as unacknowledged after the kill"));
    }
    let ack_state = if is_ack { ", unacknowledged at the broker" } else { "" };
    Ok(format!("effect count of {event} after the kill: {}{ack_state}", probe.effects))
}
