//! `--fail-fast`: judges cells as their units end, and starts no more units after the first
//! failure. The final verdicts are still computed afterwards, from all the evidence.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::options::OnFailure;
use super::output_dir::planned_histories;
use crate::evidence::source::{HistoryFiles, HistorySource};
use crate::plan::Plan;
use crate::run::execute::{NextAction, UnitEndedHook};
use crate::verdict::{self, RunRecord};

/// Watches for the first failed cell of a run.
#[derive(Debug)]
pub struct FirstFailure {
    plan: Plan,
    histories: HistoryFiles,
    /// The run record from before the first unit.
    run: RunRecord,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    ended_units: BTreeSet<String>,
    failed_cell: Option<String>,
}

/// The callback that decides, after each unit, whether to start more units.
pub fn after_unit(first_failure: &Arc<FirstFailure>, on_failure: OnFailure) -> UnitEndedHook {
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
        Self { plan: plan.clone(), histories, run, state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The id of the cell that failed first.
    pub fn failed_cell(&self) -> Option<String> {
        self.state().failed_cell.clone()
    }

    /// Judges the cells that were waiting only for this unit.
    pub fn unit_ended(&self, unit: &str) -> NextAction {
        let mut state = self.state();
        state.ended_units.insert(unit.to_owned());
        if state.failed_cell.is_none() {
            let mut complete = self.plan.cells.iter().filter(|cell| {
                let mut needed = cell.subject_ids().cloned().chain(cell.baseline_ids());
                needed.clone().any(|id| id == unit)
                    && needed.all(|id| state.ended_units.contains(&id))
            });
            let source = HistorySource::Disk(&self.histories);
            let failed = complete
                .find(|cell| verdict::cell_has_failed_from(&self.plan, cell, &self.run, source));
            state.failed_cell = failed.map(|cell| cell.id.clone());
        }
        if state.failed_cell.is_some() { NextAction::StartNoMore } else { NextAction::Continue }
    }
}
