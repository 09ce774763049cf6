//! Compares values that contain times. A service reads the clock while its unit runs, so a time may
//! differ between two runs by as much as the runs do, and no more.

use std::sync::LazyLock;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use regex::Regex;

use crate::checks::completion::limits::TIME_SLACK;
use crate::evidence::History;
use crate::evidence::event::{Event, Record};
use crate::evidence::secrets::{TIME_MARK, digest};

const SECOND_MS: i64 = 1000;
const MINUTE_MS: i64 = 60 * SECOND_MS;
const HOUR_MS: i64 = 60 * MINUTE_MS;
const DAY_MS: i64 = 24 * HOUR_MS;
const YEAR_MS: i64 = 365 * DAY_MS;
pub(super) const SLACK_MS: i64 = TIME_SLACK.as_millis() as i64;

static ISO_8601: LazyLock<Regex> = LazyLock::new(|| {
    let time = r"[T ]\d{2}:\d{2}(:\d{2}(\.\d+)?)?(Z|[+-]\d{2}(:?\d{2})?)?";
    Regex::new(&format!(r"\d{{4}}-\d{{2}}-\d{{2}}({time})?")).expect("a valid pattern")
});

/// When a unit ran, in milliseconds since 1970.
#[derive(Debug, Clone, Copy)]
pub(super) struct RunPeriod {
    start_ms: i64,
    end_ms: i64,
}

impl RunPeriod {
    pub(super) fn between(start_ms: i64, end_ms: i64) -> Self {
        Self { start_ms, end_ms }
    }

    pub(super) fn of(history: &History) -> Option<Self> {
        let records = history.records();
        let first = records.first()?;
        let Event::Unit { began_ms: Some(began_ms), .. } = first.event else { return None };
        let time_ms = |record: &Record| {
            let elapsed_ms = record.at_us.saturating_sub(first.at_us) / 1000;
            began_ms.saturating_add_unsigned(elapsed_ms)
        };
        // Until its servers have reported their versions, a unit only waits for them.
        let start = records.iter().find(|record| matches!(record.event, Event::Attested(_)));
        Some(Self { start_ms: time_ms(start.unwrap_or(first)), end_ms: time_ms(records.last()?) })
    }
}

/// A value, split into its times and the text around them.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TimedValue<'a> {
    pub(super) text: Vec<&'a str>,
    pub(super) times_ms: Vec<i64>,
    pub(super) value: &'a str,
}

impl<'a> TimedValue<'a> {
    pub(super) fn parse(value: &'a str, period: RunPeriod) -> Self {
        if let Some(ms) = epoch_ms(value, period) {
            return Self { text: Vec::new(), times_ms: vec![ms], value };
        }
        let times_ms = ISO_8601.find_iter(value).map(|time| iso_ms(time.as_str())).collect();
        match times_ms {
            Some(times_ms) => Self { text: ISO_8601.split(value).collect(), times_ms, value },
            None => Self { text: vec![value], times_ms: Vec::new(), value },
        }
    }

    /// Whether the value contains a time, or is the digest of such a value.
    pub(super) fn has_time(&self) -> bool {
        !self.times_ms.is_empty() || self.value.starts_with('#') && self.value.ends_with(TIME_MARK)
    }
}

/// Replaces the text around the times of a value with digests, which compare in the same way.
pub(super) fn keep_only_times(value: &str, period: RunPeriod) -> String {
    if epoch_ms(value, period).is_some() {
        return value.to_owned();
    }
    let mut times = ISO_8601.find_iter(value);
    let mut kept = String::new();
    for text in ISO_8601.split(value) {
        if !text.is_empty() {
            kept.push_str(&digest("", text));
        }
        kept.push_str(times.next().map_or("", |time| time.as_str()));
    }
    kept
}

fn iso_ms(text: &str) -> Option<i64> {
    // The zone of a local time is the same in every run, so it does not affect a difference.
    let local = || TimeZone::UTC.to_timestamp(text.parse::<DateTime>()?);
    let timestamp = text.parse::<Timestamp>().or_else(|_| local()).ok()?;
    Some(timestamp.as_millisecond())
}

/// Reads a number as seconds, or a fraction of them, since 1970. Only a time near the run counts,
/// because an id or amount can have the same number of digits.
fn epoch_ms(text: &str, period: RunPeriod) -> Option<i64> {
    let number: f64 = text.parse().ok()?;
    let candidates = [1e3, 1.0, 1e-3, 1e-6].map(|unit_ms| (number * unit_ms).round() as i64);
    let plausible = -YEAR_MS..=3 * YEAR_MS;
    candidates.into_iter().find(|ms| plausible.contains(&ms.saturating_sub(period.start_ms)))
}

/// How far a time in one run may be from the same time in a reference run.
#[derive(Debug, Clone, Copy)]
pub(super) struct Tolerance {
    pub(super) run: RunPeriod,
    pub(super) reference: RunPeriod,
    pub(super) slack_ms: i64,
}

impl Tolerance {
    pub(super) fn allows(&self, actual: &TimedValue<'_>, expected: &TimedValue<'_>) -> bool {
        let mut pairs = actual.times_ms.iter().zip(&expected.times_ms);
        actual.text == expected.text
            && pairs.all(|(actual_ms, expected_ms)| self.allows_time(*actual_ms, *expected_ms))
    }

    fn allows_time(&self, actual_ms: i64, expected_ms: i64) -> bool {
        let Self { run, reference, slack_ms } = *self;
        // A time that was truncated, for example to a date, moves in whole steps.
        let is_step = |step: &i64| actual_ms % step == 0 && expected_ms % step == 0;
        let step = [DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS].into_iter().find(is_step).unwrap_or(1);
        // It moves only if the clock has passed a step. Time zones differ by half hours.
        let grid = step.min(30 * MINUTE_MS);
        let has_passed_step = reference.start_ms / grid != run.end_ms / grid;
        let margin = if has_passed_step { step.max(slack_ms) } else { slack_ms };
        let earliest = run.start_ms.saturating_sub(reference.end_ms).saturating_sub(margin);
        let latest = run.end_ms.saturating_sub(reference.start_ms).saturating_add(margin);
        let shift = actual_ms.saturating_sub(expected_ms);
        shift == 0 || earliest < shift && shift < latest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The reference ran for 10 s from 2026-12-26T12:00:00Z, and the other run five minutes later.
    const REFERENCE: RunPeriod =
        RunPeriod { start_ms: 1_798_286_400_000, end_ms: 1_798_286_410_000 };
    const RUN: RunPeriod = RunPeriod { start_ms: 1_798_286_700_000, end_ms: 1_798_286_710_000 };

    fn allows(actual: &str, expected: &str) -> bool {
        let tolerance = Tolerance { run: RUN, reference: REFERENCE, slack_ms: SLACK_MS };
        tolerance.allows(&TimedValue::parse(actual, RUN), &TimedValue::parse(expected, REFERENCE))
    }

    #[test]
    fn a_time_may_move_with_its_run_and_no_further() {
        for (expected, same, moved) in [
            ("2027-01-25T12:00:03.5+00:00", "2027-01-25T13:05:09.1+01:00", "2027-02-24T12:05:09Z"),
            ("2026-12-26 12:00:03.5", "2026-12-26 12:05:01.2", "2026-12-26 12:07:01.2"),
            ("2026-12-26T12:00:00", "2026-12-26T12:00:00", "2026-12-26T13:00:00"),
            ("2026-12-26", "2026-12-26", "2026-12-27"),
            ("1798286403123456789", "1798286707456789012", "1798290307456789012"),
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
    fn a_date_may_change_by_one_day_if_midnight_can_lie_between_the_runs() {
        let reference = RunPeriod { start_ms: REFERENCE.start_ms - MINUTE_MS, ..REFERENCE };
        let tolerance = Tolerance { run: RUN, reference, slack_ms: SLACK_MS };
        let [today, tomorrow, later] =
            ["2026-12-26", "2026-12-27", "2026-12-28"].map(|date| TimedValue::parse(date, RUN));
        assert!(tolerance.allows(&tomorrow, &today));
        assert!(!tolerance.allows(&later, &today));
    }

    #[test]
    fn ids_and_amounts_are_not_times() {
        for value in ["42", "1000000101", "2135000000000000000", "9999-99-99", "NaN", "inf"] {
            assert!(!TimedValue::parse(value, RUN).has_time(), "{value}");
        }
    }
}
