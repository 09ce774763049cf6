//! Decides when a service that writes nothing has come to rest.

use std::time::Duration;

use crate::checks::completion::clock::Span;
use crate::checks::completion::decision::{Decision, Wait};
use crate::checks::completion::limits::{
    BACKGROUND_WORK, BRIEF_REST, GROUP_EVENTS, PAUSE_PERCENT, PROGRESS_WRITES, SERIAL_BUDGET,
};
use crate::checks::completion::tracker::Status;
use crate::evidence::event::decision::{Finish, GiveUp, Work};

/// The rest that outlasts each pause of the serial runs.
fn learned_rest(status: &Status) -> Duration {
    status.footprint_pause * PAUSE_PERCENT / 100
}

/// `configured` is `--settle` or its default.
pub(crate) fn settle_time(status: &Status, configured: Duration) -> Duration {
    configured.max(learned_rest(status))
}

/// A write that ended a pause of a fault-free run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Resumption {
    pause: Duration,
    /// At least that pause. In a burst, all the rest since the first delivery. In a serial run, the
    /// time since the same timer may have fired before.
    delay: Duration,
}

impl Resumption {
    /// `None` unless the service rested, and so waited for a timer. A timer follows the clock, even
    /// if a busy machine leaves the service little rest.
    pub(crate) fn after(pause: Span, status: &Status) -> Option<Self> {
        let delay =
            pause.elapsed.max(status.since_rare_write.unwrap_or(status.rest_while_handling));
        (pause.rested > BRIEF_REST).then_some(Self { pause: pause.elapsed, delay })
    }

    /// The settle time that the serial runs would have needed, if they may have ended too soon for
    /// such a write. A longer delay than they can afford is left to the user.
    pub(crate) fn needed_settle_time(
        self,
        status: &Status,
        configured: Duration,
    ) -> Option<Duration> {
        let is_unexplained = self.pause > learned_rest(status);
        let is_late = self.delay > configured && self.delay <= SERIAL_BUDGET;
        (is_unexplained && is_late).then(|| self.delay * PAUSE_PERCENT / 100)
    }
}

/// Whether the service has rested for so long that no more requests are expected.
pub(crate) fn is_idle(status: &Status, settle_time: Duration) -> bool {
    let required = match status.work {
        None => settle_time,
        Some(Work::Computation) if status.is_retrying => settle_time,
        Some(Work::Transaction) => settle_time + BACKGROUND_WORK,
        Some(Work::Call | Work::Computation) => return false,
    };
    status.standstill > required
}

/// Whether writes have stopped for long enough that a snapshot is worth its cost. It should be
/// ready when the brief rest ends.
pub(crate) fn is_snapshot_due(quiet: Span) -> bool {
    quiet.unstarved >= BRIEF_REST / 2
}

/// How far a service has got with its `events`, from the writes to each table. The result has an
/// upper bound, so a timer that never stops cannot keep a unit running.
pub(crate) fn written_groups(writes_by_table: impl Iterator<Item = u64>, events: u32) -> u64 {
    let most_writes = u64::from(events) * u64::from(PROGRESS_WRITES);
    writes_by_table.map(|writes| writes.min(most_writes) / GROUP_EVENTS as u64).sum()
}

/// A period without a write.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Rest {
    pub(crate) quiet: Span,
    pub(crate) settle_time: Duration,
    /// False with `--settle`, or with duplicates, which may be processed after the expected writes.
    pub(crate) may_be_brief: bool,
    pub(crate) is_serial_run: bool,
    pub(crate) has_expected_state: bool,
    /// For a negative control, whose state no other run has.
    pub(crate) has_expected_writes: bool,
    /// Whether a repeated row of this unit has decided the run.
    pub(crate) has_repeated_row: bool,
}

impl Rest {
    /// The rest that other evidence makes sufficient.
    pub(crate) fn shortcut(&self, status: &Status) -> Option<(Duration, Finish)> {
        if self.has_repeated_row {
            Some((BRIEF_REST, Finish::RepeatedRow))
        } else if !self.may_be_brief {
            None
        } else if self.has_expected_state {
            Some((BRIEF_REST, Finish::ExpectedState))
        } else if self.has_expected_writes {
            Some((BRIEF_REST, Finish::ExpectedWrites))
        } else if self.is_serial_run && status.are_footprints_alike {
            Some((BRIEF_REST.max(learned_rest(status)), Finish::AlikeFootprints))
        } else {
            None
        }
    }

    /// Why the service has finished, unless it has work.
    pub(crate) fn finish(&self, status: &Status) -> Option<Finish> {
        match self.shortcut(status) {
            Some((time, reason)) if self.quiet.unstarved >= time => Some(reason),
            _ => (self.quiet.rested >= self.settle_time).then_some(Finish::Settled),
        }
    }

    /// Whether any work has lasted so long that it may be how the service idles: it spins, or keeps
    /// a row locked.
    pub(crate) fn is_overdue(&self) -> bool {
        self.quiet.unstarved >= self.settle_time + BACKGROUND_WORK
    }

    /// `lacks_nothing` is whether no write is known to be missing. It matters only when overdue.
    pub(crate) fn decide(&self, status: &Status, lacks_nothing: bool) -> Decision {
        let Some(work) = status.work else {
            return self.finish(status).map_or(Decision::Wait(Wait::Resting), Decision::Finished);
        };
        let may_be_idling = match work {
            Work::Call => false,
            // After a fault, any computation may be recovery.
            Work::Computation => self.is_serial_run,
            // A handler that recognises a duplicate may return without ending its transaction.
            Work::Transaction => self.is_serial_run || lacks_nothing,
        };
        if may_be_idling && self.is_overdue() {
            Decision::Finished(Finish::IdleActivity)
        } else {
            Decision::Wait(Wait::Working(work))
        }
    }

    /// Why it has not come to rest by the deadline.
    pub(crate) fn at_deadline(&self, status: &Status) -> GiveUp {
        match status.work {
            Some(work) => GiveUp::Busy(work),
            None if self.quiet.elapsed > self.settle_time => GiveUp::Starved,
            None => GiveUp::StillWriting,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::completion::limits::DEFAULT_SETTLE;
    use crate::checks::completion::observation::Observation;
    use crate::checks::completion::simulation::{Simulation, seconds};

    fn unit() -> Rest {
        Rest { may_be_brief: true, ..Rest::default() }
    }

    /// The second in which the wait ends, and why.
    fn end_of(mut service: Simulation, rest: Rest, cpu_percent: u32) -> Option<(u64, Finish)> {
        (1..100).find_map(|second| {
            service.run(1, cpu_percent, 0);
            let status = service.status();
            let settle_time = settle_time(&status, DEFAULT_SETTLE);
            let rest = Rest { quiet: status.idle, settle_time, ..rest };
            match rest.decide(&status, false) {
                Decision::Finished(reason) => Some((second, reason)),
                _ => None,
            }
        })
    }

    fn observing(observation: Observation<'_>) -> Simulation {
        let mut service = Simulation::with_delivery();
        service.observe(observation);
        service
    }

    #[test]
    fn only_the_expected_state_without_duplicates_ends_a_scenario_quickly() {
        let end = |rest| end_of(Simulation::with_delivery(), rest, 0);
        let expected = Rest { has_expected_state: true, ..unit() };
        assert_eq!(end(expected), Some((1, Finish::ExpectedState)));
        assert_eq!(end(Rest { may_be_brief: false, ..expected }), Some((6, Finish::Settled)));
        assert_eq!(end(unit()), Some((6, Finish::Settled)));
    }

    #[test]
    fn a_repeated_row_that_decides_the_run_needs_only_a_brief_rest() {
        let repeated = Rest { has_repeated_row: true, ..Rest::default() };
        assert_eq!(
            end_of(Simulation::with_delivery(), repeated, 0),
            Some((1, Finish::RepeatedRow))
        );
    }

    #[test]
    fn a_flush_interval_lengthens_the_settle_time() {
        let flushing = || observing(Observation::FootprintPause(seconds(20)));
        assert_eq!(end_of(flushing(), unit(), 0), Some((30, Finish::Settled)));
        let mut service = flushing();
        service.rest(25);
        let status = service.status();
        assert!(!is_idle(&status, settle_time(&status, DEFAULT_SETTLE)));
    }

    #[test]
    fn a_backlog_gets_further_with_each_group_but_an_endless_counter_does_not() {
        let groups = |writes: [u64; 2], events| written_groups(writes.into_iter(), events);
        assert_eq!(groups([2000, 1549], 2000), groups([2000, 1500], 2000));
        assert!(groups([2000, 1550], 2000) > groups([2000, 1500], 2000));
        assert_eq!(groups([2000, 90_000], 2000), groups([2000, 6000], 2000));
        assert_eq!(groups([10, 90_000], 10), 0);
    }

    #[test]
    fn alike_footprints_end_a_serial_run_after_their_own_pause() {
        let serial = Rest { is_serial_run: true, ..unit() };
        let alike = || observing(Observation::FootprintsAlike);
        assert_eq!(end_of(alike(), serial, 0), Some((1, Finish::AlikeFootprints)));
        let mut pausing = alike();
        pausing.observe(Observation::FootprintPause(seconds(2)));
        assert_eq!(end_of(pausing, serial, 0), Some((3, Finish::AlikeFootprints)));
    }

    #[test]
    fn a_late_write_of_a_burst_needs_more_time_unless_the_serial_runs_have_shown_it() {
        for (pause_s, rested_s, total_rest_s, footprint_pause_s, needed_s) in [
            (10, 10, 10, 0, Some(15)),
            (5, 5, 10, 0, Some(15)),
            (14, 4, 4, 0, Some(21)),
            (14, 1, 1, 0, None),
            (4, 4, 4, 0, None),
            (2, 2, 20, 2, None),
            (10, 10, 10, 9, None),
            (60, 60, 60, 0, None),
        ] {
            let rested = seconds(rested_s);
            let pause = Span { elapsed: seconds(pause_s), unstarved: rested, rested };
            let mut status = Simulation::with_delivery().status();
            status.rest_while_handling = seconds(total_rest_s);
            status.footprint_pause = seconds(footprint_pause_s);
            let write = Resumption::after(pause, &status);
            let needed = write.and_then(|write| write.needed_settle_time(&status, seconds(6)));
            assert_eq!(needed, needed_s.map(seconds), "{pause:?}");
        }
    }

    #[test]
    fn a_late_write_of_a_serial_run_shows_the_period_since_its_rare_write() {
        let mut service = Simulation::with_delivery();
        service.rest(8);
        service.write();
        service.observe(Observation::RareWrite(Some(seconds(5))));
        service.rest(5);
        let status = service.status();
        let write = Resumption::after(status.idle, &status).expect("a rest");
        assert_eq!(write.needed_settle_time(&status, DEFAULT_SETTLE), Some(seconds(15)));
    }

    #[test]
    fn only_a_serial_run_takes_lasting_work_for_idling_and_never_a_call() {
        let serial = Rest { is_serial_run: true, ..unit() };
        let idling = Some((26, Finish::IdleActivity));
        assert_eq!(end_of(Simulation::with_delivery(), serial, 100), idling);
        assert_eq!(end_of(Simulation::with_delivery(), unit(), 100), None);
        assert_eq!(end_of(observing(Observation::Transactions(1)), serial, 0), idling);
        assert_eq!(end_of(observing(Observation::Transactions(1)), unit(), 0), None);
        assert_eq!(end_of(observing(Observation::CallBegan), serial, 0), None);
    }
}
