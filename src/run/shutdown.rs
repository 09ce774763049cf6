//! Stops a unit's workers, and waits until the database has noticed.

use std::time::{Duration, Instant};

use super::context::UnitContext;
use crate::env::EnvError;
use crate::evidence::event::Event;
use crate::faults::target::{Probes, Processes, Progress};
use crate::wait::{self, PollOutcome};
use crate::workers::live::LiveWorker;

/// Time after SIGTERM in which a worker has to end in good order.
const GRACE: Duration = Duration::from_secs(5);
/// A protocol worker that is still running this long after SIGTERM hangs, and is not just slow.
const HANG: Duration = Duration::from_secs(30);
/// Time in which everything that a worker has said before its end is heard.
const HEARD: Duration = Duration::from_secs(30);
/// Time in which the database has to notice that a worker is gone: its connection check runs every
/// 500 ms.
const BACKENDS_GONE: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Ends the processes of one worker, or all: TERM, a grace, then KILL; each is reaped.
///
/// # Errors
/// When one had to be killed or could not be reaped.
pub async fn stop_workers(context: &UnitContext, only: Option<&str>) -> Result<String, EnvError> {
    context
        .progress()
        .programs
        .supervised
        .lock()
        .await
        .retain(|name| only.is_some_and(|own| own != name));
    let workers: Vec<_> = context
        .running_processes()
        .into_iter()
        .filter(|live| only.is_none_or(|name| context.worker_name(&live.process) == name))
        .collect();
    context.record_sockets("stop");
    for worker in &workers {
        context.progress().note_signalled(worker.process.clone(), 15);
        // A worker that has just been reaped needs no signal.
        let _ = worker.terminate();
    }
    let grace = Instant::now() + GRACE;
    let hang = Instant::now() + HANG;
    let mut stubborn = Vec::new();
    for worker in &workers {
        let mut ended = context.wait_for_exit(&worker.process, grace).await.is_ok();
        if !ended && worker.process_states().is_empty() {
            ended = context.wait_for_exit(&worker.process, Instant::now() + HEARD).await.is_ok();
        }
        // The grace period is part of the worker protocol. A program is just killed after it.
        let has_promised = context.reports_progress(&worker.process);
        if !ended && has_promised && context.wait_for_exit(&worker.process, hang).await.is_ok() {
            stubborn.push(worker.process.to_string());
            worker.kill_process_tree();
        } else if !ended {
            if has_promised {
                let process = worker.process.clone();
                context.recorder.record(Event::StopIgnored { process, waited_s: HANG.as_secs() });
            }
            context.kill(&worker.process).await?;
        } else if family_gone(worker, grace).await.is_err() {
            stubborn.extend(has_promised.then(|| format!("a child process of {}", worker.process)));
            worker.kill_process_tree();
        }
    }
    if stubborn.is_empty() {
        return Ok(format!("{} processes ended", workers.len()));
    }
    let detail =
        format!("{} did not exit within {} s of SIGTERM", stubborn.join(", "), GRACE.as_secs());
    Err(EnvError::new("stop workers", detail))
}

/// A worker behind a launcher ends after the launcher has.
async fn family_gone(worker: &LiveWorker, grace: Instant) -> Result<(), wait::WaitError> {
    wait::until("the worker's child processes to exit", grace, LOOK_EVERY, || async {
        match worker.process_tree().len() {
            0 => PollOutcome::Done(()),
            left => PollOutcome::NotYet(format!("{left} still running")),
        }
    })
    .await
}

pub(super) async fn wait_for_connections_to_close(
    context: &UnitContext,
) -> Result<String, EnvError> {
    let deadline = Instant::now() + BACKENDS_GONE;
    let outcome =
        wait::until("the workers' database connections to close", deadline, LOOK_EVERY, || async {
            match context.postgres().count_backends().await {
                Ok(0) => PollOutcome::Done(()),
                Ok(left) => {
                    PollOutcome::NotYet(format!("{left} database connections are still open"))
                }
                Err(error) => PollOutcome::NotYet(error.to_string()),
            }
        })
        .await;
    let left = context.postgres().count_backends().await?;
    context.recorder.record(Event::Backends { left });
    outcome.map_err(|e| EnvError::new("settle", e))?;
    Ok(String::from("all database connections of the unit are closed"))
}
