//! Confirms the kill of a black-box program against the database and the broker.
//! The frame alone is not proof: the program may have written or acknowledged the event in a
//! frame that the proxy could not attribute to it.

use super::landing::{Landing, steps};
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, ProbeWhen, ReadWhy};
use crate::names::event_id::event_id;
use crate::names::{ACK, STATEMENT, goes_by};
use crate::spec::frame::{FrameAction, FrameSpec, Which};

/// The state that confirms or contradicts a kill; none where the fault implies no state.
pub(super) fn confirmed(spec: &FrameSpec, history: &History) -> Option<Landing> {
    if spec.action == FrameAction::Terminate {
        return None;
    }
    let (Which::Event(ordinal), Some(_)) = (spec.which, spec.then) else { return None };
    let (process, frame) = steps(history, &spec.id).find_map(|(_, stage)| match stage {
        FaultStage::FrameStruck { process, frame, passed: 0, .. } => Some((process, frame)),
        _ => None,
    })?;
    history.events().find(|own| matches!(own, Event::Subscribed { process: p } if p == process))?;
    let is = |name| goes_by(frame, name);
    let is_before_write = is(STATEMENT) || is("Execute") || is("Commit");
    if !is_before_write && !is(ACK) && !is("CommitComplete") {
        return None;
    }
    let event = event_id(ordinal);
    let probe = history.events().find_map(|own| match own {
        Event::Probe(probe) if probe.fault == spec.id && probe.event == event => {
            (probe.when == ProbeWhen::After).then_some(probe)
        }
        _ => None,
    });
    let Some(probe) = probe else {
        return Some(Err(format!("the state of {event} was not read after the kill")));
    };
    let rows = history.audit(ReadWhy::Final);
    let mut rows = rows.filter(|row| row.event == event && row.destination == probe.destination);
    Some(if is_before_write {
        match rows.any(|row| row.application == process.to_string()) {
            true => Err(format!(
                "{process} had already committed the effect of {event}, in a statement in which \
                 the event id was not found"
            )),
            false => Ok(format!("the database has no effect of {event} from that process")),
        }
    } else if probe.effects == 0 && rows.next().is_some() {
        Err(format!("the effect of {event} had not been committed when {frame} was sent"))
    } else if is(ACK) && probe.acked != Some(false) {
        Err(format!("the broker did not show {event} as unacknowledged after the kill"))
    } else {
        let unacknowledged = if is(ACK) { ", unacknowledged at the broker" } else { "" };
        Ok(format!("effect count of {event} after the kill: {}{unacknowledged}", probe.effects))
    })
}
