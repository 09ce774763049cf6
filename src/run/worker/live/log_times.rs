//! Notes when a log reached each length, so that a timeline can place its lines.

use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;

/// With more lines, those that were printed closest together share a time.
const MAX_SAMPLES: usize = 2048;

/// Clones share their content.
#[derive(Debug, Clone, Default)]
pub(crate) struct LogTimes(Arc<Mutex<Vec<(Instant, u64)>>>);

impl LogTimes {
    pub(super) fn note(&self, time: Instant, length: u64) {
        let mut samples = self.0.lock();
        if samples.len() == MAX_SAMPLES {
            let mut by_pause = Vec::from_iter(0..MAX_SAMPLES);
            let next_time = |index: usize| samples.get(index + 1).map_or(time, |sample| sample.0);
            by_pause.sort_by_key(|index| next_time(*index) - samples[*index].0);
            let mut kept = by_pause.split_off(MAX_SAMPLES / 2);
            kept.sort_unstable();
            *samples = kept.into_iter().map(|index| samples[index]).collect();
        }
        samples.push((time, length));
    }

    /// Each time, with the length of the log at that time.
    pub(crate) fn samples(&self) -> Vec<(Instant, u64)> {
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
        let samples = times.samples();
        assert!(samples.len() <= MAX_SAMPLES && samples.is_sorted());
        assert_eq!((samples[0], samples[samples.len() - 1].1), ((start, 1), 9999));
    }
}
