//! The in-memory state of a running unit: its processes, events, faults and phases.
//!
//! The runner uses it to decide what to do next. It is not evidence: checks read only the history.

mod events;
mod faults;
mod positions;
mod processes;

use std::collections::BTreeSet;

use parking_lot::{Mutex, MutexGuard};

/// The result of a handler's arrival at a barrier.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BarrierArrival {
    /// The handler is the first to pause there.
    First,
    /// Other handlers are already paused there.
    Later,
    /// The barrier pauses no more handlers.
    Closed,
}

/// How many events have reached each stage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct EventCounts {
    pub(crate) confirmed: u64,
    pub(crate) received: u64,
    /// This and `acknowledged` are sampled, and summed over the destinations.
    pub(crate) effects: u64,
    pub(crate) acknowledged: u64,
}

/// Shared by the tasks of one unit. Most of its methods are in the submodules.
#[derive(Debug, Default)]
pub(crate) struct UnitProgress {
    pub(crate) feed: super::feed::WorkloadFeed,
    pub(crate) pacer: super::pacer::Pacer,
    state: Mutex<State>,
    pub(crate) has_ended: tokio::sync::watch::Sender<bool>,
    pub(crate) supervisor: super::supervisor_state::SupervisorState,
    pub(crate) reference_link: super::references::ReferenceLink,
    pub(crate) polled_logs: crate::servers::effects::topics::PolledLogs,
    pub(crate) chaos: crate::run::faults::triggers::chaos::ChaosState,
    pub(crate) http: crate::run::faults::triggers::http::HttpState,
}

#[derive(Debug, Default)]
struct State {
    events: events::EventTable,
    processes: processes::ProcessTable,
    faults: faults::FaultTable,
    sampled_effects: u64,
    sampled_acks: u64,
    begun_phases: BTreeSet<String>,
    halt_reason: Option<String>,
    /// The places of the errors that aborted the unit.
    abort_places: BTreeSet<String>,
}

impl UnitProgress {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(crate) fn event_counts(&self) -> EventCounts {
        let state = self.lock();
        EventCounts {
            confirmed: state.events.confirmed.into(),
            received: state.events.received.into(),
            effects: state.sampled_effects,
            acknowledged: state.sampled_acks,
        }
    }

    pub(crate) fn note_sampled(&self, effects: u64, acknowledged: u64) {
        let mut state = self.lock();
        state.sampled_effects = effects;
        state.sampled_acks = acknowledged;
    }

    pub(crate) fn note_phase(&self, name: &str) {
        let mut state = self.lock();
        state.begun_phases.insert(name.to_owned());
        state.events.current_phase += 1;
    }

    pub(crate) fn has_phase_begun(&self, name: &str) -> bool {
        self.lock().begun_phases.contains(name)
    }

    /// Ends the scenario early. Only the first reason is kept.
    pub(crate) fn halt(&self, reason: impl Into<String>) {
        self.lock().halt_reason.get_or_insert(reason.into());
    }

    pub(crate) fn halt_reason(&self) -> Option<String> {
        self.lock().halt_reason.clone()
    }

    /// Halts the unit because of an error at `place`.
    pub(crate) fn abort_at(&self, place: &str, detail: &str) {
        self.lock().abort_places.insert(place.to_owned());
        self.halt(format!("{place}: {detail}"));
    }

    pub(crate) fn is_aborted_at(&self, place: &str) -> bool {
        self.lock().abort_places.contains(place)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_abort_is_known_by_its_place_and_the_first_gives_the_reason() {
        let progress = UnitProgress::default();
        progress.abort_at("program", "exited");
        assert!(!progress.is_aborted_at("store"));
        progress.abort_at("store", "hangs");
        assert!(progress.is_aborted_at("program") && progress.is_aborted_at("store"));
        assert_eq!(progress.halt_reason().as_deref(), Some("program: exited"));
    }
}
