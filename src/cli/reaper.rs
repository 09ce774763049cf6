//! The reaper: a process that outlives a killed runner and cleans up after that run only.
//! It waits for the end of a pipe whose only writer is the runner.

use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::{evidence, exit, previous};
use crate::env::run_lock::{is_free, lock_of};
use crate::env::sweep;
use crate::wait::{self, Seen};

/// The `argv[0]` that makes the executable act as a reaper.
const NAME: &str = "ackproof-reaper";
/// How long a dying runner may take to release its locks.
const RELEASE: Duration = Duration::from_secs(5);

/// False in a program that only uses the library: its executable would not act as a reaper.
static AVAILABLE: AtomicBool = AtomicBool::new(false);

pub(super) struct Reaper(Child);

impl Reaper {
    pub(super) fn start(run: &str, out: &Path) -> Option<Self> {
        if !AVAILABLE.load(Ordering::Relaxed) {
            return None;
        }
        // This path stays valid if the executable is replaced.
        let mut command = Command::new("/proc/self/exe");
        command.arg0(NAME).arg(run).arg(out);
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

/// Acts as the reaper and returns an exit code, if this process was started as one.
pub(super) fn intercept() -> Option<u8> {
    AVAILABLE.store(true, Ordering::Relaxed);
    let mut arguments = std::env::args_os();
    if arguments.next()? != NAME {
        return None;
    }
    let (run, out) = (arguments.next()?.into_string().ok()?, PathBuf::from(arguments.next()?));
    // CI systems and terminals signal the whole process group.
    let _ = nix::unistd::setsid();
    let _ = io::copy(&mut io::stdin(), &mut io::sink());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let is_clean = runtime.is_ok_and(|runtime| runtime.block_on(reap(&run, &out)));
    Some(if is_clean { exit::OK } else { exit::INCONCLUSIVE })
}

async fn reap(run: &str, out: &Path) -> bool {
    if !released(|| is_free(&lock_of(run))).await {
        return false;
    }
    // Locking restores the previous run. If a new run has the lock, it has done so already.
    released(|| !previous::is_pending(out) || evidence::lock(out.to_owned()).is_ok()).await;
    sweep::killed_run(run).await
}

async fn released(condition: impl Fn() -> bool) -> bool {
    let look = || async { if condition() { Seen::Done(()) } else { Seen::NotYet("held".into()) } };
    wait::until("a lock", Instant::now() + RELEASE, Duration::from_millis(10), look).await.is_ok()
}
