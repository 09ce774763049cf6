//! The one way to wait: a named condition, a deadline, and what was last seen when it ran out.
//! A probe comes in and is asked again and again; its value or a `WaitError` comes out.
//! It must never be used to let time pass: whoever waits names what must become true.

use std::future::Future;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How many times as long as its limit something may take that goes forward all the time.
pub const SLOWEST: u32 = 3;

/// Whole milliseconds, as histories and reports have them.
pub fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// When something is given up. It moves away while things go forward: a busy machine is slow, but
/// what has stopped for half the limit will not come.
#[derive(Debug, Clone)]
pub struct Deadline {
    at: Arc<Mutex<Instant>>,
    patience: Duration,
    last: Instant,
}

impl Deadline {
    /// Given up after `limit`, or up to [`SLOWEST`] times as late.
    pub fn within(limit: Duration) -> Self {
        let now = Instant::now();
        let at = Arc::new(Mutex::new(now + limit));
        Self { at, patience: limit / 2, last: now + limit * SLOWEST }
    }

    /// Something has come nearer to its end.
    pub fn went_forward(&self) {
        let mut at = self.at.lock().unwrap_or_else(PoisonError::into_inner);
        *at = (Instant::now() + self.patience).clamp(*at, self.last);
    }

    /// The moment, as things stand.
    pub fn at(&self) -> Instant {
        *self.at.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether it can move no further: what is given up now was not still.
    pub fn is_last(&self) -> bool {
        self.at() == self.last
    }
}

impl From<Instant> for Deadline {
    fn from(at: Instant) -> Self {
        Self { at: Arc::new(Mutex::new(at)), patience: Duration::ZERO, last: at }
    }
}

/// What a probe saw.
#[derive(Debug)]
pub enum Seen<T> {
    /// The condition holds.
    Done(T),
    /// It does not hold yet; what was seen instead, for the error.
    NotYet(String),
}

impl Seen<()> {
    /// `Done` if the condition is met, and otherwise `NotYet` with the observation.
    pub(crate) fn when<S: Into<String>>(is_met: bool, observation: impl FnOnce() -> S) -> Self {
        if is_met { Self::Done(()) } else { Self::NotYet(observation().into()) }
    }
}

/// A condition that did not become true in time.
#[derive(Debug, Clone, thiserror::Error)]
#[error("waited {} ms for {what}; last seen: {last_seen}", waited.as_millis())]
pub struct WaitError {
    pub what: String,
    pub waited: Duration,
    pub last_seen: String,
}

/// Asks `probe` every `every` until it says `Done`, at most until `deadline`; it is always asked at
/// least once, and once more at the deadline. A probe that hangs is cut off at the deadline.
///
/// # Errors
/// When the deadline passes; the error says what was last seen.
pub async fn until<T, F, Fut>(
    what: &str,
    deadline: impl Into<Deadline>,
    every: Duration,
    mut probe: F,
) -> Result<T, WaitError>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Seen<T>>,
{
    let (deadline, started) = (deadline.into(), Instant::now());
    let mut last_seen = String::from("nothing (the first poll did not return)");
    let error = |last_seen: String| WaitError {
        what: what.to_owned(),
        waited: started.elapsed(),
        last_seen,
    };
    loop {
        // A look may begin just before the deadline; it gets a moment to return.
        let patience = deadline.at().saturating_duration_since(Instant::now()) + every;
        match tokio::time::timeout(patience, probe()).await {
            Ok(Seen::Done(value)) => return Ok(value),
            Ok(Seen::NotYet(seen)) => last_seen = seen,
            Err(_) => return Err(error(format!("{last_seen} (a later poll did not return)"))),
        }
        if Instant::now() >= deadline.at() {
            return Err(error(last_seen));
        }
        tokio::time::sleep(every).await;
    }
}

/// Lets time pass, for a fault that is a length of time (a link that is late, or down for a while),
/// or before another try of what has just failed. Nothing becomes true by it.
pub async fn late(until: Instant) {
    tokio::time::sleep_until(until.into()).await;
}

/// One period of a clock that measures the runner itself (the health track); it waits for nothing.
pub fn tick(period: Duration) {
    std::thread::sleep(period);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_value_comes_out_once_the_condition_holds() {
        let mut looks = 0;
        let value = until("three looks", soon(), Duration::from_millis(1), || {
            looks += 1;
            let seen = if looks < 3 { Seen::NotYet(format!("{looks}")) } else { Seen::Done(looks) };
            async move { seen }
        })
        .await;
        assert_eq!(value.expect("reached"), 3);
    }

    #[tokio::test]
    async fn the_error_says_what_was_last_seen() {
        let error = until("rain", Instant::now(), Duration::from_millis(1), || async {
            Seen::<()>::NotYet(String::from("sun"))
        })
        .await
        .expect_err("never");
        assert!(error.to_string().contains("for rain; last seen: sun"), "{error}");
    }

    #[tokio::test]
    async fn a_probe_that_hangs_is_cut_off() {
        let error = until("an answer", Instant::now(), Duration::from_millis(1), || {
            std::future::pending::<Seen<()>>()
        })
        .await
        .expect_err("never");
        assert!(error.to_string().contains("did not return"), "{error}");
    }

    #[test]
    fn a_deadline_moves_away_while_things_go_forward_and_not_without_end() {
        let deadline = Deadline::within(Duration::from_secs(60));
        let first = deadline.at();
        deadline.went_forward();
        assert_eq!(deadline.at(), first, "half a limit from now is earlier");
        let late = Deadline::within(Duration::ZERO);
        let late = Deadline { patience: Duration::from_secs(30), last: first, ..late };
        late.went_forward();
        assert!(late.at() > Instant::now() && !late.is_last());
        let late = Deadline { patience: Duration::from_secs(90), ..late };
        late.went_forward();
        assert!(late.is_last() && late.at() == first);
    }

    fn soon() -> Instant {
        Instant::now() + Duration::from_secs(5)
    }
}
