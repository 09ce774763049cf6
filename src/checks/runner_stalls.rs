//! Finds the runner's own scheduling stalls, which limit the accuracy of the durations that checks
//! measure.

use crate::evidence::History;
use crate::evidence::event::{Event, MIN_GAP_US, Record};

/// The periods in which the runner was not scheduled on time.
pub(super) struct RunnerStalls {
    /// Each stall's end time and duration, in microseconds.
    recorded: Vec<(u64, u64)>,
    /// The longest possible stall without a record. It could have happened at any time.
    unrecorded_us: u64,
}

impl RunnerStalls {
    /// `None` if the runner's health was not recorded, so that stalls cannot be ruled out.
    pub(super) fn from_history(history: &History) -> Option<Self> {
        let recorded = Vec::from_iter(recorded_stalls(history.records()));
        let largest_us = history.events().find_map(|event| match event {
            Event::Health { largest_gap_us, .. } => Some(*largest_gap_us),
            _ => None,
        })?;
        let is_largest_recorded = recorded.iter().any(|(_, length_us)| *length_us >= largest_us);
        let unrecorded_us = if is_largest_recorded { MIN_GAP_US } else { largest_us };
        Some(Self { recorded, unrecorded_us })
    }

    /// The longest stall that may overlap the interval, in microseconds.
    pub(super) fn longest_during(&self, from_us: u64, to_us: u64) -> u64 {
        let overlapping = self.recorded.iter().filter(|(end_us, length_us)| {
            *end_us >= from_us && end_us.saturating_sub(*length_us) <= to_us
        });
        overlapping.map(|(_, length_us)| *length_us).fold(self.unrecorded_us, u64::max)
    }
}

/// Each stall's end time and duration, in microseconds.
pub(super) fn recorded_stalls(records: &[Record]) -> impl Iterator<Item = (u64, u64)> {
    records.iter().filter_map(|record| match record.event {
        Event::Gap { gap_us, ended_us } => Some((ended_us, gap_us)),
        _ => None,
    })
}
