//! `ackproof sweep`: runs one scenario once for each crash point. The first stage records the
//! frames that a worker exchanges for one event, and the second crashes it before and after each.

pub(crate) mod cli;

use std::path::{Path, PathBuf};

use super::error::{Error, render_problems};
use super::planning;
use super::planning::RunnablePlan;
use super::runner::options::RunOptions;
use super::runner::serial_runs::SerialRunPlanner;
use super::runner::stages::FinishedStages;
use super::runner::{FinishedRun, Runner};
use crate::evidence::event::Event;
use crate::plan::crash::{self, SweepMode, SweepTarget};
use crate::plan::{self, Plan, Request};
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::{LoadedFiles, Problem};

pub(crate) struct Sweep {
    pub(crate) suite: PathBuf,
    pub(crate) worker: PathBuf,
    /// Replaces the pattern of the worker under test.
    pub(crate) pattern: Option<String>,
    pub(crate) request: Request,
    pub(crate) fault: SweepMode,
    /// Selects among the crash points.
    pub(crate) filters: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
enum CrashPointError {
    #[error("no frame of `{worker}` refers to event {event}: see {history}")]
    NoFrame { worker: String, event: u32, history: String },
    #[error("{}", render_problems(.0))]
    InvalidFilter(Vec<Problem>),
}

impl Sweep {
    pub(crate) async fn run(
        self,
        options: &RunOptions,
        command: Vec<String>,
    ) -> Result<FinishedRun, Error> {
        let paths: Vec<PathBuf> =
            [self.suite.clone()].into_iter().chain(pins_above(&self.suite)).collect();
        let mut loaded = planning::load(&paths, &self.worker);
        if let Some(pattern) = &self.pattern {
            override_pattern(&mut loaded, pattern);
        }
        let RunnablePlan { mut plan, manifests } =
            planning::plan_loaded(&loaded, &self.worker, self.request.clone())?;
        // Only serial runs follow the crash points, and no witness runs.
        for unit in &mut plan.units {
            unit.update_state_check(|spec| spec.witness = false);
        }
        let (recording_plan, target) = crash::plan_recording(&plan).map_err(Error::usage)?;
        let recording = RunnablePlan { plan: recording_plan, manifests };
        let mut serial_runs = SerialRunPlanner::default();
        Runner::new(&recording, options, command)
            .with_stages("cannot plan the crash-point sweep", move |finished| {
                match finished.count {
                    1 => self.plan_crash_points(&plan, &target, finished),
                    _ => {
                        let mut next = finished.plan.clone();
                        Ok(serial_runs.extend(&mut next, finished).then_some(next))
                    }
                }
            })
            .run()
            .await
    }

    /// `None` if the recording failed. The recording's cell then reports the reason.
    fn plan_crash_points(
        &self,
        suite_plan: &Plan,
        target: &SweepTarget,
        first_stage: &FinishedStages,
    ) -> Result<Option<Plan>, CrashPointError> {
        let SweepTarget { recording, event, worker, .. } = target;
        let unit = first_stage.plan.units.iter().find(|unit| unit.id == *recording);
        let Some(unit) = unit else { return Ok(None) };
        let Some(history) = first_stage.history(unit) else { return Ok(None) };
        if history.events().any(|record| matches!(record, Event::Trouble { .. })) {
            return Ok(None);
        }
        let index = (*event as usize).saturating_sub(1);
        let event_id = history.planned_events().nth(index).map(|planned| planned.event.clone());
        let frames = crash::recorded_round_trips(&history, &event_id.unwrap_or_default());
        if frames.is_empty() {
            let history = unit.history_path();
            return Err(CrashPointError::NoFrame {
                worker: worker.clone(),
                event: *event,
                history,
            });
        }
        let every_point =
            crash::plan_crash_points(suite_plan, &first_stage.plan, target, &frames, self.fault);
        let selected = plan::matching_cell_ids(&every_point, &self.filters)
            .map_err(CrashPointError::InvalidFilter)?;
        Ok(Some(every_point.keep_cells(&selected)))
    }
}

/// The nearest `pins.yaml` in the suite's directory or above it.
fn pins_above(suite: &Path) -> Option<PathBuf> {
    let suite = suite.canonicalize().ok()?;
    suite.ancestors().map(|dir| dir.join("pins.yaml")).find(|pins| pins.is_file())
}

/// Sets the pattern of each worker that a fault targets. Removes the controls that then no longer
/// differ from their scenario.
fn override_pattern(loaded: &mut LoadedFiles, pattern: &str) {
    for scenario in loaded.suites.iter_mut().flat_map(|read| &mut read.file.scenarios) {
        let scenario = &mut scenario.value;
        for name in scenario.faults.iter().filter_map(|fault| fault.value.triggering_worker()) {
            if let Some(worker) = scenario.workers.get_mut(name) {
                worker.value.pattern = Some(pattern.to_owned());
            }
        }
        let subject = EffectiveScenario::from_scenario(scenario);
        scenario
            .controls
            .retain(|control| subject.clone().with_overrides(&control.value.change) != subject);
    }
}
