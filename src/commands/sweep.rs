//! `ackproof sweep`: runs one scenario once for each crash point. The first stage records the
//! frames that a worker exchanges for one event, and the second crashes it before and after each.

use std::path::{Path, PathBuf};

use clap::Args;

use super::arguments::{command_line, path_or_built_in};
use super::command::Broker;
use super::error::{Error, render_problems};
use super::planning::RunnablePlan;
use super::run_options::ExecutionArguments;
use super::runner::Runner;
use super::runner::serial_runs::SerialRunPlanner;
use super::runner::stages::FinishedStages;
use super::{output, planning};
use crate::evidence::event::Event;
use crate::names::BrokerKind;
use crate::plan::crash::{self, SweepMode, SweepTarget};
use crate::plan::{self, Plan, Request};
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::{LoadedFiles, Problem};

const DEFAULT_SUITE: &str = "suites/at-least-once/any-frame.yaml";
const DEFAULT_WORKER: &str = "fixtures/workers/rust";

/// Options of `ackproof sweep`.
#[derive(Debug, Args)]
pub(crate) struct SweepArguments {
    /// Use this broker.
    #[arg(long, value_enum, default_value = "kafka")]
    broker: Broker,
    /// Test the worker in this directory, which must contain a worker.yaml.
    #[arg(long, default_value = DEFAULT_WORKER, value_parser = path_or_built_in())]
    worker: PathBuf,
    /// Use this suite. It must have one scenario, whose only fault is a `frame` fault on the
    /// worker.
    #[arg(long, default_value = DEFAULT_SUITE, value_parser = path_or_built_in())]
    suite: PathBuf,
    /// Override the worker's processing pattern.
    #[arg(long, value_name = "NAME")]
    pattern: Option<String>,
    /// Close the connection at each crash point instead of killing the worker.
    #[arg(long)]
    cut: bool,
    /// Use this version set from pins.yaml.
    #[arg(long, value_name = "NAME")]
    set: Option<String>,
    /// Override a server or client library version, such as `kafka=4.4.0` (repeatable for different
    /// names).
    #[arg(long = "pin", value_name = "NAME=VERSION", value_delimiter = ',')]
    pins: Vec<String>,
    /// Run only matching crash points, such as `id(*commit*)` (repeatable; same syntax as `run`).
    #[arg(long, value_name = "EXPRESSION")]
    filter: Vec<String>,
    /// Write evidence and reports to this directory.
    #[arg(long, default_value = "ackproof-sweep")]
    out: PathBuf,
    #[command(flatten)]
    execution: ExecutionArguments,
}

#[derive(Debug, thiserror::Error)]
enum CrashPointError {
    #[error("no frame of `{worker}` refers to event {event}: see {history}")]
    NoFrame { worker: String, event: u32, history: String },
    #[error("{}", render_problems(.0))]
    InvalidFilter(Vec<Problem>),
}

impl SweepArguments {
    /// Runs the sweep, prints the results and returns the exit code.
    pub(crate) async fn run(self) -> Result<u8, Error> {
        let paths: Vec<PathBuf> =
            [self.suite.clone()].into_iter().chain(pins_above(&self.suite)).collect();
        let mut loaded = planning::load(&paths, &self.worker);
        if let Some(pattern) = &self.pattern {
            override_pattern(&mut loaded, pattern);
        }
        let request = Request {
            sets: self.set.iter().cloned().collect(),
            overrides: self.pins.clone(),
            filters: vec![format!("broker({})", BrokerKind::from(self.broker))],
            ..Request::default()
        };
        planning::followed_pins::resolve_for(&mut loaded, &request);
        let RunnablePlan { mut plan, manifests } =
            planning::plan_loaded(&loaded, &self.worker, request)?;
        // Only serial runs follow the crash points, and no witness runs.
        for unit in &mut plan.units {
            unit.update_state_check(|spec| spec.witness = false);
        }
        let (recording_plan, target) = crash::plan_recording(&plan).map_err(Error::usage)?;
        let recording = RunnablePlan { plan: recording_plan, manifests };
        let mut serial_runs = SerialRunPlanner::default();
        let options = self.execution.clone().into_run_options(self.out.clone());
        let run = Runner::new(&recording, &options, command_line())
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
            .await?;
        Ok(output::print_run(&run))
    }

    /// `None` if the recording failed. The recording's cell then reports the reason.
    fn plan_crash_points(
        &self,
        suite_plan: &Plan,
        target: &SweepTarget,
        first_stage: &FinishedStages,
    ) -> Result<Option<Plan>, CrashPointError> {
        let SweepTarget { recording, event, worker, .. } = target;
        let Some(unit) = first_stage.unit(recording) else { return Ok(None) };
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
        let mode = if self.cut { SweepMode::Cut } else { SweepMode::Kill };
        let every_point =
            crash::plan_crash_points(suite_plan, &first_stage.plan, target, &frames, mode);
        let selected = plan::matching_cell_ids(&every_point, &self.filter)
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
