//! Runs whose plan grows. `try` and `sweep` plan each stage from the histories of the earlier ones.
//! All stages use the same servers and output directory, and are judged once, as one run.

use std::collections::BTreeSet;
use std::path::Path;

use super::{Runner, output_dir};
use crate::checks::service::StateSpec;
use crate::evidence::History;
use crate::evidence::source::{HistoryFiles, HistorySource};
use crate::host::env::EnvError;
use crate::names::Outcome;
use crate::names::identity::{Suffix, UnitId};
use crate::plan::{Cell, Plan, Unit};
use crate::verdict::{self, CellReport, RunEvidence, RunRecord, races};

/// Including the one that precedes every scenario.
const BURSTS_AFTER_FAILURE: u32 = 4;

/// Replaces `plan.json` in the output directory with the extended plan. `None` ends the run.
pub(crate) type PlanExtender = Box<
    dyn FnMut(&Path, &RunRecord, StageProgress) -> Result<Option<Stage>, EnvError> + Send + Sync,
>;

/// What the run knows besides its histories.
#[derive(Clone, Default)]
pub(crate) struct StageProgress {
    /// The progress display has judged these, so planning need not. It may lag behind.
    pub(super) passed_cells: Vec<Cell>,
    /// The ids of the units of the latest stage that have not ended. Only a command with a
    /// `Guide` plans while there are any. Its new units then join that stage, and `None` adds
    /// nothing.
    pub(super) unfinished: BTreeSet<String>,
}

/// A stage that is planned and has not run.
pub(crate) struct Stage {
    pub(super) units: Vec<Unit>,
    /// The hash of `plan.json`, if it was replaced.
    pub(super) plan_sha256: Option<String>,
}

/// Which of the planned units form the next stage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Staging {
    AllUnits,
    /// All units too, but their cells are final. A later stage only adds serial runs.
    FinalCells,
    /// The fault-free units of a service run before the others, which can then still be replaced.
    ReferencesFirst,
}

impl Staging {
    pub(super) fn next_units(self, waiting: &[Unit]) -> Vec<Unit> {
        let mut units = waiting.to_vec();
        if self == Self::ReferencesFirst && units.iter().any(Unit::is_reference) {
            units.retain(Unit::is_reference);
        }
        units
    }
}

/// The stages of a run that have ended, and any that is running.
#[derive(Clone)]
pub(crate) struct FinishedStages {
    /// The plan so far, with the units of those stages.
    pub(crate) plan: Plan,
    /// The number of stages, including those that added no unit.
    pub(crate) count: usize,
    histories: HistoryFiles,
    /// The run record from before the first unit.
    run: RunRecord,
    progress: StageProgress,
}

impl FinishedStages {
    fn new(plan: Plan, count: usize, out: &Path, run: &RunRecord) -> Self {
        let histories = output_dir::planned_histories(out, &plan);
        Self { plan, count, histories, run: run.clone(), progress: StageProgress::default() }
    }

    pub(crate) fn evidence(&self) -> RunEvidence<'_> {
        RunEvidence { plan: &self.plan, run: &self.run, source: self.source() }
    }

    pub(super) fn source(&self) -> HistorySource<'_> {
        HistorySource::Disk(&self.histories)
    }

    /// `None` if the unit left no readable history.
    pub(crate) fn history(&self, unit: &Unit) -> Option<History> {
        let history = self.source().load_whole(&unit.id)?.ok()?;
        Some(history.into_owned())
    }

    /// Only the records that belong to no event, so a large history takes little memory.
    pub(crate) fn global_history(&self, unit: &Unit) -> Option<History> {
        History::read_global(self.histories.get(&unit.id)?.as_ref().ok()?).ok()
    }

    pub(crate) fn unit(&self, id: &str) -> Option<&Unit> {
        self.plan.unit(id)
    }

    /// The fault-free units of the first cell.
    pub(crate) fn first_references(&self) -> Vec<&Unit> {
        let ids = self.plan.cells.iter().take(1).flat_map(Cell::baseline_ids);
        ids.filter_map(|id| self.unit(&id)).collect()
    }

    pub(crate) fn has_unit(&self, id: &str) -> bool {
        self.unit(id).is_some()
    }

    pub(crate) fn is_running(&self) -> bool {
        !self.progress.unfinished.is_empty()
    }

    pub(crate) fn is_unfinished(&self, unit_id: &str) -> bool {
        self.progress.unfinished.contains(unit_id)
    }

    /// Whether its subject and its fault-free runs have ended.
    pub(crate) fn can_judge(&self, cell: &Cell) -> bool {
        !cell.deciding_ids().any(|id| self.is_unfinished(&id))
    }

    /// The cells that are not known to have passed.
    fn open_cells(&self) -> impl Iterator<Item = &Cell> {
        self.plan.cells.iter().filter(|cell| !self.is_known_to_pass(cell))
    }

    pub(super) fn is_known_to_pass(&self, cell: &Cell) -> bool {
        self.progress.passed_cells.contains(cell)
    }

    pub(crate) fn has_passed(&self, cell: &Cell) -> bool {
        let report = || verdict::judge_cell(self.evidence(), cell);
        self.is_known_to_pass(cell) || report().outcome == Outcome::Pass
    }

    pub(crate) fn has_failed(&self, cell: &Cell) -> bool {
        !self.with_cells(|other| other.id == cell.id).failed_cells().is_empty()
    }

    /// The ids of the cells that have failed.
    pub(crate) fn failed_cells(&self) -> BTreeSet<String> {
        let cells = Vec::from_iter(self.open_cells().cloned());
        verdict::failed_cells(self.evidence(), &cells)
    }

    /// The cells that lack only the confirmation of a fault, also in their second attempt.
    pub(crate) fn unconfirmed_cells(&self) -> Vec<&Cell> {
        let lacks_only_its_fault =
            |cell: &&Cell| verdict::repeats::lacks_only_its_fault(self.evidence(), cell);
        let repeated =
            self.plan.cells.iter().filter(|cell| UnitId::parse(&cell.subject).is_second_attempt());
        repeated.filter(lacks_only_its_fault).collect()
    }

    /// The selected cells, each with its own result.
    pub(crate) fn judge(&self, is_selected: impl Fn(&Cell) -> bool) -> Vec<(Cell, CellReport)> {
        let mut plan = self.plan.clone();
        plan.cells.retain(is_selected);
        let reports = verdict::judge_trials(RunEvidence { plan: &plan, ..self.evidence() });
        plan.cells.into_iter().zip(reports).collect()
    }

    /// The same units, as if only these cells had been planned.
    pub(crate) fn with_cells(&self, is_kept: impl Fn(&Cell) -> bool) -> Self {
        let mut kept = self.clone();
        kept.plan.cells.retain(is_kept);
        kept
    }

    /// Only the fault-free runs of this plan's cells count. One from before a discovery may have
    /// ended before the work on a topic that it did not know.
    pub(crate) fn fails_without_faults(&self, plan: &Plan) -> bool {
        let mut ids = BTreeSet::from_iter(plan.cells.iter().flat_map(Cell::baseline_ids));
        // The control of a long workload has short runs of its own.
        let controls = plan.cells.iter().flat_map(|cell| &cell.controls);
        let checks = controls.filter_map(|control| plan.unit(&control.unit)?.state_check());
        ids.extend(checks.flat_map(StateSpec::fault_free_ids).cloned());
        verdict::fails_without_faults(self.evidence(), &ids)
    }

    /// The unit's `state` check, with what its burst and its witness runs have shown.
    pub(crate) fn learned_spec(&self, unit: &Unit) -> Option<StateSpec> {
        races::witnessed_spec(unit, &self.history(unit)?, self.source())
    }

    /// The plan with more bursts for the workload of each failed cell, or `None` if it has them.
    /// A race that passed one burst must not be blamed on the fault that happened to run.
    pub(crate) fn repeat_bursts(&self) -> Option<Plan> {
        let mut plan = self.plan.clone();
        let failed = self.failed_cells();
        for cell in self.plan.cells.iter().filter(|cell| failed.contains(&cell.id)) {
            let Some(burst) = cell.burst_id().and_then(|id| self.unit(&id)) else { continue };
            // A redelivery explains that row, so it is no race.
            if self.global_history(burst).is_some_and(|history| history.ends_at_repeated_row()) {
                continue;
            }
            let ids = (2..=BURSTS_AFTER_FAILURE)
                .map(|number| Suffix::Burst(number).after(&cell.baseline));
            let is_planned = plan.units.iter().any(|unit| ids.clone().any(|id| id == unit.id));
            if !is_planned {
                plan.units.extend(ids.map(|id| Unit { id, ..burst.clone() }));
            }
        }
        let has_grown = plan.units.len() > self.plan.units.len();
        (has_grown && !self.fails_without_faults(&self.plan)).then_some(plan)
    }

    /// The plan with a second attempt of each unit that an error of the runner has spoiled, or
    /// `None` if there is none. Cells that an earlier call has `reviewed` are not judged again.
    pub(crate) fn repeat_spoiled(&self, reviewed: &[Cell]) -> Option<Plan> {
        let cells = Vec::from_iter(self.open_cells().filter(|cell| !reviewed.contains(cell)));
        let ids = verdict::repeats::units_to_repeat(self.evidence(), &cells);
        let mut plan = self.plan.clone();
        for unit in self.plan.units.iter().filter(|unit| ids.contains(&unit.id)) {
            plan.units.push(Unit { id: UnitId::parse(&unit.id).second_attempt(), ..unit.clone() });
        }
        let plan = self.extended_by(plan);
        (plan.units.len() > self.plan.units.len()).then_some(plan)
    }

    /// The plan with the fault-free runs that failed requests need for a verdict, or `None` if no
    /// such run is missing.
    pub(crate) fn add_runs_without_failed_requests(&self) -> Option<Plan> {
        let needed_by = |cell: &Cell| {
            let unit = self.unit(&cell.subject)?;
            let unsent = verdict::state::needs_runs_without(unit, self.source())?;
            Some(self.plan.units_without(unit.state_check()?, &unsent))
        };
        let mut plan = self.plan.clone();
        for unit in self.open_cells().filter_map(needed_by).flatten() {
            if plan.unit(&unit.id).is_none() {
                plan.units.push(unit);
            }
        }
        (plan.units.len() > self.plan.units.len()).then_some(plan)
    }

    /// Keeps each finished unit as it ran, even if no cell of `next` needs it, because its history
    /// is part of the output. The new units follow.
    pub(crate) fn extended_by(&self, mut next: Plan) -> Plan {
        next.units.retain(|unit| !self.has_unit(&unit.id));
        next.units.splice(..0, self.plan.units.iter().cloned());
        next.use_second_attempts(self.plan.units.len());
        next
    }
}

impl Runner<'_> {
    /// Calls `plan_next` after each stage, until it returns `None`. It returns the plan of the
    /// whole run, whose new units are the next stage. They can use only the workers of the first
    /// plan. Errors are reported under `error_context`.
    pub(crate) fn with_stages<F, E>(self, error_context: &'static str, mut plan_next: F) -> Self
    where
        F: FnMut(&FinishedStages) -> Result<Option<Plan>, E> + Send + Sync + 'static,
        E: std::fmt::Display,
    {
        let mut plan = self.runnable.plan.clone();
        let staging = self.staging;
        let first_units = staging.next_units(&plan.units).into_iter();
        let mut started: BTreeSet<String> = first_units.map(|unit| unit.id).collect();
        let mut count = 0;
        let extend_plan: PlanExtender =
            Box::new(move |out: &Path, run: &RunRecord, progress: StageProgress| {
                count += usize::from(progress.unfinished.is_empty());
                plan.units.retain(|unit| started.contains(&unit.id));
                let finished = FinishedStages {
                    progress,
                    ..FinishedStages::new(plan.clone(), count, out, run)
                };
                let next = plan_next(&finished).map_err(|e| EnvError::new(error_context, e))?;
                let Some(next) = next else { return Ok(None) };
                plan = finished.extended_by(next);
                let sha256 = output_dir::write_plan(out, &plan)
                    .map_err(|e| EnvError::new(error_context, e))?;
                let units = staging.next_units(&plan.units[finished.plan.units.len()..]);
                started.extend(units.iter().map(|unit| unit.id.clone()));
                Ok(Some(Stage { units, plan_sha256: Some(sha256) }))
            });
        Self { extend_plan: Some(extend_plan), ..self }
    }
}

#[cfg(test)]
mod tests;
