//! `ackproof diff` and `run --baseline`: compare the reports of two runs and print the regressions.
//! If anything cannot be compared, the exit code is not 0.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::{exit, output, stderr};
use crate::commands::runner::baseline::{BaselineReport, ComparedRun};
use crate::plan::Plan;
use crate::reports::ci_log::Syntax;
use crate::reports::console::Style;
use crate::reports::diff::{Aspect, Budget, Budgets, DiffOptions, Report, Verdict};
use crate::reports::json;
use crate::verdict::RunReport;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// The earlier run: its `report.json`, or its output directory.
    old: PathBuf,
    /// The later run.
    #[arg(default_value = "ackproof-out")]
    new: PathBuf,
    /// Set the output format (default: `text` on a terminal, otherwise `markdown`).
    #[arg(long, value_enum)]
    format: Option<Format>,
    /// Limit how much a metric may grow, for example `deliveries=+20%` (repeatable).
    ///
    /// `retry_ms=+500` allows an absolute increase and `deliveries=30` sets a maximum. Use any
    /// metric name from `report.json`. Budgets apply to cells that pass in both runs.
    /// `duplicates` and `lost` may not grow unless a budget allows it.
    #[arg(long = "budget", value_name = "NUMBER=MOST", value_delimiter = ',')]
    budgets: Vec<Budget>,
    /// Compare the runs even if they differ in this respect (repeatable).
    #[arg(long, value_enum, value_name = "WHAT", value_delimiter = ',')]
    accept: Vec<Aspect>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// Only the cells that changed.
    Text,
    /// A table of all cells.
    Markdown,
    /// Machine-readable JSON.
    Json,
    /// JUnit XML for CI systems.
    Junit,
}

/// Prints how the later run differs from the earlier one, and returns the exit code.
pub(crate) fn diff(arguments: &Arguments) -> u8 {
    let (old, new) = match (ComparedRun::read(&arguments.old), ComparedRun::read(&arguments.new)) {
        (Ok(old), Ok(new)) => (old, new),
        (old, new) => {
            for problem in [old.err(), new.err()].into_iter().flatten() {
                stderr::message(&format!("cannot compare: {problem}"));
            }
            return exit::USAGE;
        }
    };
    if let Err(problem) = check_metric_names(&arguments.budgets, &[&old.report, &new.report]) {
        return output::fail(exit::USAGE, problem);
    }
    let options = DiffOptions {
        budgets: Budgets::with_defaults(&arguments.budgets),
        accepted: arguments.accept.iter().copied().collect(),
    };
    let diff = old.diff(&new, &options);
    let default_format = if io::stdout().is_terminal() { Format::Text } else { Format::Markdown };
    let (syntax, text) = match arguments.format.unwrap_or(default_format) {
        Format::Text => (Syntax::Text, Ok(diff.text(Style::for_stream(&io::stdout())))),
        Format::Markdown => (Syntax::Text, Ok(diff.markdown())),
        Format::Json => (Syntax::Json, json::to_pretty_string(&diff)),
        Format::Junit => (Syntax::Xml, diff.junit()),
    };
    output::print_comparison(syntax, text, exit_code(diff.verdict))
}

fn exit_code(verdict: Verdict) -> u8 {
    match verdict {
        Verdict::NoRegression => exit::OK,
        Verdict::Regression => exit::FAILED,
        Verdict::NotComparable => exit::INCONCLUSIVE,
    }
}

#[derive(Debug, thiserror::Error)]
#[error("unknown metric `{metric}` in --budget; use one of: {}", .known.join(", "))]
struct UnknownMetric {
    metric: String,
    known: Vec<String>,
}

/// Rejects a budget for a metric that no report has, because it could never be exceeded.
fn check_metric_names(budgets: &[Budget], reports: &[&Report]) -> Result<(), UnknownMetric> {
    let cells = reports.iter().flat_map(|report| &report.cells);
    let known: BTreeSet<&String> =
        cells.flat_map(|cell| cell.metrics()).map(|(name, _)| name).collect();
    match budgets.iter().find(|budget| !known.contains(&budget.number)) {
        Some(Budget { number: metric, .. }) if !known.is_empty() => Err(UnknownMetric {
            metric: metric.clone(),
            known: known.into_iter().cloned().collect(),
        }),
        _ => Ok(()),
    }
}

impl BaselineReport {
    /// Prints how a run differs from the baseline, and returns the worse of the run's exit code
    /// and the comparison's. Cells that the run did not select do not count as missing. The plan
    /// shows which scenarios are unchanged.
    pub(crate) fn compare(&self, report: &RunReport, plan: &Plan, code: u8) -> u8 {
        let rendered = json::render(report, None);
        let new = match rendered.and_then(|text| text.parse::<Report>().map_err(io::Error::other)) {
            Ok(new) => new,
            Err(reason) => {
                let message = format!("cannot compare with the baseline: {reason}");
                return output::fail(worse_code(code, exit::INCONCLUSIVE), message);
            }
        };
        let plans = std::slice::from_ref(plan);
        let accepted = BTreeSet::from([Aspect::Missing]);
        let options = DiffOptions { budgets: Budgets::with_defaults(&[]), accepted };
        let diff = self.0.diff(&ComparedRun::new(new, plans), &options);
        let text = format!("\n{}", diff.text(Style::for_stream(&io::stdout())));
        output::print_result(&text, worse_code(code, exit_code(diff.verdict)))
    }
}

fn worse_code(first: u8, second: u8) -> u8 {
    let worst_first = [exit::INTERRUPTED, exit::USAGE, exit::FAILED, exit::INCONCLUSIVE];
    worst_first.into_iter().find(|code| [first, second].contains(code)).unwrap_or(exit::OK)
}
