//! Interruptions: the first SIGINT, SIGTERM or SIGHUP asks the program to end in good order.
//! Signals come in; a value that becomes true comes out, and stays readable.
//! It must never end the process itself: servers are removed and reports written first.

use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;

use tokio::sync::watch;

use super::output;
use crate::env::engine::Engine;
use crate::env::sweep::{SweepScope, sweep};

/// Whether a signal came; one for the whole program, so that none falls between two who listen.
static CAME: OnceLock<watch::Sender<bool>> = OnceLock::new();
/// What an interruption makes the program do now.
static DOING: Mutex<&str> = Mutex::new("");

/// Becomes true at the first signal; what is being done then is said on standard error.
pub fn on_signal(doing: &'static str) -> watch::Receiver<bool> {
    *DOING.lock().unwrap_or_else(PoisonError::into_inner) = doing;
    let came = CAME.get_or_init(|| {
        tokio::spawn(listen());
        watch::Sender::new(false)
    });
    came.subscribe()
}

async fn listen() {
    use tokio::signal::unix::{SignalKind, signal};
    let (Ok(mut interrupt), Ok(mut terminate), Ok(mut hangup)) = (
        signal(SignalKind::interrupt()),
        signal(SignalKind::terminate()),
        signal(SignalKind::hangup()),
    ) else {
        // Signals keep their default.
        return;
    };
    // Every signal is passed on: a chaos unit settles after the first and ends at the second.
    loop {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
        let doing = *DOING.lock().unwrap_or_else(PoisonError::into_inner);
        output::message(&format!("interrupted: {doing} …"));
        if let Some(came) = CAME.get() {
            came.send_replace(true);
        }
    }
}

pub(super) fn has_come() -> bool {
    CAME.get().is_some_and(|came| *came.borrow())
}

/// Becomes true at the signal or after `limit`. It then closes, so that no unit waits to settle.
pub(super) fn or_after(
    mut signal: watch::Receiver<bool>,
    limit: Duration,
) -> watch::Receiver<bool> {
    let (sender, cancel) = watch::channel(false);
    tokio::spawn(async move {
        let came = async { signal.wait_for(|came| *came).await.is_ok() };
        let _ = tokio::time::timeout(limit, came).await;
        sender.send_replace(true);
    });
    cancel
}

/// Does this to its end, or gives it up at the first signal and removes what it had started.
pub async fn unless_interrupted<T>(work: impl Future<Output = T>) -> Option<T> {
    let mut signal = on_signal("cleaning up");
    tokio::select! {
        done = work => return Some(done),
        _ = signal.wait_for(|came| *came) => {}
    }
    // The work is gone by now, and its lock with it: what it left is that of a dead run.
    if let Ok(engine) = Engine::connect().await
        && let Err(error) = sweep(&engine, SweepScope::DeadRuns).await
    {
        output::message(&error.to_string());
    }
    None
}
