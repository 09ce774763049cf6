//! Puts the stages of the old version before and after those of an ordinary `try`.
//!
//! Its fault-free runs come first. Afterwards it gets the scenarios with a problem or a risk, and
//! each difference is repeated on both versions. All share one plan, which is all `judge` needs.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::OldVersion;
use crate::commands::runner::stages::FinishedStages;
use crate::commands::stderr;
use crate::commands::try_command::error::PlanError;
use crate::commands::try_command::exploration::Exploration;
use crate::names::Outcome;
use crate::plan::trial::{FAULT_FREE, Renewed, Trial};
use crate::plan::{Cell, Plan};
use crate::run::execute::admission::fixed_port;
use crate::verdict::against::{Comparer, combine, may_be_regression};
use crate::verdict::clients::RunClients;
use crate::verdict::{CellReport, fault_free};

/// The new version may be hanging once it has taken this many times as long as the old one.
const OVERDUE_FACTOR: u32 = 2;

/// What the latest stage has run.
#[derive(Debug, Clone, Default)]
pub(in crate::commands::try_command) enum Step {
    #[default]
    OldWithoutFaults,
    NewVersion,
    /// The old version, in the scenarios in which these cells have a problem or a risk.
    OldVersion(Vec<(Cell, CellReport)>),
    Repeats,
}

fn is_new(cell: &Cell) -> bool {
    cell.trial == Trial::New
}

/// A plan of the new version lacks the cells of the old one.
fn with_old_cells(mut plan: Plan, finished: &FinishedStages) -> Plan {
    plan.absorb(finished.plan.with_cells(|cell| !is_new(cell)));
    plan
}

/// The duration of the old version's first fault-free run. `None` if it has a fixed port, because
/// two runs of the new version would then collide.
fn usual_duration(finished: &FinishedStages) -> Option<Duration> {
    let units = finished.first_references().into_iter();
    let histories = Vec::from_iter(units.filter_map(|unit| finished.global_history(unit)));
    let records = histories.first()?.records();
    let duration_us = records.last()?.at_us.saturating_sub(records.first()?.at_us);
    fixed_port(&histories).is_none().then_some(Duration::from_micros(duration_us))
}

impl Exploration {
    /// The plan of the whole run with its next stage, or `None` at its end.
    pub(in crate::commands::try_command) fn plan_stage(
        &mut self,
        finished: &FinishedStages,
    ) -> Result<Option<Plan>, PlanError> {
        if let Some(plan) = self.record_declared_clients(finished) {
            return Ok(Some(plan));
        }
        loop {
            let mut next = self.plan_step(finished)?;
            if let Some(plan) = &mut next {
                plan.declared_clients.clone_from(&finished.plan.declared_clients);
            }
            // An empty stage would only save and load the plan again.
            if finished.is_running() || next.as_ref() != Some(&finished.plan) {
                return Ok(next);
            }
        }
    }

    /// Returns the plan of a stage without units, which only saves them.
    fn record_declared_clients(&mut self, finished: &FinishedStages) -> Option<Plan> {
        let is_due = matches!(self.step, Step::NewVersion) && !finished.is_running();
        let checkouts = self.checkout_reader.take_if(|_| is_due)?.finish();
        self.is_only_bump = checkouts.is_only_bump;
        let declared_clients = checkouts.declared;
        (!declared_clients.is_empty()).then(|| Plan { declared_clients, ..finished.plan.clone() })
    }

    /// Whether the only change is a client that did not run. If the code or the servers differ
    /// too, faults can still show a regression, so the user is warned and the run goes on.
    fn compares_nothing(&self, old: &OldVersion, finished: &FinishedStages) -> bool {
        if finished.plan.declared_clients.is_empty() {
            return false;
        }
        let units = finished.plan.units.iter().filter(|unit| unit.is_reference());
        let loaded =
            Vec::from_iter(units.filter_map(|unit| Some((unit, finished.global_history(unit)?))));
        let histories = Vec::from_iter(loaded.iter().map(|(unit, run)| (unit.id.as_str(), run)));
        let clients = RunClients::of(&finished.plan, &histories);
        if clients.untested.is_empty() {
            return false;
        }
        if self.is_only_bump && old.values.len() == 1 {
            return true;
        }
        let untested = clients.describe_untested();
        stderr::warn_once(&format!("{untested}; this run can find a regression, but cannot pass"));
        false
    }

    fn plan_step(&mut self, finished: &FinishedStages) -> Result<Option<Plan>, PlanError> {
        let Some(old) = self.test.service.old_version.clone() else {
            return self.plan_next_with_reuse(finished);
        };
        if let Step::NewVersion = self.step {
            let was_learning = self.behaviour.is_none();
            let next = self.plan_next(&finished.with_cells(is_new))?;
            if was_learning && self.behaviour.is_some() && self.compares_nothing(&old, finished) {
                self.behaviour = None;
                return Ok(None);
            }
            return match next {
                Some(plan) => Ok(Some(with_old_cells(plan, finished))),
                None if finished.is_running() => Ok(self.repeat_overdue_run(finished)),
                None => self.plan_problems_on_old(&old, finished),
            };
        }
        if finished.is_running() {
            return Ok(self.plan_witnesses(finished));
        }
        if let Some(plan) = self.complete_stage(finished) {
            return Ok(Some(plan));
        }
        match std::mem::replace(&mut self.step, Step::Repeats) {
            Step::OldWithoutFaults => self.plan_new_version(&old, finished),
            Step::OldVersion(problems) => self.plan_repeats(&problems, finished).map(Some),
            Step::NewVersion | Step::Repeats => self.plan_second_round(finished),
        }
    }

    /// Starts the repetition of the new version's first run while that still runs, so that a hang
    /// is waited for once. It gets its cell only if the first run fails.
    fn repeat_overdue_run(&mut self, finished: &FinishedStages) -> Option<Plan> {
        self.overdue_at.take_if(|overdue_at| *overdue_at <= Instant::now())?;
        let overdue = finished.plan.with_cells(|cell| {
            is_new(cell) && cell.name() == FAULT_FREE && finished.is_unfinished(&cell.baseline)
        });
        let repeat = overdue.into_trial(Trial::NewAgain, Renewed::AllUnits);
        let first_run = repeat.unit(&repeat.cells.first()?.baseline)?;
        let mut plan = finished.plan.clone();
        plan.units.push(first_run.clone());
        Some(plan)
    }

    fn plan_second_round(&mut self, finished: &FinishedStages) -> Result<Option<Plan>, PlanError> {
        if !self.test.selection.is_first_round || !self.has_scenarios() {
            return Ok(None);
        }
        // Only a scenario that was repeated can be a regression.
        let is_repeated =
            |cell: &Cell| finished.plan.cell_of_trial(Trial::NewAgain, cell.name()).is_some();
        let (cells, trials): (Vec<Cell>, Vec<CellReport>) =
            finished.judge(|cell| !is_new(cell) || is_repeated(cell)).into_iter().unzip();
        let (_, reports, _) = combine(finished.evidence(), &cells, trials);
        if reports.iter().any(|report| report.outcome == Outcome::Fail) {
            return Ok(None);
        }
        self.step = Step::NewVersion;
        let plan = self.resume(&finished.with_cells(is_new))?;
        Ok(plan.map(|plan| with_old_cells(plan, finished)))
    }

    fn plan_new_version(
        &mut self,
        old: &OldVersion,
        finished: &FinishedStages,
    ) -> Result<Option<Plan>, PlanError> {
        if self.discovery.after_fault_free_runs(finished, &mut self.test.service)?
            || self.aim_at_old_version(finished)
        {
            self.step = Step::OldWithoutFaults;
            let plan = self.test.plan_old_fault_free(old)?.plan;
            return Ok(Some(self.discovery.with_free_ids(plan, finished)));
        }
        if finished.judge(|_| true).iter().any(|(_, report)| report.outcome != Outcome::Pass) {
            return Ok(None);
        }
        self.step = Step::NewVersion;
        self.overdue_at =
            usual_duration(finished).map(|usual| Instant::now() + usual * OVERDUE_FACTOR);
        Ok(Some(with_old_cells(self.start_again(finished)?, finished)))
    }

    /// Returns whether its negative control must run again, without another event.
    fn aim_at_old_version(&mut self, finished: &FinishedStages) -> bool {
        let Some(cell) = finished.plan.cells.first() else { return false };
        let units = cell.baseline_ids().filter_map(|id| finished.unit(&id));
        let histories = Vec::from_iter(units.filter_map(|unit| finished.history(unit)));
        let withheld = self.test.service.target_event();
        self.test.service.aim(&histories);
        self.test.service.target_event() != withheld
    }

    fn plan_problems_on_old(
        &mut self,
        old: &OldVersion,
        finished: &FinishedStages,
    ) -> Result<Option<Plan>, PlanError> {
        let mut problems = finished.judge(is_new);
        problems.retain(|(_, report)| may_be_regression(report));
        if problems.is_empty() {
            return self.plan_second_round(finished);
        }
        // A version that does not start is a result too.
        self.fails_without_faults |= !self.has_scenarios();
        let names = BTreeSet::from_iter(problems.iter().map(|(cell, _)| cell.name()));
        let entries = self.behaviour.iter().flat_map(|behaviour| self.test.entries(behaviour));
        // The overlaps can decide another scenario, on either version.
        let needed = entries.filter(|entry| {
            names.contains(entry.candidate.scenario.id.as_str())
                || entry.candidate.is_overlap() && self.test.selection.may_run(entry)
        });
        let scenarios = Vec::from_iter(needed.map(|entry| entry.candidate.scenario));
        let old_plan = self.test.plan_on_old(old, &scenarios)?.plan;
        let mut plan = finished.plan.clone();
        plan.absorb(
            old_plan.with_cells(|cell| cell.name() != FAULT_FREE && names.contains(cell.name())),
        );
        self.step = Step::OldVersion(problems);
        Ok(Some(plan))
    }

    /// Repeats each scenario in which the new version has fared worse, on both versions.
    fn plan_repeats(
        &self,
        problems: &[(Cell, CellReport)],
        finished: &FinishedStages,
    ) -> Result<Plan, PlanError> {
        let mut plan = finished.plan.clone();
        let alone = |cell: &Cell| finished.plan.with_cells(|other| other.id == cell.id);
        let old_trials = finished.judge(|cell| cell.trial == Trial::Old);
        let judged = old_trials.iter().map(|(cell, report)| (cell, report));
        let comparer = Comparer::new(finished.evidence(), judged);
        for (old_cell, old_report) in &old_trials {
            let problem = problems.iter().find(|(cell, _)| cell.name() == old_cell.name());
            let Some((cell, report)) = problem else { continue };
            if !comparer.needs_repeat((cell, report), (old_cell, old_report)) {
                continue;
            }
            if cell.name() == FAULT_FREE {
                // That cell cannot pass, unlike the scenario. The old version has run four times.
                let draft = self.test.plan_draft()?.plan;
                let repeat = draft.with_cells(|other| other.name() == FAULT_FREE);
                plan.absorb(repeat.into_trial(Trial::NewAgain, Renewed::AllUnits));
                continue;
            }
            // One glitch in a shared reference or control must not count twice.
            let is_in_subject = report.outcome != Outcome::Inconclusive
                && fault_free::failed_unit(&finished.plan, report).is_none();
            let renewed = if is_in_subject { Renewed::Subject } else { Renewed::AllUnits };
            plan.absorb(alone(cell).into_trial(Trial::NewAgain, renewed));
            plan.absorb(alone(old_cell).into_trial(Trial::OldAgain, Renewed::Subject));
        }
        Ok(plan)
    }
}
