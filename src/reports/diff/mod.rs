//! Compares two runs cell by cell, for `ackproof diff`, and decides whether the new one has
//! regressed. A cell that is missing or newly inconclusive makes the runs not comparable.

mod budget;
mod edited_scenarios;
mod read;
mod render;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use budget::Budget;
pub use budget::Budgets;
pub(crate) use read::Run;
pub use read::{Cell, Report};
use serde::Serialize;

use super::json::FindingPart;
use super::service::clients;
use crate::checks::FindingResult;
use crate::names::{Cause, Outcome};
use crate::plan::fingerprint::Fingerprints;

/// Version of the JSON format.
pub(crate) const DIFF_VERSION: u32 = 1;

#[derive(Debug)]
pub struct DiffOptions {
    pub budgets: Budgets,
    /// The differences between the runs that `--accept` allows.
    pub accepted: BTreeSet<Aspect>,
}

/// In what two runs can differ so that cells cannot be held against each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "servers", derive(clap::ValueEnum))]
pub enum Aspect {
    /// Edited suites, including scenarios whose behaviour changed.
    Suites,
    /// A different profile.
    Profile,
    /// A different seed, which changes payloads and other generated values.
    Seed,
    /// Cells that are missing from the new run.
    Missing,
}

/// The comparison of two runs.
#[derive(Debug, Serialize)]
pub struct Diff {
    pub version: u32,
    pub verdict: Verdict,
    pub old: Run,
    pub new: Run,
    /// For runs of a service, one line for each service with its clients in both.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<String>,
    pub differs_in: Vec<RunDifference>,
    /// The number of cells with each transition.
    pub summary: BTreeMap<Transition, usize>,
    /// Worst first. Empty if the runs cannot be compared at all.
    pub cells: Vec<CellChange>,
}

/// The result of a comparison, worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// There is a new failure, or a metric is over its budget.
    Regression,
    /// No regression was found, but the comparison is incomplete.
    NotComparable,
    NoRegression,
}

/// A difference in an aspect that both runs should share.
#[derive(Debug, Serialize)]
pub struct RunDifference {
    pub(crate) what: Aspect,
    pub(crate) old: String,
    pub new: String,
    pub(crate) is_accepted: bool,
}

/// How a cell's outcome changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Transition {
    /// The cell fails now and did not before, or a check that passed now fails.
    Regressed,
    NewlyInconclusive,
    /// The cell is only in the old run.
    Vanished,
    NewlyUnsupported,
    /// The cell is only in the new run.
    Appeared,
    /// The cell passes now and did not before.
    Fixed,
    StableFail,
    /// Inconclusive or unsupported, as before.
    Undecided,
    StablePass,
}

/// One cell in both runs.
#[derive(Debug, Serialize)]
pub struct CellChange {
    pub(crate) transition: Transition,
    pub verdict: Verdict,
    pub property: String,
    pub(crate) old: Option<CellResult>,
    pub new: Option<CellResult>,
    /// The checks that failed in the new run.
    pub violated: Vec<FindingPart>,
    /// The metrics that changed or are over budget.
    pub(crate) numbers: Vec<MetricChange>,
}

/// A cell in one of the runs.
#[derive(Debug, Clone, Serialize)]
pub struct CellResult {
    pub cell: String,
    pub server: Pin,
    pub client: Pin,
    pub database: Pin,
    pub outcome: Outcome,
    pub cause: Option<Cause>,
    pub reason: String,
    pub reproduce: String,
}

/// A server or library with its pinned version.
#[derive(Debug, Clone, Serialize)]
pub struct Pin {
    pub name: String,
    pub version: String,
}

/// A metric in both runs, named as in `report.json`. A value is null if it was not observed.
#[derive(Debug, Serialize)]
pub(crate) struct MetricChange {
    pub name: String,
    pub(crate) old: Option<u64>,
    pub new: Option<u64>,
    /// The budget that the metric exceeds, if any.
    pub(crate) beyond: Option<String>,
}

/// The values that must match for two runs to have executed the same scenarios.
pub(crate) type RunBasis = [(Aspect, String); 3];

impl Run {
    fn basis(&self) -> RunBasis {
        [
            (Aspect::Suites, self.suite_hash.clone()),
            (Aspect::Profile, self.profile.clone()),
            (Aspect::Seed, self.seed.to_string()),
        ]
    }

    /// The differences from another run, which may be only planned.
    pub(crate) fn differences_from(
        &self,
        new_basis: RunBasis,
        accepted: &BTreeSet<Aspect>,
    ) -> Vec<RunDifference> {
        let mut differences = Vec::new();
        for ((aspect, old), (new_aspect, new)) in self.basis().into_iter().zip(new_basis) {
            if aspect != new_aspect || old != new {
                let is_accepted = accepted.contains(&aspect);
                differences.push(RunDifference { what: aspect, old, new, is_accepted });
            }
        }
        differences
    }
}

impl Diff {
    pub fn compare(old: &Report, new: &Report, options: &DiffOptions) -> Self {
        let old_fingerprints = Fingerprints::from_suite_hash(&old.run.suite_hash);
        let new_fingerprints = Fingerprints::from_suite_hash(&new.run.suite_hash);
        let fingerprints = old_fingerprints.as_ref().zip(new_fingerprints.as_ref());
        Self::with_fingerprints(old, new, options, fingerprints)
    }

    /// With the fingerprints of both runs, edited suites exclude only the scenarios that changed.
    pub(crate) fn with_fingerprints(
        old: &Report,
        new: &Report,
        options: &DiffOptions,
        fingerprints: Option<(&Fingerprints, &Fingerprints)>,
    ) -> Self {
        let fingerprints = fingerprints.filter(|_| old.run.suite_hash != new.run.suite_hash);
        let mut differs_in = old.run.differences_from(new.run.basis(), &options.accepted);
        differs_in.retain(|difference| difference.what != Aspect::Suites || fingerprints.is_none());
        let is_comparable = differs_in.iter().all(|difference| difference.is_accepted);
        let mut cells = if is_comparable { cell_changes(old, new, options) } else { Vec::new() };
        if let Some((before, after)) = fingerprints {
            differs_in.extend(edited_scenarios::exclude(&mut cells, before, after, options));
        }
        differs_in.extend(early_end_difference(old, new));
        cells.sort_by_key(|change| (change.verdict, change.transition));
        let any_conclusive = cells.iter().any(CellChange::is_conclusive);
        let verdict = match cells.iter().map(|change| change.verdict).min() {
            Some(Verdict::Regression) => Verdict::Regression,
            Some(worst) if any_conclusive && !new.ended_early() => worst,
            _ => Verdict::NotComparable,
        };
        let mut summary = BTreeMap::new();
        for change in &cells {
            *summary.entry(change.transition).or_insert(0) += 1;
        }
        let clients = clients::compare(&old.clients(), &new.clients());
        let old = old.run.clone();
        let new = new.run.clone();
        Self { version: DIFF_VERSION, verdict, old, new, clients, differs_in, summary, cells }
    }
}

/// A new run that ended early may have missed a regression. An old one cannot hide any.
fn early_end_difference(old: &Report, new: &Report) -> Option<RunDifference> {
    let ending = |report: &Report| if report.ended_early() { "ended early" } else { "finished" };
    (old.ended_early() || new.ended_early()).then(|| RunDifference {
        what: Aspect::Missing,
        old: ending(old).to_owned(),
        new: ending(new).to_owned(),
        is_accepted: !new.ended_early(),
    })
}

/// One change for each new cell, and one for each old cell that no new cell matches.
fn cell_changes(old: &Report, new: &Report, options: &DiffOptions) -> Vec<CellChange> {
    let mut matched_ids = BTreeSet::new();
    let mut changes = Vec::new();
    for new_cell in &new.cells {
        let old_cell = closest_match(&old.cells, new_cell);
        matched_ids.extend(old_cell.map(|cell| &cell.id));
        changes.push(CellChange::between(old_cell, Some(new_cell), options));
    }
    let unmatched = old.cells.iter().filter(|cell| !matched_ids.contains(&cell.id));
    changes.extend(unmatched.map(|cell| CellChange::between(Some(cell), None, options)));
    changes
}

/// The old cell with the same scenario, broker and client library. Versions may differ, and a
/// control or repetition may stand in for the scenario. Among equally close cells, a passing one
/// is preferred, so that an old failure cannot hide a regression.
fn closest_match<'a>(old_cells: &'a [Cell], new: &Cell) -> Option<&'a Cell> {
    let is_candidate = |old: &&Cell| {
        old.scenario == new.scenario
            && old.broker.name == new.broker.name
            && old.client.family == new.client.family
    };
    old_cells.iter().filter(is_candidate).max_by_key(|old| {
        (
            old.id == new.id,
            old.variant() == new.variant(),
            old.broker.pin == new.broker.pin,
            old.client.pin == new.client.pin,
            old.database.pin == new.database.pin,
            counts_as_pass(old.outcome),
        )
    })
}

/// A known deviation counts as a pass, because it may occur in one run and not in the next.
fn counts_as_pass(outcome: Outcome) -> bool {
    matches!(outcome, Outcome::Pass | Outcome::Known)
}

impl CellChange {
    fn between(old: Option<&Cell>, new: Option<&Cell>, options: &DiffOptions) -> Self {
        let (transition, metrics) = match (old, new) {
            (Some(old), Some(new)) => {
                (transition(old, new), changed_metrics(old, new, &options.budgets))
            }
            (None, _) => (Transition::Appeared, Vec::new()),
            (_, None) => (Transition::Vanished, Vec::new()),
        };
        let is_over_budget = metrics.iter().any(|metric| metric.beyond.is_some());
        let fails_now = new.is_some_and(|new| new.outcome == Outcome::Fail);
        let accepts_missing = options.accepted.contains(&Aspect::Missing);
        let verdict = match transition {
            Transition::Regressed => Verdict::Regression,
            Transition::Appeared if fails_now => Verdict::Regression,
            _ if is_over_budget => Verdict::Regression,
            Transition::NewlyInconclusive => Verdict::NotComparable,
            Transition::Vanished if !accepts_missing => Verdict::NotComparable,
            _ => Verdict::NoRegression,
        };
        Self {
            transition,
            verdict,
            property: new.or(old).map(|cell| cell.property.clone()).unwrap_or_default(),
            old: old.map(CellResult::from_cell),
            new: new.map(CellResult::from_cell),
            violated: new.into_iter().flat_map(failed_findings).cloned().collect(),
            numbers: metrics,
        }
    }

    /// Whether the cell has a conclusive outcome in both runs.
    fn is_conclusive(&self) -> bool {
        let conclusive =
            |side: &CellResult| counts_as_pass(side.outcome) || side.outcome == Outcome::Fail;
        self.old.as_ref().is_some_and(conclusive) && self.new.as_ref().is_some_and(conclusive)
    }
}

impl CellResult {
    fn from_cell(cell: &Cell) -> Self {
        let pin = |name: &str, version: &str| Pin { name: name.into(), version: version.into() };
        Self {
            cell: cell.id.clone(),
            server: pin(&cell.broker.name, &cell.broker.pin),
            client: pin(&cell.client.family, &cell.client.pin),
            database: pin("postgres", &cell.database.pin),
            outcome: cell.outcome,
            cause: cell.cause,
            reason: cell.reason.clone(),
            reproduce: cell.reproduce.clone(),
        }
    }
}

fn transition(old: &Cell, new: &Cell) -> Transition {
    let is_unchanged = old.outcome == new.outcome;
    match new.outcome {
        Outcome::Fail if is_unchanged && !fails_new_check(old, new) => Transition::StableFail,
        Outcome::Fail => Transition::Regressed,
        Outcome::Pass | Outcome::Known if counts_as_pass(old.outcome) => Transition::StablePass,
        Outcome::Pass | Outcome::Known => Transition::Fixed,
        Outcome::Inconclusive | Outcome::Unsupported if is_unchanged => Transition::Undecided,
        Outcome::Inconclusive => Transition::NewlyInconclusive,
        Outcome::Unsupported => Transition::NewlyUnsupported,
    }
}

/// Whether a check fails that passed in the old run.
fn fails_new_check(old: &Cell, new: &Cell) -> bool {
    let passed_before = |check: &str| {
        let mut findings = old.findings.iter().filter(|finding| finding.check == check).peekable();
        findings.peek().is_some() && findings.all(|finding| finding.outcome == FindingResult::Holds)
    };
    failed_findings(new).any(|finding| passed_before(&finding.check))
}

fn failed_findings(cell: &Cell) -> impl Iterator<Item = &FindingPart> {
    cell.findings.iter().filter(|finding| finding.outcome == FindingResult::Violated)
}

fn changed_metrics(old: &Cell, new: &Cell, budgets: &Budgets) -> Vec<MetricChange> {
    // A failure matters more than its metrics, so budgets apply only if the cell passed twice.
    let budgets_apply = counts_as_pass(old.outcome) && counts_as_pass(new.outcome);
    let mut metrics = Vec::new();
    for (name, after) in new.metrics() {
        let before = old.metric(name);
        let beyond = if budgets_apply { budgets.exceeded(name, before, after) } else { None };
        if before != after || beyond.is_some() {
            metrics.push(MetricChange { name: name.clone(), old: before, new: after, beyond });
        }
    }
    metrics
}
