//! The conformance document: what an implementation has shown, for others to check and to compare.
//! Verdicts and the name of the implementation come in; the document, or a table of several, comes
//! out.
//! It must never call a level a success of which a scenario was skipped.

pub(crate) mod coverage;
#[cfg(feature = "servers")]
pub(crate) mod file;

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::coverage::Coverage;
use super::markdown::words;
use super::text::line;
use crate::names::{Level, Outcome};
use crate::plan::external;
use crate::plan::fingerprint::Fingerprints;
use crate::suite::vocabulary::CONTRACT_VERSION;
use crate::verdict::command::shell_line;
use crate::verdict::{CellReport, KnownReport, REVISION, RateReport, RunReport};

/// Name of the document below the output directory.
pub const CONFORMANCE: &str = "conformance.yaml";
/// Version of the document.
pub const CONFORMANCE_VERSION: u32 = 1;
/// Options of a run that leave out scenarios.
const CHOOSING: [&str; 4] = ["--filter", "--shard", "--without", "--only-controls"];
/// Profiles that have every core scenario.
const WHOLE: [&str; 3] = ["core", "extended", "all"];

/// The conformance results of one implementation.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(deny_unknown_fields, transform = coverage::add_to_schema)]
pub struct Conformance {
    pub version: u32,
    pub implementation: Implementation,
    pub run: Tested,
    /// Reported versions, keyed as `server kafka` or `client rdkafka`, and the images used.
    pub versions: BTreeMap<String, BTreeSet<String>>,
    /// Version of the delivery contract.
    pub contract: u32,
    /// Clauses of the delivery contract that an official cell passed and no cell violated.
    pub clauses: BTreeSet<String>,
    pub levels: BTreeMap<Level, Shown>,
    /// Expected losses that were observed, by cell.
    pub hazards: BTreeMap<String, String>,
    pub known: Vec<KnownReport>,
    /// Pass rates of repeated scenarios, by cell.
    pub rates: BTreeMap<String, RateReport>,
    pub evidence: Evidence,
}

/// The implementation under test, as described by its maintainer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Implementation {
    pub organization: String,
    pub project: String,
    pub url: String,
    /// A release version. A branch name is not accepted, because its content changes.
    pub version: String,
    pub contact: String,
}

/// The run that produced the results.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Tested {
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
pub struct Shown {
    pub result: LevelResult,
    pub counts: LevelCounts,
    pub passed: BTreeSet<String>,
    pub failed: BTreeMap<String, String>,
    /// Cells that were inconclusive or had a known deviation.
    pub skipped: BTreeMap<String, String>,
    pub unsupported: BTreeMap<String, String>,
}

/// The number of cells with each result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LevelCounts {
    pub passed: usize,
    pub failed: usize,
    pub skipped: usize,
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

impl Implementation {
    /// Whether others could find what was tested.
    ///
    /// # Errors
    /// What is missing.
    pub fn check(&self) -> Result<(), String> {
        let Self { organization, project, url, version, contact } = self;
        if [organization, project, contact].iter().any(|text| text.trim().is_empty()) {
            return Err("organization, project and contact must not be empty".to_owned());
        }
        if !url.starts_with("https://") && !url.starts_with("http://") {
            return Err(format!("invalid url `{url}`: expected an http:// or https:// URL"));
        }
        if !version.contains(|c: char| c.is_ascii_digit()) {
            return Err(format!("invalid version `{version}`: expected a release, such as 1.2.0"));
        }
        Ok(())
    }
}

impl Conformance {
    /// The document of a run whose `plan.json` has this SHA-256.
    /// Without the plan itself, only a run of the unchanged shipped suites can be a success.
    pub fn of(report: &RunReport, plan_sha256: &str, implementation: Implementation) -> Self {
        let ran = Fingerprints::of_suites(&report.run.suite_hash);
        let coverage = Coverage::of(report, ran.as_ref(), REVISION);
        coverage.apply(report, Self::unmeasured(report, plan_sha256, implementation))
    }

    /// The results of the cells that ran, regardless of the official scenario set.
    pub(crate) fn unmeasured(
        report: &RunReport,
        plan_sha256: &str,
        implementation: Implementation,
    ) -> Self {
        let partial = partial(report);
        let mut levels: BTreeMap<Level, Vec<&CellReport>> = BTreeMap::new();
        for cell in &report.cells {
            levels.entry(cell.level).or_default().push(cell);
        }
        let cells = || report.cells.iter();
        let passed = cells().filter(|cell| cell.outcome == Outcome::Pass);
        let histories = cells().flat_map(|cell| &cell.histories);
        let run = &report.run;
        Self {
            version: CONFORMANCE_VERSION,
            implementation,
            run: Tested {
                ackproof: run.ackproof.clone(),
                started: run.started.clone(),
                profile: run.profile.clone(),
                seed: run.seed,
                suite_hash: run.suite_hash.clone(),
                plan_sha256: plan_sha256.to_owned(),
                reproduce: shell_line(&run.command),
                partial: partial.clone(),
            },
            versions: versions(report),
            contract: CONTRACT_VERSION,
            clauses: passed.flat_map(|cell| cell.clauses.iter().cloned()).collect(),
            levels: levels
                .into_iter()
                .map(|(level, cells)| (level, Shown::of(level, &cells, &partial)))
                .collect(),
            hazards: cells()
                .filter_map(|cell| Some((cell.id.clone(), cell.hazard_shown.clone()?)))
                .collect(),
            known: cells().flat_map(|cell| cell.known.iter().cloned()).collect(),
            rates: cells().filter_map(|cell| Some((cell.id.clone(), cell.rate.clone()?))).collect(),
            evidence: Evidence {
                root_hash: run.root_hash.clone(),
                histories: histories.map(|own| (own.path.clone(), own.sha256.clone())).collect(),
            },
        }
    }
}

/// Why a run has not shown all that its suites hold.
fn partial(report: &RunReport) -> Vec<String> {
    let run = &report.run;
    let is_given =
        |option: &&str| run.command.iter().any(|word| word.split('=').next() == Some(*option));
    let chosen = CHOOSING.iter().filter(|option| is_given(option));
    let mut why: Vec<String> = chosen.map(|option| format!("{option} selected a subset")).collect();
    if !WHOLE.contains(&run.profile.as_str()) {
        why.push(format!("profile {} has only some core scenarios", run.profile));
    }
    if run.cancelled || run.stopped_after.is_some() {
        why.push("the run ended early".to_owned());
    }
    why
}

fn versions(report: &RunReport) -> BTreeMap<String, BTreeSet<String>> {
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
        let what = if server.source == external::SOURCE { "cluster" } else { "image" };
        versions.entry(format!("{what} {} {}", server.kind, server.pin)).or_default().insert(image);
    }
    versions
}

impl Shown {
    fn of(level: Level, cells: &[&CellReport], partial: &[String]) -> Self {
        let of = |outcomes: &[Outcome]| {
            let cells = cells.iter().filter(|cell| outcomes.contains(&cell.outcome));
            let reason = |cell: &&&CellReport| (cell.id.clone(), line(&cell.reason, 300));
            cells.map(|cell| reason(&cell)).collect::<BTreeMap<String, String>>()
        };
        let passed: BTreeSet<String> = of(&[Outcome::Pass]).into_keys().collect();
        let (failed, unsupported) = (of(&[Outcome::Fail]), of(&[Outcome::Unsupported]));
        let skipped = of(&[Outcome::Inconclusive, Outcome::Known]);
        // What an implementation lacks is left out of the extended level only.
        let lacks = level == Level::Core && !unsupported.is_empty();
        let is_whole = partial.is_empty() && skipped.is_empty() && !lacks && !passed.is_empty();
        let result = match (failed.is_empty(), is_whole) {
            (false, _) => LevelResult::Failure,
            (true, false) => LevelResult::Partial,
            (true, true) => LevelResult::Success,
        };
        let counts = LevelCounts {
            passed: passed.len(),
            failed: failed.len(),
            skipped: skipped.len(),
            unsupported: unsupported.len(),
        };
        Self { result, counts, passed, failed, skipped, unsupported }
    }

    /// Outcomes by scenario, whatever it was run on.
    fn scenarios(&self) -> BTreeMap<&str, BTreeSet<&'static str>> {
        let all = [
            ("pass", self.passed.iter().collect::<Vec<_>>()),
            ("**fail**", self.failed.keys().collect()),
            ("skipped", self.skipped.keys().collect()),
            ("unsupported", self.unsupported.keys().collect()),
        ];
        let mut scenarios: BTreeMap<&str, BTreeSet<&'static str>> = BTreeMap::new();
        for (outcome, cells) in all {
            for cell in cells {
                let scenario = cell.split('@').next().unwrap_or(cell);
                scenarios.entry(scenario).or_default().insert(outcome);
            }
        }
        scenarios
    }
}

/// Several documents side by side, in the order in which they are given: no ranks, no colours.
pub fn side_by_side(documents: &[Conformance]) -> String {
    let row = |name: &str, cells: Vec<String>| format!("| {name} | {} |\n", cells.join(" | "));
    let each = |of: &dyn Fn(&Conformance) -> String| documents.iter().map(of).collect::<Vec<_>>();
    let heads = each(&|own| {
        let Implementation { organization, project, version, .. } = &own.implementation;
        words(&format!("{organization} {project} {version}"))
    });
    let mut page = format!("# Conformance\n\n{}", row("", heads));
    page.push_str(&format!("|---|{}\n", "---|".repeat(documents.len())));
    let short = |hash: &str| words(hash.get(..12).unwrap_or(hash));
    page.push_str(&row("suites", each(&|own| short(&own.run.suite_hash))));
    page.push_str(&row("evidence", each(&|own| short(&own.evidence.root_hash))));
    page.push_str(&row(
        "partial",
        each(&|own| match own.run.partial.as_slice() {
            [] => "no".to_owned(),
            why => words(&why.join("; ")),
        }),
    ));
    let levels: BTreeSet<Level> =
        documents.iter().flat_map(|own| own.levels.keys()).copied().collect();
    for level in levels {
        let results = each(&|own| match own.levels.get(&level) {
            Some(shown) => format!("**{}**", crate::names::wire_name(&shown.result)),
            None => "–".to_owned(),
        });
        page.push_str(&row(&format!("**{level}**"), results));
        let shown: Vec<_> = documents.iter().map(|own| own.levels.get(&level)).collect();
        let columns: Vec<_> =
            shown.iter().map(|own| own.map(Shown::scenarios).unwrap_or_default()).collect();
        let scenarios: BTreeSet<&str> =
            columns.iter().flat_map(|own| own.keys()).copied().collect();
        for scenario in scenarios {
            let outcomes = columns.iter().map(|own| match own.get(scenario) {
                Some(outcomes) => outcomes.iter().copied().collect::<Vec<_>>().join(", "),
                None => "–".to_owned(),
            });
            page.push_str(&row(&words(scenario), outcomes.collect()));
        }
    }
    page
}
