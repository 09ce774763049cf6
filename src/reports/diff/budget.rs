//! Budgets: how much worse a number of a cell may become from one run to the next.
//! Words such as `deliveries=+20%` come in; whether a number is beyond what it may be comes out.
//! It must never hold a number that nothing observed against one that was.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// Numbers that must not grow unless somebody allows it. Others differ between runs of the same
/// versions: how much is handed out again hangs on the moment of a death.
const EXACT: [&str; 2] = ["duplicates", "lost"];
/// Numbers of which more is not worse.
const WELCOME: [&str; 3] = ["confirmed", "effects", "published"];

/// One budget, as it is asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Budget {
    /// By its name in the report document.
    pub number: String,
    most: Most,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Most {
    /// `+5`: as many as before and five more.
    More(u64),
    /// `+20%`
    Percent(u64),
    /// `5`, whatever it was before.
    Total(u64),
}

impl FromStr for Budget {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (number, most) = text.split_once('=').unwrap_or((text, ""));
        let digits = most.trim_start_matches('+').trim_end_matches('%');
        let value = digits.parse().ok().filter(|_| digits.bytes().all(|b| b.is_ascii_digit()));
        let most = value.and_then(|value| match most.strip_suffix(digits) {
            Some("+") => Some(Most::More(value)),
            Some("") => Some(Most::Total(value)),
            _ if most == format!("+{digits}%") => Some(Most::Percent(value)),
            _ => None,
        });
        let most = most.ok_or("expected NUMBER=+5, NUMBER=+20% or NUMBER=5")?;
        if WELCOME.contains(&number) {
            return Err(format!(
                "`{number}` cannot have a budget, as more is not worse; use a check"
            ));
        }
        Ok(Self { number: number.to_owned(), most })
    }
}

impl fmt::Display for Most {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::More(value) => write!(f, "+{value}"),
            Self::Percent(value) => write!(f, "+{value}%"),
            Self::Total(value) => write!(f, "{value}"),
        }
    }
}

/// All budgets of a comparison.
#[derive(Debug, Clone)]
pub struct Budgets(BTreeMap<String, Most>);

impl Budgets {
    /// Those that are asked for, and no growth of what is exact.
    pub fn with(asked: &[Budget]) -> Self {
        let exact = EXACT.map(|name| (name.to_owned(), Most::More(0))).into_iter();
        Self(exact.chain(asked.iter().map(|b| (b.number.clone(), b.most))).collect())
    }

    /// The budget of a number, where the change goes beyond it.
    pub(super) fn exceeded(
        &self,
        name: &str,
        old: Option<u64>,
        new: Option<u64>,
    ) -> Option<String> {
        let (most, new) = (self.0.get(name)?, new?);
        let is_beyond = match *most {
            Most::More(value) => new > old?.saturating_add(value),
            Most::Percent(value) => {
                u128::from(new) * 100 > u128::from(old?) * (100 + u128::from(value))
            }
            Most::Total(value) => new > value,
        };
        is_beyond.then(|| most.to_string())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn beyond(budget: &str, old: Option<u64>, new: Option<u64>) -> bool {
        let budget: Budget = budget.parse().unwrap();
        Budgets::with(std::slice::from_ref(&budget)).exceeded(&budget.number, old, new).is_some()
    }

    #[test]
    fn a_budget_holds_up_to_its_edge() {
        for (budget, old, most) in [
            ("deliveries=+2", 20, 22),
            ("deliveries=+20%", 20, 24),
            ("deliveries=+20%", 21, 25),
            ("deliveries=+0%", 0, 0),
            ("deliveries=30", 20, 30),
            ("duplicates=+1", 0, 1),
        ] {
            assert!(!beyond(budget, Some(old), Some(most)), "{budget} of {old}: {most}");
            assert!(beyond(budget, Some(old), Some(most + 1)), "{budget} of {old}: {most} + 1");
        }
    }

    #[test]
    fn what_was_not_observed_is_no_zero() {
        assert!(!beyond("retry_ms=+5", None, Some(9)));
        assert!(!beyond("retry_ms=+5%", None, Some(9)));
        assert!(!beyond("retry_ms=5", Some(9), None));
        assert!(beyond("retry_ms=5", None, Some(9)));
    }

    #[test]
    fn what_is_exact_has_a_budget_of_its_own() {
        let budgets = Budgets::with(&[]);
        assert_eq!(budgets.exceeded("lost", Some(0), Some(1)).as_deref(), Some("+0"));
        assert_eq!(budgets.exceeded("deliveries", Some(0), Some(99)), None);
    }

    #[test]
    fn what_is_no_budget_is_refused() {
        let wrong = ["", "lost", "lost=", "lost=+", "lost=20%", "lost=-1", "lost=++1", "lost=+1%%"];
        for text in wrong.into_iter().chain(["lost=1.5", "lost=+ 1", "effects=+1"]) {
            assert!(text.parse::<Budget>().is_err(), "{text}");
        }
    }
}
