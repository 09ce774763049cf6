//! Runs a worker in a container, and gives it pipes and signals like a process on the host. The
//! container starts with a relay, which hands its process over to the worker and stays beside it.

pub(crate) mod processes;
mod stop_signal;
pub(crate) mod upload;

use std::collections::BTreeMap;
use std::io;
use std::os::unix::net::UnixStream;
use std::sync::OnceLock;
use std::time::Duration;

use bollard::Docker;
use bollard::container::{AttachContainerResults, LogOutput};
use bollard::errors::Error;
use bollard::models::{ContainerCreateBody, ContainerWaitResponse, HostConfig, ImageConfig};
use bollard::query_parameters::{
    AttachContainerOptionsBuilder, CreateContainerOptions, RemoveContainerOptionsBuilder,
    StartContainerOptions, WaitContainerOptions, WaitContainerOptionsBuilder,
};
use futures_util::{Stream, StreamExt};
use tokio::io::AsyncWriteExt;
use tokio::runtime::Handle;
use tokio::sync::{OnceCell, oneshot};

use self::processes::{Container, Registration};
use self::upload::Entry;
use super::jvm;
use super::network::{CannotClose, Unsupported, supervisor};
use super::relay::{Relay, RelayListener};
use super::spawner::{ProcessSpec, RunningProcess, SpawnedProcess};
use super::tag::TAG_VARIABLE;
use crate::evidence::event::Exit;
use crate::evidence::secrets::redact_log;
use crate::host::env::EnvError;
use crate::host::env::docker::{DockerConnection, RUNNER_IMAGE_ADVICE, inspect_image};

/// How long the relay in a started container may take to connect.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// How much of a failed worker's output an error shows.
const OUTPUT_TAIL_BYTES: usize = 2000;
/// The engine reports death by a signal as this exit code plus the signal's number.
const SIGNAL_EXIT_BASE: i64 = 128;
const MAX_SIGNAL: i64 = 64;

/// Places a worker's container in the network namespace of an anchor.
#[derive(Debug)]
pub(crate) struct ContainerTemplate {
    pub docker: Docker,
    pub anchor: Relay,
    /// The settings that a [`ProcessSpec`] lacks. One of the mounts has the relay's executable.
    pub body: ContainerCreateBody,
}

/// Without a template, the program runs on the host's network and as the current user. The engine
/// removes the container when the process exits, even if the runner is gone by then.
pub(super) async fn spawn(
    program: &ProcessSpec,
    image: &str,
    labels: &BTreeMap<String, String>,
    template: Option<ContainerTemplate>,
) -> Result<SpawnedProcess, EnvError> {
    let context = format!("cannot start a worker from image {image}");
    let failed = |e: Error| EnvError::new(&context, e);
    let is_isolated = template.is_some();
    let (docker, listener, base) = match template {
        Some(ContainerTemplate { docker, anchor, body }) => {
            (docker, anchor.listen_on_network().await, body)
        }
        None => {
            let docker = DockerConnection::open().await?.docker;
            let body = host_network_body(&docker, program).await;
            (docker, RelayListener::on_host_network(), body)
        }
    };
    let listener = listener.map_err(|e| EnvError::new(&context, e))?;
    let defaults = inspect_image(&docker, image).await.map_err(failed)?.config.unwrap_or_default();
    let mut program = program.clone();
    jvm::keep_image_options(&mut program.env, defaults.env.as_deref().unwrap_or_default());
    let stop_signal =
        stop_signal::choose(base.stop_signal.as_deref(), defaults.stop_signal.as_deref());
    let stop_signal = stop_signal.map_err(|e| EnvError::new(&context, e))?;
    let command = command_line(defaults, base.entrypoint.clone(), &program.command);
    if command.is_empty() {
        return Err(EnvError::new(&context, "the image has no command, and none was given"));
    }
    let config = container_config(&program, image, labels, &listener, base);
    let created = docker.create_container(None::<CreateContainerOptions>, config).await;
    let id = created.map_err(failed)?.id;
    // The owner of an anchor waits for the removal later, when that delays no unit.
    let condition = if is_isolated { "next-exit" } else { "removed" };
    // The engine forgets the exit status with the container, so the wait begins before the start.
    let exit = watch_exit(docker.clone(), id.clone(), condition);
    let streams =
        AttachContainerOptionsBuilder::new().stream(true).stdin(true).stdout(true).stderr(true);
    let attached = docker.attach_container(&id, Some(streams.build())).await.map_err(failed)?;
    program.command = command;
    match start_worker(&docker, &id, listener, &program, is_isolated, stop_signal).await {
        Ok(registration) => {
            let process = RunningProcess::in_container(registration, exit);
            connect_pipes(process, attached).map_err(|e| EnvError::new(&context, e))
        }
        Err(reason) => {
            let output = remove_and_read_output(&docker, &id, attached).await;
            Err(EnvError::new(&context, format!("{reason}{output}")))
        }
    }
}

/// The relay of a closed network starts as root, and hands over to the current user itself.
async fn host_network_body(docker: &Docker, program: &ProcessSpec) -> ContainerCreateBody {
    let mut body = ContainerCreateBody::default();
    if program.network.is_some() {
        body.user = Some(String::from("0:0"));
        let cap_add = Some(vec![String::from("SYS_PTRACE")]);
        body.host_config = Some(HostConfig { cap_add, ..HostConfig::default() });
    } else {
        body.user = Some(container_user(docker).await);
    }
    body
}

/// The command line that the engine would run. Another entrypoint discards the image's command.
fn command_line(
    image: ImageConfig,
    entrypoint: Option<Vec<String>>,
    command: &[String],
) -> Vec<String> {
    let default_command = image.cmd.filter(|_| entrypoint.is_none() && command.is_empty());
    let mut words = entrypoint.or(image.entrypoint).unwrap_or_default();
    if words == [""] {
        words.clear();
    }
    words.extend(default_command.unwrap_or_else(|| command.to_vec()));
    words
}

/// Returns a channel that delivers the exit status once the container meets the condition.
fn watch_exit(docker: Docker, id: String, condition: &str) -> oneshot::Receiver<Exit> {
    let options = WaitContainerOptionsBuilder::new().condition(condition).build();
    let (sender, receiver) = oneshot::channel();
    tokio::spawn(async move {
        let _ = sender.send(exit_status(docker.wait_container(&id, Some(options))).await);
    });
    receiver
}

/// The container is registered before the worker runs, so even its first connection is attributed.
async fn start_worker(
    docker: &Docker,
    id: &str,
    listener: RelayListener,
    program: &ProcessSpec,
    is_isolated: bool,
    stop_signal: i32,
) -> io::Result<Registration> {
    if !is_isolated {
        upload::upload(docker, id, "/", Entry::relay()?).await?;
    }
    let relay = start_relay(docker, id, listener).await?;
    let procfs = relay.procfs().await?;
    if let Some(network) = program.network.clone() {
        let source = relay
            .close_network(&container_user(docker).await)
            .await
            .map_err(|error| io::Error::other(CannotClose::from(Unsupported::Filter(error))))?;
        supervisor::start(source, network)?;
    }
    let container = Container {
        tag: program.env.get(TAG_VARIABLE).cloned().unwrap_or_default(),
        is_isolated,
        stop_signal,
        number: processes::free_number()?,
        id: id.to_owned(),
        docker: docker.clone(),
        runtime: Handle::current(),
        relay: relay.clone(),
        relay_pid: OnceLock::new(),
        procfs,
        is_killed: false.into(),
    };
    let registration = container.register();
    // A worker that exits at once takes the relay with it. Its exit is reported like any other.
    if let Ok(pid) = relay.execute(&program.command).await {
        let _ = registration.0.relay_pid.set(pid);
    }
    Ok(registration)
}

/// Starts a container whose entrypoint is that of the listener, and waits for its relay.
pub(crate) async fn start_relay(
    docker: &Docker,
    id: &str,
    listener: RelayListener,
) -> io::Result<Relay> {
    docker.start_container(id, None::<StartContainerOptions>).await.map_err(io::Error::other)?;
    let unreachable =
        || io::Error::other(format!("the container cannot reach ackproof: {RUNNER_IMAGE_ADVICE}"));
    let exit = exit_status(docker.wait_container(id, None::<WaitContainerOptions>));
    tokio::select! {
        relay = listener.accept() => relay,
        _ = tokio::time::timeout(CONNECT_TIMEOUT, exit) => Err(unreachable()),
    }
}

/// SELinux forbids a labelled container to connect to the Unix socket of the runner or of another
/// container, even on the host's network. Other engines ignore the option.
pub(crate) fn allow_relay(host_config: &mut HostConfig) {
    host_config.security_opt = Some(vec![String::from("label=disable")]);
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
async fn container_user(docker: &Docker) -> String {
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
    listener: &RelayListener,
    mut base: ContainerCreateBody,
) -> ContainerCreateBody {
    let mut host_config = base.host_config.take().unwrap_or_default();
    host_config.network_mode.get_or_insert_with(|| String::from("host"));
    host_config.auto_remove = Some(true);
    allow_relay(&mut host_config);
    base.labels.get_or_insert_default().extend(labels.clone());
    let env = program.env.iter().map(|(name, value)| format!("{name}={value}"));
    ContainerCreateBody {
        image: Some(image.to_owned()),
        entrypoint: Some(listener.entrypoint()),
        env: Some(env.chain([listener.variable()]).collect()),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_the_one_that_the_engine_would_run() {
        let word = |text: &str| vec![text.to_owned()];
        let image = ImageConfig {
            entrypoint: Some(word("init")),
            cmd: Some(word("serve")),
            ..ImageConfig::default()
        };
        for (entrypoint, command, expected) in [
            (None, None, "init serve"),
            (None, Some("work"), "init work"),
            (Some("sh"), None, "sh"),
            (Some(""), Some("work"), "work"),
        ] {
            let command = command.map(word).unwrap_or_default();
            let words = command_line(image.clone(), entrypoint.map(word), &command);
            assert_eq!(words.join(" "), expected);
        }
    }
}
