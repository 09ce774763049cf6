//! Decides from the outcomes of its cells whether a version is good, bad or skipped. Pure.

use std::collections::{BTreeMap, BTreeSet};

use super::search::Mark;
use crate::names::Outcome;
use crate::plan::fingerprint::ScenarioKey;
use crate::verdict::CellReport;

/// The worst outcome of each scenario over its repetitions, with the cell and the reason.
pub(super) struct VersionResults(BTreeMap<ScenarioKey, (Outcome, String)>);

impl VersionResults {
    pub(super) fn of(cells: &[CellReport]) -> Self {
        Self::worst(cells.iter().map(|cell| {
            let key =
                ScenarioKey::from_cell_id(&cell.id, &cell.broker.to_string(), &cell.client.library);
            (key, (cell.outcome, format!("{}: {}", cell.id, cell.reason)))
        }))
    }

    fn worst(cells: impl Iterator<Item = (ScenarioKey, (Outcome, String))>) -> Self {
        let mut worst: BTreeMap<ScenarioKey, (Outcome, String)> = BTreeMap::new();
        for (key, result) in cells {
            if worst.get(&key).is_none_or(|earlier| result.0 < earlier.0) {
                worst.insert(key, result);
            }
        }
        Self(worst)
    }

    pub(super) fn scenarios_with(&self, outcome: Outcome) -> BTreeSet<ScenarioKey> {
        let matching = self.0.iter().filter(|(_, (worst, _))| *worst == outcome);
        matching.map(|(key, _)| key.clone()).collect()
    }

    pub(super) fn worst_reason(&self) -> String {
        let worst = self.0.values().min();
        worst.map(|(outcome, reason)| format!("{outcome}: {reason}")).unwrap_or_default()
    }

    /// One failure makes a version bad. It is good only if every watched scenario passed.
    pub(super) fn mark(&self, watched: &BTreeSet<ScenarioKey>) -> (Mark, String) {
        let result = |key: &ScenarioKey| match self.0.get(key) {
            Some(result) => result.clone(),
            None => (Outcome::Unsupported, format!("{} does not support this version", key.name)),
        };
        match watched.iter().map(result).min() {
            Some((Outcome::Fail, reason)) => (Mark::Bad, reason),
            Some((Outcome::Pass, _)) => (Mark::Good, String::new()),
            worst => (Mark::Skipped, worst.map(|(_, reason)| reason).unwrap_or_default()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::Outcome::{Fail, Inconclusive, Pass};

    #[test]
    fn a_version_is_good_only_if_every_watched_repetition_passes() {
        let key = |cell: &str| ScenarioKey::from_cell_id(cell, "kafka", "rdkafka");
        let watched = BTreeSet::from(["a", "b"].map(key));
        for (cells, expected) in [
            (vec![("a", Pass), ("b", Pass), ("other", Fail)], Mark::Good),
            (vec![("a#1", Fail), ("a#2", Pass), ("b", Inconclusive)], Mark::Bad),
            (vec![("a#1", Pass), ("a#2", Inconclusive), ("b", Pass)], Mark::Skipped),
            (vec![("a", Pass)], Mark::Skipped),
        ] {
            let results = cells.iter().map(|(id, outcome)| (key(id), (*outcome, String::new())));
            assert_eq!(VersionResults::worst(results).mark(&watched).0, expected, "{cells:?}");
        }
    }
}
