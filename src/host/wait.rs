//! Polls for a condition until a deadline. A timeout names the condition and the last observation.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Progress can extend a deadline to this multiple of its original limit.
pub(crate) const MAX_DEADLINE_FACTOR: u32 = 3;

/// Whole milliseconds, the unit of histories and reports.
pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

pub(crate) fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

/// A deadline that progress extends, because a busy machine is slow. Work that makes no progress
/// for half the limit counts as stuck.
#[derive(Debug, Clone)]
pub struct Deadline {
    at: Arc<Mutex<Instant>>,
    /// The time that is granted after each sign of progress.
    extension: Duration,
    hard_limit: Arc<Mutex<Instant>>,
    /// The time that did not count. It is added to `at` and `hard_limit`.
    postponement: Arc<Mutex<Duration>>,
}

impl Deadline {
    /// Expires after `limit`, unless it is extended.
    pub(crate) fn within(limit: Duration) -> Self {
        let now = Instant::now();
        let at = Arc::new(Mutex::new(now + limit));
        let hard_limit = Arc::new(Mutex::new(now + limit * MAX_DEADLINE_FACTOR));
        Self { at, extension: limit / 2, hard_limit, postponement: Arc::default() }
    }

    pub(crate) fn note_progress(&self) {
        let extended = Instant::now() + self.extension - self.postponement();
        let mut at = self.at.lock();
        *at = extended.clamp(*at, self.hard_limit());
    }

    /// The current expiry time.
    pub fn at(&self) -> Instant {
        let at = *self.at.lock();
        at + self.postponement()
    }

    fn hard_limit(&self) -> Instant {
        *self.hard_limit.lock()
    }

    /// Like progress, but the hard limit starts again too. Work that has a fixed number of
    /// milestones still ends, however slow the machine is.
    pub(crate) fn note_milestone(&self) {
        let limit = self.extension * 2;
        let renewed = Instant::now() + limit * MAX_DEADLINE_FACTOR - self.postponement();
        let mut hard_limit = self.hard_limit.lock();
        *hard_limit = renewed.max(*hard_limit);
        drop(hard_limit);
        self.note_progress();
    }

    fn postponement(&self) -> Duration {
        *self.postponement.lock()
    }

    /// Gives back time that the work could not use, in total up to three times the limit.
    pub(crate) fn postpone(&self, lost: Duration) {
        let limit = self.extension * 2;
        let mut total = self.postponement.lock();
        *total = (*total + lost).min(limit * MAX_DEADLINE_FACTOR);
    }

    /// A deadline at `end` that is postponed together with this one, but ignores progress.
    pub(crate) fn timer(&self, end: Instant) -> Self {
        let postponement = Arc::clone(&self.postponement);
        Self { postponement, ..Self::from(end - self.postponement()) }
    }
}

impl From<Instant> for Deadline {
    fn from(end: Instant) -> Self {
        let at = Arc::new(Mutex::new(end));
        let hard_limit = Arc::new(Mutex::new(end));
        Self { at, extension: Duration::ZERO, hard_limit, postponement: Arc::default() }
    }
}

/// The result of checking a condition once.
#[derive(Debug)]
pub enum PollOutcome<T> {
    Done(T),
    /// Describes the current state, for the timeout error.
    NotYet(String),
}

impl PollOutcome<()> {
    /// `Done` if the condition is met, and otherwise `NotYet` with the observation.
    pub(crate) fn when<S: Into<String>>(is_met: bool, observation: impl FnOnce() -> S) -> Self {
        if is_met { Self::Done(()) } else { Self::NotYet(observation().into()) }
    }
}

/// A condition did not become true in time.
#[derive(Debug, Clone, thiserror::Error)]
#[error("waited {} ms for {what}; last seen: {last_seen}", waited.as_millis())]
pub struct WaitError {
    /// Describes the condition.
    pub(crate) what: String,
    pub(crate) waited: Duration,
    pub(crate) last_seen: String,
}

/// Calls `poll` at each interval until it returns `Done` or the deadline passes. It is called at
/// least once, and once more at the deadline. A call that hangs is cancelled at the deadline.
pub async fn until<T, F, Fut>(
    condition: &str,
    deadline: impl Into<Deadline>,
    interval: Duration,
    mut poll: F,
) -> Result<T, WaitError>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = PollOutcome<T>>,
{
    let deadline: Deadline = deadline.into();
    let started = Instant::now();
    let mut last_seen = String::from("nothing (the first poll did not return)");
    let error = |last_seen: String| WaitError {
        what: condition.to_owned(),
        waited: started.elapsed(),
        last_seen,
    };
    loop {
        // A poll may start just before the deadline, so it gets one more interval to return.
        let timeout = deadline.at().saturating_duration_since(Instant::now()) + interval;
        match tokio::time::timeout(timeout, poll()).await {
            Ok(PollOutcome::Done(value)) => return Ok(value),
            Ok(PollOutcome::NotYet(state)) => last_seen = state,
            Err(_) => return Err(error(format!("{last_seen} (a later poll did not return)"))),
        }
        if Instant::now() >= deadline.at() {
            return Err(error(last_seen));
        }
        tokio::time::sleep(interval).await;
    }
}

/// Waits for a condition that needs no request, and whose timeout is no error.
pub(crate) async fn is_met_by(
    deadline: impl Into<Deadline>,
    interval: Duration,
    is_met: impl Fn() -> bool,
) -> bool {
    let poll = || std::future::ready(PollOutcome::when(is_met(), String::new));
    until("a condition", deadline, interval, poll).await.is_ok()
}

/// Sleeps for a fault that has a duration, or before a retry. To wait for a condition, use `until`.
pub(crate) async fn sleep_until(end: Instant) {
    tokio::time::sleep_until(end.into()).await;
}

/// Blocks the thread. Used only to measure the runner's own scheduling delay.
pub(crate) fn sleep_blocking(period: Duration) {
    std::thread::sleep(period);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_value_is_returned_once_the_condition_is_true() {
        let mut polls = 0_u32;
        let value = until("three polls", soon(), Duration::from_millis(1), || {
            polls += 1;
            let state = if polls < 3 {
                PollOutcome::NotYet(polls.to_string())
            } else {
                PollOutcome::Done(polls)
            };
            async move { state }
        })
        .await;
        assert_eq!(value.expect("reached"), 3);
    }

    #[tokio::test]
    async fn a_timeout_reports_the_last_observation() {
        let error = until("rain", Instant::now(), Duration::from_millis(1), || async {
            PollOutcome::<()>::NotYet(String::from("sun"))
        })
        .await
        .expect_err("never");
        assert!(error.to_string().contains("for rain; last seen: sun"), "{error}");
    }

    #[tokio::test]
    async fn a_poll_that_hangs_is_cancelled() {
        let error = until("an answer", Instant::now(), Duration::from_millis(1), || {
            std::future::pending::<PollOutcome<()>>()
        })
        .await
        .expect_err("never");
        assert!(error.to_string().contains("did not return"), "{error}");
    }

    #[test]
    fn progress_extends_a_deadline_up_to_its_hard_limit() {
        let deadline = Deadline::within(Duration::from_secs(60));
        let first = deadline.at();
        deadline.note_progress();
        assert_eq!(deadline.at(), first, "half a limit from now is earlier");
        let due = Deadline::within(Duration::ZERO);
        let hard_limit = Arc::new(Mutex::new(first));
        let due = Deadline { extension: Duration::from_secs(30), hard_limit, ..due };
        due.note_progress();
        assert!(due.at() > Instant::now() && due.at() < first);
        let due = Deadline { extension: Duration::from_secs(90), ..due };
        due.note_progress();
        assert_eq!(due.at(), first);
        due.note_milestone();
        assert!(due.at() > first);
    }

    #[test]
    fn lost_time_postpones_a_deadline_and_its_timers_up_to_a_limit() {
        let deadline = Deadline::within(Duration::from_secs(60));
        let first = deadline.at();
        deadline.postpone(Duration::from_secs(10));
        let timer = deadline.timer(first);
        assert_eq!(timer.at(), first);
        deadline.postpone(Duration::from_secs(1000));
        assert_eq!(deadline.at(), first + Duration::from_secs(180));
        assert_eq!(timer.at(), first + Duration::from_secs(170));
    }

    fn soon() -> Instant {
        Instant::now() + Duration::from_secs(5)
    }
}
