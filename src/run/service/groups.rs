//! Publishes a large volume to a fault-free run in small groups, so that no buffer of the service
//! fills. One event at a time would take too long.

use std::time::Duration;

use super::plain;
use crate::checks::completion::limits::GROUP_EVENTS;
use crate::checks::completion::rules::serial::is_group_done;
use crate::host::env::EnvError;
use crate::host::wait::{self, PollOutcome};
use crate::names::event_id::event_id;
use crate::run::unit::context::UnitContext;
use crate::run::unit::workload;

const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// Returns when only the last group is left.
pub(super) async fn publish(context: &UnitContext) -> Result<(), EnvError> {
    let progress = context.progress();
    let order = Vec::from_iter(workload::publish_order(&context.unit));
    let given_size = context.unit.state_check().and_then(|spec| spec.scaled_from?.group);
    let size = given_size.map_or(GROUP_EVENTS, |size| size.max(1) as usize);
    let mut highest = 0;
    for end in (size..order.len()).step_by(size) {
        highest = order[end - size..end].iter().copied().fold(highest, u32::max);
        progress.feed.allow_group(highest, Some(order[end]));
        context.supervisor().note_progress();
        let event = event_id(order[end - 1]);
        let is_done = || async {
            let consumers = context.services().running_consumers();
            let has_reached =
                consumers.iter().any(|one| context.supervisor().has_reached(one, &event));
            let is_done = consumers.iter().any(|one| progress.has_received(one, &event))
                && is_group_done(&context.supervisor().status(), has_reached);
            PollOutcome::when(is_done || progress.halt_reason().is_some(), String::new)
        };
        let done = wait::until("a group", context.deadline.clone(), POLL_INTERVAL, is_done);
        done.await.map_err(|timeout| EnvError::new("serial run", timeout))?;
        context.deadline.note_milestone();
        // The other runs of the volume may start now.
        if end == size && plain::is_plain(context) {
            plain::note_settling(context);
        }
    }
    Ok(())
}
