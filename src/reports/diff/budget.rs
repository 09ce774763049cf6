//! Parses and applies the budgets of `diff`, such as `deliveries=+20%`. A budget limits how much
//! a metric of a cell may grow from one run to the next.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// Metrics that may not grow unless a budget allows it. The others vary between runs of the same
/// versions: the number of redeliveries, for example, depends on the timing of a crash.
const NO_GROWTH_BY_DEFAULT: [&str; 2] = ["duplicates", "lost"];
const MORE_IS_NOT_WORSE: [&str; 3] = ["confirmed", "effects", "published"];

/// One value of `--budget`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Budget {
    /// The name of the metric in `report.json`.
    pub number: String,
    limit: Limit,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Limit {
    /// `+5`: at most five more than in the old run.
    Increase(u64),
    /// `+20%`
    PercentIncrease(u64),
    /// `5`: at most five, whatever the old value was.
    Absolute(u64),
}

#[derive(Debug, thiserror::Error)]
pub enum ParseBudgetError {
    #[error("expected NUMBER=+5, NUMBER=+20% or NUMBER=5")]
    InvalidLimit,
    #[error("`{metric}` cannot have a budget, as more is not worse; use a check")]
    MoreIsNotWorse { metric: String },
}

impl FromStr for Budget {
    type Err = ParseBudgetError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (metric, limit) = text.split_once('=').unwrap_or((text, ""));
        let limit = Limit::parse(limit).ok_or(ParseBudgetError::InvalidLimit)?;
        if MORE_IS_NOT_WORSE.contains(&metric) {
            return Err(ParseBudgetError::MoreIsNotWorse { metric: metric.to_owned() });
        }
        Ok(Self { number: metric.to_owned(), limit })
    }
}

impl Limit {
    fn parse(text: &str) -> Option<Self> {
        // `u64::from_str` alone would accept a second `+`.
        let parse_digits = |digits: &str| {
            digits.parse::<u64>().ok().filter(|_| digits.bytes().all(|byte| byte.is_ascii_digit()))
        };
        let Some(increase) = text.strip_prefix('+') else {
            return parse_digits(text).map(Self::Absolute);
        };
        match increase.strip_suffix('%') {
            Some(percent) => parse_digits(percent).map(Self::PercentIncrease),
            None => parse_digits(increase).map(Self::Increase),
        }
    }
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Increase(value) => write!(f, "+{value}"),
            Self::PercentIncrease(value) => write!(f, "+{value}%"),
            Self::Absolute(value) => write!(f, "{value}"),
        }
    }
}

/// The budgets of a comparison, by metric.
#[derive(Debug, Clone)]
pub struct Budgets(BTreeMap<String, Limit>);

impl Budgets {
    /// The requested budgets, and `+0` for `duplicates` and `lost` unless they have one.
    pub fn with_defaults(requested: &[Budget]) -> Self {
        let defaults = NO_GROWTH_BY_DEFAULT.map(|name| (name.to_owned(), Limit::Increase(0)));
        let requested = requested.iter().map(|budget| (budget.number.clone(), budget.limit));
        Self(defaults.into_iter().chain(requested).collect())
    }

    /// The metric's budget, if the new value exceeds it. An unobserved value is not taken as zero.
    pub(super) fn exceeded(
        &self,
        metric: &str,
        old: Option<u64>,
        new: Option<u64>,
    ) -> Option<String> {
        let limit = self.0.get(metric)?;
        let is_exceeded = match *limit {
            Limit::Increase(increase) => new? > old?.saturating_add(increase),
            Limit::PercentIncrease(percent) => {
                u128::from(new?) * 100 > u128::from(old?) * (100 + u128::from(percent))
            }
            Limit::Absolute(max) => new? > max,
        };
        is_exceeded.then(|| limit.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exceeds(budget: &str, old: Option<u64>, new: Option<u64>) -> bool {
        let budget: Budget = budget.parse().unwrap();
        Budgets::with_defaults(std::slice::from_ref(&budget))
            .exceeded(&budget.number, old, new)
            .is_some()
    }

    #[test]
    fn a_budget_includes_its_limit() {
        for (budget, old, max) in [
            ("deliveries=+2", 20, 22),
            ("deliveries=+20%", 20, 24),
            ("deliveries=+20%", 21, 25),
            ("deliveries=+0%", 0, 0),
            ("deliveries=30", 20, 30),
            ("duplicates=+1", 0, 1),
        ] {
            assert!(!exceeds(budget, Some(old), Some(max)), "{budget} of {old}: {max}");
            assert!(exceeds(budget, Some(old), Some(max + 1)), "{budget} of {old}: {max} + 1");
        }
    }

    #[test]
    fn an_unobserved_metric_is_not_treated_as_zero() {
        assert!(!exceeds("retry_ms=+5", None, Some(9)));
        assert!(!exceeds("retry_ms=+5%", None, Some(9)));
        assert!(!exceeds("retry_ms=5", Some(9), None));
        assert!(exceeds("retry_ms=5", None, Some(9)));
    }

    #[test]
    fn lost_events_have_a_default_budget_but_deliveries_do_not() {
        let budgets = Budgets::with_defaults(&[]);
        assert_eq!(budgets.exceeded("lost", Some(0), Some(1)).as_deref(), Some("+0"));
        assert_eq!(budgets.exceeded("deliveries", Some(0), Some(99)), None);
    }

    #[test]
    fn an_invalid_budget_is_rejected() {
        let wrong = ["", "lost", "lost=", "lost=+", "lost=20%", "lost=-1", "lost=++1", "lost=+1%%"];
        for text in wrong.into_iter().chain(["lost=1.5", "lost=+ 1", "effects=+1"]) {
            assert!(text.parse::<Budget>().is_err(), "{text}");
        }
    }
}
