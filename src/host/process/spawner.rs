//! Spawns worker processes, on the host or in a container, signals them and waits for their exit.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, OnceLock, Weak, mpsc};
use std::{fmt, io, thread};

use parking_lot::Mutex;
use rustix::process::{
    Pid, PidfdFlags, Resource, Rlimit, Signal, getrlimit, pidfd_open, pidfd_send_signal, setrlimit,
};
use tokio::sync::oneshot;

use super::container::processes::{Container, Registration};
use super::container::{self, ContainerTemplate};
use super::network::ClosedNetwork;
use super::tag::{TAG_VARIABLE, TagNumber};
use crate::evidence::event::Exit;
use crate::evidence::secrets::redact;
use crate::host::env::{EnvError, run_lock};

/// The runner's limit of open files, if the hard limit allows it.
const MAX_OPEN_FILES: u64 = 1 << 16;

/// The names of the runner's own variables that no process inherits.
static WITHHELD: Mutex<Vec<OsString>> = Mutex::new(Vec::new());

/// Keeps the processes that start from now on from inheriting any variable with this secret. One
/// that merely has the letters of a simple password, such as a path, is inherited.
pub(crate) fn withhold(secret: &str) {
    let has_secret = |value: &str| {
        value.trim() == secret || value.contains(secret) && !redact(value).contains(secret)
    };
    let variables = std::env::vars_os().filter(|(_, value)| has_secret(&value.to_string_lossy()));
    WITHHELD.lock().extend(variables.map(|(name, _)| name));
}

/// The command line and environment of a process to spawn.
#[derive(Debug, Clone)]
pub struct ProcessSpec {
    pub command: Vec<String>,
    /// The working directory.
    pub(crate) folder: PathBuf,
    pub env: BTreeMap<String, String>,
    /// The container image in which the command runs. Without one, it runs on the host.
    pub(crate) image: Option<String>,
    /// Without one, it can connect to any address.
    pub(crate) network: Option<ClosedNetwork>,
}

impl ProcessSpec {
    /// Sets `TMPDIR`. For a program that ignores it, the command can contain `{temporary}`.
    fn with_temporary_files_in(mut self, folder: &Path) -> Self {
        let folder = folder.display().to_string();
        for argument in &mut self.command {
            *argument = argument.replace("{temporary}", &folder);
        }
        self.env.insert(String::from("TMPDIR"), folder);
        self
    }
}

/// Spawns all host processes from one thread. The kernel sends the parent-death signal when the
/// *thread* that spawned a child exits, so that thread must outlive every child.
#[derive(Debug, Clone)]
pub(crate) struct Spawner {
    requests: mpsc::Sender<SpawnRequest>,
    /// The run's labels.
    labels: BTreeMap<String, String>,
    /// For processes that are about to start, by their tag.
    templates: Arc<Mutex<BTreeMap<String, ContainerTemplate>>>,
}

#[derive(Debug)]
struct SpawnRequest {
    program: ProcessSpec,
    tag_number: Option<TagNumber>,
    reply: oneshot::Sender<io::Result<SpawnedProcess>>,
}

/// A new process and its standard streams.
pub(crate) struct SpawnedProcess {
    pub process: RunningProcess,
    pub stdin: Box<dyn io::Write + Send>,
    pub stdout: Box<dyn io::Read + Send>,
    pub stderr: Box<dyn io::Read + Send>,
}

impl fmt::Debug for SpawnedProcess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SpawnedProcess").field(&self.process).finish()
    }
}

/// A process that has not been reaped yet.
#[derive(Debug)]
pub(crate) struct RunningProcess {
    parent: Parent,
}

/// The parent that reaps a process.
#[derive(Debug)]
enum Parent {
    Runner {
        child: Child,
        pidfd: OwnedFd,
    },
    /// The container engine, which reports the exit status.
    Engine {
        registration: Registration,
        exit: oneshot::Receiver<Exit>,
    },
}

/// Signals one process through its pidfd or its container, and so never one that reused the pid.
/// Sending fails once the process has been reaped.
#[derive(Debug)]
pub(crate) struct SignalHandle {
    target: SignalTarget,
}

#[derive(Debug)]
enum SignalTarget {
    Pidfd(OwnedFd),
    Container(Weak<Container>),
}

impl Spawner {
    /// Starts the spawner thread, which exits when the last clone of the spawner is dropped.
    pub(crate) fn start() -> Result<Self, EnvError> {
        close_inherited_files_on_exec();
        let file_limit = raise_open_file_limit();
        let (requests, receiver) = mpsc::channel::<SpawnRequest>();
        thread::Builder::new()
            .name(String::from("spawner"))
            .spawn(move || {
                for SpawnRequest { program, tag_number, reply } in receiver {
                    let _ = reply.send(spawn_on_host(&program, file_limit, tag_number));
                }
            })
            .map_err(|e| EnvError::new("cannot start the spawner thread", e))?;
        Ok(Self { requests, labels: BTreeMap::new(), templates: Arc::default() })
    }

    /// Assigns workers to the run with these labels, so that their containers and temporary files
    /// are removed with that run.
    pub(crate) fn with_labels(self, labels: BTreeMap<String, String>) -> Self {
        Self { labels, ..self }
    }

    /// The directory for temporary files, which is removed with the run.
    pub(crate) fn temp_folder(&self) -> PathBuf {
        run_lock::temp_folder_of(&self.labels)
    }

    /// Sets the template for the container of the next process that is spawned with this tag.
    pub(crate) fn set_template(&self, tag: String, template: ContainerTemplate) {
        self.templates.lock().insert(tag, template);
    }

    /// Starts the program in a container if it has an image, or else in a new process group.
    pub(crate) async fn spawn(&self, program: ProcessSpec) -> Result<SpawnedProcess, EnvError> {
        let run = self.labels.get(run_lock::LABEL_RUN).map_or("", String::as_str);
        let tag = program.env.get(TAG_VARIABLE);
        let tag_number = tag.map(|tag| TagNumber::issue(run, tag));
        if let Some(image) = &program.image {
            let template = tag.and_then(|tag| self.templates.lock().remove(tag));
            return Box::pin(container::spawn(&program, image, &self.labels, template)).await;
        }
        let program = program.with_temporary_files_in(&self.temp_folder());
        // The error reaches the reports, and an argument can be a password.
        let executable = program.command.first().map_or("", String::as_str);
        let context = format!("cannot start {executable}");
        let thread_stopped = || EnvError::new(&context, "the spawner thread has stopped");
        let (reply, response) = oneshot::channel();
        let request = SpawnRequest { program, tag_number, reply };
        self.requests.send(request).map_err(|_| thread_stopped())?;
        let spawned = response.await.map_err(|_| thread_stopped())?;
        spawned.map_err(|e| EnvError::new(&context, e))
    }
}

/// Keeps workers from inheriting the files and sockets that the runner itself inherited. A worker
/// must hold only connections that it opened.
fn close_inherited_files_on_exec() {
    let Ok(entries) = std::fs::read_dir("/proc/self/fd") else { return };
    let fds = entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    for fd in fds.filter(|fd| *fd > 2) {
        close_on_exec(fd);
    }
}

#[expect(unsafe_code, reason = "a file that was inherited has no owner in this program")]
fn close_on_exec(fd: std::os::fd::RawFd) {
    // SAFETY: the descriptor was open a moment ago and is borrowed for one call. If it has been
    // closed since, the call fails and does nothing. If this program has reused the number, the new
    // descriptor already has the flag.
    let file = unsafe { std::os::fd::BorrowedFd::borrow_raw(fd) };
    let _ = rustix::io::fcntl_setfd(file, rustix::io::FdFlags::CLOEXEC);
}

/// Raises the runner's limit and returns the original one, which workers get. Each proxied
/// connection takes two descriptors, and one worker's connection leak must not affect the others.
fn raise_open_file_limit() -> Rlimit {
    static ORIGINAL: OnceLock<Rlimit> = OnceLock::new();
    *ORIGINAL.get_or_init(|| {
        let original = getrlimit(Resource::Nofile);
        let raised = original.maximum.unwrap_or(MAX_OPEN_FILES).min(MAX_OPEN_FILES);
        if original.current.is_some_and(|current| current < raised) {
            let _ = setrlimit(Resource::Nofile, Rlimit { current: Some(raised), ..original });
        }
        original
    })
}

fn spawn_on_host(
    program: &ProcessSpec,
    file_limit: Rlimit,
    tag_number: Option<TagNumber>,
) -> io::Result<SpawnedProcess> {
    let (executable, arguments) = program
        .command
        .split_first()
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "the command is empty"))?;
    let mut command = Command::new(executable);
    for name in WITHHELD.lock().iter() {
        command.env_remove(name);
    }
    command
        .args(arguments)
        .current_dir(&program.folder)
        .envs(&program.env)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0);
    set_up_child(&mut command, file_limit, tag_number);
    let mut child = match program.network.clone() {
        Some(network) => network.spawn(&mut command)?,
        None => command.spawn()?,
    };
    let pid = Pid::from_child(&child);
    let pipes = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let (Some(stdin), Some(stdout), Some(stderr)) = pipes else {
        return Err(io::Error::other("a pipe to the child process is missing"));
    };
    // The child has not been reaped, so its pid cannot have been reused.
    let pidfd = pidfd_open(pid, PidfdFlags::empty())?;
    Ok(SpawnedProcess {
        process: RunningProcess { parent: Parent::Runner { child, pidfd } },
        stdin: Box::new(stdin),
        stdout: Box::new(stdout),
        stderr: Box::new(stderr),
    })
}

/// Makes the kernel kill the child when the runner exits, and sets the child's limits.
#[expect(unsafe_code, reason = "pre_exec has no safe form; the closure only makes system calls")]
fn set_up_child(command: &mut Command, file_limit: Rlimit, tag_number: Option<TagNumber>) {
    let runner_pid = std::process::id();
    let before_exec = move || {
        nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGKILL)?;
        // If the runner exited between fork and prctl, the signal would never be sent.
        if nix::unistd::getppid().as_raw() != runner_pid.cast_signed() {
            return Err(io::Error::other("the runner has exited"));
        }
        setrlimit(Resource::Nofile, file_limit)?;
        if let Some(TagNumber(number)) = tag_number {
            // Under a hard limit, the tag is only in the environment.
            let _ = setrlimit(Resource::Locks, Rlimit { current: Some(number), maximum: None });
        }
        Ok(())
    };
    // SAFETY: between fork and exec only async-signal-safe system calls (prctl, getppid,
    // setrlimit) are made, and nothing is allocated unless one of them fails.
    unsafe {
        command.pre_exec(before_exec);
    }
}

impl RunningProcess {
    /// A process that the container engine started. `exit` delivers its exit status.
    pub(super) fn in_container(registration: Registration, exit: oneshot::Receiver<Exit>) -> Self {
        Self { parent: Parent::Engine { registration, exit } }
    }

    /// For a process in a container, this is an id above all pids, which only ackproof knows.
    pub(crate) fn pid(&self) -> u32 {
        match &self.parent {
            Parent::Runner { child, .. } => child.id(),
            Parent::Engine { registration, .. } => registration.0.main_id(),
        }
    }

    /// A handle that can signal the process while another task waits for it.
    pub(crate) fn signal_handle(&self) -> io::Result<SignalHandle> {
        let target = match &self.parent {
            Parent::Runner { pidfd, .. } => SignalTarget::Pidfd(pidfd.try_clone()?),
            Parent::Engine { registration, .. } => {
                SignalTarget::Container(Arc::downgrade(&registration.0))
            }
        };
        Ok(SignalHandle { target })
    }

    /// Waits until the process has exited, and reaps it.
    pub(crate) async fn wait(self) -> io::Result<Exit> {
        let mut child = match self.parent {
            Parent::Runner { child, .. } => child,
            Parent::Engine { exit, registration: _until_exit } => {
                return exit.await.map_err(io::Error::other);
            }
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
    pub(crate) fn kill(&self) -> io::Result<()> {
        self.send(Signal::KILL)
    }

    /// Sends SIGTERM.
    pub(crate) fn terminate(&self) -> io::Result<()> {
        self.send(Signal::TERM)
    }

    fn send(&self, signal: Signal) -> io::Result<()> {
        match &self.target {
            SignalTarget::Pidfd(pidfd) => Ok(pidfd_send_signal(pidfd.as_fd(), signal)?),
            SignalTarget::Container(container) => {
                container.upgrade().ok_or(rustix::io::Errno::SRCH)?.signal_main(signal.as_raw())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::process::tree;

    fn shell(script: &str) -> ProcessSpec {
        ProcessSpec {
            command: vec![String::from("sh"), String::from("-c"), script.to_owned()],
            folder: std::env::temp_dir(),
            env: BTreeMap::new(),
            image: None,
            network: None,
        }
    }

    #[tokio::test]
    async fn wait_returns_the_signal_of_a_killed_process() {
        let spawner = Spawner::start().expect("a spawner");
        let started = spawner.spawn(shell("read line")).await.expect("started");
        started.process.signal_handle().expect("a handle").kill().expect("sent");
        assert_eq!(started.process.wait().await.expect("reaped"), Exit::Signal(9));
    }

    #[tokio::test]
    async fn wait_returns_the_exit_code() {
        let spawner = Spawner::start().expect("a spawner");
        let started = spawner.spawn(shell("exit 7")).await.expect("started");
        assert_eq!(started.process.wait().await.expect("reaped"), Exit::Code(7));
    }

    #[tokio::test]
    async fn a_worker_does_not_inherit_a_socket_of_the_runner() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("bound");
        let fd = std::os::fd::AsRawFd::as_raw_fd(&listener);
        rustix::io::fcntl_setfd(&listener, rustix::io::FdFlags::empty()).expect("inheritable");
        let spawner = Spawner::start().expect("a spawner");
        let program = shell(&format!("test ! -e /proc/self/fd/{fd}"));
        let started = spawner.spawn(program).await.expect("started");
        assert_eq!(started.process.wait().await.expect("reaped"), Exit::Code(0));
    }

    #[tokio::test]
    async fn a_child_keeps_its_tag_without_its_environment_and_session() {
        let run = format!("detached-{}", std::process::id());
        let labels = BTreeMap::from([(run_lock::LABEL_RUN.to_owned(), run.clone())]);
        let spawner = Spawner::start().expect("a spawner").with_labels(labels);
        let kills: [&dyn Fn(); 2] = [&|| _ = tree::kill(&run), &|| tree::kill_run(&run)];
        for kill in kills {
            let mut program = shell("env -i setsid sh -c 'echo; exec /bin/sleep 1000' &");
            program.env.insert(TAG_VARIABLE.to_owned(), run.clone());
            let mut started = spawner.spawn(program).await.expect("started");
            started.stdout.read_exact(&mut [0]).expect("a line");
            started.process.wait().await.expect("reaped");
            assert_eq!(tree::members(&run).len(), 1);
            kill();
            assert_eq!(started.stdout.read(&mut [0]).expect("the end of its output"), 0);
            while !tree::members(&run).is_empty() {
                thread::yield_now();
            }
        }
    }

    #[tokio::test]
    async fn a_variable_with_a_withheld_secret_is_not_inherited() {
        withhold(&std::env::var("CARGO_PKG_DESCRIPTION").expect("Cargo sets it"));
        let spawner = Spawner::start().expect("a spawner");
        let program = shell(r#"test -z "$CARGO_PKG_DESCRIPTION" && test -n "$CARGO_PKG_NAME""#);
        let started = spawner.spawn(program).await.expect("started");
        assert_eq!(started.process.wait().await.expect("reaped"), Exit::Code(0));
    }

    #[tokio::test]
    async fn the_error_names_a_missing_program() {
        let spawner = Spawner::start().expect("a spawner");
        let program = ProcessSpec { command: vec![String::from("/no/such/worker")], ..shell("") };
        let error = spawner.spawn(program).await.expect_err("not there");
        assert!(error.to_string().contains("/no/such/worker"), "{error}");
    }
}
