//! Lists and signals the processes in a worker's container, through its relay and the engine.
//!
//! They need not have a pid in the runner's namespace. So each gets an id that no pid can equal:
//! the container's number, above the bits of its pid in the container.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::{fs, io};

use bollard::Docker;
use bollard::query_parameters::KillContainerOptionsBuilder;
use parking_lot::Mutex;
use rustix::process::Signal;
use tokio::runtime::Handle;

use crate::host::process::relay::{Procfs, Relay};
use crate::host::process::tag::numbered_entries;

/// Linux has no pid with more bits.
const PID_BITS: u32 = 22;
/// Keeps an id positive as an `i32`.
const MAX_NUMBER: u32 = (1 << (31 - PID_BITS)) - 1;
const INIT_PID: u32 = 1;
const KILL: i32 = Signal::KILL.as_raw();
const STOP: i32 = Signal::STOP.as_raw();

/// The running containers, by number.
static RUNNING: Mutex<BTreeMap<u32, Arc<Container>>> = Mutex::new(BTreeMap::new());

#[derive(Debug)]
pub(in crate::host::process) struct Container {
    pub tag: String,
    /// Whether it is alone in a network namespace, and not on the runner's network.
    pub is_isolated: bool,
    pub(super) stop_signal: i32,
    pub(super) number: u32,
    pub(super) id: String,
    pub(super) docker: Docker,
    pub(super) runtime: Handle,
    pub(super) relay: Relay,
    pub(super) relay_pid: OnceLock<u32>,
    pub(super) procfs: Procfs,
    /// A worker and its tree are killed one after the other, but need only one request.
    pub(super) is_killed: AtomicBool,
}

/// A process in a container.
pub(in crate::host::process) struct Member {
    pub container: Arc<Container>,
    pid: u32,
}

/// While this exists, the container is found by its tag and by the ids of its processes.
#[derive(Debug)]
pub(in crate::host::process) struct Registration(pub Arc<Container>);

/// Numbers take turns, so that the id of an exited process is not soon that of another.
pub(super) fn free_number() -> io::Result<u32> {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let mut numbers =
        (0..MAX_NUMBER).map(|_| COUNT.fetch_add(1, Ordering::Relaxed) % MAX_NUMBER + 1);
    let free = numbers.find(|number| !RUNNING.lock().contains_key(number));
    free.ok_or_else(|| io::Error::other(format!("{MAX_NUMBER} containers are running already")))
}

pub(in crate::host::process) fn with_tag(tag: &str) -> Option<Arc<Container>> {
    RUNNING.lock().values().find(|container| container.tag == tag).cloned()
}

/// `None` for a pid of the runner's namespace, and once the container has exited.
pub(in crate::host::process) fn member(id: u32) -> Option<Member> {
    let container = RUNNING.lock().get(&(id >> PID_BITS)).cloned()?;
    Some(Member { container, pid: id % (1 << PID_BITS) })
}

/// The id of a pid or thread id that was read from the files of the process with the id `reader`.
pub(in crate::host::process) fn id_beside(reader: u32, pid: u32) -> u32 {
    ((reader >> PID_BITS) << PID_BITS) | pid
}

/// The ids of the processes in containers on the runner's network.
pub(in crate::host::process) fn on_host_network() -> Vec<u32> {
    let mut containers: Vec<Arc<Container>> = RUNNING.lock().values().cloned().collect();
    containers.retain(|container| !container.is_isolated);
    containers.iter().flat_map(|container| container.members()).collect()
}

/// The folder in `/proc` of a process, whether it is in a container or not.
pub(crate) fn folder_of(id: u32) -> PathBuf {
    member(id).map_or_else(|| format!("/proc/{id}").into(), |member| member.folder())
}

/// The signal with which Docker would stop the container that has this tag.
pub(crate) fn stop_signal(tag: &str) -> Option<i32> {
    with_tag(tag).map(|container| container.stop_signal)
}

/// Sends a container's stop signal to its [`stop_targets`]. Fails if the container has exited.
pub(crate) fn stop(tag: &str) -> io::Result<()> {
    let container = with_tag(tag).ok_or(rustix::io::Errno::SRCH)?;
    let targets = stop_targets(tag);
    container.signal_main(container.stop_signal)?;
    for child in targets.into_iter().filter_map(member).filter(|one| one.pid != INIT_PID) {
        // A child that has just exited needs no signal.
        let _ = container.relay.signal(child.pid, container.stop_signal);
    }
    Ok(())
}

/// The ids of the processes that get a container's stop signal.
pub(crate) fn stop_targets(tag: &str) -> Vec<u32> {
    let Some(container) = with_tag(tag) else { return Vec::new() };
    let members = container.members();
    let children = |parent: u32| {
        Vec::from_iter(members.iter().copied().filter(|id| parent_of(*id) == Some(parent)))
    };
    // An init process in `sigwait` also seems to discard it, if its `wchan` cannot be read.
    let is_discarding = |id: u32| is_shell(id) && discards(id, container.stop_signal);
    down_to_receivers(container.main_id(), &is_discarding, &children)
}

/// A process that receives the signal may forward it, and many programs take a second one for
/// "quit now". One that discards it, as `sh -c` does at pid 1, cannot. Its children then get the
/// signal too, or they would work through the grace period and skip their shutdown code.
fn down_to_receivers(
    id: u32,
    is_discarding: &dyn Fn(u32) -> bool,
    children: &dyn Fn(u32) -> Vec<u32>,
) -> Vec<u32> {
    let mut ids = vec![id];
    if is_discarding(id) {
        for child in children(id) {
            ids.extend(down_to_receivers(child, is_discarding, children));
        }
    }
    ids
}

fn is_shell(id: u32) -> bool {
    let command = fs::read_to_string(folder_of(id).join("cmdline")).unwrap_or_default();
    let program = Path::new(command.split('\0').next().unwrap_or_default());
    ["sh", "ash", "bash", "dash", "ksh", "zsh"].into_iter().any(|shell| program.ends_with(shell))
}

fn parent_of(id: u32) -> Option<u32> {
    let status = fs::read_to_string(folder_of(id).join("status")).ok()?;
    let digits = status.lines().find_map(|line| line.strip_prefix("PPid:"))?;
    Some(id_beside(id, digits.trim().parse().ok()?))
}

/// Whether the kernel would discard a signal for this process: it ignores the signal, or is the
/// pid 1 of a container and has no handler.
pub(crate) fn discards(id: u32, signal: i32) -> bool {
    let is_init = member(id).is_some_and(|member| member.pid == INIT_PID);
    // Only the main thread's mask counts. The threads of librdkafka block every signal.
    let read = |name: &str| fs::read_to_string(folder_of(id).join(name));
    let Ok(status) = read("status") else { return false };
    let is_ignored = mask_has(&status, "SigIgn:", signal) == Some(true);
    // During `sigwait`, the mask lacks the awaited signals.
    let is_in_sigwait = read("wchan").is_ok_and(|function| function.contains("sigtimedwait"));
    (is_init || is_ignored) && !awaits(&status, signal) && !is_in_sigwait
}

/// Whether a thread has a handler, or blocks the signal in order to receive it in another way.
fn awaits(status: &str, signal: i32) -> bool {
    ["SigCgt:", "SigBlk:"].into_iter().any(|field| mask_has(status, field, signal) != Some(false))
}

/// Whether a signal mask in a thread's status has this signal.
fn mask_has(status: &str, field: &str, signal: i32) -> Option<bool> {
    let digits = status.lines().find_map(|line| line.strip_prefix(field))?;
    let mask = u64::from_str_radix(digits.trim(), 16).ok()?;
    Some(mask & (1 << (signal - 1)) != 0)
}

/// The kernel's state code of the process with this folder in `/proc`.
pub(in crate::host::process) fn state_in(folder: &Path) -> Option<char> {
    let stat = fs::read_to_string(folder.join("stat")).ok()?;
    // The program name is in parentheses, and may contain more of them.
    let (_, fields) = stat.rsplit_once(')')?;
    fields.trim_start().chars().next()
}

impl Container {
    pub(super) fn register(self) -> Registration {
        let container = Arc::new(self);
        RUNNING.lock().insert(container.number, Arc::clone(&container));
        Registration(container)
    }

    pub(crate) fn main_id(&self) -> u32 {
        (self.number << PID_BITS) | INIT_PID
    }

    /// The ids of its live processes, without the relay.
    pub(crate) fn members(&self) -> Vec<u32> {
        self.pids().into_iter().map(|pid| id_beside(self.main_id(), pid)).collect()
    }

    /// Returns the number of processes that were signalled.
    pub(crate) fn signal_all(&self, signal: i32) -> usize {
        let pids = self.pids();
        // The others die with pid 1. If they died first, it could react, and exit by itself.
        if signal == KILL {
            return self.signal_main(signal).map_or(0, |()| pids.len());
        }
        let send = |pid: u32| match pid {
            INIT_PID => self.signal_main(signal),
            pid => self.relay.signal(pid, signal),
        };
        pids.into_iter().map(send).filter(Result::is_ok).count()
    }

    /// Only the engine can kill or stop pid 1, and it does so after this has returned. The exit
    /// status or the process's state is the receipt.
    pub(crate) fn signal_main(&self, signal: i32) -> io::Result<()> {
        if !self.folder(INIT_PID).exists() {
            return Err(rustix::io::Errno::SRCH.into());
        }
        if signal == KILL && self.is_killed.swap(true, Ordering::Relaxed) {
            return Ok(());
        }
        let needs_engine = [KILL, STOP].contains(&signal);
        if !needs_engine && self.relay.signal(INIT_PID, signal).is_ok() {
            return Ok(());
        }
        let number = signal.to_string();
        let options = KillContainerOptionsBuilder::new().signal(&number).build();
        let docker = self.docker.clone();
        let id = self.id.clone();
        self.runtime.spawn(async move {
            if let Err(error) = docker.kill_container(&id, Some(options)).await {
                tracing::debug!(%error, "cannot signal a container");
            }
        });
        Ok(())
    }

    fn pids(&self) -> Vec<u32> {
        let mut pids = numbered_entries(self.procfs.path());
        pids.retain(|pid| {
            let is_alive = !matches!(state_in(&self.folder(*pid)), None | Some('Z' | 'X'));
            is_alive && self.relay_pid.get() != Some(pid)
        });
        pids
    }

    fn folder(&self, pid: u32) -> PathBuf {
        self.procfs.path().join(pid.to_string())
    }
}

impl Member {
    pub(crate) fn folder(&self) -> PathBuf {
        self.container.folder(self.pid)
    }

    /// See [`Relay::open_files`]. Empty if it has exited.
    pub(crate) fn open_files(&self) -> String {
        self.container.relay.open_files(self.pid).unwrap_or_default()
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        RUNNING.lock().remove(&self.0.number);
        // It still runs if its start was cancelled.
        let _ = self.0.signal_main(KILL);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_handler_a_blocked_signal_or_an_unknown_status_keeps_the_grace_period() {
        let with_sigint_handler = "SigBlk:\t0000\nSigCgt:\t0002\n";
        assert!(!awaits(with_sigint_handler, Signal::TERM.as_raw()));
        assert!(awaits(with_sigint_handler, Signal::INT.as_raw()));
        for status in ["SigBlk:\t0000\nSigCgt:\t4002\n", "SigBlk:\t4000\nSigCgt:\t0000\n", ""] {
            assert!(awaits(status, Signal::TERM.as_raw()), "{status}");
        }
    }

    #[test]
    fn a_process_outside_a_container_discards_only_a_signal_that_it_ignores() {
        use std::io::Read;
        use std::process::{Command, Stdio};
        for (action, is_discarded) in [("''", true), ("true", false), ("-", false)] {
            let mut shell = Command::new("sh");
            shell.args(["-c", &format!("trap {action} TERM; echo; read line")]);
            let mut child = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("sh");
            child.stdout.as_mut().expect("a pipe").read_exact(&mut [0]).expect("a line");
            assert_eq!(discards(child.id(), Signal::TERM.as_raw()), is_discarded, "{action}");
            assert!(is_shell(child.id()) && !is_shell(std::process::id()));
            child.wait().expect("it exits at the end of its input");
        }
    }

    #[test]
    fn the_stop_signal_passes_a_shell_but_not_a_process_that_may_forward_it() {
        let children = |parent: u32| if parent < 3 { vec![parent + 1] } else { Vec::new() };
        assert_eq!(down_to_receivers(1, &|_| false, &children), [1]);
        assert_eq!(down_to_receivers(1, &|id| id == 1, &children), [1, 2]);
        assert_eq!(parent_of(std::process::id()), Some(std::os::unix::process::parent_id()));
    }

    #[test]
    fn a_child_is_in_the_container_of_its_parent() {
        assert_eq!(id_beside(4321, 7), 7);
        assert_eq!(id_beside((3 << PID_BITS) + 1, 7), (3 << PID_BITS) + 7);
        assert_eq!(folder_of(4321), Path::new("/proc/4321"));
    }
}
