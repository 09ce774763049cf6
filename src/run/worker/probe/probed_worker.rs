//! Drives one worker process for a protocol probe: waits for its `hello`, writes to its stdin and
//! waits for its exit.

use std::path::Path;
use std::time::Duration;

use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::timeout;

use crate::evidence::event::{Exit, Process};
use crate::host::env::EnvError;
use crate::host::process::spawner::{ProcessSpec, Spawner};
use crate::run::worker::live::{LiveWorker, OutputConfig, WorkerMessage};
use crate::run::worker::protocol::{FromWorker, LineError};

/// Long enough to start a virtual machine or an interpreter on a busy host.
const HELLO_TIMEOUT: Duration = Duration::from_secs(30);
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);
/// Few, because a client that is trying to connect repeats itself.
const STDERR_LINES_SHOWN: usize = 3;
const MESSAGE_LIMIT: u64 = 1000;

/// A worker that is being probed. Dropping it kills the process.
pub(super) struct ProbedWorker {
    pub(super) live: LiveWorker,
    messages: UnboundedReceiver<WorkerMessage>,
}

/// How a probed worker exited.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Termination {
    pub(super) exit: Exit,
    /// The reason in its `bye` message, if it sent one.
    pub(super) bye: Option<String>,
    /// The last lines of its stderr.
    pub(super) log: String,
}

/// Why a wait for a probed worker has failed. `log` has the last lines of its stderr.
#[derive(Debug, thiserror::Error)]
pub(super) enum WorkerWaitError {
    #[error(transparent)]
    InvalidLine(#[from] LineError),
    #[error("the worker ended with {exit} before `hello`{}", stderr_clause(log))]
    EndedBeforeHello { exit: Exit, log: String },
    #[error("the worker replied, but got no call")]
    UnexpectedReply,
    #[error("no message was received from the worker")]
    NoMessage,
    #[error(
        "the worker did not send `hello` within {} s; write and flush it before reading any input",
        HELLO_TIMEOUT.as_secs()
    )]
    NoHello,
    #[error("the worker's exit status is unknown")]
    UnknownExit,
    #[error(
        "the worker was still running after {} s{}",
        EXIT_TIMEOUT.as_secs(), stderr_clause(log)
    )]
    StillRunning { log: String },
}

/// A clause with the end of stderr, to append to an error message.
pub(super) fn stderr_clause(log: &str) -> String {
    let lines: Vec<&str> = log.trim().lines().collect();
    if lines.is_empty() {
        return "; stderr was empty".to_owned();
    }
    let last_lines = &lines[lines.len().saturating_sub(STDERR_LINES_SHOWN)..];
    format!("; last stderr output: {}", last_lines.join(" / "))
}

impl ProbedWorker {
    pub(super) async fn start(
        spawner: &Spawner,
        program: ProcessSpec,
        tag: &str,
    ) -> Result<Self, EnvError> {
        let process = Process { worker: "probe".into(), incarnation: 1 };
        let (sender, messages) = unbounded_channel();
        // A probe needs only the end of the log, which is kept in memory.
        let log = Path::new("/dev/null");
        let output = OutputConfig { messages: sender, claims_max: Some(MESSAGE_LIMIT), log };
        let live = LiveWorker::start(spawner, program, process, tag, output, |_pid| {}).await?;
        Ok(Self { live, messages })
    }

    /// Waits for the message that the worker sends before it has read anything.
    pub(super) async fn first_message(&mut self) -> Result<FromWorker, WorkerWaitError> {
        match timeout(HELLO_TIMEOUT, self.messages.recv()).await {
            Ok(Some(WorkerMessage::Message(_, message))) => Ok(message),
            Ok(Some(WorkerMessage::Garbage(_, error))) => Err(error.into()),
            Ok(Some(WorkerMessage::Ended(_, exit))) => {
                Err(WorkerWaitError::EndedBeforeHello { exit, log: self.live.log_tail() })
            }
            Ok(Some(WorkerMessage::Reply(..))) => Err(WorkerWaitError::UnexpectedReply),
            Ok(Some(WorkerMessage::TooMuch(..) | WorkerMessage::Credit(_)) | None) => {
                Err(WorkerWaitError::NoMessage)
            }
            Err(_) => Err(WorkerWaitError::NoHello),
        }
    }

    pub(super) async fn wait_for_exit(&mut self) -> Result<Termination, WorkerWaitError> {
        let mut bye = None;
        let exited = async {
            while let Some(message) = self.messages.recv().await {
                match message {
                    WorkerMessage::Ended(_, exit) => return Ok(exit),
                    WorkerMessage::Message(_, FromWorker::Bye { reason, .. }) => bye = Some(reason),
                    WorkerMessage::Garbage(_, error) => return Err(error.into()),
                    WorkerMessage::Message(..)
                    | WorkerMessage::Reply(..)
                    | WorkerMessage::TooMuch(..)
                    | WorkerMessage::Credit(_) => {}
                }
            }
            Err(WorkerWaitError::UnknownExit)
        };
        let exit = match timeout(EXIT_TIMEOUT, exited).await {
            Ok(exit) => exit?,
            Err(_) => return Err(WorkerWaitError::StillRunning { log: self.live.log_tail() }),
        };
        Ok(Termination { exit, bye, log: self.live.log_tail() })
    }
}

impl Drop for ProbedWorker {
    fn drop(&mut self) {
        // The kill fails if the worker has already exited, as it usually has.
        let _ = self.live.kill();
    }
}
