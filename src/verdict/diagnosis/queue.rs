//! The causes of missing work in a relay or a background job, whose queue is a table.

use super::case::Case;
use super::cause::{CauseKind, LikelyCause};
use super::step::{ChangeKind, Step, count_effects};
use crate::names::interaction::Operation::{Deliver, Publish, Write};

/// The commit that updates or deletes a row which the event has queued, as in an outbox.
pub(super) fn dequeue(steps: &[Step]) -> Option<&Step> {
    let enqueue = steps.iter().find(|step| step.uses_store() && step.has_effect())?;
    let created = enqueue.changes().iter().filter(|change| change.kind == ChangeKind::Create);
    let queues: Vec<&str> = created.map(|change| change.target.as_str()).collect();
    steps.iter().filter(|step| step.first_us > enqueue.first_us).rfind(|step| {
        let mut changes = step.changes().iter().filter(|change| change.kind != ChangeKind::Create);
        changes.any(|change| queues.contains(&change.target.as_str()))
    })
}

impl LikelyCause {
    /// Whether the event's queued row is gone, and has not moved to another table.
    pub(crate) fn has_deleted_job(&self) -> bool {
        dequeue(&self.steps).is_some_and(|mark| {
            mark.changes().iter().all(|change| change.kind == ChangeKind::Delete)
        })
    }
}

pub(super) fn queued_work(case: &Case<'_>) -> Option<LikelyCause> {
    let Some(mark) = dequeue(case.steps) else { return skipped_by_cursor(case) };
    let work: Vec<&Step> = case.steps.iter().filter(|step| step.is_work()).collect();
    let last_publish = work.iter().rfind(|step| step.operation == Publish);
    let blocked_publish = last_publish.filter(|step| case.has_topic_target() && step.is_blocked());
    let usually_works_later = dequeue(case.usual).is_some_and(|usual_mark| {
        let mut later = case.usual.iter().filter(|step| step.first_us > usual_mark.first_us);
        later.any(|step| case.changes_a_target(step) || step.is(Publish) && case.has_topic_target())
    });
    // The last change of the row is then only a clean-up of finished rows.
    let is_marked_earlier = |publish: &Step| {
        let earlier = case.steps.iter().take_while(|step| step.first_us < publish.first_us);
        mark.process != publish.process && dequeue(&case.steps[..earlier.count()]).is_some()
    };
    match blocked_publish {
        Some(publish) if is_marked_earlier(publish) => {
            Some(case.cause(CauseKind::MarkedBeforeWork))
        }
        // A publish that is sent before the mark can also fail after it.
        Some(publish) if publish.first_us < mark.first_us || !usually_works_later => {
            Some(case.cause(CauseKind::UnconfirmedPublish))
        }
        _ => usually_works_later.then(|| case.cause(CauseKind::MarkedBeforeWork)),
    }
}

/// A relay never published this event, but one that began later and committed earlier.
fn skipped_by_cursor(case: &Case<'_>) -> Option<LikelyCause> {
    let period = |steps: &[Step]| {
        let write = steps.iter().find(|step| step.is(Write))?;
        Some((write.first_us, steps.iter().find(|step| step.has_effect())?.first_us))
    };
    let (begin_us, commit_us) = period(case.steps).filter(|_| case.has_topic_target())?;
    let publish = case.trace.all_steps().find(|step| {
        let steps = case.trace.steps(&step.event);
        step.is(Publish)
            && step.first_us < commit_us
            && period(steps).is_some_and(|(other_begin_us, _)| other_begin_us > begin_us)
            && !steps.iter().any(|other| other.is(Deliver) && other.process == step.process)
            && case.steps.iter().all(|event_step| event_step.process != step.process)
            && case.trace.exit(&step.process).is_none()
    })?;
    Some(case.cause(CauseKind::CursorSkipsRow).related_to(publish))
}

/// The event's row was queued and claimed, but the process ended before it marked the row as done.
pub(super) fn abandoned_claim(case: &Case<'_>) -> Option<LikelyCause> {
    let usual_mark = dequeue(case.usual)?;
    let claim = case.steps.iter().rfind(|step| step.has_effect())?;
    let is_unfinished = claim.changes().iter().all(|change| {
        let queue = change.target.as_str();
        change.kind == ChangeKind::Update
            && usual_mark.changes_target(queue)
            && (2..count_effects(case.usual, queue)).contains(&count_effects(case.steps, queue))
    });
    let has_ended = case.trace.exit(&claim.process).is_some();
    (is_unfinished && has_ended).then(|| case.cause(CauseKind::MarkedBeforeWork))
}
