//! `--fail-fast`: judges cells as their units end, and starts no more units after the first
//! failure. The final verdicts are still computed afterwards, from all the evidence.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;

use super::options::OnFailure;
use super::output_dir::planned_histories;
use super::serial_runs;
use super::witnesses::awaited_ids;
use crate::evidence::source::{HistoryFiles, HistorySource};
use crate::plan::{Cell, Plan};
use crate::run::execute::{NextAction, UnitEndedHook};
use crate::verdict::{self, RunEvidence, RunRecord};

/// Watches for the first failed cell of a run.
#[derive(Debug)]
pub struct FirstFailure {
    /// The run record from before the first unit.
    run: RunRecord,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    plan: Plan,
    histories: HistoryFiles,
    ended_units: BTreeSet<String>,
    /// By the id of a witness run, serial run or overlap, the ids of the cells that it may decide.
    waiting_cells: BTreeMap<String, Vec<String>>,
    failed_cell: Option<String>,
    /// The scenarios that a later stage separates into their parts.
    mixed_scenarios: BTreeSet<String>,
    /// Such a cell, whose failure has ended only its stage.
    failed_mix: Option<String>,
}

/// The callback that decides, after each unit, whether to start more units.
pub(crate) fn after_unit(
    first_failure: &Arc<FirstFailure>,
    on_failure: OnFailure,
) -> UnitEndedHook {
    let first_failure = Arc::clone(first_failure);
    match on_failure {
        OnFailure::GoOn => Box::new(|_| NextAction::Continue),
        OnFailure::StartNoMore => Box::new(move |unit| first_failure.unit_ended(unit)),
    }
}

impl FirstFailure {
    /// `out` is the run's output directory.
    pub fn new(plan: &Plan, out: &Path, run: RunRecord) -> Self {
        let histories = planned_histories(out, plan);
        let state = State {
            plan: plan.clone(),
            histories,
            ended_units: BTreeSet::new(),
            waiting_cells: BTreeMap::new(),
            failed_cell: None,
            mixed_scenarios: BTreeSet::new(),
            failed_mix: None,
        };
        Self { run, state: Mutex::new(state) }
    }

    /// The id of the cell that failed first.
    pub fn failed_cell(&self) -> Option<String> {
        let state = self.state.lock();
        state.failed_cell.clone().or_else(|| state.failed_mix.clone())
    }

    pub(super) fn set_mixed_scenarios(&self, scenarios: BTreeSet<String>) {
        self.state.lock().mixed_scenarios = scenarios;
    }

    /// For a failure whose units are replaced.
    pub(super) fn forget(&self) {
        self.state.lock().failed_cell = None;
    }

    /// Whether another stage may run. One follows a failed mix, to show the part that matters.
    pub(super) fn allows_stage(&self) -> bool {
        let mut state = self.state.lock();
        let Some(failed_id) = &state.failed_cell else { return true };
        let failed = state.plan.cells.iter().find(|cell| cell.id == *failed_id);
        let is_mixed = failed.is_some_and(|cell| state.mixed_scenarios.contains(&cell.scenario));
        if is_mixed {
            state.failed_mix = state.failed_cell.take();
        }
        is_mixed
    }

    /// Watches an extended plan, and judges its new cells whose units have already ended.
    pub(super) fn follow(&self, plan: Plan, out: &Path) {
        let mut state = self.state.lock();
        state.histories = planned_histories(out, &plan);
        let previous = std::mem::replace(&mut state.plan, plan);
        state.look_for_failure(&self.run, |cell| !previous.cells.contains(cell));
    }

    /// Judges the cells that were waiting only for this unit.
    pub fn unit_ended(&self, unit: &str) -> NextAction {
        let mut state = self.state.lock();
        state.ended_units.insert(unit.to_owned());
        let waiting = state.waiting_cells.remove(unit).unwrap_or_default();
        state.look_for_failure(&self.run, |cell| {
            waiting.contains(&cell.id) || cell.deciding_ids().any(|id| id == unit)
        });
        if state.failed_cell.is_some() { NextAction::StartNoMore } else { NextAction::Continue }
    }
}

impl State {
    fn look_for_failure(&mut self, run: &RunRecord, is_selected: impl Fn(&Cell) -> bool) {
        if self.failed_cell.is_some() {
            return;
        }
        let source = HistorySource::Disk(&self.histories);
        for cell in &self.plan.cells {
            let is_further_mix =
                self.failed_mix.is_some() && self.mixed_scenarios.contains(&cell.scenario);
            let has_ended = || cell.deciding_ids().all(|id| self.ended_units.contains(&id));
            if is_further_mix || !is_selected(cell) || !has_ended() {
                continue;
            }
            // This comes first, so that a witness run cannot end unnoticed in between.
            for id in awaited_ids(&self.plan, cell, source).unwrap_or_default() {
                self.waiting_cells.entry(id).or_default().push(cell.id.clone());
            }
            let evidence = RunEvidence { plan: &self.plan, run, source };
            if !verdict::cell_has_failed(evidence, cell) {
                continue;
            }
            let serial_ids = serial_runs::awaited_ids(&self.plan, cell, source);
            // A serial run may have withdrawn the failure in the meantime.
            if serial_ids.is_empty() && verdict::cell_has_failed(evidence, cell) {
                self.failed_cell = Some(cell.id.clone());
                return;
            }
            for id in serial_ids {
                self.waiting_cells.entry(id).or_default().push(cell.id.clone());
            }
        }
    }
}
