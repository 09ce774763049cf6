//! Derives from an observed failure rate how many runs a version must pass, and how far the result
//! of a search can be trusted. Pure.

/// The intended chance that a search mistakes no bad version for a good one.
pub(super) const TARGET_CONFIDENCE: f64 = 0.95;

/// Limits on the runs of one scenario with one version.
#[derive(Debug, Clone, Copy)]
pub(super) struct RunLimits {
    /// `--repeat`, which takes precedence.
    pub(super) min: u32,
    /// `--max-runs`.
    pub(super) max: u32,
}

impl RunLimits {
    pub(super) fn apply(self, runs: u32) -> u32 {
        runs.min(self.max).max(self.min)
    }
}

/// The decided runs of one scenario. An inconclusive run says nothing about the failure rate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct RunCounts {
    pub(super) failed: u32,
    pub(super) passed: u32,
}

impl RunCounts {
    pub(super) fn total(self) -> u32 {
        self.failed + self.passed
    }

    /// The chance that a version with this failure rate passes all of `runs` further runs.
    ///
    /// This applies Laplace's rule of succession to each run. The plain ratio would take a few
    /// failures in a row as proof that the scenario never passes.
    fn chance_to_pass(self, runs: u32) -> f64 {
        let chance_after = |earlier_passes: u32| {
            let passed = self.passed + earlier_passes;
            let total = self.total() + earlier_passes;
            f64::from(passed + 1) / f64::from(total + 2)
        };
        (0..runs).map(chance_after).product()
    }

    /// A lower bound on the chance that none of `tested_versions` passes `runs` runs by luck.
    pub(super) fn confidence(self, runs: u32, tested_versions: u32) -> f64 {
        let risk = f64::from(tested_versions) * self.chance_to_pass(runs);
        (1.0 - risk).max(0.0)
    }

    /// The fewest runs that reach the target confidence, within the limits.
    pub(super) fn required_runs(self, tested_versions: u32, limits: RunLimits) -> u32 {
        let is_enough = |runs: &u32| self.confidence(*runs, tested_versions) >= TARGET_CONFIDENCE;
        limits.apply((1..limits.max).find(is_enough).unwrap_or(limits.max))
    }
}

/// The most versions that a search can mark as good: the good end, and one for each halving.
pub(super) fn max_tested_versions(version_count: usize) -> u32 {
    let suspects = version_count.saturating_sub(1);
    1 + suspects.next_power_of_two().ilog2()
}

/// The lowest failure rate that this many passes in a row rule out, with the target confidence.
pub(super) fn excluded_failure_rate(passes: u32) -> f64 {
    1.0 - (1.0 - TARGET_CONFIDENCE).powf(1.0 / f64::from(passes))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEFAULT_LIMITS: RunLimits = RunLimits { min: 1, max: 30 };

    fn counts(failed: u32, passed: u32) -> RunCounts {
        RunCounts { failed, passed }
    }

    fn assert_close(actual: f64, expected: f64) {
        assert!((actual - expected).abs() < 1e-3, "{actual} is not {expected}");
    }

    #[test]
    fn the_chance_to_pass_allows_for_a_small_sample() {
        assert_close(counts(5, 0).chance_to_pass(1), 1.0 / 7.0);
        assert_close(counts(5, 0).chance_to_pass(2), 1.0 / 28.0);
        assert_close(counts(1, 0).chance_to_pass(3), 0.1);
        // A large sample approaches the plain ratio.
        assert_close(counts(25_000, 75_000).chance_to_pass(4), 0.75_f64.powi(4));
    }

    #[test]
    fn rarer_failures_and_longer_searches_need_more_runs() {
        for (observed, tested_versions, expected) in [
            (counts(5, 0), 1, 2),
            (counts(5, 0), 4, 3),
            (counts(10, 10), 4, 8),
            (counts(5, 15), 4, 20),
            (counts(1, 19), 4, 30),
        ] {
            let runs = observed.required_runs(tested_versions, DEFAULT_LIMITS);
            assert_eq!(runs, expected, "{observed:?}, {tested_versions} versions");
        }
    }

    #[test]
    fn the_minimum_takes_precedence_over_the_maximum() {
        assert_eq!(counts(5, 0).required_runs(1, RunLimits { min: 10, max: 30 }), 10);
        assert_eq!(counts(1, 19).required_runs(1, RunLimits { min: 40, max: 30 }), 40);
        assert_eq!(counts(1, 0).required_runs(4, RunLimits { min: 1, max: 1 }), 1);
    }

    #[test]
    fn confidence_covers_every_tested_version() {
        assert_close(counts(5, 0).confidence(3, 4), 1.0 - 4.0 / 84.0);
        assert_close(counts(1, 19).confidence(1, 4), 0.0);
        assert_eq!([2, 3, 4, 5, 6, 33].map(max_tested_versions), [1, 2, 3, 3, 4, 6]);
    }

    #[test]
    fn more_passes_rule_out_rarer_failures() {
        assert_close(excluded_failure_rate(1), 0.95);
        assert_close(excluded_failure_rate(11), 0.238);
    }
}
