//! Notes when a log reached each length, so that a timeline can place its lines.

use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;

/// With more lines, those that were printed closest together share a time.
const MAX_MARKS: usize = 2048;

/// Clones share their content.
#[derive(Debug, Clone, Default)]
pub(crate) struct LogTimes(Arc<Mutex<Vec<(Instant, u64)>>>);

impl LogTimes {
    pub(super) fn note(&self, time: Instant, length: u64) {
        let mut marks = self.0.lock();
        if marks.len() == MAX_MARKS {
            let mut by_pause = Vec::from_iter(0..MAX_MARKS);
            let next_time = |index: usize| marks.get(index + 1).map_or(time, |mark| mark.0);
            by_pause.sort_by_key(|index| next_time(*index) - marks[*index].0);
            let mut kept = by_pause.split_off(MAX_MARKS / 2);
            kept.sort_unstable();
            *marks = kept.into_iter().map(|index| marks[index]).collect();
        }
        marks.push((time, length));
    }

    /// Each time, with the length of the log at that time.
    pub(crate) fn marks(&self) -> Vec<(Instant, u64)> {
        self.0.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_flood_of_lines_does_not_displace_the_time_of_an_earlier_one() {
        let (times, start) = (LogTimes::default(), Instant::now());
        times.note(start, 1);
        for length in 2..10_000 {
            times.note(start + Duration::from_micros(1_000_000 + length), length);
        }
        let marks = times.marks();
        assert!(marks.len() <= MAX_MARKS && marks.is_sorted());
        assert_eq!((marks[0], marks[marks.len() - 1].1), ((start, 1), 9999));
    }
}
