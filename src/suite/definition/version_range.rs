//! Parses version ranges such as `<6.10`, `>=4.1, <4.3` and `15 || 17`, and tests versions against
//! them. Versions are compared as numbers, so `6.10` is later than `6.9`.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// The most dotted numbers in a version, as in pins.
const MAX_PARTS: usize = 4;
/// The most alternatives in a range, because two ranges are compared pairwise.
const MAX_ALTERNATIVES: usize = 64;

/// The numbers of a version. Omitted parts are zero.
pub(crate) type VersionNumbers = [u64; MAX_PARTS];

/// Help text for an invalid range.
pub(crate) const RANGE_HELP: &str = "use a quoted range such as `<6.10`, `>=4.1, <4.3` or `<=4.2` \
                              (includes all 4.2.x), or a single version or release line such as \
                              `17`";

/// The versions between two bounds, or in any of several such alternatives, separated by `||`. A
/// bound refers to a whole release line: `<=4.2` includes 4.2.9, and `>4.2` does not. A version's
/// suffix (`4.3.0-rc1`) is ignored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionRange {
    text: String,
    alternatives: Vec<Interval>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Interval {
    start: VersionNumbers,
    /// Exclusive. `None` if there is no upper bound.
    end: Option<VersionNumbers>,
}

/// How many of the versions that a pin matches are in a range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RangeCoverage {
    All,
    /// Possible only if the pin is a major version or a release line.
    Part,
    Nothing,
}

/// Why a string is not a valid version range.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ParseRangeError {
    /// One of the comma-separated bounds is invalid.
    #[error("invalid version bound `{0}`: {RANGE_HELP}")]
    NoBound(String),
    #[error("the version range is empty: its bounds do not overlap")]
    Empty,
}

impl VersionRange {
    /// Whether the version is in the range. `None` if it does not start with a version number.
    pub fn contains(&self, version: &str) -> Option<bool> {
        let numbers = parse_leading_numbers(version)?;
        Some(self.alternatives.iter().any(|interval| interval.contains(numbers)))
    }

    /// A pin with one number stands for that whole major version, and any other for one version.
    pub(crate) fn coverage_of(&self, pin: &str) -> RangeCoverage {
        self.coverage_of_prefix(pin, if pin.contains('.') { MAX_PARTS } else { 1 })
    }

    /// Like `coverage_of`, for a pin such as `4.2` that stands for that whole release line.
    pub(crate) fn coverage_of_line(&self, pin: &str) -> RangeCoverage {
        self.coverage_of_prefix(pin, 2)
    }

    fn coverage_of_prefix(&self, pin: &str, part_count: usize) -> RangeCoverage {
        let Some(start) = parse_leading_numbers(pin) else { return RangeCoverage::Nothing };
        let pinned = Interval { start, end: next_version(start, part_count) };
        if self.alternatives.iter().any(|interval| interval.includes(pinned)) {
            RangeCoverage::All
        } else if self.overlaps_interval(pinned) {
            RangeCoverage::Part
        } else {
            RangeCoverage::Nothing
        }
    }

    /// Whether some version is in both ranges.
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        other.alternatives.iter().any(|interval| self.overlaps_interval(*interval))
    }

    fn overlaps_interval(&self, other: Interval) -> bool {
        self.alternatives.iter().any(|interval| interval.overlaps(other))
    }
}

impl Interval {
    /// Parses comma-separated bounds.
    fn parse(text: &str) -> Result<Self, ParseRangeError> {
        let mut interval = Self { start: [0; MAX_PARTS], end: None };
        for bound in text.split(',').map(str::trim) {
            let invalid = || ParseRangeError::NoBound(bound.chars().take(60).collect());
            let operator_len = bound.len() - bound.trim_start_matches(['<', '>', '=']).len();
            let (operator, version) = bound.split_at(operator_len);
            let (numbers, part_count) = parse_numbers(version.trim()).ok_or_else(invalid)?;
            let next = next_version(numbers, part_count);
            match operator {
                "" | "=" => interval.intersect(numbers, next),
                "<" => interval.intersect([0; MAX_PARTS], Some(numbers)),
                "<=" => interval.intersect([0; MAX_PARTS], next),
                ">=" => interval.intersect(numbers, None),
                ">" => interval.intersect(next.ok_or_else(invalid)?, None),
                _ => return Err(invalid()),
            }
        }
        let is_empty = !is_before(interval.start, interval.end);
        if is_empty { Err(ParseRangeError::Empty) } else { Ok(interval) }
    }

    fn intersect(&mut self, start: VersionNumbers, end: Option<VersionNumbers>) {
        self.start = self.start.max(start);
        self.end = [self.end, end].into_iter().flatten().min();
    }

    fn contains(self, version: VersionNumbers) -> bool {
        self.start <= version && is_before(version, self.end)
    }

    fn includes(self, other: Self) -> bool {
        let ends_inside = match (other.end, self.end) {
            (_, None) => true,
            (None, Some(_)) => false,
            (Some(other_end), Some(end)) => other_end <= end,
        };
        self.start <= other.start && ends_inside
    }

    fn overlaps(self, other: Self) -> bool {
        let start = self.start.max(other.start);
        is_before(start, self.end) && is_before(start, other.end)
    }
}

impl FromStr for VersionRange {
    type Err = ParseRangeError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let alternatives = text.splitn(MAX_ALTERNATIVES, "||").map(Interval::parse);
        Ok(Self { text: text.to_owned(), alternatives: alternatives.collect::<Result<_, _>>()? })
    }
}

impl fmt::Display for VersionRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Serialize for VersionRange {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for VersionRange {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

fn is_before(version: VersionNumbers, end: Option<VersionNumbers>) -> bool {
    end.is_none_or(|end| version < end)
}

/// The first version after all that share the first `part_count` numbers. `None` on overflow.
fn next_version(mut numbers: VersionNumbers, part_count: usize) -> Option<VersionNumbers> {
    for part in (0..part_count).rev() {
        if let Some(next) = numbers[part].checked_add(1) {
            numbers[part] = next;
            return Some(numbers);
        }
        numbers[part] = 0;
    }
    None
}

/// Ignores whatever follows the numbers, as in `17.5 (Debian)` or `4.4.0-rc1`.
fn parse_leading_numbers(version: &str) -> Option<VersionNumbers> {
    let end = version.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(version.len());
    parse_numbers(version[..end].trim_end_matches('.')).map(|(numbers, _)| numbers)
}

/// Parses a string of only dotted numbers, and counts them.
pub(crate) fn parse_numbers(text: &str) -> Option<(VersionNumbers, usize)> {
    let mut numbers = [0; MAX_PARTS];
    let mut part_count = 0;
    for part in text.split('.') {
        if part_count == MAX_PARTS || !part.chars().all(|c| c.is_ascii_digit()) {
            return None;
        }
        numbers[part_count] = part.parse().ok()?;
        part_count += 1;
    }
    Some((numbers, part_count))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn range(text: &str) -> VersionRange {
        text.parse().unwrap()
    }

    #[test]
    fn bounds_refer_to_whole_release_lines() {
        for (bounds, inside, outside) in [
            ("<6.10", "6.9.1 6.9 5 0.1 6.9.99-rc1", "6.10 6.10.0 6.10.0-rc1 6.11 7"),
            ("<=6.10", "6.10 6.10.9 6.9", "6.11 7.0"),
            (">4.2", "4.3 4.3.0-rc1 5", "4.2 4.2.9 4.1"),
            (">=4.1, <4.3", "4.1 4.1.0 4.2.9", "4.0.9 4.3 4.3.0"),
            (">=4.1,<4.3,<4.2.5", "4.2.4", "4.2.5"),
            ("17", "17 17.5 17.0.1", "16.9 18 170"),
            ("=4.3.1", "4.3.1 4.3.1.7", "4.3.0 4.3.2 4.3.10"),
            ("< 6.10", "6.9", "6.10"),
            ("4.3.1 || >=5.0, <5.2||7", "4.3.1 5.0.0 5.1.9 7.1", "4.3.0 4.3.2 5.2 6 8"),
            (">=0", "0 0.0.0.1 99", ""),
        ] {
            for version in inside.split_whitespace() {
                assert_eq!(range(bounds).contains(version), Some(true), "{version} in {bounds}");
            }
            for version in outside.split_whitespace() {
                assert_eq!(
                    range(bounds).contains(version),
                    Some(false),
                    "{version} not in {bounds}"
                );
            }
        }
        assert_eq!(range("17").contains("17.5 (Debian 17.5-1)"), Some(true));
        for invalid in ["", "v4", "unknown", ".4", "4..1", "1.2.3.4.5"] {
            assert_eq!(range(">=0").contains(invalid), None, "{invalid}");
        }
    }

    #[test]
    fn a_major_version_can_be_partly_in_a_range() {
        for (bounds, pin, coverage) in [
            ("<17.5", "17", RangeCoverage::Part),
            (">=17.5", "17", RangeCoverage::Part),
            ("=17.5", "17", RangeCoverage::Part),
            ("17", "17", RangeCoverage::All),
            (">=17", "17", RangeCoverage::All),
            ("<18", "17", RangeCoverage::All),
            ("<17", "17", RangeCoverage::Nothing),
            (">17", "17", RangeCoverage::Nothing),
            ("<17.5", "17.5", RangeCoverage::Nothing),
            ("<=17.5", "17.5", RangeCoverage::All),
            (">=4.3.1", "4.3", RangeCoverage::Nothing),
            ("<4.3.1", "4.3", RangeCoverage::All),
            (">=0", "latest", RangeCoverage::Nothing),
            ("15 || 17", "17", RangeCoverage::All),
            ("15 || 17", "16", RangeCoverage::Nothing),
            ("<17.2 || >17.4", "17", RangeCoverage::Part),
        ] {
            assert_eq!(range(bounds).coverage_of(pin), coverage, "{pin} and {bounds}");
        }
    }

    #[test]
    fn a_release_line_with_a_gap_is_partly_in_a_range() {
        assert_eq!(range("<4.2.1 || >4.2.3").coverage_of_line("4.2"), RangeCoverage::Part);
        assert_eq!(range("<4.2.1 || >4.2.3").coverage_of_line("4.1"), RangeCoverage::All);
        assert_eq!(range("4.1 || 4.3").coverage_of_line("4.2"), RangeCoverage::Nothing);
    }

    #[test]
    fn invalid_and_empty_ranges_are_rejected() {
        let bad = ["", "latest", "^4.1", "~4.1", ">=4.1 <4.3", "==4", "=<4", "<", "4.", "<4.1-rc1"];
        let worse = ["1.2.3.4.5", "<4,", "*", ">18446744073709551615", "4 ||", "4 | 5"];
        for text in bad.into_iter().chain(worse) {
            assert!(
                matches!(text.parse::<VersionRange>(), Err(ParseRangeError::NoBound(_))),
                "{text}"
            );
        }
        for text in ["<4.1, >4.2", ">4.2, <4.3", "<0", "<4.1, =4.1", "16, 17"] {
            assert_eq!(text.parse::<VersionRange>(), Err(ParseRangeError::Empty), "{text}");
        }
    }

    #[test]
    fn ranges_overlap_where_a_version_is_in_both() {
        for (left, right, expected) in [
            ("<4.3", ">=4.3", false),
            ("<=4.3", ">=4.3", true),
            ("<4.3", ">=4.2.9", true),
            (">=4", ">=5", true),
            ("16", "17", false),
            ("17.5", "17", true),
            ("15 || 17", "16 || 18", false),
            ("15 || 17", "16 || 17.5", true),
        ] {
            assert_eq!(range(left).overlaps(&range(right)), expected, "{left} and {right}");
            assert_eq!(range(right).overlaps(&range(left)), expected, "{right} and {left}");
        }
    }

    proptest! {
        /// Also checks that `coverage_of` agrees with `contains` for a single version.
        #[test]
        fn ranges_survive_a_round_trip(
            operator in prop::sample::select(vec!["", "=", "<", "<=", ">", ">="]),
            bound in "[0-9]{1,3}(\\.[0-9]{1,2}){0,3}",
            version in "[0-9]{1,3}\\.[0-9]{1,2}",
        ) {
            let Ok(range) = format!("{operator}{bound}").parse::<VersionRange>() else {
                return Ok(());
            };
            let json = serde_json::to_string(&range).unwrap();
            prop_assert_eq!(&serde_json::from_str::<VersionRange>(&json).unwrap(), &range);
            let is_in = range.contains(&version).unwrap();
            prop_assert_eq!(range.coverage_of(&version) == RangeCoverage::All, is_in);
            prop_assert_eq!(range.coverage_of(&version) == RangeCoverage::Nothing, !is_in);
        }
    }
}
