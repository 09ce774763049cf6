//! Workers in containers: processes that the engine starts, with pipes and a pidfd like any other.
//! A program and its image come in; the process inside, as this host sees it, comes out.
//! It must never take a client of the engine for the worker: signals go to who holds connections.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use bollard::Docker;
use bollard::container::{AttachContainerResults, LogOutput};
use bollard::errors::Error;
use bollard::models::{ContainerCreateBody, ContainerWaitResponse, HostConfig};
use bollard::query_parameters::{
    AttachContainerOptionsBuilder, CreateContainerOptions, RemoveContainerOptionsBuilder,
    StartContainerOptions, WaitContainerOptionsBuilder,
};
use futures_util::{Stream, StreamExt};
use tokio::io::AsyncWriteExt;
use tokio::sync::{OnceCell, oneshot};

use super::EnvError;
use super::engine::Engine;
use super::family;
use super::process::{Program, RunningProcess, Started};
use crate::evidence::event::Exit;
use crate::wait::{self, Seen};

/// Time in which the engine has to turn its own process into the worker.
const BECOME: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(5);
/// Bytes that an error shows of what a program said before it ended.
const SAID: usize = 2000;
/// Exit codes above it stand for a signal.
const SIGNALLED: i64 = 128;
/// The highest number of a signal.
const SIGNALS: i64 = 64;
const SAME_PIDS: &str = "an image worker needs an engine on this host without `userns-remap`; \
    if ackproof runs in a container, start it with `--pid host`";

/// Starts the program in a container of its image: with the host's network, and as the user who
/// runs this program, so that the kernel shows its sockets and takes signals for it. The engine
/// removes the container when the process has ended, whoever is there by then.
///
/// # Errors
/// When the engine does not start it, or its process cannot be seen from here.
pub(super) async fn start(
    program: &Program,
    image: &str,
    labels: &BTreeMap<String, String>,
) -> Result<Started, EnvError> {
    let what = format!("cannot start a worker from image {image}");
    let error = |e: Error| EnvError::new(&what, e);
    let engine = Engine::connect().await?;
    let docker = engine.docker();
    let body = body(program, image, labels, user(docker).await);
    let id = docker.create_container(None::<CreateContainerOptions>, body).await.map_err(error)?.id;
    // Asked for before it can end: afterwards the engine has forgotten it.
    let removed = WaitContainerOptionsBuilder::new().condition("removed").build();
    let (tell, ended) = oneshot::channel();
    let (asking, asked) = (docker.clone(), id.clone());
    tokio::spawn(async move {
        let _ = tell.send(exit(asking.wait_container(&asked, Some(removed))).await);
    });
    let pipes =
        AttachContainerOptionsBuilder::new().stream(true).stdin(true).stdout(true).stderr(true);
    let attached = docker.attach_container(&id, Some(pipes.build())).await.map_err(error)?;
    match process(program, &engine, &id, ended).await {
        Ok(process) => connect(process, attached).map_err(|e| EnvError::new(&what, e)),
        Err(why) => {
            let said = last_words(docker, &id, attached).await;
            Err(EnvError::new(&what, format!("{why}{said}")))
        }
    }
}

/// Starts the container, and gives its process once that is the worker.
async fn process(
    program: &Program,
    engine: &Engine,
    id: &str,
    ended: oneshot::Receiver<Exit>,
) -> Result<RunningProcess, Box<dyn std::error::Error + Send + Sync>> {
    engine.docker().start_container(id, None::<StartContainerOptions>).await?;
    let state = engine.inspect(id).await?.state;
    let pid = state.and_then(|state| state.pid).and_then(|pid| u32::try_from(pid).ok());
    let pid = pid.filter(|pid| *pid > 0).ok_or("the container exited immediately")?;
    let process = RunningProcess::in_container(pid, ended)
        .map_err(|e| format!("process {pid} has exited or is not visible ({e}); {SAME_PIDS}"))?;
    is_worker(program, pid).await?;
    Ok(process)
}

/// Removes a container that is of no use, and gives the end of what its program has said.
async fn last_words(docker: &Docker, id: &str, attached: AttachContainerResults) -> String {
    let force = RemoveContainerOptionsBuilder::new().force(true).build();
    // It may have gone by itself; in either way its output has an end then.
    let _ = docker.remove_container(id, Some(force)).await;
    let mut said = String::new();
    let mut output = attached.output;
    while let Some(Ok(chunk)) = output.next().await {
        said.push_str(&chunk.to_string());
        let surplus = said.len().saturating_sub(SAID);
        said.drain(..said.ceil_char_boundary(surplus));
    }
    match said.trim() {
        "" => String::new(),
        said => format!("; output: {said}"),
    }
}

/// This user's ids inside a container. A rootless engine maps its own user to root.
async fn user(docker: &Docker) -> String {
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

fn body(
    program: &Program,
    image: &str,
    labels: &BTreeMap<String, String>,
    user: String,
) -> ContainerCreateBody {
    let env = program.env.iter().map(|(name, value)| format!("{name}={value}"));
    ContainerCreateBody {
        image: Some(image.to_owned()),
        cmd: (!program.command.is_empty()).then(|| program.command.clone()),
        env: Some(env.collect()),
        user: Some(user),
        labels: Some(labels.clone().into_iter().collect()),
        open_stdin: Some(true),
        // Its standard input ends with this program, too.
        stdin_once: Some(true),
        attach_stdin: Some(true),
        attach_stdout: Some(true),
        attach_stderr: Some(true),
        host_config: Some(HostConfig {
            network_mode: Some("host".to_owned()),
            auto_remove: Some(true),
            ..HostConfig::default()
        }),
        ..ContainerCreateBody::default()
    }
}

/// How the process ended, once its container is gone.
async fn exit(waiting: impl Stream<Item = Result<ContainerWaitResponse, Error>>) -> Exit {
    let mut waiting = std::pin::pin!(waiting);
    let code = match waiting.next().await {
        Some(Ok(answer)) => answer.status_code,
        Some(Err(Error::DockerContainerWaitError { code, .. })) => code,
        Some(Err(_)) | None => -1,
    };
    let code_or = |code: i64| i32::try_from(code).unwrap_or(-1);
    match code - SIGNALLED {
        signal @ 1..=SIGNALS => Exit::Signal(code_or(signal)),
        _ => Exit::Code(code_or(code)),
    }
}

/// Waits until the number belongs to the worker: at first it is the engine's own process, and where
/// the engine counts processes otherwise, it is anybody's.
async fn is_worker(program: &Program, pid: u32) -> Result<(), wait::WaitError> {
    let mark = program.env.get(family::MARK).cloned().unwrap_or_default();
    let what = format!("process {pid} to become the worker");
    wait::until(&what, Instant::now() + BECOME, LOOK_EVERY, || async {
        match family::carries(pid, &mark) {
            true => Seen::Done(()),
            false => {
                Seen::NotYet(format!("the process lacks the worker's marker variable; {SAME_PIDS}"))
            }
        }
    })
    .await
}

/// Puts the engine's one connection behind three pipes.
fn connect(process: RunningProcess, attached: AttachContainerResults) -> io::Result<Started> {
    let AttachContainerResults { mut output, mut input } = attached;
    let (stdin, mut lines) = pipe()?;
    let (stdout, mut said) = pipe()?;
    let (stderr, mut logged) = pipe()?;
    tokio::spawn(async move {
        let _ = tokio::io::copy(&mut lines, &mut input).await;
        let _ = input.shutdown().await;
    });
    tokio::spawn(async move {
        while let Some(Ok(chunk)) = output.next().await {
            let to =
                if matches!(chunk, LogOutput::StdErr { .. }) { &mut logged } else { &mut said };
            // Whoever no longer listens to one of them may still listen to the other.
            let _ = to.write_all(&chunk.into_bytes()).await;
        }
    });
    Ok(Started {
        process,
        stdin: Box::new(stdin),
        stdout: Box::new(stdout),
        stderr: Box::new(stderr),
    })
}

/// An end for a thread, and one for a task.
fn pipe() -> io::Result<(UnixStream, tokio::net::UnixStream)> {
    let (thread, task) = UnixStream::pair()?;
    task.set_nonblocking(true)?;
    Ok((thread, tokio::net::UnixStream::from_std(task)?))
}
