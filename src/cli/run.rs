//! `ackproof run`: plan, execute, record, judge, report; the whole pipeline once.
//! Options come in; evidence and reports on disk, a table for people and an exit code come out.
//! It must never judge before the evidence is on disk: verdicts come from there, as for anybody.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use tokio::sync::{mpsc, watch};

use super::diff::Baseline;
use super::evidence::OutputDirectory;
use super::fail_fast::{self, FirstFailure};
use super::reaper::Reaper;
use super::record::Journal;
use super::select::Selected;
use super::{
    evidence, exit, interrupt, lock, output, previous, programs, record, select, verbosity,
};
use crate::checks::counted;
use crate::env::EnvError;
use crate::env::engine::Engine;
use crate::env::image::{ImageChoice, recipes_folder};
use crate::env::ports::Ports;
use crate::env::run_lock::{Keep, RunLock};
use crate::env::settings::Settings;
use crate::env::sweep::{SweepScope, sweep};
use crate::plan::{Plan, Request};
use crate::reports::progress::{Progress, ProgressEvent};
use crate::run::ProgressSender;
use crate::run::execute::checkpoint::Checkpoint;
use crate::run::execute::{Executed, Next, ReadyWorker, Setup, execute_saving};
use crate::run::servers::BootSetup;
use crate::suite::manifest::Manifest;
use crate::verdict::{RunRecord, RunReport};
use crate::wait::millis;
use crate::workers::build::{self, BuiltWorker};

/// What the command line asks for.
#[derive(Debug)]
pub struct Options {
    pub paths: Vec<PathBuf>,
    pub workers: PathBuf,
    pub request: Request,
    pub manner: Manner,
    pub command: Vec<String>,
}

/// How a plan is run, whatever it holds.
#[derive(Debug)]
pub struct Manner {
    pub out: PathBuf,
    pub images: ImageChoice,
    pub keep: Keep,
    pub jobs: Option<usize>,
    pub on_failure: OnFailure,
    pub known: Known,
    pub progress: Shown,
    /// The file that images and workers have to agree with, if any.
    pub lock: Option<PathBuf>,
    /// The earlier run that this one is held against, if any.
    pub baseline: Option<Baseline>,
}

/// What becomes of a plan when its units have ended, where a run goes on from what they recorded.
pub struct Growth {
    pub next: Next,
    /// The hash of the whole plan, once it is written.
    pub plan_sha256: Arc<OnceLock<String>>,
}

/// What a run does when a cell has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnFailure {
    GoOn,
    StartNoMore,
}

/// How much of a run's progress people see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shown {
    Everything,
    Nothing,
}

/// What a known deviation counts as.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Known {
    Tolerated,
    Failure,
}

/// Runs everything that was asked for and reports on it.
pub async fn run(options: Options) -> u8 {
    match select::select(&options.paths, &options.workers, options.request) {
        Ok(selected) => run_if_comparable(&options.manner, options.command, &selected).await,
        Err(problems) => select::report(&problems),
    }
}

/// Runs a plan, unless it cannot be compared with the report given to `--baseline`.
pub(super) async fn run_if_comparable(
    manner: &Manner,
    command: Vec<String>,
    selected: &Selected,
) -> u8 {
    let fits = manner.baseline.as_ref().map(|baseline| baseline.fits(&selected.plan));
    if let Some(Err(why)) = fits {
        output::message(&why);
        return exit::INCONCLUSIVE;
    }
    run_selected(manner, command, selected, None).await
}

/// Runs a plan that is made already.
pub async fn run_selected(
    manner: &Manner,
    command: Vec<String>,
    selected: &Selected,
    growth: Option<Growth>,
) -> u8 {
    match run_and_judge(manner, command, selected, growth, None).await {
        Ok(finished) => finished.print(manner.baseline.as_ref()),
        Err(code) => code,
    }
}

/// A run whose reports are written.
pub(super) struct Finished {
    pub(super) report: RunReport,
    pub(super) dir: PathBuf,
}

impl Finished {
    /// Prints the results and returns the exit code.
    pub(super) fn print(&self, baseline: Option<&Baseline>) -> u8 {
        let code = output::report(&self.report, &self.dir);
        let Some(baseline) = baseline else { return code };
        match evidence::plan(&self.dir) {
            Ok(plan) => baseline.compare_planned(&self.report, Some(&plan), code),
            Err(error) => {
                output::message(&format!("cannot compare with the baseline: {error}"));
                exit::INCONCLUSIVE
            }
        }
    }
}

/// Runs a plan without printing its results, and cancels it after `limit`. An error is printed
/// and returned as an exit code.
pub(super) async fn run_and_judge(
    manner: &Manner,
    command: Vec<String>,
    selected: &Selected,
    growth: Option<Growth>,
    limit: Option<Duration>,
) -> Result<Finished, u8> {
    let epoch = Instant::now();
    let settings = Settings::from_environment().map_err(|problems| select::refuse(&problems))?;
    if let Err(missing) = super::plan_secrets::require_variables(&selected.plan) {
        output::message(&format!("{}\nnothing was run", missing.join("\n")));
        return Err(exit::USAGE);
    }
    if let Err(missing) = programs::refuse_missing(&selected.plan) {
        output::message(&format!("{missing}; nothing was run"));
        return Err(exit::USAGE);
    }
    let out = match evidence::claim(&manner.out).and_then(|out| out.for_plan(&selected.plan)) {
        Ok(out) => out,
        Err(error) => {
            output::message(&format!("cannot use --out: {error}"));
            return Err(exit::USAGE);
        }
    };
    let run = run_plan(manner, settings, command, &out, (selected, growth), limit, epoch);
    run.await.map_err(|error| {
        output::message(&error);
        exit::INCONCLUSIVE
    })
}

async fn run_plan(
    manner: &Manner,
    settings: Settings,
    command: Vec<String>,
    claimed: &OutputDirectory,
    (selected, growth): (&Selected, Option<Growth>),
    limit: Option<Duration>,
    epoch: Instant,
) -> Result<Finished, String> {
    let Selected { plan, manifests } = selected;
    let run_lock = RunLock::take(manner.keep).map_err(|e| e.to_string())?;
    let out = &claimed.path;
    let _reaper = Reaper::start(run_lock.id(), out);
    let mut record = record::begun(&run_lock, command, manner.known);
    let (notices, showing) = show_progress(verbosity::progress(manner.progress, plan));
    let _ =
        notices.send(ProgressEvent::PlanReady { cells: plan.cells.len(), units: plan.units.len() });
    let mut cancel = cancellation(plan, limit);
    let engine = Engine::connect_for_servers().await;
    match &engine {
        Ok(engine) => tokio::select! {
            () = sweep_dead_runs(engine, &notices) => {}
            _ = cancel.wait_for(|cancelled| *cancelled) => {}
        },
        // Said here once: every server and every unit lacks it.
        Err(error) => drop(notices.send(ProgressEvent::Note { text: error.to_string() })),
    }
    if let Some(path) = &manner.lock {
        let engine = engine.as_ref().map_err(ToString::to_string)?;
        lock::refuse_others(engine, selected, manner.images, &run_lock.labels(), path).await?;
    }
    let access = boot(manner, settings.clone(), &run_lock, &engine, cancel.clone());
    crate::run::external::check(plan, &access).await?;
    previous::set_aside(out).map_err(|e| format!("cannot set the previous run aside: {e}"))?;
    record.plan_sha256 = evidence::write(out, evidence::PLAN, plan).map_err(|e| e.to_string())?;
    record.host = record::host(engine.as_ref().ok());
    let (next, whole) = growth.map(|g| (g.next, g.plan_sha256)).unzip();
    let first_failure = Arc::new(FirstFailure::of(plan, out, record.clone()));
    let journal = Journal { out, begun: record, grown: whole.unwrap_or_default(), epoch };
    let save = |progress| journal.save(progress);
    save(Checkpoint::default());
    let setup = Setup {
        boot: boot(manner, settings, &run_lock, &engine, cancel.clone()),
        out: out.to_owned(),
        jobs: manner.jobs.unwrap_or_else(|| record::cpus() * 4),
        // Without an engine nothing can run, and a build would only delay that answer.
        workers: match &engine {
            Ok(_) => build_workers(plan, manifests, &notices, cancel.clone()).await,
            Err(_) => BTreeMap::new(),
        },
        cancel,
        after_unit: fail_fast::after_unit(&first_failure, manner.on_failure),
        next,
        epoch,
    };
    let Executed { servers, workers, units, cancelled } =
        execute_saving(plan, setup, notices, &save).await.map_err(|e| e.to_string())?;
    showing.await.map_err(|e| e.to_string())?;
    let stopped_after = first_failure.cell();
    let ended =
        RunRecord { cancelled, stopped_after, servers, workers, units, ..journal.current() };
    evidence::write_record(out, &ended, true).map_err(|e| {
        format!("cannot save the run record, so there is no verdict: {e}; fix this and run again")
    })?;
    drop(run_lock);
    finish(out)
}

fn cancellation(plan: &Plan, limit: Option<Duration>) -> watch::Receiver<bool> {
    let settles = limit.is_none() && plan.units.iter().any(|unit| unit.chaos().is_some());
    let signal = interrupt::on_signal(match settles {
        true => "healing faults and judging what ran (a second interrupt stops at once)",
        false => "stopping units, removing servers, writing reports",
    });
    match limit {
        Some(limit) => interrupt::or_after(signal, limit),
        None => signal,
    }
}

/// What servers are started with.
fn boot(
    manner: &Manner,
    settings: Settings,
    run_lock: &RunLock,
    engine: &Result<Engine, EnvError>,
    cancel: watch::Receiver<bool>,
) -> BootSetup {
    BootSetup {
        engine: engine.clone(),
        images: manner.images,
        recipes: recipes_folder(),
        run: run_lock.id().to_owned(),
        labels: run_lock.labels(),
        keep: manner.keep,
        ports: Ports::new(settings.ports.clone()),
        settings,
        cancel,
    }
}

/// Judges what is on disk and writes the reports.
fn finish(out: &Path) -> Result<Finished, String> {
    let new =
        previous::restore(out).map_err(|e| format!("cannot restore the previous run: {e}"))?;
    if new != out {
        let (out, new) = (out.display(), new.display());
        output::message(&format!("no result: {out} keeps the previous run; this run is in {new}"));
    }
    let out = new.as_path();
    let report = evidence::judge(out).map_err(|e| format!("cannot judge: {e}"))?;
    output::write_reports(out, &report).map_err(|e| format!("cannot write reports: {e}"))?;
    Ok(Finished { report, dir: new })
}

async fn sweep_dead_runs(engine: &Engine, notices: &ProgressSender) {
    match sweep(engine, SweepScope::DeadRuns).await {
        Ok(swept) if swept.runs.is_empty() => {}
        Ok(swept) => {
            let text = format!(
                "cleaned up after {} ({}, {})",
                counted(swept.runs.len() as u64, "earlier run"),
                counted(swept.containers as u64, "container"),
                counted(swept.volumes as u64, "volume")
            );
            let _ = notices.send(ProgressEvent::Note { text });
        }
        Err(error) => {
            let _ = notices.send(ProgressEvent::Note { text: error.to_string() });
        }
    }
}

/// Shows progress until the last sender is gone.
fn show_progress(progress: Progress) -> (ProgressSender, tokio::task::JoinHandle<()>) {
    let (sender, mut events) = mpsc::unbounded_channel();
    let showing = tokio::spawn(async move {
        while let Some(event) = events.recv().await {
            progress.tell(&event);
        }
        progress.finish();
    });
    (sender, showing)
}

async fn build_workers(
    plan: &Plan,
    manifests: &[(Manifest, PathBuf)],
    notices: &ProgressSender,
    mut cancel: watch::Receiver<bool>,
) -> BTreeMap<String, Result<ReadyWorker, EnvError>> {
    let mut workers = BTreeMap::new();
    for (manifest, folder) in manifests {
        if !plan.units.iter().any(|unit| unit.manifests().any(|name| *name == manifest.name)) {
            continue;
        }
        let worker = manifest.name.clone();
        let _ = notices.send(ProgressEvent::WorkerBuilding { worker: worker.clone() });
        let begun = Instant::now();
        let built = match folder.canonicalize() {
            Ok(folder) => tokio::select! {
                built = build::build(manifest, &folder) => {
                    built.map(|built| ready(manifest, built, millis(begun.elapsed())))
                }
                _ = cancel.wait_for(|cancelled| *cancelled) => {
                    Err(EnvError::new(&worker, "the build was interrupted"))
                }
            },
            Err(error) => Err(EnvError::new(folder.display().to_string(), error)),
        };
        let took_ms = millis(begun.elapsed());
        let _ = notices.send(match &built {
            Ok(_) => ProgressEvent::WorkerBuilt { worker: worker.clone(), took_ms },
            Err(error) => ProgressEvent::Note { text: error.to_string() },
        });
        workers.insert(worker, built);
    }
    workers
}

fn ready(manifest: &Manifest, built: BuiltWorker, build_ms: u64) -> ReadyWorker {
    let capabilities = manifest
        .clients
        .iter()
        .map(|(broker, client)| (*broker, client.capabilities.iter().cloned().collect()))
        .collect();
    ReadyWorker { program: built.program, build_ms, capabilities }
}
