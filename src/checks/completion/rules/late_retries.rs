//! Decides how long a suspected loss waits for a retry that no request and no row announces, such
//! as one from the service's own disk or memory.
//!
//! Only waiting tells such a timer from a loss, so the scenarios of a service share the result. All
//! waits end when one has lasted the longest pause in vain, and no further one begins. If a late
//! write has changed a suspected loss instead, each later one waits for itself.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::checks::completion::clock::{Span, Time};
use crate::checks::completion::decision::{Decision, Wait};
use crate::checks::completion::limits::LONGEST_PAUSE;
use crate::checks::completion::tracker::Status;
use crate::evidence::event::decision::Finish;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Suspicion {
    /// The judge may excuse it, for example by another order. A wait in vain then shows nothing
    /// about the timers that follow a real error.
    Weak,
    /// Rows are missing, with nothing in exchange.
    Strong,
}

/// The effects that a service at rest lacks.
#[derive(Debug, Clone)]
pub(crate) struct SuspectedLoss {
    pub(crate) suspicion: Suspicion,
    /// Empty if no row shows which events are affected.
    pub(crate) events: BTreeSet<String>,
    /// The labels of the tables that lack effects.
    pub(crate) tables: BTreeSet<String>,
    /// The texts of their differences. A write that leaves these as they are was no retry.
    pub(crate) differences: BTreeSet<String>,
}

/// What the scenarios of one service have shown about its late retries.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct RetryTimer {
    pub(crate) has_fired: bool,
    /// The strongest suspicion that was awaited in vain.
    confirmed: Option<Suspicion>,
}

impl RetryTimer {
    fn may_resolve(self, suspicion: Suspicion) -> bool {
        self.has_fired || self.confirmed < Some(suspicion)
    }
}

/// One scenario's wait for a late retry.
#[derive(Debug)]
pub(crate) struct RetryWait {
    pub(crate) loss: SuspectedLoss,
    began: Time,
    length: Duration,
}

impl RetryWait {
    /// `None` if the work is lost. `quiet` is the time since the last write, which counts.
    pub(crate) fn begin(
        loss: SuspectedLoss,
        quiet: Span,
        status: &Status,
        timer: RetryTimer,
    ) -> Option<Self> {
        let length = LONGEST_PAUSE.saturating_sub(quiet.unstarved);
        let is_useful = !length.is_zero() && timer.may_resolve(loss.suspicion);
        is_useful.then_some(Self { loss, began: status.time, length })
    }

    /// Takes what is still missing after a write. `None` if that write was a retry. Any other write
    /// does not lengthen the wait, or a periodic job would keep it from ending.
    pub(crate) fn after_write(
        self,
        remaining: Option<&SuspectedLoss>,
        timer: &mut RetryTimer,
    ) -> Option<Self> {
        let is_unchanged = remaining.is_some_and(|loss| loss.differences == self.loss.differences);
        timer.has_fired |= !is_unchanged;
        is_unchanged.then_some(self)
    }

    pub(crate) fn decide(&self, status: &Status, timer: &mut RetryTimer) -> Decision {
        let suspicion = self.loss.suspicion;
        if let Some(work) = status.work {
            Decision::Wait(Wait::Working(work))
        } else if status.time.since(self.began).unstarved >= self.length {
            timer.confirmed = timer.confirmed.max(Some(suspicion));
            Decision::Finished(Finish::PauseExpired)
        } else if timer.may_resolve(suspicion) {
            Decision::Wait(Wait::PendingWork)
        } else {
            Decision::Finished(Finish::Settled)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Suspicion::{Strong, Weak};
    use super::*;
    use crate::checks::completion::simulation::Simulation;

    const WAITING: Decision = Decision::Wait(Wait::PendingWork);
    const EXPIRED: Decision = Decision::Finished(Finish::PauseExpired);

    fn loss(suspicion: Suspicion, difference: &str) -> SuspectedLoss {
        let differences = BTreeSet::from([difference.to_owned()]);
        SuspectedLoss { suspicion, events: BTreeSet::new(), tables: BTreeSet::new(), differences }
    }

    /// A scenario that lacks one row.
    struct Scenario {
        service: Simulation,
        wait: RetryWait,
    }

    impl Scenario {
        /// `None` if it does not wait.
        fn after_rest(rest_s: u64, suspicion: Suspicion, timer: RetryTimer) -> Option<Self> {
            let mut service = Simulation::with_delivery();
            service.rest(rest_s);
            let status = service.status();
            let wait = RetryWait::begin(loss(suspicion, "e-1"), status.idle, &status, timer)?;
            Some(Self { service, wait })
        }

        fn waiting(suspicion: Suspicion, timer: RetryTimer) -> Self {
            Self::after_rest(6, suspicion, timer).expect("a wait")
        }

        fn rest(&mut self, length_s: u64, timer: &mut RetryTimer) -> Decision {
            self.service.rest(length_s);
            self.wait.decide(&self.service.status(), timer)
        }
    }

    #[test]
    fn only_the_first_loss_waits_and_those_beside_it_end_with_it() {
        let mut timer = RetryTimer::default();
        let mut first = Scenario::waiting(Strong, timer);
        assert_eq!(first.rest(73, &mut timer), WAITING);
        let mut second = Scenario::waiting(Strong, timer);
        assert_eq!(second.rest(0, &mut timer), WAITING);
        assert_eq!(first.rest(1, &mut timer), EXPIRED);
        assert_eq!(second.rest(1, &mut timer), Decision::Finished(Finish::Settled));
        for suspicion in [Weak, Strong] {
            assert!(Scenario::after_rest(6, suspicion, timer).is_none());
        }
    }

    #[test]
    fn after_a_late_retry_no_loss_cuts_another_wait_short() {
        for remaining in [None, Some(loss(Strong, "e-2"))] {
            let mut timer = RetryTimer::default();
            let [retried, mut lost, mut slower] =
                [Strong; 3].map(|one| Scenario::waiting(one, timer));
            assert!(retried.wait.after_write(remaining.as_ref(), &mut timer).is_none());
            assert_eq!(lost.rest(74, &mut timer), EXPIRED);
            assert_eq!(slower.rest(60, &mut timer), WAITING);
            assert_eq!(Scenario::waiting(Strong, timer).rest(73, &mut timer), WAITING);
        }
    }

    #[test]
    fn a_difference_that_may_be_excused_does_not_use_up_the_wait() {
        let mut timer = RetryTimer::default();
        assert_eq!(Scenario::waiting(Weak, timer).rest(74, &mut timer), EXPIRED);
        assert!(Scenario::after_rest(6, Weak, timer).is_none());
        assert_eq!(Scenario::waiting(Strong, timer).rest(73, &mut timer), WAITING);
    }

    #[test]
    fn an_unrelated_write_neither_shows_a_retry_nor_lengthens_the_wait() {
        let mut timer = RetryTimer::default();
        let Scenario { mut service, wait } = Scenario::waiting(Strong, timer);
        service.rest(40);
        service.write();
        let wait = wait.after_write(Some(&loss(Strong, "e-1")), &mut timer).expect("the same wait");
        assert_eq!(Scenario { service, wait }.rest(34, &mut timer), EXPIRED);
        assert!(!timer.has_fired);
    }

    #[test]
    fn an_earlier_rest_counts_and_starvation_does_not() {
        let mut timer = RetryTimer::default();
        assert!(Scenario::after_rest(80, Strong, timer).is_none());
        let mut scenario = Scenario::after_rest(45, Strong, timer).expect("a wait");
        scenario.service.run(60, 0, 60);
        assert_eq!(scenario.rest(34, &mut timer), WAITING);
        assert_eq!(scenario.rest(1, &mut timer), EXPIRED);
    }
}
