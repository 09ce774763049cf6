//! Plans each stage of `try` from the histories of the stages before it.

use std::collections::BTreeSet;
use std::time::Instant;

use parking_lot::Mutex;

use super::against::{CheckoutReader, Step};
use super::behaviour::Behaviour;
use super::discovery::{Discovery, Repeat};
use super::error::PlanError;
use super::last_failed::LastFailed;
use super::long_run::LongRun;
use super::matrix::names::{self, POISON_PREFIX, RECOVERY_PREFIX, REDRIVE_PREFIX, START_UP_PREFIX};
use super::new_version::{NewVersionRuns, Next};
use super::scenarios::{MALFORMED, MISSING_DLQ, PLAIN_REDRIVE};
use super::selection::{Choice, Entry, full_names, selected_ids};
use super::{ServiceTest, follow_ups, rehearsal_load};
use crate::checks::FindingResult;
use crate::checks::service::StateSpec;
use crate::checks::service::risks::policy::Defaults;
use crate::commands::runner::guide::{Guide, ScenarioGroup};
use crate::commands::runner::options::{OnFailure, ProgressOutput};
use crate::commands::runner::stages::FinishedStages;
use crate::commands::runner::witnesses::WitnessPlanner;
use crate::commands::stderr;
use crate::evidence::History;
use crate::names::identity::{Suffix, Trial};
use crate::names::setting_names::SettingNames;
use crate::plan::{Cell, Plan, Unit};
use crate::reports::service::facts::FullNames;
use crate::verdict::{RunReport, refusals};

/// The stages, in order. One without units takes no time. One that shows new names is repeated.
#[derive(Debug, Clone, Copy)]
enum Stage {
    FaultFree,
    /// A poison or unparsable message and a redrive, without faults.
    Roles,
    Matrix,
    /// The scenarios that follow from the results of the matrix.
    Recoveries,
    /// More runs without faults, if a scenario has failed.
    Bursts,
}

pub(super) struct Exploration {
    /// Its service gains the names that are discovered.
    pub test: ServiceTest,
    pub discovery: Discovery,
    stage: Stage,
    /// The cells that were already considered for a second attempt.
    reviewed_cells: Vec<Cell>,
    witnesses: WitnessPlanner,
    /// The ids of the scenarios of the matrix that may get a crash if the service survives them.
    stoppable_scenarios: Vec<String>,
    /// Used under `--against`.
    pub step: Step,
    /// Under `--against`, when the new version's first run should have ended.
    pub overdue_at: Option<Instant>,
    /// Under `--against`, until the new version's first stage has ended.
    pub checkout_reader: Option<CheckoutReader>,
    /// Whether the checkouts differ in nothing but their dependency files.
    pub is_only_bump: bool,
    /// Set while they run.
    new_version_runs: Option<NewVersionRuns>,
    poison_unit: Option<Unit>,
    redrive_unit: Option<Unit>,
    malformed_unit: Option<Unit>,
    /// `None` until the fault-free runs have agreed.
    pub behaviour: Option<Behaviour>,
    pub fails_without_faults: bool,
    pub last_failed: LastFailed,
    /// Of the options as they were given, before any discovery.
    pub options_sha256: String,
}

impl Guide for Mutex<Exploration> {
    fn has_scenarios(&self) -> bool {
        self.lock().has_scenarios()
    }

    fn has_failed(&self) -> bool {
        self.lock().fails_without_faults
    }

    fn full_names(&self) -> FullNames {
        let exploration = self.lock();
        let Some(behaviour) = &exploration.behaviour else { return FullNames::default() };
        full_names(&exploration.test.entries(behaviour))
    }

    fn scenarios(&self, group: ScenarioGroup) -> BTreeSet<String> {
        let exploration = self.lock();
        let Exploration { test, behaviour, last_failed, .. } = &*exploration;
        let entries = behaviour.iter().flat_map(|behaviour| test.entries(behaviour));
        let members = entries.filter(|entry| match group {
            ScenarioGroup::LastFailed => last_failed.contains(&entry.candidate.name),
            ScenarioGroup::LikelyFailures => entry.candidate.is_quick,
            ScenarioGroup::Mixed => entry.candidate.is_mixed(),
        });
        members.map(|entry| entry.planned_id()).collect()
    }
}

pub(super) fn cell_of<'a>(plan: &'a Plan, scenario_id: &str) -> Option<&'a Cell> {
    plan.cell_of_trial(Trial::New, scenario_id)
}

/// The units that show the traffic of a poison message and of a redrive.
fn role_units(test: &ServiceTest, draft: &Plan) -> [Option<Unit>; 2] {
    let ServiceTest { service, selection, .. } = test;
    // The poison message shows the DLQ, which the other scenarios withhold or fill.
    let seeks_dlq = service.seeks_dlq();
    let needs_poison = seeks_dlq || selection.may_select(POISON_PREFIX);
    let needs_redrive = !seeks_dlq && selection.may_select(REDRIVE_PREFIX);
    let poison = cell_of(draft, MISSING_DLQ).filter(|_| needs_poison).map(|cell| &cell.baseline);
    let redrive = cell_of(draft, PLAIN_REDRIVE).filter(|_| needs_redrive).map(|cell| &cell.subject);
    [poison, redrive].map(|id| draft.unit(id?).cloned())
}

/// Without a poison message, this unit can show the DLQ and the retry topics before the matrix.
/// Otherwise each scenario that uses them runs twice.
fn malformed_unit(test: &ServiceTest, draft: &Plan) -> Option<Unit> {
    let ServiceTest { service, selection, .. } = test;
    let is_useful = service.consumer.dlq.is_none()
        && service.consumer.poison.is_none()
        && selection.only.is_empty()
        && !selection.skips(MALFORMED);
    let cell = cell_of(draft, MALFORMED).filter(|_| is_useful)?;
    let has_first_references = draft.cells.first()?.baseline == cell.baseline;
    let unit = draft.unit(&cell.subject).filter(|_| has_first_references)?;
    // It is planned for typical traffic, so it cannot stand in for its scenario.
    let mut unit = Unit { id: Suffix::Discovery.after(&unit.id), ..unit.clone() };
    // It gets no verdict, so the first stage need not wait for the proof of a stop.
    unit.update_state_check(|spec| {
        spec.defaults = Defaults::default();
        spec.deny.clear();
    });
    Some(unit)
}

impl Exploration {
    pub(super) fn new(test: ServiceTest, draft: &Plan) -> Self {
        let discovery = Discovery::new(&test.service, test.workspace.options.progress);
        let [poison_unit, redrive_unit] = role_units(&test, draft);
        Self {
            options_sha256: test.options_sha256(),
            malformed_unit: malformed_unit(&test, draft),
            checkout_reader: CheckoutReader::start(&test),
            is_only_bump: false,
            test,
            discovery,
            stage: Stage::FaultFree,
            reviewed_cells: Vec::new(),
            witnesses: WitnessPlanner::default(),
            stoppable_scenarios: Vec::new(),
            step: Step::default(),
            overdue_at: None,
            new_version_runs: None,
            poison_unit,
            redrive_unit,
            behaviour: None,
            fails_without_faults: false,
            last_failed: LastFailed::default(),
        }
    }

    pub(super) fn has_scenarios(&self) -> bool {
        !matches!(self.stage, Stage::FaultFree | Stage::Roles)
    }

    pub(super) fn remember_failures(&mut self, report: &RunReport) {
        let Some(behaviour) = self.behaviour.as_ref().filter(|_| self.has_scenarios()) else {
            return;
        };
        let test = &self.test;
        self.last_failed.update(report, &test.entries(behaviour), &test.selection);
        if let Err(error) = self.last_failed.write(&test.workspace.dir) {
            stderr::message(&format!("cannot save the failures for --last-failed: {error}"));
        }
    }

    /// Like [`Self::plan_next`], but a new DLQ or retry topic does not repeat the fault-free runs.
    pub(super) fn plan_next_with_reuse(
        &mut self,
        finished: &FinishedStages,
    ) -> Result<Option<Plan>, PlanError> {
        // Until then, a run may have ended at its first unknown name.
        let have_runs_agreed = self.behaviour.is_some();
        let Some(mut plan) = self.plan_next(finished)? else { return Ok(None) };
        if have_runs_agreed {
            self.discovery.find_reusable_references(&plan, finished);
        }
        self.discovery.reuse_references(&mut plan);
        Ok(Some(plan))
    }

    /// The plan with the next stage of the version under test, or `None` after its last. While a
    /// stage runs, the plan with the units that are already due, if any.
    pub(super) fn plan_next(
        &mut self,
        finished: &FinishedStages,
    ) -> Result<Option<Plan>, PlanError> {
        if finished.is_running() {
            return Ok(self.plan_crashes(finished)?.or_else(|| self.plan_witnesses(finished)));
        }
        self.stoppable_scenarios.clear();
        if let Some(runs) = self.new_version_runs.take() {
            return self.plan_after_new_version(runs, finished);
        }
        let service = &mut self.test.service;
        let has_new_names = match self.stage {
            Stage::FaultFree => self.discovery.after_fault_free_runs(finished, service)?,
            _ => self.discovery.after_faults(finished, service)?,
        };
        if has_new_names {
            return match self.stage {
                Stage::FaultFree | Stage::Roles => self.start_again(finished).map(Some),
                _ => self.plan_with_new_names(finished),
            };
        }
        if let Some(plan) = self.complete_stage(finished) {
            return Ok(Some(plan));
        }
        if matches!(self.stage, Stage::FaultFree)
            && let Some(mut runs) = NewVersionRuns::after_failure(&self.test, finished)
        {
            let plan = runs.plan_runs(finished)?;
            self.new_version_runs = Some(runs);
            return Ok(Some(plan));
        }
        let (next, plan) = match self.stage {
            Stage::FaultFree => (Stage::Roles, self.plan_roles(finished)),
            Stage::Roles => (Stage::Matrix, self.plan_matrix(finished)?),
            Stage::Matrix => (Stage::Recoveries, self.plan_recoveries(finished)?),
            Stage::Recoveries => (Stage::Bursts, self.plan_bursts(finished)),
            Stage::Bursts => return Ok(None),
        };
        self.stage = next;
        Ok(plan)
    }

    fn plan_after_new_version(
        &mut self,
        mut runs: NewVersionRuns,
        finished: &FinishedStages,
    ) -> Result<Option<Plan>, PlanError> {
        match runs.plan_next(finished)? {
            Next::NewVersion(plan) => {
                self.new_version_runs = Some(runs);
                Ok(Some(plan))
            }
            Next::OldVersion(plan) => Ok(Some(plan)),
            // The stage ends as it would have without those runs.
            Next::End => self.plan_next(finished),
        }
    }

    /// Adds the crashes in the traffic that the service has survived to the running matrix, which
    /// saves a stage.
    fn plan_crashes(&mut self, finished: &FinishedStages) -> Result<Option<Plan>, PlanError> {
        let has_result =
            |id: &String| cell_of(&finished.plan, id).is_none_or(|cell| finished.can_judge(cell));
        if self.stoppable_scenarios.is_empty() || !self.stoppable_scenarios.iter().all(has_result) {
            return Ok(None);
        }
        self.stoppable_scenarios.clear();
        let Some(behaviour) = &mut self.behaviour else { return Ok(None) };
        let entries = self.test.entries(behaviour);
        follow_ups::observe_survivals(behaviour, &entries, finished);
        if count_selected(&self.test.entries(behaviour)) == count_selected(&entries) {
            return Ok(None);
        }
        self.plan_again(finished)
    }

    /// For a running stage. Before the matrix, its end may still change the names.
    pub(super) fn plan_witnesses(&mut self, finished: &FinishedStages) -> Option<Plan> {
        if self.has_scenarios() { self.witnesses.plan_next(finished) } else { None }
    }

    /// The plan with the units that the latest stage still needs for its verdicts, if any.
    pub(super) fn complete_stage(&mut self, finished: &FinishedStages) -> Option<Plan> {
        let with_references = finished.add_runs_without_failed_requests();
        if let Some(plan) = with_references.or_else(|| self.witnesses.plan_next(finished)) {
            return Some(plan);
        }
        // Their second attempt needs more events, so it is planned with the next stage.
        let outlasted = self.test.service.load.observe(finished);
        let cells = finished.plan.cells.iter();
        self.reviewed_cells.extend(cells.filter(|cell| outlasted.contains(&cell.id)).cloned());
        let plan = finished.repeat_spoiled(&self.reviewed_cells);
        self.reviewed_cells.clone_from(&finished.plan.cells);
        plan
    }

    pub(super) fn start_again(&mut self, finished: &FinishedStages) -> Result<Plan, PlanError> {
        let draft = self.discovery.with_free_ids(self.test.plan_draft()?.plan, finished);
        [self.poison_unit, self.redrive_unit] = role_units(&self.test, &draft);
        self.malformed_unit = malformed_unit(&self.test, &draft);
        self.stage = Stage::FaultFree;
        self.behaviour = None;
        super::fault_free_stage(draft)
    }

    /// The repeats share their stage with the crashes and witness runs that are already due.
    fn plan_with_new_names(
        &mut self,
        finished: &FinishedStages,
    ) -> Result<Option<Plan>, PlanError> {
        if let Some(behaviour) = &mut self.behaviour {
            let entries = self.test.entries(behaviour);
            follow_ups::observe_survivals(behaviour, &entries, finished);
        }
        let Some(mut plan) = self.plan_again(finished)? else { return Ok(None) };
        let kept = finished.with_cells(|cell| plan.cells.contains(cell));
        if let Some(witnessed) = self.witnesses.plan_next(&kept) {
            // The planner also marks the overlaps that have tested nothing.
            for cell in &mut plan.cells {
                if let Some(marked) = witnessed.cells.iter().find(|other| other.id == cell.id) {
                    cell.clone_from(marked);
                }
            }
            plan.units.extend(witnessed.units);
        }
        Ok(Some(plan))
    }

    /// Returns to the matrix, for the scenarios that were postponed.
    pub(super) fn resume(&mut self, finished: &FinishedStages) -> Result<Option<Plan>, PlanError> {
        self.test.selection.is_first_round = false;
        self.stage = Stage::Matrix;
        self.plan_again(finished)
    }

    /// Adds the new scenarios, and repeats those that lacked a name.
    fn plan_again(&mut self, finished: &FinishedStages) -> Result<Option<Plan>, PlanError> {
        let Some(behaviour) = &self.behaviour else { return Ok(None) };
        let plan = plan_selected(&self.test, &self.test.entries(behaviour))?;
        let mut plan = self.discovery.keep_finished_cells(plan, finished, Repeat::Concerned);
        self.defer_overlaps(&mut plan);
        Ok(Some(plan))
    }

    /// `--against` needs them at once, because it repeats a cell by copying finished units.
    fn defer_overlaps(&mut self, plan: &mut Plan) {
        if self.test.service.old_version.is_none() {
            self.witnesses.defer_overlaps(plan);
        }
    }

    fn plan_roles(&mut self, finished: &FinishedStages) -> Option<Plan> {
        let units = finished.first_references();
        let histories = Vec::from_iter(units.iter().filter_map(|unit| finished.history(unit)));
        self.fails_without_faults = finished.fails_without_faults(&finished.plan);
        let spec = finished.learned_spec(units.last()?)?;
        let may_lack_effect = histories.iter().any(refusals::may_hide_effect);
        if self.fails_without_faults || may_lack_effect || !agree(&spec, &histories) {
            return None;
        }
        self.test.service.aim(&histories);
        let behaviour = Behaviour::of(&self.test.service, &histories);
        self.test.service.load.fit_to(behaviour.time_per_event);
        if let Some(port) = behaviour.fixed_port
            && !self.test.service.consumer.single_instance
        {
            stderr::warn_once(&format!(
                "the service listens on the fixed port {port}, so it runs as one instance, and \
                 scenarios run one at a time; to avoid that, pass `{{port}}` in an argument or \
                 variable"
            ));
        }
        let mut plan = finished.plan.clone();
        plan.units.extend(self.poison_unit.iter().chain(&self.redrive_unit).cloned());
        // The draft's unit builds up a backlog, which needs a group.
        if behaviour.has_group && self.discovery.expects_error_topics() {
            plan.units.extend(self.malformed_unit.clone());
        }
        self.behaviour = Some(behaviour);
        Some(plan)
    }

    fn plan_matrix(&mut self, finished: &FinishedStages) -> Result<Option<Plan>, PlanError> {
        self.observe_roles(|unit| finished.history(unit));
        let Some(behaviour) = &mut self.behaviour else { return Ok(None) };
        let test = &mut self.test;
        resolve_selectors(test, behaviour, |selector| !is_of_recovery(selector));
        let observed = test.scenarios(behaviour).candidates();
        test.selection.divide(observed);
        let entries = test.entries(behaviour);
        let plan = plan_selected(test, &entries)?;
        let stoppable = follow_ups::stoppable_traffic(&entries).into_iter();
        self.stoppable_scenarios = stoppable.map(|one| one.scenario.id.clone()).collect();
        let has_discovered_names = self.discovery.has_changed_names();
        if test.workspace.options.progress != ProgressOutput::Nothing
            && let Some(advice) = LongRun::of(&plan, &test.service, behaviour, has_discovered_names)
        {
            stderr::message(&advice.to_string());
        }
        let mut plan = self.discovery.with_free_ids(plan, finished);
        self.defer_overlaps(&mut plan);
        // Under `--fail-fast` they would start last, so each is added once a verdict needs it.
        if self.test.workspace.options.on_failure == OnFailure::GoOn {
            plan.add_first_witnesses();
        }
        Ok(Some(plan))
    }

    pub(super) fn observe_roles(&mut self, history_of: impl Fn(&Unit) -> Option<History>) {
        let Some(behaviour) = &mut self.behaviour else { return };
        if let Some(history) = self.poison_unit.as_ref().and_then(&history_of) {
            behaviour.observe_poison(&history, self.test.service.poison_event());
        }
        if let Some(history) = self.redrive_unit.as_ref().and_then(&history_of) {
            behaviour.observe_redrive(&history);
        }
    }

    fn plan_recoveries(&mut self, finished: &FinishedStages) -> Result<Option<Plan>, PlanError> {
        let Some(behaviour) = &mut self.behaviour else { return Ok(None) };
        let outlasted = self.test.service.load.observe(finished);
        let entries = self.test.entries(behaviour);
        if !outlasted.is_empty() {
            let plan = self.discovery.with_free_ids(plan_selected(&self.test, &entries)?, finished);
            return Ok(Some(rehearsal_load::repeat_cells(plan, &outlasted, finished)));
        }
        follow_ups::observe(behaviour, &entries, finished);
        resolve_selectors(&mut self.test, behaviour, is_of_recovery);
        if count_selected(&self.test.entries(behaviour)) == count_selected(&entries) {
            return Ok(Some(finished.plan.clone()));
        }
        self.plan_again(finished)
    }
}

fn count_selected(entries: &[Entry]) -> usize {
    entries.iter().filter(|entry| entry.choice == Choice::Selected).count()
}

/// Whether the burst ended like both serial runs. If not, the fault-free cell reports the reason.
fn agree(spec: &StateSpec, histories: &[History]) -> bool {
    let [first, second, burst] = histories else { return false };
    let (finding, _) = spec.compare(burst, [first, second], true, SettingNames::FLAGS);
    finding.result == FindingResult::Holds
}

fn is_of_recovery(selector: &str) -> bool {
    [RECOVERY_PREFIX, START_UP_PREFIX].iter().any(|prefix| names::overlaps(selector, prefix))
}

fn resolve_selectors(test: &mut ServiceTest, behaviour: &Behaviour, is_due: fn(&str) -> bool) {
    let observed = test.scenarios(behaviour).candidates();
    for unmatched in test.selection.resolve(observed, is_due) {
        stderr::message(&format!("warning: {unmatched}"));
    }
}

fn plan_selected(test: &ServiceTest, entries: &[Entry]) -> Result<Plan, PlanError> {
    let mut plan = test.save_and_plan(&super::saved_scenarios(entries))?.plan;
    let unwanted = entries.iter().filter(|entry| !test.selection.may_run(entry));
    plan.unlink_overlaps(&Vec::from_iter(unwanted.map(Entry::planned_id)));
    let scenarios = selected_ids(entries);
    plan.cells.retain(|cell| scenarios.contains(&cell.scenario));
    if plan.cells.is_empty() {
        if entries.iter().any(|entry| entry.choice == Choice::Skipped) {
            return Err(PlanError::AllSkipped);
        }
        let option = if test.selection.is_last_failed { "--last-failed" } else { "--only" };
        return Err(PlanError::NoMatch { option });
    }
    Ok(plan.without_unused_units())
}
