//! `ackproof try`: its options and prompts, and the summary of what was tested.

mod service_options;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io::{BufRead, IsTerminal, Write, stderr, stdin};
use std::path::PathBuf;

use clap::Args;

pub(super) use self::service_options::ServiceOptions;
use super::arguments::{WORKERS_VARIABLE, path_or_built_in};
use super::output;
use crate::checks::format_ids;
use crate::containers::image::ImageChoice;
use crate::drivers::Error;
use crate::drivers::generated::Workspace;
use crate::drivers::pipeline::options::{ProgressOutput, RunOptions};
use crate::drivers::planning::worker_dirs;
use crate::drivers::service::{ServiceResults, ServiceTest};
use crate::names::{BrokerKind, Outcome};
use crate::verdict::CellReport;

/// Options of `ackproof try`.
#[derive(Debug, Args)]
pub struct TryArguments {
    /// Use this broker: kafka or pulsar.
    #[arg(long, value_name = "BROKER")]
    pub broker: Option<String>,
    /// Create the tables from this SQL file, `pg_dump` file or migrations folder. Omit it if the
    /// service creates them.
    #[arg(long, value_name = "FILE")]
    pub schema: Option<String>,
    /// Judge only these tables, separated by commas. Differences in others are warnings.
    #[arg(long, value_name = "TABLE[.COLUMN]")]
    pub effects: Option<String>,
    /// Build messages from this template. `{event}` is the event id; use `{integer}` or
    /// `{uuid}` for a non-text column. `{key}` and `{amount}` are also available.
    #[arg(long, value_name = "TEXT")]
    pub message: Option<String>,
    /// Set an environment variable for the consumer (repeatable). Placeholders such as `{broker}`,
    /// `{topic}`, `{group}`, `{database}`, `{jdbc_url}` and `{port}` are substituted. `BROKER`,
    /// `TOPIC`, `GROUP` and `DATABASE_URL` are always set.
    #[arg(long, value_name = "NAME=VALUE")]
    pub env: Vec<String>,
    /// Write the suite to this directory, and the results to its `out` subdirectory.
    #[arg(long, default_value = "ackproof-try")]
    pub dir: PathBuf,
    /// Use the worker in this directory as the producer.
    #[arg(long, env = WORKERS_VARIABLE, default_value = "fixtures/workers/rust")]
    #[arg(value_parser = path_or_built_in())]
    pub workers: PathBuf,
    /// Choose the source of server images.
    #[arg(long, value_enum, default_value = "auto")]
    pub images: ImageChoice,
    /// Print only the result, without progress.
    #[arg(long)]
    pub quiet: bool,
    /// Start the consumer with this command, in the current directory.
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<String>,
}

impl TryArguments {
    pub(super) fn broker_kind(&self) -> Result<BrokerKind, String> {
        let question = "Which broker does the consumer use (kafka or pulsar)?";
        let broker = self.broker.clone().or_else(|| prompt(question));
        let broker = broker.ok_or_else(|| format!("--broker is missing: {question}"))?;
        match broker.to_lowercase().as_str() {
            "kafka" => Ok(BrokerKind::Kafka),
            "pulsar" => Ok(BrokerKind::Pulsar),
            _ => Err(format!("invalid broker `{broker}`: expected kafka or pulsar")),
        }
    }

    pub(super) fn workspace(&self, service_options: &ServiceOptions) -> Workspace {
        let options = RunOptions {
            images: self.images,
            jobs: service_options.jobs.map(Into::into),
            progress: if self.quiet { ProgressOutput::Nothing } else { ProgressOutput::Everything },
            ..RunOptions::new(self.dir.join("out"))
        };
        let pins = service_options.pins.clone();
        Workspace { dir: self.dir.clone(), workers: self.workers.clone(), pins, options }
    }

    fn to_test(&self, service_options: &ServiceOptions) -> Result<ServiceTest, String> {
        let broker = self.broker_kind()?;
        let mut message = self.message.clone();
        if message.is_none() && !service_options.has_samples() {
            message =
                prompt("Message template, with {event} for the id (default: {\"event_id\": …}):");
        }
        Ok(ServiceTest {
            service: service_options.to_service(self, broker, message)?,
            only: service_options.only.clone(),
            workspace: self.workspace(service_options),
        })
    }
}

/// Crash-tests a service, prints the results and returns the exit code.
pub async fn run(arguments: &TryArguments) -> u8 {
    run_with(arguments, &ServiceOptions::default()).await.unwrap_or_else(output::report_error)
}

pub(super) async fn run_with(
    arguments: &TryArguments,
    service_options: &ServiceOptions,
) -> Result<u8, Error> {
    // An invalid `--workers` is reported before any file is written.
    worker_dirs::manifests(&arguments.workers, "--workers")?;
    let test = arguments.to_test(service_options).map_err(Error::Usage)?;
    let ServiceResults { run: finished, untested } = test.run().await?;
    let code = output::print_run_summary(&finished.report, &finished.dir);
    // Without a second stage, the report explains why the fault-free runs failed.
    let Some(untested) = untested else { return Ok(code) };
    Ok(output::print_result(&summary(&test, &finished.report.cells, untested), code))
}

/// Asks on the terminal. `None` if there is no terminal or the answer is empty.
fn prompt(question: &str) -> Option<String> {
    if !stdin().is_terminal() {
        return None;
    }
    let _ = write!(stderr(), "{question} ");
    let mut answer = String::new();
    stdin().lock().read_line(&mut answer).ok()?;
    let answer = answer.trim();
    (!answer.is_empty()).then(|| answer.to_owned())
}

fn summary(test: &ServiceTest, cells: &[CellReport], mut untested: Vec<&str>) -> String {
    let mut text = String::from("\nTested, against the final state of a fault-free run:\n");
    for cell in cells {
        let _ = writeln!(text, "  {}: {}", cell.title, describe_outcome(cell));
    }
    let passed = cells.iter().filter(|cell| cell.outcome == Outcome::Pass);
    let findings =
        passed.flat_map(|cell| &cell.findings).filter(|finding| finding.check == "state");
    let states: BTreeSet<&String> = findings.map(|finding| &finding.observed).collect();
    for state in states {
        let _ = writeln!(text, "Where it passed: {state}");
    }
    if !test.only.is_empty() {
        untested.push("the scenarios that --only leaves out");
    }
    let _ = writeln!(text, "Not tested:\n  {}", untested.join("\n  "));
    let _ = write!(text, "\nsuite saved to {}", test.workspace.dir.join("try.yaml").display());
    if !test.service.secrets.is_empty() {
        let _ = write!(text, "; to run it, set {}", test.service.secrets.join(", "));
    }
    output::printable(&text)
}

fn describe_outcome(cell: &CellReport) -> String {
    let mut affected = String::new();
    for (events, label) in [(&cell.marks.lost, "lost"), (&cell.marks.doubled, "processed twice")] {
        if !events.is_empty() {
            let _ = write!(affected, ", {} {label}", format_ids(events));
        }
    }
    match (cell.outcome, &cell.unsupported) {
        (_, Some(unsupported)) => format!("skipped\n    {}", unsupported.reason),
        (Outcome::Pass, _) => String::from("passed"),
        (Outcome::Fail, _) => format!("FAILED{affected}\n    {}", cell.reason),
        _ => format!("inconclusive\n    {}", cell.reason),
    }
}
