//! Compares values that contain times. A service reads the clock while its unit runs, so a time may
//! differ between two runs by as much as the runs do, and no more.

use std::sync::LazyLock;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use regex::Regex;

use crate::evidence::History;
use crate::evidence::event::Event;

const SECOND_MS: i64 = 1000;
const MINUTE_MS: i64 = 60 * SECOND_MS;
const HOUR_MS: i64 = 60 * MINUTE_MS;
const DAY_MS: i64 = 24 * HOUR_MS;
const YEAR_MS: i64 = 365 * DAY_MS;
/// Allows for a backoff or jitter that a fault added to a stored time.
pub(super) const SLACK_MS: i64 = 30 * SECOND_MS;

static ISO_8601: LazyLock<Regex> = LazyLock::new(|| {
    let time = r"[T ]\d{2}:\d{2}(:\d{2}(\.\d+)?)?(Z|[+-]\d{2}(:?\d{2})?)?";
    Regex::new(&format!(r"\d{{4}}-\d{{2}}-\d{{2}}({time})?")).expect("a valid pattern")
});

/// When a unit ran, in milliseconds since 1970.
#[derive(Debug, Clone, Copy)]
pub(super) struct Period {
    start_ms: i64,
    end_ms: i64,
}

impl Period {
    pub(super) fn of(history: &History) -> Option<Self> {
        let (first, last) = (history.records().first()?, history.records().last()?);
        let Event::Unit { began_ms: Some(start_ms), .. } = first.event else { return None };
        let duration_ms = i64::try_from(last.at_us.saturating_sub(first.at_us) / 1000).ok()?;
        Some(Self { start_ms, end_ms: start_ms.saturating_add(duration_ms) })
    }
}

/// A value, split into its times and the text around them.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TimedValue<'a> {
    text: Vec<&'a str>,
    times_ms: Vec<i64>,
    pub(super) value: &'a str,
}

impl<'a> TimedValue<'a> {
    pub(super) fn parse(value: &'a str, period: Period) -> Self {
        if let Some(ms) = epoch_ms(value, period) {
            return Self { text: Vec::new(), times_ms: vec![ms], value };
        }
        let times_ms = ISO_8601.find_iter(value).map(|found| iso_ms(found.as_str())).collect();
        match times_ms {
            Some(times_ms) => Self { text: ISO_8601.split(value).collect(), times_ms, value },
            None => Self { text: vec![value], times_ms: Vec::new(), value },
        }
    }

    pub(super) fn has_time(&self) -> bool {
        !self.times_ms.is_empty()
    }
}

fn iso_ms(text: &str) -> Option<i64> {
    // The zone of a local time is the same in every run, so it does not affect a difference.
    let local = || TimeZone::UTC.to_timestamp(text.parse::<DateTime>()?);
    let timestamp = text.parse::<Timestamp>().or_else(|_| local()).ok()?;
    Some(timestamp.as_millisecond())
}

/// Reads a number as seconds, milliseconds or microseconds since 1970, if that gives a time near
/// the run. Nanoseconds would look like Snowflake ids.
fn epoch_ms(text: &str, period: Period) -> Option<i64> {
    let number: f64 = text.parse().ok()?;
    let readings = [number * 1000.0, number, number / 1000.0].map(|ms| ms as i64);
    let plausible = -YEAR_MS..=3 * YEAR_MS;
    readings.into_iter().find(|ms| plausible.contains(&ms.saturating_sub(period.start_ms)))
}

/// How far a time in one run may be from the same time in a reference run.
#[derive(Debug, Clone, Copy)]
pub(super) struct Tolerance {
    pub(super) run: Period,
    pub(super) reference: Period,
    pub(super) slack_ms: i64,
}

impl Tolerance {
    pub(super) fn allows(&self, found: &TimedValue<'_>, expected: &TimedValue<'_>) -> bool {
        let mut pairs = found.times_ms.iter().zip(&expected.times_ms);
        found.text == expected.text
            && pairs.all(|(found_ms, expected_ms)| self.allows_time(*found_ms, *expected_ms))
    }

    fn allows_time(&self, found_ms: i64, expected_ms: i64) -> bool {
        let Self { run, reference, slack_ms } = *self;
        // A time that was truncated, for example to a date, moves in whole steps.
        let is_step = |step: &i64| found_ms % step == 0 && expected_ms % step == 0;
        let step = [DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS].into_iter().find(is_step).unwrap_or(1);
        let least = run.start_ms.saturating_sub(reference.end_ms);
        let most = run.end_ms.saturating_sub(reference.start_ms);
        let shift = found_ms.saturating_sub(expected_ms);
        let earliest = least.saturating_sub(step.max(slack_ms));
        let latest = most.saturating_add(step.max(slack_ms));
        shift == 0 || earliest < shift && shift < latest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The reference ran for 10 s from 2026-12-26T12:00:00Z, and the other run five minutes later.
    const REFERENCE: Period = Period { start_ms: 1_798_286_400_000, end_ms: 1_798_286_410_000 };
    const RUN: Period = Period { start_ms: 1_798_286_700_000, end_ms: 1_798_286_710_000 };

    fn allows(found: &str, expected: &str) -> bool {
        let tolerance = Tolerance { run: RUN, reference: REFERENCE, slack_ms: SLACK_MS };
        tolerance.allows(&TimedValue::parse(found, RUN), &TimedValue::parse(expected, REFERENCE))
    }

    #[test]
    fn a_time_may_move_with_its_run_and_no_further() {
        for (expected, same, moved) in [
            ("2027-01-25T12:00:03.5+00:00", "2027-01-25T13:05:09.1+01:00", "2027-02-24T12:05:09Z"),
            ("2026-12-26 12:00:03.5", "2026-12-26 12:05:01.2", "2026-12-26 12:07:01.2"),
            ("2026-12-26T12:00:00", "2026-12-26T13:00:00", "2026-12-26T14:00:00"),
            ("2026-12-26", "2026-12-27", "2026-12-28"),
            ("1798286403", "1798286707", "1798290307"),
            ("1798286403123", "1798286707456", "1798283107456"),
            ("until 2027-01-01 12:00:03+00", "until 2027-01-01 12:05:04+00", "until 2027-01-02"),
            ("-infinity", "-infinity", "2026-12-26 12:05:01"),
        ] {
            assert!(allows(same, expected), "{same} for {expected}");
            assert!(!allows(moved, expected), "{moved} for {expected}");
        }
    }

    #[test]
    fn ids_and_amounts_are_not_times() {
        for value in ["42", "1000000101", "2135000000000000000", "9999-99-99", "NaN", "inf"] {
            assert!(!TimedValue::parse(value, RUN).has_time(), "{value}");
        }
    }
}
