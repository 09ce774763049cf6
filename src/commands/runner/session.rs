//! A run whose cells arrive one by one, for a search. They share servers, workers, baselines and
//! negative controls. Each is judged when it ends, and can be saved as an ordinary run.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use std::time::Instant;
use std::{fs, io};

use futures_util::future::{BoxFuture, FutureExt, Shared, join_all};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;

use super::options::RunOptions;
use super::reaper::Reaper;
use super::{
    boot_setup, connect_and_clean_up, interrupt, output_dir, progress, record, worker_builds,
};
use crate::commands::error::Error;
use crate::commands::planning::RunnablePlan;
use crate::commands::stderr;
use crate::evidence::History;
use crate::evidence::source::HistorySource;
use crate::host::env::health::cpu_count;
use crate::host::env::run_lock::RunLock;
use crate::host::env::settings::ServerSettings;
use crate::names::Cause;
use crate::names::identity::Suffix;
use crate::plan::{Plan, Unit};
use crate::run::execute::checkpoint::Checkpoint;
use crate::run::execute::session::Executor;
use crate::run::execute::{NextAction, RunSetup};
use crate::saved;
use crate::verdict::{self, CellReport, RunEvidence, RunRecord};

#[derive(Clone)]
struct StartedUnit {
    /// Unique in the session.
    id: String,
    /// The unit runs whether or not this is polled.
    ended: Shared<BoxFuture<'static, Checkpoint>>,
}

pub(crate) struct Session {
    executor: Arc<Executor>,
    out: PathBuf,
    record: RunRecord,
    cancel: watch::Sender<bool>,
    tasks: RefCell<JoinSet<()>>,
    /// The baselines and negative controls, which run once for all cells that plan them.
    shared_units: RefCell<Vec<(Unit, StartedUnit)>>,
    unit_count: std::cell::Cell<u64>,
    run_lock: RunLock,
    reaper: Option<Reaper>,
}

impl Session {
    /// Builds the workers of `samples`, which are the only ones that cells can use. A signal or the
    /// deadline cancels the session.
    pub(crate) async fn start(
        samples: &[&RunnablePlan],
        options: &RunOptions,
        deadline: Option<Instant>,
    ) -> Result<Self, Error> {
        let settings = ServerSettings::from_environment().map_err(Error::Environment)?;
        let out = std::path::absolute(&options.out).map_err(Error::inconclusive)?;
        let run_lock = RunLock::acquire(options.keep).map_err(Error::inconclusive)?;
        let reaper = Reaper::start(run_lock.id());
        let cancel = cancellation(deadline);
        let notices = progress::start_without_cells(options.progress);
        let engine = connect_and_clean_up(&notices, &mut cancel.subscribe()).await;
        let engine = engine.map_err(Error::inconclusive)?;
        let mut workers = BTreeMap::new();
        for sample in samples {
            workers.extend(worker_builds::build_all(sample, &notices, cancel.subscribe()).await);
            if let Some(error) = workers.values().find_map(|build| build.as_ref().err()) {
                return Err(Error::inconclusive(error));
            }
        }
        let mut record = record::start(&run_lock, Vec::new(), options.known);
        record.host = record::host(Some(&engine));
        let setup = RunSetup {
            boot: boot_setup(options, settings, &run_lock, Ok(engine), cancel.subscribe()),
            out: out.clone(),
            jobs: options.jobs.unwrap_or_else(cpu_count),
            workers,
            cancel: cancel.subscribe(),
            after_unit: Box::new(|_| NextAction::Continue),
            epoch: Instant::now(),
        };
        Ok(Self {
            executor: Arc::new(Executor::new(setup, notices).map_err(Error::inconclusive)?),
            out,
            record,
            cancel,
            tasks: RefCell::default(),
            shared_units: RefCell::default(),
            unit_count: Default::default(),
            run_lock,
            reaper,
        })
    }

    pub(crate) fn is_cancelled(&self) -> bool {
        *self.cancel.borrow()
    }

    /// Runs a plan with one cell. `None` if the session was cancelled.
    pub(crate) async fn run(&self, mut plan: Plan) -> Option<FinishedCell> {
        let mut endings = Vec::new();
        for index in 0..plan.units.len() {
            let unit = &plan.units[index];
            let StartedUnit { id, ended } =
                if is_subject(&plan, unit) { self.spawn(unit) } else { self.spawn_once(unit) };
            rename_unit(&mut plan, index, &id);
            endings.push(ended);
        }
        self.judge(plan, &join_all(endings).await)
    }

    fn spawn_once(&self, unit: &Unit) -> StartedUnit {
        let mut shared_units = self.shared_units.borrow_mut();
        if let Some((_, started)) = shared_units.iter().find(|(planned, _)| planned == unit) {
            return started.clone();
        }
        let started = self.spawn(unit);
        shared_units.push((unit.clone(), started.clone()));
        started
    }

    fn spawn(&self, planned: &Unit) -> StartedUnit {
        self.unit_count.set(self.unit_count.get() + 1);
        let id = Suffix::Run(self.unit_count.get()).after(&planned.id);
        let unit = Unit { id: id.clone(), ..planned.clone() };
        let executor = Arc::clone(&self.executor);
        let (sender, receiver) = oneshot::channel();
        let mut tasks = self.tasks.borrow_mut();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(async move {
            // The caller may have stopped waiting.
            let _ = sender.send(executor.run(unit).await);
        });
        StartedUnit { id, ended: receiver.map(Result::unwrap_or_default).boxed().shared() }
    }

    fn judge(&self, plan: Plan, entries: &[Checkpoint]) -> Option<FinishedCell> {
        if self.is_cancelled() {
            return None;
        }
        let mut record = self.record.clone();
        record.units.extend(entries.iter().flat_map(|entry| entry.units.clone()));
        for server in entries.iter().flat_map(|entry| &entry.servers) {
            if !record.servers.contains(server) {
                record.servers.push(server.clone());
            }
        }
        let cell = plan.cells.first()?;
        let subject = plan.unit(&cell.subject)?.clone();
        let histories = output_dir::planned_histories(&self.out, &plan);
        let source = HistorySource::Disk(&histories);
        let report = verdict::judge_cell(RunEvidence { plan: &plan, run: &record, source }, cell);
        let history = source.load_whole(&subject.id).and_then(Result::ok);
        let history = history.map(|history| history.into_owned());
        record.duration_ms = report.duration_ms;

        let lacks_shared_unit =
            matches!(report.cause, Some(Cause::BaselineFailed | Cause::ControlNotCaught));
        if lacks_shared_unit {
            // One bad baseline must not make all later cells inconclusive.
            let mut shared_units = self.shared_units.borrow_mut();
            shared_units.retain(|(_, started)| !histories.contains_key(&started.id));
        }
        let is_unusable = matches!(
            report.cause,
            Some(Cause::Environment | Cause::Oom | Cause::Deadline | Cause::HealNotVerified)
        );
        self.executor.note_health(&subject, !is_unusable);
        Some(FinishedCell { report, subject, history, plan, record, out: self.out.clone() })
    }

    /// Cancels the running units, and removes the servers and the histories. The logs stay.
    /// Anything that remains at `limit` is left to the reaper, which starts when the process exits.
    pub(crate) async fn finish(self, limit: Option<Instant>) {
        let Self { executor, out, cancel, tasks, run_lock, reaper, .. } = self;
        cancel.send_replace(true);
        let mut tasks = tasks.into_inner();
        let clean_up = async move {
            while tasks.join_next().await.is_some() {}
            executor.shut_down().await;
        };
        if !completes_by(limit.filter(|_| reaper.is_some()), clean_up).await {
            stderr::message("the time is up: the remaining servers are removed in the background");
            // The reaper kills a run's processes only if its lock file still exists.
            std::mem::forget((run_lock, reaper));
        }
        // A failure only leaves files behind.
        let _ = fs::remove_dir_all(out.join("histories"));
    }
}

/// Runs `work` as a task, which goes on after `limit`. The wait has its own thread, because no
/// timer fires while the runtime's threads are blocked.
async fn completes_by(
    limit: Option<Instant>,
    work: impl Future<Output = ()> + Send + 'static,
) -> bool {
    let (sender, completed) = mpsc::channel();
    tokio::spawn(async move {
        work.await;
        let _ = sender.send(());
    });
    let time_left = limit.map(|limit| limit.saturating_duration_since(Instant::now()));
    let wait = move || match time_left {
        Some(time_left) => completed.recv_timeout(time_left).is_ok(),
        None => completed.recv().is_ok(),
    };
    tokio::task::spawn_blocking(wait).await.unwrap_or(false)
}

/// A judged cell. Dropping it removes the history of its subject from the session.
pub(crate) struct FinishedCell {
    pub(crate) report: CellReport,
    pub(crate) subject: Unit,
    pub(crate) history: Option<History>,
    plan: Plan,
    record: RunRecord,
    out: PathBuf,
}

impl FinishedCell {
    /// Writes an output directory with this cell alone. `command` runs the cell again.
    pub(crate) fn save(&self, dir: &Path, command: Vec<String>) -> io::Result<()> {
        let directory = output_dir::claim(dir).map_err(io::Error::other)?;
        directory.clear().map_err(io::Error::other)?;
        let plan_sha256 = output_dir::write_plan(dir, &self.plan).map_err(io::Error::other)?;
        for unit in self.record.units.values() {
            let copy = dir.join(&unit.history);
            fs::create_dir_all(copy.parent().unwrap_or(dir))?;
            fs::copy(self.out.join(&unit.history), copy)?;
        }
        let record = RunRecord { command, plan_sha256, ..self.record.clone() };
        output_dir::write_record(dir, &record, None, true).map_err(io::Error::other)?;
        let (run, service) = saved::parts::SavedRun::seal(dir).map_err(io::Error::other)?;
        output_dir::write_reports(dir, &run.report, service.as_ref())
    }
}

impl Drop for FinishedCell {
    fn drop(&mut self) {
        if let Some(unit) = self.record.units.get(&self.subject.id) {
            // The end of the session tries again.
            let _ = fs::remove_file(self.out.join(&unit.history));
        }
    }
}

/// Becomes true at a signal or at the deadline.
fn cancellation(deadline: Option<Instant>) -> watch::Sender<bool> {
    let time_left = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
    let mut signal = interrupt::on_signal_or_after(interrupt::STOPPING, time_left);
    let cancel = watch::Sender::new(false);
    let sender = cancel.clone();
    tokio::spawn(async move {
        let _ = signal.wait_for(|is_cancelled| *is_cancelled).await;
        sender.send_replace(true);
    });
    cancel
}

fn is_subject(plan: &Plan, unit: &Unit) -> bool {
    plan.cells.iter().any(|cell| cell.subject_ids().any(|id| *id == unit.id))
}

fn rename_unit(plan: &mut Plan, index: usize, new_id: &str) {
    let old_id = std::mem::replace(&mut plan.units[index].id, new_id.to_owned());
    let rename = |id: &mut String| {
        if *id == old_id {
            new_id.clone_into(id);
        }
    };
    for cell in &mut plan.cells {
        cell.rename_units(&rename);
        cell.rate.iter_mut().flat_map(|rate| &mut rate.others).for_each(&rename);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn the_limit_applies_even_if_the_runtime_is_blocked() {
        assert!(completes_by(None, async {}).await);
        let (_release, released) = mpsc::channel::<()>();
        let blocking = async move {
            let _ = released.recv();
        };
        let limit = Instant::now() + Duration::from_millis(20);
        assert!(!completes_by(Some(limit), blocking).await);
    }
}
