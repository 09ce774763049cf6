//! `ackproof diff`, and `--baseline` of `run`: what is worse than it was, and by how much.
//! Reports of two runs come in; text, Markdown, JSON or JUnit comes out, and an exit code.
//! It must never start a run, nor end with 0 where something could not be compared.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use clap::{Args, ValueEnum};

use super::{evidence, exit, output};
use crate::plan::Plan;
use crate::plan::fingerprint::{Fingerprints, Key};
use crate::reports::console::Style;
use crate::reports::diff::{Aspect, Budget, Budgets, Diff, Report, Terms, Verdict};
use crate::reports::{self, json};
use crate::saved::limit::Limit;
use crate::saved::parts;
use crate::verdict::RunReport;

const NEEDS_PLAN: &str =
    "to compare edited suites scenario by scenario, keep plan.json next to each report.json";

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
    let (old, new) = match (read(&arguments.old), read(&arguments.new)) {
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
    let terms = Terms {
        budgets: Budgets::with(&arguments.budgets),
        accepted: arguments.accept.iter().copied().collect(),
    };
    let diff = old.diff(&new, &terms);
    let here = if io::stdout().is_terminal() { Format::Text } else { Format::Markdown };
    let text = match arguments.format.unwrap_or(here) {
        Format::Text => Ok(diff.text(Style::of(&io::stdout()))),
        Format::Markdown => Ok(diff.markdown()),
        Format::Json => json::text(&diff),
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

/// One side of a comparison.
#[derive(Debug, Clone)]
struct Compared {
    report: Report,
    fingerprints: Option<Fingerprints>,
}

impl Compared {
    fn new(report: Report, plans: &[Plan]) -> Self {
        let hash = &report.run.suite_hash;
        // A copied report can lie next to the plan of another run.
        let cells = plans.iter().filter(|plan| plan.suite_hash == *hash).flat_map(|p| &p.cells);
        let planned: BTreeSet<&String> = cells.map(|cell| &cell.id).collect();
        let fits = !planned.is_empty() && report.cells.iter().all(|c| planned.contains(&c.id));
        let fingerprints =
            if fits { Some(parts::fingerprints(plans)) } else { Fingerprints::of_suites(hash) };
        Self { report, fingerprints }
    }

    fn diff(&self, new: &Self, terms: &Terms) -> Diff {
        let fingerprints = self.fingerprints.as_ref().zip(new.fingerprints.as_ref());
        if fingerprints.is_none() && self.report.run.suite_hash != new.report.run.suite_hash {
            output::message(NEEDS_PLAN);
        }
        Diff::with_fingerprints(&self.report, &new.report, terms, fingerprints)
    }

    fn shares_a_scenario(&self, plan: &Plan) -> bool {
        let Some(before) = &self.fingerprints else { return false };
        let now = Fingerprints::of(plan);
        let cells = self.report.cells.iter();
        let old = cells.map(|c| Key::of(&c.id, &c.broker.name, &c.client.family));
        let new =
            plan.cells.iter().map(|c| Key::of(&c.id, &c.broker.to_string(), &c.client.library));
        old.chain(new).any(|key| before.agree(&now, &key))
    }
}

fn read(path: &Path) -> Result<Compared, String> {
    let path = if path.is_dir() { path.join(reports::JSON) } else { path.to_owned() };
    let named = |why: String| format!("{}: {why}", path.display());
    let text = Limit::REPORT.text(&path).map_err(|error| error.to_string())?;
    let report = text.parse::<Report>().map_err(named)?;
    Ok(Compared::new(report, &parts::plans(evidence::directory_of(&path)).unwrap_or_default()))
}

/// A budget for a number that no report has would never be exceeded.
fn refuse_unknown(budgets: &[Budget], reports: &[&Report]) -> Result<(), String> {
    let cells = reports.iter().flat_map(|report| &report.cells);
    let known: BTreeSet<&String> = cells.flat_map(|cell| cell.numbers()).map(|(n, _)| n).collect();
    match budgets.iter().find(|budget| !known.contains(&budget.number)) {
        Some(Budget { number, .. }) if !known.is_empty() => {
            let known: Vec<_> = known.into_iter().map(String::as_str).collect();
            Err(format!("unknown metric `{number}` in --budget; use one of: {}", known.join(", ")))
        }
        _ => Ok(()),
    }
}

/// The earlier run that a new one is held against: read as soon as it is named, for the new one may
/// write to the same folder.
#[derive(Debug, Clone)]
pub struct Baseline(Box<Compared>);

impl FromStr for Baseline {
    type Err = String;

    fn from_str(path: &str) -> Result<Self, String> {
        read(Path::new(path)).map(|report| Self(Box::new(report)))
    }
}

impl Baseline {
    /// Whether a plan tells the stories of the baseline.
    ///
    /// # Errors
    /// When it does not: nothing that it runs could be compared.
    pub fn fits(&self, plan: &Plan) -> Result<(), String> {
        let basis = [
            (Aspect::Suites, plan.suite_hash.clone()),
            (Aspect::Profile, plan.profile.clone()),
            (Aspect::Seed, plan.seed.to_string()),
        ];
        let mut differences = self.0.report.run.differs_from(basis, &BTreeSet::new());
        differences.retain(|own| own.what != Aspect::Suites || !self.0.shares_a_scenario(plan));
        if differences.is_empty() {
            return Ok(());
        }
        let mut lines: Vec<_> = differences.iter().map(|d| d.sentence()).collect();
        if self.0.fingerprints.is_none() && self.0.report.run.suite_hash != plan.suite_hash {
            lines.push(NEEDS_PLAN.to_owned());
        }
        lines.push(String::from(
            "nothing was run; run without --baseline, then use `ackproof diff --accept`",
        ));
        Err(lines.join("\n"))
    }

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
        let diff = self
            .0
            .diff(&Compared::new(new, plans), &Terms { budgets: Budgets::with(&[]), accepted });
        let text = format!("\n{}", diff.text(Style::of(&io::stdout())));
        output::result(&text, worse(ended, code(diff.verdict)))
    }
}

fn worse(one: u8, other: u8) -> u8 {
    let worst_first = [exit::INTERRUPTED, exit::USAGE, exit::BROKEN, exit::INCONCLUSIVE];
    worst_first.into_iter().find(|code| [one, other].contains(code)).unwrap_or(exit::OK)
}
