//! What the supervisor remembers about the black-box programs of a unit.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::Mutex as AsyncMutex;

use super::subjects::service::consumption::Consumption;
use crate::evidence::event::Process;
use crate::wire::Resource;

/// Topics and groups that are remembered for one program.
const RESOURCES_MAX: usize = 1 << 10;

#[derive(Debug, Default)]
pub(super) struct Programs {
    /// Workers that should be running. Held during a restart, so that a stop cannot miss it.
    pub supervised: AsyncMutex<BTreeSet<String>>,
    /// Held while a fault of the current phase is active.
    pub outage: AsyncMutex<()>,
    pub consumption: Consumption,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Exits of each instance since the last progress.
    exits: BTreeMap<String, u32>,
    restarting: BTreeSet<Process>,
    /// Instances that another one has replaced.
    retired: BTreeSet<Process>,
    progressed: Option<Instant>,
    is_audited: bool,
    /// By worker: what it has asked the broker for, and when it last asked for something new.
    asked: BTreeMap<String, (BTreeSet<Resource>, Instant)>,
}

impl Programs {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns how often this instance has exited since the last progress.
    pub(super) fn note_exit(&self, process: &Process) -> u32 {
        let mut state = self.lock();
        state.restarting.insert(process.clone());
        let exits = state.exits.entry(process.worker.clone()).or_default();
        *exits += 1;
        *exits
    }

    pub(super) fn forgive_exits(&self) {
        self.lock().exits.clear();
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

    pub(super) fn is_retired(&self, process: &Process) -> bool {
        self.lock().retired.contains(process)
    }

    pub(super) fn note_progress(&self) {
        self.lock().progressed = Some(Instant::now());
    }

    /// The time since the last start, first delivery, write or ACK.
    pub(super) fn idle_for(&self) -> Duration {
        self.lock().progressed.map(|at| at.elapsed()).unwrap_or_default()
    }

    /// Returns true the first time.
    pub(super) fn begin_audit(&self) -> bool {
        !std::mem::replace(&mut self.lock().is_audited, true)
    }

    /// The groups or subscriptions that a worker has used.
    pub(super) fn groups(&self, worker: &str) -> Vec<String> {
        let groups = self.asked(worker, Duration::ZERO).into_iter().filter_map(|own| match own {
            Resource::Group(group) => Some(group),
            Resource::Topic(_) => None,
        });
        groups.collect()
    }

    pub(super) fn note_asked(&self, worker: &str, resource: Resource) {
        let (mut state, now) = (self.lock(), Instant::now());
        let (asked, since) = state.asked.entry(worker.to_owned()).or_insert((BTreeSet::new(), now));
        if asked.len() < RESOURCES_MAX && asked.insert(resource) {
            *since = now;
        }
    }

    /// What a worker has asked for, once that has not changed for `settled`.
    pub(super) fn asked(&self, worker: &str, settled: Duration) -> BTreeSet<Resource> {
        let state = self.lock();
        let asked = state.asked.get(worker).filter(|(_, since)| since.elapsed() >= settled);
        asked.map(|(asked, _)| asked.clone()).unwrap_or_default()
    }
}
