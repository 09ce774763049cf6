//! Measures the latency and the backlog of steady traffic before, during and after each step of an
//! upgrade, in linear time. All times are milliseconds since the first event.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::checks::Scope;
use crate::checks::completion::limits::UPGRADE_LATE_AFTER;
use crate::checks::runner_stalls::recorded_stalls;
use crate::evidence::History;
use crate::evidence::event::traffic::{Milestone, PacedTraffic};
use crate::evidence::event::{Event, FaultStage, FollowUp, Record};
use crate::evidence::starvation::Starvation;

/// The most points on a line of a plot.
const MAX_SAMPLES: u64 = 300;
const MIN_SAMPLE_US: u64 = 250_000;

/// What the steady traffic of one unit has shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Load {
    /// Events per second.
    pub(crate) rate: u32,
    /// Where the latency of an event ends.
    pub(crate) milestone: Milestone,
    /// The time before the first step.
    pub(crate) before: Period,
    pub(crate) steps: Vec<StepLoad>,
    /// At even intervals, until the traffic and its backlog have ended.
    pub(crate) samples: Vec<Sample>,
}

/// A span of time, and the events that were published in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Period {
    pub(crate) from_ms: u64,
    pub(crate) to_ms: u64,
    pub(crate) events: u64,
    /// `None` if none of the events was handled.
    pub(crate) median_ms: Option<u64>,
    pub(crate) p99_ms: Option<u64>,
    /// The most events that waited at once.
    pub(crate) max_backlog: u64,
}

/// One restart of a node, or another fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StepLoad {
    pub(crate) fault: String,
    /// Counts the steps of that fault from 1.
    pub(crate) number: u32,
    /// The sequence number of its last record.
    pub(crate) last_seq: u64,
    /// Whether the traffic lasted until its end. Otherwise it is not rehearsed.
    pub(crate) has_traffic: bool,
    pub(crate) during: Period,
    /// Until the next step, or the end of the traffic.
    pub(crate) after: Period,
    /// The longest wait of an event of these two periods. `None` if they have no event.
    pub(crate) pause: Option<Delay>,
    /// The 99th percentile of those waits.
    pub(crate) p99: Option<Delay>,
    /// From the end of the step until new events are no longer late.
    pub(crate) catch_up: Option<Delay>,
    /// How often the service exited by itself, and was started again.
    pub(crate) restarts: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Delay {
    pub(crate) ms: u64,
    /// How much of it the unit's processes or the runner waited for a CPU.
    pub(crate) machine_ms: u64,
    /// Whether the measurement ended before the delay did.
    pub(crate) is_lower_bound: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Sample {
    /// The start of its interval.
    pub(crate) at_ms: u64,
    /// The longest wait of the events that were published in the interval.
    pub(crate) latency_ms: Option<u64>,
    /// The events that were published and not handled at the end of the interval.
    pub(crate) backlog: u64,
}

impl Load {
    /// `None` if the runner has paced no event.
    pub(crate) fn measure(history: &History, scope: &Scope) -> Option<Self> {
        let (record, traffic) =
            history.global_records().find_map(|record| match &record.event {
                Event::Paced(traffic) => Some((record, traffic)),
                _ => None,
            })?;
        let timeline = Timeline::new(history, traffic, record.at_us)?;
        let windows = step_windows(history, scope);
        let first_step_us = windows.first().map_or(timeline.end_us, |window| window.time_us.start);
        let before = timeline.period(timeline.start_us..first_step_us);
        let late_us =
            UPGRADE_LATE_AFTER.as_micros() as u64 + 2 * before.median_ms.unwrap_or(0) * 1000;
        let next_starts = windows.iter().skip(1).map(|window| window.time_us.start);
        let mut steps = Vec::new();
        for (window, next_us) in windows.iter().zip(next_starts.chain([timeline.end_us])) {
            steps.push(timeline.step(window, next_us, late_us));
        }
        let samples = timeline.samples();
        Some(Self { rate: traffic.rate, milestone: traffic.milestone, before, steps, samples })
    }

    /// The step that has the record with this sequence number as its last.
    pub(crate) fn step_ending_at(&self, seq: u64) -> Option<&StepLoad> {
        self.steps.iter().find(|step| step.last_seq == seq)
    }
}

/// The time from the first record of a step to its healing.
struct Window<'a> {
    fault: &'a str,
    number: u32,
    last_seq: u64,
    time_us: Range<u64>,
}

/// A fault at a request, such as a crash, is part of the step that it falls into.
fn step_windows<'a>(history: &'a History, scope: &Scope) -> Vec<Window<'a>> {
    let mut windows: Vec<Window<'a>> = Vec::new();
    let mut starts_us = BTreeMap::new();
    for record in history.global_records() {
        let Event::Fault(step) = &record.event else { continue };
        let fault = step.fault.as_str();
        if !scope.faults.iter().any(|spec| spec.id() == fault && spec.as_interaction().is_none()) {
            continue;
        }
        let start_us = *starts_us.entry(fault).or_insert(record.at_us);
        if matches!(step.stage, FaultStage::Healed { .. }) {
            starts_us.remove(fault);
            let number = windows.iter().filter(|window| window.fault == fault).count() as u32 + 1;
            let time_us = start_us..record.at_us;
            windows.push(Window { fault, number, last_seq: record.seq, time_us });
        }
    }
    windows
}

/// The first record of each step in which the runner restarts the service.
pub(super) fn service_restarts(history: &History) -> impl Iterator<Item = &Record> {
    history.global_records().filter(|record| {
        let Event::Fault(step) = &record.event else { return false };
        step.stage == FaultStage::FollowUp { step: FollowUp::RestartServices }
    })
}

/// The time from the release of an event to its handling.
#[derive(Debug, Clone, Copy)]
struct Wait {
    from_us: u64,
    to_us: u64,
    /// If so, `to_us` is the end of the unit.
    is_unfinished: bool,
}

impl Wait {
    fn length_us(&self) -> u64 {
        self.to_us.saturating_sub(self.from_us)
    }
}

struct Timeline<'a> {
    records: &'a [Record],
    released_us: &'a [u64],
    start_us: u64,
    /// Just after the last release.
    end_us: u64,
    /// In the order of release. Events that the service skipped are left out.
    waits: Vec<Wait>,
    /// The ends of `waits`, in order.
    handled_us: Vec<u64>,
    starvation: Starvation,
    runner_stalls: Vec<(u64, u64)>,
}

impl<'a> Timeline<'a> {
    fn new(history: &'a History, traffic: &'a PacedTraffic, recorded_us: u64) -> Option<Self> {
        let released_us = traffic.released_us.as_slice();
        let last_handled = traffic.handled_us.iter().rposition(Option::is_some);
        let mut waits = Vec::new();
        for (index, (from_us, handled)) in released_us.iter().zip(&traffic.handled_us).enumerate() {
            // The service has skipped an event only if it acknowledged it, or handled a later one.
            let is_waiting = Some(index) > last_handled && index >= traffic.last_passed as usize;
            if handled.is_some() || is_waiting {
                let to_us = handled.unwrap_or(recorded_us);
                waits.push(Wait { from_us: *from_us, to_us, is_unfinished: handled.is_none() });
            }
        }
        let mut handled_us = Vec::from_iter(waits.iter().map(|wait| wait.to_us));
        handled_us.sort_unstable();
        // An event that was in flight at a restart of the service waits for no server afterwards.
        for restart in service_restarts(history) {
            for wait in waits.iter_mut().filter(|wait| wait.from_us < restart.at_us) {
                wait.to_us = wait.to_us.min(restart.at_us);
            }
        }
        let records = history.records();
        Some(Self {
            records,
            released_us,
            start_us: *released_us.first()?,
            end_us: released_us.last()? + 1,
            waits,
            handled_us,
            starvation: Starvation::of_all_processes(records),
            runner_stalls: recorded_stalls(records).collect(),
        })
    }

    fn to_ms(&self, at_us: u64) -> u64 {
        at_us.saturating_sub(self.start_us) / 1000
    }

    /// The index of the first wait that starts at this time or later.
    fn index_at(&self, at_us: u64) -> usize {
        self.waits.partition_point(|wait| wait.from_us < at_us)
    }

    fn waits_in(&self, time_us: &Range<u64>) -> &[Wait] {
        &self.waits[self.index_at(time_us.start)..self.index_at(time_us.end.max(time_us.start))]
    }

    fn backlog_at(&self, at_us: u64) -> u64 {
        let handled = self.handled_us.partition_point(|handled_us| *handled_us <= at_us);
        self.index_at(at_us + 1).saturating_sub(handled) as u64
    }

    fn period(&self, time_us: Range<u64>) -> Period {
        let waits = self.waits_in(&time_us);
        let released_by = |at_us: u64| self.released_us.partition_point(|one| *one < at_us);
        let latency_ms = |percent| percentile(waits, percent).map(|wait| wait.length_us() / 1000);
        let times_us = waits.iter().map(|wait| wait.from_us).chain([time_us.start]);
        Period {
            from_ms: self.to_ms(time_us.start),
            to_ms: self.to_ms(time_us.end.max(time_us.start)),
            events: released_by(time_us.end).saturating_sub(released_by(time_us.start)) as u64,
            median_ms: latency_ms(50),
            p99_ms: latency_ms(99),
            max_backlog: times_us.map(|at_us| self.backlog_at(at_us)).max().unwrap_or(0),
        }
    }

    fn step(&self, window: &Window<'_>, next_us: u64, late_us: u64) -> StepLoad {
        let Range { start: from_us, end: healed_us } = window.time_us;
        let whole_us = from_us..next_us.max(healed_us);
        let waits = self.waits_in(&whole_us);
        let first_record = self.records.partition_point(|record| record.at_us < from_us);
        let later_records = self.records[first_record..].iter();
        let records = later_records.take_while(|record| record.at_us < whole_us.end);
        let exits = records.filter(|record| matches!(record.event, Event::ServiceExited { .. }));
        let catch_up = self.catch_up(&whole_us, healed_us, late_us);
        StepLoad {
            fault: window.fault.to_owned(),
            number: window.number,
            last_seq: window.last_seq,
            has_traffic: self.start_us <= from_us && healed_us < self.end_us,
            during: self.period(from_us..healed_us),
            after: self.period(healed_us..whole_us.end),
            pause: percentile(waits, 100).map(|wait| self.delay(wait)),
            p99: percentile(waits, 99).map(|wait| self.delay(wait)),
            catch_up: (!waits.is_empty()).then(|| self.delay(catch_up)),
            restarts: exits.count() as u64,
        }
    }

    /// The service has caught up when no late event waits any more. A backlog that lasts into the
    /// next step counts for both.
    fn catch_up(&self, whole_us: &Range<u64>, healed_us: u64, late_us: u64) -> Wait {
        let mut behind_until_us = 0;
        for wait in &self.waits[self.index_at(whole_us.start)..] {
            if wait.from_us >= whole_us.end.max(behind_until_us) {
                break;
            }
            if wait.length_us() > late_us {
                behind_until_us = behind_until_us.max(wait.to_us);
            }
        }
        let is_unfinished = behind_until_us >= self.end_us;
        Wait { from_us: healed_us, to_us: behind_until_us.max(healed_us), is_unfinished }
    }

    fn delay(&self, wait: Wait) -> Delay {
        let Wait { from_us, to_us, is_unfinished } = wait;
        let overlap_us = |(end_us, length_us): &(u64, u64)| {
            to_us.min(*end_us).saturating_sub(from_us.max(end_us.saturating_sub(*length_us)))
        };
        let stalled_us: u64 = self.runner_stalls.iter().map(overlap_us).sum();
        // A busy machine causes both at the same time, so their sum would count it twice.
        let machine_us = self.starvation.during(from_us, to_us).max(stalled_us);
        Delay {
            ms: wait.length_us() / 1000,
            machine_ms: machine_us.min(wait.length_us()) / 1000,
            is_lower_bound: is_unfinished,
        }
    }

    fn samples(&self) -> Vec<Sample> {
        let end_us = self.handled_us.last().map_or(self.end_us, |last| self.end_us.max(*last));
        let interval_us = (end_us - self.start_us).div_ceil(MAX_SAMPLES).max(MIN_SAMPLE_US);
        let sample = |at_us: u64| {
            let waits = self.waits_in(&(at_us..at_us + interval_us));
            Sample {
                at_ms: self.to_ms(at_us),
                latency_ms: waits.iter().map(|wait| wait.length_us() / 1000).max(),
                backlog: self.backlog_at(at_us + interval_us - 1),
            }
        };
        (self.start_us..end_us).step_by(interval_us as usize).map(sample).collect()
    }
}

/// The wait with the nearest rank.
fn percentile(waits: &[Wait], percent: usize) -> Option<Wait> {
    let index = (waits.len() * percent).div_ceil(100).checked_sub(1)?;
    let mut waits = waits.to_vec();
    Some(*waits.select_nth_unstable_by_key(index, Wait::length_us).1)
}
