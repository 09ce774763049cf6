//! Tells from a history how long a unit's processes waited for a CPU.

use super::event::{Event, Record};

#[derive(Debug, Clone, Copy)]
struct Period {
    from_us: u64,
    to_us: u64,
    starved_us: u64,
}

/// The periods with starvation, in order. They do not overlap.
#[derive(Debug, Clone, Default)]
pub(crate) struct Starvation(Vec<Period>);

impl Starvation {
    pub(crate) fn of_all_processes(records: &[Record]) -> Self {
        Self::read(records, true)
    }

    /// Leaves out the processes that were starting, which delay no message that another one has.
    pub(crate) fn of_ready_processes(records: &[Record]) -> Self {
        Self::read(records, false)
    }

    fn read(records: &[Record], includes_starting: bool) -> Self {
        let periods = records.iter().filter_map(|record| match record.event {
            Event::Starved { period_us, starved_us, while_ready_us } => Some(Period {
                from_us: record.at_us.saturating_sub(period_us),
                to_us: record.at_us,
                starved_us: if includes_starting { starved_us } else { while_ready_us },
            }),
            _ => None,
        });
        Self(periods.collect())
    }

    pub(crate) fn is_recorded(&self) -> bool {
        !self.0.is_empty()
    }

    /// The most microseconds of an interval that can have been starved.
    pub(crate) fn during(&self, from_us: u64, to_us: u64) -> u64 {
        let later = &self.0[self.0.partition_point(|period| period.to_us <= from_us)..];
        let starved_us = |period: &Period| {
            let overlap_us = period.to_us.min(to_us).saturating_sub(period.from_us.max(from_us));
            overlap_us.min(period.starved_us)
        };
        later.iter().take_while(|period| period.from_us < to_us).map(starved_us).sum()
    }

    /// The starved microseconds of the worst period that overlaps an interval.
    pub(crate) fn peak_during(&self, from_us: u64, to_us: u64) -> u64 {
        let later = &self.0[self.0.partition_point(|period| period.to_us <= from_us)..];
        let overlapping = later.iter().take_while(|period| period.from_us < to_us);
        overlapping.map(|period| period.starved_us).max().unwrap_or(0)
    }

    /// The starved microseconds in the worst interval of this length.
    pub(crate) fn worst_within(&self, length_us: u64) -> u64 {
        let ending_with =
            |period: &Period| self.during(period.to_us.saturating_sub(length_us), period.to_us);
        self.0.iter().map(ending_with).max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_starvation_that_overlaps_an_interval_counts() {
        let event = Event::Starved { period_us: 100, starved_us: 60, while_ready_us: 10 };
        let records = [100, 200, 900].map(|at_us| Record { seq: 0, at_us, event: event.clone() });
        let starvation = Starvation::of_all_processes(&records);
        assert_eq!(starvation.during(80, 200), 80);
        assert_eq!(starvation.during(200, 800), 0);
        assert_eq!(starvation.worst_within(300), 120);
        assert_eq!(Starvation::of_ready_processes(&records).during(0, 900), 30);
    }
}
