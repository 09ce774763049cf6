//! Decides from repeated runs whether one version has a symptom more often than the other. The run
//! that showed the difference was selected for it, so it does not count.

use super::results::Tally;

const MAX_RUNS: u32 = 24;
/// More runs will not help if the other version has decided none of this many.
const MAX_UNDECIDED_RUNS: u32 = 8;
/// Equal versions reach this [`pooled_evidence`] for a symptom in at most 1 of as many searches.
pub(super) const CONFIRMING_EVIDENCE: f64 = 1000.0;
pub(super) const SUSPICIOUS_EVIDENCE: f64 = 100.0;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Status {
    /// More runs can decide it.
    Open,
    Confirmed,
    /// The difference does not recur, or the other version has it too.
    Dismissed,
    Undecided,
}

/// How likely a difference is to be real, before its repetitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Suspicion {
    /// A violation that the other version has had in no run of the search. There are few of them.
    Strong,
    /// An anomaly, or a symptom of both versions. Timing causes many such differences.
    Weak,
}

impl Suspicion {
    /// Met by 6 of 6 runs against 0 of 6, and by 8 of 8 against 0 of 8.
    fn significance_level(self) -> f64 {
        match self {
            Self::Strong => 0.0011,
            Self::Weak => 0.0001,
        }
    }

    /// How many repetitions follow this many. The sums reach the fewest that can confirm it.
    pub(super) fn next_runs(self, runs: u32) -> u32 {
        match (self, runs) {
            (Self::Strong, 0..=3) => 3,
            (Self::Weak, 0) => 1,
            (Self::Weak, 1) => 2,
            (Self::Weak, 2..=6) => 8 - runs,
            _ => 4,
        }
    }

    /// Like [`Self::next_runs`], but in fewer rounds, for runs that take long and need little CPU.
    pub(super) fn next_stuck_runs(self, runs: u32) -> u32 {
        match (self, runs) {
            (Self::Weak, 0) => 3,
            _ => 6,
        }
    }
}

/// `failing` is the version that had the symptom in the first run.
pub(super) fn judge(failing: Tally, other: Tally, suspicion: Suspicion) -> Status {
    if fisher(failing, other) <= suspicion.significance_level() {
        return Status::Confirmed;
    }
    let runs = failing.runs;
    let is_shared = other.violated * 4 > failing.violated;
    let is_rare = match suspicion {
        Suspicion::Strong => (failing.violated + 1) * 5 <= runs,
        Suspicion::Weak => failing.violated * 2 < runs,
    };
    // Runs that the environment has spoilt do not clear a version.
    let is_untested = suspicion == Suspicion::Strong && failing.decided() < 2;
    let max_runs = if is_untested || other.decided() == 0 { MAX_UNDECIDED_RUNS } else { MAX_RUNS };
    if is_shared || is_rare && !is_untested {
        Status::Dismissed
    } else if runs < max_runs {
        Status::Open
    } else if suspicion == Suspicion::Strong && (is_untested || failing.violated * 3 >= runs) {
        Status::Undecided
    } else {
        Status::Dismissed
    }
}

/// Whether an open difference forbids a pass when the time is up.
pub(super) fn is_unresolved(failing: Tally, other: Tally, suspicion: Suspicion) -> bool {
    match suspicion {
        Suspicion::Strong => failing.violated * 2 >= failing.kept,
        Suspicion::Weak => fisher(failing, other) <= 0.051 && other.violated == 0,
    }
}

/// The Bayes factor for "one version has a symptom more often", from its counts in equally many
/// runs of both. Unlike a p-value, it stays valid although the search looks after every repetition.
pub(super) fn pooled_evidence(failing: u32, other: u32) -> f64 {
    if failing <= other {
        return 0.0;
    }
    let total = failing + other;
    let log_ways: f64 =
        (0..other).map(|index| (f64::from(total - index) / f64::from(index + 1)).log2()).sum();
    (f64::from(total + 1) - log_ways).exp2() / f64::from(total + 1)
}

/// Fisher's exact test, one-sided: the chance that `failing` gets at least its share of the
/// violations if both sides have the same rate.
fn fisher(failing: Tally, other: Tally) -> f64 {
    let violations = failing.violated + other.violated;
    let ways = |share: u32| {
        binomial(failing.decided(), share) * binomial(other.decided(), violations - share)
    };
    let as_extreme: f64 = (failing.violated..=violations).map(ways).sum();
    as_extreme / binomial(failing.decided() + other.decided(), violations)
}

fn binomial(total: u32, chosen: u32) -> f64 {
    if chosen > total {
        return 0.0;
    }
    (0..chosen).map(|index| f64::from(total - index) / f64::from(index + 1)).product()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally(violated: u32, runs: u32) -> Tally {
        Tally { violated, kept: runs - violated, runs }
    }

    #[test]
    fn the_test_gives_the_exact_probabilities() {
        for (failing, other, expected) in [
            (tally(6, 6), tally(0, 6), 1.0 / 924.0),
            (tally(3, 4), tally(1, 4), 17.0 / 70.0),
            (tally(0, 6), tally(0, 6), 1.0),
        ] {
            assert!((fisher(failing, other) - expected).abs() < 1e-12, "{failing}, {other}");
        }
    }

    #[test]
    fn only_unlikely_counts_confirm_a_difference() {
        use Suspicion::{Strong, Weak};
        let inconclusive = Tally { violated: 0, kept: 0, runs: 12 };
        for (failing, other, suspicion, expected) in [
            (tally(0, 0), tally(0, 0), Weak, Status::Open),
            (tally(6, 6), tally(0, 6), Strong, Status::Confirmed),
            (tally(6, 6), tally(0, 6), Weak, Status::Open),
            (tally(8, 8), tally(0, 8), Weak, Status::Confirmed),
            (tally(5, 6), tally(0, 6), Strong, Status::Open),
            (tally(12, 24), tally(0, 24), Strong, Status::Confirmed),
            (tally(8, 24), tally(0, 24), Strong, Status::Undecided),
            (tally(0, 3), tally(0, 3), Strong, Status::Open),
            (tally(0, 6), tally(0, 6), Strong, Status::Dismissed),
            (tally(0, 1), tally(0, 1), Weak, Status::Dismissed),
            (tally(3, 3), tally(1, 3), Weak, Status::Dismissed),
            (tally(12, 12), inconclusive, Strong, Status::Undecided),
            (inconclusive, tally(0, 12), Strong, Status::Undecided),
        ] {
            assert_eq!(judge(failing, other, suspicion), expected, "{failing} against {other}");
        }
    }

    #[test]
    fn pooled_counts_must_be_far_apart() {
        let confirms = |failing, other| pooled_evidence(failing, other) >= CONFIRMING_EVIDENCE;
        assert!(confirms(13, 0) && confirms(40, 10));
        assert!(!confirms(12, 0) && !confirms(0, 13) && !confirms(1050, 1000));
    }
}
