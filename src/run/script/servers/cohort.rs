//! A cohort is a set of scripts that run on one server and have the same server-wide steps. Each
//! step is injected once, when every member has reached it or has left. So no member meets a fault
//! that its history lacks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::watch;

use crate::evidence::Recorder;
use crate::evidence::event::Event;
use crate::host::env::EnvError;
use crate::plan::server_steps::ServerWideStep;

pub(crate) struct Cohort {
    pub(crate) steps: Vec<ServerWideStep>,
    state: watch::Sender<State>,
}

#[derive(Default)]
struct State {
    /// By the index of the unit.
    members: BTreeMap<usize, MemberState>,
    is_closed: bool,
    completed_steps: usize,
    is_injecting: bool,
    /// The index of the node that a step has taken down, until it is ready again.
    stopped_node: Option<usize>,
    /// No step is injected after a failure.
    failure: Option<EnvError>,
}

#[derive(Default)]
struct MemberState {
    reached_steps: usize,
    recorder: Option<Recorder>,
}

impl State {
    fn is_waiting(&self, member: usize) -> bool {
        let reached_steps = self.members.get(&member).map_or(0, |member| member.reached_steps);
        self.failure.is_none() && reached_steps > self.completed_steps
    }
}

impl Cohort {
    pub(crate) fn new(steps: Vec<ServerWideStep>) -> Arc<Self> {
        Arc::new(Self { steps, state: watch::Sender::default() })
    }

    /// `None` if the cohort is closed or full.
    pub(crate) fn join(self: &Arc<Self>, id: usize, capacity: usize) -> Option<Member> {
        let has_joined = self.state.send_if_modified(|state| {
            let has_room = !state.is_closed && state.members.len() < capacity;
            if has_room {
                state.members.insert(id, MemberState::default());
            }
            has_room
        });
        has_joined.then(|| Member { cohort: Arc::clone(self), id })
    }

    /// Admits no more members, and returns their number.
    pub(crate) fn close(&self) -> usize {
        self.state.send_modify(|state| state.is_closed = true);
        self.state.borrow().members.len()
    }

    async fn wait_for(&self, condition: impl FnMut(&State) -> bool) {
        // This cannot fail, because the sender lives as long as `self`.
        let _ = self.state.subscribe().wait_for(condition).await;
    }

    /// Waits until every member has reached the step with this index.
    pub(super) async fn wait_for_members(&self, step: usize) {
        self.wait_for(|state| state.members.values().all(|member| member.reached_steps > step))
            .await;
    }

    pub(crate) async fn wait_until_empty(&self) {
        self.wait_for(|state| state.members.is_empty()).await;
    }

    /// Returns false if no member is left to meet the step, or an earlier step has failed.
    pub(super) fn begin_step(&self) -> bool {
        self.state.send_if_modified(|state| {
            state.is_injecting = !state.members.is_empty() && state.failure.is_none();
            state.is_injecting
        })
    }

    pub(super) fn end_step(&self, outcome: Result<(), EnvError>) {
        self.state.send_modify(|state| {
            state.is_injecting = false;
            match outcome {
                Ok(()) => state.completed_steps += 1,
                Err(error) => state.failure = Some(error),
            }
        });
    }

    pub(super) fn set_stopped_node(&self, node: Option<usize>) {
        self.state.send_modify(|state| state.stopped_node = node);
    }

    pub(super) fn stopped_node(&self) -> Option<usize> {
        self.state.borrow().stopped_node
    }

    pub(super) fn is_injecting(&self) -> bool {
        self.state.borrow().is_injecting
    }

    /// Writes to the history of every member.
    pub(super) fn record(&self, event: &Event) {
        let state = self.state.borrow();
        for recorder in state.members.values().filter_map(|member| member.recorder.as_ref()) {
            recorder.record(event.clone());
        }
    }
}

/// A script's place in a cohort, which it leaves when this is dropped.
pub(crate) struct Member {
    pub(super) cohort: Arc<Cohort>,
    id: usize,
}

impl Member {
    fn update(&self, change: impl FnOnce(&mut MemberState)) {
        self.cohort.state.send_modify(|state| change(state.members.entry(self.id).or_default()));
    }

    pub(super) fn record_in(&self, recorder: &Recorder) {
        self.update(|member| member.recorder = Some(recorder.clone()));
    }

    /// Returns when the step with this index has been injected.
    pub(super) async fn reach(&self, step: usize) -> Result<(), EnvError> {
        self.update(|member| member.reached_steps = member.reached_steps.max(step + 1));
        self.cohort.wait_for(|state| state.completed_steps > step || state.failure.is_some()).await;
        self.outcome()
    }

    /// Waits for the steps that it has reached. A script can end during a background step.
    pub(super) async fn settle(&self) -> Result<(), EnvError> {
        self.cohort.wait_for(|state| !state.is_waiting(self.id)).await;
        self.outcome()
    }

    fn outcome(&self) -> Result<(), EnvError> {
        self.cohort.state.borrow().failure.clone().map_or(Ok(()), Err)
    }

    /// Returns when it has spent this time outside server-wide steps. Those cannot last forever:
    /// a member that has not reached one uses up its own time, and injections have timeouts.
    pub(super) async fn use_up(&self, mut remaining: Duration) {
        loop {
            let resumed = Instant::now();
            let next_step = self.cohort.wait_for(|state| state.is_waiting(self.id));
            if tokio::time::timeout(remaining, next_step).await.is_err() {
                return;
            }
            remaining = remaining.saturating_sub(resumed.elapsed());
            self.cohort.wait_for(|state| !state.is_waiting(self.id)).await;
        }
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        self.cohort.state.send_modify(|state| {
            state.members.remove(&self.id);
            state.is_closed |= state.members.is_empty();
        });
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    fn pair() -> (Arc<Cohort>, Member, Member) {
        let cohort = Cohort::new(vec![ServerWideStep::MoveCoordinator; 2]);
        let [first, second] = [1, 2].map(|id| cohort.join(id, 2).unwrap());
        (cohort, first, second)
    }

    fn is_pending(future: impl Future) -> bool {
        future.now_or_never().is_none()
    }

    #[test]
    fn a_full_or_closed_cohort_admits_no_member() {
        let (cohort, _first, _second) = pair();
        assert!(cohort.join(3, 2).is_none());
        assert_eq!(cohort.close(), 2);
        assert!(cohort.join(3, 9).is_none());
    }

    #[test]
    fn a_step_waits_until_each_member_has_reached_it_or_left() {
        let (cohort, first, second) = pair();
        assert!(is_pending(first.reach(0)));
        assert!(is_pending(cohort.wait_for_members(0)));
        drop(second);
        assert!(!is_pending(cohort.wait_for_members(0)));
        assert!(is_pending(first.settle()));
        cohort.end_step(Ok(()));
        assert!(first.reach(0).now_or_never().unwrap().is_ok());
        assert!(is_pending(cohort.wait_for_members(1)));
    }

    #[test]
    fn a_failure_ends_all_later_steps() {
        let (cohort, first, second) = pair();
        assert!(cohort.begin_step());
        cohort.end_step(Err(EnvError::new("kafka", "it exited")));
        assert!(!cohort.begin_step());
        assert!(first.reach(1).now_or_never().unwrap().is_err());
        assert!(second.settle().now_or_never().unwrap().is_err());
    }

    #[tokio::test]
    async fn only_the_member_that_is_late_uses_up_its_time() {
        let (cohort, first, second) = pair();
        assert!(is_pending(first.reach(0)));
        let mut expiry = std::pin::pin!(first.use_up(Duration::from_millis(1)));
        assert!(is_pending(&mut expiry));
        second.use_up(Duration::from_millis(20)).await;
        assert!(is_pending(&mut expiry));
        cohort.end_step(Ok(()));
        expiry.await;
    }
}
