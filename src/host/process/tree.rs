//! Finds and signals the process tree of a worker or build tool. Its members are the processes with
//! the same tag, which includes those that were detached from their parent.

use std::collections::BTreeSet;

use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};

use super::container::processes::{self, folder_of, state_in};
use super::listing::tagged_processes;
pub(crate) use super::tag::TAG_VARIABLE;
use super::tag::{TagNumber, all_pids, tag_of};

/// A tree that still grows after this many rounds is left to the next clean-up.
const MAX_KILL_ROUNDS: u32 = 200;

/// The ids of the live processes with this tag.
pub(crate) fn members(tag: &str) -> Vec<u32> {
    if let Some(container) = processes::with_tag(tag) {
        return container.members();
    }
    tagged_processes().into_iter().filter(|(_, own)| own == tag).map(|(pid, _)| pid).collect()
}

/// The tags of all live processes.
pub(crate) fn live_tags() -> BTreeSet<String> {
    all_pids().into_iter().filter_map(tag_of).collect()
}

/// Sends SIGKILL to every process with this tag, and returns the number of signals sent.
///
/// One round can miss a process that has just been forked, or whose environment is unreadable
/// during `execve`. So it repeats until two rounds in a row find no process.
pub(crate) fn kill(tag: &str) -> usize {
    if let Some(container) = processes::with_tag(tag) {
        return container.signal_all(Signal::KILL.as_raw());
    }
    let mut total_sent = 0;
    let mut empty_rounds = 0;
    for _ in 0..MAX_KILL_ROUNDS {
        let sent = signal_all(tag, Signal::KILL);
        total_sent += sent;
        empty_rounds = if sent == 0 { empty_rounds + 1 } else { 0 };
        if empty_rounds == 2 {
            break;
        }
        std::thread::yield_now();
    }
    total_sent
}

/// Sends SIGKILL to the workers of a run that has ended, also to those without their variable.
pub(crate) fn kill_run(run: &str) {
    let is_of_run = |pid| TagNumber::of(pid).is_some_and(|number| number.is_of_run(run));
    for pid in all_pids().into_iter().filter(|pid| is_of_run(*pid)) {
        signal_if(pid, Signal::KILL, is_of_run);
    }
}

/// The pid and the kernel's state code of each process with this tag. `T` means stopped.
pub(crate) fn states(tag: &str) -> Vec<(u32, char)> {
    let state_of = |pid: u32| Some((pid, state_in(&folder_of(pid))?));
    members(tag).into_iter().filter_map(state_of).collect()
}

/// Kills every process with the given tag when it is dropped.
#[derive(Debug)]
pub(crate) struct KillTreeOnDrop(pub String);

impl Drop for KillTreeOnDrop {
    fn drop(&mut self) {
        kill(&self.0);
    }
}

/// Returns the number of processes that were signalled.
pub(crate) fn signal_all(tag: &str, signal: Signal) -> usize {
    if let Some(container) = processes::with_tag(tag) {
        return container.signal_all(signal.as_raw());
    }
    let has_tag = |pid| tag_of(pid).as_deref() == Some(tag);
    members(tag).into_iter().filter(|pid| signal_if(*pid, signal, has_tag)).count()
}

/// Checks the condition once it holds the process, because another may have reused the pid.
fn signal_if(pid: u32, signal: Signal, condition: impl Fn(u32) -> bool) -> bool {
    let Some(valid_pid) = Pid::from_raw(pid.cast_signed()) else { return false };
    let Ok(pidfd) = pidfd_open(valid_pid, PidfdFlags::empty()) else { return false };
    condition(pid) && pidfd_send_signal(&pidfd, signal).is_ok()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::Command;
    use std::time::{Duration, Instant};

    use super::*;

    fn spawn_shell(script: &str, tag: &str) -> std::process::Child {
        Command::new("sh")
            .args(["-c", script])
            .env(TAG_VARIABLE, tag)
            .stdout(std::process::Stdio::null())
            .stderr(std::process::Stdio::null())
            .spawn()
            .expect("started")
    }

    #[test]
    fn a_child_that_leaves_its_group_is_found_and_killed() {
        let tag = format!("test-{}", std::process::id());
        let mut shell = spawn_shell("setsid sleep 1000 & wait", &tag);
        while members(&tag).len() < 2 {
            std::thread::yield_now();
        }
        assert!(members("another tag").is_empty());
        assert!(kill(&tag) >= 2);
        shell.wait().expect("reaped");
        assert_eq!(members(&tag), Vec::<u32>::new());
    }

    /// The children of a process that has one thread.
    fn children_of(pid: u32) -> Vec<u32> {
        let text = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"));
        text.unwrap_or_default().split_whitespace().filter_map(|pid| pid.parse().ok()).collect()
    }

    fn is_alive(pid: u32) -> bool {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        !stat.is_empty() && !stat.contains(") Z ")
    }

    /// During `execve`, a process's environment reads as empty.
    #[test]
    fn a_child_that_is_about_to_execute_is_killed_too() {
        for round in 0..300 {
            let tag = format!("test-{}-{round}", std::process::id());
            let mut shell = spawn_shell("sleep 1000 & wait", &tag);
            let child = loop {
                if let Some(child) = children_of(shell.id()).first() {
                    break *child;
                }
            };
            kill(&tag);
            shell.wait().expect("reaped");
            // Signals are delivered asynchronously.
            let deadline = Instant::now() + Duration::from_secs(20);
            while is_alive(child) {
                assert!(Instant::now() < deadline, "round {round}: {child} lives on");
            }
        }
    }
}
