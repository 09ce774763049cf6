//! Turns SIGINT, SIGTERM and SIGHUP into a request to stop. The process does not exit here, so that
//! servers are removed and reports are written first.

use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::commands::stderr;
use crate::host::containers::cleanup::{CleanupScope, remove_dead_runs};
use crate::host::containers::engine::DockerEngine;

/// The reaction of a run that stops at the first signal.
pub(super) const STOPPING: &str = "stopping units, removing servers, writing reports";

/// One channel for the whole process, so that no signal is lost between two listeners.
static INTERRUPTED: OnceLock<watch::Sender<bool>> = OnceLock::new();
/// What the process currently does on a signal, for the message.
static REACTION: Mutex<&str> = Mutex::new("");

/// Becomes true at the first signal. Each signal prints `reaction` to standard error.
pub(crate) fn on_signal(reaction: &'static str) -> watch::Receiver<bool> {
    *REACTION.lock() = reaction;
    let sender = INTERRUPTED.get_or_init(|| {
        tokio::spawn(listen());
        watch::Sender::new(false)
    });
    sender.subscribe()
}

async fn listen() {
    use tokio::signal::unix::{SignalKind, signal};
    let (Ok(mut interrupt), Ok(mut terminate), Ok(mut hangup)) = (
        signal(SignalKind::interrupt()),
        signal(SignalKind::terminate()),
        signal(SignalKind::hangup()),
    ) else {
        // The signals keep their default action.
        return;
    };
    // Every signal is passed on: a chaos unit settles after the first and ends at the second.
    loop {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
        let reaction = *REACTION.lock();
        stderr::message(&format!("interrupted: {reaction} …"));
        if let Some(sender) = INTERRUPTED.get() {
            sender.send_replace(true);
        }
    }
}

pub(crate) fn is_interrupted() -> bool {
    INTERRUPTED.get().is_some_and(|sender| *sender.borrow())
}

/// Becomes true at the first signal, or after `limit`. With a limit it then closes, so that no unit
/// waits to settle.
pub(super) fn on_signal_or_after(
    reaction: &'static str,
    limit: Option<Duration>,
) -> watch::Receiver<bool> {
    let mut signal = on_signal(reaction);
    let Some(limit) = limit else { return signal };
    let (sender, cancel) = watch::channel(false);
    tokio::spawn(async move {
        let interrupted = async { signal.wait_for(|received| *received).await.is_ok() };
        let _ = tokio::time::timeout(limit, interrupted).await;
        sender.send_replace(true);
    });
    cancel
}

/// Runs `work`, or drops it at the first signal and removes the containers that it started.
pub(crate) async fn unless_interrupted<T>(work: impl Future<Output = T>) -> Option<T> {
    let mut signal = on_signal("cleaning up");
    tokio::select! {
        result = work => return Some(result),
        _ = signal.wait_for(|received| *received) => {}
    }
    // Dropping the work released its run lock, so its containers now belong to a dead run.
    if let Ok(engine) = DockerEngine::connect().await
        && let Err(error) = remove_dead_runs(&engine, CleanupScope::DeadRuns).await
    {
        stderr::message(&error.to_string());
    }
    None
}
