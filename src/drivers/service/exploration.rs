//! Plans each stage of `try` from the histories of the stages before it.

use std::collections::BTreeSet;

use super::ServiceTest;
use super::matrix::Prelude;
use super::matrix::names::{POISON_PREFIX, RECOVERY_PREFIX, REDRIVE_PREFIX};
use super::scenarios::{MISSING_DLQ, PLAIN_REDRIVE};
use super::selection::{Choice, Entry};
use super::traffic::Traffic;
use crate::drivers::pipeline::stages::FinishedStages;
use crate::evidence::History;
use crate::plan::{Cell, Plan, Unit};
use crate::reports::service::FaultClass;

/// The stages, in order. One without units takes no time.
#[derive(Debug, Clone, Copy)]
enum Stage {
    FaultFree,
    /// A poison message and a redrive, without faults.
    Roles,
    Matrix,
    /// The matrix of the interactions that appeared only after a fault.
    Recoveries,
    /// The scenarios whose fault did not fire.
    Repeats,
}

pub(super) struct Exploration {
    test: ServiceTest,
    stage: Stage,
    poison_unit: Option<Unit>,
    redrive_unit: Option<Unit>,
    /// `None` until the fault-free runs have agreed.
    pub traffic: Option<Traffic>,
}

fn cell_of<'a>(plan: &'a Plan, scenario_id: &str) -> Option<&'a Cell> {
    plan.cells.iter().find(|cell| cell.scenario == format!("try/{scenario_id}"))
}

fn unit_of<'a>(plan: &'a Plan, id: &str) -> Option<&'a Unit> {
    plan.units.iter().find(|unit| unit.id == id)
}

impl Exploration {
    pub(super) fn new(test: ServiceTest, draft: &Plan) -> Self {
        let cell = |id, prefix| cell_of(draft, id).filter(|_| test.selection.may_select(prefix));
        let poison = cell(MISSING_DLQ, POISON_PREFIX).map(|cell| &cell.baseline);
        let redrive = cell(PLAIN_REDRIVE, REDRIVE_PREFIX).map(|cell| &cell.subject);
        let [poison_unit, redrive_unit] = [poison, redrive].map(|id| unit_of(draft, id?).cloned());
        Self { test, stage: Stage::FaultFree, poison_unit, redrive_unit, traffic: None }
    }

    /// The plan of the whole run with its next stage, or `None` at its end.
    pub(super) fn plan_next(&mut self, finished: &FinishedStages) -> Result<Option<Plan>, String> {
        let (next, plan) = match self.stage {
            Stage::FaultFree => (Stage::Roles, self.plan_roles(finished)),
            Stage::Roles => (Stage::Matrix, self.plan_matrix(finished)?),
            Stage::Matrix => (Stage::Recoveries, self.plan_recoveries(finished)?),
            Stage::Recoveries => (Stage::Repeats, finished.repeat_unconfirmed()),
            Stage::Repeats => return Ok(None),
        };
        self.stage = next;
        Ok(plan)
    }

    fn plan_roles(&mut self, finished: &FinishedStages) -> Option<Plan> {
        let units = finished.plan.units.iter();
        let histories: Vec<History> = units.filter_map(|unit| finished.history(unit)).collect();
        self.traffic = Some(self.test.observe_traffic(&histories)?);
        let mut plan = finished.plan.clone();
        plan.units.extend(self.poison_unit.iter().chain(&self.redrive_unit).cloned());
        Some(plan)
    }

    fn plan_matrix(&mut self, finished: &FinishedStages) -> Result<Option<Plan>, String> {
        let entries = self.observe_roles(|unit| finished.history(unit));
        entries.map(|entries| plan_selected(&self.test, &entries)).transpose()
    }

    /// Returns the scenarios of all roles.
    pub(super) fn observe_roles(
        &mut self,
        history_of: impl Fn(&Unit) -> Option<History>,
    ) -> Option<Vec<Entry>> {
        let traffic = self.traffic.as_mut()?;
        if let Some(history) = self.poison_unit.as_ref().and_then(&history_of) {
            traffic.observe_poison(&history, self.test.service.poison_event());
        }
        if let Some(history) = self.redrive_unit.as_ref().and_then(&history_of) {
            traffic.observe_redrive(&history);
        }
        Some(self.test.entries(traffic))
    }

    fn plan_recoveries(&mut self, finished: &FinishedStages) -> Result<Option<Plan>, String> {
        let Some(traffic) = &mut self.traffic else { return Ok(None) };
        let entries = self.test.entries(traffic);
        let candidates = entries.iter().map(|entry| &entry.candidate);
        // What a service does with a bad message is not judged.
        for candidate in candidates.filter(|one| one.class != FaultClass::BadMessage) {
            let Some(cell) = cell_of(&finished.plan, &candidate.scenario.id) else { continue };
            let unit = unit_of(&finished.plan, &cell.subject);
            let Some(history) = unit.and_then(|unit| finished.history(unit)) else { continue };
            // After a failure, a second fault would only show the first bug again.
            let is_prelude = candidate.is_prelude && !finished.has_failed(cell);
            let prelude = is_prelude.then(|| Prelude(candidate.scenario.clone()));
            traffic.observe_recovery(&history, prelude.as_ref());
        }
        let extended = self.test.entries(traffic);
        if extended.len() == entries.len() || !self.test.selection.may_select(RECOVERY_PREFIX) {
            return Ok(Some(finished.plan.clone()));
        }
        let mut plan = plan_selected(&self.test, &extended)?;
        // A cell that has run stays in the report, even if the suite has no more room for it.
        let planned: BTreeSet<String> = plan.cells.iter().map(|cell| cell.id.clone()).collect();
        let earlier = finished.plan.cells.iter().filter(|cell| !planned.contains(&cell.id));
        plan.cells.extend(earlier.cloned());
        Ok(Some(plan))
    }
}

fn plan_selected(test: &ServiceTest, entries: &[Entry]) -> Result<Plan, String> {
    let plan = test.save_and_plan(&super::saved_scenarios(entries))?.plan;
    let selected = entries.iter().filter(|entry| entry.choice == Choice::Selected);
    let scenarios: BTreeSet<String> =
        selected.map(|entry| format!("try/{}", entry.candidate.scenario.id)).collect();
    let cells = plan.cells.iter().filter(|cell| scenarios.contains(&cell.scenario));
    let ids: BTreeSet<String> = cells.map(|cell| cell.id.clone()).collect();
    if ids.is_empty() {
        return Err(String::from("--only matches no scenario of this service"));
    }
    Ok(plan.keep_cells(&ids))
}
