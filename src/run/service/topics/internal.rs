//! Waits for the work in a service's internal topics. A stream processor acknowledges an event once
//! it has passed that on to a repartition topic, before the event has had its effect.

use super::error_paths::is_covered;
use super::{find_backlog, writes};
use crate::checks::completion::rules::acks::is_backlog_unread;
use crate::checks::service::error_topics::{Purpose, purpose_of};
use crate::host::wait::PollOutcome;
use crate::run::service::stall;
use crate::run::unit::context::UnitContext;

/// Topics are asked in the order of their first write, in which a message passes through them.
pub(crate) async fn are_drained(context: &UnitContext) -> PollOutcome<()> {
    let Some(check) = context.unit.state_check() else { return PollOutcome::Done(()) };
    // Aborted records at the end of a topic look like a backlog, so the comparison must decide.
    if is_backlog_unread(context.supervisor().status().idle.unstarved) {
        return PollOutcome::Done(());
    }
    for write in writes(context) {
        let topic = &write.topic;
        let is_queue = write.is_internal
            && !write.is_compacted
            && purpose_of(topic) != Some(Purpose::DeadLetters);
        if !is_queue || is_covered(context, topic) {
            continue;
        }
        if let Some(observation) = find_backlog(context, topic).await {
            // A bad message can stop the service here too.
            if check.excuses_stop() {
                stall::note_backlog(context.supervisor(), None);
            }
            return PollOutcome::NotYet(observation);
        }
    }
    PollOutcome::Done(())
}
