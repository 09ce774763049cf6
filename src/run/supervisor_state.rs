//! The supervisor's state for one unit: which workers should be running, how often they exited,
//! and what the runner has observed of unmodified services, which report nothing themselves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::Mutex as AsyncMutex;

use super::subjects::service::consumption::Consumption;
use super::subjects::service::pipeline::copies::Copies;
use super::subjects::service::pipeline::subscriptions::Subscriptions;
use super::subjects::service::rejection::RejectionWatch;
use super::subjects::service::requests::Requests;
use super::subjects::service::stall::StallWatch;
use super::subjects::service::topics::TopicUse;
use crate::evidence::event::Process;
use crate::wire::Resource;

/// The number of topics and groups that are remembered for one service.
const MAX_RESOURCES: usize = 1 << 10;

#[derive(Debug, Default)]
pub(super) struct SupervisorState {
    /// Workers that should be running. Held during a restart, so that a stop cannot miss it.
    pub supervised: AsyncMutex<BTreeSet<String>>,
    /// Held while a fault of the current phase is active.
    pub outage: AsyncMutex<()>,
    pub consumption: Consumption,
    pub requests: Requests,
    pub stall: StallWatch,
    pub rejection: RejectionWatch,
    pub topics: TopicUse,
    pub subscriptions: Subscriptions,
    pub copies: Copies,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Exits of each instance since the last progress.
    exit_counts: BTreeMap<String, u32>,
    restarting: BTreeSet<Process>,
    /// Instances that another one has replaced.
    retired: BTreeSet<Process>,
    last_progress: Option<Instant>,
    starved_since_progress: Duration,
    rested_since_progress: Duration,
    has_audit_begun: bool,
    /// The topics and groups in each worker's requests, and when the last new one appeared.
    requested: BTreeMap<String, (BTreeSet<Resource>, Instant)>,
}

impl SupervisorState {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns how often this instance has exited since the last progress.
    pub(super) fn note_exit(&self, process: &Process) -> u32 {
        let mut state = self.lock();
        state.restarting.insert(process.clone());
        let count = state.exit_counts.entry(process.worker.clone()).or_default();
        *count += 1;
        *count
    }

    pub(super) fn reset_exit_counts(&self) {
        self.lock().exit_counts.clear();
    }

    pub(super) fn note_restarted(&self, process: &Process) {
        self.lock().restarting.remove(process);
    }

    pub(super) fn is_restarting(&self, worker: &str) -> bool {
        self.lock().restarting.iter().any(|process| process.belongs_to(worker))
    }

    pub(super) fn retire(&self, process: &Process) {
        self.lock().retired.insert(process.clone());
    }

    pub(super) fn reinstate(&self, process: &Process) {
        self.lock().retired.remove(process);
    }

    pub(super) fn is_retired(&self, process: &Process) -> bool {
        self.lock().retired.contains(process)
    }

    pub(super) fn note_progress(&self) {
        let mut state = self.lock();
        state.last_progress = Some(Instant::now());
        state.starved_since_progress = Duration::ZERO;
        state.rested_since_progress = Duration::ZERO;
    }

    pub(super) fn note_sample(&self, starved: Duration, rested: Duration) {
        let mut state = self.lock();
        state.starved_since_progress += starved;
        state.rested_since_progress += rested;
    }

    /// The time since the last start, subscription, first delivery, write or ACK, less starvation.
    pub(super) fn idle_for(&self) -> Duration {
        let state = self.lock();
        let elapsed = state.last_progress.map(|time| time.elapsed()).unwrap_or_default();
        elapsed.saturating_sub(state.starved_since_progress)
    }

    /// The part of `idle_for` in which no service computed.
    pub(super) fn rested_for(&self) -> Duration {
        let rested = self.lock().rested_since_progress;
        rested.min(self.idle_for())
    }

    /// Whether the services have rested for this long, or have spun for twice as long.
    pub(super) fn has_paused_for(&self, time: Duration) -> bool {
        self.rested_for() > time || self.idle_for() > time * 2
    }

    /// Returns true only the first time.
    pub(super) fn begin_audit(&self) -> bool {
        !std::mem::replace(&mut self.lock().has_audit_begun, true)
    }

    pub(super) fn note_requested(&self, worker: &str, resource: Resource) {
        let requested = &mut self.lock().requested;
        let now = Instant::now();
        let (resources, changed) =
            requested.entry(worker.to_owned()).or_insert((BTreeSet::new(), now));
        if resources.len() < MAX_RESOURCES && resources.insert(resource) {
            *changed = now;
        }
    }

    /// The topics and groups that a worker has requested. It is empty until they have been
    /// unchanged for `stable_for`.
    pub(super) fn requested_resources(
        &self,
        worker: &str,
        stable_for: Duration,
    ) -> BTreeSet<Resource> {
        match self.lock().requested.get(worker) {
            Some((resources, changed)) if changed.elapsed() >= stable_for => resources.clone(),
            _ => BTreeSet::new(),
        }
    }

    /// The groups or subscriptions that a worker has requested.
    pub(super) fn requested_groups(&self, worker: &str) -> Vec<String> {
        let group_name = |resource: Resource| match resource {
            Resource::Group(group) => Some(group),
            Resource::Topic(_) => None,
        };
        self.requested_resources(worker, Duration::ZERO)
            .into_iter()
            .filter_map(group_name)
            .collect()
    }
}
