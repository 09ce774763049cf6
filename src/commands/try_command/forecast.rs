//! Predicts units of the matrix before the fault-free runs have ended, so that they can have a head
//! start. A wrong prediction costs only idle time: a result counts only for an identical unit.

use std::collections::BTreeSet;

use super::behaviour::Behaviour;
use super::selection::{Entry, Selection, selected_ids};
use super::{ServiceTest, saved_scenarios};
use crate::checks::spec::FaultSpec;
use crate::commands::runner::guide;
use crate::commands::runner::options::OnFailure;
use crate::evidence::History;
use crate::evidence::store::find_history;
use crate::names::identity::{TRY_PROPERTY, Trial, UnitId};
use crate::names::interaction::Operation;
use crate::plan::{Plan, Unit};
use crate::run::execute::Forecast;
use crate::run::unit::early_findings::Goal;
use crate::saved;

impl ServiceTest {
    /// The control and the selected scenarios that have the workload of the first fault-free runs.
    pub(super) fn forecast(&self, draft: &Plan) -> Vec<Unit> {
        let Some(first_cell) = draft.cells.first().filter(|_| self.is_predictable()) else {
            return Vec::new();
        };
        let Some(reference) = draft.unit(&first_cell.baseline) else { return Vec::new() };
        let entries = self.draft_entries().unwrap_or_default();
        let subjects_in = |plan: &Plan| self.expected_subjects(plan, &entries, &reference.id);

        let controls = first_cell.controls.iter().filter_map(|one| draft.unit(&one.unit));
        let mut units: Vec<Unit> = controls.cloned().collect();
        // The previous run saw the real traffic. Only the present command may run.
        if let Ok(previous) = saved::read_plan(&self.workspace.options.out) {
            let subjects = subjects_in(&previous).into_iter();
            units.extend(subjects.filter(|unit| has_same_setup(unit, reference)));
        }
        units.extend(subjects_in(draft).into_iter().filter(names_no_object));
        units
    }

    /// The burst ends last, because it waits 20 s for a timer. Once only it is left, the serial
    /// runs have shown the requests at which the other scenarios aim. Only those of `first_part`
    /// get a head start.
    pub(super) fn forecast_during_burst(
        &self,
        first_part: &Selection,
        first_stage: &Plan,
        unfinished: &BTreeSet<String>,
    ) -> Option<Forecast> {
        let knows_scenarios = self.is_predictable() && self.selection.shard.is_none();
        let cell = first_stage.cells.first().filter(|_| knows_scenarios)?;
        let [first, second, burst] =
            <[String; 3]>::try_from(Vec::from_iter(cell.baseline_ids())).ok()?;
        if !unfinished.iter().eq([&burst]) {
            return None;
        }
        let out = &self.workspace.options.out;
        let read = |id: &str| History::read(&out.join(find_history(out, id))).ok();
        let second_history = read(&second)?;
        // The second serial run stands in for the burst.
        let histories = [read(&first)?, second_history.clone(), second_history];
        let mut test = self.clone();
        test.service.aim(&histories);
        let behaviour = Behaviour::of(&test.service, &histories);
        let goal = match self.workspace.options.on_failure {
            OnFailure::StartNoMore => Goal::FirstFailure,
            OnFailure::GoOn => Goal::Scenarios(selected_ids(&test.entries(&behaviour))),
        };
        test.selection = first_part.clone();
        let entries = test.entries(&behaviour);
        let plan = test.plan_unsaved(&test.workspace, &saved_scenarios(&entries)).ok()?.plan;
        let mut units = test.expected_subjects(&plan, &entries, &cell.baseline);
        let likely = test.likely_failures(&behaviour);
        guide::start_early(&likely, self.workspace.options.on_failure, &plan, &mut units);
        Some(Forecast { units, goal })
    }

    /// A DLQ will change every unit, and a head start would only delay its discovery. Beside an old
    /// version, it would distort the times that are compared.
    fn is_predictable(&self) -> bool {
        !self.service.seeks_dlq() && self.service.old_version.is_none()
    }

    fn expected_subjects(&self, plan: &Plan, entries: &[Entry], baseline: &str) -> Vec<Unit> {
        // The share of a shard is known only later.
        if self.selection.shard.is_some() {
            return Vec::new();
        }
        let mut scenarios = selected_ids(entries);
        let named = self.selection.only.iter().filter(|name| !self.selection.skips(name));
        scenarios.extend(named.map(|name| Trial::New.scenario_id(name)));
        let cells = plan.cells.iter();
        let expected =
            cells.filter(|cell| cell.baseline == baseline && scenarios.contains(&cell.scenario));
        expected.filter_map(|cell| plan.unit(&cell.subject)).cloned().collect()
    }
}

fn has_same_setup(unit: &Unit, reference: &Unit) -> bool {
    // The id becomes a file name.
    !unit.id.contains(std::path::is_separator)
        && UnitId::parse(&unit.id).descends_from(TRY_PROPERTY)
        && unit.leases() == reference.leases()
        && unit.workers == reference.workers
}

/// The draft cannot know the tables, topics and routes of the other requests.
fn names_no_object(unit: &Unit) -> bool {
    let mut faults = unit.faults.iter().filter_map(FaultSpec::as_interaction);
    faults.all(|fault| matches!(fault.at.operation, Operation::Deliver | Operation::Acknowledge))
}
