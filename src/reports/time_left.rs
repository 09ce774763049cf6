//! Estimates the rest of a run. Each unit has a planned duration, and the units that have ended
//! show how those relate to real times on this machine.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::long_runs::format_clock;
use super::progress::ProgressEvent;

const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Fewer predict little. The fault-free runs of a service, whose plan is yet to grow, are fewer.
const MIN_ENDED_UNITS: usize = 5;
/// The first units of a run have the machine to themselves, so only the latest set the pace.
const RECENT_UNITS: usize = 16;
/// A unit without planned waits still has to start and to settle.
const MIN_PLANNED_MS: u64 = 10_000;
/// Stands for later stages, the clean-up and the reports. Fitted to recorded runs of `try`.
const UNPLANNED_UNITS: f64 = 0.25;

/// Its times are measured from the start of the run. Its maps are by unit id.
#[derive(Debug, Default)]
pub(crate) struct TimeLeft {
    planned_ms: BTreeMap<String, u64>,
    running_since_ms: BTreeMap<String, u64>,
    /// In the order in which the units ended.
    took_ms: Vec<(String, u64)>,
    last_logged: Duration,
}

impl TimeLeft {
    pub(crate) fn follow(&mut self, planned_ms: BTreeMap<String, u64>) {
        self.planned_ms = planned_ms;
    }

    pub(crate) fn observe(&mut self, event: &ProgressEvent, now: Duration) {
        match event {
            ProgressEvent::UnitStarted { unit, .. } => {
                // Not every stage is announced.
                self.planned_ms.entry(unit.clone()).or_default();
                self.running_since_ms.insert(unit.clone(), now.as_millis() as u64);
            }
            ProgressEvent::UnitEnded { unit, took_ms, .. } => {
                self.running_since_ms.remove(unit);
                self.took_ms.push((unit.clone(), *took_ms));
            }
            _ => {}
        }
    }

    pub(crate) fn estimate(&self, now: Duration) -> Option<Duration> {
        if self.took_ms.len() < MIN_ENDED_UNITS || self.running_since_ms.is_empty() {
            return None;
        }
        let planned_ms = |unit: &String| {
            self.planned_ms.get(unit).copied().unwrap_or(0).max(MIN_PLANNED_MS) as f64
        };
        let recent = &self.took_ms[self.took_ms.len().saturating_sub(RECENT_UNITS)..];
        let spent_ms = recent.iter().map(|(_, took_ms)| took_ms).sum::<u64>() as f64;
        let pace = spent_ms / recent.iter().map(|(unit, _)| planned_ms(unit)).sum::<f64>();
        let ended = BTreeSet::from_iter(self.took_ms.iter().map(|(unit, _)| unit));
        let mut work_ms: f64 = 0.0;
        let mut longest_ms: f64 = 0.0;
        for unit in self.planned_ms.keys().filter(|unit| !ended.contains(unit)) {
            let start_ms = self.running_since_ms.get(unit);
            let age_ms = start_ms.map_or(0.0, |start_ms| now.as_millis() as f64 - *start_ms as f64);
            // A unit that is overdue is likely to go on for a while.
            let rest_ms = (planned_ms(unit) * pace - age_ms).max(age_ms / 2.0);
            work_ms += rest_ms;
            longest_ms = longest_ms.max(rest_ms);
        }
        let known_ms = longest_ms.max(work_ms / self.running_since_ms.len() as f64);
        let unplanned_ms = UNPLANNED_UNITS * spent_ms / recent.len() as f64;
        Some(Duration::from_millis((known_ms + unplanned_ms) as u64))
    }

    /// For a log, which has no progress bar.
    pub(crate) fn line_if_due(&mut self, now: Duration) -> Option<String> {
        if now.saturating_sub(self.last_logged) < LOG_INTERVAL {
            return None;
        }
        let left = format_clock(self.estimate(now)?.as_secs());
        self.last_logged = now;
        Some(format!("about {left} left"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reports::progress::UnitEnding;

    const NOW: Duration = Duration::from_secs(100);

    /// Units of 10 s have ended as planned, and the first two of the others start now.
    fn run(ended: usize, others_s: &[u64]) -> TimeLeft {
        let all_s = [vec![10; ended], others_s.to_vec()].concat();
        let planned = all_s.iter().enumerate().map(|(id, time_s)| (id.to_string(), time_s * 1000));
        let mut time_left = TimeLeft::default();
        time_left.follow(planned.collect());
        for id in 0..ended + 2 {
            let unit = id.to_string();
            let event = if id < ended {
                ProgressEvent::UnitEnded { unit, ending: UnitEnding::Recorded, took_ms: 10_000 }
            } else {
                ProgressEvent::UnitStarted { unit, ordinal: id, of: all_s.len() }
            };
            time_left.observe(&event, NOW);
        }
        time_left
    }

    #[test]
    fn the_queue_the_longest_unit_or_an_overdue_one_sets_the_time() {
        for (others_s, later_s) in [(&[10; 18][..], 0), (&[10, 90], 0), (&[10, 10], 180)] {
            let left = run(50, others_s).estimate(NOW + Duration::from_secs(later_s));
            assert_eq!(left, Some(Duration::from_millis(92_500)), "{others_s:?}");
        }
    }

    #[test]
    fn the_latest_units_set_the_pace() {
        let mut time_left = run(50, &[10, 90]);
        for id in 0..RECENT_UNITS {
            let unit = format!("slow-{id}");
            let ending = UnitEnding::Recorded;
            time_left.observe(&ProgressEvent::UnitEnded { unit, ending, took_ms: 20_000 }, NOW);
        }
        assert_eq!(time_left.estimate(NOW), Some(Duration::from_secs(185)));
    }

    #[test]
    fn a_log_gets_a_line_once_a_minute_if_enough_units_have_ended() {
        assert_eq!(run(3, &[10, 90]).line_if_due(NOW), None);
        let mut time_left = run(5, &[10, 90]);
        assert_eq!(time_left.line_if_due(NOW).as_deref(), Some("about 1:32 left"));
        assert_eq!(time_left.line_if_due(NOW + LOG_INTERVAL / 2), None);
    }
}
