//! Confirms that the proxy applied a `frame` fault's action to the frame that the scenario names.

use super::Unconfirmed::{Failed, NoEffect, NotTriggered};
use super::kill::Kill;
use super::{Receipt, Stages, Unconfirmed, outage, service_kill, stall, terminate};
use crate::checks::spec::chaos::Step;
use crate::checks::spec::frame::{FrameAction, FramePosition, FrameSelector, FrameSpec};
use crate::checks::{format_count, format_ids};
use crate::evidence::History;
use crate::evidence::event::FaultStage;
use crate::names::kind_matches;

/// Describes the frame that a fault waits for.
pub(super) fn describe_trigger(spec: &FrameSpec) -> String {
    let names: Vec<&str> = spec.frame.values().map(String::as_str).collect();
    let names = names.join(" or ");
    match spec.which {
        FrameSelector::Event(event) => format!("{names} of event {event}"),
        FrameSelector::Nth(nth) => format!("{names}, number {nth}"),
        FrameSelector::Since(FramePosition { event, nth }) => {
            format!("{names}, number {nth} after event {event} was delivered")
        }
        FrameSelector::During(FramePosition { event, nth }) => {
            format!("{names}, number {nth} of event {event}")
        }
        FrameSelector::Every => format!("every {names}"),
    }
}

/// Confirms a frame fault, and what follows the action: a SIGTERM, a handover or a kill.
pub(super) fn confirm(spec: &FrameSpec, stages: &Stages<'_>, history: &History) -> Receipt {
    let AffectedFrames { count, first } = affected_frames(spec, stages, history)?;
    let incomplete = |reason: Unconfirmed| reason.after(&first);
    if spec.action == FrameAction::Terminate {
        let shutdown = terminate::confirm_at_frame(stages).map_err(incomplete)?;
        return Ok(format!("{first} (terminate); {shutdown}"));
    }
    if spec.action == FrameAction::HandOver {
        return match stall::holds(stages).first() {
            Some(hold) if hold.is_complete => {
                Ok(format!("{first} after a forced handover: {}", hold.until))
            }
            Some(hold) => Err(incomplete(Failed(hold.until.to_owned()))),
            None => Err(incomplete("no second instance was started".into())),
        };
    }
    let action = spec.action.label();
    if count > 1 {
        return Ok(format!("{count} frames ({action}); the first: {first}"));
    }
    if spec.then.is_some() && Kill::find(stages).is_none() {
        return Err(incomplete("the worker was not killed".into()));
    }
    match service_kill::confirm(spec, stages, history) {
        None => Ok(format!("{first} ({action})")),
        Some(Ok(state)) => Ok(format!("{first} ({action}); {state}")),
        Some(Err(reason)) => Err(incomplete(reason)),
    }
}

/// Confirms a chaos step that fails a request.
pub(super) fn confirm_step(step: &Step, stages: &Stages<'_>) -> Receipt {
    let Some((_, FaultStage::FrameInjected { process, frame, .. })) = stages.first() else {
        return Err(NoEffect);
    };
    let error = step.frame_action().and_then(FrameAction::error_name);
    let error = error.ok_or("the step names no error")?;
    let first = format!("{frame} of {process} was answered with {error}");
    if step.lasts.is_none() {
        return Ok(first);
    }
    let lasted_ms = outage::duration_ms(stages).ok_or("the error did not end")?;
    Ok(format!("{first}; the error lasted {lasted_ms} ms"))
}

pub(super) struct AffectedFrames {
    count: u32,
    /// A description of the first one.
    pub first: String,
}

/// Confirms that the fault affected at least one frame. Each must have the right worker, name and
/// event, and have been forwarded as often as the action allows.
pub(super) fn affected_frames(
    spec: &FrameSpec,
    stages: &Stages<'_>,
    history: &History,
) -> Result<AffectedFrames, Unconfirmed> {
    let expected_event = match spec.which {
        FrameSelector::Event(ordinal) => history.event_id_at(ordinal),
        _ => None,
    };
    let allowed_copies = spec.action.forwarded_copies();
    let kill_seq = Kill::find(stages).map(|kill| kill.seq);
    let mut count = 0;
    let mut first = String::new();
    for &(seq, stage) in stages {
        let FaultStage::FrameInjected { process, frame, id, bytes, events, passed } = stage else {
            continue;
        };
        if !process.belongs_to(&spec.worker) {
            let expected = &spec.worker;
            return Err(mismatch!("the fault affected a frame of {process}, expected {expected}"));
        }
        if !spec.frame.values().any(|name| kind_matches(frame, name)) {
            return Err(mismatch!(
                "the fault affected {frame}, expected {}",
                describe_trigger(spec)
            ));
        }
        if let Some(expected) = expected_event
            && !events.iter().any(|event| event == expected)
        {
            return Err(mismatch!("the affected {frame} is not for {expected}"));
        }
        if !allowed_copies.contains(passed) {
            let times = format_count(u64::from(*passed), "time");
            let expected = allowed_copies.end();
            return Err(mismatch!(
                "{frame} of {process} was forwarded {times}, expected {expected}"
            ));
        }
        let was_killed_first = kill_seq.is_some_and(|kill_seq| kill_seq < seq);
        if spec.action.holds_until_kill() && !was_killed_first {
            return Err(mismatch!("{frame} of {process} was not held until the worker was killed"));
        }
        count += 1;
        if count == 1 {
            let id = id.map(|id| format!(" {id}")).unwrap_or_default();
            let for_events = for_events(events);
            let copies = ["not forwarded", "forwarded once", "forwarded twice"][*passed as usize];
            first = format!("{frame}{id} of {process}{for_events}, {bytes} bytes, {copies}");
        }
    }
    if count == 0 {
        return Err(NotTriggered(format!("no frame matched {}", describe_trigger(spec))));
    }
    Ok(AffectedFrames { count, first })
}

/// Names the events of a request, after a space.
pub(super) fn for_events(events: &[String]) -> String {
    if events.is_empty() { String::new() } else { format!(" for {}", format_ids(events)) }
}
