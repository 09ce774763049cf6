//! Runs a worker in a container, and gives it pipes and a pidfd like a process on the host. The
//! pidfd refers to the worker itself, so signals reach the process that holds the connections.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use bollard::Docker;
use bollard::container::{AttachContainerResults, LogOutput};
use bollard::errors::Error;
use bollard::models::{ContainerCreateBody, ContainerWaitResponse};
use bollard::query_parameters::{
    AttachContainerOptionsBuilder, CreateContainerOptions, RemoveContainerOptionsBuilder,
    StartContainerOptions, WaitContainerOptionsBuilder,
};
use futures_util::{Stream, StreamExt};
use tokio::io::AsyncWriteExt;
use tokio::sync::{OnceCell, oneshot};

use super::spawner::{ProcessSpec, RunningProcess, SpawnedProcess};
use super::tree;
use crate::env::EnvError;
use crate::env::docker::DockerConnection;
use crate::env::docker::queries::inspect;
use crate::evidence::event::Exit;
use crate::evidence::secrets::redact_log;
use crate::wait::{self, PollOutcome};

/// How long the container runtime may take to execute the worker.
const EXEC_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How much of a failed worker's output an error shows.
const OUTPUT_TAIL_BYTES: usize = 2000;
/// The engine reports death by a signal as this exit code plus the signal's number.
const SIGNAL_EXIT_BASE: i64 = 128;
const MAX_SIGNAL: i64 = 64;
pub(super) const PID_NAMESPACE_ADVICE: &str = "an image worker needs an engine on this host \
    without `userns-remap`; if ackproof runs in a container, start it with `--pid host`";

/// The settings of a container that a [`ProcessSpec`] lacks, such as its network and its mounts.
#[derive(Debug, Clone, Default)]
pub(crate) struct ContainerTemplate(pub ContainerCreateBody);

/// Starts the program in a container as the current user, so that the runner can see its sockets
/// and signal it. It is on the host's network, unless the template names another. The engine
/// removes the container when the process exits, even if the runner is gone by then.
pub(super) async fn spawn(
    program: &ProcessSpec,
    image: &str,
    labels: &BTreeMap<String, String>,
    template: ContainerTemplate,
) -> Result<SpawnedProcess, EnvError> {
    let context = format!("cannot start a worker from image {image}");
    let failed = |e: Error| EnvError::new(&context, e);
    let docker = DockerConnection::open().await?.docker;
    let config = container_config(program, image, labels, container_user(&docker).await, template);
    let created = docker.create_container(None::<CreateContainerOptions>, config).await;
    let id = created.map_err(failed)?.id;
    // The engine forgets the exit status with the container, so the wait begins before the start.
    let exit = watch_exit(docker.clone(), id.clone());
    let streams =
        AttachContainerOptionsBuilder::new().stream(true).stdin(true).stdout(true).stderr(true);
    let attached = docker.attach_container(&id, Some(streams.build())).await.map_err(failed)?;
    match start_container(program, &docker, &id, exit).await {
        Ok(process) => connect_pipes(process, attached).map_err(|e| EnvError::new(&context, e)),
        Err(reason) => {
            let output = remove_and_read_output(&docker, &id, attached).await;
            Err(EnvError::new(&context, format!("{reason}{output}")))
        }
    }
}

/// Returns a channel that delivers the exit status once the container has been removed.
fn watch_exit(docker: Docker, id: String) -> oneshot::Receiver<Exit> {
    let until_removed = WaitContainerOptionsBuilder::new().condition("removed").build();
    let (sender, receiver) = oneshot::channel();
    tokio::spawn(async move {
        let _ = sender.send(exit_status(docker.wait_container(&id, Some(until_removed))).await);
    });
    receiver
}

/// Starts the container, and returns its process once that has executed the worker.
async fn start_container(
    program: &ProcessSpec,
    docker: &Docker,
    id: &str,
    exit: oneshot::Receiver<Exit>,
) -> Result<RunningProcess, Box<dyn std::error::Error + Send + Sync>> {
    docker.start_container(id, None::<StartContainerOptions>).await?;
    let state = inspect(docker, id).await?.state;
    let pid = state.and_then(|state| state.pid).and_then(|pid| u32::try_from(pid).ok());
    let pid = pid.filter(|pid| *pid > 0).ok_or("the container exited immediately")?;
    let process = RunningProcess::in_container(pid, exit).map_err(|e| {
        format!("process {pid} has exited or is not visible ({e}); {PID_NAMESPACE_ADVICE}")
    })?;
    await_worker_tag(program, pid).await?;
    Ok(process)
}

/// Removes a container that failed, and returns the end of its output as a suffix for the error.
async fn remove_and_read_output(
    docker: &Docker,
    id: &str,
    attached: AttachContainerResults,
) -> String {
    let force = RemoveContainerOptionsBuilder::new().force(true).build();
    // The container may already be gone. In both cases its output stream ends.
    let _ = docker.remove_container(id, Some(force)).await;
    let mut tail = String::new();
    let mut output = attached.output;
    while let Some(Ok(chunk)) = output.next().await {
        tail.push_str(&chunk.to_string());
        let surplus = tail.len().saturating_sub(OUTPUT_TAIL_BYTES);
        tail.drain(..tail.ceil_char_boundary(surplus));
    }
    match tail.trim() {
        "" => String::new(),
        tail => format!("; output: {}", redact_log(tail)),
    }
}

/// The current user's `UID:GID` inside a container. A rootless engine maps its own user to root.
pub(crate) async fn container_user(docker: &Docker) -> String {
    static ROOTLESS: OnceCell<bool> = OnceCell::const_new();
    let rootless = ROOTLESS.get_or_init(|| async {
        let options = docker.info().await.ok().and_then(|info| info.security_options);
        options.unwrap_or_default().contains(&String::from("name=rootless"))
    });
    if *rootless.await {
        return String::from("0:0");
    }
    format!("{}:{}", nix::unistd::getuid(), nix::unistd::getgid())
}

fn container_config(
    program: &ProcessSpec,
    image: &str,
    labels: &BTreeMap<String, String>,
    user: String,
    template: ContainerTemplate,
) -> ContainerCreateBody {
    let ContainerTemplate(mut base) = template;
    let mut host_config = base.host_config.take().unwrap_or_default();
    host_config.network_mode.get_or_insert_with(|| String::from("host"));
    host_config.auto_remove = Some(true);
    base.labels.get_or_insert_default().extend(labels.clone());
    let env = program.env.iter().map(|(name, value)| format!("{name}={value}"));
    ContainerCreateBody {
        image: Some(image.to_owned()),
        cmd: (!program.command.is_empty()).then(|| program.command.clone()),
        env: Some(env.collect()),
        user: Some(user),
        open_stdin: Some(true),
        // Closes the worker's standard input when the runner exits.
        stdin_once: Some(true),
        attach_stdin: Some(true),
        attach_stdout: Some(true),
        attach_stderr: Some(true),
        host_config: Some(host_config),
        ..base
    }
}

async fn exit_status(responses: impl Stream<Item = Result<ContainerWaitResponse, Error>>) -> Exit {
    let mut responses = std::pin::pin!(responses);
    let code = match responses.next().await {
        Some(Ok(response)) => response.status_code,
        Some(Err(Error::DockerContainerWaitError { code, .. })) => code,
        Some(Err(_)) | None => -1,
    };
    let to_i32 = |number: i64| i32::try_from(number).unwrap_or(-1);
    match code - SIGNAL_EXIT_BASE {
        signal @ 1..=MAX_SIGNAL => Exit::Signal(to_i32(signal)),
        _ => Exit::Code(to_i32(code)),
    }
}

/// Waits until the pid belongs to the worker. At first it is the container runtime's. If the engine
/// is in another pid namespace, it can belong to any process.
async fn await_worker_tag(program: &ProcessSpec, pid: u32) -> Result<(), wait::WaitError> {
    let tag = program.env.get(tree::TAG_VARIABLE).cloned().unwrap_or_default();
    let goal = format!("process {pid} to become the worker");
    wait::until(&goal, Instant::now() + EXEC_TIMEOUT, POLL_INTERVAL, || async {
        if tree::has_tag(pid, &tag) {
            return PollOutcome::Done(());
        }
        PollOutcome::NotYet(format!(
            "the process lacks the worker's marker variable; {PID_NAMESPACE_ADVICE}"
        ))
    })
    .await
}

/// Splits the engine's multiplexed connection into three pipes.
fn connect_pipes(
    process: RunningProcess,
    attached: AttachContainerResults,
) -> io::Result<SpawnedProcess> {
    let AttachContainerResults { mut output, mut input } = attached;
    let (stdin, mut stdin_reader) = pipe()?;
    let (stdout, mut stdout_writer) = pipe()?;
    let (stderr, mut stderr_writer) = pipe()?;
    tokio::spawn(async move {
        let _ = tokio::io::copy(&mut stdin_reader, &mut input).await;
        let _ = input.shutdown().await;
    });
    tokio::spawn(async move {
        while let Some(Ok(chunk)) = output.next().await {
            let is_stderr = matches!(chunk, LogOutput::StdErr { .. });
            let writer = if is_stderr { &mut stderr_writer } else { &mut stdout_writer };
            // If one of the pipes is closed, the other may still have a reader.
            let _ = writer.write_all(&chunk.into_bytes()).await;
        }
    });
    Ok(SpawnedProcess {
        process,
        stdin: Box::new(stdin),
        stdout: Box::new(stdout),
        stderr: Box::new(stderr),
    })
}

/// A pipe with one blocking end and one async end.
fn pipe() -> io::Result<(UnixStream, tokio::net::UnixStream)> {
    let (blocking_end, async_end) = UnixStream::pair()?;
    async_end.set_nonblocking(true)?;
    Ok((blocking_end, tokio::net::UnixStream::from_std(async_end)?))
}
