//! Parses and prints durations in suites: absolute (`500 ms`), or relative to a timeout that the
//! scenario configures (`1.5 × ack_timeout`).

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A duration: `500 ms`, `2 s`, `3 min`, or a multiple of a configured timeout such as
/// `1.5 × ack_timeout` (`x` and `*` are read as `×`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum DurationSpec {
    /// Milliseconds.
    Ms(u64),
    /// A multiple of the configured timeout `value`. The factor 1.5 is 1500 `thousandths`.
    Of { thousandths: u64, value: ConfiguredTimeout },
}

/// A timeout that a scenario configures and that durations can refer to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfiguredTimeout {
    /// The worker's ack timeout (Pulsar) or `max.poll.interval.ms` (Kafka).
    AckTimeout,
}

/// The longest absolute duration that a suite can specify.
const MAX_MS: u64 = 3_600_000;

impl DurationSpec {
    /// `None` for a relative duration if the worker has no ack timeout. No default is assumed.
    pub(crate) fn to_millis(self, ack_timeout_ms: Option<u64>) -> Option<u64> {
        match self {
            Self::Ms(ms) => Some(ms),
            Self::Of { thousandths, value: ConfiguredTimeout::AckTimeout } => {
                Some(ack_timeout_ms?.saturating_mul(thousandths) / 1000)
            }
        }
    }

    pub(crate) fn needs_ack_timeout(self) -> bool {
        matches!(self, Self::Of { value: ConfiguredTimeout::AckTimeout, .. })
    }
}

impl schemars::JsonSchema for DurationSpec {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Time".into()
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({
            "title": "duration, such as `500 ms`, `2 s`, `3 min` or `1.5 × ack_timeout`",
            "type": "string",
            "pattern": concat!(
                r"^\s*(PT)?([0-9]+(\.[0-9]{1,3})?\s*",
                r"([HMShms][A-Za-z]*|[×x*]\s*ack_timeout)\s*)+$",
            ),
        })
    }
}

/// A string that is not a valid duration.
#[derive(Debug, thiserror::Error)]
#[error("invalid duration `{0}`: use `500 ms`, `2 s`, `3 min` or `1.5 × ack_timeout` (max 1 h)")]
pub struct ParseDurationError(String);

impl FromStr for DurationSpec {
    type Err = ParseDurationError;

    fn from_str(text: &str) -> Result<Self, ParseDurationError> {
        let invalid = || ParseDurationError(text.chars().take(60).collect());
        let text = text.trim().to_ascii_lowercase();
        let Some(factor) = text.strip_suffix("ack_timeout") else {
            return parse_millis(&text)
                .filter(|ms| *ms <= MAX_MS)
                .map(Self::Ms)
                .ok_or_else(invalid);
        };
        let factor = factor.trim_end().strip_suffix(['×', 'x', '*']).map(str::trim_end);
        let factor = factor.and_then(parse_thousandths).filter(|factor| *factor <= 1_000_000);
        Ok(Self::Of {
            thousandths: factor.ok_or_else(invalid)?,
            value: ConfiguredTimeout::AckTimeout,
        })
    }
}

/// The sum of the parts of `90 seconds`, `1m30s` or the ISO 8601 form `pt1m30s`.
fn parse_millis(text: &str) -> Option<u64> {
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    let mut rest = text.strip_prefix("pt").unwrap_or(text);
    let mut total_ms = 0_u64;
    loop {
        let (number, tail) = rest.split_at(rest.find(|c| !is_numeric(c))?);
        let (unit, tail) = tail.split_at(tail.find(is_numeric).unwrap_or(tail.len()));
        let unit_ms = match unit.trim() {
            "ms" | "msec" | "msecs" | "millis" | "millisecond" | "milliseconds" => 1,
            "s" | "sec" | "secs" | "second" | "seconds" => 1000,
            "m" | "min" | "mins" | "minute" | "minutes" => 60_000,
            "h" | "hr" | "hrs" | "hour" | "hours" => 3_600_000,
            _ => return None,
        };
        let part_ms = parse_thousandths(number)?.checked_mul(unit_ms)? / 1000;
        total_ms = total_ms.checked_add(part_ms)?;
        if tail.is_empty() {
            return Some(total_ms);
        }
        rest = tail;
    }
}

/// Parses `1.5` as 1500. At most three decimal places are allowed.
fn parse_thousandths(number: &str) -> Option<u64> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
    if whole.is_empty() || fraction.is_empty() || fraction.len() > 3 {
        return None;
    }
    let fraction: u64 = format!("{fraction:0<3}").parse().ok()?;
    whole.parse::<u64>().ok()?.checked_mul(1000)?.checked_add(fraction)
}

impl TryFrom<String> for DurationSpec {
    type Error = ParseDurationError;

    fn try_from(text: String) -> Result<Self, ParseDurationError> {
        text.parse()
    }
}

impl From<DurationSpec> for String {
    fn from(duration: DurationSpec) -> Self {
        duration.to_string()
    }
}

impl fmt::Display for DurationSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ms(ms) => write!(f, "{ms} ms"),
            Self::Of { thousandths, value: ConfiguredTimeout::AckTimeout } => {
                let whole = thousandths / 1000;
                let fraction = format!(".{:03}", thousandths % 1000);
                write!(f, "{whole}{} × ack_timeout", fraction.trim_end_matches(['0', '.']))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_absolute_or_relative() {
        for (text, ms) in [("500 ms", 500), ("2s", 2000), ("0.25 s", 250), (" 3 min ", 180_000)] {
            assert_eq!(text.parse::<DurationSpec>().unwrap().to_millis(None), Some(ms), "{text}");
        }
        for text in ["2 × ack_timeout", "2x ack_timeout", "2*ack_timeout", "2.000 × ack_timeout"]
        {
            let duration: DurationSpec = text.parse().unwrap();
            assert_eq!(duration.to_millis(Some(1500)), Some(3000), "{text}");
            assert_eq!(duration.to_millis(None), None, "{text}");
            assert!(duration.needs_ack_timeout());
            assert_eq!(duration.to_string(), "2 × ack_timeout");
        }
        assert_eq!(
            "1.050 × ack_timeout".parse::<DurationSpec>().unwrap().to_string(),
            "1.05 × ack_timeout"
        );
    }

    #[test]
    fn common_spellings_give_the_same_duration() {
        for text in ["1.5m", "1m30s", "1 min 30 sec", "90 Seconds", "PT1M30S", "0.025h"] {
            assert_eq!(text.parse::<DurationSpec>().unwrap(), DurationSpec::Ms(90_000), "{text}");
        }
    }

    #[test]
    fn invalid_durations_are_rejected() {
        for text in [
            "",
            "5",
            "ms",
            "-1 s",
            "1.2345 s",
            ".5 s",
            "5. s",
            "61 min",
            "2 × poll",
            "1001 × ack_timeout",
            "99999999999999999999 s",
            "18446744073709551615 min",
            "2 h",
            "1m30",
            "1,5 s",
            "1 month",
        ] {
            let error = text.parse::<DurationSpec>().unwrap_err().to_string();
            assert!(error.contains("1.5 × ack_timeout"), "{error}");
        }
    }
}
