//! Lets a serial run follow an earlier one that is still in progress, event by event.
//!
//! The follower learns the writes of each event as it would from a finished run, so it need not
//! watch its own first event for the whole settle time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::checks::completion::limits::SECOND_RUN_DELAY;
use crate::evidence::event::footprint::Footprint;
use crate::host::wait;

/// Each finished event, and when it ended.
type Events = Vec<(Footprint, Instant)>;

/// The serial runs that can be followed, by unit id. Clones share their state.
#[derive(Debug, Clone, Default)]
pub(crate) struct Leaders(Arc<Mutex<BTreeMap<String, watch::Receiver<Events>>>>);

/// Dropping it releases the followers.
pub(crate) struct Leader(watch::Sender<Events>);

impl Leaders {
    pub(crate) fn add(&self, unit: &str) -> Leader {
        let (sender, receiver) = watch::channel(Vec::new());
        self.0.lock().insert(unit.to_owned(), receiver);
        Leader(sender)
    }

    /// Waits until `leader` has finished its `count`-th event, and the clock has moved on. `None`
    /// if it does not get that far.
    pub(crate) async fn follow(&self, leader: &str, count: usize) -> Option<Footprint> {
        let mut receiver = self.0.lock().get(leader)?.clone();
        let has_event = |events: &Events| events.len() >= count;
        let (footprint, ended) = receiver.wait_for(has_event).await.ok()?[count - 1].clone();
        wait::sleep_until(ended + SECOND_RUN_DELAY).await;
        Some(footprint)
    }
}

impl Leader {
    pub(crate) fn note_finished(&self, footprint: Footprint) {
        self.0.send_modify(|events| events.push((footprint, Instant::now())));
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_follower_stays_a_second_behind_until_its_leader_ends() {
        let leaders = Leaders::default();
        let leader = leaders.add("first");
        assert_eq!(leaders.follow("unknown", 1).now_or_never(), Some(None));
        assert_eq!(leaders.follow("first", 1).now_or_never(), None);

        let began = Instant::now();
        let footprint = Footprint { event: String::from("e-0001"), ..Footprint::default() };
        leader.note_finished(footprint.clone());
        assert_eq!(leaders.follow("first", 1).await, Some(footprint));
        assert!(began.elapsed() >= SECOND_RUN_DELAY);

        assert_eq!(leaders.follow("first", 2).now_or_never(), None);
        drop(leader);
        assert_eq!(leaders.follow("first", 2).now_or_never(), Some(None));
    }
}
