//! The `duplicate` step of a schedule: the producer publishes an old event again.

use super::step::{ActiveStep, Healing};
use crate::evidence::event::FaultStage;
use crate::names::event_id::event_id;
use crate::plan::Unit;
use crate::run::unit::feed;
use crate::run::unit::progress::UnitProgress;

impl ActiveStep {
    pub(crate) async fn publish_duplicate(&self) -> Healing {
        let context = self.context.as_ref();
        let progress = context.progress();
        self.release_frame();
        if !context.unit.workers.values().any(|spec| feed::streams_to(context, spec)) {
            return self.record_not_injected(
                "the producer gets its whole workload at once; only one with the capability \
                 `streamed_workload`, such as the Rust worker, can add a duplicate",
            );
        }
        self.wait_for_reaction(|| choose_event(&context.unit, progress).is_some()).await;
        let Some(ordinal) = choose_event(&context.unit, progress) else {
            return self.record_not_injected("the consumer has handled no event to publish again");
        };
        if progress.feed.is_fully_sent() {
            return self.record_not_injected("the producer already had its last event");
        }
        let event = event_id(ordinal);
        progress.feed.request_duplicate(ordinal);
        let is_acknowledged = self.wait_for_reaction(|| progress.confirmations(&event) > 1).await;
        progress.feed.cancel_duplicate();
        if !is_acknowledged {
            let reason = format!("the broker acknowledged no second copy of {event}");
            return self.record_not_injected(&reason);
        }
        let position = progress.published_position(&event);
        self.injection().record(FaultStage::Republished { event, position });
        Ok(String::from("nothing to heal"))
    }
}

/// Chooses an event that the consumer has handled. It must have exactly one acknowledged publish
/// and no other planned, so that a second acknowledgment is this step's.
fn choose_event(unit: &Unit, progress: &UnitProgress) -> Option<u32> {
    let workload = &unit.workload;
    let reached = progress.chaos.lock().scheduler.events_reached;
    candidates(reached, workload.keys, progress.feed.planned_count()).find(|ordinal| {
        let is_handled = progress.chaos.lock().scheduler.has_handled(*ordinal);
        is_handled
            && progress.confirmations(&event_id(*ordinal)) == 1
            && workload.again.iter().all(|repeat| repeat.event != *ordinal)
            // A poison event has no effect to repeat.
            && !workload.poison.contains(ordinal)
    })
}

/// The planned events in order of preference. Events take the keys in turn, so those that are
/// `keys` behind the consumer have a later event of their key. The newest of them comes first.
fn candidates(reached: u32, keys: u32, planned: u32) -> impl Iterator<Item = u32> {
    let newest_overtaken = reached.saturating_sub(keys);
    (1..=newest_overtaken).rev().chain(newest_overtaken + 1..=planned)
}

#[cfg(test)]
mod tests {
    use super::candidates;

    #[test]
    fn events_with_a_later_event_of_their_key_come_first() {
        assert_eq!(Vec::from_iter(candidates(7, 5, 8)), [2, 1, 3, 4, 5, 6, 7, 8]);
        assert_eq!(Vec::from_iter(candidates(2, 5, 3)), [1, 2, 3]);
    }
}
