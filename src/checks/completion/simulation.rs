//! A service on simulated time, for the tests of the rules.

use std::collections::BTreeMap;
use std::time::Duration;

use super::observation::{Observation, Sample};
use super::tracker::{Status, Tracker};

const EVENT: &str = "e-0001";

pub(super) fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

#[derive(Default)]
pub(super) struct Simulation {
    tracker: Tracker,
    elapsed: Duration,
    totals: Sample,
}

impl Simulation {
    /// A service that has just been sent its first event.
    pub(super) fn with_delivery() -> Self {
        let mut service = Self::default();
        service.observe(Observation::Delivery { event: EVENT, is_repeated: false });
        service.totals.received = 1;
        service.observe(Observation::Sample(service.totals));
        service
    }

    pub(super) fn observe(&mut self, observation: Observation<'_>) {
        self.tracker.observe(self.elapsed, observation);
    }

    pub(super) fn status(&self) -> Status {
        self.tracker.status(self.elapsed)
    }

    pub(super) fn run(&mut self, length_s: u64, cpu_percent: u32, starved_s: u64) {
        let length = seconds(length_s);
        self.elapsed += length;
        let percent = BTreeMap::from([(String::from("consumer"), cpu_percent)]);
        self.observe(Observation::Cpu { percent, length, starved: seconds(starved_s) });
    }

    pub(super) fn rest(&mut self, length_s: u64) {
        self.run(length_s, 0, 0);
    }

    /// The service computes, and is sent the same event once a second.
    pub(super) fn spin_on_redeliveries(&mut self, length_s: u64) {
        for _ in 0..length_s {
            self.run(1, 100, 0);
            self.observe(Observation::Delivery { event: EVENT, is_repeated: true });
        }
    }

    pub(super) fn write(&mut self) {
        self.observe(Observation::Sample(Sample { has_progressed: true, ..self.totals }));
        self.observe(Observation::Progress);
    }

    /// The service exits, and its successor subscribes.
    pub(super) fn crash(&mut self) {
        self.totals.exits += 1;
        self.observe(Observation::Sample(self.totals));
        self.observe(Observation::Progress);
    }
}
