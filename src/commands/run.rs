//! `ackproof run`: runs a plan, prints its results and compares them with `--baseline`.

use super::output;
use crate::commands::error::Error;
use crate::commands::planning::RunnablePlan;
use crate::commands::runner::Runner;
use crate::commands::runner::options::RunOptions;
use crate::saved;

/// Runs a plan, prints the results and returns the exit code. Refuses a plan that cannot be
/// compared with the report given to `--baseline`.
pub(crate) async fn run_plan(
    options: &RunOptions,
    command: Vec<String>,
    runnable: &RunnablePlan,
) -> Result<u8, Error> {
    if let Some(baseline) = &options.baseline {
        baseline.check_comparable(&runnable.plan).map_err(Error::inconclusive)?;
    }
    let runner = Runner::new(runnable, options, command);
    let finished = runner.with_witness_runs().run().await?;
    let code = output::print_run(&finished);
    let Some(baseline) = &options.baseline else { return Ok(code) };
    let plan = saved::read_plan(&finished.dir).map_err(|error| {
        Error::Inconclusive(format!("cannot compare with the baseline: {error}"))
    })?;
    Ok(baseline.compare(&finished.report, &plan, code))
}
