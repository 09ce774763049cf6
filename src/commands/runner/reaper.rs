//! The reaper: a process that outlives a killed runner and cleans up after that run only.
//! It waits for the end of a pipe whose only writer is the runner.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crate::host::containers::cleanup;
use crate::host::env::run_lock::{is_unlocked, lock_path};
use crate::host::wait;

/// The `argv[0]` that makes the executable act as a reaper.
const NAME: &str = "ackproof-reaper";
/// How long a dying runner may take to release its locks.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// False in a program that only uses the library: its executable would not act as a reaper.
static AVAILABLE: AtomicBool = AtomicBool::new(false);

pub(super) struct Reaper(Child);

impl Reaper {
    pub(super) fn start(run: &str) -> Option<Self> {
        if !AVAILABLE.load(Ordering::Relaxed) {
            return None;
        }
        // This path stays valid if the executable is replaced.
        let mut command = Command::new("/proc/self/exe");
        command.arg0(NAME).arg(run);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let child = command.spawn().inspect_err(|error| {
            tracing::warn!(%error, "cannot start the reaper; after a kill, run `ackproof clean`");
        });
        child.ok().map(Self)
    }
}

impl Drop for Reaper {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            let _ = self.0.kill();
            let _ = self.0.wait();
        }
    }
}

/// Acts as the reaper, if this process was started as one, and returns whether it cleaned up.
pub(crate) fn run_if_reaper() -> Option<bool> {
    AVAILABLE.store(true, Ordering::Relaxed);
    let mut arguments = std::env::args_os();
    if arguments.next()? != NAME {
        return None;
    }
    let run = arguments.next()?.into_string().ok()?;
    // CI systems and terminals signal the whole process group.
    let _ = nix::unistd::setsid();
    let _ = io::copy(&mut io::stdin(), &mut io::sink());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    Some(runtime.is_ok_and(|runtime| runtime.block_on(reap(&run))))
}

async fn reap(run: &str) -> bool {
    let deadline = Instant::now() + RELEASE_TIMEOUT;
    let is_released = || is_unlocked(&lock_path(run));
    if !wait::is_met_by(deadline, Duration::from_millis(10), is_released).await {
        return false;
    }
    cleanup::remove_killed_run(run).await
}
