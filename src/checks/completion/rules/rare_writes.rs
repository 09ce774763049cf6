//! Finds the writes of a serial run that may be a slow timer's. One that fires between quick events
//! causes no pause, and the run would end before it has served the remaining events.

use std::time::Duration;

use super::serial::Writes;
use crate::checks::completion::limits::DEFAULT_SETTLE;

/// The writes while one event ran alone.
#[derive(Debug)]
pub(crate) struct StepWrites {
    pub(crate) writes: Writes,
    /// The tables whose writes are not known to be the handler's own.
    pub(crate) unexplained: Vec<String>,
    /// Since any fixed origin.
    pub(crate) last_write: Duration,
}

/// When a table last had more writes than usual, if it never had them twice within the settle time.
pub(crate) fn latest(steps: &[StepWrites]) -> Option<Duration> {
    let labels = steps.iter().flat_map(|step| &step.unexplained);
    labels.filter_map(|label| latest_of_table(steps, label)).max()
}

fn latest_of_table(steps: &[StepWrites], label: &String) -> Option<Duration> {
    let count = |step: &StepWrites| step.writes.get(label).copied().unwrap_or(0);
    let usual = steps.iter().map(count).min()?;
    let unusual =
        steps.iter().filter(|step| count(step) > usual && step.unexplained.contains(label));
    let times = Vec::from_iter(unusual.map(|step| step.last_write));
    let is_rare = times.windows(2).all(|pair| pair[1].saturating_sub(pair[0]) > DEFAULT_SETTLE);
    times.last().copied().filter(|_| is_rare)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::completion::simulation::seconds;

    #[test]
    fn only_further_writes_that_are_far_apart_may_be_a_timers() {
        for (counts, is_unexplained, expected_s) in [
            ([1, 1, 1, 1], true, None),
            ([0, 1, 0, 0], true, Some(7)),
            ([0, 1, 0, 0], false, None),
            ([1, 1, 4, 1], true, Some(8)),
            ([1, 0, 1, 0], true, Some(8)),
            ([0, 1, 0, 1], true, None),
        ] {
            let steps = counts.into_iter().zip([0, 7, 8, 9]).map(|(count, at_s)| StepWrites {
                writes: Writes::from_iter((count > 0).then(|| (String::from("totals"), count))),
                unexplained: Vec::from_iter(is_unexplained.then(|| String::from("totals"))),
                last_write: seconds(at_s),
            });
            assert_eq!(latest(&Vec::from_iter(steps)), expected_s.map(seconds), "{counts:?}");
        }
    }
}
