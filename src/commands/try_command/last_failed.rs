//! Remembers the scenarios that failed or were inconclusive, until each has passed. The latest
//! report cannot tell this, because a run with `--only` replaces it.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::selection::{Entry, Selection};
use crate::names::{Cause, Outcome};
use crate::reports::{self, json};
use crate::saved::{self, EvidenceError};
use crate::verdict::RunReport;

const FILE: &str = "last-failed.json";
const VERSION: u32 = 1;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LastFailed {
    version: u32,
    /// By the scenario's name, because its id can change with an edit of the service.
    scenarios: BTreeMap<String, Outcome>,
}

impl Default for LastFailed {
    fn default() -> Self {
        Self { version: VERSION, scenarios: BTreeMap::new() }
    }
}

impl LastFailed {
    pub(super) fn read(dir: &Path) -> Result<Self, EvidenceError> {
        let path = dir.join(FILE);
        if path.is_file() { saved::read_versioned(&path, VERSION) } else { Ok(Self::default()) }
    }

    pub(super) fn write(&self, dir: &Path) -> io::Result<()> {
        reports::write_atomically(dir, FILE, &json::to_pretty_string(self)?)
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.scenarios.keys().cloned().collect()
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.scenarios.contains_key(name)
    }

    /// `entries` are all scenarios that the service had in this run.
    pub(super) fn update(&mut self, report: &RunReport, entries: &[Entry], selection: &Selection) {
        let outcome_of = |entry: &Entry| {
            let scenario = entry.planned_id();
            let cells = report.cells.iter().filter(|cell| cell.scenario == scenario);
            let decided = cells.filter(|cell| cell.cause != Some(Cause::Cancelled));
            // There is a cell for each pinned version.
            decided.map(|cell| cell.outcome).max_by_key(|outcome| needs_rerun(*outcome))
        };
        let outcomes = entries.iter().map(|entry| (&*entry.candidate.name, outcome_of(entry)));
        let has_ended_early = report.run.cancelled || report.run.stopped_after.is_some();
        self.record(&outcomes.collect(), |name| !has_ended_early && selection.asks_for(name));
    }

    /// A scenario that the service no longer has stays until a run `has_replaced` it.
    fn record(
        &mut self,
        outcomes: &BTreeMap<&str, Option<Outcome>>,
        has_replaced: impl Fn(&str) -> bool,
    ) {
        self.scenarios
            .retain(|name, _| outcomes.contains_key(name.as_str()) || !has_replaced(name));
        for (&name, outcome) in outcomes {
            self.scenarios.extend(outcome.map(|outcome| (name.to_owned(), outcome)));
        }
        self.scenarios.retain(|_, outcome| needs_rerun(*outcome));
    }
}

fn needs_rerun(outcome: Outcome) -> bool {
    matches!(outcome, Outcome::Fail | Outcome::Inconclusive)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn saved() -> LastFailed {
        LastFailed::read(Path::new("fixtures/testdata/last-failed")).expect("version 1")
    }

    #[test]
    fn a_failure_is_remembered_until_its_scenario_passes() {
        let mut last = saved();
        let outcomes = [
            ("published-twice", Some(Outcome::Pass)),
            ("killed-after-commit-accounts", None),
            ("replay", Some(Outcome::Fail)),
        ];
        last.record(&outcomes.into(), |_| true);
        assert_eq!(last.names(), ["killed-after-commit-accounts", "replay"]);
    }

    #[test]
    fn a_lost_scenario_is_remembered_until_it_is_replaced() {
        let mut last = saved();
        last.record(&BTreeMap::new(), |name| name == "published-twice");
        assert_eq!(last.names(), ["killed-after-commit-accounts"]);
    }

    #[test]
    fn a_missing_file_is_empty_and_another_version_is_refused() {
        let dir = tempfile::tempdir().expect("a directory");
        assert_eq!(LastFailed::read(dir.path()).expect("no file"), LastFailed::default());
        saved().write(dir.path()).expect("written");
        assert_eq!(LastFailed::read(dir.path()).expect("a file"), saved());
        LastFailed { version: 2, ..saved() }.write(dir.path()).expect("written");
        assert!(LastFailed::read(dir.path()).is_err());
    }
}
