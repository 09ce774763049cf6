//! The status line of a long unit: events, rate, faults and time left.

use std::fmt;

use super::long_runs::format_clock;

const LOG_INTERVAL_S: u64 = 15;

/// A unit's progress, sent once a second.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UnitStatus {
    pub(crate) elapsed_s: u64,
    pub(crate) delivered: u64,
    /// The total number of events in the workload.
    pub(crate) events: u64,
    /// The recent delivery rate, in events per second.
    pub(crate) per_s: u64,
    pub(crate) faults_started: usize,
    /// The total number of faults, including those that have not started.
    pub(crate) faults: usize,
}

impl UnitStatus {
    /// A terminal updates one line in place, but a log keeps every line.
    pub(super) fn is_logged(&self) -> bool {
        self.elapsed_s.is_multiple_of(LOG_INTERVAL_S)
    }
}

impl fmt::Display for UnitStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { elapsed_s, delivered, events, per_s, faults_started, faults } = *self;
        write!(f, "{delivered}/{events} events, {per_s}/s")?;
        if faults > 0 {
            write!(f, ", {faults_started}/{faults} faults")?;
        }
        // The average rate includes the outages so far, so it predicts better than the recent one.
        match (events.saturating_sub(delivered) * elapsed_s).checked_div(delivered) {
            _ if delivered >= events => write!(f, ", finishing"),
            Some(remaining_s) => write!(f, ", about {} left", format_clock(remaining_s)),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_follows_the_average_rate_during_an_outage() {
        let status = |delivered, faults| {
            UnitStatus {
                elapsed_s: 30,
                delivered,
                events: 900,
                per_s: 0,
                faults_started: 2,
                faults,
            }
            .to_string()
        };
        assert_eq!(status(200, 8), "200/900 events, 0/s, 2/8 faults, about 1:45 left");
        assert_eq!(status(0, 0), "0/900 events, 0/s");
        assert_eq!(status(900, 0), "900/900 events, 0/s, finishing");
    }
}
