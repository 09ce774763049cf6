//! `ackproof list`: the scenarios of suites, and which clause of the contract each one shows.
//! Paths and a profile come in; tables for people or documents for programs come out.
//! It must never plan: what is listed needs neither versions nor a worker.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;

use super::arguments::{WORKERS_VARIABLE, path_or_built_in};
use super::clients::clients;
use super::output;
use crate::drivers::planning::defaults::Suites;
use crate::drivers::planning::load;
use crate::drivers::planning::worker_dirs::{self, WORKERS_DIR};
use crate::names::{BrokerKind, Level};
use crate::plan;
use crate::suite::problem::fail_on_errors;
use crate::suite::vocabulary::CLAUSES;
use crate::suite::{self, LoadedFiles, Problem, descriptions, scenario_id};

/// What `ackproof list` is asked.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Load suites from these files or directories. Defaults to ./suites, then ./pins.yaml, then
    /// the built-in suites. Pins without any suite apply to the built-in suites.
    paths: Vec<PathBuf>,
    /// List only the scenarios of this profile.
    #[arg(long)]
    profile: Option<String>,
    /// List the delivery contract clauses with their scenarios, including uncovered clauses.
    #[arg(long)]
    contract: bool,
    /// List the workers' client libraries and available versions.
    #[arg(long, conflicts_with_all = ["paths", "profile", "contract"])]
    clients: bool,
    /// List the --clients of a built-in worker, or of a directory that has a worker.yaml or
    /// subdirectories that do.
    #[arg(long, env = WORKERS_VARIABLE, default_value = WORKERS_DIR)]
    #[arg(value_parser = path_or_built_in())]
    workers: PathBuf,
    /// Print the list as JSON.
    #[arg(long)]
    json: bool,
}

/// Does what the arguments say, and gives the exit code.
pub fn run(arguments: &Arguments) -> u8 {
    let form = if arguments.json { Form::Json } else { Form::Table };
    let text = if arguments.clients {
        clients(&arguments.workers).map(|clients| clients.text(form))
    } else {
        let suites = Suites::load(&arguments.paths, None);
        let profile = arguments.profile.as_deref();
        suites.validate().and_then(|_| list_valid(&suites.loaded, profile)).map(|listing| {
            if arguments.contract { listing.contract().text(form) } else { listing.text(form) }
        })
    };
    match text {
        Ok(text) => output::document("list", text),
        Err(problems) => output::report_problems(&problems),
    }
}

/// What is listed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Listing {
    pub scenarios: Vec<Entry>,
}

/// One scenario.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Entry {
    /// `property/scenario`.
    pub id: String,
    pub title: String,
    pub brokers: Vec<BrokerKind>,
    pub level: Level,
    pub clauses: Vec<String>,
    pub hazard: bool,
    pub controls: Vec<String>,
}

/// The contract: every clause with the scenarios that show it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Contract {
    pub clauses: Vec<Clause>,
}

/// One clause; without a scenario, nothing shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Clause {
    pub clause: String,
    /// What it says, in a sentence.
    pub says: String,
    pub scenarios: Vec<String>,
}

/// How a list is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    Table,
    Json,
}

/// Everything under the paths that a profile takes; all of it without one.
///
/// # Errors
/// Every problem of the files, or of the profile.
pub fn list<P: AsRef<Path>>(paths: &[P], profile: Option<&str>) -> Result<Listing, Vec<Problem>> {
    let loaded = load(paths, &worker_dirs::all());
    fail_on_errors(suite::validate(&loaded))?;
    list_valid(&loaded, profile)
}

fn list_valid(loaded: &LoadedFiles, profile: Option<&str>) -> Result<Listing, Vec<Problem>> {
    let taken = plan::profile_scenario_ids(loaded, profile)?;
    let entry = |(read, _, scenario): (&suite::ParsedFile<suite::model::SuiteFile>, _, _)| {
        let scenario: &suite::model::Scenario = scenario;
        Entry {
            id: scenario_id(&read.file, scenario),
            title: scenario.title.clone(),
            brokers: scenario.brokers.clone(),
            level: scenario.level,
            clauses: scenario.clauses.iter().map(|clause| clause.value.clone()).collect(),
            hazard: scenario.hazard,
            controls: scenario.controls.iter().map(|c| c.value.id.clone()).collect(),
        }
    };
    let scenarios = loaded.scenarios().map(entry).filter(|entry| taken.contains(&entry.id));
    Ok(Listing { scenarios: scenarios.collect() })
}

impl Listing {
    /// The same by clause of the contract, in the contract's order.
    pub fn contract(&self) -> Contract {
        let clause = |clause: &&str| Clause {
            clause: (*clause).to_owned(),
            says: meaning(clause).to_owned(),
            scenarios: self
                .scenarios
                .iter()
                .filter(|entry| entry.clauses.iter().any(|own| own == clause))
                .map(|entry| entry.id.clone())
                .collect(),
        };
        Contract { clauses: CLAUSES.iter().map(clause).collect() }
    }

    /// Writes the scenarios.
    ///
    /// # Errors
    /// When it cannot be written as JSON, which is a fault of this program.
    pub fn text(&self, form: Form) -> serde_json::Result<String> {
        if form == Form::Json {
            return serde_json::to_string_pretty(self);
        }
        let brokers = |entry: &Entry| {
            entry.brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
        };
        let rows: Vec<[String; 5]> = self
            .scenarios
            .iter()
            .map(|entry| {
                let Entry { id, title, level, clauses, .. } = entry;
                let clauses = clauses.join(", ");
                [id.clone(), level.to_string(), brokers(entry), clauses, title.clone()]
            })
            .collect();
        let mut text = columns(["scenario", "level", "brokers", "clauses", "title"], &rows);
        let _ = writeln!(text, "\n{}", count(rows.len(), "scenario"));
        Ok(text)
    }
}

impl Contract {
    /// Writes the clauses.
    ///
    /// # Errors
    /// When it cannot be written as JSON, which is a fault of this program.
    pub fn text(&self, form: Form) -> serde_json::Result<String> {
        if form == Form::Json {
            return serde_json::to_string_pretty(self);
        }
        let (shown, open): (Vec<&Clause>, Vec<&Clause>) =
            self.clauses.iter().partition(|clause| !clause.scenarios.is_empty());
        let rows: Vec<[String; 3]> = shown
            .iter()
            .map(|clause| [clause.clause.clone(), clause.says.clone(), clause.scenarios.join(", ")])
            .collect();
        let mut text = columns(["clause", "requirement", "scenarios"], &rows);
        let all = self.clauses.len();
        let _ = writeln!(
            text,
            "\n{} of {} are covered by a scenario",
            shown.len(),
            count(all, "clause")
        );
        if !open.is_empty() {
            let rows: Vec<[String; 2]> =
                open.iter().map(|clause| [clause.clause.clone(), clause.says.clone()]).collect();
            let _ = write!(text, "\n{}", columns(["not covered", "requirement"], &rows));
        }
        Ok(text)
    }
}

fn meaning(clause: &str) -> &'static str {
    let known = descriptions::CLAUSES.iter().find(|(id, _)| *id == clause);
    known.map_or("", |(_, meaning)| meaning)
}

fn count(n: usize, what: &str) -> String {
    format!("{n} {what}{}", if n == 1 { "" } else { "s" })
}

/// A table whose last column may be of any width.
pub(super) fn columns<const N: usize>(head: [&str; N], rows: &[[String; N]]) -> String {
    let width = |column: usize| {
        let cells = rows.iter().map(|row| row[column].chars().count());
        cells.chain([head[column].len()]).max().unwrap_or_default()
    };
    let widths: Vec<usize> = (0..N).map(width).collect();
    let mut text = String::new();
    for row in std::iter::once(head.map(str::to_owned)).chain(rows.iter().cloned()) {
        let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}"));
        let line = cells.collect::<Vec<_>>().join("  ");
        let _ = writeln!(text, "{}", line.trim_end());
    }
    text
}
