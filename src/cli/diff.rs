//! `ackproof diff`, and `--baseline` of `run`: what is worse than it was, and by how much.
//! Reports of two runs come in; text, Markdown, JSON or JUnit comes out, and an exit code.
//! It must never start a run, nor end with 0 where something could not be compared.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::{exit, output};
use crate::drivers::pipeline::baseline::{BaselineReport, ComparedRun};
use crate::plan::Plan;
use crate::reports::console::Style;
use crate::reports::diff::{Aspect, Budget, Budgets, DiffOptions, Report, Verdict};
use crate::reports::json;
use crate::verdict::RunReport;

#[derive(Debug, Args)]
pub struct Arguments {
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
pub enum Format {
    /// Only the cells that changed.
    Text,
    /// A table of all cells.
    Markdown,
    /// Machine-readable JSON.
    Json,
    /// JUnit XML for CI systems.
    Junit,
}

/// Holds the later run against the earlier one.
pub fn diff(arguments: &Arguments) -> u8 {
    let (old, new) = match (ComparedRun::read(&arguments.old), ComparedRun::read(&arguments.new)) {
        (Ok(old), Ok(new)) => (old, new),
        (old, new) => {
            let problems = [old.err(), new.err()].into_iter().flatten();
            problems.for_each(|problem| output::message(&format!("cannot compare: {problem}")));
            return exit::USAGE;
        }
    };
    if let Err(problem) = refuse_unknown(&arguments.budgets, &[&old.report, &new.report]) {
        output::message(&problem);
        return exit::USAGE;
    }
    let terms = DiffOptions {
        budgets: Budgets::with_defaults(&arguments.budgets),
        accepted: arguments.accept.iter().copied().collect(),
    };
    let diff = old.diff(&new, &terms);
    let here = if io::stdout().is_terminal() { Format::Text } else { Format::Markdown };
    let text = match arguments.format.unwrap_or(here) {
        Format::Text => Ok(diff.text(Style::for_stream(&io::stdout()))),
        Format::Markdown => Ok(diff.markdown()),
        Format::Json => json::to_pretty_string(&diff),
        Format::Junit => diff.junit(),
    };
    match text {
        Ok(text) => output::result(&text, code(diff.verdict)),
        Err(error) => {
            output::message(&format!("cannot write the comparison: {error}"));
            exit::INCONCLUSIVE
        }
    }
}

fn code(verdict: Verdict) -> u8 {
    match verdict {
        Verdict::NoRegression => exit::OK,
        Verdict::Regression => exit::BROKEN,
        Verdict::NotComparable => exit::INCONCLUSIVE,
    }
}

/// A budget for a number that no report has would never be exceeded.
fn refuse_unknown(budgets: &[Budget], reports: &[&Report]) -> Result<(), String> {
    let cells = reports.iter().flat_map(|report| &report.cells);
    let known: BTreeSet<&String> = cells.flat_map(|cell| cell.metrics()).map(|(n, _)| n).collect();
    match budgets.iter().find(|budget| !known.contains(&budget.number)) {
        Some(Budget { number, .. }) if !known.is_empty() => {
            let known: Vec<_> = known.into_iter().map(String::as_str).collect();
            Err(format!("unknown metric `{number}` in --budget; use one of: {}", known.join(", ")))
        }
        _ => Ok(()),
    }
}

impl BaselineReport {
    /// Shows how a run that has ended differs, and gives the worse of both exit codes. Cells that
    /// the run was not asked for are not missing.
    pub fn compare(&self, report: &RunReport, ended: u8) -> u8 {
        self.compare_planned(report, None, ended)
    }

    /// Like [`Self::compare`], using the run's plan to recognise unchanged scenarios.
    pub(crate) fn compare_planned(&self, report: &RunReport, plan: Option<&Plan>, ended: u8) -> u8 {
        let new = json::render(report).map_err(|error| error.to_string());
        let new: Report = match new.and_then(|text| text.parse()) {
            Ok(new) => new,
            Err(why) => {
                output::message(&format!("cannot compare with the baseline: {why}"));
                return worse(ended, exit::INCONCLUSIVE);
            }
        };
        let plans = plan.map(std::slice::from_ref).unwrap_or_default();
        let accepted = BTreeSet::from([Aspect::Missing]);
        let diff = self.0.diff(
            &ComparedRun::new(new, plans),
            &DiffOptions { budgets: Budgets::with_defaults(&[]), accepted },
        );
        let text = format!("\n{}", diff.text(Style::for_stream(&io::stdout())));
        output::result(&text, worse(ended, code(diff.verdict)))
    }
}

fn worse(one: u8, other: u8) -> u8 {
    let worst_first = [exit::INTERRUPTED, exit::USAGE, exit::BROKEN, exit::INCONCLUSIVE];
    worst_first.into_iter().find(|code| [one, other].contains(code)).unwrap_or(exit::OK)
}

#[cfg(not(test))]
pub use crate::compat::cli::diff::*;
