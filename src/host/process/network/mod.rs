//! Closes the network of a process and all its descendants, without privileges. They can reach
//! only the sockets of the run, and the addresses that the user has allowed.
//!
//! `seccomp` pauses each call that has a destination, `request` reads that, `policy` decides, and
//! `supervisor` responds. It guards against accidents: a hostile program could change the address
//! after it has been read.

mod names;
mod own_servers;
mod policy;
mod request;
mod response;
pub(super) mod seccomp;
pub(super) mod supervisor;
#[cfg(test)]
mod tests;

use std::fmt;
use std::fs::File;
use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use rustix::net::{SendAncillaryBuffer, SendAncillaryMessage, SendFlags, sendmsg};

use super::relay;
use crate::names::address::Address;

/// What one process may reach besides the run.
#[derive(Debug, Clone)]
pub(crate) struct ClosedNetwork {
    pub(crate) reach: Vec<Address>,
    /// These are refused too, but the user has declared them unimportant.
    pub(crate) ignored: Vec<Address>,
    pub(crate) observer: Arc<dyn Observer>,
}

/// Learns of each decision before the process does.
pub(crate) trait Observer: fmt::Debug + Send + Sync {
    /// `program` is the name of the executable that has asked.
    fn note_refused(&self, address: &Address, program: &str, is_ignored: bool);
    /// The address has led to a server of the run.
    fn note_own(&self, address: &Address);
}

#[derive(Debug, thiserror::Error)]
#[error(
    "cannot close the service's network, because {0}; to let it reach every address, even a real \
     one, pass `--reach any`, or set `reach: [any]`"
)]
pub(crate) struct CannotClose(#[from] Unsupported);

#[derive(Debug, thiserror::Error)]
pub(crate) enum Unsupported {
    #[error("a seccomp filter cannot be installed: {0}")]
    Filter(io::Error),
    #[error("the kernel is older than Linux 5.9")]
    OldKernel,
    #[error("a child's memory cannot be read, as with `kernel.yama.ptrace_scope` above 1: {0}")]
    Memory(io::Error),
}

/// Tries on a short process whether this machine can close a network.
pub(crate) fn check_support() -> Result<(), Unsupported> {
    let mut command = Command::new("sh");
    command.args(["-c", "read line"]).stdin(Stdio::piped());
    let (mut child, listener) = spawn_filtered(&mut command).map_err(Unsupported::Filter)?;
    let memory = File::open(format!("/proc/{}/mem", child.id()));
    let is_supported = response::is_supported(listener.as_fd());
    // This closes its input first.
    let _ = child.wait();
    memory.map_err(Unsupported::Memory)?;
    if is_supported { Ok(()) } else { Err(Unsupported::OldKernel) }
}

impl ClosedNetwork {
    /// Starts a command on the host.
    pub(super) fn spawn(self, command: &mut Command) -> io::Result<Child> {
        let (mut child, listener) = spawn_filtered(command)?;
        let source = supervisor::Source::Host(seccomp::Receiver::new(listener));
        if let Err(error) = supervisor::start(source, self) {
            let _ = child.kill().and_then(|()| child.wait());
            return Err(error);
        }
        Ok(child)
    }
}

/// Returns the child and its filter's listener. The child adopts its orphans, like the first
/// process of a container, because Yama lets the runner read only its own descendants.
#[expect(unsafe_code, reason = "pre_exec has no safe form; the closure only makes system calls")]
fn spawn_filtered(command: &mut Command) -> io::Result<(Child, OwnedFd)> {
    let (runner_end, child_end) = UnixStream::pair()?;
    let before_exec = move || {
        nix::sys::prctl::set_child_subreaper(true)?;
        let listener = seccomp::install()?;
        let descriptors = [listener.as_fd()];
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut control = SendAncillaryBuffer::new(&mut space);
        control.push(SendAncillaryMessage::ScmRights(&descriptors));
        // The filter lets a call with this flag pass.
        let message = [IoSlice::new(&relay::EMPTY_MESSAGE)];
        sendmsg(&child_end, &message, &mut control, SendFlags::NOSIGNAL)?;
        Ok(())
    };
    // SAFETY: between fork and exec, only system calls are made, and nothing is allocated.
    let child = unsafe { command.pre_exec(before_exec) }.spawn()?;
    let listener = relay::receive(&runner_end)?.descriptor;
    Ok((child, listener.ok_or_else(|| io::Error::other("too many files are open"))?))
}
