//! Judges each cell as soon as its units have ended, for the progress display. The final verdicts
//! are still computed afterwards, from all the evidence.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;

use super::output_dir::planned_histories;
use super::serial_runs;
use super::witnesses::awaited_ids;
use crate::evidence::source::{HistoryFiles, HistorySource};
use crate::names::Outcome;
use crate::names::identity::{ScenarioId, TRY_PROPERTY};
use crate::plan::trial::{FAULT_FREE, Trial};
use crate::plan::{Cell, Plan, UnitRole};
use crate::reports::cell_progress::CellVerdict;
use crate::reports::service::explanation::live_finding;
use crate::reports::service::facts::FullNames;
use crate::run::execute::expected_wait_ms;
use crate::verdict::{self, CellReport, RunEvidence, RunRecord};

pub(super) struct LiveVerdicts {
    out: PathBuf,
    /// The run record from before the first unit.
    run: RunRecord,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    plan: Option<Plan>,
    full_names: FullNames,
    histories: HistoryFiles,
    /// The duration of each unit that has ended, in milliseconds.
    ended_units: BTreeMap<String, u64>,
    /// The cells whose verdicts were shown, with the units that they had then.
    reported_cells: Vec<Cell>,
    passed_cells: Vec<Cell>,
    /// By the id of a cell, the witness runs, serial runs and overlaps that may decide it.
    awaited: BTreeMap<String, Vec<String>>,
}

/// What the units that have ended show about a cell.
enum CellStatus {
    Pending,
    /// With the ids of witness runs, serial runs and overlaps.
    Awaits(Vec<String>),
    /// With the finding, if it has failed.
    Decided(Outcome, Option<String>),
    /// Judging a large history takes memory and time from the units that still run.
    TooLarge,
}

impl LiveVerdicts {
    /// `out` is the run's output directory. There are no verdicts until [`Self::follow`] is called.
    pub(super) fn new(out: &Path, run: RunRecord) -> Self {
        Self { out: out.to_owned(), run, state: Mutex::default() }
    }

    /// Judges the cells of this plan from now on. Units that have already ended still count.
    pub(super) fn follow(&self, plan: Plan) {
        let mut state = self.state.lock();
        state.histories = planned_histories(&self.out, &plan);
        // A cell that is repeated gets another verdict.
        state.reported_cells.retain(|reported| {
            let cell = plan.cells.iter().find(|cell| cell.id == reported.id);
            cell.is_some_and(|cell| {
                cell.subject == reported.subject && cell.controls == reported.controls
            })
        });
        state.plan = Some(plan);
    }

    pub(super) fn set_full_names(&self, names: FullNames) {
        self.state.lock().full_names = names;
    }

    /// A rough duration of each unit of the plan, by id.
    pub(super) fn planned_ms(&self) -> BTreeMap<String, u64> {
        let state = self.state.lock();
        let units = state.plan.iter().flat_map(|plan| &plan.units);
        units.map(|unit| (unit.id.clone(), expected_wait_ms(unit))).collect()
    }

    /// The number of cells that get a verdict.
    pub(super) fn total(&self) -> usize {
        self.state
            .lock()
            .plan
            .iter()
            .flat_map(|plan| &plan.cells)
            .filter(|cell| is_shown(cell))
            .count()
    }

    /// What `try` calls a unit. One with a head start is not in the plan yet.
    pub(super) fn unit_name(&self, id: &str) -> String {
        let state = self.state.lock();
        let mut cells = state.plan.iter().flat_map(|plan| &plan.cells);
        if let Some(cell) = cells.find(|cell| cell.subject == id) {
            return display_name(cell, &state.full_names);
        }
        let mut units = state.plan.iter().flat_map(|plan| &plan.units);
        let name = match units.find(|unit| unit.id == id).map(|unit| &unit.role) {
            Some(UnitRole::Control(_)) => "a self-check",
            Some(UnitRole::Subject) | None => "a further scenario",
            Some(_) => FAULT_FREE,
        };
        name.to_owned()
    }

    /// The verdicts that were waiting only for this unit. This reads histories, so it blocks.
    pub(super) fn unit_ended(&self, unit: &str, took_ms: u64) -> Vec<CellVerdict> {
        self.state.lock().ended_units.insert(unit.to_owned(), took_ms);
        self.new_verdicts(Some(unit))
    }

    /// The verdicts of the cells whose units ended before those cells were planned.
    pub(super) fn catch_up(&self) -> Vec<CellVerdict> {
        self.new_verdicts(None)
    }

    /// Each with the units that it had then.
    pub(super) fn passed_cells(&self) -> Vec<Cell> {
        self.state.lock().passed_cells.clone()
    }

    /// Judges the cells that need this unit, or else all cells.
    fn new_verdicts(&self, unit: Option<&str>) -> Vec<CellVerdict> {
        let mut guard = self.state.lock();
        let state = &mut *guard;
        let Some(plan) = &state.plan else { return Vec::new() };
        let cells: Vec<&Cell> = plan.cells.iter().filter(|cell| is_shown(cell)).collect();
        let mut verdicts = Vec::new();
        for cell in &cells {
            if state.reported_cells.iter().any(|reported| reported.id == cell.id) {
                continue;
            }
            let (outcome, finding) = match self.status(state, plan, cell, unit) {
                CellStatus::Pending => continue,
                CellStatus::Awaits(ids) => {
                    state.awaited.insert(cell.id.clone(), ids);
                    continue;
                }
                CellStatus::Decided(outcome, finding) => (Some(outcome), finding),
                CellStatus::TooLarge => (None, None),
            };
            if outcome == Some(Outcome::Pass) {
                state.passed_cells.push(Cell::clone(cell));
            }
            state.reported_cells.push(Cell::clone(cell));
            verdicts.push(CellVerdict {
                ordinal: state.reported_cells.len(),
                total: cells.len(),
                name: display_name(cell, &state.full_names),
                title: cell.title.clone(),
                outcome,
                finding,
                took_ms: cell.subject_ids().filter_map(|id| state.ended_units.get(id)).sum(),
            });
        }
        verdicts
    }

    /// A failure needs the subject and the baseline. Any other outcome also needs the controls.
    fn status(
        &self,
        state: &State,
        plan: &Plan,
        cell: &Cell,
        ended_unit: Option<&str>,
    ) -> CellStatus {
        let main_units: Vec<String> = cell.deciding_ids().collect();
        let controls: Vec<String> =
            cell.controls.iter().map(|control| control.unit.clone()).collect();
        let have_ended = |ids: &[String]| ids.iter().all(|id| state.ended_units.contains_key(id));
        let is_new = |id: &String| ended_unit.is_none_or(|unit| unit == id.as_str());
        let awaited = state.awaited.get(&cell.id).into_iter().flatten();
        let is_main_unit = main_units.iter().chain(awaited).any(is_new);
        let is_control = controls.iter().any(is_new);
        if !(is_main_unit || is_control) || !have_ended(&main_units) {
            return CellStatus::Pending;
        }
        let source = HistorySource::Disk(&state.histories);
        let mut units = main_units.iter().chain(&controls);
        let is_large = units.any(|id| source.is_large(id));
        let evidence = RunEvidence { plan, run: &self.run, source };
        if have_ended(&controls) {
            if is_large {
                return CellStatus::TooLarge;
            }
            let subject = plan.unit(&cell.subject);
            if subject.and_then(|unit| verdict::state::needs_runs_without(unit, source)).is_some() {
                return CellStatus::Pending;
            }
            let judge = || verdict::judge_cell(evidence, cell);
            let mut report = judge();
            if report.outcome == Outcome::Inconclusive {
                if let Some(ids) = awaited_ids(plan, cell, source) {
                    return CellStatus::Awaits(ids);
                }
                // The last witness run may have ended in the meantime.
                report = judge();
            }
            if report.outcome == Outcome::Fail {
                return status_after_failure(evidence, cell);
            }
            return CellStatus::Decided(report.outcome, None);
        }
        if is_main_unit && !is_large && verdict::cell_has_failed(evidence, cell) {
            return match status_after_failure(evidence, cell) {
                CellStatus::Decided(outcome, _) if outcome != Outcome::Fail => CellStatus::Pending,
                status => status,
            };
        }
        CellStatus::Pending
    }
}

/// The cell is judged again, because a serial run may have withdrawn its failure in the meantime.
fn status_after_failure(evidence: RunEvidence<'_>, cell: &Cell) -> CellStatus {
    let serial_ids = serial_runs::awaited_ids(evidence.plan, cell, evidence.source);
    if !serial_ids.is_empty() {
        return CellStatus::Awaits(serial_ids);
    }
    let report = verdict::judge_cell(evidence, cell);
    CellStatus::Decided(report.outcome, finding_of(&report))
}

fn finding_of(cell: &CellReport) -> Option<String> {
    match cell.outcome {
        Outcome::Fail if cell.property == TRY_PROPERTY => live_finding(cell),
        Outcome::Fail => Some(cell.reason.clone()),
        _ => None,
    }
}

/// The cell of the new version's first stage only stands in until its scenarios are planned. Like
/// its repetition, it has no verdict before it is compared with the old version.
fn is_shown(cell: &Cell) -> bool {
    let stands_in = cell.name() == FAULT_FREE
        && (cell.subject == cell.baseline || cell.trial == Trial::NewAgain);
    cell.unsupported.is_none() && !stands_in
}

/// The cells of `try` all have the same versions, and `--only` takes their scenario's name.
fn display_name(cell: &Cell, full_names: &FullNames) -> String {
    let id = ScenarioId::parse(&cell.scenario);
    let name = full_names.of(id.name);
    match cell.trial {
        Trial::New if id.property == Some(TRY_PROPERTY) => name.to_owned(),
        Trial::New => cell.id.clone(),
        further_trial => further_trial.scenario_id(name),
    }
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;
    use crate::run::testdata;
    use crate::saved;

    /// A saved sweep, whose cells share a baseline and two controls. Its first cell passes, and its
    /// third fails.
    fn saved_sweep() -> (TempDir, Plan, LiveVerdicts) {
        let runs = testdata::unpack("fixtures/testdata/saved-runs/4119861.tar.gz");
        let out = runs.path().join("sweep");
        let plan = saved::read_plan(&out).expect("a plan");
        let record = saved::read_run_record(&out).expect("a run record");
        (runs, plan, LiveVerdicts::new(&out, record))
    }

    #[test]
    fn a_failure_is_reported_at_once_and_a_pass_after_its_controls() {
        let (_runs, plan, verdicts) = saved_sweep();
        let [passing, _, failing, ..] = plan.cells.as_slice() else { panic!("too few cells") };
        let end = |unit: &str| -> Vec<(usize, String, Option<Outcome>)> {
            let known = verdicts.unit_ended(unit, 1500).into_iter();
            known.map(|verdict| (verdict.ordinal, verdict.name, verdict.outcome)).collect()
        };
        // The baseline is the first stage, which ends before the cells are planned.
        assert!(end(&passing.baseline).is_empty());
        verdicts.follow(plan.clone());
        assert!(end(&passing.subject).is_empty());
        assert_eq!(end(&failing.subject), [(1, failing.id.clone(), Some(Outcome::Fail))]);
        assert!(end(&passing.controls[0].unit).is_empty());
        assert_eq!(end(&passing.controls[1].unit), [(2, passing.id.clone(), Some(Outcome::Pass))]);
        assert_eq!(verdicts.passed_cells(), std::slice::from_ref(passing));
    }

    #[test]
    fn every_cell_gets_its_final_verdict_once() {
        let (_runs, plan, verdicts) = saved_sweep();
        verdicts.follow(plan.clone());
        let known = plan.units.iter().flat_map(|unit| verdicts.unit_ended(&unit.id, 0));
        let mut live: Vec<_> = known.map(|verdict| (verdict.name, verdict.outcome)).collect();
        let cells = saved::judge(&verdicts.out).expect("a report").cells.into_iter();
        let mut expected: Vec<_> = cells.map(|cell| (cell.id, Some(cell.outcome))).collect();
        live.sort();
        expected.sort();
        assert_eq!(live, expected);
    }

    #[test]
    fn a_cell_whose_units_ran_in_an_earlier_stage_gets_its_verdict_once() {
        let (_runs, plan, verdicts) = saved_sweep();
        for unit in &plan.units {
            assert!(verdicts.unit_ended(&unit.id, 0).is_empty());
        }
        for expected in [plan.cells.len(), 0] {
            verdicts.follow(plan.clone());
            assert_eq!(verdicts.catch_up().len(), expected);
        }
    }

    #[test]
    fn a_large_cell_is_not_judged() {
        let (_runs, mut plan, verdicts) = saved_sweep();
        plan.units.iter_mut().for_each(|unit| unit.workload.events = 1_000_000);
        verdicts.follow(plan.clone());
        let known = plan.units.iter().flat_map(|unit| verdicts.unit_ended(&unit.id, 0));
        let outcomes: Vec<_> = known.map(|verdict| verdict.outcome).collect();
        assert_eq!(outcomes, vec![None; plan.cells.len()]);
    }
}
