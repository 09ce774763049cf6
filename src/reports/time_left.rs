//! Estimates the rest of a run for a log, which has no progress bar to show it.

use std::time::Duration;

use super::long_runs::format_clock;
use super::progress::ProgressEvent;

const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Fewer predict little. The fault-free runs of a service, whose plan is yet to grow, are fewer.
const MIN_ENDED_UNITS: usize = 5;

/// Its times are measured from the start of the run.
#[derive(Debug, Default)]
pub(crate) struct TimeLeft {
    planned_units: usize,
    ended_units: usize,
    /// An earlier stage waited for the servers, or ran its units one at a time.
    ended_in_stage: usize,
    stage_began: Duration,
    last_logged: Duration,
}

impl TimeLeft {
    /// Returns a line if one is due.
    pub(crate) fn observe(&mut self, event: &ProgressEvent, now: Duration) -> Option<String> {
        match event {
            ProgressEvent::PlanReady { units, .. } => {
                self.planned_units = *units;
                self.ended_in_stage = 0;
                self.stage_began = now;
                None
            }
            ProgressEvent::UnitEnded { .. } => {
                self.ended_units += 1;
                self.ended_in_stage += 1;
                self.line_if_due(now)
            }
            _ => None,
        }
    }

    fn line_if_due(&mut self, now: Duration) -> Option<String> {
        let waiting = self.planned_units.saturating_sub(self.ended_units);
        let is_due = now.saturating_sub(self.last_logged) >= LOG_INTERVAL;
        if !is_due || waiting == 0 || self.ended_in_stage < MIN_ENDED_UNITS {
            return None;
        }
        self.last_logged = now;
        let stage_s = now.saturating_sub(self.stage_began).as_secs();
        let left = format_clock(stage_s * waiting as u64 / self.ended_in_stage as u64);
        Some(format!("{}/{} units, about {left} left", self.ended_units, self.planned_units))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reports::progress::UnitEnding;

    /// Plans this many units in all, and then ends one at each of the times.
    fn stage(time_left: &mut TimeLeft, units: usize, began_s: u64, ends_s: &[u64]) -> Vec<String> {
        let planned = ProgressEvent::PlanReady { cells: 1, units };
        assert_eq!(time_left.observe(&planned, Duration::from_secs(began_s)), None);
        let ending = UnitEnding::Recorded;
        let ended = ProgressEvent::UnitEnded { unit: String::new(), ending, took_ms: 0 };
        let times = ends_s.iter().copied().map(Duration::from_secs);
        times.filter_map(|now| time_left.observe(&ended, now)).collect()
    }

    #[test]
    fn the_rate_of_the_latest_stage_is_logged_once_a_minute() {
        let mut time_left = TimeLeft::default();
        assert!(stage(&mut time_left, 3, 0, &[100, 200, 300]).is_empty());
        let lines = stage(&mut time_left, 23, 300, &[310, 320, 330, 340, 350, 360, 440]);
        assert_eq!(lines, ["8/23 units, about 2:30 left", "10/23 units, about 4:20 left"]);
    }

    #[test]
    fn a_short_run_has_no_estimate() {
        assert!(stage(&mut TimeLeft::default(), 7, 0, &[1, 2, 3, 4, 5, 6, 90]).is_empty());
    }
}
