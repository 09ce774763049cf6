//! The conformance report (`conformance.yaml`): an implementation's results by level, in a form
//! that others can verify and compare. Also renders several reports as one Markdown table.

pub(crate) mod coverage;
pub(crate) mod durability;
pub(crate) mod file;
pub(crate) mod known_defects;
pub(crate) mod profile_result;
pub(crate) mod standings;

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::coverage::Coverage;
use self::durability::Durability;
use self::known_defects::KnownDefect;
use self::profile_result::ProfileResults;
use self::standings::{Assessment, Standings};
use super::{markdown, text};
use crate::names::identity::CellId;
use crate::names::{Level, Outcome, serialized_name};
use crate::plan::conformance::ConformanceProfile;
use crate::plan::fingerprint::Fingerprints;
use crate::plan::official::OfficialSet;
use crate::plan::{Plan, external};
use crate::suite::reference::clause_sources::is_advice;
use crate::verdict::command::shell_line;
use crate::verdict::{CellReport, KnownReport, RateReport, RunReport};

pub(crate) const CONFORMANCE_FILE: &str = "conformance.yaml";
pub(crate) const CONFORMANCE_VERSION: u32 = 2;
/// Options that make a run skip scenarios.
const SUBSET_OPTIONS: [&str; 4] = ["--filter", "--shard", "--without", "--only-controls"];
/// Profiles that have every core scenario.
const FULL_PROFILES: [&str; 3] = ["core", "extended", "all"];

/// The conformance results of one implementation.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(deny_unknown_fields, transform = coverage::add_to_schema)]
pub struct Conformance {
    pub version: u32,
    pub(crate) implementation: Implementation,
    pub run: TestedRun,
    /// Reported versions, keyed as `server kafka` or `client rdkafka`, and the images used.
    pub versions: BTreeMap<String, BTreeSet<String>>,
    /// Version of the delivery contract.
    pub(crate) contract: u32,
    /// Clauses of the delivery contract that an official cell passed and no cell violated. A
    /// client's or broker's profile leaves out those that only advise the application.
    pub clauses: BTreeSet<String>,
    pub levels: BTreeMap<Level, LevelReport>,
    /// Expected losses that were observed, by cell.
    pub(crate) hazards: BTreeMap<String, String>,
    pub known: Vec<KnownReport>,
    /// Pass rates of repeated scenarios, by cell.
    pub(crate) rates: BTreeMap<String, RateReport>,
    pub evidence: Evidence,
    /// Absent in documents of revision 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub(crate) coverage: Option<Coverage>,
    /// Empty, and absent in the file, unless the run used a conformance profile.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(skip)]
    pub(crate) profile_results: ProfileResults,
    /// Absent in documents before revision 7.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub(crate) standings: Option<Standings>,
    /// What the broker's data survives. Absent in version 1, and for a client's profile.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) durability: Durability,
    /// The recorded defects of the tested releases. They change no result, and are not verified.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) known_defects: Vec<KnownDefect>,
}

/// The implementation under test, as described by its maintainer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Implementation {
    pub(crate) organization: String,
    pub project: String,
    pub url: String,
    /// A release version. A branch name is not accepted, because its content changes.
    pub version: String,
    pub(crate) contact: String,
}

/// The run that produced the results.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Tested")]
pub struct TestedRun {
    pub ackproof: String,
    pub started: String,
    pub profile: String,
    /// Why the run skipped part of its suites; empty if it did not.
    pub partial: Vec<String>,
    pub seed: u64,
    pub suite_hash: String,
    /// SHA-256 of `plan.json`: the resolved topologies, server settings and client options.
    pub plan_sha256: String,
    pub reproduce: String,
}

/// The results of one level: cell ids, with a reason for each cell that did not pass.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Shown")]
pub struct LevelReport {
    /// Absent for a client's or broker's profile, whose result is under `profile_results`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<LevelResult>,
    pub counts: LevelCounts,
    pub(crate) passed: BTreeSet<String>,
    pub(crate) failed: BTreeMap<String, String>,
    /// Cells that were inconclusive or had a known deviation.
    pub(crate) skipped: BTreeMap<String, String>,
    /// Those of `skipped` that had a known deviation. Absent in version 1.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) known: BTreeSet<String>,
    pub unsupported: BTreeMap<String, String>,
}

/// The number of cells with each result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LevelCounts {
    pub(crate) passed: usize,
    pub(crate) failed: usize,
    pub(crate) skipped: usize,
    pub unsupported: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum LevelResult {
    /// Every official scenario passed. Outside the core level, unsupported ones are allowed.
    Success,
    /// Nothing failed, but a scenario was skipped, missing or modified.
    Partial,
    Failure,
}

/// Hashes of the evidence from which the verdicts can be recomputed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Evidence {
    pub root_hash: String,
    /// SHA-256 by path.
    pub histories: BTreeMap<String, String>,
}

#[derive(Debug, thiserror::Error)]
pub enum ImplementationError {
    #[error("organization, project and contact must not be empty")]
    EmptyField,
    #[error("invalid url `{0}`: expected an http:// or https:// URL")]
    InvalidUrl(String),
    #[error("invalid version `{0}`: expected a release, such as 1.2.0")]
    InvalidVersion(String),
}

impl Implementation {
    /// Checks that the description lets others find the tested release.
    pub fn validate(&self) -> Result<(), ImplementationError> {
        let Self { organization, project, url, version, contact } = self;
        if [organization, project, contact].iter().any(|field| field.trim().is_empty()) {
            return Err(ImplementationError::EmptyField);
        }
        if !url.starts_with("https://") && !url.starts_with("http://") {
            return Err(ImplementationError::InvalidUrl(url.clone()));
        }
        if !version.contains(|c: char| c.is_ascii_digit()) {
            return Err(ImplementationError::InvalidVersion(version.clone()));
        }
        Ok(())
    }
}

impl Conformance {
    /// `revision` selects the official scenario set of a run that used other suites.
    pub(crate) fn from_report(
        report: &RunReport,
        plans: &[&Plan],
        plan_sha256: &str,
        revision: u32,
        implementation: Implementation,
    ) -> Self {
        let tested = Fingerprints::from_plans(plans.iter().copied());
        let mut coverage = Coverage::measure(report, Some(&tested), revision);
        let partial = partial_reasons(report);
        let mut cells_by_level: BTreeMap<Level, Vec<&CellReport>> = BTreeMap::new();
        for cell in &report.cells {
            cells_by_level.entry(cell.level).or_default().push(cell);
        }
        let cells = || report.cells.iter();
        let passed = cells().filter(|cell| cell.outcome == Outcome::Pass);
        let histories = cells().flat_map(|cell| &cell.histories);
        let run = &report.run;
        let mut document = Self {
            version: CONFORMANCE_VERSION,
            implementation,
            run: TestedRun {
                ackproof: run.ackproof.clone(),
                started: run.started.clone(),
                profile: run.profile.clone(),
                seed: run.seed,
                suite_hash: run.suite_hash.clone(),
                plan_sha256: plan_sha256.to_owned(),
                reproduce: shell_line(&run.command),
                partial: partial.clone(),
            },
            versions: tested_versions(report),
            contract: OfficialSet::for_run(&run.suite_hash, revision).contract,
            clauses: passed.flat_map(|cell| cell.clauses.iter().cloned()).collect(),
            levels: cells_by_level
                .into_iter()
                .map(|(level, cells)| (level, LevelReport::new(level, &cells, &partial)))
                .collect(),
            hazards: cells()
                .filter_map(|cell| Some((cell.id.clone(), cell.hazard_shown.clone()?)))
                .collect(),
            known: cells().flat_map(|cell| cell.known.iter().cloned()).collect(),
            rates: cells().filter_map(|cell| Some((cell.id.clone(), cell.rate.clone()?))).collect(),
            evidence: Evidence {
                root_hash: run.root_hash.clone(),
                histories: histories.map(|file| (file.path.clone(), file.sha256.clone())).collect(),
            },
            coverage: None,
            profile_results: profile_result::judge(report, &coverage.unofficial, revision),
            standings: Some(Assessment::of(report, &coverage.unofficial, revision).standings()),
            durability: durability::judge(report, plans, &coverage.unofficial, revision),
            known_defects: Vec::new(),
        };
        coverage.apply(report, &mut document);
        if !document.profile_results.is_empty() {
            document.keep_only_profile_results();
            coverage.missing.clear();
        }
        Self { coverage: Some(coverage), ..document }
    }

    /// The reasons why the run or its profile is incomplete.
    pub(crate) fn gaps(&self) -> BTreeSet<&str> {
        let of_profiles = self.profile_results.values().flat_map(|result| &result.partial);
        of_profiles.chain(&self.run.partial).map(String::as_str).collect()
    }

    /// A profile has only a part of each level, and its subject is not the application.
    fn keep_only_profile_results(&mut self) {
        self.levels.values_mut().for_each(|level| level.result = None);
        self.clauses.retain(|clause| !is_advice(clause));
    }
}

fn partial_reasons(report: &RunReport) -> Vec<String> {
    let profile = &report.run.profile;
    let mut reasons = subset_options(report);
    let has_own_result = ConformanceProfile::named(profile).is_some();
    if !FULL_PROFILES.contains(&profile.as_str()) && !has_own_result {
        reasons.push(format!("profile {profile} has only some core scenarios"));
    }
    reasons.extend(early_end(report));
    reasons
}

/// A reason for each option of the run that skipped scenarios.
fn subset_options(report: &RunReport) -> Vec<String> {
    let mut reasons = Vec::new();
    for option in SUBSET_OPTIONS {
        if report.run.command.iter().any(|argument| argument.split('=').next() == Some(option)) {
            reasons.push(format!("{option} selected a subset"));
        }
    }
    reasons
}

fn early_end(report: &RunReport) -> Option<String> {
    let ended_early = report.run.cancelled || report.run.stopped_after.is_some();
    ended_early.then(|| "the run ended early".to_owned())
}

fn tested_versions(report: &RunReport) -> BTreeMap<String, BTreeSet<String>> {
    let mut versions: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for cell in &report.cells {
        for (name, attested) in [
            (format!("server {}", cell.broker), &cell.server_attested),
            (format!("client {}", cell.client.library), &cell.client_attested),
            ("server postgres".to_owned(), &cell.database_attested),
        ] {
            if let Some(version) = attested {
                versions.entry(name).or_default().insert(version.clone());
            }
        }
    }
    for server in &report.run.servers {
        let image = format!("{} ({}, {})", server.image, server.source, server.digest);
        let origin = if server.source == external::EXTERNAL_SOURCE { "cluster" } else { "image" };
        let name = format!("{origin} {} {}", server.kind, server.pin);
        versions.entry(name).or_default().insert(image);
    }
    versions
}

impl LevelCounts {
    fn result(self, has_gaps: bool) -> LevelResult {
        if self.failed > 0 {
            LevelResult::Failure
        } else if has_gaps || self.skipped > 0 || self.passed == 0 {
            LevelResult::Partial
        } else {
            LevelResult::Success
        }
    }
}

impl LevelReport {
    fn new(level: Level, cells: &[&CellReport], partial_reasons: &[String]) -> Self {
        let reasons_by_cell = |outcomes: &[Outcome]| -> BTreeMap<String, String> {
            let cells = cells.iter().filter(|cell| outcomes.contains(&cell.outcome));
            cells.map(|cell| (cell.id.clone(), text::escape_line_max(&cell.reason, 300))).collect()
        };
        let passed: BTreeSet<String> = reasons_by_cell(&[Outcome::Pass]).into_keys().collect();
        let failed = reasons_by_cell(&[Outcome::Fail]);
        let skipped = reasons_by_cell(&[Outcome::Inconclusive, Outcome::Known]);
        let known = reasons_by_cell(&[Outcome::Known]).into_keys().collect();
        let unsupported = reasons_by_cell(&[Outcome::Unsupported]);
        let counts = LevelCounts {
            passed: passed.len(),
            failed: failed.len(),
            skipped: skipped.len(),
            unsupported: unsupported.len(),
        };
        // Unsupported scenarios are allowed only outside the core level.
        let lacks_core_feature = level == Level::Core && !unsupported.is_empty();
        let result = counts.result(!partial_reasons.is_empty() || lacks_core_feature);
        Self { result: Some(result), counts, passed, failed, skipped, known, unsupported }
    }

    /// The distinct outcomes of each scenario, over all its brokers and clients. `undecided` is the
    /// word for a skipped cell that is not listed as known.
    fn outcomes_by_scenario(
        &self,
        undecided: &'static str,
    ) -> BTreeMap<&str, BTreeSet<&'static str>> {
        let mut scenarios: BTreeMap<&str, BTreeSet<&'static str>> = BTreeMap::new();
        for (outcome, cell_ids) in [
            ("pass", self.passed.iter().collect::<Vec<_>>()),
            ("**fail**", self.failed.keys().collect()),
            ("known", self.known.iter().collect()),
            (undecided, self.skipped.keys().filter(|id| !self.known.contains(*id)).collect()),
            ("unsupported", self.unsupported.keys().collect()),
        ] {
            for id in cell_ids {
                let scenario = CellId::parse(id).scenario;
                scenarios.entry(scenario).or_default().insert(outcome);
            }
        }
        scenarios
    }
}

/// `extra_rows` come before the levels. Each has a name, and a value for every report.
fn table_with_rows(reports: &[Conformance], extra_rows: Vec<(String, Vec<String>)>) -> String {
    let row = |name: &str, values: Vec<String>| format!("| {name} | {} |\n", values.join(" | "));
    let per_report =
        |value: &dyn Fn(&Conformance) -> String| reports.iter().map(value).collect::<Vec<_>>();
    let short_hash = |hash: &str| markdown::escape(hash.get(..12).unwrap_or(hash));
    let headings = per_report(&|report| {
        let Implementation { organization, project, version, .. } = &report.implementation;
        markdown::escape(&format!("{organization} {project} {version}"))
    });
    let partial = per_report(&|report| match Vec::from_iter(report.gaps()).as_slice() {
        [] => "no".to_owned(),
        reasons => markdown::escape(&reasons.join("; ")),
    });
    let mut page = format!("# Conformance\n\n{}", row("", headings));
    page.push_str(&format!("{}\n", markdown::table_rule(1 + reports.len())));
    page.push_str(&row("suites", per_report(&|report| short_hash(&report.run.suite_hash))));
    page.push_str(&row("evidence", per_report(&|report| short_hash(&report.evidence.root_hash))));
    for (name, values) in extra_rows {
        page.push_str(&row(&name, values));
    }
    page.push_str(&row("partial", partial));
    let levels: BTreeSet<&Level> = reports.iter().flat_map(|report| report.levels.keys()).collect();
    for level in levels {
        let results = per_report(&|report| {
            // Version 1 also rated the levels of a profile.
            let own = report.levels.get(level).filter(|_| report.profile_results.is_empty());
            match own.and_then(|level_report| level_report.result) {
                Some(result) => format!("**{}**", serialized_name(&result)),
                None => "–".to_owned(),
            }
        });
        page.push_str(&row(&format!("**{level}**"), results));
        let mut columns = Vec::new();
        for report in reports {
            let may_be_known = report.version == 1 && !report.known.is_empty();
            let undecided = if may_be_known { "inconclusive or known" } else { "inconclusive" };
            let outcomes = report.levels.get(level).map(|one| one.outcomes_by_scenario(undecided));
            columns.push(outcomes.unwrap_or_default());
        }
        let scenarios: BTreeSet<&str> = columns.iter().flat_map(BTreeMap::keys).copied().collect();
        for scenario in scenarios {
            let outcomes = columns.iter().map(|column| match column.get(scenario) {
                Some(outcomes) => outcomes.iter().copied().collect::<Vec<_>>().join(", "),
                None => "–".to_owned(),
            });
            page.push_str(&row(&markdown::escape(scenario), outcomes.collect()));
        }
    }
    page
}
