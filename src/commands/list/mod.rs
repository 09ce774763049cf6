//! `ackproof list`: lists the scenarios of suites, the delivery contract clauses that they cover,
//! or the workers' client libraries. Nothing is planned, so no pins are needed, and only
//! `--clients` needs workers.

mod clients;

use std::fmt::Write as _;
use std::path::PathBuf;

use clap::Args;
use serde::Serialize;

use self::clients::{ClientList, clients};
use super::arguments::{WORKERS_VARIABLE, path_or_built_in};
use super::error::Error;
use super::output;
use crate::checks::format_count;
use crate::commands::planning::defaults::Suites;
use crate::commands::planning::worker_dirs::WORKERS_DIR;
use crate::names::{BrokerKind, Level};
use crate::plan;
use crate::suite::reference::descriptions::CLAUSES;
use crate::suite::{LoadedFiles, Problem, scenario_id};

/// Options of `ackproof list`.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Load suites from these files or directories. Defaults to ./suites, then ./pins.yaml, then
    /// the built-in suites, and adds ./deviations.yaml. Pins and deviations without any suite apply
    /// to the built-in suites.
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

/// Prints the list and returns the exit code.
pub(crate) fn run(arguments: &Arguments) -> Result<u8, Error> {
    if arguments.clients {
        return Ok(print(&clients(&arguments.workers)?, ClientList::table, arguments.json));
    }
    let suites = Suites::load(&arguments.paths, None);
    suites.validate()?;
    let listing = list_validated(&suites.loaded, arguments.profile.as_deref())?;
    if arguments.contract {
        return Ok(print(&listing.contract(), ContractCoverage::table, arguments.json));
    }
    Ok(print(&listing, ScenarioList::table, arguments.json))
}

fn print<T: Serialize>(list: &T, table: fn(&T) -> String, as_json: bool) -> u8 {
    let text = if as_json { serde_json::to_string_pretty(list) } else { Ok(table(list)) };
    output::print_json("list", text)
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct ScenarioList {
    pub scenarios: Vec<ScenarioEntry>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct ScenarioEntry {
    /// `property/scenario`.
    pub id: String,
    pub(crate) title: String,
    pub brokers: Vec<BrokerKind>,
    pub(crate) level: Level,
    pub clauses: Vec<String>,
    pub hazard: bool,
    pub controls: Vec<String>,
}

/// Every clause of the delivery contract, with the scenarios that cover it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct ContractCoverage {
    pub clauses: Vec<ClauseCoverage>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct ClauseCoverage {
    pub(crate) clause: String,
    /// The clause's requirement, in one sentence.
    #[serde(rename = "says")]
    pub(crate) requirement: String,
    pub scenarios: Vec<String>,
}

fn list_validated(
    loaded: &LoadedFiles,
    profile: Option<&str>,
) -> Result<ScenarioList, Vec<Problem>> {
    let selected = plan::profile_scenario_ids(loaded, profile)?;
    let entries = loaded.scenarios().map(|(parsed, _, scenario)| ScenarioEntry {
        id: scenario_id(&parsed.file, scenario),
        title: scenario.title.clone(),
        brokers: scenario.brokers.clone(),
        level: scenario.level,
        clauses: scenario.clauses.iter().map(|clause| clause.value.clone()).collect(),
        hazard: scenario.hazard,
        controls: scenario.controls.iter().map(|control| control.value.id.clone()).collect(),
    });
    Ok(ScenarioList { scenarios: entries.filter(|entry| selected.contains(&entry.id)).collect() })
}

impl ScenarioList {
    /// Groups the scenarios by clause, in the contract's order.
    pub(crate) fn contract(&self) -> ContractCoverage {
        let coverage = |&(clause, requirement): &(&str, &str)| ClauseCoverage {
            clause: clause.to_owned(),
            requirement: requirement.to_owned(),
            scenarios: self
                .scenarios
                .iter()
                .filter(|entry| entry.clauses.iter().any(|covered| covered == clause))
                .map(|entry| entry.id.clone())
                .collect(),
        };
        ContractCoverage { clauses: CLAUSES.iter().map(coverage).collect() }
    }

    fn table(&self) -> String {
        let mut rows = Vec::new();
        for ScenarioEntry { id, title, brokers, level, clauses, .. } in &self.scenarios {
            let brokers = brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            rows.push([id.clone(), level.to_string(), brokers, clauses.join(", "), title.clone()]);
        }
        let mut text = format_table(["scenario", "level", "brokers", "clauses", "title"], &rows);
        let _ = writeln!(text, "\n{}", format_count(rows.len() as u64, "scenario"));
        text
    }
}

impl ContractCoverage {
    fn table(&self) -> String {
        let mut covered = Vec::new();
        let mut uncovered = Vec::new();
        for ClauseCoverage { clause, requirement, scenarios } in &self.clauses {
            if scenarios.is_empty() {
                uncovered.push([clause.clone(), requirement.clone()]);
            } else {
                covered.push([clause.clone(), requirement.clone(), scenarios.join(", ")]);
            }
        }
        let mut text = format_table(["clause", "requirement", "scenarios"], &covered);
        let total = format_count(self.clauses.len() as u64, "clause");
        let _ = writeln!(text, "\n{} of {total} are covered by a scenario", covered.len());
        if !uncovered.is_empty() {
            let _ = write!(text, "\n{}", format_table(["not covered", "requirement"], &uncovered));
        }
        text
    }
}

/// Aligns the rows in columns, without trailing spaces.
pub(crate) fn format_table<const N: usize>(header: [&str; N], rows: &[[String; N]]) -> String {
    let width = |column: usize| {
        let lengths = rows.iter().map(|row| row[column].chars().count());
        lengths.chain([header[column].len()]).max().unwrap_or_default()
    };
    let widths: Vec<usize> = (0..N).map(width).collect();
    let mut text = String::new();
    for row in std::iter::once(header.map(str::to_owned)).chain(rows.iter().cloned()) {
        let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}"));
        let line = cells.collect::<Vec<_>>().join("  ");
        let _ = writeln!(text, "{}", line.trim_end());
    }
    text
}
