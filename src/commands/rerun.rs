//! `ackproof rerun`: runs the failed and inconclusive cells of an earlier run again. It reuses that
//! run's plan, so the versions, seeds and scenarios are the same.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::report::merge;
use super::run::run_plan;
use super::{exit, stderr};
use crate::checks::format_count;
use crate::commands::error::Error;
use crate::commands::planning::defaults::Suites;
use crate::commands::planning::worker_dirs::{self, WorkerManifests};
use crate::commands::planning::{RunnablePlan, client_pins, secrets};
use crate::commands::runner::options::{KnownDeviations, RunOptions};
use crate::commands::runner::previous_run;
use crate::names::Outcome;
use crate::names::user_file::real_path;
use crate::plan::{Plan, Unit, ignored_options};
use crate::saved::EvidenceError;
use crate::saved::combine::MergeError;
use crate::saved::parts::SavedRun;
use crate::suite::Problem;
use crate::suite::definition::manifest::WorkerManifest;
use crate::suite::loading::problem::ProblemDetails;
use crate::suite::validation::rule::Rule;
use crate::verdict::command::{shell_line, shell_quote, without_selection_options};

/// Fails if the new run would replace the one that it repeats.
pub(crate) fn check_directories(dir: &Path, out: &Path) -> Result<(), Error> {
    let (dir, out) = (real_path(dir), real_path(out));
    if dir == out || dir == out.join(previous_run::KEPT) || out == dir.join(previous_run::KEPT) {
        return Err(Error::usage(
            "--out would overwrite the earlier run; use a different directory",
        ));
    }
    Ok(())
}

/// The run in `dir` and its directory. If that run has no result, the failures of the one before it
/// are still open, and come first.
fn load_earlier(dir: &Path) -> Result<(SavedRun, PathBuf), EvidenceError> {
    if let Some(kept) = previous_run::find(dir)
        && let Ok(previous) = SavedRun::load(&kept)
        && !cells_to_rerun(&previous).is_empty()
    {
        stderr::message(&format!("the last run has no result; using {}", kept.display()));
        return Ok((previous, kept));
    }
    Ok((SavedRun::load(dir)?, dir.to_owned()))
}

fn cells_to_rerun(run: &SavedRun) -> BTreeSet<String> {
    let cells = run.report.cells.iter();
    let open = cells.filter(|cell| matches!(cell.outcome, Outcome::Fail | Outcome::Inconclusive));
    open.map(|cell| cell.id.clone()).collect()
}

/// Reruns cells of the run in `dir`, prints the results and returns the exit code.
pub(crate) async fn rerun(dir: &Path, workers: &Path, options: RunOptions) -> Result<u8, Error> {
    let (earlier, dir) =
        load_earlier(dir).map_err(|error| Error::Usage(format!("cannot rerun: {error}")))?;
    let dir = dir.as_path();
    let report = &earlier.report;
    let cells = cells_to_rerun(&earlier);
    let total = format_count(report.cells.len() as u64, "cell");
    if cells.is_empty() {
        let path = dir.display();
        stderr::message(&format!("nothing failed or was inconclusive in {path} ({total})"));
        return Ok(merge::require_complete(dir, &earlier, exit::OK));
    }
    if let Some(cell) = report.cells.iter().find(|cell| cell.ran_wrong_client()) {
        return Err(Error::Usage(format!(
            "cannot rerun: {}; give each checkout its own environment, and repeat `try --against`",
            cell.reason
        )));
    }
    let mut plan = complete_plan(&earlier, &cells)
        .map_err(|reason| Error::Usage(format!("cannot rerun: {reason}")))?;
    let manifests = manifests_for(&plan, workers, &report.run.command)?;
    let available: Vec<&WorkerManifest> = manifests.iter().map(|(manifest, _)| manifest).collect();
    for warning in ignored_options::remove(&mut plan, &available) {
        stderr::message(&warning);
    }
    let command = equivalent_command(&report.run.command, &cells, &options);
    stderr::message(&format!(
        "rerunning {} of {total}; equivalent command: {}",
        cells.len(),
        shell_line(&command)
    ));
    drop(earlier);
    let code = run_plan(&options, command, &RunnablePlan { plan, manifests }).await?;
    if matches!(code, exit::OK | exit::FAILED) {
        let dirs =
            [dir, options.out.as_path()].map(|dir| shell_quote(&dir.to_string_lossy())).join(" ");
        stderr::message(&format!("for one result of all cells: ackproof report merge {dirs}"));
    }
    Ok(code)
}

#[derive(Debug, thiserror::Error)]
enum RestoreError {
    #[error(transparent)]
    Merge(#[from] MergeError),
    #[error(
        "the service's arguments, messages and `env` are not saved with a run, and the suite of \
         `{}` is missing or has other ones; restore it, and rerun from the same directory",
        shell_line(.command)
    )]
    MissingInputs { command: Vec<String> },
}

/// The saved plan of these cells, with the messages and variables that only the suites have.
fn complete_plan(earlier: &SavedRun, cells: &BTreeSet<String>) -> Result<Plan, RestoreError> {
    let mut plan = earlier.plan_for(cells)?;
    let command = &earlier.report.run.command;
    if !secrets::restore_inputs(&mut plan, || Suites::load(&suite_paths(command), None).loaded) {
        return Err(RestoreError::MissingInputs { command: command.clone() });
    }
    Ok(secrets::externalize(plan))
}

/// The existing files and directories among the arguments of a `run` or `sweep` command.
fn suite_paths(command: &[String]) -> Vec<PathBuf> {
    let words = without_selection_options(command);
    let arguments = words.windows(2).filter(|pair| pair[0] != "--workers");
    arguments.map(|pair| PathBuf::from(&pair[1])).filter(|path| path.exists()).collect()
}

/// The manifest of every worker in the plan, with the client versions of the earlier run.
fn manifests_for(
    plan: &Plan,
    workers: &Path,
    earlier_command: &[String],
) -> Result<WorkerManifests, Vec<Problem>> {
    let mut manifests = worker_dirs::manifests(workers, "--workers")?;
    client_pins::add_for_rerun(plan, earlier_command, &mut manifests)?;
    let mut problems = Vec::new();
    let needed: BTreeSet<&String> = plan.units.iter().flat_map(Unit::manifest_names).collect();
    for worker in needed {
        if manifests.iter().any(|(manifest, _)| manifest.name == *worker) {
            continue;
        }
        // The earlier run added its producer without --workers, so this one does too.
        let only_publishes = plan.units.iter().all(|unit| unit.worker_manifest != *worker);
        let is_producer = |manifest: &WorkerManifest| only_publishes && manifest.name == *worker;
        if let Some(producer) = worker_dirs::find_built_in(is_producer) {
            manifests.push(producer);
        } else {
            let message = format!("worker `{worker}` from the earlier run was not found");
            let help = "specify its directory with --workers".to_owned();
            problems
                .push(Problem::in_request(Rule::NoWorker, ProblemDetails::new(message).help(help)));
        }
    }
    if problems.is_empty() { Ok(manifests) } else { Err(problems) }
}

/// The command that plans exactly these cells. Reports show it, so that each cell can be repeated.
fn equivalent_command(
    earlier: &[String],
    cells: &BTreeSet<String>,
    options: &RunOptions,
) -> Vec<String> {
    const STRICT: &str = "--strict";
    let filters: Vec<String> = cells.iter().map(|cell| format!("id({cell})")).collect();
    let mut words: Vec<String> = earlier.iter().take(1).cloned().collect();
    words.extend(without_selection_options(earlier).into_iter().filter(|word| word != STRICT));
    if options.known == KnownDeviations::Failure {
        words.push(STRICT.to_owned());
    }
    words.extend(["--filter".to_owned(), filters.join(" or ")]);
    words.extend(["--out".to_owned(), options.out.display().to_string()]);
    words
}
