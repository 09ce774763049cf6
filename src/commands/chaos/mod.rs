//! `ackproof chaos`: generates a suite of seeded fault schedules, runs it and shrinks failures.

pub(crate) mod cli;
pub(crate) mod reference;
mod rounds;
mod shrink;
mod stages;
pub(crate) mod suite;
mod vary;

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use self::rounds::{FailedSeed, Violation};
use self::shrink::Case;
use self::stages::ServiceStages;
use self::suite::ChaosSuite;
use super::error::Error;
use super::generated::{self, Workspace};
use super::planning::RunnablePlan;
use super::runner::serial_runs::SerialRunPlanner;
use super::runner::stages::Staging;
use super::runner::{FinishedRun, Runner};
use super::try_command::discovery::{Discovery, mark_first_runs};
use super::{planning, stderr};
use crate::plan::{Plan, Request};
use crate::reports::service::facts::ServiceFacts;
use crate::verdict::CellReport;

pub(crate) struct ChaosResults {
    /// Has the schedules, which shrinking needs.
    pub(crate) plan: Plan,
    pub(crate) run: FinishedRun,
}

#[derive(Clone)]
pub(crate) struct ChaosTest {
    pub(crate) suite: ChaosSuite,
    pub(crate) workspace: Workspace,
    pub(crate) shard: Option<String>,
    /// How long to search for a smaller scenario, for each failure.
    pub(crate) shrink_for: Duration,
    /// How often to run a shrunk scenario, to measure its reproduction rate.
    pub(crate) replays: NonZeroU32,
}

impl ChaosTest {
    /// The suite's YAML, validated but not saved. Only samples that it cannot hold are saved.
    pub(crate) fn preview(&self) -> Result<String, Error> {
        if let Some(text) = self.suite.seeded_with_inline_samples()
            && self.validate(&text).is_ok()
        {
            return Ok(text);
        }
        let text = self.suite.seeded();
        self.validate(&text)?;
        if let Some(service) = self.suite.service()
            && let Some(file) = &service.consumer.samples_file
        {
            // Printing must also work in a read-only directory.
            let note = match service.save_samples() {
                Ok(()) => format!("the suite cannot hold the samples, so they are saved as {file}"),
                Err(problem) => {
                    format!("warning: the suite lacks its samples: {problem}; pass another --dir")
                }
            };
            stderr::message(&note);
        }
        Ok(text)
    }

    fn validate(&self, suite: &str) -> Result<(), Error> {
        let files = [("chaos.yaml", suite), ("pins.yaml", generated::default_pins())];
        planning::validate_texts(&files, &self.workspace.workers).map_err(Error::Problems)
    }

    /// Saves the suite and runs it. A service keeps the names that are discovered, for shrinking.
    pub(crate) async fn run(&mut self) -> Result<ChaosResults, Error> {
        let options = &self.workspace.options;
        let (mut runnable, command) = self.save_and_plan()?;
        let Some(service) = self.suite.service() else {
            let run = Runner::new(&runnable, options, command).run().await?;
            return Ok(ChaosResults { plan: runnable.plan, run });
        };
        mark_first_runs(&mut runnable.plan);
        let stages = Arc::new(Mutex::new(ServiceStages {
            test: self.clone(),
            discovery: Discovery::new(service, options.progress),
            plan: runnable.plan.clone(),
            serial_runs: SerialRunPlanner::default(),
        }));
        let shared = Arc::clone(&stages);
        let mut runner = Runner::new(&runnable, options, command);
        runner.staging = Staging::ReferencesFirst;
        let facts = ServiceFacts {
            suite: Some(self.workspace.dir.join("chaos.yaml").display().to_string()),
            suite_variables: service.secrets.clone(),
            ..ServiceFacts::default()
        };
        let observed = Arc::clone(&stages);
        let run = runner
            .with_service_facts(move || {
                let stages = observed.lock();
                ServiceFacts { discovered: stages.discovery.summary(), ..facts }
            })
            .with_stages("cannot plan the seeds", move |finished| shared.lock().plan_next(finished))
            .run()
            .await?;

        let stages = stages.lock();
        self.suite = stages.test.suite.clone();
        Ok(ChaosResults { plan: stages.plan.clone(), run })
    }

    /// Saves the suite and plans it. Also returns the command that runs the saved suite.
    fn save_and_plan(&self) -> Result<(RunnablePlan, Vec<String>), Error> {
        let workers = &self.workspace.workers;
        let files = self.workspace.save("chaos", &self.suite.seeded()).map_err(Error::usage)?;
        if let Some(service) = self.suite.service() {
            service.save_samples()?;
        }
        let request = Request { shard: self.shard.clone(), ..self.workspace.request() };
        let command = self.workspace.run_command(&files, &request).into_words();
        let runnable = planning::plan_files(&files, workers, request)?;
        planning::server_config::check_used(&self.workspace.server_configs, &[&runnable.plan])?;
        Ok((runnable, command))
    }

    /// The first failed seed for each kind of violation.
    pub(crate) fn failed_seeds<'a>(
        &'a self,
        plan: &Plan,
        cells: &'a [CellReport],
    ) -> Vec<FailedSeed<'a>> {
        let mut seen = BTreeSet::new();
        let mut failed = Vec::new();
        for cell in cells {
            if let Some(violation) = Violation::of(cell)
                && let Some(original) = planned_case(plan, cell)
                && seen.insert(violation.clone())
            {
                failed.push(FailedSeed { test: self, cell, violation, original });
            }
        }
        failed
    }
}

fn planned_case(plan: &Plan, report: &CellReport) -> Option<Case> {
    let cell = plan.cells.iter().find(|cell| cell.id == report.id)?;
    let unit = plan.unit(&cell.subject)?;
    Some(Case { events: unit.workload.events, steps: unit.chaos()?.steps.clone() })
}
