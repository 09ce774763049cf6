//! Folds the observations of one unit into the status that the rules read.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::clock::{Span, Time};
use super::limits::{COMPUTING_PERCENT, REACTION, REDELIVERY_LOOP, RETRY_LOOP};
use super::observation::{Load, Observation, Sample};
use crate::evidence::event::Process;
use crate::evidence::event::decision::Work;

/// Bounds the memory for a large workload.
const MAX_REMEMBERED: usize = 10_000;

/// What the observations up to one moment say about a unit's services.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Status {
    pub(crate) time: Time,
    /// Since the last [`Observation::Progress`].
    pub(crate) idle: Span,
    /// How long they have rested or retried, without progress and without reaching a new event.
    pub(crate) standstill: Duration,
    /// How long the handlers have slept, or waited for other systems, since the first delivery.
    pub(crate) rest_while_handling: Duration,
    pub(crate) work: Option<Work>,
    /// Whether a service wants clearly more CPU time than when it idles.
    pub(crate) is_computing: bool,
    pub(crate) is_retrying: bool,
    /// During a redelivery loop, the most redeliveries of one event.
    pub(crate) looping_redeliveries: Option<usize>,
    /// Since the last effect or ACK, or the start or end of a fault.
    pub(crate) unchanged: Duration,
    /// In that time.
    pub(crate) exits: usize,
    /// Since the services last got further.
    pub(crate) exits_in_place: usize,
    pub(crate) slowest_step: Duration,
    pub(crate) footprint_pause: Duration,
    pub(crate) are_footprints_alike: bool,
    pub(crate) since_rare_write: Option<Duration>,
}

#[derive(Debug, Default)]
pub(crate) struct Tracker {
    starved: Duration,
    rested: Duration,
    load: Load,
    idle_load: Load,
    last_progress: Option<Time>,
    /// Since they were last excused.
    exits_by_instance: BTreeMap<String, usize>,
    reached: BTreeMap<Process, BTreeSet<String>>,
    /// Requests and redeliveries since the last new event.
    repetitions: usize,
    pending_calls: usize,
    first_delivery: Option<Time>,
    last_new_event: Option<Time>,
    redeliveries: Redeliveries,
    steps: Steps,
    footprint_pause: Duration,
    are_footprints_alike: bool,
    rare_write: Option<Duration>,
}

/// How often the services have tried one event again, without getting any further.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Retries {
    pub(crate) redeliveries: usize,
    /// Since the latest delivery.
    pub(crate) requests: usize,
}

/// The redeliveries since the last effect, ACK or request for a new event.
#[derive(Debug, Default)]
struct Redeliveries {
    by_event: BTreeMap<String, Retries>,
    most: usize,
    latest: Time,
}

impl Redeliveries {
    fn retries_of(&mut self, event: &str) -> Option<&mut Retries> {
        if self.by_event.len() < MAX_REMEMBERED {
            self.by_event.entry(event.to_owned()).or_default();
        }
        self.by_event.get_mut(event)
    }
}

/// What the samples have shown.
#[derive(Debug, Default)]
struct Steps {
    latest: Sample,
    last_change: Option<Time>,
    exits_before_change: usize,
    slowest: Duration,
    position: Position,
    exits_before_position: usize,
}

/// How far a service has got. Unlike its effects, this does not grow when it repeats its work.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Position {
    acknowledged: u64,
    received: u64,
    reached: usize,
}

impl Tracker {
    /// `elapsed` is the time since any fixed origin.
    pub(crate) fn observe(&mut self, elapsed: Duration, observation: Observation<'_>) {
        let now = self.time(elapsed);
        match observation {
            Observation::Progress => self.last_progress = Some(now),
            Observation::Delivery { event, is_repeated } => {
                self.note_delivery(now, event, is_repeated);
            }
            Observation::Request { process, events } => self.note_request(now, process, events),
            Observation::CallBegan => self.pending_calls += 1,
            Observation::CallEnded => self.pending_calls -= 1,
            Observation::Cpu { percent, length, starved } => {
                self.load.cpu_percent = percent;
                self.starved += starved;
                if !self.is_computing() {
                    self.rested += length.saturating_sub(starved);
                }
            }
            Observation::Transactions(count) => self.load.transactions = count,
            Observation::IdleLoad(load) => self.idle_load = load,
            Observation::Sample(sample) => self.note_sample(now, sample),
            Observation::Exit(process) => {
                *self.exits_by_instance.entry(process.worker.clone()).or_default() += 1;
            }
            Observation::ExitsExcused => self.exits_by_instance.clear(),
            Observation::FootprintPause(pause) => {
                self.footprint_pause = self.footprint_pause.max(pause);
            }
            Observation::FootprintsAlike => self.are_footprints_alike = true,
            Observation::RareWrite(age) => {
                self.rare_write = age.map(|age| elapsed.saturating_sub(age))
            }
        }
    }

    pub(crate) fn status(&self, elapsed: Duration) -> Status {
        let now = self.time(elapsed);
        let since = |moment: Option<Time>| moment.map(|earlier| now.since(earlier));
        let idle = self.idle(now);
        let is_retrying = self.repetitions >= RETRY_LOOP;
        let is_looping = self.redeliveries.most >= REDELIVERY_LOOP
            && now.since(self.redeliveries.latest).unstarved <= REACTION;
        let pause = if is_retrying || is_looping { idle.unstarved } else { idle.rested };
        let steps = &self.steps;
        Status {
            time: now,
            idle,
            standstill: since(self.last_new_event).map_or(pause, |span| pause.min(span.unstarved)),
            rest_while_handling: since(self.first_delivery).unwrap_or_default().rested,
            work: self.work(),
            is_computing: self.is_computing(),
            is_retrying,
            looping_redeliveries: is_looping.then_some(self.redeliveries.most),
            unchanged: since(steps.last_change).unwrap_or_default().unstarved,
            exits: steps.latest.exits.saturating_sub(steps.exits_before_change),
            exits_in_place: steps.latest.exits.saturating_sub(steps.exits_before_position),
            slowest_step: steps.slowest.max(self.footprint_pause),
            footprint_pause: self.footprint_pause,
            are_footprints_alike: self.are_footprints_alike,
            since_rare_write: self.rare_write.map(|write| elapsed.saturating_sub(write)),
        }
    }

    pub(crate) fn has_reached(&self, process: &Process, event: &str) -> bool {
        self.reached.get(process).is_some_and(|events| events.contains(event))
    }

    pub(crate) fn retries(&self, event: &str) -> Retries {
        self.redeliveries.by_event.get(event).copied().unwrap_or_default()
    }

    /// How often the instance of this process has exited without an excuse.
    pub(crate) fn exits_of(&self, process: &Process) -> usize {
        self.exits_by_instance.get(&process.worker).copied().unwrap_or(0)
    }

    pub(crate) fn load(&self) -> Load {
        self.load.clone()
    }

    pub(crate) fn is_busy_when_idle(&self) -> bool {
        !self.idle_load.cpu_percent.is_empty() || self.idle_load.transactions > 0
    }

    fn time(&self, elapsed: Duration) -> Time {
        Time { elapsed, starved: self.starved, rested: self.rested }
    }

    fn idle(&self, now: Time) -> Span {
        self.last_progress.map(|earlier| now.since(earlier)).unwrap_or_default()
    }

    fn is_computing(&self) -> bool {
        self.load.cpu_percent.iter().any(|(service, percent)| {
            let idle_percent = self.idle_load.cpu_percent.get(service).copied().unwrap_or(0);
            percent.saturating_sub(idle_percent) > COMPUTING_PERCENT + idle_percent / 2
        })
    }

    fn work(&self) -> Option<Work> {
        if self.pending_calls > 0 {
            Some(Work::Call)
        } else if self.is_computing() {
            Some(Work::Computation)
        } else {
            (self.load.transactions > self.idle_load.transactions).then_some(Work::Transaction)
        }
    }

    fn note_delivery(&mut self, now: Time, event: &str, is_repeated: bool) {
        self.first_delivery.get_or_insert(now);
        if !is_repeated {
            self.repetitions = 0;
            self.last_progress = Some(now);
            return;
        }
        self.repetitions += 1;
        let redeliveries = &mut self.redeliveries;
        redeliveries.latest = now;
        if let Some(retries) = redeliveries.retries_of(event) {
            let count = retries.redeliveries + 1;
            *retries = Retries { redeliveries: count, requests: 0 };
            redeliveries.most = redeliveries.most.max(count);
        }
    }

    fn note_request(&mut self, now: Time, process: &Process, events: &[String]) {
        let reached = self.reached.entry(process.clone()).or_default();
        if events.iter().rev().all(|event| reached.contains(event)) {
            self.repetitions += 1;
            for event in events {
                if let Some(retries) = self.redeliveries.retries_of(event) {
                    retries.requests += 1;
                }
            }
            return;
        }
        if reached.len() > MAX_REMEMBERED {
            reached.clear();
        }
        reached.extend(events.iter().cloned());
        self.repetitions = 0;
        self.redeliveries = Redeliveries::default();
        self.last_new_event = Some(now);
    }

    fn note_sample(&mut self, now: Time, sample: Sample) {
        let idle = self.idle(now);
        let reached = self.reached.values().map(BTreeSet::len).max().unwrap_or(0);
        let position =
            Position { acknowledged: sample.acknowledged, received: sample.received, reached };
        let steps = &mut self.steps;
        let has_fault_step = sample.fault_steps != steps.latest.fault_steps;
        steps.latest = sample;
        if position != steps.position || has_fault_step {
            steps.position = position;
            steps.exits_before_position = sample.exits;
        }
        if sample.has_progressed
            && let Some(last_change) = steps.last_change
        {
            let step = now.since(last_change).unstarved.min(idle.unstarved);
            steps.slowest = steps.slowest.max(step);
        }
        if sample.has_progressed || has_fault_step || steps.last_change.is_none() {
            steps.last_change = Some(now);
            steps.exits_before_change = sample.exits;
            self.redeliveries = Redeliveries::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::completion::simulation::{Simulation, seconds};

    fn computes(percent: u32, idle_percent: u32) -> bool {
        let mut service = Simulation::default();
        let cpu_percent = BTreeMap::from([(String::from("consumer"), idle_percent)]);
        service.observe(Observation::IdleLoad(Load { cpu_percent, transactions: 0 }));
        service.run(1, percent, 0);
        service.status().is_computing
    }

    #[test]
    fn a_service_computes_only_if_it_is_clearly_busier_than_when_it_idles() {
        assert!(computes(100, 0) && computes(200, 100));
        assert!(!computes(10, 0) && !computes(120, 100));
    }

    #[test]
    fn a_redelivery_restarts_the_count_of_an_events_requests() {
        let process = Process { worker: String::from("consumer"), incarnation: 1 };
        let events = [String::from("e-0001")];
        let mut tracker = Tracker::default();
        for _ in 0..3 {
            tracker.note_request(Time::default(), &process, &events);
        }
        assert_eq!(tracker.retries("e-0001").requests, 2);
        tracker.note_delivery(Time::default(), "e-0001", true);
        let retries = tracker.retries("e-0001");
        assert_eq!((retries.redeliveries, retries.requests), (1, 0));
    }

    #[test]
    fn computing_is_no_rest_and_starvation_does_not_count_at_all() {
        let mut service = Simulation::with_delivery();
        service.rest(2);
        service.run(3, 100, 0);
        service.run(5, 0, 5);
        let expected = Span { elapsed: seconds(10), unstarved: seconds(5), rested: seconds(2) };
        assert_eq!(service.status().idle, expected);
    }

    #[test]
    fn a_redelivery_loop_is_no_progress_and_ends_with_a_write_or_by_itself() {
        let mut service = Simulation::with_delivery();
        service.spin_on_redeliveries(12);
        assert_eq!(service.status().looping_redeliveries, Some(12));
        assert_eq!(service.status().standstill, seconds(12));
        service.write();
        assert_eq!(service.status().looping_redeliveries, None);
        service.spin_on_redeliveries(12);
        service.rest(11);
        assert_eq!(service.status().looping_redeliveries, None);
    }
}
