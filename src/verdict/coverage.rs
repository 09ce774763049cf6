//! Checks that a crash-point sweep reached the commit and the ACK of its event.

use super::validity::Problem;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::event_id::event_id;
use crate::names::{Cause, Role, goes_by};
use crate::plan::Unit;
use crate::spec::frame::Which;
use crate::wire::is_acknowledgment;

/// What the recording behind the unit of one crash point has missed.
pub(super) fn missed(unit: &Unit, recording: &History) -> Option<Problem> {
    let fault = unit.faults.first()?;
    unit.workers.get(fault.awaited()?).filter(|spec| spec.role == Role::Consumer)?;
    let (_, which) = fault.awaited_frame()?;
    let event = event_id(which.event()?);
    let (mut has_begun, mut has_commit, mut has_ack) = (false, false, false);
    for record in recording.events() {
        let Event::FramePassed { server, frame, events, .. } = record else { continue };
        if events.contains(&event) {
            has_begun = true;
            has_commit |= goes_by(frame, "Commit");
            has_ack |= is_acknowledgment(*server, frame);
        } else if has_begun && !events.is_empty() && matches!(which, Which::Since(_)) {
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
    let why = format!("the sweep did not reach {missed} of {event}, so crash points are missing");
    Some(Problem::new(Cause::NothingExamined, why))
}
