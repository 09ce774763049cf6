//! Decides when a search has time for a cohort: a group of seeds with a cluster or a restart.

use std::time::{Duration, Instant};

/// On an idle machine, a cohort needs about this long to boot its servers and run.
const MIN_DURATION: Duration = Duration::from_secs(90);
/// On a busy one, it takes about this many times as long as an average seed.
const SEED_DURATIONS: u32 = 8;
/// After a cohort, the other seeds get this many times as long.
const PAUSE_FACTOR: u32 = 3;

pub(super) struct CohortSchedule {
    next_start: Instant,
    last_start: Instant,
    last_duration: Duration,
    /// The time of the cohorts since the last pause.
    time_used: Duration,
}

impl CohortSchedule {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            next_start: now + MIN_DURATION,
            last_start: now,
            last_duration: Duration::ZERO,
            time_used: Duration::ZERO,
        }
    }

    pub(super) fn is_due(&self, now: Instant, time_left: Duration, mean_seed: Duration) -> bool {
        let expected = MIN_DURATION.max(self.last_duration).max(mean_seed * SEED_DURATIONS);
        now >= self.next_start && time_left >= expected
    }

    pub(super) fn note_started(&mut self, now: Instant) {
        self.last_start = now;
    }

    /// The pause is put off if the next cohort can use the same servers.
    pub(super) fn note_ended(&mut self, now: Instant, next_shares_servers: bool) {
        self.last_duration = now - self.last_start;
        self.time_used += self.last_duration;
        if !next_shares_servers {
            self.next_start = now + std::mem::take(&mut self.time_used) * PAUSE_FACTOR;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_busy_machine_needs_more_time_for_a_cohort() {
        let start = Instant::now();
        let schedule = CohortSchedule::new(start);
        assert!(schedule.is_due(start + MIN_DURATION, SECOND * 120, SECOND * 5));
        assert!(!schedule.is_due(start + MIN_DURATION, SECOND * 120, SECOND * 20));
    }

    #[test]
    fn one_pause_follows_the_cohorts_of_a_cluster() {
        let start = Instant::now();
        let at = |seconds: u32| start + SECOND * seconds;
        let mut schedule = CohortSchedule::new(start);
        schedule.note_started(at(100));
        schedule.note_ended(at(140), true);
        assert!(schedule.is_due(at(140), Duration::MAX, SECOND));
        schedule.note_started(at(140));
        schedule.note_ended(at(200), false);
        assert!(!schedule.is_due(at(499), Duration::MAX, SECOND));
        assert!(schedule.is_due(at(500), Duration::MAX, SECOND));
    }
}
