//! Runs a plan from start to finish: checks its prerequisites, locks the output directory, executes
//! the units, judges them and writes the reports.

pub(crate) mod baseline;
pub(crate) mod directory_lock;
mod error;
pub(crate) mod fail_fast;
pub(crate) mod guide;
pub(crate) mod interrupt;
mod live_verdicts;
pub(crate) mod options;
pub(crate) mod output_dir;
pub(crate) mod output_files;
pub(crate) mod pins_lock;
pub(crate) mod previous_run;
pub(crate) mod programs;
pub(crate) mod progress;
pub(crate) mod reaper;
pub(crate) mod record;
pub(crate) mod serial_runs;
pub(crate) mod server_keeper;
mod service_progress;
pub(crate) mod session;
pub(crate) mod stages;
pub(crate) mod witnesses;
mod worker_builds;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Once};
use std::time::{Duration, Instant};

use tokio::sync::watch;

use self::error::RunError;
use self::fail_fast::FirstFailure;
use self::guide::{Guide, ScenarioGroup};
use self::live_verdicts::LiveVerdicts;
use self::options::{OnFailure, RunOptions};
use self::reaper::Reaper;
use self::record::RecordWriter;
use self::stages::{PlanExtender, StageProgress, Staging};
use super::error::Error;
use super::planning::{RunnablePlan, secrets};
use super::stderr;
use crate::checks::format_count;
use crate::host::containers::cleanup::{CleanupScope, remove_dead_runs};
use crate::host::containers::engine::DockerEngine;
use crate::host::containers::image::recipes_folder;
use crate::host::env::EnvError;
use crate::host::env::health::cpu_count;
use crate::host::env::ports::PortAllocator;
use crate::host::env::run_lock::RunLock;
use crate::host::env::settings::ServerSettings;
use crate::host::progress::ProgressSender;
use crate::plan::{Plan, Unit};
use crate::reports::service::evidence::tests_only_services;
use crate::reports::service::facts::ServiceFacts;
use crate::reports::service::result::ServiceResult;
use crate::run::execute::checkpoint::Checkpoint;
use crate::run::execute::{
    RunSetup, Shortcuts, StagePlanner, StageStatus, execute, first_failure_soonest, longest_first,
};
use crate::run::service::{compose, network};
use crate::saved;
use crate::saved::parts::SavedRun;
use crate::servers::pool::BootSetup;
use crate::verdict::{RunRecord, RunReport};

/// Runs one plan, judges it and writes its reports.
pub(crate) struct Runner<'a> {
    pub(crate) runnable: &'a RunnablePlan,
    pub(crate) options: &'a RunOptions,
    /// The command line that the reports give for repeating the run.
    pub(crate) command: Vec<String>,
    /// Set if the run has several stages.
    pub(crate) extend_plan: Option<PlanExtender>,
    /// Any but the default needs [`Self::with_stages`], which starts the remaining units.
    pub(crate) staging: Staging,
    /// Cancels the run after this long.
    pub(crate) time_limit: Option<Duration>,
    pub(crate) guide: Option<&'a dyn Guide>,
    pub(crate) shortcuts: Shortcuts<'a>,
    /// The servers and workers of all stages, for `--locked`, if the first stage lacks some.
    pub(crate) whole_plan: Option<&'a RunnablePlan>,
    pub(crate) service_facts: Option<Box<dyn FnOnce() -> ServiceFacts + Send + Sync>>,
}

/// A run whose reports are written.
pub(crate) struct FinishedRun {
    pub(crate) report: RunReport,
    pub(crate) service: Option<ServiceResult>,
    pub(crate) dir: PathBuf,
}

impl<'a> Runner<'a> {
    pub(crate) fn new(
        runnable: &'a RunnablePlan,
        options: &'a RunOptions,
        command: Vec<String>,
    ) -> Self {
        let staging = Staging::AllUnits;
        Self {
            runnable,
            options,
            command,
            extend_plan: None,
            staging,
            time_limit: None,
            guide: None,
            shortcuts: Shortcuts::default(),
            whole_plan: None,
            service_facts: None,
        }
    }

    /// Calls `facts` after the last unit, and saves the result in the run record.
    pub(crate) fn with_service_facts(
        self,
        facts: impl FnOnce() -> ServiceFacts + Send + Sync + 'static,
    ) -> Self {
        Self { service_facts: Some(Box::new(facts)), ..self }
    }

    /// Even a suite that runs by itself has them, so that `verify` requires its service result.
    fn take_facts(&mut self) -> Option<ServiceFacts> {
        match self.service_facts.take() {
            Some(facts) => Some(facts()),
            None => tests_only_services([&self.runnable.plan]).then(ServiceFacts::default),
        }
    }

    pub(crate) async fn run(self) -> Result<FinishedRun, Error> {
        let epoch = Instant::now();
        let plan = &self.runnable.plan;
        let settings = ServerSettings::from_environment().map_err(Error::Environment)?;
        secrets::require_variables(plan).map_err(Error::usage)?;
        programs::check_plan(plan)
            .and_then(|()| Ok(compose::reserve_host_ports(&plan.units)?))
            .and_then(|()| Ok(network::check_support(&plan.units)?))
            .map_err(|missing| Error::Usage(format!("{missing}; nothing was run")))?;
        let out = output_dir::claim(&self.options.out)
            .and_then(|out| out.check_writable(plan))
            .map_err(|error| Error::Usage(format!("cannot use --out: {error}")))?;
        let result = self.execute_and_judge(settings, &out.path, epoch).await;
        result.map_err(Error::inconclusive)
    }

    async fn execute_and_judge(
        mut self,
        settings: ServerSettings,
        out: &Path,
        epoch: Instant,
    ) -> Result<FinishedRun, RunError> {
        let Self { runnable, options, guide, .. } = self;
        let plan = &runnable.plan;
        let run_lock = RunLock::acquire(options.keep)?;
        let _reaper = Reaper::start(run_lock.id());
        let mut record = record::start(&run_lock, self.command.clone(), options.known);
        let verdicts = self.live_verdicts(out, &record);
        let (notices, progress_task) = progress::start(options.progress, plan, verdicts.clone());
        programs::note_services(plan, &notices);
        let mut cancel = self.cancellation();
        let engine = connect_and_clean_up(&notices, &mut cancel).await;
        if let Some(path) = &options.lock {
            let engine = engine.as_ref().map_err(EnvError::clone)?;
            let locked = self.whole_plan.unwrap_or(runnable);
            pins_lock::verify(engine, locked, options.images, &run_lock.labels(), path).await?;
        }
        let boot = boot_setup(options, settings, &run_lock, engine.clone(), cancel.clone());
        if let Some(warning) = crate::servers::pool::external::check_access(plan, &boot).await? {
            stderr::warn_once(&warning);
        }

        output_dir::start_run(out).map_err(RunError::SetPreviousAside)?;
        record.plan_sha256 = output_dir::write_plan(out, plan).map_err(RunError::SavePlan)?;
        record.host = record::host(engine.as_ref().ok());
        let first_failure = Arc::new(FirstFailure::new(plan, out, record.clone()));
        let record_writer = RecordWriter::new(out, record, epoch);
        let save = |mut checkpoint: Checkpoint| {
            checkpoint.has_result &= guide.is_none_or(|guide| guide.has_scenarios());
            record_writer.save_checkpoint(checkpoint);
        };
        save(Checkpoint::default());
        let stages = self.stage_planner(&record_writer, &first_failure, verdicts, notices.clone());

        let setup = RunSetup {
            boot,
            out: out.to_owned(),
            jobs: options.jobs.unwrap_or_else(|| cpu_count() * 4),
            // Without an engine nothing can run, and a build would only delay that error.
            workers: match &engine {
                Ok(_) => worker_builds::build_all(runnable, &notices, cancel.clone()).await,
                Err(_) => BTreeMap::new(),
            },
            cancel,
            after_unit: fail_fast::after_unit(&first_failure, options.on_failure),
            epoch,
        };
        let first_stage = Plan { units: self.staging.next_units(&plan.units), ..plan.clone() };
        let execution = execute(&first_stage, setup, notices, stages, &self.shortcuts, &save);
        let executed = execution.await?;
        progress_task.await?;
        record_writer.save_final(executed, first_failure.failed_cell(), self.take_facts())?;
        // A failure without any fault ends the run before its next checkpoint.
        if first_failure.failed_cell().is_some() || guide.is_some_and(|guide| guide.has_failed()) {
            previous_run::discard(out).map_err(RunError::RemovePrevious)?;
        }
        drop(run_lock);
        describe_user_data(plan);
        judge_and_report(out)
    }

    /// Makes the run record, the display and `--fail-fast` follow each extension of the plan.
    fn stage_planner<'run>(
        &mut self,
        record_writer: &'run RecordWriter<'run>,
        first_failure: &'run FirstFailure,
        verdicts: Arc<LiveVerdicts>,
        notices: ProgressSender,
    ) -> Option<StagePlanner<'run>>
    where
        'a: 'run,
    {
        let mut extend_plan = self.extend_plan.take()?;
        let on_failure = self.options.on_failure;
        let guide = self.guide;
        let out = record_writer.out;
        let mut known_cells = self.runnable.plan.cells.clone();
        let mut shows_verdicts = self.staging != Staging::AllUnits;
        Some(Box::new(move |status| {
            // The command may yet learn a setting that explains a failure. If not, it ends the run.
            let is_learning = guide.is_some_and(|guide| !guide.has_scenarios());
            let unfinished = match status {
                StageStatus::Running(unfinished) if guide.is_some() => unfinished,
                StageStatus::Ended if is_learning || first_failure.allows_stage() => {
                    BTreeSet::new()
                }
                StageStatus::Running(_) | StageStatus::Ended => return Ok(None),
            };
            let is_running = !unfinished.is_empty();
            let known = StageProgress { passed_cells: verdicts.passed_cells(), unfinished };
            let stage = extend_plan(out, &record_writer.initial, known)?;
            let Some(stage) = stage else { return Ok(None) };
            if is_learning && !is_running {
                first_failure.forget();
            }
            if let Some(sha256) = stage.plan_sha256 {
                record_writer.set_plan_sha256(sha256);
            }
            let mut units = match on_failure {
                OnFailure::GoOn => longest_first(&stage.units),
                OnFailure::StartNoMore => first_failure_soonest(stage.units),
            };
            // An unreadable plan is reported when the run is judged.
            if let Ok(plan) = saved::read_plan(out) {
                if let Some(guide) = guide {
                    verdicts.set_full_names(guide.full_names());
                    let likely = guide.scenarios(ScenarioGroup::LikelyFailures);
                    guide::start_early(&likely, on_failure, &plan, &mut units);
                    let last_failed = guide.scenarios(ScenarioGroup::LastFailed);
                    guide::start_first(&last_failed, &plan, &mut units);
                    first_failure.set_mixed_scenarios(guide.scenarios(ScenarioGroup::Mixed));
                }
                // A stage without new cells only records traffic, and has no verdicts to show.
                let ids = plan.cells.iter().map(|cell| &cell.id);
                shows_verdicts |= ids.ne(known_cells.iter().map(|cell| &cell.id));
                if shows_verdicts && is_running && plan.cells == known_cells {
                    verdicts.follow(plan.clone());
                } else if shows_verdicts
                    && (plan.cells != known_cells || units.iter().any(Unit::is_serial))
                {
                    progress::follow(&plan, &verdicts, &notices);
                    known_cells.clone_from(&plan.cells);
                }
                if on_failure == OnFailure::StartNoMore {
                    first_failure.follow(plan, out);
                }
            }
            Ok((is_running || first_failure.allows_stage()).then_some(units))
        }))
    }

    /// The first cells of a growing plan only record traffic, so they get no verdict in the run.
    fn live_verdicts(&self, out: &Path, record: &RunRecord) -> Arc<LiveVerdicts> {
        let verdicts = LiveVerdicts::new(out, record.clone());
        if self.extend_plan.is_none() || self.staging != Staging::AllUnits {
            verdicts.follow(self.runnable.plan.clone());
        }
        Arc::new(verdicts)
    }

    /// Becomes true at a signal or at the time limit.
    fn cancellation(&self) -> watch::Receiver<bool> {
        let has_chaos = self.runnable.plan.units.iter().any(|unit| unit.chaos().is_some());
        let reaction = if has_chaos && self.time_limit.is_none() {
            "healing faults and judging what ran (a second interrupt stops at once)"
        } else {
            interrupt::STOPPING
        };
        interrupt::on_signal_or_after(reaction, self.time_limit)
    }
}

fn boot_setup(
    options: &RunOptions,
    settings: ServerSettings,
    run_lock: &RunLock,
    engine: Result<DockerEngine, EnvError>,
    cancel: watch::Receiver<bool>,
) -> BootSetup {
    BootSetup {
        engine,
        images: options.images,
        recipes: recipes_folder(),
        run: run_lock.id().to_owned(),
        labels: run_lock.labels(),
        keep: options.keep,
        ports: PortAllocator::new(settings.ports.clone()),
        settings,
        cancel,
    }
}

/// Connects to the container engine, and removes what dead runs have left there.
async fn connect_and_clean_up(
    notices: &ProgressSender,
    cancel: &mut watch::Receiver<bool>,
) -> Result<DockerEngine, EnvError> {
    let engine = DockerEngine::connect_for_servers().await;
    match &engine {
        Ok(engine) => tokio::select! {
            () = clean_up_dead_runs(engine, notices) => {}
            _ = cancel.wait_for(|cancelled| *cancelled) => {}
        },
        // Every server and unit will fail for this reason, so it is shown once, here.
        Err(error) => progress::note(notices, error),
    }
    engine
}

async fn clean_up_dead_runs(engine: &DockerEngine, notices: &ProgressSender) {
    match remove_dead_runs(engine, CleanupScope::DeadRuns).await {
        Ok(removed) if removed.runs.is_empty() => {}
        Ok(removed) => {
            let text = format!(
                "cleaned up after {} ({}, {})",
                format_count(removed.runs.len() as u64, "earlier run"),
                format_count(removed.containers as u64, "container"),
                format_count(removed.volumes as u64, "volume")
            );
            progress::note(notices, &text);
        }
        Err(error) => progress::note(notices, &error),
    }
}

/// Says what publishing the output would reveal. `chaos` makes many runs, so only the first does.
fn describe_user_data(plan: &Plan) {
    static DESCRIBED: Once = Once::new();
    if plan.units.iter().all(|unit| unit.services().next().is_none()) {
        return;
    }
    let text = if crate::host::env::settings::keeps_rows_readable() {
        "the output directory holds your service's redacted logs, SQL without values, and all of \
         its rows and output messages, because ACKPROOF_READABLE_ROWS is set"
    } else {
        "the output directory holds your service's redacted logs, SQL without values, and rows \
         that differ;\nits other rows, messages, arguments and variables are stored only as \
         digests or references"
    };
    DESCRIBED.call_once(|| stderr::message(text));
}

/// Judges only the evidence on disk, so that `ackproof judge` later gives the same verdicts.
fn judge_and_report(out: &Path) -> Result<FinishedRun, RunError> {
    let (run, service) = SavedRun::seal(out).map_err(RunError::Judge)?;
    output_dir::write_reports(out, &run.report, service.as_ref())
        .map_err(RunError::WriteReports)?;
    Ok(FinishedRun { report: run.report, service, dir: out.to_owned() })
}
