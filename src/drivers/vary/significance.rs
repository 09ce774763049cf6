//! Decides from repeated runs whether a seed violates a promise more often on one version than on
//! the other. The run that showed the difference was selected for it, so it does not count.

use super::results::Tally;

/// The chance of a false alarm, which all differences of a search share.
const FALSE_ALARM_RATE: f64 = 0.01;
/// With this many differences assumed, even a single one needs 6 of 6 runs against 0 of 6.
const MIN_DIFFERENCES: u32 = 4;
/// Runs on one server are not independent, so a confirmation needs two.
const MIN_ROUNDS: u32 = 2;
const MIN_RUNS: u32 = 6;
const MAX_RUNS: u32 = 24;
/// Rates that would still be this likely by chance after `MAX_RUNS` are not worth more runs.
const FUTILITY: f64 = 0.05;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Status {
    /// More runs can decide it.
    Open,
    Confirmed,
    /// It does not recur, or the other version has it too.
    Dismissed,
    Undecided,
}

/// `failing` is the side that violated the promise in the seed's first run.
pub(super) fn judge(failing: Tally, other: Tally, rounds: u32, differences: u32) -> Status {
    if rounds >= MIN_ROUNDS {
        // Each further round is another chance of a false alarm.
        let tests = differences.max(MIN_DIFFERENCES) * (rounds - MIN_ROUNDS + 1);
        if fisher(failing, other) <= FALSE_ALARM_RATE / f64::from(tests) {
            return Status::Confirmed;
        }
    }
    if other.violated >= failing.violated.max(1) {
        return Status::Dismissed;
    }
    let runs = failing.runs.min(other.runs);
    if runs < MIN_RUNS {
        return Status::Open;
    }
    if failing.violated == 0 && failing.kept >= 2 {
        return Status::Dismissed;
    }
    if failing.violated == 0 || other.decided() == 0 {
        return if runs < MAX_RUNS / 2 { Status::Open } else { Status::Undecided };
    }
    if fisher(extrapolate(failing), extrapolate(other)) > FUTILITY {
        Status::Dismissed
    } else if runs < MAX_RUNS {
        Status::Open
    } else if other.violated > 0 {
        Status::Dismissed
    } else {
        Status::Undecided
    }
}

/// The same rate over `MAX_RUNS`.
fn extrapolate(tally: Tally) -> Tally {
    let violated = tally.violated * MAX_RUNS / tally.decided().max(1);
    Tally { violated, kept: MAX_RUNS - violated, runs: MAX_RUNS }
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
        let inconclusive = Tally { violated: 0, kept: 0, runs: 12 };
        for (failing, other, rounds, differences, expected) in [
            (tally(6, 6), tally(0, 6), 2, 1, Status::Confirmed),
            (tally(6, 6), tally(0, 6), 1, 1, Status::Open),
            (tally(6, 6), tally(0, 6), 2, 30, Status::Open),
            (tally(5, 6), tally(0, 6), 2, 1, Status::Open),
            (tally(12, 24), tally(0, 24), 4, 4, Status::Confirmed),
            (tally(7, 24), tally(0, 24), 4, 4, Status::Undecided),
            (tally(1, 6), tally(0, 6), 2, 1, Status::Dismissed),
            (tally(0, 3), tally(0, 3), 1, 1, Status::Open),
            (tally(2, 3), tally(2, 3), 1, 1, Status::Dismissed),
            (tally(12, 12), inconclusive, 2, 1, Status::Undecided),
            (inconclusive, tally(0, 12), 2, 1, Status::Undecided),
        ] {
            let status = judge(failing, other, rounds, differences);
            assert_eq!(status, expected, "{failing} against {other}");
        }
    }
}
