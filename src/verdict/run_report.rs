//! Builds a run's report: judges every unit, decides every cell and counts the outcomes. The result
//! depends only on the evidence, so `ackproof judge` gives the same report later.

use std::collections::{BTreeMap, BTreeSet};

use rayon::prelude::*;

use super::cell::{cell_report, fails_without_controls, truncate_event_lists};
use super::clients::RunClients;
use super::crash_map::build_crash_map;
use super::notes::CellNotes;
use super::unit::{JudgedUnit, JudgedUnits};
use super::{CellReport, REPORT_VERSION, RunInfo, RunRecord, RunReport, Summary, against};
use crate::evidence::source::HistorySource;
use crate::names::Outcome;
use crate::plan::{Cell, Plan, Unit};

/// Everything that the verdicts of a run depend on.
#[derive(Clone, Copy)]
pub struct RunEvidence<'a> {
    pub plan: &'a Plan,
    pub run: &'a RunRecord,
    pub source: HistorySource<'a>,
}

/// Gives every cell of the plan its outcome. A unit without a history never ran.
pub fn judge(evidence: RunEvidence<'_>, root_hash: &str) -> RunReport {
    let RunEvidence { plan, run, source } = evidence;
    let units = judge_units(evidence, |_| true);
    let trials = plan.cells.iter().map(|cell| cell_report(cell, &units, run)).collect();
    let (planned, mut cells, old_versions) = against::combine(evidence, &plan.cells, trials);
    let has_many_events = |id: &str| {
        source.compressed_file(id).is_some()
            && !plan.unit(id).is_some_and(|unit| unit.is_small_volume())
    };
    for cell in &mut cells {
        if cell.histories.iter().any(|history| has_many_events(&history.unit)) {
            truncate_event_lists(cell);
        }
    }
    let clients = RunClients::of_units(plan, &units);
    for (cell, report) in planned.iter().zip(&mut cells) {
        let comparison = old_versions.get(&cell.id).cloned().unwrap_or_default();
        report.notes = CellNotes {
            ground: super::grounds::of_cell(cell, report, &units),
            setup_failure: report.cause.and(report.notes.setup_failure),
            old_version: comparison.text,
            only_new: comparison.only_new,
            acceptances: super::known_issues::acceptances(cell, report, run),
            ..CellNotes::of(cell, &units, report.outcome)
        };
        clients.apply_to(cell, report, &units);
    }
    RunReport {
        version: REPORT_VERSION,
        run: RunInfo {
            id: run.id.clone(),
            started: run.started.clone(),
            ackproof: run.ackproof.clone(),
            command: run.command.clone(),
            seed: plan.seed,
            profile: plan.profile.clone(),
            host: run.host.clone(),
            duration_ms: run.duration_ms,
            cancelled: run.cancelled,
            stopped_after: run.stopped_after.clone(),
            strict: run.strict,
            left_out: plan.left_out.clone(),
            suite_hash: plan.suite_hash.clone(),
            root_hash: root_hash.to_owned(),
            servers: run.servers.clone(),
            workers: run.workers.clone(),
        },
        summary: summarize(&planned, &cells),
        crash_map: build_crash_map(&planned, &cells, &units),
        cells,
        clients,
    }
}

/// Judges small units in parallel, and large ones one at a time to bound memory.
pub(super) fn judge_units<'a>(
    evidence: RunEvidence<'a>,
    is_selected: impl Fn(&Unit) -> bool,
) -> JudgedUnits<'a> {
    let selected = evidence.plan.units.iter().filter(|unit| is_selected(unit));
    let (large, small): (Vec<&Unit>, Vec<&Unit>) =
        selected.partition(|unit| evidence.source.is_large(&unit.id));
    let judge_unit = |unit: &'a Unit| (unit.id.as_str(), JudgedUnit::new(evidence, unit));
    let mut units: JudgedUnits<'a> = small.into_par_iter().map(judge_unit).collect();
    units.extend(large.into_iter().map(judge_unit));
    units
}

/// Whether a cell has already failed while other units still run. That needs only the histories of
/// its subject and its baseline.
pub fn cell_has_failed(evidence: RunEvidence<'_>, cell: &Cell) -> bool {
    !failed_cells(evidence, std::slice::from_ref(cell)).is_empty()
}

/// The ids of the cells that have already failed. A unit that they share is judged once.
pub(crate) fn failed_cells(evidence: RunEvidence<'_>, cells: &[Cell]) -> BTreeSet<String> {
    let unit_ids: BTreeSet<String> = cells.iter().flat_map(|cell| cell.deciding_ids()).collect();
    let mut units = judge_units(evidence, |unit| unit_ids.contains(&unit.id));
    units.retain(|_, unit| unit.history.is_some());
    let has_failed = |cell: &&Cell| {
        units.contains_key(cell.subject.as_str())
            && fails_without_controls(cell, &units, evidence.run)
    };
    cells.iter().filter(has_failed).map(|cell| cell.id.clone()).collect()
}

/// Whether a fault-free run with one of these ids fails, so that faults would show nothing more.
pub(crate) fn fails_without_faults(evidence: RunEvidence<'_>, ids: &BTreeSet<String>) -> bool {
    let units = judge_units(evidence, Unit::is_reference);
    let mut wanted = ids.iter().filter_map(|id| units.get(id.as_str()));
    wanted.any(|unit| super::fault_free::failure_of(unit, &units).is_some())
}

/// The report of one cell. Loads only the histories of those units.
pub(crate) fn judge_cell(evidence: RunEvidence<'_>, cell: &Cell) -> super::CellReport {
    let unit_ids = BTreeSet::from_iter(cell.unit_ids());
    let units = judge_units(evidence, |unit| unit_ids.contains(&unit.id));
    cell_report(cell, &units, evidence.run)
}

/// Keeps the judged units of a run, so that a test can change one history many times.
#[cfg(test)]
pub(crate) struct CellJudge<'a>(JudgedUnits<'a>);

#[cfg(test)]
impl<'a> CellJudge<'a> {
    pub(crate) fn new(evidence: RunEvidence<'_>, plan: &'a Plan) -> Self {
        let judge = |unit: &'a Unit| (unit.id.as_str(), JudgedUnit::new(evidence, unit));
        Self(plan.units.iter().map(judge).collect())
    }

    pub(crate) fn judge_again(&mut self, evidence: RunEvidence<'_>, unit_id: &str) {
        let judged = self.0.get_mut(unit_id).expect("a planned unit");
        *judged = JudgedUnit::new(evidence, judged.unit);
    }

    pub(crate) fn report(&self, cell: &Cell, run: &RunRecord) -> CellReport {
        cell_report(cell, &self.0, run)
    }
}

/// The report of each cell, before the trials of a scenario are combined.
pub(crate) fn judge_trials(evidence: RunEvidence<'_>) -> Vec<CellReport> {
    let RunEvidence { plan, run, .. } = evidence;
    let subject_ids = BTreeSet::from_iter(plan.cells.iter().flat_map(|cell| cell.subject_ids()));
    let is_needed =
        |unit: &Unit| unit.role != crate::plan::UnitRole::Subject || subject_ids.contains(&unit.id);
    let units = judge_units(evidence, is_needed);
    plan.cells.iter().map(|cell| cell_report(cell, &units, run)).collect()
}

pub(crate) fn summarize(planned: &[Cell], cells: &[CellReport]) -> Summary {
    let count = |outcome| cells.iter().filter(|cell| cell.outcome == outcome).count() as u64;
    // Cells share controls, so each is counted once, by the unit that ran it.
    let mut caught_by_unit: BTreeMap<&str, bool> = BTreeMap::new();
    for (cell, report) in planned.iter().zip(cells) {
        for control in &cell.controls {
            let results = report.controls.iter().filter(|result| result.id == control.id);
            if let Some(is_caught) = results.map(|result| result.caught).max() {
                caught_by_unit.insert(&control.unit, is_caught);
            }
        }
    }
    Summary {
        cells: cells.len() as u64,
        pass: count(Outcome::Pass),
        fail: count(Outcome::Fail),
        inconclusive: count(Outcome::Inconclusive),
        known: count(Outcome::Known),
        unsupported: count(Outcome::Unsupported),
        controls: caught_by_unit.len() as u64,
        controls_caught: caught_by_unit.values().filter(|is_caught| **is_caught).count() as u64,
    }
}

impl RunReport {
    /// The cells in the order of their ids, in which reports list their notes.
    pub(crate) fn cells_by_id(&self) -> Vec<&CellReport> {
        let by_id: BTreeMap<&String, &CellReport> =
            self.cells.iter().map(|cell| (&cell.id, cell)).collect();
        by_id.into_values().collect()
    }

    /// The run's exit code: 1 if a cell failed, else 3 if a cell is inconclusive or none is
    /// supported, else 0. The caller handles an interruption (130).
    pub fn exit_code(&self) -> u8 {
        let outcomes = || self.cells.iter().map(|cell| cell.outcome);
        if outcomes().any(|outcome| self.counts_as_failure(outcome)) {
            return 1;
        }
        let is_inconclusive = outcomes().any(|outcome| outcome == Outcome::Inconclusive)
            || outcomes().all(|outcome| outcome == Outcome::Unsupported);
        if is_inconclusive { 3 } else { 0 }
    }

    /// Whether exit codes and reports treat an outcome as a failure. Under `--strict`, a known
    /// issue is one too.
    pub fn counts_as_failure(&self, outcome: Outcome) -> bool {
        outcome == Outcome::Fail || (outcome == Outcome::Known && self.run.strict)
    }
}
