//! Compares the start-up time, the recovery time and the latency of two versions.

use std::collections::BTreeSet;

use super::{Change, VersionRuns};
use crate::checks::service::footprints;
use crate::evidence::History;
use crate::evidence::event::footprint::Footprint;
use crate::evidence::event::{Event, Process};
use crate::evidence::starvation::Starvation;

/// Each run of the slower version must take more than this many times as long.
const FACTOR: u64 = 2;
/// A median of fewer events would depend on the first, which warms the service up.
const MIN_EVENTS: usize = 3;
const SIGKILL: i32 = 9;

pub(super) enum Measure {
    StartUp { worker: String },
    Recovery,
    Latency,
}

impl Measure {
    /// The difference that is needed besides the factor.
    fn slack_us(&self) -> u64 {
        match self {
            Self::StartUp { .. } => 2_000_000,
            Self::Recovery => 5_000_000,
            Self::Latency => 250_000,
        }
    }

    /// A kill may have run only once for each version, which its slack allows for.
    fn min_runs(&self) -> usize {
        match self {
            Self::StartUp { .. } | Self::Latency => 2,
            Self::Recovery => 1,
        }
    }
}

/// One run's result for a measure.
#[derive(Clone, Copy)]
struct Timing {
    elapsed_us: u64,
    /// Without the waits for a CPU.
    unstarved_us: u64,
    /// Without twice those waits. They are known only for the unit's own processes, but the servers
    /// wait too.
    least_us: u64,
    /// How much of it can depend on the phase of a timer in the service.
    timer_us: u64,
}

impl Timing {
    fn between(starvation: &Starvation, from_us: u64, to_us: u64) -> Self {
        let elapsed_us = to_us.saturating_sub(from_us);
        let starved_us = starvation.during(from_us, to_us);
        let unstarved_us = elapsed_us.saturating_sub(starved_us);
        let least_us = unstarved_us.saturating_sub(starved_us);
        Self { elapsed_us, unstarved_us, least_us, timer_us: 0 }
    }

    /// The clock must agree, because a wait for a CPU can coincide with a sleep, or be that of
    /// another process. Too much has then been subtracted from the faster run.
    fn exceeds(&self, faster: &Self, slack_us: u64) -> bool {
        let with_slack_us = faster.unstarved_us.saturating_add(faster.timer_us + slack_us);
        self.least_us > faster.unstarved_us.saturating_mul(FACTOR)
            && self.least_us > with_slack_us
            && self.elapsed_us > faster.elapsed_us
    }
}

pub(super) fn compare(old: &VersionRuns<'_>, new: &VersionRuns<'_>) -> Vec<Change> {
    if old.has_fast_start || new.has_fast_start {
        return Vec::from_iter(change_of(Measure::Latency, old, new));
    }
    let mut workers: BTreeSet<&str> = BTreeSet::new();
    for history in old.histories() {
        workers.extend(history.processes().map(|process| process.worker.as_str()));
    }
    let measures = workers.into_iter().map(|worker| Measure::StartUp { worker: worker.to_owned() });
    let measures = measures.chain([Measure::Recovery, Measure::Latency]);
    measures.filter_map(|measure| change_of(measure, old, new)).collect()
}

fn change_of(measure: Measure, old: &VersionRuns<'_>, new: &VersionRuns<'_>) -> Option<Change> {
    let old_timings = timings(&measure, old);
    let new_timings = timings(&measure, new);
    if old_timings.len().min(new_timings.len()) < measure.min_runs() {
        return None;
    }
    let slack_us = measure.slack_us();
    let has_changed = is_slower(&new_timings, &old_timings, slack_us)
        || is_slower(&old_timings, &new_timings, slack_us);
    let old_us = median(&old_timings, |timing| timing.unstarved_us);
    let new_us = median(&new_timings, |timing| timing.unstarved_us);
    has_changed.then_some(Change::Time { measure, old_us, new_us })
}

fn is_slower(timings: &[Timing], others: &[Timing], slack_us: u64) -> bool {
    timings.iter().all(|timing| others.iter().all(|other| timing.exceeds(other, slack_us)))
}

fn median(timings: &[Timing], value_of: fn(&Timing) -> u64) -> u64 {
    let mut values = Vec::from_iter(timings.iter().map(value_of));
    values.sort_unstable();
    values.get(values.len() / 2).copied().unwrap_or(0)
}

fn timings(measure: &Measure, runs: &VersionRuns<'_>) -> Vec<Timing> {
    match measure {
        Measure::StartUp { worker } => {
            let first = Process { worker: worker.clone(), incarnation: 1 };
            runs.histories().into_iter().filter_map(|run| start_up(run, &first)).collect()
        }
        Measure::Recovery => runs.killed.iter().copied().filter_map(recovery).collect(),
        Measure::Latency => runs.serial_runs().into_iter().filter_map(latency).collect(),
    }
}

/// From the start of a service's process until it is ready. `None` for a reference worker.
fn start_up(history: &History, wanted: &Process) -> Option<Timing> {
    let started = history.global_records().find(|record| match &record.event {
        Event::WorkerStarted { process, .. } => process == wanted,
        _ => false,
    })?;
    let ready = history.global_records().find(|record| match &record.event {
        Event::Subscribed { process } | Event::Serving { process } => process == wanted,
        _ => false,
    })?;
    let starvation = Starvation::of_all_processes(history.records());
    Some(Timing::between(&starvation, started.at_us, ready.at_us))
}

/// The start-up of the process that replaces a killed one. The time before it is the runner's.
fn recovery(history: &History) -> Option<Timing> {
    history.global_events().find_map(|event| match event {
        Event::WorkerExited { process, signalled_by_us: Some(SIGKILL), .. } => {
            let incarnation = process.incarnation.saturating_add(1);
            start_up(history, &Process { worker: process.worker.clone(), incarnation })
        }
        _ => None,
    })
}

/// The median time from the publish of an event until the service's last request for it.
fn latency(history: &History) -> Option<Timing> {
    let starvation = Starvation::of_all_processes(history.records());
    let mut timings = Vec::new();
    let mut timer_us = 0;
    for footprint in footprints::of(history) {
        timer_us = footprint.longest_pause_us.max(timer_us);
        if let Some(end_us) = end_of_work_us(history, footprint) {
            timings.push(Timing::between(&starvation, footprint.began_us, end_us));
        }
    }
    (timings.len() >= MIN_EVENTS).then(|| Timing {
        elapsed_us: median(&timings, |timing| timing.elapsed_us),
        unstarved_us: median(&timings, |timing| timing.unstarved_us),
        least_us: median(&timings, |timing| timing.least_us),
        timer_us,
    })
}

/// The time of the delivery, if no request has the event's id. ACKs often follow a timer, and do
/// not count.
fn end_of_work_us(history: &History, footprint: &Footprint) -> Option<u64> {
    let mut times_us = history.delivery_times(&footprint.event);
    for event in history.global_events() {
        if let Event::Requested(request) = event
            && let Some(request_times_us) = request.times_by_event.get(&footprint.event)
        {
            times_us.extend_from_slice(request_times_us);
        }
    }
    let period = footprint.began_us..=footprint.ended_us;
    times_us.into_iter().filter(|at_us| period.contains(at_us)).max()
}
