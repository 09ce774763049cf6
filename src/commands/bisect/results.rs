//! Collects the runs of one version, marks it as good, bad or skipped, and decides which scenarios
//! need more runs. Pure.

use std::collections::{BTreeMap, BTreeSet};

use super::search::Judgement;
use super::statistics::{RunCounts, RunLimits};
use crate::names::Outcome;
use crate::names::identity::CellId;
use crate::plan::fingerprint::ScenarioKey;
use crate::verdict::CellReport;

/// Runs at the bad end for a scenario that has failed every time.
const SHORT_SAMPLE: u32 = 5;
/// Runs at the bad end for a scenario that has also passed.
const LONG_SAMPLE: u32 = 20;
/// A larger selection is too costly to repeat before any of its scenarios has failed.
const SMALL_SELECTION: usize = 8;

/// A number of runs for each scenario.
pub(super) type RunsByScenario = BTreeMap<ScenarioKey, u32>;

/// An outcome, with the cell's id and its reason.
type RunResult = (Outcome, String);

#[derive(Default)]
pub(super) struct VersionResults {
    /// By scenario and repetition. With several pin sets, a repetition has their worst result.
    runs: BTreeMap<ScenarioKey, BTreeMap<u32, RunResult>>,
    /// How often the servers were started.
    pub(super) rounds: u32,
}

/// The first round at the bad end.
pub(super) fn first_sample(selected: BTreeSet<ScenarioKey>, limits: RunLimits) -> RunsByScenario {
    let runs = if selected.len() <= SMALL_SELECTION { SHORT_SAMPLE } else { 1 };
    selected.into_iter().map(|key| (key, limits.apply(runs))).collect()
}

impl VersionResults {
    pub(super) fn add_round(&mut self, cells: &[CellReport]) {
        self.rounds += 1;
        for cell in cells {
            let key =
                ScenarioKey::from_cell_id(&cell.id, &cell.broker.to_string(), &cell.client.library);
            let repetition = CellId::parse(&cell.id).repetition();
            self.add_run(key, repetition, (cell.outcome, format!("{}: {}", cell.id, cell.reason)));
        }
    }

    fn add_run(&mut self, key: ScenarioKey, repetition: u32, result: RunResult) {
        let repetitions = self.runs.entry(key).or_default();
        if repetitions.get(&repetition).is_none_or(|earlier| result.0 < earlier.0) {
            repetitions.insert(repetition, result);
        }
    }

    fn results_of(&self, key: &ScenarioKey) -> impl Iterator<Item = &RunResult> + use<'_> {
        self.runs.get(key).into_iter().flat_map(BTreeMap::values)
    }

    /// Zero if the scenario has not run.
    pub(super) fn last_repetition(&self, key: &ScenarioKey) -> u32 {
        let last = self.runs.get(key).and_then(BTreeMap::last_key_value);
        last.map_or(0, |(repetition, _)| *repetition)
    }

    pub(super) fn counts(&self, key: &ScenarioKey) -> RunCounts {
        let mut counts = RunCounts::default();
        for (outcome, _) in self.results_of(key) {
            counts.failed += u32::from(*outcome == Outcome::Fail);
            counts.passed += u32::from(*outcome == Outcome::Pass);
        }
        counts
    }

    /// The scenarios that failed at least once.
    pub(super) fn failures(&self) -> BTreeMap<ScenarioKey, RunCounts> {
        let all_counts = self.runs.keys().map(|key| (key.clone(), self.counts(key)));
        all_counts.filter(|(_, counts)| counts.failed > 0).collect()
    }

    pub(super) fn has_passed(&self, key: &ScenarioKey, required_runs: u32) -> bool {
        let counts = self.counts(key);
        counts.failed == 0 && counts.passed >= required_runs
    }

    pub(super) fn worst_reason(&self) -> String {
        let worst = self.runs.values().flat_map(BTreeMap::values).min();
        worst.map(|(outcome, reason)| format!("{outcome}: {reason}")).unwrap_or_default()
    }

    /// The next round at the bad end. Empty once the failure rates are measured.
    pub(super) fn next_sample(&self, limits: RunLimits) -> RunsByScenario {
        let seeks_failure = self.failures().is_empty() && self.runs.len() <= SMALL_SELECTION;
        let mut further_runs = RunsByScenario::new();
        for key in self.runs.keys() {
            let sample_size = match self.counts(key) {
                RunCounts { failed: 1.., passed: 0 } => SHORT_SAMPLE,
                RunCounts { failed: 1.., .. } => LONG_SAMPLE,
                RunCounts { passed: 1.., .. } if seeks_failure => LONG_SAMPLE,
                RunCounts { .. } => continue,
            };
            let missing = limits.apply(sample_size).saturating_sub(self.last_repetition(key));
            if missing > 0 {
                further_runs.insert(key.clone(), missing);
            }
        }
        further_runs
    }

    /// Replaces the inconclusive runs of scenarios that otherwise passed. Without this, a version
    /// that needs many runs would often be skipped because of one.
    pub(super) fn replacement_runs(&self, required: &RunsByScenario) -> RunsByScenario {
        let mut further_runs = RunsByScenario::new();
        for (key, required_runs) in required {
            let counts = self.counts(key);
            if counts.failed == 0 && (1..*required_runs).contains(&counts.passed) {
                further_runs.insert(key.clone(), required_runs - counts.passed);
            }
        }
        further_runs
    }

    /// One failure makes a version bad. It is good only if every scenario passed often enough.
    pub(super) fn judgement(&self, required: &RunsByScenario) -> (Judgement, String) {
        let worst_result = |key: &ScenarioKey| match self.results_of(key).min() {
            Some(result) => result.clone(),
            None => (Outcome::Unsupported, format!("{} does not support this version", key.name)),
        };
        let not_passed = required.iter().filter(|(key, runs)| !self.has_passed(key, **runs));
        match not_passed.map(|(key, _)| worst_result(key)).min() {
            None => (Judgement::Good, String::new()),
            Some((Outcome::Fail, reason)) => (Judgement::Bad, reason),
            Some((_, reason)) => (Judgement::Skipped, reason),
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    const LIMITS: RunLimits = RunLimits { min: 1, max: 30 };

    pub(in crate::commands::bisect) fn key(name: &str) -> ScenarioKey {
        ScenarioKey::from_cell_id(name, "kafka", "rdkafka")
    }

    /// From text such as `a:PPF b:I`, with one letter for each pass, failure or inconclusive run.
    pub(in crate::commands::bisect) fn results(text: &str) -> VersionResults {
        let mut results = VersionResults::default();
        for (name, letters) in text.split(' ').filter_map(|scenario| scenario.split_once(':')) {
            for (repetition, letter) in (1..).zip(letters.chars()) {
                let outcome = match letter {
                    'P' => Outcome::Pass,
                    'F' => Outcome::Fail,
                    _ => Outcome::Inconclusive,
                };
                results.add_run(key(name), repetition, (outcome, String::new()));
            }
        }
        results
    }

    fn runs(entries: &[(&str, u32)]) -> RunsByScenario {
        entries.iter().map(|(name, runs)| (key(name), *runs)).collect()
    }

    #[test]
    fn a_version_is_good_only_if_every_scenario_passes_often_enough() {
        let required = runs(&[("a", 2), ("b", 1)]);
        for (text, expected) in [
            ("a:PP b:P other:F", Judgement::Good),
            ("a:PIP b:P", Judgement::Good),
            ("a:PPF b:I", Judgement::Bad),
            ("a:PI b:P", Judgement::Skipped),
            ("a:PP", Judgement::Skipped),
        ] {
            assert_eq!(results(text).judgement(&required).0, expected, "{text}");
        }
    }

    #[test]
    fn only_inconclusive_runs_among_passes_are_replaced() {
        let required = runs(&[("a", 3), ("b", 3), ("c", 3), ("d", 3)]);
        let replacements = results("a:PII b:PIF c:III d:PPP").replacement_runs(&required);
        assert_eq!(replacements, runs(&[("a", 2)]));
    }

    #[test]
    fn the_bad_end_is_sampled_longer_if_it_passes_sometimes() {
        for (text, expected) in [
            ("a:FFFFF b:PPPPP", runs(&[])),
            ("a:F b:P", runs(&[("a", 4)])),
            ("a:FFFFF b:PPFPP", runs(&[("b", 15)])),
            ("a:PPPPP b:IIIII", runs(&[("a", 15)])),
            ("a:PPPPPPPPPPPPPPPPPPPP", runs(&[])),
            ("a:P b:P c:P d:P e:P f:P g:P h:P i:P", runs(&[])),
        ] {
            assert_eq!(results(text).next_sample(LIMITS), expected, "{text}");
        }
        assert_eq!(results("a:PF").next_sample(RunLimits { min: 1, max: 2 }), runs(&[]));
    }

    #[test]
    fn only_a_small_selection_is_repeated_from_the_start() {
        let selection = |size: usize| (0..size).map(|number| key(&number.to_string())).collect();
        assert_eq!(first_sample(selection(8), LIMITS)[&key("0")], 5);
        assert_eq!(first_sample(selection(9), LIMITS)[&key("0")], 1);
    }

    #[test]
    fn the_cells_of_one_repetition_count_as_one_run() {
        let mut results = results("a:PP");
        results.add_run(key("a"), 2, (Outcome::Fail, String::new()));
        results.add_run(key("a"), 2, (Outcome::Pass, String::new()));
        assert_eq!(results.counts(&key("a")), RunCounts { failed: 1, passed: 1 });
    }
}
