//! Judges each client or broker in a run of a conformance profile against the profile's official
//! scenarios.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::standings::absent_feature;
use super::{LevelCounts, LevelReport, LevelResult, early_end, subset_options};
use crate::checks::format_count;
use crate::names::{Level, Outcome, ServerKind, serialized_name};
use crate::plan::conformance::{ConformanceProfile, ImplementationKind};
use crate::plan::fingerprint::ScenarioKey;
use crate::plan::official::{OfficialSet, ProfileScenarios};
use crate::reports::{markdown, text, wording};
use crate::verdict::{CellReport, RunReport};

/// By the name and version of the client library or broker, such as `kafka-clients 4.3.1`.
pub(crate) type ProfileResults = BTreeMap<String, ProfileResult>;

/// The result of one client or broker in a conformance profile.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ProfileResult {
    result: LevelResult,
    counts: LevelCounts,
    /// The gaps that rule out `success`.
    pub(crate) partial: Vec<String>,
    /// Optional features for which a scenario passed, and none failed, was skipped or is missing.
    supported_features: BTreeSet<String>,
    /// Features that the implementation lacks, with a reason. Version 1 also has untested ones.
    unsupported_features: BTreeMap<String, String>,
    /// Features that it may have, but of which no scenario could run, with a reason.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    untested_features: BTreeMap<String, String>,
    /// Official scenarios that were not run unchanged, as `scenario@broker`.
    missing: BTreeSet<String>,
    /// The cells that could not run, with a reason.
    unsupported: BTreeMap<String, String>,
}

/// Empty unless the run used a conformance profile. `unofficial` has the ids of the cells whose
/// scenario differs from the official one.
pub(super) fn judge(
    report: &RunReport,
    unofficial: &BTreeSet<String>,
    revision: u32,
) -> ProfileResults {
    let Some(run) = ProfileRun::of(report, unofficial, revision) else {
        return ProfileResults::new();
    };
    let mut cells_by_subject: BTreeMap<String, Vec<&CellReport>> = BTreeMap::new();
    for cell in &report.cells {
        let subject = match run.profile.kind {
            ImplementationKind::Client => {
                format!("{} {}", cell.client.library, cell.client.version)
            }
            ImplementationKind::Broker => format!("{} {}", cell.broker, cell.server_pin),
        };
        cells_by_subject.entry(subject).or_default().push(cell);
    }
    cells_by_subject.into_iter().map(|(subject, cells)| (subject, run.judge(&cells))).collect()
}

pub(super) struct ProfileRun<'a> {
    report: &'a RunReport,
    profile: ConformanceProfile,
    scenarios: ProfileScenarios,
    unofficial: &'a BTreeSet<String>,
}

impl<'a> ProfileRun<'a> {
    /// `None` unless the run used a conformance profile.
    pub(super) fn of(
        report: &'a RunReport,
        unofficial: &'a BTreeSet<String>,
        revision: u32,
    ) -> Option<Self> {
        let profile = ConformanceProfile::named(&report.run.profile)?;
        let official = OfficialSet::for_run(&report.run.suite_hash, revision);
        let scenarios = official.profile_scenarios(profile)?.clone();
        Some(Self { report, profile, scenarios, unofficial })
    }

    /// The official scenarios that none of these cells ran unchanged.
    pub(super) fn missing_scenarios(&self, cells: &[&CellReport]) -> BTreeSet<String> {
        let mut missing = BTreeSet::from_iter(self.scenarios.keys().map(|name| (*name).to_owned()));
        for cell in cells.iter().filter(|cell| self.official_features(cell).is_some()) {
            missing.remove(&scenario_key(cell).name);
        }
        missing
    }

    /// The optional features that a scenario of the profile needs.
    pub(super) fn features_of(&self, scenario: &str) -> BTreeSet<&'static str> {
        self.scenarios.get(scenario).cloned().unwrap_or_default()
    }

    fn judge(&self, cells: &[&CellReport]) -> ProfileResult {
        let missing = self.missing_scenarios(cells);
        let unsupported_features = self.unsupported_features(cells);
        let mut untested_features = self.features_without_a_run(cells);
        untested_features.retain(|feature, _| !unsupported_features.contains_key(feature));
        let mut supported_features = self.proven_features(cells, &missing);
        supported_features.retain(|feature| !unsupported_features.contains_key(feature));
        let partial = self.gaps(cells, &missing);
        let LevelReport { counts, unsupported, .. } = LevelReport::new(Level::Extended, cells, &[]);
        ProfileResult {
            result: counts.result(!partial.is_empty()),
            counts,
            partial,
            supported_features,
            unsupported_features,
            untested_features,
            missing,
            unsupported,
        }
    }

    fn unsupported_features(&self, cells: &[&CellReport]) -> BTreeMap<String, String> {
        let mut reasons = BTreeMap::new();
        for cell in cells {
            let feature = absent_feature(cell, Some(self.profile));
            if let Some((feature, lack)) = feature.zip(cell.unsupported.as_ref()) {
                let reason = text::escape_line_max(&lack.reason, 300);
                reasons.entry(feature.to_owned()).or_insert(reason);
            }
        }
        reasons
    }

    /// The features whose cells are all unsupported, with the reason of the first.
    fn features_without_a_run(&self, cells: &[&CellReport]) -> BTreeMap<String, String> {
        let mut reasons = BTreeMap::new();
        let mut tested = BTreeSet::new();
        for cell in cells {
            for feature in self.official_features(cell).into_iter().flatten().copied() {
                if cell.unsupported.is_none() {
                    tested.insert(feature);
                } else {
                    let reason = text::escape_line_max(&cell.reason, 300);
                    reasons.entry(feature.to_owned()).or_insert(reason);
                }
            }
        }
        reasons.retain(|feature, _| !tested.contains(feature.as_str()));
        reasons
    }

    /// The optional features of the cell's scenario, or `None` if the cell does not count.
    fn official_features(&self, cell: &CellReport) -> Option<&BTreeSet<&'static str>> {
        if self.unofficial.contains(&cell.id) || self.uses_other_producer(cell) {
            return None;
        }
        self.scenarios.get(scenario_key(cell).name.as_str())
    }

    /// A client is judged as a producer too, so it must publish its own messages.
    fn uses_other_producer(&self, cell: &CellReport) -> bool {
        !self.profile.tests_broker() && scenario_key(cell).has_other_producer()
    }

    /// Whether the cell is unsupported although the profile does not allow that.
    fn is_forbidden_gap(&self, cell: &CellReport) -> bool {
        if cell.outcome != Outcome::Unsupported {
            return false;
        }
        let Some(features) = self.official_features(cell) else { return true };
        match self.profile.kind {
            ImplementationKind::Client => {
                absent_feature(cell, Some(self.profile)).is_none_or(|name| !features.contains(name))
            }
            // No existing cluster lets ackproof cut its power or stop one node, so another vendor's
            // server could never succeed otherwise. The report names what is untested.
            ImplementationKind::Broker => cell.level == Level::Core,
        }
    }

    fn proven_features(
        &self,
        cells: &[&CellReport],
        missing: &BTreeSet<String>,
    ) -> BTreeSet<String> {
        let mut passed: BTreeSet<&str> = BTreeSet::new();
        let mut unproven: BTreeSet<&str> = BTreeSet::new();
        for cell in cells {
            let features = self.official_features(cell).into_iter().flatten().copied();
            match cell.outcome {
                Outcome::Pass => passed.extend(features),
                Outcome::Unsupported => {}
                Outcome::Fail | Outcome::Inconclusive | Outcome::Known => unproven.extend(features),
            }
        }
        unproven.extend(missing.iter().flat_map(|scenario| self.features_of(scenario)));
        passed.difference(&unproven).map(|feature| (*feature).to_owned()).collect()
    }

    fn gaps(&self, cells: &[&CellReport], missing: &BTreeSet<String>) -> Vec<String> {
        let mut gaps = subset_options(self.report);
        gaps.extend(early_end(self.report));
        gaps.extend(wording::skipped_cells(self.report));
        if !missing.is_empty() {
            gaps.push(format!("official scenarios missing or changed: {}", missing.len()));
        }
        if cells.iter().any(|cell| self.uses_other_producer(cell)) {
            gaps.push("another library published the messages".to_owned());
        }
        if self.profile.tests_broker() && self.mixes_servers(cells) {
            gaps.push("the merged runs used different servers".to_owned());
        }
        for cell in cells {
            if self.is_forbidden_gap(cell) {
                let is_absent = absent_feature(cell, Some(self.profile)).is_some();
                let gap = if is_absent { "required but unsupported" } else { "untested" };
                gaps.push(format!("{} is {gap}", cell.id));
            } else if matches!(cell.outcome, Outcome::Inconclusive | Outcome::Known) {
                gaps.push(format!("{} is {}", cell.id, serialized_name(&cell.outcome)));
            }
        }
        gaps
    }

    /// Cell ids have only a version, so the shards of two products can be merged.
    fn mixes_servers(&self, cells: &[&CellReport]) -> bool {
        let kind = ServerKind::from(self.profile.broker);
        let mut images = BTreeSet::new();
        for server in &self.report.run.servers {
            if server.kind == kind && cells.iter().any(|cell| cell.server_pin == server.pin) {
                images.insert(&server.image);
            }
        }
        images.len() > 1
    }
}

pub(super) fn scenario_key(cell: &CellReport) -> ScenarioKey {
    ScenarioKey::from_cell_id(&cell.id, &cell.broker.to_string(), &cell.client.library)
}

impl ProfileResult {
    /// For example `success, 27 of 36 cells passed`.
    pub(crate) fn summary(&self) -> String {
        let LevelCounts { passed, failed, skipped, unsupported } = self.counts;
        // The counts of a file that is compared can be anything.
        let total = [failed, skipped, unsupported].into_iter().fold(passed, usize::saturating_add);
        let cells = format_count(total as u64, "cell");
        let summary = format!("{}, {passed} of {cells} passed", serialized_name(&self.result));
        match self.missing.len() as u64 {
            0 => summary,
            missing => format!("{summary}, {} missing", format_count(missing, "scenario")),
        }
    }

    /// The names and values of the rows that show this result.
    pub(crate) fn rows(&self) -> [(&'static str, String); 4] {
        [
            ("result", self.summary()),
            ("supported features", feature_list(self.supported_features.iter())),
            ("unsupported features", feature_list(self.unsupported_features.keys())),
            ("untested features", feature_list(self.untested_features.keys())),
        ]
    }
}

fn feature_list<'a>(features: impl Iterator<Item = &'a String>) -> String {
    let names: Vec<&str> = features.map(String::as_str).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

/// The rows of a Markdown table with one column for each document: a name, then its values.
pub(super) fn comparison_rows(columns: &[&ProfileResults]) -> Vec<(&'static str, Vec<String>)> {
    let Some(example) = columns.iter().find_map(|results| results.values().next()) else {
        return Vec::new();
    };
    let mut rows = Vec::new();
    for (index, (name, _)) in example.rows().into_iter().enumerate() {
        let values = columns.iter().map(|results| table_cell(results, index));
        rows.push((name, values.collect()));
    }
    rows
}

fn table_cell(results: &ProfileResults, row_index: usize) -> String {
    let mut entries = Vec::new();
    for (subject, result) in results {
        let rows = result.rows();
        let (_, value) = &rows[row_index];
        entries.push(markdown::escape(&format!("{subject}: {value}")));
    }
    if entries.is_empty() { "–".to_owned() } else { entries.join("; ") }
}

#[cfg(test)]
pub(super) mod tests;
