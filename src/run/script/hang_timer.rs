//! Decides when a call has hung. Time counts only while the broker responds, so that an outage or
//! a paused machine is not blamed on the client.

use std::time::Duration;

/// How often the worker and the broker are asked for a response.
pub(super) const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// A library can also block its whole process, as in a deadlock that holds Python's interpreter
/// lock. Load does not starve a process for this long while the broker responds.
const FROZEN_TIMEOUT: Duration = Duration::from_secs(50);

#[derive(Clone, Copy)]
pub(super) struct Probe {
    pub(super) worker_responds: bool,
    pub(super) broker_responds: bool,
}

/// The time since a call last made progress.
#[derive(Default)]
pub(super) struct HangTimer {
    /// While the worker responded.
    responsive: Duration,
    /// Since the worker's last response.
    frozen: Duration,
}

impl HangTimer {
    pub(super) fn record(&mut self, probe: Probe) {
        let elapsed = if probe.broker_responds { PROBE_INTERVAL } else { Duration::ZERO };
        if probe.worker_responds {
            self.responsive += elapsed;
            self.frozen = Duration::ZERO;
        } else {
            self.frozen += elapsed;
        }
    }

    /// The counted time, once it shows a hang.
    pub(super) fn hung_for(&self, timeout: Duration) -> Option<Duration> {
        let has_hung = self.responsive >= timeout || self.frozen >= FROZEN_TIMEOUT.max(timeout);
        has_hung.then_some(self.responsive + self.frozen)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RESPONSIVE: Probe = Probe { worker_responds: true, broker_responds: true };
    const FROZEN: Probe = Probe { worker_responds: false, broker_responds: true };
    const OUTAGE: Probe = Probe { worker_responds: true, broker_responds: false };
    const PAUSED: Probe = Probe { worker_responds: false, broker_responds: false };

    fn hung_seconds(probes: &[(Probe, u32)]) -> Option<u64> {
        let mut timer = HangTimer::default();
        for (probe, count) in probes {
            (0..*count).for_each(|_| timer.record(*probe));
        }
        timer.hung_for(Duration::from_secs(25)).map(|time| time.as_secs())
    }

    #[test]
    fn a_call_hangs_after_25_seconds() {
        assert_eq!(hung_seconds(&[(RESPONSIVE, 24)]), None);
        assert_eq!(hung_seconds(&[(RESPONSIVE, 25)]), Some(25));
    }

    #[test]
    fn a_frozen_worker_hangs_after_50_seconds_without_a_response() {
        assert_eq!(hung_seconds(&[(FROZEN, 49)]), None);
        assert_eq!(hung_seconds(&[(FROZEN, 50)]), Some(50));
        assert_eq!(hung_seconds(&[(FROZEN, 49), (RESPONSIVE, 1), (FROZEN, 49)]), None);
    }

    #[test]
    fn time_without_a_broker_does_not_count() {
        assert_eq!(hung_seconds(&[(RESPONSIVE, 24), (OUTAGE, 100), (PAUSED, 100)]), None);
    }
}
