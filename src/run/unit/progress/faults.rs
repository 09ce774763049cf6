//! Tracks each fault of a unit, from the failpoints and frames that lead to its trigger to its end.

use std::collections::{BTreeMap, BTreeSet};

use super::{BarrierArrival, UnitProgress};
use crate::evidence::event::{FailpointHit, Process};
use crate::wire::EventFrameFilter;

/// Every key is the id of a fault.
#[derive(Debug, Default)]
pub(super) struct FaultTable {
    arrivals: BTreeMap<String, u32>,
    failures: BTreeMap<String, u32>,
    counting_frames: BTreeSet<String>,
    frame_filters: BTreeMap<String, EventFrameFilter>,
    triggered: BTreeSet<String>,
    affected_processes: BTreeMap<String, Process>,
    frame_released: BTreeSet<String>,
    abandoned: BTreeSet<String>,
    finished: BTreeSet<String>,
    /// The handlers that are paused at each barrier, or `None` once it is closed.
    barriers: BTreeMap<String, Option<Vec<FailpointHit>>>,
}

impl UnitProgress {
    /// Counts a failpoint hit or a frame that matches a fault's trigger. Returns the count so far.
    pub(crate) fn count_arrival(&self, fault: &str) -> u32 {
        let mut state = self.lock();
        let count = state.faults.arrivals.entry(fault.to_owned()).or_default();
        *count += 1;
        *count
    }

    /// Counts a request that an outage made fail. Returns the count so far.
    pub(crate) fn count_failure(&self, fault: &str) -> u32 {
        let mut state = self.lock();
        let count = state.faults.failures.entry(fault.to_owned()).or_default();
        *count = count.saturating_add(1);
        *count
    }

    pub(crate) fn failure_count(&self, fault: &str) -> u32 {
        self.lock().faults.failures.get(fault).copied().unwrap_or(0)
    }

    /// Notes that the client no longer waits for the request that a fault holds.
    pub(crate) fn note_abandoned(&self, fault: &str) {
        self.lock().faults.abandoned.insert(fault.to_owned());
    }

    pub(crate) fn is_abandoned(&self, fault: &str) -> bool {
        self.lock().faults.abandoned.contains(fault)
    }

    /// Notes that the proxy has seen the event from which a `since` trigger counts frames.
    pub(crate) fn start_counting_frames(&self, fault: &str) {
        self.lock().faults.counting_frames.insert(fault.to_owned());
    }

    pub(crate) fn is_counting_frames(&self, fault: &str) -> bool {
        self.lock().faults.counting_frames.contains(fault)
    }

    /// Calls `includes` with the frame filter of a fault's `during` trigger.
    pub(crate) fn filter_frame(
        &self,
        fault: &str,
        includes: impl FnOnce(&mut EventFrameFilter) -> bool,
    ) -> bool {
        includes(self.lock().faults.frame_filters.entry(fault.to_owned()).or_default())
    }

    /// Returns false if the fault was already triggered.
    pub(crate) fn mark_triggered(&self, fault: &str) -> bool {
        self.lock().faults.triggered.insert(fault.to_owned())
    }

    pub(crate) fn is_triggered(&self, fault: &str) -> bool {
        self.lock().faults.triggered.contains(fault)
    }

    pub(crate) fn note_affected_process(&self, fault: &str, process: &Process) {
        self.lock().faults.affected_processes.insert(fault.to_owned(), process.clone());
    }

    /// The process whose frame the fault affected last.
    pub(crate) fn affected_process(&self, fault: &str) -> Option<Process> {
        self.lock().faults.affected_processes.get(fault).cloned()
    }

    /// Whether the proxy still holds the frame that triggered a fault or, in an outage, still fails
    /// its requests.
    pub(crate) fn is_frame_held(&self, fault: &str) -> bool {
        let faults = &self.lock().faults;
        faults.triggered.contains(fault) && !faults.frame_released.contains(fault)
    }

    pub(crate) fn release_frame(&self, fault: &str) {
        self.lock().faults.frame_released.insert(fault.to_owned());
    }

    pub(crate) fn note_fault_finished(&self, fault: &str) {
        self.lock().faults.finished.insert(fault.to_owned());
    }

    pub(crate) fn is_fault_finished(&self, fault: &str) -> bool {
        self.lock().faults.finished.contains(fault)
    }

    /// Adds a paused handler to a barrier, unless the barrier is closed.
    pub(crate) fn arrive_at_barrier(&self, fault: &str, hit: &FailpointHit) -> BarrierArrival {
        let barriers = &mut self.lock().faults.barriers;
        let barrier = barriers.entry(fault.to_owned()).or_insert_with(|| Some(Vec::new()));
        let Some(paused) = barrier else { return BarrierArrival::Closed };
        paused.push(hit.clone());
        if paused.len() == 1 { BarrierArrival::First } else { BarrierArrival::Later }
    }

    pub(crate) fn paused_at_barrier(&self, fault: &str) -> Vec<FailpointHit> {
        self.lock().faults.barriers.get(fault).cloned().flatten().unwrap_or_default()
    }

    /// Returns the handlers that were paused at the barrier.
    pub(crate) fn close_barrier(&self, fault: &str) -> Vec<FailpointHit> {
        self.lock().faults.barriers.insert(fault.to_owned(), None).flatten().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::Failpoint;

    #[test]
    fn a_barrier_pauses_handlers_until_it_is_closed() {
        let progress = UnitProgress::default();
        let hit = |worker: &str| FailpointHit {
            process: Process { worker: String::from(worker), incarnation: 1 },
            point: Failpoint::InTransaction,
            event: String::from("e-1"),
            delivery: 1,
            redelivery_count: None,
            position: None,
            fingerprint: None,
            held: true,
        };
        assert_eq!(progress.arrive_at_barrier("b", &hit("a")), BarrierArrival::First);
        assert_eq!(progress.arrive_at_barrier("b", &hit("b")), BarrierArrival::Later);
        assert_eq!(progress.paused_at_barrier("b").len(), 2);
        assert_eq!(progress.close_barrier("b").len(), 2);
        assert_eq!(progress.arrive_at_barrier("b", &hit("c")), BarrierArrival::Closed);
        assert!(progress.paused_at_barrier("b").is_empty());
        assert!(progress.close_barrier("b").is_empty());
    }

    #[test]
    fn a_frame_is_held_from_the_trigger_to_the_release() {
        let progress = UnitProgress::default();
        assert!(!progress.is_frame_held("f"));
        assert!(progress.mark_triggered("f"));
        assert!(progress.is_frame_held("f"));
        progress.release_frame("f");
        assert!(!progress.is_frame_held("f"));
    }
}
