//! Tracks how often the scenarios of a search fail with bad versions. That gives the runs that a
//! good version must pass, and the confidence in the result. Pure.

use std::collections::BTreeMap;

use super::results::{RunsByScenario, VersionResults};
use super::statistics::{
    RunCounts, RunLimits, TARGET_CONFIDENCE, excluded_failure_rate, max_tested_versions,
};
use crate::checks::format_count;
use crate::plan::fingerprint::ScenarioKey;

pub(super) struct FailureRates {
    /// The sums over the versions with which the scenario failed.
    pub(super) by_scenario: BTreeMap<ScenarioKey, RunCounts>,
    tested_versions: u32,
    limits: RunLimits,
}

impl FailureRates {
    pub(super) fn new(bad_end: &VersionResults, version_count: usize, limits: RunLimits) -> Self {
        let tested_versions = max_tested_versions(version_count);
        Self { by_scenario: bad_end.failures(), tested_versions, limits }
    }

    /// A version that fails less often than the bad end raises the runs of later versions.
    pub(super) fn add_bad_version(&mut self, results: &VersionResults) {
        for (key, counts) in results.failures() {
            if let Some(sum) = self.by_scenario.get_mut(&key) {
                sum.failed += counts.failed;
                sum.passed += counts.passed;
            }
        }
    }

    pub(super) fn required_runs(&self) -> RunsByScenario {
        let required = |counts: &RunCounts| counts.required_runs(self.tested_versions, self.limits);
        self.by_scenario.iter().map(|(key, counts)| (key.clone(), required(counts))).collect()
    }

    /// The summary's lines on the least certain scenario. A failure proves that a version is bad,
    /// so the result is wrong only if the last good version passed by luck.
    pub(super) fn describe_confidence(&self, last_good: &str, results: &VersionResults) -> String {
        let estimates = self.by_scenario.iter().map(|(key, counts)| {
            let passes = results.counts(key).passed;
            (counts.confidence(passes, self.tested_versions), key, *counts, passes)
        });
        let least_certain = estimates.min_by(|left, right| left.0.total_cmp(&right.0));
        let Some((confidence, key, counts, passes)) = least_certain else { return String::new() };
        let is_capped = confidence < TARGET_CONFIDENCE && passes >= self.limits.max;
        let option = if is_capped { "--max-runs" } else { "--repeat" };
        format!(
            "confidence: {}%, if all bad releases fail equally often ({} failed {} of {})\n\
             {last_good} passed {}, which rules out a failure rate of {}% or more; raise {option} \
             to find rarer failures\n",
            (confidence * 100.0).floor().min(99.0),
            key.name,
            counts.failed,
            format_count(counts.total().into(), "run"),
            format_count(passes.into(), "run"),
            (excluded_failure_rate(passes) * 100.0).ceil(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::bisect::results::tests::{key, results};

    /// For a search over three versions.
    fn rates(bad_end: &str, max: u32) -> FailureRates {
        FailureRates::new(&results(bad_end), 3, RunLimits { min: 1, max })
    }

    #[test]
    fn each_failing_scenario_gets_its_own_number_of_runs() {
        let required = rates("a:FFFFF b:FPFPFPFPFPFPFPFPFPFP c:PPPPP", 30).required_runs();
        assert_eq!(required, RunsByScenario::from([(key("a"), 3), (key("b"), 7)]));
    }

    #[test]
    fn a_version_that_fails_less_often_raises_the_runs() {
        let mut rates = rates("a:FFFFF b:FFFFF", 30);
        rates.add_bad_version(&results("a:PFP b:PPP"));
        assert_eq!(rates.required_runs(), RunsByScenario::from([(key("a"), 4), (key("b"), 3)]));
    }

    #[test]
    fn the_summary_gives_the_confidence_and_its_limit() {
        let text = rates("a:FFFFF", 30).describe_confidence("1.0", &results("a:PPP"));
        let expected = "confidence: 97%, if all bad releases fail equally often \
            (a@kafka failed 5 of 5 runs)\n1.0 passed 3 runs, which rules out a failure rate of \
            64% or more; raise --repeat to find rarer failures\n";
        assert_eq!(text, expected);
    }

    #[test]
    fn a_capped_search_reports_its_least_certain_scenario() {
        let text = rates("a:FFF b:FFP", 3).describe_confidence("1.0", &results("a:PPP b:PPP"));
        assert!(text.starts_with("confidence: 77%"), "{text}");
        assert!(text.contains("b@kafka failed 2 of 3 runs"), "{text}");
        assert!(text.contains("raise --max-runs"), "{text}");
    }
}
