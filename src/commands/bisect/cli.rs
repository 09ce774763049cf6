//! `ackproof bisect`: its options, and the exit code of its result.

use std::path::PathBuf;

use clap::Args;

use crate::commands::bisect::{self, BisectRequest};
use crate::commands::error::Error;
use crate::commands::run_options::ExecutionArguments;
use crate::commands::selection::{PlanArguments, SelectionArguments};
use crate::commands::{exit, output, run_reports};
use crate::evidence::secrets::redact;
use crate::suite::loading::notation;

#[derive(Debug, Args)]
pub(crate) struct BisectArguments {
    /// Bisect this server or client library, named as for `--pin`.
    name: String,
    /// Start from this version, which passes.
    #[arg(long, value_name = "VERSION", value_parser = parse_version)]
    good: String,
    /// End at this version, which fails.
    #[arg(long, value_name = "VERSION", value_parser = parse_version)]
    bad: String,
    /// Search these versions, separated by commas. Defaults to the published releases.
    #[arg(long, value_name = "LIST", value_delimiter = ',', value_parser = parse_version)]
    versions: Vec<String>,
    /// Require at most N passing runs of a scenario before a version counts as good. The number
    /// follows from the failure rate at the bad end; `--repeat` sets its minimum.
    #[arg(long, value_name = "N", default_value = "30", value_parser = parse_max_runs)]
    max_runs: u32,
    #[command(flatten)]
    selection: SelectionArguments,
    #[command(flatten)]
    planning: PlanArguments,
    /// Write each version's evidence and reports to a subdirectory of this directory.
    #[arg(long, default_value = "ackproof-bisect")]
    out: PathBuf,
    #[command(flatten)]
    execution: ExecutionArguments,
}

fn parse_version(text: &str) -> Result<String, &'static str> {
    match text.trim() {
        "" => Err("expected a version"),
        text => Ok(notation::strip_version_prefix(text).unwrap_or(text).to_owned()),
    }
}

fn parse_max_runs(text: &str) -> Result<u32, &'static str> {
    let runs = text.parse::<u32>().ok().filter(|runs| (1..=500).contains(runs));
    runs.ok_or("expected an integer from 1 to 500")
}

pub(crate) async fn run(arguments: BisectArguments) -> Result<u8, Error> {
    let BisectArguments { name, good, bad, versions, max_runs, .. } = arguments;
    let selection = arguments.selection.into_selection(arguments.planning);
    let options = arguments.execution.into_run_options(arguments.out);
    let request = BisectRequest { name, good, bad, versions, max_runs, selection, options };
    let result = bisect::run(&request).await?;
    let cause = result.error.as_ref().map(|error| run_reports::describe(error) + "\n\n");
    let code = match result.error {
        Some(error) => output::report_error(error),
        None if result.is_exact => exit::OK,
        None => exit::INCONCLUSIVE,
    };
    let outcome = cause.unwrap_or_default() + &result.summary;
    run_reports::write_outcome(&request.options.out, code, &outcome);
    Ok(output::print_result(&redact(&result.summary), code))
}
