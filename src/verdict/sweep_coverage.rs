//! Checks that a crash-point sweep reached the commit and the ACK of its event.

use super::validity::EvidenceProblem;
use crate::checks::spec::frame::FrameSelector;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::event_id::event_id;
use crate::names::{Cause, Role, kind_matches};
use crate::plan::Unit;
use crate::wire::is_acknowledgment;

/// `unit` is that of one crash point, and `recording` the traffic from which the sweep was planned.
pub(super) fn missed_crash_points(unit: &Unit, recording: &History) -> Option<EvidenceProblem> {
    let fault = unit.faults.first()?;
    if unit.workers.get(fault.triggering_worker()?)?.role != Role::Consumer {
        return None;
    }
    let (_, which) = fault.triggering_frame()?;
    let swept_event = event_id(which.event()?);
    let mut has_begun = false;
    let mut has_commit = false;
    let mut has_ack = false;
    for event in recording.events() {
        let Event::FramePassed { server, frame, events, .. } = event else { continue };
        if events.contains(&swept_event) {
            has_begun = true;
            has_commit |= kind_matches(frame, "Commit");
            has_ack |= is_acknowledgment(*server, frame);
        } else if has_begun && !events.is_empty() && matches!(which, FrameSelector::Since(_)) {
            // A sweep that was planned with `since` ended at the first frame of another event.
            break;
        }
    }
    let missed = match (has_commit, has_ack) {
        (true, true) => return None,
        (false, true) => "the database commit",
        (true, false) => "the ACK",
        (false, false) => "the database commit or the ACK",
    };
    let reason =
        format!("the sweep did not reach {missed} of {swept_event}, so crash points are missing");
    Some(EvidenceProblem::new(Cause::NothingExamined, reason))
}
