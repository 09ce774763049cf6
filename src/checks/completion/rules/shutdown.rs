//! Decides when a service that outlives SIGTERM is killed. An early kill could cut off a write.

use crate::checks::completion::clock::Time;
use crate::checks::completion::limits::{SHUTDOWN_GRACE, SHUTDOWN_LIMIT};
use crate::checks::completion::tracker::Status;

#[derive(Debug)]
pub(crate) struct Grace {
    signalled: Time,
    last_work: Time,
    writes: Option<u64>,
}

impl Grace {
    pub(crate) fn begin(status: &Status) -> Self {
        Self { signalled: status.time, last_work: status.time, writes: None }
    }

    /// `writes` is the total so far.
    pub(crate) fn observe(&mut self, status: &Status, writes: u64) {
        let has_written = self.writes.replace(writes).is_some_and(|earlier| earlier != writes);
        if has_written || status.work.is_some() && !status.is_retrying {
            self.last_work = status.time;
        }
    }

    pub(crate) fn is_over(&self, status: &Status) -> bool {
        status.time.since(self.last_work).unstarved >= SHUTDOWN_GRACE
            || status.time.since(self.signalled).elapsed >= SHUTDOWN_LIMIT
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::completion::simulation::Simulation;

    /// The second of the kill, for a service that writes once a second for `writing_s`.
    fn killed_at(cpu_percent: u32, starved_s: u64, writing_s: u64) -> Option<u64> {
        let mut service = Simulation::with_delivery();
        let mut grace = Grace::begin(&service.status());
        (1..100).find(|second| {
            service.run(1, cpu_percent, starved_s);
            grace.observe(&service.status(), writing_s.min(*second));
            grace.is_over(&service.status())
        })
    }

    #[test]
    fn only_a_service_that_writes_computes_or_starves_gets_more_time() {
        assert_eq!(killed_at(0, 0, 0), Some(5));
        assert_eq!(killed_at(0, 0, 8), Some(13));
        assert_eq!(killed_at(100, 0, 0), Some(30));
        assert_eq!(killed_at(0, 1, 0), Some(30));
    }
}
