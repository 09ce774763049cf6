//! Runs single scenarios on the subject or the reference, in one session, and saves the output of
//! those that show something.

use std::num::NonZeroU32;
use std::path::Path;
use std::time::Instant;
use std::{fs, io};

use tokio::sync::Semaphore;

use super::case::{self, Case};
use super::results::{RunResult, Version};
use super::target::Target;
use super::throttle::Throttle;
use crate::commands::error::{Error, render_problems};
use crate::commands::runner::options::{ProgressOutput, RunOptions};
use crate::commands::runner::session::{FinishedCell, Session};
use crate::commands::runner::{output_dir, progress};
use crate::commands::{generated, own_folders, stderr};
use crate::host::env::health::cpu_count;
use crate::plan::{Plan, Unit};
use crate::suite::Problem;

const ROUNDS_DIR: &str = "rounds";
/// Below `ROUNDS_DIR`. It has the logs of the servers and workers.
const SESSION_DIR: &str = "ackproof-session";
/// Scripts mostly wait, so more of them run at once than of other scenarios.
const JOBS_PER_CPU: usize = 6;

/// How many other runs may share the machine with a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Load {
    /// For a run that is expected to get stuck, and so needs little CPU. It takes no job slot.
    Any,
    Full,
    /// Load hides bugs that depend on timers.
    Half,
}

/// When the output of a run is saved, and under which name.
#[derive(Debug, Clone)]
pub(super) enum Output {
    Discarded,
    UnlessPassed(String),
    WithAnySymptom(String),
}

/// A planned scenario.
#[derive(Clone)]
pub(super) struct Trial {
    version: Version,
    plan: Result<Plan, Vec<Problem>>,
    /// The id and the case, unless it is a shipped scenario.
    generated: Option<(String, Case)>,
}

impl Trial {
    pub(super) fn generated(target: &Target, version: Version, id: &str, case: &Case) -> Self {
        let plan = target.side(version).plan(id, case);
        Self { version, plan, generated: Some((id.to_owned(), case.clone())) }
    }

    pub(super) fn shipped(version: Version, plan: &Plan) -> Self {
        Self { version, plan: Ok(plan.clone()), generated: None }
    }

    pub(super) fn is_costly(&self) -> bool {
        self.plan.iter().flat_map(|plan| &plan.units).any(Unit::is_costly_script)
    }

    pub(super) fn is_unsupported(&self) -> bool {
        self.plan.iter().flat_map(|plan| &plan.cells).any(|cell| cell.unsupported.is_some())
    }
}

pub(super) struct TrialRunner<'a> {
    pub(super) target: &'a Target,
    pub(super) session: Session,
    pub(super) jobs: usize,
    /// Runs wait here and not in the session, so that dropping one before its start withdraws it.
    slots: Semaphore,
    /// For costly runs, which can wait long for their cluster.
    costly_slots: Semaphore,
    throttle: Throttle,
}

impl<'a> TrialRunner<'a> {
    pub(super) async fn start(
        target: &'a Target,
        deadline: Option<Instant>,
    ) -> Result<Self, Error> {
        let options = &target.workspace.options;
        let rounds_dir = target.workspace.dir.join(ROUNDS_DIR);
        remove_earlier_output(&rounds_dir);
        let jobs = options.jobs.unwrap_or_else(|| cpu_count() * JOBS_PER_CPU);
        let progress = if progress::is_verbose() {
            ProgressOutput::Everything
        } else {
            ProgressOutput::Nothing
        };
        let out = rounds_dir.join(SESSION_DIR);
        // The second half is for the runs that take no slot.
        let max_units = options.jobs.unwrap_or(2 * jobs);
        let throttle = Throttle::new(options.jobs.unwrap_or(jobs / 2));
        let options = RunOptions { out, progress, jobs: Some(max_units), ..options.clone() };
        let samples = target.versions().iter().map(|version| &target.side(*version).sample);
        let session = Session::start(&Vec::from_iter(samples), &options, deadline).await?;
        Ok(Self {
            target,
            session,
            jobs,
            slots: Semaphore::new(jobs),
            costly_slots: Semaphore::new(jobs),
            throttle,
        })
    }

    /// How many of the `jobs` slots a run takes.
    pub(super) fn weight(&self, load: Load) -> usize {
        match load {
            _ if self.target.workspace.options.jobs.is_some() => 1,
            Load::Any => 0,
            Load::Full => 1,
            Load::Half => 2,
        }
    }

    /// `None` if the run was cancelled.
    pub(super) async fn run(&self, trial: Trial, load: Load, output: Output) -> Option<RunResult> {
        let plan = match &trial.plan {
            Ok(plan) => plan.clone(),
            Err(problems) => return Some(RunResult::inconclusive(render_problems(problems))),
        };
        if let Some(missing) = plan.cells.iter().find_map(|cell| cell.unsupported.as_ref()) {
            return Some(RunResult::inconclusive(missing.reason.clone()));
        }
        // Scripts share a restart of their broker only if they reach the session together.
        let joins_cohort = plan.units.iter().any(|unit| !unit.server_wide_steps().is_empty());
        let _slots = if joins_cohort {
            None
        } else {
            let slots = if trial.is_costly() { &self.costly_slots } else { &self.slots };
            slots.acquire_many(self.weight(load) as u32).await.ok()
        };
        // The explorer limits the runs of scenarios and clusters itself.
        let is_throttled = trial.generated.is_some() && !trial.is_costly();
        let _admission = if is_throttled { self.throttle.admit().await } else { None };
        let cell = self.session.run(plan).await?;
        let mut run = RunResult::of(&cell.report, &cell.subject, cell.history.as_ref());
        let name = match output {
            Output::UnlessPassed(name) if run.has_failed() || !run.is_conclusive() => name,
            Output::WithAnySymptom(name) if !run.symptoms.is_empty() => name,
            _ => return Some(run),
        };
        let rounds_dir = self.target.workspace.dir.join(ROUNDS_DIR);
        let dir = rounds_dir.join(format!("{name}-{}", trial.version));
        if !dir.exists() {
            match self.save(&cell, trial, &dir) {
                Ok(()) => run.dir = Some(dir),
                Err(error) => stderr::message(&format!("cannot save {}: {error}", dir.display())),
            }
        }
        Some(run)
    }

    fn save(&self, cell: &FinishedCell, trial: Trial, dir: &Path) -> io::Result<()> {
        let Trial { version, generated, .. } = trial;
        let once = NonZeroU32::MIN;
        let Some((id, case)) = generated else {
            return cell.save(dir, self.target.shipped_command(version, &cell.report.id, once));
        };
        let file = dir.with_extension("yaml");
        let command = self.target.suite_command(version, &file, &case, once);
        let suite = case::suite(&[(id, case)]);
        generated::write_file(&file, "chaos", &suite).map_err(io::Error::other)?;
        cell.save(dir, command)
    }
}

/// The output of an earlier search could be mistaken for that of this one. A failure only leaves
/// files behind, so it does not end the search.
fn remove_earlier_output(rounds_dir: &Path) {
    for path in own_folders::entries(rounds_dir) {
        if let Err(error) = remove_if_generated(&path) {
            stderr::message(&format!("cannot remove {}: {error}", path.display()));
        }
    }
}

fn remove_if_generated(path: &Path) -> io::Result<()> {
    if path.ends_with(SESSION_DIR) {
        fs::remove_dir_all(path)
    } else if path.is_dir() {
        output_dir::claim(path).and_then(|directory| directory.clear()).map_err(io::Error::other)
    } else {
        generated::remove_file(path)
    }
}
