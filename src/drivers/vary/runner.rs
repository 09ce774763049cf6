//! Runs generated scenarios on the subject and on the reference. Each round is an ordinary run,
//! whose output is kept only if some cell did not pass.

use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use super::case::{self, Case, PROPERTY};
use super::results::{Results, RunResult};
use crate::drivers::generated::{self, Workspace};
use crate::drivers::pipeline::options::{ProgressOutput, RunOptions};
use crate::drivers::pipeline::{Pipeline, interrupt, output_dir, progress, record};
use crate::drivers::run_command::RunCommand;
use crate::drivers::{Error, planning, stderr};
use crate::names::{Cause, Outcome};
use crate::plan::Request;
use crate::suite;
use crate::suite::problem::fail_on_errors;

const ROUNDS_DIR: &str = "rounds";
/// Scripts mostly wait, so more of them run at once than of other scenarios.
const MAX_JOBS_PER_CPU: usize = 6;
const MIN_JOBS_PER_CPU: usize = 2;
/// Each job starts a worker. If most runs met that load, it would hide bugs that depend on timers.
const RUNS_PER_JOB: usize = 5;

/// The versions of the subject or of the reference.
pub(super) struct Side {
    /// Such as `kafka-clients 4.3.1 on kafka 4.1.2`.
    pub(super) label: String,
    /// The values of `--pin`.
    pub(super) pins: Vec<String>,
}

/// Scenarios that run together.
pub(super) struct Round {
    /// The name of its output directory.
    pub(super) name: String,
    /// Each with its id.
    pub(super) cases: Vec<(String, Case)>,
    pub(super) repeat: NonZeroU32,
    pub(super) time_limit: Option<Duration>,
}

impl Round {
    pub(super) fn new(name: String, cases: Vec<(String, Case)>) -> Self {
        Self { name, cases, repeat: NonZeroU32::MIN, time_limit: None }
    }

    fn default_jobs(&self, cpus: usize) -> usize {
        let runs = self.cases.len() * self.repeat.get() as usize;
        (runs / RUNS_PER_JOB).clamp(cpus * MIN_JOBS_PER_CPU, cpus * MAX_JOBS_PER_CPU)
    }
}

pub(super) struct Runner {
    pub(super) workspace: Workspace,
    pub(super) subject: Side,
    pub(super) reference: Option<Side>,
}

impl Runner {
    /// The results of each case on both sides, without the runs that were cancelled.
    pub(super) async fn run(&self, round: &Round) -> Result<Vec<Results>, Error> {
        let mut results = self.run_subject(round).await?;
        for (both, reference) in results.iter_mut().zip(self.run_reference(round).await?) {
            both.reference = reference;
        }
        Ok(results)
    }

    pub(super) async fn run_subject(&self, round: &Round) -> Result<Vec<Results>, Error> {
        let suffix = if self.reference.is_some() { "-subject" } else { "" };
        let runs = self.run_side(round, &self.subject, &format!("{}{suffix}", round.name)).await?;
        Ok(runs.into_iter().map(|subject| Results { subject, reference: Vec::new() }).collect())
    }

    /// Empty if there is no reference.
    pub(super) async fn run_reference(&self, round: &Round) -> Result<Vec<Vec<RunResult>>, Error> {
        let Some(reference) = &self.reference else { return Ok(Vec::new()) };
        self.run_side(round, reference, &format!("{}-reference", round.name)).await
    }

    /// Runs only the subject, and keeps no output.
    pub(super) async fn probe(&self, round: &Round) -> Result<Vec<Vec<RunResult>>, Error> {
        let results = self.run_side(round, &self.subject, &round.name).await?;
        self.remove_round(&round.name);
        Ok(results)
    }

    async fn run_side(
        &self,
        round: &Round,
        side: &Side,
        name: &str,
    ) -> Result<Vec<Vec<RunResult>>, Error> {
        if interrupt::is_interrupted() {
            return Err(Error::Interrupted);
        }
        let Workspace { workers, options, .. } = &self.workspace;
        let out = self.rounds_dir().join(name);
        let file = out.with_extension("yaml");
        generated::write_file(&file, "chaos", &case::suite(&round.cases)).map_err(Error::Usage)?;
        let loaded = planning::load(&self.with_pins(&file), workers);
        // Warnings about generated scenarios are of no use to the user.
        fail_on_errors(suite::validate(&loaded))?;
        let overrides = side.pins.clone();
        let request = Request { overrides, repeat: round.repeat, ..Request::default() };
        let runnable = planning::plan_validated(&loaded, workers, request)?;

        let progress = if progress::is_verbose() {
            ProgressOutput::Everything
        } else {
            ProgressOutput::Nothing
        };
        let jobs = options.jobs.or(Some(round.default_jobs(record::cpu_count())));
        let options = RunOptions { out, progress, jobs, ..options.clone() };
        let command = self.run_command(&file, side, round.repeat);
        let mut pipeline = Pipeline::new(&runnable, &options, command);
        pipeline.time_limit = round.time_limit;
        let mut cells = pipeline.run().await?.report.cells;
        cells.retain(|cell| cell.cause != Some(Cause::Cancelled));
        if cells.iter().all(|cell| cell.outcome == Outcome::Pass) {
            self.remove_round(name);
        }
        let mut results: Vec<Vec<RunResult>> = Vec::new();
        for (id, _) in &round.cases {
            let scenario = format!("{PROPERTY}/{id}");
            let runs = cells.iter().filter(|cell| cell.scenario == scenario);
            results.push(runs.map(RunResult::of).collect());
        }
        Ok(results)
    }

    /// The `ackproof run` command for a suite on one side.
    pub(super) fn run_command(&self, suite: &Path, side: &Side, repeat: NonZeroU32) -> Vec<String> {
        RunCommand::new(&self.with_pins(suite), Some(self.workspace.workers.as_path()))
            .option("--pin", &side.pins)
            .option("--repeat", (repeat.get() > 1).then_some(repeat))
            .images(self.workspace.options.images)
            .into_words()
    }

    fn with_pins(&self, suite: &Path) -> [PathBuf; 2] {
        [suite.to_owned(), self.workspace.dir.join("pins.yaml")]
    }

    pub(super) fn rounds_dir(&self) -> PathBuf {
        self.workspace.dir.join(ROUNDS_DIR)
    }

    /// Removes the rounds of an earlier search, which could be mistaken for those of this one.
    pub(super) fn remove_earlier_rounds(&self) {
        let entries = fs::read_dir(self.rounds_dir()).into_iter().flatten().flatten();
        let paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
        for name in paths.iter().filter_map(|path| path.file_stem()?.to_str()) {
            self.remove_round(name);
        }
    }

    /// A failure only leaves files behind, so it does not end the search.
    fn remove_round(&self, name: &str) {
        let out = self.rounds_dir().join(name);
        if let Err(error) = remove_suite_and_output(&out) {
            stderr::message(&format!("cannot remove {}: {error}", out.display()));
        }
    }

    /// Prints a line of progress.
    pub(super) fn note(&self, text: &str) {
        if self.workspace.options.progress == ProgressOutput::Everything {
            stderr::message(text);
        }
    }
}

/// Removes only files that ackproof wrote.
fn remove_suite_and_output(out: &Path) -> io::Result<()> {
    generated::remove_file(&out.with_extension("yaml"))?;
    if out.is_dir() {
        let cleared = output_dir::claim(out).and_then(|directory| directory.clear());
        cleared.map_err(|error| io::Error::other(error.to_string()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::generate::{self, tests::pulsar_space};
    use super::*;

    #[test]
    fn a_small_round_starts_few_workers() {
        let jobs = |seed_count: u64, repeat: u32| {
            let cases = generate::cases(&pulsar_space(), &Vec::from_iter(1..=seed_count));
            let repeat = NonZeroU32::new(repeat).expect("a positive count");
            Round { repeat, ..Round::new(String::new(), cases) }.default_jobs(2)
        };
        assert_eq!([jobs(1, 6), jobs(11, 3), jobs(120, 1)], [4, 6, 12]);
    }
}
