//! Measures how long publishing and delivery stopped during a server outage, and how soon they
//! resumed. Time without a running worker or a pending message does not count.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use rustc_hash::FxHashMap;

use super::numbers::keep_longest;
use crate::checks::queries::non_consumer_processes;
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Process, Record};
use crate::names::{CallOutcome, Failpoint, Operation, Role};

/// The longest interruptions around server outages. Each is `None` if there was no outage, or if
/// the operation never succeeded afterwards.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct OutageMetrics {
    /// The longest gap between producer acknowledgments while a server was down or not yet ready.
    pub unconfirmed_ms: Option<u64>,
    /// The longest gap between deliveries to consumers in the same period.
    pub undelivered_ms: Option<u64>,
    /// From a server becoming ready again to the next producer acknowledgment or delivery.
    pub recovery_ms: Option<u64>,
}

pub(crate) fn outage_metrics(history: &History) -> OutageMetrics {
    measure_outages(history, client_successes(history))
}

/// A confirmed publish, or a delivery to a consumer.
pub(crate) struct ClientSuccess {
    seq: u64,
    at_us: u64,
    /// For a delivery, since when it was possible. The publish can be reported later or not at all.
    possible_since_us: Option<u64>,
    is_delivery: bool,
}

/// The confirmed publishes and the deliveries of a history. Empty unless a server was down.
pub(crate) fn client_successes(history: &History) -> Vec<ClientSuccess> {
    if !history.all_fault_steps().any(|step| matches!(step.stage, FaultStage::ServerDown { .. })) {
        return Vec::new();
    }
    let non_consumers = non_consumer_processes(history);
    let mut published_us = FxHashMap::default();
    for record in history.records() {
        if let Some(event) = confirmed_event(&record.event) {
            published_us.entry(event).or_insert(record.at_us);
        }
    }
    let to_success = |record: &Record| {
        let Record { seq, at_us, .. } = *record;
        match &record.event {
            Event::ClaimAt(at)
                if at.point == Failpoint::Received && !non_consumers.contains(&at.process) =>
            {
                let publish_us = published_us.get(at.event.as_str());
                let possible_since_us = publish_us.map(|publish_us| at_us.min(*publish_us));
                Some(ClientSuccess { seq, at_us, possible_since_us, is_delivery: true })
            }
            event if confirmed_event(event).is_some() => {
                Some(ClientSuccess { seq, at_us, possible_since_us: None, is_delivery: false })
            }
            _ => None,
        }
    };
    history.records().iter().filter_map(to_success).collect()
}

/// The id of the event, if this record is a producer acknowledgment.
pub(crate) fn confirmed_event(event: &Event) -> Option<&str> {
    let Event::ClaimResult(result) = event else { return None };
    let is_confirmed = result.operation == Operation::Publish && result.outcome == CallOutcome::Ok;
    is_confirmed.then_some(result.event.as_str())
}

/// Measures the outages from the global records of a history and the successes of all its slices.
pub(crate) fn measure_outages(
    history: &History,
    mut successes: Vec<ClientSuccess>,
) -> OutageMetrics {
    successes.sort_unstable_by_key(|success| success.seq);
    measure_outages_in(0..=u64::MAX, history, &successes)
}

/// Measures only the outages whose records have these sequence numbers, such as that of one node in
/// a rolling upgrade. `successes` are in order.
pub(crate) fn measure_outages_in(
    records: RangeInclusive<u64>,
    history: &History,
    successes: &[ClientSuccess],
) -> OutageMetrics {
    let mut tracker = OutageTracker::default();
    let is_measured = |record: &&Record| {
        !matches!(record.event, Event::Fault(_)) || records.contains(&record.seq)
    };
    let mut global_records = history.global_records().filter(is_measured).peekable();
    for success in successes {
        while let Some(record) = global_records.next_if(|record| record.seq < success.seq) {
            tracker.on_record(record);
        }
        tracker.on_success(success);
    }
    OutageMetrics {
        unconfirmed_ms: tracker.publishes.longest_ms,
        undelivered_ms: tracker.deliveries.longest_ms,
        recovery_ms: tracker.recovery_ms,
    }
}

#[derive(Default)]
struct OutageTracker<'a> {
    publishes: GapTracker<'a>,
    deliveries: GapTracker<'a>,
    /// When the server became ready again, if nothing has succeeded since.
    ready_us: Option<u64>,
    recovery_ms: Option<u64>,
}

impl<'a> OutageTracker<'a> {
    fn on_record(&mut self, record: &'a Record) {
        match &record.event {
            Event::Fault(step) => self.on_fault_stage(&step.stage, record.at_us),
            Event::WorkerStarted { process, role, .. } => {
                self.on_worker_start(process, *role, record.at_us);
            }
            Event::WorkerExited { process, .. } => {
                self.publishes.on_worker_exit(process);
                self.deliveries.on_worker_exit(process);
            }
            _ => {}
        }
    }

    fn on_worker_start(&mut self, process: &'a Process, role: Role, at_us: u64) {
        if self.publishes.running.is_empty() && self.deliveries.running.is_empty() {
            self.ready_us = None;
        }
        match role {
            Role::Consumer => self.deliveries.on_worker_start(process, at_us),
            Role::Producer | Role::Application | Role::Relay => {
                self.publishes.on_worker_start(process, at_us);
            }
            Role::Redriver | Role::Reconciler => {}
        }
    }

    fn on_fault_stage(&mut self, stage: &FaultStage, at_us: u64) {
        match stage {
            FaultStage::ServerDown { .. } => {
                self.publishes.outage = Outage::Active;
                self.deliveries.outage = Outage::Active;
                self.ready_us = None;
            }
            FaultStage::Healed { verified: true, .. } => {
                if self.deliveries.outage == Outage::Active {
                    self.ready_us = Some(at_us);
                }
                self.publishes.on_server_ready();
                self.deliveries.on_server_ready();
            }
            _ => {}
        }
    }

    fn on_success(&mut self, success: &ClientSuccess) {
        let gaps = if success.is_delivery { &mut self.deliveries } else { &mut self.publishes };
        let since_us = gaps.on_success(success);
        if let Some(ready_us) = self.ready_us.take() {
            keep_longest(&mut self.recovery_ms, since_us.max(Some(ready_us)), success.at_us);
        }
    }
}

/// The gaps between publishes, or between deliveries. A client can keep working from its buffers
/// for a while, so a success does not end an outage.
#[derive(Default)]
struct GapTracker<'a> {
    /// The processes that could have a success. Time without any is not a gap.
    running: BTreeSet<&'a Process>,
    /// The time of the last success or, before the first, of the first process's start.
    waiting_since_us: Option<u64>,
    outage: Outage,
    longest_ms: Option<u64>,
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum Outage {
    #[default]
    None,
    Active,
    /// The server is ready again, and the next success closes the last gap.
    Healed,
}

impl<'a> GapTracker<'a> {
    fn on_worker_start(&mut self, process: &'a Process, at_us: u64) {
        if self.running.is_empty() {
            self.waiting_since_us = Some(at_us);
            // A worker that starts after the outage was not affected by it.
            if self.outage == Outage::Healed {
                self.outage = Outage::None;
            }
        }
        self.running.insert(process);
    }

    fn on_worker_exit(&mut self, process: &Process) {
        if self.running.remove(process) && self.running.is_empty() {
            self.waiting_since_us = None;
        }
    }

    fn on_server_ready(&mut self) {
        if self.outage == Outage::Active {
            self.outage = Outage::Healed;
        }
    }

    /// Returns the start of the gap that this success ends.
    fn on_success(&mut self, success: &ClientSuccess) -> Option<u64> {
        let since_us = self.waiting_since_us.replace(success.at_us).max(success.possible_since_us);
        if self.outage != Outage::None {
            keep_longest(&mut self.longest_ms, since_us, success.at_us);
        }
        if self.outage == Outage::Healed {
            self.outage = Outage::None;
        }
        since_us
    }
}
