//! Processes of workers: started by one thread that lives as long as the run, signalled by pidfd.
//! A command comes in; a child in its own process group, with its pipes and a pidfd, comes out.
//! It must never signal by number or name alone: a pidfd cannot hit a process that took the number.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{OnceLock, mpsc};
use std::thread;

use rustix::process::{
    Pid, PidfdFlags, Resource, Rlimit, Signal, getrlimit, pidfd_open, pidfd_send_signal, setrlimit,
};
use tokio::sync::oneshot;

use super::{EnvError, boxed, run_lock};
use crate::evidence::event::Exit;

/// Files that this program has open at most, where the system allows as many.
const FILES: u64 = 1 << 16;

/// A program to start.
#[derive(Debug, Clone)]
pub struct Program {
    pub command: Vec<String>,
    pub folder: PathBuf,
    pub env: BTreeMap<String, String>,
    /// The container image in which the command runs; without one it runs on this host.
    pub image: Option<String>,
}

impl Program {
    /// Most programs ask the environment for this folder; the command may name it for others.
    fn with_temporary_files_in(mut self, folder: &Path) -> Self {
        let folder = folder.display().to_string();
        for part in &mut self.command {
            *part = part.replace("{temporary}", &folder);
        }
        self.env.insert(String::from("TMPDIR"), folder);
        self
    }
}

/// Starts processes from one thread: the kernel's parent-death signal is bound to the *thread* that
/// started a child, so that thread must live until the last child is gone.
#[derive(Debug, Clone)]
pub struct Spawner {
    requests: mpsc::Sender<Request>,
    /// What containers of workers are known by.
    labels: BTreeMap<String, String>,
}

#[derive(Debug)]
struct Request {
    program: Program,
    reply: oneshot::Sender<io::Result<Started>>,
}

/// A process that was started, with its pipes.
pub struct Started {
    pub process: RunningProcess,
    pub stdin: Box<dyn io::Write + Send>,
    pub stdout: Box<dyn io::Read + Send>,
    pub stderr: Box<dyn io::Read + Send>,
}

impl fmt::Debug for Started {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Started").field(&self.process).finish()
    }
}

/// A process that is not reaped yet.
#[derive(Debug)]
pub struct RunningProcess {
    parent: Parent,
    pidfd: OwnedFd,
}

/// Who reaps a process.
#[derive(Debug)]
enum Parent {
    /// This program.
    Own(Child),
    /// The container engine, which tells how it ended.
    Engine { pid: u32, ended: oneshot::Receiver<Exit> },
}

/// Sends signals to one process, and never to another one that got its number.
#[derive(Debug)]
pub struct SignalHandle {
    pidfd: OwnedFd,
}

impl Spawner {
    /// Starts the spawner thread. It ends when the last handle to it is dropped.
    ///
    /// # Errors
    /// When no thread can be started.
    pub fn start() -> Result<Self, EnvError> {
        keep_inherited_files();
        let files = raise_files();
        let (requests, inbox) = mpsc::channel::<Request>();
        thread::Builder::new()
            .name(String::from("spawner"))
            .spawn(move || {
                for request in inbox {
                    let _ = request.reply.send(start(&request.program, files));
                }
            })
            .map_err(|e| EnvError::new("cannot start the spawner thread", e))?;
        Ok(Self { requests, labels: BTreeMap::new() })
    }

    /// Makes workers the run's that has these labels: their containers carry them, and their
    /// temporary files go with the run.
    pub fn labelled(self, labels: BTreeMap<String, String>) -> Self {
        Self { labels, ..self }
    }

    /// Starts a program.
    ///
    /// # Errors
    /// When it cannot be started; the error names the command.
    pub async fn spawn(&self, program: Program) -> Result<Started, EnvError> {
        if let Some(image) = &program.image {
            return boxed::start(&program, image, &self.labels).await;
        }
        let program = program.with_temporary_files_in(&run_lock::scratch_of(&self.labels));
        let what = format!("cannot start {}", program.command.join(" "));
        let (reply, answer) = oneshot::channel();
        let request = Request { program, reply };
        self.requests
            .send(request)
            .map_err(|_| EnvError::new(&what, "the spawner thread has stopped"))?;
        answer
            .await
            .map_err(|_| EnvError::new(&what, "the spawner thread has stopped"))?
            .map_err(|e| EnvError::new(&what, e))
    }
}

/// Files and sockets that the runner itself was started with are not for its workers: a worker must
/// hold no connection that it did not make.
fn keep_inherited_files() {
    let Ok(entries) = std::fs::read_dir("/proc/self/fd") else { return };
    let numbers = entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    for number in numbers.filter(|number| *number > 2) {
        close_on_exec(number);
    }
}

#[expect(unsafe_code, reason = "a file that was inherited has no owner in this program")]
fn close_on_exec(number: std::os::fd::RawFd) {
    // SAFETY: the number was open a moment ago and is only borrowed for one call. If it was closed
    // meanwhile (the directory that is being read is such a one), the call fails and does nothing;
    // if it was opened again by this program, it carries the flag already.
    let file = unsafe { std::os::fd::BorrowedFd::borrow_raw(number) };
    let _ = rustix::io::fcntl_setfd(file, rustix::io::FdFlags::CLOEXEC);
}

/// Lets this program have more files than most shells allow: each connection of a worker takes two,
/// and one worker's leak is not to be everybody's. Gives the limit that workers start with.
fn raise_files() -> Rlimit {
    static GIVEN: OnceLock<Rlimit> = OnceLock::new();
    *GIVEN.get_or_init(|| {
        let given = getrlimit(Resource::Nofile);
        let most = given.maximum.unwrap_or(FILES).min(FILES);
        if given.current.is_some_and(|current| current < most) {
            let _ = setrlimit(Resource::Nofile, Rlimit { current: Some(most), ..given });
        }
        given
    })
}

fn start(program: &Program, files: Rlimit) -> io::Result<Started> {
    let (name, arguments) = program
        .command
        .split_first()
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "the command is empty"))?;
    let mut command = Command::new(name);
    command
        .args(arguments)
        .current_dir(&program.folder)
        .envs(&program.env)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0);
    die_with_parent(&mut command, files);
    let mut child = command.spawn()?;
    let pid = Pid::from_child(&child);
    let pipes = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let (Some(stdin), Some(stdout), Some(stderr)) = pipes else {
        return Err(io::Error::other("a pipe to the child process is missing"));
    };
    // The child is not reaped yet, so its number is still its own.
    let pidfd = pidfd_open(pid, PidfdFlags::empty())?;
    Ok(Started {
        process: RunningProcess { parent: Parent::Own(child), pidfd },
        stdin: Box::new(stdin),
        stdout: Box::new(stdout),
        stderr: Box::new(stderr),
    })
}

#[expect(unsafe_code, reason = "pre_exec has no safe form; the closure only makes system calls")]
fn die_with_parent(command: &mut Command, files: Rlimit) {
    let runner = std::process::id();
    let arm = move || {
        nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGKILL)?;
        // The runner may have died between fork and prctl; then nobody would ever send the signal.
        if nix::unistd::getppid().as_raw() != runner.cast_signed() {
            return Err(io::Error::other("the runner has exited"));
        }
        setrlimit(Resource::Nofile, files)?;
        Ok(())
    };
    // SAFETY: between fork and exec only async-signal-safe system calls (prctl, getppid,
    // setrlimit) are made, and nothing is allocated unless one of them fails.
    unsafe {
        command.pre_exec(arm);
    }
}

impl RunningProcess {
    /// A process that the container engine has started, and of whose end it will tell.
    pub(super) fn in_container(pid: u32, ended: oneshot::Receiver<Exit>) -> io::Result<Self> {
        let known = Pid::from_raw(pid.cast_signed()).ok_or(io::ErrorKind::InvalidInput)?;
        let pidfd = pidfd_open(known, PidfdFlags::empty())?;
        Ok(Self { parent: Parent::Engine { pid, ended }, pidfd })
    }

    /// The kernel's process id.
    pub fn pid(&self) -> u32 {
        match &self.parent {
            Parent::Own(child) => child.id(),
            Parent::Engine { pid, .. } => *pid,
        }
    }

    /// A second handle for signals.
    ///
    /// # Errors
    /// When the file descriptor cannot be duplicated.
    pub fn signal_handle(&self) -> io::Result<SignalHandle> {
        Ok(SignalHandle { pidfd: self.pidfd.try_clone()? })
    }

    /// Waits until the process has ended and reaps it.
    ///
    /// # Errors
    /// When its wait status cannot be had.
    pub async fn wait(self) -> io::Result<Exit> {
        let mut child = match self.parent {
            Parent::Own(child) => child,
            Parent::Engine { ended, .. } => return ended.await.map_err(io::Error::other),
        };
        let status =
            tokio::task::spawn_blocking(move || child.wait()).await.map_err(io::Error::other)??;
        match (status.code(), status.signal()) {
            (Some(code), _) => Ok(Exit::Code(code)),
            (None, Some(signal)) => Ok(Exit::Signal(signal)),
            (None, None) => {
                Err(io::Error::other(format!("wait status {status} has no exit code or signal")))
            }
        }
    }
}

impl SignalHandle {
    /// Sends SIGKILL.
    ///
    /// # Errors
    /// When the process has already been reaped.
    pub fn kill(&self) -> io::Result<()> {
        Ok(pidfd_send_signal(self.pidfd.as_fd(), Signal::KILL)?)
    }

    /// Sends SIGTERM.
    ///
    /// # Errors
    /// When the process has already been reaped.
    pub fn terminate(&self) -> io::Result<()> {
        Ok(pidfd_send_signal(self.pidfd.as_fd(), Signal::TERM)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str) -> Program {
        Program {
            command: vec![String::from("sh"), String::from("-c"), script.to_owned()],
            folder: std::env::temp_dir(),
            env: BTreeMap::new(),
            image: None,
        }
    }

    #[tokio::test]
    async fn a_kill_is_seen_in_the_wait_status() {
        let spawner = Spawner::start().expect("a spawner");
        let started = spawner.spawn(shell("read line")).await.expect("started");
        started.process.signal_handle().expect("a handle").kill().expect("sent");
        assert_eq!(started.process.wait().await.expect("reaped"), Exit::Signal(9));
    }

    #[tokio::test]
    async fn an_exit_code_is_seen_too() {
        let spawner = Spawner::start().expect("a spawner");
        let started = spawner.spawn(shell("exit 7")).await.expect("started");
        assert_eq!(started.process.wait().await.expect("reaped"), Exit::Code(7));
    }

    #[tokio::test]
    async fn a_worker_does_not_inherit_a_socket_of_the_runner() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("bound");
        let number = std::os::fd::AsRawFd::as_raw_fd(&listener);
        rustix::io::fcntl_setfd(&listener, rustix::io::FdFlags::empty()).expect("inheritable");
        let spawner = Spawner::start().expect("a spawner");
        let program = shell(&format!("test ! -e /proc/self/fd/{number}"));
        let started = spawner.spawn(program).await.expect("started");
        assert_eq!(started.process.wait().await.expect("reaped"), Exit::Code(0));
    }

    #[tokio::test]
    async fn a_program_that_does_not_exist_is_named() {
        let spawner = Spawner::start().expect("a spawner");
        let program = Program { command: vec![String::from("/no/such/worker")], ..shell("") };
        let error = spawner.spawn(program).await.expect_err("not there");
        assert!(error.to_string().contains("/no/such/worker"), "{error}");
    }
}
