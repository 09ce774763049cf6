//! The `exactly`, `at_least` and `at_most` bounds that scenarios put on counts.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::pluralize;

/// A bound on a count or measurement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Bound {
    /// Exactly this value.
    Exactly(u64),
    /// This value or more.
    AtLeast(u64),
    /// This value or less.
    AtMost(u64),
}

impl Bound {
    /// Whether this number is inside the bound.
    pub(crate) fn allows(self, number: u64) -> bool {
        match self {
            Self::Exactly(bound) => number == bound,
            Self::AtLeast(bound) => number >= bound,
            Self::AtMost(bound) => number <= bound,
        }
    }

    /// Tests a number that is only known to lie in `min..=max`. Returns `None` if the range is
    /// partly inside the bound. A `max` of `u64::MAX` means that no upper limit is known.
    pub(super) fn allows_range(self, min: u64, max: u64) -> Option<bool> {
        if self.allows(min) && self.allows(max) {
            return Some(true);
        }
        let is_outside = match self {
            Self::Exactly(bound) => bound < min || max < bound,
            Self::AtLeast(bound) => max < bound,
            Self::AtMost(bound) => bound < min,
        };
        is_outside.then_some(false)
    }

    /// The bound with a noun: `exactly 1 effect`, `at most 2 deliveries`.
    pub(super) fn describe(self, noun: &str) -> String {
        let (Self::Exactly(number) | Self::AtLeast(number) | Self::AtMost(number)) = self;
        format!("{self} {}", pluralize(number, noun))
    }

    /// Whether the bound requires at least one.
    pub(crate) fn excludes_zero(self) -> bool {
        !self.allows(0)
    }
}

impl fmt::Display for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exactly(bound) => write!(f, "exactly {bound}"),
            Self::AtLeast(bound) => write!(f, "at least {bound}"),
            Self::AtMost(bound) => write!(f, "at most {bound}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_are_inclusive() {
        let admitted = |bound: Bound| (0..5).filter(|n| bound.allows(*n)).collect::<Vec<_>>();
        assert_eq!(admitted(Bound::Exactly(2)), [2]);
        assert_eq!(admitted(Bound::AtLeast(3)), [3, 4]);
        assert_eq!(admitted(Bound::AtMost(1)), [0, 1]);
        assert!(Bound::Exactly(1).excludes_zero() && !Bound::AtMost(1).excludes_zero());
        assert_eq!(Bound::AtMost(1).to_string(), "at most 1");
        assert_eq!(Bound::Exactly(1).describe("delivery"), "exactly 1 delivery");
        assert_eq!(Bound::AtLeast(2).describe("delivery"), "at least 2 deliveries");
        assert_eq!(Bound::AtMost(0).describe("key"), "at most 0 keys");
    }

    #[test]
    fn range_is_decided_only_if_wholly_inside_or_outside() {
        let decided = |bound: Bound, ranges: &[(u64, u64)]| {
            ranges.iter().map(|(min, max)| bound.allows_range(*min, *max)).collect::<Vec<_>>()
        };
        let yes = Some(true);
        let no = Some(false);
        let any = u64::MAX;
        let ranges = [(2, 2), (1, 1), (3, 3), (0, 1), (3, any), (1, 2), (2, 3), (1, 3), (0, any)];
        let exactly = decided(Bound::Exactly(2), &ranges);
        assert_eq!(exactly, [yes, no, no, no, no, None, None, None, None]);
        let at_least = decided(Bound::AtLeast(2), &ranges);
        assert_eq!(at_least, [yes, no, yes, no, yes, None, yes, None, None]);
        let at_most = decided(Bound::AtMost(2), &ranges);
        assert_eq!(at_most, [yes, yes, no, yes, no, yes, None, None, None]);
    }
}
