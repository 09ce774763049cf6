//! Finds the worker or build tool that a process belongs to by its tag, an inherited environment
//! variable.
//!
//! A process can clear its environment and leave its session. A worker's tag therefore also has a
//! number, which it inherits as its limit on file locks. Linux has ignored that limit since 2.4.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::CStr;
use std::fs;
use std::time::{Duration, Instant};

use nix::libc;
use parking_lot::Mutex;

use crate::evidence::hashing::sha256_of;

/// The environment variable that holds the tag.
pub(crate) const TAG_VARIABLE: &str = "ACKPROOF_WORKER";
/// How long to wait for a process that is loading another program.
const EXEC_TIMEOUT: Duration = Duration::from_secs(1);

/// Positions in `/proc/PID/stat`, counted from the field after the program name.
const STATE: usize = 0;
const MEMORY_SIZE: usize = 20;
const CODE_START: usize = 23;

/// The tags that this runner has given to workers, by their number.
static ISSUED: Mutex<BTreeMap<TagNumber, String>> = Mutex::new(BTreeMap::new());
static WORKER_PIDS: Mutex<BTreeSet<u32>> = Mutex::new(BTreeSet::new());

/// Its upper half identifies the run, so that the reaper can recognise it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TagNumber(pub(super) u64);

impl TagNumber {
    /// A new number for a tag of this run.
    pub(super) fn issue(run: &str, tag: &str) -> Self {
        let mut issued = ISSUED.lock();
        let number = Self(run_number(run) << 32 | issued.len() as u64);
        issued.insert(number, tag.to_owned());
        number
    }

    #[expect(unsafe_code, reason = "no crate can read another process's limit without setting it")]
    pub(super) fn of(pid: u32) -> Option<Self> {
        let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
        let pid = pid.cast_signed();
        // SAFETY: no new limit is given, and the present one is written to a valid place.
        let result =
            unsafe { libc::prlimit(pid, libc::RLIMIT_LOCKS, std::ptr::null(), &raw mut limit) };
        (result == 0).then_some(Self(limit.rlim_cur))
    }

    pub(super) fn is_of_run(self, run: &str) -> bool {
        self.0 >> 32 == run_number(run)
    }
}

/// A number that identifies a run. It is neither zero nor all ones, as the upper half of a real
/// limit would be.
fn run_number(run: &str) -> u64 {
    let digits = format!("1{}", &sha256_of(run.as_bytes())[..7]);
    u64::from_str_radix(&digits, 16).unwrap_or_default()
}

/// Whether a worker of this runner has the tag, as opposed to one of another runner.
pub(super) fn is_issued(tag: &str) -> bool {
    ISSUED.lock().values().rev().any(|issued| issued == tag)
}

/// Lists a worker's main process until this guard is dropped.
#[derive(Debug)]
pub(crate) struct WorkerPid(u32);

impl WorkerPid {
    pub(crate) fn new(pid: u32) -> Self {
        WORKER_PIDS.lock().insert(pid);
        Self(pid)
    }
}

impl Drop for WorkerPid {
    fn drop(&mut self) {
        WORKER_PIDS.lock().remove(&self.0);
    }
}

/// The ids of the workers that this runner has started. Some may have exited.
pub(super) fn worker_pids() -> Vec<u32> {
    WORKER_PIDS.lock().iter().copied().collect()
}

/// The tag of a live process.
pub(crate) fn tag_of(pid: u32) -> Option<String> {
    #[cfg(feature = "servers")]
    if let Some(member) = super::container::processes::member(pid) {
        return Some(member.container.tag.clone());
    }
    tag_in_limit(pid).or_else(|| tag_in_environment(pid))
}

pub(super) fn tag_in_limit(pid: u32) -> Option<String> {
    let number = TagNumber::of(pid)?;
    let tag = ISSUED.lock().get(&number)?.clone();
    let is_dead = matches!(stat_field(pid, STATE)?.as_str(), "Z" | "X");
    (!is_dead).then_some(tag)
}

fn tag_in_environment(pid: u32) -> Option<String> {
    let bytes = environment(pid)?;
    let mut rest = bytes.as_slice();
    // This is much quicker than a byte-wise split.
    while let Ok(entry) = CStr::from_bytes_until_nul(rest).map(CStr::to_bytes) {
        if let Some([b'=', tag @ ..]) = entry.strip_prefix(TAG_VARIABLE.as_bytes()) {
            return String::from_utf8(tag.to_vec()).ok();
        }
        rest = &rest[entry.len() + 1..];
    }
    None
}

/// During `execve`, the environment reads as empty or cut short.
fn environment(pid: u32) -> Option<Vec<u8>> {
    let read = || fs::read(format!("/proc/{pid}/environ")).ok();
    let bytes = read()?;
    if bytes.ends_with(&[0]) {
        return Some(bytes);
    }
    let deadline = Instant::now() + EXEC_TIMEOUT;
    while is_loading(pid) && Instant::now() < deadline {
        std::thread::yield_now();
    }
    read()
}

/// Whether the process has memory but no code yet. Linux sets `startcode` after the environment.
fn is_loading(pid: u32) -> bool {
    let is_zero = |field| stat_field(pid, field).is_some_and(|value| value == "0");
    !is_zero(MEMORY_SIZE) && is_zero(CODE_START)
}

fn stat_field(pid: u32, position: usize) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The program name is in parentheses, and may contain more of them.
    let (_, fields) = stat.rsplit_once(") ")?;
    fields.split(' ').nth(position).map(str::to_owned)
}

/// The ids of all visible processes.
pub(crate) fn all_pids() -> Vec<u32> {
    numbered_entries("/proc")
}

/// The processes or threads that a folder of a procfs lists.
pub(super) fn numbered_entries(folder: impl AsRef<std::path::Path>) -> Vec<u32> {
    let Ok(entries) = fs::read_dir(folder) else { return Vec::new() };
    entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// `spawn` returns before the kernel has finished loading the program.
    #[test]
    fn a_process_has_its_tag_as_soon_as_it_is_spawned() {
        for round in 0..200 {
            let tag = format!("test-{}-spawned", std::process::id());
            let mut child =
                Command::new("sleep").arg("60").env(TAG_VARIABLE, &tag).spawn().expect("sleep");
            let child_tag = tag_of(child.id());
            child.kill().and_then(|()| child.wait()).expect("ended");
            assert_eq!(child_tag, Some(tag), "round {round}");
        }
    }
}
