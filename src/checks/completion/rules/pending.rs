//! Decides how long to wait for work that is missing from the state of a service at rest. A job
//! that a killed process had leased is not lost until the lease has expired.

use std::collections::BTreeSet;
use std::time::Duration;

use super::leases::Leases;
use crate::checks::completion::clock::Span;
use crate::checks::completion::decision::{Decision, Wait};
use crate::checks::completion::limits::{
    BACKGROUND_WORK, DUE_TIME_LIMIT, LONGEST_PAUSE, PAUSE_PERCENT, SLOWNESS_FACTOR,
};
use crate::checks::completion::tracker::Status;
use crate::evidence::event::decision::{Finish, GiveUp};

/// How a service's state compares with that of its fault-free runs.
#[derive(Debug)]
pub(crate) enum Review {
    Expected,
    /// Nothing suggests that more work would remove the difference.
    Different,
    /// Events have surplus rows in a table that holds no jobs, whatever else is missing.
    Duplicated {
        /// The events whose surplus rows are copies of an expected row in the database.
        repeated: BTreeSet<String>,
    },
    Unfinished(MissingWork),
}

/// The evidence in a run's tables about the work that is missing from them.
#[derive(Debug, Default)]
pub(crate) struct MissingWork {
    /// Every event is still in some table.
    pub(crate) has_all_events: bool,
    /// The database is as without faults, so it holds no job that is still to be done.
    pub(crate) is_database_final: bool,
    /// The tables with an unfinished row that has a time, which could be a lease.
    pub(crate) leasing_tables: BTreeSet<String>,
    pub(crate) due_times: Vec<DueTime>,
}

/// A time in an unfinished row that was in the future at the last write.
#[derive(Debug)]
pub(crate) struct DueTime {
    /// As `table.column`.
    pub(crate) column: String,
    /// From the last write.
    pub(crate) delay: Duration,
    /// Finished rows have such a time too, or it is part of a document. It may be an expiry date.
    pub(crate) may_be_data: bool,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Circumstances {
    /// Whether the service has sent SQL statements since its last write.
    pub(crate) has_polled: bool,
    /// Without ACKs, nothing shows that it has finished with a message.
    pub(crate) is_self_managed: bool,
    /// The longest time for which a fault made its requests fail.
    pub(crate) longest_outage: Option<Duration>,
}

/// How long a service may go without a write, and what it means if it does.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Pause {
    pub(crate) length: Duration,
    ending: Decision,
    /// The tables in which a lease may outlast it.
    leasing_tables: BTreeSet<String>,
}

impl Pause {
    fn of(length: Duration) -> Self {
        let ending = Decision::Finished(Finish::PauseExpired);
        Self { length, ending, leasing_tables: BTreeSet::new() }
    }

    /// For a service of a pipeline that has done nothing so far. It may sleep before it subscribes,
    /// or between its polls, and would then stay untested.
    pub(crate) fn for_unknown_service() -> Self {
        Self::of(BACKGROUND_WORK)
    }

    /// For a fault-free run that may lack the writes of a timer whose period is unknown.
    pub(crate) fn for_unknown_timer() -> Self {
        Self::of(BACKGROUND_WORK)
    }

    /// If no run shows yet whether work is missing.
    pub(crate) fn without_reference(circumstances: Circumstances) -> Option<Self> {
        if circumstances.has_polled {
            return Some(Self::of(LONGEST_PAUSE));
        }
        Self::for_backoff(circumstances)
    }

    /// `None` if the work is lost.
    pub(crate) fn for_work(work: &MissingWork, circumstances: Circumstances) -> Option<Self> {
        if let Some(pause) = Self::for_due_times(&work.due_times) {
            return Some(pause);
        }
        let holds_job = work.has_all_events && !work.is_database_final;
        let may_have_lease =
            !work.leasing_tables.is_empty() || holds_job && circumstances.has_polled;
        if may_have_lease || circumstances.is_self_managed {
            let leasing_tables = work.leasing_tables.clone();
            return Some(Self { leasing_tables, ..Self::of(LONGEST_PAUSE) });
        }
        Self::for_backoff(circumstances).filter(|_| holds_job)
    }

    /// The pause after which the work is lost. `None` unless it may be leased, and each of its
    /// tables has shown how long a lease lasts.
    pub(crate) fn until_lease_end(&self, observed: &Leases) -> Option<Self> {
        let leases: Option<Vec<Duration>> =
            self.leasing_tables.iter().map(|table| observed.get(table).copied()).collect();
        let lease = leases?.into_iter().max()?;
        let ending = Decision::Finished(Finish::LeaseExpired { lease_s: lease.as_secs() });
        Some(Self { ending, ..Self::of(self.length.max(lease * PAUSE_PERCENT / 100)) })
    }

    /// An exponential backoff can sleep for as long again as its requests have failed. The error
    /// can last twice as long as planned, and the backoff has jitter.
    fn for_backoff(circumstances: Circumstances) -> Option<Self> {
        let backoff = circumstances.longest_outage? * SLOWNESS_FACTOR;
        Some(Self::of(backoff.min(LONGEST_PAUSE)))
    }

    /// The first write ends a pause, so a working service is awaited only until its earliest due
    /// time. An idle one has failed only when none is left.
    fn for_due_times(times: &[DueTime]) -> Option<Self> {
        let near = times.iter().filter(|time| time.delay <= DUE_TIME_LIMIT);
        let last_near = near.max_by_key(|time| time.delay);
        let distant = times.iter().filter(|time| time.delay > DUE_TIME_LIMIT && !time.may_be_data);
        let ending = match distant.min_by_key(|time| time.delay) {
            Some(time) => Decision::GiveUp(GiveUp::DistantDueTime {
                column: time.column.clone(),
                delay_s: time.delay.as_secs(),
            }),
            None => Decision::Finished(Finish::DueTimePassed { column: last_near?.column.clone() }),
        };
        let delay = last_near.map_or(Duration::ZERO, |time| time.delay);
        Some(Self { ending, ..Self::of(delay + LONGEST_PAUSE) })
    }

    /// `quiet` is the time since the last write.
    pub(crate) fn decide(&self, status: &Status, quiet: Span) -> Decision {
        match status.work {
            Some(work) => Decision::Wait(Wait::Working(work)),
            None if quiet.unstarved < self.length => Decision::Wait(Wait::PendingWork),
            None => self.ending.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::completion::simulation::{Simulation, seconds};

    const POLLING: Circumstances =
        Circumstances { has_polled: true, is_self_managed: false, longest_outage: None };

    fn job(due_times: &[(u64, bool)]) -> MissingWork {
        let due_time = |&(delay_s, may_be_data): &(u64, bool)| DueTime {
            column: String::from("jobs.due"),
            delay: seconds(delay_s),
            may_be_data,
        };
        let due_times = due_times.iter().map(due_time).collect();
        MissingWork { has_all_events: true, due_times, ..MissingWork::default() }
    }

    /// The second in which the wait for an idle service ends, and how.
    fn end_of(work: &MissingWork, circumstances: Circumstances) -> Option<(u64, Decision)> {
        let pause = Pause::for_work(work, circumstances)?;
        let mut service = Simulation::with_delivery();
        (1..1000).find_map(|second| {
            service.rest(1);
            let decision = pause.decide(&service.status(), service.status().idle);
            (!decision.is_long_wait()).then_some((second, decision))
        })
    }

    #[test]
    fn a_lease_of_five_minutes_is_awaited() {
        let passed = Finish::DueTimePassed { column: String::from("jobs.due") };
        let work = job(&[(10, false), (300, true), (86_400, true)]);
        assert_eq!(end_of(&work, POLLING), Some((380, Decision::Finished(passed))));
    }

    #[test]
    fn a_distant_due_time_is_named_after_the_usual_pause() {
        let reason = GiveUp::DistantDueTime { column: String::from("jobs.due"), delay_s: 3599 };
        assert!(reason.to_string().contains("due in 60 min (jobs.due)"), "{reason}");
        assert_eq!(end_of(&job(&[(3599, false)]), POLLING), Some((80, Decision::GiveUp(reason))));
    }

    #[test]
    fn a_leased_job_is_lost_only_if_its_own_table_has_shown_the_lease() {
        let leasing_tables = BTreeSet::from([String::from("jobs")]);
        let pause = Pause::for_work(&MissingWork { leasing_tables, ..job(&[]) }, POLLING).unwrap();
        let leases = |table: &str, lease_s| Leases::from([(table.to_owned(), seconds(lease_s))]);
        for (lease_s, length_s) in [(15, 80), (60, 90)] {
            let for_lease = pause.until_lease_end(&leases("jobs", lease_s)).unwrap();
            assert_eq!(for_lease.length, seconds(length_s));
            assert_eq!(for_lease.ending, Decision::Finished(Finish::LeaseExpired { lease_s }));
        }
        assert_eq!(pause.until_lease_end(&leases("outbox", 15)), None);
        let distant = Pause::for_work(&job(&[(3599, false)]), POLLING).unwrap();
        assert_eq!(distant.until_lease_end(&leases("jobs", 15)), None);
    }

    #[test]
    fn without_a_due_time_only_polling_or_an_outage_is_a_reason_to_wait() {
        let expired = |second| Some((second, Decision::Finished(Finish::PauseExpired)));
        let silent = Circumstances::default();
        let after_outage = Circumstances { longest_outage: Some(seconds(5)), ..silent };
        assert_eq!(end_of(&job(&[]), POLLING), expired(80));
        assert_eq!(end_of(&job(&[]), after_outage), expired(15));
        assert_eq!(end_of(&job(&[]), silent), None);
        assert_eq!(end_of(&MissingWork::default(), POLLING), None);
    }
}
