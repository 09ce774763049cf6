//! `ackproof run`: runs a plan, prints its results and compares them with `--baseline`.

use std::path::PathBuf;

use super::output;
use crate::drivers::Error;
use crate::drivers::pipeline::Pipeline;
use crate::drivers::pipeline::options::RunOptions;
use crate::drivers::pipeline::stages::SecondStage;
use crate::drivers::planning::{self, RunnablePlan};
use crate::plan::Request;
use crate::saved;

/// The suites to run, and how to run them.
#[derive(Debug)]
pub(crate) struct RunRequest {
    pub paths: Vec<PathBuf>,
    pub workers: PathBuf,
    pub(crate) request: Request,
    /// How the plan runs.
    pub(crate) manner: RunOptions,
    /// The command line that the reports give for repeating the run.
    pub command: Vec<String>,
}

/// Plans and runs suites, prints the results and returns the exit code.
pub(crate) async fn run(run_request: RunRequest) -> u8 {
    let RunRequest { paths, workers, request, manner: options, command } = run_request;
    match planning::plan_files(&paths, &workers, request) {
        Ok(runnable) => run_if_comparable(&options, command, &runnable)
            .await
            .unwrap_or_else(output::report_error),
        Err(problems) => output::report_problems(&problems),
    }
}

/// Runs a plan, unless it cannot be compared with the report given to `--baseline`.
pub(super) async fn run_if_comparable(
    options: &RunOptions,
    command: Vec<String>,
    runnable: &RunnablePlan,
) -> Result<u8, Error> {
    if let Some(baseline) = &options.baseline
        && let Err(reason) = baseline.check_comparable(&runnable.plan)
    {
        return Err(Error::Inconclusive(reason));
    }
    run_plan(options, command, runnable, None).await
}

/// Runs a plan, prints the results and returns the exit code.
pub(super) async fn run_plan(
    options: &RunOptions,
    command: Vec<String>,
    runnable: &RunnablePlan,
    second_stage: Option<SecondStage>,
) -> Result<u8, Error> {
    let extend_plan = second_stage.map(SecondStage::into_extender);
    let pipeline = Pipeline { extend_plan, ..Pipeline::new(runnable, options, command) };
    let finished = pipeline.with_witness_runs().run().await?;
    let code = output::print_run(&finished);
    let Some(baseline) = &options.baseline else { return Ok(code) };
    let plan = saved::read_plan(&finished.dir).map_err(|error| {
        Error::Inconclusive(format!("cannot compare with the baseline: {error}"))
    })?;
    Ok(baseline.compare_planned(&finished.report, Some(&plan), code))
}
