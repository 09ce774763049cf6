//! A set of time intervals, which answers questions about overlaps in logarithmic time.

/// An interval that includes both of its ends, in microseconds.
pub(super) type Period = (u64, u64);

/// The end of a period that does not end.
pub(super) const FOREVER: u64 = u64::MAX;

/// Sorted and disjoint.
#[derive(Default)]
pub(super) struct Periods(Vec<Period>);

impl Periods {
    pub(super) fn merge(mut periods: Vec<Period>) -> Self {
        periods.sort_unstable();
        let mut merged: Vec<Period> = Vec::new();
        for (start, end) in periods {
            match merged.last_mut() {
                Some((_, last_end)) if start <= *last_end => *last_end = end.max(*last_end),
                _ => merged.push((start, end)),
            }
        }
        Self(merged)
    }

    /// The first period that has not ended before `time`.
    pub(super) fn first_from(&self, time: u64) -> Option<Period> {
        self.0.get(self.0.partition_point(|(_, end)| *end < time)).copied()
    }

    /// The last period that has started by `time`.
    pub(super) fn last_by(&self, time: u64) -> Option<Period> {
        self.0[..self.0.partition_point(|(start, _)| *start <= time)].last().copied()
    }

    pub(super) fn overlaps(&self, from: u64, to: u64) -> bool {
        self.first_from(from).is_some_and(|(start, _)| start <= to)
    }
}
