//! Runs a service's migration command. It is repeated only if the runner may have made it fail.

use std::sync::atomic::Ordering;
use std::time::Instant;

use async_trait::async_trait;
use tokio::sync::mpsc::unbounded_channel;

use super::{command, jvm_options, launches};
use crate::checks::completion::limits::RETRY_ATTEMPTS;
use crate::evidence::event::{Exit, Process};
use crate::host::env::EnvError;
use crate::host::process::tree::KillTreeOnDrop;
use crate::names::Cause;
use crate::run::unit::context::{UnitContext, abort};
use crate::run::worker::live::{LiveWorker, OutputConfig, WorkerMessage};
use crate::servers::effects::Migrator;
use crate::suite::definition::model::WorkerSpec;
use crate::suite::definition::program::ServiceSpec;

#[async_trait]
impl Migrator for UnitContext {
    async fn migrate(
        &self,
        name: &str,
        spec: &WorkerSpec,
        program: &ServiceSpec,
    ) -> Result<(), EnvError> {
        let migration = ServiceSpec { command: program.migrate.clone(), ..program.clone() };
        let mut process = Process { worker: format!("{name}-migrate"), incarnation: 1 };
        let mut failures = Vec::new();
        for _ in 0..RETRY_ATTEMPTS {
            let (exit, output) = run_once(self, spec, &migration, &process).await?;
            let failure = match exit {
                Some(Exit::Code(0)) => {
                    jvm_options::note_started(self.supervisor(), &self.tag, &process);
                    self.deadline.note_progress();
                    return Ok(());
                }
                Some(exit) => format!("exited with {exit}"),
                None => String::from("did not exit before the deadline"),
            };
            failures.push(format!("{failure}; its output ends with: {output}"));
            if exit.is_none() || !prepare_repetition(self, &process) {
                break;
            }
            process.incarnation += 1;
        }
        failures.dedup();
        let error = EnvError::new("migration command", failures.join("; when repeated, it "));
        // The service is at fault, and not the machine, which matters to `try --against`.
        abort(self, Cause::NothingExamined, "program", error.to_string());
        Err(error)
    }
}

/// Returns whether the next start differs from this failed one.
fn prepare_repetition(context: &UnitContext, failed: &Process) -> bool {
    let launch = launches::of(context.supervisor(), &context.tag, failed);
    // One that has reached the database did start, and may have changed it.
    let has_started = launch.has_connected.load(Ordering::SeqCst);
    launches::take_tls_failure(&launch) || !has_started && jvm_options::try_without(context, failed)
}

/// Returns the exit status, unless the deadline came first, and the end of the output.
async fn run_once(
    context: &UnitContext,
    spec: &WorkerSpec,
    migration: &ServiceSpec,
    process: &Process,
) -> Result<(Option<Exit>, String), EnvError> {
    let UnitContext { spawner, tag, .. } = context;
    let mut command = command::build(context, spec, migration, process).await?;
    jvm_options::add(context.supervisor(), &context.tag, process, migration, &mut command);
    let (sender, mut messages) = unbounded_channel();
    let log = context.stderr_path(process);
    let output = OutputConfig { messages: sender, claims_max: None, log: &log };
    let _guard = KillTreeOnDrop(format!("{tag}/{process}"));
    let mut worker =
        LiveWorker::start(spawner, command, process.clone(), tag, output, drop).await?;
    worker.close_input();
    let timeout = context.deadline.at().saturating_duration_since(Instant::now());
    let exit = match tokio::time::timeout(timeout, messages.recv()).await {
        Ok(Some(WorkerMessage::Ended(_, exit))) => Some(exit),
        _ => None,
    };
    Ok((exit, worker.log_tail()))
}
